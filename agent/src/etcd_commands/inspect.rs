//! `etcd inspect`: what a file is and holds, before anybody restores from it. Reads that file alone; needs neither etcd
//! nor a master.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::fs::File;
use std::hash::{BuildHasher, RandomState};
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};

use jiff::Timestamp;
use lifeboat_crds::Quantity;
use lifeboat_etcd::status::EtcdMemberId;
use lifeboat_master::data_volume::identity::{ClusterEvidence, prefix_of_key};
use lifeboat_master::data_volume::stored_object::{is_encrypted, read_object};
use lifeboat_master::host::stop_flag::StopFlag;
use lifeboat_restore::file::error::FileRestoreError;
use lifeboat_restore::file::order::minor_of;
use lifeboat_restore::file::proof::{ProvenFile, prove_kept_file};
use lifeboat_restore::objects::changes::SnapshotBaseline;
use lifeboat_snapshot::{
    ConfState, KeysError, SnapshotDatabase, SnapshotError, StoredEntry, visit_entries, visit_keys,
};
use serde::Serialize;
use tokio_util::sync::CancellationToken;

use super::CommandError;
use super::file_kind::{FileKind, identify_foreign_file};
use super::output::{OutputFormat, ProgressLine, print_report};

/// Versions of keys that are counted in one pass over the file, so that memory does not grow with it.
const COUNTED_AT_ONCE: u64 = 500_000;

const ETCD_PREFIX: &str = "/registry";
const STOPPED: &str = "interrupted before the whole file was read";

/// Flags of `etcd inspect`.
#[derive(Debug, clap::Args)]
pub struct InspectArguments {
    /// The file: a snapshot, a copy of etcd's member/snap/db, or any file that is supposed to be a backup.
    pub file: PathBuf,
    /// Output format.
    #[arg(short, long, value_enum, default_value_t, value_name = "FORMAT")]
    pub output: OutputFormat,
}

/// The result of inspecting a file.
#[derive(Debug, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct InspectedFile {
    file: String,
    kind: FileKind,
    /// Human-readable description of the file.
    description: String,
    /// Whether `etcd restore` accepts the file. A `DatabaseCopy` requires `--skip-hash-check`.
    is_restorable: bool,
    size_bytes: u64,
    /// The content of the file, if it could be verified.
    #[serde(flatten)]
    content: Option<InspectedContent>,
}

#[derive(Debug, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
struct InspectedContent {
    /// SHA-256 of the file, in hexadecimal.
    sha256: String,
    /// Hash of the database's content, as in a backup's `manifest.json`.
    content_hash: String,
    /// The HASH that `etcdutl snapshot status` shows, in hexadecimal. It differs between members.
    status_hash: String,
    /// Version of etcd that wrote the file, if the file records it.
    etcd_version: Option<String>,
    /// Newest revision.
    revision: i64,
    /// Revision up to which the history was compacted.
    compact_revision: i64,
    /// Newest timestamp in any object. Null if no timestamp can be read.
    #[schemars(with = "Option<String>")]
    newest_object_time: Option<Timestamp>,
    /// UID of the kube-system namespace. Null if it is missing or cannot be read.
    cluster_uid: Option<String>,
    /// Number of objects that are encrypted at rest.
    encrypted_objects: u64,
    members: Vec<InspectedMember>,
    alarms: Vec<InspectedAlarm>,
    /// Number of Kubernetes objects, by resource.
    objects: BTreeMap<String, u64>,
}

#[derive(Debug, PartialEq, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
struct InspectedMember {
    id: String,
    /// Name of the member. Empty if the file does not record it.
    name: String,
    peer_urls: Vec<String>,
    /// Whether the member is in etcd's member list.
    is_listed: bool,
    role: MemberRole,
}

/// The role of a member in Raft.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, schemars::JsonSchema)]
enum MemberRole {
    /// A voting member.
    Voter,
    /// A member that receives data but does not vote.
    Learner,
    /// A member that was removed, but is still in the member list.
    Gone,
    /// The file does not record which members vote.
    Unknown,
}

#[derive(Debug, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
struct InspectedAlarm {
    /// `NOSPACE` or `CORRUPT`.
    kind: String,
    /// ID of the affected member. Null if it is unknown.
    member_id: Option<String>,
    /// Name of the affected member. Null if the file does not record it.
    member_name: Option<String>,
}

/// What cannot be restored ends with exit 4, once it is shown what it is.
pub async fn run(
    arguments: InspectArguments,
    out: &mut (dyn Write + Send),
    cancel: &CancellationToken,
) -> Result<(), CommandError> {
    let InspectArguments { file, output } = arguments;
    let stop = StopFlag::of(cancel);
    let inspected = tokio::task::spawn_blocking(move || inspect(&file, stop.as_ref())).await;
    let (inspected, refused) = inspected.map_err(|error| CommandError::Failed(error.to_string()))??;
    print_report(out, output, &inspected.words(), &inspected)?;
    refused.map_or(Ok(()), |words| Err(CommandError::Refused(words)))
}

/// Looks at a file; where it cannot be restored from, also what to do.
fn inspect(path: &Path, stop: &AtomicBool) -> Result<(InspectedFile, Option<String>), CommandError> {
    let unread = |error| CommandError::Refused(format!("{} cannot be read: {error}", path.display()));
    let size_bytes = std::fs::metadata(path).map_err(unread)?.len();
    let told = |kind, description| InspectedFile {
        file: path.display().to_string(),
        kind,
        description,
        is_restorable: false,
        size_bytes,
        content: None,
    };
    if let Some(foreign) = identify_foreign_file(path).map_err(unread)? {
        return Ok((told(foreign.kind, foreign.what), Some(foreign.next)));
    }
    let (mut line, mut done) = (ProgressLine::default(), 0);
    let proven = prove_kept_file(path, false, stop, |bytes| {
        done += bytes.len() as u64;
        line.show(done, size_bytes);
        Ok(())
    });
    drop(line);
    let kept = match proven {
        Ok(kept) => kept,
        Err(FileRestoreError::Unsound { source: SnapshotError::PagesMissing { wanted, found }, .. }) => {
            let next = "the rest is missing: copy it again, or use another backup".to_owned();
            let what = format!("an etcd database that was cut off: it has {found} of its {wanted} pages");
            return Ok((told(FileKind::Damaged, what), Some(next)));
        }
        Err(FileRestoreError::Unsound { source: SnapshotError::BucketMissing { .. }, .. }) => {
            let next = "specify an etcd snapshot, or a copy of its member/snap/db".to_owned();
            return Ok((told(FileKind::Other, "a bbolt database of another application".to_owned()), Some(next)));
        }
        Err(FileRestoreError::Unsound { source, .. }) => {
            let is_sound = matches!(source, SnapshotError::ChecksumMismatch { .. })
                && prove_kept_file(path, true, stop, |_| Ok(())).is_ok();
            let next = if is_sound {
                "use another copy, or another backup. If you have neither, `lifeboat etcd restore --skip-hash-check` \
                 accepts this file, because every page in use is intact. Any corrupted values are then restored as \
                 they are"
            } else {
                "the file cannot be restored: use another copy, or another backup"
            };
            let next = next.to_owned();
            return Ok((
                told(FileKind::Damaged, format!("a database, but not an intact etcd database: {source}")),
                Some(next),
            ));
        }
        Err(FileRestoreError::TornCopy { source, .. }) => {
            let next = "copy it again with etcd stopped, or take a snapshot with `lifeboat etcd backup`".to_owned();
            let what = format!(
                "an inconsistent copy of etcd's database, which happens if it is copied while etcd runs: {source}"
            );
            return Ok((told(FileKind::Damaged, what), Some(next)));
        }
        Err(FileRestoreError::Interrupted) => return Err(CommandError::Failed(STOPPED.to_owned())),
        Err(error) => return Err(error.into()),
    };
    let (kind, description) = match (kept.has_checksum, kept.is_copy) {
        (true, _) => (FileKind::Snapshot, "an etcd snapshot; its SHA-256 is correct, and every page in use is intact"),
        (false, true) => (
            FileKind::DatabaseCopy,
            "a copy of etcd's database (member/snap/db); every page in use is intact, but there is no SHA-256 to \
             verify the values: restore it with --skip-hash-check",
        ),
        (false, false) => (
            FileKind::DatabaseCopy,
            "an etcd snapshot without the SHA-256 at its end; every page in use is intact, but the values cannot be \
             verified: restore it with --skip-hash-check",
        ),
    };
    let content = read_content(path, &kept, stop).map_err(|error| CommandError::Failed(error.to_string()))?;
    let whole = InspectedFile { is_restorable: true, content: Some(content), ..told(kind, description.to_owned()) };
    Ok((whole, None))
}

/// A file that ends with an error once nobody waits for it any more.
struct StoppableFile<'s> {
    file: File,
    stop: &'s AtomicBool,
}

impl Read for StoppableFile<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.stop.load(Ordering::Relaxed) { Err(io::Error::other(STOPPED)) } else { self.file.read(buffer) }
    }
}

impl Seek for StoppableFile<'_> {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        self.file.seek(to)
    }
}

#[derive(Default)]
struct DatabaseSummary {
    prefix: Option<String>,
    cluster: ClusterEvidence,
    newest_time: Option<Timestamp>,
    encrypted: u64,
}

impl DatabaseSummary {
    fn take(&mut self, entry: &StoredEntry<'_>) {
        let Some(stored) = entry.version().filter(|stored| !stored.version.is_tombstone) else { return };
        if let Some(prefix) = prefix_of_key(stored.version.key) {
            self.prefix = Some(prefix);
            // Only the newest one counts: an etcd may have been emptied and used again.
            self.cluster = ClusterEvidence::default();
            self.cluster.take(stored.value);
        }
        if is_encrypted(stored.value) {
            self.encrypted += 1;
        } else if let Some(object) = read_object(stored.value) {
            self.newest_time = self.newest_time.max(object.newest_time);
        }
    }
}

fn read_content(path: &Path, kept: &ProvenFile, stop: &AtomicBool) -> Result<InspectedContent, KeysError> {
    let mut file = StoppableFile { file: File::open(path)?, stop };
    let mut seen = DatabaseSummary::default();
    let status_hash = visit_entries(&mut file, &mut |entry| seen.take(&entry))?;
    let database = &kept.proven.database;
    let prefix = seen.prefix.as_deref().unwrap_or(ETCD_PREFIX);
    let objects = count_objects(&mut file, prefix, database.revisions)?;
    Ok(InspectedContent {
        sha256: hex::encode(kept.hash_file(&mut file)?),
        content_hash: database.content_hash.to_string(),
        status_hash: format!("{status_hash:x}"),
        etcd_version: minor_of(database).map(|minor| minor.to_string()),
        revision: database.revision,
        compact_revision: database.compact_revision,
        newest_object_time: seen.newest_time,
        cluster_uid: seen.cluster.uids.into_iter().next(),
        encrypted_objects: seen.encrypted,
        members: members_of(database),
        alarms: alarms_of(database),
        objects,
    })
}

fn count_objects(
    file: &mut (impl Read + Seek),
    prefix: &str,
    versions: u64,
) -> Result<BTreeMap<String, u64>, KeysError> {
    let (passes, hasher) = (versions.div_ceil(COUNTED_AT_ONCE).max(1), RandomState::new());
    let mut counts = BTreeMap::new();
    for pass in 0..passes {
        let mut baseline = SnapshotBaseline::new(prefix);
        visit_keys(file, &mut |version| {
            if hasher.hash_one(version.key) % passes == pass {
                baseline.take(version);
            }
        })?;
        for (resource, count) in baseline.count() {
            *counts.entry(resource).or_default() += count;
        }
    }
    Ok(counts)
}

fn members_of(database: &SnapshotDatabase) -> Vec<InspectedMember> {
    let role_of = |id: u64| match &database.conf_state {
        Some(ConfState { voters, .. }) if voters.contains(&id) => MemberRole::Voter,
        Some(ConfState { learners, .. }) if learners.contains(&id) => MemberRole::Learner,
        Some(_) => MemberRole::Gone,
        None => MemberRole::Unknown,
    };
    let listed = database.members.iter().map(|member| InspectedMember {
        id: EtcdMemberId(member.id).to_string(),
        name: member.name.clone(),
        peer_urls: member.peer_urls.clone(),
        is_listed: true,
        role: role_of(member.id),
    });
    let counted = database.conf_state.iter().flat_map(|state| state.voters.iter().chain(&state.learners));
    let unlisted = counted.filter(|id| database.members.iter().all(|member| member.id != **id));
    let unlisted = unlisted.map(|id| InspectedMember {
        id: EtcdMemberId(*id).to_string(),
        name: String::new(),
        peer_urls: Vec::new(),
        is_listed: false,
        role: role_of(*id),
    });
    listed.chain(unlisted).collect()
}

fn alarms_of(database: &SnapshotDatabase) -> Vec<InspectedAlarm> {
    let alarms = database.raised_alarms.iter().map(|alarm| {
        let member = database.members.iter().find(|member| member.id == alarm.member_id);
        InspectedAlarm {
            kind: alarm.kind.to_string(),
            member_id: (alarm.member_id != 0).then(|| EtcdMemberId(alarm.member_id).to_string()),
            member_name: member.map(|member| member.name.clone()).filter(|name| !name.is_empty()),
        }
    });
    alarms.collect()
}

fn one_line(name: &str) -> String {
    name.replace('\n', "\\n")
}

impl InspectedFile {
    fn words(&self) -> String {
        let Self { file, description, size_bytes, content, .. } = self;
        let mut words = format!("{}: {description}\n", one_line(file));
        let mut line = |name: &str, text: &str| {
            let _ = writeln!(words, "{name:<13} {}", one_line(text));
        };
        line("size", &Quantity::human(*size_bytes).to_string());
        if let Some(content) = content {
            content.tell(&mut line);
        }
        words
    }
}

impl InspectedContent {
    fn tell(&self, line: &mut dyn FnMut(&str, &str)) {
        line("etcd", self.etcd_version.as_deref().unwrap_or("unknown, 3.4 or older"));
        line("revision", &format!("{}, compacted up to {}", self.revision, self.compact_revision));
        let is_encrypted = self.encrypted_objects > 0;
        let newest = match (self.newest_object_time, is_encrypted) {
            (Some(time), false) => format!("{time:.0}, the newest timestamp in its objects"),
            (Some(time), true) => {
                format!("{time:.0}, the newest timestamp in the objects that can be read; others are encrypted")
            }
            (None, true) => "unknown: its objects are encrypted at rest".to_owned(),
            (None, false) => "unknown: no object has a timestamp".to_owned(),
        };
        line("state of", &newest);
        let cluster = match (&self.cluster_uid, self.objects.is_empty()) {
            (Some(uid), _) => format!("{uid}, the UID of kube-system"),
            (None, false) if is_encrypted => "unknown: the namespace kube-system is encrypted at rest".to_owned(),
            (None, false) => "unknown: there is no namespace kube-system that can be read".to_owned(),
            (None, true) => "none: the file contains no Kubernetes objects".to_owned(),
        };
        line("cluster", &cluster);
        for InspectedMember { id, name, peer_urls, is_listed, role } in &self.members {
            let name = if name.is_empty() { "without a name" } else { name };
            let role = match role {
                MemberRole::Voter => "voter",
                MemberRole::Learner => "learner",
                MemberRole::Gone => "removed, but still listed",
                MemberRole::Unknown => "listed; the file does not record which members vote",
            };
            let listed = if *is_listed { "" } else { ", not listed" };
            line("member", &format!("{name} ({id}) {}: {role}{listed}", peer_urls.join(",")));
        }
        for InspectedAlarm { kind, member_id, member_name } in &self.alarms {
            let member = member_name.as_ref().or(member_id.as_ref()).map_or("all members", String::as_str);
            line("alarm", &format!("{kind} of {member}; it is restored together with the data"));
        }
        let total: u64 = self.objects.values().sum();
        line("objects", &total.to_string());
        for (resource, count) in &self.objects {
            line("", &format!("{count:>7} {resource}"));
        }
        line("sha256", &self.sha256);
        line("content hash", &self.content_hash);
        line("etcdutl hash", &self.status_hash);
    }
}

#[cfg(test)]
mod tests {
    use lifeboat_snapshot::{AlarmKind, RaisedAlarm};

    use super::*;

    fn unpack(directory: &Path, name: &str) -> PathBuf {
        let packed = format!("{}/tests/data/snapshots/{name}.db.zst", env!("CARGO_MANIFEST_DIR"));
        let path = directory.join(name);
        std::fs::write(&path, zstd::decode_all(File::open(packed).unwrap()).unwrap()).unwrap();
        path
    }

    fn look(path: &Path) -> (InspectedFile, Option<String>) {
        inspect(path, &AtomicBool::new(false)).unwrap()
    }

    #[test]
    fn snapshots_of_real_clusters_are_told_with_all_that_they_hold() {
        let dir = tempfile::tempdir().unwrap();
        for (name, has_uid, is_encrypted) in [
            ("objects-as-json", true, false),
            ("objects-encrypted", false, true),
            ("taken-after-a-restore", true, false),
        ] {
            let (file, refused) = look(&unpack(dir.path(), name));
            let content = file.content.as_ref().unwrap();
            assert!(file.kind == FileKind::Snapshot && refused.is_none(), "{name}: {file:?}");
            assert_eq!(
                (content.cluster_uid.is_some(), content.encrypted_objects > 0),
                (has_uid, is_encrypted),
                "{name}"
            );
            assert!(content.objects["namespaces"] >= 4 && content.objects["clusterroles"] > 50, "{name}");
            assert_eq!(content.newest_object_time.is_some(), !is_encrypted, "{name}");
            assert_eq!(content.members.iter().filter(|member| member.role == MemberRole::Voter).count(), 1, "{name}");
            assert!(file.words().contains("namespaces"), "{}", file.words());
        }
    }

    #[test]
    fn members_are_told_as_listed_and_as_voting() {
        let dir = tempfile::tempdir().unwrap();
        let (file, _) = look(&unpack(dir.path(), "members-without-names"));
        let members = &file.content.as_ref().unwrap().members;
        assert_eq!(members.iter().filter(|member| member.role == MemberRole::Voter).count(), 3, "{members:?}");
        assert_eq!(members.iter().filter(|member| member.name.is_empty()).count(), 2, "{members:?}");
        let (file, _) = look(&unpack(dir.path(), "members-gone-long-ago"));
        let members = &file.content.as_ref().unwrap().members;
        let gone: Vec<&str> =
            members.iter().filter(|member| member.role == MemberRole::Gone).map(|m| &*m.name).collect();
        assert_eq!(gone, ["zz-gone"]);
    }

    #[test]
    fn what_cannot_be_restored_is_named_with_what_to_do() {
        let dir = tempfile::tempdir().unwrap();
        let whole = std::fs::read(unpack(dir.path(), "objects-as-json")).unwrap();
        let path = dir.path().join("file");
        let mut flipped = whole.clone();
        flipped[200_000] ^= 1;
        for (bytes, kind, words) in [
            (whole[..100_000].to_vec(), FileKind::Damaged, "cut off"),
            (flipped, FileKind::Damaged, "SHA-256"),
            (b"<html>".to_vec(), FileKind::Text, "HTML"),
            (Vec::new(), FileKind::Empty, "empty"),
        ] {
            std::fs::write(&path, bytes).unwrap();
            let (file, refused) = look(&path);
            assert!(file.kind == kind && file.description.contains(words) && refused.is_some(), "{file:?}");
        }
        std::fs::write(&path, &whole[..whole.len() - 32]).unwrap();
        let (file, refused) = look(&path);
        assert!(file.kind == FileKind::DatabaseCopy && file.is_restorable && refused.is_none(), "{file:?}");
        let missing = inspect(&dir.path().join("missing"), &AtomicBool::new(false)).unwrap_err();
        assert_eq!(missing.exit_code(), 4);
    }

    #[test]
    fn an_alarm_is_told_by_the_name_of_its_member() {
        let member = lifeboat_snapshot::SnapshotMember {
            id: 7,
            name: "m0".into(),
            peer_urls: vec![],
            client_urls: vec![],
            is_learner: false,
        };
        let raised_alarms = vec![
            RaisedAlarm { member_id: 7, kind: AlarmKind::NoSpace },
            RaisedAlarm { member_id: 0, kind: AlarmKind::Corrupt },
        ];
        let alarms =
            alarms_of(&SnapshotDatabase { members: vec![member], raised_alarms, ..SnapshotDatabase::default() });
        assert_eq!((alarms[0].kind.as_str(), alarms[0].member_name.as_deref()), ("NOSPACE", Some("m0")));
        assert_eq!((alarms[1].kind.as_str(), alarms[1].member_id.as_deref()), ("CORRUPT", None));
    }
}
