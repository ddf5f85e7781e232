//! Which files the new master gets: those of the backup, then those of `--pki`, then what the machine has. Reads only.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use lifeboat_cli::input::{MAX_INPUT_BYTES, read_input};
use lifeboat_master::data_volume::at_rest::AtRestKeys;
use lifeboat_master::host::arguments::ServerArguments;
use lifeboat_master::host::files::HostRoot;
use lifeboat_master::host::kubelet;
use lifeboat_master::kubeadm::files::{API_NAMES, CollectedFiles, HostFile, HostFiles, KUBELET_FLAGS, complete_files};
use lifeboat_master::kubeadm::keys::{certified_keys, check_authorities, signing_key_id};
use lifeboat_master::kubeadm::master::KubeadmMaster;

use crate::arguments::RebuildArguments;
use crate::error::RebuildError;
use crate::static_pods::with_flags;

/// What is left of an old master.
pub struct SavedMaster {
    /// Absent where the backup holds no files.
    pub pods: Option<KubeadmMaster>,
    pub kubelet_config: Option<String>,
    pub kubelet_flags: Option<ServerArguments>,
    /// What its API server's certificate was good for, a name or address a line.
    pub api_names: String,
    carried: HostFiles,
    /// Of `--pki`, by path below it.
    pki: BTreeMap<PathBuf, HostFile>,
    /// Of `--encryption-provider-config`.
    encryption_config: Option<HostFile>,
}

pub struct ChosenFiles {
    /// Those that the machine lacks.
    pub new: HostFiles,
    /// Settings that the machine has already, and differently. Somebody may have prepared them for the new addresses.
    pub kept: Vec<PathBuf>,
    pub at_rest: AtRestKeys,
}

impl SavedMaster {
    pub fn read(mut carried: HostFiles, arguments: &RebuildArguments) -> Result<Self, RebuildError> {
        if carried.is_empty() && arguments.pki.is_none() {
            return Err(RebuildError::refused(
                "this backup contains only etcd's data. It lacks ca.crt, ca.key, front-proxy-ca.crt, \
                 front-proxy-ca.key, etcd/ca.crt, etcd/ca.key, sa.key and sa.pub. Add --pki DIR, where DIR is a copy \
                 of /etc/kubernetes/pki from an old control-plane node",
            ));
        }
        let text = |file: HostFile| String::from_utf8_lossy(&file.content).into_owned();
        let kubelet_config = carried.remove(Path::new(kubelet::CONFIG)).map(text);
        let kubelet_flags = carried.remove(Path::new(KUBELET_FLAGS)).map(text);
        let api_names = carried.remove(Path::new(API_NAMES)).map(text).unwrap_or_default();
        let manifests =
            carried.extract_if(.., |path, _| path.parent() == Some(Path::new(kubelet::DEFAULT_MANIFEST_DIR)));
        let manifests: BTreeMap<_, _> =
            manifests.filter_map(|(path, file)| Some((path.file_name()?.to_str()?.to_owned(), text(file)))).collect();
        let pods = (!manifests.is_empty()).then(|| KubeadmMaster::of_manifests(manifests)).transpose();
        let read_private = |path: &Path| {
            read_input(path, MAX_INPUT_BYTES)
                .map(|bytes| HostFile::private(bytes.as_slice()))
                .map_err(RebuildError::unreadable(path))
        };
        Ok(Self {
            pods: pods.map_err(RebuildError::Refused)?,
            kubelet_config,
            kubelet_flags: kubelet_flags.map(|lines| ServerArguments::of_line(lines.lines().map(str::to_owned))),
            api_names,
            carried,
            pki: arguments.pki.as_deref().map(read_pki).transpose()?.unwrap_or_default(),
            encryption_config: arguments.encryption_provider_config.as_deref().map(read_private).transpose()?,
        })
    }

    pub fn carried(&self) -> &HostFiles {
        &self.carried
    }

    /// As far as they are known before the static pods are.
    pub fn at_rest_keys(&self) -> Result<AtRestKeys, RebuildError> {
        let keys = match (&self.encryption_config, &self.pods) {
            (Some(file), _) => AtRestKeys::parse(&file.content),
            (None, Some(pods)) => pods.at_rest_keys(&self.carried),
            (None, None) => Ok(AtRestKeys::default()),
        };
        keys.map_err(RebuildError::Refused)
    }

    /// By its path below the directory of certificates.
    pub fn pki_file(&self, name: &str) -> Result<&HostFile, RebuildError> {
        let carried = self.pods.as_ref().and_then(|pods| self.carried.get(&pods.pki.join(name)));
        carried.or_else(|| self.pki.get(Path::new(name))).ok_or_else(|| lacking(name))
    }

    /// Refuses the `--pki` of another cluster. `trusted` is the CA that the cluster's pods were given. The backup's own
    /// CA may be ahead of that in a rotation, which gives a warning.
    pub fn check_cluster_ca(&self, trusted: &str) -> Result<Option<String>, RebuildError> {
        let (given, trusted) = (certified_keys(&self.pki_file("ca.crt")?.content), certified_keys(trusted.as_bytes()));
        if given.iter().any(|key| trusted.contains(key)) {
            return Ok(None);
        }
        if self.pods.is_some() {
            let words = "ca.crt in this backup is not the CA that the cluster's pods trust, probably because the CA \
                         was being rotated. Workers and pods may be unable to connect. If that happens, choose a \
                         different backup with --backup";
            return Ok(Some(words.to_owned()));
        }
        Err(RebuildError::refused(
            "ca.crt in the --pki directory is not the CA of the cluster in this backup, so no worker could connect. \
             Use a copy of that cluster's PKI directory from the time of the backup",
        ))
    }

    /// Many clusters got the flag by hand, and kubeadm's configuration does not know of it.
    pub fn with_encryption(&self, mut master: KubeadmMaster) -> Result<KubeadmMaster, String> {
        if self.encryption_config.is_none() || master.encryption_config().is_some() {
            return Ok(master);
        }
        let path = master.pki.join("encryption.yaml");
        if let Some(text) = master.manifests.get_mut(&master.api_server.file) {
            *text = with_flags(text, "kube-apiserver", &[("encryption-provider-config", path.to_str())])?;
        }
        KubeadmMaster::of_manifests(master.manifests)
    }

    pub fn choose_files(&self, master: &KubeadmMaster, machine: &HostRoot) -> Result<ChosenFiles, RebuildError> {
        let issued = master.issued_files();
        let of_pki = self.pki.iter().map(|(name, file)| (master.pki.join(name), file.clone()));
        let encryption = master.encryption_config().map(Path::to_owned);
        let mut given: HostFiles = of_pki.filter(|(path, _)| !issued.contains(path)).collect();
        given.extend(self.carried.clone());
        given.extend(encryption.clone().zip(self.encryption_config.clone()));
        let CollectedFiles { files, missing } = complete_files(master, machine, given);
        if !missing.is_empty() {
            return Err(lacking(&missing.join(", ")));
        }
        check_authorities(master, &files)
            .and_then(|()| signing_key_id(master, &files))
            .map_err(RebuildError::Refused)?;
        let at_rest = master.at_rest_keys(&files).map_err(RebuildError::Refused)?;

        let keys: Vec<PathBuf> = master.shared_keys().into_iter().chain(encryption).collect();
        let mut chosen = ChosenFiles { new: HostFiles::new(), kept: Vec::new(), at_rest };
        for (path, file) in files {
            match (std::fs::read(machine.resolve(&path)).ok(), keys.contains(&path)) {
                (None, true) => drop(chosen.new.insert(path.clone(), with_safe_mode(&path, file.content))),
                (None, false) => drop(chosen.new.insert(path, file)),
                (Some(here), _) if here == file.content => {}
                (Some(_), false) => chosen.kept.push(path),
                (Some(_), true) => {
                    return Err(RebuildError::Refused(format!(
                        "{} on this machine differs from the cluster's file, and a rebuild never overwrites keys: move \
                         the file elsewhere",
                        path.display()
                    )));
                }
            }
        }
        Ok(chosen)
    }
}

fn lacking(names: &str) -> RebuildError {
    RebuildError::Refused(format!(
        "the control plane needs files that are missing: {names}. To provide keys, add --pki DIR, where DIR is a copy \
         of /etc/kubernetes/pki. To provide the encryption configuration, add --encryption-provider-config. Copy any \
         other missing file to its path on this machine"
    ))
}

/// Copies of keys often come with the mode of a memory stick.
fn with_safe_mode(path: &Path, content: Vec<u8>) -> HostFile {
    let is_public = path.extension().is_some_and(|ending| ending == "crt");
    HostFile { mode: if is_public { 0o644 } else { 0o600 }, content }
}

fn read_pki(directory: &Path) -> Result<BTreeMap<PathBuf, HostFile>, RebuildError> {
    // As `tar -C /etc/kubernetes -c pki` is unpacked.
    let below = directory.join("pki");
    let directory =
        if below.join("ca.crt").exists() && !directory.join("ca.crt").exists() { &below } else { directory };
    let top = directory.read_dir().map_err(RebuildError::unreadable(directory))?;
    let mut files = BTreeMap::new();
    for path in top.chain(directory.join("etcd").read_dir().into_iter().flatten()).flatten().map(|entry| entry.path()) {
        // A snapshot may lie there too. What is needed and unreadable is missed by name.
        if let (Ok(Some(file)), Ok(name)) = (HostFile::read(&path), path.strip_prefix(directory)) {
            files.insert(name.to_owned(), with_safe_mode(name, file.content));
        }
    }
    Ok(files)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_ca_that_pods_do_not_trust_is_refused_if_given_and_warned_of_if_carried() {
        let manifests = [
            ("etcd.yaml", include_str!("../../tests/data/kubeadm/v1.35/etcd.yaml")),
            ("kube-apiserver.yaml", include_str!("../../tests/data/kubeadm/v1.35/kube-apiserver.yaml")),
        ];
        let mut saved = SavedMaster {
            pods: None,
            kubelet_config: None,
            kubelet_flags: None,
            api_names: String::new(),
            carried: HostFiles::new(),
            pki: BTreeMap::from([("ca.crt".into(), HostFile::private(""))]),
            encryption_config: None,
        };
        assert!(saved.check_cluster_ca("").is_err());
        let manifests = manifests.map(|(name, text)| (name.to_owned(), text.to_owned()));
        saved.pods = Some(KubeadmMaster::of_manifests(manifests.into()).unwrap());
        assert!(saved.check_cluster_ca("").unwrap().unwrap().starts_with("ca.crt in this backup"));
    }
}
