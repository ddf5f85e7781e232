//! `lifeboat backup retention`: what a policy would keep and let go in a location, by the operator's own decider.
//! Deletes only with `--apply`.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;
use std::sync::Arc;

use jiff::Timestamp;
use jiff::tz::TimeZone;
use lifeboat_cli::confirm::Confirmation;
use lifeboat_cli::output::{OutputArguments, OutputFormat, print_report};
use lifeboat_cli::progress::notice;
use lifeboat_cli::rows::table;
use lifeboat_crds::BackupId;
use lifeboat_crds::backup::{ExpiryDecision, VerificationLevel};
use lifeboat_crds::manifest::Manifest;
use lifeboat_crds::schedule::Retention;
use lifeboat_crds::signing::SignatureState;
use lifeboat_decisions::LARGEST_SKEW;
use lifeboat_decisions::retention::{
    ArchiveHealth, NewestRun, RetentionCandidate, RetentionDecision, RetentionInput, RetentionReason, judge_archives,
    remaining_archives, scheduled_run,
};
use lifeboat_storage::StoreError;
use serde::Serialize;
use tokio_util::sync::CancellationToken;

use super::cluster_archives::{ClusterArchives, FoundArchive, print_remark};
use super::ownership_check::{OwnershipArguments, confirm_deletion};
use super::{ArchiveError, ArchiveLocationArguments, until_closed};
use crate::archive_tasks::{ArchiveDeletion, ArchiveTaskError, check_remaining_archive, delete_archive};
use crate::catalog::listing::{CatalogListing, ListedBackup};
use crate::catalog::{BackupRemnant, remnant_of, remove_marks};
use crate::manifest::FoundManifest;

/// A retention policy, and the location to evaluate it in.
#[derive(Debug, clap::Args)]
#[command(mut_arg("yes", |yes| yes.requires("apply").help("With --apply, delete without asking for confirmation")))]
pub struct RetentionArguments {
    /// The location.
    #[command(flatten)]
    place: ArchiveLocationArguments,
    /// The policy.
    #[command(flatten)]
    policy: RetentionPolicyArguments,
    /// Consider only the backups of this schedule. By default, the policy is applied to each schedule separately.
    #[arg(long, value_name = "NAME", alias = "from-schedule")]
    schedule: Option<String>,
    /// Apply the policy to the backups that no schedule created, which are otherwise all kept. This includes the safety
    /// backups of restores. They are counted separately: --keep-last 3 keeps 3 safety backups and 3 others.
    #[arg(long, conflicts_with = "schedule")]
    by_hand: bool,
    /// Time zone in which days, weeks, months and years begin.
    #[arg(long, value_name = "ZONE", default_value = "Etc/UTC")]
    time_zone: String,
    /// Delete the backups that the policy does not keep, after a confirmation. Without this flag, nothing is deleted.
    #[arg(long)]
    apply: bool,
    #[command(flatten)]
    confirmation: Confirmation,
    /// The ownership check.
    #[command(flatten)]
    right: OwnershipArguments,
    #[command(flatten)]
    output: OutputArguments,
}

/// The backups to keep, as in spec.retention of a schedule. No keep rule is set by default.
#[derive(Clone, Debug, clap::Args)]
#[group(required = true, multiple = true)]
pub struct RetentionPolicyArguments {
    /// Keep this many of the newest backups.
    #[arg(long, value_name = "N", default_value_t = 0, value_parser = clap::value_parser!(i32).range(0..=10_000))]
    keep_last: i32,
    /// Keep the newest backup of each hour, for the last N hours that have a backup.
    #[arg(long, value_name = "N", default_value_t = 0, value_parser = clap::value_parser!(i32).range(0..=10_000))]
    keep_hourly: i32,
    /// Keep the newest backup of each day, for the last N days that have a backup.
    #[arg(long, value_name = "N", default_value_t = 0, value_parser = clap::value_parser!(i32).range(0..=10_000))]
    keep_daily: i32,
    /// Keep the newest backup of each week, for the last N weeks that have a backup.
    #[arg(long, value_name = "N", default_value_t = 0, value_parser = clap::value_parser!(i32).range(0..=10_000))]
    keep_weekly: i32,
    /// Keep the newest backup of each month, for the last N months that have a backup.
    #[arg(long, value_name = "N", default_value_t = 0, value_parser = clap::value_parser!(i32).range(0..=10_000))]
    keep_monthly: i32,
    /// Keep the newest backup of each year, for the last N years that have a backup.
    #[arg(long, value_name = "N", default_value_t = 0, value_parser = clap::value_parser!(i32).range(0..=10_000))]
    keep_yearly: i32,
    /// Delete backups older than this many days, even if a --keep rule would keep them. If no other rule is set, all
    /// newer backups are kept.
    #[arg(long, value_name = "DAYS", value_parser = clap::value_parser!(i32).range(1..=36_500))]
    max_age_days: Option<i32>,
    /// Always keep at least this many verified backups.
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(i32).range(1..=1_000))]
    minimum_healthy: i32,
}

impl RetentionPolicyArguments {
    fn into_retention(self) -> Retention {
        let Self {
            keep_last,
            keep_hourly,
            keep_daily,
            keep_weekly,
            keep_monthly,
            keep_yearly,
            max_age_days,
            minimum_healthy,
        } = self;
        Retention {
            keep_last,
            keep_hourly,
            keep_daily,
            keep_weekly,
            keep_monthly,
            keep_yearly,
            max_age_days,
            minimum_healthy,
        }
    }
}

/// The retention decision for one backup.
#[derive(Debug, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct JudgedArchive {
    /// ID of the backup.
    #[schemars(with = "String")]
    backup_id: BackupId,
    /// Name of its EtcdBackup.
    name: String,
    /// The schedule that created the backup; null if no schedule created it.
    schedule: Option<String>,
    /// That schedule as the table has it, where there were several of its name.
    #[serde(skip)]
    series: Option<String>,
    /// When the snapshot was started.
    snapshot_of: String,
    /// Whether the backup is kept or deleted.
    decision: ExpiryDecision,
    /// The reasons for the decision, as text.
    reasons: Vec<String>,
    /// What is to be seen before this one goes.
    #[serde(skip)]
    remaining: Arc<[BackupId]>,
}

/// Shows what a policy keeps, and carries it out where asked to.
pub async fn run_retention(
    arguments: RetentionArguments,
    out: &mut (dyn Write + Send),
    cancel: &CancellationToken,
) -> Result<(), ArchiveError> {
    let RetentionArguments { mut place, policy, schedule, by_hand, time_zone, apply, confirmation, right, output } =
        arguments;
    let (output, is_requested) = (output.output, apply && !confirmation.dry_run);
    place.use_state_dir(&right.state.state_dir);
    let zone = TimeZone::get(&time_zone).map_err(|_| {
        ArchiveError::Refused(format!("{time_zone:?} is not a time zone: use an IANA name, such as Europe/Berlin"))
    })?;
    let shelf = ClusterArchives::open(&place, cancel).await?;
    if is_requested {
        right.check(&shelf).await?;
    }
    let archives = survey(&shelf).await?;
    if let Some(wanted) = &schedule {
        refuse_unknown(wanted, &archives)?;
    }
    let mut rows = judge(archives, &policy.into_retention(), &zone, (schedule.as_deref(), by_hand), Timestamp::now());
    // The newest snapshot first, as `lifeboat backup list` does.
    rows.sort_by(|one, other| (&other.snapshot_of, &other.backup_id).cmp(&(&one.snapshot_of, &one.backup_id)));
    let written = write_rows(out, output, &rows);
    let mut going: Vec<JudgedArchive> = rows.into_iter().filter(|row| row.decision == ExpiryDecision::Expire).collect();
    if !is_requested {
        if output == OutputFormat::Text && !going.is_empty() {
            let next = if confirmation.dry_run { "use --apply without --dry-run" } else { "add --apply" };
            notice(&format!("Nothing was deleted. To apply this policy, {next}."));
        }
        return until_closed(written);
    }
    written?;
    if !going.is_empty() {
        let question = format!("Permanently delete {} backups from {}?", going.len(), shelf.store.describe());
        if !confirm_deletion(confirmation, &question, cancel).await? {
            return Ok(());
        }
        // The oldest first.
        going.reverse();
        carry_out(&shelf, going, out, output).await?;
    }
    if let Err(error) = clear_marks(&shelf).await {
        print_remark(&format!(
            "the deletion records of backups that were deleted long ago could not be removed: {error}"
        ));
    }
    Ok(())
}

/// Removes what deletions left a month ago, which every listing passes by. Agents do so too, where there are any.
async fn clear_marks(shelf: &ClusterArchives) -> Result<(), StoreError> {
    let ClusterArchives { store, cluster, cancel, .. } = shelf;
    let now = store.server_time().await?.unwrap_or_else(Timestamp::now);
    let mut listing = CatalogListing::new(Arc::clone(store), cluster, None, cancel);
    loop {
        let page = listing.next().await?;
        if page.is_empty() {
            return Ok(());
        }
        let is_over = |listed: &&ListedBackup| remnant_of(listed, &[], now) == Some(BackupRemnant::Mark);
        let marks = page.iter().filter(is_over).map(|listed| listed.id.clone()).collect();
        remove_marks(store.as_ref(), cluster, marks).await?;
    }
}

async fn carry_out(
    shelf: &ClusterArchives,
    going: Vec<JudgedArchive>,
    out: &mut (dyn Write + Send),
    output: OutputFormat,
) -> Result<(), ArchiveError> {
    let mut stayed = Vec::new();
    let (all, mut tried) = (going.len(), 0);
    for row in going {
        if shelf.cancel.is_cancelled() {
            stayed.push(format!("interrupted: {} of {all} deletions were not started", all - tried));
            break;
        }
        tried += 1;
        match delete_checked(shelf, &row).await {
            Ok(()) if output == OutputFormat::Text => writeln!(out, "{} was deleted", row.backup_id)?,
            Ok(()) => {}
            Err(error) => stayed.push(format!("{}: {error}", row.backup_id)),
        }
    }
    if stayed.is_empty() { Ok(()) } else { Err(ArchiveError::NotDeleted(stayed.join("\n"))) }
}

/// Deletes an archive once those that remain were seen: since they were listed somebody may have thought for long.
async fn delete_checked(shelf: &ClusterArchives, row: &JudgedArchive) -> Result<(), ArchiveTaskError> {
    for id in row.remaining.iter() {
        check_remaining_archive(id.as_str(), &shelf.archive_handle(id)).await?;
    }
    let by = "lifeboat backup retention".to_owned();
    let deletion = ArchiveDeletion { by, reasons: row.reasons.clone(), now: Timestamp::now() };
    delete_archive(&shelf.archive_handle(&row.backup_id), &deletion).await
}

/// An archive as it lies there.
struct RetainedArchive {
    manifest: Manifest,
    pin: Option<String>,
    /// Why nobody may count on it, as far as listing and signature say.
    doubt: Option<&'static str>,
    /// Why nothing may be deleted.
    hold: Option<String>,
}

/// Everything that lies there: one listing, then manifests and pins.
async fn survey(shelf: &ClusterArchives) -> Result<Vec<RetainedArchive>, ArchiveError> {
    let found = shelf.read(shelf.listed().await?).await?;
    let before = Timestamp::now();
    let theirs = shelf.store.server_time().await?.unwrap_or(before);
    let is_skewed = theirs.duration_since(before).abs() > LARGEST_SKEW;
    let hold =
        is_skewed.then(|| "the clocks of the store and of this machine differ by more than 5 minutes".to_owned());
    let mut archives = Vec::with_capacity(found.len());
    for found in found {
        let id = &found.listed.id;
        let pin = if found.listed.is_pinned { shelf.archive_handle(id).pin().await? } else { None };
        archives.push(RetainedArchive {
            pin: pin.map(|pin| pin.reason),
            doubt: doubt_of(&found, &shelf.cluster),
            hold: hold.clone(),
            manifest: found.manifest.manifest,
        });
    }
    Ok(archives)
}

/// Why an archive may be worth nothing: as with the operator, which counts no altered manifest and no other cluster's,
/// and nothing that is being deleted.
fn doubt_of(found: &FoundArchive, cluster: &str) -> Option<&'static str> {
    let FoundManifest { manifest, signature } = &found.manifest;
    match signature {
        SignatureState::Invalid => Some("its manifest.json was altered"),
        SignatureState::Valid(_) | SignatureState::Unknown(_) | SignatureState::Unsigned => {
            if manifest.cluster.uid == cluster {
                found.defect()
            } else {
                Some("its manifest.json belongs to another cluster")
            }
        }
    }
}

fn schedule_name(manifest: &Manifest) -> Option<String> {
    scheduled_run(&manifest.object).map(|run| run.schedule.to_owned())
}

/// A schedule as the one object that it was: one in another namespace, or one that was deleted and made anew under its
/// name, is another.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct ScheduleIdentity {
    schedule: String,
    namespace: String,
    uid: Option<String>,
}

/// Archives that are judged together.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum ArchiveSeries {
    ByHand,
    /// What restores took of the state that they replaced: three in a bad night must not push out what people made.
    Safety,
    Schedule(ScheduleIdentity),
}

/// The series of each archive. One of a version that did not note its schedule's UID counts to that of the next
/// archive.
fn series_of(archives: &[RetainedArchive]) -> Vec<ArchiveSeries> {
    let mut series: Vec<ArchiveSeries> = archives
        .iter()
        .map(|RetainedArchive { manifest, .. }| match schedule_name(manifest) {
            Some(schedule) => {
                let (namespace, uid) = (manifest.object.namespace.clone(), manifest.object.schedule_uid.clone());
                ArchiveSeries::Schedule(ScheduleIdentity { schedule, namespace, uid })
            }
            None if manifest.is_safety() => ArchiveSeries::Safety,
            None => ArchiveSeries::ByHand,
        })
        .collect();
    let mut newest_first: Vec<usize> = (0..archives.len()).collect();
    newest_first.sort_by_key(|place| Reverse(slot_of(&archives[*place].manifest)));
    let mut next: BTreeMap<(String, String), Option<String>> = BTreeMap::new();
    for place in newest_first {
        let ArchiveSeries::Schedule(ScheduleIdentity { schedule, namespace, uid }) = &mut series[place] else {
            continue;
        };
        let next = next.entry((schedule.clone(), namespace.clone())).or_default();
        *uid = uid.take().or_else(|| next.clone());
        next.clone_from(uid);
    }
    series
}

/// A typo in the name of a schedule would look like a schedule of which all is kept.
fn refuse_unknown(wanted: &str, archives: &[RetainedArchive]) -> Result<(), ArchiveError> {
    let known: BTreeSet<String> = archives.iter().filter_map(|archive| schedule_name(&archive.manifest)).collect();
    if known.contains(wanted) {
        return Ok(());
    }
    let known = if known.is_empty() { "none".to_owned() } else { Vec::from_iter(known).join(", ") };
    Err(ArchiveError::Refused(format!(
        "this location has no backups of schedule {wanted:?}; schedules with backups: {known}"
    )))
}

/// Judges archives, those of each schedule apart: those of `only` where it is given, or those of none alone.
fn judge(
    archives: Vec<RetainedArchive>,
    policy: &Retention,
    zone: &TimeZone,
    (only, by_hand): (Option<&str>, bool),
    now: Timestamp,
) -> Vec<JudgedArchive> {
    let mut by_series: BTreeMap<ArchiveSeries, Vec<RetainedArchive>> = BTreeMap::new();
    for (series, archive) in series_of(&archives).into_iter().zip(archives) {
        by_series.entry(series).or_default().push(archive);
    }
    let schedules = by_series.keys().filter_map(|series| match series {
        ArchiveSeries::Schedule(schedule) => Some(schedule.clone()),
        ArchiveSeries::ByHand | ArchiveSeries::Safety => None,
    });
    let all: Vec<ScheduleIdentity> = schedules.collect();
    let mut rows = Vec::new();
    for (series, own) in by_series {
        let (is_judged, label) = match &series {
            ArchiveSeries::Schedule(series) => {
                (!by_hand && only.is_none_or(|only| only == series.schedule), Some(label_of(series, &all)))
            }
            ArchiveSeries::ByHand | ArchiveSeries::Safety => (by_hand, None),
        };
        let (verdicts, remaining): (Vec<RetentionDecision>, Arc<[BackupId]>) = if is_judged {
            let holdings: Vec<RetentionCandidate> = own.iter().map(holding).collect();
            // Runs that failed leave no archive: whether the newest did is not to be seen here.
            let judged = RetentionInput { holdings: &holdings, policy, zone, newest_run: NewestRun::NotFailed };
            let remaining = remaining_archives(&judged).into_iter().map(|place| own[place].manifest.backup_id.clone());
            (judge_archives(&judged, now), remaining.collect())
        } else if only.is_some() || by_hand {
            continue;
        } else {
            (own.iter().map(|_| stays()).collect(), Arc::default())
        };
        rows.extend(own.into_iter().zip(verdicts).map(|(archive, verdict)| {
            let row = row(archive, verdict, &remaining);
            JudgedArchive { series: label.clone(), ..row }
        }));
    }
    rows
}

/// What tells a schedule from others of its name.
fn label_of(ScheduleIdentity { schedule, namespace, uid }: &ScheduleIdentity, all: &[ScheduleIdentity]) -> String {
    let mut others = all.iter().filter(|other| other.schedule == *schedule);
    if others.clone().all(|other| other.namespace == *namespace && other.uid == *uid) {
        return schedule.clone();
    }
    let is_remade = others.any(|other| other.namespace == *namespace && other.uid != *uid);
    let uid = uid.as_deref().filter(|_| is_remade).map(|uid| format!(" ({})", uid.chars().take(8).collect::<String>()));
    format!("{namespace}/{schedule}{}", uid.unwrap_or_default())
}

fn stays() -> RetentionDecision {
    let why = "not created by a schedule: kept unless you pass --by-hand".to_owned();
    RetentionDecision { decision: ExpiryDecision::Keep, reasons: vec![RetentionReason::NotCounted(why)] }
}

fn holding(archive: &RetainedArchive) -> RetentionCandidate {
    let RetainedArchive { manifest, pin, doubt, hold } = archive;
    let asked = manifest.object.spec.verification.min(VerificationLevel::Content);
    let level = manifest.verification.level;
    let worth = match doubt {
        Some(words) => ArchiveHealth::NotCounted((*words).to_owned()),
        None if level < asked => ArchiveHealth::NotCounted(format!("verified at level {} only", level.as_str())),
        None => ArchiveHealth::Good,
    };
    RetentionCandidate {
        name: manifest.object.name.clone(),
        slot: slot_of(manifest),
        worth,
        pin: pin.clone(),
        hold: hold.clone(),
    }
}

fn slot_of(manifest: &Manifest) -> Timestamp {
    scheduled_run(&manifest.object).map_or(manifest.start_time, |run| run.slot)
}

fn row(archive: RetainedArchive, verdict: RetentionDecision, remaining: &Arc<[BackupId]>) -> JudgedArchive {
    let RetainedArchive { manifest, pin: _, doubt: _, hold: _ } = archive;
    JudgedArchive {
        backup_id: manifest.backup_id.clone(),
        name: manifest.object.name.clone(),
        schedule: schedule_name(&manifest),
        series: None,
        snapshot_of: manifest.start_time.strftime("%Y-%m-%dT%H:%M:%SZ").to_string(),
        decision: verdict.decision,
        reasons: verdict.reasons.iter().map(RetentionReason::table_text).collect(),
        remaining: Arc::clone(remaining),
    }
}

fn write_rows(out: &mut (dyn Write + Send), output: OutputFormat, rows: &[JudgedArchive]) -> std::io::Result<()> {
    let cells = rows.iter().map(|row| {
        let decision = match row.decision {
            ExpiryDecision::Keep => "Keep",
            ExpiryDecision::Expire => "Expire",
        };
        [
            Some(row.backup_id.to_string()),
            row.series.clone(),
            Some(row.snapshot_of.clone()),
            Some(decision.to_owned()),
            Some(row.reasons.join(", ")),
        ]
    });
    let text = table("backups", ["BACKUP", "SCHEDULE", "SNAPSHOT TIME", "DECISION", "REASONS"], cells);
    print_report(out, output, &text, &rows)
}

#[cfg(test)]
#[path = "retention_tests.rs"]
mod tests;
