# Archives that nobody reads without a key which is not in this cluster: an archive holds every Secret. Change keys and bucket, then:
# kubectl apply -f encryption.yaml
#
# `age-keygen -o lifeboat-1.txt` makes a key and prints its public half. Make two, on a machine outside of the cluster, and keep the files
# in two places: whoever loses both loses every archive.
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
    # Put your public keys here; any one of them opens an archive. Until then no backup is made.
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
