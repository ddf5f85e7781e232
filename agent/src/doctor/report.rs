//! The JSON of `doctor` and `status`, the screen of `status`, and the rows of `member list`. No I/O.

use jiff::{SignedDuration, Timestamp};
use lifeboat_cli::health::{CheckArea, CheckResult, HealthCheck};
use lifeboat_cli::rows::{MemberRow, describe, member_table};
use lifeboat_cli::time::format_time;
use lifeboat_crds::Quantity;
use lifeboat_etcd::quota::quota_in_force;
use lifeboat_etcd::status::{EtcdMemberId, MemberStatus};
use serde::Serialize;

use super::diagnosis::{Diagnosis, DiagnosisName as Name};
use super::observation::{ApiServer, Database, MemberState, Observation, Setup, Wal, describe_state};

const EXPIRES_SOON: SignedDuration = SignedDuration::from_hours(7 * 24);

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct DoctorReport {
    time: Timestamp,
    is_well: bool,
    /// The first check is the diagnosis.
    checks: Vec<HealthCheck>,
    diagnosis: Name,
    /// Some have a condition, which is in the `cure` of the first check.
    commands: Vec<String>,
    members: Vec<MemberRow>,
    revision: Option<i64>,
    db_size_bytes: Option<u64>,
}

impl DoctorReport {
    pub fn new(seen: &Observation, diagnosis: &Diagnosis) -> Self {
        Self {
            time: seen.time,
            is_well: diagnosis.is_healthy(),
            checks: checks(seen, diagnosis),
            diagnosis: diagnosis.name,
            commands: diagnosis.commands(),
            members: member_rows(seen),
            revision: seen.own_revision(),
            db_size_bytes: seen.local.status().map(|status| status.db_size),
        }
    }
}

const fn area(name: Name) -> CheckArea {
    match name {
        Name::NotRoot => CheckArea::Rights,
        Name::DiskFull | Name::DiskReadOnly | Name::NoSpaceAlarm | Name::DatabaseAlmostFull => CheckArea::Room,
        Name::CertificateExpired | Name::CertificateRejected | Name::CertificateUnreadable => CheckArea::Certificates,
        Name::KubeletStopped | Name::ManifestMoved | Name::ApiServerDown | Name::BareMachine => CheckArea::Cluster,
        Name::RestoreInProgress
        | Name::RestoreInterrupted
        | Name::RestoreInDoubt
        | Name::RestoreHeld
        | Name::FileRestorePending
        | Name::FileRestoreFailed
        | Name::JournalUnreadable
        | Name::RepairInProgress
        | Name::HeldByGuard => CheckArea::Restores,
        _ => CheckArea::Etcd,
    }
}

pub(super) fn checks(seen: &Observation, diagnosis: &Diagnosis) -> Vec<HealthCheck> {
    let mut checks = vec![match diagnosis.name {
        Name::Healthy => HealthCheck::well(CheckArea::Etcd, &diagnosis.finding),
        name => HealthCheck::not_well(area(name), &diagnosis.finding, diagnosis.fix()),
    }];
    if seen.setup != Setup::Found {
        return checks;
    }
    let result = |is_well| if is_well { CheckResult::Well } else { CheckResult::NotWell };
    let mut add = |area, verdict, finding: String| checks.push(HealthCheck::new(area, verdict, finding));
    for row in member_rows(seen) {
        let finding = format!("{}: {}", row.name, row.message.as_deref().unwrap_or("is serving"));
        add(CheckArea::Etcd, row.is_healthy.map_or(CheckResult::Unknown, result), finding);
    }
    add(CheckArea::Etcd, result(!seen.data.is_broken()), format!("local data: {}", describe_data(seen)));
    if let Some(disk) = &seen.disk {
        let finding = format!("{} free in {}", Quantity::human(disk.free_bytes), disk.path.display());
        add(CheckArea::Room, result(!disk.is_full() && !disk.is_read_only), finding);
    }
    if let Some((expiry, path)) = seen.certificates.first() {
        let verdict = match expiry.duration_since(seen.time) {
            left if left.is_negative() => CheckResult::NotWell,
            left if left < EXPIRES_SOON => CheckResult::Notice,
            _ => CheckResult::Well,
        };
        add(CheckArea::Certificates, verdict, format!("{} is valid until {}", path.display(), format_time(*expiry)));
    }
    if let Some(state) = describe_api_server(seen.api_server) {
        add(CheckArea::Cluster, result(seen.api_server == ApiServer::Ready), format!("API server: {state}"));
    }
    checks
}

/// This node's member first. Empty if etcd was not found.
pub fn member_rows(seen: &Observation) -> Vec<MemberRow> {
    if seen.setup != Setup::Found {
        return Vec::new();
    }
    let own = member_row(&seen.node.name, None, &seen.local, None);
    let peers = seen.peers.iter().map(|peer| {
        member_row(&peer.name, peer.id, &peer.state, seen.is_foreign(peer).then(|| seen.describe_peer(peer)))
    });
    std::iter::once(own).chain(peers).collect()
}

fn member_row(name: &str, id: Option<EtcdMemberId>, state: &MemberState, problem: Option<&str>) -> MemberRow {
    let status = state.status();
    let problem = problem.or_else(|| state.serving().is_none().then(|| describe_state(state)));
    let role = |status: &MemberStatus| match (status.is_learner, status.is_leader()) {
        (true, _) => "Learner",
        (false, true) => "Leader",
        (false, false) => "Follower",
    };
    let revision = status.map(|status| format!(" (revision {})", status.revision)).unwrap_or_default();
    MemberRow {
        name: name.to_owned(),
        member_id: status.map(|status| status.member_id).or(id).map(|id| id.to_string()),
        role: status.map(|status| role(status).to_owned()),
        etcd_version: status.map(|status| status.version.clone()),
        is_healthy: (!matches!(state, MemberState::Rejected(_))).then_some(problem.is_none()),
        message: problem.map(|problem| format!("{problem}{revision}")),
    }
}

pub fn describe_data(seen: &Observation) -> String {
    let database = match &seen.data.database {
        Database::Unverified => "no damage found",
        Database::Intact { .. } => "database intact",
        Database::Missing => "no database",
        Database::Damaged(reason) => &format!("database damaged ({reason})"),
    };
    match seen.data.wal {
        Wal::Present => database.to_owned(),
        Wal::Missing => format!("{database}; WAL missing"),
        Wal::Damaged => format!("{database}; WAL damaged"),
    }
}

const fn describe_api_server(state: ApiServer) -> Option<&'static str> {
    match state {
        ApiServer::Absent => None,
        ApiServer::Ready => Some("ready"),
        ApiServer::NotReady => Some("not ready"),
        ApiServer::Down => Some("not running"),
    }
}

pub fn status_screen(seen: &Observation, diagnosis: &Diagnosis, width: usize) -> String {
    let verdict = if diagnosis.is_healthy() { format!("{}\n", diagnosis.finding) } else { diagnosis.text() };
    if seen.setup != Setup::Found {
        return verdict;
    }
    let database = |status: &MemberStatus| {
        let quota = quota_in_force(status.quota.or(seen.node.quota)).map(Quantity::human);
        let quota = quota.map_or_else(|| "no quota".to_owned(), |quota| format!("quota {quota}"));
        format!("{}, {} in use, {quota}", Quantity::human(status.db_size), Quantity::human(status.db_size_in_use))
    };
    let fields = [
        ("Cluster ID", seen.own_cluster().map(|cluster| cluster.to_string())),
        ("Revision", Some(seen.own_revision().map_or_else(|| "unknown".to_owned(), |revision| revision.to_string()))),
        ("Database", Some(seen.local.status().map_or_else(|| describe_data(seen), database))),
        ("Free space", seen.disk.as_ref().map(|disk| Quantity::human(disk.free_bytes).to_string())),
        ("Certificates", seen.certificates.first().map(|(expiry, _)| format!("valid until {}", format_time(*expiry)))),
        ("Unreadable", seen.unreadable_certificate.as_ref().map(|path| path.display().to_string())),
        ("API server", describe_api_server(seen.api_server).map(str::to_owned)),
        ("Last restore", Some(seen.last_restore.clone().unwrap_or_else(|| "none".to_owned()))),
    ];
    format!("{verdict}\n{}\n{}", member_table(&member_rows(seen)), describe(&fields, width))
}
