{{- $name := include "lifeboat.clusterName" (list . "daily-work") }}
# Limits what the role <name>-daily can write, because RBAC cannot limit fields (docs/adr/071).
#
# It applies to users who have the verb `restricted` on an object, but not the verb `update`. Only that role grants
# `restricted`, and a wildcard that matches it also matches `update`. So other roles are not affected.
#
# The role is a ClusterRole that other releases can share. The policy therefore covers every namespace, and does not
# depend on userRoles.create.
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
        resources: [etcdbackups, etcdbackupschedules, etcdrestores]
  matchConditions:
    - name: only-restricted-users
      expression: >-
        authorizer.requestResource.check('restricted').allowed() && !authorizer.requestResource.check('update').allowed()
  variables:
    # The three kinds have different fields, so they are read without types.
    - name: new
      expression: dyn(object)
    - name: old
      expression: dyn(oldObject)
    - name: isBackup
      expression: "request.resource.resource == 'etcdbackups'"
    - name: isSchedule
      expression: "request.resource.resource == 'etcdbackupschedules'"
    - name: isCreated
      expression: "request.operation == 'CREATE'"
    - name: annotations
      expression: variables.new.metadata.?annotations.orValue({})
    - name: oldMetadata
      expression: "variables.isCreated ? dyn({}) : variables.old.metadata"
    - name: oldAnnotations
      expression: variables.oldMetadata.?annotations.orValue({})
    # The annotations that the request adds, changes or removes.
    - name: changed
      expression: >-
        variables.annotations.filter(key,
          !(key in variables.oldAnnotations) || variables.annotations[key] != variables.oldAnnotations[key]) +
        variables.oldAnnotations.filter(key, !(key in variables.annotations))
    # A list of what is allowed, so that an annotation of a later release is refused by default.
    - name: writable
      expression: >-
        (variables.isCreated ? ['kubectl.kubernetes.io/last-applied-configuration'] : []) +
        (variables.isBackup ? ['etcd.lifeboat.dev/pin'] : []) +
        (variables.isSchedule ? ['etcd.lifeboat.dev/run-now'] : [])
    # A user who also has the role <name>-backup-opener keeps what open-policy.yaml allows for that role.
    - name: isOpener
      expression: variables.isBackup && !variables.isCreated && authorizer.requestResource.check('open').allowed()
    - name: requestsRun
      expression: "variables.isSchedule && 'etcd.lifeboat.dev/run-now' in variables.changed"
    - name: status
      expression: "variables.isCreated ? dyn({}) : variables.old.?status.orValue({})"
    - name: isRunning
      expression: size(variables.status.?active.orValue([])) > 0
    - name: oldRequest
      expression: "string(variables.oldAnnotations[?'etcd.lifeboat.dev/run-now'].orValue(''))"
    - name: isRequestPending
      expression: >-
        !(variables.oldRequest.trim().lowerAscii() in ['', 'false']) && !variables.oldRequest.contains(' (served ') &&
        variables.oldRequest != variables.status.?lastRunNow.orValue('')
    # A run has its time in its name, and only scheduled runs advance lastRunTime. '~' sorts after the suffix of a copy.
    - name: isNewestRunManual
      expression: >-
        string(variables.status.?lastBackupRef.?name.orValue('')).find('-[0-9]{14}(-[0-9]+)?$') >
        '-' + string(variables.status.?lastRunTime.orValue('0')).findAll('[0-9]+').join() + '~'
  validations:
    - expression: >-
        variables.isOpener || variables.changed.all(key, key in variables.writable)
      messageExpression: >-
        'your role may not change the annotation ' + variables.changed.filter(key, !(key in variables.writable))[0] +
        '; ask an administrator'
      message: your role may not change this annotation; ask an administrator
      reason: Forbidden
    # Labels assign a backup to a schedule, and owner references make the garbage collector delete an object.
    - expression: >-
        variables.new.metadata.?labels.orValue({}) == variables.oldMetadata.?labels.orValue({}) &&
        variables.new.metadata.?ownerReferences.orValue([]) == variables.oldMetadata.?ownerReferences.orValue([]) &&
        variables.new.metadata.?finalizers.orValue([]) == variables.oldMetadata.?finalizers.orValue([])
      message: your role may not set or change labels, ownerReferences or finalizers; ask an administrator
      reason: Forbidden
    - expression: >-
        variables.isCreated || [variables.new.spec, variables.old.spec].all(spec, spec.all(field,
          variables.isSchedule && field == 'suspend' ||
          field in variables.new.spec && field in variables.old.spec && variables.new.spec[field] == variables.old.spec[field]))
      message: your role may not change the spec, except for spec.suspend of a schedule; ask an administrator
      reason: Forbidden
    # Retention can delete a backup as soon as it is unpinned. An empty value also removes a pin that only the location has.
    - expression: >-
        !('etcd.lifeboat.dev/pin' in variables.changed) || variables.isOpener ||
        variables.annotations[?'etcd.lifeboat.dev/pin'].orValue('') != '' &&
        variables.oldAnnotations[?'etcd.lifeboat.dev/pin'].orValue('') == ''
      message: your role may pin a backup, but may not unpin it or change an existing pin; ask an administrator
      reason: Forbidden
    # A schedule skips a run whose name is taken. The other names would pass for a backup ID, or a backup made on a node.
    - expression: >-
        !variables.isBackup || !variables.isCreated ||
        !variables.new.metadata.name.matches('-[0-9]{14}(-[0-9]+)?$|^(safety-|by-hand-)|^[0-9]{8}-[0-9]{6}-[0-9a-f]{8}$')
      message: >-
        this name is reserved for the backups that Lifeboat names; choose a name that is not a backup ID, does not end with
        a 14-digit time, and does not start with "safety-" or "by-hand-"
      reason: Forbidden
    - expression: >-
        !variables.requestsRun ||
        string(variables.annotations[?'etcd.lifeboat.dev/run-now'].orValue('')).matches('^[A-Za-z0-9:.+_-]{1,64}$')
      message: >-
        your role may set the annotation etcd.lifeboat.dev/run-now only to a word or a time of at most 64 characters, and
        may not remove it
      reason: Forbidden
    # Each run counts toward keepLast, so a series of runs would expire the older backups. A failed run expires nothing.
    - expression: >-
        !variables.requestsRun || !variables.isRequestPending &&
        (!variables.isNewestRunManual || !variables.isRunning && variables.status.?consecutiveFailures.orValue(0) > 0)
      messageExpression: >-
        'your role may run a schedule only once between two scheduled runs, because each run can expire an older backup. ' +
        'To take another backup: kubectl lifeboat backup create NAME --schedule ' + variables.new.metadata.name
      reason: Forbidden
    - expression: >-
        !variables.requestsRun || !variables.isRunning || variables.new.spec.concurrencyPolicy != 'Replace'
      message: a new run would abort the running backup of this schedule (concurrencyPolicy is Replace); wait until it finishes
      reason: Forbidden
    # Agents read the private key with their own permissions when they plan.
    - expression: >-
        !variables.new.spec.?cluster.?decryption.?hostFile.hasValue()
      message: your role may not use a file on the nodes (spec.cluster.decryption.hostFile); ask an administrator to plan this restore
      reason: Forbidden
    - expression: >-
        !variables.new.spec.?cluster.?decryption.?identitySecretRef.hasValue() ||
        authorizer.group('').resource('secrets').namespace(request.namespace)
        .name(variables.new.spec.cluster.decryption.identitySecretRef.name).check('get').allowed()
      messageExpression: >-
        'user ' + request.userInfo.username + ' may not use this private key: needs verb "get" on secrets "' +
        variables.new.spec.cluster.decryption.identitySecretRef.name + '"'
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
