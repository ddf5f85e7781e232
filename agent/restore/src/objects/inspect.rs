//! The task Plan: what this master finds out about a restore. Reads etcd, the store and this host; changes nothing.
//!
//! What speaks against the restore is a finding, and no error: people read them all at once. An error is that something
//! could not be asked, and is asked again.

use std::sync::Arc;

use jiff::Timestamp;
use lifeboat_archives::archive::encryption::{AgeIdentities, parse_identity_file};
use lifeboat_archives::archives::ClusterArchives;
use lifeboat_archives::location::bucket::LocationBucket;
use lifeboat_archives::manifest::{ClusterManifests, FoundManifest};
use lifeboat_crds::finding::FindingKind;
use lifeboat_crds::restore::{AffectedVolumes, Finding, ListedMember, PlanReport, SafetyBackup};
use lifeboat_crds::signing::SignatureState;
use lifeboat_crds::{BackupId, EtcdBackupLocation, Reason, label};
use lifeboat_etcd::status::{Member, MemberStatus, fetch_member};
use lifeboat_master::host::fingerprint::read_fingerprints;
use lifeboat_master::waits::STORE_ANSWERS_WITHIN;
use lifeboat_storage::ObjectStore;
use tokio_util::sync::CancellationToken;

use super::changes::SnapshotChanges;
use super::comparing::{ComparedSnapshot, count_changes};
use super::{PlannedRequest, RestoreAgent, RestoreTaskError};
use crate::cluster::findings::{
    InspectionFacts, RequestForm, plan_findings, plan_report, refused_safety, with_inspection,
};
use crate::cluster::safety::{BackupPurpose, find_refusal_of_etcd, find_refusal_of_location};
use crate::contents::fetched_snapshot::FetchedSnapshot;
use crate::contents::{InspectionRequest, inspect_backup, not_inspected};
use crate::host_restores::HostRestoreError;
use crate::host_restores::restore_host::RestoreHost;
use crate::host_restores::under_way::refuse_while_something_waits;

impl RestoreAgent {
    pub async fn inspect(
        &self,
        request: &PlannedRequest<'_>,
        cancel: &CancellationToken,
    ) -> Result<PlanReport, RestoreTaskError> {
        let site = self.site().await?;
        let locations = self.locations(request).await?;
        let source = locations.source.as_ref().unwrap_or(&locations.meeting);
        let used: Vec<&EtcdBackupLocation> = locations.source.iter().chain([&locations.meeting]).collect();
        self.keep_locations().await?;
        let store = self.opener.open(&source.spec).await?;
        let annotation = |name: &str| request.restore.metadata.annotations.as_ref().and_then(|all| all.get(name));
        let cluster = annotation(label::ALLOW_OTHER_CLUSTER).unwrap_or(&self.cluster_uid);
        let found = self.manifest(&store, cluster, request, cancel).await?;
        let live = self.live(&site).await?;
        let (identities, identity) = match self.identities(request).await {
            Ok(identities) => (identities, None),
            Err(words) => (None, Some(words)),
        };
        let (root, files) = (site.node.options.root.clone(), site.node.discovery().api_server.clone());
        let fingerprints = tokio::task::spawn_blocking(move || read_fingerprints(&root, &files)).await;
        let members: Vec<ListedMember> = live.members.iter().map(Member::listed).collect();
        let place = (site.node.state_dir.as_path(), RequestForm::Object);
        let snapshot = FetchedSnapshot::fetch((store.as_ref(), &found.manifest), identities, place, cancel).await;
        let inspecting = InspectionRequest::of(RequestForm::Object, &request.cluster.lost, &found.manifest);
        let inspection = match &snapshot {
            Ok(snapshot) => inspect_backup(snapshot.path(), &site.node, true, inspecting).await,
            Err(error) => Err(error.clone()),
        };
        let mut all = plan_findings(&InspectionFacts {
            form: RequestForm::Object,
            cluster,
            own_cluster: &self.cluster_uid,
            found: &found,
            known_sha256: &request.backup.sha256,
            trusted: annotation(label::TRUST).map(String::as_str),
            members: &members,
            version: Some(&live.version),
            fingerprints: &fingerprints.unwrap_or_default(),
            has_identity: request.cluster.decryption.is_some(),
            identity,
            is_inspected: inspection.is_ok(),
        });
        all.extend(inspection.as_ref().err().map(|why| not_inspected(why)));
        let busy = refuse_while_something_waits(&site.place).err();
        all.extend(busy.map(|error| Finding::new(FindingKind::MasterBusy, error.to_string())));
        let unreachable = used.iter().find_map(|location| needs_api(location, |name| std::env::var_os(name).is_some()));
        all.extend(unreachable.map(|words| Finding::new(FindingKind::NeedsApi, words)));
        all.extend(self.unreachable_findings(&used).await);
        // By a kind that every operator knows: an unknown one would block the restore.
        let not_covered = site.node.discovery().not_covered.iter();
        all.extend(not_covered.map(|words| Finding::new(FindingKind::NotCompared, words)));
        let known = self.keyring.current().await.known;
        let alarms =
            ClusterArchives::within(Arc::clone(&store), cluster, known, cancel).alarms_in(&found.manifest).await;
        let alarms = alarms.map_err(|error| RestoreTaskError::Restoring(error.into()))?;
        all.extend(alarms.map(|words| Finding::new(FindingKind::NotCompared, words)));
        all.extend(self.find_safety_refusal(&site, request.cluster.safety_backup, &locations.meeting).await);
        let changes = match self.changes(&site, snapshot, &found, cancel).await {
            Ok((changes, doubt)) => {
                all.extend(doubt);
                changes
            }
            Err(words) => {
                let words = format!("the changes since the backup could not be counted: {words}");
                all.push(Finding::new(FindingKind::NotCompared, words));
                SnapshotChanges::default()
            }
        };
        let report = PlanReport {
            changes: changes.by_resource,
            persistent_volumes: Some(changes.volumes).filter(|volumes| *volumes != AffectedVolumes::default()),
            ..plan_report(&found.manifest, &request.backup.location, (Some(&live), members), all, Timestamp::now())
        };
        Ok(with_inspection(report, inspection.unwrap_or_default()))
    }

    /// Whether the backup of the state about to be replaced would be refused: once all have staged they would wait for
    /// it.
    async fn find_safety_refusal(
        &self,
        site: &RestoreHost,
        wanted: SafetyBackup,
        meeting: &EtcdBackupLocation,
    ) -> Option<Finding> {
        if wanted == SafetyBackup::Skip {
            return None;
        }
        let words = match find_refusal_of_etcd(site).await {
            Some(words) => words,
            None => {
                let store = self.opener.open(&meeting.spec).await.ok()?;
                find_refusal_of_location(
                    &site.node.state_dir,
                    (meeting, store.as_ref()),
                    &self.cluster_uid,
                    BackupPurpose::Safety,
                )
                .await?
            }
        };
        refused_safety(wanted, self.node.as_str(), &words, RequestForm::Object)
    }

    async fn manifest(
        &self,
        store: &Arc<dyn ObjectStore>,
        cluster: &str,
        request: &PlannedRequest<'_>,
        cancel: &CancellationToken,
    ) -> Result<FoundManifest, RestoreTaskError> {
        let refused = |words: String| RestoreTaskError::Because(Reason::ArchiveMissing, words);
        let id: BackupId = request
            .backup
            .backup_id
            .parse()
            .map_err(|error: lifeboat_crds::identifier::InvalidBackupId| refused(error.to_string()))?;
        let known = self.keyring.current().await.known;
        let manifests =
            ClusterManifests { store: store.as_ref(), cluster, known: &known, patience: STORE_ANSWERS_WITHIN, cancel };
        manifests.fetch(&id).await.map_err(|error| refused(error.to_string()))
    }

    async fn live(&self, site: &RestoreHost) -> Result<MemberStatus, RestoreTaskError> {
        let client = site.node.client().await.map_err(HostRestoreError::from)?;
        let status = fetch_member(&client).await;
        status.map_err(|error| RestoreTaskError::Because(Reason::NoHealthyMember, error.to_string()))
    }

    async fn identities(&self, request: &PlannedRequest<'_>) -> Result<Option<Arc<AgeIdentities>>, String> {
        let identity = self.identity(request.cluster.decryption.as_ref()).await.map_err(|error| error.to_string())?;
        let Some(bytes) = identity else { return Ok(None) };
        let parsed = parse_identity_file(&bytes)
            .map_err(|error| format!("the private key (age identity) in spec.cluster.decryption: {error}"))?;
        Ok(Some(Arc::new(parsed)))
    }

    async fn changes(
        &self,
        site: &RestoreHost,
        snapshot: Result<FetchedSnapshot, String>,
        FoundManifest { manifest, signature }: &FoundManifest,
        cancel: &CancellationToken,
    ) -> Result<(SnapshotChanges, Option<Finding>), String> {
        let client = site.node.client().await.map_err(|error| error.to_string())?;
        let is_signed = matches!(signature, SignatureState::Valid(_));
        let snapshot = snapshot?;
        let compared = ComparedSnapshot { path: snapshot.path(), manifest, is_signed };
        count_changes(compared, (&client, &site.node.discovery().registry()), cancel).await
    }
}

/// Why a location cannot be reached while the API server is away. `is_set` tells of the variables of this process.
fn needs_api(location: &EtcdBackupLocation, is_set: impl Fn(&str) -> bool) -> Option<String> {
    let bucket = LocationBucket::of(&location.spec)?;
    let host = bucket.endpoint().map(|url| {
        let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
        rest.split(['/', ':']).next().unwrap_or_default().to_ascii_lowercase()
    });
    let is_service =
        |host: &String| host.ends_with(".svc") || host.contains(".svc.") || host.ends_with(".cluster.local");
    if let Some(host) = host.filter(is_service) {
        return Some(format!(
            "{host} is a Service of this cluster, which cannot be reached while the API is down: use a store \
             outside the cluster"
        ));
    }
    (bucket.credentials_secret_ref().is_none() && bucket.pod_identity().iter().any(|name| is_set(name))).then(|| {
        "the store's credentials come from web identity, which needs the API server, but the API server is down during \
         a restore: specify a Secret in credentialsSecretRef"
            .to_owned()
    })
}

#[cfg(test)]
#[path = "inspect_tests.rs"]
mod tests;
