#!/usr/bin/env bash
# The data directories of all masters are wiped, and filled from a file as docs/how-to/kubeadm-by-hand.md says it.
. "$(dirname "$0")/../restoring.sh"
. "$here/by-hand.sh"
able
live_through "$(unique wiped)"
fetch_backup
stop_all
each find /var/lib/etcd -mindepth 1 -delete > /dev/null
restore_all --perform
start_all
sees_past
row "the data of all nodes is wiped" "-" AllNew "$seconds"
