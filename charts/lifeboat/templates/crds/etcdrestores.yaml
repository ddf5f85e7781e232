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
    - jsonPath: .status.plan.backup.backupId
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
              approval:
                default: ''
                description: Copy status.plan.approvalCode here; anything else and nothing happens.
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
                description: 'Calls the restore off; honoured until the decision. Default: false.'
                type: boolean
              cluster:
                description: Restores every member from a backup.
                properties:
                  coordinationRef:
                    description: Location for order and marks; needed when the source is ReadOnly.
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
                    description: Which backup.
                    properties:
                      archive:
                        description: An archive that need not have an EtcdBackup.
                        properties:
                          backupId:
                            description: The archive's identity there.
                            maxLength: 64
                            minLength: 1
                            type: string
                          locationRef:
                            description: The location.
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
                        description: An EtcdBackup.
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
                        description: The newest good backup.
                        properties:
                          locationRef:
                            description: In this location.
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
                            description: None newer than this.
                            format: date-time
                            type: string
                          scheduleRef:
                            description: Of this schedule.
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
                    description: 'Waits after the decision, before any API server starts, for `lifeboat restore release`. Default: false.'
                    type: boolean
                  lost:
                    description: Masters destroyed, or to be wiped before they are powered on. Every other known master takes part.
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
                    description: 'Which kubelets are restarted afterwards. Default: "ControlPlane".'
                    enum:
                    - ControlPlane
                    - None
                    - All
                    type: string
                  safetyBackup:
                    default: Required
                    description: 'Backup of the state about to be replaced. Default: "Required".'
                    enum:
                    - Required
                    - BestEffort
                    - Skip
                    type: string
                  timeouts:
                    default:
                      outageSeconds: 900
                      stageSeconds: 3600
                    description: Bounds on time.
                    properties:
                      outageSeconds:
                        default: 900
                        description: 'Longest time without API before everything is put back, seconds. Default: 900.'
                        format: int64
                        maximum: 86400.0
                        minimum: 60.0
                        type: integer
                      stageSeconds:
                        default: 3600
                        description: 'Longest staging, seconds. Default: 3600.'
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
                    description: The master whose member it is.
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
                description: The agent asked to plan or order.
                properties:
                  attempt:
                    description: Counts the assignments of this object, from 1.
                    format: int32
                    minimum: 0.0
                    type: integer
                  nodeName:
                    description: Node whose agent is to act.
                    maxLength: 253
                    minLength: 1
                    type: string
                  task:
                    description: What to do.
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
                description: The attempt that this status is of.
                format: int32
                type: integer
              conditions:
                description: Ready, PlanReady, Approved, Complete, Failed, RolledBack.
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
                description: What that agent says.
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
                    description: When the agent last said so. Judged by how long it was seen unchanged, never against another clock.
                    format: date-time
                    type: string
                  nodeName:
                    description: Node whose agent writes.
                    maxLength: 253
                    minLength: 1
                    type: string
                  result:
                    description: Present once the task is over.
                    properties:
                      ended:
                        description: 'Of Order for one member: how it ended.'
                        properties:
                          message:
                            description: In words.
                            maxLength: 4096
                            type: string
                          rejoined:
                            description: Whether the member is back as a new one; else its old data is in place.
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
                        description: 'Of Plan for one member: what its agent found out.'
                        properties:
                          findings:
                            description: What speaks against it, or is to be known.
                            items:
                              description: Something that speaks against a restore, or is to be known before it is approved.
                              properties:
                                kind:
                                  description: A name of [`crate::finding::FindingKind`]; one from a newer agent blocks.
                                  maxLength: 64
                                  type: string
                                message:
                                  description: In words, with what to do about it.
                                  maxLength: 900
                                  type: string
                              required:
                              - kind
                              - message
                              type: object
                            maxItems: 64
                            type: array
                          master:
                            description: The master.
                            properties:
                              name:
                                description: Name of its member.
                                maxLength: 253
                                type: string
                              nodeName:
                                description: The node.
                                maxLength: 253
                                minLength: 1
                                type: string
                              peerURL:
                                description: Its peer URL.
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
                            description: Its member as it is, and whether the others can spare it.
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
                                description: Free room where its data lies.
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
                                description: The arithmetic of the quorum, in words.
                                maxLength: 1024
                                type: string
                              state:
                                default: ''
                                description: How it is, in words.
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
                        description: 'Of Order: the order that counts.'
                        properties:
                          bumpTo:
                            description: Absolute revision from which the restored cluster goes on.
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
                        description: 'Of Plan: what the agent found out.'
                        properties:
                          backup:
                            description: The backup, as its manifest says.
                            properties:
                              backupId:
                                description: Its identity in the bucket.
                                maxLength: 64
                                type: string
                              cluster:
                                default: ''
                                description: UID of the kube-system namespace of the cluster it is of.
                                maxLength: 64
                                type: string
                              contentHash:
                                default: ''
                                description: contentHash of the snapshot; empty where it was never verified.
                                maxLength: 128
                                type: string
                              location:
                                default: ''
                                description: Name of the location it lies in.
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
                            description: What changed since the backup, by resource; empty where it could not be compared, which a finding says.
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
                            description: Version of the etcd that the backup is of.
                            maxLength: 64
                            type: string
                          findings:
                            description: What speaks against it, or is to be known.
                            items:
                              description: Something that speaks against a restore, or is to be known before it is approved.
                              properties:
                                kind:
                                  description: A name of [`crate::finding::FindingKind`]; one from a newer agent blocks.
                                  maxLength: 64
                                  type: string
                                message:
                                  description: In words, with what to do about it.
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
                                description: Made since the backup.
                                items:
                                  maxLength: 253
                                  type: string
                                maxItems: 500
                                type: array
                              reappear:
                                description: Deleted since the backup.
                                items:
                                  maxLength: 253
                                  type: string
                                maxItems: 500
                                type: array
                            type: object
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
                description: Cluster or Member, for the column.
                maxLength: 64
                type: string
              nodes:
                description: How far each master is; written by its agent.
                items:
                  description: How far one master is.
                  properties:
                    message:
                      description: In words.
                      maxLength: 4096
                      type: string
                    nodeName:
                      description: The node.
                      maxLength: 253
                      minLength: 1
                      type: string
                    step:
                      description: Its step.
                      maxLength: 64
                      type: string
                    time:
                      description: When.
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
                description: Such as "2/3", for the column.
                maxLength: 64
                type: string
              observedGeneration:
                description: Generation the operator last saw; -1 before the first time.
                format: int64
                type: integer
              outageSeconds:
                description: How long the API was away, seconds.
                format: int64
                type: integer
              phase:
                description: Summary for people.
                maxLength: 64
                type: string
              plan:
                description: What would happen.
                properties:
                  approvalCode:
                    description: Copy it into spec.approval to start.
                    maxLength: 64
                    type: string
                  backup:
                    description: The backup.
                    properties:
                      backupId:
                        description: Its identity in the bucket.
                        maxLength: 64
                        type: string
                      cluster:
                        default: ''
                        description: UID of the kube-system namespace of the cluster it is of.
                        maxLength: 64
                        type: string
                      contentHash:
                        default: ''
                        description: contentHash of the snapshot; empty where it was never verified.
                        maxLength: 128
                        type: string
                      location:
                        default: ''
                        description: Name of the location it lies in.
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
                    description: 'What must be mended before it can be approved: its kind, a colon, and the words.'
                    items:
                      maxLength: 1024
                      type: string
                    maxItems: 64
                    type: array
                  bumpTo:
                    description: Absolute revision from which the restored cluster goes on.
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
                    description: What goes back.
                    properties:
                      from:
                        description: Time of the backup.
                        format: date-time
                        type: string
                      revisions:
                        description: Revisions between them.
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
                    description: Room needed on each data file system.
                    maxLength: 32
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: write a size as a quantity, such as 512Mi or 8Gi (no space, no "GB")
                      rule: isQuantity(string(self)) && !quantity(string(self)).isLessThan(quantity('0'))
                    - message: 'm means thousandths: write 10M or 10Mi for ten million bytes'
                      rule: '!string(self).matches(''[mun]$'')'
                  estimatedOutageSeconds:
                    description: How long the API will be away, seconds.
                    format: int64
                    type: integer
                  lost:
                    description: The masters that are lost.
                    items:
                      description: A master of a plan.
                      properties:
                        name:
                          description: Name of its member.
                          maxLength: 253
                          type: string
                        nodeName:
                          description: The node.
                          maxLength: 253
                          minLength: 1
                          type: string
                        peerURL:
                          description: Its peer URL.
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
                        description: Free room where its data lies.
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
                        description: The arithmetic of the quorum, in words.
                        maxLength: 1024
                        type: string
                      state:
                        default: ''
                        description: How it is, in words.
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
                          description: The node.
                          maxLength: 253
                          minLength: 1
                          type: string
                        peerURL:
                          description: Its peer URL.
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
                    description: Makes the code that of this plan and no other.
                    maxLength: 64
                    type: string
                  persistentVolumes:
                    description: Volumes that need a restore of their own.
                    properties:
                      missingAfter:
                        description: Made since the backup.
                        items:
                          maxLength: 253
                          type: string
                        maxItems: 500
                        type: array
                      reappear:
                        description: Deleted since the backup.
                        items:
                          maxLength: 253
                          type: string
                        maxItems: 500
                        type: array
                    type: object
                  warnings:
                    description: 'What to know before approving: its kind, a colon, and the words.'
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
              step:
                description: Such as "4/10 Quiesce", for the column.
                maxLength: 64
                type: string
              workers:
                description: How the other nodes fared.
                properties:
                  back:
                    description: Those whose leases advance again.
                    format: int32
                    type: integer
                  restarts:
                    description: The restart of their kubelets, where that was asked for and the operator may do it.
                    properties:
                      completionTime:
                        description: When nothing more was to be restarted.
                        format: date-time
                        type: string
                      nodeName:
                        description: The last worker that had its turn, or has it.
                        maxLength: 253
                        minLength: 1
                        type: string
                      problem:
                        description: Why it ended before every worker had its turn.
                        maxLength: 1024
                        type: string
                      restarted:
                        description: Workers that are back after it.
                        format: int32
                        type: integer
                      skipped:
                        description: Workers that were passed over because they were not heard of or not Ready; the first fifty.
                        items:
                          description: Name of a Kubernetes node.
                          maxLength: 253
                          minLength: 1
                          type: string
                        maxItems: 50
                        type: array
                      startTime:
                        description: Since when it has its turn; absent once that is over.
                        format: date-time
                        type: string
                    required:
                    - restarted
                    type: object
                  silent:
                    description: Those whose leases do not; the first fifty.
                    items:
                      description: Name of a Kubernetes node.
                      maxLength: 253
                      minLength: 1
                      type: string
                    maxItems: 50
                    type: array
                  total:
                    description: All of them.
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
