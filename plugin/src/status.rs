//! `status` and `doctor`: what was judged, on one screen for people or as a document for programs.

use jiff::Timestamp;
use lifeboat_crds::ConditionType::{Complete, Ready};
use lifeboat_crds::condition::find;
use lifeboat_crds::{
    Condition, ConditionType, EtcdBackup, EtcdBackupLocation, EtcdBackupSchedule, EtcdMember, Quantity,
};
use serde::Serialize;

use crate::checks::{CheckArea, CheckResult, HealthCheck, examine, is_well};
use crate::cli::OutputArguments;
use crate::cluster::{ClusterConnection, ReadableObjects};
use crate::failure::CommandFailure;
use crate::freshness::{agent_staleness, location_staleness, next_run_text, operator_staleness};
use crate::member;
use crate::observed::{ObservedInstallation, ObservedResult, fetch_details, fetch_observed};
use crate::output::{CommandAnswer, render};
use lifeboat_decisions::screen::{ScreenText, age};

/// What programs read.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct HealthReport<'o> {
    namespace: &'o str,
    /// By the API server's clock.
    time: Timestamp,
    is_well: bool,
    checks: &'o [HealthCheck],
}

/// Which of the two was asked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StatusDetail {
    /// `status`: what is to be done, and the main figures.
    Short,
    /// `doctor`: every check, and more of them.
    Close,
}

/// Looks at the installation.
pub async fn run_status(
    cluster: &ClusterConnection,
    look: StatusDetail,
    output: OutputArguments,
    width: usize,
) -> Result<CommandAnswer, CommandFailure> {
    let mut observed = fetch_observed(cluster).await?;
    if look == StatusDetail::Close {
        observed.details = Some(fetch_details(cluster).await);
    }
    let checks = examine(&observed);
    let screen = match look {
        StatusDetail::Short => status_screen(&observed, &checks, width),
        StatusDetail::Close => doctor_screen(&observed, &checks, width),
    };
    let text = render(output.output, &screen, &health(&observed, &checks))?;
    Ok(CommandAnswer { text, is_well: is_well(&checks) })
}

fn health<'o>(observed: &'o ObservedInstallation, checks: &'o [HealthCheck]) -> HealthReport<'o> {
    HealthReport { namespace: &observed.namespace, time: observed.now, is_well: is_well(checks), checks }
}

fn headline(observed: &ObservedInstallation, checks: &[HealthCheck]) -> String {
    let wrong = checks.iter().filter(|check| check.verdict == CheckResult::NotWell).count();
    let words = match wrong {
        0 if is_well(checks) => "healthy.".to_owned(),
        0 => "no problems found, but some information is missing or stale.".to_owned(),
        1 => "NOT HEALTHY, 1 problem found.".to_owned(),
        more => format!("NOT HEALTHY, {more} problems found."),
    };
    format!("Lifeboat in namespace {}: {words}", observed.namespace)
}

/// The screen of `status`.
pub fn status_screen(observed: &ObservedInstallation, checks: &[HealthCheck], width: usize) -> String {
    let mut screen = ScreenText::new(width);
    screen.paragraph(&headline(observed, checks));
    screen.gap();
    let of = |verdict| checks.iter().filter(move |check| check.verdict == verdict);
    for check in of(CheckResult::NotWell).chain(of(CheckResult::Unknown)) {
        show(&mut screen, check, "");
        screen.gap();
    }
    figures(&mut screen, observed);
    for check in of(CheckResult::Notice) {
        show(&mut screen, check, "");
    }
    format!("{}\n", screen.into_text().trim_end())
}

/// The screen of `doctor`.
pub fn doctor_screen(observed: &ObservedInstallation, checks: &[HealthCheck], width: usize) -> String {
    let mut screen = ScreenText::new(width);
    screen.paragraph(&headline(observed, checks));
    let mut shown: Option<CheckArea> = None;
    for check in checks {
        if shown != Some(check.area) {
            screen.gap();
            screen.paragraph(heading(check.area));
            shown = Some(check.area);
        }
        show(&mut screen, check, "  ");
    }
    screen.into_text()
}

/// The names of the areas in JSON stay as they are, because scripts compare them.
const fn heading(area: CheckArea) -> &'static str {
    match area {
        CheckArea::Operator => "Operator",
        CheckArea::Agents => "Agents",
        CheckArea::Etcd => "etcd",
        CheckArea::Certificates => "Certificates",
        CheckArea::Clocks => "Clocks",
        CheckArea::Room => "Disk space and quota",
        CheckArea::Schedules => "Schedules",
        CheckArea::Stores => "Locations",
        CheckArea::Backups => "Backups",
        CheckArea::Restores => "Restores",
        CheckArea::Cluster => "Cluster",
        CheckArea::Rights => "Permissions",
    }
}

fn show(screen: &mut ScreenText, check: &HealthCheck, indent: &str) {
    let mark = match check.verdict {
        CheckResult::Well => "ok    ",
        CheckResult::Notice => "note  ",
        CheckResult::NotWell => "ERROR ",
        CheckResult::Unknown => "?     ",
    };
    screen.item(&format!("{indent}{mark}"), &check.finding);
    if let Some(cure) = &check.cure {
        screen.item(&format!("{indent}      -> "), cure);
    }
}

/// The figures that people ask for first.
fn figures(screen: &mut ScreenText, observed: &ObservedInstallation) {
    let rows = rows(&observed.schedules, |schedule| schedule_row(schedule, observed));
    if !rows.is_empty() {
        screen.table(["SCHEDULE", "LAST SUCCESS", "NEXT", "KEPT", "READY"], &rows);
        screen.gap();
    }
    let rows = self::rows(&observed.locations, |location| location_row(location, observed));
    if !rows.is_empty() {
        screen.table(["LOCATION", "STORE", "BACKUPS", "SIZE", "READY"], &rows);
        screen.gap();
    }
    let rows = self::rows(&observed.members, |member| member_row(member, observed));
    if !rows.is_empty() {
        screen.table(["NODE", "ETCD", "ROLE", "DATABASE", "READY"], &rows);
        screen.gap();
    }
}

fn rows<K, const N: usize>(
    reading: &ObservedResult<ReadableObjects<K>>,
    row: impl Fn(&K) -> [String; N],
) -> Vec<[String; N]> {
    reading.as_ref().map_or(&[][..], |objects| &objects.items).iter().map(row).collect()
}

/// `is_stale` concerns this object alone.
fn ready(conditions: &[Condition], is_stale: bool, observed: &ObservedInstallation) -> String {
    if is_stale || operator_staleness(observed).is_some() {
        return "stale".to_owned();
    }
    find(conditions, ConditionType::Ready).map_or_else(|| "-".to_owned(), |ready| ready.status.clone())
}

fn size(bytes: i64) -> String {
    Quantity::human(u64::try_from(bytes).unwrap_or(0)).to_string()
}

fn schedule_row(schedule: &EtcdBackupSchedule, observed: &ObservedInstallation) -> [String; 5] {
    let now = observed.now;
    let status = schedule.status.clone().unwrap_or_default();
    let last =
        status.last_success_time.as_ref().map_or_else(|| "-".to_owned(), |time| format!("{} ago", age(time.0, now)));
    let next = next_run_text(schedule, now);
    let kept = status.retained.as_ref().map(|kept| format!("{} ({})", kept.count, size(kept.bytes)));
    let name = schedule.metadata.name.clone().unwrap_or_default();
    [
        name,
        last,
        next.unwrap_or_else(|| "-".into()),
        kept.unwrap_or_else(|| "-".into()),
        ready(&status.conditions, false, observed),
    ]
}

/// Counts the records: the location's own figures are of its last listing.
fn location_row(location: &EtcdBackupLocation, observed: &ObservedInstallation) -> [String; 5] {
    let status = location.status.clone().unwrap_or_default();
    let name = location.metadata.name.clone().unwrap_or_default();
    let is_here = |backup: &&EtcdBackup| {
        backup.spec.location_ref.name == name && [Complete, Ready].into_iter().all(|type_| backup.is(type_))
    };
    let stored = |backup: &EtcdBackup| backup.status.as_ref().and_then(|status| status.stored_size_bytes).unwrap_or(0);
    let (count, bytes) = match &observed.backups {
        Ok(backups) => {
            let here = backups.items.iter().filter(is_here);
            (here.clone().count().to_string(), size(here.map(stored).sum()))
        }
        Err(_) => ("?".to_owned(), "?".to_owned()),
    };
    let ready = ready(&status.conditions, location_staleness(location, observed.now).is_some(), observed);
    [name, status.provider.unwrap_or_else(|| "-".into()), count, bytes, ready]
}

fn member_row(member: &EtcdMember, observed: &ObservedInstallation) -> [String; 5] {
    let status = member.status.clone().unwrap_or_default();
    let role = member::member_row(member, observed).role.map_or_else(|| "-".to_owned(), |role| role.to_lowercase());
    let database = status.facts.db_size.as_ref().map_or_else(|| "-".to_owned(), ToString::to_string);
    let version = status.facts.version.clone().unwrap_or_else(|| "-".into());
    let name = member.metadata.name.clone().unwrap_or_default();
    [name, version, role, database, ready(&status.conditions, agent_staleness(member, observed).is_some(), observed)]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checks::tests::healthy;
    use crate::failure::AccessRight;

    #[test]
    fn one_screen_says_first_whether_all_is_well() {
        let observed = healthy();
        let screen = status_screen(&observed, &examine(&observed), 100);
        assert_eq!(
            screen,
            "\
Lifeboat in namespace lifeboat: healthy.

SCHEDULE   LAST SUCCESS   NEXT                   KEPT   READY
nightly    5h59m ago      2026-11-24T18:00:00Z   -      True

LOCATION   STORE   BACKUPS   SIZE   READY
offsite    -       1         0      True

NODE   ETCD   ROLE   DATABASE   READY
m1     -      -      -          True
"
        );
    }

    #[test]
    fn what_is_to_be_done_stands_before_the_figures_and_a_missing_right_beside_it() {
        let mut observed = healthy();
        observed.schedules = Ok(ReadableObjects::default());
        let group = lifeboat_crds::GROUP.to_owned();
        let right = AccessRight { verb: "list", resource: "etcdbackups".into(), group, namespace: None };
        observed.backups = Err(CommandFailure::MissingRight(right));
        let checks = examine(&observed);
        let screen = status_screen(&observed, &checks, 100);
        let at = |words: &str| screen.find(words).unwrap_or_else(|| panic!("{words}: {screen}"));
        assert!(at("NOT HEALTHY, 1 problem") < at("ERROR no backups are created"));
        assert!(at("-> create an EtcdBackupSchedule") < at("?     missing permission: list etcdbackups"));
        assert!(at("?     missing permission") < at("LOCATION"));
        let doctor = doctor_screen(&observed, &checks, 100);
        assert!(doctor.contains("\nCertificates\n  ok    no etcd client certificate"), "{doctor}");
    }

    #[test]
    fn programs_read_the_same() {
        let observed = healthy();
        let checks = examine(&observed);
        let value = serde_json::to_value(health(&observed, &checks)).unwrap();
        assert_eq!((&value["isWell"], &value["checks"][0]["verdict"]), (&true.into(), &"well".into()));
        assert_eq!(value["checks"][0]["area"], "operator");
    }
}
