//! A restore ordered by m0 and sealed on three masters, for tests.

use std::path::Path;
use std::sync::Arc;

use lifeboat_crds::NodeName;
use lifeboat_crds::order::{EtcdClusterId, Order};
use lifeboat_executor::{NodeData, RestoreDirectory, SealOutcome, SealedOrder, seal_newest};
use lifeboat_master::host::keys::HostKeys;
use lifeboat_storage::{MemoryStore, ObjectStore};

use super::code::JoinCode;
use super::keys::HostRestoreKeys;
use crate::cluster::plan;

pub struct MasterWithOrder {
    pub name: NodeName,
    pub directory: RestoreDirectory,
    pub sealed: SealedOrder,
}

/// Begins the restore on the master with this directory; the code by which others join it.
pub async fn start(lifeboat: &Path, store: &Arc<dyn ObjectStore>, order: Order) -> JoinCode {
    let nobody = HostRestoreKeys { lifeboat: lifeboat.to_owned(), entered: None, installation: HostKeys::default() };
    let started = nobody.publish(store, order).await.unwrap();
    JoinCode { key: started.key, digest: started.digest }
}

/// The master of this name seals the order that lies there, with the keys that it has.
pub async fn seal(name: &str, place: (&Arc<dyn ObjectStore>, &str), keys: &HostRestoreKeys) -> MasterWithOrder {
    let (node, placed_cluster) = (NodeName::from(name), Some(EtcdClusterId(9)));
    let volume = NodeData { node, placed_cluster, peers: Vec::new(), rejoins: false };
    let sealed = seal_newest(&keys.lifeboat, place, keys.trust(), &volume).await.unwrap();
    let SealOutcome::Sealed(_, directory) = sealed else { panic!("{sealed:?}") };
    let sealed = directory.read(&volume.node).unwrap();
    MasterWithOrder { name: volume.node, directory, sealed }
}

/// Three masters below `dir`, each with the order sealed.
pub async fn masters(dir: &Path) -> Vec<MasterWithOrder> {
    let order = plan::tests::ordered(&[]);
    let cluster = order.coordination.clone();
    let store: Arc<dyn ObjectStore> = Arc::new(MemoryStore::new());
    let home = |name: &str| dir.join(name).join("lifeboat");
    let code = start(&home("m0"), &store, order).await;
    let mut masters = Vec::new();
    for name in ["m0", "m1", "m2"] {
        let keys =
            HostRestoreKeys { lifeboat: home(name), entered: Some(code.clone()), installation: HostKeys::default() };
        masters.push(seal(name, (&store, &cluster), &keys).await);
    }
    masters
}
