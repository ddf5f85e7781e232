#!/usr/bin/env bash
# Two of three masters are lost: no quorum, no API. On the third one a human starts a restore that calls them lost; they are built anew and
# join what it serves.
. "$(dirname "$0")/../restoring.sh"
able
live_through "$(unique lost)"
backup_id=$(status "etcdb/$name" .backupId)
for machine in master-1 master-2; do "$here/machine.sh" stop "$machine"; done
# The third takes itself for a leader a little longer, and a plan of that moment is another one.
is_alone() { ! kubectl get --raw /readyz --request-timeout=3s > /dev/null 2>&1; }
eventually 60 "the quorum to be lost" is_alone
approved=$SECONDS
start() {
  within master-0 /opt/lifeboat/bin/lifeboat restore start "$backup_id" --location /var/lib/lifeboat/locations/store/location.yaml \
    --lost master-1 --lost master-2 --acknowledge-lost-quorum "$@"
}
code=$(start --output json | jq --raw-output .approvalCode) || fail "no plan"
# The command goes on to check the cluster, and waits for the lost nodes. That is not part of the outage.
start --approve "$code" > /dev/null &
restoring=$!
PAUSE=1 eventually 300 "the API to answer" kubectl get --raw /readyz --request-timeout=3s
seconds=$((SECONDS - approved))
wait $restoring || fail "it does not end well: $(within master-0 /opt/lifeboat/bin/lifeboat restore status)"
measured "one master serves" "$seconds s after the human began"
d get configmap "before-$name" > /dev/null || fail "an object that the backup holds is not there"
for machine in master-1 master-2; do "$here/../cluster.sh" rebuild "$machine"; done
measured "three masters again" "$((SECONDS - approved)) s after the human began"
# The static pods of those that were built anew are new, too.
manifests_before=$(manifests)
sees_past
row "two of three nodes are lost" "-" AllNew "$seconds"
