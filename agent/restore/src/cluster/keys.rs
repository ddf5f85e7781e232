//! Keys of restores that this host has: those in its restores' directories, the one that a human entered, and those
//! that follow from the installation's key.

use std::path::PathBuf;
use std::sync::Arc;

use lifeboat_archives::keyring::Keyring;
use lifeboat_crds::mac::RestoreKey;
use lifeboat_crds::order::{Order, OrderDigest};
use lifeboat_crds::signing::KnownKeys;
use lifeboat_executor::{
    KnownRestoreKeys, OrderDraft, RestoreStartError, SealedOrder, StartedRestore, find_restores, start_restore,
};
use lifeboat_master::host::keys::HostKeys;
use lifeboat_storage::ObjectStore;

use super::code::JoinCode;
use crate::host_restores::restore_host::RestoreHost;

#[derive(Clone, Debug)]
pub struct HostRestoreKeys {
    /// `<dataDir>/lifeboat`.
    pub lifeboat: PathBuf,
    pub entered: Option<JoinCode>,
    pub installation: HostKeys,
}

impl HostRestoreKeys {
    /// As they lie on this master.
    pub async fn of(site: &RestoreHost, entered: Option<JoinCode>) -> Self {
        let installation = Keyring::of_host(&site.node.state_dir).current().await;
        Self { lifeboat: site.lifeboat(), entered, installation }
    }

    /// Whose signatures count, and which orders have a key here.
    pub fn trust(&self) -> (&KnownKeys, &dyn KnownRestoreKeys) {
        (&self.installation.known, self)
    }

    /// Makes an order count. Its key is one that every host with the installation's key finds by itself; on a host
    /// without that it is any, and travels as the join code alone.
    pub async fn publish(
        &self,
        store: &Arc<dyn ObjectStore>,
        order: Order,
    ) -> Result<StartedRestore, RestoreStartError> {
        let key = self.derived(&order).unwrap_or_else(|| RestoreKey::new(rand::random()));
        let signer = self.installation.signer.as_ref();
        start_restore(&self.lifeboat, store, &OrderDraft { order, key }, signer, self.trust()).await
    }

    fn derived(&self, order: &Order) -> Option<RestoreKey> {
        Some(RestoreKey::of_installation(self.installation.signer.as_ref()?, &order.restore_id, &order.token))
    }

    fn sealed(&self) -> impl Iterator<Item = SealedOrder> {
        let here = find_restores(&self.lifeboat).unwrap_or_default();
        here.into_iter().filter_map(|(_, directory)| {
            let order = directory.read_order_alone().ok()?;
            directory.read(&order.author).ok()
        })
    }
}

impl KnownRestoreKeys for HostRestoreKeys {
    fn key_of(&self, order: &Order, digest: &OrderDigest) -> Option<RestoreKey> {
        if let Some(code) = self.entered.as_ref().filter(|code| code.digest == *digest) {
            return Some(code.key.clone());
        }
        self.sealed().find(|sealed| sealed.digest == *digest).map(|sealed| sealed.key).or_else(|| self.derived(order))
    }

    fn earlier_keys_of(&self, order: &Order) -> Vec<RestoreKey> {
        let earlier = self.installation.earlier.iter();
        earlier.map(|key| RestoreKey::of_installation(key, &order.restore_id, &order.token)).collect()
    }

    fn believes(&self, digest: &OrderDigest) -> bool {
        let is_entered = self.entered.as_ref().is_some_and(|code| code.digest == *digest);
        is_entered || self.sealed().any(|sealed| sealed.digest == *digest)
    }
}
