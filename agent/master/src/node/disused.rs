//! An etcd that still runs here although its cluster has moved to another one: people forget its manifest. A backup of
//! it would be whole, sound, and old.

use std::time::Duration;

use lifeboat_etcd::api_servers::count_api_servers;
use lifeboat_etcd::client::MemberClient;
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::host::discovery::EtcdDiscovery;

const LISTENS_WITHIN: Duration = Duration::from_secs(1);

/// Why this etcd is not taken for the cluster's; nothing where the API server here uses it, or any API server does, or
/// none runs here: what tells that one writes is gone seconds after it.
pub async fn disused_etcd_message(client: &MemberClient, found: &EtcdDiscovery) -> Option<String> {
    let used = found.used_instead.as_ref()?;
    let serves = matches!(timeout(LISTENS_WITHIN, TcpStream::connect(found.api_server_socket())).await, Ok(Ok(_)));
    let is_disused = serves && count_api_servers(client, &found.registry()).await.is_ok_and(|count| count == 0);
    is_disused.then(|| {
        format!(
            "no API server writes to the etcd at {}: this node's API server uses {used}. Back up that etcd instead, on \
             its own machines or with --etcd-endpoint. If the local etcd is no longer needed, remove its manifest. To \
             use the local etcd anyway, pass --etcd-endpoint {}",
            client.url(),
            client.url()
        )
    })
}

#[cfg(test)]
mod tests {
    use lifeboat_etcd::server::RealEtcd;

    use super::*;

    #[tokio::test]
    async fn an_etcd_without_api_servers_is_disused_where_this_masters_uses_another() {
        let server = RealEtcd::start("3.6", &[]).await;
        let client = server.client().await;
        let own = EtcdDiscovery::default();
        assert_eq!(disused_etcd_message(&client, &own).await, None);
        let api_server = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let api_server_port = Some(api_server.local_addr().unwrap().port());
        let moved = EtcdDiscovery { used_instead: Some("https://10.9.0.1:2379".into()), api_server_port, ..own };
        let words = disused_etcd_message(&client, &moved).await.unwrap();
        assert!(words.contains("uses https://10.9.0.1:2379") && words.contains(&server.url), "{words}");
        // Behind a load balancer.
        client.inner().put("/registry/masterleases/10.0.0.11", "x", None).await.unwrap();
        assert_eq!(disused_etcd_message(&client, &moved).await, None);
        client.inner().delete("/registry/masterleases/10.0.0.11", None).await.unwrap();
        drop(api_server);
        assert_eq!(
            disused_etcd_message(&client, &moved).await,
            None,
            "with the API away nothing tells, and a backup is needed most"
        );
    }
}
