# Installs Lifeboat and its schedules with Flux. Flux understands the conditions of Lifeboat's objects, so a HelmRelease
# is Ready when its objects are Ready.
#
# Do not store credentials in Git. Create the Secret `offsite` with a tool such as External Secrets, Sealed Secrets or
# SOPS.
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
        enabled: false # true enables EtcdRestores, and makes the agents' pods privileged
---
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata:
  name: lifeboat-backups
  namespace: lifeboat
spec:
  interval: 1h
  # The lifeboat release installs the CRDs.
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
