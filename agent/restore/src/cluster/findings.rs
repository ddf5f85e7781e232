//! What a master finds in a backup and in itself that speaks against a restore, or is to be known: the same for an
//! EtcdRestore and for `lifeboat restore start`. Pure.

use jiff::Timestamp;
use lifeboat_archives::manifest::FoundManifest;
use lifeboat_crds::finding::FindingKind;
use lifeboat_crds::manifest::Manifest;
use lifeboat_crds::restore::{Finding, ListedMember, PlanReport, PlannedBackup, SafetyBackup};
use lifeboat_crds::signing::SignatureState;
use lifeboat_crds::{Time, label, whole_seconds};
use lifeboat_etcd::status::MemberStatus;
use lifeboat_master::host::fingerprint::ConfigFingerprints;
use lifeboat_master::host::tools::is_from_3_5_10;
use lifeboat_storage::ObjectKey;

use crate::contents::BackupInspection;

/// As many as the schema takes.
const MOST_WARNINGS: usize = 64;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RequestForm {
    /// An EtcdRestore.
    Object,
    /// `lifeboat restore start`.
    Command,
}

#[derive(Clone, Debug)]
pub struct InspectionFacts<'a> {
    pub form: RequestForm,
    /// UID of the cluster whose backups may be restored here.
    pub cluster: &'a str,
    pub own_cluster: &'a str,
    pub found: &'a FoundManifest,
    /// SHA-256 of the snapshot, where it was known before its manifest was read.
    pub known_sha256: &'a str,
    /// SHA-256 that a human named as trusted.
    pub trusted: Option<&'a str>,
    pub members: &'a [ListedMember],
    pub version: Option<&'a str>,
    pub fingerprints: &'a ConfigFingerprints,
    /// Why what opens the backup cannot be used; nothing where it can, or is not needed.
    pub identity: Option<String>,
    pub has_identity: bool,
    /// Whether the snapshot itself was inspected, which is better than comparing fingerprints.
    pub is_inspected: bool,
}

pub fn plan_findings(seen: &InspectionFacts<'_>) -> Vec<Finding> {
    use FindingKind as Kind;
    let InspectionFacts { form, cluster, own_cluster, found, known_sha256, trusted, members, fingerprints, .. } = seen;
    let FoundManifest { manifest, signature } = found;
    let mut findings = Vec::new();
    let mut find = |kind, words: String| findings.push(Finding::new(kind, words));
    let sha256 = manifest.snapshot.sha256.as_str();
    if manifest.cluster.uid != *cluster || !["", sha256].contains(known_sha256) {
        find(
            Kind::Untrusted,
            "the backup's manifest.json differs from the one that this cluster recorded: check who has write access \
             to the location"
                .to_owned(),
        );
    }
    if cluster != own_cluster {
        find(
            Kind::AllowedOtherCluster,
            format!(
                "the backup is from another cluster ({cluster}), which the annotation {} allows. That cluster's Nodes, \
                 Secrets and certificates will be restored too",
                label::ALLOW_OTHER_CLUSTER
            ),
        );
    }
    match (signature, *trusted == Some(sha256), form) {
        (SignatureState::Valid(_), ..) => {}
        (SignatureState::Invalid, true, RequestForm::Command) => find(
            Kind::TrustedByHand,
            format!(
                "the backup's manifest.json was modified after it was signed; snapshot {sha256} is trusted because you \
                 specified its SHA-256"
            ),
        ),
        (SignatureState::Invalid, ..) => {
            find(
                Kind::Untrusted,
                "the backup's manifest.json was modified after it was signed: use another backup".to_owned(),
            );
        }
        (SignatureState::Unsigned | SignatureState::Unknown(_), true, _) => find(
            Kind::TrustedByHand,
            format!(
                "the backup's manifest.json is not signed by a known key; snapshot {sha256} is trusted because you \
                 specified its SHA-256"
            ),
        ),
        (SignatureState::Unsigned | SignatureState::Unknown(_), false, _) => {
            let ways = match form {
                RequestForm::Object => format!(
                    "add the signer's public key on the control-plane nodes, or, if you trust this exact snapshot, set \
                     the annotation {}: {sha256}",
                    label::TRUST
                ),
                RequestForm::Command => format!(
                    "pass the signer's public key with --trust-keys, or, if you trust this exact snapshot, pass \
                     --trust {sha256}"
                ),
            };
            find(Kind::Untrusted, format!("the backup's manifest.json is not signed by a known key: {ways}"));
        }
    }
    if manifest.snapshot.content_hash.is_none() || manifest.snapshot.revision.is_none() {
        find(Kind::NeverVerified, "the backup was taken without verification: use another backup".to_owned());
    }
    match (&seen.identity, seen.has_identity, manifest.archive.recipients.is_empty()) {
        (Some(words), ..) => find(Kind::NoIdentity, words.clone()),
        (None, false, false) => {
            let place = match form {
                RequestForm::Object => "in spec.cluster.decryption",
                RequestForm::Command => "with --identity",
            };
            find(Kind::NoIdentity, format!("the backup is encrypted: provide its private key (age identity) {place}"));
        }
        (None, true, _) | (None, false, true) => {}
    }
    let names = |names: &mut dyn Iterator<Item = &str>| {
        let mut names: Vec<String> = names.map(str::to_owned).collect();
        names.sort();
        names.join(", ")
    };
    let now = names(&mut members.iter().map(|member| member.name.as_str()));
    let then = names(&mut manifest.cluster.members.iter().map(|member| member.name.as_str()));
    if now != then {
        let emptied = match form {
            RequestForm::Object => "",
            RequestForm::Command => {
                ". If this node's disk was wiped and its etcd has since started a new cluster, pass --without-data"
            }
        };
        find(
            Kind::MembersDiffer,
            format!(
                "the members at the time of the backup were {then}; the restore uses the current members: \
                 {now}{emptied}"
            ),
        );
    }
    for words in members_apart(members) {
        find(Kind::MemberNotSettled, words);
    }
    let differ = |then: &Option<String>, now: &Option<String>| then.is_some() && now.is_some() && then != now;
    if !seen.is_inspected && differ(&manifest.cluster.encryption_config_sha256, &fingerprints.encryption_config) {
        find(
            Kind::KeysDiffer,
            "the API server's encryption configuration has changed since the backup: without the old keys, Secrets \
             cannot be read after the restore"
                .to_owned(),
        );
    }
    if differ(&manifest.cluster.service_account_key_sha256, &fingerprints.service_account_key) {
        find(
            Kind::KeysDiffer,
            "the service-account keys have changed since the backup: tokens signed with the old keys are not \
             accepted. If the old keys were removed, re-create the Secrets of type kubernetes.io/service-account-token \
             after the restore"
                .to_owned(),
        );
    }
    // By a kind that every operator knows: an unknown one would block the restore.
    // Of a stopped etcd only the minor version is known.
    let is_whole = |version: &&str| version.split('.').count() > 2;
    if let Some(version) = seen.version.filter(is_whole).filter(|version| !is_from_3_5_10(version)) {
        find(
            Kind::NotCompared,
            format!(
                "etcd {version} may refuse to hash the restored data after a write, which would roll the restore back: \
                 upgrade etcd to 3.5.10 or newer first, or restore from a file with `lifeboat etcd restore`"
            ),
        );
    }
    findings
}

/// Why masters could not tell each other apart: each goes by the name of its member, also in the location.
fn members_apart(members: &[ListedMember]) -> Vec<String> {
    let mut names: Vec<&str> =
        members.iter().map(|member| member.name.as_str()).filter(|name| !name.is_empty()).collect();
    names.sort_unstable();
    let twice = names.windows(2).filter(|pair| pair[0] == pair[1]).map(|pair| pair[0]);
    let twice = twice.map(|name| format!("two members are named {name}: start one of them with a different --name"));
    let is_storable = |name: &str| !name.contains('/') && ObjectKey::parse(name).is_ok();
    let others = names.iter().filter(|name| !is_storable(name)).map(|name| {
        format!(
            "member {name:?} has a name that cannot be used in an object key of the location: start its etcd with a \
             different --name"
        )
    });
    twice.chain(others).collect()
}

/// What a refusal of the backup of the state about to be replaced means: once all masters have staged they would wait
/// for it.
pub fn refused_safety(wanted: SafetyBackup, node: &str, refusal: &str, form: RequestForm) -> Option<Finding> {
    let without = match form {
        RequestForm::Object => "create the EtcdRestore again with spec.cluster.safetyBackup: Skip",
        RequestForm::Command => "pass --safety skipped",
    };
    match wanted {
        SafetyBackup::Skip => None,
        SafetyBackup::Required => Some(Finding::new(
            FindingKind::SafetyRefused,
            format!("{node}: the safety backup would be refused: {refusal}. To restore without one, {without}"),
        )),
        SafetyBackup::BestEffort => Some(Finding::new(
            FindingKind::NoSafetyBackup,
            format!("{node}: there will be no safety backup, because it would be refused: {refusal}"),
        )),
    }
}

/// Adds what the inspection of the snapshot found.
pub fn with_inspection(mut report: PlanReport, inspection: BackupInspection) -> PlanReport {
    let (blockers, warnings): (Vec<_>, Vec<_>) = inspection.findings.into_iter().partition(Finding::blocks);
    report.findings.extend(blockers);
    report.warnings.extend(warnings.into_iter().take(MOST_WARNINGS));
    PlanReport { reverted_settings: inspection.reverted_settings, ..report }
}

pub fn plan_report(
    manifest: &Manifest,
    location: &str,
    (live, members): (Option<&MemberStatus>, Vec<ListedMember>),
    findings: Vec<Finding>,
    now: Timestamp,
) -> PlanReport {
    let Manifest { snapshot, backup_id, start_time, cluster, .. } = manifest;
    let revision = snapshot.revision.unwrap_or(0);
    PlanReport {
        backup: PlannedBackup {
            backup_id: backup_id.as_str().to_owned(),
            revision,
            time: Some(Time(whole_seconds(*start_time))),
            sha256: snapshot.sha256.clone(),
            cluster: cluster.uid.clone(),
            content_hash: snapshot.content_hash.clone().unwrap_or_default(),
            location: location.to_owned(),
        },
        size_bytes: snapshot.size_bytes,
        etcd_version: snapshot.etcd_version.clone(),
        members,
        cluster_id: live.map(|live| live.cluster_id.to_string()).unwrap_or_default(),
        revision: live.map_or(revision, |live| live.revision),
        time: Time(whole_seconds(now)),
        changes: Vec::new(),
        persistent_volumes: None,
        findings,
        warnings: Vec::new(),
        reverted_settings: Vec::new(),
    }
}

#[cfg(test)]
#[path = "findings_tests.rs"]
mod tests;
