//! Holds after a restore: compares the schedules and a location with the location's `settings.json`. Pure.
//!
//! A weaker setting is accepted if a person made it, and held if a restore brought it back (docs/adr/066).

mod annotations;
mod encryption;
mod schedules;

use std::collections::BTreeSet;

use jiff::{SignedDuration, Timestamp};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use lifeboat_crds::document::digest;
use lifeboat_crds::settings_record::{ObjectVersion, RestoreHold, SettingsRecord, SettingsReport};
use lifeboat_crds::{EtcdBackupLocation, EtcdBackupSchedule, label};

pub use annotations::annotation_time;
pub use encryption::{EncryptionInForce, encryption_in_force, is_encryption_weakened};

use crate::horizon;

/// The record is written again at this age, because lifecycle rules delete or archive old objects.
const RENEW_AFTER: SignedDuration = SignedDuration::from_hours(24);
/// As many as a status has space for. Agents obey the others too.
const MOST_REPORTED: usize = 64;

/// What an agent has read. It must read the record first and the time of the last restore last: then the objects are
/// never older than the record, unless etcd was restored.
#[derive(Clone, Copy, Debug)]
pub struct ObservedSettings<'o> {
    /// Absent until an agent has written the first one.
    pub record: Option<&'o SettingsRecord>,
    pub location: &'o EtcdBackupLocation,
    /// Every schedule of the namespace.
    pub schedules: &'o [EtcdBackupSchedule],
    /// Schedules that write to another location, but have EtcdBackups in this one.
    pub with_older_backups: &'o BTreeSet<String>,
    pub last_restore: Option<Timestamp>,
}

/// The settings that are in force in a location.
#[derive(Clone, Debug, PartialEq)]
pub struct SettingsDecision {
    pub record: SettingsRecord,
    /// Whether `record` has to be written.
    pub is_changed: bool,
    pub report: SettingsReport,
}

impl SettingsDecision {
    /// Whether the retention of a schedule may not delete anything in the location.
    pub fn holds_schedule(&self, name: &str) -> bool {
        self.record.schedules.get(name).is_some_and(|recorded| recorded.hold.is_some())
    }
}

/// Decides which settings are accepted, and which are held.
pub fn decide_settings(observed: &ObservedSettings<'_>, now: Timestamp) -> SettingsDecision {
    let ObservedSettings { record, location, schedules, with_older_backups: _, last_restore } = *observed;
    let before = record.cloned().unwrap_or_default();
    // A time in the future would hide every later restore.
    let last_restore = last_restore.filter(|time| *time <= horizon(now)).max(before.last_restore);
    let accepted = location.metadata.annotations.as_ref().and_then(|all| all.get(label::ACCEPT_RESTORED));
    let comparison = Comparison {
        // Without a record there is nothing that a restore could have reverted.
        new_restore: last_restore.filter(|_| record.is_some() && last_restore > before.last_restore),
        record_time: before.time,
        accepted: accepted.map_or("", String::as_str),
        now,
    };
    let mut after = SettingsRecord { last_restore, ..before.clone() };
    let mut holds: Vec<RestoreHold> = encryption::compare(&mut after, location, &comparison).into_iter().collect();
    holds.extend(schedules::compare(&mut after, observed, &comparison));
    holds.truncate(MOST_REPORTED);
    let is_changed = after != before || now.duration_since(before.time) > RENEW_AFTER;
    if is_changed {
        after.time = now;
    }
    let report = SettingsReport { digest: settings_digest(location, schedules), holds, error: None };
    SettingsDecision { record: after, is_changed, report }
}

/// Changes whenever an agent has to compare the settings again. A change of the location's spec causes a probe anyway.
pub fn settings_digest<'s>(
    location: &EtcdBackupLocation,
    schedules: impl IntoIterator<Item = &'s EtcdBackupSchedule>,
) -> String {
    let versions: BTreeSet<_> =
        schedules.into_iter().map(|schedule| (&schedule.metadata.uid, schedule.metadata.generation)).collect();
    let accepted = location.metadata.annotations.as_ref().and_then(|all| all.get(label::ACCEPT_RESTORED));
    short_digest(&format!("{versions:?} {accepted:?}"), 16)
}

/// How to end a hold, with the command filled in.
pub fn hold_advice(hold: &RestoreHold, namespace: &str, location: &str) -> String {
    let effect = if hold.schedule.is_some() { " and let it delete backups" } else { "" };
    format!(
        "Re-apply the earlier settings: `kubectl lifeboat restore reapply RESTORE`, or edit the objects. Or accept the \
         restored ones{effect}: kubectl -n {namespace} annotate --overwrite etcdbl {location} {}={}",
        label::ACCEPT_RESTORED,
        hold.id
    )
}

/// What all comparisons with one record have in common.
struct Comparison<'c> {
    /// A restore that the record does not know of yet.
    new_restore: Option<Timestamp>,
    record_time: Timestamp,
    /// The annotation: IDs of holds, separated by commas.
    accepted: &'c str,
    now: Timestamp,
}

impl Comparison<'_> {
    /// Whether a restore, and not a person, may have made an object differ from its recorded version.
    fn is_reverted(&self, recorded: &ObjectVersion, object: &ObjectMeta) -> bool {
        let current = &version_of(object);
        let reapplied = object.annotations.as_ref().and_then(|all| all.get(label::REAPPLIED_GENERATION));
        if reapplied == Some(&current.generation.to_string()) {
            true
        } else if current.uid == recorded.uid {
            // Every edit raises the generation, so this also detects a restore that nobody reported.
            current.generation <= recorded.generation || self.new_restore.is_some()
        } else {
            current.created < recorded.created || self.existed_before_restore(current)
        }
    }

    fn existed_before_restore(&self, current: &ObjectVersion) -> bool {
        self.new_restore.is_some_and(|restored| current.created <= restored)
    }

    /// The ID of the hold on a weakened setting, unless a person has accepted it.
    ///
    /// A new ID depends on the last write of the record. So all agents derive the same one, even if the store is full,
    /// and no backup can contain an annotation that names it.
    fn hold(&self, existing: Option<&String>, subject: &str) -> Option<String> {
        let id = existing.cloned().unwrap_or_else(|| short_digest(&format!("{} {subject}", self.record_time), 8));
        (!self.accepted.split(',').any(|accepted| accepted.trim() == id)).then_some(id)
    }
}

fn version_of(metadata: &ObjectMeta) -> ObjectVersion {
    ObjectVersion {
        uid: metadata.uid.clone().unwrap_or_default(),
        created: metadata.creation_timestamp.as_ref().map(|time| time.0).unwrap_or_default(),
        generation: metadata.generation.unwrap_or(0),
    }
}

fn short_digest(text: &str, digits: usize) -> String {
    // A string can always be serialized.
    digest(&text).unwrap_or_default().chars().take(digits).collect()
}

#[cfg(test)]
mod tests;
