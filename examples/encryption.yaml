# Encrypts backups, and keeps the private key outside the cluster. A backup contains every Secret of the cluster. Change
# the bucket, the credentials and the public keys, and then run:
#
#   kubectl apply -f encryption.yaml
#
# `age-keygen -o lifeboat-1.txt` creates a private key and prints its public key. Create two keys on a machine outside
# the cluster, and store the files in two different places.
#
# WARNING: If you lose both private keys, you cannot restore any of these backups.
apiVersion: v1
kind: Secret
metadata:
  name: vault
  namespace: lifeboat
stringData:
  AWS_ACCESS_KEY_ID: <access key>
  AWS_SECRET_ACCESS_KEY: <secret key>
---
apiVersion: etcd.lifeboat.dev/v1alpha1
kind: EtcdBackupLocation
metadata:
  name: vault
  namespace: lifeboat
spec:
  s3:
    bucket: etcd-backups
    prefix: production-encrypted
    region: eu-central-1
    credentialsSecretRef:
      name: vault
  encryption:
    # Put your public keys here. Any one of the matching private keys can decrypt a backup. No backup is taken until you
    # replace the placeholder.
    recipients:
      - <public key>
---
apiVersion: etcd.lifeboat.dev/v1alpha1
kind: EtcdBackupSchedule
metadata:
  name: nightly-encrypted
  namespace: lifeboat
spec:
  schedule: "30 1 * * *"
  timeZone: Europe/Berlin
  runOnCreate: true
  template:
    spec:
      locationRef:
        name: vault
