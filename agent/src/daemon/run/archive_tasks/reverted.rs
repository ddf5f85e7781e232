//! Refuses deletions that only a restore asks for. The agent checks this itself, because in the first seconds after a
//! restore the operator sees nothing but the restored objects.

use jiff::Timestamp;
use kube::ResourceExt;
use lifeboat_archives::archive_tasks::{ArchiveHandle, ArchiveTaskError};
use lifeboat_archives::location::ownership::OwnershipChecker;
use lifeboat_archives::location::settings::SettingsFile;
use lifeboat_crds::{EtcdBackup, label};
use lifeboat_decisions::restore_hold::annotation_time;
use lifeboat_decisions::retention::is_deletion_requested;

use super::{ArchiveTaskRunner, OWNER_PATIENCE};

impl ArchiveTaskRunner {
    /// Fails if a restore brought back the annotation, or reverted the schedule, that asks for the deletion.
    pub(super) async fn check_not_reverted(
        &self,
        backup: &EtcdBackup,
        archive: &ArchiveHandle,
    ) -> Result<(), ArchiveTaskError> {
        if is_deletion_requested(backup) {
            // It may have been withdrawn between the backup and the restore.
            return match self.set_before_restore(backup, label::DELETE_ARCHIVE, archive).await? {
                Some(_) => Err(ArchiveTaskError::AnnotationReverted(label::DELETE_ARCHIVE)),
                None => Ok(()),
            };
        }
        let Some(schedule) = backup.labels().get(label::SCHEDULE) else { return Ok(()) };
        let keys = self.keyring.current().await;
        let file = SettingsFile { ownership: self.ownership(archive), keys: &keys };
        let decision = file.compare(&self.opener, &backup.spec.location_ref.name, self.last_restore()).await?;
        if decision.holds_schedule(schedule) {
            return Err(ArchiveTaskError::RetentionReverted(schedule.clone()));
        }
        Ok(())
    }

    /// When an annotation was set, if that was before the last restore or rebuild.
    pub(super) async fn set_before_restore(
        &self,
        backup: &EtcdBackup,
        key: &str,
        archive: &ArchiveHandle,
    ) -> Result<Option<Timestamp>, ArchiveTaskError> {
        let Some(set) = annotation_time(&backup.metadata, key) else { return Ok(None) };
        let taken_over = self.ownership(archive).check_record().await?.taken_over.map(|taken| taken.time);
        let restored = self.last_restore().await?.max(taken_over);
        Ok((Some(set) <= restored).then_some(set))
    }

    fn ownership<'a>(&'a self, archive: &'a ArchiveHandle) -> OwnershipChecker<'a> {
        let ArchiveHandle { store, cluster, cancel, .. } = archive;
        OwnershipChecker { store: store.as_ref(), cluster, me: &self.host_id, patience: OWNER_PATIENCE, cancel }
    }
}
