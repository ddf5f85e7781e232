//! Which encryption configuration a backup is opened with: the current one, or the one in the archive.

use std::path::{Path, PathBuf};

use lifeboat_archives::archive::encryption::AgeIdentities;
use lifeboat_archives::archive::sealed_files::unseal_files;
use lifeboat_cli::input::{MAX_INPUT_BYTES, read_input};
use lifeboat_master::data_volume::at_rest::AtRestKeys;
use lifeboat_master::data_volume::at_rest_samples::{EncryptionSamples, StoredGroup};
use lifeboat_master::host::encoding::decode_text;
use lifeboat_master::host::servers::ManifestServers;
use lifeboat_open::encryption::{find_socket, reach_plugins};
use lifeboat_open::master::RunningApiServer;

use crate::etcd_commands::CommandError;

pub struct EncryptionConfig {
    /// Where it is from, for messages.
    origin: String,
    text: String,
}

impl EncryptionConfig {
    /// The file that the user gave, or else that of the API server that runs here.
    pub fn read(given: Option<&Path>, running: Option<&RunningApiServer>) -> Result<Option<Self>, CommandError> {
        let of_running = running
            .and_then(|running| running.arguments.get("encryption-provider-config").map(|path| running.file(path)));
        let Some(path): Option<PathBuf> = given.map(Path::to_owned).or(of_running) else { return Ok(None) };
        let origin = path.display().to_string();
        let text = read_input(&path, MAX_INPUT_BYTES).and_then(|bytes| decode_text(bytes.to_vec()));
        let text = text.map_err(|error| unusable(&origin, &error.to_string()))?;
        Ok(Some(Self { origin, text }))
    }

    /// The one among the control-plane files of an archive, if it has one.
    pub fn unseal(files: &str, identities: &AgeIdentities) -> Option<Self> {
        let mut files = unseal_files(files, identities).ok()?;
        let text = |content: &[u8]| String::from_utf8_lossy(content).into_owned();
        let manifests =
            files.iter().filter(|(path, _)| path.parent().is_some_and(|parent| parent.ends_with("manifests")));
        let manifests =
            manifests.filter_map(|(path, file)| Some((path.file_name()?.to_str()?.to_owned(), text(&file.content))));
        let servers = ManifestServers::read(&manifests.collect());
        let file = files.remove(&servers.first("kube-apiserver")?.host_path_of("encryption-provider-config")?)?;
        Some(Self { origin: "in the backup".to_owned(), text: text(&file.content) })
    }

    /// The text as it can be used from here.
    pub fn reaching_plugins(&self, running: Option<&RunningApiServer>) -> Result<String, CommandError> {
        let place_of = |socket: &str| find_socket(socket, |socket| running.map(|running| running.file(socket)));
        reach_plugins(&self.text, place_of).map_err(|why| unusable(&self.origin, &why))
    }
}

fn unusable(origin: &str, why: &str) -> CommandError {
    CommandError::Refused(format!("the encryption configuration {origin} cannot be used: {why}"))
}

/// The first candidate that reads the most; `None` among them stands for no configuration.
///
/// Fails if none reads the Secrets: an API server would never become ready.
pub fn choose_encryption(
    samples: &EncryptionSamples,
    candidates: Vec<Option<EncryptionConfig>>,
) -> Result<Option<EncryptionConfig>, CommandError> {
    let checked = candidates.into_iter().map(|config| {
        let keys = config
            .as_ref()
            .map_or_else(|| Ok(AtRestKeys::default()), |config| AtRestKeys::parse(config.text.as_bytes()));
        // The API server explains best what is wrong with a file that cannot be parsed.
        let groups = keys.map(|keys| samples.check(&keys)).unwrap_or_default();
        let unreadable: Vec<StoredGroup> = groups.into_iter().filter(StoredGroup::is_unreadable).collect();
        let of_secrets = unreadable.iter().find(|group| group.resource.is_secrets()).and_then(StoredGroup::problem);
        (of_secrets, unreadable.len(), config)
    });
    match checked.min_by_key(|(of_secrets, count, _)| (of_secrets.is_some(), *count)) {
        Some((Some(problem), ..)) => Err(CommandError::Failed(format!(
            "the backup cannot be read: {problem}. Pass the encryption configuration from the time of the backup to \
             `lifeboat backup open --encryption-provider-config FILE` on a control-plane node"
        ))),
        best => Ok(best.and_then(|(_, _, config)| config)),
    }
}
