#!/usr/bin/env bash
# All control-plane nodes are lost, and `lifeboat rebuild` builds one on a bare machine without a default route. The cluster has a virtual
# address, a static pod with a file in /opt, a kubelet configuration at another path, and a webhook in front of its network plugin.
# It leaves no cluster for other journeys, so test.sh runs it last.
. "$(dirname "$0")/../journey.sh"
. "$here/rebuilding.sh"
old=master-0 new=new-3 vip=$network.100 config=/opt/balancer/balancer.cfg
binding=kubeadm:apiserver-kubelet-client

# lists TEXT PART…: the text has each part, wherever its lines are wrapped.
lists() {
  local text part
  text=$(tr -s ' \n' ' ' <<< "$1")
  for part in "${@:2}"; do [[ $text == *"$part"* ]] || fail "\"$part\" is missing from: $1"; done
}

set_up_cluster() {
  local machine hook name
  mkdir -p "$kit"
  [ -e "$kit/second.key" ] || age-keygen -o "$kit/second.key" 2> /dev/null
  k patch etcdbs/$schedule --type merge --patch '{"spec": {"suspend": true}}' > /dev/null
  k patch etcdbl/store --type merge --patch "{\"spec\": {\"encryption\": {\"recipients\": [\"$(age-keygen -y "$kit/second.key")\"]}}}" > /dev/null
  k get etcdbl/store secret/store configmap/store --output yaml > "$kit/store.yaml"
  # As in a cluster that an older patch release of kubeadm set up.
  kubectl delete clusterrolebinding $binding --ignore-not-found > /dev/null
  kubectl --namespace kube-system get configmap kubeadm-config --output json |
    jq --arg address "$(address_of master-1)" \
      '.data.ClusterConfiguration |= sub("scheduler: {}"; "scheduler: {extraArgs: [{name: bind-address, value: \($address)}]}")' |
    kubectl replace --filename - > /dev/null
  hook='admissionReviewVersions: [v1], sideEffects: None, failurePolicy: Fail, clientConfig: {service: {namespace: network, name: gone}},
    rules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods]}],
    namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: network}}'
  kubectl apply --filename - > /dev/null <<YAML
apiVersion: v1
kind: List
items:
- {apiVersion: v1, kind: Secret, metadata: {name: payment, namespace: default}, stringData: {key: hush}}
- {apiVersion: v1, kind: Namespace, metadata: {name: network}}
- apiVersion: v1
  kind: ConfigMap
  metadata: {name: kube-proxy, namespace: kube-system}
  data: {kubeconfig.conf: "clusters: [{cluster: {server: 'https://127.0.0.1:6443'}}]"}
- apiVersion: admissionregistration.k8s.io/v1
  kind: ValidatingWebhookConfiguration
  metadata: {name: policy}
  webhooks: [{name: policy.example.org, objectSelector: {matchLabels: {app: plugin}}, $hook}]
- apiVersion: admissionregistration.k8s.io/v1
  kind: MutatingWebhookConfiguration
  metadata: {name: sidecar}
  webhooks: [{name: sidecar.example.org, objectSelector: {matchLabels: {inject: sidecar}}, $hook}]
- apiVersion: apps/v1
  kind: DaemonSet
  metadata: {name: plugin, namespace: network}
  spec:
    selector: {matchLabels: {app: plugin}}
    template:
      metadata: {labels: {app: plugin}}
      spec:
        hostNetwork: true
        tolerations: [{operator: Exists}]
        containers: [{name: a, image: "registry.example.org/lifeboat/workload:1", command: [sleep, "66666"]}]
        volumes: [{name: a, hostPath: {path: /etc/cni/net.d}}]
YAML
  for machine in "${machines[@]}"; do
    within "$machine" sh -c "install -D /dev/null $config && echo balancing > $config && cat > /etc/kubernetes/manifests/balancer.yaml" <<YAML
apiVersion: v1
kind: Pod
metadata: {name: balancer, namespace: kube-system}
spec:
  hostNetwork: true
  containers: [{name: a, image: "registry.example.org/lifeboat/workload:1", command: [sh, -c, "cat /a; sleep 88888"], volumeMounts: [{name: a, mountPath: /a}]}]
  volumes: [{name: a, hostPath: {path: $config, type: File}}]
YAML
  done
  # Agents do not see /opt, and must say so.
  name=$(unique unseen)
  backup "$name"
  complete "$name" 120
  lists "$(status "etcdb/$name" .controlPlane.shortfall)" FilesMissing $config
}

# With the kubelet stopped, nothing restarts: only the files matter to the backup.
back_up_on_the_node() {
  within $old sh -ec "
    systemctl stop kubelet
    cd /etc/kubernetes
    sed -i 's/--advertise-address=.*/--advertise-address=$vip/' manifests/kube-apiserver.yaml
    { cat /var/lib/kubelet/config.yaml; echo 'maxPods: 77'; } > kubelet.yaml
    echo 'KUBELET_EXTRA_ARGS=--config=/etc/kubernetes/kubelet.yaml --node-labels=rack=1' > /etc/default/kubelet
    mkdir -p patches && echo '{}' > patches/etcd+merge.json
    cat > manifests/kube-vip.yaml" <<YAML
apiVersion: v1
kind: Pod
metadata: {name: kube-vip, namespace: kube-system}
spec:
  hostNetwork: true
  containers:
  - name: kube-vip
    image: registry.example.org/lifeboat/workload:1
    command: [sh, -c, "busybox ip address add \$(address)/32 dev \$(vip_interface); sleep 55555"]
    env: [{name: address, value: $vip}, {name: vip_interface, value: eth0}]
    securityContext: {capabilities: {add: [NET_ADMIN]}}
YAML
  bring $old store.yaml
  # As the disaster kit has it.
  within $old cat /opt/lifeboat/bin/lifeboat > "$kit/lifeboat"
  chmod +x "$kit/lifeboat"
  at $old "/opt/lifeboat/bin/lifeboat backup create --location store.yaml --control-plane-files" > /dev/null || fail "no backup on $old"
}

lose_all_nodes() {
  lose "${machines[@]}"
  LIFEBOAT_BARE=yes "$here/../cluster.sh" boot $new
  bring $new lifeboat store.yaml second.key
  remove_default_route $new
  # The endpoint, as the tier's other machines have it.
  within $new sed -i "s/^.* control-plane\$/$(address_of $new) control-plane/" /etc/hosts
}

# Only this machine's mount namespace sees the swap.
active_swap_is_refused() {
  at $new "{ cat /proc/swaps; echo '/swapfile file 1024 0 -2'; } > swaps && mount --bind swaps /proc/swaps"
  refused "swapoff -a" at $new "$rebuild $from_store --approve"
  within $new umount /proc/swaps
  within $new test ! -e /etc/kubernetes/pki || fail "a refused rebuild wrote keys"
}

rebuild_one_node() {
  local said
  said=$(at $new "$rebuild $from_store --approve") || fail "the rebuild failed: $said"
  lists "$said" "$vip is kept" "--name: $old -> $new" $config /etc/kubernetes/patches/etcd+merge.json --node-labels=rack=1 $binding \
    "scheduler.extraArgs.bind-address ($(address_of master-1))" "local proxy" "DaemonSet network/plugin" "check SystemVerification"
  [[ $said != *sidecar* ]] || fail "a webhook that blocks nothing is named: $said"
  way_out=$(printed validatingwebhookconfiguration "$said")
  kubectl config set-cluster kubernetes --server "https://$(address_of $new):6443" > /dev/null
}

# shellcheck disable=SC2317 # called by eventually
has_logs() { [ "$(kubectl --namespace kube-system logs "balancer-$new")" = balancing ]; }
# shellcheck disable=SC2317 # called by eventually and refused
network_pod() { kubectl --namespace network run probe --image none --labels app=plugin --dry-run=server; }

the_cluster_works() {
  [ "$(d get secret payment --output 'jsonpath={.data.key}' | base64 --decode)" = hush ] || fail "the Secret cannot be read"
  PAUSE=1 eventually 120 "kubectl logs to show the mounted file" has_logs
  kubectl auth can-i get nodes --subresource proxy --as kube-apiserver-kubelet-client --quiet 2> /dev/null ||
    fail "a kubelet client certificate without a group has no access"
  [ "$(kubectl get node $new --output 'jsonpath={.status.capacity.pods}')" = 77 ] || fail "the kubelet has another configuration"
  within $new grep -qF -- "--advertise-address=$vip" /etc/kubernetes/manifests/kube-apiserver.yaml || fail "the virtual address was replaced"
  PAUSE=1 eventually 60 "the API at the virtual address" kubectl --server "https://$vip:6443" --tls-server-name kubernetes get --raw /readyz
  refused policy.example.org network_pod
  at $new "$way_out" > /dev/null
  PAUSE=1 eventually 60 "the printed command to let the network plugin's pods pass" network_pod
}

for part in set_up_cluster back_up_on_the_node lose_all_nodes active_swap_is_refused rebuild_one_node the_cluster_works; do
  began=$SECONDS
  $part
  measured "${part//_/ }" "$((SECONDS - began)) s"
done
