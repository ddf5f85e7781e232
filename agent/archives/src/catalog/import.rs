//! From a manifest in the bucket to an EtcdBackup in the API: a record of an archive that this API server does not
//! know.
//!
//! Creates records and writes their `status.execution` (task Import, attempt 0); alters no other record, deletes none.
//! An agent that dies between the two leaves a record that the next pass fills in.

use kube::api::PostParams;
use kube::core::DeserializeGuard;
use kube::{Api, ResourceExt};
use lifeboat_crds::backup::{ArchiveFacts, BackupResult, PinFacts};
use lifeboat_crds::manifest::Manifest;
use lifeboat_crds::marker::PinDocument;
use lifeboat_crds::{BackupId, EtcdBackup, Execution, NodeName, ObjectName, Task, Time, label};
use lifeboat_decisions::retention::{ScheduledRun, scheduled_run};
use lifeboat_process::api_error::describe_api_error;

use super::CatalogError;
use super::records::{API_DEADLINE, BackupRecord, RecordState, call_api};
use crate::report::{ReportOutcome, StatusReporter};

/// What became of an archive without a record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ImportOutcome {
    Made,
    /// It had one all along.
    Known,
    /// The API server takes none for it, in these words.
    Refused(String),
}

/// Makes records.
#[derive(Clone)]
pub struct RecordImporter {
    /// Records that may be unreadable to this version.
    pub api: Api<DeserializeGuard<EtcdBackup>>,
    /// Makes them.
    pub create_api: Api<EtcdBackup>,
    /// Writes their execution.
    pub reporter: StatusReporter,
    pub node: NodeName,
    /// Namespace of the records.
    pub namespace: String,
    pub location: String,
}

/// The record of an archive, under a name.
pub fn record_of(manifest: &Manifest, name: &str, namespace: &str, location: &str) -> EtcdBackup {
    let Manifest { backup_id, object, .. } = manifest;
    let mut spec = object.spec.clone().in_whole_bytes();
    spec.location_ref = ObjectName::new(location);
    let mut backup = EtcdBackup::new(name, spec);
    backup.metadata.namespace = Some(namespace.to_owned());
    let annotations = backup.annotations_mut();
    annotations.insert(label::IMPORTED.to_owned(), backup_id.to_string());
    if let Some(ScheduledRun { schedule, slot }) = scheduled_run(object) {
        // A schedule must know which slot this run served, or it would take it for one of today.
        annotations.insert(label::SLOT.to_owned(), slot.to_string());
        if let Some(uid) = &object.schedule_uid {
            annotations.insert(label::SCHEDULE_UID.to_owned(), uid.clone());
        }
        backup.labels_mut().insert(label::SCHEDULE.to_owned(), schedule.to_owned());
    }
    backup
}

/// What `pin.json` says, for the record. One that cannot be read still pins.
pub fn pin_facts(bytes: &[u8], now: Time) -> PinFacts {
    match PinDocument::from_bytes(bytes) {
        Ok(document) => {
            let reason = document.payload.reason.chars().take(1_024).collect();
            PinFacts { reason: Some(reason), time: Time(document.payload.time) }
        }
        Err(error) => PinFacts { reason: Some(format!("pin.json cannot be read: {error}")), time: now },
    }
}

impl RecordImporter {
    /// Gives an archive its record, unless it has one under the name it was made for.
    pub async fn import(
        &self,
        manifest: &Manifest,
        facts: ArchiveFacts,
        now: Time,
    ) -> Result<ImportOutcome, CatalogError> {
        let id = &manifest.backup_id;
        for name in [manifest.object.name.as_str(), id.as_str()] {
            match self.create(manifest, name).await? {
                RecordCreation::Record { name, uid } => return self.fill_in(&name, &uid, facts, now).await,
                RecordCreation::Taken => {}
                RecordCreation::Refused(words) => return Ok(ImportOutcome::Refused(words)),
            }
            match self.holder(name, id, &facts.archive).await? {
                NameHolder::SameArchive => return Ok(ImportOutcome::Known),
                NameHolder::Unfilled { uid } => return self.fill_in(name, &uid, facts, now).await,
                NameHolder::Other => {}
            }
        }
        Ok(ImportOutcome::Refused(format!(
            "the names {} and {id} are already used by other backups",
            manifest.object.name
        )))
    }

    async fn create(&self, manifest: &Manifest, name: &str) -> Result<RecordCreation, CatalogError> {
        let record = record_of(manifest, name, &self.namespace, &self.location);
        let params = PostParams { field_manager: Some(self.reporter.manager().to_owned()), ..PostParams::default() };
        let asked = tokio::time::timeout(API_DEADLINE, self.create_api.create(&params, &record));
        match asked.await {
            Ok(Ok(made)) => Ok(RecordCreation::Record { name: made.name_any(), uid: made.uid().unwrap_or_default() }),
            Ok(Err(kube::Error::Api(status))) if status.code == 409 => Ok(RecordCreation::Taken),
            Ok(Err(kube::Error::Api(status))) if matches!(status.code, 400 | 403 | 422) => {
                Ok(RecordCreation::Refused(status.message.clone()))
            }
            Ok(Err(error)) => {
                Err(CatalogError::Api { doing: "creating an EtcdBackup", words: describe_api_error(&error) })
            }
            Err(_elapsed) => {
                Err(CatalogError::Api { doing: "creating an EtcdBackup", words: "the request timed out".to_owned() })
            }
        }
    }

    /// Whose record has the name that an archive should have.
    async fn holder(&self, name: &str, id: &BackupId, archive: &str) -> Result<NameHolder, CatalogError> {
        let found = call_api("reading an EtcdBackup", self.api.get_opt(name)).await?;
        // It went meanwhile: the next pass makes the record.
        let Some(found) = found else { return Ok(NameHolder::SameArchive) };
        let Ok(backup) = &found.0 else { return Ok(NameHolder::Other) };
        let Some(record) = BackupRecord::of(backup).filter(|record| record.id == *id) else {
            return Ok(NameHolder::Other);
        };
        if backup.spec.location_ref.name != self.location {
            // Two locations may lead to one place: each archive there is shown once.
            let shown = backup.status.as_ref().and_then(|status| status.archive.as_deref());
            return Ok(if shown == Some(archive) { NameHolder::SameArchive } else { NameHolder::Other });
        }
        Ok(match record.state {
            RecordState::Importing => NameHolder::Unfilled { uid: record.uid.into() },
            RecordState::Running | RecordState::Leaving | RecordState::Complete(_) => NameHolder::SameArchive,
            RecordState::Failed => NameHolder::Other,
        })
    }

    /// Writes into a record what its archive is.
    pub async fn fill_in(
        &self,
        name: &str,
        uid: &str,
        facts: ArchiveFacts,
        now: Time,
    ) -> Result<ImportOutcome, CatalogError> {
        let execution = Execution {
            node_name: self.node.clone(),
            attempt: 0,
            task: Task::Import,
            stage: None,
            bytes_done: None,
            bytes_total: None,
            start_time: now.clone(),
            heartbeat_time: now,
            result: Some(BackupResult::of_archive(facts)),
        };
        match self.reporter.write_execution::<EtcdBackup, _>(name, uid, &execution).await {
            Ok(ReportOutcome::Landed) => Ok(ImportOutcome::Made),
            // Deleted in this moment, or filled in by somebody else.
            Ok(ReportOutcome::Gone) => Ok(ImportOutcome::Known),
            Ok(ReportOutcome::NotOurs(words)) => Ok(ImportOutcome::Refused(words)),
            Err(error) => Err(CatalogError::Api {
                doing: "updating the status of an imported EtcdBackup",
                words: error.to_string(),
            }),
        }
    }
}

enum RecordCreation {
    Record { name: String, uid: String },
    Taken,
    Refused(String),
}

enum NameHolder {
    SameArchive,
    Unfilled { uid: String },
    Other,
}

#[cfg(test)]
mod tests {
    use jiff::Timestamp;

    use super::*;

    const POLICY: &str = include_str!("../../../../charts/lifeboat/templates/agent-policy.yaml");

    #[test]
    fn the_chart_lets_agents_write_every_annotation_of_a_record() {
        let manifest: Manifest = serde_json::from_value(serde_json::json!({
            "backupId": "20261124-020304-00000001", "data": "data", "attempt": 1,
            "object": {"namespace": "n", "name": "daily-20261124020304", "schedule": "daily", "scheduleUid": "u",
                "spec": {"locationRef": {"name": "l"}}},
            "cluster": {"uid": "uid", "etcdClusterId": "1", "members": []},
            "snapshot": {"nodeName": "m1", "member": "m1", "etcdVersion": "3.6.0", "sizeBytes": 1, "sha256": ""},
            "archive": {"sizeBytes": 1, "sha256": "", "compression": "zstd"},
            "verification": {"level": "Content", "time": "2026-11-24T02:03:04Z"},
            "startTime": "2026-11-24T02:03:04Z", "completionTime": "2026-11-24T02:03:05Z", "tools": {},
        }))
        .unwrap();
        let record = record_of(&manifest, "n", "lifeboat", "bucket");
        assert_eq!(record.annotations().len(), 3);
        let allowed = POLICY.split_once("annotations.orValue({}).all(k,").unwrap().1.split_once("])").unwrap().0;
        for annotation in record.annotations().keys() {
            assert!(allowed.contains(&format!("'{annotation}'")), "{annotation} is not among {allowed}");
        }
    }

    #[test]
    fn a_pin_that_cannot_be_read_still_pins() {
        let facts = pin_facts(b"{", Time(Timestamp::UNIX_EPOCH));
        assert!(facts.reason.unwrap().contains("cannot be read"));
    }
}
