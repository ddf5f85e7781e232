//! One member: the tasks Plan and Order of an EtcdRestore that asks for it. The first looks around; the second sees it
//! through to its end, by an executor of this host, or by etcd's own pod where that obeys commands (Lifeboat's
//! supervisor, Kublr).

use jiff::Timestamp;
use lifeboat_crds::finding::code_of_plan;
use lifeboat_crds::order::RestoreId;
use lifeboat_crds::restore::{MemberEnd, MemberReport, RestorePlan};
use lifeboat_crds::{EtcdMember, EtcdRestore, Reason};
use lifeboat_master::data_volume::command_result::CommandOutcome;
use lifeboat_master::data_volume::layout::EtcdDirectories;
use lifeboat_master::data_volume::member_run::MemberRunDirectory;
use lifeboat_master::node::LocalMaster;
use lifeboat_master::waits::LOOK_AGAIN;
use lifeboat_protocol::member::CATCH_UP;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::{RestoreAgent, RestoreTaskError};
use crate::member::beginning::{MemberRunAuthor, begin_member_run, check_member_run};
use crate::member::command::{answer_to_command, forget_answer, is_given, wait_until_voting, write_command};
use crate::member::survey::survey_member;

fn is_approved(namespace: &str, restore: &EtcdRestore, plan: &RestorePlan) -> bool {
    let name = restore.metadata.name.as_deref().unwrap_or_default();
    let code = code_of_plan(namespace, name, &restore.spec, plan);
    plan.blockers.is_empty() && code.is_some() && code.as_deref() == Some(restore.spec.approval.trim())
}

fn refused(error: impl std::fmt::Display) -> RestoreTaskError {
    RestoreTaskError::Because(Reason::PlanRefused, error.to_string())
}

impl RestoreAgent {
    pub async fn inspect_member(&self) -> Result<MemberReport, RestoreTaskError> {
        let node = LocalMaster::discover(self.host.clone()).await.map_err(refused)?;
        let place = node.place().map_err(refused)?;
        let survey = survey_member(&node, &place, self.known_endpoints().await).await;
        Ok(survey.report(&self.node, &node, &place))
    }

    /// How the other members are reached, as their agents tell: this one may have lost all it knew.
    async fn known_endpoints(&self) -> Vec<String> {
        let members: Vec<EtcdMember> = self.opener.fetch_members().await.unwrap_or_default();
        let others = members.into_iter().filter(|member| member.metadata.name.as_deref() != Some(self.node.as_str()));
        others.filter_map(|member| member.status).flat_map(|status| status.facts.advertised_endpoints).collect()
    }

    /// Sees an approved request through to its end. Begun again, it goes on.
    /// After an error nothing was changed.
    pub async fn rejoin(
        &self,
        restore: &EtcdRestore,
        cancel: &CancellationToken,
    ) -> Result<MemberEnd, RestoreTaskError> {
        let plan = restore.status.as_ref().and_then(|status| status.plan.clone()).unwrap_or_default();
        let asker = MemberRunAuthor {
            namespace: &self.namespace,
            name: restore.metadata.name.as_deref().unwrap_or_default(),
            attempt: restore.spec.attempt,
        };
        let nonce = plan.nonce.as_deref().unwrap_or_default();
        let id = RestoreId::new(asker.namespace, asker.name, asker.attempt, nonce);
        let is_approved = is_approved(&self.namespace, restore, &plan);
        let node = LocalMaster::discover(self.host.clone()).await.map_err(refused)?;
        let directory = if node.reads_control_files() {
            let place = node.place().map_err(refused)?;
            let directory = MemberRunDirectory::of(&place.own_directory(), &id);
            check_approval(&directory, is_approved)?;
            self.command(&node, &place, &directory, asker, cancel).await?;
            directory
        } else {
            let site = self.site().await.map_err(refused)?;
            let directory = MemberRunDirectory::of(&site.lifeboat(), &id);
            check_approval(&directory, is_approved)?;
            let known = self.known_endpoints().await;
            let _turn = self.turn.lock().await;
            match begin_member_run(&site, &id, asker, known).await {
                // Who follows what is begun here starts its executor again.
                Err(error) if directory.asked().is_ok_and(|asked| asked.is_some()) => {
                    tracing::warn!(%error, "the repair is recorded, but its executor could not be \
                                            started; the agent will try again");
                    directory
                }
                begun => begun?,
            }
        };
        loop {
            match directory.end() {
                Ok(Some(end)) => return Ok(end),
                Ok(None) => {}
                Err(error) => tracing::warn!(%error, "cannot determine whether the repair has finished"),
            }
            rest(cancel).await?;
        }
    }

    async fn command(
        &self,
        node: &LocalMaster,
        place: &EtcdDirectories,
        directory: &MemberRunDirectory,
        asker: MemberRunAuthor<'_>,
        cancel: &CancellationToken,
    ) -> Result<(), RestoreTaskError> {
        let asked = match directory.asked().map_err(refused)? {
            Some(asked) => asked,
            None => {
                let survey = survey_member(node, place, self.known_endpoints().await).await;
                let asked = check_member_run(&survey, place, asker, true)?;
                // Whatever is found from here on is the answer to this command. Nobody waits for another: that would
                // keep this one from being begun.
                forget_answer(place).map_err(refused)?;
                directory.make(&asked, &[]).map_err(refused)?;
                asked
            }
        };
        // Whoever was killed in between has given it, or has not: an answer tells.
        if !directory.was_command_written() && !place.command_result().exists() {
            if !write_command(place, &asked.endpoints).map_err(refused)? {
                tracing::info!("a command file already exists; waiting for its result");
            }
            directory.note_command_written().map_err(refused)?;
        }
        while directory.end().map_err(refused)?.is_none() {
            let Some(answer) = answer_to_command(place, asked.time) else {
                // Lifeboat's supervisor leaves it there until it has answered.
                if node.discovery().is_supervised && !is_given(place) && !place.command_result().exists() {
                    let words = "the command file was removed before the etcd pod processed it: nothing was changed";
                    directory.write_end(&directory.ending(false, words)).map_err(refused)?;
                    continue;
                }
                rest(cancel).await?;
                continue;
            };
            let rejoined = match answer.outcome {
                CommandOutcome::Done => true,
                CommandOutcome::Refused | CommandOutcome::Failed | CommandOutcome::Running => false,
                // Nothing else tells what another pod's words mean.
                CommandOutcome::Answered => wait_until_voting(node, Instant::now() + CATCH_UP, cancel).await.is_ok(),
            };
            if cancel.is_cancelled() {
                return Err(stopped());
            }
            directory.write_end(&directory.ending(rejoined, &answer.message)).map_err(refused)?;
        }
        Ok(())
    }
}

/// What was begun goes on, whatever stands in the object since.
fn check_approval(directory: &MemberRunDirectory, is_approved: bool) -> Result<(), RestoreTaskError> {
    if is_approved || directory.asked().map_err(refused)?.is_some() {
        return Ok(());
    }
    Err(RestoreTaskError::Because(
        Reason::ApprovalMismatch,
        "spec.approval does not match this plan's approval code, or the plan has blockers: the repair was \
         not started"
            .to_owned(),
    ))
}

fn stopped() -> RestoreTaskError {
    RestoreTaskError::Because(
        Reason::Interrupted,
        format!("the agent stopped waiting for the repair ({})", Timestamp::now()),
    )
}

async fn rest(cancel: &CancellationToken) -> Result<(), RestoreTaskError> {
    tokio::select! {
        () = cancel.cancelled() => Err(stopped()),
        () = tokio::time::sleep(LOOK_AGAIN) => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn only_the_plan_that_was_approved_is_begun() {
        let restore = |approval: &str, blockers: &[&str]| -> EtcdRestore {
            serde_json::from_value(json!({"apiVersion": "etcd.lifeboat.dev/v1alpha1", "kind": "EtcdRestore",
                "metadata": {"name": "one"}, "spec": {"member": {"nodeName": "m1"}, "approval": approval},
                "status": {"plan": {"nonce": "n", "member": {"nodeName": "m1"}, "blockers": blockers}}}))
            .unwrap()
        };
        let is_approved = |restore: &EtcdRestore| {
            super::is_approved("ns", restore, restore.status.as_ref().unwrap().plan.as_ref().unwrap())
        };
        let open = restore("", &[]);
        assert!(!is_approved(&open));
        let code = code_of_plan("ns", "one", &open.spec, open.status.as_ref().unwrap().plan.as_ref().unwrap()).unwrap();
        assert!(is_approved(&restore(&code, &[])));
        assert!(!is_approved(&restore(&code, &["NoQuorum: w"])) && !is_approved(&restore("0000-0000", &[])));
    }
}
