//! What the supervisor does before and beside etcd: restores, and hears commands. Everything it says goes to the log of
//! etcd's container.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use jiff::Timestamp;
use lifeboat_etcd::client::MemberClient;
use lifeboat_master::data_volume::command_result::{CommandOutcome, REINITIALIZE, answer_command};
use lifeboat_master::host::tools::{EtcdMinorVersion, ask_version};
use lifeboat_master::waits::LOOK_AGAIN;
use lifeboat_process::logging::LastLogged;
use lifeboat_restore::file::error::FileRestoreError;
use lifeboat_restore::file::perform::{FileRestoreJob, FileRestoreOutcome, perform_restore};
use lifeboat_restore::file::stage::RestoreTools;

use super::after_start::{AfterStartError, is_unsettled, settle_after_start};
use super::command_file::{self, CommandFileContent};
use super::reinitialize::find_run;
use super::settings::SupervisorSettings;

pub async fn restore_staged_file(
    settings: &SupervisorSettings,
    stop: &Arc<AtomicBool>,
) -> Result<FileRestoreOutcome, FileRestoreError> {
    let (settings, stop) = (settings.clone(), Arc::clone(stop));
    let work = tokio::task::spawn_blocking(move || {
        let server = settings.line.first().and_then(|etcd| server_version(etcd.as_ref()));
        let tools = RestoreTools { directory: settings.tools_dir.clone(), server };
        perform_restore(
            &FileRestoreJob { place: &settings.place, tools: &tools, proven: None, stop: &stop },
            &mut |words| tracing::info!("{words}"),
        )
    });
    work.await.unwrap_or(Err(FileRestoreError::Interrupted))
}

fn server_version(etcd: &std::path::Path) -> Option<EtcdMinorVersion> {
    ask_version(etcd, &["--version"]).as_deref().and_then(EtcdMinorVersion::of_version)
}

/// Whether etcd may be started as its manifest says.
///
/// On the master that kubeadm init made the manifest lists that master alone, so an emptied directory boots a new,
/// empty cluster without any error, and the API server beside it would serve that.
pub fn may_start(settings: &SupervisorSettings) -> bool {
    let mut entries = std::fs::read_dir(settings.place.wal()).into_iter().flatten().flatten();
    let has_data = entries.any(|entry| entry.path().extension().is_some_and(|kind| kind == "wal"));
    has_data || !settings.begins_cluster || settings.may_begin_cluster
}

/// A command that was refused and could not be taken away: it is not answered again as long as it is the same.
#[derive(Debug, Default)]
pub struct UnremovableCommand(Option<CommandFileContent>);

/// Whether there is a command to obey. What is refused is answered and taken away here.
pub fn take_command(settings: &SupervisorSettings, stuck: &mut UnremovableCommand) -> bool {
    let found = look_for_command(settings);
    if found != CommandFileContent::Nothing && stuck.0.as_ref() == Some(&found) {
        return false;
    }
    stuck.0 = None;
    match &found {
        CommandFileContent::Nothing => false,
        CommandFileContent::Reinitialize => true,
        CommandFileContent::Refused { content, words } => {
            refuse(settings, content, words.clone());
            if settings.place.command().symlink_metadata().is_ok() {
                stuck.0 = Some(found);
            }
            false
        }
    }
}

/// Refuses a command beside a restore that holds etcd: left there it would be obeyed in the moment in which somebody
/// ends the hold.
pub fn refuse_beside_hold(settings: &SupervisorSettings, stuck: &mut UnremovableCommand) {
    let is_under_way = !matches!(find_run(&settings.place), Ok(None));
    if !is_under_way && take_command(settings, stuck) {
        let words = "a restore failed on this node and prevents etcd from starting: first run `lifeboat etcd restore \
                     --abort`, or restore again with --file"
            .to_owned();
        refuse(settings, REINITIALIZE, words);
    }
}

fn look_for_command(settings: &SupervisorSettings) -> CommandFileContent {
    let refused = |words: String| CommandFileContent::Refused { content: String::new(), words };
    match command_file::read_command(&settings.place.command()) {
        // What could not be taken away would be done again and again.
        Ok(CommandFileContent::Reinitialize) if !may_remove(settings) => refused(format!(
            "etcd's user cannot write to {}, so the command file could not be removed afterwards; make that user the \
             owner of the directory",
            settings.place.volume.display()
        )),
        Ok(found) => found,
        Err(error) => refused(format!("the command file cannot be read: {error}")),
    }
}

fn may_remove(settings: &SupervisorSettings) -> bool {
    use rustix::fs::{Access, AtFlags, CWD, accessat};
    let wanted = Access::WRITE_OK | Access::EXEC_OK;
    accessat(CWD, &settings.place.volume, wanted, AtFlags::EACCESS).is_ok()
}

pub fn refuse(settings: &SupervisorSettings, command: &str, words: String) {
    tracing::warn!("command {command:?} was refused: {words}");
    answer_command(&settings.place, command, CommandOutcome::Refused, words, Timestamp::now());
    command_file::remove_command(&settings.place.command());
}

pub async fn settle_restore(settings: &SupervisorSettings) {
    let mut logged = LastLogged::default();
    while is_unsettled(&settings.place) {
        tokio::time::sleep(LOOK_AGAIN).await;
        let Ok(own) = MemberClient::connect(&settings.own).await else { continue };
        match settle_after_start(&own, settings.quota, &settings.place).await {
            Ok((result, _)) => tracing::info!("{}", result.after_start.unwrap_or_default()),
            // The member has joined another cluster since.
            Err(AfterStartError::NotRestored | AfterStartError::OtherCluster { .. }) => return,
            Err(error) if logged.is_news(&error) => tracing::warn!(%error, "the snapshot's alarms were not cleared"),
            Err(_) => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use lifeboat_master::data_volume::command_result::CommandResult;

    use super::*;
    use crate::etcd_pod::settings::tests::settings;

    fn settings_in(volume: &std::path::Path) -> SupervisorSettings {
        let data = format!("--data-dir={}/data", volume.display());
        let volume = format!("--volume={}", volume.display());
        let urls = ["--initial-advertise-peer-urls=https://a:2380", "--listen-client-urls=http://127.0.0.1:2379"];
        settings(&[&volume, "--", "etcd", "--name=m0", &data, urls[0], urls[1]]).unwrap()
    }

    #[test]
    fn an_emptied_master_never_becomes_a_cluster_of_its_own() {
        let dir = tempfile::tempdir().unwrap();
        let emptied = settings_in(dir.path());
        assert!(!may_start(&emptied));
        assert!(may_start(&SupervisorSettings { begins_cluster: false, ..emptied.clone() }));
        assert!(may_start(&SupervisorSettings { may_begin_cluster: true, ..emptied.clone() }));
        std::fs::create_dir_all(emptied.place.wal()).unwrap();
        std::fs::write(emptied.place.wal().join("0-0.wal"), "").unwrap();
        assert!(may_start(&emptied));
    }

    #[test]
    fn an_unknown_command_is_answered_taken_away_and_changes_nothing() {
        let dir = tempfile::tempdir().unwrap();
        let settings = settings_in(dir.path());
        std::fs::write(settings.place.command(), "defragment\n").unwrap();
        let stuck = &mut UnremovableCommand::default();
        assert!(!take_command(&settings, stuck));
        let left: Vec<_> = std::fs::read_dir(dir.path()).unwrap().map(|entry| entry.unwrap().file_name()).collect();
        assert_eq!(left, ["command-result"]);
        let result = CommandResult::read(&settings.place.command_result()).unwrap().unwrap();
        assert_eq!((result.outcome, result.command.as_str()), (CommandOutcome::Refused, "defragment"));
        std::fs::write(settings.place.command(), "reinitialize\n").unwrap();
        assert!(take_command(&settings, stuck) && settings.place.command().exists());
        // Beside a restore that holds etcd it is refused, and does not wait for the hold to end.
        refuse_beside_hold(&settings, stuck);
        let result = CommandResult::read(&settings.place.command_result()).unwrap().unwrap();
        assert!(result.outcome == CommandOutcome::Refused && result.message.contains("--abort"), "{result:?}");
        assert!(!settings.place.command().exists());
    }

    #[test]
    fn a_command_that_cannot_be_taken_away_is_answered_once() {
        let dir = tempfile::tempdir().unwrap();
        let settings = settings_in(dir.path());
        let (command, result) = (settings.place.command(), settings.place.command_result());
        std::fs::create_dir_all(command.join("not empty")).unwrap();
        let stuck = &mut UnremovableCommand::default();
        assert!(!take_command(&settings, stuck));
        std::fs::remove_file(&result).unwrap();
        assert!(!take_command(&settings, stuck) && !result.exists());
        // Another one is.
        std::fs::remove_dir_all(&command).unwrap();
        for _ in 0..2 {
            std::fs::write(&command, "defragment\n").unwrap();
            assert!(!take_command(&settings, stuck) && !command.exists());
            std::fs::remove_file(&result).unwrap();
        }
        std::fs::write(&command, "reinitialize\n").unwrap();
        assert!(take_command(&settings, stuck));
    }
}
