//! A journal, summed up. Pure; every entry is taken as it stands, in order.

use std::time::Duration;

use lifeboat_crds::journal::{DecisionSource, Entry, Inodes, Journal, Record, StoppedProgram};
use lifeboat_crds::mark::{Outcome, Reason, ServedFacts, Verdict};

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
    pub inodes: Option<Inodes>,
    /// The new etcd was about to be started.
    pub serving: bool,
    pub served: Option<ServedFacts>,
    /// Only the decision counts.
    pub in_doubt: bool,
    /// Decisions that may have been written.
    pub attempted: AttemptedVerdicts,
    /// This node gave up by itself.
    pub left: Option<Reason>,
    pub learned: Option<(Verdict, DecisionSource)>,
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
        "the journal does not begin with the order that this master accepted: do not continue the restore on this \
         master; see \"Damage\" in docs/restore-protocol.md"
    )]
    NotSealed,
    #[error(
        "the journal is of another restore or order than the order.json in its directory: do not continue the restore \
         on this master; see \"Damage\" in docs/restore-protocol.md"
    )]
    OtherOrder,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct AttemptedVerdicts {
    pub commit: bool,
    pub rollback: Option<Reason>,
}

impl AttemptedVerdicts {
    pub const fn of(self, verdict: Verdict) -> bool {
        match verdict {
            Verdict::Commit => self.commit,
            Verdict::Rollback => self.rollback.is_some(),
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
    Obeying(Verdict),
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
    pub fn replay(entries: &[Entry], terms: &OrderTerms) -> Result<Self, JournalSummaryError> {
        match entries.first().map(|entry| &entry.record) {
            Some(Record::Sealed { restore_id, order_digest })
                if *restore_id == terms.restore_id && *order_digest == terms.order_digest => {}
            Some(Record::Sealed { restore_id: _, order_digest: _ }) => return Err(JournalSummaryError::OtherOrder),
            Some(_) | None => return Err(JournalSummaryError::NotSealed),
        }
        let is_other = |record: &Record| match record {
            Record::Ended { restore_id, outcome: _ } => *restore_id != terms.restore_id,
            _ => false,
        };
        if entries.iter().any(|entry| is_other(&entry.record)) {
            return Err(JournalSummaryError::OtherOrder);
        }
        Ok(Self::sum(entries))
    }

    /// Sums up entries, whatever restore they are of.
    pub fn sum(entries: &[Entry]) -> Self {
        entries.iter().fold(Self::default(), |ledger, entry| {
            ledger.with(&entry.record, Duration::from_millis(entry.elapsed_millis))
        })
    }

    #[must_use]
    pub fn with(mut self, record: &Record, elapsed: Duration) -> Self {
        self.elapsed = elapsed;
        match record {
            // Which restore and order this is was compared by `replay`.
            Record::Sealed { restore_id: _, order_digest: _ } | Record::Waited => {}
            Record::NoOldData => self.no_old_data = true,
            Record::Staged => self.staged = true,
            Record::Safety { taken } => self.safety = Some(*taken),
            Record::IntendQuiesced => self.quiesced_at = Some(elapsed),
            Record::IntendPrepared { inodes } => self.inodes = Some(*inodes),
            Record::IntendServed => self.serving = true,
            Record::Served { facts } => self.served = Some(*facts),
            Record::IntendVerified => self.in_doubt = true,
            Record::Attempted { verdict: Verdict::Commit, reason: _ } => self.attempted.commit = true,
            Record::Attempted { verdict: Verdict::Rollback, reason } => self.attempted.rollback = Some(*reason),
            Record::Left { reason } => self.left = Some(*reason),
            Record::Learned { verdict, from } => self.learned = Some((*verdict, *from)),
            Record::IntendObeyed => self.obeys = true,
            Record::GivenBack => self.given_back_at = Some(elapsed),
            Record::LeftDown { program } => self.left_down = Some(*program),
            Record::Surrendered => self.surrendered = true,
            Record::Resumed => self.surrendered = false,
            Record::ReleaseGranted => self.release_granted = true,
            Record::Released => self.released = true,
            Record::Settled => self.settled = true,
            Record::Ended { restore_id: _, outcome } => self.ended = Some(*outcome),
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
