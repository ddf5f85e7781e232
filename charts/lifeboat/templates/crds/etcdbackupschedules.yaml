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
        description: When etcd is backed up, where to, and how many backups are kept.
        properties:
          spec:
            description: When etcd is backed up, where to, and how many backups are kept.
            properties:
              adoptArchives:
                description: |-
                  Apply `retention` also to the archives of earlier schedules of this name, which otherwise stay for ever. For
                  tools that delete a schedule and apply it again.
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
                description: 'Back up this many members at once; each makes its own backup. Default: 1.'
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
                    description: 'Keep this many EtcdBackups of failed runs. That of a successful run is kept as long as its archive. Default: 10.'
                    format: int32
                    maximum: 1000.0
                    minimum: 0.0
                    type: integer
                type: object
              jitterSeconds:
                default: 0
                description: 'Spreads the runs of several schedules: each schedule is delayed by its own fixed share of this many seconds. Default: 0.'
                format: int64
                maximum: 86400.0
                minimum: 0.0
                type: integer
              rehearsal:
                description: Regularly prove that an API server can serve the newest backup. Needs the chart's agent.restore.enabled.
                properties:
                  schedule:
                    description: A cron line like spec.schedule, in the same time zone. The first rehearsal does not wait for it.
                    maxLength: 128
                    minLength: 1
                    type: string
                  timeoutSeconds:
                    default: 1800
                    description: 'Longest time for one rehearsal, seconds. Default: 1800.'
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
                description: 'Which backups are kept. All others are deleted, even if this field is left out: see the default of each rule.'
                properties:
                  keepDaily:
                    default: 7
                    description: 'Keep the newest backup of each day, for this many days that have one. Default: 7.'
                    format: int32
                    maximum: 10000.0
                    minimum: 0.0
                    type: integer
                  keepHourly:
                    default: 0
                    description: 'Keep the newest backup of each hour, for this many hours that have one. Default: 0.'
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
                    description: 'Keep the newest backup of each month, for this many months that have one. Default: 6.'
                    format: int32
                    maximum: 10000.0
                    minimum: 0.0
                    type: integer
                  keepWeekly:
                    default: 4
                    description: 'Keep the newest backup of each week, for this many weeks that have one. Default: 4.'
                    format: int32
                    maximum: 10000.0
                    minimum: 0.0
                    type: integer
                  keepYearly:
                    default: 0
                    description: 'Keep the newest backup of each year, for this many years that have one. Default: 0.'
                    format: int32
                    maximum: 10000.0
                    minimum: 0.0
                    type: integer
                  maxAgeDays:
                    description: Delete backups older than this many days, whatever the other rules say, but always keep minimumHealthy.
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
                description: 'Take the first backup at once instead of waiting for the first scheduled time. Default: false.'
                type: boolean
              schedule:
                description: |-
                  Five fields (minute, hour, day of month, month, day of week), or @hourly, @daily, @midnight, @weekly, @monthly,
                  @yearly, @annually.
                maxLength: 128
                minLength: 1
                type: string
              startingDeadlineSeconds:
                description: 'A missed run is still started, once, within this many seconds. Default: half the interval.'
                format: int64
                maximum: 31536000.0
                minimum: 10.0
                type: integer
              suspend:
                default: false
                description: 'While true, no scheduled runs start. Running ones finish; the annotation run-now still starts one. Default: false.'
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
            description: What is known of a schedule.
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
                description: Which master's agent the operator has asked to rehearse.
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
              conditions:
                description: Ready, LastBackupSucceeded, Rebuildable, WithinObjective, Suspended, Rehearsed.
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
                description: Runs that failed since the last success.
                format: int32
                type: integer
              description:
                description: The schedule in words.
                maxLength: 512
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
                      summary:
                        description: What was proven.
                        maxLength: 4096
                        type: string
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
              intervalSeconds:
                description: Longest time between runs, seconds.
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
                description: The last value of the annotation run-now that was acted on, or the value that marks it as done.
                maxLength: 1024
                type: string
              lastRunTime:
                description: Scheduled time of the newest run.
                format: date-time
                type: string
              lastSuccessTime:
                description: Completion of the newest good backup.
                format: date-time
                type: string
              missedRuns:
                description: Scheduled times that passed without a run. Absent if there were none.
                properties:
                  count:
                    description: How many runs were missed or skipped since the schedule was created; at most 100 are counted per outage.
                    format: int64
                    type: integer
                  message:
                    description: The message that was reported then.
                    maxLength: 1024
                    type: string
                  time:
                    description: When a run was last noted as missed or skipped.
                    format: date-time
                    type: string
                required:
                - count
                - message
                - time
                type: object
              nextRunTime:
                description: Next run, RFC 3339 in the schedule's zone.
                maxLength: 64
                type: string
              objectiveSeconds:
                description: |-
                  Maximum age that the last success should have: 1.25 × interval + 900 s. Unchanged while spec.schedule is
                  invalid.
                format: int64
                type: integer
              observedGeneration:
                description: Generation the operator last saw; -1 before the first time.
                format: int64
                type: integer
              rehearsal:
                description: Times and result of the last rehearsal.
                properties:
                  backupRef:
                    description: The backup that is being rehearsed, or was last.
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
                    description: What the last rehearsal proved, or why it failed.
                    properties:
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
                      summary:
                        description: What was proven.
                        maxLength: 4096
                        type: string
                    type: object
                  lastSuccessTime:
                    description: When the last good one ended.
                    format: date-time
                    type: string
                type: object
              retained:
                description: Number, size and age of this schedule's good backups.
                properties:
                  bytes:
                    description: Bytes they take in the store.
                    format: int64
                    type: integer
                  count:
                    description: Number of good backups.
                    format: int64
                    type: integer
                  oldest:
                    description: When the oldest of them was completed.
                    format: date-time
                    type: string
                required:
                - bytes
                - count
                type: object
              upcomingRuns:
                description: The next three runs.
                items:
                  maxLength: 64
                  type: string
                maxItems: 3
                type: array
            type: object
            x-kubernetes-validations:
            - message: execution may only be written by the node, attempt and task of the current assignment
              rule: '!has(self.execution) || (has(oldSelf.execution) && self.execution == oldSelf.execution) || (self.execution.task == ''Import'' && self.execution.attempt == 0) || (has(self.assignment) && self.execution.nodeName == self.assignment.nodeName && self.execution.attempt == self.assignment.attempt && self.execution.task == self.assignment.task)'
        required:
        - spec
        title: EtcdBackupSchedule
        type: object
        x-kubernetes-validations:
        - message: 'choose a name of at most 40 characters: backups append a time to it'
          reason: FieldValueInvalid
          rule: self.metadata.name.size() <= 40
    selectableFields:
    - jsonPath: .status.assignment.nodeName
    served: true
    storage: true
    subresources:
      status: {}
