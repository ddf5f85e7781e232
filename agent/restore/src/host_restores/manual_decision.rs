//! Journals and a decision that a human brought to this master: files below the restore's `hand/`, read by command and
//! executor alike, and believed only as far as they prove themselves.

use std::fmt::Display;
use std::path::{Path, PathBuf};

use lifeboat_cli::input::{MAX_INPUT_BYTES, read_input};
use lifeboat_crds::NodeName;
use lifeboat_crds::document::Envelope;
use lifeboat_crds::journal::{Journal, decode};
use lifeboat_crds::mac::open_decision;
use lifeboat_executor::SealedOrder;
use lifeboat_master::host::crashsafe::{self, FileWriteError};
use lifeboat_protocol::manual_decision::{JournalJudgement, ManualVerdict, judge_journals};
use lifeboat_protocol::{JournalSummary, OrderTerms};
use serde_json::Value;

use super::HostRestoreError;

const DECISION: &str = "decision.json";
const JOURNAL: &str = ".journal";

#[derive(Clone, Debug)]
pub struct ManualDecision {
    root: PathBuf,
}

impl ManualDecision {
    pub fn of(restore: &Path) -> Self {
        Self { root: restore.join("hand") }
    }

    pub fn keep_decision(&self, sealed: &SealedOrder, file: &Path) -> Result<ManualVerdict, HostRestoreError> {
        let bytes = read(file)?;
        let word = word_of_decision(sealed, file, &bytes)?;
        self.keep(DECISION, &bytes)?;
        Ok(word)
    }

    pub fn keep_journal(&self, sealed: &SealedOrder, node: &NodeName, file: &Path) -> Result<(), HostRestoreError> {
        let bytes = read(file)?;
        summary_of(sealed, node, file, &bytes)?;
        self.keep(&format!("{node}{JOURNAL}"), &bytes)
    }

    fn keep(&self, name: &str, bytes: &[u8]) -> Result<(), HostRestoreError> {
        crashsafe::make_private_directory(&self.root)?;
        Ok(crashsafe::replace_file(&self.root.join(name), bytes, 0o600)?)
    }

    pub fn forget(&self) -> Result<(), FileWriteError> {
        crashsafe::remove_tree(&self.root)
    }

    /// What it comes to, with this master's own journal; nothing where nothing was brought.
    pub fn judgement(
        &self,
        sealed: &SealedOrder,
        own: (&NodeName, &Path),
    ) -> Result<Option<JournalJudgement>, HostRestoreError> {
        if !self.root.exists() {
            return Ok(None);
        }
        let decision = self.root.join(DECISION);
        if decision.exists() {
            return word_of_decision(sealed, &decision, &read(&decision)?)
                .map(|word| Some(JournalJudgement::Tell(word)));
        }
        self.judge_with(sealed, own).map(Some)
    }

    pub fn judge_with(
        &self,
        sealed: &SealedOrder,
        (node, journal): (&NodeName, &Path),
    ) -> Result<JournalJudgement, HostRestoreError> {
        let mut journals = Vec::new();
        for member in &sealed.order.members {
            let path = if member.node_name == *node {
                journal.to_owned()
            } else {
                self.root.join(format!("{}{JOURNAL}", member.node_name))
            };
            journals.push(match path.exists() {
                true => Some(summary_of(sealed, &member.node_name, &path, &read(&path)?)?),
                false => None,
            });
        }
        Ok(judge_journals(&journals))
    }
}

fn read(path: &Path) -> Result<Vec<u8>, HostRestoreError> {
    read_input(path, MAX_INPUT_BYTES)
        .map(|bytes| bytes.to_vec())
        .map_err(|error| HostRestoreError::Refused(format!("{} cannot be read: {error}", path.display())))
}

fn unusable<E: Display>(path: &Path) -> impl Fn(E) -> HostRestoreError {
    move |error| HostRestoreError::Refused(format!("{}: {error}", path.display()))
}

fn word_of_decision(sealed: &SealedOrder, path: &Path, bytes: &[u8]) -> Result<ManualVerdict, HostRestoreError> {
    let envelope = Envelope::<Value>::from_bytes(bytes).map_err(unusable(path))?;
    let decision = open_decision(&sealed.key, &sealed.order, &sealed.digest, envelope);
    Ok(ManualVerdict::decision(decision.map_err(unusable(path))?.verdict))
}

fn summary_of(
    sealed: &SealedOrder,
    node: &NodeName,
    path: &Path,
    bytes: &[u8],
) -> Result<JournalSummary, HostRestoreError> {
    let terms = OrderTerms::of(&sealed.order, &sealed.digest, node)
        .map_err(|_| HostRestoreError::Refused(format!("{node} is not a member of this restore")))?;
    match decode(bytes).map_err(unusable(path))? {
        Journal::Entries { entries, good: _ } => JournalSummary::replay(&entries, &terms).map_err(unusable(path)),
        ended @ Journal::EndedElsewhere { .. } => Ok(JournalSummary::from(&ended)),
    }
}

#[cfg(test)]
#[path = "manual_decision_tests.rs"]
mod tests;
