//! What people ask an executor for: files in the restore's directory, which `lifeboat restore` writes.

use std::io;
use std::path::{Path, PathBuf};

use lifeboat_crds::NodeName;
use lifeboat_crds::journal::JournalRecord;
use lifeboat_executor::{AdministratorChannel, ExecutorNotice, RestoreDirectory, SealedOrder};
use lifeboat_master::data_volume::layout::journal_in;
use lifeboat_master::host::crash_point::crash_point;
use lifeboat_master::host::crashsafe;
use lifeboat_master::runtime::error::{HostControlError, transient_error};
use lifeboat_protocol::manual_decision::{JournalJudgement, ManualVerdict};
use lifeboat_protocol::observed::AdministratorRequests;

use super::manual_decision::ManualDecision;
use super::progress::ProgressWriter;

pub const CANCEL: &str = "wish-cancel";
pub const RELEASE: &str = "wish-release";
pub const SURRENDER: &str = "wish-surrender";
pub const DISMISS: &str = "wish-dismiss";

#[derive(Debug)]
pub struct HostAdministratorChannel {
    root: PathBuf,
    sealed: SealedOrder,
    node: NodeName,
    progress: ProgressWriter,
}

impl HostAdministratorChannel {
    pub fn of(directory: &RestoreDirectory, sealed: SealedOrder, node: NodeName) -> Self {
        Self { root: directory.root().to_owned(), sealed, node, progress: ProgressWriter::new(directory.root()) }
    }

    fn manual_verdict(&self) -> Result<Option<ManualVerdict>, HostControlError> {
        let judged = ManualDecision::of(&self.root).judgement(&self.sealed, (&self.node, &journal_in(&self.root)));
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
            ExecutorNotice::Doing(words) => _ = self.progress.doing(words),
            ExecutorNotice::Trouble(words) => _ = self.progress.trouble(words),
            ExecutorNotice::GivesUp(words) => self.progress.gives_up(words),
            ExecutorNotice::Recorded(record) => {
                tracing::info!(?record, "recorded in the restore journal");
                crash_point(format_args!("Recorded({record:?})"));
                match record {
                    JournalRecord::ReleaseGranted => self.remove_request(RELEASE),
                    JournalRecord::Surrendered => self.remove_request(SURRENDER),
                    JournalRecord::Resumed => {
                        self.remove_request(SURRENDER);
                        if let Err(error) = ManualDecision::of(&self.root).forget() {
                            tracing::warn!(%error, "the files of a manual decision could not be removed");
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
    use crate::host_restores::progress::{ExecutorProgress, read_give_up_reason};

    #[tokio::test]
    async fn a_wish_is_seen_until_it_is_granted_and_what_is_told_can_be_read() {
        let home = tempfile::tempdir().unwrap();
        let master = crate::cluster::fixture::masters(home.path()).await.swap_remove(0);
        let dir = master.directory.root().to_owned();
        let mut administrator = HostAdministratorChannel::of(&master.directory, master.sealed, master.name);
        assert_eq!(administrator.wishes().unwrap(), AdministratorRequests::default());
        write_administrator_request(&dir, RELEASE).unwrap();
        assert!(administrator.wishes().unwrap().release);
        administrator.tell(ExecutorNotice::Recorded(&JournalRecord::ReleaseGranted));
        assert!(!administrator.wishes().unwrap().release);
        administrator.tell(ExecutorNotice::Doing("waits"));
        administrator.tell(ExecutorNotice::Trouble("no room"));
        let told = ExecutorProgress::read(&dir).unwrap();
        assert_eq!((told.doing.as_str(), told.trouble.as_deref()), ("waits", Some("no room")));
        administrator.tell(ExecutorNotice::Doing("goes on"));
        assert_eq!(ExecutorProgress::read(&dir).unwrap().trouble, None);
        assert_eq!(read_give_up_reason(&dir), None);
        administrator.tell(ExecutorNotice::GivesUp("no room"));
        administrator.tell(ExecutorNotice::Doing("puts the old data back"));
        assert_eq!(read_give_up_reason(&dir).as_deref(), Some("no room"));
    }
}
