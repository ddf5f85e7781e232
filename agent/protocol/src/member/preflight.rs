//! Whether the others can spare a member: arithmetic. Pure.

use super::next_step::QuorumRefusal;
use super::observed::{ObservedMemberRun, ObservedPeers, OwnMembership, PeerHealth};

pub(crate) fn may_spare(seen: &ObservedMemberRun<'_>) -> Result<OwnMembership, QuorumRefusal> {
    if seen.cancel {
        return Err(QuorumRefusal::Cancelled);
    }
    match seen.cluster {
        ObservedPeers::Silent => Err(QuorumRefusal::Silent),
        ObservedPeers::Answers { agree: false, own: _, others: _ } => Err(QuorumRefusal::Disagree),
        ObservedPeers::Answers { agree: true, own, others } => {
            let counts_itself = match own {
                OwnMembership::Absent => false,
                OwnMembership::Listed { id: _, learner, leads: _ } => !learner,
            };
            may_leave(others, counts_itself).map(|()| own)
        }
    }
}

/// Before a member is removed: all others are healthy, and a quorum. etcd before 3.5.30 and 3.6.11 adds nobody, not
/// even a learner, while a voter does not answer (server/etcdserver/server.go, mayAddMember): the member could not
/// come back.
pub fn may_leave(others: &[PeerHealth], counts_itself: bool) -> Result<(), QuorumRefusal> {
    has_quorum(others, counts_itself)?;
    let healthy = others.iter().filter(|member| member.healthy).count();
    if healthy == others.len() { Ok(()) } else { Err(QuorumRefusal::NotAll { others: others.len(), healthy }) }
}

/// Before any change of membership: healthy other voters ≥ quorum(voters). The cluster must serve without this
/// member, before and after it.
pub fn has_quorum(others: &[PeerHealth], counts_itself: bool) -> Result<(), QuorumRefusal> {
    if others.iter().any(|member| member.learner || !member.started) {
        return Err(QuorumRefusal::ChangeUnderWay);
    }
    let voters = others.len() + usize::from(counts_itself);
    let healthy = others.iter().filter(|member| member.healthy).count();
    let quorum = voters / 2 + 1;
    if healthy >= quorum {
        Ok(())
    } else {
        Err(QuorumRefusal::TooFew { voters, quorum, others: others.len(), healthy })
    }
}
