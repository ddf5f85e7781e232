//! The small documents beside the archives: whose prefix it is, what is pinned, what was given up.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::document::Envelope;
use crate::identifier::BackupId;
use crate::location::LocationOwner;

// The names of release 0.1.0.
#[doc(hidden)]
pub use self::DeletionRecord as Expired;

/// `owner.json` as stored: the hosts that may write and delete below a cluster's prefix.
pub type OwnerDocument = Envelope<OwnerRecord>;
/// `pin.json` as stored.
pub type PinDocument = Envelope<Pin>;
/// `expired.json` as stored.
pub type ExpiredDocument = Envelope<DeletionRecord>;

/// `owner.json`: whose prefix it is, and whether it was taken from others.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct OwnerRecord {
    /// Cluster and hosts.
    #[serde(flatten)]
    pub owner: LocationOwner,
    /// The last take-over, if there was one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub taken_over: Option<TakenOver>,
}

/// Somebody declared hosts to be the owners that were not.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TakenOver {
    /// Id of the host whose agent did it.
    pub by: String,
    /// When, by that host's clock.
    pub time: Timestamp,
    /// Set where `lifeboat rebuild` did it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rebuild: Option<RebuildRecord>,
}

/// What old masters, and the next rebuild, must know of a control plane that was built again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RebuildRecord {
    /// Address and port of the first new API server.
    pub api_server: String,
    /// The revision that etcd went on from.
    pub revision: i64,
    /// Ids of the hosts that were replaced. No agent makes them owners again.
    pub replaced_hosts: Vec<String>,
}

impl OwnerRecord {
    /// The last take-over, if that was a rebuild.
    pub fn rebuild(&self) -> Option<&RebuildRecord> {
        self.taken_over.as_ref()?.rebuild.as_ref()
    }

    /// Whether a rebuild took this host for gone.
    pub fn has_replaced(&self, host: &str) -> bool {
        self.rebuild().is_some_and(|rebuild| rebuild.replaced_hosts.iter().any(|replaced| replaced == host))
    }
}

/// `pin.json`: while it is there, no policy deletes the archive.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Pin {
    /// Which backup.
    pub backup_id: BackupId,
    /// Why, in the words of the annotation.
    pub reason: String,
    /// When it was written.
    pub time: Timestamp,
}

/// `expired.json`: written before anything of an archive is deleted, so that a deletion that was cut off can be
/// finished.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct DeletionRecord {
    /// Which backup.
    pub backup_id: BackupId,
    /// Who let it go: a schedule's policy, or a human by annotation or command.
    pub by: String,
    /// Why.
    pub reasons: Vec<String>,
    /// When it was written.
    pub time: Timestamp,
}
