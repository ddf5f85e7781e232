{{- $name := include "lifeboat.clusterName" (list . "restore-approval") }}
# Who may decide that a restore happens (verb `approve`), and from what (verb `use`). Writing an EtcdRestore alone needs
# neither, so that one person can prepare what another one approves.
#
# What a restore names cannot be looked at from here, so `use` is asked for the very object that it names. That is asked when
# it is created: afterwards the request itself cannot change.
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
        resources: [etcdrestores]
  variables:
    - name: approval
      expression: "object.?spec.?approval.orValue('')"
    - name: oldApproval
      expression: "oldObject == null ? '' : oldObject.?spec.?approval.orValue('')"
    # Not the optional itself: kept in a variable it would read as absent, and nothing would be asked for.
    - name: from
      expression: "object.?spec.?cluster.?from.orValue({})"
    # What the restore names, as [resource, name].
    - name: named
      expression: >-
        [?variables.from.?backupRef.?name].map(n, ['etcdbackups', string(n)]) +
        [?variables.from.?latest.?scheduleRef.?name].map(n, ['etcdbackupschedules', string(n)]) +
        [?variables.from.?latest.?locationRef.?name, ?variables.from.?archive.?locationRef.?name,
        ?object.?spec.?cluster.?coordinationRef.?name].map(n, ['etcdbackuplocations', string(n)])
  validations:
    - expression: >-
        variables.approval == variables.oldApproval ||
        authorizer.group('etcd.lifeboat.dev').resource('etcdrestores').namespace(request.namespace)
        .name(object.metadata.name).check('approve').allowed()
      messageExpression: >-
        'user ' + request.userInfo.username +
        ' may not set spec.approval: needs verb "approve" on etcdrestores.etcd.lifeboat.dev "' + object.metadata.name + '"'
      reason: Forbidden
    - expression: >-
        oldObject != null || variables.named.all(n,
        authorizer.group('etcd.lifeboat.dev').resource(n[0]).namespace(request.namespace).name(n[1]).check('use').allowed())
      # Says everything that is named: messages cannot ask the authorizer.
      messageExpression: >-
        'user ' + request.userInfo.username + ' may not use these objects in a restore: needs verb "use" (group etcd.lifeboat.dev) on ' +
        variables.named.map(n, n[0] + '/' + n[1]).join(', ')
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
