//! The flags of `lifeboat rebuild`. No I/O.

use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;

use clap::error::ErrorKind;
use clap::{ArgMatches, Args, Command, FromArgMatches};
use jiff::Timestamp;
use lifeboat_archives::archives::{ArchiveError, ArchiveLocationArguments, IdentityArguments};
use lifeboat_cli::confirm::Confirmation;
use lifeboat_cli::selector::{BackupSelector, LATEST, WantedBackup};

use crate::error::RebuildError;
use crate::plan::{MasterRole, RebuildPlan};

#[derive(Debug, Args)]
#[command(mut_arg("backup", |backup| backup.help("Name or ID of the backup [default: latest]")))]
pub struct RebuildArguments {
    #[command(flatten)]
    pub(crate) backup: BackupSelector,
    #[command(flatten)]
    pub(crate) location: OptionalLocation,
    #[command(flatten)]
    pub(crate) identity: IdentityArguments,
    #[command(flatten)]
    confirmation: Confirmation,
    /// The spelling of --yes in release 0.2.
    #[arg(long, hide = true)]
    approve: bool,
    /// Add this machine as a further control-plane node, by joining the already rebuilt node at this address.
    #[arg(long, value_name = "ADDRESS", value_parser = parse_address,
        conflicts_with_all = ["endpoint", "file", "old_masters_gone", "leave_location"])]
    pub(crate) join: Option<IpAddr>,
    /// Name of this machine's Node object. [default: the host name]
    #[arg(long, value_name = "NAME", value_parser = parse_dns_name)]
    pub(crate) node_name: Option<String>,
    /// IP address of this machine. [default: the address that this machine would use to reach the old nodes]
    #[arg(long)]
    pub(crate) address: Option<IpAddr>,
    /// New API endpoint for worker nodes and users. [default: the old endpoint]
    #[arg(long, value_name = "HOST[:PORT]", value_parser = parse_endpoint)]
    pub(crate) endpoint: Option<String>,
    /// Virtual IP address that the old API server advertised, and that must not be replaced. [default: detected]
    #[arg(long, value_name = "ADDRESS", value_delimiter = ',')]
    pub(crate) keep_address: Vec<IpAddr>,
    /// An address of the old node. In the static pods, it is replaced with this machine's address. [default: detected]
    #[arg(long, value_name = "ADDRESS", value_delimiter = ',')]
    pub(crate) replace_address: Vec<IpAddr>,
    /// etcd snapshot file to rebuild from, instead of a backup in a location.
    #[arg(long, value_name = "SNAPSHOT", requires = "pki", conflicts_with_all = BackupSelector::ARGUMENTS)]
    pub(crate) file: Option<PathBuf>,
    /// Copy of /etc/kubernetes/pki from an old control-plane node. It provides the keys that are not in the backup.
    #[arg(long, value_name = "DIR")]
    pub(crate) pki: Option<PathBuf>,
    /// Encryption configuration for the API server, to use instead of the one in the backup.
    #[arg(long, value_name = "FILE")]
    pub(crate) encryption_provider_config: Option<PathBuf>,
    /// Rebuild even if the encryption configuration cannot read the backup's Secrets or other objects.
    #[arg(long)]
    pub(crate) allow_unreadable_data: bool,
    /// kubeadm configuration file with an InitConfiguration for this machine's nodeRegistration (CRI socket, kubelet
    /// flags). If the file has a ClusterConfiguration or KubeletConfiguration, it is used instead of the one in the
    /// backup. If the file sets node-ip or provider-id, the values must be those of this machine.
    #[arg(long, value_name = "FILE")]
    pub(crate) kubeadm_config: Option<PathBuf>,
    /// kubeadm preflight checks whose errors are ignored, as in `kubeadm init`.
    #[arg(long, value_name = "CHECKS", value_delimiter = ',')]
    pub(crate) ignore_preflight_errors: Vec<String>,
    /// Continue even if a server responds at the API endpoint or at the address of an old control-plane node. If that
    /// server is the old control plane, you will have two control planes.
    #[arg(long = "old-nodes-gone", alias = "old-masters-gone")]
    pub(crate) old_masters_gone: bool,
    /// For a test: keep the owner of the backup locations unchanged. By default the rebuilt cluster becomes their
    /// owner, and the original cluster can no longer write backups. Test on a machine that can reach the backup
    /// storage, but nothing else in the original cluster.
    #[arg(long)]
    pub(crate) leave_location: bool,
    /// Directory for Lifeboat's state on this host. Use the same path as agent.stateDir in the chart's values.
    #[arg(long, value_name = "DIR", env = "LIFEBOAT_STATE_DIR", default_value = "/var/lib/lifeboat")]
    pub(crate) state_dir: PathBuf,
    /// Directory with the etcd tools, in one subdirectory per minor version. If they are missing, the tools in the etcd
    /// image are used.
    #[arg(long, value_name = "DIR", env = "LIFEBOAT_TOOLS_DIR", default_value = "/opt/lifeboat/tools")]
    pub(crate) tools_dir: PathBuf,
}

/// `--location` and its flags, unless files stand in for it.
#[derive(Debug)]
pub struct OptionalLocation(pub Option<ArchiveLocationArguments>);

impl FromArgMatches for OptionalLocation {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let mut location = ArchiveLocationArguments::from_arg_matches(matches)?;
        if let Some(state_dir) = matches.get_one::<PathBuf>("state_dir") {
            location.use_state_dir(state_dir);
        }
        if matches.contains_id("file") {
            let conflict = |error| clap::Error::raw(ErrorKind::ArgumentConflict, error);
            return location.refuse_with_file().map(|()| Self(None)).map_err(conflict);
        }
        // A further node can join with --pki alone.
        let joins_from_files = matches.contains_id("join") && matches.contains_id("pki");
        Ok(Self((location.is_given() || !joins_from_files).then_some(location)))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

impl Args for OptionalLocation {
    fn augment_args(command: Command) -> Command {
        ArchiveLocationArguments::augment_args(command)
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl RebuildArguments {
    pub(crate) fn wanted_backup(&self) -> Result<WantedBackup, RebuildError> {
        let wanted = self.backup.filter.wanted(self.backup.name().or(Some(LATEST)), Timestamp::now());
        wanted.map_err(|message| RebuildError::archive(ArchiveError::Usage(message)))
    }

    pub(crate) const fn confirmation(&self) -> Confirmation {
        Confirmation { yes: self.confirmation.yes || self.approve, ..self.confirmation }
    }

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
        let is_other_backup = match self.wanted_backup()? {
            WantedBackup::Named(name) => planned.is_none_or(|backup| backup.id.as_str() != name && backup.name != name),
            WantedBackup::Newest { at, schedule } => planned.is_some_and(|backup| {
                at.is_some_and(|at| backup.time.as_second() > at.as_second())
                    || (schedule.is_some() && backup.schedule != schedule)
            }),
        };
        let differences = [
            ("--join", self.join.is_some() == is_first),
            ("the backup", is_other_backup),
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
                "{flag} does not match the plan above, which was already started on this machine. To continue that \
                 rebuild, use the same flags as before. {}",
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
