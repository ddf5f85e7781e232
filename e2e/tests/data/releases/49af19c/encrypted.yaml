apiVersion: etcd.lifeboat.dev/v1alpha1
kind: EtcdBackupLocation
metadata:
  name: encrypted
spec:
  directory:
    mount: encrypted
    path: /var/lib/lifeboat/released/encrypted
  encryption:
    recipients:
    - age196mar8qu0mxlxyk8wvx3kpujpxg2quwva3z85yw90mrjn6773dhq659kk2
