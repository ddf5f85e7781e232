# Chart values for nfs.yaml. They mount the NFS export in the agent on every control-plane node.
#
#   helm upgrade lifeboat … --namespace lifeboat --reset-then-reuse-values --values nfs-values.yaml
agent:
  directories:
    - name: archives
      nfs:
        server: nas.example.org
        path: /export/etcd
