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
    - age1humulsts3qvhpkv3hw8ef9ufhctqxzphn53xd4vwyg6utqmyzu5smyg8q3
