//! What the other members see, as the decider takes it. Pure.

use lifeboat_etcd::status::{EtcdMemberId, Member};
use lifeboat_master::data_volume::layout::MemberAddress;
use lifeboat_protocol::member::{ObservedPeers, OwnMembership, PeerHealth};

use super::decision::{
    ClusterReport, check_alarms, check_leaving, check_quorum, initial_cluster, others_of, own_entry,
};

#[derive(Clone, Debug, Default)]
pub struct MembershipReport {
    members: Vec<Member>,
    own: Option<OwnMembership>,
    others: Vec<PeerHealth>,
    agree: bool,
    pub db_size: u64,
    pub complaint: Option<String>,
}

impl MembershipReport {
    /// Where none of them answers.
    pub fn silent(complaint: String) -> Self {
        Self { complaint: Some(complaint), ..Self::default() }
    }

    /// `is_leaving` once this member may have been removed.
    pub fn of(cluster: ClusterReport, began_in: &str, own: &MemberAddress, leads: bool, is_leaving: bool) -> Self {
        let entry = own_entry(&cluster.members, &own.peer_urls);
        let own_id = entry.map(|member| member.id);
        let others = others_of(&cluster, own_id);
        let own = entry.map_or(OwnMembership::Absent, |member| OwnMembership::Listed {
            id: member.id,
            learner: member.is_learner,
            leads,
        });
        let is_same = if cluster.id.to_string() == began_in {
            Ok(())
        } else {
            Err(format!(
                "the other members now belong to cluster {}, but the repair began in cluster {began_in}. If \
                 they were restored, restore this node too",
                cluster.id
            ))
        };
        let agree = is_same.and_then(|()| check_alarms(&cluster, own_id));
        let is_agreed = agree.is_ok();
        // Once it may have left, the others need no more than a quorum to take it back.
        let check = if is_leaving { check_quorum } else { check_leaving };
        let complaint = agree.and_then(|()| check(&cluster, own_id)).err();
        Self { members: cluster.members, own: Some(own), others, agree: is_agreed, db_size: cluster.db_size, complaint }
    }

    pub fn seen(&self) -> ObservedPeers<'_> {
        match self.own {
            Some(own) => ObservedPeers::Answers { agree: self.agree, own, others: &self.others },
            None => ObservedPeers::Silent,
        }
    }

    pub fn entry(&self) -> Option<(EtcdMemberId, bool)> {
        match self.own? {
            OwnMembership::Listed { id, learner, leads: _ } => Some((id, learner)),
            OwnMembership::Absent => None,
        }
    }

    pub fn initial_cluster(&self, name: &str) -> Option<String> {
        let (id, _) = self.entry()?;
        Some(initial_cluster(&self.members, id, name))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::member::decision::tests::{cluster, member};

    #[test]
    fn the_others_are_told_apart_from_this_one_and_a_restored_cluster_from_the_one_it_began_in() {
        let mut cluster = cluster(3, &[]);
        cluster.members[0] = member(1, "", true);
        let own = MemberAddress { name: "m1".into(), peer_urls: vec!["https://10.0.0.1:2380".into()] };
        let began_in = cluster.id.to_string();
        let sight = MembershipReport::of(cluster.clone(), &began_in, &own, false, false);
        let well = PeerHealth { healthy: true, learner: false, started: true };
        assert_eq!(
            (sight.entry(), &sight.others[..], sight.agree),
            (Some((EtcdMemberId(1), true)), &[well, well][..], true)
        );
        let expected = "m1=https://10.0.0.1:2380,m2=https://10.0.0.2:2380,m3=https://10.0.0.3:2380";
        assert_eq!((sight.complaint.clone(), sight.initial_cluster("m1").as_deref()), (None, Some(expected)));
        let restored = MembershipReport::of(cluster.clone(), "another", &own, false, false);
        assert!(!restored.agree && restored.complaint.unwrap().contains("If they were restored"));
        cluster.others[0].complaint = Some("no answer".to_owned());
        let sick = MembershipReport::of(cluster, &began_in, &own, false, false);
        assert!(sick.agree && !sick.others[0].healthy && sick.complaint.unwrap().contains("m2: no answer"));
        assert!(matches!(MembershipReport::default().seen(), ObservedPeers::Silent));
    }
}
