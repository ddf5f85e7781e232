//! What is fixed while a world lives.

use lifeboat_crds::journal::ExchangedInodes;
use lifeboat_crds::order::{EtcdClusterId, Order, OrderDigest, OrderedMember};
use lifeboat_protocol::OrderTerms;
use std::time::Duration;

use super::draft;

/// Masters of the cluster, lost ones included.
pub const NODES: usize = 3;
pub const OLD_CLUSTER: EtcdClusterId = EtcdClusterId(1);
pub const NEW_CLUSTER: EtcdClusterId = EtcdClusterId(2);
pub const LATE: Duration = Duration::from_secs(1_000_000);
pub const BUMP_TO: i64 = 1_000_000_000;
pub const INODES: ExchangedInodes = ExchangedInodes { old_member: 1, new_member: 2, wal: None };

#[derive(Clone, Debug)]
pub struct ModelSetting {
    pub members: usize,
    pub separate_wal: bool,
    /// API servers use every etcd of the cluster, not only their own.
    pub list_all: bool,
    /// This member's staged data differs, and its staging did not see it.
    pub differs: Option<usize>,
    /// So many members, the last ones, were emptied: etcd has begun a cluster of its own there.
    pub bare: usize,
    /// The first member's old data cannot run: that is why somebody restores.
    pub rotten: bool,
    /// The order; drafts of it differ in their digest only.
    pub order: Order,
    pub terms: Vec<OrderTerms>,
}

pub fn digest(draft: u8) -> OrderDigest {
    format!("{draft:064}").parse().unwrap()
}

fn order(members: usize) -> Order {
    let (members, lost) = ["m0", "m1", "m2"].split_at(members);
    let order = draft::order(members, lost);
    Order { old_cluster_id: OLD_CLUSTER, bump_to: BUMP_TO, lost_quorum_acknowledged: true, ..order }
}

impl ModelSetting {
    pub fn new(members: usize) -> Self {
        let order = order(members);
        let of = |member: &OrderedMember| OrderTerms::of(&order, &digest(0), &member.node_name).unwrap();
        let terms = order.members.iter().map(of).collect();
        Self { members, separate_wal: false, list_all: true, differs: None, bare: 0, rotten: false, order, terms }
    }
}
