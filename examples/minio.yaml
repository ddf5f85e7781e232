# Backs up every hour to MinIO, or to another S3-compatible store with its own CA. Change the endpoint, the bucket, the
# keys and the certificate, and then run:
#
#   kubectl apply -f minio.yaml
#
# The bucket must already exist. An http:// endpoint also works, but then every Secret of the cluster is sent in plain
# text, unless you encrypt the backups (see encryption.yaml).
#
# MinIO 2023-08-23 can store backups, but cannot be used to coordinate a restore. MinIO 2025-01-20 supports both
# (docs/reference/stores.md).
#
# WARNING: If the store runs in the cluster that you back up, you lose the backups together with the cluster. Run the
# store elsewhere, or copy its bucket to another place.
apiVersion: v1
kind: Secret
metadata:
  name: minio
  namespace: lifeboat
stringData:
  AWS_ACCESS_KEY_ID: <access key>
  AWS_SECRET_ACCESS_KEY: <secret key>
---
# If a public CA signed the store's certificate, remove this ConfigMap and caBundleRef.
apiVersion: v1
kind: ConfigMap
metadata:
  name: minio-ca
  namespace: lifeboat
data:
  ca.crt: |
    -----BEGIN CERTIFICATE-----
    <the CA that signed the store's certificate>
    -----END CERTIFICATE-----
---
apiVersion: etcd.lifeboat.dev/v1alpha1
kind: EtcdBackupLocation
metadata:
  name: minio
  namespace: lifeboat
spec:
  s3:
    endpoint: https://minio.example.org:9000
    forcePathStyle: true
    bucket: etcd-backups
    prefix: production
    caBundleRef:
      name: minio-ca
      key: ca.crt
    credentialsSecretRef:
      name: minio
---
apiVersion: etcd.lifeboat.dev/v1alpha1
kind: EtcdBackupSchedule
metadata:
  name: hourly
  namespace: lifeboat
spec:
  schedule: "@hourly"
  runOnCreate: true
  retention:
    keepLast: 24
    keepDaily: 14
  template:
    spec:
      locationRef:
        name: minio
