//! Whether this host may change archives: its id stands in the cluster's `owner.json`, or somebody says that it may all
//! the same. Reads one small object and the host's own id; writes nothing.

use std::io::IsTerminal;
use std::time::Duration;

use lifeboat_cli::confirm::{Confirmation, Consent, ask_user};
use lifeboat_cli::progress::notice;
use lifeboat_master::host::identity::read_host_id;
use tokio_util::sync::CancellationToken;

use super::cluster_archives::ClusterArchives;
use super::{ArchiveError, StateArguments};
use crate::location::ownership::{OwnershipChecker, OwnershipError};

/// For how long a store that does not say whose the archives are is asked again.
const PATIENCE: Duration = Duration::from_secs(30);

/// Options of the check that this node owns the backups.
#[derive(Debug, clap::Args)]
pub struct OwnershipArguments {
    #[command(flatten)]
    pub(super) state: StateArguments,
    /// Continue even if the location's owner.json says that the backups do not belong to this node's cluster. Use this
    /// only if the cluster that owns them no longer exists, or if you administer it.
    #[arg(long)]
    although_not_owner: bool,
}

impl OwnershipArguments {
    /// Refuses where this host is not one of the cluster's.
    pub async fn check(&self, shelf: &ClusterArchives) -> Result<(), ArchiveError> {
        let Self { state: StateArguments { state_dir }, although_not_owner } = self;
        if *although_not_owner {
            return Ok(());
        }
        let ClusterArchives { store, cluster, cancel, .. } = shelf;
        let refused = |words: String| {
            ArchiveError::Refused(format!(
                "{words}; nothing was changed. Run this command on a control-plane node of cluster {cluster}. If you \
                 are sure that you want to change these backups from this machine, add --although-not-owner"
            ))
        };
        let own = read_host_id(state_dir).map_err(|error| ArchiveError::Refused(error.to_string()))?;
        let own = own.ok_or_else(|| {
            refused("this machine has no host ID, so it is not a control-plane node with a Lifeboat agent".to_owned())
        })?;
        let ownership = OwnershipChecker { store: store.as_ref(), cluster, me: &own, patience: PATIENCE, cancel };
        match ownership.check().await {
            Ok(()) => Ok(()),
            Err(OwnershipError::Store(error)) => Err(error.into()),
            Err(OwnershipError::OwnedByAnother(_)) => {
                Err(refused("this machine's host ID is not listed in the cluster's owner.json".to_owned()))
            }
            Err(OwnershipError::Unclaimed { uri }) => {
                Err(refused(format!("{uri} does not exist, so the owner of these backups is unknown")))
            }
            Err(error @ (OwnershipError::Document { .. } | OwnershipError::Damaged(_))) => {
                Err(refused(error.to_string()))
            }
        }
    }
}

/// Asks before a deletion that was requested explicitly. `Ok(false)` is a dry run.
pub async fn confirm_deletion(
    confirmation: Confirmation,
    question: &str,
    cancel: &CancellationToken,
) -> Result<bool, ArchiveError> {
    let consent = match confirmation.decided() {
        // Releases 0.1 and 0.2 also asked if only the input was a terminal, as with `| tee`.
        Some(consent) if consent != Consent::NoTerminal || !std::io::stdin().is_terminal() => consent,
        _ => cancel.run_until_cancelled(ask_user(question)).await.unwrap_or(Consent::Declined),
    };
    match consent {
        Consent::Given => Ok(true),
        Consent::DryRun => {
            notice(consent.explanation());
            Ok(false)
        }
        Consent::Declined | Consent::NoTerminal => Err(ArchiveError::Refused(consent.explanation().to_owned())),
    }
}
