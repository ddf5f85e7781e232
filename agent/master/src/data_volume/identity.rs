//! Which cluster a data directory or a snapshot belongs to: the head of the WAL, and the namespace kube-system as its
//! API servers keep it. Reads files.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use lifeboat_crds::order::{EtcdClusterId, EtcdMemberId};
use lifeboat_snapshot::{WAL_HEAD_BYTES, WalHead, parse_wal_head};
use memchr::memmem;
use prost::encoding::decode_varint;

use super::error::DataVolumeError;
use super::layout::EtcdDirectories;
use super::stored_object::{is_encrypted, read_object};
use crate::host::optional_file::none_if_missing;

/// How the key of the namespace ends, whatever the API server's `--etcd-prefix` is.
const KUBE_SYSTEM: &[u8] = b"/namespaces/kube-system";
/// The namespace has no more bytes than that, unless somebody annotates it with pictures.
const LARGEST: usize = 64 << 10;
const CHUNK: usize = 1 << 20;

/// Who a WAL directory belongs to; nothing where it has no file with a head.
pub fn read_wal_head(directory: &Path) -> io::Result<Option<WalHead>> {
    let Some(entries) = none_if_missing(std::fs::read_dir(directory))? else { return Ok(None) };
    let mut files: Vec<PathBuf> = entries.map(|entry| entry.map(|entry| entry.path())).collect::<Result<_, _>>()?;
    files.retain(|path| path.extension().is_some_and(|extension| extension == "wal"));
    files.sort();
    for path in files.iter().rev() {
        let mut bytes = Vec::with_capacity(WAL_HEAD_BYTES);
        File::open(path)?.take(WAL_HEAD_BYTES as u64).read_to_end(&mut bytes)?;
        if let Some(head) = parse_wal_head(&bytes) {
            return Ok(Some(head));
        }
    }
    Ok(None)
}

/// Cluster and member that the WAL in a directory is of; nothing where there is none that etcd could run.
pub fn read_wal_ids(directory: &Path) -> Result<Option<(EtcdClusterId, EtcdMemberId)>, DataVolumeError> {
    let head = read_wal_head(directory).map_err(DataVolumeError::disk("read", directory))?;
    Ok(head.map(|head| (EtcdClusterId(head.cluster_id), EtcdMemberId(head.node_id))))
}

/// The cluster of the data in place.
pub fn read_placed_cluster(place: &EtcdDirectories) -> Result<Option<EtcdClusterId>, DataVolumeError> {
    Ok(read_wal_ids(&place.wal())?.map(|(cluster, _)| cluster))
}

/// What a database tells of the Kubernetes cluster that it is of: the namespace kube-system, in every version that lies
/// in it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClusterEvidence {
    /// Its UID, which stays what it is as long as a cluster lives and survives every restore. More than one where an
    /// etcd was emptied and used again.
    pub uids: BTreeSet<String>,
    /// Its values that are encrypted at rest. No two are alike that were encrypted apart, so one that lies in two
    /// databases makes them one cluster's.
    pub encrypted: BTreeSet<Vec<u8>>,
}

impl ClusterEvidence {
    pub fn is_empty(&self) -> bool {
        self.uids.is_empty() && self.encrypted.is_empty()
    }

    pub fn is_same(&self, other: &Self) -> bool {
        !self.uids.is_disjoint(&other.uids) || !self.encrypted.is_disjoint(&other.encrypted)
    }

    pub fn take(&mut self, value: &[u8]) {
        if is_encrypted(value) {
            self.encrypted.insert(value.to_vec());
        }
        self.uids.extend(uid_of_namespace(value));
    }
}

/// Looks for the namespace by the bytes of its key, so that a damaged database tells its cluster as well.
pub fn read_cluster_marks(file: &Path) -> io::Result<ClusterEvidence> {
    let mut file = File::open(file)?;
    let finder = memmem::Finder::new(KUBE_SYSTEM);
    let mut marks = ClusterEvidence::default();
    let mut window = Vec::with_capacity(CHUNK + LARGEST);
    loop {
        let kept = window.len();
        file.by_ref().take(CHUNK as u64).read_to_end(&mut window)?;
        if window.len() == kept {
            return Ok(marks);
        }
        for at in finder.find_iter(&window) {
            let behind = window.get(at + KUBE_SYSTEM.len()..).unwrap_or_default();
            if let Some(value) = value_behind_key(behind) {
                marks.take(value);
            }
        }
        window.drain(..window.len().saturating_sub(LARGEST + KUBE_SYSTEM.len()));
    }
}

/// UIDs of namespace kube-system in a database or snapshot; nothing is found where namespaces are encrypted at rest.
pub fn read_cluster_uids(file: &Path) -> io::Result<BTreeSet<String>> {
    read_cluster_marks(file).map(|marks| marks.uids)
}

/// The UID of a namespace, from the value that an API server keeps in etcd; nothing where it is encrypted.
pub fn uid_of_namespace(value: &[u8]) -> Option<String> {
    read_object(value)?.uid
}

/// The API server's `--etcd-prefix`, from the key of the namespace kube-system; nothing from any other.
pub fn prefix_of_key(key: &[u8]) -> Option<String> {
    let prefix = key.strip_suffix(KUBE_SYSTEM)?;
    std::str::from_utf8(prefix).ok().map(str::to_owned)
}

/// The value of a `mvccpb.KeyValue`, from what lies behind its key: three numbers of which none is 0, then the value.
fn value_behind_key(mut rest: &[u8]) -> Option<&[u8]> {
    for tag in [0x10, 0x18, 0x20] {
        rest = rest.strip_prefix(&[tag])?;
        decode_varint(&mut rest).ok()?;
    }
    rest = rest.strip_prefix(&[0x2a])?;
    let length = usize::try_from(decode_varint(&mut rest).ok()?).ok()?;
    rest.get(..length)
}

#[cfg(any(test, feature = "fixtures"))]
pub mod fixtures {
    use prost::encoding::encode_varint;

    use super::super::stored_object::fixtures::protobuf;

    pub fn entry(prefix: &str, value: &[u8]) -> Vec<u8> {
        let key = format!("{prefix}/namespaces/kube-system");
        let mut bytes = vec![0x0a, key.len() as u8];
        bytes.extend(key.as_bytes());
        bytes.extend([0x10, 23, 0x18, 0x80, 0x01, 0x20, 2, 0x2a]);
        encode_varint(value.len() as u64, &mut bytes);
        bytes.extend(value);
        bytes
    }

    pub fn namespace(uid: &str) -> Vec<u8> {
        entry("/registry", &protobuf("Namespace", uid, 1))
    }
}

#[cfg(test)]
mod tests {
    use super::fixtures::{entry, namespace};
    use super::*;

    const ONE: &str = "0f8fad5b-d9cb-469f-a165-70867728950e";

    #[test]
    fn the_uid_is_found_also_across_the_edge_of_what_is_read_at_once() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("db");
        for before in [0, 5000, CHUNK - 30, CHUNK - 60, CHUNK - 100, 3 * CHUNK + 17] {
            let content = [vec![0_u8; before], namespace(ONE), vec![0; 2000]].concat();
            std::fs::write(&path, content).unwrap();
            assert_eq!(read_cluster_uids(&path).unwrap(), BTreeSet::from([ONE.to_owned()]), "{before}");
        }
    }

    #[test]
    fn the_cluster_is_told_in_every_form_of_storage_and_below_every_prefix() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("db");
        let json = format!(r#"{{"kind":"Namespace","metadata":{{"name":"kube-system","uid":"{ONE}"}}}}"#);
        let yaml = format!("apiVersion: v1\nkind: Namespace\nmetadata:\n  uid: {ONE}\n");
        for (prefix, value) in [("/registry", json), ("/kubernetes.io", yaml)] {
            std::fs::write(&path, entry(prefix, value.as_bytes())).unwrap();
            assert_eq!(read_cluster_uids(&path).unwrap(), BTreeSet::from([ONE.to_owned()]), "{prefix}");
        }
        let value = b"k8s:enc:aescbc:v1:key1:\x01\x02";
        std::fs::write(&path, entry("/registry", value)).unwrap();
        let marks = read_cluster_marks(&path).unwrap();
        assert!(marks.uids.is_empty() && marks.encrypted == BTreeSet::from([value.to_vec()]) && marks.is_same(&marks));
        // Another object that only speaks of the namespace.
        std::fs::write(&path, b"/registry/namespaces/kube-system is where it lies").unwrap();
        assert!(read_cluster_marks(&path).unwrap().is_empty());
    }

    #[test]
    fn a_directory_without_a_wal_belongs_to_nobody() {
        let dir = tempfile::tempdir().unwrap();
        assert_eq!(read_wal_head(&dir.path().join("missing")).unwrap(), None);
        std::fs::write(dir.path().join("0.tmp"), "x").unwrap();
        std::fs::write(dir.path().join("0-0.wal"), "x").unwrap();
        assert_eq!(read_wal_head(dir.path()).unwrap(), None);
    }
}
