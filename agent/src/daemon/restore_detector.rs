//! When this cluster was last restored, by Lifeboat or by any other tool.
//!
//! Lifeboat's restores leave a journal on the node. Others show in etcd's raft index, which starts again with every
//! restored snapshot; the highest index that this agent has seen is kept in its state directory.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use lifeboat_archives::location::{LocationError, LocationOpener};
use lifeboat_crds::whole_seconds;
use lifeboat_decisions::retention::last_reported_restore;
use lifeboat_etcd::client::MemberClient;
use lifeboat_etcd::error::EtcdError;
use lifeboat_etcd::raft_index::{fetch_current_raft_index, fetch_raft_index};
use lifeboat_master::host::crashsafe;
use lifeboat_master::host::files::{HostOptions, read_host};
use lifeboat_restore::objects::LastRestoreLookup;
use lifeboat_restore::objects::reports::RestoreHistory;
use serde::{Deserialize, Serialize};

use super::member::restore_history_of;

const FILE: &str = "raft-index.json";
/// The disk is etcd's own. An index that is a minute old is still far above that of a new log.
const SAVE_EVERY: SignedDuration = SignedDuration::from_secs(60);
/// An etcd member that does not answer must not delay probes and deletions for long.
const ETCD_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct RaftPosition {
    /// The highest index of the current log.
    index: u64,
    /// When etcd last answered.
    time: Timestamp,
    /// When a restore was detected that has no journal on this node.
    detected: Option<Timestamp>,
}

impl RaftPosition {
    /// The position after etcd reported `index`. `journaled` is the last restore in this node's journals.
    fn advance(self, index: u64, journaled: Option<Timestamp>, now: Timestamp) -> Self {
        let is_unexplained = index < self.index && journaled.is_none_or(|ended| ended < self.time);
        Self { index, time: now, detected: if is_unexplained { Some(now) } else { self.detected } }
    }
}

/// Detects restores on one node.
#[derive(Debug)]
pub struct RestoreDetector {
    host: HostOptions,
    path: PathBuf,
    position: Mutex<RaftPosition>,
    /// What the file holds; locked while the file is written.
    saved: Mutex<RaftPosition>,
    /// One question to etcd at a time, so that answers are applied in order.
    asking: tokio::sync::Mutex<()>,
}

impl RestoreDetector {
    /// Blocking. A missing or damaged file is replaced.
    pub fn load(host: HostOptions, state_dir: &Path) -> Arc<Self> {
        let path = state_dir.join(FILE);
        let position: RaftPosition =
            std::fs::read(&path).ok().and_then(|bytes| serde_json::from_slice(&bytes).ok()).unwrap_or_default();
        let (position, saved) = (Mutex::new(position), Mutex::new(position));
        Arc::new(Self { host, path, position, saved, asking: tokio::sync::Mutex::default() })
    }

    /// When this agent last detected a restore that Lifeboat did not make.
    pub fn detected(&self) -> Option<Timestamp> {
        self.position().detected
    }

    /// When the cluster was last restored, according to this node right now and to the reports of all others.
    pub async fn last_restore(self: &Arc<Self>, opener: &LocationOpener) -> Result<Option<Timestamp>, LocationError> {
        let host = self.host.clone();
        let read = tokio::task::spawn_blocking(move || {
            let view = read_host(&host);
            (journaled_restore(&restore_history_of(&host, &view)), view.endpoint)
        });
        let (journaled, endpoint) = read.await.unwrap_or_default();
        if let Some(endpoint) = endpoint {
            let ask = async { self.check_raft_index(&MemberClient::connect(&endpoint).await?, journaled).await };
            if !matches!(tokio::time::timeout(ETCD_TIMEOUT, ask).await, Ok(Ok(()))) {
                tracing::debug!("etcd did not report its raft index");
            }
        }
        let reported = last_reported_restore(&opener.fetch_members().await?);
        Ok(reported.max(journaled).max(self.detected()))
    }

    /// [`Self::last_restore`], for crates that do not know this type.
    pub fn lookup(self: &Arc<Self>, opener: LocationOpener) -> LastRestoreLookup {
        let detector = Arc::clone(self);
        Arc::new(move || {
            let (detector, opener) = (Arc::clone(&detector), opener.clone());
            Box::pin(async move { detector.last_restore(&opener).await })
        })
    }

    /// Asks etcd whether its log has started again.
    pub async fn check_raft_index(
        self: &Arc<Self>,
        client: &MemberClient,
        journaled: Option<Timestamp>,
    ) -> Result<(), EtcdError> {
        let _asking = self.asking.lock().await;
        let before = *self.position();
        let mut index = fetch_raft_index(client).await?;
        if index < before.index {
            // A member that was restarted or re-initialised is only behind.
            index = fetch_current_raft_index(client).await?;
        }
        let after = before.advance(index, journaled, whole_seconds(Timestamp::now()));
        *self.position() = after;
        if after.detected != before.detected {
            tracing::warn!(before = before.index, index, "etcd's raft index decreased: the cluster was restored");
        }
        let detector = Arc::clone(self);
        tokio::task::spawn_blocking(move || detector.save());
        Ok(())
    }

    /// Blocking.
    fn save(&self) {
        let Ok(mut saved) = self.saved.try_lock() else { return };
        let position = *self.position();
        let has_restarted = position.index < saved.index || position.detected != saved.detected;
        if has_restarted || position.time.duration_since(saved.time).abs() >= SAVE_EVERY {
            match crashsafe::replace_json(&self.path, &position, 0o600) {
                Ok(()) => *saved = position,
                Err(error) => tracing::warn!(%error, "etcd's raft index could not be saved to disk"),
            }
        }
    }

    fn position(&self) -> MutexGuard<'_, RaftPosition> {
        self.position.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The time of the last restore in a node's journals. One that is serving its data but has not ended counts as now.
pub fn journaled_restore(history: &RestoreHistory) -> Option<Timestamp> {
    let ended = lifeboat_decisions::retention::last_restore(&history.last_ended);
    ended.max(history.is_rewinding.then(|| whole_seconds(Timestamp::now())))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(second: i64) -> Timestamp {
        Timestamp::from_second(second).unwrap()
    }

    #[test]
    fn a_lower_index_is_a_restore_unless_a_journal_explains_it() {
        let seen = RaftPosition { index: 900, time: at(100), detected: None };
        assert_eq!(seen.advance(900, None, at(110)).detected, None);
        assert_eq!(seen.advance(12, Some(at(105)), at(110)).detected, None);
        assert_eq!(seen.advance(12, Some(at(50)), at(110)).detected, Some(at(110)));
        let restored = seen.advance(12, None, at(110));
        assert_eq!(restored.advance(20, None, at(120)), RaftPosition { index: 20, time: at(120), ..restored });
    }

    #[test]
    fn a_detected_restore_survives_a_restart_of_the_agent() {
        let dir = tempfile::tempdir().unwrap();
        let load = || RestoreDetector::load(HostOptions::default(), dir.path());
        let detector = load();
        *detector.position() = RaftPosition { index: 12, time: at(10), detected: Some(at(10)) };
        detector.save();
        assert_eq!(load().detected(), Some(at(10)));
    }
}
