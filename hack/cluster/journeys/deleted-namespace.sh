#!/usr/bin/env bash
# A namespace is deleted, and comes back out of a backup that an agent opens, with pods that run and a Secret that is encrypted at
# rest, while the schedule goes on. Nothing else is written, and nothing of the copy is left on any master.
. "$(dirname "$0")/../restoring.sh"
able
programs=${LIFEBOAT_BIN_DIR:-$root/target/$(uname -m)-unknown-linux-gnu/release}
lifeboat() { KUBECONFIG=$kubeconfig "$programs/kubectl-lifeboat" "$@"; }
can_open() { [ "$(k get etcdm --output 'jsonpath={.items[*].status.openingPort}' | wc -w)" = ${#machines[@]} ]; }
eventually 60 "agents that open backups" can_open

name=$(unique shop)
toys=toys.$name.example.org
shop() { kubectl --namespace "$name" "$@"; }
field() { shop get "$1" --output "jsonpath={$2}"; }
is_bound() { [ "$(field pvc/data .status.phase)" = Bound ]; }
owners() { shop get "$toys/bear" deployment/web --output json | jq --compact-output '[.items[] | {apiVersion, kind} + (.metadata | {name, uid})]'; }

# --- The shop: a run of its CronJob has ended, and its settings belong to two others.
fill() { sed "s/\bshop\b/$name/g" "$root/e2e/tests/e2e/shop.yaml" | kubectl apply --filename -; }
PAUSE=1 eventually 60 "the shop to be filled" fill
shop create job --from=cronjob/report report-1 > /dev/null
shop patch configmap/settings --type merge --patch "{\"metadata\": {\"ownerReferences\": $(owners)}}" > /dev/null
shop rollout status deployment/web --timeout=90s > /dev/null || fail "the workload does not run"
shop wait --for=condition=Complete job/report-1 --timeout=90s > /dev/null || fail "the Job does not end"
PAUSE=1 eventually 60 "the claim to be bound" is_bound
service=$(field service/web .spec)
backup "$name"
complete "$name" 60

kubectl delete namespace "$name" --wait=false > /dev/null
shop patch "$toys/bear" --type merge --patch '{"metadata": {"finalizers": null}}' > /dev/null
is_gone() { local found; found=$(kubectl get namespace "$name" --ignore-not-found --output name) && [ -z "$found" ]; }
PAUSE=1 eventually 120 "the namespace to be gone" is_gone
kubectl delete crd "$toys" --timeout=60s > /dev/null

# --- It comes back.
began=$SECONDS
since=$(date -u +%Y-%m-%dT%H:%M:%S.%6NZ)
lifeboat recover "$name" --namespace "$name" --bind-volumes --approve || fail "not all came back"
shop rollout status deployment/web --timeout=90s > /dev/null || fail "the workload does not run again"
measured "a namespace, from the command to pods that run" "$((SECONDS - began)) s"
PAUSE=1 eventually 60 "the claim to be bound again" is_bound
[ "$(field pvc/data .spec.volumeName)" = "$name-data" ] || fail "the claim has another volume"
[ "$(field secret/payment .data.key | base64 --decode)" = secret ] || fail "the Secret is not back"
[ "$(field service/web .spec)" = "$service" ] || fail "the Service is not as it was: $(field service/web .spec) instead of $service"
[ "$(field "$toys/bear" '.metadata.finalizers[0]')" = "$name.example.org/wrap" ] || fail "the Toy is not back with its finalizer"
[ "$(field configmap/settings '.metadata.ownerReferences[*].uid')" = "$(owners | jq --raw-output 'map(.uid) | join(" ")')" ] \
  || fail "the settings are not back with their owners: $(field configmap/settings .metadata)"
shop get cronjob/report > /dev/null || fail "the CronJob is not back"
[ -z "$(shop get jobs --output name)" ] || fail "a Job that had ended runs again"
again=$(lifeboat recover "$name" --namespace "$name" --bind-volumes --approve) || fail "a second time it fails: $again"
grep -q "There is nothing to do" <<< "$again" || fail "a second time it changed something: $again"

writes=$(jq --raw-output --arg since "$since" 'select(.requestReceivedTimestamp > $since) | .objectRef | "\(.namespace // .name)/\(.resource)"' \
  "$disks"/*/upper/var/log/kubernetes/audit.log | sort -u)
grep -qx "$name/secrets" <<< "$writes" || fail "the audit log lacks what was written: $writes"
came_back="^$name/|^$toys/customresourcedefinitions\$|^$name-data/persistentvolumes\$"
! grep -vE "$came_back|^$namespace/(etcd.*|events|leases|pods|secrets)\$|reviews\$" <<< "$writes" || fail "more was written than came back"
measured "written, by the audit log" "$(xargs <<< "$writes")"
are_closed() { ! each sh -c 'ls /var/lib/lifeboat/opened 2> /dev/null; pgrep --full "[o]pened/"' | grep -qv "^master-"; }
eventually 60 "nothing to be left of the copies" are_closed

# --- The schedule went on: a run that was due since the recovery began is complete, and none failed.
phases() {
  k get etcdb --selector "etcd.lifeboat.dev/schedule=$schedule" --output json |
    jq --raw-output --arg since "$since" '[.items[] | select(.metadata.creationTimestamp > $since) | .status.phase // "New"] | join(" ")'
}
has_run() { [[ $(phases) == *Complete* ]]; }
PAUSE=2 eventually 200 "the schedule's next backup" has_run
[[ $(phases) != *Failed* ]] || fail "a run of the schedule failed: $(phases)"
is "etcdb/$name" ".conditions[?(@.type=='Pinned')].status" True || fail "the backup was not pinned"

lifeboat unpin "$name" > /dev/null || fail "the backup stays pinned"
shop patch "$toys/bear" --type merge --patch '{"metadata": {"finalizers": null}}' > /dev/null
kubectl delete --wait=false "namespace/$name" "crd/$toys" "pv/$name-data" > /dev/null
