#!/usr/bin/env bash
# The power of a master is cut while the new data is put in place: the others put the old data back by themselves, and so does that master once
# it is on again.
. "$(dirname "$0")/../restoring.sh"
able
live_through "$(unique power)"
ask "$name" '"timeouts": {"outageSeconds": 60}'
approve "$name"
comes_to master-2 IntendQuiesced
"$here/machine.sh" stop master-2
ended "$name" 240 RolledBack
d get configmap "after-$name" > /dev/null || fail "the others have not the data that they had"
"$here/machine.sh" start master-2
sees_present
row "a node loses power, and stays off" Quiesce AllOld
