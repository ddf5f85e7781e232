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
        description: 'Where backups are stored: an S3, Azure or Google bucket, or a directory mounted on every master. An agent probes it regularly.'
        properties:
          spec:
            description: |-
              Where archives go: a bucket of an S3 store, of Azure or of Google, or a directory mounted on every master. Probed by
              an agent.
            properties:
              accessMode:
                default: ReadWrite
                description: 'ReadOnly locations are listed and restored from, never written or pruned. Default: "ReadWrite".'
                enum:
                - ReadWrite
                - ReadOnly
                type: string
              azure:
                description: A container of Azure Blob Storage.
                properties:
                  accessTier:
                    description: Access tier of what is written; without it that of the account.
                    enum:
                    - Hot
                    - Cool
                    - Cold
                    type: string
                  account:
                    description: The storage account. Not needed where the Secret names it.
                    maxLength: 24
                    minLength: 3
                    pattern: ^[a-z0-9]+$
                    type: string
                  caBundleRef:
                    description: ConfigMap with the PEM certificates of the store's CA.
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
                  cloud:
                    description: Which cloud of Microsoft; without it the public one.
                    enum:
                    - AzurePublicCloud
                    - AzureUSGovernmentCloud
                    - AzureChinaCloud
                    type: string
                  container:
                    description: Name of the container; it must exist.
                    maxLength: 63
                    minLength: 3
                    pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                    type: string
                  credentialsSecretRef:
                    description: |-
                      Secret with one of AZURE_STORAGE_KEY, AZURE_STORAGE_SAS_TOKEN and AZURE_STORAGE_CONNECTION_STRING, or with
                      AZURE_TENANT_ID, AZURE_CLIENT_ID and AZURE_CLIENT_SECRET of a service principal; Secrets made for Velero,
                      CloudNativePG and others are read too. AZURE_CLIENT_ID alone names a managed identity. Without a Secret the
                      workload identity of the agent applies, else the managed identity of the master.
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
                      URL of the account's blob service, if it is not the default of its cloud (such as
                      https://ACCOUNT.blob.core.windows.net): a custom domain, or an emulator such as
                      http://azurite:10000/devstoreaccount1.
                    maxLength: 512
                    type: string
                    x-kubernetes-validations:
                    - message: endpoint must be a URL such as https://backups.example.org
                      rule: isURL(self) && (self.startsWith('https://') || self.startsWith('http://'))
                  objectLock:
                    description: Lock every archive against deletion for a number of days (a version-level immutability policy).
                    properties:
                      days:
                        description: For how many days after it is written an archive is locked.
                        format: int32
                        maximum: 36500.0
                        minimum: 1.0
                        type: integer
                      mode:
                        description: 'Governance: users with the permission can lift the lock. Compliance: nobody can.'
                        enum:
                        - Governance
                        - Compliance
                        type: string
                    required:
                    - days
                    - mode
                    type: object
                  prefix:
                    description: Lifeboat stores everything below this prefix. Several clusters may share one.
                    maxLength: 512
                    type: string
                    x-kubernetes-validations:
                    - message: write the prefix without a slash at either end and without empty, '.' or '..' parts, such as clusters/prod
                      rule: '!self.startsWith(''/'') && !self.endsWith(''/'') && !self.contains(''//'') && !self.split(''/'').exists(s, s == ''..'' || s == ''.'')'
                    - message: write the prefix without a blank at either end
                      rule: '!self.matches(''^\\s|\\s$'')'
                required:
                - container
                type: object
              directory:
                description: A directory that the chart mounts on every master (hostPath or NFS, with the same content everywhere).
                properties:
                  mount:
                    description: Name of a mount from the chart's value `agent.directories`.
                    maxLength: 63
                    minLength: 1
                    pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                    type: string
                  subPath:
                    description: Directory below the mount; created if absent.
                    maxLength: 512
                    type: string
                    x-kubernetes-validations:
                    - message: write the path relative to the mount, without '.' or '..' parts
                      rule: '!self.startsWith(''/'') && !self.split(''/'').exists(s, s == ''..'' || s == ''.'')'
                    - message: write the path without a blank at either end
                      rule: '!self.matches(''^\\s|\\s$'')'
                required:
                - mount
                type: object
              encryption:
                description: Encrypts archives before they leave the master.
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
              gcs:
                description: A bucket of Google Cloud Storage.
                properties:
                  bucket:
                    description: Bucket name; it must exist.
                    maxLength: 222
                    minLength: 3
                    pattern: ^[a-z0-9][-_.a-z0-9]*[a-z0-9]$
                    type: string
                  caBundleRef:
                    description: ConfigMap with the PEM certificates of the store's CA.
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
                  credentialsSecretRef:
                    description: |-
                      Secret with the JSON of a service account, or of a workload identity federation, under any key. Without it the
                      agent uses the file named by its GOOGLE_APPLICATION_CREDENTIALS, or else the service account of the master's
                      machine.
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
                      URL of the service, if it is not https://storage.googleapis.com or that of the key's own cloud. With http:// no
                      credentials are sent: that is for emulators.
                    maxLength: 512
                    type: string
                    x-kubernetes-validations:
                    - message: endpoint must be a URL such as https://storage.example.org
                      rule: isURL(self) && (self.startsWith('https://') || self.startsWith('http://'))
                  objectLock:
                    description: Lock every archive against deletion for a number of days (object retention).
                    properties:
                      days:
                        description: For how many days after it is written an archive is locked.
                        format: int32
                        maximum: 36500.0
                        minimum: 1.0
                        type: integer
                      mode:
                        description: 'Governance: users with the permission can lift the lock. Compliance: nobody can.'
                        enum:
                        - Governance
                        - Compliance
                        type: string
                    required:
                    - days
                    - mode
                    type: object
                  prefix:
                    description: Lifeboat stores everything below this prefix. Several clusters may share one.
                    maxLength: 512
                    type: string
                    x-kubernetes-validations:
                    - message: write the prefix without a slash at either end and without empty, '.' or '..' parts, such as clusters/prod
                      rule: '!self.startsWith(''/'') && !self.endsWith(''/'') && !self.contains(''//'') && !self.split(''/'').exists(s, s == ''..'' || s == ''.'')'
                    - message: write the prefix without a blank at either end
                      rule: '!self.matches(''^\\s|\\s$'')'
                required:
                - bucket
                type: object
              s3:
                description: A bucket of an S3 store.
                properties:
                  bucket:
                    description: Bucket name; it must exist.
                    maxLength: 255
                    minLength: 3
                    type: string
                  caBundleRef:
                    description: ConfigMap with the PEM certificates of the store's CA.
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
                  credentialsSecretRef:
                    description: |-
                      Secret with AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and, where used, AWS_SESSION_TOKEN. Without it the
                      instance role or web identity of the agent applies.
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
                    description: URL of the store. Leave it out for AWS.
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
                    description: Accepts any certificate of the store. For experiments only.
                    type: boolean
                  objectLock:
                    description: Lock every archive against deletion for a number of days.
                    properties:
                      days:
                        description: For how many days after it is written an archive is locked.
                        format: int32
                        maximum: 36500.0
                        minimum: 1.0
                        type: integer
                      mode:
                        description: 'Governance: users with the permission can lift the lock. Compliance: nobody can.'
                        enum:
                        - Governance
                        - Compliance
                        type: string
                    required:
                    - days
                    - mode
                    type: object
                  prefix:
                    description: Lifeboat stores everything below this prefix. Several clusters may share one.
                    maxLength: 512
                    type: string
                    x-kubernetes-validations:
                    - message: write the prefix without a slash at either end and without empty, '.' or '..' parts, such as clusters/prod
                      rule: '!self.startsWith(''/'') && !self.endsWith(''/'') && !self.contains(''//'') && !self.split(''/'').exists(s, s == ''..'' || s == ''.'')'
                    - message: write the prefix without a blank at either end
                      rule: '!self.matches(''^\\s|\\s$'')'
                  region:
                    description: Region; needed by AWS, ignored by most others.
                    maxLength: 64
                    minLength: 1
                    type: string
                  serverSideEncryption:
                    description: Have the store encrypt the archives at rest, with its own keys or a KMS key.
                    properties:
                      kmsKeyId:
                        description: Key of the KMS; without it the store's default key.
                        maxLength: 2048
                        minLength: 1
                        type: string
                      type:
                        description: AES256 with the store's keys, or KMS.
                        enum:
                        - AES256
                        - KMS
                        type: string
                    required:
                    - type
                    type: object
                    x-kubernetes-validations:
                    - message: 'kmsKeyId needs type: KMS'
                      rule: self.type == 'KMS' || !has(self.kmsKeyId)
                  storageClass:
                    description: Storage class of the archives, such as STANDARD_IA.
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
            description: What is known of a location.
            properties:
              assignment:
                description: Which master's agent the operator has asked to probe or list the location.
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
              backups:
                description: Number, size and age of this cluster's archives in the location.
                properties:
                  bytes:
                    description: Bytes they take in the store.
                    format: int64
                    type: integer
                  count:
                    description: Archives with a manifest.
                    format: int64
                    type: integer
                  newest:
                    description: Time of the newest.
                    format: date-time
                    type: string
                  oldest:
                    description: Time of the oldest.
                    format: date-time
                    type: string
                required:
                - bytes
                - count
                type: object
              catalog:
                description: When the archives in the location were last listed, and what that found.
                properties:
                  error:
                    description: Why the last listing failed, if it did.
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
                  fullPassTime:
                    description: When the last full listing that left nothing to do was requested.
                    format: date-time
                    type: string
                  note:
                    description: 'Problems that the last full listing found: objects that belong to no backup, manifests that cannot be read.'
                    maxLength: 2048
                    type: string
                  orphans:
                    description: Objects that belong to no backup, as of the last full listing. They are never deleted.
                    format: int64
                    type: integer
                  passId:
                    description: Identity of the last listing.
                    maxLength: 64
                    type: string
                  time:
                    description: When the last listing was asked for.
                    format: date-time
                    type: string
                required:
                - passId
                type: object
              clockSkewSeconds:
                description: The store's clock minus the agent's, seconds.
                format: int64
                type: integer
              conditionalWrites:
                description: Whether the store was proven to refuse creating an object that exists already.
                type: boolean
              conditions:
                description: Ready, Available, Writable, HeldAfterRestore.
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
                description: The S3 endpoint that the location last pointed to; empty for AWS.
                maxLength: 512
                type: string
              endpointChangeTime:
                description: 'When the endpoint last changed: older archives may still be in the previous store.'
                format: date-time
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
                      backups:
                        description: Number, size and age of this cluster's archives in the location.
                        properties:
                          bytes:
                            description: Bytes they take in the store.
                            format: int64
                            type: integer
                          count:
                            description: Archives with a manifest.
                            format: int64
                            type: integer
                          newest:
                            description: Time of the newest.
                            format: date-time
                            type: string
                          oldest:
                            description: Time of the oldest.
                            format: date-time
                            type: string
                        required:
                        - bytes
                        - count
                        type: object
                      catalog:
                        description: What a listing found (Catalog).
                        properties:
                          corrupt:
                            description: Backups whose archive differs from what was written.
                            items:
                              description: An archive that is not as it should be.
                              properties:
                                backupId:
                                  description: The backupId of the backup concerned.
                                  maxLength: 64
                                  type: string
                                message:
                                  description: What is wrong with its archive, or who deleted it.
                                  maxLength: 1024
                                  type: string
                              required:
                              - backupId
                              - message
                              type: object
                            maxItems: 64
                            type: array
                          deleted:
                            description: Backups whose archive was deleted from the command line, with who deleted it and when, from `expired.json`.
                            items:
                              description: An archive that is not as it should be.
                              properties:
                                backupId:
                                  description: The backupId of the backup concerned.
                                  maxLength: 64
                                  type: string
                                message:
                                  description: What is wrong with its archive, or who deleted it.
                                  maxLength: 1024
                                  type: string
                              required:
                              - backupId
                              - message
                              type: object
                            maxItems: 64
                            type: array
                          hasMore:
                            description: Whether work was left over, so that the next listing should follow at once.
                            type: boolean
                          imported:
                            description: EtcdBackups that were created for archives that had none.
                            format: int64
                            type: integer
                          isFull:
                            description: True if everything was listed and compared; false if only what is newer than the previous listing.
                            type: boolean
                          missing:
                            description: Backups whose archive is gone (backupIds).
                            items:
                              maxLength: 64
                              type: string
                            maxItems: 64
                            type: array
                          orphanExamples:
                            description: The keys of some of those objects.
                            items:
                              maxLength: 1024
                              type: string
                            maxItems: 8
                            type: array
                          orphans:
                            description: Objects below `backups/` that belong to no backup and may not be deleted.
                            format: int64
                            type: integer
                          passId:
                            description: Identity of this listing.
                            maxLength: 64
                            type: string
                          recovered:
                            description: Backups that were reported as missing or corrupt, and whose archive is intact again (backupIds).
                            items:
                              maxLength: 64
                              type: string
                            maxItems: 64
                            type: array
                          root:
                            description: URL of the folder that holds the archives. An EtcdBackup whose archive is outside it belongs to another place.
                            maxLength: 2048
                            type: string
                          unreadable:
                            description: Manifests that could not be used.
                            format: int64
                            type: integer
                          unreadableExamples:
                            description: Some of those manifests, each with the reason.
                            items:
                              description: An archive that is not as it should be.
                              properties:
                                backupId:
                                  description: The backupId of the backup concerned.
                                  maxLength: 64
                                  type: string
                                message:
                                  description: What is wrong with its archive, or who deleted it.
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
                        description: The store's clock minus the agent's, seconds.
                        format: int64
                        type: integer
                      conditionalWrites:
                        description: Whether the store was proven to refuse creating an object that exists already.
                        type: boolean
                      directoryId:
                        description: Id of the directory that this master sees; absent for buckets, and if no marker file may be written (ReadOnly).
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
                            description: One of the closed list of reasons.
                            maxLength: 64
                            type: string
                        required:
                        - message
                        - reason
                        type: object
                      keepsVersions:
                        description: Whether the bucket keeps deleted objects as old versions, which take space until a lifecycle rule removes them.
                        type: boolean
                      observedGeneration:
                        description: Generation of the spec that was probed.
                        format: int64
                        type: integer
                      owner:
                        description: What `owner.json` says.
                        properties:
                          hosts:
                            description: Host ids of its masters.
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
                        description: Whether a restore reverted retention or encryption; absent if the agent could not check that.
                        properties:
                          digest:
                            description: Identifies the versions of the objects that were compared.
                            maxLength: 64
                            type: string
                          error:
                            description: |-
                              Why the current settings could not be written to settings.json. Until they are, a restore can revert them without
                              a hold.
                            maxLength: 4096
                            type: string
                          holds:
                            description: Settings that a restore reverted, and that Lifeboat does not follow until you accept or change them.
                            items:
                              description: A setting that a restore reverted, and that Lifeboat does not follow.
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
                                  description: The schedule whose retention is paused; absent if the hold is about the location's encryption.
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
                        description: The annotation `etcd.lifeboat.dev/take-over` as the agent saw it.
                        maxLength: 64
                        type: string
                      time:
                        description: When the answer came.
                        format: date-time
                        type: string
                      writeError:
                        description: Why the location can be read but not written; absent if it can be written, or if that was not tried (ReadOnly).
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
                    - observedGeneration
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
              keepsVersions:
                description: Whether the bucket keeps deleted objects as old versions, which take space until a lifecycle rule removes them.
                type: boolean
              lastProbeTime:
                description: When the location was last probed.
                format: date-time
                type: string
              observedGeneration:
                description: Generation the operator last saw; -1 before the first time.
                format: int64
                type: integer
              owner:
                description: The cluster and masters that may write and delete here, from `owner.json`.
                properties:
                  hosts:
                    description: Host ids of its masters.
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
                      Why the current settings could not be written to settings.json. Until they are, a restore can revert them without
                      a hold.
                    maxLength: 4096
                    type: string
                  holds:
                    description: Settings that a restore reverted, and that Lifeboat does not follow until you accept or change them.
                    items:
                      description: A setting that a restore reverted, and that Lifeboat does not follow.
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
                          description: The schedule whose retention is paused; absent if the hold is about the location's encryption.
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
                description: 'For directory locations: which directory each master sees, as reported by its agent. All must see the same one.'
                items:
                  description: Which directory a master sees under the location's mount.
                  properties:
                    directoryId:
                      description: The id that it read in the marker file, which the first probe writes into the directory.
                      maxLength: 64
                      type: string
                    nodeName:
                      description: Name of the master's Node.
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
            - message: execution may only be written by the node, attempt and task of the current assignment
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
