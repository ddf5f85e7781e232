//! `restore cancel` and `restore release`: wishes that the executor of this master reads.

use std::io::Write;

use lifeboat_crds::order::RestoreId;
use lifeboat_master::node::NodeArguments;
use lifeboat_restore::host_restores::HostRestoreError;
use lifeboat_restore::host_restores::administrator::{self, RELEASE};
use lifeboat_restore::host_restores::local_status::only_open;
use lifeboat_restore::host_restores::restore_host::discover_restore_host;

/// Flags of `restore cancel` and `restore release`.
#[derive(Debug, clap::Args)]
pub struct RestoreRequestArguments {
    /// ID of the restore, if more than one is in progress on this node.
    #[arg(long, value_name = "ID")]
    restore: Option<RestoreId>,
    #[command(flatten)]
    site: NodeArguments,
}

pub async fn run(
    arguments: RestoreRequestArguments,
    name: &str,
    out: &mut (dyn Write + Send),
) -> Result<(), HostRestoreError> {
    let RestoreRequestArguments { restore, site } = arguments;
    let site = discover_restore_host(site).await?;
    let standing = only_open(&site, restore.as_ref())?;
    if name == RELEASE && !standing.holds_before_release {
        return Err(HostRestoreError::Refused(
            "this restore was started without holdBeforeRelease (--hold), so it does not need to be released"
                .to_owned(),
        ));
    }
    administrator::write_administrator_request(standing.directory.root(), name)?;
    let words = if name == RELEASE {
        "this node starts its control plane as soon as the restore is committed. Run this command on every other \
         control-plane node too"
    } else {
        "cancellation requested. All nodes roll back to the old data, unless they have already committed the restore. \
         See `lifeboat restore list` for the result"
    };
    writeln!(out, "{words}")?;
    Ok(())
}
