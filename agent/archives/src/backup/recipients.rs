//! The recipients of a new backup: those of its location, unless a restore has reverted them (docs/adr/066).

use lifeboat_crds::EtcdBackupLocation;
use lifeboat_crds::backup::is_safety;
use lifeboat_crds::settings_record::RecordedEncryption;
use lifeboat_decisions::restore_hold::{EncryptionInForce, encryption_in_force};

use super::{BackupAttempt, BackupError, BackupLocationOpener};
use crate::archive::encryption::{AgeRecipients, parse_recipients};
use crate::location::settings::{SettingsError, SettingsFile};

/// The recipients from before a restore, if they replace those of `location`.
pub(super) async fn fetch_held_recipients(
    opener: &BackupLocationOpener,
    file: SettingsFile<'_>,
    location: &EtcdBackupLocation,
    attempt: &BackupAttempt,
) -> Result<Option<AgeRecipients>, BackupError> {
    let Some(recorded) = fetch_hold(opener, file, attempt).await? else { return Ok(None) };
    match encryption_in_force(&recorded, location) {
        EncryptionInForce::AsConfigured => Ok(None),
        EncryptionInForce::Earlier(encryption) => {
            tracing::warn!(
                backup = %attempt.backup_id,
                "a restore reverted spec.encryption; the backup is encrypted to the recipients from before the restore"
            );
            Ok(Some(parse_recipients(&encryption)?))
        }
        EncryptionInForce::Blocked(message) => Err(BackupError::EncryptionReverted(message)),
    }
}

async fn fetch_hold(
    opener: &BackupLocationOpener,
    file: SettingsFile<'_>,
    attempt: &BackupAttempt,
) -> Result<Option<RecordedEncryption>, SettingsError> {
    let BackupAttempt { backup_id, object, last_restore, .. } = attempt;
    let name = &object.spec.location_ref.name;
    match opener {
        BackupLocationOpener::Api(opener) => {
            let mut decision = file.compare(opener, name, async { Ok(*last_restore) }).await?;
            Ok(decision.record.encryption.remove(name).filter(|recorded| recorded.hold.is_some()))
        }
        BackupLocationOpener::Given(_) => {
            let record = match file.fetch().await {
                // Without an API this may be the last chance for a backup, or for a restore.
                Err(error @ SettingsError::Damaged { .. }) => {
                    tracing::warn!(%error, "using the encryption settings of the location file for this backup");
                    None
                }
                fetched => fetched?,
            };
            // The file of a safety backup is a copy of the object, which may come from a restore moments ago.
            let is_safety = is_safety(&object.name, backup_id.as_str(), &object.spec);
            let recorded = record.and_then(|mut record| record.encryption.remove(name));
            Ok(recorded.filter(|recorded| recorded.hold.is_some() || is_safety))
        }
    }
}
