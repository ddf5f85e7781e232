# Every value differs from its default.
fullnameOverride: etcd-lifeboat
commonLabels: {cost-centre: "4711"}
commonAnnotations: {example.org/note: all}
image:
  registry: registry.internal:5000/mirror/lifeboat/
  tag: 0.1.1-rc.1
  pullPolicy: Always
  pullSecrets: [{name: registry}]
log: {format: text, level: "info,lifeboat=debug"}
operator:
  replicas: 3
  image: {name: operator, digest: "sha256:0000000000000000000000000000000000000000000000000000000000000000"}
  listen: {address: "::", port: 9080}
  resources:
    limits: {memory: 128Mi}
  priorityClassName: ""
  nodeSelector: {kubernetes.io/os: linux}
  tolerations: []
  affinity:
    nodeAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        nodeSelectorTerms:
          - matchExpressions: [{key: kubernetes.io/arch, operator: In, values: [amd64]}]
  podLabels: {team: platform}
  topologySpreadConstraints: [{topologyKey: topology.kubernetes.io/zone, maxSkew: 1, whenUnsatisfiable: ScheduleAnyway}]
  podAnnotations: {example.org/note: operator}
  serviceAccount:
    create: true
    name: backup-operator
    annotations: {example.org/note: operator}
  extraEnv: [{name: HTTPS_PROXY, value: "http://proxy.example.org:3128"}]
  extraVolumes: [{name: trust, configMap: {name: company-ca}}]
  extraVolumeMounts: [{name: trust, mountPath: /etc/trust, readOnly: true}]
agent:
  image: {name: agent, digest: ""}
  listen: {address: 127.0.0.1, port: 9081}
  host:
    kubernetes: /srv/kubernetes
    etcdData: /mnt/master-pd/etcd
    kubeletConfig: ""
    directories: [/etc/kublr, /opt/kublr]
  stateDir: /srv/lifeboat
  directories:
    - name: archives
      nfs: {server: nas.example.org, path: /export/etcd}
    - name: local
      hostPath: /srv/backups
  discovery:
    manifestDir: /srv/kubernetes/manifests
    dataDir: /mnt/master-pd/etcd
    etcdEndpoint: https://127.0.0.1:2379
    etcdCA: /srv/kubernetes/pki/ca.crt
    etcdCert: /srv/kubernetes/pki/client.crt
    etcdKey: /srv/kubernetes/pki/client.key
    kublrServices: kublr,kublr-kubelet,containerd
  hostTools: {install: false, directory: /srv/lifeboat-tools}
  toolsDir: /opt/etcd-tools
  nodeSelectorTerms:
    - matchExpressions: [{key: example.org/role, operator: In, values: [master]}]
  tolerations: [{operator: Exists}]
  priorityClassName: ""
  resources:
    limits: {memory: 1Gi}
  dnsPolicy: Default
  capabilities: [DAC_READ_SEARCH]
  seLinuxOptions: {type: spc_t}
  podLabels: {team: platform}
  podAnnotations: {example.org/note: agent}
  serviceAccount:
    annotations: {eks.amazonaws.com/role-arn: "arn:aws:iam::123456789012:role/etcd-backups"}
  extraEnv: [{name: HTTPS_PROXY, value: "http://proxy.example.org:3128"}]
  extraVolumes: [{name: trust, configMap: {name: company-ca}}]
  extraVolumeMounts: [{name: trust, mountPath: /etc/trust, readOnly: true}]
workers:
  restart:
    enabled: true
    resources: {limits: {memory: 64Mi}}
networkPolicy:
  enabled: true
  metricsFrom: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}}]
  apiServer: [{ipBlock: {cidr: 10.0.0.0/24}}]
  apiServerPorts: [8443]
userRoles: {create: true, aggregateToView: false}
monitoring:
  podMonitor: {enabled: true, interval: 30s, labels: {release: prometheus}}
  prometheusRule: {enabled: true, labels: {release: prometheus}, runbookUrl: "https://wiki.example.org/lifeboat"}
  dashboard: {enabled: true, labels: {dashboard: "yes"}, annotations: {grafana_folder: etcd}}
extraObjects:
  - apiVersion: v1
    kind: ConfigMap
    metadata: {name: "{{ .Release.Name }}-notes"}
recovery:
  serviceAccounts: [shop-recovery]
