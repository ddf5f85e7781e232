{{- $operator := printf "%s-operator" (include "lifeboat.fullname" .) }}
{{- $agent := printf "%s-agent" (include "lifeboat.fullname" .) }}
# What the operator may do: in its own namespace, but for the leases below; it reads no Secret, no ConfigMap, no Node. What it may
# besides where it restarts the kubelets of workers is said by workers.yaml.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $operator }}
  namespace: {{ .Release.Namespace }}
  {{- include "lifeboat.metadata" (dict "chart" . "component" "operator") | nindent 2 }}
rules:
  - apiGroups: [etcd.lifeboat.dev]
    resources: [etcdbackuplocations, etcdbackupschedules, etcdrestores, etcdrecoveries, etcdmembers]
    verbs: [get, list, watch]
  - apiGroups: [etcd.lifeboat.dev]
    resources: [etcdbackups]
    # Patch: notes on a record which archive it is of, so that a copy of it starts no run; pins one for a recovery.
    verbs: [get, list, watch, create, delete, patch]
  # A restore that its own rewind wiped out is made again with its outcome (create), which names what it was made from (use), and
  # that is noted on the master that told of it (patch). It may approve none.
  - apiGroups: [etcd.lifeboat.dev]
    resources: [etcdrestores]
    verbs: [create]
  - apiGroups: [etcd.lifeboat.dev]
    resources: [etcdbackups, etcdbackuplocations, etcdbackupschedules]
    verbs: [use]
  - apiGroups: [etcd.lifeboat.dev]
    resources: [etcdmembers]
    verbs: [patch]
  # Marks the annotation run-now as served.
  - apiGroups: [etcd.lifeboat.dev]
    resources: [etcdbackupschedules]
    verbs: [patch]
  # Status is written by server-side apply, which is a patch.
  - apiGroups: [etcd.lifeboat.dev]
    resources:
      - etcdbackups/status
      - etcdbackuplocations/status
      - etcdbackupschedules/status
      - etcdrestores/status
      - etcdrecoveries/status
      - etcdmembers/status
    verbs: [patch]
  - apiGroups: [events.k8s.io]
    resources: [events]
    # A repeated event becomes a series of the first one.
    verbs: [create, patch]
  # The key that this installation signs with (lifeboat-installation), made once. It cannot be read again, nor any other.
  - apiGroups: [""]
    resources: [secrets]
    verbs: [create]
  # A name cannot be demanded of what is being created.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [lifeboat-operator]
    verbs: [get, update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $operator }}
  namespace: {{ .Release.Namespace }}
  {{- include "lifeboat.metadata" (dict "chart" . "component" "operator") | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $operator }}}
subjects:
  - {kind: ServiceAccount, name: {{ include "lifeboat.account" (list . "operator") }}, namespace: {{ .Release.Namespace }}}
---
# By their leases kubelets show that they live: after a restore the operator tells which workers are back.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ include "lifeboat.clusterName" (list . "operator") }}
  namespace: kube-node-lease
  {{- include "lifeboat.metadata" (dict "chart" . "component" "operator") | nindent 2 }}
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ include "lifeboat.clusterName" (list . "operator") }}
  namespace: kube-node-lease
  {{- include "lifeboat.metadata" (dict "chart" . "component" "operator") | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ include "lifeboat.clusterName" (list . "operator") }}}
subjects:
  - {kind: ServiceAccount, name: {{ include "lifeboat.account" (list . "operator") }}, namespace: {{ .Release.Namespace }}}
---
# What agents may do, all of them alike. Which agent may write which object is said by agent-policy.yaml.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $agent }}
  namespace: {{ .Release.Namespace }}
  {{- include "lifeboat.metadata" (dict "chart" . "component" "agent") | nindent 2 }}
rules:
  - apiGroups: [etcd.lifeboat.dev]
    resources: [etcdbackups, etcdbackuplocations, etcdbackupschedules, etcdrestores, etcdrecoveries]
    verbs: [get, list, watch]
  # Records of archives found in the bucket, and nothing else: agent-policy.yaml.
  - apiGroups: [etcd.lifeboat.dev]
    resources: [etcdbackups]
    verbs: [create]
  - apiGroups: [etcd.lifeboat.dev]
    resources:
      - etcdbackups/status
      - etcdbackuplocations/status
      - etcdbackupschedules/status
      - etcdrestores/status
      - etcdrecoveries/status
      - etcdmembers/status
    # Reading a status shows no more than reading its object; `kubectl patch --subresource` does so first.
    verbs: [get, patch]
  - apiGroups: [etcd.lifeboat.dev]
    resources: [etcdmembers]
    # Server-side apply of an object that is not there yet needs both. Those of the other masters are listed: their hosts
    # belong into owner.json.
    verbs: [get, list, create, patch]
  # Who opens which backup for reading.
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [create, patch]
  # Credentials and CA of a location, by the name that it gives, and the key of this installation. Never list or watch: a
  # location is read when it is used.
  - apiGroups: [""]
    resources: [secrets, configmaps]
    verbs: [get]
  {{- with (.Values.recovery).serviceAccounts }}
  # To act as the account that an EtcdRecovery names. Who may name it is said by recovery-policy.yaml.
  - apiGroups: [""]
    resources: [serviceaccounts/token]
    resourceNames: {{ toJson . }}
    verbs: [create]
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $agent }}
  namespace: {{ .Release.Namespace }}
  {{- include "lifeboat.metadata" (dict "chart" . "component" "agent") | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $agent }}}
subjects:
  - {kind: ServiceAccount, name: {{ include "lifeboat.account" (list . "agent") }}, namespace: {{ .Release.Namespace }}}
---
# The agents' only permissions outside the namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "lifeboat.clusterName" (list . "agent") }}
  {{- include "lifeboat.metadata" (dict "chart" . "component" "agent") | nindent 2 }}
rules:
  # Its UID is the cluster's identity in the bucket.
  - apiGroups: [""]
    resources: [namespaces]
    resourceNames: [kube-system]
    verbs: [get]
  # Its UID makes the Node the owner of the EtcdMember, which goes when the Node goes.
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ include "lifeboat.clusterName" (list . "agent") }}
  {{- include "lifeboat.metadata" (dict "chart" . "component" "agent") | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ include "lifeboat.clusterName" (list . "agent") }}}
subjects:
  - {kind: ServiceAccount, name: {{ include "lifeboat.account" (list . "agent") }}, namespace: {{ .Release.Namespace }}}
