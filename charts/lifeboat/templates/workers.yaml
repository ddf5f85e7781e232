{{- if .Values.workers.restart.enabled }}
{{- $operator := printf "%s-operator" (include "lifeboat.fullname" .) }}
{{- $name := include "lifeboat.clusterName" (list . "worker-pods") }}
{{- $image := include "lifeboat.image" (list . .Values.agent.image) }}
# What the operator may do besides, to restart the kubelets of workers after a restore: make a pod on each, and see whether the node is
# Ready afterwards.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $operator }}-worker-pods
  namespace: {{ .Release.Namespace }}
  {{- include "lifeboat.metadata" (dict "chart" . "component" "operator") | nindent 2 }}
rules:
  - apiGroups: [""]
    resources: [pods]
    verbs: [create, list, delete]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $operator }}-worker-pods
  namespace: {{ .Release.Namespace }}
  {{- include "lifeboat.metadata" (dict "chart" . "component" "operator") | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $operator }}-worker-pods}
subjects:
  - {kind: ServiceAccount, name: {{ include "lifeboat.account" (list . "operator") }}, namespace: {{ .Release.Namespace }}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}
  {{- include "lifeboat.metadata" (dict "chart" . "component" "operator") | nindent 2 }}
rules:
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $name }}
  {{- include "lifeboat.metadata" (dict "chart" . "component" "operator") | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ include "lifeboat.account" (list . "operator") }}, namespace: {{ .Release.Namespace }}}
---
# Whoever may make privileged pods is root on every node. So the operator may make those alone that run this one command of ours.
# Policy engines that pin images add the digest before this is asked.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}
  {{- include "lifeboat.metadata" (dict "chart" . "component" "operator") | nindent 2 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [CREATE]
        resources: [pods]
  matchConditions:
    - name: only-the-operator
      expression: >-
        request.userInfo.username == 'system:serviceaccount:{{ .Release.Namespace }}:{{ include "lifeboat.account" (list . "operator") }}'
  validations:
    - expression: >-
        !has(object.spec.initContainers) && !has(object.spec.volumes) && object.spec.containers.all(c,
        (c.image == '{{ $image }}' || c.image.startsWith('{{ $image }}@sha256:')) && !has(c.command) &&
        has(c.args) && c.args.size() == 3 && c.args[0] == 'restart-kubelet' && c.args[1] == '--unless-since' &&
        c.args[2].matches('^[0-9TZ:.-]+$') && !has(c.env) && !has(c.envFrom) && !has(c.lifecycle) && !has(c.livenessProbe) && !has(c.readinessProbe) && !has(c.startupProbe))
      message: the operator may create only pods that restart the kubelets of worker nodes
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $name }}
  {{- include "lifeboat.metadata" (dict "chart" . "component" "operator") | nindent 2 }}
spec:
  policyName: {{ $name }}
  validationActions: [Deny]
  matchResources:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: {{ .Release.Namespace }}
{{- end }}
