//! Whether a location can be used: has it tried out and listed by the agents in turn, and judges what they answer.
//!
//! The operator never talks to a store. It assigns the task Probe, more often while something is wrong, so that a
//! location recovers by itself soon after its store, Secret or bucket does; and the task Catalog, so that the records
//! in the API follow what lies in the bucket.

mod directory_views;
mod holds;
mod listing;
mod tasks;
mod verdict;

use std::collections::BTreeMap;
use std::time::Duration;

use jiff::Timestamp;
use lifeboat_crds::event::EventReason;
use lifeboat_crds::location::{AccessMode, DirectoryView, LocationResult, S3Location, take_over};
use lifeboat_crds::{
    Assignment, ConditionStatus, ConditionType, EtcdBackup, EtcdBackupLocation, EtcdBackupLocationSpec,
    EtcdBackupLocationStatus, Reason, Task, Time,
};

use crate::conditions::{ReadyState, condition_since, end_of_grace, is_observed, merge_conditions, unready_since};
use crate::event::EventDraft;
use crate::{TrackedAgent, until};
use tasks::{LocationTaskInput, LocationTaskPlan, plan_task};
use verdict::LocationHealth;

/// Tasks that may go unanswered before the last answer counts no more.
const UNANSWERED: i32 = 3;

/// What is known around a location.
#[derive(Clone, Debug, PartialEq)]
pub struct ObservedLocation {
    pub location: EtcdBackupLocation,
    /// Every member.
    pub members: Vec<TrackedAgent>,
    /// How long assignment and execution were seen unchanged.
    pub execution_unchanged_for: Duration,
    /// When the newest run on it was seen to end well.
    pub newest_completion: Option<Timestamp>,
    /// When a try at a run on it was last seen to fail for a reason that may be the location's
    /// ([`is_location_failure`]).
    pub newest_failure: Option<Timestamp>,
    /// When an agent was last seen to miss archives that no listing had missed ([`found_loss`]), in whichever location.
    pub newest_loss: Option<Timestamp>,
    /// Archives in it of schedules that are no more, by the names of those: no policy deletes them.
    pub former_schedules: BTreeMap<String, usize>,
    /// The current [`crate::restore_hold::settings_digest`].
    pub settings_digest: String,
    /// A restore of the `latest` backup waits for a listing from this time on.
    pub needs_listing_from: Option<Timestamp>,
}

/// What is to become of a location.
#[derive(Clone, Debug, PartialEq)]
pub struct LocationDecision {
    /// The operator's part of the status.
    pub status: EtcdBackupLocationStatus,
    /// What to tell.
    pub events: Vec<EventDraft>,
    /// When to look again if nothing happens.
    pub requeue_after: Duration,
}

/// Decides upon a location.
pub fn decide_location(observed: &ObservedLocation, now: Timestamp) -> LocationDecision {
    let ObservedLocation {
        location,
        members,
        execution_unchanged_for,
        newest_completion,
        newest_failure,
        newest_loss,
        former_schedules,
        settings_digest,
        needs_listing_from,
    } = observed;
    let generation = location.metadata.generation.unwrap_or(0);
    let before = location.status.clone().unwrap_or_default();
    if let Some(words) = why_unsupported(&location.spec) {
        return refuse(location, before, &words, now);
    }
    let spec_changed = !is_observed(before.observed_generation, generation);
    let answer = latest_answer(&before, None);
    let judged = LocationHealth::of(location, &before, latest_answer(&before, Some(Task::Probe)), generation);
    let mut status = before.clone();
    if spec_changed {
        // It may be another bucket now: what was found in the old one is no fact of this one.
        status.catalog = None;
        status.conditional_writes = None;
        status.keeps_versions = None;
        status.clock_skew_seconds = None;
        status.backups = None;
        status.owner = None;
        status.sights = Vec::new();
    }
    if location.spec.access_mode == AccessMode::ReadOnly {
        status.settings = None;
    }
    note_endpoint(&mut status, &location.spec, now);
    copy_facts(&mut status, generation);
    directory_views::keep_present(&mut status.sights, members);
    let judged = directory_views::disagreement(&status.sights)
        .filter(|_| judged.is_available())
        .map_or(judged, |message| LocationHealth::Unavailable { reason: Reason::VerificationFailed, message });
    listing::forget_outdated(&mut status, members, *newest_loss, now);
    listing::request_listing(&mut status, *needs_listing_from);
    let LocationTaskPlan { assignment, has_agent, look_again } = plan_task(&LocationTaskInput {
        status: &status,
        spec_changed,
        take_over_changed: latest_answer(&before, Some(Task::Probe))
            .is_some_and(|answer| answer.take_over != take_over(location)),
        // Without a report the agent is older, or cannot compare the settings: asking again would not help.
        settings_changed: answer
            .and_then(|answer| answer.settings.as_ref())
            .is_some_and(|report| report.digest != *settings_digest),
        answer_is_outdated: answer.is_some_and(|answer| answer.observed_generation != generation),
        is_available: judged.is_available(),
        trouble: judged.trouble().map(|(reason, _)| reason),
        unready_for: condition_since(&before.conditions, ConditionType::Ready, ConditionStatus::False)
            .map(|condition_since| now.duration_since(condition_since)),
        members,
        unchanged_for: *execution_unchanged_for,
        newest_completion: *newest_completion,
        newest_failure: *newest_failure,
        now,
    });
    status.assignment = assignment.or(status.assignment);
    let unanswered = verdict::unanswered_tasks(status.assignment.as_ref(), before.execution.as_ref());
    let verdict = unanswered_words(has_agent, unanswered).map_or(judged, LocationHealth::without_answer);
    let unready_since = unready_since(&before.conditions, now);
    let notes = remarks(&location.spec, &status, former_schedules);
    let mut shown = verdict.shown(unready_since, now, status.catalog.as_ref(), &notes);
    shown.extend(holds::condition(location, &status));
    status.observed_generation = Some(generation);
    status.conditions = merge_conditions(&before.conditions, &shown, generation, now);
    status.execution = None;
    status.provider = Some(location.spec.provider().to_owned());
    let mut events = tell(&before, &verdict);
    events.extend(listing::imports_event(&before));
    events.extend(listing::orphans_event(&before));
    events.extend(holds::events(location, &before, &status));
    // The grace of a missing Secret ends without anything happening.
    let grace = verdict.trouble().and_then(|_| end_of_grace(unready_since, now)).map(|end| until(end, now));
    let requeue_after = grace.map_or(look_again, |grace| grace.min(look_again));
    LocationDecision { events, status, requeue_after }
}

/// A field of the spec that this version accepts but cannot serve, in words.
///
/// Writing archives otherwise than the spec asks for would be worse than refusing.
pub fn why_unsupported(spec: &EtcdBackupLocationSpec) -> Option<String> {
    let EtcdBackupLocationSpec { s3, azure: _, gcs: _, directory: _, access_mode: _, encryption: _ } = spec;
    let s3 = s3.as_ref();
    let names =
        [s3.is_some_and(|s3: &S3Location| s3.insecure_skip_tls_verify).then_some("spec.s3.insecureSkipTLSVerify")];
    let found: Vec<&str> = names.into_iter().flatten().collect();
    (!found.is_empty())
        .then(|| format!("not supported by this version: {}; remove it from the location", found.join(", ")))
}

/// What an administrator should know of a location that works; `former` are archives of schedules that are no more.
fn remarks(
    spec: &EtcdBackupLocationSpec,
    status: &EtcdBackupLocationStatus,
    former: &BTreeMap<String, usize>,
) -> Vec<String> {
    let class = spec.s3.as_ref().and_then(|s3| s3.storage_class.as_deref());
    let must_be_retrieved = matches!(class, Some("GLACIER" | "DEEP_ARCHIVE"));
    let keeps_versions = status.keeps_versions == Some(true);
    let is_read_only = spec.access_mode == AccessMode::ReadOnly;
    let notes = [
        must_be_retrieved.then(|| {
            "backups in this spec.s3.storageClass must be retrieved before they can be read, which delays a restore by \
             hours"
                .to_owned()
        }),
        keeps_versions.then(|| {
            "the bucket has versioning enabled: deleted backups use space until a lifecycle rule removes old versions"
                .to_owned()
        }),
        status.settings.as_ref().and_then(|report| report.error.as_ref()).map(|error| {
            format!(
                "settings.json cannot be written, so a restore could revert recent changes to the settings without \
                 Lifeboat placing a hold on them: {error}"
            )
        }),
        if is_read_only { None } else { listing::former_schedules_note(former) },
    ];
    notes.into_iter().flatten().collect()
}

/// Why no backup can ever be written there, in words.
pub fn refuses_archives(spec: &EtcdBackupLocationSpec, name: &str) -> Option<String> {
    match spec.access_mode {
        AccessMode::ReadWrite => None,
        AccessMode::ReadOnly => Some(format!(
            "location {name} is ReadOnly, so no backup can be written to it: use another location, or set its \
             accessMode to ReadWrite"
        )),
    }
}

/// Whether a run that failed for this reason says that its location should be tried out.
pub fn is_location_failure(reason: Reason) -> bool {
    use Reason::{
        AccessDenied, CredentialsMissing, EncryptionKeyMissing, LocationFull, LocationUnavailable, OwnedByAnother,
        UploadFailed,
    };
    [
        AccessDenied,
        CredentialsMissing,
        EncryptionKeyMissing,
        LocationFull,
        LocationUnavailable,
        OwnedByAnother,
        UploadFailed,
    ]
    .contains(&reason)
}

/// When an agent that was to delete this backup was sent, if it left it alone because others that stay were not there.
pub fn found_loss(backup: &EtcdBackup) -> Option<Timestamp> {
    let status = backup.status.as_ref()?;
    let asked = status.assignment.as_ref().filter(|assignment| assignment.task == Task::Delete)?;
    let own = status.execution.as_ref().filter(|execution| execution.is_of(asked))?;
    let error = own.result.as_ref()?.error.as_ref()?;
    (error.reason() == Reason::ArchiveMissing).then_some(asked.time.0)
}

/// Notes which store a bucket is in, which the names of its archives do not tell, and when that was another one. Those
/// of Azure do.
fn note_endpoint(status: &mut EtcdBackupLocationStatus, spec: &EtcdBackupLocationSpec, now: Timestamp) {
    let endpoints = [spec.s3.as_ref().map(|s3| &s3.endpoint), spec.gcs.as_ref().map(|gcs| &gcs.endpoint)];
    let endpoint = endpoints.into_iter().flatten().next();
    let endpoint = endpoint.map(|url| url.as_deref().unwrap_or_default().trim_end_matches('/').to_owned());
    if status.endpoint.is_some() && status.endpoint != endpoint {
        status.endpoint_change_time = Some(Time(now));
    }
    status.endpoint = endpoint;
}

/// Why nothing can be heard of the location, where that is so.
fn unanswered_words(has_agent: bool, unanswered: i32) -> Option<String> {
    if !has_agent {
        let words = "no agent is available to probe the location: check that the agent pods are running on the \
            control-plane nodes";
        return Some(words.to_owned());
    }
    (unanswered >= UNANSWERED).then(|| {
        format!(
            "the agents did not respond to the last {UNANSWERED} or more requests to probe or list the location: check \
             the logs of the agent pods"
        )
    })
}

/// The newest answer that is still there to read, of the current task or of the one before it; only if it is to this
/// task, where one is named.
fn latest_answer(status: &EtcdBackupLocationStatus, task: Option<Task>) -> Option<&LocationResult> {
    let execution = status.execution.as_ref().filter(|execution| task.is_none_or(|task| execution.task == task));
    execution.and_then(|execution| execution.result.as_ref())
}

/// The answer to the current task, and when that was asked for.
fn current_answer(status: &EtcdBackupLocationStatus) -> Option<(&Assignment, &LocationResult)> {
    let assignment = status.assignment.as_ref()?;
    let execution = status.execution.as_ref().filter(|execution| execution.is_of(assignment))?;
    Some((assignment, execution.result.as_ref()?))
}

/// Copies what the answer to the current task brought to where people and other decisions read it.
fn copy_facts(status: &mut EtcdBackupLocationStatus, generation: i64) {
    let Some((assignment, answer)) = current_answer(status) else { return };
    let (asked, answer) = (assignment.clone(), answer.clone());
    let LocationResult {
        observed_generation,
        error,
        write_error: _,
        provider: _,
        conditional_writes,
        keeps_versions,
        clock_skew_seconds,
        backups,
        time: _,
        owner,
        take_over: _,
        catalog,
        directory_id,
        settings,
    } = answer;
    if !tasks::is_listing(asked.task) {
        status.last_probe_time = Some(asked.time.clone());
    }
    if observed_generation != generation {
        return;
    }
    // What a failed probe could not find out is still as it was.
    status.conditional_writes = conditional_writes.or(status.conditional_writes);
    status.keeps_versions = keeps_versions.or(status.keeps_versions);
    status.clock_skew_seconds = clock_skew_seconds.or(status.clock_skew_seconds);
    status.backups = backups.or(status.backups.take());
    status.owner = owner.or(status.owner.take());
    status.settings = settings.or(status.settings.take());
    if let Some(directory_id) = directory_id {
        directory_views::note(&mut status.sights, DirectoryView { node_name: asked.node_name.clone(), directory_id });
    }
    if tasks::is_listing(asked.task) {
        listing::note_pass(status, asked.time, catalog, error);
    }
}

fn refuse(
    location: &EtcdBackupLocation,
    before: EtcdBackupLocationStatus,
    words: &str,
    now: Timestamp,
) -> LocationDecision {
    let generation = location.metadata.generation.unwrap_or(0);
    let outcome = ReadyState::failed(Reason::NotSupported, words);
    let shown = LocationHealth::unknown_with(outcome.shown(), Reason::NotSupported, words);
    let status = EtcdBackupLocationStatus {
        observed_generation: Some(generation),
        conditions: merge_conditions(&before.conditions, &shown, generation, now),
        execution: None,
        provider: Some(location.spec.provider().to_owned()),
        ..before
    };
    LocationDecision { status, events: Vec::new(), requeue_after: tasks::PERIOD }
}

/// An event when a location stops working, or stops for another reason than before.
fn tell(before: &EtcdBackupLocationStatus, verdict: &LocationHealth) -> Vec<EventDraft> {
    let old = lifeboat_crds::condition::find(&before.conditions, ConditionType::Ready);
    let old = old.filter(|ready| ready.status == ConditionStatus::False.as_str());
    let trouble = verdict.trouble().filter(|(reason, _)| old.is_none_or(|old| old.reason != reason.as_str()));
    let event = trouble
        .map(|(reason, message)| EventDraft::new(EventReason::LocationUnavailable, format!("{reason}: {message}")));
    event.into_iter().collect()
}

#[cfg(test)]
#[path = "location_tests.rs"]
mod tests;
