locations:
  offsite:
    s3:
      bucket: etcd-backups
      prefix: prod
      region: eu-central-1
      credentialsSecretRef: {name: offsite}
  on-premises:
    s3:
      bucket: etcd-backups
      endpoint: https://minio.example.org:9000
      forcePathStyle: true
      caBundleRef: {name: on-premises, key: ca.crt}
      credentialsSecretRef: {name: on-premises}
      serverSideEncryption: {type: KMS, kmsKeyId: etcd}
schedules:
  every-six-hours:
    schedule: "0 */6 * * *"
    timeZone: Europe/Berlin
    runOnCreate: true
    rehearsal: {schedule: "30 3 * * 0"}
    retention: {keepLast: 7, keepDaily: 14, maxAgeDays: 90}
    template:
      metadata:
        labels: {team: platform}
      spec:
        locationRef: {name: offsite}
        verification: Content
        limits: {bytesPerSecond: 50Mi, timeoutSeconds: 3600}
  nightly:
    schedule: "@daily"
    suspend: true
    template:
      spec:
        locationRef: {name: on-premises}
        source: {memberPolicy: Any}
        limits: {bytesPerSecond: 0}
labels: {environment: production}
annotations: {argocd.argoproj.io/sync-wave: "2"}
