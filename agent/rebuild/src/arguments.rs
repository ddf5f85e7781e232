//! The flags of `lifeboat rebuild`. No I/O.

use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;

use clap::{ArgMatches, Args, Command, FromArgMatches};
use lifeboat_archives::archives::{ArchiveLocationArguments, IdentityArguments};
use lifeboat_crds::BackupId;

use crate::error::RebuildError;
use crate::plan::{MasterRole, RebuildPlan};

#[derive(Debug, Args)]
pub struct RebuildArguments {
    #[command(flatten)]
    pub(crate) location: OptionalLocation,
    #[command(flatten)]
    pub(crate) identity: IdentityArguments,
    /// Which backup of the location: its backupId, or the name of its EtcdBackup. [default: latest]
    #[arg(long, conflicts_with = "file")]
    pub(crate) backup: Option<String>,
    /// Carry the plan out.
    #[arg(long)]
    pub(crate) approve: bool,
    /// Add this machine as a master to the rebuilt one at this address.
    #[arg(long, value_name = "ADDRESS", value_parser = parse_address,
        conflicts_with_all = ["endpoint", "file", "old_masters_gone", "leave_location"])]
    pub(crate) join: Option<IpAddr>,
    /// Name of this master's Node. [default: the host name]
    #[arg(long, value_name = "NAME", value_parser = parse_dns_name)]
    pub(crate) node_name: Option<String>,
    /// Address of this master. [default: the one from which it would reach the old masters]
    #[arg(long)]
    pub(crate) address: Option<IpAddr>,
    /// Where workers and people reach the API from now on. [default: where they did]
    #[arg(long, value_name = "HOST[:PORT]", value_parser = parse_endpoint)]
    pub(crate) endpoint: Option<String>,
    /// An address that the old API server advertised and that must stay, because it is virtual. [default: detected]
    #[arg(long, value_name = "ADDRESS", value_delimiter = ',')]
    pub(crate) keep_address: Vec<IpAddr>,
    /// An address of the old node, to be replaced by this machine's in the static pods. [default: detected]
    #[arg(long, value_name = "ADDRESS", value_delimiter = ',')]
    pub(crate) replace_address: Vec<IpAddr>,
    /// A snapshot of etcd, instead of a location.
    #[arg(long, requires = "pki")]
    pub(crate) file: Option<PathBuf>,
    /// A copy of an old master's /etc/kubernetes/pki, for the keys that the backup lacks.
    #[arg(long, value_name = "DIR")]
    pub(crate) pki: Option<PathBuf>,
    /// The API servers' encryption configuration, instead of the backup's.
    #[arg(long, value_name = "FILE")]
    pub(crate) encryption_provider_config: Option<PathBuf>,
    /// Rebuild even if the encryption configuration cannot read the backup's Secrets or other objects.
    #[arg(long)]
    pub(crate) allow_unreadable_data: bool,
    /// For kubeadm: an InitConfiguration with this machine's nodeRegistration (CRI socket, flags of the kubelet). A
    /// ClusterConfiguration or KubeletConfiguration in it is used instead of the backup's. A node-ip or provider-id in
    /// it must be this machine's.
    #[arg(long, value_name = "FILE")]
    pub(crate) kubeadm_config: Option<PathBuf>,
    /// Checks of kubeadm that may fail, as for `kubeadm init`.
    #[arg(long, value_name = "CHECKS", value_delimiter = ',')]
    pub(crate) ignore_preflight_errors: Vec<String>,
    /// Go on although something answers at the endpoint or at an old master's address. If that is the old control
    /// plane, there will be two.
    #[arg(long)]
    pub(crate) old_masters_gone: bool,
    /// For a drill: take over no location, so that the real masters go on backing up. This machine must reach nothing
    /// of the real cluster but its store.
    #[arg(long)]
    pub(crate) leave_location: bool,
    /// Directory of Lifeboat's state on this host, as agent.stateDir in the chart's values.
    #[arg(long, value_name = "DIR", env = "LIFEBOAT_STATE_DIR", default_value = "/var/lib/lifeboat")]
    pub(crate) state_dir: PathBuf,
    /// Directory of etcd's tools by minor version. Without them, those of etcd's image are used.
    #[arg(long, value_name = "DIR", env = "LIFEBOAT_TOOLS_DIR", default_value = "/opt/lifeboat/tools")]
    pub(crate) tools_dir: PathBuf,
}

/// `--location` and its flags, unless files stand in for it.
#[derive(Debug)]
pub struct OptionalLocation(pub Option<ArchiveLocationArguments>);

impl FromArgMatches for OptionalLocation {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        matches
            .contains_id("location")
            .then(|| ArchiveLocationArguments::from_arg_matches(matches))
            .transpose()
            .map(Self)
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

impl Args for OptionalLocation {
    fn augment_args(command: Command) -> Command {
        ArchiveLocationArguments::augment_args(command).mut_arg("location", |location| {
            location.required(false).required_unless_present("pki").conflicts_with("file")
        })
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl RebuildArguments {
    /// The location that this node is meant to write backups to, and the directory with the node's identity.
    pub fn backup_target(&self) -> Option<(&ArchiveLocationArguments, &std::path::Path)> {
        Some((self.location.0.as_ref().filter(|_| !self.leave_location)?, &self.state_dir))
    }

    /// Refuses flags that ask for something else than the rebuild that was begun here.
    pub(crate) fn check_same(&self, plan: &RebuildPlan) -> Result<(), RebuildError> {
        let (is_first, leaves_locations) = match &plan.role {
            MasterRole::First(first) => (true, first.leaves_locations),
            MasterRole::Joining { .. } => (false, false),
        };
        let planned = plan.backup.as_ref();
        let is_other_backup = |wanted: &String| match wanted.parse::<BackupId>() {
            Ok(id) => planned.is_none_or(|backup| backup.id != id),
            Err(_) => wanted != "latest" && planned.is_none_or(|backup| backup.name != *wanted),
        };
        let differences = [
            ("--join", self.join.is_some() == is_first),
            ("--backup", self.backup.as_ref().is_some_and(is_other_backup)),
            ("--location", self.location.0.is_some() != planned.is_some()),
            ("--node-name", self.node_name.as_ref().is_some_and(|name| *name != plan.machine.name)),
            ("--address", self.address.is_some_and(|address| address != plan.machine.address)),
            ("--endpoint", self.endpoint.as_ref().is_some_and(|endpoint| *endpoint != plan.endpoint)),
            (
                "--keep-address",
                self.keep_address.iter().any(|address| plan.details.replaced_addresses.contains(address)),
            ),
            (
                "--replace-address",
                self.replace_address.iter().any(|address| plan.details.virtual_addresses.contains(address)),
            ),
            ("--leave-location", self.leave_location && !leaves_locations),
        ];
        match differences.into_iter().find(|(_, differs)| *differs) {
            None => Ok(()),
            Some((flag, _)) => Err(RebuildError::Refused(format!(
                "{flag} differs from the plan above, which was begun on this machine. To go on, give the flags of \
                 that plan. {}",
                plan.how_to_start_over()
            ))),
        }
    }
}

pub fn parse_dns_name(text: &str) -> Result<String, String> {
    let name = text.trim().to_ascii_lowercase();
    let is_label = |label: &str| {
        let is_plain = label.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
        is_plain && !label.is_empty() && label.trim_matches('-') == label
    };
    let is_name = name.len() <= 253 && name.split('.').all(is_label);
    is_name.then_some(name).ok_or_else(|| format!("{text:?} is not a DNS name (letters, digits, dashes and dots)"))
}

/// Messages name masters with their ports.
fn parse_address(text: &str) -> Result<IpAddr, std::net::AddrParseError> {
    text.parse::<SocketAddr>().map(|socket| socket.ip()).or_else(|_| text.parse())
}

fn parse_endpoint(text: &str) -> Result<String, String> {
    endpoint_with_port(text, 6443)
}

/// `HOST:PORT`, from that, a host alone, or a URL.
pub fn endpoint_with_port(text: &str, default_port: u16) -> Result<String, String> {
    let text = text.trim().trim_start_matches("https://").trim_end_matches('/');
    let alone = text.trim_matches(['[', ']']).parse().map(|address| SocketAddr::new(address, default_port));
    if let Ok(socket) = text.parse::<SocketAddr>().or(alone) {
        return Ok(socket.to_string());
    }
    let (host, port) = match text.rsplit_once(':') {
        Some((host, port)) => (host, port.parse().map_err(|_| format!("{text:?} is not HOST:PORT"))?),
        None => (text, default_port),
    };
    Ok(format!("{}:{port}", parse_dns_name(host)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_endpoint_is_read_as_people_write_it() {
        for (text, endpoint) in [
            ("API.example.org", "api.example.org:6443"),
            ("https://api.example.org:8443/", "api.example.org:8443"),
            ("192.0.2.1", "192.0.2.1:6443"),
            ("2001:db8::1", "[2001:db8::1]:6443"),
            ("[2001:db8::1]:443", "[2001:db8::1]:443"),
        ] {
            assert_eq!(parse_endpoint(text).as_deref(), Ok(endpoint));
        }
        for text in ["", "http://api:80", "api:port", "a b", "api'; reboot", "-api", "api:70000"] {
            assert!(parse_endpoint(text).is_err(), "{text}");
        }
    }
}
