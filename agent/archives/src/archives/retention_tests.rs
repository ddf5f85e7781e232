use std::sync::Arc;

use lifeboat_crds::manifest::SealedManifest;
use lifeboat_crds::signing::{KnownKeys, SignatureDomain, SigningKey};
use lifeboat_storage::{MemoryStore, ObjectKey, ObjectStore, PutMode};
use serde_json::json;

use super::*;

fn archive(day: u32, schedule: Option<&str>) -> RetainedArchive {
    let name = format!("{}-202611{day:02}060000", schedule.unwrap_or("x"));
    let manifest = serde_json::from_value(json!({
        "backupId": format!("202611{day:02}-060000-00000001"), "data": "snapshot-1-aa.db.zst", "attempt": 1,
        "object": {"namespace": "n", "name": name, "schedule": schedule, "spec": {"locationRef": {"name": "l"}}},
        "cluster": {"uid": "me", "etcdClusterId": "1", "members": []},
        "snapshot": {"nodeName": "m1", "member": "m1", "etcdVersion": "3.6.0", "sizeBytes": 1, "sha256": "00"},
        "archive": {"sizeBytes": 1, "sha256": "00", "compression": "zstd"},
        "verification": {"level": "Content", "time": "2026-11-24T02:03:04Z"},
        "startTime": format!("2026-11-{day:02}T06:00:00Z"), "completionTime": "2026-11-24T02:03:05Z", "tools": {},
    }))
    .unwrap();
    RetainedArchive { manifest, pin: None, doubt: None, hold: None }
}

fn keep_last(number: i32) -> Retention {
    Retention {
        keep_last: number,
        keep_daily: 0,
        keep_weekly: 0,
        keep_monthly: 0,
        minimum_healthy: 1,
        ..Retention::default()
    }
}

fn judged(archives: Vec<RetainedArchive>, only: Option<&str>) -> Vec<String> {
    let rows = judge(archives, &keep_last(1), &TimeZone::UTC, (only, false), "2026-11-24T12:00:00Z".parse().unwrap());
    rows.iter().map(|row| format!("{} {:?} {}", row.name, row.decision, row.reasons.join(", "))).collect()
}

#[test]
fn each_schedule_is_judged_apart_and_what_was_made_by_hand_stays() {
    let archives = || vec![archive(1, Some("a")), archive(2, Some("a")), archive(3, Some("b")), archive(1, None)];
    assert_eq!(
        judged(archives(), None),
        [
            "x-20261101060000 Keep not counted: not created by a schedule: kept unless you pass --by-hand",
            "a-20261101060000 Expire kept by no rule (last 1)",
            "a-20261102060000 Keep last 1 of 1",
            "b-20261103060000 Keep last 1 of 1",
        ]
    );
    assert_eq!(judged(archives(), Some("b")), ["b-20261103060000 Keep last 1 of 1"], "all others are left out");
    assert!(refuse_unknown("b", &archives()).is_ok());
    let error = refuse_unknown("nosuch", &archives()).unwrap_err();
    assert!(error.to_string().ends_with("schedules with backups: a, b") && error.exit_code() == 4, "{error}");
}

#[test]
fn schedules_of_one_name_are_judged_apart() {
    let made_by = |day: u32, namespace: &str, uid: Option<&str>| {
        let mut archive = archive(day, Some("a"));
        archive.manifest.object.namespace = namespace.to_owned();
        archive.manifest.object.schedule_uid = uid.map(str::to_owned);
        archive
    };
    let archives = vec![
        // Of a version that did not note the UID, and of the same schedule as the next.
        made_by(1, "n", None),
        made_by(2, "n", Some("old")),
        made_by(3, "n", Some("new")),
        made_by(4, "n", Some("new")),
        made_by(2, "other", Some("third")),
    ];
    let rows = judge(archives, &keep_last(1), &TimeZone::UTC, (None, false), "2026-11-24T12:00:00Z".parse().unwrap());
    let going: Vec<_> = rows.iter().filter(|row| row.decision == ExpiryDecision::Expire).collect();
    let going: Vec<_> = going.iter().map(|row| (row.name.as_str(), row.series.as_deref().unwrap())).collect();
    assert_eq!(going, [("a-20261103060000", "n/a (new)"), ("a-20261101060000", "n/a (old)")]);
    assert!(rows.iter().any(|row| row.series.as_deref() == Some("other/a")));
}

#[test]
fn an_archive_that_nobody_can_restore_from_lets_no_other_go() {
    let mut lost = archive(3, Some("a"));
    lost.doubt = Some("its data is gone");
    let mut short = archive(2, Some("a"));
    short.doubt = Some("its data has another size than was written");
    assert_eq!(
        judged(vec![lost, short, archive(1, Some("a"))], None),
        [
            "a-20261103060000 Keep not counted: its data is gone",
            "a-20261102060000 Keep not counted: its data has another size than was written",
            "a-20261101060000 Keep last 1 of 1",
        ]
    );
}

#[test]
fn an_archive_made_by_hand_from_a_copy_of_a_run_is_not_the_schedules() {
    let mut copied = archive(1, Some("a"));
    copied.manifest.object.name = "before-the-upgrade".into();
    let [row, ..] = &judged(vec![copied, archive(2, Some("a"))], None)[..] else { panic!() };
    assert_eq!(row, "before-the-upgrade Keep not counted: not created by a schedule: kept unless you pass --by-hand");
}

/// Altered manifests and archives whose deletion has begun let no other go: nobody may count on them.
#[tokio::test]
async fn what_was_altered_or_given_up_is_not_counted() {
    let key = SigningKey::from_seed([1; 32]);
    let mut known = KnownKeys::default();
    known.insert(key.public());
    let store = MemoryStore::new();
    let put = async |key: String, body: Vec<u8>| {
        store.put(&ObjectKey::parse(key).unwrap(), body.into(), PutMode::Overwrite).await.unwrap();
    };
    for day in 1..=5 {
        let mut manifest = archive(day, Some("a")).manifest;
        if day == 5 {
            manifest.cluster.uid = "other".into();
        }
        let dir = format!("me/backups/{}", manifest.backup_id);
        let sealed = SealedManifest::sign(manifest, SignatureDomain::MANIFEST, &key).unwrap().to_bytes().unwrap();
        let altered = String::from_utf8(sealed.clone()).unwrap().replace("\"3.6.0\"", "\"3.6.1\"").into_bytes();
        put(format!("{dir}/manifest.json"), if day == 4 { altered } else { sealed }).await;
        put(format!("{dir}/snapshot-1-aa.db.zst"), b"x".to_vec()).await;
        if day == 3 {
            put(format!("{dir}/expired.json"), b"{}".to_vec()).await;
        }
    }
    let archives = survey(&ClusterArchives::of(Arc::new(store.clone()), known)).await.unwrap();
    assert_eq!(
        judged(archives, None),
        [
            "a-20261101060000 Expire kept by no rule (last 1)",
            "a-20261102060000 Keep last 1 of 1",
            "a-20261103060000 Keep not counted: it was given up, and its deletion is not finished",
            "a-20261104060000 Keep not counted: its manifest.json was altered",
            "a-20261105060000 Keep not counted: its manifest.json belongs to another cluster",
        ]
    );
}

/// Whoever is asked whether to delete may answer an hour later.
#[tokio::test]
async fn what_remains_is_seen_before_anything_goes() {
    let store = MemoryStore::new();
    let shelf = ClusterArchives::of(Arc::new(store.clone()), KnownKeys::default());
    let put = async |day: u32, name: &str, body: Vec<u8>| {
        let key = ObjectKey::parse(format!("me/backups/202611{day:02}-060000-00000001/{name}")).unwrap();
        store.put(&key, body.into(), PutMode::Overwrite).await.unwrap();
    };
    for day in 1..=2 {
        let manifest = SealedManifest::unsigned(archive(day, Some("a")).manifest).to_bytes().unwrap();
        put(day, "manifest.json", manifest).await;
        put(day, "snapshot-1-aa.db.zst", b"x".to_vec()).await;
    }
    let going = async || {
        let archives = survey(&shelf).await.unwrap();
        let rows =
            judge(archives, &keep_last(1), &TimeZone::UTC, (None, false), "2026-11-24T12:00:00Z".parse().unwrap());
        rows.into_iter().filter(|row| row.decision == ExpiryDecision::Expire).collect::<Vec<_>>()
    };
    let rows = going().await;
    assert_eq!(rows.len(), 1);
    put(2, "snapshot-1-aa.db.zst", Vec::new()).await;
    let error = carry_out(&shelf, rows, &mut std::io::sink(), OutputFormat::Text).await.unwrap_err();
    assert!(
        error.to_string().contains("20261102-060000-00000001, which retention keeps instead, is missing"),
        "{error}"
    );
    put(2, "snapshot-1-aa.db.zst", b"x".to_vec()).await;
    carry_out(&shelf, going().await, &mut std::io::sink(), OutputFormat::Text).await.unwrap();
    assert_eq!(shelf.listed().await.unwrap().len(), 1);
}

#[tokio::test]
async fn told_to_end_it_begins_no_further_deletion_and_says_how_many_are_left() {
    let shelf = ClusterArchives::of(Arc::new(MemoryStore::new()), KnownKeys::default());
    shelf.cancel.cancel();
    let archives = vec![archive(1, Some("a")), archive(2, Some("a")), archive(3, Some("a"))];
    let rows = judge(archives, &keep_last(1), &TimeZone::UTC, (None, false), "2026-11-24T12:00:00Z".parse().unwrap());
    let going = rows.into_iter().filter(|row| row.decision == ExpiryDecision::Expire).collect();
    let error = carry_out(&shelf, going, &mut std::io::sink(), OutputFormat::Text).await.unwrap_err();
    assert!(error.to_string().ends_with("interrupted: 2 of 2 deletions were not started"), "{error}");
}

#[test]
fn archives_of_no_schedule_are_judged_together_where_somebody_says_so() {
    let archives = vec![archive(1, None), archive(2, None), archive(3, Some("a")), archive(4, Some("a"))];
    let now = "2026-11-24T12:00:00Z".parse().unwrap();
    let rows = judge(archives, &keep_last(1), &TimeZone::UTC, (None, true), now);
    let rows: Vec<_> = rows.iter().map(|row| (row.name.as_str(), row.decision)).collect();
    let (stays, goes) = (ExpiryDecision::Keep, ExpiryDecision::Expire);
    assert_eq!(rows, [("x-20261101060000", goes), ("x-20261102060000", stays)], "no schedule's are touched, or shown");
}

/// Three restores in a bad night, and the policy keeps three: what people made before stays.
#[test]
fn safety_backups_push_out_no_other() {
    let safety = |day: u32| {
        let mut safety = archive(day, None);
        safety.manifest.object.name = lifeboat_crds::backup::safety_name(&safety.manifest.backup_id);
        safety
    };
    let archives = vec![archive(1, None), archive(2, None), safety(3), safety(4)];
    let rows = judge(archives, &keep_last(1), &TimeZone::UTC, (None, true), "2026-11-24T12:00:00Z".parse().unwrap());
    let stay: Vec<_> =
        rows.iter().filter(|row| row.decision == ExpiryDecision::Keep).map(|row| row.name.as_str()).collect();
    assert_eq!(stay, ["x-20261102060000", "safety-20261104-060000-00000001"]);
}

/// `backup retention --max-age-days 20`
#[test]
fn a_greatest_age_alone_lets_nothing_younger_go() {
    let policy = Retention { max_age_days: Some(20), ..keep_last(0) };
    let archives = (1..=9).map(|day| archive(day, Some("a"))).collect();
    let rows = judge(archives, &policy, &TimeZone::UTC, (None, false), "2026-11-24T12:00:00Z".parse().unwrap());
    let reasons: Vec<String> = rows.iter().map(|row| row.reasons.join(", ")).collect();
    assert_eq!(reasons[..4], ["older than 20 days", "older than 20 days", "older than 20 days", "older than 20 days"]);
    assert_eq!(
        reasons[4..],
        ["not older than 20 days"; 4]
            .map(str::to_owned)
            .into_iter()
            .chain(["minimum healthy 1".into()])
            .collect::<Vec<_>>()
    );
}

#[tokio::test]
async fn what_deletions_left_goes_a_month_later() {
    let store = MemoryStore::new();
    let shelf = ClusterArchives::of(Arc::new(store.clone()), KnownKeys::default());
    for (day, name) in [(1, "expired.json"), (2, "expired.json"), (2, "snapshot-1-aa.db.zst"), (3, "manifest.json")] {
        let key = ObjectKey::parse(format!("me/backups/202611{day:02}-060000-00000001/{name}")).unwrap();
        store.put(&key, Vec::new().into(), PutMode::Overwrite).await.unwrap();
    }
    clear_marks(&shelf).await.unwrap();
    assert_eq!(store.list_all("", 9).await.unwrap().len(), 4, "they are of today");
}
