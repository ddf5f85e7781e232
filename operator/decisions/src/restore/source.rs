//! Which backup is meant. `latest` is resolved once for each plan: a backup that a plan names stays the one, as long as
//! it is there and good.

use std::collections::BTreeMap;

use jiff::Timestamp;
use lifeboat_crds::condition::find;
use lifeboat_crds::restore::{ArchiveReference, ClusterRestore, LatestBackup, PlannedBackup};
use lifeboat_crds::{ConditionType, EtcdBackup, EtcdBackupLocation, Reason, label};

use crate::conditions::is_true;

/// What is meant.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum RestoreSourceLookup {
    Found(PlannedBackup),
    /// One that is not over yet; in words.
    Unfinished(String),
    /// None; why, and in words.
    Missing(Reason, String),
}

/// Whether a restore could mean a backup, whatever that is worth.
pub fn is_candidate(request: &ClusterRestore, backup: &EtcdBackup) -> bool {
    let place = &backup.spec.location_ref.name;
    let source = &request.from;
    let by_name = source.backup_ref.as_ref().is_some_and(|named| backup.metadata.name.as_ref() == Some(&named.name));
    let by_latest = source.latest.as_ref().is_some_and(|LatestBackup { schedule_ref, location_ref, not_after: _ }| {
        let schedule = backup.metadata.labels.as_ref().and_then(|labels| labels.get(label::SCHEDULE));
        schedule_ref.as_ref().is_some_and(|named| schedule == Some(&named.name))
            || location_ref.as_ref().is_some_and(|named| *place == named.name)
    });
    let by_archive = source.archive.as_ref().is_some_and(|ArchiveReference { location_ref, backup_id }| {
        let id = backup.status.as_ref().and_then(|status| status.backup_id.as_ref());
        *place == location_ref.name && id == Some(backup_id)
    });
    by_name || by_latest || by_archive || super::undo::is_named_by_id(source, backup)
}

/// The backup that a request means, given the one that its plan names.
///
/// `other_cluster` is the UID of another cluster whose archives a human allowed: no record tells of those.
pub(super) fn resolve_source(
    request: &ClusterRestore,
    other_cluster: Option<&str>,
    backups: &[&EtcdBackup],
    locations: &BTreeMap<String, EtcdBackupLocation>,
    planned: Option<&PlannedBackup>,
) -> RestoreSourceLookup {
    if let (Some(archive), Some(cluster)) = (&request.from.archive, other_cluster) {
        return of_another(archive, cluster, locations, planned);
    }
    let candidates: Vec<&EtcdBackup> = backups.iter().copied().filter(|backup| is_candidate(request, backup)).collect();
    // A safety backup is of a state that somebody wanted to leave: it is meant only where it is named.
    let is_meant = |backup: &EtcdBackup| request.from.latest.is_none() || !backup.is_safety();
    let good: Vec<PlannedBackup> =
        candidates.iter().filter(|backup| is_meant(backup)).filter_map(|backup| good_one(backup)).collect();
    let is_same = |one: &PlannedBackup, other: &PlannedBackup| {
        one.backup_id == other.backup_id && one.location == other.location && one.sha256 == other.sha256
    };
    let kept = planned.filter(|planned| good.iter().any(|backup| is_same(backup, planned)));
    let not_after = request.from.latest.as_ref().and_then(|latest| latest.not_after.as_ref()).map(|time| time.0);
    let found = kept.cloned().or_else(|| newest(good, not_after));
    match found {
        Some(backup) if locations.contains_key(&backup.location) => RestoreSourceLookup::Found(backup),
        Some(backup) => no_location(&backup.location),
        None => none(request, &candidates, locations),
    }
}

/// An archive of another cluster: the plan's agent reads in its manifest whether it is there, and what it is.
fn of_another(
    archive: &ArchiveReference,
    cluster: &str,
    locations: &BTreeMap<String, EtcdBackupLocation>,
    planned: Option<&PlannedBackup>,
) -> RestoreSourceLookup {
    let ArchiveReference { location_ref, backup_id } = archive;
    if !locations.contains_key(&location_ref.name) {
        return no_location(&location_ref.name);
    }
    let is_it = |planned: &&PlannedBackup| {
        planned.backup_id == *backup_id && planned.location == location_ref.name && planned.cluster == cluster
    };
    RestoreSourceLookup::Found(planned.filter(is_it).cloned().unwrap_or_else(|| PlannedBackup {
        backup_id: backup_id.clone(),
        location: location_ref.name.clone(),
        cluster: cluster.to_owned(),
        ..PlannedBackup::default()
    }))
}

/// A backup as a plan names it, where it is good; what only its manifest tells is filled in by the plan's agent.
fn good_one(backup: &EtcdBackup) -> Option<PlannedBackup> {
    let status = backup.status.as_ref().filter(|status| is_true(&status.conditions, ConditionType::Ready))?;
    Some(PlannedBackup {
        backup_id: status.backup_id.clone()?,
        revision: status.revision?,
        time: status.start_time.clone(),
        sha256: status.sha256.clone()?,
        cluster: String::new(),
        content_hash: status.content_hash.clone().unwrap_or_default(),
        location: backup.spec.location_ref.name.clone(),
    })
}

/// The newest; of those whose content was proven, where there are any, for no other can be staged.
fn newest(good: Vec<PlannedBackup>, not_after: Option<Timestamp>) -> Option<PlannedBackup> {
    let time = |backup: &PlannedBackup| backup.time.as_ref().map(|time| time.0);
    let allowed =
        good.into_iter().filter(|backup| not_after.is_none_or(|limit| time(backup).is_some_and(|at| at <= limit)));
    allowed.max_by_key(|backup| (!backup.content_hash.is_empty(), time(backup), backup.backup_id.clone()))
}

fn no_location(name: &str) -> RestoreSourceLookup {
    RestoreSourceLookup::Missing(
        Reason::LocationMissing,
        format!("location {name} does not exist: create the EtcdBackupLocation"),
    )
}

fn none(
    request: &ClusterRestore,
    candidates: &[&EtcdBackup],
    locations: &BTreeMap<String, EtcdBackupLocation>,
) -> RestoreSourceLookup {
    let latest = request.from.latest.as_ref();
    let archive = request.from.archive.as_ref();
    let place = latest
        .and_then(|latest| latest.location_ref.as_ref())
        .or_else(|| archive.map(|archive| &archive.location_ref))
        .map(|named| named.name.as_str());
    if let Some(place) = place.filter(|place| !locations.contains_key(*place)) {
        return no_location(place);
    }
    let missing = |words: String| RestoreSourceLookup::Missing(Reason::ArchiveMissing, words);
    if let (Some(named), [backup, ..]) = (request.from.backup_ref.as_ref(), candidates) {
        return not_good(backup, &named.name);
    }
    if let Some(named) = request.from.backup_ref.as_ref() {
        return missing(format!("there is no EtcdBackup {}; `kubectl get etcdb` lists the backups", named.name));
    }
    if let Some(ArchiveReference { location_ref, backup_id }) = archive {
        return missing(format!(
            "location {} has no usable backup {backup_id} according to the EtcdBackup objects, which are updated from \
             the location every ten minutes. To restore a backup of another cluster, set the annotation {}: <UID of \
             that cluster's kube-system namespace>",
            location_ref.name,
            label::ALLOW_OTHER_CLUSTER
        ));
    }
    let of = match latest.and_then(|latest| latest.schedule_ref.as_ref()) {
        Some(schedule) => format!("of schedule {}", schedule.name),
        None => format!("in location {}", place.unwrap_or_default()),
    };
    let limit = latest.and_then(|latest| latest.not_after.as_ref());
    let until = limit.map(|time| format!(" taken at or before {}", time.0)).unwrap_or_default();
    let safety = candidates
        .iter()
        .filter(|backup| backup.is_safety())
        .filter_map(|backup| backup.metadata.name.as_deref())
        .max();
    let named = safety.map(|name| {
        format!(
            ". {name} is the safety backup of an earlier restore: specify it in backupRef if you want the state from \
             just before that restore"
        )
    });
    missing(format!(
        "there is no usable backup {of}{until}; `kubectl get etcdb` lists the backups{}",
        named.unwrap_or_default()
    ))
}

/// Why the backup that is named cannot be restored from.
fn not_good(backup: &EtcdBackup, name: &str) -> RestoreSourceLookup {
    if !backup.has_ended() {
        return RestoreSourceLookup::Unfinished(format!("waiting for backup {name} to finish"));
    }
    let conditions = backup.status.as_ref().map_or(&[][..], |status| &status.conditions);
    let ready = find(conditions, ConditionType::Ready);
    let words = ready
        .map_or("it has no Ready condition yet".to_owned(), |ready| format!("{}: {}", ready.reason, ready.message));
    RestoreSourceLookup::Missing(Reason::ArchiveMissing, format!("backup {name} cannot be restored: {words}"))
}
