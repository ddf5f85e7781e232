# shellcheck shell=bash
# What journeys of restores share; each reads this in place of journey.sh.
#
# A journey makes a past, which a backup holds, and a present, has a restore asked for, approved and ended, and then sees that on all masters
# the past is back, or that the present stayed.
. "$(dirname "${BASH_SOURCE[0]}")/journey.sh"

# able [HELM-FLAG…]: agents that may restore, on masters that can.
able() {
  helm upgrade lifeboat "$chart" --namespace $namespace --reset-then-reuse-values --set agent.restore.enabled=true "$@" --wait --timeout 240s \
    > /dev/null || fail "no upgrade"
  are_able() { local words; words=$(k get etcdm --output 'jsonpath={.items[*].status.restoreObstacle}') && [ -z "$words" ]; }
  eventually 60 "masters that may restore" are_able
  eventually 60 "every master to have its guard" are_guarded
}
are_guarded() { # nothing is held, and every master has its guard
  local machine
  for machine in "${machines[@]}"; do
    within "$machine" sh -c 'systemctl is-active --quiet lifeboat-guard && [ ! -e /var/lib/lifeboat/guard/held.json ]' || return 1
  done
}

# --- Before. Workloads are told apart by how long they sleep.
past() { # past NAME: what the backup is to hold
  name=$1 kept=$((1000000 + RANDOM)) gone=$((2000000 + RANDOM))
  workload "kept-$kept" $kept
  d create configmap "before-$name" --from-literal=a=b > /dev/null
  d rollout status "daemonset/kept-$kept" --timeout=60s > /dev/null || fail "the first workload does not run"
}
present() { # present: what comes after it
  workload "gone-$gone" $gone
  d create configmap "after-$name" --from-literal=a=b > /dev/null
  d delete configmap "before-$name" > /dev/null
  d rollout status "daemonset/gone-$gone" --timeout=60s > /dev/null || fail "the second workload does not run"
  eventually 20 "both workloads to run on all masters" run_all
  manifests_before=$(manifests)
  revision_before=$(revision)
}
live_through() { past "$1"; backup "$1"; complete "$1" 60; present; }

revision() { kubectl get --raw '/api/v1/namespaces/default/configmaps?limit=1' | jq --raw-output .metadata.resourceVersion; }
manifests() { each sh -c 'cd /etc/kubernetes/manifests && find . -type f -exec sha256sum {} + | sort -k 2'; }
each() { # each COMMAND…: on every machine that runs
  local machine
  for machine in "${machines[@]}"; do [ -z "$(leader_of "$machine")" ] || { echo "$machine"; within "$machine" "$@"; }; done
}

# --- The request
is_true() { [ "$(k get "etcdr/$1" --output "jsonpath={.status.conditions[?(@.type=='$2')].status}")" = True ]; }
ask() { # ask NAME [MORE]: for a restore of the backup of that name; MORE: what spec.cluster has besides, in JSON. Ends with a plan
  k create --filename - > /dev/null <<YAML
{"apiVersion": "etcd.lifeboat.dev/v1alpha1", "kind": "EtcdRestore", "metadata": {"name": "$1"},
 "spec": {"cluster": {"from": {"backupRef": {"name": "$1"}}${2:+, $2}}}}
YAML
  eventually 120 "a plan" is_true "$1" PlanReady
}
ask_for_member() { # ask_for_member NAME MACHINE: for the re-initialisation of its member. Ends with a plan
  k create --filename - > /dev/null <<YAML
{"apiVersion": "etcd.lifeboat.dev/v1alpha1", "kind": "EtcdRestore", "metadata": {"name": "$1"}, "spec": {"member": {"nodeName": "$2"}}}
YAML
  PAUSE=1 eventually 120 "a plan" is_true "$1" PlanReady
}
approve() {
  touch "$cluster/approved"
  k patch "etcdr/$1" --type merge --patch "{\"spec\": {\"approval\": \"$(status "etcdr/$1" .plan.approvalCode)\"}}" > /dev/null
  approved=$SECONDS
}
ended() { # ended NAME SECONDS PHASE: waits for the end, which must be this one
  has_ended() { k get "etcdr/$1" --output 'jsonpath={.status.conditions[?(@.status=="True")].type}' | grep -qwE 'Complete|Failed'; }
  # Each question is a program of its own, on the cores that the control plane needs to come back.
  PAUSE=1 eventually "$2" "the restore to end" has_ended "$1"
  is "etcdr/$1" .phase "$3" || fail "not $3: $(k get "etcdr/$1" --output yaml)"
  local away
  away=$(status "etcdr/$1" .outageSeconds)
  measured "the restore" "$3, $((SECONDS - approved)) s after the approval${away:+; the API was away for $away s}"
}

# sees MACHINE OTHER: the API as that machine sees it, by its Service and by name, is the API server of another: what kube-proxy and a load
# balancer do where one's own does not answer. Its kubelet goes on with the connection that it has.
sees() {
  within "$1" sh -c "
    for chain in PREROUTING OUTPUT; do
      iptables -t nat -R \$chain 1 -d $service_address/32 -p tcp --dport 443 -j DNAT --to-destination $(address_of "$2"):6443
    done
    sed -i 's/^.* control-plane\$/$(address_of "$2") control-plane/' /etc/hosts"
}

# comes_to MACHINE RECORD: waits until a journal that was written since the approval has this record there. Read from outside: the machine need
# not live.
comes_to() {
  has_come() {
    [ -n "$(find "$disks/$1/etcd/lifeboat" -name journal -newer "$cluster/approved" -exec grep --files-with-matches "\"kind\":\"$2\"" {} +)" ]
  }
  eventually 120 "$1 to come to $2" has_come "$@"
}

# --- Afterwards
sees_past() { # everything is as the backup has it, and those who watch go on
  local machine at next
  [ -z "$(d get configmap "after-$name" --ignore-not-found --output name)" ] || fail "an object made after the backup is still there"
  d get configmap "before-$name" > /dev/null || fail "an object that the backup holds is not there"
  (($(revision) > revision_before)) || fail "revisions did not go beyond what was seen: $(revision) after $revision_before"
  for machine in "${machines[@]}"; do
    at=$(renewed "$machine")
    is_renewed() { [ "$(renewed "$machine")" != "$at" ]; }
    eventually 60 "the kubelet of $machine to renew its lease" is_renewed
  done
  are_gone() { [ "$(running $gone)" = 0 ]; }
  eventually 120 "containers of pods that are no more to be ended" are_gone
  measured "containers of pods that are no more" "ended $((SECONDS - approved)) s after the approval"
  [ "$(running $kept)" = 3 ] || fail "the workload of the backup has $(running $kept) processes"
  workload "new-$kept" $((3000000 + kept))
  d rollout status "daemonset/new-$kept" --timeout=120s > /dev/null || fail "nothing new is started"
  measured "a new workload runs" "$((SECONDS - approved)) s after the approval"
  d delete --cascade=foreground daemonset "new-$kept" > /dev/null
  leaves_nothing
}
run_all() { [ "$(running $kept)" = 3 ] && [ "$(running $gone)" = 3 ]; }
sees_present() { # nothing has changed
  d get configmap "after-$name" > /dev/null || fail "an object of before the restore is not there"
  [ -z "$(d get configmap "before-$name" --ignore-not-found --output name)" ] || fail "an object that was deleted is there again"
  eventually 120 "both workloads to run on all masters" run_all
  leaves_nothing
  d delete --cascade=foreground daemonset "gone-$gone" > /dev/null
}
# A master that was built anew may have none yet.
renewed() { kubectl --namespace kube-node-lease get lease "$1" --ignore-not-found --output 'jsonpath={.spec.renewTime}'; }

# leaves_nothing: all is ready, Lifeboat goes on, and the hosts are as they were but for old data.
leaves_nothing() {
  local next
  all_ready
  # The square brackets keep this very command out of what is found.
  left() { each sh -c 'ls /etc/systemd/system | grep lifeboat-restore; ls /var/lib/lifeboat/restores; pgrep --full --list-full "lifeboat[ ]restore run"' 2> /dev/null; }
  are_clean() { [ "$(left)" = "$(printf '%s\n' "${machines[@]}")" ]; }
  eventually 60 "nothing to be left of the restore on the masters: $(left)" are_clean
  eventually 60 "every master to have its guard, which holds nothing" are_guarded
  [ "$(manifests)" = "$manifests_before" ] || fail "static pods are not as they were: $(diff <(echo "$manifests_before") <(manifests))"
  next=$(unique next)
  backup "$next"
  complete "$next" 120
  d delete --cascade=foreground daemonset "kept-$kept" > /dev/null
}

# row FAULT STEP OUTCOME [SECONDS]: for the matrix of verification. Without seconds they are those that the object tells.
row() {
  rows+=$(jq --null-input --compact-output --arg fault "$1" --arg step "$2" --arg outcome "$3" \
    --argjson seconds "${4:-$(status "etcdr/$name" .outageSeconds)}" \
    '{fault: $fault, step: $step, outcome: $outcome, asExpected: true, outageSeconds: $seconds}')
  "$root/hack/verification.sh" add "$(basename "$0" .sh)" <<< "$rows"
}
