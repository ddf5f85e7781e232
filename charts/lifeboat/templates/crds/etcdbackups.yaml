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
        description: 'One backup of etcd: a record of one run, or of an archive found in the bucket. Deleting the object removes the record, never the archive.'
        properties:
          spec:
            description: 'One backup of etcd: a record of one run, or of an archive found in the bucket.'
            properties:
              backoffLimit:
                default: 3
                description: 'How many more attempts follow a failed one, each on another member if there is one. Default: 3.'
                format: int32
                maximum: 10.0
                minimum: 0.0
                type: integer
              compression:
                default:
                  zstdLevel: 1
                description: How the archive is compressed.
                properties:
                  zstdLevel:
                    default: 1
                    description: |-
                      zstd compression level. Level 1 shrinks a snapshot to about a quarter; higher levels gain little and cost much
                      CPU. Default: 1.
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
                    description: 'Read from etcd no faster than this many bytes per second. Absent or 0: no limit.'
                    maxLength: 32
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: write a size as a quantity, such as 512Mi or 8Gi (no space, no "GB")
                      rule: isQuantity(string(self)) && !quantity(string(self)).isLessThan(quantity('0'))
                    - message: 'm means thousandths: write 10M or 10Mi for ten million bytes'
                      rule: '!string(self).matches(''[mun]$'')'
                  spool:
                    default: 8Gi
                    description: 'Most disk space on the master for buffering data that has not been uploaded yet. Default: "8Gi".'
                    maxLength: 32
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: write a size as a quantity, such as 512Mi or 8Gi (no space, no "GB")
                      rule: isQuantity(string(self)) && !quantity(string(self)).isLessThan(quantity('0'))
                    - message: 'm means thousandths: write 10M or 10Mi for ten million bytes'
                      rule: '!string(self).matches(''[mun]$'')'
                  timeoutSeconds:
                    default: 1800
                    description: 'Longest time for everything, retries included, seconds; then the backup is Failed. Default: 1800.'
                    format: int64
                    maximum: 604800.0
                    minimum: 10.0
                    type: integer
                  transferSeconds:
                    default: 300
                    description: 'Longest time that etcd''s read transaction is held, seconds. Default: 300.'
                    format: int64
                    maximum: 86400.0
                    minimum: 10.0
                    type: integer
                type: object
              locationRef:
                description: The EtcdBackupLocation the archive goes to.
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
                    description: Take the snapshot only from the member on this master (the name of its Node).
                    maxLength: 253
                    minLength: 1
                    type: string
                type: object
              verification:
                default: Content
                description: |-
                  What must be verified before the backup counts. Checksum: the snapshot's SHA-256. Content: also the database's
                  structure and content hash. Members: also that it matches another member's own hash. Default: "Content".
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
            description: What is known of a backup.
            properties:
              alarms:
                description: 'Alarms that etcd had raised, such as CORRUPT: they are in the snapshot, and a restore brings them back.'
                items:
                  maxLength: 64
                  type: string
                maxItems: 8
                type: array
              archive:
                description: URL of the manifest.
                maxLength: 2048
                type: string
              assignment:
                description: Which master's agent the operator has asked to do which task.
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
              attempts:
                description: The attempts that failed, oldest first.
                items:
                  description: A try that failed.
                  properties:
                    attempt:
                      description: Number of the attempt, from 1.
                      format: int32
                      type: integer
                    error:
                      description: Why it failed.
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
                    nodeName:
                      description: The master on which it ran.
                      maxLength: 253
                      minLength: 1
                      type: string
                    time:
                      description: When the operator learnt of the failure.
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
                description: 'Name of the archive in its location: `yyyymmdd-hhmmss-<8 hex>`.'
                maxLength: 64
                type: string
              clusterId:
                description: etcd's cluster id, 16 hex digits.
                maxLength: 64
                type: string
              compactRevision:
                description: Revision up to which the snapshot is compacted.
                format: int64
                type: integer
              completionTime:
                description: When the archive was complete.
                format: date-time
                type: string
              conditions:
                description: Ready, Complete, Failed, Verified, Pinned.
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
                description: Hash over every revision in the snapshot, 32 hex digits.
                maxLength: 64
                type: string
              controlPlane:
                description: |-
                  The masters' keys and settings in the archive, which `lifeboat rebuild` needs. Absent if saving them is turned
                  off.
                properties:
                  files:
                    description: How many files of the master it holds.
                    format: int32
                    type: integer
                  proven:
                    description: What was proven of its keys.
                    items:
                      maxLength: 256
                      type: string
                    maxItems: 8
                    type: array
                  shortfall:
                    description: What is missing or wrong. Absent where the archive is enough.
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
                required:
                - files
                type: object
              deletionRefused:
                description: |-
                  Value of the annotation delete-archive that was refused because the backup was pinned. The annotation is ignored
                  until it is removed and set again.
                maxLength: 64
                type: string
              duration:
                description: durationSeconds for people, such as `42s` or `3m5s`.
                maxLength: 32
                type: string
              durationSeconds:
                description: From start to completion, seconds.
                format: int64
                type: integer
              encryption:
                description: How the archive is encrypted.
                properties:
                  recipients:
                    description: |-
                      age recipients, all of one kind (`age1…` or the post-quantum `age1pq1…`); the private keys never enter the
                      cluster.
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
                      archive:
                        description: 'Backup and Import: the archive that was written or found.'
                        properties:
                          alarms:
                            description: 'Alarms that etcd had raised, such as CORRUPT: they are in the snapshot, and a restore brings them back.'
                            items:
                              maxLength: 64
                              type: string
                            maxItems: 8
                            type: array
                          archive:
                            description: URL of the manifest.
                            maxLength: 2048
                            type: string
                          clusterId:
                            description: etcd's cluster id, 16 hex digits.
                            maxLength: 64
                            type: string
                          compactRevision:
                            description: Revision up to which the snapshot is compacted.
                            format: int64
                            type: integer
                          completionTime:
                            description: When the manifest was written.
                            format: date-time
                            type: string
                          contentHash:
                            description: Hash over every revision in the snapshot, 32 hex digits. Absent at level Checksum.
                            maxLength: 64
                            type: string
                          controlPlane:
                            description: |-
                              The masters' keys and settings in the archive, which `lifeboat rebuild` needs. Absent if saving them is turned
                              off.
                            properties:
                              files:
                                description: How many files of the master it holds.
                                format: int32
                                type: integer
                              proven:
                                description: What was proven of its keys.
                                items:
                                  maxLength: 256
                                  type: string
                                maxItems: 8
                                type: array
                              shortfall:
                                description: What is missing or wrong. Absent where the archive is enough.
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
                            required:
                            - files
                            type: object
                          encryption:
                            description: The age recipients to which the archive is encrypted.
                            properties:
                              recipients:
                                description: |-
                                  age recipients, all of one kind (`age1…` or the post-quantum `age1pq1…`); the private keys never enter the
                                  cluster.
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
                            description: Entries in the database, counting every revision of a key.
                            format: int64
                            type: integer
                          member:
                            description: Name of the member that was read.
                            maxLength: 253
                            type: string
                          nodeName:
                            description: Node whose member was read.
                            maxLength: 253
                            minLength: 1
                            type: string
                          pin:
                            description: What `pin.json` said when the archive was found in the bucket (Import).
                            properties:
                              reason:
                                description: Why the archive is kept for ever; absent where there is no pin.
                                maxLength: 1024
                                type: string
                              time:
                                description: When that was written or read.
                                format: date-time
                                type: string
                            required:
                            - time
                            type: object
                          revision:
                            description: Newest revision in the snapshot. Absent at level Checksum, where the pages were not read.
                            format: int64
                            type: integer
                          sha256:
                            description: SHA-256 of the snapshot file, 64 hex digits.
                            maxLength: 64
                            type: string
                          sizeBytes:
                            description: Size of the snapshot, bytes.
                            format: int64
                            type: integer
                          startTime:
                            description: When the agent began.
                            format: date-time
                            type: string
                          storageVersion:
                            description: Version of etcd's storage format, from etcd 3.6 on.
                            maxLength: 64
                            type: string
                          storedSizeBytes:
                            description: Size of the archive, bytes.
                            format: int64
                            type: integer
                          verification:
                            description: The level at which the archive was verified, and when.
                            properties:
                              level:
                                description: 'The level that was reached: Checksum, Content or Members.'
                                enum:
                                - Checksum
                                - Content
                                - Members
                                type: string
                              shortfall:
                                description: Why the requested level was not reached, if it was not.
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
                              time:
                                description: When the archive was verified.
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
                        description: 'Delete: the archive is gone.'
                        properties:
                          time:
                            description: When the last of its files was deleted.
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
                            description: One of the closed list of reasons.
                            maxLength: 64
                            type: string
                        required:
                        - message
                        - reason
                        type: object
                      pin:
                        description: 'Pin: what `pin.json` says now.'
                        properties:
                          reason:
                            description: Why the archive is kept for ever; absent where there is no pin.
                            maxLength: 1024
                            type: string
                          time:
                            description: When that was written or read.
                            format: date-time
                            type: string
                        required:
                        - time
                        type: object
                      verification:
                        description: 'Verify: the result of reading the archive again.'
                        properties:
                          level:
                            description: 'The level that was reached: Checksum, Content or Members.'
                            enum:
                            - Checksum
                            - Content
                            - Members
                            type: string
                          shortfall:
                            description: Why the requested level was not reached, if it was not.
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
                          time:
                            description: When the archive was verified.
                            format: date-time
                            type: string
                        required:
                        - level
                        - time
                        type: object
                    type: object
                    x-kubernetes-validations:
                    - message: a result is exactly one of archive, verification, pin, deletion, error
                      rule: '[has(self.archive), has(self.verification), has(self.pin), has(self.deletion), has(self.error)].exists_one(x, x)'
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
                    description: The listing of the location on which that decision was based.
                    maxLength: 64
                    type: string
                  policyGeneration:
                    description: Generation of the schedule when this was first decided.
                    format: int64
                    type: integer
                  reasons:
                    description: Why, such as "daily 2026-11-24".
                    items:
                      maxLength: 256
                      type: string
                    maxItems: 16
                    type: array
                  remaining:
                    description: |-
                      For Expire: the newest good backups that are kept, one per run. This archive is deleted only after theirs were
                      found in the location.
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
                description: Why the run failed.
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
              keys:
                description: |-
                  Entries in the database, counting every revision of a key, as `etcdutl snapshot status` of etcd 3.5 does (later
                  versions count only live keys).
                format: int64
                type: integer
              member:
                description: Name of the etcd member that was read.
                maxLength: 253
                type: string
              nodeName:
                description: |-
                  The master whose member the snapshot is taken from. Later tasks, such as verifying or deleting, do not change
                  it.
                maxLength: 253
                minLength: 1
                type: string
              observedGeneration:
                description: Generation the operator last saw; -1 before the first time.
                format: int64
                type: integer
              phase:
                description: Summary for people; later versions may add values. Programs should read the conditions.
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
                description: SHA-256 of the snapshot file, 64 hex digits.
                maxLength: 64
                type: string
              size:
                description: Size of the snapshot, for people.
                maxLength: 32
                x-kubernetes-int-or-string: true
                x-kubernetes-validations:
                - message: write a size as a quantity, such as 512Mi or 8Gi (no space, no "GB")
                  rule: isQuantity(string(self)) && !quantity(string(self)).isLessThan(quantity('0'))
                - message: 'm means thousandths: write 10M or 10Mi for ten million bytes'
                  rule: '!string(self).matches(''[mun]$'')'
              sizeBytes:
                description: Size of the snapshot, bytes.
                format: int64
                type: integer
              startTime:
                description: When the first agent began.
                format: date-time
                type: string
              storageVersion:
                description: Version of etcd's storage format, from etcd 3.6 on.
                maxLength: 64
                type: string
              storedSize:
                description: Size of the archive in the store, for people.
                maxLength: 32
                x-kubernetes-int-or-string: true
                x-kubernetes-validations:
                - message: write a size as a quantity, such as 512Mi or 8Gi (no space, no "GB")
                  rule: isQuantity(string(self)) && !quantity(string(self)).isLessThan(quantity('0'))
                - message: 'm means thousandths: write 10M or 10Mi for ten million bytes'
                  rule: '!string(self).matches(''[mun]$'')'
              storedSizeBytes:
                description: Size of the archive in the store, bytes.
                format: int64
                type: integer
              verification:
                description: The level at which the archive was verified, and when.
                properties:
                  level:
                    description: 'The level that was reached: Checksum, Content or Members.'
                    enum:
                    - Checksum
                    - Content
                    - Members
                    type: string
                  shortfall:
                    description: Why the requested level was not reached, if it was not.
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
                  time:
                    description: When the archive was verified.
                    format: date-time
                    type: string
                required:
                - level
                - time
                type: object
            type: object
            x-kubernetes-validations:
            - message: execution may only be written by the node, attempt and task of the current assignment
              rule: '!has(self.execution) || (has(oldSelf.execution) && self.execution == oldSelf.execution) || (self.execution.task == ''Import'' && self.execution.attempt == 0) || (has(self.assignment) && self.execution.nodeName == self.assignment.nodeName && self.execution.attempt == self.assignment.attempt && self.execution.task == self.assignment.task)'
        required:
        - spec
        title: EtcdBackup
        type: object
        x-kubernetes-validations:
        - fieldPath: .spec
          message: an EtcdBackup is a record of one run; create a new one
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
