//! `lifeboat kit`: the disaster kit. What people need on the day on which every master is gone, and what to type then;
//! no secrets.
//!
//! Reads this host, its etcd where that serves, and the locations that are kept here or named; writes one file, and
//! never over another. `--trust-keys` takes the file as it is.

mod words;

use std::io::Write;
use std::path::PathBuf;

use jiff::Timestamp;
use lifeboat_archives::archives::ArchiveError;
use lifeboat_archives::archives::file::{LocationFile, portable_files};
use lifeboat_archives::archives::saved_locations::{cached_locations, find_location};
use lifeboat_archives::location::StoreAccess;
use lifeboat_archives::location::bucket::LocationBucket;
use lifeboat_archives::partial_file::{PartialFile, PartialFileError};
use lifeboat_crds::whole_seconds;
use lifeboat_etcd::status::fetch_member;
use lifeboat_master::host::discovery::Platform;
use lifeboat_master::host::keys::{HostKeysError, KeyDirectory};
use lifeboat_master::node::{LocalMaster, NodeArguments, NodeError};
use lifeboat_process::version::VERSION;
use serde::Serialize;
use sha2::{Digest, Sha256};

use crate::etcd_commands::{OutputFormat, fetch_cluster_uid, print_report};

/// Flags of `lifeboat kit`.
#[derive(Debug, clap::Args)]
pub struct KitArguments {
    /// The file to write. An existing file is never overwritten. Without this flag, the kit is printed.
    #[arg(long)]
    file: Option<PathBuf>,
    /// A location to include, as a YAML file with an EtcdBackupLocation. Locations that the agent has saved on this
    /// node are always included. Can be repeated.
    #[arg(long = "location", value_name = "FILE")]
    locations: Vec<PathBuf>,
    /// UID of the cluster's kube-system namespace, if it cannot be read from etcd.
    #[arg(long, value_name = "UID", env = "LIFEBOAT_CLUSTER")]
    cluster: Option<String>,
    /// Output format.
    #[arg(short, long, value_enum, default_value_t, value_name = "FORMAT")]
    output: OutputFormat,
    /// This master.
    #[command(flatten)]
    node: NodeArguments,
}

/// Why there is no kit.
#[derive(Debug, thiserror::Error)]
pub enum KitError {
    /// A location that was named cannot be read.
    #[error(transparent)]
    Location(#[from] ArchiveError),
    /// The keys of this host cannot be read.
    #[error(transparent)]
    Keys(#[from] HostKeysError),
    /// This master.
    #[error(transparent)]
    Node(#[from] NodeError),
    #[error(transparent)]
    File(#[from] PartialFileError),
    /// The output is gone.
    #[error("cannot write the output: {0}")]
    Output(#[from] std::io::Error),
    /// There is nothing to restore from.
    #[error(
        "no backup location is known on this node: pass --location FILE with the YAML of an EtcdBackupLocation. The \
         agent saves locations on the node only if agent.restore.enabled is set in the chart's values"
    )]
    NoLocation,
}

impl KitError {
    /// The exit code (docs/reference).
    pub fn exit_code(&self) -> u8 {
        match self {
            Self::Location(error) => error.exit_code(),
            Self::Node(error) => error.exit_code(),
            Self::File(PartialFileError::Exists(_)) | Self::NoLocation => 4,
            Self::File(_) | Self::Keys(_) | Self::Output(_) => 1,
        }
    }
}

/// The disaster kit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "Kit")]
pub struct DisasterKit {
    /// When the kit was created.
    pub time: String,
    /// Version of Lifeboat that created the kit.
    pub version: String,
    /// SHA-256 of the lifeboat binary that created the kit. It is the only Lifeboat binary that a bare machine needs.
    pub program_sha256: Option<String>,
    /// UID of the cluster's kube-system namespace. The cluster's backups are stored under this UID.
    pub cluster: Option<String>,
    /// Version of etcd.
    pub etcd_version: Option<String>,
    /// The etcd members.
    pub members: Vec<KitMember>,
    /// Public keys that verify the signatures of backups, in PEM format.
    pub public_keys: Vec<String>,
    /// Where the backups are stored.
    pub locations: Vec<KitLocation>,
    /// Human-readable notes on what is missing from the kit.
    pub remarks: Vec<String>,
    /// Whether Kublr's services run the masters, and not a kubelet alone: what is typed differs.
    #[serde(skip)]
    pub is_kublr: bool,
}

/// An etcd member.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct KitMember {
    /// Its name.
    pub name: String,
    /// Its peer URLs.
    #[serde(rename = "peerURLs")]
    pub peer_urls: Vec<String>,
}

/// A backup location, without its credentials.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct KitLocation {
    /// Its name.
    pub name: String,
    /// Content of the location file for `--location`.
    pub file: String,
    /// CA certificates of the store. Save them as `ca.pem` next to the location file.
    pub ca: Option<String>,
    /// Whether the store requires credentials, which the kit does not contain.
    pub needs_keys: bool,
    /// The age recipients that backups are encrypted to. The private key of any one of them decrypts the backups.
    pub recipients: Vec<String>,
}

/// Makes the kit.
pub async fn run_kit(arguments: KitArguments, out: &mut (dyn Write + Send)) -> Result<(), KitError> {
    let KitArguments { file, locations, cluster, output, node } = arguments;
    let kit = gather(&locations, cluster, node).await?;
    let Some(path) = file else { return Ok(print_report(out, output, &words::kit_text(&kit, None), &kit)?) };
    let partial = PartialFile::make(&path)?;
    print_report(&mut partial.share()?, output, &words::kit_text(&kit, Some(&path)), &kit)?;
    partial.place_or_keep()?;
    for remark in &kit.remarks {
        writeln!(out, "missing: {remark}")?;
    }
    writeln!(
        out,
        "The disaster kit was written to {}. Store it outside this cluster, and create a new kit when control-plane \
         nodes or locations change",
        path.display()
    )?;
    Ok(())
}

async fn gather(
    named: &[PathBuf],
    given_cluster: Option<String>,
    node: NodeArguments,
) -> Result<DisasterKit, KitError> {
    let mut remarks = Vec::new();
    let mut locations = Vec::new();
    for path in named {
        for file in
            LocationFile::read_all(&find_location(Some(path), &node.state_dir)?.file).map_err(ArchiveError::from)?
        {
            locations.push(location_of(&file)?);
        }
    }
    for path in cached_locations(&node.state_dir) {
        match LocationFile::read(&path).map_err(ArchiveError::from).and_then(|file| location_of(&file)) {
            Ok(location) if locations.iter().all(|known| known.name != location.name) => locations.push(location),
            Ok(_) => {}
            Err(error) => remarks.push(error.to_string()),
        }
    }
    if locations.is_empty() {
        return Err(KitError::NoLocation);
    }
    let found = KeyDirectory::below(&node.state_dir).read()?;
    remarks.extend(found.remarks);
    let public_keys: Vec<String> = found.keys.known.iter().filter_map(|key| key.to_pem().ok()).collect();
    if public_keys.is_empty() {
        remarks.push(
            "no signing key is known on this node, so restoring these backups will require --trust SHA256. Run \
             `lifeboat keygen` to create a key; later backups from this node are then signed"
                .to_owned(),
        );
    }
    let node = LocalMaster::discover(node).await?;
    let live = match node.client().await {
        Ok(client) => fetch_member(&client).await.map(|status| (client, status)).map_err(NodeError::from),
        Err(error) => Err(error),
    };
    let (cluster, etcd_version, members) = match live {
        Ok((client, status)) => {
            let member = |member: &lifeboat_etcd::status::Member| KitMember {
                name: member.name.clone(),
                peer_urls: member.peer_urls.clone(),
            };
            let read = fetch_cluster_uid(&client, &node).await;
            // etcd has precedence: LIFEBOAT_CLUSTER may be set to read the backups of another cluster.
            let cluster =
                read.or_else(|error| given_cluster.ok_or(error)).map_err(|error| remarks.push(error.to_string())).ok();
            (cluster, Some(status.version), status.members.iter().map(member).collect())
        }
        Err(error) => {
            let unknown = if given_cluster.is_some() { "the members" } else { "the members and the cluster UID" };
            remarks.push(format!("etcd does not answer on this node, so {unknown} are unknown: {error}"));
            (given_cluster, node.discovery().version_hint.clone(), Vec::new())
        }
    };
    // The first by name is where a restore from a file begins.
    let mut members: Vec<KitMember> = members;
    members.sort_by(|one, other| one.name.cmp(&other.name));
    let time = whole_seconds(Timestamp::now()).to_string();
    let (version, is_kublr) = (VERSION.to_owned(), node.discovery().platform == Platform::Kublr);
    let program_sha256 = std::fs::read("/proc/self/exe").ok().map(|program| hex::encode(Sha256::digest(program)));
    Ok(DisasterKit {
        time,
        version,
        program_sha256,
        cluster,
        etcd_version,
        members,
        public_keys,
        locations,
        remarks,
        is_kublr,
    })
}

/// A location without what opens it.
fn location_of(file: &LocationFile) -> Result<KitLocation, ArchiveError> {
    let (location, ca) = (file.location(), file.ca()?);
    let needs_keys = LocationBucket::of(&location.spec).is_some();
    let encryption = location.spec.encryption.clone();
    let reach = StoreAccess { keys: None, ca: ca.clone(), directory: file.directory().cloned() };
    let files = portable_files(&location, &reach).map_err(|error| ArchiveError::Refused(error.to_string()))?;
    let text = files.first().map(|(_, text)| text.to_string()).unwrap_or_default();
    Ok(KitLocation {
        name: file.name(),
        file: text,
        ca,
        needs_keys,
        recipients: encryption.map(|encryption| encryption.recipients).unwrap_or_default(),
    })
}

#[cfg(test)]
mod tests {
    use clap::Parser;
    use lifeboat_crds::signing::SigningKey;
    use lifeboat_master::host::keys::read_public_keys;

    use super::*;

    #[derive(Parser)]
    struct KitCli {
        #[command(flatten)]
        kit: KitArguments,
    }

    async fn run(root: &std::path::Path, flags: &[&str]) -> (Result<(), KitError>, String) {
        let own = [format!("--host-root={}", root.display()), format!("--state-dir={}", root.join("state").display())];
        let line = std::iter::once("x").chain(own.iter().map(String::as_str)).chain(flags.iter().copied());
        let mut out = Vec::new();
        let ran = run_kit(KitCli::try_parse_from(line).unwrap().kit, &mut out).await;
        (ran, String::from_utf8(out).unwrap())
    }

    #[tokio::test]
    async fn it_holds_what_a_restore_needs_and_no_secret_and_is_never_overwritten() {
        let home = tempfile::tempdir().unwrap();
        assert!(matches!(run(home.path(), &[]).await.0, Err(KitError::NoLocation)));
        let key = SigningKey::from_seed([3; 32]);
        KeyDirectory::below(&home.path().join("state")).keep(&key).unwrap();
        let kept = home.path().join("state/locations/offsite");
        std::fs::create_dir_all(&kept).unwrap();
        let described = "metadata: {name: offsite}\nspec:\n  s3: {bucket: backups, endpoint: \
                         'https://s3.example.org', credentialsFile: keys, caBundleFile: ca.pem, caBundleRef: {name: \
                         c, key: k}}\n  encryption: {recipients: [age1xyz]}\n";
        std::fs::write(kept.join("location.yaml"), described).unwrap();
        std::fs::write(kept.join("keys"), "AWS_ACCESS_KEY_ID=hush\nAWS_SECRET_ACCESS_KEY=hush\n").unwrap();
        std::fs::write(kept.join("ca.pem"), "-----BEGIN CERTIFICATE-----\nof the store\n").unwrap();
        for (name, form) in [("kit.txt", "text"), ("kit.json", "json")] {
            let path = home.path().join(name);
            let flags = ["--file", path.to_str().unwrap(), "-o", form];
            let (ran, said) = run(home.path(), &flags).await;
            ran.unwrap();
            assert!(said.contains("missing: etcd does not answer"), "{said}");
            let text = std::fs::read_to_string(&path).unwrap();
            for there in ["https://s3.example.org", "of the store", "age1xyz"] {
                assert!(text.contains(there), "{there} is not in: {text}");
            }
            assert!(!text.contains("hush") && !text.contains("PRIVATE KEY"), "{text}");
            assert_eq!(read_public_keys(&path).unwrap(), [key.public()], "as --trust-keys reads it");
            assert_eq!(run(home.path(), &flags).await.0.unwrap_err().exit_code(), 4);
            assert_eq!(std::fs::read_to_string(&path).unwrap(), text);
        }
        let typed = async || {
            let (ran, kit) = run(home.path(), &[]).await;
            ran.unwrap();
            ["rebuild --location offsite.yaml --trust-keys kit.txt --identity KEYFILE --yes", "service kublr start"]
                .map(|words| kit.contains(words))
        };
        assert_eq!(typed().await, [true, false]);
        std::fs::create_dir_all(home.path().join("etc/kublr")).unwrap();
        std::fs::write(home.path().join("etc/kublr/daemon.yaml"), "").unwrap();
        assert_eq!(typed().await, [false, true], "Kublr's masters have services to stop");
    }
}
