//! The command by which etcd's own pod re-initialises its member, Lifeboat's supervisor or another's, and what is heard
//! of it. Writes one file of the data volume, and asks this node's member whether it votes.

use std::time::{Duration, SystemTime};

use jiff::Timestamp;
use lifeboat_crds::status_message;
use lifeboat_etcd::client::MemberClient;
use lifeboat_etcd::status::fetch_member;
use lifeboat_master::data_volume::command_result::{CommandOutcome, CommandResult, REINITIALIZE};
use lifeboat_master::data_volume::layout::{EtcdDirectories, PRIVATE};
use lifeboat_master::data_volume::member_run::last_end;
use lifeboat_master::host::crashsafe;
use lifeboat_master::node::{LocalMaster, NodeError};
use lifeboat_master::waits::LOOK_AGAIN;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::host_restores::HostRestoreError;

/// Mode of `command`: nothing in it is secret, and etcd may run as a user of its own.
const READABLE: u32 = 0o644;
/// Who asks again within this time, the member voting, has only not heard that it is done.
const LATELY: Duration = Duration::from_mins(15);

/// Gives etcd's pod the command; whether there was none yet. `endpoints` are client URLs of other members, for a
/// supervisor that has lost all it knew. The answer to an earlier command goes: whatever is found from now on is the
/// answer to this one.
pub fn write_command(place: &EtcdDirectories, endpoints: &[String]) -> Result<bool, HostRestoreError> {
    if !endpoints.is_empty() {
        crashsafe::make_directory(&place.rejoin_directory(), 0o700)?;
        crashsafe::replace_file(&place.given_endpoints(), (endpoints.join("\n") + "\n").as_bytes(), PRIVATE)?;
    }
    if is_given(place) {
        return Ok(false);
    }
    forget_answer(place)?;
    Ok(crashsafe::create_new(&place.command(), format!("{REINITIALIZE}\n").as_bytes(), READABLE)?)
}

pub fn is_given(place: &EtcdDirectories) -> bool {
    place.command().symlink_metadata().is_ok()
}

pub fn forget_answer(place: &EtcdDirectories) -> Result<(), HostRestoreError> {
    Ok(crashsafe::remove_file(&place.command_result())?)
}

/// What became of the command; nothing while it is being done. `begun` is when it was given, for an answer that does
/// not tell.
pub fn answer_to_command(place: &EtcdDirectories, begun: Timestamp) -> Option<CommandResult> {
    if is_given(place) {
        return None;
    }
    hear(&std::fs::read(place.command_result()).ok()?, begun)
}

/// Reads an answer, once the command is over. Lifeboat's supervisor says so itself; what another pod writes (Kublr's
/// own) is text that nothing is known of. No clock is asked: it may have been set meanwhile.
fn hear(answer: &[u8], begun: Timestamp) -> Option<CommandResult> {
    if let Ok(result) = serde_json::from_slice::<CommandResult>(answer) {
        return result.completion_time.is_some().then_some(result);
    }
    let words = status_message(String::from_utf8_lossy(answer).trim());
    // One that is being written.
    let is_said = !words.is_empty();
    is_said.then(|| CommandResult::new(REINITIALIZE, CommandOutcome::Answered, words, begun, Timestamp::now()))
}

/// What was done a short while ago, by etcd's pod or by an executor of this host, so that a command which is given once
/// more because its end was not heard does not send a healthy member away again; nothing where the member does not vote
/// now.
pub async fn find_recent_result(node: &LocalMaster, place: &EtcdDirectories) -> Option<CommandResult> {
    let done = said_lately(place).or_else(|| ended_lately(place))?;
    let client = node.client().await.ok()?;
    is_voting(&client).await.then_some(done)
}

/// In words of its own a pod may as well say that it did nothing.
fn said_lately(place: &EtcdDirectories) -> Option<CommandResult> {
    let written = place.command_result().metadata().and_then(|metadata| metadata.modified()).ok()?;
    let answer = answer_to_command(place, Timestamp::try_from(written).ok()?)?;
    (is_lately(written) && answer.outcome == CommandOutcome::Done).then_some(answer)
}

fn ended_lately(place: &EtcdDirectories) -> Option<CommandResult> {
    let (written, end) = last_end(&place.own_directory()).ok()??;
    let time = Timestamp::try_from(written).ok()?;
    (is_lately(written) && end.rejoined)
        .then(|| CommandResult::new(REINITIALIZE, CommandOutcome::Done, end.message, time, time))
}

/// A time that lies ahead was written before the clock was set.
fn is_lately(time: SystemTime) -> bool {
    time.elapsed().is_ok_and(|age| age < LATELY)
}

async fn is_voting(client: &MemberClient) -> bool {
    fetch_member(client).await.is_ok_and(|status| status.has_leader() && !status.is_learner)
}

/// Waits until the member votes in a cluster with a leader, because nothing else tells what another pod's answer means.
pub async fn wait_until_voting(
    node: &LocalMaster,
    deadline: Instant,
    cancel: &CancellationToken,
) -> Result<(), HostRestoreError> {
    loop {
        match node.client().await {
            Err(NodeError::Refused(words)) => {
                return Err(HostRestoreError::Failed(format!(
                    "cannot check whether the member has become a voting member again: {words}"
                )));
            }
            Ok(client) if is_voting(&client).await => return Ok(()),
            Ok(_) | Err(_) => {}
        }
        wait_a_moment(deadline, cancel, || {
            "the etcd pod has responded to the command, but the member is not a voting member yet".to_owned()
        })
        .await?;
    }
}

pub async fn wait_a_moment(
    deadline: Instant,
    cancel: &CancellationToken,
    words: impl Fn() -> String,
) -> Result<(), HostRestoreError> {
    if cancel.is_cancelled() || Instant::now() > deadline {
        return Err(HostRestoreError::GoesOn(words()));
    }
    tokio::time::sleep(LOOK_AGAIN).await;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_counts_once_it_is_over_whoever_wrote_it_and_whatever_the_clock_says() {
        let at = |text: &str| text.parse::<Timestamp>().unwrap();
        let begun = at("2026-11-25T08:00:00Z");
        let of = |outcome, over: &str| {
            let result = CommandResult::new(REINITIALIZE, outcome, "w".into(), begun, at(over));
            hear(&serde_json::to_vec(&result).unwrap(), begun).map(|result| result.outcome)
        };
        assert_eq!(of(CommandOutcome::Done, "2026-11-25T07:59:59Z"), Some(CommandOutcome::Done));
        assert_eq!(of(CommandOutcome::Running, "2026-11-25T08:00:01Z"), None);
        assert_eq!(of(CommandOutcome::Refused, "2026-11-25T08:00:01Z"), Some(CommandOutcome::Refused));
        assert_eq!(hear(b"", begun), None);
        assert_eq!(hear(b"failed: no quorum\n", begun).unwrap().message, "failed: no quorum");
    }

    #[test]
    fn what_was_done_counts_for_a_short_while() {
        let dir = tempfile::tempdir().unwrap();
        let place = EtcdDirectories::in_directory(dir.path());
        let say = |outcome, age: u64| {
            let now = Timestamp::now();
            CommandResult::new(REINITIALIZE, outcome, "w".into(), now, now).write(&place.command_result()).unwrap();
            let file = std::fs::File::options().write(true).open(place.command_result()).unwrap();
            file.set_modified(SystemTime::now() - Duration::from_secs(age)).unwrap();
            said_lately(&place).map(|result| result.outcome)
        };
        assert_eq!(said_lately(&place).map(|result| result.outcome), None);
        assert_eq!(say(CommandOutcome::Done, 60), Some(CommandOutcome::Done));
        assert_eq!(say(CommandOutcome::Done, 16 * 60), None);
        assert_eq!(say(CommandOutcome::Refused, 60), None);
        assert_eq!(say(CommandOutcome::Failed, 60), None);
        say(CommandOutcome::Done, 60);
        std::fs::write(place.command(), "reinitialize").unwrap();
        assert_eq!(said_lately(&place).map(|result| result.outcome), None, "the next one is being done");
    }

    #[test]
    fn the_answer_to_an_earlier_command_is_none_to_this_one() {
        let dir = tempfile::tempdir().unwrap();
        let place = EtcdDirectories::in_directory(dir.path());
        let now = Timestamp::now();
        std::fs::write(place.command_result(), "done").unwrap();
        assert!(write_command(&place, &[]).unwrap());
        assert!(!write_command(&place, &[]).unwrap(), "there is one already");
        assert_eq!(answer_to_command(&place, now), None);
        std::fs::remove_file(place.command()).unwrap();
        assert_eq!(answer_to_command(&place, now), None, "nothing was said yet");
        std::fs::write(place.command_result(), "done").unwrap();
        assert_eq!(answer_to_command(&place, now).unwrap().outcome, CommandOutcome::Answered);
    }
}
