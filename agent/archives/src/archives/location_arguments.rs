//! The flags that select a location, and a cluster in it.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};

use lifeboat_master::host::shell_words::{shell_path, shell_word};

use super::ArchiveError;
use super::file::{LocationFile, StoreKeyArguments};
use super::saved_locations::{FoundLocation, find_location};
use super::trust::TrustArguments;

const STATE_DIR: &str = "/var/lib/lifeboat";
const LOCATION: &str = "LIFEBOAT_LOCATION";
const LOCATION_NAME: &str = "LIFEBOAT_LOCATION_NAME";
const CLUSTER: &str = "LIFEBOAT_CLUSTER";

/// `--state-dir`, for commands that do not need the other flags of a node.
#[derive(Debug, clap::Args)]
pub struct StateArguments {
    /// Directory in which Lifeboat stores its state.
    #[arg(long, value_name = "DIR", env = "LIFEBOAT_STATE_DIR", default_value = STATE_DIR)]
    pub state_dir: PathBuf,
}

/// Selects a location.
#[derive(Debug, Default, clap::Args)]
pub struct LocationSelector {
    /// Name of a location that is saved on this node, or a location file [default: the only saved location]
    ///
    /// A location file contains the YAML of an EtcdBackupLocation. For a directory, set `spec.directory.path`.
    ///
    /// Provide the credentials in one of three ways. (1) Add the location's Secret to the location file. (2) Set
    /// `credentialsFile`, such as `spec.s3.credentialsFile`, to a file with lines such as AWS_ACCESS_KEY_ID=… and
    /// AWS_SECRET_ACCESS_KEY=…. (3) Export those variables.
    ///
    /// For a private CA, set `caBundleFile`, or add the location's ConfigMap to the location file.
    #[arg(long, value_name = "NAME|FILE", env = LOCATION)]
    pub location: Option<PathBuf>,
    /// Name of the location, if the location file describes several.
    #[arg(long, alias = "name", value_name = "NAME", env = LOCATION_NAME)]
    pub location_name: Option<String>,
}

impl LocationSelector {
    pub fn find(&self, state_dir: &Path) -> Result<FoundLocation, ArchiveError> {
        let given = self.location.as_deref().or(self.location_name.as_deref().map(Path::new));
        let found = find_location(given, state_dir)?;
        if let (Some(saved), Some(name)) = (&found.saved_name, &self.location_name)
            && saved != name
        {
            return Err(ArchiveError::Usage(format!(
                "--location (or {LOCATION}) selects the saved location {saved}, but --location-name (or \
                 {LOCATION_NAME}) selects {name}. Specify only one of them"
            )));
        }
        Ok(found)
    }

    pub fn read(&self, state_dir: &Path) -> Result<LocationFile, ArchiveError> {
        let FoundLocation { file, saved_name } = self.find(state_dir)?;
        Ok(LocationFile::read_named(&file, self.location_name.as_deref().filter(|_| saved_name.is_none()))?)
    }

    /// Whether `--location` is on the command line, and not only in the environment.
    pub fn is_typed(&self) -> bool {
        is_typed(self.location.as_deref(), LOCATION)
    }
}

/// Whether a flag has a value that does not come from its environment variable.
pub fn is_typed(value: Option<impl AsRef<OsStr>>, variable: &str) -> bool {
    value.is_some_and(|value| std::env::var_os(variable).as_deref() != Some(value.as_ref()))
}

/// Where backups are stored.
#[derive(Debug, clap::Args)]
pub struct ArchiveLocationArguments {
    #[command(flatten)]
    selector: LocationSelector,
    /// UID of the cluster's kube-system namespace, if the location contains backups of several clusters [default: this
    /// node's cluster]
    #[arg(long, value_name = "UID", env = CLUSTER)]
    pub(super) cluster: Option<String>,
    #[command(flatten)]
    keys: StoreKeyArguments,
    #[command(flatten)]
    pub(super) trust: TrustArguments,
    /// `--state-dir` belongs to other groups of flags, so commands pass it to [`Self::use_state_dir`].
    #[arg(skip = PathBuf::from(STATE_DIR))]
    pub(super) state_dir: PathBuf,
}

impl ArchiveLocationArguments {
    /// Sets where the saved locations and this node's identity are found.
    pub fn use_state_dir(&mut self, state_dir: &Path) {
        state_dir.clone_into(&mut self.state_dir);
    }

    pub fn read_location_file(&self) -> Result<LocationFile, ArchiveError> {
        self.selector.read(&self.state_dir)
    }

    /// Whether `--location` or its environment variable is set.
    pub const fn is_given(&self) -> bool {
        self.selector.location.is_some()
    }

    /// Whether this is a location that the agent saved, which the other nodes then have too.
    pub fn is_saved(&self) -> bool {
        self.selector.find(&self.state_dir).is_ok_and(|found| found.saved_name.is_some())
    }

    /// For a command with `--file`. The parser cannot check this: it would also refuse the environment variables.
    pub fn refuse_with_file(&self) -> Result<(), ArchiveError> {
        if self.selector.is_typed() {
            return Err(ArchiveError::Usage("pass --file or --location, not both".to_owned()));
        }
        Ok(())
    }

    /// The flags that select this location, for a command that is printed to be copied.
    pub fn command_line(&self) -> String {
        self.flags(|name, _| shell_word(name))
    }

    /// The same, with a saved location as its file: another node may have release 0.2, which takes only files.
    pub fn command_line_for_other_nodes(&self) -> String {
        self.flags(|_, file| shell_path(file))
    }

    fn flags(&self, saved_word: fn(&str, &Path) -> String) -> String {
        let (location, name) = match self.selector.find(&self.state_dir) {
            Ok(FoundLocation { saved_name: Some(name), file }) => (saved_word(&name, &file), None),
            Ok(FoundLocation { file, .. }) => (shell_path(&file), self.selector.location_name.as_ref()),
            Err(_) => ("FILE".to_owned(), None),
        };
        let more = [("--location-name", name), ("--cluster", self.cluster.as_ref())].into_iter();
        let more = more.filter_map(|(flag, value)| Some(format!(" {flag} {}", shell_word(value?))));
        format!("--location {location}{}", more.collect::<String>())
    }

    /// Selects the saved location with this name, if there is one and no location was given.
    pub fn default_to_saved(&mut self, name: &str) {
        let saved = find_location(Some(Path::new(name)), &self.state_dir).is_ok_and(|found| found.saved_name.is_some());
        if saved && !self.is_given() {
            self.selector.location_name.get_or_insert_with(|| name.to_owned());
        }
    }

    /// Selects this cluster's archives, unless `--cluster` was given.
    pub fn default_to_cluster(&mut self, uid: &str) {
        self.cluster.get_or_insert_with(|| uid.to_owned());
    }

    /// Whether `--trust-keys` was given.
    pub const fn names_trusted_keys(&self) -> bool {
        !self.trust.trust_keys.is_empty()
    }

    pub const fn keys(&self) -> &StoreKeyArguments {
        &self.keys
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::archives::saved_locations::{FILE, LOCATIONS};

    #[test]
    fn two_different_names_of_a_location_are_refused() {
        let state = tempfile::tempdir().unwrap();
        let directory = state.path().join(LOCATIONS).join("offsite");
        std::fs::create_dir_all(&directory).unwrap();
        std::fs::write(directory.join(FILE), "").unwrap();
        let find = |name: &str| {
            LocationSelector { location: Some("offsite".into()), location_name: Some(name.into()) }.find(state.path())
        };
        assert_eq!(find("offsite").unwrap().saved_name.as_deref(), Some("offsite"));
        assert_eq!(find("other").unwrap_err().exit_code(), 2);
    }
}
