//! Configuration of the agent: flags and their environment, turned once into a validated [`AgentConfig`]. No I/O.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::PathBuf;

use lifeboat_crds::NodeName;
use lifeboat_master::host::files::HostOptions;
use lifeboat_master::node::flags::{HostArguments, non_empty};
use lifeboat_process::logging::LogArguments;
use lifeboat_storage::DIRECTORY_RESERVE_PERCENT;

/// Run the agent on a control-plane node. The chart's DaemonSet does this.
#[derive(Clone, Debug, clap::Args)]
pub struct AgentArguments {
    /// Name of the Node that the agent runs on.
    #[arg(long, env = "NODE_NAME")]
    node_name: String,
    /// Namespace to watch for Lifeboat's objects. [default: the namespace of the kubeconfig or the pod]
    #[arg(long, env = "POD_NAMESPACE")]
    namespace: Option<String>,
    /// Kubeconfig to use instead of the pod's service account.
    #[arg(long, env = "KUBECONFIG")]
    kubeconfig: Option<PathBuf>,
    /// Address on which to serve /metrics, /healthz and /readyz.
    #[arg(long, env = "LIFEBOAT_LISTEN", default_value = "0.0.0.0:8081")]
    listen: SocketAddr,
    /// Directory for the agent's state on the node, as a path in the agent's container.
    #[arg(long, env = "LIFEBOAT_STATE_DIR", default_value = "/var/lib/lifeboat")]
    state_dir: PathBuf,
    /// Directory with etcd's tools, one subdirectory per minor version, as a path in the agent's container.
    #[arg(long, env = "LIFEBOAT_TOOLS_DIR", default_value = "/opt/lifeboat/tools")]
    tools_dir: PathBuf,
    /// A directory that locations can use, as NAME=PATH. Can be repeated.
    #[arg(long = "directory", env = "LIFEBOAT_DIRECTORIES", value_name = "NAME=PATH", value_delimiter = ',',
        value_parser = parse_directory)]
    directories: Vec<(String, PathBuf)>,
    /// Percentage of a --directory's file system that backups leave free, because etcd may use the same disk. Does not
    /// apply to network file systems.
    #[arg(long, env = "LIFEBOAT_DIRECTORY_RESERVE_PERCENT", default_value_t = DIRECTORY_RESERVE_PERCENT,
        value_parser = clap::value_parser!(u64).range(0..=100))]
    directory_reserve_percent: u64,
    /// Enable restores and member repairs. Requires access to the node's processes, mounts and service manager.
    #[arg(long, env = "LIFEBOAT_RESTORE", num_args = 0..=1, default_missing_value = "true", default_value_t = false,
        action = clap::ArgAction::Set)]
    restore: bool,

    /// Include this node's control-plane keys and configuration in encrypted backups. [default: yes, except after an
    /// upgrade from 0.1.0]
    #[arg(long, env = "LIFEBOAT_CONTROL_PLANE_FILES")]
    control_plane_files: Option<bool>,
    /// The host.
    #[command(flatten)]
    host: HostArguments,
    /// Logs.
    #[command(flatten)]
    pub log: LogArguments,
}

/// The configuration of one agent.
#[derive(Clone, Debug)]
pub struct AgentConfig {
    pub node: NodeName,
    /// Namespace served; `None` means the client's own.
    pub namespace: Option<String>,
    /// Kubeconfig, if not in a pod.
    pub kubeconfig: Option<PathBuf>,
    /// Address of the health server.
    pub listen: SocketAddr,
    pub state_dir: PathBuf,
    /// etcd's tools.
    pub tools_dir: PathBuf,
    /// Directories by name.
    pub directories: BTreeMap<String, PathBuf>,
    /// What of their file systems stays free.
    pub directory_reserve_percent: u64,
    /// Whether restores are carried out, of all masters or one.
    pub restore: bool,
    /// `None` leaves it to the installation.
    pub control_plane_files: Option<bool>,
    /// The host, as flags tell it.
    pub host_arguments: HostArguments,
    /// How the host is read.
    pub host: HostOptions,
}

impl From<AgentArguments> for AgentConfig {
    fn from(arguments: AgentArguments) -> Self {
        let AgentArguments {
            node_name,
            namespace,
            kubeconfig,
            listen,
            state_dir,
            tools_dir,
            directories,
            directory_reserve_percent,
            restore,
            control_plane_files,
            host,
            log: _,
        } = arguments;
        Self {
            node: NodeName(node_name),
            // A variable that is set but empty means "not set" in every chart.
            namespace: namespace.filter(|name| !name.is_empty()),
            kubeconfig: non_empty(kubeconfig),
            listen,
            state_dir,
            tools_dir,
            directories: directories.into_iter().collect(),
            directory_reserve_percent,
            restore,
            control_plane_files,
            host_arguments: host.clone(),
            host: host.into(),
        }
    }
}

fn parse_directory(text: &str) -> Result<(String, PathBuf), String> {
    match text.split_once('=') {
        Some((name, path)) if !name.is_empty() && path.starts_with('/') => Ok((name.to_owned(), PathBuf::from(path))),
        Some(_) | None => Err("use the format NAME=/ABSOLUTE/PATH".to_owned()),
    }
}
