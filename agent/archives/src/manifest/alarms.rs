//! Alarms that a snapshot holds, and that a restore brings back: what is to be known of them before. Pure.

use std::collections::BTreeSet;

use lifeboat_crds::manifest::{Manifest, ManifestAlarm};
use lifeboat_snapshot::{RaisedAlarm, SnapshotDatabase};

/// The alarms in a snapshot, as a manifest names them.
pub fn alarms_in(database: &SnapshotDatabase) -> Vec<ManifestAlarm> {
    let alarms = database.raised_alarms.iter().map(|RaisedAlarm { member_id, kind }| ManifestAlarm {
        kind: kind.to_string(),
        member_id: (*member_id != 0).then(|| format!("{member_id:016x}")),
    });
    alarms.collect()
}

/// Their kinds, each once.
pub fn alarm_kinds(alarms: &[ManifestAlarm]) -> Vec<String> {
    alarms.iter().map(|alarm| alarm.kind.clone()).collect::<BTreeSet<_>>().into_iter().collect()
}

/// Whether a backup is known to hold no alarm. Versions before this one did not tell.
pub fn holds_no_alarm(manifest: &Manifest) -> bool {
    manifest.snapshot.alarms.as_ref().is_some_and(Vec::is_empty)
}

/// What is to be known before a backup with alarms is restored; nothing where it is not known to hold any.
pub fn alarm_warning(manifest: &Manifest) -> Option<String> {
    let Manifest { snapshot, cluster, .. } = manifest;
    let name_of = |id: &str| Some(cluster.members.iter().find(|member| member.id == id)?.name.clone());
    words(snapshot.alarms.as_ref()?, name_of, Some(&snapshot.member))
}

/// The same of a file, which does not tell from which member it was taken.
pub fn file_alarm_warning(database: &SnapshotDatabase) -> Option<String> {
    let is = |id: u64, text: &str| format!("{id:016x}") == text;
    let name_of = |id: &str| Some(database.members.iter().find(|member| is(member.id, id))?.name.clone());
    words(&alarms_in(database), name_of, None)
}

fn words(alarms: &[ManifestAlarm], name_of: impl Fn(&str) -> Option<String>, source: Option<&str>) -> Option<String> {
    let about = |alarm: &ManifestAlarm| {
        let id = alarm.member_id.clone()?;
        Some(name_of(&id).filter(|name| !name.is_empty()).unwrap_or(id))
    };
    let corrupt: Vec<Option<String>> = alarms.iter().filter(|alarm| alarm.kind == "CORRUPT").map(about).collect();
    let mut words = Vec::new();
    if !corrupt.is_empty() {
        let named: Option<Vec<String>> = corrupt.into_iter().collect();
        words.push(match (named, source) {
            (None, _) => {
                "CORRUPT for all members, because etcd could not determine which member has the correct data".to_owned()
            }
            (Some(named), Some(source)) if named.iter().any(|name| name == source) => {
                format!(
                    "CORRUPT for {}, and the snapshot was taken from {source}: its data may be wrong",
                    named.join(", ")
                )
            }
            (Some(named), Some(source)) => {
                format!(
                    "CORRUPT for {}; the snapshot was taken from {source}, which had no such alarm",
                    named.join(", ")
                )
            }
            (Some(named), None) => {
                format!(
                    "CORRUPT for {}; if the snapshot was taken from such a member, its data may be wrong",
                    named.join(", ")
                )
            }
        });
    }
    if alarms.iter().any(|alarm| alarm.kind == "NOSPACE") {
        words.push("NOSPACE, because the database was full".to_owned());
    }
    let words = words.join("; ");
    (!words.is_empty()).then(|| format!("etcd had raised alarms when this snapshot was taken: {words}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn manifest(alarms: serde_json::Value) -> Manifest {
        let member = |id: &str, name: &str| json!({"id": id, "name": name, "peerURLs": ["https://a:2380"]});
        serde_json::from_value(json!({
            "backupId": "20261124-020304-00000001", "data": "d", "attempt": 1,
            "object": {"namespace": "n", "name": "b", "spec": {"locationRef": {"name": "l"}}},
            "cluster": {"uid": "u", "etcdClusterId": "1", "members": [member("0a", "m1"), member("0b", "m2")]},
            "snapshot": {"nodeName": "m1", "member": "m1", "etcdVersion": "3.6.0", "sizeBytes": 1, "sha256": "00",
                "alarms": alarms},
            "archive": {"sizeBytes": 1, "sha256": "00", "compression": "zstd"},
            "verification": {"level": "Content", "time": "2026-11-24T02:03:04Z"},
            "startTime": "2026-11-24T02:03:04Z", "completionTime": "2026-11-24T02:03:05Z", "tools": {},
        }))
        .unwrap()
    }

    #[test]
    fn it_is_said_whether_the_backup_came_from_a_member_that_etcd_doubts() {
        for (alarms, expected) in [
            (json!([{"kind": "CORRUPT", "memberId": "0a"}]), "the snapshot was taken from m1: its data may be wrong"),
            (
                json!([{"kind": "CORRUPT", "memberId": "0b"}]),
                "CORRUPT for m2; the snapshot was taken from m1, which had no",
            ),
            (json!([{"kind": "CORRUPT", "memberId": "0c"}]), "CORRUPT for 0c;"),
            (json!([{"kind": "CORRUPT", "memberId": "0b"}, {"kind": "CORRUPT"}]), "all members"),
            (json!([{"kind": "NOSPACE", "memberId": "0a"}]), "NOSPACE, because the database was full"),
        ] {
            let manifest = manifest(alarms);
            let words = alarm_warning(&manifest).unwrap();
            assert!(words.contains(expected) && !holds_no_alarm(&manifest), "{words}");
        }
    }

    #[test]
    fn a_backup_of_a_version_that_did_not_tell_is_neither_with_nor_without_alarms() {
        let (none, unknown) = (manifest(json!([])), manifest(json!(null)));
        assert_eq!((alarm_warning(&none), alarm_warning(&unknown)), (None, None));
        assert!(holds_no_alarm(&none) && !holds_no_alarm(&unknown));
    }
}
