//! Where etcd's data lies on the host, and the root of the volume it lies in. Pure.
//!
//! The root matters because the etcd pod's control files (`restore.db`, `command`) are looked for there, also where
//! `--data-dir` is a directory below it.

use std::path::{Path, PathBuf};

use super::kublr::{DEFAULT_VOLUME, StoragePath};
use super::{EtcdDiscovery, HostFacts, Platform};
use crate::host::arguments::ServerArguments;
use crate::host::servers::ManifestServer;

pub fn read_directories(
    server: &ManifestServer,
    arguments: &ServerArguments,
    facts: &HostFacts,
    found: &mut EtcdDiscovery,
) {
    match arguments.get("data-dir") {
        None => found.remarks.push(format!(
            "{} has no --data-dir, so etcd's data directory is unknown: specify --data-dir",
            server.file
        )),
        Some(path) => match server.pod.mounted(&server.container, Path::new(path)) {
            Ok(place) => {
                found.data_dir = Some(place.host);
                found.volume = Some(place.volume_root);
                found.volume_mount = Some(place.mounted_at);
                found.sources.insert("volume", format!("the hostPath in {}", server.file));
            }
            Err(words) => found.remarks.push(format!(
                "cannot determine the path of etcd's data directory on this node: {words}; specify --data-dir"
            )),
        },
    }
    if found.platform == Platform::Kublr {
        take_kublr_volume(facts, found);
    }
    found.restore_problems.extend(volume_in_data(server, arguments));
    if let Some(path) = arguments.get("wal-dir") {
        match server.pod.mounted(&server.container, Path::new(path)) {
            Ok(place) if found.data_dir.as_deref().is_some_and(|data_dir| is_usual_wal(data_dir, &place.host)) => {}
            Ok(place) => {
                found.is_wal_volume = place.host == place.volume_root;
                found.wal_dir = Some(place.host);
            }
            Err(words) => {
                found.remarks.push(format!("cannot determine the path of etcd's WAL directory on this node: {words}"));
                found
                    .restore_problems
                    .push(format!("cannot determine the path of etcd's WAL directory on this node: {words}"));
            }
        }
    }
}

pub fn is_usual_wal(data_dir: &Path, wal_dir: &Path) -> bool {
    wal_dir == data_dir.join("member/wal")
}

/// A volume inside of what a restore replaces, in words: it would hide the new files, and etcd would start with old
/// ones among them.
fn volume_in_data(server: &ManifestServer, arguments: &ServerArguments) -> Option<String> {
    let member = Path::new(arguments.get("data-dir")?).join("member");
    let mount = server.container.mounts.iter().find(|mount| mount.at.starts_with(&member))?;
    Some(format!(
        "{} mounts a separate volume at {}, inside the data that a restore replaces: mount the volume elsewhere, and \
         set --wal-dir to a directory in it",
        server.file,
        mount.at.display()
    ))
}

/// The data volume of a Kublr master whose etcd is not understood: enough for what Kublr's own etcd pod looks for.
pub fn volume_without_manifest(facts: &HostFacts, found: &mut EtcdDiscovery) {
    if found.platform == Platform::Kublr {
        take_kublr_volume(facts, found);
    }
}

/// Kublr's own order: daemon.yaml, what `kublr validate` says, the manifest's volume, the default path.
fn take_kublr_volume(facts: &HostFacts, found: &mut EtcdDiscovery) {
    let (path, source) = match facts.kublr.storage_path() {
        StoragePath::Known { path, source } => (path, source),
        StoragePath::Unknown if found.volume.is_some() => return,
        StoragePath::Unknown => (PathBuf::from(DEFAULT_VOLUME), "Kublr's default"),
        StoragePath::NotUnderstood(words) => {
            found.remarks.push(words);
            return;
        }
    };
    match found.volume.replace(path.clone()) {
        None => found.data_dir = found.data_dir.take().or(Some(path)),
        Some(mounted) if mounted == path => {}
        // By that name the data directory is known too.
        Some(mounted) if facts.is_one_volume => found.volume = Some(mounted),
        Some(mounted) => {
            found.volume_conflict = Some(format!(
                "etcd's data volume is {} according to {source}, but etcd's manifest mounts {}: specify --data-dir",
                path.display(),
                mounted.display()
            ));
        }
    }
    found.sources.insert("volume", source.to_owned());
}

/// What the administrator says is believed for backups: the directory is the volume too, unless it lies in the one that
/// was found. A restore into another one than etcd starts from would change nothing.
pub fn take_given_directory(data_dir: &Path, facts: &HostFacts, found: &mut EtcdDiscovery) {
    if let Some(told) = &facts.contradicted_data_dir {
        found.restore_problems.push(format!(
            "--data-dir is {}, but etcd's manifest uses the data directory {}: omit --data-dir, or change the manifest \
             first",
            data_dir.display(),
            told.display()
        ));
    }
    if !found.volume.as_deref().is_some_and(|volume| data_dir.starts_with(volume)) {
        found.volume = Some(data_dir.to_owned());
    }
    found.data_dir = Some(data_dir.to_owned());
    found.sources.insert("dataDir", "--data-dir".to_owned());
}
