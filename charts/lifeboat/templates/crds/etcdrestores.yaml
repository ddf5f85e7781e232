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
        description: A request to restore the whole etcd cluster from a backup, or to repair one member from the other members. Nothing changes until the plan is approved. Write access to this kind is equivalent to cluster-admin.
        properties:
          spec:
            description: |-
              A request to restore the whole etcd cluster from a backup, or to repair one member from the other members. Nothing
              changes until the plan is approved. Write access to this kind is equivalent to cluster-admin.
            properties:
              allowUnreadableData:
                description: |-
                  Restore even if a node's encryption configuration cannot read the backup's Secrets or other objects. Turns the
                  blocker UnreadableData into a warning.
                type: boolean
              approval:
                default: ''
                description: To start the restore, set this to the value of status.plan.approvalCode. Any other value does not start it.
                maxLength: 64
                type: string
              attempt:
                default: 1
                description: 'Increase this number to run the same request again. Default: 1.'
                format: int32
                minimum: 1.0
                type: integer
                x-kubernetes-validations:
                - message: attempt must not decrease; increase it to run the same request again
                  reason: FieldValueForbidden
                  rule: self >= oldSelf
              cancel:
                default: false
                description: 'Cancels the restore. This has no effect once the nodes have decided to commit or roll back. Default: false.'
                type: boolean
              cluster:
                description: Restores every member from a backup.
                properties:
                  coordinationRef:
                    description: The location that the nodes use to coordinate the restore. Required if the backup's location is ReadOnly.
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
                    description: Where to find the private key (age identity) for an encrypted backup.
                    properties:
                      hostFile:
                        description: |-
                          Path of a file on the control-plane nodes that contains the private key. Use this to keep the key out of the
                          Kubernetes API.
                        maxLength: 1024
                        minLength: 1
                        type: string
                      identitySecretRef:
                        description: The key of a Secret that contains the private key.
                        properties:
                          key:
                            description: Key in the ConfigMap or Secret.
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
                        description: A backup in a location, by its ID. It does not need to have an EtcdBackup.
                        properties:
                          backupId:
                            description: ID of the backup, as shown by `lifeboat backup list`.
                            maxLength: 64
                            minLength: 1
                            type: string
                          locationRef:
                            description: The EtcdBackupLocation in which the backup is stored.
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
                        description: An EtcdBackup in this namespace, by name or by backup ID.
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
                        description: The newest successful backup of a schedule or in a location.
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
                    description: |-
                      Pause after the nodes have decided to commit, and before any API server starts, until you run `lifeboat restore
                      release`. Default: false.
                    type: boolean
                  lost:
                    description: |-
                      Control-plane nodes that are destroyed, or that will be wiped before they are powered on again. All other known
                      control-plane nodes take part in the restore.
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
                      Which kubelets are restarted after the restore. ControlPlane: those of the control-plane nodes. All: also those
                      of the worker nodes, one at a time. None: no kubelet is restarted. Default: "ControlPlane".
                    enum:
                    - ControlPlane
                    - None
                    - All
                    type: string
                  safetyBackup:
                    default: Required
                    description: |-
                      Whether the current state is backed up before it is replaced. Required: the restore does not continue without
                      this backup, unless etcd is no longer serving requests. BestEffort: the backup is attempted once. Skip: no
                      backup is taken. Default: "Required".
                    enum:
                    - Required
                    - BestEffort
                    - Skip
                    type: string
                  timeouts:
                    default:
                      outageSeconds: 900
                      stageSeconds: 3600
                    description: Timeouts for staging the data and for the outage of the Kubernetes API.
                    properties:
                      outageSeconds:
                        default: 900
                        description: 'Maximum time that the Kubernetes API may be down before the restore is rolled back, in seconds. Default: 900.'
                        format: int64
                        maximum: 86400.0
                        minimum: 60.0
                        type: integer
                      stageSeconds:
                        default: 3600
                        description: 'Timeout for downloading the backup and writing its data to each node''s disk, in seconds. Default: 3600.'
                        format: int64
                        maximum: 86400.0
                        minimum: 60.0
                        type: integer
                    type: object
                required:
                - from
                type: object
              member:
                description: 'Repairs one member: it leaves the etcd cluster, and rejoins with the data of the other members.'
                properties:
                  nodeName:
                    description: Name of the control-plane node whose member is repaired.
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
              message: 'cluster is immutable: create a new EtcdRestore, or increase attempt to run this request again'
              reason: FieldValueForbidden
              rule: has(self.cluster) == has(oldSelf.cluster) && (!has(self.cluster) || self.cluster == oldSelf.cluster)
            - fieldPath: .member
              message: 'member is immutable: create a new EtcdRestore'
              reason: FieldValueForbidden
              rule: has(self.member) == has(oldSelf.member) && (!has(self.member) || self.member == oldSelf.member)
            - fieldPath: .cancel
              message: 'cancel cannot be unset; to run the request again, increase attempt and set cancel: false'
              reason: FieldValueForbidden
              rule: '!oldSelf.cancel || self.cancel || self.attempt > oldSelf.attempt'
          status:
            default:
              observedGeneration: -1
            description: The observed state of a restore.
            properties:
              assignment:
                description: The node whose agent the operator has assigned to plan or start the restore.
                properties:
                  attempt:
                    description: Sequence number of this assignment for the object, starting at 1.
                    format: int32
                    minimum: 0.0
                    type: integer
                  nodeName:
                    description: The control-plane node whose agent must perform the task.
                    maxLength: 253
                    minLength: 1
                    type: string
                  task:
                    description: The task that the agent must perform.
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
                    description: When the task was assigned.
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
                description: ID of the backup in the plan. After the restore, the ID that the nodes report.
                maxLength: 64
                type: string
              checks:
                description: The checks that determine the ClusterHealthy condition. Each shows the worst result that any node reported.
                items:
                  description: One check of the cluster.
                  properties:
                    fix:
                      description: How to fix the problem.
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
                description: Conditions of the types Ready, PlanReady, Approved, Complete, Failed, RolledBack, ClusterHealthy and Undone.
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
                description: 'The nodes'' decision, once it is recorded: Commit or Rollback.'
                maxLength: 64
                type: string
              execution:
                description: Progress and result of the assigned task, written by the agent.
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
                    description: Total number of bytes expected.
                    format: int64
                    type: integer
                  heartbeatTime:
                    description: |-
                      When the agent last reported. The operator checks how long this value stays unchanged, and does not compare it
                      with its own clock.
                    format: date-time
                    type: string
                  nodeName:
                    description: The control-plane node whose agent wrote this report.
                    maxLength: 253
                    minLength: 1
                    type: string
                  result:
                    description: The result. Set once the task has finished.
                    properties:
                      ended:
                        description: 'Result of an Order task for a member repair: how the repair ended.'
                        properties:
                          message:
                            description: Human-readable description of the outcome.
                            maxLength: 4096
                            type: string
                          rejoined:
                            description: True if the member rejoined as a new member. False if it still has its old data.
                            type: boolean
                          restoreId:
                            description: ID of the repair.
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
                            description: A machine-readable reason. The conditions reference lists all values.
                            maxLength: 64
                            type: string
                        required:
                        - message
                        - reason
                        type: object
                      member:
                        description: 'Result of a Plan task for a member repair: the information that the member''s agent collected.'
                        properties:
                          findings:
                            description: Blockers and warnings for the plan.
                            items:
                              description: A blocker or a warning in a plan.
                              properties:
                                kind:
                                  description: |-
                                    Kind of the blocker or warning. If a newer agent reports a kind that the operator does not know, the operator
                                    treats it as a blocker.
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
                            description: The control-plane node whose member would be repaired.
                            properties:
                              name:
                                description: Name of the node's etcd member.
                                maxLength: 253
                                type: string
                              nodeName:
                                description: Name of the control-plane node.
                                maxLength: 253
                                minLength: 1
                                type: string
                              peerURL:
                                description: The URL at which the other members reach this member.
                                maxLength: 512
                                type: string
                              platform:
                                description: Type of control plane.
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
                            description: The member's state, and whether the other members have quorum without it.
                            properties:
                              databaseSize:
                                description: Size of the database that the member will receive from the other members.
                                maxLength: 32
                                x-kubernetes-int-or-string: true
                                x-kubernetes-validations:
                                - message: a size must be a Kubernetes quantity, such as 512Mi or 8Gi (no space, no "GB")
                                  rule: isQuantity(string(self)) && !quantity(string(self)).isLessThan(quantity('0'))
                                - message: the suffix m means thousandths of a byte; for ten megabytes, write 10M or 10Mi
                                  rule: '!string(self).matches(''[mun]$'')'
                              free:
                                description: Free space on the file system of the member's data directory.
                                maxLength: 32
                                x-kubernetes-int-or-string: true
                                x-kubernetes-validations:
                                - message: a size must be a Kubernetes quantity, such as 512Mi or 8Gi (no space, no "GB")
                                  rule: isQuantity(string(self)) && !quantity(string(self)).isLessThan(quantity('0'))
                                - message: the suffix m means thousandths of a byte; for ten megabytes, write 10M or 10Mi
                                  rule: '!string(self).matches(''[mun]$'')'
                              memberId:
                                description: The member's current ID, as 16 hex digits. Absent if etcd does not list the member.
                                maxLength: 64
                                type: string
                              nodeName:
                                description: The control-plane node on which the member runs.
                                maxLength: 253
                                minLength: 1
                                type: string
                              quorum:
                                default: ''
                                description: Human-readable description of how many members vote, and how many are needed for quorum.
                                maxLength: 1024
                                type: string
                              state:
                                default: ''
                                description: Human-readable description of the member's current state.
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
                        description: 'Result of an Order task: the restore request that the nodes perform.'
                        properties:
                          bumpTo:
                            description: The revision from which the restored cluster continues.
                            format: int64
                            type: integer
                          restoreId:
                            description: ID of the restore.
                            maxLength: 64
                            type: string
                        required:
                        - bumpTo
                        - restoreId
                        type: object
                      plan:
                        description: 'Result of a Plan task: the information that the agent collected.'
                        properties:
                          backup:
                            description: The backup, as described by its `manifest.json`.
                            properties:
                              backupId:
                                description: ID of the backup, which is its name in the location.
                                maxLength: 64
                                type: string
                              cluster:
                                default: ''
                                description: UID of the kube-system namespace of the cluster that was backed up.
                                maxLength: 64
                                type: string
                              contentHash:
                                default: ''
                                description: The snapshot's contentHash. Empty if the backup was never verified.
                                maxLength: 128
                                type: string
                              location:
                                default: ''
                                description: Name of the EtcdBackupLocation in which the backup is stored.
                                maxLength: 253
                                type: string
                              revision:
                                description: Newest revision in the backup.
                                format: int64
                                type: integer
                              sha256:
                                description: SHA-256 of the snapshot file.
                                maxLength: 64
                                type: string
                              time:
                                description: When the backup was taken.
                                format: date-time
                                type: string
                            required:
                            - backupId
                            - revision
                            - sha256
                            type: object
                          changes:
                            description: |-
                              What changed since the backup, by resource. Empty if the comparison was not possible, in which case there is a
                              warning.
                            items:
                              description: Changes of one resource since the backup.
                              properties:
                                created:
                                  description: Number of objects that were created since the backup. The restore removes them.
                                  format: int64
                                  type: integer
                                deleted:
                                  description: Number of objects that were deleted since the backup. The restore re-creates them.
                                  format: int64
                                  type: integer
                                modified:
                                  description: Number of objects that were modified since the backup. The restore reverts them.
                                  format: int64
                                  type: integer
                                resource:
                                  description: Name of the resource, such as `deployments`.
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
                            description: etcd's current cluster ID, as 16 hex digits.
                            maxLength: 64
                            type: string
                          etcdVersion:
                            description: Version of etcd when the backup was taken.
                            maxLength: 64
                            type: string
                          findings:
                            description: Blockers and warnings for the plan.
                            items:
                              description: A blocker or a warning in a plan.
                              properties:
                                kind:
                                  description: |-
                                    Kind of the blocker or warning. If a newer agent reports a kind that the operator does not know, the operator
                                    treats it as a blocker.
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
                            description: Members of the running cluster, as listed by etcd, without their versions.
                            items:
                              description: A member, as etcd lists it.
                              properties:
                                isLearner:
                                  default: false
                                  description: Whether the member is a learner.
                                  type: boolean
                                name:
                                  description: Name of the member. Empty if it was added but never started.
                                  maxLength: 253
                                  type: string
                                peerURLs:
                                  description: Peer URLs of the member.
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
                            description: Persistent volumes that were created or deleted since the backup. Their contents must be restored separately.
                            properties:
                              missingAfter:
                                description: PersistentVolumes that were created since the backup. Their objects will be missing after the restore.
                                items:
                                  maxLength: 253
                                  type: string
                                maxItems: 500
                                type: array
                              reappear:
                                description: PersistentVolumes that were deleted since the backup. Their objects will exist again after the restore.
                                items:
                                  maxLength: 253
                                  type: string
                                maxItems: 500
                                type: array
                            type: object
                          revertedSettings:
                            description: Lifeboat's own settings that the restore reverts.
                            items:
                              description: A setting that differs between the cluster and the backup. It never contains the value of a Secret.
                              properties:
                                current:
                                  description: The current value, in human-readable form.
                                  maxLength: 300
                                  type: string
                                field:
                                  description: |-
                                    Path of the field, such as spec.retention.keepLast. Absent if the restore removes or re-creates the whole
                                    object.
                                  maxLength: 300
                                  type: string
                                object:
                                  description: Kind and name, such as EtcdBackupSchedule/daily.
                                  maxLength: 300
                                  type: string
                                restored:
                                  description: The value after the restore, in human-readable form.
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
                            description: Size of the snapshot, in bytes.
                            format: int64
                            type: integer
                          time:
                            description: When the agent collected this information.
                            format: date-time
                            type: string
                          warnings:
                            description: |-
                              Additional warnings for the plan. An older operator ignores these, whereas it treats an unknown kind in findings
                              as a blocker.
                            items:
                              description: A blocker or a warning in a plan.
                              properties:
                                kind:
                                  description: |-
                                    Kind of the blocker or warning. If a newer agent reports a kind that the operator does not know, the operator
                                    treats it as a blocker.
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
                    description: What the agent is currently doing.
                    maxLength: 64
                    type: string
                  startTime:
                    description: When the agent started the task.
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
                - message: attempt must not decrease
                  rule: self.attempt >= oldSelf.attempt
              kind:
                description: Cluster for a restore of all members, or Member for the repair of one member.
                maxLength: 64
                type: string
              nodes:
                description: Progress of each control-plane node, written by its agent.
                items:
                  description: Progress of one control-plane node.
                  properties:
                    message:
                      description: Human-readable details of the current step.
                      maxLength: 4096
                      type: string
                    nodeName:
                      description: Name of the control-plane node.
                      maxLength: 253
                      minLength: 1
                      type: string
                    step:
                      description: The current step of the restore on this node.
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
                description: How many of the participating nodes have reported, such as "2/3".
                maxLength: 64
                type: string
              observedGeneration:
                description: The generation that the operator last processed; -1 if it has not processed the object yet.
                format: int64
                type: integer
              outageSeconds:
                description: How long the Kubernetes API was down, in seconds.
                format: int64
                type: integer
              phase:
                description: Human-readable summary of the state.
                maxLength: 64
                type: string
              plan:
                description: What the restore would do. Review the plan before you approve it.
                properties:
                  approvalCode:
                    description: To start the restore, copy this value to spec.approval.
                    maxLength: 64
                    type: string
                  backup:
                    description: The backup that would be restored.
                    properties:
                      backupId:
                        description: ID of the backup, which is its name in the location.
                        maxLength: 64
                        type: string
                      cluster:
                        default: ''
                        description: UID of the kube-system namespace of the cluster that was backed up.
                        maxLength: 64
                        type: string
                      contentHash:
                        default: ''
                        description: The snapshot's contentHash. Empty if the backup was never verified.
                        maxLength: 128
                        type: string
                      location:
                        default: ''
                        description: Name of the EtcdBackupLocation in which the backup is stored.
                        maxLength: 253
                        type: string
                      revision:
                        description: Newest revision in the backup.
                        format: int64
                        type: integer
                      sha256:
                        description: SHA-256 of the snapshot file.
                        maxLength: 64
                        type: string
                      time:
                        description: When the backup was taken.
                        format: date-time
                        type: string
                    required:
                    - backupId
                    - revision
                    - sha256
                    type: object
                  blockers:
                    description: 'Problems that you must fix before the plan can be approved, each as `Kind: message`.'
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
                          description: Number of objects that were created since the backup. The restore removes them.
                          format: int64
                          type: integer
                        deleted:
                          description: Number of objects that were deleted since the backup. The restore re-creates them.
                          format: int64
                          type: integer
                        modified:
                          description: Number of objects that were modified since the backup. The restore reverts them.
                          format: int64
                          type: integer
                        resource:
                          description: Name of the resource, such as `deployments`.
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
                    description: The time range and the number of revisions whose changes the restore reverts.
                    properties:
                      from:
                        description: Time of the backup.
                        format: date-time
                        type: string
                      revisions:
                        description: Number of revisions between the backup and the plan, excluding those that earlier restores skipped.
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
                    description: Free space that each node needs on the file system of etcd's data directory.
                    maxLength: 32
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: a size must be a Kubernetes quantity, such as 512Mi or 8Gi (no space, no "GB")
                      rule: isQuantity(string(self)) && !quantity(string(self)).isLessThan(quantity('0'))
                    - message: the suffix m means thousandths of a byte; for ten megabytes, write 10M or 10Mi
                      rule: '!string(self).matches(''[mun]$'')'
                  estimatedOutageSeconds:
                    description: Estimate of how long the Kubernetes API will be down, in seconds.
                    format: int64
                    type: integer
                  lost:
                    description: The control-plane nodes that were declared lost, and do not take part in the restore.
                    items:
                      description: A control-plane node in a plan.
                      properties:
                        name:
                          description: Name of the node's etcd member.
                          maxLength: 253
                          type: string
                        nodeName:
                          description: Name of the control-plane node.
                          maxLength: 253
                          minLength: 1
                          type: string
                        peerURL:
                          description: The URL at which the other members reach this member.
                          maxLength: 512
                          type: string
                        platform:
                          description: Type of control plane.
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
                    description: The member that would be repaired. Set only for a member repair, which does not use a backup.
                    properties:
                      databaseSize:
                        description: Size of the database that the member will receive from the other members.
                        maxLength: 32
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: a size must be a Kubernetes quantity, such as 512Mi or 8Gi (no space, no "GB")
                          rule: isQuantity(string(self)) && !quantity(string(self)).isLessThan(quantity('0'))
                        - message: the suffix m means thousandths of a byte; for ten megabytes, write 10M or 10Mi
                          rule: '!string(self).matches(''[mun]$'')'
                      free:
                        description: Free space on the file system of the member's data directory.
                        maxLength: 32
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: a size must be a Kubernetes quantity, such as 512Mi or 8Gi (no space, no "GB")
                          rule: isQuantity(string(self)) && !quantity(string(self)).isLessThan(quantity('0'))
                        - message: the suffix m means thousandths of a byte; for ten megabytes, write 10M or 10Mi
                          rule: '!string(self).matches(''[mun]$'')'
                      memberId:
                        description: The member's current ID, as 16 hex digits. Absent if etcd does not list the member.
                        maxLength: 64
                        type: string
                      nodeName:
                        description: The control-plane node on which the member runs.
                        maxLength: 253
                        minLength: 1
                        type: string
                      quorum:
                        default: ''
                        description: Human-readable description of how many members vote, and how many are needed for quorum.
                        maxLength: 1024
                        type: string
                      state:
                        default: ''
                        description: Human-readable description of the member's current state.
                        maxLength: 1024
                        type: string
                    required:
                    - nodeName
                    type: object
                  members:
                    description: The control-plane nodes that take part in the restore.
                    items:
                      description: A control-plane node in a plan.
                      properties:
                        name:
                          description: Name of the node's etcd member.
                          maxLength: 253
                          type: string
                        nodeName:
                          description: Name of the control-plane node.
                          maxLength: 253
                          minLength: 1
                          type: string
                        peerURL:
                          description: The URL at which the other members reach this member.
                          maxLength: 512
                          type: string
                        platform:
                          description: Type of control plane.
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
                    description: Persistent volumes that were created or deleted since the backup. Their contents must be restored separately.
                    properties:
                      missingAfter:
                        description: PersistentVolumes that were created since the backup. Their objects will be missing after the restore.
                        items:
                          maxLength: 253
                          type: string
                        maxItems: 500
                        type: array
                      reappear:
                        description: PersistentVolumes that were deleted since the backup. Their objects will exist again after the restore.
                        items:
                          maxLength: 253
                          type: string
                        maxItems: 500
                        type: array
                    type: object
                  revertedSettings:
                    description: Lifeboat's own settings that the restore reverts.
                    items:
                      description: A setting that differs between the cluster and the backup. It never contains the value of a Secret.
                      properties:
                        current:
                          description: The current value, in human-readable form.
                          maxLength: 300
                          type: string
                        field:
                          description: |-
                            Path of the field, such as spec.retention.keepLast. Absent if the restore removes or re-creates the whole
                            object.
                          maxLength: 300
                          type: string
                        object:
                          description: Kind and name, such as EtcdBackupSchedule/daily.
                          maxLength: 300
                          type: string
                        restored:
                          description: The value after the restore, in human-readable form.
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
                    description: 'Warnings to review before you approve the plan, each as `Kind: message`.'
                    items:
                      maxLength: 1024
                      type: string
                    maxItems: 64
                    type: array
                type: object
              restoreId:
                description: ID of the restore. It stays the same if the object is re-created.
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
                    description: ID of the safety backup.
                    maxLength: 64
                    type: string
                  encrypted:
                    description: Whether the safety backup is encrypted, so that an undo needs the private key (age identity).
                    type: boolean
                  location:
                    description: Name of the location in which the safety backup is stored. Absent if it was taken by version 0.2 or older.
                    maxLength: 253
                    type: string
                  nodeName:
                    description: The node that took the safety backup. Run `lifeboat restore undo` on this node.
                    maxLength: 253
                    minLength: 1
                    type: string
                  replacedCluster:
                    description: UID of the cluster that the safety backup belongs to, if the restore replaced that cluster with another one.
                    maxLength: 64
                    type: string
                required:
                - backupId
                - nodeName
                type: object
              step:
                description: The current step of the restore, such as "4/10 Quiesce".
                maxLength: 64
                type: string
              workers:
                description: Whether the worker nodes reconnected after the restore.
                properties:
                  back:
                    description: Number of workers whose Node leases are being renewed again.
                    format: int32
                    type: integer
                  restarts:
                    description: |-
                      Progress of restarting the workers' kubelets. Set only if the restart was requested and the operator is allowed
                      to perform it.
                    properties:
                      completionTime:
                        description: When the restarts ended.
                        format: date-time
                        type: string
                      nodeName:
                        description: The worker whose kubelet is being restarted, or was restarted last.
                        maxLength: 253
                        minLength: 1
                        type: string
                      problem:
                        description: Why the restarts stopped before all workers were handled.
                        maxLength: 1024
                        type: string
                      restarted:
                        description: Number of workers that reconnected after their kubelet was restarted.
                        format: int32
                        type: integer
                      skipped:
                        description: The first 50 workers that were skipped because they were not reporting or not Ready.
                        items:
                          description: Name of a Kubernetes node.
                          maxLength: 253
                          minLength: 1
                          type: string
                        maxItems: 50
                        type: array
                      startTime:
                        description: When that worker's restart began. Absent once it has finished.
                        format: date-time
                        type: string
                    required:
                    - restarted
                    type: object
                  silent:
                    description: The first 50 workers whose Node leases are not being renewed.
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
            - message: execution must match the node, attempt and task of the current assignment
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
