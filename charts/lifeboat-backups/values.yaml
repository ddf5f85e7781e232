# Install it into the namespace of Lifeboat, after the chart lifeboat, whose CRDs it needs: objects in other namespaces are
# ignored. A chart of its own, because Helm cannot create objects of a kind that the same release brings.
#
# Each entry is the `spec` of an object of that name, as `kubectl explain etcdbackuplocation.spec` and
# `kubectl explain etcdbackupschedule.spec` tell it; values.schema.json is made from the same CRDs and refuses what they
# do not know. `null` removes an entry of an earlier values file.
#
# Credentials do not belong here, where Helm would keep them in its release: make the Secret in another way and name it.

# Where backups go.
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
#      credentialsSecretRef: {name: azure}   # AZURE_STORAGE_KEY, …; without it the identity of agent or master
#  google:
#    gcs:
#      bucket: etcd-backups
#      credentialsSecretRef: {name: google}  # the JSON of a service account

# When, and how many are kept. Names of at most 40 characters.
schedules: {}
#  every-six-hours:
#    schedule: "0 */6 * * *"
#    timeZone: Europe/Berlin
#    rehearsal: {schedule: "30 3 * * 0"}     # needs agent.restore.enabled of the chart lifeboat
#    template:
#      spec:
#        locationRef: {name: offsite}

# On every object, such as the sync wave of a GitOps tool.
labels: {}
annotations: {}
