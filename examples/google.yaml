# Backs up to Google Cloud Storage every six hours. Change the bucket and the key, and then run:
#
#   kubectl apply -f google.yaml
#
# The bucket must already exist, and the service account must have the Storage Object User role on it. If the VMs of the
# control-plane nodes have a service account, remove the Secret and credentialsSecretRef.
apiVersion: v1
kind: Secret
metadata:
  name: google
  namespace: lifeboat
stringData:
  key.json: |
    <the JSON key of the service account>
---
apiVersion: etcd.lifeboat.dev/v1alpha1
kind: EtcdBackupLocation
metadata:
  name: google
  namespace: lifeboat
spec:
  gcs:
    bucket: example-etcd-backups
    prefix: production # several clusters can share a prefix
    credentialsSecretRef:
      name: google
---
apiVersion: etcd.lifeboat.dev/v1alpha1
kind: EtcdBackupSchedule
metadata:
  name: every-six-hours
  namespace: lifeboat
spec:
  schedule: "0 */6 * * *"
  runOnCreate: true # take the first backup immediately
  template:
    spec:
      locationRef:
        name: google
