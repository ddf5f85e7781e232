# Lifeboat and its schedules by Flux, which reads the conditions of these kinds as they are: a HelmRelease is Ready when they are.
#
# Credentials do not belong into Git: make the Secret `offsite` with what you make Secrets with (External Secrets, Sealed Secrets, SOPS).
apiVersion: v1
kind: Namespace
metadata:
  name: lifeboat
  labels:
    pod-security.kubernetes.io/enforce: privileged
---
apiVersion: source.toolkit.fluxcd.io/v1
kind: HelmRepository
metadata:
  name: lifeboat
  namespace: lifeboat
spec:
  type: oci
  url: oci://registry.example.org/lifeboat/charts
  interval: 1h
---
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata:
  name: lifeboat
  namespace: lifeboat
spec:
  interval: 1h
  chart:
    spec:
      chart: lifeboat
      version: 0.3.0
      sourceRef:
        kind: HelmRepository
        name: lifeboat
  values:
    agent:
      restore:
        enabled: false # true: EtcdRestores can be carried out, and the agents' pods are privileged
---
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata:
  name: lifeboat-backups
  namespace: lifeboat
spec:
  interval: 1h
  # The kinds come with it.
  dependsOn:
    - name: lifeboat
  chart:
    spec:
      chart: lifeboat-backups
      version: 0.3.0
      sourceRef:
        kind: HelmRepository
        name: lifeboat
  values:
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
