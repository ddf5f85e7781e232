//! Sees archives that are to stay, before others go: what is known of them may be as old as the last listing of their
//! location.
//!
//! Reads manifests and asks for the size of the data; whether that is sound is for whoever reads it.

use lifeboat_crds::Reason;
use lifeboat_storage::StoreError;

use super::{ArchiveHandle, ArchiveTaskError};

/// Succeeds where an archive that stays, of this name, lies there as its manifest says.
///
/// # Errors
/// [`ArchiveTaskError::Alone`] where it does not; or the store fails.
pub async fn check_remaining_archive(name: &str, place: &ArchiveHandle) -> Result<(), ArchiveTaskError> {
    see(place).await.map_err(|error| match error.reason() {
        Reason::ArchiveMissing | Reason::ArchiveCorrupt => {
            ArchiveTaskError::Alone { name: name.to_owned(), why: error.to_string() }
        }
        _ => error,
    })
}

async fn see(place: &ArchiveHandle) -> Result<(), ArchiveTaskError> {
    let manifest = place.manifest().await?;
    let key = place.data_key(&manifest.data)?;
    let uri = place.store.uri(&key);
    let expected = manifest.archive.size_bytes;
    match place.ask("checking a backup that retention keeps", || place.store.head(&key)).await {
        Ok(data) if i64::try_from(data.size) == Ok(expected) => Ok(()),
        Ok(data) => Err(ArchiveTaskError::Differs { uri, found: data.size, expected }),
        Err(StoreError::NotFound { .. }) => Err(ArchiveTaskError::Gone { uri }),
        Err(error) => Err(error.into()),
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use bytes::Bytes;
    use lifeboat_storage::{Fault, FaultyStore, MemoryStore, ObjectKey, ObjectStore, Operation, PutMode};
    use serde_json::json;
    use tokio_util::sync::CancellationToken;

    use super::*;

    const ID: &str = "20261124-020304-00000001";

    #[tokio::test]
    async fn what_stays_must_be_there_whole() {
        let store = FaultyStore::new(MemoryStore::new());
        let place = ArchiveHandle {
            store: Arc::new(store.clone()),
            cluster: "uid".into(),
            backup: ID.parse().unwrap(),
            known: lifeboat_crds::signing::KnownKeys::default(),
            cancel: CancellationToken::new(),
        };
        let key = |name: &str| ObjectKey::parse(format!("uid/backups/{ID}/{name}")).unwrap();
        let put = async |name: &str, text: String| {
            store.put(&key(name), Bytes::from(text), PutMode::Overwrite).await.unwrap();
        };
        let refused = async || match check_remaining_archive("b1", &place).await {
            Err(error @ ArchiveTaskError::Alone { .. }) => {
                assert_eq!(error.reason(), Reason::ArchiveMissing);
                error.to_string()
            }
            other => panic!("{other:?}"),
        };
        assert!(refused().await.contains("b1, which retention keeps"), "no manifest");
        let manifest = json!({"formatVersion": "1.0", "payload": {"backupId": ID, "data": "snapshot-1-aa.db.zst",
            "attempt": 1, "object": {"namespace": "n", "name": "b", "spec": {"locationRef": {"name": "l"}}},
            "cluster": {"uid": "uid", "etcdClusterId": "1", "members": []},
            "snapshot": {"nodeName": "m1", "member": "m1", "etcdVersion": "3.6.0", "sizeBytes": 9, "sha256": "00"},
            "archive": {"sizeBytes": 4, "sha256": "00", "compression": "zstd"},
            "verification": {"level": "Content", "time": "2026-11-24T02:03:04Z"},
            "startTime": "2026-11-24T02:03:04Z", "completionTime": "2026-11-24T02:03:05Z", "tools": {}}});
        put("manifest.json", manifest.to_string()).await;
        assert!(refused().await.contains("does not exist"), "no data");
        put("snapshot-1-aa.db.zst", "dat".into()).await;
        assert!(refused().await.contains("has 3 bytes"), "cut short");
        put("snapshot-1-aa.db.zst", "data".into()).await;
        check_remaining_archive("b1", &place).await.unwrap();
        // A store that says no says nothing of the archive.
        let denied = StoreError::AccessDenied { store: "s3://b".into(), words: "no".into(), check: "keys" };
        store.plan_next(Operation::Head, Fault::Fail(denied));
        assert_eq!(check_remaining_archive("b1", &place).await.unwrap_err().reason(), Reason::AccessDenied);
        put("manifest.json", "{}".into()).await;
        refused().await;
    }
}
