#!/usr/bin/env bash
# A schedule rehearses its newest backup, and the EtcdRecovery of the examples takes a deleted namespace back. Secrets are encrypted at rest.
. "$(dirname "$0")/../restoring.sh"
able --set 'recovery.serviceAccounts={shop-recovery}'
condition() { status "$1" ".conditions[?(@.type=='$2')].$3"; }
holds() { [ "$(condition "$1" "$2" status)" = True ]; }

k patch "etcdbs/$schedule" --type merge --patch '{"spec": {"rehearsal": {"schedule": "* * * * *"}}}' > /dev/null
# Only backups from now on have counts.
k annotate --overwrite "etcdbs/$schedule" "etcd.lifeboat.dev/run-now=$(date -u +%Y-%m-%dT%H:%M:%SZ)" > /dev/null

name=$(unique shop)
kubectl create namespace shop > /dev/null
kubectl --namespace shop create secret generic payment --from-literal=key=hush > /dev/null
backup "$name"
complete "$name" 60
kubectl delete namespace shop --timeout=120s > /dev/null
sed "s/every-six-hours-[0-9]*/$name/" "$root/examples/recovery.yaml" | kubectl apply --filename - > /dev/null
PAUSE=1 eventually 120 "a plan" holds etcdrec/shop PlanReady
k patch etcdrec/shop --type merge --patch "{\"spec\": {\"approval\": \"$(status etcdrec/shop .approvalCode)\"}}" > /dev/null
PAUSE=1 eventually 120 "the recovery" holds etcdrec/shop Complete
[ "$(kubectl --namespace shop get secret payment --output 'jsonpath={.data.key}' | base64 --decode)" = hush ] || fail "the Secret is not back"

is_counted() { [[ $(condition "etcdbs/$schedule" Rehearsed message) == *"the counts match the snapshot"* ]]; }
PAUSE=1 eventually 180 "a rehearsal with counts" is_counted
measured "rehearsed" "$(condition "etcdbs/$schedule" Rehearsed message)"

k patch "etcdbs/$schedule" --type merge --patch '{"spec": {"rehearsal": null}}' > /dev/null
kubectl delete --filename "$root/examples/recovery.yaml" > /dev/null
kubectl delete namespace shop --wait=false > /dev/null
