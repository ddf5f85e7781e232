//! The order of a restore: what every master must use alike. Pure.
//!
//! Members that were restored with another token, another list of members or another bump start, look healthy and
//! silently diverge. So one master mints the order, and every other one takes it from a file.

use jiff::Timestamp;
use lifeboat_crds::document::{DocumentError, Envelope, digest};
use lifeboat_snapshot::SnapshotDatabase;
use serde::{Deserialize, Serialize};
use sha1::{Digest, Sha1};

use super::members::{MemberSources, choose_members};
use crate::peer_url::are_same_urls;

pub use lifeboat_crds::order::BUMP;
use lifeboat_etcd::status::{EtcdClusterId, EtcdMemberId};
use lifeboat_master::data_volume::layout::MemberAddress;
use lifeboat_master::host::tools::EtcdMinorVersion;

const FIRST_REVISION: i64 = 1;

pub type FileOrderDocument = Envelope<FileOrder>;

/// The order file: the parameters of a restore from a file, which must be identical on all control-plane nodes.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(rename = "Order")]
pub struct FileOrder {
    /// The snapshot file to restore.
    pub snapshot: OrderSnapshot,
    /// Token of the new cluster. It is never reused, so that members that were not restored cannot join.
    pub token: String,
    /// First revision of the new cluster. It is the same on all nodes, regardless of the snapshot's revision.
    pub bump_to: i64,
    /// Members of the new cluster, sorted by name.
    pub members: Vec<MemberAddress>,
    /// When the order file was created.
    #[schemars(with = "String")]
    pub minted: Timestamp,
}

/// The snapshot file that is restored.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct OrderSnapshot {
    /// SHA-256 of the whole file, in hexadecimal.
    pub sha256: String,
    /// Size of the file in bytes.
    pub size_bytes: u64,
    /// Newest revision in the snapshot.
    pub revision: i64,
    /// Hash of the keys and values in the snapshot.
    pub content_hash: String,
    /// Minor version of the etcd that wrote the snapshot, such as `3.6`. Absent if the snapshot does not record it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub etcd: Option<EtcdMinorVersion>,
    /// Number of alarms in the snapshot. They become active again when it is restored.
    pub alarms: u64,
}

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum OrderError {
    #[error(
        "this node's etcd member is {own}, which is not one of the members to restore ({members}). Either the snapshot \
         is from another cluster, or a control-plane node has joined, left or changed its address since the snapshot \
         was taken. If the snapshot is the right one, start the restore with --cluster-member NAME=PEERURL for each \
         control-plane node. Add --replace-order if an order file already exists"
    )]
    NotAMember { own: String, members: String },
    #[error(
        "this node's etcd member is {own} in its manifest, but {listed} in the list of members. If the list is right, \
         correct --initial-advertise-peer-urls in the manifest. If the manifest is right, start the restore with \
         --cluster-member NAME=PEERURL for each control-plane node. Add --replace-order if an order file already exists"
    )]
    Moved { own: String, listed: String },
    #[error(
        "only {first} creates the order file, so that all control-plane nodes use the same one. Run this command on \
         {first} first, then copy the order file that it writes to this node and pass it with --order. If {first} is \
         permanently lost, pass --lost {first} and specify every remaining node with --cluster-member NAME=PEERURL. \
         The first of those nodes by name then creates the order file, and {first} must not be started again until its \
         disk is wiped"
    )]
    NotTheFirst { first: String },
    #[error(
        "the snapshot has SHA-256 {found}, but the order file is for SHA-256 {expected}: every control-plane node \
         needs the same snapshot file"
    )]
    OtherFile { found: String, expected: String },
    #[error(
        "{0} would be left out of the restore. A node that is left out and still has its data would run a second \
         cluster. Specify every control-plane node with --cluster-member NAME=PEERURL, and pass --lost NAME for each \
         member that is permanently lost or was renamed. For a member without a name, use its peer URL"
    )]
    LeftOut(String),
    #[error(
        "the etcd members cannot be determined reliably from the snapshot ({doubts}). Nothing is restored until you \
         specify the current control-plane nodes, each by its etcd member name: {flags}"
    )]
    Unsettled { doubts: String, flags: String },
    #[error(
        "etcd would reject this list of members: {0}; specify every control-plane node with --cluster-member \
         NAME=PEERURL"
    )]
    RefusedByEtcd(String),
    #[error("the snapshot is from an etcd to which nothing was ever written: there is nothing to restore")]
    Empty,
    #[error("the snapshot lists no members: pass --cluster-member NAME=PEERURL for each control-plane node")]
    NoMembers,
    #[error("the highest revision seen, {0}, is too large: the restored etcd could not start at a higher revision")]
    RevisionTooHigh(i64),
}

#[derive(Clone, Debug)]
pub struct FileOrderInput<'m> {
    pub sha256: [u8; 32],
    pub size: u64,
    pub database: &'m SnapshotDatabase,
    pub sources: MemberSources<'m>,
    pub highest_seen: Option<i64>,
    pub token: String,
    pub now: Timestamp,
}

/// Mints the order; only the first member by name does, so that two masters cannot mint two.
pub fn create_order(minting: &FileOrderInput<'_>) -> Result<FileOrder, OrderError> {
    let FileOrderInput { sha256, size, database, sources, highest_seen, token, now } = minting;
    if database.revision <= FIRST_REVISION {
        return Err(OrderError::Empty);
    }
    let members = choose_members(sources)?;
    check_own(&members, sources.own)?;
    let first = members.first().ok_or(OrderError::NoMembers)?;
    if first.name != sources.own.name {
        return Err(OrderError::NotTheFirst { first: first.name.clone() });
    }
    let highest = highest_seen.unwrap_or(0).max(database.revision);
    let bump_to = highest.checked_add(BUMP).ok_or(OrderError::RevisionTooHigh(highest))?;
    Ok(FileOrder {
        snapshot: OrderSnapshot::of(sha256, *size, database),
        token: format!("lifeboat-{token}"),
        bump_to,
        members,
        minted: *now,
    })
}

impl OrderSnapshot {
    pub fn of(sha256: &[u8; 32], size: u64, database: &SnapshotDatabase) -> Self {
        Self {
            sha256: hex::encode(sha256),
            size_bytes: size,
            revision: database.revision,
            content_hash: database.content_hash.to_string(),
            etcd: minor_of(database),
            alarms: database.alarms,
        }
    }
}

pub fn minor_of(database: &SnapshotDatabase) -> Option<EtcdMinorVersion> {
    let storage = database.storage_version.as_deref().and_then(EtcdMinorVersion::of_version);
    database.cluster_version.as_deref().and_then(EtcdMinorVersion::of_version).max(storage)
}

fn check_own(members: &[MemberAddress], own: &MemberAddress) -> Result<(), OrderError> {
    if members.is_empty() {
        return Err(OrderError::NoMembers);
    }
    let is_own = |member: &MemberAddress| member.name == own.name && are_same_urls(&member.peer_urls, &own.peer_urls);
    if members.iter().any(is_own) {
        return Ok(());
    }
    let words = |name: &str, urls: &[String]| format!("{name}={}", urls.join(","));
    let own_words = words(&own.name, &own.peer_urls);
    if let Some(listed) = members.iter().find(|member| member.name == own.name) {
        return Err(OrderError::Moved { own: own_words, listed: words(&listed.name, &listed.peer_urls) });
    }
    Err(OrderError::NotAMember {
        own: own_words,
        members: members.iter().map(|member| words(&member.name, &member.peer_urls)).collect::<Vec<_>>().join(" "),
    })
}

fn sorted(urls: &[String]) -> Vec<String> {
    let mut urls: Vec<String> = urls.iter().map(|url| url.trim_end_matches('/').to_owned()).collect();
    urls.sort();
    urls
}

impl FileOrder {
    pub fn check(&self, own: &MemberAddress, sha256: &[u8; 32]) -> Result<(), OrderError> {
        check_own(&self.members, own)?;
        let found = hex::encode(sha256);
        if found != self.snapshot.sha256 {
            return Err(OrderError::OtherFile { found, expected: self.snapshot.sha256.clone() });
        }
        Ok(())
    }

    /// SHA-256 over its canonical JSON, 64 hex digits.
    /// Never fails for an order that was read or minted.
    pub fn digest(&self) -> Result<String, DocumentError> {
        digest(self)
    }

    pub fn initial_cluster(&self) -> String {
        let entries = self.members.iter().flat_map(|member| {
            member.peer_urls.iter().map(move |url| format!("{}={}", member.name, url.trim_end_matches('/')))
        });
        entries.collect::<Vec<_>>().join(",")
    }

    /// A member's peer URLs as `--initial-advertise-peer-urls` takes them: where they are written otherwise than in the
    /// list, etcd asks DNS whether they are the same.
    pub fn advertised(&self, name: &str) -> String {
        let member = self.members.iter().find(|member| member.name == name);
        sorted(member.map(|member| member.peer_urls.as_slice()).unwrap_or_default()).join(",")
    }

    /// What the tool adds: it counts from the newest entry that it finds (etcdutl/snapshot/v3_snapshot.go,
    /// `unsafeGetLatestRevision`), also where a compaction took newer ones away.
    pub fn bump_from(&self, newest_entry: i64) -> i64 {
        self.bump_to.saturating_sub(newest_entry)
    }

    /// The id that a member of the new cluster will have (etcd membership/member.go, computeMemberID).
    pub fn member_id(&self, name: &str) -> Option<EtcdMemberId> {
        let member = self.members.iter().find(|member| member.name == name)?;
        let hashed = sorted(&member.peer_urls).concat() + &self.token;
        Some(EtcdMemberId(first_eight(&Sha1::digest(hashed.as_bytes()))))
    }

    /// The id that the new cluster will have (etcd membership/cluster.go, genID).
    pub fn cluster_id(&self) -> EtcdClusterId {
        let mut ids: Vec<u64> =
            self.members.iter().filter_map(|member| self.member_id(&member.name)).map(|EtcdMemberId(id)| id).collect();
        ids.sort_unstable();
        let bytes: Vec<u8> = ids.iter().flat_map(|id| id.to_be_bytes()).collect();
        EtcdClusterId(first_eight(&Sha1::digest(&bytes)))
    }
}

/// What people compare between masters: the first digits of a digest, `1a2b-3c4d`.
pub fn short_code(digest: &str) -> String {
    let digits: String = digest.chars().take(8).collect();
    let (front, back) = digits.split_at(digits.len() / 2);
    format!("{front}-{back}")
}

fn first_eight(hash: &[u8]) -> u64 {
    hash.iter().take(8).fold(0, |number, &byte| number << 8 | u64::from(byte))
}

#[cfg(test)]
mod tests;
