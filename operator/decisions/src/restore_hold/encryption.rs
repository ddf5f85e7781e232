//! Whether a restored location names a recipient that had been removed, or has lost its encryption. Pure.

use lifeboat_crds::EtcdBackupLocation;
use lifeboat_crds::location::EncryptionSpec;
use lifeboat_crds::settings_record::{RecordedEncryption, RestoreHold, SettingsRecord};

use super::{Comparison, short_digest, version_of};

/// Removed recipients that the record remembers.
const MOST_REMOVED: usize = 1_024;
/// Characters of a recipient in a message: all of a classic one. Post-quantum recipients have about 2,000.
const SHOWN_LENGTH: usize = 62;

/// How a new backup is encrypted.
#[derive(Clone, Debug, PartialEq)]
pub enum EncryptionInForce {
    /// As the location says.
    AsConfigured,
    /// To the recipients from before the restore.
    Earlier(EncryptionSpec),
    /// No backup may be written; the message says why.
    Blocked(String),
}

/// How a backup is encrypted, given the record of its location.
pub fn encryption_in_force(recorded: &RecordedEncryption, location: &EtcdBackupLocation) -> EncryptionInForce {
    let blocked = |why: &str| EncryptionInForce::Blocked(format!("{} {why}", describe(recorded, location)));
    if !is_encryption_weakened(recorded, location) {
        EncryptionInForce::AsConfigured
    } else if recorded.unverified {
        blocked("No backups are written, because the record of the earlier recipients has no valid signature.")
    } else if recorded.recipients.is_empty() {
        // The spec asks for encryption, so nothing leaves the node unencrypted, whatever the store says.
        blocked("No backups are written, because encryption had been turned off and there is no other recipient.")
    } else {
        EncryptionInForce::Earlier(EncryptionSpec { recipients: recorded.recipients.clone() })
    }
}

/// A recipient that was never seen before weakens nothing: after a leak, people set a new one right after the restore.
pub fn is_encryption_weakened(recorded: &RecordedEncryption, location: &EtcdBackupLocation) -> bool {
    let current = recipients_of(location);
    let is_turned_off = current.is_empty() && !recorded.recipients.is_empty();
    is_turned_off || current.iter().any(|recipient| recorded.removed.contains(&fingerprint(recipient)))
}

/// Updates the location's entry in the record, and returns its hold.
pub(super) fn compare(
    record: &mut SettingsRecord,
    location: &EtcdBackupLocation,
    comparison: &Comparison<'_>,
) -> Option<RestoreHold> {
    let name = location.metadata.name.clone().unwrap_or_default();
    let (version, recipients) = (version_of(&location.metadata), recipients_of(location).to_vec());
    let mut removed = Vec::new();
    if let Some(earlier) = record.encryption.get_mut(&name) {
        let is_reverted = earlier.hold.is_some() || comparison.is_reverted(&earlier.version, &location.metadata);
        if earlier.hold.is_none()
            && version.uid == earlier.version.uid
            && version.generation < earlier.version.generation
        {
            // Whatever an older generation names in addition was removed, perhaps before the record began.
            let known: Vec<String> = earlier.recipients.iter().map(|recipient| fingerprint(recipient)).collect();
            let mut returned: Vec<String> = recipients.iter().map(|recipient| fingerprint(recipient)).collect();
            returned.retain(|one| !known.contains(one) && !earlier.removed.contains(one));
            earlier.removed.extend(returned);
        }
        if is_reverted
            && is_encryption_weakened(earlier, location)
            && let Some(id) = comparison.hold(earlier.hold.as_ref(), &format!("encryption {name}"))
        {
            earlier.hold = Some(id.clone());
            return Some(RestoreHold { id, schedule: None, message: hold_message(earlier, location) });
        }
        removed = removed_recipients(earlier, &recipients, is_reverted);
    }
    record.encryption.insert(name, RecordedEncryption { version, recipients, removed, unverified: false, hold: None });
    None
}

/// The recipients that count as removed once `accepted` is in force.
fn removed_recipients(earlier: &RecordedEncryption, accepted: &[String], is_reverted: bool) -> Vec<String> {
    let accepted: Vec<String> = accepted.iter().map(|recipient| fingerprint(recipient)).collect();
    let before: Vec<String> = earlier.recipients.iter().map(|recipient| fingerprint(recipient)).collect();
    let mut removed = earlier.removed.clone();
    // A recipient that was added after the backup disappears with the restore, and may come back with its undo.
    let is_only_restored = is_reverted && earlier.hold.is_none() && accepted.iter().all(|one| before.contains(one));
    if !is_only_restored {
        removed.extend(before);
    }
    removed.retain(|one| !accepted.contains(one));
    removed.split_off(removed.len().saturating_sub(MOST_REMOVED))
}

fn hold_message(recorded: &RecordedEncryption, location: &EtcdBackupLocation) -> String {
    match encryption_in_force(recorded, location) {
        EncryptionInForce::Blocked(message) => message,
        EncryptionInForce::AsConfigured | EncryptionInForce::Earlier(_) => format!(
            "{} Backups continue, encrypted to the recipients from before the restore: {}.",
            describe(recorded, location),
            shown(recorded.recipients.iter())
        ),
    }
}

fn describe(recorded: &RecordedEncryption, location: &EtcdBackupLocation) -> String {
    let current = recipients_of(location);
    if current.is_empty() {
        return "A restore removed spec.encryption.".to_owned();
    }
    let returned = current.iter().filter(|recipient| recorded.removed.contains(&fingerprint(recipient)));
    format!("A restore brought back recipients that had been removed from spec.encryption: {}.", shown(returned))
}

fn shown<'r>(recipients: impl Iterator<Item = &'r String>) -> String {
    let shorten = |recipient: &String| {
        let start: String = recipient.chars().take(SHOWN_LENGTH).collect();
        if start == *recipient { start } else { format!("{start}…") }
    };
    recipients.map(shorten).collect::<Vec<_>>().join(", ")
}

fn recipients_of(location: &EtcdBackupLocation) -> &[String] {
    location.spec.encryption.as_ref().map_or(&[][..], |encryption| &encryption.recipients)
}

fn fingerprint(recipient: &str) -> String {
    short_digest(&recipient.trim().to_ascii_lowercase(), 16)
}
