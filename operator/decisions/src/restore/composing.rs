//! The plan, made of what one master found out and of what is known of all.

use lifeboat_crds::finding::code_of_plan;
use lifeboat_crds::order::{BUMP, room_needed};
use lifeboat_crds::restore::{ClusterRestore, DataLoss, Finding, PlanReport, PlannedBackup, RestorePlan};
use lifeboat_crds::{Assignment, EtcdRestore, Quantity, Time};
use sha2::{Digest, Sha256};

use super::RestoreEvaluation;
use super::findings::{PlanAuthor, PlanInput, collect_findings};
use super::masters::{ListedMaster, classify_masters};

/// How long the API is away when a small database is restored, seconds; the data is staged before that.
const USUAL_OUTAGE: i64 = 12;
/// What etcd needs to read a GiB of its database when it starts, seconds (docs/performance.md). Members start one after
/// the other.
const START_OF_A_GIB: i64 = 2;
/// Most lines of warnings, and of blockers.
const MOST_LINES: usize = 64;

/// What makes the code of a plan that of this plan alone. Who guesses an approval before the plan is made guesses this
/// too.
pub(super) fn nonce(uid: &str, assignment: &Assignment) -> String {
    let Assignment { node_name: _, attempt, task: _, time } = assignment;
    short_digest(&format!("{uid}/{attempt}/{}", time.0))
}

/// 16 hex digits that nobody finds another text for by chance.
pub(super) fn short_digest(text: &str) -> String {
    Sha256::digest(text).iter().take(8).map(|byte| format!("{byte:02x}")).collect()
}

/// How long the API will be away, seconds, as far as size and number of the databases tell.
fn estimate_outage(members: usize, size_bytes: i64) -> i64 {
    let mib = (size_bytes >> 20).saturating_mul(i64::try_from(members).unwrap_or(i64::MAX));
    USUAL_OUTAGE.saturating_add(mib.saturating_mul(START_OF_A_GIB) / 1024)
}

/// The approval code of a plan.
pub(super) fn code_of(restore: &EtcdRestore, plan: &RestorePlan) -> Option<String> {
    let namespace = restore.metadata.namespace.as_deref().unwrap_or_default();
    let name = restore.metadata.name.as_deref().unwrap_or_default();
    code_of_plan(namespace, name, &restore.spec, plan)
}

/// The lines of a plan: each once, in one order, so that a plan made again of the same reads the same.
pub(super) fn finding_lines<'f>(findings: impl Iterator<Item = &'f Finding>) -> Vec<String> {
    let mut lines: Vec<String> = findings.map(Finding::line).collect();
    lines.sort();
    lines.dedup();
    lines.truncate(MOST_LINES);
    lines
}

/// The plan that all of this gives; nonce and code are for whoever asks for the approval.
pub fn compose_plan(grounds: &PlanInput<'_>) -> RestorePlan {
    let PlanInput { request, report, members, planner, now: _ } = grounds;
    let masters = classify_masters(&report.members, members, &request.lost);
    let findings = collect_findings(grounds, &masters);
    let planned = |masters: &[ListedMaster<'_>]| masters.iter().map(ListedMaster::planned).collect();
    let (blockers, warnings): (Vec<Finding>, Vec<Finding>) =
        findings.into_iter().partition(|finding| planner.is_blocked_by(finding));
    RestorePlan {
        approval_code: None,
        nonce: None,
        members: planned(&masters.taking_part),
        lost: planned(&masters.lost),
        member: None,
        data_loss: Some(DataLoss {
            from: report.backup.time.clone(),
            to: Some(Time(report.time.0)),
            // Each restore in between skipped BUMP revisions, and no cluster writes as many between two backups.
            revisions: report.revision.saturating_sub(report.backup.revision).max(0) % BUMP,
        }),
        changes: report.changes.clone(),
        persistent_volumes: report.persistent_volumes.clone(),
        reverted_settings: report.reverted_settings.clone(),
        disk_needed: Some(Quantity::human(room_needed(u64::try_from(report.size_bytes).unwrap_or(0)))),
        estimated_outage_seconds: Some(estimate_outage(masters.taking_part.len(), report.size_bytes)),
        // Drawn with the order.
        bump_to: None,
        warnings: finding_lines(warnings.iter().chain(&report.warnings)),
        blockers: finding_lines(blockers.iter()),
        backup: Some(report.backup.clone()),
    }
}

impl RestoreEvaluation<'_> {
    /// The plan as it is by what is known now.
    pub(super) fn compose(
        &self,
        request: &ClusterRestore,
        assignment: &Assignment,
        report: &PlanReport,
        resolved: &PlannedBackup,
    ) -> RestorePlan {
        // The manifest knows best; where it lies is for the operator to say.
        let backup = PlannedBackup { location: resolved.location.clone(), ..report.backup.clone() };
        let uid = self.observed.restore.metadata.uid.as_deref().unwrap_or_default();
        let composed = compose_plan(&PlanInput {
            request,
            report: &PlanReport { backup, ..report.clone() },
            members: &self.observed.members,
            planner: PlanAuthor::Operator(self.observed),
            now: self.now,
        });
        let plan = RestorePlan { nonce: Some(nonce(uid, assignment)), ..composed };
        RestorePlan { approval_code: code_of(&self.observed.restore, &plan), ..plan }
    }
}

#[cfg(test)]
mod tests {
    use super::estimate_outage;

    #[test]
    fn a_large_database_keeps_the_api_away_for_longer() {
        assert_eq!(
            [(3, 100 << 20), (3, 2 << 30), (5, 8 << 30)].map(|(members, size)| estimate_outage(members, size)),
            [12, 24, 92]
        );
        assert!(estimate_outage(usize::MAX, i64::MAX) > 0);
    }
}
