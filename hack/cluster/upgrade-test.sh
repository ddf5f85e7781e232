#!/usr/bin/env bash
# From each release, its chart and its binaries, to today's, as the manual says it. Called by `make upgrade-test`.
#
#   upgrade-test.sh [PART…]    all parts or these, each on a cluster of its own
#
# RELEASES    the commits to start from; default: all of `hack/project.sh releases`
. "$(dirname "$0")/restoring.sh"

# A cluster that has never seen another Lifeboat than the release, with agents that may restore.
install_release() {
  "$root/hack/released.sh"
  "$here/../cluster.sh" down
  rm -rf "$cluster/both-images" && mkdir -p "$cluster/both-images"
  cp "$images"/*.tar "$released"/target/images/*.tar "$cluster/both-images"
  LIFEBOAT_IMAGES=$cluster/both-images "$here/../cluster.sh" up > /dev/null
  LIFEBOAT_CHART=$released/charts/lifeboat "$here/install.sh"
  chart=$released/charts/lifeboat able
}

upgrade() {
  local began=$SECONDS version
  version=$("$root/hack/project.sh" version)
  agents_are_new() { [ "$(k get etcdm --output 'jsonpath={.items[*].status.agentVersion}' | grep -oF "$version" | wc -l)" = 3 ]; }
  ! agents_are_new || fail "the release has today's version"
  helm upgrade lifeboat "$chart" --namespace $namespace --reset-then-reuse-values --wait --timeout 300s > /dev/null || fail "no upgrade"
  eventually 60 "today's agents" agents_are_new
  measured "upgraded" "$((SECONDS - began)) s"
}

# No backup is missed, values stay, and what the release stored is still found: archives, and the old data of a restore.
while_a_schedule_runs() {
  local was_missed since machine said
  live_through "$(unique released)"
  ask "$name"
  approve "$name"
  ended "$name" 240 Restored
  sees_past

  missed() { status "etcdbs/$schedule" .missedRuns.count; }
  good_runs() {
    k get etcdb --selector "etcd.lifeboat.dev/schedule=$schedule" --field-selector status.phase=Complete --output json |
      jq --exit-status --arg since "$since" "[.items[] | select(.metadata.creationTimestamp > \$since)] | length >= $1"
  }
  # The restore may have cost a run; the count stands still once the schedule is at work again.
  since=$(date -u +%Y-%m-%dT%H:%M:%SZ)
  PAUSE=2 eventually 270 "a backup of the schedule after the restore" good_runs 1
  was_missed=$(missed)
  # So that the next run falls into the upgrade.
  is_nearly_due() { (($(date +%s) % 120 >= 100)); }
  eventually 125 "the next run to come near" is_nearly_due
  since=$(date -u +%Y-%m-%dT%H:%M:%SZ)
  upgrade
  [ "$(k get deployment/lifeboat-operator --output 'jsonpath={.spec.template.spec.containers[0].imagePullPolicy}')" = Never ] ||
    fail "a value is lost"
  k get etcdrec > /dev/null 2>&1 || fail "the new kind is missing"
  PAUSE=2 eventually 270 "two backups of the schedule after the upgrade began" good_runs 2
  [ "$(missed)" = "$was_missed" ] || fail "missed: $(status "etcdbs/$schedule" .missedRuns)"
  # New installations of later releases read them from the start.
  [ "$release" != 49af19c ] || [ -z "$(status "etcdbs/$schedule" ".conditions[?(@.type=='Rebuildable')]")" ] ||
    fail "the masters' keys are read unasked"

  within master-0 sh -c "/opt/lifeboat/bin/lifeboat backup verify $(status "etcdb/$name" .backupId) \
    --location /var/lib/lifeboat/locations/store/location.yaml" > /dev/null || fail "an archive of the release does not verify"
  for machine in "${machines[@]}"; do
    kept_databases() { within "$machine" find /var/lib/etcd/lifeboat -name db; }
    said=$(within "$machine" /opt/lifeboat/bin/lifeboat restore status)
    [[ $(kept_databases) == */$old_data/* && $said == */$old_data* ]] || fail "the release's old data is not listed on $machine: $said"
    said=$(within "$machine" /opt/lifeboat/bin/lifeboat restore cleanup | sed -n 's/^restore \([^:]*\):.*/\1/p')
    within "$machine" /opt/lifeboat/bin/lifeboat restore cleanup --restore "$said" > /dev/null || fail "no cleanup on $machine"
    [ -z "$(kept_databases)" ] || fail "old data stays on $machine"
  done
}

# The release begins it, and it waits for one master that does not reach the store until all agents are today's.
while_a_restore_runs() {
  local planner late
  live_through "$(unique under-way)"
  ask "$name"
  planner=$(status "etcdr/$name" .execution.nodeName)
  late=$(printf '%s\n' "${machines[@]}" | grep -vxF "$planner" | head -n 1)
  way_to_store() { within "$late" iptables "$1" OUTPUT --destination "$host" --protocol tcp --dport 7070 --jump REJECT; }
  way_to_store --insert
  approve "$name"
  eventually 120 "the release's executor" within "$planner" pgrep --full "lifeboat[ ]restore run"
  upgrade
  is "etcdr/$name" ".conditions[?(@.type=='Ready')].reason" Running || fail "it did not wait: $(k get "etcdr/$name" --output yaml)"
  way_to_store --delete
  ended "$name" 420 Restored
  # The backup is older than the upgrade, and so is the Lifeboat that it brings back.
  sees_past
}

# The release's executor has put the member's data aside and stands still. Today's takes its place, in its directory.
while_a_member_rejoins() {
  local runs=$disks/master-1/etcd/lifeboat/$member_runs
  name=$(unique member)
  sees master-1 master-0
  # kubeadm points a master's kubelet at its own API server, which will be away: no pod of master-1 could be replaced.
  within master-1 sed -i 's|server: .*|server: https://control-plane:6443|' /etc/kubernetes/kubelet.conf
  ask_for_member "$name" master-1
  approve "$name"
  is_aside() { compgen -G "$runs/old/member"; }
  PAUSE=0.05 eventually 120 "the release to put the old data aside" is_aside
  within master-1 systemctl kill --signal=STOP lifeboat-member
  within master-1 systemctl restart kubelet
  upgrade
  is_aside > /dev/null || fail "the release has ended the run by itself"
  within master-1 systemctl kill --signal=KILL lifeboat-member
  ended "$name" 240 Restored
  sees master-1 master-1
  all_ready
  ! is_aside > /dev/null || fail "the old data stays"
}

chosen=("$@")
[ $# -gt 0 ] || chosen=(while_a_schedule_runs while_a_restore_runs while_a_member_rejoins)
for release in ${RELEASES:-$("$root/hack/project.sh" releases)}; do
  echo "== from $release"
  released=$root/target/released/$release
  # Where the release keeps the data that a restore replaced, and the files of a member repair.
  case $release in
    49af19c) old_data=new member_runs='member/*' ;;
    *) old_data=old member_runs='member-*' ;;
  esac
  run_parts install_release "${chosen[@]}"
done
"$here/../cluster.sh" down
