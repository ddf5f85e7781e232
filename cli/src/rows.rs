//! The tables and the JSON of the `list` commands. Each binary fills the rows from what it can read.

use std::cmp::Reverse;

use jiff::Timestamp;
use lifeboat_crds::Quantity;
use lifeboat_crds::backup::VerificationLevel;
use lifeboat_crds::manifest::Manifest;
use lifeboat_decisions::screen::{ScreenText, age};
use serde::Serialize;

use crate::time::format_time;

/// The status of a backup that was stored completely.
pub const COMPLETE: &str = "Complete";

/// A backup. The fields have the same paths as in its manifest, which `lifeboat` prints in full.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct BackupRow {
    pub backup_id: Option<String>,
    pub object: BackupObject,
    /// [`COMPLETE`], or the phase of an EtcdBackup that is not.
    pub status: String,
    pub snapshot: BackupSnapshot,
    pub archive: BackupArchive,
    pub verification: Option<BackupVerification>,
    pub start_time: Option<Timestamp>,
    pub completion_time: Option<Timestamp>,
    pub is_safety: bool,
    pub is_pinned: bool,
    /// Why it cannot be restored although it was complete.
    pub trouble: Option<String>,
    /// More for the last column, such as why retention keeps it.
    #[serde(skip)]
    pub notes: Vec<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct BackupObject {
    pub name: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub schedule: Option<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct BackupSnapshot {
    pub node_name: Option<String>,
    pub etcd_version: Option<String>,
    pub revision: Option<i64>,
    pub size_bytes: Option<i64>,
    pub sha256: Option<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct BackupArchive {
    pub size_bytes: Option<i64>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub recipients: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct BackupVerification {
    pub level: VerificationLevel,
    pub time: Timestamp,
}

impl From<&Manifest> for BackupRow {
    fn from(manifest: &Manifest) -> Self {
        let Manifest { object, snapshot, archive, verification, .. } = manifest;
        Self {
            backup_id: Some(manifest.backup_id.to_string()),
            object: BackupObject { name: object.name.clone(), schedule: object.schedule.clone() },
            status: COMPLETE.to_owned(),
            snapshot: BackupSnapshot {
                node_name: Some(snapshot.node_name.to_string()),
                etcd_version: Some(snapshot.etcd_version.clone()),
                revision: snapshot.revision,
                size_bytes: Some(snapshot.size_bytes),
                sha256: Some(snapshot.sha256.clone()),
            },
            archive: BackupArchive { size_bytes: Some(archive.size_bytes), recipients: archive.recipients.clone() },
            verification: Some(BackupVerification { level: verification.level, time: verification.time }),
            start_time: Some(manifest.start_time),
            completion_time: Some(manifest.completion_time),
            is_safety: manifest.is_safety(),
            is_pinned: false,
            trouble: None,
            notes: snapshot.alarms.iter().flatten().map(|alarm| format!("etcd alarm {}", alarm.kind)).collect(),
        }
    }
}

impl BackupRow {
    pub fn is_restorable(&self) -> bool {
        self.status == COMPLETE && self.trouble.is_none()
    }

    /// Newer backups are greater.
    pub const fn order(&self) -> (Option<Timestamp>, Option<i64>) {
        (self.start_time, self.snapshot.revision)
    }

    fn all_notes(&self) -> Option<String> {
        let flags = [(self.is_safety, "safety backup"), (self.is_pinned, "pinned")];
        let flags = flags.into_iter().filter_map(|(is_set, note)| is_set.then_some(note));
        let notes = self.trouble.as_deref().into_iter().chain(flags).chain(self.notes.iter().map(String::as_str));
        Some(notes.collect::<Vec<_>>().join(", ")).filter(|notes| !notes.is_empty())
    }

    /// The first lines of `backup describe`.
    pub fn fields(&self, now: Timestamp) -> Vec<(&'static str, Option<String>)> {
        let verified = |v: &BackupVerification| format!("{}, at {}", v.level.as_str(), format_time(v.time));
        let recipients = &self.archive.recipients;
        let encryption = if recipients.is_empty() { "none".to_owned() } else { recipients.join(", ") };
        vec![
            ("Name", Some(self.object.name.clone())),
            ("ID", self.backup_id.clone()),
            ("Status", Some(self.status.clone())),
            ("Taken", self.start_time.map(|time| format!("{} ({} ago)", format_time(time), age(time, now)))),
            ("Schedule", self.object.schedule.clone()),
            ("Node", self.snapshot.node_name.clone()),
            ("etcd version", self.snapshot.etcd_version.clone()),
            ("Revision", self.snapshot.revision.map(|revision| revision.to_string())),
            ("Snapshot size", size(self.snapshot.size_bytes)),
            ("Stored size", size(self.archive.size_bytes)),
            ("Encryption", self.archive.size_bytes.map(|_| encryption)),
            ("Verified", self.verification.as_ref().map(verified)),
            ("Notes", self.all_notes()),
        ]
    }
}

/// The table of `backup list`, newest first.
pub fn backup_table(backups: &[BackupRow]) -> String {
    let mut backups: Vec<&BackupRow> = backups.iter().collect();
    backups.sort_by_key(|backup| Reverse((backup.start_time.is_none(), backup.order())));
    let rows = backups.into_iter().map(|backup| {
        [
            Some(backup.object.name.clone()),
            backup.backup_id.clone(),
            Some(backup.status.clone()),
            backup.start_time.map(format_time),
            size(backup.snapshot.size_bytes),
            backup.verification.as_ref().map(|verification| verification.level.as_str().to_owned()),
            backup.object.schedule.clone(),
            backup.all_notes(),
        ]
    });
    table("backups", ["NAME", "ID", "STATUS", "TAKEN", "SIZE", "VERIFIED", "SCHEDULE", "NOTES"], rows)
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct RestoreRow {
    /// The name of its EtcdRestore, if that is known.
    pub name: Option<String>,
    /// Absent until it has been started.
    pub restore_id: Option<String>,
    pub phase: String,
    /// The name or the ID of the backup. Absent for the repair of a member.
    pub backup: Option<String>,
    pub start_time: Option<Timestamp>,
    pub message: Option<String>,
}

pub fn restore_table(restores: &[RestoreRow]) -> String {
    let rows = restores.iter().cloned().map(|RestoreRow { name, restore_id, phase, backup, start_time, message }| {
        [name, restore_id, Some(phase), backup, start_time.map(format_time), message]
    });
    table("restores", ["NAME", "ID", "PHASE", "BACKUP", "STARTED", "MESSAGE"], rows)
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct LocationRow {
    pub name: String,
    /// Such as `s3://bucket/prefix`.
    pub store: Option<String>,
    pub is_encrypted: bool,
    /// Absent if it has not been checked.
    pub is_available: Option<bool>,
    pub message: Option<String>,
}

pub fn location_table(locations: &[LocationRow]) -> String {
    let rows = locations.iter().cloned().map(|LocationRow { name, store, is_encrypted, is_available, message }| {
        [Some(name), store, Some(yes_no(is_encrypted)), is_available.map(yes_no), message]
    });
    table("locations", ["NAME", "STORE", "ENCRYPTED", "AVAILABLE", "MESSAGE"], rows)
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct MemberRow {
    pub name: String,
    /// etcd's member ID, 16 hex digits.
    pub member_id: Option<String>,
    /// `Leader`, `Follower` or `Learner`.
    pub role: Option<String>,
    pub etcd_version: Option<String>,
    /// Absent if it is not known, or the last report is stale.
    pub is_healthy: Option<bool>,
    pub message: Option<String>,
}

pub fn member_table(members: &[MemberRow]) -> String {
    let rows = members.iter().cloned().map(|MemberRow { name, member_id, role, etcd_version, is_healthy, message }| {
        [Some(name), member_id, role, etcd_version, is_healthy.map(yes_no), message]
    });
    table("etcd members", ["NAME", "ID", "ROLE", "VERSION", "HEALTHY", "MESSAGE"], rows)
}

/// The JSON of a `describe` command: the row of `list`, and what only this binary knows.
#[derive(Debug, Serialize)]
pub struct Described<Row, Details> {
    #[serde(flatten)]
    pub row: Row,
    pub details: Details,
}

/// A table with a dash in each empty cell, or a sentence that there are no `plural`.
pub fn table<const N: usize>(
    plural: &str,
    header: [&str; N],
    rows: impl IntoIterator<Item = [Option<String>; N]>,
) -> String {
    let rows: Vec<[String; N]> = rows.into_iter().map(|row| row.map(|cell| cell.unwrap_or("-".to_owned()))).collect();
    if rows.is_empty() {
        return format!("There are no {plural}.\n");
    }
    let mut screen = ScreenText::new(usize::MAX);
    screen.table(header, &rows);
    screen.into_text()
}

/// The text of a `describe` command: one line for each field that has a value.
pub fn describe(fields: &[(&str, Option<String>)], width: usize) -> String {
    let fields: Vec<(&str, &str)> =
        fields.iter().filter_map(|(name, value)| Some((*name, value.as_deref()?))).collect();
    let column = fields.iter().map(|(name, _)| name.len() + 3).max().unwrap_or(0);
    let mut screen = ScreenText::new(width);
    for (name, value) in fields {
        screen.item(&format!("{:column$}", format!("{name}:")), value);
    }
    screen.into_text()
}

pub fn yes_no(value: bool) -> String {
    if value { "yes" } else { "no" }.to_owned()
}

fn size(bytes: Option<i64>) -> Option<String> {
    Some(Quantity::human(u64::try_from(bytes?).ok()?).to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn backups_are_listed_newest_first_and_notes_cannot_steer_the_terminal() {
        let backup = |name: &str, status: &str, time: Option<&str>| BackupRow {
            object: BackupObject { name: name.into(), schedule: None },
            status: status.into(),
            start_time: time.map(|time| time.parse().unwrap()),
            ..BackupRow::default()
        };
        let old = backup("old", COMPLETE, Some("2026-11-23T12:00:00.5Z"));
        let backups = [
            BackupRow { is_pinned: true, notes: vec!["\u{1b}[31m".into()], ..old },
            backup("next", "Pending", None),
            backup("new", COMPLETE, Some("2026-11-24T12:00:00Z")),
        ];
        assert_eq!(
            backup_table(&backups),
            "\
NAME   ID   STATUS     TAKEN                  SIZE   VERIFIED   SCHEDULE   NOTES
next   -    Pending    -                      -      -          -          -
new    -    Complete   2026-11-24T12:00:00Z   -      -          -          -
old    -    Complete   2026-11-23T12:00:00Z   -      -          -          pinned, \\u{1b}[31m
"
        );
        assert_eq!(backup_table(&[]), "There are no backups.\n");
    }

    #[test]
    fn a_description_omits_empty_fields() {
        let fields = [("Name", Some("a".into())), ("Schedule", None), ("ID", Some("b".into()))];
        assert_eq!(describe(&fields, 80), "Name:  a\nID:    b\n");
    }
}
