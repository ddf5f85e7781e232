# Generated from crds/src by `make gen`. Do not edit.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    helm.sh/resource-policy: keep
  name: etcdbackups.etcd.lifeboat.dev
spec:
  group: etcd.lifeboat.dev
  names:
    categories:
    - lifeboat
    kind: EtcdBackup
    plural: etcdbackups
    shortNames:
    - etcdb
    singular: etcdbackup
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.phase
      name: Status
      type: string
    - jsonPath: .status.revision
      name: Revision
      type: integer
    - jsonPath: .status.size
      name: Size
      type: string
    - jsonPath: .status.verification.level
      name: Verified
      type: string
    - jsonPath: .status.duration
      name: Duration
      type: string
    - jsonPath: .status.purpose
      name: Purpose
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    - jsonPath: .metadata.labels.etcd\.lifeboat\.dev/schedule
      name: Schedule
      priority: 1
      type: string
    - jsonPath: .status.nodeName
      name: Node
      priority: 1
      type: string
    - jsonPath: .status.etcdVersion
      name: Etcd
      priority: 1
      type: string
    - jsonPath: .spec.locationRef.name
      name: Location
      priority: 1
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].message
      name: Message
      priority: 1
      type: string
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: 'One backup of etcd: the record of a backup run, or of a backup that was found in a location. Deleting this object removes only the record, and never the backup''s files.'
        properties:
          spec:
            description: 'One backup of etcd: the record of a backup run, or of a backup that was found in a location.'
            properties:
              backoffLimit:
                default: 3
                description: 'Number of retries after a failed attempt. Each retry uses another member, if there is one. Default: 3.'
                format: int32
                maximum: 10.0
                minimum: 0.0
                type: integer
              compression:
                default:
                  zstdLevel: 1
                description: How the backup is compressed.
                properties:
                  zstdLevel:
                    default: 1
                    description: |-
                      zstd compression level. Level 1 reduces a snapshot to about a quarter of its size. Higher levels save little
                      more space, and use much more CPU. Default: 1.
                    format: int32
                    maximum: 19.0
                    minimum: 1.0
                    type: integer
                type: object
              limits:
                default:
                  spool: 8Gi
                  timeoutSeconds: 1800
                  transferSeconds: 300
                description: Limits on the backup's speed, duration and disk space.
                properties:
                  bytesPerSecond:
                    description: Maximum rate at which the snapshot is read from etcd, in bytes per second. If unset or 0, there is no limit.
                    maxLength: 32
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: a size must be a Kubernetes quantity, such as 512Mi or 8Gi (no space, no "GB")
                      rule: isQuantity(string(self)) && !quantity(string(self)).isLessThan(quantity('0'))
                    - message: the suffix m means thousandths of a byte; for ten megabytes, write 10M or 10Mi
                      rule: '!string(self).matches(''[mun]$'')'
                  spool:
                    default: 8Gi
                    description: 'Maximum disk space on the control-plane node for buffering data that has not been uploaded yet. Default: "8Gi".'
                    maxLength: 32
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: a size must be a Kubernetes quantity, such as 512Mi or 8Gi (no space, no "GB")
                      rule: isQuantity(string(self)) && !quantity(string(self)).isLessThan(quantity('0'))
                    - message: the suffix m means thousandths of a byte; for ten megabytes, write 10M or 10Mi
                      rule: '!string(self).matches(''[mun]$'')'
                  timeoutSeconds:
                    default: 1800
                    description: 'Timeout for the whole backup, including retries, in seconds. The backup fails when it is exceeded. Default: 1800.'
                    format: int64
                    maximum: 604800.0
                    minimum: 10.0
                    type: integer
                  transferSeconds:
                    default: 300
                    description: 'Maximum time that etcd''s read transaction stays open, in seconds. Default: 300.'
                    format: int64
                    maximum: 86400.0
                    minimum: 10.0
                    type: integer
                type: object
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
              source:
                default:
                  memberPolicy: PreferFollower
                description: Which etcd member the snapshot is taken from.
                properties:
                  memberPolicy:
                    default: PreferFollower
                    description: 'Which member to prefer: PreferFollower, Leader, or Any (the least recently used). Default: "PreferFollower".'
                    enum:
                    - PreferFollower
                    - Leader
                    - Any
                    type: string
                  nodeName:
                    description: Take the snapshot only from the member on the control-plane node with this name.
                    maxLength: 253
                    minLength: 1
                    type: string
                type: object
              verification:
                default: Content
                description: |-
                  How thoroughly the backup is verified. Checksum: verify the snapshot's SHA-256. Content: also verify the
                  database's structure and content hash. Members: also compare the data with the hash that another member reports. Default: "Content".
                enum:
                - Checksum
                - Content
                - Members
                type: string
            required:
            - locationRef
            type: object
          status:
            default:
              observedGeneration: -1
            description: The observed state of a backup.
            properties:
              alarms:
                description: |-
                  etcd alarms that were active when the backup was taken, such as CORRUPT. They are part of the snapshot, so they
                  are active again after a restore.
                items:
                  maxLength: 64
                  type: string
                maxItems: 8
                type: array
              archive:
                description: URL of the backup's `manifest.json`.
                maxLength: 2048
                type: string
              assignment:
                description: The current task, and the node whose agent the operator has assigned it to.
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
              attempts:
                description: The attempts that failed, oldest first.
                items:
                  description: A failed attempt.
                  properties:
                    attempt:
                      description: Number of the attempt, starting at 1.
                      format: int32
                      type: integer
                    error:
                      description: Why the attempt failed.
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
                    nodeName:
                      description: The control-plane node on which the attempt ran.
                      maxLength: 253
                      minLength: 1
                      type: string
                    time:
                      description: When the operator noticed the failure.
                      format: date-time
                      type: string
                  required:
                  - attempt
                  - error
                  - nodeName
                  - time
                  type: object
                maxItems: 12
                type: array
              backupId:
                description: 'ID of the backup, which is its name in the location: `yyyymmdd-hhmmss-<8 hex>`.'
                maxLength: 64
                type: string
              clusterId:
                description: etcd's cluster ID, as 16 hex digits.
                maxLength: 64
                type: string
              compactRevision:
                description: Revision up to which the snapshot is compacted.
                format: int64
                type: integer
              completionTime:
                description: When the backup completed.
                format: date-time
                type: string
              conditions:
                description: Conditions of the types Ready, Complete, Failed, Verified and Pinned.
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
              contentHash:
                description: Hash of all revisions in the snapshot, as 32 hex digits.
                maxLength: 64
                type: string
              controlPlane:
                description: |-
                  Whether the backup includes the control plane's keys and configuration files, which `lifeboat rebuild` needs.
                  Absent if backing up these files is disabled.
                properties:
                  files:
                    description: Number of control-plane files in the backup.
                    format: int32
                    type: integer
                  proven:
                    description: The checks that the keys in the backup passed.
                    items:
                      maxLength: 256
                      type: string
                    maxItems: 8
                    type: array
                  shortfall:
                    description: What is missing or wrong. Absent if the backup contains everything that a rebuild needs.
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
                required:
                - files
                type: object
              deletionRefused:
                description: |-
                  The value of the delete-archive annotation, if the deletion was refused because the backup was pinned. The
                  annotation is ignored until you remove it and set it again.
                maxLength: 64
                type: string
              duration:
                description: Human-readable form of durationSeconds, such as `42s` or `3m5s`.
                maxLength: 32
                type: string
              durationSeconds:
                description: Time from start to completion, in seconds.
                format: int64
                type: integer
              encryption:
                description: How the backup is encrypted.
                properties:
                  recipients:
                    description: |-
                      The age recipients (public keys) for which backups are encrypted. All must be of the same type: `age1…`, or the
                      post-quantum `age1pq1…`. The private keys stay outside the cluster.
                    items:
                      maxLength: 2048
                      minLength: 1
                      type: string
                    maxItems: 16
                    minItems: 1
                    type: array
                required:
                - recipients
                type: object
              etcdVersion:
                description: Version of that member's etcd server.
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
                      archive:
                        description: 'Result of a Backup or Import task: the backup that was written or found.'
                        properties:
                          alarms:
                            description: |-
                              etcd alarms that were active when the backup was taken, such as CORRUPT. They are part of the snapshot, so they
                              are active again after a restore.
                            items:
                              maxLength: 64
                              type: string
                            maxItems: 8
                            type: array
                          archive:
                            description: URL of the backup's `manifest.json`.
                            maxLength: 2048
                            type: string
                          clusterId:
                            description: etcd's cluster ID, as 16 hex digits.
                            maxLength: 64
                            type: string
                          compactRevision:
                            description: Revision up to which the snapshot is compacted.
                            format: int64
                            type: integer
                          completionTime:
                            description: When `manifest.json` was written.
                            format: date-time
                            type: string
                          contentHash:
                            description: Hash of all revisions in the snapshot, as 32 hex digits. Absent at verification level Checksum.
                            maxLength: 64
                            type: string
                          controlPlane:
                            description: |-
                              Whether the backup includes the control plane's keys and configuration files, which `lifeboat rebuild` needs.
                              Absent if backing up these files is disabled.
                            properties:
                              files:
                                description: Number of control-plane files in the backup.
                                format: int32
                                type: integer
                              proven:
                                description: The checks that the keys in the backup passed.
                                items:
                                  maxLength: 256
                                  type: string
                                maxItems: 8
                                type: array
                              shortfall:
                                description: What is missing or wrong. Absent if the backup contains everything that a rebuild needs.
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
                            required:
                            - files
                            type: object
                          encryption:
                            description: The age recipients for which the backup is encrypted.
                            properties:
                              recipients:
                                description: |-
                                  The age recipients (public keys) for which backups are encrypted. All must be of the same type: `age1…`, or the
                                  post-quantum `age1pq1…`. The private keys stay outside the cluster.
                                items:
                                  maxLength: 2048
                                  minLength: 1
                                  type: string
                                maxItems: 16
                                minItems: 1
                                type: array
                            required:
                            - recipients
                            type: object
                          etcdVersion:
                            description: Version of that member's etcd server.
                            maxLength: 64
                            type: string
                          keys:
                            description: Number of entries in the database. Every revision of a key is counted.
                            format: int64
                            type: integer
                          member:
                            description: Name of the member that was read.
                            maxLength: 253
                            type: string
                          nodeName:
                            description: The control-plane node on which the snapshot was taken.
                            maxLength: 253
                            minLength: 1
                            type: string
                          pin:
                            description: The content of `pin.json` when an Import task found the backup in the location.
                            properties:
                              reason:
                                description: Why the backup is pinned. Absent if it is not pinned.
                                maxLength: 1024
                                type: string
                              time:
                                description: When the pin was written or read.
                                format: date-time
                                type: string
                            required:
                            - time
                            type: object
                          revision:
                            description: Newest revision in the snapshot. Absent at verification level Checksum, which does not read the database.
                            format: int64
                            type: integer
                          sha256:
                            description: SHA-256 of the snapshot file, as 64 hex digits.
                            maxLength: 64
                            type: string
                          sizeBytes:
                            description: Size of the snapshot, in bytes.
                            format: int64
                            type: integer
                          startTime:
                            description: When the agent started the backup.
                            format: date-time
                            type: string
                          storageVersion:
                            description: Version of etcd's storage format. Reported by etcd 3.6 and later.
                            maxLength: 64
                            type: string
                          storedSizeBytes:
                            description: Size of the stored archive, in bytes.
                            format: int64
                            type: integer
                          verification:
                            description: The level at which the backup was verified, and when.
                            properties:
                              level:
                                description: 'The level that was reached: Checksum, Content or Members.'
                                enum:
                                - Checksum
                                - Content
                                - Members
                                type: string
                              shortfall:
                                description: Why the requested level was not reached. Absent if it was reached.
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
                              time:
                                description: When the backup was verified.
                                format: date-time
                                type: string
                            required:
                            - level
                            - time
                            type: object
                        required:
                        - archive
                        - clusterId
                        - completionTime
                        - etcdVersion
                        - member
                        - sha256
                        - sizeBytes
                        - startTime
                        - storedSizeBytes
                        - verification
                        type: object
                      deletion:
                        description: 'Result of a Delete task: the backup was deleted from its location.'
                        properties:
                          time:
                            description: When the last of the backup's files was deleted.
                            format: date-time
                            type: string
                        required:
                        - time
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
                      pin:
                        description: 'Result of a Pin task: the current content of `pin.json`.'
                        properties:
                          reason:
                            description: Why the backup is pinned. Absent if it is not pinned.
                            maxLength: 1024
                            type: string
                          time:
                            description: When the pin was written or read.
                            format: date-time
                            type: string
                        required:
                        - time
                        type: object
                      verification:
                        description: Result of a Verify task, which reads the backup again.
                        properties:
                          level:
                            description: 'The level that was reached: Checksum, Content or Members.'
                            enum:
                            - Checksum
                            - Content
                            - Members
                            type: string
                          shortfall:
                            description: Why the requested level was not reached. Absent if it was reached.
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
                          time:
                            description: When the backup was verified.
                            format: date-time
                            type: string
                        required:
                        - level
                        - time
                        type: object
                    type: object
                    x-kubernetes-validations:
                    - message: a result must have exactly one of archive, verification, pin, deletion, error
                      rule: '[has(self.archive), has(self.verification), has(self.pin), has(self.deletion), has(self.error)].exists_one(x, x)'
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
              expiry:
                description: Whether the schedule's retention keeps or deletes this backup, and why.
                properties:
                  decision:
                    description: Keep or Expire.
                    enum:
                    - Keep
                    - Expire
                    type: string
                  passId:
                    description: ID of the listing of the location on which the decision was based.
                    maxLength: 64
                    type: string
                  policyGeneration:
                    description: Generation of the schedule when the decision was first made.
                    format: int64
                    type: integer
                  reasons:
                    description: The reasons for the decision, such as "daily 2026-11-24".
                    items:
                      maxLength: 256
                      type: string
                    maxItems: 16
                    type: array
                  remaining:
                    description: |-
                      Set if the decision is Expire: the newest successful backups that are kept, one per run. This backup is deleted
                      only after those backups have been found in the location.
                    items:
                      maxLength: 253
                      type: string
                    maxItems: 16
                    type: array
                required:
                - decision
                - passId
                - policyGeneration
                - reasons
                type: object
              failure:
                description: Why the backup failed.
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
              keys:
                description: |-
                  Number of entries in the database. Every revision of a key is counted, as in `etcdutl snapshot status` of etcd
                  3.5 (later versions count only live keys).
                format: int64
                type: integer
              member:
                description: Name of the etcd member that was read.
                maxLength: 253
                type: string
              nodeName:
                description: |-
                  The control-plane node on which the snapshot is taken. Later tasks, such as verification or deletion, do not
                  change this field.
                maxLength: 253
                minLength: 1
                type: string
              observedGeneration:
                description: The generation that the operator last processed; -1 if it has not processed the object yet.
                format: int64
                type: integer
              phase:
                description: |-
                  Human-readable summary of the state. Later versions may add values, so scripts should read the conditions
                  instead.
                maxLength: 64
                type: string
              purpose:
                description: |-
                  `Safety` if a restore took this backup of the state that it was about to replace. `latest` never selects such a
                  backup.
                maxLength: 64
                type: string
              revision:
                description: Newest revision in the snapshot.
                format: int64
                type: integer
              sha256:
                description: SHA-256 of the snapshot file, as 64 hex digits.
                maxLength: 64
                type: string
              size:
                description: Human-readable size of the snapshot.
                maxLength: 32
                x-kubernetes-int-or-string: true
                x-kubernetes-validations:
                - message: a size must be a Kubernetes quantity, such as 512Mi or 8Gi (no space, no "GB")
                  rule: isQuantity(string(self)) && !quantity(string(self)).isLessThan(quantity('0'))
                - message: the suffix m means thousandths of a byte; for ten megabytes, write 10M or 10Mi
                  rule: '!string(self).matches(''[mun]$'')'
              sizeBytes:
                description: Size of the snapshot, in bytes.
                format: int64
                type: integer
              startTime:
                description: When the first attempt started.
                format: date-time
                type: string
              storageVersion:
                description: Version of etcd's storage format. Reported by etcd 3.6 and later.
                maxLength: 64
                type: string
              storedSize:
                description: Human-readable size of the stored archive.
                maxLength: 32
                x-kubernetes-int-or-string: true
                x-kubernetes-validations:
                - message: a size must be a Kubernetes quantity, such as 512Mi or 8Gi (no space, no "GB")
                  rule: isQuantity(string(self)) && !quantity(string(self)).isLessThan(quantity('0'))
                - message: the suffix m means thousandths of a byte; for ten megabytes, write 10M or 10Mi
                  rule: '!string(self).matches(''[mun]$'')'
              storedSizeBytes:
                description: Size of the stored archive, in bytes.
                format: int64
                type: integer
              verification:
                description: The level at which the backup was verified, and when.
                properties:
                  level:
                    description: 'The level that was reached: Checksum, Content or Members.'
                    enum:
                    - Checksum
                    - Content
                    - Members
                    type: string
                  shortfall:
                    description: Why the requested level was not reached. Absent if it was reached.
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
                  time:
                    description: When the backup was verified.
                    format: date-time
                    type: string
                required:
                - level
                - time
                type: object
            type: object
            x-kubernetes-validations:
            - message: execution must match the node, attempt and task of the current assignment
              rule: '!has(self.execution) || (has(oldSelf.execution) && self.execution == oldSelf.execution) || (self.execution.task == ''Import'' && self.execution.attempt == 0) || (has(self.assignment) && self.execution.nodeName == self.assignment.nodeName && self.execution.attempt == self.assignment.attempt && self.execution.task == self.assignment.task)'
        required:
        - spec
        title: EtcdBackup
        type: object
        x-kubernetes-validations:
        - fieldPath: .spec
          message: the spec of an EtcdBackup is immutable; create a new EtcdBackup instead
          reason: FieldValueForbidden
          rule: self.spec == oldSelf.spec
    selectableFields:
    - jsonPath: .spec.locationRef.name
    - jsonPath: .status.phase
    - jsonPath: .status.assignment.nodeName
    served: true
    storage: true
    subresources:
      status: {}
