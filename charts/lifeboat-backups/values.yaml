# Install the lifeboat chart first, because this chart needs its CRDs. Then install this chart in the same namespace:
# Lifeboat ignores objects in other namespaces. This is a separate chart because Helm cannot create objects whose CRDs
# are part of the same release.
#
# Each entry is the `spec` of an object with that name. To see the fields, run `kubectl explain etcdbackuplocation.spec`
# or `kubectl explain etcdbackupschedule.spec`. The chart rejects unknown fields. To remove an entry of an earlier
# values file, set it to `null`.
#
# Do not put credentials here, because Helm stores values in the release. Create the Secret separately, and refer to it
# by name.

# Where backups are stored. Each entry is the spec of an EtcdBackupLocation.
locations: {}
#  offsite:
#    s3:
#      bucket: etcd-backups
#      prefix: prod
#      region: eu-central-1
#      credentialsSecretRef: {name: offsite}
#  azure:
#    azure:
#      account: backups
#      container: etcd-backups
#      credentialsSecretRef: {name: azure}   # AZURE_STORAGE_KEY, …; omit to use the agent's or node's identity
#  google:
#    gcs:
#      bucket: etcd-backups
#      credentialsSecretRef: {name: google}  # the JSON key of a service account

# When backups are taken, and how many are kept. Each entry is the spec of an EtcdBackupSchedule. Names can have at most
# 40 characters.
schedules: {}
#  every-six-hours:
#    schedule: "0 */6 * * *"
#    timeZone: Europe/Berlin
#    rehearsal: {schedule: "30 3 * * 0"}     # requires agent.restore.enabled in the lifeboat chart
#    template:
#      spec:
#        locationRef: {name: offsite}

# Labels and annotations to add to every object, such as the sync wave of a GitOps tool.
labels: {}
annotations: {}
