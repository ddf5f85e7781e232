# A namespace that is deleted and taken back, by recover_namespace.rs and by the journey deleted-namespace.sh, which puts
# a name of its own for every word "shop". Apply it until it succeeds: the Toy is refused before its kind is served.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: toys.shop.example.org}
spec:
  group: shop.example.org
  scope: Namespaced
  names: {kind: Toy, plural: toys, singular: toy}
  versions:
  - name: v1
    served: true
    storage: true
    schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
---
apiVersion: v1
kind: Namespace
metadata: {name: shop, labels: {team: toys}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: settings, namespace: shop}, data: {a: "1"}}
---
{apiVersion: v1, kind: Secret, metadata: {name: payment, namespace: shop}, stringData: {key: secret}}
---
{apiVersion: v1, kind: Service, metadata: {name: web, namespace: shop},
  spec: {type: NodePort, selector: {app: web}, ports: [{port: 80}]}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: shop}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      terminationGracePeriodSeconds: 1
      tolerations: [{key: node-role.kubernetes.io/control-plane, operator: Exists}]
      containers:
      - {name: web, image: "registry.example.org/lifeboat/workload:1", imagePullPolicy: Never, command: [sleep, "1000"]}
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: report, namespace: shop}
spec:
  schedule: "0 0 1 1 *"
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: Never
          tolerations: [{key: node-role.kubernetes.io/control-plane, operator: Exists}]
          containers:
          - {name: report, image: "registry.example.org/lifeboat/workload:1", imagePullPolicy: Never, command: [date]}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: shop-data}
spec:
  capacity: {storage: 1Gi}
  accessModes: [ReadWriteOnce]
  persistentVolumeReclaimPolicy: Retain
  storageClassName: shop
  hostPath: {path: /tmp/volume}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data, namespace: shop}
spec: {accessModes: [ReadWriteOnce], storageClassName: shop, resources: {requests: {storage: 1Gi}}}
---
apiVersion: shop.example.org/v1
kind: Toy
metadata: {name: bear, namespace: shop, finalizers: [shop.example.org/wrap]}
spec: {fur: brown}
