# Generated from crds/src by `make gen`. Do not edit.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    helm.sh/resource-policy: keep
  name: etcdmembers.etcd.lifeboat.dev
spec:
  group: etcd.lifeboat.dev
  names:
    categories:
    - lifeboat
    kind: EtcdMember
    plural: etcdmembers
    shortNames:
    - etcdm
    singular: etcdmember
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.name
      name: Member
      type: string
    - jsonPath: .status.isLeader
      name: Leader
      type: boolean
    - jsonPath: .status.version
      name: Version
      type: string
    - jsonPath: .status.dbSize
      name: DB Size
      type: string
    - jsonPath: .status.revision
      name: Revision
      type: integer
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    - jsonPath: .status.conditions[?(@.type=="Ready")].message
      name: Message
      priority: 1
      type: string
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: The state of one control-plane node and its etcd member. The node's agent creates this object, with the same name as the Node.
        properties:
          status:
            default:
              observedGeneration: -1
            description: The observed state of a control-plane node and its etcd member.
            properties:
              advertisedEndpoints:
                description: Client URLs that the member advertises. The other control-plane nodes use them to reach it.
                items:
                  maxLength: 512
                  type: string
                maxItems: 16
                type: array
              agentVersion:
                description: Version of the agent.
                maxLength: 64
                type: string
              agreement:
                description: Set if this agent's last comparison found that the members have identical data.
                properties:
                  members:
                    description: Names of the members that were compared.
                    items:
                      maxLength: 300
                      type: string
                    maxItems: 16
                    type: array
                  revision:
                    description: The revision up to which the members' keys were hashed.
                    format: int64
                    type: integer
                  time:
                    description: When the members were compared.
                    format: date-time
                    type: string
                required:
                - members
                - revision
                - time
                type: object
              alarms:
                description: Alarms raised by this member, such as NOSPACE.
                items:
                  maxLength: 64
                  type: string
                maxItems: 16
                type: array
              certificates:
                description: Expiry of the client certificate that the agent uses for etcd.
                properties:
                  notAfter:
                    description: When the certificate expires.
                    format: date-time
                    type: string
                type: object
              clusterChecks:
                description: Whether the cluster works after the last restore, as seen from this node. Reported for one day.
                properties:
                  checks:
                    description: The latest results.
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
                  restoreId:
                    description: ID of the restore after which the checks were run.
                    maxLength: 64
                    type: string
                required:
                - checks
                - restoreId
                type: object
              clusterId:
                description: etcd's cluster ID, as 16 hex digits.
                maxLength: 64
                type: string
              conditions:
                description: The Ready condition, which the operator derives from the agent's heartbeats.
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
              dataDir:
                description: etcd's data directory on the node.
                maxLength: 1024
                type: string
              dbSize:
                description: Human-readable size of the database.
                maxLength: 32
                x-kubernetes-int-or-string: true
                x-kubernetes-validations:
                - message: a size must be a Kubernetes quantity, such as 512Mi or 8Gi (no space, no "GB")
                  rule: isQuantity(string(self)) && !quantity(string(self)).isLessThan(quantity('0'))
                - message: the suffix m means thousandths of a byte; for ten megabytes, write 10M or 10Mi
                  rule: '!string(self).matches(''[mun]$'')'
              dbSizeBytes:
                description: Size of the database, in bytes.
                format: int64
                type: integer
              dbSizeInUse:
                description: Human-readable form of dbSizeInUseBytes.
                maxLength: 32
                x-kubernetes-int-or-string: true
                x-kubernetes-validations:
                - message: a size must be a Kubernetes quantity, such as 512Mi or 8Gi (no space, no "GB")
                  rule: isQuantity(string(self)) && !quantity(string(self)).isLessThan(quantity('0'))
                - message: the suffix m means thousandths of a byte; for ten megabytes, write 10M or 10Mi
                  rule: '!string(self).matches(''[mun]$'')'
              dbSizeInUseBytes:
                description: Size of the part of the database that is in use, in bytes. Defragmentation frees the rest.
                format: int64
                type: integer
              detectedRestoreTime:
                description: When the agent last detected a restore that Lifeboat did not perform, such as one with etcdutl.
                format: date-time
                type: string
              divergence:
                description: |-
                  Set if this agent's last comparison found that the members have different data. It applies until a later
                  comparison, by any agent, finds that their data is identical.
                properties:
                  members:
                    description: Each member that was compared, with its hash.
                    items:
                      maxLength: 300
                      type: string
                    maxItems: 16
                    type: array
                  revision:
                    description: The revision up to which the members' keys were hashed.
                    format: int64
                    type: integer
                  time:
                    description: When the members were compared.
                    format: date-time
                    type: string
                required:
                - members
                - revision
                - time
                type: object
              earlierRestores:
                description: |-
                  The restores before the last one, newest first, without their specs. They are recorded here because a restore
                  can revert the EtcdRestore of an earlier restore, which then loses its outcome.
                items:
                  description: Outcome of a restore, from the host's journal. The operator re-creates the EtcdRestore from it.
                  properties:
                    attempt:
                      description: The spec.attempt of the EtcdRestore.
                      format: int32
                      type: integer
                    backupId:
                      description: ID of the backup that the restore used, if known.
                      maxLength: 64
                      type: string
                    message:
                      default: ''
                      description: Human-readable description of the outcome.
                      maxLength: 4096
                      type: string
                    outageSeconds:
                      description: How long the Kubernetes API was down, in seconds.
                      format: int64
                      type: integer
                    outcome:
                      description: How the restore ended.
                      maxLength: 64
                      type: string
                    ref:
                      description: Name of the EtcdRestore.
                      maxLength: 253
                      type: string
                    restoreId:
                      description: ID of the restore.
                      maxLength: 64
                      type: string
                    revision:
                      description: etcd's revision after the restore.
                      format: int64
                      type: integer
                    safetyBackup:
                      description: The backup of the state that the restore replaced. Only the node that took it reports it.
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
                    spec:
                      description: Spec of the EtcdRestore as JSON, with an empty approval.
                      maxLength: 16384
                      type: string
                    time:
                      description: When the restore ended.
                      format: date-time
                      type: string
                  required:
                  - attempt
                  - outcome
                  - ref
                  - restoreId
                  type: object
                maxItems: 16
                type: array
              encryptionAtRest:
                description: |-
                  The encryption configuration of this node's API server, without its keys. Empty if the API server has none.
                  Absent if unknown.
                items:
                  description: One entry of an API server's EncryptionConfiguration.
                  properties:
                    providers:
                      description: |-
                        The entry's providers: identity, kms:VERSION:NAME, or TYPE:v1:NAME#FINGERPRINT. The fingerprint is 8 hex digits
                        of a hash of the key.
                      items:
                        maxLength: 4096
                        type: string
                      maxItems: 64
                      type: array
                    resources:
                      description: The resources that the entry applies to, such as secrets.
                      items:
                        maxLength: 4096
                        type: string
                      maxItems: 64
                      type: array
                  required:
                  - providers
                  - resources
                  type: object
                maxItems: 64
                type: array
              endpoints:
                description: Client URLs that the agent uses to connect to the member.
                items:
                  maxLength: 512
                  type: string
                maxItems: 16
                type: array
              errors:
                description: Error messages that this member reports, other than alarms and a missing leader.
                items:
                  maxLength: 1024
                  type: string
                maxItems: 16
                type: array
              freeBytes:
                description: Free disk space on this node for restores and for buffering uploads, in bytes.
                properties:
                  dataDir:
                    description: |-
                      Free space on the file system of etcd's data directory, minus the reserve that a restore leaves free (5%, at
                      most 4 GiB).
                    format: int64
                    type: integer
                  spool:
                    description: Free space on the file system where the agent buffers uploads (the spool).
                    format: int64
                    type: integer
                type: object
              hasLeader:
                description: Whether the member has a leader. Without a leader, it does not accept writes.
                type: boolean
              heartbeatTime:
                description: |-
                  When the agent last reported. The operator checks how long this value stays unchanged, and does not compare it
                  with its own clock.
                format: date-time
                type: string
              highestRevisionSeen:
                description: The highest revision that this agent has ever seen.
                format: int64
                type: integer
              hostId:
                description: Random ID of this node, which is stored on its disk and not in etcd. A location's `owner.json` lists these IDs.
                maxLength: 64
                type: string
              isLeader:
                description: Whether the member is etcd's leader.
                type: boolean
              isLearner:
                description: Whether the member is a learner, which is catching up and does not vote.
                type: boolean
              lastRestore:
                description: Outcome of the last restore on this node.
                properties:
                  attempt:
                    description: The spec.attempt of the EtcdRestore.
                    format: int32
                    type: integer
                  backupId:
                    description: ID of the backup that the restore used, if known.
                    maxLength: 64
                    type: string
                  message:
                    default: ''
                    description: Human-readable description of the outcome.
                    maxLength: 4096
                    type: string
                  outageSeconds:
                    description: How long the Kubernetes API was down, in seconds.
                    format: int64
                    type: integer
                  outcome:
                    description: How the restore ended.
                    maxLength: 64
                    type: string
                  ref:
                    description: Name of the EtcdRestore.
                    maxLength: 253
                    type: string
                  restoreId:
                    description: ID of the restore.
                    maxLength: 64
                    type: string
                  revision:
                    description: etcd's revision after the restore.
                    format: int64
                    type: integer
                  safetyBackup:
                    description: The backup of the state that the restore replaced. Only the node that took it reports it.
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
                  spec:
                    description: Spec of the EtcdRestore as JSON, with an empty approval.
                    maxLength: 16384
                    type: string
                  time:
                    description: When the restore ended.
                    format: date-time
                    type: string
                required:
                - attempt
                - outcome
                - ref
                - restoreId
                type: object
              loopbackApiServer:
                description: |-
                  Whether this node's API server connects to etcd only over loopback, and therefore only to this member. If all
                  API servers do, a restore starts etcd once instead of twice.
                type: boolean
              memberId:
                description: etcd's member ID, as 16 hex digits.
                maxLength: 64
                type: string
              name:
                description: Name of the member.
                maxLength: 253
                type: string
              observedGeneration:
                description: The generation that the operator last processed; -1 if it has not processed the object yet.
                format: int64
                type: integer
              openingPort:
                description: |-
                  Port on this node's loopback interface on which the agent accepts requests to open backups. Absent if the agent
                  is not allowed to open backups.
                format: int32
                maximum: 65535.0
                minimum: 1.0
                type: integer
              platform:
                description: 'Type of control plane: StaticPods, Kublr, or the name of a type that Lifeboat recognises but does not support.'
                maxLength: 64
                type: string
              problem:
                description: Why the member cannot be backed up. Absent if there is no problem.
                maxLength: 4096
                type: string
              quota:
                description: Database size at which etcd raises the NOSPACE alarm (--quota-backend-bytes).
                maxLength: 32
                x-kubernetes-int-or-string: true
                x-kubernetes-validations:
                - message: a size must be a Kubernetes quantity, such as 512Mi or 8Gi (no space, no "GB")
                  rule: isQuantity(string(self)) && !quantity(string(self)).isLessThan(quantity('0'))
                - message: the suffix m means thousandths of a byte; for ten megabytes, write 10M or 10Mi
                  rule: '!string(self).matches(''[mun]$'')'
              restoreObstacle:
                description: Why this node could not take part in a restore of the whole cluster. Absent if there is no problem.
                maxLength: 1024
                type: string
              revision:
                description: The member's revision at the last heartbeat.
                format: int64
                type: integer
              toolVersions:
                additionalProperties:
                  maxLength: 4096
                  type: string
                description: Versions of etcd's tools on this node, by minor version.
                maxProperties: 64
                type: object
              unreachableLocations:
                description: |-
                  Locations that this agent can reach, but that a restore could not, because the restore's executor runs outside
                  the pod and without the Kubernetes API.
                items:
                  description: A location that cannot be reached from a host.
                  properties:
                    message:
                      description: Why the executor cannot reach the location.
                      maxLength: 800
                      type: string
                    name:
                      description: Name of the EtcdBackupLocation.
                      maxLength: 253
                      type: string
                  required:
                  - message
                  - name
                  type: object
                maxItems: 64
                type: array
              version:
                description: Version of the etcd server on this node.
                maxLength: 64
                type: string
            type: object
        title: EtcdMember
        type: object
    served: true
    storage: true
    subresources:
      status: {}
