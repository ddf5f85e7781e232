# Generated from crds/src by `make gen`. Do not edit.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    helm.sh/resource-policy: keep
  name: etcdrestores.etcd.lifeboat.dev
spec:
  group: etcd.lifeboat.dev
  names:
    categories:
    - lifeboat
    kind: EtcdRestore
    plural: etcdrestores
    shortNames:
    - etcdr
    singular: etcdrestore
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.kind
      name: Kind
      type: string
    - jsonPath: .status.phase
      name: Status
      type: string
    - jsonPath: .status.step
      name: Step
      type: string
    - jsonPath: .status.nodesReady
      name: Nodes
      type: string
    - jsonPath: .status.backupId
      name: Backup
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    - jsonPath: .status.outageSeconds
      name: Outage
      priority: 1
      type: integer
    - jsonPath: .status.conditions[?(@.type=="Ready")].message
      name: Message
      priority: 1
      type: string
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: 'A request to restore etcd: the whole cluster from a backup, or one member from the quorum. Nothing happens before its plan is approved. Write access to this kind equals cluster-admin.'
        properties:
          spec:
            description: |-
              A request to restore etcd: the whole cluster from a backup, or one member from the quorum. Nothing happens before
              its plan is approved. Write access to this kind equals cluster-admin.
            properties:
              allowUnreadableData:
                description: |-
                  Restore even if a node's encryption configuration cannot read the backup's Secrets or other objects. Turns the
                  blocker UnreadableData into a warning.
                type: boolean
              approval:
                default: ''
                description: Copy status.plan.approvalCode here to start the restore. Any other value starts nothing.
                maxLength: 64
                type: string
              attempt:
                default: 1
                description: 'Raise it to run the same request again. Default: 1.'
                format: int32
                minimum: 1.0
                type: integer
                x-kubernetes-validations:
                - message: attempt never decreases; raise it to run the same request again
                  reason: FieldValueForbidden
                  rule: self >= oldSelf
              cancel:
                default: false
                description: 'Cancels the restore; honoured until the masters have decided to commit or roll back. Default: false.'
                type: boolean
              cluster:
                description: Restores every member from a backup.
                properties:
                  coordinationRef:
                    description: Location through which the masters coordinate the restore; needed if the backup's location is ReadOnly.
                    properties:
                      name:
                        description: Name of the object.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required:
                    - name
                    type: object
                  decryption:
                    description: Where the identity for an encrypted backup comes from.
                    properties:
                      hostFile:
                        description: A file on the masters, so that the key never enters the cluster.
                        maxLength: 1024
                        minLength: 1
                        type: string
                      identitySecretRef:
                        description: A key of a Secret.
                        properties:
                          key:
                            description: Key within it.
                            maxLength: 253
                            minLength: 1
                            type: string
                          name:
                            description: Name of the ConfigMap or Secret.
                            maxLength: 253
                            minLength: 1
                            type: string
                        required:
                        - key
                        - name
                        type: object
                    type: object
                    x-kubernetes-validations:
                    - message: set exactly one of identitySecretRef, hostFile
                      rule: '[has(self.identitySecretRef), has(self.hostFile)].exists_one(x, x)'
                  from:
                    description: 'The backup to restore: set exactly one of backupRef, latest, archive.'
                    properties:
                      archive:
                        description: An archive that need not have an EtcdBackup.
                        properties:
                          backupId:
                            description: The archive's backupId, as `lifeboat backup list` shows it.
                            maxLength: 64
                            minLength: 1
                            type: string
                          locationRef:
                            description: The EtcdBackupLocation that holds the archive.
                            properties:
                              name:
                                description: Name of the object.
                                maxLength: 253
                                minLength: 1
                                type: string
                            required:
                            - name
                            type: object
                        required:
                        - backupId
                        - locationRef
                        type: object
                      backupRef:
                        description: An EtcdBackup of this namespace, by name or by its backupId.
                        properties:
                          name:
                            description: Name of the object.
                            maxLength: 253
                            minLength: 1
                            type: string
                        required:
                        - name
                        type: object
                      latest:
                        description: The newest good backup of a schedule or in a location.
                        properties:
                          locationRef:
                            description: Choose among the backups in this EtcdBackupLocation.
                            properties:
                              name:
                                description: Name of the object.
                                maxLength: 253
                                minLength: 1
                                type: string
                            required:
                            - name
                            type: object
                          notAfter:
                            description: Ignore backups newer than this time.
                            format: date-time
                            type: string
                          scheduleRef:
                            description: Choose among the backups of this EtcdBackupSchedule.
                            properties:
                              name:
                                description: Name of the object.
                                maxLength: 253
                                minLength: 1
                                type: string
                            required:
                            - name
                            type: object
                        type: object
                        x-kubernetes-validations:
                        - message: set exactly one of scheduleRef, locationRef
                          rule: '[has(self.scheduleRef), has(self.locationRef)].exists_one(x, x)'
                    type: object
                    x-kubernetes-validations:
                    - message: set exactly one of backupRef, latest, archive
                      rule: '[has(self.backupRef), has(self.latest), has(self.archive)].exists_one(x, x)'
                  holdBeforeRelease:
                    default: false
                    description: 'After the masters'' decision, and before any API server starts, wait for `lifeboat restore release`. Default: false.'
                    type: boolean
                  lost:
                    description: Masters that are destroyed, or will be wiped before they are powered on. Every other known master takes part.
                    items:
                      description: Name of a Kubernetes node.
                      maxLength: 253
                      minLength: 1
                      type: string
                    maxItems: 9
                    type: array
                    x-kubernetes-list-type: set
                  restartKubelets:
                    default: ControlPlane
                    description: |-
                      Which kubelets are restarted afterwards: ControlPlane (the masters'), All (also the workers', one after another)
                      or None. Default: "ControlPlane".
                    enum:
                    - ControlPlane
                    - None
                    - All
                    type: string
                  safetyBackup:
                    default: Required
                    description: |-
                      Whether the state about to be replaced is backed up first. Required: no restore without that, unless etcd no
                      longer serves. BestEffort: tried once. Skip: not taken. Default: "Required".
                    enum:
                    - Required
                    - BestEffort
                    - Skip
                    type: string
                  timeouts:
                    default:
                      outageSeconds: 900
                      stageSeconds: 3600
                    description: Time limits for staging the data and for the outage of the API.
                    properties:
                      outageSeconds:
                        default: 900
                        description: 'Longest time that the API may be down before the restore is rolled back, seconds. Default: 900.'
                        format: int64
                        maximum: 86400.0
                        minimum: 60.0
                        type: integer
                      stageSeconds:
                        default: 3600
                        description: 'Longest time to download the backup and put its data on each master''s disk, seconds. Default: 3600.'
                        format: int64
                        maximum: 86400.0
                        minimum: 60.0
                        type: integer
                    type: object
                required:
                - from
                type: object
              member:
                description: Re-initialises one member from the quorum.
                properties:
                  nodeName:
                    description: The master whose member is re-initialised (the name of its Node).
                    maxLength: 253
                    minLength: 1
                    type: string
                required:
                - nodeName
                type: object
            type: object
            x-kubernetes-validations:
            - message: set exactly one of cluster, member
              rule: has(self.cluster) != has(self.member)
            - fieldPath: .cluster
              message: 'cluster is immutable: an EtcdRestore is one request; create a new one, or raise attempt to run this one again'
              reason: FieldValueForbidden
              rule: has(self.cluster) == has(oldSelf.cluster) && (!has(self.cluster) || self.cluster == oldSelf.cluster)
            - fieldPath: .member
              message: 'member is immutable: create a new EtcdRestore'
              reason: FieldValueForbidden
              rule: has(self.member) == has(oldSelf.member) && (!has(self.member) || self.member == oldSelf.member)
            - fieldPath: .cancel
              message: 'cancel cannot be taken back; raise attempt (with cancel: false) to run the request again'
              reason: FieldValueForbidden
              rule: '!oldSelf.cancel || self.cancel || self.attempt > oldSelf.attempt'
          status:
            default:
              observedGeneration: -1
            description: What is known of a restore.
            properties:
              assignment:
                description: Which master's agent the operator has asked to plan the restore or write its order.
                properties:
                  attempt:
                    description: Counts the assignments of this object, from 1.
                    format: int32
                    minimum: 0.0
                    type: integer
                  nodeName:
                    description: The master whose agent is to do the task.
                    maxLength: 253
                    minLength: 1
                    type: string
                  task:
                    description: The task that the agent is to do.
                    enum:
                    - Backup
                    - Import
                    - Verify
                    - Pin
                    - Delete
                    - Probe
                    - Catalog
                    - Plan
                    - Order
                    - Rehearse
                    - Recover
                    type: string
                  time:
                    description: When it was assigned.
                    format: date-time
                    type: string
                required:
                - attempt
                - nodeName
                - task
                - time
                type: object
                x-kubernetes-map-type: atomic
              attempt:
                description: The spec.attempt that this status describes.
                format: int32
                type: integer
              backupId:
                description: 'The backup: that of the plan, and in the end the one that the masters name.'
                maxLength: 64
                type: string
              checks:
                description: 'The checks behind the condition ClusterHealthy: for each, the worst result that any node reported.'
                items:
                  description: One check of the cluster.
                  properties:
                    fix:
                      description: What to do about it.
                      maxLength: 1024
                      type: string
                    message:
                      description: What was found.
                      maxLength: 1024
                      type: string
                    name:
                      description: ApiServers, Secrets, Controllers, Nodes, KubeletAccess or NextBackup.
                      maxLength: 64
                      type: string
                    result:
                      description: Passed, Failed, Pending or NotChecked.
                      maxLength: 64
                      type: string
                  required:
                  - message
                  - name
                  - result
                  type: object
                maxItems: 16
                type: array
              conditions:
                description: Ready, PlanReady, Approved, Complete, Failed, RolledBack, ClusterHealthy, Undone.
                items:
                  description: Condition contains details for one aspect of the current state of this API Resource.
                  properties:
                    lastTransitionTime:
                      description: lastTransitionTime is the last time the condition transitioned from one status to another. This should be when the underlying condition changed.  If that is not known, then using the time when the API field changed is acceptable.
                      format: date-time
                      type: string
                    message:
                      description: message is a human readable message indicating details about the transition. This may be an empty string.
                      maxLength: 4096
                      type: string
                    observedGeneration:
                      description: observedGeneration represents the .metadata.generation that the condition was set based upon. For instance, if .metadata.generation is currently 12, but the .status.conditions[x].observedGeneration is 9, the condition is out of date with respect to the current state of the instance.
                      format: int64
                      type: integer
                    reason:
                      description: reason contains a programmatic identifier indicating the reason for the condition's last transition. Producers of specific condition types may define expected values and meanings for this field, and whether the values are considered a guaranteed API. The value should be a CamelCase string. This field may not be empty.
                      maxLength: 4096
                      type: string
                    status:
                      description: status of the condition, one of True, False, Unknown.
                      maxLength: 4096
                      type: string
                    type:
                      description: type of condition in CamelCase or in foo.example.com/CamelCase.
                      maxLength: 4096
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                maxItems: 64
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              decision:
                description: Commit or Rollback, once recorded.
                maxLength: 64
                type: string
              execution:
                description: Progress and result of that task, written by the agent.
                properties:
                  attempt:
                    description: The assignment's attempt.
                    format: int32
                    minimum: 0.0
                    type: integer
                  bytesDone:
                    description: Bytes read from etcd so far.
                    format: int64
                    type: integer
                  bytesTotal:
                    description: Bytes expected.
                    format: int64
                    type: integer
                  heartbeatTime:
                    description: When the agent last reported. Judged by how long this stays unchanged, never against another clock.
                    format: date-time
                    type: string
                  nodeName:
                    description: The master whose agent reports.
                    maxLength: 253
                    minLength: 1
                    type: string
                  result:
                    description: Present once the task is over.
                    properties:
                      ended:
                        description: 'Order for one member: how the re-initialisation ended.'
                        properties:
                          message:
                            description: The outcome, explained for people.
                            maxLength: 4096
                            type: string
                          rejoined:
                            description: True if the member rejoined as a new member; false if its old data is in place.
                            type: boolean
                          restoreId:
                            description: Identity of the run.
                            maxLength: 64
                            type: string
                        required:
                        - message
                        - rejoined
                        - restoreId
                        type: object
                      error:
                        description: Why the task failed.
                        properties:
                          message:
                            description: What happened and what to do about it.
                            maxLength: 4096
                            type: string
                          reason:
                            description: One of the closed list of reasons.
                            maxLength: 64
                            type: string
                        required:
                        - message
                        - reason
                        type: object
                      member:
                        description: 'Plan for one member: what its agent found out.'
                        properties:
                          findings:
                            description: Blockers and warnings for the plan.
                            items:
                              description: Something that speaks against a restore, or is to be known before it is approved.
                              properties:
                                kind:
                                  description: Kind of the blocker or warning. A kind that the operator does not know, from a newer agent, is a blocker.
                                  maxLength: 64
                                  type: string
                                message:
                                  description: What was found, and what to do about it.
                                  maxLength: 900
                                  type: string
                              required:
                              - kind
                              - message
                              type: object
                            maxItems: 64
                            type: array
                          master:
                            description: The master whose member would be re-initialised.
                            properties:
                              name:
                                description: Name of its member.
                                maxLength: 253
                                type: string
                              nodeName:
                                description: Name of the master's Node.
                                maxLength: 253
                                minLength: 1
                                type: string
                              peerURL:
                                description: The URL at which the other members reach its member.
                                maxLength: 512
                                type: string
                              platform:
                                description: Kind of control plane.
                                maxLength: 64
                                type: string
                              version:
                                description: Version of etcd.
                                maxLength: 64
                                type: string
                            required:
                            - name
                            - nodeName
                            - peerURL
                            - platform
                            - version
                            type: object
                          member:
                            description: The member's state, and whether the others keep quorum without it.
                            properties:
                              databaseSize:
                                description: Size of the database that it gets from the others.
                                maxLength: 32
                                x-kubernetes-int-or-string: true
                                x-kubernetes-validations:
                                - message: write a size as a quantity, such as 512Mi or 8Gi (no space, no "GB")
                                  rule: isQuantity(string(self)) && !quantity(string(self)).isLessThan(quantity('0'))
                                - message: 'm means thousandths: write 10M or 10Mi for ten million bytes'
                                  rule: '!string(self).matches(''[mun]$'')'
                              free:
                                description: Free space on the file system of its data directory.
                                maxLength: 32
                                x-kubernetes-int-or-string: true
                                x-kubernetes-validations:
                                - message: write a size as a quantity, such as 512Mi or 8Gi (no space, no "GB")
                                  rule: isQuantity(string(self)) && !quantity(string(self)).isLessThan(quantity('0'))
                                - message: 'm means thousandths: write 10M or 10Mi for ten million bytes'
                                  rule: '!string(self).matches(''[mun]$'')'
                              memberId:
                                description: Its id now, 16 hex digits; absent where etcd does not list it.
                                maxLength: 64
                                type: string
                              nodeName:
                                description: The master whose member it is.
                                maxLength: 253
                                minLength: 1
                                type: string
                              quorum:
                                default: ''
                                description: How many members vote and how many are needed for quorum, for people.
                                maxLength: 1024
                                type: string
                              state:
                                default: ''
                                description: The member's current state, for people.
                                maxLength: 1024
                                type: string
                            required:
                            - nodeName
                            type: object
                        required:
                        - master
                        - member
                        type: object
                      order:
                        description: 'Order: the order that the masters carry out.'
                        properties:
                          bumpTo:
                            description: The revision from which the restored cluster continues.
                            format: int64
                            type: integer
                          restoreId:
                            description: Identity of the restore.
                            maxLength: 64
                            type: string
                        required:
                        - bumpTo
                        - restoreId
                        type: object
                      plan:
                        description: 'Plan: what the agent found out.'
                        properties:
                          backup:
                            description: The backup, as its manifest says.
                            properties:
                              backupId:
                                description: 'The backupId: the name of the archive in its location.'
                                maxLength: 64
                                type: string
                              cluster:
                                default: ''
                                description: UID of the kube-system namespace of the cluster that was backed up.
                                maxLength: 64
                                type: string
                              contentHash:
                                default: ''
                                description: contentHash of the snapshot; empty where it was never verified.
                                maxLength: 128
                                type: string
                              location:
                                default: ''
                                description: Name of the EtcdBackupLocation that holds it.
                                maxLength: 253
                                type: string
                              revision:
                                description: Newest revision in it.
                                format: int64
                                type: integer
                              sha256:
                                description: SHA-256 of the snapshot file.
                                maxLength: 64
                                type: string
                              time:
                                description: When it was taken.
                                format: date-time
                                type: string
                            required:
                            - backupId
                            - revision
                            - sha256
                            type: object
                          changes:
                            description: What changed since the backup, by resource; empty if it could not be compared, which a finding then says.
                            items:
                              description: Changes of one resource since the backup.
                              properties:
                                created:
                                  description: Objects that would vanish.
                                  format: int64
                                  type: integer
                                deleted:
                                  description: Objects that would come back.
                                  format: int64
                                  type: integer
                                modified:
                                  description: Objects that would go back to an older state.
                                  format: int64
                                  type: integer
                                resource:
                                  description: Such as `deployments`.
                                  maxLength: 253
                                  type: string
                              required:
                              - created
                              - deleted
                              - modified
                              - resource
                              type: object
                            maxItems: 500
                            type: array
                          clusterId:
                            description: etcd's cluster id now, 16 hex digits.
                            maxLength: 64
                            type: string
                          etcdVersion:
                            description: Version of the etcd that was backed up.
                            maxLength: 64
                            type: string
                          findings:
                            description: Blockers and warnings for the plan.
                            items:
                              description: Something that speaks against a restore, or is to be known before it is approved.
                              properties:
                                kind:
                                  description: Kind of the blocker or warning. A kind that the operator does not know, from a newer agent, is a blocker.
                                  maxLength: 64
                                  type: string
                                message:
                                  description: What was found, and what to do about it.
                                  maxLength: 900
                                  type: string
                              required:
                              - kind
                              - message
                              type: object
                            maxItems: 64
                            type: array
                          members:
                            description: Members of the running cluster, as etcd lists them; without versions.
                            items:
                              description: A member, as etcd lists it.
                              properties:
                                isLearner:
                                  default: false
                                  description: Whether it is a learner.
                                  type: boolean
                                name:
                                  description: Its name; empty for one that was added and never started.
                                  maxLength: 253
                                  type: string
                                peerURLs:
                                  description: Its peer URLs.
                                  items:
                                    maxLength: 512
                                    type: string
                                  maxItems: 16
                                  type: array
                              required:
                              - name
                              - peerURLs
                              type: object
                            maxItems: 9
                            type: array
                          persistentVolumes:
                            description: Volumes that need a restore of their own.
                            properties:
                              missingAfter:
                                description: 'PersistentVolumes created since the backup: their objects will be missing after the restore.'
                                items:
                                  maxLength: 253
                                  type: string
                                maxItems: 500
                                type: array
                              reappear:
                                description: 'PersistentVolumes deleted since the backup: their objects will reappear.'
                                items:
                                  maxLength: 253
                                  type: string
                                maxItems: 500
                                type: array
                            type: object
                          revertedSettings:
                            description: Lifeboat's own settings that the restore reverts.
                            items:
                              description: A setting that differs between the cluster and the backup. Never holds a value of a Secret.
                              properties:
                                current:
                                  description: The value now, for people.
                                  maxLength: 300
                                  type: string
                                field:
                                  description: Path of the field, such as spec.retention.keepLast; absent if the whole object vanishes or comes back.
                                  maxLength: 300
                                  type: string
                                object:
                                  description: Kind and name, such as EtcdBackupSchedule/daily.
                                  maxLength: 300
                                  type: string
                                restored:
                                  description: The value after the restore, for people.
                                  maxLength: 300
                                  type: string
                              required:
                              - current
                              - object
                              - restored
                              type: object
                            maxItems: 200
                            type: array
                          revision:
                            description: Revision of the running cluster.
                            format: int64
                            type: integer
                          sizeBytes:
                            description: Size of the snapshot, bytes.
                            format: int64
                            type: integer
                          time:
                            description: When the agent looked.
                            format: date-time
                            type: string
                          warnings:
                            description: More warnings for the plan. An older operator ignores these, whereas an unknown kind in findings blocks.
                            items:
                              description: Something that speaks against a restore, or is to be known before it is approved.
                              properties:
                                kind:
                                  description: Kind of the blocker or warning. A kind that the operator does not know, from a newer agent, is a blocker.
                                  maxLength: 64
                                  type: string
                                message:
                                  description: What was found, and what to do about it.
                                  maxLength: 900
                                  type: string
                              required:
                              - kind
                              - message
                              type: object
                            maxItems: 64
                            type: array
                        required:
                        - backup
                        - clusterId
                        - etcdVersion
                        - revision
                        - sizeBytes
                        - time
                        type: object
                    type: object
                  stage:
                    description: What the agent does at the moment.
                    maxLength: 64
                    type: string
                  startTime:
                    description: When the agent began.
                    format: date-time
                    type: string
                  task:
                    description: The assignment's task.
                    enum:
                    - Backup
                    - Import
                    - Verify
                    - Pin
                    - Delete
                    - Probe
                    - Catalog
                    - Plan
                    - Order
                    - Rehearse
                    - Recover
                    type: string
                required:
                - attempt
                - heartbeatTime
                - nodeName
                - startTime
                - task
                type: object
                x-kubernetes-map-type: atomic
                x-kubernetes-validations:
                - message: attempt never decreases
                  rule: self.attempt >= oldSelf.attempt
              kind:
                description: Cluster (all masters) or Member (one member).
                maxLength: 64
                type: string
              nodes:
                description: Progress of each master, written by its agent.
                items:
                  description: How far one master is.
                  properties:
                    message:
                      description: Details of that step, for people.
                      maxLength: 4096
                      type: string
                    nodeName:
                      description: Name of the master's Node.
                      maxLength: 253
                      minLength: 1
                      type: string
                    step:
                      description: The step of the restore that this master is at.
                      maxLength: 64
                      type: string
                    time:
                      description: When the agent reported this.
                      format: date-time
                      type: string
                  required:
                  - nodeName
                  type: object
                maxItems: 9
                type: array
                x-kubernetes-list-map-keys:
                - nodeName
                x-kubernetes-list-type: map
              nodesReady:
                description: How many of the masters that take part have reported, such as "2/3".
                maxLength: 64
                type: string
              observedGeneration:
                description: Generation the operator last saw; -1 before the first time.
                format: int64
                type: integer
              outageSeconds:
                description: How long the API was down, seconds.
                format: int64
                type: integer
              phase:
                description: Summary for people.
                maxLength: 64
                type: string
              plan:
                description: What the restore would do. Read it before you approve.
                properties:
                  approvalCode:
                    description: Copy it into spec.approval to start.
                    maxLength: 64
                    type: string
                  backup:
                    description: The backup that would be restored.
                    properties:
                      backupId:
                        description: 'The backupId: the name of the archive in its location.'
                        maxLength: 64
                        type: string
                      cluster:
                        default: ''
                        description: UID of the kube-system namespace of the cluster that was backed up.
                        maxLength: 64
                        type: string
                      contentHash:
                        default: ''
                        description: contentHash of the snapshot; empty where it was never verified.
                        maxLength: 128
                        type: string
                      location:
                        default: ''
                        description: Name of the EtcdBackupLocation that holds it.
                        maxLength: 253
                        type: string
                      revision:
                        description: Newest revision in it.
                        format: int64
                        type: integer
                      sha256:
                        description: SHA-256 of the snapshot file.
                        maxLength: 64
                        type: string
                      time:
                        description: When it was taken.
                        format: date-time
                        type: string
                    required:
                    - backupId
                    - revision
                    - sha256
                    type: object
                  blockers:
                    description: 'What must be fixed before the plan can be approved, each as `Kind: message`.'
                    items:
                      maxLength: 1024
                      type: string
                    maxItems: 64
                    type: array
                  bumpTo:
                    description: The revision from which the restored cluster continues.
                    format: int64
                    type: integer
                  changes:
                    description: What changed since the backup, by resource.
                    items:
                      description: Changes of one resource since the backup.
                      properties:
                        created:
                          description: Objects that would vanish.
                          format: int64
                          type: integer
                        deleted:
                          description: Objects that would come back.
                          format: int64
                          type: integer
                        modified:
                          description: Objects that would go back to an older state.
                          format: int64
                          type: integer
                        resource:
                          description: Such as `deployments`.
                          maxLength: 253
                          type: string
                      required:
                      - created
                      - deleted
                      - modified
                      - resource
                      type: object
                    maxItems: 500
                    type: array
                  dataLoss:
                    description: The span of time and revisions whose changes the restore undoes.
                    properties:
                      from:
                        description: Time of the backup.
                        format: date-time
                        type: string
                      revisions:
                        description: Number of revisions between the backup and the plan, without those that restores skipped.
                        format: int64
                        type: integer
                      to:
                        description: Time of the plan.
                        format: date-time
                        type: string
                    required:
                    - revisions
                    type: object
                  diskNeeded:
                    description: Free space needed on each master's file system for etcd's data.
                    maxLength: 32
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: write a size as a quantity, such as 512Mi or 8Gi (no space, no "GB")
                      rule: isQuantity(string(self)) && !quantity(string(self)).isLessThan(quantity('0'))
                    - message: 'm means thousandths: write 10M or 10Mi for ten million bytes'
                      rule: '!string(self).matches(''[mun]$'')'
                  estimatedOutageSeconds:
                    description: Estimate of how long the API will be down, seconds.
                    format: int64
                    type: integer
                  lost:
                    description: The masters that were declared lost, and do not take part.
                    items:
                      description: A master of a plan.
                      properties:
                        name:
                          description: Name of its member.
                          maxLength: 253
                          type: string
                        nodeName:
                          description: Name of the master's Node.
                          maxLength: 253
                          minLength: 1
                          type: string
                        peerURL:
                          description: The URL at which the other members reach its member.
                          maxLength: 512
                          type: string
                        platform:
                          description: Kind of control plane.
                          maxLength: 64
                          type: string
                        version:
                          description: Version of etcd.
                          maxLength: 64
                          type: string
                      required:
                      - name
                      - nodeName
                      - peerURL
                      - platform
                      - version
                      type: object
                    maxItems: 9
                    type: array
                  member:
                    description: The one member that is to be re-initialised, where no backup is restored.
                    properties:
                      databaseSize:
                        description: Size of the database that it gets from the others.
                        maxLength: 32
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: write a size as a quantity, such as 512Mi or 8Gi (no space, no "GB")
                          rule: isQuantity(string(self)) && !quantity(string(self)).isLessThan(quantity('0'))
                        - message: 'm means thousandths: write 10M or 10Mi for ten million bytes'
                          rule: '!string(self).matches(''[mun]$'')'
                      free:
                        description: Free space on the file system of its data directory.
                        maxLength: 32
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: write a size as a quantity, such as 512Mi or 8Gi (no space, no "GB")
                          rule: isQuantity(string(self)) && !quantity(string(self)).isLessThan(quantity('0'))
                        - message: 'm means thousandths: write 10M or 10Mi for ten million bytes'
                          rule: '!string(self).matches(''[mun]$'')'
                      memberId:
                        description: Its id now, 16 hex digits; absent where etcd does not list it.
                        maxLength: 64
                        type: string
                      nodeName:
                        description: The master whose member it is.
                        maxLength: 253
                        minLength: 1
                        type: string
                      quorum:
                        default: ''
                        description: How many members vote and how many are needed for quorum, for people.
                        maxLength: 1024
                        type: string
                      state:
                        default: ''
                        description: The member's current state, for people.
                        maxLength: 1024
                        type: string
                    required:
                    - nodeName
                    type: object
                  members:
                    description: The masters that take part.
                    items:
                      description: A master of a plan.
                      properties:
                        name:
                          description: Name of its member.
                          maxLength: 253
                          type: string
                        nodeName:
                          description: Name of the master's Node.
                          maxLength: 253
                          minLength: 1
                          type: string
                        peerURL:
                          description: The URL at which the other members reach its member.
                          maxLength: 512
                          type: string
                        platform:
                          description: Kind of control plane.
                          maxLength: 64
                          type: string
                        version:
                          description: Version of etcd.
                          maxLength: 64
                          type: string
                      required:
                      - name
                      - nodeName
                      - peerURL
                      - platform
                      - version
                      type: object
                    maxItems: 9
                    type: array
                  nonce:
                    description: Random value that makes the approval code unique to this plan.
                    maxLength: 64
                    type: string
                  persistentVolumes:
                    description: Volumes that need a restore of their own.
                    properties:
                      missingAfter:
                        description: 'PersistentVolumes created since the backup: their objects will be missing after the restore.'
                        items:
                          maxLength: 253
                          type: string
                        maxItems: 500
                        type: array
                      reappear:
                        description: 'PersistentVolumes deleted since the backup: their objects will reappear.'
                        items:
                          maxLength: 253
                          type: string
                        maxItems: 500
                        type: array
                    type: object
                  revertedSettings:
                    description: Lifeboat's own settings that the restore reverts.
                    items:
                      description: A setting that differs between the cluster and the backup. Never holds a value of a Secret.
                      properties:
                        current:
                          description: The value now, for people.
                          maxLength: 300
                          type: string
                        field:
                          description: Path of the field, such as spec.retention.keepLast; absent if the whole object vanishes or comes back.
                          maxLength: 300
                          type: string
                        object:
                          description: Kind and name, such as EtcdBackupSchedule/daily.
                          maxLength: 300
                          type: string
                        restored:
                          description: The value after the restore, for people.
                          maxLength: 300
                          type: string
                      required:
                      - current
                      - object
                      - restored
                      type: object
                    maxItems: 200
                    type: array
                  warnings:
                    description: 'What to know before approving, each as `Kind: message`.'
                    items:
                      maxLength: 1024
                      type: string
                    maxItems: 64
                    type: array
                type: object
              restoreId:
                description: Identity of the restore, the same for a re-created object.
                maxLength: 64
                type: string
              restoredRevision:
                description: Revision of the restored cluster.
                format: int64
                type: integer
              safetyBackup:
                description: The backup of the state that this restore replaced. `kubectl lifeboat restore undo` restores it.
                properties:
                  backupId:
                    description: Its backupId.
                    maxLength: 64
                    type: string
                  encrypted:
                    description: Whether an undo needs an age identity.
                    type: boolean
                  location:
                    description: Name of the location that stores it; absent if version 0.2 or older took it.
                    maxLength: 253
                    type: string
                  nodeName:
                    description: The node that took it. `lifeboat restore undo` runs there.
                    maxLength: 253
                    minLength: 1
                    type: string
                  replacedCluster:
                    description: UID of the cluster that it belongs to, if the restore replaced that cluster with another one.
                    maxLength: 64
                    type: string
                required:
                - backupId
                - nodeName
                type: object
              step:
                description: The step that the restore is at, such as "4/10 Quiesce".
                maxLength: 64
                type: string
              workers:
                description: Whether the worker nodes came back after the restore.
                properties:
                  back:
                    description: Number of workers whose Node leases are being renewed again.
                    format: int32
                    type: integer
                  restarts:
                    description: Progress of restarting the workers' kubelets, if that was requested and the operator may do it.
                    properties:
                      completionTime:
                        description: When the restarts ended.
                        format: date-time
                        type: string
                      nodeName:
                        description: The worker whose kubelet is being restarted, or was last.
                        maxLength: 253
                        minLength: 1
                        type: string
                      problem:
                        description: Why the restarts ended before every worker was handled.
                        maxLength: 1024
                        type: string
                      restarted:
                        description: Number of workers that came back after their kubelet was restarted.
                        format: int32
                        type: integer
                      skipped:
                        description: Workers that were skipped because they were silent or not Ready; the first fifty.
                        items:
                          description: Name of a Kubernetes node.
                          maxLength: 253
                          minLength: 1
                          type: string
                        maxItems: 50
                        type: array
                      startTime:
                        description: When that worker's restart began; absent once it is over.
                        format: date-time
                        type: string
                    required:
                    - restarted
                    type: object
                  silent:
                    description: Workers whose Node leases are not being renewed; the first fifty.
                    items:
                      description: Name of a Kubernetes node.
                      maxLength: 253
                      minLength: 1
                      type: string
                    maxItems: 50
                    type: array
                  total:
                    description: Number of worker nodes.
                    format: int32
                    type: integer
                required:
                - back
                - total
                type: object
            type: object
            x-kubernetes-validations:
            - message: execution may only be written by the node, attempt and task of the current assignment
              rule: '!has(self.execution) || (has(oldSelf.execution) && self.execution == oldSelf.execution) || (self.execution.task == ''Import'' && self.execution.attempt == 0) || (has(self.assignment) && self.execution.nodeName == self.assignment.nodeName && self.execution.attempt == self.assignment.attempt && self.execution.task == self.assignment.task)'
        required:
        - spec
        title: EtcdRestore
        type: object
    selectableFields:
    - jsonPath: .status.phase
    - jsonPath: .status.assignment.nodeName
    served: true
    storage: true
    subresources:
      status: {}
