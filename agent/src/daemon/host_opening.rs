//! Has the host of this master run `lifeboat backup open`: beside the agent's pod, with a limit of memory of its own,
//! and no longer than the agent.

use std::io;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use kube::ResourceExt;
use lifeboat_cli::transfer::TransferRequest;
use lifeboat_crds::opening::OpeningAnswer;
use lifeboat_crds::{BackupId, EtcdBackup, NodeName};
use lifeboat_master::control_plane::services::ServiceManager;
use lifeboat_master::host::enter::{PATH, on_host};
use lifeboat_master::node::NodeArguments;
use lifeboat_open::memory::{available_memory, needed_memory};
use lifeboat_restore::cluster::locations::cached_location_path;
use lifeboat_restore::objects::unreachable::UnreachableLocations;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader, Lines};
use tokio::process::{Child, ChildStdin, ChildStdout, Command};
use tokio::time::{sleep, timeout};

use crate::transfer::{TRANSFER_BACKUP, TransferJob};

/// Longest wait until the host knows a new location: its agent tells it once a minute.
const KNOWN_WITHIN: Duration = Duration::from_secs(75);
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// Longest wait for the end of a program that was asked to end.
const ENDS_WITHIN: Duration = Duration::from_secs(30);
/// Memory limit of a transfer, in bytes. Verifying needs a bounded amount, whatever the size of the backup.
const TRANSFER_MEMORY: u64 = 512 << 20;

/// Where a backup is opened.
#[derive(Clone, Debug)]
pub struct HostOpening {
    pub node: NodeName,
    pub cluster_uid: String,
    pub host: NodeArguments,
    /// Locations that only the agent's pod reaches.
    pub unreachable: UnreachableLocations,
}

/// The program that serves one backup. Killed when dropped.
pub struct OpeningProgram {
    child: Child,
    /// Its end closes the backup.
    stdin: ChildStdin,
    answers: Lines<BufReader<ChildStdout>>,
}

impl HostOpening {
    /// Starts the program on the host.
    pub async fn start(
        &self,
        backup: &EtcdBackup,
        seconds: u64,
        identity: Option<&str>,
    ) -> Result<OpeningProgram, String> {
        let id = backup_id(backup)?;
        let location = self.find_location(&backup.spec.location_ref.name).await?;
        let mut command = self.open_command(backup, seconds)?;
        command.args([id.as_str(), "--cluster", &self.cluster_uid, "--location"]).arg(location);
        self.spawn(command, &identity).await
    }

    /// The same on the backup's snapshot in a file below the state directory.
    pub async fn start_on_file(
        &self,
        backup: &EtcdBackup,
        snapshot: &Path,
        seconds: u64,
    ) -> Result<OpeningProgram, String> {
        let mut command = self.open_command(backup, seconds)?;
        command.arg("--file").arg(snapshot);
        self.spawn(command, &None::<&str>).await
    }

    /// Starts the process that verifies a backup, and sends its snapshot if the request is a download.
    pub async fn start_transfer(
        &self,
        backup: &EtcdBackup,
        request: &TransferRequest,
    ) -> Result<OpeningProgram, String> {
        let job = TransferJob {
            backup_id: backup_id(backup)?,
            location: self.find_location(&backup.spec.location_ref.name).await?,
            cluster_uid: self.cluster_uid.clone(),
            state_dir: self.host.state_dir.clone(),
            kind: request.kind,
            identity: request.identity.clone(),
        };
        let mut command = self.command_with_memory(TRANSFER_MEMORY)?;
        command.arg(TRANSFER_BACKUP);
        self.spawn(command, &job).await
    }

    /// Has another command of the program work on an opened backup, and answer one line of JSON with another.
    pub async fn ask<T: DeserializeOwned>(
        &self,
        backup: &EtcdBackup,
        subcommand: &str,
        request: &(impl Serialize + Sync),
    ) -> Result<T, String> {
        let mut command = self.command(backup)?;
        command.arg(subcommand);
        let mut program = self.spawn(command, request).await?;
        let line = program.answers.next_line().await.ok().flatten().unwrap_or_default();
        program.end().await?;
        serde_json::from_str(&line)
            .map_err(|error| format!("cannot parse the output of `lifeboat {subcommand}`: {error}"))
    }

    /// Secrets go in by standard input, where no other process sees them.
    async fn spawn(&self, mut command: Command, input: &(impl Serialize + Sync)) -> Result<OpeningProgram, String> {
        let failed = |error: io::Error| format!("`lifeboat` cannot be started on {}: {error}", self.node);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true);
        let mut child = command.spawn().map_err(failed)?;
        let gone = || failed(io::ErrorKind::BrokenPipe.into());
        let (mut stdin, stdout) = (child.stdin.take().ok_or_else(gone)?, child.stdout.take().ok_or_else(gone)?);
        let line = serde_json::to_string(input).map_err(|error| error.to_string())? + "\n";
        stdin.write_all(line.as_bytes()).await.map_err(failed)?;
        Ok(OpeningProgram { child, stdin, answers: BufReader::new(stdout).lines() })
    }

    /// The file by which this host reaches a location, once its agent has written it.
    async fn find_location(&self, name: &str) -> Result<PathBuf, String> {
        let file = cached_location_path(&self.host.state_dir, name);
        let known = async {
            loop {
                if let Some(found) = self.unreachable.list().into_iter().find(|found| found.name == name) {
                    return Err(found.message);
                }
                if file.exists() {
                    return Ok(());
                }
                sleep(LOOK_EVERY).await;
            }
        };
        let unknown = |_elapsed| {
            format!(
                "node {} does not have the settings of location {name}: see the log of its agent for the reason",
                self.node
            )
        };
        timeout(KNOWN_WITHIN, known).await.map_err(unknown)??;
        Ok(file)
    }

    fn open_command(&self, backup: &EtcdBackup, seconds: u64) -> Result<Command, String> {
        let mut command = self.command(backup)?;
        command.args(["backup", "open", "--attached", "--close-after", &seconds.to_string()]);
        Ok(command)
    }

    /// The program on the host, with memory for a backup of this size.
    fn command(&self, backup: &EtcdBackup) -> Result<Command, String> {
        let size = backup.status.as_ref().and_then(|status| u64::try_from(status.size_bytes?).ok()).unwrap_or(0);
        self.command_with_memory(needed_memory(size).saturating_mul(2))
    }

    fn command_with_memory(&self, bytes: u64) -> Result<Command, String> {
        let program = match self.host.host_program() {
            Some(program) => program.to_owned(),
            None => std::env::current_exe().map_err(|error| error.to_string())?,
        };
        let memory = bytes.min(available_memory().unwrap_or(u64::MAX));
        let mut command = Command::from(self.limited(&program, memory));
        command.envs(self.host.on_host().environment()).env("PATH", PATH);
        Ok(command)
    }

    /// A program of the host, in a group of its own with so many bytes of memory: in the pod's it would take the
    /// agent's.
    fn limited(&self, program: &Path, memory: u64) -> std::process::Command {
        let limit = format!("--property=MemoryMax={memory}");
        let (first, rest): (PathBuf, Vec<&Path>) = match ServiceManager::find_on_host() {
            ServiceManager::None => (program.to_owned(), Vec::new()),
            ServiceManager::Systemd => {
                // A tenth of what etcd and the API server get where both want it.
                let shares = ["--property=CPUWeight=10", "--property=IOWeight=10"];
                let words = ["--scope", "--quiet", "--collect", &limit, shares[0], shares[1], "--"].map(Path::new);
                ("systemd-run".into(), words.into_iter().chain([program]).collect())
            }
        };
        let mut command = match self.host.host_program() {
            Some(_) => on_host(&first),
            None => std::process::Command::new(&first),
        };
        command.env_clear().args(rest);
        command
    }
}

impl OpeningProgram {
    /// Its standard output, for answers that are not just lines.
    pub fn output(&mut self) -> &mut BufReader<ChildStdout> {
        self.answers.get_mut()
    }

    /// The next thing that it says; `None` once it ends.
    pub async fn next_answer(&mut self) -> Result<Option<OpeningAnswer>, String> {
        let Some(line) = self.answers.next_line().await.ok().flatten() else { return Ok(None) };
        serde_json::from_str(&line).map(Some).map_err(|error| format!("{error}: {line}"))
    }

    /// Has it close the backup.
    pub async fn end(self) -> Result<(), String> {
        let Self { child, stdin, answers: _ } = self;
        drop(stdin);
        let ended = timeout(ENDS_WITHIN, child.wait_with_output()).await;
        let output = ended
            .map_err(|_elapsed| "the lifeboat process on the node did not exit in time and was killed".to_owned())?;
        let output = output.map_err(|error| error.to_string())?;
        if output.status.success() { Ok(()) } else { Err(last_words(&output.stderr)) }
    }
}

fn backup_id(backup: &EtcdBackup) -> Result<BackupId, String> {
    let id = backup.status.as_ref().and_then(|status| status.backup_id.as_ref()?.parse().ok());
    id.ok_or_else(|| format!("backup {} has no archive", backup.name_any()))
}

/// What a program says in the end, without its name.
fn last_words(stderr: &[u8]) -> String {
    let text = String::from_utf8_lossy(stderr);
    let line = text
        .lines()
        .rev()
        .find(|line| !line.trim().is_empty())
        .unwrap_or("the lifeboat process on the node was killed and printed no error message");
    line.strip_prefix("lifeboat: ").unwrap_or(line).to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_reason_is_told_without_the_name_of_the_program() {
        assert_eq!(last_words(b"x\nlifeboat: no room\n\n"), "no room");
        assert!(last_words(b"").contains("killed"));
    }
}
