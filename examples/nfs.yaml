# Backs up to an NFS export every night. First mount the export with the chart values in nfs-values.yaml, and then run:
#
#   kubectl apply -f nfs.yaml
#
# Restores run directly on the control-plane nodes. To be able to restore, mount the export on each node, and use
# `hostPath` instead of `nfs` in the chart values.
apiVersion: etcd.lifeboat.dev/v1alpha1
kind: EtcdBackupLocation
metadata:
  name: nas
  namespace: lifeboat
spec:
  directory:
    mount: archives # the name of an entry in agent.directories
    subPath: production
---
apiVersion: etcd.lifeboat.dev/v1alpha1
kind: EtcdBackupSchedule
metadata:
  name: nightly
  namespace: lifeboat
spec:
  schedule: "0 2 * * *"
  timeZone: Europe/Berlin
  runOnCreate: true
  template:
    spec:
      locationRef:
        name: nas
