//! Leases of the nodes, by which their kubelets show that they live. Read after a restore, and never watched: there is
//! one for every node of the cluster, written every ten seconds.

use std::time::Duration;

use k8s_openapi::api::coordination::v1::Lease;
use kube::api::ListParams;
use kube::{Api, Client, ResourceExt};
use lifeboat_crds::NodeName;
use lifeboat_decisions::restore::leases::NodeLease;
use lifeboat_process::api_error::describe_api_error;

/// Where kubelets keep them.
const NAMESPACE: &str = "kube-node-lease";
/// Longest wait for the API server.
const DEADLINE: Duration = Duration::from_secs(10);

/// Every one of them; nothing where they cannot be read now.
pub async fn fetch_node_leases(client: Client) -> Option<Vec<NodeLease>> {
    let leases: Api<Lease> = Api::namespaced(client, NAMESPACE);
    let words = match tokio::time::timeout(DEADLINE, leases.list(&ListParams::default())).await {
        Ok(Ok(list)) => return Some(list.into_iter().map(node_lease).collect()),
        Ok(Err(error)) => describe_api_error(&error),
        Err(_elapsed) => format!("no response within {} s", DEADLINE.as_secs()),
    };
    tracing::warn!(error = words, "cannot read the leases in {NAMESPACE} to check which worker nodes have reconnected");
    None
}

fn node_lease(lease: Lease) -> NodeLease {
    let node = NodeName(lease.name_any());
    NodeLease { node, renewed: lease.spec.and_then(|spec| spec.renew_time).map(|time| time.0) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mock::MockApiServer;
    use serde_json::json;

    #[tokio::test]
    async fn what_kubelets_wrote_is_read_and_a_refusal_is_no_answer() {
        let (client, mut server) = MockApiServer::start();
        let path = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases";
        let first = tokio::spawn(fetch_node_leases(client.clone()));
        let items = json!([{"metadata": {"name": "w1"}, "spec": {"renewTime": "2026-11-24T02:03:04.000000Z"}},
            {"metadata": {"name": "w2"}}]);
        let list = json!({"apiVersion": "coordination.k8s.io/v1", "kind": "LeaseList", "metadata": {}, "items": items});
        server.expect("GET", path).await.answer(200, &list);
        let read = first.await.unwrap().unwrap();
        assert_eq!(read[0], NodeLease { node: "w1".into(), renewed: Some("2026-11-24T02:03:04Z".parse().unwrap()) });
        assert_eq!(read[1].renewed, None);
        let second = tokio::spawn(fetch_node_leases(client));
        server.expect("GET", path).await.answer_not_found();
        assert_eq!(second.await.unwrap(), None);
    }
}
