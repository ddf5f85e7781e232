# Backs up to Azure Blob Storage every six hours. Change the account, the container and the key, and then run:
#
#   kubectl apply -f azure.yaml
#
# The container must already exist. If the control-plane nodes have a managed identity, or the agents have a workload
# identity, remove the Secret and credentialsSecretRef. Instead of the account key, the Secret can contain
# AZURE_STORAGE_SAS_TOKEN, or AZURE_TENANT_ID, AZURE_CLIENT_ID and AZURE_CLIENT_SECRET.
apiVersion: v1
kind: Secret
metadata:
  name: azure
  namespace: lifeboat
stringData:
  AZURE_STORAGE_KEY: <account key>
---
apiVersion: etcd.lifeboat.dev/v1alpha1
kind: EtcdBackupLocation
metadata:
  name: azure
  namespace: lifeboat
spec:
  azure:
    account: examplebackups
    container: etcd-backups
    prefix: production # several clusters can share a prefix
    credentialsSecretRef:
      name: azure
---
apiVersion: etcd.lifeboat.dev/v1alpha1
kind: EtcdBackupSchedule
metadata:
  name: every-six-hours
  namespace: lifeboat
spec:
  schedule: "0 */6 * * *"
  runOnCreate: true # take the first backup immediately
  template:
    spec:
      locationRef:
        name: azure
