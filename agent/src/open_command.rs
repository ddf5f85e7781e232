//! `backup open`: proves a backup, has it served by an API server of its own, and says how to read it.

use std::io::Write;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use jiff::Timestamp;
use lifeboat_archives::archive::read::ArchiveReadError;
use lifeboat_archives::archives::{
    ArchiveError, ArchiveSelector, FetchError, FetchTarget, FetchedArchive, IdentityArguments, fetch_archive,
};
use lifeboat_archives::partial_file::{PartialFile, PartialFileError};
use lifeboat_cli::selector::BackupSelector;
use lifeboat_crds::manifest::Manifest;
use lifeboat_master::data_volume::at_rest_samples::EncryptionSamples;
use lifeboat_master::data_volume::stored_database::StoredDatabase;
use lifeboat_master::host::arguments::ServerArguments;
use lifeboat_master::host::shell_words::shell_path;
use lifeboat_master::host::space::read_space;
use lifeboat_master::host::stop_flag::StopFlag;
use lifeboat_master::host::tools::{EtcdMinorVersion, ask_version, find_restore_tool, find_server};
use lifeboat_open::api_server::ReadingSettings;
use lifeboat_open::directory::OpenedDirectory;
use lifeboat_open::master::RunningApiServer;
use lifeboat_open::memory::{available_memory, needed_memory};
use lifeboat_open::opened::{CloseReason, OpenError, OpenPrograms, OpenRequest, OpenedBackup, SNAPSHOT, check_network};
use lifeboat_restore::file::error::FileRestoreError;
use lifeboat_restore::file::order::minor_of;
use lifeboat_restore::file::proof::{ProvenSnapshot, prove_kept_file, proven_snapshot};
use tokio_util::sync::CancellationToken;

use crate::cli::parse_timeout;
use crate::etcd_commands::{CommandError, check_kind, printable};
use crate::open_attached::AgentAttachment;
use crate::open_encryption::{EncryptionConfig, choose_encryption};

/// Where its directory is made, in the state directory.
pub const DIRECTORY: &str = "opened";
/// Besides the snapshot and etcd's copy of it: etcd's log, and what the API server writes.
const MORE_ROOM: u64 = 256 << 20;

/// Flags of `backup open`.
#[derive(Debug, Args)]
pub struct OpenArguments {
    #[command(flatten)]
    which: ArchiveSelector,
    /// Open a snapshot file or a copy of etcd's member/snap/db, instead of a backup in a location.
    #[arg(long, value_name = "SNAPSHOT", conflicts_with_all = BackupSelector::ARGUMENTS)]
    file: Option<PathBuf>,
    #[command(flatten)]
    unlock: IdentityArguments,
    /// Close the backup after this time.
    #[arg(long = "for", alias = "close-after", value_name = "DURATION", default_value = "1h", value_parser = parse_timeout)]
    close_after: u32,
    /// Port on 127.0.0.1 on which to serve the backup. [default: a free port]
    #[arg(long)]
    port: Option<u16>,
    /// Path of the kube-apiserver binary, if no API server runs on this machine. Use the Kubernetes version that wrote
    /// the backup, or the next version.
    #[arg(long, value_name = "FILE")]
    kube_apiserver: Option<PathBuf>,
    /// Path of an etcd binary to use instead of the one that Lifeboat installed. etcdutl must be in the same directory.
    #[arg(long, value_name = "FILE")]
    etcd: Option<PathBuf>,
    /// The API server's encryption configuration at the time of the backup. [default: this node's file, or the copy in
    /// the backup if that can decrypt more of the data]
    #[arg(long, value_name = "FILE")]
    encryption_provider_config: Option<PathBuf>,
    /// Directory of Lifeboat's state on this machine. A temporary copy of the backup is stored there while the backup
    /// is open.
    #[arg(long, env = "LIFEBOAT_STATE_DIR", default_value = "/var/lib/lifeboat")]
    state_dir: PathBuf,
    /// Directory with etcd's tools, one subdirectory per minor version.
    #[arg(long, env = "LIFEBOAT_TOOLS_DIR", default_value = "/opt/lifeboat/tools")]
    tools_dir: PathBuf,
    /// Used internally by the agent to open a backup for a remote user.
    #[arg(long, hide = true)]
    attached: bool,
}

/// A snapshot in the directory of an opened backup.
struct PlacedSnapshot {
    /// What the backup is called.
    name: String,
    proven: ProvenSnapshot,
    /// The encryption configuration among the control-plane files of the archive.
    archived_encryption: Option<EncryptionConfig>,
}

/// Opens a backup, and serves it until it is closed.
pub async fn run_open(
    mut arguments: OpenArguments,
    out: &mut (dyn Write + Send),
    cancel: &CancellationToken,
) -> Result<(), CommandError> {
    arguments.which.place.use_state_dir(&arguments.state_dir);
    match arguments.file {
        Some(_) => arguments.which.place.refuse_with_file()?,
        None => drop(arguments.which.wanted()?),
    }
    if arguments.attached {
        let agent = AgentAttachment::take(cancel)?;
        arguments.unlock = agent.unlock().unwrap_or(arguments.unlock);
        let (_, opened) = open(&arguments, &agent.closed).await?;
        agent.tell(&opened, out)?;
        opened.serve(&agent.closed).await.map_err(failed)?;
        // The agent ends it in another way.
        let is_ended = cancel.is_cancelled();
        let words = "the backup was closed on the node: its process ran out of memory or was stopped";
        return if is_ended { Err(CommandError::Failed(words.to_owned())) } else { Ok(()) };
    }
    let (name, opened) = open(&arguments, cancel).await?;
    out.write_all(printable(&opened_words(&name, &opened.kubeconfig, arguments.close_after.into())).as_bytes())?;
    out.flush()?;
    let words = match opened.serve(cancel).await.map_err(failed)? {
        CloseReason::Asked => "The backup is closed, and its temporary copy was removed.\n",
        CloseReason::Expired => {
            "The time limit was reached. The backup is closed, and its temporary copy was removed.\n"
        }
    };
    Ok(out.write_all(words.as_bytes())?)
}

/// Opens a backup; gives also what it is called.
async fn open(arguments: &OpenArguments, cancel: &CancellationToken) -> Result<(String, OpenedBackup), CommandError> {
    // What is missing here is said before anything is fetched.
    check_network().map_err(refused)?;
    let running = RunningApiServer::find();
    let kube_apiserver = find_api_server(arguments.kube_apiserver.as_deref(), running.as_ref())?;
    let given = arguments.encryption_provider_config.as_deref();
    let current = EncryptionConfig::read(given, running.as_ref())?;
    let master = running.as_ref().map(|running| running.arguments.clone()).unwrap_or_default();
    let directory = OpenedDirectory::make(&arguments.state_dir.join(DIRECTORY)).map_err(|error| {
        CommandError::Refused(format!("cannot create a directory in {}: {error}", arguments.state_dir.display()))
    })?;
    let PlacedSnapshot { name, proven, archived_encryption } =
        place_snapshot(arguments, directory.path(), cancel).await?;
    let (etcd, restore_tool) = find_etcd(arguments, minor_of(&proven.database))?;
    let (etcd_prefix, samples) = survey_snapshot(directory.path().join(SNAPSHOT), &master).await?;
    let mut candidates = vec![current];
    if given.is_none() {
        candidates.extend(archived_encryption.map(Some));
        // A backup from before encryption was turned on needs no configuration.
        candidates.push(None);
    }
    let chosen = choose_encryption(&samples, candidates)?;
    let encryption = chosen.map(|config| config.reaching_plugins(running.as_ref())).transpose()?;
    let request = OpenRequest {
        name: name.clone(),
        directory,
        programs: OpenPrograms { etcd, restore_tool, kube_apiserver },
        settings: ReadingSettings { etcd_prefix, master, encryption },
        port: arguments.port.unwrap_or(0),
        lifetime: Duration::from_secs(arguments.close_after.into()),
    };
    Ok((name, OpenedBackup::open(request, cancel).await.map_err(failed)?))
}

fn refused(error: OpenError) -> CommandError {
    CommandError::Refused(error.to_string())
}

fn failed(error: OpenError) -> CommandError {
    CommandError::Failed(error.to_string())
}

fn opened_words(name: &str, kubeconfig: &Path, seconds: u64) -> String {
    let end = Timestamp::now() + Duration::from_secs(seconds);
    // A file's name may hold the end of a line, and what follows it would look like a command of ours.
    let name = lifeboat_decisions::screen::printable(name);
    format!(
        "{name} is open for reading until {end:.0}; Ctrl-C closes it. It exposes every Secret in the backup. \
         In another terminal:\n\n  \
         export LIFEBOAT_OPENED={path}\n  \
         kubectl --kubeconfig $LIFEBOAT_OPENED get namespaces\n  \
         kubectl lifeboat backup diff -n NAMESPACE\n  \
         kubectl lifeboat recover -n NAMESPACE\n\n",
        path = shell_path(kubeconfig),
    )
}

/// Where the backup has its objects, and how they are encrypted. An API server that looks elsewhere would show an empty
/// cluster.
async fn survey_snapshot(
    snapshot: PathBuf,
    master: &ServerArguments,
) -> Result<(String, EncryptionSamples), CommandError> {
    let configured = master.get("etcd-prefix").map(|prefix| format!("/{}", prefix.trim_matches('/')));
    let reading = tokio::task::spawn_blocking(move || {
        let database = StoredDatabase::open(&snapshot, configured.as_deref())?;
        database.map(|database| database.samples().map(|samples| (database.registry, samples))).transpose()
    });
    let found = reading.await.map_err(|error| CommandError::Failed(error.to_string()))?;
    found.map_err(|error| CommandError::Failed(error.to_string()))?.ok_or_else(|| {
        CommandError::Refused(
            "the backup contains no Kubernetes objects: to see what its snapshot contains, run `lifeboat backup \
             describe --file SNAPSHOT`"
                .to_owned(),
        )
    })
}

fn find_api_server(given: Option<&Path>, running: Option<&RunningApiServer>) -> Result<PathBuf, CommandError> {
    match (given, running) {
        (Some(path), _) if !path.is_file() => {
            Err(CommandError::Refused(format!("--kube-apiserver: {} does not exist or is not a file", path.display())))
        }
        // A bare name would be looked for in the search path.
        (Some(path), _) => Ok(Path::new(".").join(path)),
        (None, Some(running)) => Ok(running.program.clone()),
        (None, None) => Err(CommandError::Refused(
            "no running kube-apiserver was found whose binary only root can modify: pass --kube-apiserver FILE. To get \
             the binary from its image, run `ctr -n k8s.io images mount registry.k8s.io/kube-apiserver:VERSION /mnt` \
             and use /mnt/usr/local/bin/kube-apiserver"
                .to_owned(),
        )),
    }
}

/// etcd and the tool that makes its data.
fn find_etcd(arguments: &OpenArguments, version: Option<EtcdMinorVersion>) -> Result<(PathBuf, PathBuf), CommandError> {
    if let Some(etcd) = &arguments.etcd {
        let etcd = &Path::new(".").join(etcd);
        let tool = etcd.with_file_name("etcdutl");
        let version = ask_version(etcd, &["--version"]);
        return match version.filter(|_| tool.is_file()) {
            Some(_) => Ok((etcd.clone(), tool)),
            None => Err(CommandError::Refused(format!(
                "--etcd: {} is not an etcd binary, or etcdutl is not in the same directory",
                etcd.display()
            ))),
        };
    }
    // Only etcd 3.5 writes no version into its data.
    let version = version.unwrap_or(EtcdMinorVersion::OLDEST);
    let find =
        |version| Ok((find_server(&arguments.tools_dir, version)?, find_restore_tool(&arguments.tools_dir, version)?));
    // etcd reads what the version before it wrote.
    find(version).or_else(|words: String| find(version.next()).map_err(|_| words)).map_err(CommandError::Refused)
}

/// Refuses a snapshot that this host has no room or no memory for.
fn check_host(directory: &Path, size: u64) -> Result<(), String> {
    let space = read_space(directory).map_err(|error| error.to_string())?;
    let needed = space.needed_for(size.saturating_mul(2) + MORE_ROOM);
    if space.available < needed {
        return Err(format!(
            "the file system of {} has {} MiB free, but opening the backup needs {} MiB: free up disk space, use \
             another --state-dir, or open the backup on another control-plane node",
            directory.display(),
            space.available >> 20,
            needed >> 20,
        ));
    }
    let needed = needed_memory(size);
    match available_memory().filter(|available| *available < needed) {
        None => Ok(()),
        Some(available) => Err(format!(
            "this machine has {} MiB of memory available, but opening the backup needs {} MiB: open it on another \
             machine, with --kube-apiserver",
            available >> 20,
            needed >> 20,
        )),
    }
}

/// Leaves the snapshot in the directory, proven.
async fn place_snapshot(
    arguments: &OpenArguments,
    directory: &Path,
    cancel: &CancellationToken,
) -> Result<PlacedSnapshot, CommandError> {
    let snapshot = directory.join(SNAPSHOT);
    if let Some(file) = &arguments.file {
        return copy_file(file, snapshot, cancel).await;
    }
    let target = |manifest: &Manifest| {
        check_host(directory, u64::try_from(manifest.snapshot.size_bytes).unwrap_or(0))
            .map_err(ArchiveError::Refused)?;
        Ok(FetchTarget::new(&snapshot, manifest)?.temporary())
    };
    let fetched = fetch_archive(&arguments.which, &arguments.unlock, target, cancel).await.map_err(explain_fetch)?;
    let files = fetched.fetch_control_plane_files().await?;
    let FetchedArchive { found, facts, file, identities, .. } = fetched;
    let archived_encryption = files.zip(identities).and_then(|(files, keys)| EncryptionConfig::unseal(&files, &keys));
    Ok(PlacedSnapshot {
        name: found.manifest.backup_id.to_string(),
        proven: proven_snapshot(&file, facts)?,
        archived_encryption,
    })
}

/// Adds what to do, for somebody who may sit at a laptop.
fn explain_fetch(error: ArchiveError) -> CommandError {
    use ArchiveReadError::{Corrupt, Mismatch, Snapshot};
    match &error {
        ArchiveError::Fetch(FetchError::Read(Corrupt(_) | Mismatch(_) | Snapshot(_))) => {
            CommandError::Failed(format!("{error}. This backup cannot be trusted: open another backup"))
        }
        // Through an agent, its path is not the one that the person typed.
        ArchiveError::Fetch(FetchError::Identity { path: _, source }) => {
            CommandError::Refused(format!("the --identity file cannot be used: {source}"))
        }
        _ => error.into(),
    }
}

async fn copy_file(file: &Path, snapshot: PathBuf, cancel: &CancellationToken) -> Result<PlacedSnapshot, CommandError> {
    check_kind(file)?;
    let size = std::fs::metadata(file).map_err(FileRestoreError::disk("opened", file))?.len();
    check_host(&snapshot, size).map_err(CommandError::Refused)?;
    let stop = StopFlag::of(cancel);
    let name = file.file_name().unwrap_or(file.as_os_str()).to_string_lossy().into_owned();
    let (file, place) = (file.to_owned(), snapshot);
    let copying = tokio::task::spawn_blocking(move || -> Result<ProvenSnapshot, CommandError> {
        let partial = PartialFile::make(&place).map_err(unwritten)?;
        let proven = prove_kept_file(&file, false, stop.as_ref(), |bytes| Ok(partial.write(bytes)?))?.proven;
        partial.place_unsynced().map_err(unwritten)?;
        Ok(proven)
    });
    let proven = copying.await.map_err(|error| CommandError::Failed(error.to_string()))??;
    Ok(PlacedSnapshot { name, proven, archived_encryption: None })
}

fn unwritten(error: PartialFileError) -> CommandError {
    CommandError::Failed(error.to_string())
}
