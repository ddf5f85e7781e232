#!/usr/bin/env bash
# Lifeboat in front of etcd, in the pods that the kubelet runs: put in on one master after the other, one member comes back from the others, all
# are restored from a staged file, and it is taken out again.
. "$(dirname "$0")/../restoring.sh"
. "$here/by-hand.sh"
able
live_through "$(unique pods)"
# on_each install|uninstall: the kubelet restarts etcd, and the next master waits for that. A kubelet that knows no API server but its own would
# ask that one first, which waits for this very etcd: 45 s a master.
on_each() {
  local machine other began=$SECONDS
  # A kubelet that has just started runs the new pod beside the old for a moment, and it is the old one that serves.
  is_done() {
    local parents
    parents=$(within "$1" sh -c 'for parent in $(ps -o ppid= -C etcd); do ps -o comm= -p "$parent"; done')
    [[ $parents == "$2"* && $parents != *$'\n'* ]] && serves "$1"
  }
  for machine in "${machines[@]}"; do
    [ "$machine" = master-0 ] && other=master-1 || other=master-0
    sees "$machine" "$other"
    within "$machine" systemctl restart kubelet
    within "$machine" $lifeboat etcd-pod "$1" > /dev/null || fail "no $1 on $machine"
    eventually 90 "etcd on $machine to serve after the $1" is_done "$machine" "$([ "$1" = install ] && echo lifeboat || echo containerd)"
    sees "$machine" "$machine"
  done
  all_ready
  measured "$1 on all masters" "$((SECONDS - began)) s"
}
on_each install

began=$SECONDS
within master-1 $lifeboat etcd reinitialize --wait --again > /dev/null || fail "the member did not come back: $(within master-1 cat /var/lib/etcd/command-result)"
measured "one member anew from the others" "$((SECONDS - began)) s"
row "one member is repaired by the supervisor" "-" Complete 0

fetch_backup
stop_all
restore_all
start_all
on_each uninstall
sees_past
row "all nodes are restored by the supervisor from a file" "-" AllNew "$seconds"
