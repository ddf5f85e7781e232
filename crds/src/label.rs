//! Labels and annotations under `etcd.lifeboat.dev/`.

/// Label on a backup: name of the schedule that made it.
pub const SCHEDULE: &str = "etcd.lifeboat.dev/schedule";
/// Annotation on a backup made by a schedule: the UID of that schedule, for one that is deleted and made anew is
/// another.
pub const SCHEDULE_UID: &str = "etcd.lifeboat.dev/schedule-uid";
/// Annotation on a backup made by a schedule: the slot it serves, RFC 3339.
pub const SLOT: &str = "etcd.lifeboat.dev/slot";
/// Annotation on a backup made by a schedule with rehearsals: a [`crate::rehearsal::RehearsalPreparation`].
pub const REHEARSAL: &str = "etcd.lifeboat.dev/rehearsal";
/// Annotation on a CustomResourceDefinition in an opened backup: its `spec.conversion` as it was.
pub const CONVERSION: &str = "etcd.lifeboat.dev/conversion";
/// Annotation on a schedule: any new value starts a run ("Backup now").
pub const RUN_NOW: &str = "etcd.lifeboat.dev/run-now";
/// Annotation on a backup: keep it for ever; the value says why.
pub const PIN: &str = "etcd.lifeboat.dev/pin";
/// Annotation on a backup: who asked last to open it, and the hash of his key; written by `kubectl lifeboat open`
/// alone.
pub const OPEN: &str = "etcd.lifeboat.dev/open";
/// Annotation on a backup: delete archive and record; the value must be the backupId.
pub const DELETE_ARCHIVE: &str = "etcd.lifeboat.dev/delete-archive";
/// Annotation on a backup found in the bucket: its backupId.
pub const IMPORTED: &str = "etcd.lifeboat.dev/imported";
/// Annotation on a complete backup, `NAME/BACKUPID`: a copy of that name which has lost its status is a record of the
/// same archive, and no new run.
pub const RECORD: &str = "etcd.lifeboat.dev/record";
/// Annotation on a location: claims a prefix that other hosts own; the value must be the UID of the cluster's
/// kube-system. `undo-rebuild-TIME` takes a location back from the masters that were rebuilt at that time.
pub const TAKE_OVER: &str = "etcd.lifeboat.dev/take-over";
/// Annotation on a location: accepts settings that a restore reverted; the value must be the ID of the hold, or several
/// separated by commas.
pub const ACCEPT_RESTORED: &str = "etcd.lifeboat.dev/accept-restored";
/// Annotation on a schedule or a location: the generation that `restore reapply` wrote. Its settings come from older
/// data, so they are held like restored ones if they are weaker.
pub const REAPPLIED_GENERATION: &str = "etcd.lifeboat.dev/reapplied-generation";
/// Annotation on a restore: restore a backup of another cluster; the value must be the UID of that cluster's
/// kube-system.
pub const ALLOW_OTHER_CLUSTER: &str = "etcd.lifeboat.dev/allow-other-cluster";
/// Annotation on a restore: restore a backup whose manifest no known key signed; the value must be the snapshot's
/// SHA-256.
pub const TRUST: &str = "etcd.lifeboat.dev/trust";
/// Annotation on the Secret of a new installation, `true`: archives hold the control plane's files, unless the agents
/// are told otherwise.
pub const CONTROL_PLANE_FILES: &str = "etcd.lifeboat.dev/control-plane-files";
/// Annotation on a restore that the operator made again after etcd was put back: its restoreId.
pub const RECREATED: &str = "etcd.lifeboat.dev/recreated";
/// Annotation on an EtcdMember: the restoreId of the last restore that an EtcdRestore was made again for, so that one
/// that a human deletes stays away.
pub const TOLD: &str = "etcd.lifeboat.dev/told-restore";
/// Label on a pod that restarts the kubelet of a worker: the restoreId of the restore that it is for.
pub const KUBELET_RESTART: &str = "etcd.lifeboat.dev/kubelet-restart";
