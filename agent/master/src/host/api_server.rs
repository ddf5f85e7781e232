//! The API server that this node starts, as its manifest and its files describe it. Reads the host; blocking.

use std::path::Path;

use lifeboat_cli::input::{MAX_INPUT_BYTES, read_regular_file};
use zeroize::Zeroizing;

use super::discovery::EtcdDiscovery;
use super::files::{HostRoot, read_manifests};
use super::kubelet::find_manifest_dir;
use super::servers::{ManifestServer, ManifestServers};
use crate::data_volume::at_rest::AtRestKeys;

pub struct LocalApiServer {
    root: HostRoot,
    pub manifest: ManifestServer,
}

impl LocalApiServer {
    /// Looks beside etcd's manifest, and then in the kubelet's directory: only one of the two may have been moved.
    pub fn find(root: &HostRoot, discovery: &EtcdDiscovery) -> Option<Self> {
        let find_in = |directory: &Path| {
            ManifestServers::read(&read_manifests(root, directory, &mut Vec::new())).first("kube-apiserver").cloned()
        };
        let beside_etcd = discovery.manifest.as_deref().and_then(Path::parent).and_then(find_in);
        let manifest = beside_etcd.or_else(|| find_in(&find_manifest_dir(root, &mut Vec::new())))?;
        Some(Self { root: root.clone(), manifest })
    }

    /// The content of the file that a flag names; nothing if the flag is not set.
    pub fn read_file(&self, flag: &str) -> Result<Option<Zeroizing<Vec<u8>>>, String> {
        let Some(path) = self.manifest.arguments.get(flag) else { return Ok(None) };
        let path = self.manifest.host_path(path)?;
        let content = read_regular_file(&self.root.resolve(&path), MAX_INPUT_BYTES);
        content.map(Some).map_err(|error| format!("{} cannot be read: {error}", path.display()))
    }

    /// The keys that it has at its next start.
    pub fn at_rest_keys(&self) -> Result<AtRestKeys, String> {
        const FLAG: &str = "encryption-provider-config";
        if self.manifest.container.is_shell() && self.manifest.arguments.get(FLAG).is_none() {
            return Err("a shell script starts the API server, so its flags are not known".to_owned());
        }
        self.read_file(FLAG)?.map_or_else(|| Ok(AtRestKeys::default()), |content| AtRestKeys::parse(&content))
    }
}
