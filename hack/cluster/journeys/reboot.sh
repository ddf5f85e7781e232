#!/usr/bin/env bash
# The power of a master is cut between Prepare and the decision, and it is on again at once: it goes on where it was, and all are restored.
. "$(dirname "$0")/../restoring.sh"
able
live_through "$(unique reboot)"
ask "$name"
approve "$name"
comes_to master-1 IntendServed
"$here/machine.sh" stop master-1
"$here/machine.sh" start master-1
ended "$name" 240 Restored
sees_past
row "a node reboots" "between Prepare and the decision" AllNew
