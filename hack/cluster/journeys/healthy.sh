#!/usr/bin/env bash
# GitOps tools call what was installed healthy: Argo CD by the Lua of the examples, and Flux by kstatus, with which Helm waits too.
# A schedule that cannot be followed is healthy to neither.
. "$(dirname "$0")/../journey.sh"
healths() { k get "$@" --output json | "$root/hack/argocd.sh" judge; }
# Restores of other journeys leave backups that they cut off.
all_healthy() { [ "$({ healths etcdbs,etcdbl,etcdm; healths etcdb --field-selector 'status.phase!=Failed'; } | cut -f 2 | sort -u)" = Healthy ]; }
backups() { helm upgrade backups "$root/charts/lifeboat-backups" --namespace $namespace --wait=watcher --reuse-values "$@"; }
healths etcdbs > /dev/null
PAUSE=2 eventually 90 "Argo CD to call everything healthy" all_healthy
backups --timeout 60s > /dev/null || fail "kstatus does not call location and schedule current"

refused "EtcdBackupSchedule" backups --timeout 15s --set "schedules.$schedule.template.spec.locationRef.name=nowhere"
[[ $(healths etcdbs) =~ (Degraded|Progressing)$ ]] || fail "a schedule without its location is healthy"
backups --timeout 60s --set "schedules.$schedule.template.spec.locationRef.name=store" > /dev/null || fail "it is not current again"
