//! What the buckets say: the part of the database that a backup's manifest shows.

use crate::content_hash::ContentHash;
use crate::error::SnapshotError;
use crate::facts::{AlarmKind, ConfState, RaisedAlarm, SnapshotDatabase, SnapshotMember};
use crate::hash_kv::{EntryIndex, EntryRuns};
use crate::page::{BUCKET_FLAG, LeafEntry};
use crate::protobuf::{FieldValue, MessageFields};
use crate::record::RevisionLeaf;
use crate::revision::{Revision, main_revision};

/// Takes what a walk finds in a bucket, in order.
pub(crate) trait LeafReader {
    /// A leaf of revisions that was summed as it passed.
    fn revisions(&mut self, leaf: &RevisionLeaf) -> Result<(), SnapshotError>;
    /// One entry of any other leaf.
    fn entry(&mut self, entry: LeafEntry<'_>) -> Result<(), SnapshotError>;
}

/// A bucket as the root names it.
pub(crate) struct BucketEntry {
    pub name: Vec<u8>,
    /// Its root page; 0 where it is inline.
    pub root: u64,
    /// bbolt counts here for whoever asks it to; etcd never does.
    pub sequence: u64,
    /// A leaf, or nothing.
    pub inline: Vec<u8>,
}

/// The names of the buckets and where they are.
#[derive(Default)]
pub(crate) struct BucketList {
    pub buckets: Vec<BucketEntry>,
}

impl LeafReader for BucketList {
    fn revisions(&mut self, _: &RevisionLeaf) -> Result<(), SnapshotError> {
        Err(SnapshotError::Entry { bucket: "(root)".into(), what: "it contains revisions instead of buckets".into() })
    }

    fn entry(&mut self, entry: LeafEntry<'_>) -> Result<(), SnapshotError> {
        let damaged = |what: &str| {
            let bucket = String::from_utf8_lossy(entry.key).chars().take(64).collect();
            SnapshotError::Entry { bucket, what: what.to_owned() }
        };
        if entry.flags != BUCKET_FLAG {
            return Err(damaged("the root lists it as a bucket, but it is not one"));
        }
        let number = |at| crate::page::u64_at(entry.value, at).ok_or_else(|| damaged("its header is truncated"));
        let (root, sequence) = (number(0)?, number(8)?);
        let inline = entry.value.get(16..).unwrap_or_default();
        if root != 0 && !inline.is_empty() {
            return Err(damaged("it is both inline and stored in a page"));
        }
        self.buckets.push(BucketEntry { name: entry.key.to_vec(), root, sequence, inline: inline.to_vec() });
        Ok(())
    }
}

/// Reads one bucket into the facts.
pub(crate) struct BucketReader<'f> {
    name: &'f str,
    facts: &'f mut SnapshotDatabase,
    /// Of bucket `key`: the last revision seen.
    last: Option<Revision>,
    /// Of any other bucket: the sum over its entries.
    sum: ContentHash,
    index: Option<(&'f mut EntryIndex, &'f mut EntryRuns)>,
}

impl<'f> BucketReader<'f> {
    pub fn new(
        name: &'f str,
        facts: &'f mut SnapshotDatabase,
        index: Option<(&'f mut EntryIndex, &'f mut EntryRuns)>,
    ) -> Self {
        Self { name, facts, last: None, sum: ContentHash::default(), index }
    }

    /// When all of the bucket was seen.
    pub fn finish(self, bucket: &BucketEntry) {
        let [sum, sequence] = [self.sum.0.to_le_bytes().to_vec(), bucket.sequence.to_le_bytes().to_vec()];
        let sum = ContentHash::of_entry(&bucket.name, &[sum, sequence].concat());
        self.facts.other_hash = self.facts.other_hash.plus(sum);
    }

    fn damaged(&self, what: &str) -> SnapshotError {
        SnapshotError::Entry { bucket: self.name.to_owned(), what: what.to_owned() }
    }

    /// Takes a revision of bucket `key`, which comes behind all before.
    fn order(&mut self, first: Revision, last: Revision) -> Result<(), SnapshotError> {
        if self.last.is_some_and(|before| !first.is_behind(before)) {
            return Err(self.damaged("its revisions are not in order"));
        }
        self.last = Some(last);
        self.facts.revision = last.served().ok_or_else(|| self.damaged("a revision is negative"))?;
        Ok(())
    }
}

impl LeafReader for BucketReader<'_> {
    fn revisions(&mut self, leaf: &RevisionLeaf) -> Result<(), SnapshotError> {
        let entries = u64::from(leaf.entries);
        self.facts.total_keys += entries;
        if self.name != "key" {
            // The name of a user can look like a revision.
            self.sum = self.sum.plus(leaf.sum());
            return Ok(());
        }
        self.order(leaf.first(), leaf.last())?;
        self.facts.revisions += entries;
        self.facts.content_hash = self.facts.content_hash.plus(leaf.sum());
        if let Some((_, runs)) = &mut self.index {
            runs.push(leaf.index, u32::from(leaf.entries));
        }
        Ok(())
    }

    fn entry(&mut self, entry: LeafEntry<'_>) -> Result<(), SnapshotError> {
        if entry.flags != 0 {
            return Err(self.damaged("it contains a nested bucket"));
        }
        self.facts.total_keys += 1;
        if self.name == "key" {
            return self.revision(entry);
        }
        self.sum = self.sum.plus(ContentHash::of_entry(entry.key, entry.value));
        match self.name {
            "meta" => self.meta(entry.key, entry.value).map_err(|what| self.damaged(what))?,
            "members" => {
                let member: SnapshotMember = serde_json::from_slice(entry.value)
                    .map_err(|error| self.damaged(&format!("a member is not readable: {error}")))?;
                self.facts.members.push(member);
            }
            "cluster" if entry.key == b"clusterVersion" => {
                self.facts.cluster_version = Some(String::from_utf8_lossy(entry.value).into_owned());
            }
            "lease" => self.facts.leases += 1,
            "alarm" => {
                self.facts.alarms += 1;
                self.facts.raised_alarms.push(alarm(entry.key));
            }
            "members_removed" => {
                let id = std::str::from_utf8(entry.key).ok().and_then(|key| u64::from_str_radix(key, 16).ok());
                let id = id.ok_or_else(|| self.damaged("a removed member has no ID"))?;
                self.facts.removed_members.push(id);
            }
            _ => {}
        }
        Ok(())
    }
}

impl BucketReader<'_> {
    fn revision(&mut self, entry: LeafEntry<'_>) -> Result<(), SnapshotError> {
        let revision = Revision::parse(entry.key).ok_or_else(|| self.damaged("a key is not a valid revision"))?;
        self.order(revision, revision)?;
        self.facts.revisions += 1;
        self.facts.content_hash = self.facts.content_hash.plus(ContentHash::of_entry(entry.key, entry.value));
        if let Some((index, runs)) = &mut self.index {
            runs.push(index.next(), 1);
            index.push(revision, entry.value, entry.both);
        }
        Ok(())
    }

    fn meta(&mut self, key: &[u8], value: &[u8]) -> Result<(), &'static str> {
        let number = || value.try_into().map(u64::from_be_bytes).map_err(|_| "a number is not 8 bytes long");
        let revision = || main_revision(value).ok_or("a compact revision is truncated");
        match key {
            b"consistent_index" => self.facts.consistent_index = number()?,
            b"term" => self.facts.term = number()?,
            b"finishedCompactRev" => self.facts.compact_revision = revision()?,
            b"scheduledCompactRev" => self.facts.scheduled_compact_revision = revision()?,
            b"confState" => self.facts.conf_state = Some(conf_state(value)?),
            b"storageVersion" => self.facts.storage_version = Some(String::from_utf8_lossy(value).into_owned()),
            _ => {}
        }
        Ok(())
    }
}

/// Reads `raftpb.ConfState` as Go writes it in JSON.
fn conf_state(value: &[u8]) -> Result<ConfState, &'static str> {
    #[derive(serde::Deserialize)]
    struct WrittenVoters {
        voters: Option<Vec<u64>>,
        learners: Option<Vec<u64>>,
    }
    let written: WrittenVoters =
        serde_json::from_slice(value).map_err(|_| "the list of voting members is not readable")?;
    let WrittenVoters { voters, learners } = written;
    Ok(ConfState { voters: voters.unwrap_or_default(), learners: learners.unwrap_or_default() })
}

/// Reads `etcdserverpb.AlarmMember`: member 1, kind 2. Protobuf leaves out what is 0.
fn alarm(key: &[u8]) -> RaisedAlarm {
    let number = |wanted| {
        let mut numbers = MessageFields(key).filter_map(|(field, value)| match value {
            FieldValue::Number(number) => (field == wanted).then_some(number),
            FieldValue::Bytes(_) => None,
        });
        numbers.next().unwrap_or_default()
    };
    let kind = match number(2) {
        1 => AlarmKind::NoSpace,
        2 => AlarmKind::Corrupt,
        other => AlarmKind::Other(other),
    };
    RaisedAlarm { member_id: number(1), kind }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn alarms_are_read_with_member_and_kind_also_where_nobody_knows_the_member() {
        let cases: &[(&[u8], u64, AlarmKind)] = &[
            (&[0x08, 0xaa, 0x02, 0x10, 1], 298, AlarmKind::NoSpace),
            (&[0x10, 2], 0, AlarmKind::Corrupt),
            (&[0x08, 7, 0x10, 9], 7, AlarmKind::Other(9)),
        ];
        for (key, member_id, kind) in cases {
            assert_eq!(alarm(key), RaisedAlarm { member_id: *member_id, kind: *kind });
        }
    }

    #[test]
    fn who_votes_is_read_as_go_writes_it() {
        let read = |text: &str| conf_state(text.as_bytes()).ok().map(|state| (state.voters, state.learners));
        assert_eq!(
            read(r#"{"voters":[1,18446744073709551615],"auto_leave":false}"#),
            Some((vec![1, u64::MAX], vec![]))
        );
        assert_eq!(read(r#"{"voters":null,"learners":[3],"voters_outgoing":null}"#), Some((vec![], vec![3])));
        assert_eq!(read("{"), None);
    }
}
