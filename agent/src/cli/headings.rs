//! Moves the flags that are rarely needed under headings, so that the help of each command starts with the others.

use clap::{Arg, Command};

/// Each heading with the IDs of its arguments, which many commands share.
const HEADINGS: [(&str, &[&str]); 2] = [
    (
        "Advanced location options",
        &["location_name", "cluster", "trust_keys", "host_keys", "although_not_owner", "join_owners"],
    ),
    (
        "Node options (usually detected)",
        &[
            "host_root",
            "manifest_dir",
            "etcd_endpoint",
            "etcd_ca",
            "etcd_cert",
            "etcd_key",
            "data_dir",
            "kublr_services",
            "state_dir",
            "tools_dir",
        ],
    ),
];

pub fn group_flags(command: Command) -> Command {
    let group = |flag: Arg| match HEADINGS.iter().find(|(_, ids)| ids.contains(&flag.get_id().as_str())) {
        Some((heading, _)) if flag.get_help_heading().is_none() => flag.help_heading(*heading),
        _ => flag,
    };
    command.mut_args(group).mut_subcommands(group_flags)
}
