#!/usr/bin/env bash
# A namespace is deleted, and comes back out of a backup that an agent opens, with pods that run and a Secret that is encrypted at
# rest. Nothing else is written, and nothing of the copy is left on any master.
. "$(dirname "$0")/../restoring.sh"
able
programs=${LIFEBOAT_BIN_DIR:-$root/target/$(uname -m)-unknown-linux-gnu/release}
lifeboat() { KUBECONFIG=$kubeconfig "$programs/kubectl-lifeboat" "$@"; }
can_open() { [ "$(k get etcdm --output 'jsonpath={.items[*].status.openingPort}' | wc -w)" = ${#machines[@]} ]; }
eventually 60 "agents that open backups" can_open

name=$(unique shop)
kubectl create namespace "$name" > /dev/null
kubectl --namespace "$name" create secret generic payment --from-literal=key=hush > /dev/null
kubectl --namespace "$name" apply --filename - > /dev/null <<YAML
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      terminationGracePeriodSeconds: 1
      tolerations: [{key: node-role.kubernetes.io/control-plane, operator: Exists}]
      containers: [{name: sleep, image: "registry.example.org/lifeboat/workload:1", imagePullPolicy: Never, command: [sleep, "1000"]}]
YAML
kubectl --namespace "$name" rollout status deployment/web --timeout=60s > /dev/null || fail "the workload does not run"
backup "$name"
complete "$name" 60
kubectl delete namespace "$name" --timeout=120s > /dev/null

began=$SECONDS
since=$(date -u +%Y-%m-%dT%H:%M:%S.%6NZ)
lifeboat recover "$name" --namespace "$name" --approve || fail "nothing came back"
kubectl --namespace "$name" rollout status deployment/web --timeout=60s > /dev/null || fail "the workload does not run again"
measured "a namespace, from the command to pods that run" "$((SECONDS - began)) s"
lifeboat recover "$name" --namespace "$name" | grep -q "There is nothing to do" || fail "not all came back"
[ "$(kubectl --namespace "$name" get secret payment --output 'jsonpath={.data.key}' | base64 --decode)" = hush ] || fail "the Secret is not back"
writes=$(jq --raw-output --arg since "$since" 'select(.requestReceivedTimestamp > $since) | .objectRef | "\(.namespace // .name)/\(.resource)"' \
  "$disks"/*/upper/var/log/kubernetes/audit.log | sort -u)
grep -qx "$name/secrets" <<< "$writes" || fail "the audit log lacks what was written: $writes"
! grep -vE "^$name/|^$namespace/(etcd.*|events|leases|pods|secrets)\$|reviews\$" <<< "$writes" || fail "more was written than came back"
measured "written, by the audit log" "$(xargs <<< "$writes")"
are_closed() { ! each sh -c 'ls /var/lib/lifeboat/opened 2> /dev/null; pgrep --full "[o]pened/"' | grep -qv "^master-"; }
eventually 60 "nothing to be left of the copies" are_closed
kubectl delete namespace "$name" --wait=false > /dev/null
