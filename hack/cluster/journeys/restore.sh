#!/usr/bin/env bash
# All three masters are put back by an EtcdRestore while workloads run, a watcher looks on, and a GitOps loop applies everything again and
# again, the EtcdRestore among it. Measures how long the API is away.
. "$(dirname "$0")/../restoring.sh"
able
live_through "$(unique back)"
ask "$name"

# Git holds the approved request and a workload that the backup does not know.
git=$(mktemp -d)
code=$(status "etcdr/$name" .plan.approvalCode)
k get "etcdr/$name" --output json | jq --arg code "$code" '{apiVersion, kind, metadata: {name: .metadata.name}, spec: (.spec + {approval: $code})}' > "$git/restore.json"
echo '{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "from-git"}, "data": {"a": "b"}}' > "$git/object.json"
apply() { k apply --server-side --force-conflicts --field-manager=git --request-timeout=5s --filename "$git"; }
# A client that looked on goes on from the revision that it saw, and must be told to read anew.
watch="/api/v1/namespaces/default/configmaps?watch=1&resourceVersion=$revision_before"
watch_api
{ while sleep 3; do if apply; then echo applied; fi; done > "$git/log" 2>&1; } &
looks_on+=($!)
{ until kubectl get --raw "$watch" 2> /dev/null | grep --max-count=1 '"code":410'; do sleep 1; done > "$git/watched"; } &
looks_on+=($!)
# shellcheck disable=SC2064 # as they are now
trap "kill ${looks_on[*]} ${watchers[*]} 2> /dev/null || true; rm -rf '$git' '$answers'*" EXIT

approved=$SECONDS
ended "$name" 240 Restored
eventually 60 "the watcher to be told that its revision is gone" test -s "$git/watched"
sees_past
eventually 60 "a word from all masters" is "etcdr/$name" .nodesReady 3/3
silences=$(outages)
measured "silence of the API servers, seconds" "$(paste -sd, <<< "$silences")"
k get configmap from-git > /dev/null || fail "the GitOps loop does not go on"
is "etcdr/$name" .phase Restored || fail "applied again it is $(status "etcdr/$name" .phase)"
[ "$(each sh -c 'grep -l IntendQuiesced $(ls -t /var/lib/etcd/lifeboat/*/journal | head -2)' | wc -l)" -le 9 ] || fail "it ran again"
row "no fault; workloads, a watch and a GitOps loop keep running" "-" AllNew

# Machines differ: the journey `outage`, run before this one, tells how long the same pods take here without a restore.
plain=$(cat "$cluster/outage" 2> /dev/null || echo 40)
awk -v is="$(outage_of "$silences")" -v plain="$plain" 'BEGIN {exit is > 1.5 * plain + 5}' ||
  fail "the API was away for $(outage_of "$silences") s; the same pods take $plain s without a restore"
PAUSE=1 eventually 300 "the checks after the restore to pass" is_true "$name" ClusterHealthy
