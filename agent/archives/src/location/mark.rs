//! The mark that the first probe leaves in a directory, so that masters find out whether they see the same one: a mount
//! that is missing on one of them, or a local directory taken for a shared one, looks right to each of them alone.
//!
//! Reads and, once, writes one small object. Buckets need none.

use bytes::Bytes;
use lifeboat_crds::location::{AccessMode, DirectoryView};
use lifeboat_crds::{EtcdBackupLocation, NodeName, layout};
use lifeboat_storage::{ListRequest, ObjectKey, ObjectStore, PutMode, StoreError};

use super::LocationError;

/// A mark is 32 hex digits; what is longer is somebody else's.
const LARGEST_MARK: usize = 64;

/// The mark of a location's directory, made where there is none and it may be written; nothing for a bucket.
///
/// # Errors
/// It cannot be read, or is gone where this master alone knows that there was one: no other would notice.
pub async fn read_mark(
    store: &dyn ObjectStore,
    location: &EtcdBackupLocation,
    me: &NodeName,
) -> Result<Option<String>, LocationError> {
    if location.spec.directory.is_none() {
        return Ok(None);
    }
    let key = ObjectKey::parse(layout::DIRECTORY_MARK).map_err(StoreError::from)?;
    if let Some(mark) = read(store, &key).await? {
        return Ok(Some(mark));
    }
    let sights = sights_of(location);
    if !sights.is_empty() && sights.iter().all(|sight| sight.node_name == *me) {
        return Err(LocationError::AnotherDirectory { me: me.clone(), other: me.clone() });
    }
    match location.spec.access_mode {
        AccessMode::ReadOnly => return Ok(None),
        AccessMode::ReadWrite => {}
    }
    let mark = Bytes::from(format!("{:032x}", rand::random::<u128>()));
    if let Err(error) = store.put(&key, mark, PutMode::CreateNew).await
        && !matches!(error, StoreError::AlreadyExists { .. })
    {
        tracing::debug!(%error, "the marker file could not be written to the directory");
        return Ok(None);
    }
    // Another master may have been first.
    Ok(read(store, &key).await?)
}

/// The same, where nothing may be left: asks for what a cluster has there, and gives the mark, if there is one.
pub async fn peek_mark(
    store: &dyn ObjectStore,
    location: &EtcdBackupLocation,
    cluster: &str,
) -> Result<Option<String>, StoreError> {
    store.list(&ListRequest::under(layout::backups_prefix(cluster))).await?;
    if location.spec.directory.is_none() {
        return Ok(None);
    }
    read(store, &ObjectKey::parse(layout::DIRECTORY_MARK)?).await
}

/// Refuses a directory that is not the one that masters saw: after a reboot its file system may not be mounted yet, and
/// what is written below the mount point is gone once it is. Writes nothing.
pub async fn check_directory(
    store: &dyn ObjectStore,
    location: &EtcdBackupLocation,
    me: &NodeName,
) -> Result<(), LocationError> {
    let sights = sights_of(location);
    let Some(first) = sights.first().filter(|_| location.spec.directory.is_some()) else { return Ok(()) };
    let key = ObjectKey::parse(layout::DIRECTORY_MARK).map_err(StoreError::from)?;
    let other = match read(store, &key).await? {
        Some(own) => who_differs(sights, me, &own),
        None => Some(&first.node_name),
    };
    other.map_or(Ok(()), |other| Err(LocationError::AnotherDirectory { me: me.clone(), other: other.clone() }))
}

/// What masters told of the directory.
fn sights_of(location: &EtcdBackupLocation) -> &[DirectoryView] {
    location.status.as_ref().map_or(&[][..], |status| &status.sights)
}

async fn read(store: &dyn ObjectStore, key: &ObjectKey) -> Result<Option<String>, StoreError> {
    let bytes = match store.get_small(key, LARGEST_MARK).await {
        Err(StoreError::NotFound { .. }) => return Ok(None),
        read => read?,
    };
    let text = String::from_utf8_lossy(&bytes).trim().to_owned();
    if text.is_empty() || !text.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        let words =
            "it is not the marker file that a probe writes: remove it, and the next probe writes a new one".to_owned();
        return Err(StoreError::Corrupt { store: store.describe(), key: key.clone(), words });
    }
    Ok(Some(text))
}

/// Another master that told of another directory.
fn who_differs<'s>(sights: &'s [DirectoryView], me: &NodeName, own: &str) -> Option<&'s NodeName> {
    sights.iter().find(|sight| sight.node_name != *me && sight.directory_id != own).map(|sight| &sight.node_name)
}

#[cfg(test)]
mod tests {
    use super::*;
    use lifeboat_crds::EtcdBackupLocationStatus;
    use lifeboat_storage::MemoryStore;
    use serde_json::json;

    fn location(mode: &str) -> EtcdBackupLocation {
        serde_json::from_value(json!({"apiVersion": "etcd.lifeboat.dev/v1alpha1", "kind": "EtcdBackupLocation",
            "metadata": {"name": "l"}, "spec": {"directory": {"mount": "shared"}, "accessMode": mode}}))
        .unwrap()
    }

    #[tokio::test]
    async fn all_who_see_one_directory_read_one_mark() {
        let (one, other) = (MemoryStore::new(), MemoryStore::new());
        assert_eq!(read_mark(&one, &location("ReadOnly"), &"m1".into()).await.unwrap(), None);
        let first = read_mark(&one, &location("ReadWrite"), &"m1".into()).await.unwrap().unwrap();
        assert_eq!(read_mark(&one, &location("ReadWrite"), &"m1".into()).await.unwrap().unwrap(), first);
        assert_eq!(read_mark(&one, &location("ReadOnly"), &"m1".into()).await.unwrap().unwrap(), first);
        assert_ne!(read_mark(&other, &location("ReadWrite"), &"m1".into()).await.unwrap().unwrap(), first);
        let mut bucket = location("ReadWrite");
        (bucket.spec.directory, bucket.spec.s3) = (None, serde_json::from_value(json!({"bucket": "abc"})).unwrap());
        assert_eq!(read_mark(&one, &bucket, &"m1".into()).await.unwrap(), None);
    }

    #[tokio::test]
    async fn a_mark_of_somebody_else_is_refused_in_words() {
        let store = MemoryStore::new();
        let key = ObjectKey::parse(layout::DIRECTORY_MARK).unwrap();
        store.put(&key, Bytes::from_static(b"hello"), PutMode::Overwrite).await.unwrap();
        let error = read_mark(&store, &location("ReadWrite"), &"m1".into()).await.unwrap_err().to_string();
        assert!(error.contains("remove it"), "{error}");
    }

    /// A master that was rebooted, and whose agent is there before the file system of its location is.
    #[tokio::test]
    async fn what_is_not_mounted_is_not_taken_for_the_location() {
        let (mounted, bare) = (MemoryStore::new(), MemoryStore::new());
        let mark = read_mark(&mounted, &location("ReadWrite"), &"m1".into()).await.unwrap().unwrap();
        let seen_by = |nodes: &[&str]| {
            let mut location = location("ReadWrite");
            let sights =
                nodes.iter().map(|node| DirectoryView { node_name: (*node).into(), directory_id: mark.clone() });
            location.status = Some(EtcdBackupLocationStatus { sights: sights.collect(), ..Default::default() });
            location
        };
        let me: NodeName = "m1".into();
        for nodes in [&["m1"][..], &["m1", "m2"], &["m2"]] {
            let location = seen_by(nodes);
            assert!(check_directory(&mounted, &location, &me).await.is_ok(), "{nodes:?}");
            let error = check_directory(&bare, &location, &me).await.unwrap_err();
            assert!(matches!(error, LocationError::AnotherDirectory { .. }), "{nodes:?}: {error}");
        }
        assert!(check_directory(&bare, &seen_by(&[]), &me).await.is_ok(), "nobody knows better");
        // Who is alone makes no new mark; where there are others, they see the difference, and the location says so.
        read_mark(&bare, &seen_by(&["m1"]), &me).await.unwrap_err();
        assert!(bare.list_all("", 9).await.unwrap().is_empty());
        assert_ne!(read_mark(&bare, &seen_by(&["m1", "m2"]), &me).await.unwrap().unwrap(), mark);
        check_directory(&bare, &seen_by(&["m1", "m2"]), &me).await.unwrap_err();
    }

    #[test]
    fn a_master_differs_from_others_and_never_from_itself() {
        let sight = |node: &str, id: &str| DirectoryView { node_name: node.into(), directory_id: id.into() };
        let sights = [sight("m1", "aa"), sight("m2", "bb")];
        assert_eq!(who_differs(&sights, &"m2".into(), "aa"), None, "its own sight is of before");
        assert_eq!(who_differs(&sights, &"m3".into(), "bb"), Some(&"m1".into()));
    }
}
