//! Everything that the doctor knows about a node, and the questions that the decision asks about it. No I/O.

use std::path::PathBuf;

use jiff::Timestamp;
use lifeboat_etcd::status::{EtcdClusterId, EtcdMemberId, MemberStatus};
use lifeboat_protocol::file::PendingRestore;
use lifeboat_restore::member::decision::is_own;

#[derive(Clone, Debug, Default)]
pub struct Observation {
    pub time: Timestamp,
    pub setup: Setup,
    pub node: NodeFacts,
    pub local: MemberState,
    pub data: LocalData,
    /// The other members of this node's cluster, and any other etcd that responded at a known address.
    pub peers: Vec<Peer>,
    /// The local member serves a Kubernetes cluster without any Node object.
    pub has_no_nodes: bool,
    /// The fullest of the file systems with etcd's data and WAL.
    pub disk: Option<Disk>,
    /// With the time at which each expires, earliest first.
    pub certificates: Vec<(Timestamp, PathBuf)>,
    /// A certificate of etcd or the API server that is missing or is not a certificate.
    pub unreadable_certificate: Option<PathBuf>,
    /// The kubelet's systemd unit, if it is not running.
    pub stopped_kubelet: Option<String>,
    pub moved_etcd: Option<MovedManifests>,
    /// The manifests of the API server, the controller manager and the scheduler.
    pub moved_others: Option<MovedManifests>,
    pub api_server: ApiServer,
    /// Why the guard keeps etcd stopped.
    pub guard_hold: Option<String>,
    pub operation: Option<Operation>,
    /// A restore from a file that has not stopped anything yet.
    pub staging: Option<FileRestoreFacts>,
    pub last_restore: Option<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Setup {
    #[default]
    Found,
    NotRoot,
    /// Reading the node's configuration took too long.
    TimedOut,
    /// `restore create --file` is in progress, and may hold the manifests. With the disk of etcd's data.
    RestoringFile(Box<FileRestoreFacts>, Option<Disk>),
    /// No static pods and no etcd data. The path is the manifest directory.
    Bare(PathBuf),
    /// Why Lifeboat cannot contact an etcd on this node.
    NotFound(String),
}

/// A restore that was started with `restore create --file`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FileRestoreFacts {
    pub log: PathBuf,
    /// The command that continues it, if no process is working on it.
    pub resume_command: Option<String>,
}

/// What is needed to fill in commands for this node.
#[derive(Clone, Debug, Default)]
pub struct NodeFacts {
    pub name: String,
    pub peer_urls: Vec<String>,
    pub data_dir: PathBuf,
    pub is_kublr: bool,
    pub is_supervised: bool,
    /// kubeadm no longer needs crictl, so a node may lack it.
    pub has_crictl: bool,
    pub quota: Option<i64>,
    /// Flags that every `lifeboat` command needs on this node, each with a leading space.
    pub flags: String,
    /// The `--endpoint` flags that the user passed, each with a leading space.
    pub endpoint_flags: String,
    /// A command line that runs etcdctl against the local member.
    pub etcdctl: String,
    pub saved_locations: Vec<String>,
    /// A file that does not exist yet, for a copy of this node's data.
    pub rescue_file: PathBuf,
    /// Why Lifeboat cannot repair or restore on this platform.
    pub unsupported: Option<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum MemberState {
    Responds(Box<MemberStatus>),
    /// Only the peer port responds. An etcd that starts without quorum does not serve clients.
    Starting(EtcdClusterId),
    /// The machine refuses the connection, so etcd is not running.
    Down,
    /// No response: the machine, the network or the process may be at fault.
    #[default]
    Unreachable,
    /// A certificate was rejected or cannot be read, so the state of the member is unknown.
    Rejected(String),
}

impl MemberState {
    pub fn status(&self) -> Option<&MemberStatus> {
        if let Self::Responds(status) = self { Some(status) } else { None }
    }

    /// The status of a voting member that has a leader, which proves that its cluster has quorum.
    pub fn serving(&self) -> Option<&MemberStatus> {
        self.status().filter(|status| status.has_leader() && !status.is_learner)
    }

    pub fn cluster(&self) -> Option<EtcdClusterId> {
        if let Self::Starting(cluster) = self { Some(*cluster) } else { Some(self.status()?.cluster_id) }
    }
}

#[derive(Clone, Debug, Default)]
pub struct Peer {
    pub name: String,
    /// Absent if no member list has this peer.
    pub id: Option<EtcdMemberId>,
    pub is_learner: bool,
    pub client_url: String,
    pub state: MemberState,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LocalData {
    pub database: Database,
    pub wal: Wal,
    /// The cluster that the WAL belongs to.
    pub cluster: Option<EtcdClusterId>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Database {
    /// No damage was found, but the file is in use, unreadable, or too large to verify in time.
    #[default]
    Unverified,
    Intact {
        revision: i64,
    },
    /// There is no file, or nothing was ever written to it.
    Missing,
    Damaged(String),
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Wal {
    #[default]
    Present,
    Missing,
    Damaged,
}

impl LocalData {
    /// Whether a restore could use the database. A restore needs no WAL.
    pub const fn has_database(&self) -> bool {
        matches!(self.database, Database::Unverified | Database::Intact { .. })
    }

    /// Whether etcd cannot start from this data.
    pub fn is_broken(&self) -> bool {
        !self.has_database() || self.wal != Wal::Present
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Disk {
    pub path: PathBuf,
    pub free_bytes: u64,
    pub is_out_of_inodes: bool,
    pub is_read_only: bool,
}

impl Disk {
    /// etcd allocates WAL files of 64 MB, and keeps a spare one.
    pub const fn is_full(&self) -> bool {
        self.free_bytes < 128 << 20 || self.is_out_of_inodes
    }
}

#[derive(Clone, Debug, Default)]
pub struct MovedManifests {
    pub files: Vec<PathBuf>,
    /// The directory that the kubelet reads.
    pub directory: PathBuf,
    /// The files are copies that an earlier restore has kept.
    pub are_copies: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ApiServer {
    /// This node has no manifest for one.
    #[default]
    Absent,
    Ready,
    NotReady,
    Down,
}

#[derive(Clone, Debug)]
pub enum Operation {
    Restore {
        id: String,
        state: RestoreState,
        progress: String,
    },
    FileRestore(PendingRestore),
    Repair {
        progress: String,
    },
    /// The journals cannot be read, so an operation may be in progress.
    Unreadable(String),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RestoreState {
    Running,
    /// Its executor is not running.
    Interrupted,
    InDoubt,
    /// It waits for `restore release`.
    Held,
}

impl Observation {
    pub fn own_cluster(&self) -> Option<EtcdClusterId> {
        self.local.cluster().or(self.data.cluster)
    }

    pub fn own_revision(&self) -> Option<i64> {
        match (self.local.status(), &self.data.database) {
            (Some(status), _) => Some(status.revision),
            (None, Database::Intact { revision }) => Some(*revision),
            (None, _) => None,
        }
    }

    /// Whether a peer is known to run another cluster than this node.
    pub fn is_foreign(&self, peer: &Peer) -> bool {
        matches!((self.own_cluster(), peer.state.cluster()), (Some(own), Some(other)) if own != other)
    }

    /// The serving peer with the highest revision, among the foreign peers or among the others.
    pub fn serving_peer(&self, is_foreign: bool) -> Option<(&Peer, &MemberStatus)> {
        let peers = self.peers.iter().filter(|peer| self.is_foreign(peer) == is_foreign);
        peers.filter_map(|peer| Some((peer, peer.state.serving()?))).max_by_key(|(_, status)| status.revision)
    }

    /// The serving peer whose cluster a repair would join.
    pub fn repair_source(&self) -> Option<(&Peer, &MemberStatus)> {
        self.serving_peer(false).or_else(|| self.serving_peer(true))
    }

    pub fn is_listed_by(&self, cluster: &MemberStatus) -> bool {
        cluster.members.iter().any(|member| is_own(member, &self.node.peer_urls))
    }

    /// The other members of `cluster` that are not serving. A repair needs all of them.
    pub fn unhealthy_members(&self, cluster: &MemberStatus) -> Vec<String> {
        let serving = || self.peers.iter().filter_map(|peer| peer.state.serving());
        let is_serving = |id| serving().any(|status| status.member_id == id && status.cluster_id == cluster.cluster_id);
        let others = cluster.members.iter().filter(|member| !is_own(member, &self.node.peer_urls));
        let unhealthy = others.filter(|member| !is_serving(member.id));
        unhealthy
            .map(|member| if member.name.is_empty() { member.id.to_string() } else { member.name.clone() })
            .collect()
    }

    pub fn expired_certificates(&self) -> impl Iterator<Item = &(Timestamp, PathBuf)> {
        self.certificates.iter().filter(|(expiry, _)| *expiry < self.time)
    }

    /// The rest of a sentence that begins with the name of the peer.
    pub fn describe_peer(&self, peer: &Peer) -> &'static str {
        if self.is_foreign(peer) { "is in another cluster" } else { describe_state(&peer.state) }
    }

    /// One sentence about all peers.
    pub fn describe_peers(&self) -> String {
        let are_all_serving = self.peers.iter().all(|peer| peer.state.serving().is_some() && !self.is_foreign(peer));
        match self.peers.len() {
            0 => "This node knows of no other member.".to_owned(),
            1 if are_all_serving => "The other member is serving.".to_owned(),
            2 if are_all_serving => "The other two members are serving.".to_owned(),
            count if are_all_serving => format!("The other {count} members are serving."),
            _ => {
                let states = self.peers.iter().map(|peer| format!("{} {}", peer.name, self.describe_peer(peer)));
                format!("Seen from this node, {}.", list(states))
            }
        }
    }
}

pub fn describe_state(state: &MemberState) -> &'static str {
    match state {
        MemberState::Responds(status) if status.is_learner => "is a learner that is catching up",
        MemberState::Responds(status) if status.has_leader() => "is serving",
        MemberState::Responds(_) => "has no leader",
        MemberState::Starting(_) => "is running but does not serve clients",
        MemberState::Down => "is down",
        MemberState::Unreachable => "does not respond",
        MemberState::Rejected(_) => "cannot be checked because of a certificate error",
    }
}

/// `a, b and c`.
pub fn list(items: impl IntoIterator<Item = impl Into<String>>) -> String {
    let items: Vec<String> = items.into_iter().map(Into::into).collect();
    match items.split_last() {
        Some((last, rest)) if !rest.is_empty() => format!("{} and {last}", rest.join(", ")),
        _ => items.concat(),
    }
}
