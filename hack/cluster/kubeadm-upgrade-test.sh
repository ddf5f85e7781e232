#!/usr/bin/env bash
# A cluster is backed up, and then everything around the backup changes: kubeadm upgrades it to a newer patch release, the key for
# encryption at rest and the store's key are rotated, and retention is raised. The backup is restored, the restore is undone, and
# finally all nodes are lost and one is rebuilt. After each step the cluster must work, and no backup may be missing.
#
#   kubeadm-upgrade-test.sh           a cluster of its own, and all parts
#   kubeadm-upgrade-test.sh PART…     these parts, on the cluster that the part before them left
#
# shellcheck disable=SC2317 # the parts and the conditions are called by name
. "$(dirname "$0")/restoring.sh"
. "$here/rebuilding.sh"
# The older one issues the API server's kubelet client certificate with a group, the newer one without.
older=1.34.3 newer=1.34
binding=kubeadm:apiserver-kubelet-client
encryption=/etc/kubernetes/api/encryption.yaml
old_key="{name: first, secret: $(printf the-key-at-rest-of-this-cluster. | base64)}"
new_key="{name: second, secret: $(printf the-key-that-replaces-the-first. | base64)}"

use_kubernetes() { LIFEBOAT_KUBERNETES=$1 "$root/hack/build-tools.sh" kubernetes && "$here/parts.sh"; }
plugin() { KUBECONFIG=$kubeconfig "$(dirname "$program")/kubectl-lifeboat" "$@"; }
archives() { find "$store/data/backups" -name manifest.json | sort; }
has_condition() { is "$1" ".conditions[?(@.type=='$2')].status" True; }
back_up() { plugin backup "$schedule" --wait > /dev/null || fail "the schedule makes no backup"; archives >> "$kit/archives"; }
nodes_have_key() {
  local machine
  for machine in "${machines[@]}"; do grep -qF "$1" "$disks/$machine/lifeboat/locations/store/keys" || return 1; done
}

# the_cluster_works NODE
the_cluster_works() {
  local lost
  has_logs() { [ "$(d logs "talker-$1")" = hello ] && d exec "talker-$1" -- ls /; }
  PAUSE=2 eventually 120 "kubectl logs and exec" has_logs "$1"
  [ "$(d get secret payment --output 'jsonpath={.data.key}' | base64 --decode)" = hush ] || fail "the Secret cannot be read"
  lost=$(sort -u "$kit/archives" | comm -23 - <(archives))
  [ -z "$lost" ] || fail "backups were deleted: $lost"
}

write_keys() {
  local machine
  for machine in "${machines[@]}"; do
    within "$machine" sh -c "cat > $encryption" <<YAML
apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources: [{resources: [secrets], providers: [{aescbc: {keys: [$1]}}, {identity: {}}]}]
YAML
  done
}

restart_api_servers() {
  local machine
  is_ready() { kubectl --server "https://$(address_of "$1"):6443" get --raw /readyz; }
  for machine in "${machines[@]}"; do within "$machine" pkill -KILL --exact kube-apiserver; done
  for machine in "${machines[@]}"; do PAUSE=1 eventually 240 "the API server of $machine" is_ready "$machine"; done
}

# approve_and_watch RESTORE: prints the outcome.
approve_and_watch() {
  plugin restore approve "$1" --code "$(status "etcdr/$1" .plan.approvalCode)" > /dev/null
  plugin restore watch "$1" || fail "restore $1 failed"
}

set_up() {
  local machine
  "$here/../cluster.sh" down
  use_kubernetes $older
  "$here/../cluster.sh" up > /dev/null
  "$here/install.sh"
  able --set image.pullPolicy=Never
  mkdir -p "$kit"
  age-keygen -o "$kit/second.key" 2> /dev/null
  for machine in "${machines[@]}"; do
    bring "$machine" second.key
    within "$machine" sh -c 'cp /root/second.key /var/lib/lifeboat && cat > /etc/kubernetes/manifests/talker.yaml' <<YAML
apiVersion: v1
kind: Pod
metadata: {name: talker, namespace: default}
spec:
  hostNetwork: true
  containers: [{name: a, image: "registry.example.org/lifeboat/workload:1", command: [sh, -c, "echo hello; sleep 99999"]}]
YAML
  done
  d create secret generic payment --from-literal=key=hush > /dev/null
  k patch etcdbl/store --type merge --patch "{\"spec\": {\"encryption\": {\"recipients\": [\"$(age-keygen -y "$kit/second.key")\"]}}}" > /dev/null
  k patch "etcdbs/$schedule" --type merge > /dev/null \
    --patch '{"spec": {"suspend": true, "retention": {"keepLast": 1, "keepHourly": 0, "keepDaily": 0, "keepWeekly": 0, "keepMonthly": 0, "minimumHealthy": 1}}}'
  back_up
  newest_manifest > "$kit/archives"
  basename "$(dirname "$(newest_manifest)")" > "$kit/first"
  is_only_one_left() { [ "$(archives)" = "$(cat "$kit/archives")" ]; }
  PAUSE=2 eventually 300 "retention to keep only the newest backup" is_only_one_left
  ! kubectl get clusterrolebinding $binding 2> /dev/null || fail "kubeadm $older already creates $binding"
  the_cluster_works master-0
}

# As the packages and a registry would provide them: kubeadm first, the kubelet afterwards.
upgrade_with_kubeadm() {
  local machine archive upgrade ignored=SystemVerification,ImagePull,CreateJob,CoreDNSUnsupportedPlugins,CoreDNSMigration
  cp --recursive "$parts/images" "$kit/older"
  use_kubernetes $newer
  upgrade="apply $(kubernetes_version) --yes"
  for machine in "${machines[@]}"; do
    for archive in "$parts"/images/*.tar; do within "$machine" ctr --namespace k8s.io images import - < "$archive" > /dev/null; done
    within "$machine" mkdir -p /opt/kubernetes
    tar --create --directory "$(programs_of kubeadm)" kubeadm kubectl kubelet | within "$machine" tar --extract --directory /opt/kubernetes
    within "$machine" mount --bind /opt/kubernetes /usr/local/bin
    # The tier has neither CoreDNS nor kube-proxy, and pins the version of etcd.
    at "$machine" "kubeadm upgrade $upgrade --etcd-upgrade=false --skip-phases addon --ignore-preflight-errors $ignored 2>&1" \
      > "$kit/upgrade.log" || fail "kubeadm upgrade failed on $machine: $(tail -20 "$kit/upgrade.log")"
    within "$machine" systemctl restart kubelet
    upgrade=node
  done
  # An upgrade renews this certificate with its old group. A node that joins afterwards gets it without.
  at master-0 "rm /etc/kubernetes/pki/apiserver-kubelet-client.* && kubeadm init phase certs apiserver-kubelet-client \
    --kubernetes-version $(kubernetes_version)" > /dev/null
  [[ $(within master-0 openssl x509 -noout -subject -in /etc/kubernetes/pki/apiserver-kubelet-client.crt) != *"O = "* ]] ||
    fail "the new certificate has a group"
  all_ready
  kubectl get clusterrolebinding $binding > /dev/null || fail "kubeadm $(kubernetes_version) did not create $binding"
  the_cluster_works master-0
}

rotate_keys_and_raise_retention() {
  write_keys "$new_key, $old_key"
  restart_api_servers
  kubectl get secrets --all-namespaces --output json | kubectl replace --filename - > /dev/null
  write_keys "$new_key"
  restart_api_servers
  "$here/store.sh" rotate rotated-secret
  k patch secret/store --patch '{"stringData": {"AWS_SECRET_ACCESS_KEY": "rotated-secret"}}' > /dev/null
  k patch "etcdbs/$schedule" --type merge --patch '{"spec": {"retention": {"keepLast": 100}}}' > /dev/null
  PAUSE=2 eventually 300 "the nodes to keep the new store key" nodes_have_key rotated-secret
  back_up
  back_up
  d create configmap after-the-backup > /dev/null
  the_cluster_works master-0
}

restore_the_first_backup() {
  local said part
  said=$(plugin restore plan back --from-backup "$(cat "$kit/first")" --identity-file /var/lib/lifeboat/second.key) &&
    fail "the plan is not blocked: $said"
  [[ $(status etcdr/back .plan.blockers) == *UnreadableData* ]] || fail "the plan is blocked for another reason: $said"
  write_keys "$new_key, $old_key"
  PAUSE=2 eventually 300 "a plan without blockers" is_true back PlanReady
  plugin restore plan back | tee "$kit/plan"
  for part in KubernetesVersionDiffers MissingPermissions SettingsReverted spec.retention.keepLast data.AWS_SECRET_ACCESS_KEY; do
    [[ $(status etcdr/back .plan) == *"$part"* ]] || fail "the plan does not name $part"
  done
  approve_and_watch back | tee "$kit/outcome"
  [ -z "$(d get configmap after-the-backup --ignore-not-found)" ] || fail "nothing was restored"
  the_cluster_works master-0
  kubectl get clusterrolebinding $binding > /dev/null || fail "$binding was not created again"
  # The restored store key is revoked.
  is_reported() { is etcdr/back ".checks[?(@.name=='NextBackup')].result" Failed; }
  PAUSE=2 eventually 300 "the checks to report the store key" is_reported
  nodes_have_key rotated-secret || fail "a node has the revoked key"
  archives >> "$kit/archives"
}

# Only the key is corrected, so the restored retention would now be able to delete.
retention_is_held() {
  k patch secret/store --patch '{"stringData": {"AWS_SECRET_ACCESS_KEY": "rotated-secret"}}' > /dev/null
  PAUSE=2 eventually 300 "the hold" has_condition etcdbl/store HeldAfterRestore
  back_up
  is_spared() { [[ $(k get etcdb --output 'jsonpath={.items[*].status.expiry.reasons}') == *HeldAfterRestore* ]]; }
  PAUSE=2 eventually 300 "retention to spare a backup" is_spared
  PAUSE=2 eventually 300 "the checks to pass" is_true back ClusterHealthy
  [[ $(plugin restore reapply back --dry-run) == *"keepLast: 1 -> 100"* ]] || fail "the earlier retention is not offered"
  the_cluster_works master-0
}

undo_the_restore() {
  local command
  read -ra command < <(printed "kubectl lifeboat restore undo" "$(cat "$kit/outcome")")
  plugin "${command[@]:2}" --dry-run > "$kit/plan" || fail "no plan for the undo: $(cat "$kit/plan")"
  plugin "${command[@]:2}" --yes | tee "$kit/outcome"
  ! grep -q reapply "$kit/plan" "$kit/outcome" || fail "the undo offers to re-apply the reverted settings"
  d get configmap after-the-backup > /dev/null || fail "the restore was not undone"
  PAUSE=2 eventually 300 "the checks to pass" is_true undo-back ClusterHealthy
  ! has_condition etcdbl/store HeldAfterRestore || fail "the undo is held"
  back_up
  the_cluster_works master-0
}

# From the first backup, which lacks the binding, and has the revoked store key and the old retention.
lose_all_nodes_and_rebuild() {
  local new=new-3 archive
  k get etcdbl/store secret/store configmap/store --output yaml > "$kit/store.yaml"
  lose "${machines[@]}"
  LIFEBOAT_BARE=yes "$here/../cluster.sh" boot $new
  within $new install /dev/stdin /root/lifeboat < "$program"
  bring $new store.yaml second.key
  within $new sed -i "s/^.* control-plane\$/$(address_of $new) control-plane/" /etc/hosts
  # A registry would have the images of the backup's version.
  for archive in "$kit"/older/*.tar; do within $new ctr --namespace k8s.io images import - < "$archive" > /dev/null; done
  at $new "$rebuild $from_store --backup $(cat "$kit/first") --approve" || fail "the rebuild failed"
  kubectl config set-cluster kubernetes --server "https://$(address_of $new):6443" > /dev/null
  the_cluster_works $new
  k patch secret/store --patch '{"stringData": {"AWS_SECRET_ACCESS_KEY": "rotated-secret"}}' > /dev/null
  PAUSE=2 eventually 420 "the hold" has_condition etcdbl/store HeldAfterRestore
  back_up
  the_cluster_works $new
}

chosen=("$@")
if [ $# = 0 ]; then
  chosen=(set_up upgrade_with_kubeadm rotate_keys_and_raise_retention restore_the_first_backup retention_is_held undo_the_restore
    lose_all_nodes_and_rebuild)
  # Other suites expect the version that they asked for.
  trap '"$root/hack/build-tools.sh" kubernetes' EXIT
fi
run_parts true "${chosen[@]}"
[ $# -gt 0 ] || "$here/../cluster.sh" down
