//! `backup verify` and `backup download`: an agent reads the backup from its location and verifies it, and for a
//! download also sends the snapshot. Both use the permit of `backup open` (docs/adr/062).

mod agent_choice;
mod receive;
mod report;
mod target;

use std::path::PathBuf;

use kube::ResourceExt;
use lifeboat_cli::output::OutputArguments;
use lifeboat_cli::selector::BackupSelector;
use lifeboat_cli::transfer::{TransferEnvelope, TransferKind, TransferRequest, VerificationReport};
use lifeboat_crds::EtcdBackup;
use tokio::io::BufReader;

use self::agent_choice::choose_agent;
use self::receive::TransferReceiver;
use self::report::render_report;
use self::target::{PartialDownload, target_path};
use crate::agent_tunnel::AgentTunnel;
use crate::cluster::ClusterConnection;
use crate::failure::CommandFailure;
use crate::interruption::Interruption;
use crate::opening::{AgentPermit, read_identity, remove_permit, send_request};
use crate::output::CommandAnswer;

#[derive(Debug, clap::Args)]
pub struct VerifyArguments {
    #[command(flatten)]
    pub selector: BackupSelector,
    #[command(flatten)]
    pub reader: BackupReaderArguments,
    #[command(flatten)]
    pub output: OutputArguments,
}

#[derive(Debug, clap::Args)]
pub struct DownloadArguments {
    #[command(flatten)]
    pub selector: BackupSelector,
    /// File to write; it must not exist. `{time}` in the name is replaced with the time of the backup. [default: the
    /// backup's name and .db, in the current directory]
    #[arg(long, value_name = "FILE")]
    pub file: Option<PathBuf>,
    #[command(flatten)]
    pub reader: BackupReaderArguments,
    #[command(flatten)]
    pub output: OutputArguments,
}

#[derive(Debug, clap::Args)]
pub struct BackupReaderArguments {
    /// Private key file (from `age-keygen`) that decrypts an encrypted backup. The key is sent to the agent,
    /// and is never written to a disk in the cluster.
    #[arg(long, value_name = "FILE", env = "LIFEBOAT_IDENTITY")]
    pub identity: Option<PathBuf>,
    /// Control-plane node whose agent reads the backup. [default: a node that is not the etcd leader]
    #[arg(long, value_name = "NODE", alias = "master")]
    pub node: Option<String>,
}

pub async fn run_verify(
    cluster: &ClusterConnection,
    backup: &EtcdBackup,
    arguments: &VerifyArguments,
) -> Result<CommandAnswer, CommandFailure> {
    let (report, node) = BackupTransfer::prepare(backup, &arguments.reader)?.run(cluster, None).await?;
    render_report(arguments.output.output, report, &node, None)
}

pub async fn run_download(
    cluster: &ClusterConnection,
    backup: &EtcdBackup,
    arguments: &DownloadArguments,
) -> Result<CommandAnswer, CommandFailure> {
    let transfer = BackupTransfer::prepare(backup, &arguments.reader)?;
    let path = target_path(arguments.file.as_deref(), &transfer.name, &transfer.backup_id)?;
    // After the identity was read, because a pipe can block there. Before the file exists, so that it is never left.
    let mut interruption = Interruption::listen()
        .map_err(|error| CommandFailure::NotDone(format!("cannot install the signal handlers: {error}")))?;
    let mut file = PartialDownload::create(&path)?;
    let downloading = async {
        let (report, node) = transfer.run(cluster, Some(&mut file)).await?;
        file.finish(&report).await?;
        Ok::<_, CommandFailure>((report, node))
    };
    let (report, node) = tokio::select! {
        biased;
        () = interruption.wait() => {
            let message = format!("the download was interrupted, so {} was not written", path.display());
            return Err(CommandFailure::NotDone(message));
        }
        downloaded = downloading => downloaded?,
    };
    render_report(arguments.output.output, report, &node, Some(&path))
}

/// What can be checked without asking the cluster. Contains a key, so it has no `Debug`.
struct BackupTransfer {
    name: String,
    backup_id: String,
    identity: Option<String>,
    node: Option<String>,
}

impl BackupTransfer {
    fn prepare(backup: &EtcdBackup, reader: &BackupReaderArguments) -> Result<Self, CommandFailure> {
        let name = backup.name_any();
        let backup_id = backup.status.as_ref().and_then(|status| status.backup_id.clone()).ok_or_else(|| {
            CommandFailure::NotDone(format!(
                "backup {name} has no archive. To see its status, run: kubectl lifeboat backup describe {name}"
            ))
        })?;
        let identity = reader.identity.as_deref().map(read_identity).transpose()?;
        Ok(Self { name, backup_id, identity, node: reader.node.clone() })
    }

    /// Returns the agent's report, and the name of its node.
    async fn run(
        self,
        cluster: &ClusterConnection,
        file: Option<&mut PartialDownload>,
    ) -> Result<(VerificationReport, String), CommandFailure> {
        let Self { name, backup_id, identity, node } = self;
        let kind = if file.is_some() { TransferKind::Download } else { TransferKind::Verify };
        let AgentPermit { master, pod, key } =
            AgentPermit::write(cluster, &name, |members| choose_agent(members, node.as_deref(), kind)).await?;
        let request = TransferEnvelope { transfer: TransferRequest { backup: name.clone(), key, kind, identity } };
        let starting = async {
            let tunnel = AgentTunnel::new(cluster.client().clone(), &cluster.namespace, pod);
            let mut agent = BufReader::new(tunnel.connect(master.port).await?);
            send_request(&mut agent, &request).await?;
            TransferReceiver::start(agent, &master.node, &name, kind).await
        };
        let started = starting.await;
        remove_permit(cluster, &name).await;
        let report = started?.receive(file).await?;
        if report.backup_id != backup_id {
            return Err(CommandFailure::NotDone(format!(
                "EtcdBackup {name} was replaced while this command ran: its ID is now {}, not {backup_id}. Run the \
                 command again",
                report.backup_id
            )));
        }
        Ok((report, master.node))
    }
}

#[cfg(test)]
mod tests {
    use clap::{Args, Command, FromArgMatches};

    use super::*;

    #[test]
    fn the_flags_are_consistent_and_master_is_an_alias_of_node() {
        VerifyArguments::augment_args(Command::new("verify")).debug_assert();
        let words = ["download", "latest", "--master", "m1", "--file", "a.db", "--identity", "key", "-o", "json"];
        let matches = DownloadArguments::augment_args(Command::new("download")).try_get_matches_from(words).unwrap();
        let arguments = DownloadArguments::from_arg_matches(&matches).unwrap();
        assert_eq!((arguments.selector.name(), arguments.reader.node.as_deref()), (Some("latest"), Some("m1")));
    }
}
