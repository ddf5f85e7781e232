//! The journal of the second machine, summed up. Pure.

use lifeboat_crds::journal::MemberRecord;
use lifeboat_crds::mark::Outcome;
use lifeboat_crds::order::EtcdMemberId;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct MemberJournalSummary {
    /// The member as it was listed at the beginning.
    pub begun: Option<Option<EtcdMemberId>>,
    /// etcd was about to be stopped.
    pub stopping: bool,
    /// The member was about to be removed.
    pub removing: bool,
    /// etcd ran as this new member, with data of its own.
    pub started: Option<EtcdMemberId>,
    pub rejoined: bool,
    pub ended: Option<Outcome>,
}

impl MemberJournalSummary {
    #[must_use]
    pub const fn with(mut self, record: MemberRecord) -> Self {
        match record {
            MemberRecord::Begun { old_member } => self.begun = Some(old_member),
            MemberRecord::IntendStopped => self.stopping = true,
            MemberRecord::IntendRemoved => self.removing = true,
            MemberRecord::Started { member } => self.started = Some(member),
            MemberRecord::Rejoined => self.rejoined = true,
            MemberRecord::Ended { outcome } => self.ended = Some(outcome),
        }
        self
    }
}
