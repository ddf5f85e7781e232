//! Reads what [`lifeboat_decisions::cluster_checks`] evaluates. Only reads, with the caller's credentials, and with a
//! timeout for each request. Of Secrets it requests only metadata, which the API server must decrypt them for.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::api::core::v1::{Node, Pod, Secret};
use k8s_openapi::api::discovery::v1::EndpointSlice;
use kube::api::{GetParams, ListParams};
use kube::core::{DeserializeGuard, Request};
use kube::{Api, Client, Config, ResourceExt};
use lifeboat_crds::EtcdBackupLocation;
use lifeboat_decisions::cluster_checks::observed::{
    KubeletAnswer, LeaseState, Observation, ObservedApiServer, ObservedCluster, ObservedLocation, ObservedNode,
    SecretsState, Unobserved,
};

use crate::failure::with_causes;

const TIMEOUT: Duration = Duration::from_secs(10);
const SECRETS_PER_PAGE: u32 = 500;
const KUBELETS_ASKED: usize = 3;
const CONTROLLERS: [&str; 2] = ["kube-controller-manager", "kube-scheduler"];
/// Every API server's certificate has this name, because pods use it. Its addresses may be missing there.
const SERVICE_NAME: &str = "kubernetes.default.svc";
/// On the mirror pod of an API server that kubeadm set up.
const ADVERTISED_ENDPOINT: &str = "kubeadm.kubernetes.io/kube-apiserver.advertise-address.endpoint";

/// From where a cluster is observed.
pub struct ClusterProbe {
    pub client: Client,
    /// What messages call the API server behind `client`.
    pub server_name: String,
    /// The credentials with which to ask each API server directly, as a control-plane node can. Without them the
    /// readiness of their pods is used.
    pub direct: Option<Config>,
    /// The node on which this runs. A restore restarts its kubelet, which therefore has no cached authorizations.
    pub node: Option<String>,
    /// The namespace of the locations; `None` for all namespaces.
    pub namespace: Option<String>,
}

/// A client for the API server at one address, with the credentials and the CA of `config`.
pub fn client_at(config: &Config, address: SocketAddr) -> Result<Client, Unobserved> {
    let mut config = config.clone();
    config.cluster_url =
        format!("https://{address}").parse().map_err(|_| denied(format!("{address} is not a valid URL")))?;
    config.tls_server_name = Some(SERVICE_NAME.to_owned());
    Client::try_from(config).map_err(|error| denied(with_causes(&error)))
}

impl ClusterProbe {
    pub async fn observe(&self) -> ObservedCluster {
        let nodes_and_kubelets = async {
            let nodes = self.nodes().await;
            let kubelets = match &nodes {
                Ok(nodes) => self.kubelets(nodes).await,
                Err(why) => Err(why.clone()),
            };
            (nodes, kubelets)
        };
        let (api_server, api_servers, secrets, controllers, (nodes, kubelets), locations) = tokio::join!(
            readiness(self.client.clone(), self.server_name.clone()),
            self.api_servers(),
            self.secrets(),
            self.controllers(),
            nodes_and_kubelets,
            self.locations(),
        );
        ObservedCluster { api_server, api_servers, secrets, controllers, nodes, kubelets, locations }
    }

    /// An API server that is not ready may be missing from the Service, and not every one has a pod: both are read.
    async fn api_servers(&self) -> Observation<Vec<ObservedApiServer>> {
        let pods = Api::<Pod>::namespaced(self.client.clone(), "kube-system");
        let selector = ListParams::default().labels("component=kube-apiserver");
        let pods = read("list the pods in kube-system", pods.list(&selector)).await?.items;
        let slices = Api::<EndpointSlice>::namespaced(self.client.clone(), "default");
        let slice = read("read the endpoints of Service kubernetes", slices.get_opt("kubernetes")).await?;
        let mut addresses: BTreeSet<SocketAddr> = slice.iter().flat_map(endpoints).collect();
        let Some(config) = &self.direct else {
            if pods.len() < addresses.len() && addresses.len() > 1 {
                return Err(denied("readiness is unknown because they have no pods in kube-system"));
            }
            return Ok(pods.iter().map(pod_readiness).collect());
        };
        let port = addresses.first().map_or(6443, SocketAddr::port);
        addresses.extend(pods.iter().filter_map(|pod| pod_endpoint(pod, port)));
        let mut requests = Vec::new();
        for address in addresses {
            requests.push(tokio::spawn(readiness(client_at(config, address)?, address.to_string())));
        }
        let mut servers = Vec::new();
        for request in requests {
            servers.push(request.await.map_err(|error| Unobserved::Unavailable(error.to_string()))??);
        }
        Ok(servers)
    }

    /// All of them, because only some may be encrypted with a key that is gone. While the watch cache cannot be
    /// filled, only a list with a limit and without a selector is passed on to etcd and returns the cause.
    async fn secrets(&self) -> Observation<SecretsState> {
        let secrets = Api::<Secret>::all(self.client.clone());
        let mut page = ListParams::default().limit(SECRETS_PER_PAGE);
        loop {
            match answer(secrets.list_metadata(&page)).await {
                Ok(list) => match list.metadata.continue_.filter(|token| !token.is_empty()) {
                    Some(token) => page = page.continue_token(&token),
                    None => return Ok(SecretsState::Readable),
                },
                Err(failure) => {
                    let cause = failure.storage_error().map(SecretsState::Unreadable);
                    return cause.ok_or_else(|| failure.unobserved("list Secrets"));
                }
            }
        }
    }

    async fn controllers(&self) -> Observation<Vec<(String, LeaseState)>> {
        let leases = Api::<Lease>::namespaced(self.client.clone(), "kube-system");
        let mut states = Vec::new();
        for name in CONTROLLERS {
            let lease = read("read the leases in kube-system", leases.get_opt(name)).await?;
            states.push((name.to_owned(), lease.as_ref().map_or(LeaseState::Missing, lease_state)));
        }
        Ok(states)
    }

    async fn nodes(&self) -> Observation<Vec<ObservedNode>> {
        let all = ListParams::default();
        let nodes = read("list nodes", Api::<Node>::all(self.client.clone()).list(&all)).await?;
        let leases = Api::<Lease>::namespaced(self.client.clone(), "kube-node-lease");
        let leases = read("list the leases of nodes", leases.list(&all)).await?;
        let leases: BTreeMap<String, LeaseState> = leases.iter().map(|it| (it.name_any(), lease_state(it))).collect();
        let observe = |node: &Node| ObservedNode {
            name: node.name_any(),
            not_ready: why_not_ready(node),
            lease: leases.get(&node.name_any()).copied().unwrap_or(LeaseState::Missing),
        };
        Ok(nodes.iter().map(observe).collect())
    }

    /// Asks this node's kubelet and those that reported last.
    async fn kubelets(&self, nodes: &[ObservedNode]) -> Observation<Vec<(String, KubeletAnswer)>> {
        let is_own = |node: &ObservedNode| self.node.as_ref() == Some(&node.name);
        let mut nodes: Vec<&ObservedNode> = nodes.iter().collect();
        nodes.sort_by_key(|node| std::cmp::Reverse((is_own(node), node.lease)));
        let with_lease = nodes.iter().filter(|node| node.lease != LeaseState::Missing).count();
        let ask = |node: &ObservedNode| {
            let (client, name) = (self.client.clone(), node.name.clone());
            tokio::spawn(async move {
                let health = get(&client, &format!("/api/v1/nodes/{name}/proxy"), "healthz").await;
                kubelet_answer(health).map(|answer| (name, answer))
            })
        };
        let requests: Vec<_> = nodes.into_iter().take(with_lease.clamp(1, KUBELETS_ASKED)).map(ask).collect();
        let mut answers = Vec::new();
        for request in requests {
            answers.push(request.await.map_err(|error| Unobserved::Unavailable(error.to_string()))??);
        }
        // Another kubelet's answer must not hide that this node's cannot be reached.
        let is_own_unreachable = |(name, answer): &(String, KubeletAnswer)| {
            self.node.as_ref() == Some(name) && matches!(answer, KubeletAnswer::Unreachable(_))
        };
        if answers.iter().any(is_own_unreachable) {
            answers.retain(|(_, answer)| *answer != KubeletAnswer::Healthy);
        }
        answers.sort_by(|(one, _), (other, _)| one.cmp(other));
        Ok(answers)
    }

    async fn locations(&self) -> Observation<Vec<ObservedLocation>> {
        let locations: Api<DeserializeGuard<EtcdBackupLocation>> = match &self.namespace {
            Some(namespace) => Api::namespaced(self.client.clone(), namespace),
            None => Api::all(self.client.clone()),
        };
        let listed = match answer(locations.list(&ListParams::default())).await {
            Ok(listed) => listed.items,
            // Lifeboat is not installed in this cluster.
            Err(RequestFailure { code: Some(404), .. }) => Vec::new(),
            Err(failure) => return Err(failure.unobserved("list EtcdBackupLocations")),
        };
        let readable: Option<Vec<_>> = listed.into_iter().map(|location| location.0.ok()).collect();
        let readable = readable.ok_or_else(|| denied("an EtcdBackupLocation was written by another version"))?;
        Ok(readable.iter().filter_map(ObservedLocation::of).collect())
    }
}

/// A failed request, with its HTTP status if there was a response.
struct RequestFailure {
    code: Option<u16>,
    message: String,
}

impl RequestFailure {
    fn unobserved(&self, action: &str) -> Unobserved {
        match self.code {
            Some(401 | 403) => denied(format!("no permission to {action}")),
            Some(_) | None => Unobserved::Unavailable(format!("cannot {action}: {}", self.message)),
        }
    }

    /// The cause, if the API server cannot decrypt or decode what is stored. The text before it names a Secret, and
    /// people who may not list Secrets can read the result.
    fn storage_error(&self) -> Option<String> {
        let is_transient =
            ["etcdserver:", "rpc error", "context ", "imeout"].iter().any(|it| self.message.contains(it));
        let cause = self.message.rsplit(": ").next().unwrap_or_default();
        (self.code == Some(500) && !is_transient).then(|| cause.to_owned())
    }
}

fn denied(why: impl Into<String>) -> Unobserved {
    Unobserved::Denied(why.into())
}

async fn answer<T>(request: impl Future<Output = kube::Result<T>>) -> Result<T, RequestFailure> {
    match tokio::time::timeout(TIMEOUT, request).await {
        Ok(Ok(value)) => Ok(value),
        Ok(Err(kube::Error::Api(status))) => Err(RequestFailure { code: Some(status.code), message: status.message }),
        Ok(Err(error)) => Err(RequestFailure { code: None, message: with_causes(&error) }),
        Err(_elapsed) => {
            Err(RequestFailure { code: None, message: format!("no answer within {} s", TIMEOUT.as_secs()) })
        }
    }
}

async fn read<T>(action: &str, request: impl Future<Output = kube::Result<T>>) -> Observation<T> {
    answer(request).await.map_err(|failure| failure.unobserved(action))
}

async fn get(client: &Client, parent: &str, name: &str) -> Result<String, RequestFailure> {
    let request = Request::new(parent).get(name, &GetParams::default());
    answer(async { client.request_text(request.map_err(kube::Error::BuildRequest)?).await }).await
}

async fn readiness(client: Client, name: String) -> Observation<ObservedApiServer> {
    let problem = match get(&client, "", "readyz").await {
        Ok(_) => None,
        Err(failure @ RequestFailure { code: Some(401 | 403), .. }) => return Err(failure.unobserved("read /readyz")),
        Err(failure) => Some(failed_readiness_checks(&failure.message).unwrap_or(failure.message)),
    };
    Ok(ObservedApiServer { name, problem })
}

/// `/readyz` answers with a line for each check, such as `[-]etcd failed: reason withheld`.
fn failed_readiness_checks(body: &str) -> Option<String> {
    let failed: Vec<&str> = body.lines().filter_map(|line| line.strip_prefix("[-]")?.split(' ').next()).collect();
    (!failed.is_empty()).then(|| format!("/readyz fails: {}", failed.join(", ")))
}

/// The API server and the kubelet both refuse with status 403. Only the kubelet writes `Forbidden (user=…`.
fn kubelet_answer(health: Result<String, RequestFailure>) -> Observation<KubeletAnswer> {
    let Err(failure) = health else { return Ok(KubeletAnswer::Healthy) };
    let user = failure.message.split_once("Forbidden (user=").and_then(|(_, rest)| rest.split([',', ')']).next());
    // It becomes part of a command that an administrator copies.
    let is_plain = |user: &&str| user.chars().all(|it| it.is_ascii_alphanumeric() || "-_.:@".contains(it));
    match (failure.code, user) {
        (Some(403), Some(user)) => Ok(KubeletAnswer::Forbidden(Some(user).filter(is_plain).unwrap_or("USER").into())),
        (Some(403), None) => Err(failure.unobserved("get nodes/proxy")),
        _ => Ok(KubeletAnswer::Unreachable(failure.message)),
    }
}

fn lease_state(lease: &Lease) -> LeaseState {
    let held = lease.spec.as_ref().filter(|spec| spec.holder_identity.as_ref().is_some_and(|it| !it.is_empty()));
    held.and_then(|spec| spec.renew_time.as_ref()).map_or(LeaseState::Released, |time| LeaseState::Renewed(time.0))
}

fn why_not_ready(node: &Node) -> Option<String> {
    let mut conditions = node.status.iter().flat_map(|status| status.conditions.iter().flatten());
    match conditions.find(|condition| condition.type_ == "Ready") {
        Some(ready) if ready.status == "True" => None,
        Some(ready) => Some(ready.message.as_deref().unwrap_or(&ready.status).chars().take(160).collect()),
        None => Some("it has reported no status".to_owned()),
    }
}

fn endpoints(slice: &EndpointSlice) -> Vec<SocketAddr> {
    let port = slice.ports.iter().flatten().find_map(|port| u16::try_from(port.port?).ok());
    let addresses = slice.endpoints.iter().flat_map(|endpoint| &endpoint.addresses);
    addresses.filter_map(|address| Some(SocketAddr::new(address.parse().ok()?, port?))).collect()
}

fn pod_endpoint(pod: &Pod, port: u16) -> Option<SocketAddr> {
    let advertised = pod.annotations().get(ADVERTISED_ENDPOINT).and_then(|endpoint| endpoint.parse().ok());
    let host = || pod.status.as_ref()?.host_ip.as_ref()?.parse::<IpAddr>().ok();
    advertised.or_else(|| Some(SocketAddr::new(host()?, port)))
}

fn pod_readiness(pod: &Pod) -> ObservedApiServer {
    let mut conditions = pod.status.iter().flat_map(|status| status.conditions.iter().flatten());
    let is_ready = conditions.any(|condition| condition.type_ == "Ready" && condition.status == "True");
    ObservedApiServer { name: pod.name_any(), problem: (!is_ready).then(|| "its pod is not Ready".to_owned()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn failure(code: u16, message: &str) -> RequestFailure {
        RequestFailure { code: Some(code), message: message.to_owned() }
    }

    #[test]
    fn a_refusal_of_the_kubelet_is_distinguished_from_one_of_the_api_server() {
        let answer = |message| kubelet_answer(Err(failure(403, message)));
        let of_kubelet = "Forbidden (user=kube-apiserver-kubelet-client, verb=get, resource=nodes, subresource=proxy)";
        assert_eq!(answer(of_kubelet), Ok(KubeletAnswer::Forbidden("kube-apiserver-kubelet-client".into())));
        assert_eq!(answer("Forbidden (user=a;b, verb=get)"), Ok(KubeletAnswer::Forbidden("USER".into())));
        let of_api_server = r#"nodes "cp1" is forbidden: User "jo" cannot get resource "nodes/proxy""#;
        assert!(matches!(answer(of_api_server), Err(Unobserved::Denied(_))));
    }

    #[test]
    fn only_a_storage_error_means_that_secrets_are_unreadable() {
        let undecryptable = r#"unable to transform key "/registry/secrets/a/b": no matching prefix found"#;
        assert_eq!(failure(500, undecryptable).storage_error().as_deref(), Some("no matching prefix found"));
        assert_eq!(failure(500, "etcdserver: leader changed").storage_error(), None);
        assert_eq!(failure(429, "storage is (re)initializing").storage_error(), None);
    }

    #[test]
    fn the_failed_checks_of_readyz_are_named() {
        let body = "[+]ping ok\n[-]etcd failed: reason withheld\n[-]informer-sync failed: reason withheld\nfailed";
        assert_eq!(failed_readiness_checks(body).as_deref(), Some("/readyz fails: etcd, informer-sync"));
        assert_eq!(failed_readiness_checks("connection refused"), None);
    }
}
