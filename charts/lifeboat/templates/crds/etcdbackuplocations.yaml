# Generated from crds/src by `make gen`. Do not edit.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    helm.sh/resource-policy: keep
  name: etcdbackuplocations.etcd.lifeboat.dev
spec:
  group: etcd.lifeboat.dev
  names:
    categories:
    - lifeboat
    kind: EtcdBackupLocation
    plural: etcdbackuplocations
    shortNames:
    - etcdbl
    singular: etcdbackuplocation
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.provider
      name: Provider
      type: string
    - jsonPath: .spec.accessMode
      name: Access
      type: string
    - jsonPath: .status.conditions[?(@.type=="Available")].status
      name: Available
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .status.backups.count
      name: Backups
      type: integer
    - jsonPath: .status.lastProbeTime
      name: Last Checked
      type: date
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
        description: 'Where backups are stored: an S3, Azure or Google Cloud bucket, or a directory that is mounted on every control-plane node. An agent regularly checks that the location is available.'
        properties:
          spec:
            description: |-
              Where backups are stored: an S3, Azure or Google Cloud bucket, or a directory that is mounted on every control-plane
              node.
            properties:
              accessMode:
                default: ReadWrite
                description: 'If ReadOnly, Lifeboat lists and restores the backups in this location, but never writes or deletes anything. Default: "ReadWrite".'
                enum:
                - ReadWrite
                - ReadOnly
                type: string
              azure:
                description: A container in Azure Blob Storage.
                properties:
                  accessTier:
                    description: Access tier of the blobs that Lifeboat writes. Defaults to the account's access tier.
                    enum:
                    - Hot
                    - Cool
                    - Cold
                    type: string
                  account:
                    description: Name of the storage account. Not required if the Secret specifies it.
                    maxLength: 24
                    minLength: 3
                    pattern: ^[a-z0-9]+$
                    type: string
                  caBundleRef:
                    description: ConfigMap with the PEM certificates of the store's CA.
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
                  cloud:
                    description: The Azure cloud environment. Defaults to the public cloud.
                    enum:
                    - AzurePublicCloud
                    - AzureUSGovernmentCloud
                    - AzureChinaCloud
                    type: string
                  container:
                    description: Name of the container. The container must already exist.
                    maxLength: 63
                    minLength: 3
                    pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                    type: string
                  credentialsSecretRef:
                    description: |-
                      Secret with one of the keys AZURE_STORAGE_KEY, AZURE_STORAGE_SAS_TOKEN and AZURE_STORAGE_CONNECTION_STRING, or
                      with the AZURE_TENANT_ID, AZURE_CLIENT_ID and AZURE_CLIENT_SECRET of a service principal. AZURE_CLIENT_ID alone
                      selects a managed identity. Secrets in the formats of Velero, CloudNativePG and other tools also work. If unset,
                      the agent uses its workload identity, or otherwise the managed identity of the control-plane node.
                    properties:
                      name:
                        description: Name of the object.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required:
                    - name
                    type: object
                  endpoint:
                    description: |-
                      URL of the account's blob service. Set it for a custom domain, or for an emulator such as
                      http://azurite:10000/devstoreaccount1. Defaults to the standard URL of the cloud, such as
                      https://ACCOUNT.blob.core.windows.net.
                    maxLength: 512
                    type: string
                    x-kubernetes-validations:
                    - message: endpoint must be a URL such as https://backups.example.org
                      rule: isURL(self) && (self.startsWith('https://') || self.startsWith('http://'))
                  objectLock:
                    description: Lock every backup against deletion for a number of days, with a version-level immutability policy.
                    properties:
                      days:
                        description: Number of days for which a backup is locked after it is written.
                        format: int32
                        maximum: 36500.0
                        minimum: 1.0
                        type: integer
                      mode:
                        description: 'Governance: users with the required permission can remove the lock. Compliance: nobody can remove it.'
                        enum:
                        - Governance
                        - Compliance
                        type: string
                    required:
                    - days
                    - mode
                    type: object
                  prefix:
                    description: Lifeboat stores everything under this prefix. Several clusters can share the same prefix.
                    maxLength: 512
                    type: string
                    x-kubernetes-validations:
                    - message: 'the prefix must not start or end with a slash, or contain empty, ''.'' or ''..'' segments; example: clusters/prod'
                      rule: '!self.startsWith(''/'') && !self.endsWith(''/'') && !self.contains(''//'') && !self.split(''/'').exists(s, s == ''..'' || s == ''.'')'
                    - message: the prefix must not start or end with whitespace
                      rule: '!self.matches(''^\\s|\\s$'')'
                required:
                - container
                type: object
              directory:
                description: |-
                  A directory that the chart mounts on every control-plane node (hostPath or NFS). It must have the same content
                  on all nodes.
                properties:
                  mount:
                    description: Name of an entry in the chart value `agent.directories`.
                    maxLength: 63
                    minLength: 1
                    pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                    type: string
                  subPath:
                    description: Subdirectory of the mount. It is created if it does not exist.
                    maxLength: 512
                    type: string
                    x-kubernetes-validations:
                    - message: the path must be relative to the mount, and must not contain '.' or '..' segments
                      rule: '!self.startsWith(''/'') && !self.split(''/'').exists(s, s == ''..'' || s == ''.'')'
                    - message: the path must not start or end with whitespace
                      rule: '!self.matches(''^\\s|\\s$'')'
                required:
                - mount
                type: object
              encryption:
                description: Encrypts backups before they leave the control-plane node.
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
              gcs:
                description: A bucket in Google Cloud Storage.
                properties:
                  bucket:
                    description: Name of the bucket. The bucket must already exist.
                    maxLength: 222
                    minLength: 3
                    pattern: ^[a-z0-9][-_.a-z0-9]*[a-z0-9]$
                    type: string
                  caBundleRef:
                    description: ConfigMap with the PEM certificates of the store's CA.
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
                  credentialsSecretRef:
                    description: |-
                      Secret with the JSON credentials of a service account or of a workload identity federation, under any key. If
                      unset, the agent uses the file in its GOOGLE_APPLICATION_CREDENTIALS variable, or otherwise the service account
                      of the control-plane node's VM.
                    properties:
                      name:
                        description: Name of the object.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required:
                    - name
                    type: object
                  endpoint:
                    description: |-
                      URL of the service. Defaults to https://storage.googleapis.com, or to the URL of the cloud that the key belongs
                      to. With an http:// URL, which is intended for emulators, no credentials are sent.
                    maxLength: 512
                    type: string
                    x-kubernetes-validations:
                    - message: endpoint must be a URL such as https://storage.example.org
                      rule: isURL(self) && (self.startsWith('https://') || self.startsWith('http://'))
                  objectLock:
                    description: Lock every backup against deletion for a number of days, with object retention.
                    properties:
                      days:
                        description: Number of days for which a backup is locked after it is written.
                        format: int32
                        maximum: 36500.0
                        minimum: 1.0
                        type: integer
                      mode:
                        description: 'Governance: users with the required permission can remove the lock. Compliance: nobody can remove it.'
                        enum:
                        - Governance
                        - Compliance
                        type: string
                    required:
                    - days
                    - mode
                    type: object
                  prefix:
                    description: Lifeboat stores everything under this prefix. Several clusters can share the same prefix.
                    maxLength: 512
                    type: string
                    x-kubernetes-validations:
                    - message: 'the prefix must not start or end with a slash, or contain empty, ''.'' or ''..'' segments; example: clusters/prod'
                      rule: '!self.startsWith(''/'') && !self.endsWith(''/'') && !self.contains(''//'') && !self.split(''/'').exists(s, s == ''..'' || s == ''.'')'
                    - message: the prefix must not start or end with whitespace
                      rule: '!self.matches(''^\\s|\\s$'')'
                required:
                - bucket
                type: object
              s3:
                description: A bucket in AWS S3 or an S3-compatible store.
                properties:
                  bucket:
                    description: Name of the bucket. The bucket must already exist.
                    maxLength: 255
                    minLength: 3
                    type: string
                  caBundleRef:
                    description: ConfigMap with the PEM certificates of the store's CA.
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
                  credentialsSecretRef:
                    description: |-
                      Secret with the keys AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and, optionally, AWS_SESSION_TOKEN. If unset, the
                      agent uses its instance role or web identity.
                    properties:
                      name:
                        description: Name of the object.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required:
                    - name
                    type: object
                  endpoint:
                    description: URL of the store. Omit it for AWS.
                    maxLength: 512
                    type: string
                    x-kubernetes-validations:
                    - message: endpoint must be a URL such as https://minio.example.org:9000
                      rule: isURL(self) && (self.startsWith('https://') || self.startsWith('http://'))
                  forcePathStyle:
                    default: false
                    description: 'Put the bucket in the URL''s path instead of the host name. Most stores other than AWS need this. Default: false.'
                    type: boolean
                  insecureSkipTLSVerify:
                    description: Do not verify the store's TLS certificate. Use this only for testing.
                    type: boolean
                  objectLock:
                    description: Lock every backup against deletion for a number of days.
                    properties:
                      days:
                        description: Number of days for which a backup is locked after it is written.
                        format: int32
                        maximum: 36500.0
                        minimum: 1.0
                        type: integer
                      mode:
                        description: 'Governance: users with the required permission can remove the lock. Compliance: nobody can remove it.'
                        enum:
                        - Governance
                        - Compliance
                        type: string
                    required:
                    - days
                    - mode
                    type: object
                  prefix:
                    description: Lifeboat stores everything under this prefix. Several clusters can share the same prefix.
                    maxLength: 512
                    type: string
                    x-kubernetes-validations:
                    - message: 'the prefix must not start or end with a slash, or contain empty, ''.'' or ''..'' segments; example: clusters/prod'
                      rule: '!self.startsWith(''/'') && !self.endsWith(''/'') && !self.contains(''//'') && !self.split(''/'').exists(s, s == ''..'' || s == ''.'')'
                    - message: the prefix must not start or end with whitespace
                      rule: '!self.matches(''^\\s|\\s$'')'
                  region:
                    description: Region of the bucket. AWS requires it; most other stores ignore it.
                    maxLength: 64
                    minLength: 1
                    type: string
                  serverSideEncryption:
                    description: Have the store encrypt the backups at rest, with its own keys or a KMS key.
                    properties:
                      kmsKeyId:
                        description: ID of the KMS key. If unset, the store uses its default key.
                        maxLength: 2048
                        minLength: 1
                        type: string
                      type:
                        description: AES256 to use the store's own keys, or KMS.
                        enum:
                        - AES256
                        - KMS
                        type: string
                    required:
                    - type
                    type: object
                    x-kubernetes-validations:
                    - message: 'kmsKeyId requires type: KMS'
                      rule: self.type == 'KMS' || !has(self.kmsKeyId)
                  storageClass:
                    description: Storage class of the backups, such as STANDARD_IA.
                    maxLength: 64
                    minLength: 1
                    type: string
                required:
                - bucket
                type: object
            type: object
            x-kubernetes-validations:
            - message: set exactly one of s3, azure, gcs, directory
              rule: '[has(self.s3), has(self.azure), has(self.gcs), has(self.directory)].exists_one(x, x)'
          status:
            default:
              observedGeneration: -1
            description: The observed state of a location.
            properties:
              assignment:
                description: The node whose agent the operator has assigned to probe or list the location.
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
              backups:
                description: Number, size and age of this cluster's backups in the location.
                properties:
                  bytes:
                    description: Total size of the backups in the store, in bytes.
                    format: int64
                    type: integer
                  count:
                    description: Number of backups that have a `manifest.json`.
                    format: int64
                    type: integer
                  newest:
                    description: Time of the newest backup.
                    format: date-time
                    type: string
                  oldest:
                    description: Time of the oldest backup.
                    format: date-time
                    type: string
                required:
                - bytes
                - count
                type: object
              catalog:
                description: When the backups in the location were last listed, and the result.
                properties:
                  error:
                    description: Why the last listing failed. Absent if it succeeded.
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
                  fullPassTime:
                    description: Request time of the last full listing that left no work for a later listing.
                    format: date-time
                    type: string
                  note:
                    description: |-
                      Problems that the last full listing found: objects that do not belong to any backup, and unreadable
                      `manifest.json` files.
                    maxLength: 2048
                    type: string
                  orphans:
                    description: Number of objects that did not belong to any backup in the last full listing. Lifeboat never deletes them.
                    format: int64
                    type: integer
                  passId:
                    description: ID of the last listing.
                    maxLength: 64
                    type: string
                  time:
                    description: When the last listing was requested.
                    format: date-time
                    type: string
                required:
                - passId
                type: object
              clockSkewSeconds:
                description: The store's time minus the agent's time, in seconds.
                format: int64
                type: integer
              conditionalWrites:
                description: |-
                  Whether the store was verified to support conditional writes: it refuses to create an object that already
                  exists.
                type: boolean
              conditions:
                description: Conditions of the types Ready, Available, Writable and HeldAfterRestore.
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
              endpoint:
                description: The S3 endpoint that the location last used. Empty for AWS.
                maxLength: 512
                type: string
              endpointChangeTime:
                description: When the endpoint last changed. Older backups may still be in the previous store.
                format: date-time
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
                      backups:
                        description: Number, size and age of this cluster's backups in the location.
                        properties:
                          bytes:
                            description: Total size of the backups in the store, in bytes.
                            format: int64
                            type: integer
                          count:
                            description: Number of backups that have a `manifest.json`.
                            format: int64
                            type: integer
                          newest:
                            description: Time of the newest backup.
                            format: date-time
                            type: string
                          oldest:
                            description: Time of the oldest backup.
                            format: date-time
                            type: string
                        required:
                        - bytes
                        - count
                        type: object
                      catalog:
                        description: Result of a Catalog task, which lists the location.
                        properties:
                          corrupt:
                            description: Backups whose files were modified after they were written.
                            items:
                              description: A backup whose files are damaged, unreadable or deleted.
                              properties:
                                backupId:
                                  description: ID of the affected backup.
                                  maxLength: 64
                                  type: string
                                message:
                                  description: What is wrong with the backup's files, or who deleted them.
                                  maxLength: 1024
                                  type: string
                              required:
                              - backupId
                              - message
                              type: object
                            maxItems: 64
                            type: array
                          deleted:
                            description: Backups that were deleted from the command line, with who deleted them and when, from `expired.json`.
                            items:
                              description: A backup whose files are damaged, unreadable or deleted.
                              properties:
                                backupId:
                                  description: ID of the affected backup.
                                  maxLength: 64
                                  type: string
                                message:
                                  description: What is wrong with the backup's files, or who deleted them.
                                  maxLength: 1024
                                  type: string
                              required:
                              - backupId
                              - message
                              type: object
                            maxItems: 64
                            type: array
                          hasMore:
                            description: Whether work remains, so that the next listing should start immediately.
                            type: boolean
                          imported:
                            description: Number of EtcdBackups that were created for backups that did not have one.
                            format: int64
                            type: integer
                          isFull:
                            description: True if all backups were listed and compared. False if only those newer than the previous listing were.
                            type: boolean
                          missing:
                            description: IDs of the backups whose files are missing.
                            items:
                              maxLength: 64
                              type: string
                            maxItems: 64
                            type: array
                          orphanExamples:
                            description: The keys of some of the objects that do not belong to any backup.
                            items:
                              maxLength: 1024
                              type: string
                            maxItems: 8
                            type: array
                          orphans:
                            description: Number of objects under `backups/` that do not belong to any backup. Lifeboat never deletes them.
                            format: int64
                            type: integer
                          passId:
                            description: ID of this listing.
                            maxLength: 64
                            type: string
                          recovered:
                            description: IDs of the backups that were reported as missing or corrupt, and are now intact again.
                            items:
                              maxLength: 64
                              type: string
                            maxItems: 64
                            type: array
                          root:
                            description: |-
                              URL of the directory that contains the backups. An EtcdBackup whose archive is outside this directory is stored
                              somewhere else.
                            maxLength: 2048
                            type: string
                          unreadable:
                            description: Number of `manifest.json` files that could not be used.
                            format: int64
                            type: integer
                          unreadableExamples:
                            description: Some of the `manifest.json` files that could not be used, each with the reason.
                            items:
                              description: A backup whose files are damaged, unreadable or deleted.
                              properties:
                                backupId:
                                  description: ID of the affected backup.
                                  maxLength: 64
                                  type: string
                                message:
                                  description: What is wrong with the backup's files, or who deleted them.
                                  maxLength: 1024
                                  type: string
                              required:
                              - backupId
                              - message
                              type: object
                            maxItems: 8
                            type: array
                        required:
                        - imported
                        - isFull
                        - orphans
                        - passId
                        - unreadable
                        type: object
                      clockSkewSeconds:
                        description: The store's time minus the agent's time, in seconds.
                        format: int64
                        type: integer
                      conditionalWrites:
                        description: |-
                          Whether the store was verified to support conditional writes: it refuses to create an object that already
                          exists.
                        type: boolean
                      directoryId:
                        description: |-
                          ID of the directory that this node sees. Absent for buckets, and if the marker file cannot be written because
                          the location is ReadOnly.
                        maxLength: 64
                        type: string
                      error:
                        description: Why the location cannot be used.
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
                      keepsVersions:
                        description: Whether the bucket keeps deleted objects as old versions, which use space until a lifecycle rule removes them.
                        type: boolean
                      observedGeneration:
                        description: Generation of the spec that was probed.
                        format: int64
                        type: integer
                      owner:
                        description: The content of `owner.json`.
                        properties:
                          hosts:
                            description: Host IDs of the cluster's control-plane nodes.
                            items:
                              maxLength: 64
                              type: string
                            maxItems: 64
                            type: array
                          uid:
                            description: UID of the cluster's kube-system namespace.
                            maxLength: 64
                            type: string
                        required:
                        - hosts
                        - uid
                        type: object
                      provider:
                        description: 'Kind of store: `S3`, `Azure`, `GCS` or `Directory`.'
                        maxLength: 64
                        type: string
                      settings:
                        description: Whether a restore reverted retention or encryption. Absent if the agent could not check this.
                        properties:
                          digest:
                            description: Identifies the versions of the objects that were compared.
                            maxLength: 64
                            type: string
                          error:
                            description: |-
                              Why the current settings could not be written to settings.json. Until they are written, a restore can revert
                              them without creating a hold.
                            maxLength: 4096
                            type: string
                          holds:
                            description: Settings that a restore reverted, and that Lifeboat does not apply until you accept or change them.
                            items:
                              description: A setting that a restore reverted, and that Lifeboat does not apply.
                              properties:
                                id:
                                  description: To accept the restored setting, set the annotation etcd.lifeboat.dev/accept-restored to this value.
                                  maxLength: 64
                                  type: string
                                message:
                                  description: What was reverted, and what Lifeboat does instead.
                                  maxLength: 4096
                                  type: string
                                schedule:
                                  description: The schedule whose retention is paused. Absent if the hold applies to the location's encryption.
                                  maxLength: 253
                                  type: string
                              required:
                              - id
                              - message
                              type: object
                            maxItems: 64
                            type: array
                        required:
                        - digest
                        type: object
                      takeOver:
                        description: The value of the annotation `etcd.lifeboat.dev/take-over` that the agent saw.
                        maxLength: 64
                        type: string
                      time:
                        description: When the result was received.
                        format: date-time
                        type: string
                      writeError:
                        description: |-
                          Why the location is readable but not writable. Absent if it is writable, or if it is ReadOnly and no write was
                          tried.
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
                    - observedGeneration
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
              keepsVersions:
                description: Whether the bucket keeps deleted objects as old versions, which use space until a lifecycle rule removes them.
                type: boolean
              lastProbeTime:
                description: When the location was last probed.
                format: date-time
                type: string
              observedGeneration:
                description: The generation that the operator last processed; -1 if it has not processed the object yet.
                format: int64
                type: integer
              owner:
                description: |-
                  The cluster and the control-plane nodes that are allowed to write and delete in this location, from
                  `owner.json`.
                properties:
                  hosts:
                    description: Host IDs of the cluster's control-plane nodes.
                    items:
                      maxLength: 64
                      type: string
                    maxItems: 64
                    type: array
                  uid:
                    description: UID of the cluster's kube-system namespace.
                    maxLength: 64
                    type: string
                required:
                - hosts
                - uid
                type: object
              provider:
                description: 'Kind of store: `S3`, `Azure`, `GCS` or `Directory`.'
                maxLength: 64
                type: string
              settings:
                description: Whether a restore reverted retention or encryption, according to `settings.json` in the location.
                properties:
                  digest:
                    description: Identifies the versions of the objects that were compared.
                    maxLength: 64
                    type: string
                  error:
                    description: |-
                      Why the current settings could not be written to settings.json. Until they are written, a restore can revert
                      them without creating a hold.
                    maxLength: 4096
                    type: string
                  holds:
                    description: Settings that a restore reverted, and that Lifeboat does not apply until you accept or change them.
                    items:
                      description: A setting that a restore reverted, and that Lifeboat does not apply.
                      properties:
                        id:
                          description: To accept the restored setting, set the annotation etcd.lifeboat.dev/accept-restored to this value.
                          maxLength: 64
                          type: string
                        message:
                          description: What was reverted, and what Lifeboat does instead.
                          maxLength: 4096
                          type: string
                        schedule:
                          description: The schedule whose retention is paused. Absent if the hold applies to the location's encryption.
                          maxLength: 253
                          type: string
                      required:
                      - id
                      - message
                      type: object
                    maxItems: 64
                    type: array
                required:
                - digest
                type: object
              sights:
                description: |-
                  For directory locations: the directory that each control-plane node sees, as reported by its agent. All nodes
                  must see the same directory.
                items:
                  description: The directory that a control-plane node sees at the location's mount.
                  properties:
                    directoryId:
                      description: The ID that the node read from the marker file, which the first probe writes to the directory.
                      maxLength: 64
                      type: string
                    nodeName:
                      description: Name of the control-plane node.
                      maxLength: 253
                      minLength: 1
                      type: string
                  required:
                  - directoryId
                  - nodeName
                  type: object
                maxItems: 64
                type: array
            type: object
            x-kubernetes-validations:
            - message: execution must match the node, attempt and task of the current assignment
              rule: '!has(self.execution) || (has(oldSelf.execution) && self.execution == oldSelf.execution) || (self.execution.task == ''Import'' && self.execution.attempt == 0) || (has(self.assignment) && self.execution.nodeName == self.assignment.nodeName && self.execution.attempt == self.assignment.attempt && self.execution.task == self.assignment.task)'
        required:
        - spec
        title: EtcdBackupLocation
        type: object
    selectableFields:
    - jsonPath: .status.assignment.nodeName
    served: true
    storage: true
    subresources:
      status: {}
