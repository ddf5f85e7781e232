//! What is known of a snapshot once it was checked.

use std::fmt;

use crate::content_hash::ContentHash;

/// A snapshot whose trailer is right.
#[derive(Clone, Debug, PartialEq)]
pub struct CheckedSnapshot {
    /// Bytes, trailer included.
    pub size: u64,
    /// SHA-256 of the whole file, trailer included.
    pub file_sha256: [u8; 32],
    /// What the pages say, as far as they were read.
    pub content: ContentCheck,
}

/// Whether the pages were read and found sound.
#[derive(Clone, Debug, PartialEq)]
pub enum ContentCheck {
    /// Every page in use was checked.
    Verified(Box<SnapshotDatabase>),
    /// The pages were not asked for, or could not be checked within the memory allowed: read the file again.
    Unverified {
        /// Why.
        reason: &'static str,
    },
}

/// A sound database.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct SnapshotDatabase {
    /// Identity of what bucket `key` holds.
    pub content_hash: ContentHash,
    /// Identity of what all other buckets hold: leases, members, users, alarms, the place in the Raft log; it differs
    /// between members and from one commit to the next. The sum, as contentHash is one, over every bucket as an entry:
    /// its name, and as value the contentHash of its entries (u128 LE; 0 for bucket `key`) and its sequence (u64 LE).
    /// Nothing records it; it is how the tests of the verifier tell that it has seen every bit of these buckets.
    pub other_hash: ContentHash,
    /// Newest main revision in bucket `key`; at least that of the last compaction, finished or not, and 1.
    pub revision: i64,
    /// Main revision of the newest entry that is left in bucket `key`, 0 where none is: what `etcdutl snapshot restore`
    /// bumps from.
    pub newest_entry: i64,
    /// Revision up to which compaction has finished.
    pub compact_revision: i64,
    /// Revision up to which compaction was begun.
    pub scheduled_compact_revision: i64,
    /// Entries of bucket `key`, one a revision and key.
    pub revisions: u64,
    /// Entries of all buckets: TOTAL KEYS of `etcdutl snapshot status` of etcd 3.5; later ones count keys that are
    /// alive.
    pub total_keys: u64,
    /// Members as the store lists them, also those without a name; before etcd 3.5.20 not who votes, see
    /// [`SnapshotDatabase::conf_state`].
    pub members: Vec<SnapshotMember>,
    /// Who votes; nothing where the cluster was made by etcd 3.4 and no member came or went since.
    ///
    /// As the store says it, except after a restore: `etcdutl snapshot restore` writes the list of members anew and
    /// leaves who voted in the cluster before, until a member comes or goes. Until then whoever is listed votes.
    pub conf_state: Option<ConfState>,
    /// Ids of members that were removed and can never come back.
    pub removed_members: Vec<u64>,
    /// Version of the storage format, from etcd 3.6 on.
    pub storage_version: Option<String>,
    /// Cluster version, such as `3.6.0`.
    pub cluster_version: Option<String>,
    /// Raft term at the last commit; 0 where it was not recorded.
    pub term: u64,
    /// Raft index that the database has applied.
    pub consistent_index: u64,
    /// Leases granted.
    pub leases: u64,
    /// Alarms raised.
    pub alarms: u64,
    /// The same alarms, each by member and kind.
    pub raised_alarms: Vec<RaisedAlarm>,
    /// Bytes of a page.
    pub page_size: u32,
    /// Pages below the high-water mark.
    pub total_pages: u64,
    /// Pages that are reached from the root, overflow included.
    pub in_use_pages: u64,
}

impl SnapshotDatabase {
    /// Takes the list of members for who votes, where a restore left what was so in the cluster before.
    pub(crate) fn settle_conf_state(&mut self) {
        let Some(state) = &mut self.conf_state else { return };
        let is_listed = |id: &u64| self.members.iter().any(|member| member.id == *id);
        if !state.voters.iter().chain(&state.learners).all(is_listed) {
            let ids = |is_learner| {
                let members = self.members.iter().filter(move |member| member.is_learner == is_learner);
                members.map(|member| member.id).collect()
            };
            *state = ConfState { voters: ids(false), learners: ids(true) };
        }
    }
}

/// A member as the store lists it.
#[derive(Clone, Debug, PartialEq, serde::Deserialize)]
pub struct SnapshotMember {
    /// etcd's member id.
    pub id: u64,
    /// Its name; empty before its first start.
    #[serde(default)]
    pub name: String,
    /// Its peer URLs.
    #[serde(default, rename = "peerURLs")]
    pub peer_urls: Vec<String>,
    /// Its client URLs.
    #[serde(default, rename = "clientURLs")]
    pub client_urls: Vec<String>,
    /// Whether it is a learner.
    #[serde(default, rename = "isLearner")]
    pub is_learner: bool,
}

/// Who votes, by etcd's member ids, as Raft knows it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ConfState {
    /// Members that vote.
    pub voters: Vec<u64>,
    /// Members that only listen.
    pub learners: Vec<u64>,
}

/// An alarm that was raised when the snapshot was taken, and that comes back with it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RaisedAlarm {
    /// The member it is about; 0 where nobody knows which one is wrong.
    pub member_id: u64,
    /// What it says.
    pub kind: AlarmKind,
}

/// What an alarm says; written as etcd writes it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AlarmKind {
    /// The quota of the database is full.
    NoSpace,
    /// The member's data differs from that of the others.
    Corrupt,
    /// One that a later etcd has.
    Other(u64),
}

impl fmt::Display for AlarmKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoSpace => f.write_str("NOSPACE"),
            Self::Corrupt => f.write_str("CORRUPT"),
            Self::Other(number) => write!(f, "{number}"),
        }
    }
}
