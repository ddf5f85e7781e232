//! Undoing a restore means restoring its safety backup: which backup that is, how it is found, and whether it was
//! restored. Pure.

use jiff::Timestamp;
use lifeboat_crds::backup::safety_name;
use lifeboat_crds::member::LastRestore;
use lifeboat_crds::restore::{ClusterRestore, PlannedBackup, RestoreSource, SafetyBackupReference};
use lifeboat_crds::{ConditionType, EtcdBackup, EtcdRestoreStatus, Reason};

use super::history::reported_restores;
use super::{RestoreEvaluation, set_condition};
use crate::TrackedAgent;
use crate::conditions::{ConditionDraft, is_true};

/// The name that the EtcdBackup of a safety backup has, or will have once its location is listed.
pub fn safety_backup_name(safety: &SafetyBackupReference) -> Option<String> {
    safety.backup_id.parse().ok().map(|id| safety_name(&id))
}

/// For the message of the outcome.
pub(super) fn undo_sentence(restore: &str, safety: &SafetyBackupReference) -> String {
    format!(
        ". The previous state is in safety backup {}: `kubectl lifeboat restore undo {restore}` restores it",
        safety.backup_id
    )
}

/// Whether a restore of this backup is an undo. The settings that it replaces are those that the undone restore reverted.
pub(super) fn is_safety_backup(members: &[TrackedAgent], backup_id: &str) -> bool {
    reported_restores(members).filter_map(|report| report.safety_backup.as_ref()).any(|it| it.backup_id == backup_id)
}

/// Whether `backupRef` holds the ID of this backup in place of its name.
pub(super) fn is_named_by_id(source: &RestoreSource, backup: &EtcdBackup) -> bool {
    let id = backup.status.as_ref().and_then(|status| status.backup_id.as_ref());
    source.backup_ref.as_ref().is_some_and(|named| id == Some(&named.name))
}

pub(super) fn show_undone(status: &mut EtcdRestoreStatus, undone: Option<ConditionDraft>, now: Timestamp) {
    if let Some(undone) = undone {
        set_condition(status, undone, now);
    }
    if is_true(&status.conditions, ConditionType::Undone) {
        status.phase = Some(ConditionType::Undone.to_string());
    }
}

impl RestoreEvaluation<'_> {
    /// Only one node reports the safety backup, and it may be the last to report.
    pub(super) fn note_safety_backup(&mut self) {
        let reports = reported_restores(&self.observed.members);
        let mut own = reports.filter(|report| self.status.restore_id.as_ref() == Some(&report.restore_id));
        if let Some(safety) = own.find_map(|report| report.safety_backup.clone()) {
            self.status.safety_backup = Some(safety);
        }
    }

    /// The condition Undone, if the last restore was that of this one's safety backup. An earlier undo does not count:
    /// it may have been undone itself.
    pub(super) fn undone(&self) -> Option<ConditionDraft> {
        let safety = self.status.safety_backup.as_ref()?;
        self.status.decision.as_ref().filter(|decision| *decision == "Commit")?;
        let members = self.observed.members.iter();
        let last = members.filter_map(|seen| seen.member.status.as_ref()?.facts.last_restore.as_ref());
        let undo = last
            .filter(|restore| restore.outcome == LastRestore::RESTORED)
            .find(|restore| restore.backup_id.as_ref() == Some(&safety.backup_id))?;
        let message = format!("restore {} restored safety backup {}", undo.ref_, safety.backup_id);
        Some(ConditionDraft::new(ConditionType::Undone, true, Reason::Restored, message))
    }

    /// The requested safety backup, if a node reports it and no EtcdBackup describes it yet. The agent that makes the
    /// plan reads the rest from its manifest, so an undo does not wait for a listing.
    pub(super) fn unlisted_safety_backup(&self, request: &ClusterRestore) -> Option<PlannedBackup> {
        if self.observed.backups.iter().any(|backup| backup.has_ended()) {
            return None;
        }
        let RestoreSource { backup_ref, archive, latest: _ } = &request.from;
        let is_requested = |safety: &&SafetyBackupReference| match (backup_ref, archive) {
            (Some(named), _) => {
                named.name == safety.backup_id || safety_backup_name(safety).as_ref() == Some(&named.name)
            }
            (None, Some(archive)) => {
                archive.backup_id == safety.backup_id && safety.location.as_ref() == Some(&archive.location_ref.name)
            }
            (None, None) => false,
        };
        let reports = reported_restores(&self.observed.members);
        let safety = reports.filter_map(|report| report.safety_backup.as_ref()).find(is_requested)?;
        let location = safety.location.clone().filter(|name| self.observed.locations.contains_key(name))?;
        let planned = self.status.plan.as_ref().and_then(|plan| plan.backup.clone());
        let planned = planned.filter(|planned| planned.backup_id == safety.backup_id && planned.location == location);
        let named = || PlannedBackup { backup_id: safety.backup_id.clone(), location, ..PlannedBackup::default() };
        Some(planned.unwrap_or_else(named))
    }
}
