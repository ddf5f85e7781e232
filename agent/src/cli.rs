//! The command line. No I/O; what a command does is its own room's business.

use std::path::PathBuf;

use clap::{Parser, Subcommand};
use clap_complete::Shell;

use crate::daemon::config::AgentArguments;
use crate::etcd_commands::{BackupCreateArguments, EtcdCommand, EtcdPodAction};
use crate::etcd_pod::settings::SupervisorArguments;
use crate::install::HostInstallArguments;
use crate::kit::KitArguments;
use crate::open_command::OpenArguments;
use crate::restart_kubelet::RestartKubeletArguments;
use crate::restore_commands::RestoreCommand;
use lifeboat_archives::archives::ArchiveCommand;
use lifeboat_process::version::VERSION;
use lifeboat_rebuild::RebuildArguments;

/// Back up and restore etcd in self-hosted Kubernetes clusters.
#[derive(Debug, Parser)]
#[command(name = "lifeboat", version = VERSION, about, arg_required_else_help = true)]
pub struct LifeboatCli {
    /// What to do.
    #[command(subcommand)]
    pub command: LifeboatCommand,
}

/// What to do.
#[derive(Debug, Subcommand)]
pub enum LifeboatCommand {
    /// Run the agent on a control-plane node. The chart's DaemonSet does this.
    Agent(Box<AgentArguments>),
    /// Create, list, verify, download, pin and delete backups in a location. Works without the Kubernetes API.
    #[command(subcommand)]
    Backup(Box<BackupCommand>),
    /// Create a signing key for backups that you take on this machine without an agent. Agents use the installation's
    /// key.
    Keygen {
        /// Directory of Lifeboat's state on this machine.
        #[arg(long, env = "LIFEBOAT_STATE_DIR", default_value = "/var/lib/lifeboat")]
        state_dir: PathBuf,
    },
    /// Install the lifeboat binary and etcd's tools on this machine. The chart does this automatically.
    Install(HostInstallArguments),
    /// Back up, restore or repair etcd on this control-plane node. Works without the Kubernetes API.
    #[command(subcommand)]
    Etcd(Box<EtcdCommand>),
    /// Restore etcd on all control-plane nodes from a backup. Works without the Kubernetes API.
    #[command(subcommand)]
    Restore(Box<RestoreCommand>),
    /// Set up a control-plane node on a bare machine from a backup, if all control-plane nodes are lost. For kubeadm
    /// clusters.
    ///
    /// Shows a plan first. Add --yes to start the rebuild. After an interruption, run the same command again to
    /// continue.
    Rebuild(Box<RebuildArguments>),
    /// Write the disaster kit: the instructions, locations, members and public keys that you need if all control-plane
    /// nodes are lost. It contains no secrets.
    Kit(Box<KitArguments>),
    /// Install or remove Lifeboat's supervisor in etcd's pod.
    EtcdPod(Box<EtcdPodCommand>),
    /// Restart the kubelet on this pod's node. The operator creates such pods after a restore.
    #[command(hide = true)]
    RestartKubelet(RestartKubeletArguments),
    /// Plan or perform an EtcdRecovery. Used internally by the agent.
    #[command(hide = true, name = crate::recover_objects::RECOVER_OBJECTS)]
    RecoverObjects,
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

/// What to do with archives.
#[derive(Debug, Subcommand)]
pub enum BackupCommand {
    /// Back up this node's etcd to a location. Run it as root on a control-plane node.
    Create(Box<BackupCreateArguments>),
    /// Open a backup for reading, with a temporary API server that is isolated from the cluster. Press Ctrl-C to close
    /// the backup; by default it closes after an hour.
    ///
    /// Run it as root on a control-plane node, or on another machine that has the etcd and kube-apiserver binaries.
    /// Works without the Kubernetes API.
    Open(Box<OpenArguments>),
    /// Wherever the location can be reached from.
    #[command(flatten)]
    Archives(Box<ArchiveCommand>),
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

#[cfg(test)]
mod tests {
    use super::*;
    use clap::CommandFactory;

    #[test]
    fn the_command_line_is_consistent() {
        LifeboatCli::command().debug_assert();
    }

    #[test]
    fn a_backup_is_created_in_a_location_alone() {
        let parse = |words: &[&str]| LifeboatCli::try_parse_from(["lifeboat", "backup", "create"].iter().chain(words));
        assert!(parse(&["--location", "l.yaml", "--transfer-seconds", "9"]).is_ok());
        assert!(parse(&[]).is_err() && parse(&["--location", "l.yaml", "--file", "x.db"]).is_err());
    }

    #[test]
    fn a_backup_is_opened_from_a_location_or_a_file() {
        let parse = |words: &str| {
            LifeboatCli::try_parse_from(["lifeboat", "backup", "open"].into_iter().chain(words.split(' ')))
        };
        for (words, is_good) in [
            ("latest --location l.yaml", true),
            ("latest --location l.yaml --identity key --close-after 60", true),
            ("--file etcd.db", true),
            ("latest", false),
            ("latest --location l.yaml --file etcd.db", false),
            ("--file etcd.db --close-after 5", false),
        ] {
            let parsed = parse(words);
            assert_eq!(parsed.is_ok(), is_good, "{words}: {parsed:?}");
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
