//! The plan of `restore start` as people and programs see it, and the code that approves it.

use std::io::Write;

use jiff::Timestamp;
use lifeboat_crds::restore::{PlannedMember, RestorePlan};
use lifeboat_crds::settings::RevertedSetting;
use lifeboat_decisions::restore::plan_screen::write_plan;
use lifeboat_decisions::screen::ScreenText;
use lifeboat_restore::host_restores::HostRestoreError;
use serde::Serialize;

use crate::etcd_commands::{OutputFormat, print_report};

const WIDTH: usize = 120;

/// The plan of a restore.
#[derive(Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ShownPlan<'a> {
    /// The code that approves this plan.
    approval_code: &'a str,
    /// ID of the backup.
    backup_id: String,
    /// Newest revision in the backup.
    revision: i64,
    /// Age of the backup, in seconds.
    age_seconds: i64,
    /// Number of revisions since the backup, which the restore discards. Null if etcd does not report its revision.
    lost_revisions: Option<i64>,
    /// Members that take part in the restore.
    members: Vec<String>,
    /// Members that are lost.
    lost: Vec<String>,
    /// First revision of the restored cluster.
    bump_to: i64,
    /// Human-readable problems that you must fix before the restore can start.
    blockers: &'a [String],
    /// Human-readable warnings to review before you approve the plan.
    warnings: &'a [String],
    /// Lifeboat's own settings that the restore reverts.
    reverted_settings: &'a [RevertedSetting],
}

/// Shows it. An error where something is in the way.
pub fn show_plan(
    plan: &RestorePlan,
    code: &str,
    is_undo: bool,
    output: OutputFormat,
    out: &mut (dyn Write + Send),
) -> Result<(), HostRestoreError> {
    let backup = plan.backup.clone().unwrap_or_default();
    let now = Timestamp::now();
    let names = |members: &'_ [PlannedMember]| members.iter().map(|member| member.name.clone()).collect();
    let shown = ShownPlan {
        approval_code: code,
        revision: backup.revision,
        age_seconds: backup.time.as_ref().map_or(0, |time| now.duration_since(time.0).as_secs()),
        backup_id: backup.backup_id,
        lost_revisions: plan.data_loss.as_ref().map(|loss| loss.revisions),
        members: names(&plan.members),
        lost: names(&plan.lost),
        bump_to: plan.bump_to.unwrap_or_default(),
        blockers: &plan.blockers,
        warnings: &plan.warnings,
        reverted_settings: &plan.reverted_settings,
    };
    let mut screen = ScreenText::new(WIDTH);
    write_plan(&mut screen, "Restore of all control-plane nodes", plan, now);
    let next = if !plan.blockers.is_empty() {
        "\nNothing was changed. The restore cannot start until you fix the problems above.\n".to_owned()
    } else if is_undo {
        format!("\nNothing was changed. To start the restore, repeat this command with: --approve {code}\n")
    } else {
        format!(
            "\nNothing was changed. To start the restore, run `lifeboat restore approve` with the same arguments and: \
             --code {code}\n"
        )
    };
    print_report(out, output, &(screen.into_text() + &next), &shown)?;
    refuse_blocked(plan)
}

fn refuse_blocked(plan: &RestorePlan) -> Result<(), HostRestoreError> {
    if plan.blockers.is_empty() { Ok(()) } else { Err(HostRestoreError::Refused(plan.blockers.join("; "))) }
}

pub fn check_approval(plan: &RestorePlan, code: &str, read: &str) -> Result<(), HostRestoreError> {
    if code != read.trim() {
        return Err(HostRestoreError::Refused(format!(
            "{} is not the approval code of this plan: the plan has changed, or you passed different flags. Show the \
             plan again to review it and get the current code",
            read.trim()
        )));
    }
    refuse_blocked(plan)
}
