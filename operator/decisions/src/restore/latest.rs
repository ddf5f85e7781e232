//! When `latest` may be resolved. Pure.
//!
//! After a restore the EtcdBackups lack the newest archives, and the operator may not know yet that there was one. So
//! every request for `latest` waits for a listing that is newer than the request.

use std::collections::BTreeMap;

use jiff::{SignedDuration, Timestamp};
use lifeboat_crds::condition::find;
use lifeboat_crds::restore::LatestBackup;
use lifeboat_crds::{ConditionStatus, ConditionType, EtcdBackup, EtcdBackupLocation, EtcdRestore, Reason, Task};

use super::has_ended;
use crate::conditions::condition_since;
use crate::{GRACE, after, horizon};

/// Times in objects are whole seconds, so a listing from the same second may be the earlier of the two.
const SECOND: SignedDuration = SignedDuration::from_secs(1);

/// A restore of the `latest` backup that has yet to choose one.
#[derive(Clone, Copy, Debug)]
pub struct LatestRequest<'r> {
    latest: &'r LatestBackup,
    /// The backups that it could mean.
    candidates: &'r [&'r EtcdBackup],
    last_restore: Option<Timestamp>,
    /// Listings from this time on are recent enough.
    pub needs_listing_from: Timestamp,
}

impl<'r> LatestRequest<'r> {
    /// `None` if the restore names its backup, or has chosen one since the cluster was last restored.
    pub fn of(
        restore: &'r EtcdRestore,
        candidates: &'r [&'r EtcdBackup],
        last_restore: Option<Timestamp>,
        now: Timestamp,
    ) -> Option<Self> {
        let latest = restore.spec.cluster.as_ref()?.from.latest.as_ref()?;
        // Waiting for a time from a wrong clock would block the restore.
        let is_plausible = |time: &Timestamp| *time <= horizon(now);
        let last_restore = last_restore.filter(is_plausible);
        let status = restore.status.as_ref();
        let planned = status.filter(|status| status.plan.is_some() && status.attempt == Some(restore.spec.attempt));
        let has_chosen = planned.and_then(|status| status.assignment.as_ref()).is_some_and(|assignment| {
            assignment.task == Task::Order || last_restore.is_none_or(|time| assignment.time.0 > time)
        });
        if has_chosen || has_ended(restore) {
            return None;
        }
        // The archive of a run that the restore interrupted is imported by the first listing after that run has failed.
        let interrupted = candidates.iter().filter_map(|backup| interruption_time(backup));
        let created = restore.metadata.creation_timestamp.as_ref().map(|time| time.0);
        let times = interrupted.chain(last_restore).map(|time| after(time, SECOND)).chain(created);
        let needs_listing_from = times.filter(is_plausible).max().unwrap_or(Timestamp::MIN);
        Some(Self { latest, candidates, last_restore, needs_listing_from })
    }

    /// Whether a location may hold the backup. A schedule may have written to any of them since the restored backup.
    pub fn concerns(&self, location: &str) -> bool {
        self.latest.location_ref.as_ref().is_none_or(|named| named.name == location)
    }

    /// What the request still waits for, as a message.
    pub(super) fn awaited(&self, locations: &BTreeMap<String, EtcdBackupLocation>, now: Timestamp) -> Option<String> {
        let mut concerned = locations.iter().filter(|(name, _)| self.concerns(name));
        concerned.find_map(|(name, location)| self.awaited_listing(name, location)).or_else(|| {
            let backup = self.candidates.iter().find(|backup| self.is_incomplete_record(backup, now))?;
            Some(format!("waiting for the status of backup {}", backup.metadata.name.as_deref().unwrap_or_default()))
        })
    }

    fn awaited_listing(&self, name: &str, location: &EtcdBackupLocation) -> Option<String> {
        let status = location.status.as_ref();
        let pass = status.and_then(|status| status.catalog.as_ref());
        let is_recent = pass.and_then(|pass| pass.time.as_ref()).is_some_and(|time| time.0 >= self.needs_listing_from);
        let available = status.and_then(|status| find(&status.conditions, ConditionType::Available));
        let failure = match (available, pass.and_then(|pass| pass.error.as_ref())) {
            (_, None) if is_recent => return None,
            (_, Some(error)) if is_recent => &error.message,
            (Some(available), _)
                if available.status == ConditionStatus::False.as_str()
                    || available.reason == Reason::NotSupported.as_str() =>
            {
                &available.message
            }
            (Some(_) | None, _) => {
                return Some(format!("waiting for a new listing of location {name}, to find the newest backup"));
            }
        };
        // A location that cannot be listed matters only if a restore has made its EtcdBackups outdated.
        let listed = pass.and_then(|pass| pass.full_pass_time.as_ref()).map(|time| time.0);
        let is_outdated = self.last_restore.is_some() && listed <= self.last_restore;
        let is_used = self.candidates.iter().any(|backup| backup.spec.location_ref.name == name);
        (is_outdated && is_used).then(|| {
            format!(
                "the newest backup is unknown, because location {name} could not be listed since the last restore: \
                 {failure}. Fix the location, or specify a backup by name"
            )
        })
    }

    /// Whether an EtcdBackup is about to get its status: it was just imported, or was running in the restored data.
    fn is_incomplete_record(&self, backup: &EtcdBackup, now: Timestamp) -> bool {
        let created = backup.metadata.creation_timestamp.as_ref().map(|time| time.0);
        let since =
            if backup.is_imported() { created } else { self.last_restore.filter(|time| created <= Some(*time)) };
        !backup.has_ended() && since.is_some_and(|since| now < after(since, GRACE))
    }
}

fn interruption_time(backup: &EtcdBackup) -> Option<Timestamp> {
    let status = backup.status.as_ref()?;
    status.failure.as_ref().filter(|failure| failure.reason() == Reason::Interrupted)?;
    condition_since(&status.conditions, ConditionType::Failed, ConditionStatus::True)
}
