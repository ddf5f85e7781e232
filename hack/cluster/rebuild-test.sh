#!/usr/bin/env bash
# All masters are lost, again and again, and `lifeboat rebuild` builds new ones on bare machines. Called by `make rebuild-test`.
#
#   rebuild-test.sh           a cluster of its own, and all parts
#   rebuild-test.sh PART…     these parts, on the cluster that the part before them left
. "$(dirname "$0")/journey.sh"
. "$here/rebuilding.sh"

# Three masters, a worker with a pod, a location with two recipients, and a second one that no command names.
set_up() {
  local machine
  "$here/../cluster.sh" down
  "$here/../cluster.sh" up > /dev/null
  "$here/install.sh"
  eventually 60 "the schedule to say that nothing is encrypted" is_rebuildable EncryptionKeyMissing
  mkdir -p "$kit"
  for key in first second stranger; do age-keygen -o "$kit/$key.key" 2> /dev/null; done
  k patch etcdbl/store --type merge > /dev/null \
    --patch "{\"spec\": {\"encryption\": {\"recipients\": [\"$(age-keygen -y "$kit/first.key")\", \"$(age-keygen -y "$kit/second.key")\"]}}}"
  k get etcdbl/store secret/store configmap/store --output yaml > "$kit/store.yaml"
  mkdir -p "$store/data/second"
  k get etcdbl/store --output json |
    jq '{apiVersion, kind, metadata: {name: "second"}, spec: (.spec | del(.encryption) | .s3.bucket = "second")}' | k create --filename - > /dev/null

  "$here/../cluster.sh" boot $worker
  within $worker kubeadm join --config /etc/kubeadm/config.yaml > /dev/null 2>&1 || fail "the worker does not join"
  kubectl taint node $worker only=shop:NoSchedule > /dev/null
  d run shop --image registry.example.org/lifeboat/workload:1 --overrides "{\"spec\": {\"nodeName\": \"$worker\"}}" -- sleep 77777 > /dev/null
  d wait pod/shop --for condition=Ready --timeout 120s > /dev/null
  within $worker pgrep --full --exact "sleep 77777" > "$kit/pid"
  d create secret generic payment --from-literal=key=hush > /dev/null
  d create token default --duration 24h > "$kit/token"
  kubectl label node "${machines[@]}" ingress=yes > /dev/null
  # No kube-proxy runs here, but its ConfigMap is kubeadm's own.
  within master-0 kubeadm init phase addon kube-proxy --config /etc/kubeadm/config.yaml > /dev/null
  kubectl --namespace kube-system delete daemonset kube-proxy > /dev/null
  cp -r "$disks/master-0/upper/etc/kubernetes"/{pki,api} "$kit"

  # What kubeadm knows nothing of: a static pod of people's own, whose settings are missing at first.
  for machine in "${machines[@]}"; do
    within "$machine" sh -c 'cat > /etc/kubernetes/manifests/balancer.yaml' <<YAML
apiVersion: v1
kind: Pod
metadata: {name: balancer, namespace: kube-system}
spec:
  hostNetwork: true
  containers: [{name: sleep, image: "registry.example.org/lifeboat/workload:1", command: [sleep, "88888"], volumeMounts: [{name: a, mountPath: /a}]}]
  volumes: [{name: a, hostPath: {path: /etc/kubernetes/balancer.cfg, type: File}}]
YAML
  done
  k wait etcdbl/second --for condition=Writable --timeout 120s > /dev/null
  back_up_now FilesMissing
  for machine in "${machines[@]}"; do within "$machine" sh -c 'echo global > /etc/kubernetes/balancer.cfg'; done
  back_up_now Succeeded
  proven=$(jq --raw-output '.payload.controlPlane.proven | join("; ")' "$(newest_manifest)")
  [[ $proven == *"accepts tokens"*"encryption configuration reads Secrets"* ]] || fail "not proven: $proven"
  measured "proven with the backup" "$proven"
  bring master-0 store.yaml
  at master-0 "/opt/lifeboat/bin/lifeboat kit --location store.yaml" > "$kit/kit.txt" || fail "no disaster kit"
  grep -qF -- "rebuild --location store.yaml --trust-keys kit.txt" "$kit/kit.txt" || fail "the kit trusts no key"
}

refusals() {
  new_machine new-3
  bring master-0 store.yaml second.key
  refused "has a control plane" at master-0 "/opt/lifeboat/bin/lifeboat rebuild $from_store --approve"
  refused "still responds at" at new-3 "$rebuild $from_store --approve"
  bring new-3 stranger.key
  refused "add --identity with the private key" at new-3 "$rebuild --location store.yaml --identity stranger.key --approve"
  refused "no etcd member of this cluster responds" at new-3 "$rebuild $from_store --join $(address_of $worker) --approve"
  refused "etcd already has a member master-1" at new-3 "$rebuild $from_store --join $(address_of master-0) --node-name master-1 --approve"
  refused "is already registered as the Node $worker" at new-3 "$rebuild $from_store --join $(address_of master-0) --node-name $worker --approve"
  refused "is the name of a worker" at new-3 "$rebuild $from_store --node-name $worker --old-masters-gone --approve"
  at new-3 "$rebuild $from_store --old-masters-gone" > /dev/null || fail "--old-masters-gone does not lead to a plan"
  [ -z "$(within new-3 find /etc/kubernetes /var/lib/etcd /var/lib/lifeboat/rebuild -type f)" ] || fail "a refusal or a plan left files"
  lose new-3
}

# By the kit's own line. Killed after each step, before the journal has it; and in the middle of each.
old_names() {
  local said line
  line=$(printed "lifeboat rebuild" "$(cat "$kit/kit.txt")" | grep -vF -- --yes)
  lose "${machines[@]}"
  for machine in "${machines[@]}"; do program=$killable new_machine "$machine"; done
  said=$(at master-0 "${line/KEYFILE/second.key} $unverified") || fail "no plan"
  [[ $said == *"Warning: the newest backup was taken only"* ]] || fail "no warning that this may be a drill: $said"
  said=$(killed_throughout master-0 "$(printed --yes "$said")")
  [[ $said == *"five minutes"*"systemctl restart kubelet"*" --join "* ]] || fail "the workers do not come before the joins: $said"
  at $worker "$(printed systemctl "$said")"
  line=$(printed --join "$said")
  killed_throughout master-1 "$line" > /dev/null
  # Begun with one master, ended with another.
  ! at master-2 "echo StartKubelet > crash && LIFEBOAT_CRASH_FILE=crash $line" > /dev/null 2>&1 || fail "master-2 was not killed"
  said=$(at master-2 "${line/--join $(address_of master-0)/--join $(address_of master-1)}") || fail "master-2 does not join"
  [[ $said == *"etcd cluster at https://$(address_of master-1):"* ]] || fail "another --join is ignored: $said"
  is_back "${machines[@]}"
  backs_up
  at master-0 "$rebuild $from_store --approve" | grep -- --join > /dev/null || fail "once more, it does not say the same"
  [ "$(taken_over second .rebuild.apiServer)" = "\"$(address_of master-0):6443\"" ] || fail "the second location was not taken over"
}

# Other names, addresses and endpoint. Then two old masters come back, enough for a quorum.
new_names() {
  local said machine began joining endpoint
  endpoint=$(address_of new-3):6443
  for machine in "${machines[@]}"; do "$here/machine.sh" stop "$machine"; done
  for machine in new-3 new-4 new-5; do new_machine $machine; done
  # One more is told to be the first, and is overtaken.
  program=$killable new_machine new-6
  ! at new-6 "echo RestoreData > crash && LIFEBOAT_CRASH_FILE=crash $rebuild $from_store --approve" > /dev/null 2>&1 || fail "it was not killed"
  # As the CIS benchmark wants it.
  within new-3 chown 999:999 /var/lib/etcd
  within new-3 install /dev/stdin /root/killable < "$killable"
  ! at new-3 "echo MoveEndpoint > crash && LIFEBOAT_CRASH_FILE=crash ./killable rebuild $unverified $from_store --endpoint $endpoint --approve" \
    > /dev/null 2>&1 || fail "new-3 was not killed"
  said=$(at new-3 "$rebuild $from_store --endpoint $endpoint --approve") || fail "no first master"
  [[ $said == *"static pods: done"*"] write the new endpoint"* ]] || fail "it was not killed as it moved the endpoint: $said"
  # The worker is still cut off, so its lease is old.
  refused "choose a different --node-name" at new-4 "$rebuild $from_store --join $(address_of new-3) --node-name $worker"
  at $worker "$(printed systemctl "$said")"
  refused "this cluster was rebuilt on another machine, at $endpoint" at new-6 "$rebuild $from_store --approve"
  lose new-6
  refused "still responds at $endpoint" at new-4 "$rebuild $from_store --approve"
  # kubeadm looks for the default route wherever it is given no address.
  remove_default_route new-5
  began=$SECONDS
  at new-4 "$(printed --join "$said")" > /dev/null &
  joining=$!
  at new-5 "$(printed --join "$said")" > /dev/null && wait $joining || fail "a master does not join"
  measured "two more at once" "$((SECONDS - began)) s"
  is_back new-3 new-4 new-5
  for map in kube-system/kubeadm-config kube-public/cluster-info kube-system/kube-proxy; do
    [[ $(kubectl --namespace "${map%/*}" get configmap "${map#*/}" --output yaml) == *"$endpoint"* ]] || fail "$map has the old endpoint"
  done
  eventually 30 "people's own static pod" within new-5 pgrep --full --exact "sleep 88888"
  # kubeadm takes these masters for its own.
  new_machine worker-8
  at worker-8 "$(within new-4 kubeadm token create --print-join-command) $unverified" > /dev/null 2>&1 || fail "no new worker joins"
  kubectl delete node worker-8 > /dev/null
  lose worker-8
  backs_up
  shows_no_key new-3
}

old_masters_return() {
  local owners since
  owners=$(taken_over backups)
  since=$(date -u +%Y-%m-%dT%H:%M:%SZ)
  for machine in master-0 master-1; do "$here/machine.sh" start $machine; done
  is_told() { [[ $(k --server "https://$(address_of master-0):6443" get etcdbl/store --output wide) == *"rebuilt on other machines"* ]]; }
  PAUSE=5 eventually 420 "the old masters to say that they were replaced" is_told
  [ "$(taken_over backups)" = "$owners" ] || fail "the location changed hands"
  [ -z "$(jq --arg since "$since" '.payload | select(.startTime > $since) | .snapshot.nodeName | select(startswith("master-"))' \
    "$store"/data/backups/*/backups/*/manifest.json)" ] || fail "an old master wrote a backup"
  is_back new-3 new-4 new-5
  lose "${machines[@]}"
}

# The release knows nothing of the files, and its own archives lack them.
released_program() {
  local id directory said
  k patch etcdbs/$schedule --type merge --patch '{"spec": {"suspend": true}}' > /dev/null
  build_release
  bring new-3 released released.yaml keys ca.pem
  directory=$(dirname "$(newest_manifest)") id=$(basename "$directory")
  old() { at new-3 "./released backup $* --location released.yaml"; }
  old verify "$id" --identity second.key | grep "a key known on this host" > /dev/null || fail "the release does not verify a new archive"
  old pin "$id" --reason kept > /dev/null
  refused pinned old delete "$id" --yes
  unpacked "$directory/manifest.json" etc/kubernetes/pki/ca.key | cmp - "$kit/pki/ca.key" || fail "the files did not stay"
  old unpin "$id" > /dev/null
  old delete "$id" --yes > /dev/null
  [ "$(ls "$directory")" = expired.json ] || fail "the release leaves behind: $(ls "$directory")"
  said=$(old retention --keep-last 1 --minimum-healthy 1 --apply --yes) || fail "the release's retention fails: $said"
  id=$(sed -n 's/ was deleted$//p' <<< "$said" | tail -n 1)
  [ -n "$id" ] || fail "the release's retention deletes no new archive: $said"
  [ -z "$(find "$store/data" -path "*/$id/*" -type f ! -name expired.json)" ] || fail "the release's retention leaves files of $id behind"
  unpacked "$(newest_manifest)" etc/kubernetes/pki/ca.key | cmp - "$kit/pki/ca.key" || fail "the archive that it keeps lacks its files"
  old create > /dev/null

  lose new-3 new-4 new-5
  new_machine new-3
  refused "It lacks ca.crt, ca.key" at new-3 "$rebuild $from_store"
  bring new-3 pki api
  refused "/etc/kubernetes/api/audit.yaml" at new-3 "$rebuild $from_store --pki pki"
  at new-3 "install -D -t /etc/kubernetes/api api/audit.yaml && sed 's/secret: \"..../secret: \"AAAA/' api/encryption.yaml > wrong.yaml"
  refused "is missing or has a different value in the encryption configuration" at new-3 "$rebuild $from_store --pki pki --encryption-provider-config wrong.yaml"
  at new-3 "$rebuild $from_store --pki pki --encryption-provider-config wrong.yaml --allow-unreadable-data" > /dev/null ||
    fail "no plan with --allow-unreadable-data"
  at new-3 "$rebuild $from_store $from_files" > /dev/null || fail "no plan with --pki"
}

# One master, from that archive's snapshot as a file. Its network plugin is missing at first.
from_a_file() {
  local plugin=/etc/cni/net.d/10-pods.conflist
  at new-3 "./lifeboat backup fetch latest $from_store --file etcd.db" > /dev/null
  at new-3 "kubeadm init phase certs all --cert-dir /root/other --kubernetes-version $(kubernetes_version)" > /dev/null
  refused "not the CA of the cluster" at new-3 "$rebuild --file etcd.db ${from_files/pki pki/pki other}"
  at new-3 "mv $plugin plugin"
  refused "NetworkPluginNotReady" at new-3 "$rebuild --file etcd.db $from_files --approve"
  # containerd notices a file that is written, but not one that is moved into the directory.
  at new-3 "cat plugin > $plugin"
  at new-3 "$rebuild --file etcd.db $from_files --approve" > /dev/null || fail "no master from a file"
  at $worker "systemctl restart kubelet"
  is_back new-3
}

# Each backup has the CA of its time. The machine is wiped as Lifeboat advises, and rebuilt as in a drill.
rotated_ca() {
  local before said owners began
  by_hand() { at new-3 "./lifeboat backup create --location store.yaml --control-plane-files" > /dev/null; }
  by_hand
  before=$(newest_manifest)
  at new-3 "cp other/ca.* /etc/kubernetes/pki && kubeadm certs renew all" > /dev/null
  by_hand
  unpacked "$before" etc/kubernetes/pki/ca.key | cmp - "$kit/pki/ca.key" || fail "the older backup has another CA"
  refused "$wipe" at new-3 "$rebuild $from_store"
  at new-3 "${wipe/reset/reset --force}" > /dev/null 2>&1
  said=$(at new-3 "$rebuild $from_store --backup $(basename "$(dirname "$before")")") || fail "no plan from the older backup"
  [[ $said != *"Warning: ca.crt"* ]] || fail "the older backup's CA is not that of its snapshot: $said"
  owners=$(taken_over backups; taken_over second) began=$SECONDS
  at new-3 "$rebuild $from_store --leave-location --approve && cmp other/ca.key /etc/kubernetes/pki/ca.key" > /dev/null ||
    fail "no master with the new CA"
  measured "the first master" "$((SECONDS - began)) s"
  [ "$(taken_over backups; taken_over second)" = "$owners" ] || fail "a drill took a location over"
  refused "unknown authority" kubectl get nodes
  at new-3 "kubectl --kubeconfig /etc/kubernetes/admin.conf get secret payment" > /dev/null || fail "the new CA lets nobody in"
}

chosen=("$@")
[ $# -gt 0 ] || chosen=(set_up refusals old_names new_names old_masters_return released_program from_a_file rotated_ca)
run_parts true "${chosen[@]}"
[ $# -gt 0 ] || "$here/../cluster.sh" down
