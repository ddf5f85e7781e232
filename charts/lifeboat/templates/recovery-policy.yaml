{{- $name := include "lifeboat.clusterName" (list . "recovery") }}
# An EtcdRecovery gives nobody more than they have: whoever writes its spec, the approval too, must be allowed to open
# the backup, to act as the ServiceAccount, and to read the key.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}
  {{- include "lifeboat.metadata" (dict "chart" .) | nindent 2 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [etcd.lifeboat.dev]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE]
        resources: [etcdrecoveries]
  matchConditions:
    - name: spec-is-written
      expression: oldObject == null || object.spec != oldObject.spec
  validations:
    - expression: >-
        authorizer.group('etcd.lifeboat.dev').resource('etcdbackups').namespace(request.namespace)
        .name(object.spec.backupRef.name).check('open').allowed()
      messageExpression: >-
        'user ' + request.userInfo.username + ' may not recover objects from this backup: needs verb "open" on ' +
        'etcdbackups.etcd.lifeboat.dev "' + object.spec.backupRef.name + '"'
      reason: Forbidden
    - expression: >-
        authorizer.group('').resource('serviceaccounts').namespace(request.namespace)
        .name(object.spec.serviceAccountName).check('impersonate').allowed()
      messageExpression: >-
        'user ' + request.userInfo.username + ' may not use this ServiceAccount: needs verb "impersonate" on ' +
        'serviceaccounts "' + object.spec.serviceAccountName + '"'
      reason: Forbidden
    - expression: >-
        !has(object.spec.identitySecretRef) || authorizer.group('').resource('secrets').namespace(request.namespace)
        .name(object.spec.identitySecretRef.name).check('get').allowed()
      messageExpression: >-
        'user ' + request.userInfo.username + ' may not use this private key: needs verb "get" on secrets "' +
        object.spec.identitySecretRef.name + '"'
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $name }}
  {{- include "lifeboat.metadata" (dict "chart" .) | nindent 2 }}
spec:
  policyName: {{ $name }}
  validationActions: [Deny]
  matchResources:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: {{ .Release.Namespace }}
