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
        description: 'Where archives go: a bucket of an S3 store, of Azure or of Google, or a directory mounted on every master. Probed by an agent.'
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
                      URL of the account's blob service where it is not https://ACCOUNT.blob.core.windows.net or its like in another
                      cloud: a domain of your own, or an emulator such as http://azurite:10000/devstoreaccount1.
                    maxLength: 512
                    type: string
                    x-kubernetes-validations:
                    - message: endpoint must be a URL such as https://backups.example.org
                      rule: isURL(self) && (self.startsWith('https://') || self.startsWith('http://'))
                  objectLock:
                    description: Object lock set on every archive.
                    properties:
                      days:
                        description: Days an archive is locked.
                        format: int32
                        maximum: 36500.0
                        minimum: 1.0
                        type: integer
                      mode:
                        description: Governance can be lifted by those with the right, Compliance by nobody.
                        enum:
                        - Governance
                        - Compliance
                        type: string
                    required:
                    - days
                    - mode
                    type: object
                  prefix:
                    description: Everything of Lifeboat lies below this prefix. Several clusters may share one.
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
                      file that GOOGLE_APPLICATION_CREDENTIALS of the agent names applies, else the service account of the master's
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
                      URL of the service where it is not https://storage.googleapis.com or that of the key's own cloud. By http:// no
                      credentials are sent: that is for emulators.
                    maxLength: 512
                    type: string
                    x-kubernetes-validations:
                    - message: endpoint must be a URL such as https://storage.example.org
                      rule: isURL(self) && (self.startsWith('https://') || self.startsWith('http://'))
                  objectLock:
                    description: Object lock set on every archive.
                    properties:
                      days:
                        description: Days an archive is locked.
                        format: int32
                        maximum: 36500.0
                        minimum: 1.0
                        type: integer
                      mode:
                        description: Governance can be lifted by those with the right, Compliance by nobody.
                        enum:
                        - Governance
                        - Compliance
                        type: string
                    required:
                    - days
                    - mode
                    type: object
                  prefix:
                    description: Everything of Lifeboat lies below this prefix. Several clusters may share one.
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
                    description: URL of the store where it is not AWS.
                    maxLength: 512
                    type: string
                    x-kubernetes-validations:
                    - message: endpoint must be a URL such as https://minio.example.org:9000
                      rule: isURL(self) && (self.startsWith('https://') || self.startsWith('http://'))
                  forcePathStyle:
                    default: false
                    description: 'Addresses the bucket in the path instead of the host name, as most stores other than AWS need it. Default: false.'
                    type: boolean
                  insecureSkipTLSVerify:
                    description: Accepts any certificate of the store. For experiments only.
                    type: boolean
                  objectLock:
                    description: Object lock set on every archive.
                    properties:
                      days:
                        description: Days an archive is locked.
                        format: int32
                        maximum: 36500.0
                        minimum: 1.0
                        type: integer
                      mode:
                        description: Governance can be lifted by those with the right, Compliance by nobody.
                        enum:
                        - Governance
                        - Compliance
                        type: string
                    required:
                    - days
                    - mode
                    type: object
                  prefix:
                    description: Everything of Lifeboat lies below this prefix. Several clusters may share one.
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
                    description: Encryption by the store.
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
                description: The agent asked to probe or list.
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
              backups:
                description: This cluster's archives in it.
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
                description: The last listings.
                properties:
                  error:
                    description: Why the last listing failed, where it did.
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
                    description: When the last listing of everything, with nothing left to do, was asked for.
                    format: date-time
                    type: string
                  note:
                    description: |-
                      What an administrator should know of the last listing of everything: objects that belong to no backup, manifests
                      that cannot be read.
                    maxLength: 2048
                    type: string
                  orphans:
                    description: Objects that belong to no backup, of the last listing of everything. They are never deleted.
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
                description: The store's clock less the agent's, seconds.
                format: int64
                type: integer
              conditionalWrites:
                description: Whether the store proved that it creates an object only where none is.
                type: boolean
              conditions:
                description: Ready, Available, Writable.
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
                description: Endpoint of the S3 store that the location led to last; empty for AWS.
                maxLength: 512
                type: string
              endpointChangeTime:
                description: 'When it came to lead to another one: older archives may lie in the store of before.'
                format: date-time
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
                      backups:
                        description: This cluster's archives.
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
                            description: Backups whose archive is another than the one that was written.
                            items:
                              description: An archive that is not as it should be.
                              properties:
                                backupId:
                                  description: Which backup.
                                  maxLength: 64
                                  type: string
                                message:
                                  description: What is wrong with it.
                                  maxLength: 1024
                                  type: string
                              required:
                              - backupId
                              - message
                              type: object
                            maxItems: 64
                            type: array
                          deleted:
                            description: Backups whose archive was deleted by the command line, and by whom and when in the words of `expired.json`.
                            items:
                              description: An archive that is not as it should be.
                              properties:
                                backupId:
                                  description: Which backup.
                                  maxLength: 64
                                  type: string
                                message:
                                  description: What is wrong with it.
                                  maxLength: 1024
                                  type: string
                              required:
                              - backupId
                              - message
                              type: object
                            maxItems: 64
                            type: array
                          hasMore:
                            description: Whether something was left over, so that the next pass should come at once.
                            type: boolean
                          imported:
                            description: Records that were made for archives that had none.
                            format: int64
                            type: integer
                          isFull:
                            description: Whether everything was listed and compared, or only what is newer than the pass before saw.
                            type: boolean
                          missing:
                            description: Backups whose archive is gone (backupIds).
                            items:
                              maxLength: 64
                              type: string
                            maxItems: 64
                            type: array
                          orphanExamples:
                            description: Some of their keys.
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
                            description: Identity of the pass.
                            maxLength: 64
                            type: string
                          recovered:
                            description: Backups that were told as missing or corrupt, and whose archive is as it should be (backupIds).
                            items:
                              maxLength: 64
                              type: string
                            maxItems: 64
                            type: array
                          root:
                            description: 'Where the archives lie, as other tools find it: what a record names elsewhere is of another place.'
                            maxLength: 2048
                            type: string
                          unreadable:
                            description: Manifests that could not be used.
                            format: int64
                            type: integer
                          unreadableExamples:
                            description: Some of them, with the reason.
                            items:
                              description: An archive that is not as it should be.
                              properties:
                                backupId:
                                  description: Which backup.
                                  maxLength: 64
                                  type: string
                                message:
                                  description: What is wrong with it.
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
                        description: The store's clock less the agent's, seconds.
                        format: int64
                        type: integer
                      conditionalWrites:
                        description: Whether conditional creation was proven.
                        type: boolean
                      directoryId:
                        description: Which directory this master sees; absent for buckets, and where nobody may leave a mark (ReadOnly).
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
                        description: Whether the bucket keeps what is deleted as old versions, which take room until a rule of it removes them.
                        type: boolean
                      observedGeneration:
                        description: Generation of the spec that was tried.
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
                        description: Kind of store.
                        maxLength: 64
                        type: string
                      takeOver:
                        description: The annotation `etcd.lifeboat.dev/take-over` as the agent saw it.
                        maxLength: 64
                        type: string
                      time:
                        description: When the answer came.
                        format: date-time
                        type: string
                      writeError:
                        description: Why it can be read but not written; absent where it can, or where that was not tried (ReadOnly).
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
                description: Whether the bucket keeps what is deleted as old versions, which take room until a rule of it removes them.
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
                description: Whose prefix it is.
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
                description: 'Kind of store, for the column: `S3`, `Azure`, `GCS` or `Directory`.'
                maxLength: 64
                type: string
              sights:
                description: Which directory each master sees, as far as its agent has told; all must see the same. Of directories alone.
                items:
                  description: Which directory a master sees under the location's mount.
                  properties:
                    directoryId:
                      description: What it read in the mark that the first probe leaves there.
                      maxLength: 64
                      type: string
                    nodeName:
                      description: The master.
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
