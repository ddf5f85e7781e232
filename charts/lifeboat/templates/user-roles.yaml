{{- if .Values.userRoles.create }}
{{- $name := include "lifeboat.fullname" . }}
# Roles for users. The chart's README describes what each one allows.
#
# Only this read-only role is aggregated, into the built-in `view` and through it into `edit` and `admin`.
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
# Daily work: back up, pin, pause, resume and plan a restore. It cannot read the data in a backup, or delete a backup.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}-daily
  {{- include "lifeboat.metadata" (dict "chart" .) | nindent 2 }}
rules:
  - apiGroups: [etcd.lifeboat.dev]
    resources: [etcdbackups, etcdbackuplocations, etcdbackupschedules, etcdrestores, etcdrecoveries, etcdmembers]
    verbs: [get, list, watch]
  # The verb `restricted` makes daily-policy.yaml limit these writes. Never add `update`, which lifts the limits.
  - apiGroups: [etcd.lifeboat.dev]
    resources: [etcdbackups]
    verbs: [create, patch, restricted]
  - apiGroups: [etcd.lifeboat.dev]
    resources: [etcdbackupschedules]
    verbs: [patch, restricted]
  # Without `patch`, because the policy cannot know who created a restore.
  - apiGroups: [etcd.lifeboat.dev]
    resources: [etcdrestores]
    verbs: [create, restricted]
  # To name them in a restore.
  - apiGroups: [etcd.lifeboat.dev]
    resources: [etcdbackups, etcdbackuplocations, etcdbackupschedules]
    verbs: [use]
  # For the plugin's status, doctor and describe commands.
  - apiGroups: ["", events.k8s.io]
    resources: [events]
    verbs: [get, list, watch]
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, list]
  - apiGroups: [apps]
    resources: [daemonsets, deployments]
    verbs: [get, list]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [lifeboat-operator]
    verbs: [get]
---
# Equivalent to cluster-admin, even without another role: its user can send a backup, with every Secret of the cluster, to
# their own bucket, encrypted with their own key. It does not include the approval of restores.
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
# Approves, cancels and repeats existing restores, and so can replace all data of the cluster. It cannot create a restore.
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
# Reads the data in a backup, including every Secret of the cluster, so treat it as cluster-admin. The port-forward to an
# agent's pod also reaches everything that listens on the node's loopback address. Opening writes a permit into the
# EtcdBackup, which needs `patch`; open-policy.yaml limits that to opening, pinning and unpinning.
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
