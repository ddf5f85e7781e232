//! The command line. No I/O; what a command does is its own room's business.

mod headings;
pub mod plugin_commands;
pub mod snapshot_argument;

use std::path::PathBuf;

use clap::{Parser, Subcommand};
use clap_complete::Shell;
use lifeboat_cli::grammar::aliases;
use lifeboat_cli::output::OutputArguments;
use lifeboat_cli::time::parse_seconds;
use lifeboat_process::version::VERSION;
use lifeboat_rebuild::RebuildArguments;

use crate::backup_commands::BackupCommand;
use crate::daemon::config::AgentArguments;
use crate::doctor::DoctorArguments;
use crate::etcd_commands::{EtcdCommand, EtcdPodAction};
use crate::etcd_pod::settings::SupervisorArguments;
use crate::install::HostInstallArguments;
use crate::kit::KitArguments;
use crate::location_commands::LocationCommand;
use crate::member_commands::MemberCommand;
use crate::restart_kubelet::RestartKubeletArguments;
use crate::restore_commands::RestoreCommand;

const AFTER_HELP: &str = "If something is wrong and you do not know what, start with `lifeboat doctor`.\n\
                          To manage schedules or to recover single objects, use `kubectl lifeboat`.";

/// Back up and restore etcd in self-hosted Kubernetes clusters.
#[derive(Debug, Parser)]
#[command(name = "lifeboat", version = VERSION, arg_required_else_help = true, after_help = AFTER_HELP)]
#[command(
    about = "Back up and restore etcd. Run it as root on a control-plane node; it works without the Kubernetes API"
)]
#[command(mut_subcommands(headings::group_flags))]
pub struct LifeboatCli {
    /// What to do.
    #[command(subcommand)]
    pub command: LifeboatCommand,
}

/// What to do.
#[derive(Debug, Subcommand)]
pub enum LifeboatCommand {
    /// Find out what is wrong with this node, and show the command that fixes it. Changes nothing.
    Doctor(Box<DoctorArguments>),
    /// Show the health of this node and of its etcd cluster.
    Status(Box<DoctorArguments>),
    /// Create, list, verify, download and delete backups.
    #[command(subcommand, aliases = aliases::BACKUP)]
    Backup(Box<BackupCommand>),
    /// Restore etcd on all control-plane nodes from a backup or a snapshot file.
    #[command(subcommand, aliases = aliases::RESTORE)]
    Restore(Box<RestoreCommand>),
    /// List the etcd members, or repair the member on this node.
    #[command(subcommand, aliases = aliases::MEMBER)]
    Member(Box<MemberCommand>),
    /// Set up a control-plane node on a bare machine from a backup, if all control-plane nodes are lost. For kubeadm
    /// clusters.
    ///
    /// Shows a plan first, and asks for confirmation. After an interruption, run the same command again to continue.
    Rebuild(Box<RebuildArguments>),
    /// Show the locations in which backups are stored.
    #[command(subcommand, aliases = aliases::LOCATION)]
    Location(Box<LocationCommand>),
    /// Write the disaster kit: the instructions, locations, members and public keys that you need if all control-plane
    /// nodes are lost. It contains no secrets.
    Kit(Box<KitArguments>),
    /// Low-level commands for this node's etcd. They match the etcd commands of the Kublr distribution.
    #[command(subcommand)]
    Etcd(Box<EtcdCommand>),
    /// Install or remove the supervisor: an optional wrapper in etcd's pod that performs a prepared restore or repair
    /// when etcd starts.
    EtcdPod(Box<EtcdPodCommand>),
    /// Install the lifeboat binary and etcd's tools on this machine. The chart does this automatically.
    Install(HostInstallArguments),
    /// Create a signing key for backups that you take on this machine. You do not need it if the Helm chart is
    /// installed: its agents already have a key.
    Keygen {
        /// Directory of Lifeboat's state on this machine.
        #[arg(long, env = "LIFEBOAT_STATE_DIR", default_value = "/var/lib/lifeboat")]
        state_dir: PathBuf,
    },
    /// Show the version of this binary.
    Version(OutputArguments),
    /// Run the agent on a control-plane node. The chart's DaemonSet does this.
    #[command(hide = true)]
    Agent(Box<AgentArguments>),
    /// Restart the kubelet on this pod's node. The operator creates such pods after a restore.
    #[command(hide = true)]
    RestartKubelet(RestartKubeletArguments),
    /// Plan or perform an EtcdRecovery. Used internally by the agent.
    #[command(hide = true, name = crate::recover_objects::RECOVER_OBJECTS)]
    RecoverObjects,
    /// Verify a backup, and send its snapshot to the plugin. Used internally by the agent.
    #[command(hide = true, name = crate::transfer::TRANSFER_BACKUP)]
    TransferBackup(Box<crate::transfer::TransferArguments>),
    /// Run a command that exits when its parent process exits. Used internally.
    #[command(hide = true, name = lifeboat_master::host::child::WITH_PARENT)]
    WithParent {
        /// ID of the parent process.
        parent: i32,
        /// The command and its arguments.
        #[arg(last = true, required = true)]
        line: Vec<std::ffi::OsString>,
    },
    /// Remove the directory of an opened backup after the process that opened it has exited. Used internally.
    #[command(hide = true, name = lifeboat_open::directory::REMOVE_AFTERWARDS)]
    RemoveAfterwards {
        /// The directory to remove.
        directory: PathBuf,
    },
    /// Run a command on the host from the agent's container. Used internally.
    #[command(hide = true, name = lifeboat_master::host::enter::ENTER_HOST)]
    EnterHost {
        /// The path of the command on the host, and its arguments.
        #[arg(last = true, required = true)]
        line: Vec<std::ffi::OsString>,
    },
    /// Print a shell completion script. Example: `source <(lifeboat completion bash)`.
    Completion {
        /// The shell to print the script for.
        shell: Shell,
    },
}

/// The supervisor, or what is to be done with it.
#[derive(Debug, clap::Args)]
#[command(args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
pub struct EtcdPodCommand {
    /// What to do; without it, run etcd.
    #[command(subcommand)]
    pub action: Option<EtcdPodAction>,
    /// How to run etcd.
    #[command(flatten)]
    pub run: SupervisorArguments,
}

/// Parses a timeout into seconds.
pub fn parse_timeout(text: &str) -> Result<u32, String> {
    let seconds = u32::try_from(parse_seconds(text)?).ok().filter(|seconds| (60..=86_400).contains(seconds));
    seconds.ok_or_else(|| "specify a duration between 1m and 24h".to_owned())
}

#[cfg(test)]
mod compatibility_tests;
#[cfg(test)]
mod reference_tests;

#[cfg(test)]
mod tests {
    use std::ffi::OsString;

    use clap::CommandFactory;
    use lifeboat_cli::grammar::noun_first;

    use super::*;

    fn parse(line: &str) -> Result<LifeboatCli, clap::Error> {
        let words = format!("lifeboat {line}").split(' ').map(OsString::from).collect();
        LifeboatCli::try_parse_from(noun_first(&LifeboatCli::command(), words))
    }

    #[test]
    fn the_command_line_is_consistent() {
        LifeboatCli::command().debug_assert();
    }

    #[test]
    fn what_users_of_kubectl_and_velero_type_is_accepted() {
        for line in [
            "status",
            "health",
            "backup protect latest -r audit",
            "backup unprotect latest",
            "restore create --from-file etcd.db",
            "doctor -o json",
            "version -o json",
            "get backups --schedule daily",
            "describe backup latest",
            "create backup before-upgrade --wait",
            "delete backup old --confirm",
            "backup create",
            "backup create --file etcd.db --transfer-timeout 5m",
            "backup create --location-name offsite --join-owners",
            "backup logs --at 2h",
            "backup verify --file etcd.db",
            "backup download latest",
            "backup pin latest",
            "backup open --at 90m --for 2h",
            "backup open --file etcd.db --close-after 60",
            "backup retention --keep-last 3 --apply --yes",
            "backup-location get",
            "location describe offsite",
            "get restores",
            "restore create --from-backup b --hold --stage-timeout 2h --outage-timeout 20m -y",
            "restore plan --from-schedule daily --cluster-member m1=https://192.0.2.1:2380",
            "restore approve b --code 3f9a-0c71 --detach",
            "restore approve --file etcd.db --skip-hash-check --lost m2 --yes",
            "restore start --file etcd.db",
            "restore join --file etcd.db --code c --etcd-version 3.6",
            "restore watch",
            "restore describe latest",
            "restore undo --dry-run",
            "restore cancel 0123456789abcdef0123",
            "restore cancel 3f9a-0c71",
            "restore cleanup 0123456789abcdef0123 --location-lost --yes",
            "rebuild --at 2h --old-nodes-gone --yes",
        ] {
            assert!(parse(line).is_ok(), "{line}: {:?}", parse(line));
        }
    }

    #[test]
    fn contradictions_are_invalid_command_lines() {
        for line in [
            "backup create Big",
            "backup create latest",
            "backup create name --file etcd.db",
            "backup open latest --file etcd.db",
            "backup open --file etcd.db --for 5",
            "backup describe --at 1h --file etcd.db",
            "backup delete b --yes --dry-run",
            "backup retention --keep-last 3 --yes",
            "restore plan b --yes",
            "restore plan b --file etcd.db",
            "restore plan b --stage-timeout 25h",
            "restore approve --file etcd.db --hold",
            "restore approve --file etcd.db --detach",
            "restore start b --latest",
            "restore start --latest --detach",
            "restore cancel nonsense",
            "rebuild b --file etcd.db --pki pki",
            "rebuild --location l.yaml --file etcd.db --pki pki",
        ] {
            assert_eq!(parse(line).err().map(|error| error.exit_code()), Some(2), "{line}");
        }
    }

    #[test]
    fn the_location_file_is_explained_only_in_the_long_help() {
        for command in ["backup create", "backup list", "restore plan", "rebuild"] {
            let explains = |flag| parse(&format!("{command} {flag}")).unwrap_err().to_string().contains("caBundleFile");
            assert_eq!((explains("-h"), explains("--help")), (false, true), "{command}");
        }
    }

    /// As the operator's pods call it.
    #[test]
    fn a_kubelet_is_restarted_unless_it_is_younger_than_a_restore() {
        let parse = |words: &[&str]| LifeboatCli::try_parse_from(["lifeboat", "restart-kubelet"].iter().chain(words));
        assert!(parse(&["--unless-since", "2026-11-24T12:00:00Z"]).is_ok());
        assert!(parse(&[]).is_err() && parse(&["--unless-since", "yesterday"]).is_err());
    }

    #[test]
    fn every_flag_of_the_agent_can_be_set_by_environment() {
        let cli = LifeboatCli::command();
        let agent = cli.find_subcommand("agent").unwrap();
        for argument in agent.get_arguments().filter(|argument| argument.get_id() != "help") {
            assert!(argument.get_env().is_some(), "--{} has no variable", argument.get_id());
        }
    }

    #[test]
    fn directories_are_names_and_absolute_paths() {
        let parse = |directory: &str| {
            LifeboatCli::try_parse_from(["lifeboat", "agent", "--node-name", "m1", "--directory", directory])
        };
        assert!(parse("nfs=/mnt/nfs,usb=/mnt/usb").is_ok());
        assert!(parse("nfs").is_err() && parse("nfs=relative").is_err() && parse("=/mnt").is_err());
    }
}
