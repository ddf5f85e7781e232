# Restores the whole cluster from its last successful backup. Requires the chart value agent.restore.enabled. Nothing
# changes until you approve the plan:
#
#   kubectl apply -f restore.yaml
#   kubectl -n lifeboat get etcdr -o wide                  # shows the backup, the data loss and the approval code
#   kubectl -n lifeboat patch etcdr back --type=merge -p '{"spec":{"approval":"CODE"}}'
apiVersion: etcd.lifeboat.dev/v1alpha1
kind: EtcdRestore
metadata:
  name: back
  namespace: lifeboat
spec:
  cluster:
    from:
      latest:
        scheduleRef:
          name: every-six-hours
