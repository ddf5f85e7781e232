# Installs Lifeboat and its schedules with Argo CD. First merge argocd-cm.yaml, so that Argo CD reports their health.
#
# Do not store credentials in Git. Create the Secret `offsite` with a tool such as External Secrets, Sealed Secrets or
# SOPS.
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata:
  name: lifeboat
  namespace: argocd
spec:
  project: default
  destination:
    server: https://kubernetes.default.svc
    namespace: lifeboat
  source:
    repoURL: registry.example.org/lifeboat/charts
    chart: lifeboat
    targetRevision: 0.3.0
    helm:
      valuesObject:
        agent:
          restore:
            enabled: false # true enables EtcdRestores, and makes the agents' pods privileged
  syncPolicy:
    automated: {}
    managedNamespaceMetadata:
      labels:
        pod-security.kubernetes.io/enforce: privileged
    syncOptions:
      - CreateNamespace=true
      - ServerSideApply=true
---
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata:
  name: lifeboat-backups
  namespace: argocd
spec:
  project: default
  destination:
    server: https://kubernetes.default.svc
    namespace: lifeboat
  source:
    repoURL: registry.example.org/lifeboat/charts
    chart: lifeboat-backups
    targetRevision: 0.3.0
    helm:
      valuesObject:
        locations:
          offsite:
            s3:
              bucket: etcd-backups
              prefix: production
              region: eu-central-1
              credentialsSecretRef:
                name: offsite
        schedules:
          every-six-hours:
            schedule: "0 */6 * * *"
            timeZone: Europe/Berlin
            runOnCreate: true
            template:
              spec:
                locationRef:
                  name: offsite
  syncPolicy:
    automated: {}
    # Retry until the lifeboat application has installed the CRDs.
    retry:
      limit: 10
    syncOptions:
      - SkipDryRunOnMissingResource=true
      - ServerSideApply=true
