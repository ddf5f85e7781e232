//! Compares a snapshot with the running etcd, to count what changed. Reads both.

use std::fs::File;
use std::path::Path;

use etcd_client::{GetOptions, SortOrder, SortTarget};
use lifeboat_crds::finding::FindingKind;
use lifeboat_crds::manifest::Manifest;
use lifeboat_crds::restore::Finding;
use lifeboat_etcd::client::MemberClient;
use lifeboat_master::data_volume::identity::{ClusterEvidence, prefix_of_key, read_cluster_marks};
use lifeboat_snapshot::{KeysError, visit_keys};
use tokio_util::sync::CancellationToken;

use super::changes::{SnapshotBaseline, SnapshotChanges};

const PAGE: i64 = 5_000;

pub struct ComparedSnapshot<'a> {
    pub path: &'a Path,
    pub manifest: &'a Manifest,
    pub is_signed: bool,
}

/// Counts what changed since a backup, and finds what speaks against its cluster.
pub async fn count_changes(
    ComparedSnapshot { path, manifest, is_signed }: ComparedSnapshot<'_>,
    (client, prefix): (&MemberClient, &str),
    cancel: &CancellationToken,
) -> Result<(SnapshotChanges, Option<Finding>), String> {
    let (path, prefix) = (path.to_owned(), prefix.to_owned());
    let read = tokio::task::spawn_blocking(move || {
        let marks = read_cluster_marks(&path).map_err(|error| error.to_string())?;
        let baseline = read_baseline(&path, &prefix).map_err(|error| error.to_string())?;
        Ok::<_, String>((marks, baseline))
    });
    let (marks, baseline) = read.await.map_err(|error| error.to_string())??;
    let doubt = doubt_of(&marks, &manifest.cluster.uid, is_signed);
    if baseline.is_empty() {
        return Err("the backup contains no Kubernetes objects".to_owned());
    }
    let mut comparison = baseline.compare();
    // One moment, over all pages.
    let (mut from, mut revision) = (Vec::from("/"), 0);
    loop {
        let options = GetOptions::new()
            .with_range("0")
            .with_keys_only()
            .with_limit(PAGE)
            .with_revision(revision)
            .with_sort(SortTarget::Key, SortOrder::Ascend);
        let mut inner = client.inner();
        let page = client.bounded(inner.get(from.clone(), Some(options))).await.map_err(|error| error.to_string())?;
        revision = page.header().map_or(revision, etcd_client::ResponseHeader::revision);
        for kv in page.kvs() {
            comparison.take(kv.key(), kv.mod_revision());
        }
        match page.kvs().last() {
            Some(last) if page.more() => from = [last.key(), &[0]].concat(),
            Some(_) | None => return Ok((comparison.finish(), doubt)),
        }
        if cancel.is_cancelled() {
            return Err("the comparison was cancelled".to_owned());
        }
    }
}

/// What speaks against a backup's data being of the cluster that its manifest names. Where the data does not tell, a
/// signature does. Pure.
fn doubt_of(marks: &ClusterEvidence, cluster: &str, is_signed: bool) -> Option<Finding> {
    if marks.uids.contains(cluster) || marks.uids.is_empty() && is_signed {
        return None;
    }
    let uids = marks.uids.iter().cloned().collect::<Vec<_>>().join(", ");
    Some(if uids.is_empty() {
        let words = "cannot determine which cluster the backup's data belongs to: its objects are encrypted at rest, \
                     and its manifest.json is not signed by a known key. The manifest.json specifies cluster";
        Finding::new(FindingKind::NotCompared, format!("{words} {cluster}"))
    } else {
        let words = format!(
            "the backup's data belongs to cluster {uids}, but its manifest.json specifies {cluster}: use another backup"
        );
        Finding::new(FindingKind::OtherCluster, words)
    })
}

/// What was in the snapshot, also where its API servers have another `--etcd-prefix`.
fn read_baseline(path: &Path, prefix: &str) -> Result<SnapshotBaseline, KeysError> {
    let mut file = File::open(path)?;
    let mut read = |prefix: &str| {
        let mut baseline = SnapshotBaseline::new(prefix);
        visit_keys(&mut file, &mut |version| baseline.take(version)).map(|()| baseline)
    };
    let baseline = read(prefix)?;
    if !baseline.is_empty() {
        return Ok(baseline);
    }
    let mut found = None;
    visit_keys(&mut File::open(path)?, &mut |version| found = found.take().or_else(|| prefix_of_key(version.key)))?;
    found.map_or(Ok(baseline), |prefix| read(&prefix))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn data_of_another_cluster_than_its_manifest_says_is_refused_and_what_nobody_can_tell_is_asked() {
        let of = |uids: &[&str]| ClusterEvidence {
            uids: uids.iter().map(|&uid| uid.to_owned()).collect(),
            encrypted: [b"k8s:enc:x".to_vec()].into(),
        };
        let found =
            |marks: &ClusterEvidence, is_signed| doubt_of(marks, "own", is_signed).map(|finding| finding.blocks());
        assert_eq!([true, false].map(|is_signed| found(&of(&["own", "before"]), is_signed)), [None, None]);
        assert_eq!([true, false].map(|is_signed| found(&of(&["other"]), is_signed)), [Some(true), Some(true)]);
        assert_eq!([true, false].map(|is_signed| found(&of(&[]), is_signed)), [None, Some(false)]);
    }

    #[test]
    fn a_snapshot_taken_after_a_restore_is_compared_like_any_other() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("compared.db");
        for name in ["taken-after-a-restore", "objects-as-json", "objects-encrypted"] {
            let packed = format!("{}/../tests/data/snapshots/{name}.db.zst", env!("CARGO_MANIFEST_DIR"));
            std::fs::write(&path, zstd::decode_all(File::open(packed).unwrap()).unwrap()).unwrap();
            for prefix in ["/registry", "/of-the-other-api-servers"] {
                let counts = read_baseline(&path, prefix).unwrap().count();
                assert!(counts["namespaces"] >= 4 && counts["clusterroles"] > 50, "{name} {prefix}: {counts:?}");
            }
        }
    }
}
