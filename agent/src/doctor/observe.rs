//! Collects the observation. Every step has a deadline, and together they take about ten seconds at most.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use jiff::Timestamp;
use lifeboat_etcd::status::Member;
use lifeboat_master::control_plane::services::{ServiceManager, ask_systemctl};
use lifeboat_master::control_plane::units::parse_names;
use lifeboat_master::data_volume::layout::EtcdDirectories;
use lifeboat_master::host::shell_words::shell_word;
use lifeboat_master::node::NodeArguments;
use lifeboat_master::runtime::api_server::wait_ready;
use lifeboat_restore::member::decision::is_own;
use tokio::net::TcpStream;
use tokio::runtime::Handle;
use tokio::sync::oneshot;
use tokio::time::timeout;

use super::host::{Host, node_flags, read_host};
use super::local_data::{check_content, check_heads, search_members};
use super::observation::{ApiServer, LocalData, NodeFacts, Observation, Setup};
use super::probes::{Prober, Target, has_no_nodes};

const READ_HOST: Duration = Duration::from_secs(8);
const ASK_LOCAL: Duration = Duration::from_millis(1500);
const READ_DATA: Duration = Duration::from_secs(3);
const ASK_SERVICE: Duration = Duration::from_secs(3);

/// `endpoints` are client URLs of other members, from the user.
pub async fn observe(arguments: &NodeArguments, endpoints: &[String]) -> Observation {
    let host = if rustix::process::geteuid().is_root() {
        let (given, runtime) = (arguments.clone(), Handle::current());
        on_thread(READ_HOST, move || runtime.block_on(read_host(given))).await.unwrap_or(Err(Setup::TimedOut))
    } else {
        Err(Setup::NotRoot)
    };
    match host {
        Ok(host) => Box::pin(observe_host(host, arguments, endpoints)).await,
        Err(setup) => {
            let node = NodeFacts { flags: node_flags(arguments), ..NodeFacts::default() };
            Observation { time: Timestamp::now(), setup, node, ..Observation::default() }
        }
    }
}

async fn observe_host(host: Host, arguments: &NodeArguments, endpoints: &[String]) -> Observation {
    let Host { mut seen, node, place, mut targets, has_api_server, peer_certificate } = host;
    let Some(own) = &node.view.endpoint else { return seen };
    let prober = Prober { own, own_peer_urls: &node.discovery().peer_urls };
    let etcd = async {
        let heads = place.clone();
        let heads = on_thread(ASK_LOCAL, move || heads.as_ref().map(check_heads));
        let (first, heads) = tokio::join!(prober.ask_local(ASK_LOCAL), heads);
        let heads = heads.flatten().unwrap_or_default();
        let (data, stored, searched) = match &place {
            Some(place) if first.is_none() => read_stopped_data(place, &heads).await,
            _ => (heads.clone(), Vec::new(), Vec::new()),
        };
        if first.is_some_and(|status| status.has_leader() && status.members.len() > 1) {
            // Its member list is current, and saved addresses may be those of former members.
            targets.clear();
        }
        targets.extend(endpoints.iter().map(|url| Target::of_client_url(url)));
        for (members, is_unverified) in [(&stored, false), (&searched, true)] {
            let others = members.iter().filter(|member| !is_own(member, prober.own_peer_urls));
            let others = others.filter_map(|member| Target::of_member(member, own));
            targets.extend(others.map(|target| Target { is_unverified, ..target }));
        }
        let (local, responses) = prober.probe_all(targets).await;
        // If etcd responds after all, it was starting while its files were read.
        let data = if local.status().is_some() { heads } else { data };
        let peers = prober.peers(&local, data.cluster, &stored, responses);
        (local, data, peers)
    };
    let api_server =
        async { if has_api_server { check_api_server(node.api_server()).await } else { ApiServer::Absent } };
    let nodes = async { has_api_server && has_no_nodes(own, &node.discovery().registry()).await };
    let kubelet = async {
        let unit = if seen.node.is_kublr { parse_names(arguments.kublr_services()).ok()?[1] } else { "kubelet" };
        let is_relevant = node.options.root.is_host() && node.discovery().manifest.is_some();
        (is_relevant && is_stopped(unit).await).then(|| unit.to_owned())
    };
    let found = tokio::join!(etcd, api_server, nodes, kubelet);
    ((seen.local, seen.data, seen.peers), seen.api_server, seen.has_no_nodes, seen.stopped_kubelet) = found;
    seen.node.endpoint_flags = endpoints.iter().map(|url| format!(" --endpoint {}", shell_word(url))).collect();
    seen.certificates.extend(peer_certificate.filter(|_| !seen.peers.is_empty()));
    seen.certificates.sort();
    seen.certificates.dedup();
    if seen.local.serving().is_some() {
        // The kubelet reads another directory than its configuration says.
        seen.moved_etcd = None;
    }
    seen
}

/// The state of the data, the members that the database lists, and the members found by searching its bytes.
async fn read_stopped_data(place: &EtcdDirectories, heads: &LocalData) -> (LocalData, Vec<Member>, Vec<Member>) {
    let stop = Arc::new(AtomicBool::new(false));
    let content = on_thread(READ_DATA, {
        let (place, heads, stop) = (place.clone(), heads.clone(), Arc::clone(&stop));
        move || check_content(&place, &heads, &stop)
    });
    let (place, deadline) = (place.clone(), Instant::now() + READ_DATA * 3 / 4);
    let (content, searched) = tokio::join!(content, on_thread(READ_DATA, move || search_members(&place, deadline)));
    stop.store(true, Ordering::Relaxed);
    let (data, stored) = content.unwrap_or_else(|| (heads.clone(), Vec::new()));
    let searched = searched.filter(|_| stored.is_empty()).unwrap_or_default();
    (data, stored, searched)
}

/// Not `spawn_blocking`: the runtime would wait at exit for a read that hangs on a failing disk.
async fn on_thread<T: Send + 'static>(limit: Duration, work: impl FnOnce() -> T + Send + 'static) -> Option<T> {
    let (sender, receiver) = oneshot::channel();
    std::thread::Builder::new().stack_size(8 << 20).spawn(move || drop(sender.send(work()))).ok()?;
    timeout(limit, receiver).await.ok()?.ok()
}

async fn check_api_server(address: SocketAddr) -> ApiServer {
    if matches!(timeout(ASK_SERVICE, TcpStream::connect(address)).await, Ok(Err(_))) {
        ApiServer::Down
    } else if wait_ready(address, ASK_SERVICE).await {
        ApiServer::Ready
    } else {
        ApiServer::NotReady
    }
}

/// False if systemd does not know the unit or does not respond.
async fn is_stopped(unit: &str) -> bool {
    if ServiceManager::find() != ServiceManager::Systemd {
        return false;
    }
    let arguments = ["show", "--property=LoadState,ActiveState,SubState", unit];
    let Ok(Ok(shown)) = timeout(ASK_SERVICE, ask_systemctl(&arguments)).await else { return false };
    let has = |property: &str| shown.lines().any(|line| line.starts_with(property));
    !has("LoadState=not-found")
        && ["ActiveState=inactive", "ActiveState=failed", "SubState=auto-restart"].into_iter().any(has)
}
