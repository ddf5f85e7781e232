//! `restore join`: seals the order that another master wrote, and starts the executor of this one.

use std::io::{IsTerminal, Read, Write};
use std::path::PathBuf;

use lifeboat_archives::archives::file::LocationFile;
use lifeboat_archives::archives::{ArchiveLocationArguments, ClusterArchives, IdentityArguments};
use lifeboat_cli::output::OutputFormat;
use lifeboat_master::node::NodeArguments;
use lifeboat_restore::cluster::begin::start_executor_by_hand;
use lifeboat_restore::cluster::code::JoinCode;
use lifeboat_restore::cluster::sealing::{check_can_take_part, check_store_can_coordinate, seal_or_ask};
use lifeboat_restore::host_restores::HostRestoreError;
use lifeboat_restore::host_restores::executor_files::{ExecutorFiles, read_identity};
use lifeboat_restore::host_restores::local_status::{LocalRestoreStatus, local_restores, restore_to_resume};
use lifeboat_restore::host_restores::restore_host::{RestoreHost, discover_restore_host};
use lifeboat_restore::host_restores::under_way::refuse_while_something_waits;
use tokio_util::sync::CancellationToken;

use super::RestoreCommandError;
use super::follow::follow_restore;
use super::outcome::print_outcome;
use super::source::{file_request, refuse_file_options, refuse_location_flags};
use crate::file_restore::{self, FileRestoreAction, FileRestoreOptions, FileRestoreRequest};

/// A join code has about a hundred characters.
const LARGEST_CODE: u64 = 1 << 10;

/// Flags of `restore join`.
#[derive(Debug, clap::Args)]
pub struct RestoreJoinArguments {
    /// The join code that was printed when the restore was started. For a restore from a location, you can omit it: the
    /// command asks for the code if it needs it.
    #[arg(long, env = "LIFEBOAT_JOIN_CODE", hide_env_values = true)]
    code: Option<String>,
    /// This node's copy of the snapshot file, if the restore was started with --file.
    #[arg(long, alias = "from-file", value_name = "SNAPSHOT", conflicts_with_all = ["without_data", "detach"])]
    file: Option<PathBuf>,
    #[command(flatten)]
    place: ArchiveLocationArguments,
    #[command(flatten)]
    unlock: IdentityArguments,
    /// Discard everything in etcd's data directory on this node. Use this flag if the node has lost its etcd data, even
    /// if etcd has since started as a new, empty cluster.
    #[arg(long)]
    without_data: bool,
    /// Return without waiting for the restore to finish.
    #[arg(long)]
    detach: bool,
    #[command(flatten)]
    file_options: FileRestoreOptions,
    /// Output format, with --file.
    #[arg(short, long, value_enum, value_name = "FORMAT", requires = "file")]
    output: Option<OutputFormat>,
    #[command(flatten)]
    site: NodeArguments,
}

pub async fn run(
    arguments: RestoreJoinArguments,
    out: &mut (dyn Write + Send),
    cancel: &CancellationToken,
) -> Result<(), RestoreCommandError> {
    if arguments.file.is_none() {
        refuse_file_options(&arguments.file_options)?;
        return Ok(join_in_location(arguments, out, cancel).await?);
    }
    let RestoreJoinArguments { code, file, file_options, output, place, unlock, site, .. } = arguments;
    refuse_location_flags(&place, &unlock)?;
    let request = FileRestoreRequest {
        code,
        options: file_options,
        output: output.unwrap_or_default(),
        ..file_request(FileRestoreAction::Join, file, site)
    };
    Ok(file_restore::run(request, out, cancel).await?)
}

/// Joins, or starts the executor of a restore again that has not ended here.
async fn join_in_location(
    arguments: RestoreJoinArguments,
    out: &mut (dyn Write + Send),
    cancel: &CancellationToken,
) -> Result<(), HostRestoreError> {
    let RestoreJoinArguments { code, mut place, unlock, without_data, detach, site, .. } = arguments;
    place.use_state_dir(&site.state_dir);
    let site = RestoreHost { without_data, ..discover_restore_host(site).await? };
    let location = place.read_location_file()?;
    // Before this master takes part.
    let identity = read_identity(unlock.path())?;
    let here = local_restores(&site)?;
    let is_in_location = |standing: &LocalRestoreStatus| {
        let kept = LocationFile::read(&ExecutorFiles::of(&site.node.state_dir, &standing.restore_id).location());
        kept.is_ok_and(|kept| kept.is_same_place(&location))
    };
    let id = if let Some(standing) = restore_to_resume(&here, is_in_location) {
        standing.restore_id.clone()
    } else {
        refuse_while_something_waits(&site.place)?;
        check_can_take_part(&site)?;
        let shelf = ClusterArchives::open(&place, cancel).await?;
        check_store_can_coordinate(shelf.store.as_ref(), &site.name).await?;
        let given = code.map(|text| parse_code(&text)).transpose()?;
        // A sealed order without an executor would keep the other nodes waiting until their timeout.
        lifeboat_process::signals::require_orderly_stop();
        let ask = async || parse_code(&ask(cancel).await?);
        seal_or_ask(&site, (&shelf.store, &shelf.cluster), given, ask).await?
    };
    start_executor_by_hand(&site, &id, &location, place.keys(), identity).await?;
    writeln!(out, "{} has joined restore {id}", site.name)?;
    out.flush()?;
    if detach {
        return Ok(());
    }
    follow_restore(&site, &id, out, cancel).await?;
    print_outcome(&site, &id, &place, out, cancel).await
}

fn parse_code(text: &str) -> Result<JoinCode, HostRestoreError> {
    text.parse::<JoinCode>().map_err(|error| HostRestoreError::Refused(error.to_string()))
}

/// Reads standard input: a line from a terminal, all of it from elsewhere. A thread of its own, which is left behind
/// where somebody interrupts: nothing ends a read.
async fn ask(cancel: &CancellationToken) -> Result<String, HostRestoreError> {
    let (sender, receiver) = tokio::sync::oneshot::channel();
    std::thread::spawn(move || {
        let mut text = String::new();
        let read = if std::io::stdin().is_terminal() {
            let _ = write!(std::io::stderr(), "join code: ");
            std::io::stdin().read_line(&mut text)
        } else {
            std::io::stdin().take(LARGEST_CODE).read_to_string(&mut text)
        };
        let _ = sender.send(read.map(|_| text));
    });
    tokio::select! {
        read = receiver => Ok(read.unwrap_or_else(|_| Ok(String::new()))?),
        () = cancel.cancelled() => Err(HostRestoreError::Refused("interrupted; nothing was changed".to_owned())),
    }
}
