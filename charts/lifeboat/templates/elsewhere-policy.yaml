{{- $name := include "lifeboat.clusterName" (list . "elsewhere") }}
# Lifeboat looks at no namespace but its own, so nobody would ever say anything of an object in another one. Whoever applies one
# there is warned; nothing is refused, and a policy that cannot be asked refuses nothing either.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}
  {{- include "lifeboat.metadata" (dict "chart" .) | nindent 2 }}
spec:
  failurePolicy: Ignore
  matchConstraints:
    resourceRules:
      - apiGroups: [etcd.lifeboat.dev]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE]
        resources: [etcdbackuplocations, etcdbackupschedules, etcdbackups, etcdrestores, etcdrecoveries]
  validations:
    # Where an operator of this name may make backups, there is another installation.
    - expression: >-
        authorizer.serviceAccount(request.namespace, '{{ include "lifeboat.account" (list . "operator") }}').group('etcd.lifeboat.dev')
        .resource('etcdbackups').namespace(request.namespace).check('create').allowed()
      messageExpression: >-
        'this ' + object.kind + ' will be ignored in namespace ' + request.namespace +
        ': Lifeboat watches only namespace {{ .Release.Namespace }}; apply the object there (-n {{ .Release.Namespace }})'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $name }}
  {{- include "lifeboat.metadata" (dict "chart" .) | nindent 2 }}
spec:
  policyName: {{ $name }}
  validationActions: [Warn]
  matchResources:
    namespaceSelector:
      matchExpressions:
        - {key: kubernetes.io/metadata.name, operator: NotIn, values: [{{ .Release.Namespace }}]}
