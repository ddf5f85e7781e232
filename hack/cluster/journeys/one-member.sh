#!/usr/bin/env bash
# The data of one master is destroyed under its running etcd, and an EtcdRestore with spec.member has that member made anew from the others, by an
# executor that is a unit of systemd. The API goes on on the other masters.
. "$(dirname "$0")/../restoring.sh"
able
name=$(unique member)
member() { within master-1 curl --silent --cacert /etc/kubernetes/pki/etcd/ca.crt --cert /etc/kubernetes/pki/etcd/server.crt \
  --key /etc/kubernetes/pki/etcd/server.key https://127.0.0.1:2379/v3/maintenance/status --data '{}' | jq --raw-output .header.member_id; }
trap 'sees master-1 master-1' EXIT
sees master-1 master-0
before=$(member)
within master-1 sh -c 'rm -rf /var/lib/etcd/member/snap/db /var/lib/etcd/member/wal; pkill -KILL -x etcd'
ask_for_member "$name" master-1
approve "$name"
ended "$name" 240 Restored
after=$(member)
[ "$after" != "$before" ] || fail "the member still has ID $before"
all_ready
within master-1 grep -q -- --initial-cluster-state=existing /etc/kubernetes/manifests/etcd.yaml || fail "its manifest would begin a new cluster"
left() { within master-1 sh -c 'ls /etc/systemd/system | grep lifeboat-member; ls -d /var/lib/etcd/lifeboat/member-*/old' 2> /dev/null; }
is_clean() { [ -z "$(left)" ]; }
eventually 30 "nothing to be left of it: $(left)" is_clean
next=$(unique next)
backup "$next"
complete "$next" 120
row "one member's data is destroyed; an EtcdRestore repairs it" "-" Complete 0
