# Adds health checks for Lifeboat's objects to Argo CD, which would otherwise treat them all as healthy. Also adds the
# action "Back up now" to schedules. Merge this file into the existing ConfigMap:
#
#   kubectl -n argocd patch configmap argocd-cm --patch-file argocd-cm.yaml
#
# To let a role use the action, add this line to argocd-rbac-cm:
#
#   p, ROLE, applications, action/etcd.lifeboat.dev/EtcdBackupSchedule/backup-now, */*, allow
apiVersion: v1
kind: ConfigMap
metadata:
  name: argocd-cm
  namespace: argocd
  labels:
    app.kubernetes.io/name: argocd-cm
    app.kubernetes.io/part-of: argocd
data:
  resource.customizations.health.etcd.lifeboat.dev_EtcdBackup: &health |
    local conditions = {}
    if obj.status ~= nil and obj.status.conditions ~= nil then
      for _, condition in ipairs(obj.status.conditions) do
        conditions[condition.type] = condition
      end
    end
    local ready = conditions.Ready
    if ready == nil or (obj.status.observedGeneration ~= nil and obj.status.observedGeneration ~= obj.metadata.generation) then
      return {status = "Progressing", message = "Waiting for the Lifeboat operator"}
    end
    local health = {status = "Progressing", message = ready.message}
    if conditions.Stalled ~= nil and conditions.Stalled.status == "True" then
      health.status = "Degraded"
    elseif ready.reason == "AwaitingApproval" then
      health.status = "Suspended"
    elseif ready.status == "True" then
      -- This includes suspended schedules. Otherwise Argo CD would wait for them, and the sync would never finish.
      health.status = "Healthy"
    end
    return health
  resource.customizations.health.etcd.lifeboat.dev_EtcdBackupLocation: *health
  resource.customizations.health.etcd.lifeboat.dev_EtcdBackupSchedule: *health
  resource.customizations.health.etcd.lifeboat.dev_EtcdMember: *health
  resource.customizations.health.etcd.lifeboat.dev_EtcdRecovery: *health
  resource.customizations.health.etcd.lifeboat.dev_EtcdRestore: *health
  resource.customizations.actions.etcd.lifeboat.dev_EtcdBackupSchedule: |
    discovery.lua: |
      return {["backup-now"] = {["displayName"] = "Back up now", ["iconClass"] = "fa fa-fw fa-save"}}
    definitions:
      - name: backup-now
        action.lua: |
          local os = require("os")
          if obj.metadata.annotations == nil then
            obj.metadata.annotations = {}
          end
          obj.metadata.annotations["etcd.lifeboat.dev/run-now"] = os.date("!%Y-%m-%dT%XZ")
          return obj
