//! A journal, summed up. Pure; every entry is taken as it stands, in order.

use std::time::Duration;

use lifeboat_crds::journal::{DecisionSource, ExchangedInodes, Journal, JournalEntry, JournalRecord, StoppedProgram};
use lifeboat_crds::mark::{Outcome, Reason, RestoreVerdict, ServedFacts};

use crate::order_terms::OrderTerms;

// The names of release 0.1.0.
#[doc(hidden)]
pub use self::{
    AttemptedVerdicts as Attempts, JournalSummary as Ledger, JournalSummaryError as LedgerError, ProtocolPhase as Phase,
};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct JournalSummary {
    pub no_old_data: bool,
    pub staged: bool,
    /// The safety backup: taken, or skipped.
    pub safety: Option<bool>,
    /// When services were about to be stopped, in elapsed time.
    pub quiesced_at: Option<Duration>,
    pub inodes: Option<ExchangedInodes>,
    /// The new etcd was about to be started.
    pub serving: bool,
    pub served: Option<ServedFacts>,
    /// Only the decision counts.
    pub in_doubt: bool,
    /// Decisions that may have been written.
    pub attempted: AttemptedVerdicts,
    /// This node gave up by itself.
    pub left: Option<Reason>,
    pub learned: Option<(RestoreVerdict, DecisionSource)>,
    /// It is being carried out; nothing replaces it any more.
    pub obeys: bool,
    /// When the old data was in place and the kubelet had every manifest again, in elapsed time.
    pub given_back_at: Option<Duration>,
    /// What did not run on it in time.
    pub left_down: Option<StoppedProgram>,
    /// Handed to a human.
    pub surrendered: bool,
    pub release_granted: bool,
    /// The control plane ran on the new data.
    pub released: bool,
    /// Kubelets were restarted as asked.
    pub settled: bool,
    pub ended: Option<Outcome>,
    /// Elapsed time at the newest entry.
    pub elapsed: Duration,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum JournalSummaryError {
    #[error(
        "the journal does not begin with the restore request that this node accepted. Do not continue the restore on \
         this node; see \"Damage\" in docs/restore-protocol.md"
    )]
    NotSealed,
    #[error(
        "the journal and the order.json in its directory belong to different restore requests. Do not continue the \
         restore on this node; see \"Damage\" in docs/restore-protocol.md"
    )]
    OtherOrder,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct AttemptedVerdicts {
    pub commit: bool,
    pub rollback: Option<Reason>,
}

impl AttemptedVerdicts {
    pub const fn of(self, verdict: RestoreVerdict) -> bool {
        match verdict {
            RestoreVerdict::Commit => self.commit,
            RestoreVerdict::Rollback => self.rollback.is_some(),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ProtocolPhase {
    /// Brings the new data onto its disk.
    Staging,
    /// Waits until all have; the old etcd still serves.
    Gathering,
    /// Stops everything.
    Stopping,
    /// Puts the new data in place.
    Exchanging,
    /// Runs the new etcd alone and compares.
    Serving,
    /// Waits for the decision.
    InDoubt,
    /// Gave up by itself: puts the old data back.
    Leaving,
    Obeying(RestoreVerdict),
    Over(Outcome),
}

impl From<&Journal> for JournalSummary {
    /// Sums up a journal, whatever restore it is of and whichever version wrote it.
    fn from(journal: &Journal) -> Self {
        match journal {
            Journal::Entries { entries, good: _ } => Self::sum(entries),
            Journal::EndedElsewhere { restore_id: _, outcome } => Self { ended: Some(*outcome), ..Self::default() },
        }
    }
}

impl JournalSummary {
    pub fn replay(entries: &[JournalEntry], terms: &OrderTerms) -> Result<Self, JournalSummaryError> {
        match entries.first().map(|entry| &entry.record) {
            Some(JournalRecord::Sealed { restore_id, order_digest })
                if *restore_id == terms.restore_id && *order_digest == terms.order_digest => {}
            Some(JournalRecord::Sealed { restore_id: _, order_digest: _ }) => {
                return Err(JournalSummaryError::OtherOrder);
            }
            Some(_) | None => return Err(JournalSummaryError::NotSealed),
        }
        let is_other = |record: &JournalRecord| match record {
            JournalRecord::Ended { restore_id, outcome: _ } => *restore_id != terms.restore_id,
            _ => false,
        };
        if entries.iter().any(|entry| is_other(&entry.record)) {
            return Err(JournalSummaryError::OtherOrder);
        }
        Ok(Self::sum(entries))
    }

    /// Sums up entries, whatever restore they are of.
    pub fn sum(entries: &[JournalEntry]) -> Self {
        entries.iter().fold(Self::default(), |ledger, entry| {
            ledger.with(&entry.record, Duration::from_millis(entry.elapsed_millis))
        })
    }

    #[must_use]
    pub fn with(mut self, record: &JournalRecord, elapsed: Duration) -> Self {
        self.elapsed = elapsed;
        match record {
            // Which restore and order this is was compared by `replay`.
            JournalRecord::Sealed { restore_id: _, order_digest: _ } | JournalRecord::Waited => {}
            JournalRecord::NoOldData => self.no_old_data = true,
            JournalRecord::Staged => self.staged = true,
            JournalRecord::Safety { taken } => self.safety = Some(*taken),
            JournalRecord::IntendQuiesced => self.quiesced_at = Some(elapsed),
            JournalRecord::IntendPrepared { inodes } => self.inodes = Some(*inodes),
            JournalRecord::IntendServed => self.serving = true,
            JournalRecord::Served { facts } => self.served = Some(*facts),
            JournalRecord::IntendVerified => self.in_doubt = true,
            JournalRecord::Attempted { verdict: RestoreVerdict::Commit, reason: _ } => self.attempted.commit = true,
            JournalRecord::Attempted { verdict: RestoreVerdict::Rollback, reason } => {
                self.attempted.rollback = Some(*reason)
            }
            JournalRecord::Left { reason } => self.left = Some(*reason),
            JournalRecord::Learned { verdict, from } => self.learned = Some((*verdict, *from)),
            JournalRecord::IntendObeyed => self.obeys = true,
            JournalRecord::GivenBack => self.given_back_at = Some(elapsed),
            JournalRecord::LeftDown { program } => self.left_down = Some(*program),
            JournalRecord::Surrendered => self.surrendered = true,
            JournalRecord::Resumed => self.surrendered = false,
            JournalRecord::ReleaseGranted => self.release_granted = true,
            JournalRecord::Released => self.released = true,
            JournalRecord::Settled => self.settled = true,
            JournalRecord::Ended { restore_id: _, outcome } => self.ended = Some(*outcome),
        }
        self
    }

    /// Where this node is. What was learnt last counts before what was intended first.
    pub fn phase(&self) -> ProtocolPhase {
        match (self.ended, self.learned, self.left) {
            (Some(outcome), _, _) => ProtocolPhase::Over(outcome),
            (None, Some((verdict, _)), _) => ProtocolPhase::Obeying(verdict),
            (None, None, Some(_)) => ProtocolPhase::Leaving,
            (None, None, None) if self.in_doubt => ProtocolPhase::InDoubt,
            (None, None, None) if self.serving => ProtocolPhase::Serving,
            (None, None, None) if self.inodes.is_some() => ProtocolPhase::Exchanging,
            (None, None, None) if self.quiesced_at.is_some() => ProtocolPhase::Stopping,
            (None, None, None) if self.staged => ProtocolPhase::Gathering,
            (None, None, None) => ProtocolPhase::Staging,
        }
    }
}
