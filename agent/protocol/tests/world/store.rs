//! The store: what lies there, what a node reads of it, and what lands or is lost.

use lifeboat_crds::mark::{CompletedStep, MarkStep, RestoreVerdict};
use lifeboat_protocol::observed::{DecisionInStore, MarkFreshness, MemberMarks, OrderInStore, StoreReading, StoreView};

use super::cluster::ModelWorld;
use super::setting::NODES;

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct ModelBucket {
    pub away: bool,
    pub order: Option<u8>,
    pub deleted_order: Option<u8>,
    pub slot: Option<u8>,
    pub marks: [MemberMarks; NODES],
    pub decision: Option<RestoreVerdict>,
    /// Something that no member wrote lies in the decision's place.
    pub garbage: bool,
    /// Somebody without the key wrote marks that say Verified for everybody.
    pub forged: bool,
    pub flying: WritesInFlight,
    pub has_lost: bool,
}

/// Writes that erred and may still land.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct WritesInFlight {
    pub commit: bool,
    pub rollback: bool,
    pub mark: Option<(u8, CompletedStep)>,
    /// By draft.
    pub orders: [bool; 2],
    pub slot: Option<u8>,
}

impl ModelWorld {
    pub fn reaches_store(&self, index: usize) -> bool {
        !self.bucket.away && !self.nodes[index].cut
    }

    /// Authentic marks under the order that node `index` sealed.
    pub fn marks(&self, index: usize) -> [MemberMarks; NODES] {
        let mut marks = self.bucket.marks;
        for (node, marks) in self.nodes.iter().zip(&mut marks) {
            let is_other = node.sealed.is_some_and(|draft| Some(draft) != self.nodes[index].sealed);
            if is_other {
                *marks = MemberMarks::default();
            }
        }
        marks
    }

    pub fn decision_seen(&self) -> DecisionInStore {
        match self.bucket.decision {
            Some(verdict) => DecisionInStore::Made(verdict),
            None if self.bucket.garbage => DecisionInStore::Forged,
            None => DecisionInStore::Absent,
        }
    }

    pub fn reading<'m>(&self, index: usize, marks: &'m [MemberMarks]) -> StoreView<'m> {
        if !self.reaches_store(index) {
            return StoreView::Silent;
        }
        let order = match self.bucket.order {
            None => OrderInStore::Missing,
            order if order == self.nodes[index].sealed => OrderInStore::Sealed,
            Some(_) => OrderInStore::Other,
        };
        StoreView::Answers(StoreReading { order, decision: self.decision_seen(), marks })
    }

    pub fn land(&mut self, index: usize, claim: CompletedStep) {
        self.bucket.marks[index].take_in(claim, || MarkFreshness::Fresh);
    }

    pub fn lose_mark(&mut self, index: usize, step: MarkStep) -> bool {
        let marks = &mut self.bucket.marks[index];
        match step {
            MarkStep::Staged => marks.staged.take().is_some(),
            MarkStep::Safety => std::mem::take(&mut marks.safety),
            MarkStep::Prepared => std::mem::take(&mut marks.prepared),
            MarkStep::Served => marks.served.take().is_some(),
            MarkStep::Verified => std::mem::take(&mut marks.verified),
            MarkStep::Learned => marks.learned.take().is_some(),
            MarkStep::Left => std::mem::take(&mut marks.left),
            MarkStep::Ended => marks.ended.take().is_some(),
        }
    }

    pub fn decide(&mut self, verdict: RestoreVerdict) {
        if !self.bucket.garbage {
            self.bucket.decision = self.bucket.decision.or(Some(verdict));
        }
    }
}
