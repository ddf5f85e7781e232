//! Gives `kubectl lifeboat restore reapply` the settings that a restore replaced. Reads the API and this host.

use lifeboat_archives::location::LocationOpener;
use lifeboat_crds::settings::{ReplacedSettings, SettingsRequest, settings_permit};
use lifeboat_crds::signing::{INSTALLATION_SECRET, SIGNING_KEY};
use lifeboat_master::node::{LocalMaster, NodeArguments};
use lifeboat_restore::contents::replaced_settings::read_replaced_settings;
use sha2::{Digest, Sha256};

/// Only for a caller who can read the installation's Secret, and only the settings of that Secret's namespace.
pub async fn fetch_replaced_settings(
    opener: &LocationOpener,
    host: NodeArguments,
    SettingsRequest { restore_id, permit }: SettingsRequest,
) -> Result<ReplacedSettings, String> {
    let secret = opener.fetch_secret(INSTALLATION_SECRET).await.map_err(|error| error.to_string())?.unwrap_or_default();
    let key = secret.data.as_ref().and_then(|data| data.get(SIGNING_KEY)).filter(|key| !key.0.is_empty());
    // Hashed again, so that the time of the comparison reveals nothing.
    if key.is_none_or(|key| Sha256::digest(settings_permit(&key.0, &restore_id)) != Sha256::digest(&permit)) {
        return Err(format!(
            "the request was refused: it does not confirm that you can read the Secret {INSTALLATION_SECRET}"
        ));
    }
    let node = LocalMaster::discover(host).await.map_err(|error| error.to_string())?;
    let read = tokio::task::spawn_blocking(move || read_replaced_settings(&node, &restore_id)).await;
    let mut settings = read.map_err(|error| error.to_string())?.map_err(|error| error.to_string())?;
    settings.objects.retain(|object| Some(&object.namespace) == secret.metadata.namespace.as_ref());
    Ok(settings)
}
