{{- $name := include "lifeboat.clusterName" (list . "backup-opening") }}
# Who may read a backup (verb `open`). Agents open one for whoever has the key of the permit in its annotation, so this is where
# the right is asked for. The permit names the person, who is named in the event.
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
        resources: [etcdbackups]
  variables:
    - name: permit
      expression: "object.metadata.?annotations[?'etcd.lifeboat.dev/open'].orValue('')"
    - name: isKept
      expression: >-
        variables.permit == '' ||
        oldObject != null && variables.permit == oldObject.metadata.?annotations[?'etcd.lifeboat.dev/open'].orValue('')
    - name: rights
      expression: >-
        authorizer.group('etcd.lifeboat.dev').resource('etcdbackups').namespace(request.namespace).name(object.metadata.name)
    # What opening and pinning write. All else that `patch` can change decides about the archive. An expression can ask for two
    # rights: a third costs more than the API server allows.
    - name: free
      expression: "['etcd.lifeboat.dev/open', 'etcd.lifeboat.dev/pin']"
    - name: annotations
      expression: object.metadata.?annotations.orValue({})
  validations:
    - expression: >-
        variables.isKept || variables.rights.check('open').allowed()
      messageExpression: >-
        'user ' + request.userInfo.username + ' may not open this backup: needs verb "open" on etcdbackups.etcd.lifeboat.dev "' +
        object.metadata.name + '"'
      reason: Forbidden
    - expression: >-
        variables.isKept ||
        variables.permit.matches('^[0-9a-f]{64} [0-9TZ:-]{20} ') && variables.permit.substring(86) == request.userInfo.username
      message: the permit in the annotation etcd.lifeboat.dev/open must name the user who writes it
      reason: Forbidden
    - expression: >-
        oldObject == null ||
        object.spec == oldObject.spec &&
        object.metadata.?labels.orValue({}) == oldObject.metadata.?labels.orValue({}) &&
        object.metadata.?ownerReferences.orValue([]) == oldObject.metadata.?ownerReferences.orValue([]) &&
        variables.annotations.all(name, name in variables.free ||
          name in oldObject.metadata.?annotations.orValue({}) && variables.annotations[name] == oldObject.metadata.annotations[name]) &&
        oldObject.metadata.?annotations.orValue({}).all(name, name in variables.free || name in variables.annotations) ||
        !variables.rights.check('open').allowed() || variables.rights.check('update').allowed()
      message: the verbs "open" and "patch" only allow opening and pinning a backup; other changes also need the verb "update"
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
