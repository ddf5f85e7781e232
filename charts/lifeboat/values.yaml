# Replaces the chart name in the names of objects. By default, names are derived from the release name: a release named
# `lifeboat` creates `lifeboat-operator` and `lifeboat-agent`.
nameOverride: ""
# Replaces the whole prefix of object names.
fullnameOverride: ""

# Labels to add to all objects and pods, except the CRDs.
commonLabels: {}
# Annotations to add to all objects and pods, except the CRDs.
commonAnnotations: {}

image:
  # Registry and path of the `lifeboat-operator` and `lifeboat-agent` images.
  registry: registry.example.org/lifeboat
  # Image tag. If empty, the chart's appVersion is used.
  tag: ""
  pullPolicy: IfNotPresent
  # Secrets with the registry's credentials, such as [{name: registry-credentials}].
  pullSecrets: []

# Logging of the operator and the agents.
log:
  # `json` or `text`.
  format: json
  # A log level, or a filter such as `info,lifeboat=debug`.
  level: info

# The operator decides which work is due, assigns it to the agents, and reports the status. It connects only to the
# Kubernetes API, and cannot read Secrets.
operator:
  # One replica is the leader. The others are on standby.
  replicas: 2
  image:
    name: lifeboat-operator
    # Pins the image to a digest (`sha256:…`). Takes precedence over the tag.
    digest: ""
  # Address on which /metrics, /healthz and /readyz are served. Use "::" on IPv6-only clusters.
  listen:
    address: 0.0.0.0
    port: 8080
  resources:
    requests: {cpu: 10m, memory: 48Mi}
    # There is no CPU limit, because a throttled leader loses its lease.
    limits: {memory: 256Mi}
  # Keeps backups running when the cluster is short of resources.
  priorityClassName: system-cluster-critical
  nodeSelector: {}
  # Lets the operator run on control-plane nodes, which may be the only nodes left in a failing cluster.
  tolerations:
    - {key: node-role.kubernetes.io/control-plane, operator: Exists, effect: NoSchedule}
  # If empty, the replicas prefer to run on different nodes.
  affinity: {}
  # Same format as in a pod spec, such as [{topologyKey: topology.kubernetes.io/zone, maxSkew: 1, whenUnsatisfiable:
  # ScheduleAnyway}]. If you omit labelSelector, it selects the operator's pods.
  topologySpreadConstraints: []
  podLabels: {}
  podAnnotations: {}
  serviceAccount:
    # Set to `false` to use the existing ServiceAccount that `name` specifies. The chart still grants it the required
    # permissions.
    create: true
    # If empty, the name is derived from the release name.
    name: ""
    annotations: {}
  # Additional environment variables, in the format of a container's `env`.
  extraEnv: []
  # Additional volumes for the pod. Mount them with extraVolumeMounts.
  extraVolumes: []
  extraVolumeMounts: []

# An agent runs on each control-plane node. It takes snapshots of the local etcd member, and writes them to the backup
# location.
agent:
  image:
    name: lifeboat-agent
    # Pins the image to a digest (`sha256:…`). Takes precedence over the tag.
    digest: ""

  # Address on which /metrics, /healthz and /readyz are served. Agents use the host network, so choose a port that is
  # free on the nodes. With 127.0.0.1, other machines cannot connect, and neither can Prometheus.
  listen:
    address: 0.0.0.0
    port: 8081

  # Host paths that the agent mounts read-only, at the same path under /host. Empty values are not mounted. If a path
  # does not exist on a node, it is not created, and the agent does not start on that node.
  host:
    # Directory with the static pod manifests and etcd's certificates.
    kubernetes: /etc/kubernetes
    # etcd's data directory. The agent uses it to check the free disk space, to read the result of the last restore
    # (restore-result), and to read snapshots directly from the database file, which reduces the load on etcd. If empty,
    # etcd sends the snapshots to the agent.
    etcdData: /var/lib/etcd
    # The kubelet's configuration file, which specifies the directory of the static pod manifests. Only this file is
    # mounted, because the rest of /var/lib/kubelet contains the Secrets of all pods. Set to "" if there is no such
    # file, as on Kublr. The agent then assumes /etc/kubernetes/manifests.
    kubeletConfig: /var/lib/kubelet/config.yaml
    # Additional directories to mount. On Kublr, set [/etc/kublr, /opt/kublr]. Also add the directories of the paths in
    # agent.discovery, if they are not mounted yet.
    directories: []

  # Host directory for the agent's state: the node's ID, the highest etcd revision that the agent has seen, and the
  # buffer for data that has not been uploaded yet (at most `limits.spool` of a backup). It is mounted read-write, and
  # created if it does not exist.
  stateDir: /var/lib/lifeboat

  # Directories that an EtcdBackupLocation can refer to in `directory.mount`. Each must have the same content on all
  # control-plane nodes. An entry is {name, hostPath} or {name, nfs: {server, path}}. A hostPath must already exist.
  # Backups leave 20% of a hostPath's file system free, because etcd may use the same file system. To change this, set
  # LIFEBOAT_DIRECTORY_RESERVE_PERCENT in extraEnv.
  # Restores run directly on the nodes. To restore from an NFS export, mount it on each node and specify it as a
  # hostPath.
  directories: []
  # - name: archives
  #   nfs: {server: nas.example.org, path: /export/etcd}

  # Overrides for the settings that the agent detects from each node's static pod manifests. Paths are host paths. Empty
  # values are detected. To see what was detected and what is missing, run `kubectl get etcdm -o yaml`.
  discovery:
    manifestDir: ""
    dataDir: ""
    etcdEndpoint: ""
    etcdCA: ""
    etcdCert: ""
    etcdKey: ""
    # Names of the services of Kublr, its kubelet and the container runtime, if they are not kublr,kublr-kubelet,docker.
    kublrServices: ""
  # Installs the `lifeboat` binary (bin/lifeboat) and etcd's tools (tools/<3.5|3.6|3.7>/) on each control-plane node, so
  # that they are available when etcd and the cluster are down. An init container installs them, and is the only
  # container that can write to the directory. It refuses a directory that users other than root can write to, because
  # root runs these binaries.
  # If the installation fails, for example because the disk is full or /opt is read-only, the agent does not start, and
  # an upgrade stops at that node. In that case, choose another directory or set `install: false`.
  # Uninstalling the chart does not remove the files.
  hostTools:
    install: true
    directory: /opt/lifeboat
  # Whether encrypted backups also include the control plane's keys and configuration files, which `lifeboat rebuild`
  # needs (docs/reference/control-plane-files.md): true, false or auto. auto includes them, unless the installation was
  # upgraded from the first release.
  controlPlaneFiles: auto
  # Lets the agents perform EtcdRestores (docs/how-to/restore-by-object.md). Requires hostTools.install.
  # If enabled, the agents' pods are privileged, use the host PID namespace, and can write to etcd's data directory. A
  # restore must keep running while the pod, the kubelet and the API server are down, so the agent starts it as a
  # systemd unit on the host: lifeboat-restore.service, or lifeboat-member.service for a member repair.
  # Another unit, lifeboat-guard.service, prevents a node that was down during a restore from starting etcd with its old
  # data. It is removed automatically when you disable this setting, or one hour after you uninstall the chart, but
  # never while it is keeping etcd stopped.
  # If disabled, backups still work, and you can restore by running `lifeboat restore` on the control-plane nodes.
  restore:
    enabled: false
  # Host directory with your own copies of etcd's tools, in one subdirectory for each minor version. If empty, the tools
  # that agent.hostTools installs are used.
  toolsDir: ""

  # Selects the control-plane nodes. The default matches any value of the label.
  nodeSelectorTerms:
    - matchExpressions: [{key: node-role.kubernetes.io/control-plane, operator: Exists}]
  # The default tolerates the control-plane taint with any effect.
  tolerations:
    - {key: node-role.kubernetes.io/control-plane, operator: Exists}
  # Ensures that the agent is not evicted, and is scheduled even on a node that is full. If empty, no priority class is
  # set.
  priorityClassName: system-node-critical
  resources:
    requests: {cpu: 20m, memory: 64Mi}
    # There is no CPU limit, because etcd cannot reuse free database pages while a snapshot is in progress.
    limits: {memory: 512Mi}
  # ClusterFirstWithHostNet can resolve a store that is a Service in this cluster. Default uses the node's own resolver,
  # and keeps working when the cluster's DNS is down.
  dnsPolicy: ClusterFirstWithHostNet
  # Linux capabilities to add. Without any, the agent can read files that are owned by root, which is enough for
  # kubeadm. If etcd's certificates or a backup directory are owned by another user, add DAC_READ_SEARCH to read them,
  # or DAC_OVERRIDE to write.
  capabilities: []
  # If SELinux prevents containers from accessing host files, set {type: spc_t}.
  seLinuxOptions: {}
  podLabels: {}
  podAnnotations: {}
  serviceAccount:
    # Works like operator.serviceAccount.create. The operator and the agents must use different ServiceAccounts.
    create: true
    name: ""
    # For example, eks.amazonaws.com/role-arn, to use a web identity instead of a Secret.
    annotations: {}
  # Additional environment variables, such as proxy settings for the store, or KUBECONFIG to connect to the API server
  # in another way.
  extraEnv: []
  # Additional volumes for the pod. Mount them with extraVolumeMounts.
  extraVolumes: []
  extraVolumeMounts: []

# Settings for EtcdRecoveries, which recover individual objects from a backup (docs/how-to/one-object.md). They require
# agent.restore.enabled.
recovery:
  # The ServiceAccounts in this namespace that an EtcdRecovery may use. The agents can request tokens only for these
  # accounts.
  serviceAccounts: []

# Settings for worker nodes. By default, Lifeboat runs no agents or other node-level pods on them.
workers:
  # Lets the operator restart the kubelets of worker nodes after a restore, because they have cached data from revisions
  # that no longer exist. If an EtcdRestore has `restartKubelets: All`, the operator restarts them one at a time, and
  # stops if a node does not reconnect. On each node, it runs a pod with the agent's image for a few seconds. The pod is
  # privileged, and uses the host PID namespace and agent.priorityClassName. The kubelet must run as the systemd unit
  # kubelet.service.
  # **If enabled, the operator can create these privileged pods in this namespace, and can read Nodes.** An admission
  # policy rejects any other pod that it creates.
  restart:
    enabled: false
    # The requests are zero, so that this short-lived pod does not evict other pods from a full node.
    resources:
      requests: {cpu: "0", memory: "0"}
      limits: {cpu: 500m, memory: 128Mi}

# Creates a NetworkPolicy that allows only the traffic that the operator needs. NetworkPolicies do not apply to the
# agents, which use the host network. To restrict access to the agents, use agent.listen or the nodes' firewall.
networkPolicy:
  enabled: false
  # Who can read the operator's /metrics, in the format of a NetworkPolicy's `from`. If empty, all sources are allowed.
  metricsFrom: []
  # Addresses of the API server, in the format of a NetworkPolicy's `to`, such as [{ipBlock: {cidr: 10.0.0.0/24}}]. If
  # empty, all destinations are allowed.
  apiServer: []
  # The port of the `kubernetes` Service, and the port on which the API servers listen. Both are listed because network
  # plugins differ in which one they check.
  apiServerPorts: [443, 6443]

# ClusterRoles for users, to bind in this namespace: <name>-view, <name>-daily, <name>-edit, <name>-restore-approver and
# <name>-backup-opener. <name>-edit alone is equivalent to cluster-admin. Their names do not include the namespace. If you
# install a second release with the same name in another namespace, set `create: false` for it. That release also shares
# the CRDs, so install it with --take-ownership.
userRoles:
  create: true
  # Lets users who have the built-in `view`, `edit` or `admin` role in this namespace read Lifeboat's objects. Write
  # access is never added to the built-in roles.
  aggregateToView: true

monitoring:
  # Creates a PodMonitor. Requires the CRDs of the Prometheus Operator.
  podMonitor:
    enabled: false
    interval: 60s
    labels: {}
  # Creates a PrometheusRule with alerts, each of which links to its section of the runbook. Requires the CRDs of the
  # Prometheus Operator.
  prometheusRule:
    enabled: false
    labels: {}
    # URL of your own runbook, with a section for each alert. If empty, alerts link to docs/runbook.md of this version.
    runbookUrl: ""
  # Creates a ConfigMap with a Grafana dashboard. Grafana's sidecar finds it by its labels.
  dashboard:
    enabled: false
    labels: {grafana_dashboard: "1"}
    # For example, {grafana_folder: etcd}.
    annotations: {}

# Additional objects to install and uninstall with the chart. They can contain Helm templates.
extraObjects: []
