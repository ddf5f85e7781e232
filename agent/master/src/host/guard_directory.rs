//! What a guard knows between one look and the next, below the host's state: who wants it, which masters it knew last,
//! what it holds and why. Small files; blocking.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};

use jiff::Timestamp;
use lifeboat_crds::order::{EtcdClusterId, RestoreId};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::host::crashsafe::{self, FileWriteError};
use crate::host::optional_file::read_json;

const WANTED: &str = "wanted.json";
const BEAT: &str = "beat";
const PEERS: &str = "peers.json";
const HELD: &str = "held.json";
const OVERRULED: &str = "overruled.json";

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct GuardRequest {
    /// UID of the cluster's kube-system namespace: below it lie the orders in a location.
    pub cluster: String,
    pub by: GuardRequester,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum GuardRequester {
    /// The agent, for as long as there is one.
    Agent,
    /// An administrator, until he says otherwise.
    Hand,
    /// Nobody any more: it goes as soon as it holds nothing.
    Nobody,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct GuardHold {
    /// Why, and what to do, for people.
    pub words: String,
    /// The restore because of which; none where the other masters told.
    pub restore: Option<RestoreId>,
    /// The cluster whose data lies here.
    pub cluster: Option<EtcdClusterId>,
    pub since: Timestamp,
}

/// What an administrator let start against the guard's word.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct GuardOverrule {
    /// Restores that count for nothing here.
    pub restores: BTreeSet<RestoreId>,
    /// The cluster whose data may run whatever the other masters run.
    pub cluster: Option<EtcdClusterId>,
}

#[derive(Clone, Debug)]
pub struct GuardDirectory {
    root: PathBuf,
}

impl GuardDirectory {
    pub fn below(state_dir: &Path) -> Self {
        Self { root: state_dir.join("guard") }
    }

    pub fn root(&self) -> &Path {
        &self.root
    }

    pub fn wanted(&self) -> io::Result<Option<GuardRequest>> {
        self.read(WANTED)
    }

    pub fn write_request(&self, wanted: &GuardRequest) -> Result<(), FileWriteError> {
        if matches!(self.wanted(), Ok(Some(found)) if found == *wanted) { Ok(()) } else { self.write(WANTED, wanted) }
    }

    /// Tells a guard that the agent wanted that it is wanted no more.
    pub fn release(&self) -> io::Result<()> {
        match self.wanted()? {
            Some(GuardRequest { cluster, by: GuardRequester::Agent }) => {
                self.write_request(&GuardRequest { cluster, by: GuardRequester::Nobody }).map_err(io::Error::other)
            }
            Some(GuardRequest { cluster: _, by: GuardRequester::Hand | GuardRequester::Nobody }) | None => Ok(()),
        }
    }

    /// A sign of life from who wants it. Not synced: one that is lost is followed by others.
    pub fn beat(&self, now: Timestamp) -> io::Result<()> {
        std::fs::write(self.root.join(BEAT), now.to_string())
    }

    /// The last sign of life; it says something only by being another one than before.
    pub fn last_beat(&self) -> Option<String> {
        std::fs::read_to_string(self.root.join(BEAT)).ok()
    }

    /// Peer URLs of the other members, as etcd listed them last.
    pub fn peers(&self) -> Vec<String> {
        self.read(PEERS).ok().flatten().unwrap_or_default()
    }

    pub fn note_peers(&self, peers: &[String]) -> Result<(), FileWriteError> {
        if self.peers() == peers { Ok(()) } else { self.write(PEERS, &peers) }
    }

    pub fn held(&self) -> io::Result<Option<GuardHold>> {
        self.read(HELD)
    }

    /// Notes what is about to be held.
    pub fn note_held(&self, held: &GuardHold) -> Result<(), FileWriteError> {
        self.write(HELD, held)
    }

    pub fn forget_held(&self) -> Result<(), FileWriteError> {
        crashsafe::remove_file(&self.root.join(HELD))
    }

    pub fn overruled(&self) -> io::Result<GuardOverrule> {
        Ok(self.read(OVERRULED)?.unwrap_or_default())
    }

    pub fn overrule(&self, held: &GuardHold) -> io::Result<()> {
        let mut overruled = self.overruled()?;
        overruled.restores.extend(held.restore.clone());
        overruled.cluster = held.cluster;
        self.write(OVERRULED, &overruled).map_err(io::Error::other)
    }

    pub fn remove(&self) -> Result<(), FileWriteError> {
        crashsafe::remove_tree(&self.root)
    }

    fn read<T: DeserializeOwned>(&self, name: &str) -> io::Result<Option<T>> {
        read_json(&self.root.join(name))
    }

    fn write<T: Serialize>(&self, name: &str, value: &T) -> Result<(), FileWriteError> {
        crashsafe::make_private_directory(&self.root)?;
        crashsafe::replace_json(&self.root.join(name), value, 0o600)
    }
}
