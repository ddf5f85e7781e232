# Generated from crds/src by `make gen`. Do not edit.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    helm.sh/resource-policy: keep
  name: etcdbackupschedules.etcd.lifeboat.dev
spec:
  group: etcd.lifeboat.dev
  names:
    categories:
    - lifeboat
    kind: EtcdBackupSchedule
    plural: etcdbackupschedules
    shortNames:
    - etcdbs
    singular: etcdbackupschedule
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.schedule
      name: Schedule
      type: string
    - jsonPath: .spec.suspend
      name: Suspend
      type: boolean
    - jsonPath: .status.lastSuccessTime
      name: Last Success
      type: date
    - jsonPath: .status.conditions[?(@.type=="LastBackupSucceeded")].reason
      name: Last
      type: string
    - jsonPath: .status.nextRunTime
      name: Next
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    - jsonPath: .spec.timeZone
      name: Timezone
      priority: 1
      type: string
    - jsonPath: .status.retained.count
      name: Kept
      priority: 1
      type: integer
    - jsonPath: .spec.template.spec.locationRef.name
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
        description: Defines when etcd is backed up, where the backups are stored, and how many are kept.
        properties:
          spec:
            description: Defines when etcd is backed up, where the backups are stored, and how many are kept.
            properties:
              adoptArchives:
                description: |-
                  Also apply `retention` to the backups of earlier schedules with the same name, which are otherwise kept
                  indefinitely. Use this with tools that delete and re-create a schedule.
                type: boolean
              concurrencyPolicy:
                default: Forbid
                description: |-
                  What to do when a run is due while the previous one is still running. Forbid: skip the new run. Replace: abort
                  the running backup and start the new one. Default: "Forbid".
                enum:
                - Forbid
                - Replace
                type: string
              copies:
                default: 1
                description: 'Number of members to back up in each run. Each member produces a separate backup. Default: 1.'
                format: int32
                maximum: 9.0
                minimum: 1.0
                type: integer
              history:
                default:
                  failed: 10
                description: How many EtcdBackups of failed runs are kept.
                properties:
                  failed:
                    default: 10
                    description: |-
                      Keep this many EtcdBackups of failed runs. The EtcdBackup of a successful run is kept as long as the backup
                      exists in its location. Default: 10.
                    format: int32
                    maximum: 1000.0
                    minimum: 0.0
                    type: integer
                type: object
              jitterSeconds:
                default: 0
                description: |-
                  Maximum delay of each run, in seconds. Each schedule gets its own fixed delay up to this value, so that several
                  schedules do not start at the same time. Default: 0.
                format: int64
                maximum: 86400.0
                minimum: 0.0
                type: integer
              rehearsal:
                description: Regularly test that an API server can serve the newest backup. Requires the chart value agent.restore.enabled.
                properties:
                  schedule:
                    description: |-
                      A cron expression like spec.schedule, in the same time zone. The first rehearsal does not wait for the scheduled
                      time.
                    maxLength: 128
                    minLength: 1
                    type: string
                  timeoutSeconds:
                    default: 1800
                    description: 'Timeout for one rehearsal, in seconds. Default: 1800.'
                    format: int64
                    maximum: 86400.0
                    minimum: 60.0
                    type: integer
                required:
                - schedule
                type: object
              retention:
                default:
                  keepDaily: 7
                  keepHourly: 0
                  keepLast: 7
                  keepMonthly: 6
                  keepWeekly: 4
                  keepYearly: 0
                  minimumHealthy: 3
                description: Which backups are kept. All other backups are deleted. If you omit this field, the default of each rule applies.
                properties:
                  keepDaily:
                    default: 7
                    description: 'Keep the newest backup of each day, for this many days. Days without a backup are not counted. Default: 7.'
                    format: int32
                    maximum: 10000.0
                    minimum: 0.0
                    type: integer
                  keepHourly:
                    default: 0
                    description: 'Keep the newest backup of each hour, for this many hours. Hours without a backup are not counted. Default: 0.'
                    format: int32
                    maximum: 10000.0
                    minimum: 0.0
                    type: integer
                  keepLast:
                    default: 7
                    description: 'Keep this many of the newest backups. Default: 7.'
                    format: int32
                    maximum: 10000.0
                    minimum: 1.0
                    type: integer
                  keepMonthly:
                    default: 6
                    description: 'Keep the newest backup of each month, for this many months. Months without a backup are not counted. Default: 6.'
                    format: int32
                    maximum: 10000.0
                    minimum: 0.0
                    type: integer
                  keepWeekly:
                    default: 4
                    description: 'Keep the newest backup of each week, for this many weeks. Weeks without a backup are not counted. Default: 4.'
                    format: int32
                    maximum: 10000.0
                    minimum: 0.0
                    type: integer
                  keepYearly:
                    default: 0
                    description: 'Keep the newest backup of each year, for this many years. Years without a backup are not counted. Default: 0.'
                    format: int32
                    maximum: 10000.0
                    minimum: 0.0
                    type: integer
                  maxAgeDays:
                    description: |-
                      Delete backups that are older than this many days, even if another rule would keep them. minimumHealthy still
                      applies.
                    format: int32
                    maximum: 36500.0
                    minimum: 1.0
                    type: integer
                  minimumHealthy:
                    default: 3
                    description: 'Always keep at least this many verified backups. Default: 3.'
                    format: int32
                    maximum: 1000.0
                    minimum: 1.0
                    type: integer
                type: object
              runOnCreate:
                default: false
                description: 'Take the first backup immediately, instead of waiting for the first scheduled time. Default: false.'
                type: boolean
              schedule:
                description: |-
                  A cron expression with five fields (minute, hour, day of month, month, day of week), or one of @hourly, @daily,
                  @midnight, @weekly, @monthly, @yearly and @annually.
                maxLength: 128
                minLength: 1
                type: string
              startingDeadlineSeconds:
                description: |-
                  Deadline in seconds for starting a run that missed its scheduled time. A missed run is started only once.
                  Default: half the interval.
                format: int64
                maximum: 31536000.0
                minimum: 10.0
                type: integer
              suspend:
                default: false
                description: |-
                  If true, no scheduled runs start. Backups that are already running continue, and the run-now annotation still
                  starts a run. Default: false.
                type: boolean
              template:
                description: Template of the EtcdBackups that the schedule creates.
                properties:
                  metadata:
                    description: Labels and annotations of the backups.
                    properties:
                      annotations:
                        additionalProperties:
                          maxLength: 4096
                          type: string
                        description: Annotations to put on each EtcdBackup.
                        maxProperties: 64
                        type: object
                      labels:
                        additionalProperties:
                          maxLength: 4096
                          type: string
                        description: Labels to put on each EtcdBackup.
                        maxProperties: 64
                        type: object
                    type: object
                  spec:
                    description: 'Spec of each EtcdBackup: its location, verification and limits.'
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
                required:
                - spec
                type: object
              timeZone:
                default: Etc/UTC
                description: 'IANA name of the schedule''s time zone, such as Europe/Berlin. Default: "Etc/UTC".'
                maxLength: 64
                minLength: 1
                type: string
            required:
            - schedule
            - template
            type: object
          status:
            default:
              observedGeneration: -1
            description: The observed state of a schedule.
            properties:
              active:
                description: The backups of this schedule that are running.
                items:
                  description: Names another object in the same namespace.
                  properties:
                    name:
                      description: Name of the object.
                      maxLength: 253
                      minLength: 1
                      type: string
                  required:
                  - name
                  type: object
                maxItems: 32
                type: array
              assignment:
                description: The node whose agent the operator has assigned to run the rehearsal.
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
              conditions:
                description: Conditions of the types Ready, LastBackupSucceeded, Rebuildable, WithinObjective, Suspended and Rehearsed.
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
              consecutiveFailures:
                description: Number of runs that failed since the last successful run.
                format: int32
                type: integer
              description:
                description: Human-readable description of the cron expression.
                maxLength: 512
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
                      error:
                        description: Why the rehearsal failed.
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
                      summary:
                        description: What the rehearsal verified.
                        maxLength: 4096
                        type: string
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
              intervalSeconds:
                description: Longest interval between two runs, in seconds.
                format: int64
                type: integer
              lastBackupRef:
                description: The newest backup.
                properties:
                  name:
                    description: Name of the object.
                    maxLength: 253
                    minLength: 1
                    type: string
                required:
                - name
                type: object
              lastRunNow:
                description: |-
                  The last value of the run-now annotation that the operator has handled, or the value that marks the request as
                  done.
                maxLength: 1024
                type: string
              lastRunTime:
                description: Scheduled time of the newest run.
                format: date-time
                type: string
              lastSuccessTime:
                description: When the newest successful backup completed.
                format: date-time
                type: string
              missedRuns:
                description: Scheduled times that passed without a run. Absent if there were none.
                properties:
                  count:
                    description: Number of runs that were missed or skipped since the schedule was created. At most 100 are counted per outage.
                    format: int64
                    type: integer
                  message:
                    description: The message that was reported for that run.
                    maxLength: 1024
                    type: string
                  time:
                    description: When a run was last recorded as missed or skipped.
                    format: date-time
                    type: string
                required:
                - count
                - message
                - time
                type: object
              nextRunTime:
                description: Time of the next run, in RFC 3339 format and in the schedule's time zone.
                maxLength: 64
                type: string
              objectiveSeconds:
                description: |-
                  Maximum age that the last successful backup should have, in seconds: 1.25 × interval + 900. Keeps its value
                  while spec.schedule is invalid.
                format: int64
                type: integer
              observedGeneration:
                description: The generation that the operator last processed; -1 if it has not processed the object yet.
                format: int64
                type: integer
              rehearsal:
                description: Times and result of the last rehearsal.
                properties:
                  backupRef:
                    description: The backup that is being rehearsed, or was rehearsed last.
                    properties:
                      name:
                        description: Name of the object.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required:
                    - name
                    type: object
                  lastCompletionTime:
                    description: When the last rehearsal ended.
                    format: date-time
                    type: string
                  lastResult:
                    description: What the last rehearsal verified, or why it failed.
                    properties:
                      error:
                        description: Why the rehearsal failed.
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
                      summary:
                        description: What the rehearsal verified.
                        maxLength: 4096
                        type: string
                    type: object
                  lastSuccessTime:
                    description: When the last successful rehearsal ended.
                    format: date-time
                    type: string
                type: object
              retained:
                description: Number, size and age of this schedule's successful backups.
                properties:
                  bytes:
                    description: Total size of the backups in the store, in bytes.
                    format: int64
                    type: integer
                  count:
                    description: Number of successful backups.
                    format: int64
                    type: integer
                  oldest:
                    description: When the oldest backup completed.
                    format: date-time
                    type: string
                required:
                - bytes
                - count
                type: object
              upcomingRuns:
                description: Times of the next three runs.
                items:
                  maxLength: 64
                  type: string
                maxItems: 3
                type: array
            type: object
            x-kubernetes-validations:
            - message: execution must match the node, attempt and task of the current assignment
              rule: '!has(self.execution) || (has(oldSelf.execution) && self.execution == oldSelf.execution) || (self.execution.task == ''Import'' && self.execution.attempt == 0) || (has(self.assignment) && self.execution.nodeName == self.assignment.nodeName && self.execution.attempt == self.assignment.attempt && self.execution.task == self.assignment.task)'
        required:
        - spec
        title: EtcdBackupSchedule
        type: object
        x-kubernetes-validations:
        - message: the name must have at most 40 characters, because a timestamp is appended to it to name each backup
          reason: FieldValueInvalid
          rule: self.metadata.name.size() <= 40
    selectableFields:
    - jsonPath: .status.assignment.nodeName
    served: true
    storage: true
    subresources:
      status: {}
