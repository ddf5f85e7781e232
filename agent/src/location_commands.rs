//! `lifeboat location list|describe`: the locations that are saved on this node, or those in a file.

use std::io::Write;
use std::path::{Path, PathBuf};
use std::time::Duration;

use futures::future::join_all;
use lifeboat_archives::archives::file::{LocationFile, StoreKeyArguments};
use lifeboat_archives::archives::saved_locations::{cached_locations, explain_absence};
use lifeboat_archives::archives::{ArchiveError, LocationSelector, StateArguments};
use lifeboat_cli::grammar::aliases;
use lifeboat_cli::output::{OutputArguments, print_report, screen_width};
use lifeboat_cli::progress::{TerminalProgress, notice};
use lifeboat_cli::rows::{Described, LocationRow, describe, location_table, yes_no};
use lifeboat_crds::location::AccessMode;
use lifeboat_storage::ListRequest;
use serde::Serialize;
use tokio_util::sync::CancellationToken;

use crate::etcd_commands::CommandError;

const TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Debug, clap::Subcommand)]
pub enum LocationCommand {
    /// List the locations that are saved on this node, and check that this node can read them.
    #[command(aliases = aliases::LIST)]
    List(LocationArguments),
    /// Show the details of a location, and check that this node can read it.
    #[command(aliases = aliases::DESCRIBE)]
    Describe(LocationArguments),
}

#[derive(Debug, clap::Args)]
pub struct LocationArguments {
    /// Name of a saved location, or a location file. The same as --location.
    #[arg(value_name = "LOCATION")]
    wanted: Option<PathBuf>,
    #[command(flatten)]
    selector: LocationSelector,
    #[command(flatten)]
    keys: StoreKeyArguments,
    #[command(flatten)]
    output: OutputArguments,
    #[command(flatten)]
    state: StateArguments,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct LocationDetails {
    file: PathBuf,
    provider: String,
    access_mode: AccessMode,
    recipients: Vec<String>,
}

pub async fn run_location_command(
    command: LocationCommand,
    out: &mut (dyn Write + Send),
    cancel: &CancellationToken,
) -> Result<(), CommandError> {
    let is_list = matches!(command, LocationCommand::List(_));
    let (LocationCommand::List(arguments) | LocationCommand::Describe(arguments)) = command;
    let LocationArguments { wanted, mut selector, keys, output, state } = arguments;
    if wanted.is_some() && selector.is_typed() {
        return Err(ArchiveError::Usage("specify the location only once".to_owned()).into());
    }
    selector.location = wanted.or(selector.location);
    let mut progress = TerminalProgress::default();
    let interrupted = || CommandError::Failed("interrupted".to_owned());
    if is_list {
        let locations = read_locations(&selector, &state.state_dir)?;
        progress.status("Checking the locations");
        let checks = locations.iter().map(async |location| match location {
            Ok(location) => check_location(location, &keys).await,
            Err(unreadable) => unreadable.clone(),
        });
        let rows = cancel.run_until_cancelled(join_all(checks)).await.ok_or_else(interrupted)?;
        drop(progress);
        return Ok(print_report(out, output.output, &location_table(&rows), &rows)?);
    }
    let (file, location) = (selector.find(&state.state_dir)?.file, selector.read(&state.state_dir)?);
    progress.status("Checking the location");
    let row = cancel.run_until_cancelled(Box::pin(check_location(&location, &keys))).await.ok_or_else(interrupted)?;
    drop(progress);
    let spec = location.location().spec;
    let details = LocationDetails {
        file,
        provider: spec.provider().to_owned(),
        access_mode: spec.access_mode,
        recipients: spec.encryption.map(|encryption| encryption.recipients).unwrap_or_default(),
    };
    let encryption = if row.is_encrypted { details.recipients.join(", ") } else { "none".to_owned() };
    let fields = [
        ("Name", Some(row.name.clone())),
        ("Provider", Some(details.provider.clone())),
        ("Store", row.store.clone()),
        ("Read-only", Some(yes_no(details.access_mode == AccessMode::ReadOnly))),
        ("Encryption", Some(encryption)),
        ("Available", row.is_available.map(yes_no)),
        ("Message", row.message.clone()),
        ("File", Some(details.file.display().to_string())),
    ];
    Ok(print_report(out, output.output, &describe(&fields, screen_width()), &Described { row, details })?)
}

/// A saved location that cannot be read becomes a row, so that it does not hide the others.
fn read_locations(
    selector: &LocationSelector,
    state_dir: &Path,
) -> Result<Vec<Result<LocationFile, LocationRow>>, ArchiveError> {
    if selector.location_name.is_some() {
        return Ok(vec![Ok(selector.read(state_dir)?)]);
    }
    if selector.location.is_some() {
        return Ok(LocationFile::read_all(&selector.find(state_dir)?.file)?.into_iter().map(Ok).collect());
    }
    let saved = cached_locations(state_dir);
    if saved.is_empty() {
        notice(&format!("lifeboat: {}", explain_absence(state_dir)));
    }
    let read = |file: &PathBuf| {
        LocationFile::read(file).map_err(|error| LocationRow {
            name: file.parent().and_then(Path::file_name).unwrap_or_default().to_string_lossy().into_owned(),
            is_available: Some(false),
            message: Some(error.to_string()),
            ..LocationRow::default()
        })
    };
    Ok(saved.iter().map(read).collect())
}

/// Lists the top of the store, and writes nothing.
async fn check_location(location: &LocationFile, keys: &StoreKeyArguments) -> LocationRow {
    let mut store = None;
    let listing = async {
        let opened = location.open(keys).await?;
        store = Some(opened.describe());
        opened.list(&ListRequest { delimiter: true, ..ListRequest::default() }).await.map_err(ArchiveError::from)
    };
    let message = match tokio::time::timeout(TIMEOUT, listing).await {
        Ok(listed) => listed.err().map(|error| error.to_string()),
        Err(_) => Some(format!("the store did not answer within {} seconds", TIMEOUT.as_secs())),
    };
    let is_encrypted = location.location().spec.encryption.is_some();
    LocationRow { name: location.name(), store, is_encrypted, is_available: Some(message.is_none()), message }
}

#[cfg(test)]
mod tests {
    use clap::Parser;
    use serde_json::{Value, json};

    use super::*;
    use crate::cli::{LifeboatCli, LifeboatCommand};

    #[tokio::test]
    async fn a_saved_location_that_is_broken_hides_no_other() {
        let state = tempfile::tempdir().unwrap();
        let unmounted = "metadata: {name: nfs}\nspec: {directory: {mount: nfs, path: not-mounted}}";
        for (name, text) in [("broken", "["), ("nfs", unmounted)] {
            let directory = state.path().join("locations").join(name);
            std::fs::create_dir_all(&directory).unwrap();
            std::fs::write(directory.join("location.yaml"), text).unwrap();
        }
        let run = async |words: &[&str]| {
            let flags = ["-o", "json", "--state-dir", state.path().to_str().unwrap()];
            let parsed = LifeboatCli::parse_from([&["lifeboat", "location"][..], words, &flags].concat());
            let LifeboatCommand::Location(command) = parsed.command else { panic!("{words:?}") };
            let mut out = Vec::new();
            let ran = run_location_command(*command, &mut out, &CancellationToken::new()).await;
            ran.map(|()| serde_json::from_slice::<Value>(&out).unwrap())
        };
        let listed = run(&["list"]).await.unwrap();
        assert_eq!([&listed[0]["name"], &listed[1]["name"]], ["broken", "nfs"]);
        assert_eq!(listed[1]["isAvailable"], json!(false));
        assert_eq!(run(&["describe", "nfs"]).await.unwrap()["details"]["provider"], "Directory");
        assert_eq!(run(&["describe"]).await.unwrap_err().exit_code(), 4);
    }
}
