# Lifeboat and its schedules by Argo CD. First argocd-cm.yaml, or Argo CD says nothing of their health.
#
# Credentials do not belong into Git: make the Secret `offsite` with what you make Secrets with (External Secrets, Sealed Secrets, SOPS).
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
            enabled: false # true: EtcdRestores can be carried out, and the agents' pods are privileged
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
    # The kinds come with the other application.
    retry:
      limit: 10
    syncOptions:
      - SkipDryRunOnMissingResource=true
      - ServerSideApply=true
