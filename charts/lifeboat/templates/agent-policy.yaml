{{- $name := include "lifeboat.clusterName" (list . "agent-own-work") }}
# Holds an agent to its own work. RBAC knows only one account for all agents; the node of a pod stands in its token.
# It guards against mistakes and mixed-up names: whoever is root on a master has etcd itself.
#
# Only what RBAC lets agents write is matched; what it does not (deletion, other kinds) needs no second refusal.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}
  {{- include "lifeboat.metadata" (dict "chart" . "component" "agent") | nindent 2 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [etcd.lifeboat.dev]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE]
        resources:
          - etcdmembers
          - etcdmembers/status
          - etcdbackups
          - etcdbackups/status
          - etcdbackuplocations/status
          - etcdbackupschedules/status
          - etcdrestores/status
          - etcdrecoveries/status
  matchConditions:
    - name: only-agents
      expression: >-
        request.userInfo.username == 'system:serviceaccount:{{ .Release.Namespace }}:{{ include "lifeboat.account" (list . "agent") }}'
  variables:
    - name: node
      expression: >-
        has(request.userInfo.extra) && 'authentication.kubernetes.io/node-name' in request.userInfo.extra ?
        request.userInfo.extra['authentication.kubernetes.io/node-name'][0] : ''
    # request.subResource is absent, not empty, on the resource itself.
    - name: isStatus
      expression: "request.?subResource.orValue('') == 'status'"
    - name: isMember
      expression: "request.resource.resource == 'etcdmembers'"
    - name: isBackup
      expression: "request.resource.resource == 'etcdbackups'"
    - name: isRestore
      expression: "request.resource.resource == 'etcdrestores'"
    # All other kinds: what the operator assigns.
    - name: isWork
      expression: "variables.isStatus && !variables.isMember"
    # The backupId of an archive that was found in the bucket, as its record's annotation says.
    - name: imported
      expression: "object.metadata.?annotations[?'etcd.lifeboat.dev/imported'].orValue('')"
    - name: new
      expression: "variables.isStatus ? object.?status.orValue({}) : {}"
    - name: old
      expression: "variables.isStatus ? oldObject.?status.orValue({}) : {}"
    # Nobody assigns an import: the agent that lists a location fills in the records it made.
    - name: isImport
      expression: >-
        variables.isBackup && variables.isStatus && variables.imported != '' &&
        !('assignment' in variables.old) &&
        variables.new.?execution.?task.orValue('') == 'Import' && variables.new.?execution.?attempt.orValue(-1) == 0 &&
        variables.new.?execution.?nodeName.orValue('') == variables.node
    # Top-level keys of the status that this request adds, alters or removes.
    - name: changed
      expression: >-
        variables.new.filter(k, !(k in variables.old) || variables.new[k] != variables.old[k]) +
        variables.old.filter(k, !(k in variables.new))
    # How far each master is with a restore: its own agent says so, whoever is assigned.
    - name: isProgress
      expression: "variables.isRestore && variables.changed.all(k, k == 'nodes')"
  validations:
    - expression: "variables.node != ''"
      message: >-
        this token does not identify a node; an agent needs a service account token that is bound to a pod or a node
      reason: Forbidden
    - expression: "!variables.isMember || object.metadata.name == variables.node"
      message: an agent may write only the EtcdMember of its own node
      reason: Forbidden
    - expression: >-
        !(variables.isMember && variables.isStatus) ||
        variables.changed.all(k, !(k in ['conditions', 'observedGeneration']))
      message: conditions and observedGeneration of an EtcdMember may be written only by the operator
      reason: Forbidden
    - expression: >-
        !variables.isWork || variables.changed.size() == 0 || variables.isImport || variables.isProgress ||
        variables.old.?assignment.?nodeName.orValue('') == variables.node
      messageExpression: >-
        'an agent may write only status.execution of an ' + object.kind + ' assigned to its node; this one is assigned to ' +
        variables.old.?assignment.?nodeName.orValue('no node') + ', not to ' + variables.node
      reason: Forbidden
    - expression: "!variables.isWork || variables.isProgress || variables.changed.all(k, k == 'execution')"
      messageExpression: >-
        'an agent may write only status.execution of an ' + object.kind + ' assigned to its node, not ' +
        variables.changed.filter(k, k != 'execution').join(', ')
      reason: Forbidden
    - expression: >-
        !variables.isRestore || !('nodes' in variables.changed) ||
        variables.new.?nodes.orValue([]).filter(n, n.nodeName != variables.node) ==
        variables.old.?nodes.orValue([]).filter(n, n.nodeName != variables.node)
      message: an agent may write only its own entry of an EtcdRestore's status.nodes
      reason: Forbidden
    - expression: >-
        !variables.isBackup || variables.isStatus ||
        request.operation == 'CREATE' && variables.imported.matches('^[0-9]{8}-[0-9]{6}-[0-9a-f]{8}$')
      message: >-
        an agent may create an EtcdBackup only for a backup that it found in a location (with the backup ID in the
        annotation etcd.lifeboat.dev/imported), and may not modify one
      reason: Forbidden
    - expression: >-
        !variables.isBackup || variables.isStatus ||
        object.metadata.?annotations.orValue({}).all(k,
        k in ['etcd.lifeboat.dev/imported', 'etcd.lifeboat.dev/slot', 'etcd.lifeboat.dev/schedule-uid'])
      message: an agent may set only the annotations imported, slot and schedule-uid (etcd.lifeboat.dev/) on an EtcdBackup
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $name }}
  {{- include "lifeboat.metadata" (dict "chart" . "component" "agent") | nindent 2 }}
spec:
  policyName: {{ $name }}
  validationActions: [Deny]
  matchResources:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: {{ .Release.Namespace }}
