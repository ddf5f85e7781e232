#!/usr/bin/env bash
# A restore is called off on one master while the API is away: all put the old data back, and nothing has changed.
. "$(dirname "$0")/../restoring.sh"
able
live_through "$(unique cancelled)"
ask "$name"
approve "$name"
comes_to master-1 IntendQuiesced
within master-1 /opt/lifeboat/bin/lifeboat restore cancel > /dev/null || fail "it cannot be called off"
ended "$name" 240 RolledBack
sees_present
row "cancelled on one node" Quiesce AllOld
