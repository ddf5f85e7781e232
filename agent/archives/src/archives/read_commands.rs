//! `lifeboat backup list|describe|verify|download`, which change nothing in the location.

use std::io::{IsTerminal, Write};
use std::path::PathBuf;

use lifeboat_cli::output::{OutputArguments, OutputFormat};
use lifeboat_cli::selector::{BackupSelector, LATEST, WantedBackup};
use lifeboat_crds::BackupId;
use lifeboat_crds::manifest::Manifest;
use tokio_util::sync::CancellationToken;

use super::backup_name::is_object_name;
use super::output::{write_description, write_list, write_proof};
use super::{
    ArchiveError, ArchiveLocationArguments, ArchiveSelector, ClusterArchives, FetchOptions, FetchTarget,
    FetchedArchive, IdentityArguments, StateArguments, fetch_archive, prove_archive, read_identities, refuse_altered,
    until_closed,
};

#[derive(Debug, clap::Args)]
pub struct ListArguments {
    /// Name or ID of a backup, `latest`, or the name of a schedule. Only the matching backups are listed.
    #[arg(value_name = "NAME")]
    backup: Option<String>,
    /// List only the backups of this schedule.
    #[arg(long, value_name = "NAME", alias = "from-schedule")]
    schedule: Option<String>,
    #[command(flatten)]
    place: ArchiveLocationArguments,
    #[command(flatten)]
    output: OutputArguments,
    #[command(flatten)]
    state: StateArguments,
}

#[derive(Debug, clap::Args)]
pub struct DescribeArguments {
    #[command(flatten)]
    pub which: ArchiveSelector,
    /// Describe a snapshot file instead of a backup in a location.
    #[arg(long, value_name = "SNAPSHOT", conflicts_with_all = BackupSelector::ARGUMENTS)]
    pub file: Option<PathBuf>,
    /// Output format [default: text on a terminal or with --file, otherwise yaml]
    #[arg(short, long, value_enum, value_name = "FORMAT")]
    pub output: Option<OutputFormat>,
    #[command(flatten)]
    state: StateArguments,
}

#[derive(Debug, clap::Args)]
pub struct VerifyArguments {
    #[command(flatten)]
    pub which: ArchiveSelector,
    /// Verify a snapshot file instead of a backup in a location.
    #[arg(long, value_name = "SNAPSHOT", conflicts_with_all = BackupSelector::ARGUMENTS)]
    pub file: Option<PathBuf>,
    #[command(flatten)]
    unlock: IdentityArguments,
    #[command(flatten)]
    pub output: OutputArguments,
    #[command(flatten)]
    state: StateArguments,
}

#[derive(Debug, clap::Args)]
pub struct DownloadArguments {
    #[command(flatten)]
    which: ArchiveSelector,
    /// File to write; it must not exist. `{time}` in the name is replaced with the time of the backup [default:
    /// NAME.db]
    #[arg(long)]
    file: Option<PathBuf>,
    #[command(flatten)]
    unlock: IdentityArguments,
    #[command(flatten)]
    output: OutputArguments,
    #[command(flatten)]
    state: StateArguments,
}

pub async fn run_list(
    arguments: ListArguments,
    out: &mut (dyn Write + Send),
    cancel: &CancellationToken,
) -> Result<(), ArchiveError> {
    let ListArguments { backup, schedule, mut place, output, state } = arguments;
    place.use_state_dir(&state.state_dir);
    let archives = ClusterArchives::open(&place, cancel).await?;
    let mut found = match backup.as_deref() {
        Some(LATEST) => {
            let newest = archives.select(&WantedBackup::Newest { at: None, schedule: schedule.clone() }).await?;
            vec![archives.with_listing(newest).await?]
        }
        Some(id) if id.parse::<BackupId>().is_ok() => {
            vec![archives.with_listing(archives.select(&WantedBackup::Named(id.to_owned())).await?).await?]
        }
        Some(name) => {
            let mut named = archives.archives().await?;
            named.retain(|found| {
                let object = &found.manifest.manifest.object;
                object.name == name || object.schedule.as_deref() == Some(name)
            });
            if named.is_empty() {
                return Err(ArchiveError::NoSuchArchive { place: archives.store.describe(), wanted: name.to_owned() });
            }
            named
        }
        None => archives.archives().await?,
    };
    found.retain(|found| schedule.is_none() || found.manifest.manifest.object.schedule == schedule);
    until_closed(write_list(out, output.output, &found))
}

pub async fn run_describe(
    arguments: DescribeArguments,
    out: &mut (dyn Write + Send),
    cancel: &CancellationToken,
) -> Result<(), ArchiveError> {
    let DescribeArguments { mut which, file: _, output, state } = arguments;
    which.place.use_state_dir(&state.state_dir);
    // Releases 0.1 and 0.2 printed YAML by default, and scripts read it.
    let default = if std::io::stdout().is_terminal() { OutputFormat::Text } else { OutputFormat::Yaml };
    let (archives, found) = ClusterArchives::open_one(&which, cancel).await?;
    let found = archives.with_listing(found).await?;
    until_closed(write_description(out, output.unwrap_or(default), &found))?;
    archives.warn_of_unread_keys(&found.manifest);
    refuse_altered(&found.manifest)
}

pub async fn run_verify(
    arguments: VerifyArguments,
    out: &mut (dyn Write + Send),
    cancel: &CancellationToken,
) -> Result<(), ArchiveError> {
    let VerifyArguments { mut which, file: _, unlock, output, state } = arguments;
    which.place.use_state_dir(&state.state_dir);
    let options = FetchOptions { target: None, identities: read_identities(unlock.path())? };
    let (archives, found) = ClusterArchives::open_one(&which, cancel).await?;
    refuse_altered(&found)?;
    let manifest = &found.manifest;
    let facts =
        prove_archive(archives.store.as_ref(), &archives.data_key(manifest)?, manifest, options, cancel).await?;
    archives.warn_of_unread_keys(&found);
    until_closed(write_proof(out, output.output, &found, &facts, None))?;
    // A daily `verify latest` relies on having verified the newest backup.
    let left_out = archives.left_out();
    if left_out.is_empty() { Ok(()) } else { Err(ArchiveError::LeftOut(left_out.join("; "))) }
}

pub async fn run_download(
    arguments: DownloadArguments,
    out: &mut (dyn Write + Send),
    cancel: &CancellationToken,
) -> Result<(), ArchiveError> {
    let DownloadArguments { mut which, file, unlock, output, state } = arguments;
    which.place.use_state_dir(&state.state_dir);
    let target = |manifest: &Manifest| Ok(FetchTarget::new(&file.unwrap_or_else(|| default_file(manifest)), manifest)?);
    let FetchedArchive { found, facts, file, .. } = fetch_archive(&which, &unlock, target, cancel).await?;
    until_closed(write_proof(out, output.output, &found, &facts, Some(&file)))
}

/// Anybody who can write to the location chooses the name in a manifest, so it must not become a path.
fn default_file(Manifest { object, backup_id, .. }: &Manifest) -> PathBuf {
    // File names have at most 255 bytes, including the suffixes of the manifest and of temporary files.
    let is_usable = is_object_name(&object.name) && object.name.len() <= 200;
    format!("{}.db", if is_usable { object.name.as_str() } else { backup_id.as_str() }).into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_download_stays_in_the_current_directory() {
        let mut manifest = crate::archives::fetched_manifest();
        assert_eq!(default_file(&manifest), PathBuf::from("b.db"));
        manifest.object.name = "../etc/b".to_owned();
        assert_eq!(default_file(&manifest), PathBuf::from("20261124-020304-00000001.db"));
    }
}
