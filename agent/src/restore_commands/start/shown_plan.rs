//! The plan of a restore as people and programs see it, and the code that approves it.

use std::ffi::OsString;
use std::io::Write;

use jiff::Timestamp;
use lifeboat_archives::archives::typed_flags::{typed_flags, typed_program};
use lifeboat_cli::confirm::{Confirmation, Consent};
use lifeboat_cli::output::{OutputFormat, print_report, screen_width};
use lifeboat_cli::selector::BackupSelector;
use lifeboat_crds::order::RestoreId;
use lifeboat_crds::restore::{PlannedMember, RestorePlan};
use lifeboat_crds::settings::RevertedSetting;
use lifeboat_decisions::restore::plan_screen::write_plan;
use lifeboat_decisions::screen::ScreenText;
use lifeboat_master::host::shell_words::shell_word;
use lifeboat_restore::host_restores::HostRestoreError;
use serde::Serialize;
use tokio_util::sync::CancellationToken;

use crate::restore_commands::arguments::ApproveArguments;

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

pub struct PlanDisplay<'a> {
    pub plan: &'a RestorePlan,
    /// The code that approves the plan.
    pub code: &'a str,
    pub undoes: Option<&'a RestoreId>,
}

impl PlanDisplay<'_> {
    /// Shows the plan and the command that starts it. Fails if the plan has blockers.
    pub fn show_with_next_step(
        &self,
        output: OutputFormat,
        out: &mut (dyn Write + Send),
    ) -> Result<(), HostRestoreError> {
        let next = if self.plan.blockers.is_empty() {
            let command = self.approval_command(&Vec::from_iter(std::env::args_os()));
            format!("\nNothing was changed. To start the restore, run:\n\n  {command}\n")
        } else {
            "\nNothing was changed. The restore cannot start until you fix the problems above.\n".to_owned()
        };
        print_report(out, output, &(self.text() + &next), &self.document())?;
        refuse_blocked(self.plan)
    }

    /// Shows the plan, and returns its approval code if the user confirms it.
    pub async fn confirm(
        &self,
        confirmation: Confirmation,
        output: OutputFormat,
        out: &mut (dyn Write + Send),
        cancel: &CancellationToken,
    ) -> Result<String, HostRestoreError> {
        let refused = |consent: Consent| Err(HostRestoreError::Refused(consent.explanation().to_owned()));
        if !self.plan.blockers.is_empty() || confirmation.decided() == Some(Consent::NoTerminal) {
            self.show_with_next_step(output, out)?;
            return refused(Consent::NoTerminal);
        }
        print_report(out, output, &(self.text() + "\n"), &self.document())?;
        let question = confirmation.ask("Replace all data in etcd with this backup?");
        match cancel.run_until_cancelled(question).await.unwrap_or(Consent::Declined) {
            Consent::Given => Ok(self.code.to_owned()),
            other => refused(other),
        }
    }

    fn text(&self) -> String {
        let title = self.undoes.map_or_else(|| "Restore".to_owned(), |id| format!("Undo of restore {id}"));
        let mut screen = ScreenText::new(screen_width());
        write_plan(&mut screen, &title, self.plan, Timestamp::now());
        screen.into_text()
    }

    fn document(&self) -> ShownPlan<'_> {
        let plan = self.plan;
        let backup = plan.backup.clone().unwrap_or_default();
        let names = |members: &'_ [PlannedMember]| members.iter().map(|member| member.name.clone()).collect();
        ShownPlan {
            approval_code: self.code,
            revision: backup.revision,
            age_seconds: backup.time.as_ref().map_or(0, |time| Timestamp::now().duration_since(time.0).as_secs()),
            backup_id: backup.backup_id,
            lost_revisions: plan.data_loss.as_ref().map(|loss| loss.revisions),
            members: names(&plan.members),
            lost: names(&plan.lost),
            bump_to: plan.bump_to.unwrap_or_default(),
            blockers: &plan.blockers,
            warnings: &plan.warnings,
            reverted_settings: &plan.reverted_settings,
        }
    }

    /// Names the backup by its ID, because `latest` and `--at` may choose another one a minute later.
    fn approval_command(&self, typed: &[OsString]) -> String {
        let subject = match (self.undoes, &self.plan.backup) {
            (Some(id), _) => format!("undo {id}"),
            (None, backup) => format!("approve {}", shell_word(backup.as_ref().map_or("", |backup| &backup.backup_id))),
        };
        let except = [&BackupSelector::ARGUMENTS[..], &["code", "yes", "dry_run", "output"]].concat();
        let mut words = vec![typed_program(typed), "restore".to_owned(), subject];
        words.extend(typed_flags::<ApproveArguments>(typed, &except));
        words.push(format!("--code {}", self.code));
        words.join(" ")
    }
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

#[cfg(test)]
mod tests {
    use clap::Parser;
    use lifeboat_crds::restore::PlannedBackup;

    use super::*;
    use crate::cli::LifeboatCli;

    #[test]
    fn the_printed_command_repeats_the_flags_and_names_what_was_planned() {
        let (backup_id, restore) = ("20261124-020304-00000001", "0123456789abcdef0123".parse().unwrap());
        let backup = PlannedBackup { backup_id: backup_id.to_owned(), ..PlannedBackup::default() };
        let plan = RestorePlan { backup: Some(backup), ..RestorePlan::default() };
        for (typed, undoes, expected) in [
            ("plan --at 2h --lost m2 -o text", None, format!("approve {backup_id} --lost m2")),
            (
                "start --latest --stage-seconds=90 --name a",
                None,
                format!("approve {backup_id} --stage-timeout 90 --location-name a"),
            ),
            ("create b --dry-run --code old --identity k$y", None, format!("approve {backup_id} --identity 'k$y'")),
            ("undo latest --without-data", Some(&restore), format!("undo {restore} --without-data")),
        ] {
            let typed: Vec<OsString> = format!("lifeboat restore {typed}").split(' ').map(OsString::from).collect();
            let command = PlanDisplay { plan: &plan, code: "3f9a-0c71", undoes }.approval_command(&typed);
            assert_eq!(command, format!("lifeboat restore {expected} --code 3f9a-0c71"));
            LifeboatCli::try_parse_from(command.split(' ')).unwrap();
        }
    }
}
