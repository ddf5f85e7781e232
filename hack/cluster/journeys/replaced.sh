#!/usr/bin/env bash
# One master's machine is gone for good, and another one joins in its place, as docs/how-to/one-machine.md says.
. "$(dirname "$0")/../journey.sh"
"$here/machine.sh" stop master-1
etcdctl() { kubectl -n kube-system exec etcd-master-0 -- etcdctl --endpoints=https://127.0.0.1:2379 \
  --cacert=/etc/kubernetes/pki/etcd/ca.crt --cert=/etc/kubernetes/pki/etcd/server.crt --key=/etc/kubernetes/pki/etcd/server.key "$@"; }
member=$(etcdctl member list | awk -F ', ' '$3 == "master-1" {print $1}')
[ -n "$member" ] || fail "etcd does not list master-1"
etcdctl member remove "$member" > /dev/null || fail "the member is not removed"
"$here/../cluster.sh" rebuild master-1
all_ready
is_seen() { [ "$(k get etcdm master-1 --output jsonpath='{.status.conditions[?(@.type=="Ready")].status}')" = True ]; }
eventually 120 "the agent of the new machine to see its member" is_seen
next=$(unique replaced)
backup "$next"
complete "$next" 120
