//! Reads etcd's database and WAL without locking them. Blocking.

use std::fs::File;
use std::io::{self, Read};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;
use std::time::{Duration, Instant};

use lifeboat_etcd::status::{EtcdClusterId, EtcdMemberId, Member};
use lifeboat_master::data_volume::identity::read_wal_head;
use lifeboat_master::data_volume::layout::EtcdDirectories;
use lifeboat_restore::file::error::FileRestoreError;
use lifeboat_restore::file::proof::prove_database;
use lifeboat_snapshot::{SnapshotError, SnapshotMember, WAL_HEAD_BYTES, become_snapshot, parse_wal_head};
use memchr::memmem;

use super::observation::{Database, LocalData, Wal};
use super::wal::has_damaged_record;

/// Both meta pages, at the largest page size.
const HEAD_BYTES: u64 = 128 << 10;
/// etcd starts a new WAL file after 64 MB.
const MAX_WAL_BYTES: u64 = 96 << 20;
/// Files that look broken must stay unchanged this long. etcd commits every 100 ms.
const QUIET_PERIOD: Duration = Duration::from_millis(500);
const MAX_MEMBERS: usize = 16;

/// Reads only the beginning of each file, which is safe while etcd writes.
pub fn check_heads(place: &EtcdDirectories) -> LocalData {
    let read = || {
        let wal_head = read_wal_head(&place.wal()).ok().flatten();
        let cluster = wal_head.map(|head| EtcdClusterId(head.cluster_id));
        LocalData { database: database_head(&place.database()), wal: wal_state(&place.wal(), false), cluster }
    };
    read_unchanged(place, read).unwrap_or_else(|| LocalData { cluster: read().cluster, ..LocalData::default() })
}

/// Verifies every page in use and the newest WAL file. Also returns the members that an intact database lists.
pub fn check_content(place: &EtcdDirectories, heads: &LocalData, stop: &AtomicBool) -> (LocalData, Vec<Member>) {
    let mut members = Vec::new();
    let data = read_unchanged(place, || {
        let wal = wal_state(&place.wal(), true);
        let database = match prove_database(&place.database(), stop) {
            Ok(found) if found.revision <= 1 => Database::Missing,
            Ok(found) => {
                members = found.members.into_iter().map(member_of).collect();
                Database::Intact { revision: found.revision }
            }
            // A wiped member creates an empty database before it fails to join.
            Err(FileRestoreError::Unsound { source: SnapshotError::BucketMissing { .. }, .. })
                if wal == Wal::Missing =>
            {
                Database::Missing
            }
            Err(FileRestoreError::Unsound { source, .. }) => Database::Damaged(source.to_string()),
            Err(_) => heads.database.clone(),
        };
        LocalData { database, wal, cluster: heads.cluster }
    });
    (data.unwrap_or_else(|| heads.clone()), members)
}

/// Discards a finding of damage if the files changed meanwhile: reading during a write can see a mix of two states.
/// It tries again, because an etcd in a crash loop writes a little at each start.
fn read_unchanged(place: &EtcdDirectories, mut read: impl FnMut() -> LocalData) -> Option<LocalData> {
    (0..2).find_map(|_| {
        let before = fingerprint(place);
        let data = read();
        if data.is_broken() {
            std::thread::sleep(QUIET_PERIOD);
        }
        (!data.is_broken() || fingerprint(place) == before).then_some(data)
    })
}

fn fingerprint(place: &EtcdDirectories) -> Vec<(u64, u64, i64, i64)> {
    let files = files_in(&place.wal(), "wal").unwrap_or_default().into_iter().chain([place.database()]);
    let found = files.filter_map(|path| path.metadata().ok());
    found.map(|file| (file.ino(), file.len(), file.mtime(), file.mtime_nsec())).collect()
}

fn database_head(path: &Path) -> Database {
    let read = || {
        let file = File::open(path)?;
        let mut head = Vec::new();
        (&file).take(HEAD_BYTES).read_to_end(&mut head)?;
        // After the meta pages: bbolt grows the file before it commits.
        io::Result::Ok((head, file.metadata()?.len()))
    };
    match read() {
        Ok((mut head, size)) => {
            let extent = become_snapshot(&mut head).ok_or(SnapshotError::NoMeta);
            let checked = extent.and_then(|extent| extent.check_size(size));
            checked.map_or_else(|error| Database::Damaged(error.to_string()), |()| Database::Unverified)
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => Database::Missing,
        Err(_) => Database::Unverified,
    }
}

/// Only the newest file is checked, because etcd may never read the older ones again.
fn wal_state(directory: &Path, checks_records: bool) -> Wal {
    let newest = match files_in(directory, "wal") {
        Ok(mut files) => files.pop(),
        Err(error) if error.kind() == io::ErrorKind::NotFound => None,
        Err(_) => return Wal::Present,
    };
    let Some(newest) = newest else { return Wal::Missing };
    let (mut bytes, limit) = (Vec::new(), if checks_records { MAX_WAL_BYTES } else { WAL_HEAD_BYTES as u64 });
    let is_read = File::open(newest).and_then(|file| file.take(limit).read_to_end(&mut bytes)).is_ok();
    let is_damaged = parse_wal_head(&bytes).is_none() || (checks_records && has_damaged_record(&bytes));
    if is_read && is_damaged { Wal::Damaged } else { Wal::Present }
}

/// Sorted by name, which is oldest first.
fn files_in(directory: &Path, extension: &str) -> io::Result<Vec<PathBuf>> {
    let paths = std::fs::read_dir(directory)?.flatten().map(|entry| entry.path());
    let mut files: Vec<PathBuf> = paths.filter(|path| path.extension().is_some_and(|end| end == extension)).collect();
    files.sort();
    Ok(files)
}

fn member_of(member: SnapshotMember) -> Member {
    let SnapshotMember { id, name, peer_urls, client_urls, is_learner } = member;
    Member { id: EtcdMemberId(id), name, peer_urls, client_urls, is_learner }
}

/// Searches the raw bytes for member records, which works on damaged files too. The manifest of the first node lists
/// no other member. The result may include former members, so it only tells whom to ask.
pub fn search_members(place: &EtcdDirectories, deadline: Instant) -> Vec<Member> {
    let mut members = Vec::new();
    let oldest_wal = files_in(&place.wal(), "wal").unwrap_or_default().into_iter().next();
    for path in std::iter::once(place.database()).chain(oldest_wal) {
        let Ok(file) = File::open(path) else { continue };
        search_file(file, deadline, &mut members);
        if members.len() > 1 {
            break;
        }
    }
    members
}

fn search_file(mut file: impl Read, deadline: Instant, members: &mut Vec<Member>) {
    const MAX_RECORD: usize = 2048;
    let finder = memmem::Finder::new(br#"{"id":"#);
    let mut window = Vec::new();
    while Instant::now() < deadline && file.by_ref().take(1 << 20).read_to_end(&mut window).is_ok_and(|read| read > 0) {
        for start in finder.find_iter(&window) {
            let record = &window[start..window.len().min(start + MAX_RECORD)];
            let parsed = serde_json::Deserializer::from_slice(record).into_iter::<SnapshotMember>().next();
            let Some(found) = parsed.and_then(Result::ok).filter(|found| !found.peer_urls.is_empty()) else { continue };
            match members.iter().position(|known| known.peer_urls == found.peer_urls) {
                Some(index) if members[index].client_urls.is_empty() => members[index] = member_of(found),
                None if members.len() < MAX_MEMBERS => members.push(member_of(found)),
                _ => {}
            }
        }
        window.drain(..window.len().saturating_sub(MAX_RECORD));
    }
}

#[cfg(test)]
mod tests {
    use lifeboat_etcd::server::RealEtcd;

    use super::*;

    fn check(place: &EtcdDirectories) -> (LocalData, Vec<Member>) {
        check_content(place, &check_heads(place), &AtomicBool::new(false))
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_database_that_etcd_writes_to_is_never_damaged() {
        let server = RealEtcd::start("3.6", &[]).await;
        assert!(server.fill(200, 10_000).await);
        let place = EtcdDirectories::in_directory(&server.data_dir.path().join("data"));
        let mut client = server.client().await.inner();
        let reader = tokio::task::spawn_blocking(move || (0..20).map(|_| check(&place).0).find(LocalData::is_broken));
        while !reader.is_finished() {
            let written = client.put("key", vec![b'x'; 50_000], None).await.unwrap();
            client.compact(written.header().unwrap().revision(), None).await.unwrap();
        }
        assert_eq!(reader.await.unwrap(), None);
    }

    #[tokio::test]
    async fn damage_is_found_and_the_members_are_still_read() {
        let mut server = RealEtcd::start("3.6", &[]).await;
        assert!(server.fill(50, 2000).await);
        let mut database = Vec::new();
        server.alter_database(|bytes| database.clone_from(bytes)).await;
        let directory = tempfile::tempdir().unwrap();
        let place = EtcdDirectories::in_directory(directory.path());
        assert_eq!(check(&place).0, LocalData { database: Database::Missing, wal: Wal::Missing, cluster: None });

        std::fs::create_dir_all(place.member().join("snap")).unwrap();
        std::fs::write(place.database(), &database).unwrap();
        let (data, members) = check(&place);
        assert!(matches!(data.database, Database::Intact { .. }) && data.wal == Wal::Missing, "{data:?}");
        assert_eq!(
            check_content(&place, &check_heads(&place), &AtomicBool::new(true)).0.database,
            Database::Unverified
        );

        database[..8192].fill(0xff);
        std::fs::write(place.database(), &database).unwrap();
        assert!(matches!(check_heads(&place).database, Database::Damaged(_)));
        let found = search_members(&place, Instant::now() + Duration::from_secs(60));
        assert_eq!(found[0].peer_urls, members[0].peer_urls);
    }
}
