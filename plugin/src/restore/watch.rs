//! `restore watch`: follows a restore through the time in which there is no API server, and in which the object itself
//! may be gone with the newer data, until the masters have told how it ended.

use jiff::{SignedDuration, Timestamp};
use lifeboat_crds::{ConditionType, EtcdRestore, Reason};
use lifeboat_decisions::conditions::human_duration;
use lifeboat_decisions::restore::has_ended;

use super::outcome::{is_being_checked, outcome_text};
use super::{PAUSE, newest, ready_words};
use crate::cluster::ClusterConnection;
use crate::failure::CommandFailure;
use crate::output::CommandAnswer;
use lifeboat_cli::progress::{ProgressMoment, ProgressPrinter};

/// The object of a restore comes back with its outcome within minutes of the API server.
const LONGEST_ABSENCE: SignedDuration = SignedDuration::from_mins(15);
/// The agents stop waiting for the cluster sooner. This limit is for agents that report no checks.
const LONGEST_CHECK: SignedDuration = SignedDuration::from_mins(2);

/// Follows a restore to its end.
pub async fn run_watch(cluster: &ClusterConnection, name: Option<&str>) -> Result<CommandAnswer, CommandFailure> {
    let name = match name {
        Some(name) => name.to_owned(),
        None => {
            let restores = cluster.list::<EtcdRestore>("").await?;
            let none = || CommandFailure::NotFound("there is no restore to follow".to_owned());
            newest(&restores).ok_or_else(none)?.to_owned()
        }
    };
    let mut progress = ProgressPrinter::new();
    let mut looked = Ok(cluster.get_as::<EtcdRestore>(&name).await?);
    // How long is told by this machine alone: there may be nobody else to ask.
    let mut last_seen = Timestamp::now();
    let mut ended = None;
    loop {
        let moment = match looked {
            Ok(restore) => {
                last_seen = Timestamp::now();
                match follow(&restore) {
                    RestoreState::Going(moment) => moment,
                    RestoreState::Ended(answer) => {
                        let waited = last_seen.duration_since(*ended.get_or_insert(last_seen));
                        if !is_being_checked(&restore) || waited >= LONGEST_CHECK {
                            progress.clear();
                            return Ok(answer);
                        }
                        ProgressMoment::of("etcd is restored; checking that the cluster works")
                    }
                }
            }
            Err(failure) => match absent(&failure, Timestamp::now().duration_since(last_seen)) {
                Some(moment) => moment,
                None => {
                    progress.clear();
                    return Err(failure);
                }
            },
        };
        progress.show(&moment);
        tokio::time::sleep(PAUSE).await;
        looked = cluster.get_as(&name).await;
    }
}

/// What is said while the object cannot be read; nothing where it is no use to wait.
fn absent(failure: &CommandFailure, absence: SignedDuration) -> Option<ProgressMoment> {
    let figures = format!("{} ", human_duration(absence));
    match failure {
        CommandFailure::Unreachable(_) | CommandFailure::Refused(_) => {
            let stage = "the API server is down, which is expected while the nodes switch to the restored data; on a \
                         control-plane node, run: lifeboat restore watch";
            Some(ProgressMoment { stage: stage.to_owned(), figures })
        }
        // Also what servers say that have only just started.
        CommandFailure::NotFound(_) | CommandFailure::MissingRight(_) | CommandFailure::NotDone(_) => {
            (absence < LONGEST_ABSENCE).then(|| {
                let stage = "the API server is available again; waiting for the nodes to report the outcome";
                ProgressMoment { stage: stage.to_owned(), figures }
            })
        }
        CommandFailure::Usage(_) => None,
    }
}

/// How far a restore is.
#[derive(Clone, Debug, PartialEq, Eq)]
enum RestoreState {
    Going(ProgressMoment),
    Ended(CommandAnswer),
}

fn follow(restore: &EtcdRestore) -> RestoreState {
    let name = restore.metadata.name.as_deref().unwrap_or_default();
    let Some((reason, words)) = ready_words(restore) else {
        return RestoreState::Going(ProgressMoment::of("waiting for the operator"));
    };
    let text = format!("Restore {name}: {words}\n");
    if has_ended(restore) {
        // The exit code describes the restore, whatever the checks found.
        let text = text + &outcome_text(restore);
        return RestoreState::Ended(CommandAnswer { text, is_well: super::is_true(restore, ConditionType::Complete) });
    }
    match reason {
        Some(Reason::PlanRefused) => RestoreState::Ended(CommandAnswer { text, is_well: false }),
        Some(Reason::AwaitingApproval) => RestoreState::Going(ProgressMoment::of(format!(
            "waiting for approval: kubectl lifeboat restore approve {name}"
        ))),
        _ => RestoreState::Going(ProgressMoment::of(words)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::restore::tests::restore;
    use serde_json::json;

    #[test]
    fn a_restore_is_followed_until_it_has_an_outcome() {
        for (reason, more, ended) in [
            ("AwaitingApproval", vec![], None),
            ("Running", vec![("Approved", "Approved")], None),
            ("Restored", vec![("Complete", "Restored")], Some(true)),
            ("RolledBack", vec![("Failed", "RolledBack")], Some(false)),
            ("PlanRefused", vec![("Failed", "PlanRefused")], Some(false)),
        ] {
            let state = follow(&restore(reason, "step 4/10 Quiesce", &more, json!({})));
            let is_well = match state {
                RestoreState::Going(_) => None,
                RestoreState::Ended(answer) => Some(answer.is_well),
            };
            assert_eq!(is_well, ended, "{reason}");
        }
    }

    #[test]
    fn an_api_server_that_is_away_is_waited_for_and_a_lost_object_not_for_ever() {
        let hour = SignedDuration::from_hours(1);
        assert!(absent(&CommandFailure::Unreachable(String::new()), hour).is_some());
        let gone = CommandFailure::NotFound(String::new());
        assert!(absent(&gone, SignedDuration::from_secs(60)).is_some());
        assert!(absent(&gone, hour).is_none());
    }
}
