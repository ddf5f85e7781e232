# Generated from crds/src by `make gen`. Do not edit.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    helm.sh/resource-policy: keep
  name: etcdrecoveries.etcd.lifeboat.dev
spec:
  group: etcd.lifeboat.dev
  names:
    categories:
    - lifeboat
    kind: EtcdRecovery
    plural: etcdrecoveries
    shortNames:
    - etcdrec
    singular: etcdrecovery
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: Status
      type: string
    - jsonPath: .spec.backupRef.name
      name: Backup
      type: string
    - jsonPath: .status.approvalCode
      name: Code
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
        description: A request to copy individual objects from a backup into the running cluster. It runs once, with the permissions of a ServiceAccount, and does not restore etcd.
        properties:
          spec:
            description: Which objects to recover, and from which backup. Changing any field except `approval` creates a new plan.
            properties:
              approval:
                default: ''
                description: To start the recovery, set this to the value of status.approvalCode. Any other value does not start it.
                maxLength: 64
                type: string
              attempt:
                default: 1
                description: 'Increase this number to create a new plan for the same request. Default: 1.'
                format: int32
                minimum: 1.0
                type: integer
              backupRef:
                description: The EtcdBackup to recover the objects from. The backup is pinned first, and stays pinned afterwards.
                properties:
                  name:
                    description: Name of the object.
                    maxLength: 253
                    minLength: 1
                    type: string
                required:
                - name
                type: object
              bindVolumes:
                default: false
                description: 'Bind recovered PersistentVolumeClaims to their old volumes again, if those still exist. Default: false.'
                type: boolean
              identitySecretRef:
                description: The Secret key that contains the private key (age identity) for an encrypted backup.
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
              objects:
                description: Recover only these objects, as KIND/NAME.
                items:
                  maxLength: 600
                  type: string
                maxItems: 256
                minItems: 1
                type: array
              replace:
                default: false
                description: 'Overwrite objects that exist and differ from the backup. Default: false.'
                type: boolean
              selector:
                description: Recover only the objects that match this label selector, as in `kubectl -l`.
                maxLength: 1024
                minLength: 1
                type: string
              serviceAccountName:
                description: The ServiceAccount in this namespace whose permissions are used to read and write objects in the cluster.
                maxLength: 253
                minLength: 1
                pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                type: string
              targetNamespace:
                description: |-
                  The namespace that the objects were in. If neither objects nor selector is set, everything in the namespace is
                  recovered.
                maxLength: 63
                minLength: 1
                pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                type: string
            required:
            - backupRef
            - serviceAccountName
            type: object
            x-kubernetes-validations:
            - message: 'specify what to recover: set targetNamespace, objects or selector'
              rule: has(self.targetNamespace) || has(self.objects) || has(self.selector)
            - message: set objects or selector, not both
              rule: '!(has(self.objects) && has(self.selector))'
          status:
            default:
              observedGeneration: -1
            description: The observed state of a recovery.
            properties:
              approvalCode:
                description: To start the recovery, copy this value to spec.approval. It is valid only for this plan of this object.
                maxLength: 64
                type: string
              assignment:
                description: The node whose agent the operator has assigned to plan or perform the recovery.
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
                description: Conditions of the types Ready, PlanReady, Complete and Failed.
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
                      outcome:
                        description: The outcome of applying the approved plan.
                        properties:
                          blocked:
                            description: Number of objects that are rejected, or are still being deleted.
                            format: int64
                            type: integer
                          digest:
                            description: Digest of the plan's steps.
                            maxLength: 64
                            type: string
                          lines:
                            description: Human-readable details of the plan or the outcome.
                            items:
                              maxLength: 400
                              type: string
                            maxItems: 300
                            type: array
                          objects:
                            description: Number of objects that are written.
                            format: int64
                            type: integer
                        required:
                        - blocked
                        - digest
                        - lines
                        - objects
                        type: object
                      plan:
                        description: The plan. No objects were written.
                        properties:
                          blocked:
                            description: Number of objects that are rejected, or are still being deleted.
                            format: int64
                            type: integer
                          digest:
                            description: Digest of the plan's steps.
                            maxLength: 64
                            type: string
                          lines:
                            description: Human-readable details of the plan or the outcome.
                            items:
                              maxLength: 400
                              type: string
                            maxItems: 300
                            type: array
                          objects:
                            description: Number of objects that are written.
                            format: int64
                            type: integer
                        required:
                        - blocked
                        - digest
                        - lines
                        - objects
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
              failure:
                description: Why the planning or the recovery failed.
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
              observedGeneration:
                description: The generation that the operator last processed; -1 if it has not processed the object yet.
                format: int64
                type: integer
              outcome:
                description: What the recovery did.
                properties:
                  blocked:
                    description: Number of objects that are rejected, or are still being deleted.
                    format: int64
                    type: integer
                  digest:
                    description: Digest of the plan's steps.
                    maxLength: 64
                    type: string
                  lines:
                    description: Human-readable details of the plan or the outcome.
                    items:
                      maxLength: 400
                      type: string
                    maxItems: 300
                    type: array
                  objects:
                    description: Number of objects that are written.
                    format: int64
                    type: integer
                required:
                - blocked
                - digest
                - lines
                - objects
                type: object
              plan:
                description: What the recovery would do.
                properties:
                  blocked:
                    description: Number of objects that are rejected, or are still being deleted.
                    format: int64
                    type: integer
                  digest:
                    description: Digest of the plan's steps.
                    maxLength: 64
                    type: string
                  lines:
                    description: Human-readable details of the plan or the outcome.
                    items:
                      maxLength: 400
                      type: string
                    maxItems: 300
                    type: array
                  objects:
                    description: Number of objects that are written.
                    format: int64
                    type: integer
                required:
                - blocked
                - digest
                - lines
                - objects
                type: object
              requestDigest:
                description: Digest of the request that this status describes.
                maxLength: 64
                type: string
            type: object
            x-kubernetes-validations:
            - message: execution must match the node, attempt and task of the current assignment
              rule: '!has(self.execution) || (has(oldSelf.execution) && self.execution == oldSelf.execution) || (self.execution.task == ''Import'' && self.execution.attempt == 0) || (has(self.assignment) && self.execution.nodeName == self.assignment.nodeName && self.execution.attempt == self.assignment.attempt && self.execution.task == self.assignment.task)'
        required:
        - spec
        title: EtcdRecovery
        type: object
    selectableFields:
    - jsonPath: .status.assignment.nodeName
    served: true
    storage: true
    subresources:
      status: {}
