//! What people ask an executor for, and what it tells them: files in the restore's directory, which `lifeboat restore`
//! writes and reads. The log says the same.

use std::io;
use std::path::{Path, PathBuf};

use jiff::Timestamp;
use lifeboat_crds::NodeName;
use lifeboat_crds::journal::JournalRecord;
use lifeboat_executor::{AdministratorChannel, ExecutorNotice, HostControlError, RestoreDirectory, SealedOrder};
use lifeboat_master::host::crash_point::crash_point;
use lifeboat_master::host::crashsafe;
use lifeboat_protocol::manual_decision::{JournalJudgement, ManualVerdict};
use lifeboat_protocol::observed::AdministratorRequests;
use serde::{Deserialize, Serialize};

use super::manual_decision::ManualDecision;
use crate::host_control::error::transient_error;

pub const CANCEL: &str = "wish-cancel";
pub const RELEASE: &str = "wish-release";
pub const SURRENDER: &str = "wish-surrender";
pub const DISMISS: &str = "wish-dismiss";
const PROGRESS: &str = "progress.json";
/// Why this master gave up, where more is known than the journal has: what cannot be done on it, or on another one.
const WHY: &str = "why";

/// What an executor told last.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[schemars(rename = "ExecutorProgress")]
#[serde(rename_all = "camelCase")]
pub struct ExecutorProgress {
    /// What it does or waits for.
    pub doing: String,
    /// What went wrong last, where that still holds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trouble: Option<String>,
    /// When it said so.
    #[schemars(with = "String")]
    pub time: Timestamp,
}

impl ExecutorProgress {
    pub fn read(root: &Path) -> Option<Self> {
        serde_json::from_slice(&std::fs::read(root.join(PROGRESS)).ok()?).ok()
    }

    pub fn words(&self) -> String {
        let trouble = self.trouble.as_ref().map(|words| format!("; trouble: {words}"));
        self.doing.clone() + &trouble.unwrap_or_default()
    }

    /// Writes it below `root`; a failure is logged, for nothing depends on it.
    pub fn write(&self, root: &Path) {
        let text = serde_json::to_vec_pretty(self).unwrap_or_default();
        if let Err(error) = crashsafe::replace_file(&root.join(PROGRESS), &text, 0o600) {
            tracing::warn!(%error, "the restore's progress cannot be written");
        }
    }
}

pub fn read_give_up_reason(root: &Path) -> Option<String> {
    std::fs::read_to_string(root.join(WHY)).ok()
}

#[derive(Debug)]
pub struct HostAdministratorChannel {
    root: PathBuf,
    sealed: SealedOrder,
    node: NodeName,
    progress: ExecutorProgress,
}

impl HostAdministratorChannel {
    pub fn of(directory: &RestoreDirectory, sealed: SealedOrder, node: NodeName) -> Self {
        Self { root: directory.root().to_owned(), sealed, node, progress: ExecutorProgress::default() }
    }

    fn manual_verdict(&self) -> Result<Option<ManualVerdict>, HostControlError> {
        let own = (&self.node, self.root.join("journal"));
        let judged = ManualDecision::of(&self.root).judgement(&self.sealed, (own.0, &own.1));
        match judged.map_err(transient_error)? {
            Some(JournalJudgement::Tell(word)) => Ok(Some(word)),
            Some(
                JournalJudgement::Missing(_) | JournalJudgement::NotSurrendered(_) | JournalJudgement::Contradiction,
            )
            | None => Ok(None),
        }
    }

    fn wishes_for(&self, name: &str) -> Result<bool, HostControlError> {
        let path = self.root.join(name);
        path.try_exists()
            .map_err(|error| transient_error(format!("cannot check whether {} exists: {error}", path.display())))
    }

    fn remove_request(&self, wish: &str) {
        let _ = std::fs::remove_file(self.root.join(wish));
    }

    fn write(&mut self) {
        self.progress.time = Timestamp::now();
        self.progress.write(&self.root);
    }
}

impl AdministratorChannel for HostAdministratorChannel {
    fn wishes(&mut self) -> Result<AdministratorRequests, HostControlError> {
        Ok(AdministratorRequests {
            cancel: self.wishes_for(CANCEL)?,
            release: self.wishes_for(RELEASE)?,
            surrender: self.wishes_for(SURRENDER)?,
            hand: self.manual_verdict()?,
        })
    }

    fn tell(&mut self, told: ExecutorNotice<'_>) {
        match told {
            ExecutorNotice::Doing(words) => {
                tracing::info!("{words}");
                self.progress = ExecutorProgress { doing: words.to_owned(), trouble: None, ..self.progress.clone() };
                self.write();
            }
            ExecutorNotice::Trouble(words) => {
                tracing::warn!("{words}");
                self.progress.trouble = Some(words.to_owned());
                self.write();
            }
            ExecutorNotice::GivesUp(words) => {
                tracing::warn!("giving up the restore: {words}");
                if let Err(error) = crashsafe::replace_file(&self.root.join(WHY), words.as_bytes(), 0o600) {
                    tracing::warn!(%error, "the reason for giving up could not be saved; it is only in this log");
                }
            }
            ExecutorNotice::Recorded(record) => {
                tracing::info!(?record, "recorded");
                crash_point(format_args!("Recorded({record:?})"));
                match record {
                    JournalRecord::ReleaseGranted => self.remove_request(RELEASE),
                    JournalRecord::Surrendered => self.remove_request(SURRENDER),
                    JournalRecord::Resumed => {
                        self.remove_request(SURRENDER);
                        if let Err(error) = ManualDecision::of(&self.root).forget() {
                            tracing::warn!(%error, "files of a manual decision were not removed");
                        }
                    }
                    _ => {}
                }
            }
            ExecutorNotice::Ignored(words) => tracing::warn!("ignoring an invalid object in the location: {words}"),
        }
    }
}

pub fn write_administrator_request(root: &Path, name: &str) -> io::Result<()> {
    crashsafe::replace_file(&root.join(name), b"", 0o600).map_err(io::Error::other)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_wish_is_seen_until_it_is_granted_and_what_is_told_can_be_read() {
        let home = tempfile::tempdir().unwrap();
        let master = crate::cluster::fixture::masters(home.path()).await.swap_remove(0);
        let dir = master.directory.root().to_owned();
        let mut humans = HostAdministratorChannel::of(&master.directory, master.sealed, master.name);
        assert_eq!(humans.wishes().unwrap(), AdministratorRequests::default());
        write_administrator_request(&dir, RELEASE).unwrap();
        assert!(humans.wishes().unwrap().release);
        humans.tell(ExecutorNotice::Recorded(&JournalRecord::ReleaseGranted));
        assert!(!humans.wishes().unwrap().release);
        humans.tell(ExecutorNotice::Doing("waits"));
        humans.tell(ExecutorNotice::Trouble("no room"));
        let told = ExecutorProgress::read(&dir).unwrap();
        assert_eq!((told.doing.as_str(), told.trouble.as_deref()), ("waits", Some("no room")));
        humans.tell(ExecutorNotice::Doing("goes on"));
        assert_eq!(ExecutorProgress::read(&dir).unwrap().trouble, None);
        assert_eq!(read_give_up_reason(&dir), None);
        humans.tell(ExecutorNotice::GivesUp("no room"));
        humans.tell(ExecutorNotice::Doing("puts the old data back"));
        assert_eq!(read_give_up_reason(&dir).as_deref(), Some("no room"));
    }
}
