# The deleted namespace `shop` back out of a backup. Needs the chart's values agent.restore.enabled and
# recovery.serviceAccounts: [shop-recovery]. Nothing comes back before you approve:
#
#   kubectl -n lifeboat describe etcdrec shop      # the plan, and the code for spec.approval
#
# Remove all of this afterwards: the account can read and write in every namespace. Where the namespace is still there,
# a RoleBinding to `admin` in it is enough.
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
# Add the kinds that your namespace held: the plan names the rights that it misses.
rules:
  - apiGroups: [""]
    resources: [namespaces, serviceaccounts, configmaps, secrets, services, persistentvolumeclaims]
    verbs: [list, create, patch]
  - apiGroups: [""]
    resources: [persistentvolumes]
    verbs: [list] # and patch, for spec.bindVolumes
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
    name: every-six-hours-20261124060000 # change: one of `kubectl lifeboat list`
  serviceAccountName: shop-recovery
  targetNamespace: shop
  # objects: [secret/payment, deploy/web]
  # approval: plan-0123456789
