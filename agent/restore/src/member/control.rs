//! "Stop it, hold it, start it": etcd of this node while its member leaves and comes back, whoever keeps it running.

use lifeboat_protocol::member::EtcdProcessState;

use super::placed_data::PlacedData;

/// etcd of this node. Each of its effects may be repeated; what does not work is said in words.
#[allow(async_fn_in_trait, reason = "implemented by this product alone, and awaited where it is called")]
pub trait EtcdControl {
    /// Whether the member waits for its turn while another one is being re-initialised; else it is refused.
    const WAITS_FOR_TURN: bool;

    fn data(&self) -> &PlacedData;

    /// How it runs. One that something would start again is not stopped.
    fn etcd(&self) -> Result<EtcdProcessState, String>;

    fn joins(&self, initial_cluster: &str) -> bool;

    fn set_members(&self, initial_cluster: &str) -> Result<(), String>;

    /// Ends it, and keeps it from coming back.
    async fn stop(&self) -> Result<(), String>;

    /// Starts it to join, and nothing that uses it.
    async fn start_etcd(&self) -> Result<(), String>;

    async fn start_clients(&self) -> Result<(), String>;

    /// Has everything run as before; nothing where nothing was taken away. An emptied data directory must not come up
    /// as a new cluster.
    async fn put_back(&self) -> Result<(), String>;

    fn tell(&self, words: &str);
}
