//! Shows the holds that agents report after a restore, as a condition and as events. Pure.

use lifeboat_crds::event::EventReason;
use lifeboat_crds::settings_record::RestoreHold;
use lifeboat_crds::{ConditionType, EtcdBackupLocation, EtcdBackupLocationStatus, Reason};

use crate::conditions::ConditionDraft;
use crate::event::EventDraft;
use crate::restore_hold::hold_advice;

/// The condition is present only while there is a hold.
pub(super) fn condition(location: &EtcdBackupLocation, status: &EtcdBackupLocationStatus) -> Option<ConditionDraft> {
    let messages: Vec<String> = holds_of(status).iter().map(|hold| message(location, hold)).collect();
    (!messages.is_empty()).then(|| {
        ConditionDraft::new(ConditionType::HeldAfterRestore, true, Reason::RevertedByRestore, messages.join("\n"))
    })
}

/// One event for each new hold.
pub(super) fn events(
    location: &EtcdBackupLocation,
    before: &EtcdBackupLocationStatus,
    status: &EtcdBackupLocationStatus,
) -> Vec<EventDraft> {
    let new = holds_of(status).iter().filter(|hold| holds_of(before).iter().all(|known| known.id != hold.id));
    new.map(|hold| EventDraft::new(EventReason::HeldAfterRestore, message(location, hold))).collect()
}

fn holds_of(status: &EtcdBackupLocationStatus) -> &[RestoreHold] {
    status.settings.as_ref().map_or(&[][..], |report| &report.holds)
}

fn message(location: &EtcdBackupLocation, hold: &RestoreHold) -> String {
    let (namespace, name) = (location.metadata.namespace.as_deref(), location.metadata.name.as_deref());
    format!("{} {}", hold.message, hold_advice(hold, namespace.unwrap_or_default(), name.unwrap_or_default()))
}
