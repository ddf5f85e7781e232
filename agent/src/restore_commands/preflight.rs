//! `restore preflight`: what this host sees of locations, as JSON. The agent asks before a restore is approved.

use std::io::Write;
use std::path::PathBuf;

use lifeboat_restore::host_restores::HostRestoreError;
use lifeboat_restore::host_restores::preflight::preflight_locations;

/// Flags of `restore preflight`.
#[derive(Debug, clap::Args)]
pub struct PreflightArguments {
    /// UID of the cluster's kube-system namespace.
    #[arg(long)]
    cluster: String,
    /// The location files to check.
    #[arg(required = true)]
    locations: Vec<PathBuf>,
}

/// Prints one entry a location, in their order.
pub async fn run(arguments: PreflightArguments, out: &mut (dyn Write + Send)) -> Result<(), HostRestoreError> {
    let seen = preflight_locations(&arguments.cluster, &arguments.locations).await;
    Ok(writeln!(out, "{}", serde_json::to_string(&seen).map_err(std::io::Error::other)?)?)
}
