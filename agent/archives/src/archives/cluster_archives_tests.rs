use bytes::Bytes;
use lifeboat_storage::{Fault, FaultyStore, MemoryStore, Operation, PutMode};
use serde_json::json;

use super::*;

const DATA: &str = "snapshot-1-aa.db.zst";

fn id(number: u32) -> String {
    format!("20261124-{:02}{:02}{:02}-{number:08x}", number / 3_600, number / 60 % 60, number % 60)
}

fn selected(name: &str) -> WantedBackup {
    lifeboat_cli::selector::BackupSelector::named(name).wanted(Timestamp::now()).unwrap()
}

struct ClusterArchivesFixture {
    store: FaultyStore,
    shelf: ClusterArchives,
}

impl ClusterArchivesFixture {
    fn new() -> Self {
        let store = FaultyStore::new(MemoryStore::new());
        Self { shelf: ClusterArchives::of(Arc::new(store.clone()), KnownKeys::default()), store }
    }

    async fn write(&self, number: u32, body: impl Into<Bytes>) {
        let key = ObjectKey::parse(format!("me/backups/{}/manifest.json", id(number))).unwrap();
        self.store.put(&key, body.into(), PutMode::Overwrite).await.unwrap();
    }

    /// An archive whose snapshot was begun at a second of the day.
    async fn archive(&self, number: u32, begun: i64) {
        self.archive_of(number, begun, &format!("b{number}"), json!({"locationRef": {"name": "l"}})).await;
    }

    /// The same for an object.
    async fn archive_of(&self, number: u32, begun: i64, name: &str, spec: serde_json::Value) {
        let start = Timestamp::from_second(1_795_478_400 + begun).unwrap();
        let payload = json!({"backupId": id(number), "data": DATA, "attempt": 1,
            "object": {"namespace": "n", "name": name, "spec": spec},
            "cluster": {"uid": "me", "etcdClusterId": "1", "members": []},
            "snapshot": {"nodeName": "m1", "member": "m1", "etcdVersion": "3.6.0", "sizeBytes": 40, "sha256": "00"},
            "archive": {"sizeBytes": 1, "sha256": "00", "compression": "zstd"},
            "verification": {"level": "Checksum", "time": "2026-11-24T02:03:04Z"},
            "startTime": start.to_string(), "completionTime": start.to_string(), "tools": {}});
        self.write(number, serde_json::to_vec(&json!({"formatVersion": "1.0", "payload": payload})).unwrap()).await;
    }

    async fn find(&self, wanted: &str) -> Option<String> {
        let found = self.shelf.find(&selected(wanted)).await.unwrap();
        found.map(|found| found.manifest.object.name)
    }
}

#[tokio::test]
async fn one_manifest_that_cannot_be_used_hides_no_other() {
    let bed = ClusterArchivesFixture::new();
    for number in 1..=3 {
        bed.archive(number, i64::from(number)).await;
    }
    bed.write(4, r#"{"formatVersion":"9.0"}"#).await;
    bed.write(5, "{").await;
    assert_eq!(bed.find("latest").await.as_deref(), Some("b3"));
    assert_eq!(bed.find("b2").await.as_deref(), Some("b2"));
    assert_eq!(bed.find("b9").await, None);
    let listed = bed.shelf.archives().await.unwrap();
    let names: Vec<&str> = listed.iter().map(|found| found.manifest.manifest.object.name.as_str()).collect();
    assert_eq!(names, ["b3", "b2", "b1"]);
    // Said once, however often they are read.
    assert_eq!(bed.shelf.left_out().len(), 2);
    assert!(listed.iter().all(|found| found.defect() == Some("its data is gone")));
    for (size, trouble) in [(2, Some("its data has another size than was written")), (1, None)] {
        let key = ObjectKey::parse(format!("me/backups/{}/{DATA}", id(2))).unwrap();
        bed.store.put(&key, Bytes::from(vec![0; size]), PutMode::Overwrite).await.unwrap();
        assert_eq!(bed.shelf.archives().await.unwrap()[1].defect(), trouble);
    }
    // Named by its id, what is the matter with it is the answer.
    assert!(bed.shelf.find(&selected(&id(4))).await.unwrap_err().to_string().contains("newer version"));
}

/// A rule of the bucket may move what is old where it is not read at once.
#[tokio::test]
async fn what_went_cold_hides_nothing_that_is_warm() {
    let bed = ClusterArchivesFixture::new();
    for number in 1..=3 {
        bed.archive(number, i64::from(number)).await;
    }
    let cold = || Fault::Fail(StoreError::NotSupported { what: "manifest.json is in the archive tier".into() });
    bed.store.plan_next(Operation::Get, cold());
    let found = bed.shelf.archives().await.unwrap();
    assert_eq!(found.len(), 2);
    let left_out = bed.shelf.left_out();
    assert!(left_out.len() == 1 && left_out[0].contains("in the archive tier"), "{left_out:?}");
    assert!(bed.find("latest").await.is_some());
    bed.store.plan_next(Operation::Get, cold());
    assert!(bed.shelf.find(&selected(&id(1))).await.unwrap_err().to_string().contains("in the archive tier"));
}

/// The same command after a restore that failed must not bring back what one wanted to leave.
#[tokio::test]
async fn the_latest_is_none_that_a_restore_took_of_what_it_replaced() {
    let bed = ClusterArchivesFixture::new();
    let spec = |seconds: i64| json!({"locationRef": {"name": "l"}, "limits": {"transferSeconds": seconds}});
    // Version 0.1 named its own and those of people alike.
    let by_hand = format!("by-hand-{}", id(1));
    bed.archive_of(1, 1, &by_hand, spec(90)).await;
    bed.archive_of(2, 2, &format!("by-hand-{}", id(2)), spec(300)).await;
    bed.archive_of(3, 3, &format!("safety-{}", id(3)), spec(300)).await;
    assert_eq!(bed.find("latest").await, Some(by_hand));
    assert_eq!(bed.find(&id(3)).await, Some(format!("safety-{}", id(3))));
    assert_eq!(bed.shelf.newest_of_all().await.unwrap().unwrap().manifest.backup_id.as_str(), id(3));
}

#[tokio::test]
async fn an_archive_that_is_deleted_in_this_moment_is_not_there() {
    let bed = ClusterArchivesFixture::new();
    bed.archive(1, 1).await;
    bed.archive(2, 2).await;
    let key = ObjectKey::parse("x").unwrap();
    bed.store.plan(Operation::Get, 2, Fault::Fail(StoreError::NotFound { store: "s".into(), key }));
    assert_eq!(bed.shelf.archives().await.unwrap().len(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_store_that_falters_is_asked_again_and_one_that_is_away_is_no_empty_one() {
    let bed = ClusterArchivesFixture::new();
    bed.archive(1, 1).await;
    let away = || StoreError::Unavailable { store: "s".into(), words: "reset".into() };
    bed.store.plan(Operation::List, 1, Fault::Fail(away()));
    bed.store.plan(Operation::Get, 1, Fault::Fail(away()));
    assert_eq!(bed.find("latest").await.as_deref(), Some("b1"));
    for call in 0..1_000 {
        bed.store.plan(Operation::Get, 3 + call, Fault::Fail(away()));
    }
    assert!(matches!(
        bed.shelf.find(&selected("latest")).await,
        Err(ArchiveError::Store(StoreError::Unavailable { .. }))
    ));
}

#[tokio::test]
async fn the_latest_of_many_is_found_by_reading_few() {
    let bed = ClusterArchivesFixture::new();
    let now = Timestamp::now().as_second() - 1_795_478_400;
    for number in 1..=100 {
        bed.archive(number, now - 9_000 - i64::from(number)).await;
    }
    assert_eq!(bed.find("latest").await.as_deref(), Some("b1"), "begun last, although asked for first");
    // Written last, and begun long after the others were written.
    bed.archive(50, now + 7_200).await;
    let before = bed.store.calls(Operation::Get);
    assert_eq!(bed.find("latest").await.as_deref(), Some("b50"));
    assert_eq!(bed.store.calls(Operation::Get) - before, 16);
    assert_eq!((bed.store.calls(Operation::Head), bed.store.calls(Operation::List)), (0, 2));
}

#[tokio::test]
async fn a_time_selects_a_backup_without_reading_those_of_later_hours() {
    let bed = ClusterArchivesFixture::new();
    for hour in 1..=20 {
        bed.archive(hour * 3_600, i64::from(hour) * 3_600).await;
    }
    let at = |time: &str| WantedBackup::Newest { at: Some(time.parse().unwrap()), schedule: None };
    let found = bed.shelf.select(&at("2026-11-24T02:30:00Z")).await.unwrap();
    assert_eq!((found.manifest.object.name.as_str(), bed.store.calls(Operation::Get)), ("b7200", 3));
    let error = bed.shelf.select(&at("2026-11-24T00:30:00Z")).await.unwrap_err();
    assert!(error.exit_code() == 4 && error.to_string().ends_with("2026-11-24T01:00:00Z"), "{error}");
    let of_schedule = WantedBackup::Newest { at: None, schedule: Some("daily".to_owned()) };
    assert!(bed.shelf.find(&of_schedule).await.unwrap().is_none());
}
