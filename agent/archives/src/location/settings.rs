//! Reads and writes `settings.json`, and compares it with the objects in the API (docs/adr/066).
//!
//! Every probe, listing, backup and deletion does this, so none of them depends on a status that a restore reverts.

use std::collections::BTreeSet;
use std::time::Duration;

use bytes::Bytes;
use jiff::Timestamp;
use kube::ResourceExt;
use kube::api::ListParams;
use kube::core::DeserializeGuard;
use lifeboat_crds::document::{DocumentError, Envelope};
use lifeboat_crds::settings_record::SettingsRecord;
use lifeboat_crds::signing::{SignatureDomain, SignatureState};
use lifeboat_crds::{EtcdBackup, EtcdBackupSchedule, Reason, label, layout, status_message};
use lifeboat_decisions::restore_hold::{ObservedSettings, SettingsDecision, decide_settings};
use lifeboat_master::host::keys::HostKeys;
use lifeboat_storage::{ObjectKey, PutMode, RetryPolicy, StoreError, retry};
use serde_json::Value;

use super::ownership::{OwnershipChecker, OwnershipError};
use super::{LocationError, LocationOpener, bounded, store_reason};

/// A schedule takes about 500 bytes, and a post-quantum recipient 2 KiB.
const LARGEST_RECORD: usize = 4 << 20;
/// The write is tried once: a store that is full must not delay the deletions that free space in it.
const WRITE_TIMEOUT: Duration = Duration::from_secs(10);

/// Why it is unknown whether a restore has reverted the settings.
#[derive(Debug, thiserror::Error)]
pub enum SettingsError {
    #[error(transparent)]
    Location(#[from] LocationError),
    #[error(transparent)]
    Ownership(#[from] OwnershipError),
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(
        "{uri} cannot be read: {cause}. Without it, Lifeboat cannot tell whether a restore reverted retention or \
         encryption. Check both settings, then delete that file; the next probe writes it again"
    )]
    Damaged { uri: String, cause: String },
}

impl SettingsError {
    pub fn reason(&self) -> Reason {
        match self {
            Self::Location(error) => error.reason(),
            Self::Ownership(error) => error.reason(),
            Self::Store(error) => store_reason(error),
            Self::Damaged { .. } => Reason::VerificationFailed,
        }
    }

    /// Whether the work was cancelled.
    pub const fn is_interruption(&self) -> bool {
        matches!(
            self,
            Self::Store(StoreError::Cancelled { .. })
                | Self::Ownership(OwnershipError::Store(StoreError::Cancelled { .. }))
        )
    }
}

/// `settings.json` of one cluster in one store.
#[derive(Clone, Copy)]
pub struct SettingsFile<'f> {
    /// The store, the cluster and this node. Only owners write the file.
    pub ownership: OwnershipChecker<'f>,
    pub keys: &'f HostKeys,
}

impl SettingsFile<'_> {
    /// Compares the settings of the location `name` and of all schedules with the record, and updates the record.
    ///
    /// `last_restore` is awaited after the objects were read, so it covers every restore that they come from.
    pub async fn compare(
        &self,
        opener: &LocationOpener,
        name: &str,
        last_restore: impl Future<Output = Result<Option<Timestamp>, LocationError>>,
    ) -> Result<SettingsDecision, SettingsError> {
        // Rebuilt nodes, and those that took the location over, have no memory of the data that they replaced.
        let taken_over = self.ownership.check_record().await?.taken_over.map(|taken| taken.time);
        let record = self.fetch().await?;
        let location = opener.fetch(name).await?;
        let schedules = fetch_schedules(opener).await?;
        let last_restore = last_restore.await?.max(taken_over);
        let decide = |with_older_backups: &BTreeSet<String>| {
            let (record, location, schedules) = (record.as_ref(), &location, schedules.as_slice());
            let observed = ObservedSettings { record, location, schedules, with_older_backups, last_restore };
            decide_settings(&observed, Timestamp::now())
        };
        // Whether a schedule has backups here costs a request, so that is asked only where it would cause a hold.
        let elsewhere: BTreeSet<String> = schedules
            .iter()
            .filter(|schedule| schedule.spec.template.spec.location_ref.name != name)
            .map(ResourceExt::name_any)
            .collect();
        let assumed = decide(&elsewhere);
        let mut with_older_backups = BTreeSet::new();
        for schedule in elsewhere {
            if assumed.holds_schedule(&schedule) && has_backups(opener, &schedule, name).await? {
                with_older_backups.insert(schedule);
            }
        }
        let mut decision = decide(&with_older_backups);
        // Not fatal: the next comparison with the unchanged record finds the same holds.
        if decision.is_changed
            && let Err(error) = self.write(&decision.record).await
        {
            tracing::warn!(location = name, error, "settings.json could not be written");
            decision.report.error = Some(status_message(&error));
        }
        Ok(decision)
    }

    /// Reads the record; `None` if there is none.
    pub async fn fetch(&self) -> Result<Option<SettingsRecord>, SettingsError> {
        let OwnershipChecker { store, patience, cancel, .. } = self.ownership;
        let key = self.key()?;
        let damaged = |cause: String| SettingsError::Damaged { uri: store.uri(&key), cause };
        let read = || store.get_small(&key, LARGEST_RECORD);
        match retry("reading settings.json", RetryPolicy::until(patience), cancel, read).await {
            Ok(bytes) => parse_record(&bytes, self.keys).map(Some).map_err(|error| damaged(error.to_string())),
            Err(StoreError::NotFound { .. }) => Ok(None),
            Err(error @ (StoreError::Corrupt { .. } | StoreError::NotSupported { .. })) => {
                Err(damaged(error.to_string()))
            }
            Err(error) => Err(error.into()),
        }
    }

    async fn write(&self, record: &SettingsRecord) -> Result<(), String> {
        let key = self.key().map_err(|error| error.to_string())?;
        let bytes = serialize_record(record, self.keys).map_err(|error| error.to_string())?;
        let put = self.ownership.store.put(&key, Bytes::from(bytes), PutMode::Overwrite);
        let written = tokio::time::timeout(WRITE_TIMEOUT, put).await.map_err(|_elapsed| "timed out".to_owned())?;
        written.map(drop).map_err(|error| error.to_string())
    }

    fn key(&self) -> Result<ObjectKey, StoreError> {
        Ok(ObjectKey::parse(layout::settings(self.ownership.cluster))?)
    }
}

/// Write access to the store must not be enough to choose who can read future backups, so the recipients of a record
/// without a valid signature are never used. Its holds are obeyed, which is always safe.
fn parse_record(bytes: &[u8], keys: &HostKeys) -> Result<SettingsRecord, DocumentError> {
    let received = Envelope::<Value>::from_bytes(bytes)?;
    let is_signed = matches!(received.verify(SignatureDomain::SETTINGS, &keys.known), SignatureState::Valid(_));
    let mut record: SettingsRecord = received.understand()?.payload;
    record.encryption.values_mut().for_each(|recorded| recorded.unverified |= !is_signed);
    Ok(record)
}

fn serialize_record(record: &SettingsRecord, keys: &HostKeys) -> Result<Vec<u8>, DocumentError> {
    match &keys.signer {
        Some(key) => Envelope::sign(record.clone(), SignatureDomain::SETTINGS, key)?.to_bytes(),
        None => Envelope::unsigned(record.clone()).to_bytes(),
    }
}

async fn fetch_schedules(opener: &LocationOpener) -> Result<Vec<EtcdBackupSchedule>, LocationError> {
    let (api, params) = (opener.api::<DeserializeGuard<EtcdBackupSchedule>>(), ListParams::default());
    let listed = bounded("the list of EtcdBackupSchedules".to_owned(), api.list(&params)).await?;
    Ok(listed.items.into_iter().filter_map(|guarded| guarded.0.ok()).collect())
}

async fn has_backups(opener: &LocationOpener, schedule: &str, location: &str) -> Result<bool, LocationError> {
    let params = ListParams::default()
        .labels(&format!("{}={schedule}", label::SCHEDULE))
        .fields(&format!("spec.locationRef.name={location}"));
    let api = opener.api::<DeserializeGuard<EtcdBackup>>();
    Ok(!bounded(format!("the EtcdBackups of schedule {schedule}"), api.list(&params)).await?.items.is_empty())
}

#[cfg(test)]
mod tests {
    use lifeboat_crds::signing::SigningKey;
    use serde_json::json;

    use super::*;

    #[test]
    fn only_the_recipients_of_a_signed_record_are_trusted() {
        let key = SigningKey::from_seed([1; 32]);
        let mut keys = HostKeys { signer: Some(key.clone()), ..HostKeys::default() };
        keys.known.insert(key.public());
        let time = "2026-11-24T02:03:04Z";
        let record = json!({"time": time, "encryption": {"offsite": {"recipients": ["age1ours"],
            "version": {"uid": "u", "created": time, "generation": 2}}}});
        let record: SettingsRecord = serde_json::from_value(record).unwrap();
        let signed = serialize_record(&record, &keys).unwrap();
        assert_eq!(parse_record(&signed, &keys).unwrap(), record);

        let altered = String::from_utf8(signed).unwrap().replace("age1ours", "age1other").into_bytes();
        let unsigned = serialize_record(&record, &HostKeys::default()).unwrap();
        for bytes in [altered, unsigned] {
            let read = parse_record(&bytes, &keys).unwrap();
            assert!(read.encryption["offsite"].unverified);
            let signed_again = serialize_record(&read, &keys).unwrap();
            assert!(parse_record(&signed_again, &keys).unwrap().encryption["offsite"].unverified);
        }
    }
}
