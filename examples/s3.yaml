# Backs up to AWS S3 every six hours. Change the bucket, the region and the keys, and then run:
#
#   kubectl apply -f s3.yaml
#
# The bucket must already exist. If you use an instance role or a web identity, remove the Secret and
# credentialsSecretRef.
apiVersion: v1
kind: Secret
metadata:
  name: offsite
  namespace: lifeboat
stringData:
  AWS_ACCESS_KEY_ID: <access key>
  AWS_SECRET_ACCESS_KEY: <secret key>
---
apiVersion: etcd.lifeboat.dev/v1alpha1
kind: EtcdBackupLocation
metadata:
  name: offsite
  namespace: lifeboat
spec:
  s3:
    bucket: etcd-backups
    prefix: production # several clusters can share a prefix
    region: eu-central-1
    credentialsSecretRef:
      name: offsite
---
apiVersion: etcd.lifeboat.dev/v1alpha1
kind: EtcdBackupSchedule
metadata:
  name: every-six-hours
  namespace: lifeboat
spec:
  schedule: "0 */6 * * *"
  timeZone: Europe/Berlin
  runOnCreate: true # take the first backup immediately
  # Backups that none of these rules keeps are deleted. These are the default values.
  retention:
    keepLast: 7
    keepDaily: 7
    keepWeekly: 4
    keepMonthly: 6
  template:
    spec:
      locationRef:
        name: offsite
