# Names. By default they are made from the release's name: a release `lifeboat` gives `lifeboat-operator`, `lifeboat-agent`.
nameOverride: ""
# The whole prefix of names.
fullnameOverride: ""

# On every object and pod but the CRDs.
commonLabels: {}
# As commonLabels.
commonAnnotations: {}

image:
  # Registry and path that hold `lifeboat-operator` and `lifeboat-agent`.
  registry: registry.example.org/lifeboat
  # Empty: the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  # Secrets with the registry's credentials, such as [{name: registry-credentials}].
  pullSecrets: []

# What operator and agents log.
log:
  # `json` or `text`.
  format: json
  # A level, or a filter such as `info,lifeboat=debug`.
  level: info

# Decides what is due and where, writes every condition. Talks to the Kubernetes API only and may read no Secret.
operator:
  # One leads, the others wait with warm caches.
  replicas: 2
  image:
    name: lifeboat-operator
    # `sha256:…` pins the image and wins over the tag.
    digest: ""
  # Address of /metrics, /healthz and /readyz; "::" on clusters of IPv6 only.
  listen:
    address: 0.0.0.0
    port: 8080
  resources:
    requests: {cpu: 10m, memory: 48Mi}
    # None on CPU: a throttled leader loses its lease.
    limits: {memory: 256Mi}
  # So that backups go on while a cluster is short of room.
  priorityClassName: system-cluster-critical
  nodeSelector: {}
  # Masters may be all that is left of a sick cluster.
  tolerations:
    - {key: node-role.kubernetes.io/control-plane, operator: Exists, effect: NoSchedule}
  # Empty: replicas prefer different nodes.
  affinity: {}
  # As in a pod, such as [{topologyKey: topology.kubernetes.io/zone, maxSkew: 1, whenUnsatisfiable: ScheduleAnyway}]. A labelSelector
  # that is left out is that of the operator's pods.
  topologySpreadConstraints: []
  podLabels: {}
  podAnnotations: {}
  serviceAccount:
    # With `false` the account that `name` says is there already. It gets its rights from this chart all the same.
    create: true
    # Empty: made from the release's name.
    name: ""
    annotations: {}
  # Further environment, as `env` of a container.
  extraEnv: []
  # Further volumes of the pod, and where the container sees them.
  extraVolumes: []
  extraVolumeMounts: []

# One on each master: reads its etcd and writes archives to the object store.
agent:
  image:
    name: lifeboat-agent
    # `sha256:…` pins the image and wins over the tag.
    digest: ""

  # Address of /metrics, /healthz and /readyz in the network of the *host*: choose a free port. 127.0.0.1 hides it from
  # other machines, and from Prometheus.
  listen:
    address: 0.0.0.0
    port: 8081

  # What the agent sees of its master, read-only, at the same path below /host. Empty paths are not mounted.
  # A path that does not exist on a master keeps the agent from starting there, instead of being created.
  host:
    # Static pod manifests, etcd's certificates.
    kubernetes: /etc/kubernetes
    # etcd's data: its free space, what became of the last restore (restore-result), and the database, which backups read here
    # while etcd holds it still: that spares etcd the work of sending it. Without this directory etcd sends it.
    etcdData: /var/lib/etcd
    # Tells where the static pods are. One file, because the rest of /var/lib/kubelet holds the Secrets of all pods.
    # Empty where there is none (Kublr): /etc/kubernetes/manifests is assumed.
    kubeletConfig: /var/lib/kubelet/config.yaml
    # Further directories. Kublr: [/etc/kublr, /opt/kublr]. Also those of the overrides below, where not covered yet.
    directories: []

  # The agent's own state on the host: identity, highest revision seen, spool of parts that the store has not taken yet
  # (at most `limits.spool` of a backup). Written; created where absent.
  stateDir: /var/lib/lifeboat

  # Directories that an EtcdBackupLocation can name in `directory.mount`: the same content on every master. Each entry is
  # {name, hostPath} or {name, nfs: {server, path}}; a hostPath must exist. Archives leave a fifth of a hostPath's file system
  # free, because etcd may live on it; extraEnv LIFEBOAT_DIRECTORY_RESERVE_PERCENT changes that. Restores run on the masters
  # themselves: for them, mount an NFS export on each and name it by hostPath.
  directories: []
  # - name: archives
  #   nfs: {server: nas.example.org, path: /export/etcd}

  # Overrides of what is discovered from the manifests of each master; paths of the host. Empty: discovered.
  # What was found, and what is missing, stands in `kubectl get etcdm -o yaml`.
  discovery:
    manifestDir: ""
    dataDir: ""
    etcdEndpoint: ""
    etcdCA: ""
    etcdCert: ""
    etcdKey: ""
    # Kublr's own service, its kubelet's and that of containers, where they are not called kublr,kublr-kubelet,docker.
    kublrServices: ""
  # Puts `lifeboat` (bin/lifeboat) and etcd's own tools (tools/<3.5|3.6|3.7>/) on each master before the agent starts, so that they
  # are there when etcd and the cluster are not. A container of its own does it, the only one that may write there; it is
  # refused where others than root may write, because root runs what lies there. An agent whose container could not do it (no room,
  # /opt that cannot be written) does not start, and an upgrade stops at that master: name another directory, or install: false.
  # What was put there stays after an uninstall.
  hostTools:
    install: true
    directory: /opt/lifeboat
  # Whether encrypted archives also hold the masters' keys and settings, for `lifeboat rebuild`
  # (docs/reference/control-plane-files.md): true, false or auto. auto is on, except after an upgrade from the first release.
  controlPlaneFiles: auto
  # Lets agents carry out EtcdRestores (docs/how-to/restore-by-object.md). Their pods are privileged then and see the host's
  # processes: the executor of a restore is started as a unit of the host's systemd, lifeboat-restore.service (lifeboat-member.service
  # for one member), because it outlives the
  # pod, the kubelet and the API server. Another unit, lifeboat-guard.service, keeps a master that was off during a restore from
  # running its old data; it goes by itself once this is switched off, or an hour after an uninstall, but never while it holds something.
  # etcd's data can then be written.
  # Needs hostTools.install. Without it backups work all the same, and `lifeboat restore` on the masters does what an EtcdRestore would.
  restore:
    enabled: false
  # Directory on the host with etcd's own tools, one subdirectory a minor version, in place of those installed above. Empty:
  # those installed above.
  toolsDir: ""

  # What a master is. Any label value counts.
  nodeSelectorTerms:
    - matchExpressions: [{key: node-role.kubernetes.io/control-plane, operator: Exists}]
  # Every effect of the masters' taint.
  tolerations:
    - {key: node-role.kubernetes.io/control-plane, operator: Exists}
  # Never evicted, and placed on a full master. Empty: no class.
  priorityClassName: system-node-critical
  resources:
    requests: {cpu: 20m, memory: 64Mi}
    # None on CPU: the longer a snapshot takes, the longer etcd holds its pages.
    limits: {memory: 512Mi}
  # ClusterFirstWithHostNet finds a store that is a Service of this cluster; Default uses the master's own resolver and
  # goes on when the cluster's DNS is down.
  dnsPolicy: ClusterFirstWithHostNet
  # Root without any capability reads root's files, which is all that kubeadm makes. Where etcd's certificates or a
  # directory of archives belong to another user: DAC_READ_SEARCH to read, DAC_OVERRIDE to write.
  capabilities: []
  # Where SELinux keeps containers from the host's files: {type: spc_t}.
  seLinuxOptions: {}
  podLabels: {}
  podAnnotations: {}
  serviceAccount:
    # As operator.serviceAccount. The two are never the same.
    create: true
    name: ""
    # Such as eks.amazonaws.com/role-arn, for web identity instead of a Secret.
    annotations: {}
  # Further environment: proxies of the way to the store, KUBECONFIG to reach the API server in another way.
  extraEnv: []
  # Further volumes of the pod, and where the agent sees them.
  extraVolumes: []
  extraVolumeMounts: []

# EtcdRecoveries, which take objects back out of a backup (docs/how-to/one-object.md). They need agent.restore.enabled.
recovery:
  # ServiceAccounts of this namespace that they may name. Agents may get tokens of these, and of no others.
  serviceAccounts: []

# All nodes that are no masters. Nothing runs there but what is switched on here.
workers:
  # After a restore of all masters kubelets of workers hold revisions that are no more. With `restartKubelets: All` in an EtcdRestore the
  # operator restarts them, one after another, and stops at the first that does not come back. On each it makes a pod of the agent's image
  # for some seconds: privileged, with the host's processes, and with agent.priorityClassName. **The operator may then make such pods in
  # this namespace (an admission policy refuses others), and read nodes.** The kubelets must be the unit kubelet.service of systemd.
  restart:
    enabled: false
    # Requests of zero, because nobody has to leave a full worker for some seconds of nearly nothing.
    resources:
      requests: {cpu: "0", memory: "0"}
      limits: {cpu: 500m, memory: 128Mi}

# Closes the operator's pods but for what they need. Agents are in the network of their masters, which NetworkPolicies do not reach: close
# theirs by agent.listen, or by the masters' own firewall.
networkPolicy:
  enabled: false
  # Who may read the operator's /metrics, as `from` of a NetworkPolicy. Empty: everybody.
  metricsFrom: []
  # Where the API server is, as `to` of a NetworkPolicy, such as [{ipBlock: {cidr: 10.0.0.0/24}}]. Empty: anywhere.
  apiServer: []
  # That of the Service `kubernetes`, and that on which the masters listen: networks differ in which of them they look at.
  apiServerPorts: [443, 6443]

# ClusterRoles for people, to be bound within this namespace: <name>-view, <name>-edit, <name>-restore-approver,
# <name>-backup-opener. They carry no namespace in their name: set false for a second release of the same name in another namespace. Such a
# release also shares the CRDs, for which Helm wants --take-ownership.
userRoles:
  create: true
  # Whoever has the cluster's role `view` in this namespace may read Lifeboat's objects. Nothing is ever added to `edit` or
  # `admin`: write access to these objects equals cluster-admin, because a location decides where all of etcd is copied to.
  aggregateToView: true

monitoring:
  # This and the next are for the Prometheus operator; its CRDs must be installed.
  podMonitor:
    enabled: false
    interval: 60s
    labels: {}
  # Alerts. Each links to its section of the runbook.
  prometheusRule:
    enabled: false
    labels: {}
    # Address of a runbook of your own, with a section for each alert. Empty: docs/runbook.md of this version.
    runbookUrl: ""
  # A dashboard for Grafana, in a ConfigMap that its sidecar finds by the label.
  dashboard:
    enabled: false
    labels: {grafana_dashboard: "1"}
    # Such as {grafana_folder: etcd}.
    annotations: {}

# Further objects, installed and removed with the chart. Helm's templates may be used in them.
extraObjects: []
