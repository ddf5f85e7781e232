//! What a listing of a location's archives leaves behind in its status, and what it gives to say. Pure.

use std::collections::BTreeMap;

use jiff::Timestamp;
use lifeboat_crds::event::EventReason;
use lifeboat_crds::location::{AlteredArchive, CatalogPass, CatalogReport};
use lifeboat_crds::{EtcdBackupLocationStatus, TaskError, Time};

use super::current_answer;
use crate::TrackedAgent;
use crate::event::EventDraft;
use crate::retention::last_reported_restore;

/// Most schedules that a message names.
const NAMED_SCHEDULES: usize = 5;
/// Identity of a listing where there was none yet.
const NO_PASS: &str = "none";

/// Notes what came of a listing that was asked for at `asked`.
pub(super) fn note_pass(
    status: &mut EtcdBackupLocationStatus,
    asked: Time,
    report: Option<CatalogReport>,
    error: Option<TaskError>,
) {
    let before = status.catalog.take();
    let (full_pass_time, note, orphans) =
        before.as_ref().map_or((None, None, 0), |pass| (pass.full_pass_time.clone(), pass.note.clone(), pass.orphans));
    let pass_id = before.map_or_else(|| NO_PASS.to_owned(), |pass| pass.pass_id);
    status.catalog = Some(match (report, error) {
        (Some(report), None) => {
            let is_settled = !report.has_more;
            CatalogPass {
                pass_id: report.pass_id.clone(),
                // Without a time the next one follows at once.
                time: is_settled.then(|| asked.clone()),
                // While losses are still being told of, what records say of the rest is not to be relied upon.
                full_pass_time: if report.is_full { Some(asked).filter(|_| is_settled) } else { full_pass_time },
                note: if report.is_full { note_of(&report) } else { note },
                orphans: if report.is_full { report.orphans } else { orphans },
                error: None,
            }
        }
        (_, error) => CatalogPass { pass_id, time: Some(asked), full_pass_time, note, orphans, error },
    });
}

/// Forgets a listing of everything that was made before the cluster was restored, for the records it was compared with
/// are others now, or before archives were missed: the next listing must be of everything again, at once. A time that
/// lies ahead is of a clock that is wrong.
pub(super) fn forget_outdated(
    status: &mut EtcdBackupLocationStatus,
    members: &[TrackedAgent],
    newest_loss: Option<Timestamp>,
    now: Timestamp,
) {
    let Some(pass) = &mut status.catalog else { return };
    let restored = last_reported_restore(members.iter().map(|seen| &seen.member));
    let newest = [restored, newest_loss].into_iter().flatten().filter(|time| *time <= now).max();
    let is_older = |listed: &Time| newest.is_some_and(|newest| listed.0 <= newest);
    if pass.full_pass_time.as_ref().is_some_and(is_older) {
        pass.full_pass_time = None;
    }
    // Without a time the next one follows at once: the newest archives have no record now, and people look for them.
    if pass.time.as_ref().is_some_and(is_older) {
        pass.time = None;
    }
}

/// Makes the next listing due now, if the last one is older than `needed`.
pub(super) fn request_listing(status: &mut EtcdBackupLocationStatus, needed: Option<Timestamp>) {
    if let Some(pass) = &mut status.catalog {
        pass.time.take_if(|listed| Some(listed.0) < needed);
    }
}

/// What a listing of everything found that somebody should look at.
fn note_of(report: &CatalogReport) -> Option<String> {
    let orphans = (report.orphans > 0).then(|| orphan_words(report));
    let unreadable = (report.unreadable > 0).then(|| {
        let example = |AlteredArchive { backup_id, message }: &AlteredArchive| format!("{backup_id}: {message}");
        let examples: Vec<String> = report.unreadable_examples.iter().map(example).collect();
        format!("{} archives cannot be imported as EtcdBackups: {}", report.unreadable, examples.join("; "))
    });
    let lost = (report.has_more && !report.missing.is_empty()).then(|| {
        format!(
            "at least {} backups are missing from this location, and more are marked as missing every minute: check \
             whether the bucket was emptied or the prefix was changed",
            report.missing.len()
        )
    });
    let words: Vec<String> = [lost, unreadable, orphans].into_iter().flatten().collect();
    (!words.is_empty()).then(|| words.join("; ").chars().take(2_048).collect())
}

fn orphan_words(report: &CatalogReport) -> String {
    let examples = report.orphan_examples.join(", ");
    format!("{} objects do not belong to any backup and are ignored: {examples}", report.orphans)
}

/// What the last listing left to say, for the message of Ready.
pub(super) fn describe(pass: Option<&CatalogPass>) -> Option<String> {
    let CatalogPass { pass_id: _, time: _, full_pass_time: _, note, orphans: _, error } = pass?;
    match error {
        Some(error) => Some(format!("its backups could not be listed: {}", error.message)),
        None => note.clone(),
    }
}

/// What is said of archives whose schedule was renamed or deleted.
pub(super) fn former_schedules_note(former: &BTreeMap<String, usize>) -> Option<String> {
    let number: usize = former.values().sum();
    let (first, _) = former.first_key_value()?;
    let names: Vec<&str> = former.keys().take(NAMED_SCHEDULES).map(String::as_str).collect();
    let more = if former.len() > NAMED_SCHEDULES { " and others" } else { "" };
    Some(format!(
        "backups of deleted schedules: {number} ({}{more}). They are kept until you delete them. To preview a cleanup, \
         run `lifeboat backup retention --schedule {first} --keep-last 7 --location FILE` on a control-plane node",
        names.join(", ")
    ))
}

/// An event when a listing made records.
pub(super) fn imports_event(before: &EtcdBackupLocationStatus) -> Option<EventDraft> {
    let (_, answer) = current_answer(before)?;
    let report = answer.catalog.as_ref().filter(|report| report.imported > 0)?;
    let is_news = before.catalog.as_ref().is_none_or(|pass| pass.pass_id != report.pass_id);
    is_news.then(|| {
        let note =
            format!("{} backups without an EtcdBackup object were found in the location and imported", report.imported);
        EventDraft::new(EventReason::BackupImported, note)
    })
}

/// An event when a listing of everything found more objects that belong to no backup than the one before.
pub(super) fn orphans_event(before: &EtcdBackupLocationStatus) -> Option<EventDraft> {
    let (_, answer) = current_answer(before)?;
    let known = before.catalog.as_ref().map_or(0, |pass| pass.orphans);
    let report = answer.catalog.as_ref().filter(|report| report.is_full && report.orphans > known)?;
    Some(EventDraft::new(EventReason::ArchiveOrphaned, orphan_words(report)))
}
