//! Whether archives that were good still are.

use lifeboat_crds::condition::find;
use lifeboat_crds::{ConditionType, EtcdBackup, Reason};

use super::{CheckArea, HealthCheck, listed, seen};
use crate::observed::ObservedInstallation;

pub(super) fn examine(observed: &ObservedInstallation) -> Vec<HealthCheck> {
    let mut checks = Vec::new();
    let Some(backups) = seen(&observed.backups, CheckArea::Backups, &mut checks) else { return checks };
    let namespace = &observed.namespace;
    for (reason, words, cure) in [
        (
            Reason::ArchiveMissing,
            "backups are missing from the store",
            format!(
                "find out what deletes files in the store (lifecycle rules, other tools). If the store keeps versions, \
                 recover the deleted files. Otherwise, delete the EtcdBackup objects: kubectl -n {namespace} delete \
                 etcdb NAME"
            ),
        ),
        (
            Reason::ArchiveCorrupt,
            "backups are corrupt or were modified in the store",
            "find out what else writes to the store, and create a new backup now: kubectl lifeboat backup create \
             --wait"
                .to_owned(),
        ),
    ] {
        let lost = names(backups, reason);
        if !lost.is_empty() {
            let finding = format!("{words}: {}", listed(&lost));
            checks.push(HealthCheck::not_well(CheckArea::Backups, finding, cure));
        }
    }
    let good =
        backups.iter().filter(|backup| backup.is(ConditionType::Complete) && backup.is(ConditionType::Ready)).count();
    if checks.is_empty() && good > 0 {
        checks.push(HealthCheck::well(CheckArea::Backups, format!("usable backups: {good}")));
    }
    if checks.is_empty() {
        checks.push(
            HealthCheck::notice(CheckArea::Backups, "there is no usable backup yet")
                .cured_by("kubectl lifeboat backup create --wait"),
        );
    }
    checks
}

fn names(backups: &[EtcdBackup], reason: Reason) -> Vec<&str> {
    let is_lost = |backup: &&EtcdBackup| {
        let conditions = backup.status.as_ref().map_or(&[][..], |status| &status.conditions);
        let ready = find(conditions, ConditionType::Ready);
        backup.is(ConditionType::Complete)
            && ready.is_some_and(|ready| ready.status == "False" && ready.reason == reason.as_str())
    };
    backups.iter().filter(is_lost).filter_map(|backup| backup.metadata.name.as_deref()).collect()
}
