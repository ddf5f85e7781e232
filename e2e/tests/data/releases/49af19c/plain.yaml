apiVersion: etcd.lifeboat.dev/v1alpha1
kind: EtcdBackupLocation
metadata:
  name: plain
spec:
  directory:
    mount: plain
    path: /var/lib/lifeboat/released/plain
