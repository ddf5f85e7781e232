//! Whose archives lie in a location, and where they lie instead when its prefix was forgotten or goes too far.
//!
//! One delimited listing; a few more only where that shows a folder that is no cluster's by its name.

use std::path::Path;

use lifeboat_crds::{BackupId, layout};
use lifeboat_master::host::guard_directory::{GuardDirectory, GuardRequester};
use lifeboat_master::host::identity::read_host_id;
use lifeboat_storage::{ListPage, ListRequest, ObjectStore, RetryPolicy, StoreError, retry};
use tokio_util::sync::CancellationToken;

use super::ArchiveError;
use super::cluster_archives::PATIENCE;
use crate::location::ownership::{OwnershipChecker, OwnershipError};

/// Folders looked into that are no clusters by their names.
const MOST_LOOKS: usize = 8;
/// Folders in folders.
const DEEPEST: usize = 4;

/// The cluster asked for, if anything of it lies there: an empty list would read as "no backups".
pub async fn known_cluster(
    store: &dyn ObjectStore,
    cluster: &str,
    cancel: &CancellationToken,
) -> Result<String, ArchiveError> {
    let page = list(store, &format!("{cluster}/"), cancel).await?;
    if page.objects.is_empty() && page.prefixes.is_empty() {
        let known = clusters(store, cancel).await?;
        let known = if known.is_empty() { "none".to_owned() } else { known.join(", ") };
        return Err(ArchiveError::NoSuchCluster { place: store.describe(), wanted: cluster.to_owned(), known });
    }
    Ok(cluster.to_owned())
}

/// The only cluster in the location, or else this node's, and whether there are several.
pub async fn default_cluster(
    store: &dyn ObjectStore,
    state_dir: &Path,
    cancel: &CancellationToken,
) -> Result<(String, bool), ArchiveError> {
    let clusters = clusters(store, cancel).await?;
    match clusters.as_slice() {
        [only] => Ok((only.clone(), false)),
        [] => Err(ArchiveError::Empty(store.describe())),
        several => match own_cluster(store, several, state_dir, cancel).await {
            Some(own) => Ok((own, true)),
            None => Err(ArchiveError::SeveralClusters { place: store.describe(), clusters: several.join(", ") }),
        },
    }
}

/// The cluster that the agent recorded on this node, or else the only one whose owner.json lists this node.
async fn own_cluster(
    store: &dyn ObjectStore,
    clusters: &[String],
    state_dir: &Path,
    cancel: &CancellationToken,
) -> Option<String> {
    // A guard that was installed manually has its UID from a location, so it proves nothing about this node.
    let guard = GuardDirectory::below(state_dir).wanted().ok().flatten();
    if let Some(guard) = guard.filter(|guard| guard.by == GuardRequester::Agent) {
        return clusters.contains(&guard.cluster).then_some(guard.cluster);
    }
    let (host, mut owned) = (read_host_id(state_dir).ok()??, Vec::new());
    for cluster in clusters {
        match (OwnershipChecker { store, cluster, me: &host, patience: PATIENCE, cancel }).check().await {
            Ok(()) => owned.push(cluster.clone()),
            Err(OwnershipError::OwnedByAnother(_) | OwnershipError::Unclaimed { .. }) => {}
            // This one might be the node's cluster.
            Err(_) => return None,
        }
    }
    owned.pop().filter(|_| owned.is_empty())
}

/// The clusters whose archives lie there; of more than a page of them, the first.
async fn clusters(store: &dyn ObjectStore, cancel: &CancellationToken) -> Result<Vec<String>, ArchiveError> {
    let top = list(store, "", cancel).await?;
    let within = || ArchiveError::Within { place: store.describe() };
    if top.objects.iter().any(|object| object.key.as_str() == "owner.json") || folders(&top).any(is_backup) {
        return Err(within());
    }
    let mut found = Vec::new();
    let (mut below, mut looks) = (None, 0);
    for name in folders(&top) {
        if is_uid(name) {
            found.push(name.to_owned());
        } else if looks < MOST_LOOKS {
            looks += 1;
            match look_into(store, name, cancel).await? {
                FolderContent::Cluster => found.push(name.to_owned()),
                FolderContent::Above(path) => below = below.or(Some(path)),
                FolderContent::Backups => return Err(within()),
                FolderContent::Other => {}
            }
        }
    }
    match below {
        Some(folder) if found.is_empty() => Err(ArchiveError::Below { place: store.describe(), folder }),
        Some(_) | None => Ok(found),
    }
}

/// What a folder is that has not the name of a cluster.
enum FolderContent {
    /// One of a cluster all the same: `--cluster` may have been anything.
    Cluster,
    /// The backups of a cluster.
    Backups,
    /// There are clusters below this path.
    Above(String),
    /// Somebody else's.
    Other,
}

async fn look_into(
    store: &dyn ObjectStore,
    name: &str,
    cancel: &CancellationToken,
) -> Result<FolderContent, StoreError> {
    let mut path = name.to_owned();
    for depth in 0..DEEPEST {
        let page = list(store, &format!("{path}/"), cancel).await?;
        let has_owner = page.objects.iter().any(|object| object.key.as_str() == layout::owner(&path));
        if folders(&page).any(is_backup) {
            return Ok(if depth == 0 { FolderContent::Backups } else { FolderContent::Other });
        }
        if has_owner || folders(&page).any(|name| name == "backups") {
            return Ok(if depth == 0 { FolderContent::Cluster } else { FolderContent::Other });
        }
        if folders(&page).any(is_uid) {
            return Ok(FolderContent::Above(path));
        }
        let mut below = folders(&page);
        match (below.next(), below.next()) {
            (Some(only), None) => path = format!("{path}/{only}"),
            (Some(_), Some(_)) | (None, _) => return Ok(FolderContent::Other),
        }
    }
    Ok(FolderContent::Other)
}

/// Names of the folders of a listing.
fn folders(page: &ListPage) -> impl Iterator<Item = &str> {
    page.prefixes.iter().filter_map(|prefix| prefix.trim_end_matches('/').rsplit('/').next())
}

fn is_backup(name: &str) -> bool {
    name.parse::<BackupId>().is_ok()
}

/// Whether a name is a UID as API servers give them.
fn is_uid(name: &str) -> bool {
    name.len() == 36
        && name.bytes().enumerate().all(|(at, byte)| match at {
            8 | 13 | 18 | 23 => byte == b'-',
            _ => byte.is_ascii_hexdigit(),
        })
}

/// What lies directly below a prefix, or the first page of it.
async fn list(store: &dyn ObjectStore, prefix: &str, cancel: &CancellationToken) -> Result<ListPage, StoreError> {
    let request = ListRequest { delimiter: true, ..ListRequest::under(prefix) };
    retry("listing the clusters", RetryPolicy::until(PATIENCE), cancel, || store.list(&request)).await
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use lifeboat_master::host::guard_directory::GuardRequest;
    use lifeboat_storage::{FaultyStore, MemoryStore, ObjectKey, Operation, PutMode};

    use super::*;

    const UID: &str = "5d3f2a10-1111-2222-3333-444455556666";
    const OTHER: &str = "6d3f2a10-1111-2222-3333-444455556666";

    /// What `backup list` makes of a place with these files, and how many listings it takes.
    async fn found(files: &[&str]) -> (String, u64) {
        let store = FaultyStore::new(MemoryStore::new());
        for file in files {
            let key = ObjectKey::parse(file.replace("UID", UID).replace("OTHER", OTHER)).unwrap();
            store.put(&key, Bytes::new(), PutMode::Overwrite).await.unwrap();
        }
        let found = default_cluster(&store, tempfile::tempdir().unwrap().path(), &CancellationToken::new()).await;
        (found.map_or_else(|error| error.to_string(), |(cluster, _)| cluster), store.calls(Operation::List))
    }

    #[tokio::test]
    async fn among_several_clusters_the_one_of_the_agent_is_chosen() {
        let (store, state, clusters) = (MemoryStore::new(), tempfile::tempdir().unwrap(), [UID.into(), OTHER.into()]);
        for (cluster, by, expected) in [
            (OTHER, GuardRequester::Agent, Some(OTHER)),
            (OTHER, GuardRequester::Hand, None),
            ("third", GuardRequester::Agent, None),
        ] {
            GuardDirectory::below(state.path()).write_request(&GuardRequest { cluster: cluster.into(), by }).unwrap();
            let own = own_cluster(&store, &clusters, state.path(), &CancellationToken::new()).await;
            assert_eq!(own.as_deref(), expected);
        }
    }

    #[tokio::test]
    async fn archives_are_found_or_where_they_are_is_told() {
        let manifest = "backups/20261124-020304-00000001/manifest.json";
        let of = |prefix: &str| format!("{prefix}{manifest}");
        for (files, expected, listings) in [
            (vec![of("UID/")], UID, 1),
            (vec![of("UID/"), "notes/x".into()], UID, 2),
            (vec!["UID/owner.json".into()], UID, 1),
            (vec![of("me/")], "me", 2),
            (vec![of("UID/"), of("OTHER/")], "several clusters", 1),
            (vec![of("prod/UID/")], "but its subdirectory prod/ does", 2),
            (
                vec![of("etcd/prod/UID/"), "velero/a/b".into(), "velero/c/d".into()],
                "but its subdirectory etcd/prod/ does",
                4,
            ),
            (vec![of(""), "owner.json".into()], "shorten the location", 1),
            (vec![of("")], "shorten the location", 2),
            (vec![of("backups/UID/")], "but its subdirectory backups/ does", 2),
            (vec!["20261124-020304-00000001/manifest.json".into()], "shorten the location", 1),
            (vec!["velero/a".into()], "contains no backups of any cluster", 2),
            (vec![], "contains no backups of any cluster", 1),
        ] {
            let names: Vec<&str> = files.iter().map(String::as_str).collect();
            let (words, calls) = found(&names).await;
            assert!(words.contains(expected), "{names:?}: {words}");
            assert_eq!(calls, listings, "{names:?}");
        }
    }
}
