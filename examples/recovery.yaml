# Recovers the deleted namespace `shop` from a backup. Requires the chart values agent.restore.enabled and
# recovery.serviceAccounts: [shop-recovery]. Nothing is recovered until you approve the plan:
#
#   kubectl -n lifeboat describe etcdrec shop      # shows the plan, and the code for spec.approval
#
# Delete these objects afterwards, because the ServiceAccount can read and write in every namespace. If the namespace
# still exists, a RoleBinding to `admin` in that namespace is enough.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: shop-recovery
  namespace: lifeboat
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: shop-recovery
# Add the kinds of objects that your namespace contained. The plan lists any missing permissions.
rules:
  - apiGroups: [""]
    resources: [namespaces, serviceaccounts, configmaps, secrets, services, persistentvolumeclaims]
    verbs: [list, create, patch]
  - apiGroups: [""]
    resources: [persistentvolumes]
    verbs: [list] # add patch if you set spec.bindVolumes
  - apiGroups: [apps]
    resources: [deployments]
    verbs: [list, create, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: shop-recovery
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: shop-recovery}
subjects:
  - {kind: ServiceAccount, name: shop-recovery, namespace: lifeboat}
---
apiVersion: etcd.lifeboat.dev/v1alpha1
kind: EtcdRecovery
metadata:
  name: shop
  namespace: lifeboat
spec:
  backupRef:
    name: every-six-hours-20261124060000 # replace with a name from `kubectl lifeboat backup list`
  serviceAccountName: shop-recovery
  targetNamespace: shop
  # objects: [secret/payment, deploy/web]
  # approval: plan-0123456789
