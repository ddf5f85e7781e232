use lifeboat_crds::location::EncryptionSpec;
use lifeboat_crds::schedule::Retention;
use proptest::prelude::*;
use serde_json::{Value, json};

use super::*;
use crate::retention::{ArchiveHealth, NewestRun, RetentionCandidate, RetentionInput, judge_archives};
use crate::situation::{at, location, merge, schedule};

/// The objects in etcd. A clone is a backup.
#[derive(Clone)]
struct Objects {
    location: EtcdBackupLocation,
    schedules: Vec<EtcdBackupSchedule>,
}

struct Cluster {
    objects: Objects,
    record: Option<SettingsRecord>,
    last_restore: Option<Timestamp>,
    second: i64,
}

fn edited<K: serde::Serialize + serde::de::DeserializeOwned>(object: &K, spec: Value) -> K {
    let mut value = serde_json::to_value(object).unwrap();
    let generation = value["metadata"]["generation"].as_i64().unwrap() + 1;
    merge(&mut value, json!({"metadata": {"generation": generation}, "spec": spec}));
    serde_json::from_value(value).unwrap()
}

impl Cluster {
    fn new() -> Self {
        let objects = Objects { location: location(json!({})), schedules: vec![schedule(json!({}))] };
        let mut cluster = Self { objects, record: None, last_restore: None, second: 0 };
        assert_eq!(cluster.holds(), []);
        cluster
    }

    /// An agent compares the settings.
    fn holds(&mut self) -> Vec<RestoreHold> {
        self.second += 10;
        let Objects { location, schedules } = &self.objects;
        let (record, with_older_backups, last_restore) = (self.record.as_ref(), &BTreeSet::new(), self.last_restore);
        let observed = ObservedSettings { record, location, schedules, with_older_backups, last_restore };
        let decision = decide_settings(&observed, at(self.second));
        let again = decide_settings(&ObservedSettings { record: Some(&decision.record), ..observed }, at(self.second));
        assert_eq!((again.is_changed, &again.report), (false, &decision.report));
        self.record = Some(decision.record);
        decision.report.holds
    }

    fn edit_schedule(&mut self, spec: Value) -> Vec<RestoreHold> {
        self.objects.schedules[0] = edited(&self.objects.schedules[0], spec);
        self.holds()
    }

    fn encrypt_to(&mut self, recipients: &[&str]) -> Vec<RestoreHold> {
        let encryption = (!recipients.is_empty()).then(|| json!({"recipients": recipients}));
        self.objects.location = edited(&self.objects.location, json!({"encryption": encryption}));
        self.holds()
    }

    fn accept(&mut self, id: &str) -> Vec<RestoreHold> {
        self.objects.location.metadata.annotations = Some([(label::ACCEPT_RESTORED.to_owned(), id.to_owned())].into());
        self.holds()
    }

    fn restore(&mut self, backup: &Objects) {
        self.objects = backup.clone();
        self.last_restore = Some(at(self.second + 5));
    }

    fn encryption(&self) -> EncryptionInForce {
        let recorded = self.record.as_ref().unwrap().encryption.values().next().unwrap();
        encryption_in_force(recorded, &self.objects.location)
    }
}

fn keep_last(count: i32) -> Value {
    json!({"retention": {"keepLast": count}})
}

fn earlier(recipient: &str) -> EncryptionInForce {
    EncryptionInForce::Earlier(EncryptionSpec { recipients: vec![recipient.to_owned()] })
}

#[test]
fn a_weakened_schedule_is_held_until_the_earlier_settings_are_applied_again() {
    for (weak, strong, message) in [
        (keep_last(1), keep_last(100), "keepLast is 1, was 100"),
        (json!({"retention": {"keepYearly": 0}}), json!({"retention": {"keepYearly": 5}}), "keepYearly is 0, was 5"),
        (json!({"retention": {"maxAgeDays": 3}}), json!({"retention": {"maxAgeDays": null}}), "maxAgeDays is 3"),
        (
            json!({"retention": {"keepLast": 1, "keepDaily": 0, "keepWeekly": 0, "keepMonthly": 0, "maxAgeDays": 9}}),
            keep_last(0),
            "it kept every backup for 9 days",
        ),
        (json!({"suspend": false}), json!({"suspend": true}), "suspend is false"),
        (json!({"schedule": "@hourly"}), json!({"schedule": "@daily"}), "schedule is \"@hourly\""),
        (json!({"adoptArchives": true}), json!({"adoptArchives": false}), "adoptArchives is true"),
    ] {
        for is_reported in [true, false] {
            let mut cluster = Cluster::new();
            assert_eq!(cluster.edit_schedule(weak.clone()), [], "a person may lower retention");
            let backup = cluster.objects.clone();
            cluster.edit_schedule(strong.clone());
            cluster.restore(&backup);
            cluster.last_restore = cluster.last_restore.filter(|_| is_reported);
            let holds = cluster.holds();
            assert!(holds[0].message.contains(message), "{holds:?}");
            for seconds in 1..4 {
                assert_eq!(cluster.edit_schedule(json!({"jitterSeconds": seconds})), holds);
            }
            assert_eq!(cluster.edit_schedule(strong.clone()), []);
            assert_eq!(cluster.edit_schedule(weak.clone()), []);
        }
    }
}

#[test]
fn a_restore_that_weakens_nothing_is_not_held_until_another_one_does() {
    let mut cluster = Cluster::new();
    let strong = cluster.objects.clone();
    cluster.edit_schedule(keep_last(1));
    let weak = cluster.objects.clone();
    cluster.restore(&strong);
    assert_eq!(cluster.holds(), []);
    // The generation goes up, as with an edit.
    cluster.restore(&weak);
    assert_eq!(cluster.holds().len(), 1);
}

#[test]
fn an_annotation_that_a_restore_brings_back_does_not_end_a_new_hold() {
    let mut cluster = Cluster::new();
    let first = cluster.objects.clone();
    cluster.edit_schedule(keep_last(100));
    cluster.restore(&first);
    let hold = cluster.holds().remove(0);
    assert_eq!(cluster.accept("yes").len(), 1);
    assert_eq!(cluster.accept(&hold.id), []);
    let second = cluster.objects.clone();
    cluster.edit_schedule(keep_last(100));
    cluster.restore(&second);
    assert_ne!(cluster.holds()[0].id, hold.id);
}

#[test]
fn a_deleted_schedule_is_held_if_a_restore_brings_it_back_but_not_if_a_person_creates_it() {
    let mut cluster = Cluster::new();
    let backup = cluster.objects.clone();
    cluster.objects.schedules.clear();
    cluster.holds();
    cluster.restore(&backup);
    assert!(cluster.holds()[0].message.contains("had been deleted"));
    cluster.objects.schedules.clear();
    assert_eq!(cluster.holds(), []);
    cluster.objects.schedules = vec![schedule(json!({"metadata": {"uid": "new", "creationTimestamp": at(45)}}))];
    assert_eq!(cluster.holds(), []);
    cluster.objects = backup;
    assert!(cluster.holds()[0].message.contains("created again"));
}

#[test]
fn undoing_a_restore_brings_back_schedules_and_recipients_without_a_hold() {
    let mut cluster = Cluster::new();
    cluster.encrypt_to(&["a"]);
    let backup = Objects { schedules: Vec::new(), ..cluster.objects.clone() };
    cluster.encrypt_to(&["a", "b"]);
    let safety = cluster.objects.clone();
    for objects in [backup, safety] {
        cluster.restore(&objects);
        assert_eq!(cluster.holds(), []);
    }
}

#[test]
fn backups_stay_encrypted_to_the_recipients_from_before_the_restore() {
    for restored in [&["leaked"][..], &["leaked", "good"], &[]] {
        let mut cluster = Cluster::new();
        cluster.encrypt_to(restored);
        let backup = cluster.objects.clone();
        assert_eq!(cluster.encrypt_to(&["good"]), []);
        cluster.restore(&backup);
        let hold = cluster.holds().remove(0);
        assert_eq!(cluster.encryption(), earlier("good"));
        assert_eq!(cluster.accept(&hold.id), []);
        assert_eq!(cluster.encryption(), EncryptionInForce::AsConfigured);
    }
}

#[test]
fn a_recipient_that_was_removed_before_the_record_began_is_held() {
    let mut cluster = Cluster::new();
    cluster.encrypt_to(&["leaked"]);
    let backup = cluster.objects.clone();
    cluster.record = None;
    cluster.encrypt_to(&["good"]);
    cluster.encrypt_to(&["good"]);
    cluster.encrypt_to(&["good"]);
    cluster.restore(&backup);
    assert_eq!(cluster.holds().len(), 1);
    assert_eq!(cluster.encryption(), earlier("good"));
    assert_eq!(cluster.encrypt_to(&["new"]), []);
}

#[test]
fn weaker_settings_that_are_reapplied_are_held_until_a_person_edits_them() {
    let mut cluster = Cluster::new();
    cluster.encrypt_to(&["leaked"]);
    cluster.encrypt_to(&["good"]);
    cluster.edit_schedule(keep_last(100));
    let Objects { location, schedules } = &mut cluster.objects;
    for metadata in [&mut location.metadata, &mut schedules[0].metadata] {
        let next = metadata.generation.unwrap() + 1;
        metadata.annotations = Some([(label::REAPPLIED_GENERATION.to_owned(), next.to_string())].into());
    }
    assert_eq!(cluster.encrypt_to(&["leaked"]).len(), 1);
    assert_eq!(cluster.edit_schedule(keep_last(1)).len(), 2);
    cluster.encrypt_to(&["good"]);
    assert_eq!(cluster.edit_schedule(keep_last(100)), []);
    assert_eq!(cluster.edit_schedule(keep_last(1)), [], "the annotation names an earlier generation");
}

#[test]
fn a_new_recipient_is_used_right_after_a_restore() {
    let mut cluster = Cluster::new();
    cluster.encrypt_to(&["leaked"]);
    cluster.restore(&cluster.objects.clone());
    assert_eq!(cluster.encrypt_to(&["new"]), []);
}

#[test]
fn without_trusted_earlier_recipients_no_backup_is_written() {
    for replacement in [&[][..], &["unsigned"]] {
        let mut cluster = Cluster::new();
        cluster.encrypt_to(&["lost"]);
        let backup = cluster.objects.clone();
        cluster.encrypt_to(replacement);
        let recorded = cluster.record.as_mut().unwrap().encryption.values_mut().next().unwrap();
        recorded.unverified = !replacement.is_empty();
        cluster.restore(&backup);
        assert_eq!(cluster.holds().len(), 1);
        assert!(matches!(cluster.encryption(), EncryptionInForce::Blocked(_)));
    }
}

#[test]
fn accepting_one_hold_leaves_the_other() {
    let mut cluster = Cluster::new();
    let backup = cluster.objects.clone();
    cluster.encrypt_to(&["good"]);
    cluster.edit_schedule(keep_last(100));
    cluster.restore(&backup);
    let [encryption, retention] = <[RestoreHold; 2]>::try_from(cluster.holds()).unwrap();
    assert_eq!(cluster.accept(&retention.id), [encryption]);
}

fn any_retention() -> impl Strategy<Value = Retention> {
    (0..3, 0..2, 0..2, proptest::option::of(1..4), 1..3).prop_map(|(keep_last, keep_hourly, keep_daily, age, least)| {
        Retention {
            keep_last,
            keep_hourly,
            keep_daily,
            max_age_days: age,
            minimum_healthy: least,
            ..Retention::default()
        }
    })
}

proptest! {
    #[test]
    fn a_policy_that_is_not_held_keeps_all_that_the_earlier_one_kept(
        restored in any_retention(),
        before in any_retention(),
        ages in proptest::collection::vec(0_i64..500_000, 0..20),
    ) {
        let mut cluster = Cluster::new();
        cluster.objects.schedules[0].spec.retention = restored.clone();
        let backup = cluster.objects.clone();
        cluster.objects.schedules[0].spec.retention = before.clone();
        cluster.edit_schedule(json!({}));
        cluster.restore(&backup);
        let candidate = |age: &i64| {
            RetentionCandidate { name: age.to_string(), slot: at(-age), worth: ArchiveHealth::Good, pin: None, hold: None }
        };
        let holdings: Vec<RetentionCandidate> = ages.iter().map(candidate).collect();
        let decide = |policy: &Retention| {
            let zone = &jiff::tz::TimeZone::UTC;
            judge_archives(&RetentionInput { holdings: &holdings, policy, zone, newest_run: NewestRun::NotFailed }, at(0))
        };
        let loses = decide(&before).iter().zip(decide(&restored)).any(|(was, is)| was.is_keep() && !is.is_keep());
        prop_assert!(!loses || !cluster.holds().is_empty());
    }
}
