{{- if .Values.userRoles.create }}
{{- $name := include "lifeboat.fullname" . }}
# For people. Only reading is ever aggregated into the cluster's own roles, and through `view` it reaches `edit` and `admin`.
# Writing is not: whoever writes a location and a backup sends a copy of all of etcd, every Secret of the cluster in it, to a
# place of his choice, and whoever restores replaces all of it. That is more than `edit` or `admin` of one namespace may
# mean, so it is bound by hand, in this namespace, to those who are cluster-admin anyway.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}-view
  {{- $aggregated := .Values.userRoles.aggregateToView | ternary (dict "rbac.authorization.k8s.io/aggregate-to-view" "true") dict }}
  {{- include "lifeboat.metadata" (dict "chart" . "labels" $aggregated) | nindent 2 }}
rules:
  - apiGroups: [etcd.lifeboat.dev]
    resources: [etcdbackups, etcdbackuplocations, etcdbackupschedules, etcdrestores, etcdrecoveries, etcdmembers]
    verbs: [get, list, watch]
---
# Everything but the decision to restore: a restore made with this role waits for somebody else's approval.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}-edit
  {{- include "lifeboat.metadata" (dict "chart" .) | nindent 2 }}
rules:
  - apiGroups: [etcd.lifeboat.dev]
    resources: [etcdmembers, etcdrecoveries]
    verbs: [get, list, watch]
  - apiGroups: [etcd.lifeboat.dev]
    resources: [etcdbackups, etcdbackuplocations, etcdbackupschedules, etcdrestores]
    verbs: [get, list, watch, create, update, patch, delete, deletecollection]
  # To name them in a restore.
  - apiGroups: [etcd.lifeboat.dev]
    resources: [etcdbackups, etcdbackuplocations, etcdbackupschedules]
    verbs: [use]
---
# The decision to restore, and nothing else: no creation, so that two people are needed where nobody has both roles.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}-restore-approver
  {{- include "lifeboat.metadata" (dict "chart" .) | nindent 2 }}
rules:
  - apiGroups: [etcd.lifeboat.dev]
    resources: [etcdbackups, etcdbackuplocations, etcdbackupschedules, etcdrecoveries, etcdmembers]
    verbs: [get, list, watch]
  - apiGroups: [etcd.lifeboat.dev]
    resources: [etcdrestores]
    verbs: [get, list, watch, update, patch, approve]
  - apiGroups: [etcd.lifeboat.dev]
    resources: [etcdbackups, etcdbackuplocations, etcdbackupschedules]
    verbs: [use]
---
# Reading a backup, and every Secret of the cluster in it, through the API server and an agent's pod. That pod shares its master's
# network, so whoever has this role reaches what listens there on loopback. Patch: opening leaves a permit in the EtcdBackup.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}-backup-opener
  {{- include "lifeboat.metadata" (dict "chart" .) | nindent 2 }}
rules:
  - apiGroups: [etcd.lifeboat.dev]
    resources: [etcdbackups]
    verbs: [get, list, watch, patch, open]
  # Which ServiceAccount they may name is granted apart: recovery-policy.yaml.
  - apiGroups: [etcd.lifeboat.dev]
    resources: [etcdrecoveries]
    verbs: [get, list, watch, create, update, patch, delete]
  - apiGroups: [etcd.lifeboat.dev]
    resources: [etcdmembers]
    verbs: [get, list, watch]
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, list]
  - apiGroups: [""]
    resources: [pods/portforward]
    verbs: [get, create]
{{- end }}
