//! On snapshots of real etcd servers, with etcd's own tools (`make tools`).

use std::path::PathBuf;
use std::sync::atomic::Ordering;

use lifeboat_etcd::server::{LINES, RealEtcd, program};
use lifeboat_etcd::status::EtcdClusterId;
use lifeboat_master::data_volume::command_result::{CommandOutcome, CommandResult};
use lifeboat_master::data_volume::directories::{inode_number, rename_durably};
use lifeboat_master::data_volume::exclusive_access::lock_database;
use lifeboat_master::data_volume::layout::MemberAddress;
use lifeboat_master::data_volume::member_run::open_runs;
use lifeboat_master::host::tools::EtcdMinorVersion;
use rustix::fs::RenameFlags;
use sha2::Digest;

use super::*;
use crate::file::members::{MemberSources, StoredMembership};
use crate::file::order::{FileOrderInput, OrderSnapshot, create_order};
use crate::file::prepared::{discard_prepared, is_prepared, prepare_data, prepared_file, submit_prepared};
use crate::host_restores::highest_served::highest_served;
use crate::host_restores::kept_data::kept_paths;

const PEER: &str = "https://10.0.0.1:2380";

fn own(name: &str) -> MemberAddress {
    MemberAddress { name: name.into(), peer_urls: vec![PEER.into()] }
}

struct FileRestoreFixture {
    dir: tempfile::TempDir,
    place: EtcdDirectories,
    tools: RestoreTools,
    stop: AtomicBool,
}

impl FileRestoreFixture {
    fn new(line: &str) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let data = dir.path().join("data");
        std::fs::create_dir(&data).unwrap();
        let place = EtcdDirectories { volume: data.clone(), data_dir: data, wal_dir: None, own: own("m0") };
        let directory = program(line).parent().unwrap().to_owned();
        Self { dir, place, tools: RestoreTools { directory, server: None }, stop: AtomicBool::new(false) }
    }

    fn perform(&self) -> Result<FileRestoreOutcome, FileRestoreError> {
        perform_restore(
            &FileRestoreJob { place: &self.place, tools: &self.tools, proven: None, stop: &self.stop },
            &mut |_| {},
        )
    }

    /// With a snapshot of a server of that line, and an order for it.
    async fn with_order(line: &str) -> (Self, PathBuf, FileOrder) {
        let bench = Self::new(line);
        let file = bench.snapshot(line).await;
        let order = bench.mint(&file);
        (bench, file, order)
    }

    /// A snapshot of a server of a line, whose last transaction has several operations, the last one a deletion.
    async fn snapshot(&self, line: &str) -> PathBuf {
        let file = self.dir.path().join("file.db");
        let server = RealEtcd::start(line, &[]).await;
        assert!(server.fill(20, 100).await);
        let mut client = etcd_client::Client::connect([&server.url], None).await.unwrap();
        let operations = vec![
            etcd_client::TxnOp::put("/registry/test/a", "b", None),
            etcd_client::TxnOp::delete("/registry/test/3", None),
        ];
        client.txn(etcd_client::Txn::new().and_then(operations)).await.unwrap();
        let saved = std::process::Command::new(program(&format!("{line}/etcdctl")))
            .args(["--endpoints", &server.url, "snapshot", "save"])
            .arg(&file)
            .output();
        assert!(saved.unwrap().status.success());
        file
    }

    fn mint(&self, file: &Path) -> FileOrder {
        let proven = prove_snapshot(file, &self.stop, |_| Ok(())).unwrap();
        let named = [MemberAddress { name: "m0".into(), peer_urls: vec![PEER.into()] }];
        // The server was one of its own, at another URL.
        let file = StoredMembership::default();
        create_order(&FileOrderInput {
            sha256: proven.sha256,
            size: proven.size,
            database: &proven.database,
            sources: MemberSources {
                file: &file,
                here: None,
                named: &named,
                lost: &[],
                own: &self.place.own,
                begins_alone: false,
            },
            highest_seen: Some(5000),
            token: "test".into(),
            now: Timestamp::UNIX_EPOCH,
        })
        .unwrap()
    }

    fn put(&self, file: &Path, order: &FileOrder) {
        std::fs::copy(file, self.place.restore_db()).unwrap();
        write_order(&self.place.order(), order).unwrap();
    }
}

#[tokio::test]
async fn a_file_of_every_line_is_restored_once_and_never_again() {
    for line in LINES {
        let (bench, file, order) = FileRestoreFixture::with_order(line).await;
        bench.put(&file, &order);
        let FileRestoreOutcome::Restored { result, old } = bench.perform().unwrap() else {
            panic!("not restored: {line}")
        };
        assert_eq!(
            (result.state, result.revision, result.old_data.clone()),
            (FileRestorePhase::Restored, Some(order.bump_to), None)
        );
        assert!(old.is_none() && !bench.place.restore_db().exists() && !bench.place.order().exists());
        assert_eq!(read_placed_cluster(&bench.place).unwrap(), Some(order.cluster_id()), "{line}");
        assert!(matches!(bench.perform(), Ok(FileRestoreOutcome::Nothing)));
        // The same order again, say from a backup tool that put the files back: only tidied up.
        let before = inode_number(&bench.place.member()).unwrap();
        bench.put(&file, &order);
        let again = bench.perform();
        assert!(matches!(again, Ok(FileRestoreOutcome::Restored { .. })), "{line}: {again:?}");
        assert_eq!(inode_number(&bench.place.member()).unwrap(), before);
        // Another order: the data of the first is kept.
        let second = FileOrder { token: "other".into(), ..order.clone() };
        bench.put(&file, &second);
        let Ok(FileRestoreOutcome::Restored { result, .. }) = bench.perform() else {
            panic!("not restored again: {line}")
        };
        let old = bench.place.data_dir.join(result.old_data.unwrap());
        assert_eq!(inode_number(&old.join("member")).unwrap(), before);
        assert_ne!(second.cluster_id(), order.cluster_id());
        // The first once more, over data that is another's by now: its token was used.
        bench.put(&file, &order);
        assert!(matches!(bench.perform(), Err(FileRestoreError::DoneBefore)), "{line}");
        assert_eq!(read_placed_cluster(&bench.place).unwrap(), Some(second.cluster_id()));
        // A restore that was taken back has overwritten what the last one said.
        std::fs::remove_file(bench.place.result()).unwrap();
        assert_eq!(highest_served((bench.dir.path(), &bench.place), [], []).unwrap(), order.bump_to);
    }
}

#[tokio::test]
async fn a_file_of_the_line_before_is_restored_for_a_newer_etcd_which_serves_it() {
    for (older, newer) in [("3.5", "3.6"), ("3.6", "3.7")] {
        let (mut bench, file, order) = FileRestoreFixture::with_order(older).await;
        bench.tools.server = EtcdMinorVersion::parse(newer);
        bench.put(&file, &order);
        let performed = bench.perform();
        assert!(matches!(performed, Ok(FileRestoreOutcome::Restored { .. })), "{older} for {newer}: {performed:?}");
        let server = RealEtcd::start_on(newer, &bench.place.data_dir).await;
        let status = server.status().await;
        assert!(status.version.starts_with(newer) && status.revision >= order.bump_to, "{status:?}");
        let mut client = etcd_client::Client::connect([&server.url], None).await.unwrap();
        let kept = client.get("/registry/test/a", None).await.unwrap();
        assert_eq!(kept.kvs().first().map(etcd_client::KeyValue::value), Some(&b"b"[..]), "{newer}");
        assert!(server.fill(1, 100).await, "{newer} takes no write");
    }
}

/// Takes the newest entry out of a snapshot, as a compaction up to it did before etcd 3.5.16 where it was a deletion.
fn compact_newest_away(file: &Path, revision: i64) {
    let mut bytes = std::fs::read(file).unwrap();
    let (pages, sum) = bytes.split_last_chunk_mut::<32>().unwrap();
    let key = [&revision.to_be_bytes()[..], b"_", &[0; 8], b"t"].concat();
    for page in pages.chunks_mut(4096).filter(|page| memchr::memmem::find(page, &key).is_some()) {
        // 16 bytes each: its own head, and one an element with the distance to the key; then keys and values in the
        // same order.
        let last = 16 * usize::from(page[10]);
        let distance = |page: &[u8], at: usize| u32::from_le_bytes(page[at + 4..at + 8].try_into().unwrap());
        let end = last + distance(page, last) as usize;
        for at in (16..last).step_by(16) {
            let nearer = distance(page, at) - 16;
            page[at + 4..at + 8].copy_from_slice(&nearer.to_le_bytes());
        }
        page.copy_within(last + 16..end, last);
        page[10] -= 1;
    }
    *sum = sha2::Sha256::digest(pages).into();
    std::fs::write(file, bytes).unwrap();
}

/// The tool counts from the newest entry that there is, etcd goes on from the compaction.
#[tokio::test]
async fn a_file_whose_newest_entry_was_compacted_away_is_restored() {
    let bench = FileRestoreFixture::new("3.6");
    let file = bench.dir.path().join("file.db");
    let server = RealEtcd::start("3.6", &[]).await;
    assert!(server.fill(10, 150).await);
    let mut client = etcd_client::Client::connect([&server.url], None).await.unwrap();
    let deleted = client.delete("/registry/test/2", None).await.unwrap().header().unwrap().revision();
    let physical = etcd_client::CompactionOptions::new().with_physical();
    client.compact(deleted, Some(physical)).await.unwrap();
    server.save_snapshot(&file);
    compact_newest_away(&file, deleted);
    let database = prove_snapshot(&file, &bench.stop, |_| Ok(())).unwrap().database;
    assert_eq!((database.newest_entry, database.revision), (deleted - 1, deleted));
    bench.put(&file, &bench.mint(&file));
    let performed = bench.perform();
    assert!(matches!(performed, Ok(FileRestoreOutcome::Restored { .. })), "{performed:?}");
}

#[tokio::test]
async fn a_reinitialisation_that_waited_is_void_after_a_restore_and_its_data_is_kept() {
    use lifeboat_master::data_volume::released_run::fixtures::write_released;
    let (bench, file, order) = FileRestoreFixture::with_order("3.6").await;
    let place = &bench.place;
    write_released(place, true, None);
    std::fs::write(place.command(), "reinitialize\n").unwrap();
    bench.put(&file, &order);
    assert!(matches!(bench.perform(), Ok(FileRestoreOutcome::Restored { .. })));
    let [run] = &open_runs(&place.own_directory()).unwrap()[..] else { panic!("not one run") };
    assert!(run.is_void(), "its executor would wait for the old cluster");
    assert!(!place.command().exists() && run.staging_area(place).old().join("member").exists());
    let answer = CommandResult::read(&place.command_result()).unwrap().unwrap();
    assert!(answer.outcome == CommandOutcome::Failed && answer.message.contains("restored"), "{answer:?}");
    assert_eq!(kept_paths(place).unwrap(), [run.staging_area(place).old()]);
}

#[tokio::test]
async fn one_whose_journal_cannot_be_read_is_put_aside_whole() {
    let (bench, file, order) = FileRestoreFixture::with_order("3.6").await;
    let place = &bench.place;
    std::fs::create_dir_all(place.rejoin_directory().join("old/member")).unwrap();
    std::fs::write(place.rejoin_directory().join("journal"), "{").unwrap();
    bench.put(&file, &order);
    // Something is in the way: the new data is in place, so this is no failed restore.
    let directory = place.restore(&FileRestoreId::of_digest(&order.digest().unwrap()));
    std::fs::create_dir_all(directory.old_rejoin().join("x")).unwrap();
    bench.perform().unwrap_err();
    assert_eq!(read_pending(place).unwrap(), PendingRestore::Exchanging);
    assert_eq!(FileRestoreResult::read(&place.result()).unwrap().unwrap().state, FileRestorePhase::Restored);
    assert!(!place.failed().exists() && place.restore_db().exists());
    std::fs::remove_dir_all(directory.old_rejoin()).unwrap();
    assert!(matches!(bench.perform(), Ok(FileRestoreOutcome::Restored { .. })));
    assert!(!place.rejoin_directory().exists() && directory.old_rejoin().join("old/member").exists());
    assert_eq!(kept_paths(place).unwrap(), [directory.old_rejoin()]);
}

#[tokio::test]
async fn a_wal_of_its_own_is_exchanged_with_the_data_and_kept_beside_it() {
    let (mut bench, file, order) = FileRestoreFixture::with_order("3.6").await;
    let wal = bench.dir.path().join("wal-disk/wal");
    std::fs::create_dir_all(&wal).unwrap();
    std::fs::write(wal.join("0.wal"), "old").unwrap();
    bench.place.wal_dir = Some(wal.clone());
    bench.put(&file, &order);
    let FileRestoreOutcome::Restored { result, .. } = bench.perform().unwrap() else { panic!("not restored") };
    assert_eq!(read_placed_cluster(&bench.place).unwrap(), Some(order.cluster_id()));
    let old = wal.with_file_name(result.old_wal.unwrap());
    assert_eq!(std::fs::read(old.join("0.wal")).unwrap(), b"old");
}

#[tokio::test]
async fn a_restore_that_cannot_be_done_leaves_the_data_and_holds_until_a_human_acts() {
    let (bench, file, order) = FileRestoreFixture::with_order("3.6").await;
    std::fs::create_dir_all(bench.place.member().join("snap")).unwrap();
    std::fs::write(bench.place.database(), "the old data").unwrap();
    let before = inode_number(&bench.place.member()).unwrap();
    let mut damaged = std::fs::read(&file).unwrap();
    damaged[9000] ^= 1;
    let order_of = |alter: &dyn Fn(&mut OrderSnapshot)| {
        let mut order = order.clone();
        alter(&mut order.snapshot);
        write_order(&bench.place.order(), &order).unwrap();
    };
    let cases: [(&dyn Fn(), &str); 5] = [
        (&|| std::fs::write(bench.place.restore_db(), &damaged).unwrap(), "not a valid etcd snapshot"),
        (&|| std::fs::remove_file(bench.place.order()).unwrap(), "no order"),
        (&|| std::fs::write(bench.place.order(), "{}").unwrap(), "not an order"),
        (
            &|| order_of(&|snapshot| snapshot.sha256 = "00".into()),
            "every control-plane node needs the same snapshot file",
        ),
        (&|| order_of(&|snapshot| snapshot.etcd = EtcdMinorVersion::parse("3.9")), "no etcdutl for etcd 3.9"),
    ];
    for (spoil, words) in cases {
        bench.put(&file, &order);
        spoil();
        let error = bench.perform().unwrap_err();
        assert!(error.to_string().contains(words) && error.is_refusal(), "{error}");
        assert!(bench.place.failed().exists() && !bench.place.restore_db().exists(), "{words}");
        assert!(matches!(bench.perform(), Ok(FileRestoreOutcome::Held)));
        assert_eq!(FileRestoreResult::read(&bench.place.result()).unwrap().unwrap().state, FileRestorePhase::Failed);
        assert_eq!(inode_number(&bench.place.member()).unwrap(), before);
        assert_eq!(std::fs::read(bench.place.database()).unwrap(), b"the old data");
        let left = bench.place.restore(&FileRestoreId::of_digest(&order.digest().unwrap()));
        assert!(!left.root.exists(), "{words}: what was staged is still there");
    }
    // A new file ends the hold.
    bench.put(&file, &order);
    assert!(matches!(bench.perform(), Ok(FileRestoreOutcome::Restored { .. })));
    assert!(!bench.place.failed().exists());
}

#[tokio::test]
async fn a_restore_that_is_asked_to_stop_begins_anew_later() {
    let (bench, file, order) = FileRestoreFixture::with_order("3.6").await;
    bench.put(&file, &order);
    bench.stop.store(true, Ordering::Relaxed);
    assert!(matches!(bench.perform(), Err(FileRestoreError::Interrupted)));
    assert!(bench.place.restore_db().exists() && !bench.place.failed().exists());
    bench.stop.store(false, Ordering::Relaxed);
    assert!(matches!(bench.perform(), Ok(FileRestoreOutcome::Restored { .. })));
}

#[tokio::test]
async fn a_running_etcd_keeps_its_data() {
    let (bench, file, order) = FileRestoreFixture::with_order("3.6").await;
    std::fs::create_dir_all(bench.place.member().join("snap")).unwrap();
    std::fs::write(bench.place.database(), "x").unwrap();
    let _etcd = lock_database(&bench.place.database()).unwrap().unwrap();
    bench.put(&file, &order);
    let words = bench.perform().unwrap_err().to_string();
    assert!(words.contains("etcd runs on this data"), "{words}");
    assert_eq!(std::fs::read(bench.place.database()).unwrap(), b"x");
}

#[tokio::test]
async fn data_that_is_prepared_beside_a_running_etcd_is_used_only_after_it_is_submitted() {
    let (mut bench, file, order) = FileRestoreFixture::with_order("3.6").await;
    std::fs::create_dir_all(bench.place.member().join("snap")).unwrap();
    std::fs::write(bench.place.database(), "old").unwrap();
    let etcd = lock_database(&bench.place.database()).unwrap();
    let proven = prove_snapshot(&file, &bench.stop, |_| Ok(())).unwrap();
    let prepare = || {
        std::fs::copy(&file, prepared_file(&bench.place)).unwrap();
        let job = FileRestoreJob { place: &bench.place, tools: &bench.tools, proven: None, stop: &bench.stop };
        prepare_data(&job, &proven, &order, &mut |_| {}).unwrap();
    };
    prepare();
    // What the supervisor does if etcd restarts now.
    assert!(matches!(bench.perform(), Ok(FileRestoreOutcome::Nothing)));
    discard_prepared(&bench.place).unwrap();
    assert!(!is_prepared(&bench.place) && std::fs::read_dir(bench.place.own_directory()).unwrap().count() == 0);
    assert_eq!(std::fs::read(bench.place.database()).unwrap(), b"old");
    prepare();
    drop(etcd);
    for _ in 0..2 {
        submit_prepared(&bench.place, &order).unwrap();
    }
    // Without etcdutl, only the prepared data can be used.
    bench.tools.directory = bench.dir.path().join("no-tools");
    assert!(matches!(bench.perform(), Ok(FileRestoreOutcome::Restored { .. })));
    assert_eq!(read_placed_cluster(&bench.place).unwrap(), Some(order.cluster_id()));
    assert!(!is_prepared(&bench.place));
}

fn some_order() -> FileOrder {
    FileOrder {
        snapshot: OrderSnapshot {
            sha256: hex::encode([0; 32]),
            size_bytes: 1,
            revision: 1,
            content_hash: String::new(),
            etcd: None,
            alarms: 0,
        },
        token: "t".into(),
        bump_to: 2,
        members: vec![MemberAddress { name: "m0".into(), peer_urls: vec![PEER.into()] }],
        minted: Timestamp::UNIX_EPOCH,
    }
}

fn wal_head(EtcdClusterId(cluster): EtcdClusterId) -> Vec<u8> {
    let mut ids = vec![0x08, 7, 0x10];
    ids.extend((0..9).map(|at| (cluster >> (7 * at)) as u8 | 0x80));
    ids.push((cluster >> 63) as u8);
    let record = [&[0x08, 1, 0x1a, ids.len() as u8], &ids[..]].concat();
    [&(record.len() as u64).to_le_bytes()[..], &record, &[0; 64]].concat()
}

struct BegunExchange {
    _dir: tempfile::TempDir,
    place: EtcdDirectories,
    directory: StagingArea,
    /// Each directory in place, the one that is to take its place, and the name that it gets then.
    trees: Vec<(PathBuf, PathBuf, PathBuf)>,
}

impl BegunExchange {
    fn new(has_old: bool, has_wal: bool, new_wal: &[u8]) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let data = dir.path().join("data");
        let wal_dir = has_wal.then(|| dir.path().join("wal"));
        let place = EtcdDirectories { volume: data.clone(), data_dir: data, wal_dir, own: own("m0") };
        let order = some_order();
        let directory = place.restore(&FileRestoreId::of_digest(&order.digest().unwrap()));
        let mut sides = vec![(directory.staged_member(), directory.staged_wal(), "new", new_wal)];
        if has_old {
            sides.push((place.member(), place.wal(), "old", b""));
        }
        for (member, wal, content, head) in sides {
            std::fs::create_dir_all(member.join("snap")).unwrap();
            std::fs::create_dir_all(&wal).unwrap();
            std::fs::write(member.join("snap/db"), content).unwrap();
            std::fs::write(wal.join("0-0.wal"), head).unwrap();
        }
        std::fs::write(place.restore_db(), "a snapshot").unwrap();
        write_order(&place.order(), &order).unwrap();
        write_order(&directory.order(), &order).unwrap();
        let wal = place.wal_dir.clone().zip(directory.staged_wal.clone()).zip(directory.old_wal.clone());
        let member = (place.member(), directory.staged_member(), directory.old().join("member"));
        let trees = wal.map(|((live, staged), old)| (live, staged, old)).into_iter().chain([member]).collect();
        Self { _dir: dir, place, directory, trees }
    }

    fn perform(&self) -> Result<FileRestoreOutcome, FileRestoreError> {
        let tools = RestoreTools { directory: self.place.volume.join("no tools"), server: None };
        let stop = AtomicBool::new(false);
        perform_restore(&FileRestoreJob { place: &self.place, tools: &tools, proven: None, stop: &stop }, &mut |_| {})
    }

    fn write_released(&self) -> serde_json::Value {
        let inodes = |(live, staged, _): &(PathBuf, PathBuf, PathBuf)| {
            let [old, new] = [live, staged].map(|path| inode_number(path).unwrap());
            serde_json::json!({"old": old, "new": new})
        };
        let wal = self.place.wal_dir.as_ref().map(|_| inodes(&self.trees[0]));
        let journal = serde_json::json!({"formatVersion": 1, "progress": "Swapping", "orderDigest": "d", "wal": wal,
            "member": inodes(self.trees.last().unwrap()), "begun": "2026-01-01T00:00:00Z"});
        std::fs::write(self.directory.journal(), journal.to_string()).unwrap();
        journal
    }
}

/// Exchanges as the release did, where there may be no old data.
fn exchange_as_released(live: &Path, staged: &Path) {
    let flags = if live.exists() { RenameFlags::EXCHANGE } else { RenameFlags::NOREPLACE };
    rename_durably(staged, live, flags).unwrap();
}

#[test]
fn a_restore_that_the_release_began_ends_after_each_of_its_steps() {
    let new_wal = wal_head(some_order().cluster_id());
    for (has_old, has_wal) in [(true, false), (true, true), (false, false), (false, true)] {
        for steps in 0..=4 {
            let begun = BegunExchange::new(has_old, has_wal, &new_wal);
            let BegunExchange { place, directory, trees, .. } = &begun;
            let mut journal = begun.write_released();
            for (live, staged, _) in trees.iter().take(steps) {
                exchange_as_released(live, staged);
            }
            if steps >= 3 {
                if has_old {
                    std::fs::rename(directory.staging(), directory.old()).unwrap();
                } else {
                    std::fs::remove_dir(directory.staging()).unwrap();
                }
                if let (true, Some(staged), Some(old)) = (has_old, &directory.staged_wal, &directory.old_wal) {
                    std::fs::rename(staged, old).unwrap();
                }
            }
            if steps == 4 {
                journal["progress"] = "Done".into();
                std::fs::write(directory.journal(), journal.to_string()).unwrap();
            }
            assert_eq!(read_pending(place).unwrap(), PendingRestore::Exchanging);
            let done = begun.perform();
            let case = format!("{has_old} {has_wal} {steps}: {done:?}");
            let Ok(FileRestoreOutcome::Restored { result, old: _ }) = &done else { panic!("{case}") };
            assert_eq!(std::fs::read(place.database()).unwrap(), b"new", "{case}");
            assert_eq!(read_placed_cluster(place).unwrap(), Some(some_order().cluster_id()), "{case}");
            assert_eq!((result.old_data.is_some(), result.old_wal.is_some()), (has_old, has_old && has_wal), "{case}");
            assert!(trees.iter().all(|(_, staged, old)| !staged.exists() && old.exists() == has_old), "{case}");
            assert!(matches!(begun.perform(), Ok(FileRestoreOutcome::Nothing)), "{case}");
            assert!(!directory.journal().exists(), "the release could not read it: {case}");
            assert!(was_restored(place, &FileRestoreId::of_digest(&some_order().digest().unwrap())).unwrap());
        }
    }
}

#[test]
fn what_never_came_to_an_exchange_is_thrown_away_and_nothing_else() {
    let unbegun = BegunExchange::new(true, true, b"");
    let (place, directory) = (&unbegun.place, &unbegun.directory);
    remove_unused_staging(place).unwrap();
    assert!(!directory.root.exists() && !directory.staged_wal().exists());
    assert!(std::fs::read(place.database()).unwrap() == b"old" && place.wal().join("0-0.wal").exists());
    // What somebody else put there, or what was begun.
    std::fs::create_dir_all(directory.old()).unwrap();
    remove_unused_staging(place).unwrap();
    assert!(directory.old().exists());
    let begun = BegunExchange::new(true, false, b"");
    begun.write_released();
    remove_unused_staging(&begun.place).unwrap();
    assert!(begun.directory.staged_member().exists());
}

#[test]
fn the_old_data_of_every_restore_is_kept() {
    let dir = tempfile::tempdir().unwrap();
    let place = EtcdDirectories { wal_dir: Some(dir.path().join("wal")), ..EtcdDirectories::in_directory(dir.path()) };
    for number in 1..=4 {
        let id = FileRestoreId::of_digest(&format!("{number:016}"));
        let directory = place.restore(&id);
        for path in [directory.old().join("member"), directory.old_wal.clone().unwrap()] {
            std::fs::create_dir_all(path).unwrap();
        }
        begin_journal(&directory.root, &[ended(&id, Outcome::Committed)]).unwrap();
        assert!(was_restored(&place, &id).unwrap());
    }
    remove_unused_staging(&place).unwrap();
    assert_eq!(kept_paths(&place).unwrap().len(), 8);
    // What it promised is unknown; the others are over all the same.
    std::fs::write(place.restore(&FileRestoreId::of_digest(&format!("{:016}", 1))).ended_journal(), "{").unwrap();
    assert_eq!(kept_paths(&place).unwrap().len(), 6);
}

#[test]
fn an_old_wal_is_kept_also_where_the_data_itself_was_lost() {
    let begun = BegunExchange::new(true, true, &wal_head(some_order().cluster_id()));
    std::fs::remove_dir_all(begun.place.member()).unwrap();
    begun.write_released();
    assert!(matches!(begun.perform(), Ok(FileRestoreOutcome::Restored { .. })));
    assert_eq!(std::fs::read(begun.place.database()).unwrap(), b"new");
    assert!(begun.directory.old_wal.unwrap().join("0-0.wal").exists());
}

#[test]
fn a_file_in_place_of_the_data_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let place = EtcdDirectories::in_directory(dir.path());
    std::fs::write(place.member(), "x").unwrap();
    assert!(DataTrees::new(place.clone(), place.directory("restore")).look(None).is_err());
}

#[test]
fn new_data_that_a_power_cut_spoiled_is_taken_back_and_the_old_is_held() {
    for (has_old, has_wal, steps) in
        [(true, false, 0), (true, false, 1), (true, true, 1), (true, true, 2), (false, true, 2)]
    {
        let begun = BegunExchange::new(has_old, has_wal, &[0; 4096]);
        let BegunExchange { place, directory, trees, .. } = &begun;
        begun.write_released();
        for (live, staged, _) in trees.iter().take(steps) {
            exchange_as_released(live, staged);
        }
        let error = begun.perform().unwrap_err();
        assert!(matches!(error, FileRestoreError::DidNotLast), "{error}");
        assert!(matches!(begun.perform(), Ok(FileRestoreOutcome::Held)));
        let left = std::fs::read(place.database()).ok();
        assert_eq!(left.as_deref(), has_old.then_some(&b"old"[..]));
        assert_eq!(FileRestoreResult::read(&place.result()).unwrap().unwrap().state, FileRestorePhase::Failed);
        assert!(!directory.root.exists(), "what was spoiled is still there");
    }
}

#[test]
fn directories_that_somebody_moved_and_journals_of_others_are_left_alone() {
    let begun = BegunExchange::new(true, true, &wal_head(some_order().cluster_id()));
    let (place, path) = (begun.place.clone(), begun.directory.journal());
    let journal = begun.write_released();
    let elsewhere = place.data_dir.join("elsewhere");
    std::fs::rename(place.member(), &elsewhere).unwrap();
    std::fs::create_dir(place.member()).unwrap();
    let words = begun.perform().unwrap_err().to_string();
    assert!(words.contains("the directories were moved"), "{words}");
    std::fs::remove_dir(place.member()).unwrap();
    std::fs::rename(&elsewhere, place.member()).unwrap();
    // The manifest does not name the WAL any more.
    let without = BegunExchange { place: EtcdDirectories { wal_dir: None, ..place }, ..begun };
    assert!(without.perform().unwrap_err().to_string().contains("manifest"));
    for text in ["{".to_owned(), journal.to_string().replace(":1,", ":2,"), "000002 00000000 {}\n\n".to_owned()] {
        std::fs::write(&path, text).unwrap();
        assert!(without.perform().unwrap_err().is_refusal());
    }
    assert_eq!(std::fs::read(without.place.database()).unwrap(), b"old");
}

#[test]
fn a_file_that_is_removed_before_the_start_is_not_restored_and_the_old_data_runs() {
    let dir = tempfile::tempdir().unwrap();
    let place = EtcdDirectories::in_directory(dir.path());
    std::fs::create_dir_all(place.member().join("snap")).unwrap();
    std::fs::write(place.database(), "the old data").unwrap();
    std::fs::write(place.restore_db(), "a snapshot").unwrap();
    write_order(&place.order(), &some_order()).unwrap();
    assert_eq!(read_pending(&place).unwrap(), PendingRestore::Staged);
    // By hand, not with `--abort`: the order stays.
    std::fs::remove_file(place.restore_db()).unwrap();
    let tools = RestoreTools { directory: dir.path().join("no tools"), server: None };
    let job = FileRestoreJob { place: &place, tools: &tools, proven: None, stop: &AtomicBool::new(false) };
    assert!(matches!(perform_restore(&job, &mut |words| panic!("{words}")), Ok(FileRestoreOutcome::Nothing)));
    assert_eq!(std::fs::read(place.database()).unwrap(), b"the old data");
    assert!(!place.failed().exists() && !place.result().exists());
}
