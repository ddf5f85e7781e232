//! What kubelets say of themselves by their leases, as the operator reads them. Pure.

use std::collections::BTreeSet;

use jiff::Timestamp;
use lifeboat_crds::NodeName;

use super::ObservedRestore;
use crate::assignment::node_of;

/// Workers that are named; with more, all of them have the same trouble.
pub(super) const MOST_NAMED: usize = 50;

/// The lease of a node in the namespace kube-node-lease.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeLease {
    pub node: NodeName,
    /// When its kubelet last wrote it, by its own clock.
    pub renewed: Option<Timestamp>,
}

impl NodeLease {
    /// Whether its kubelet wrote it after this time.
    pub(super) fn is_renewed_since(&self, time: Timestamp) -> bool {
        self.renewed.is_some_and(|renewed| renewed > time)
    }
}

/// The leases of nodes that are no masters, in the order of their names; nothing where leases were not read.
pub(super) fn leases_of_workers<'o>(observed: &'o ObservedRestore<'_>) -> Option<Vec<&'o NodeLease>> {
    let masters: BTreeSet<NodeName> = observed.members.iter().map(node_of).collect();
    let leases = observed.leases.as_ref()?.iter();
    let mut workers: Vec<&NodeLease> = leases.filter(|lease| !masters.contains(&lease.node)).collect();
    workers.sort_by(|one, other| one.node.cmp(&other.node));
    Some(workers)
}
