//! What commands print: a table for people, JSON and YAML for programs.

use std::io::{self, Write};
use std::path::Path;

use jiff::Timestamp;
use lifeboat_cli::output::{OutputFormat, print_report, screen_width};
use lifeboat_cli::rows::{BackupRow, COMPLETE, backup_table, describe};
use lifeboat_cli::transfer::VerificationReport;
use lifeboat_crds::backup::VerificationLevel;
use lifeboat_crds::manifest::Manifest;
use lifeboat_crds::signing::SignatureState;
use lifeboat_master::host::shell_words::shell_path;
use lifeboat_snapshot::{CheckedSnapshot, ContentCheck};
use serde::Serialize;

use super::cluster_archives::FoundArchive;
use super::trust::{describe_signature, signature_label};
use crate::manifest::FoundManifest;

/// A backup's `manifest.json`, and the state of its signature.
#[derive(Serialize, schemars::JsonSchema)]
pub struct ShownArchive<'m> {
    #[serde(flatten)]
    manifest: &'m Manifest,
    /// The result of verifying the signature of `manifest.json`.
    signature: &'m SignatureState,
    /// Whether this is a safety backup, which a restore takes before it replaces the data. `latest` never selects a
    /// safety backup.
    #[serde(rename = "isSafety")]
    is_safety: bool,
}

/// A backup in a list: its `manifest.json`, the state of its signature, and its state in the location.
#[derive(Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ListedArchive<'m> {
    #[serde(flatten)]
    archive: ShownArchive<'m>,
    /// Always `Complete`: a location lists only the backups that were stored completely.
    status: &'static str,
    /// Whether the backup is pinned. A pinned backup cannot be deleted.
    is_pinned: bool,
    /// Why the backup cannot be restored; null if no problem is known.
    trouble: Option<&'static str>,
}

impl<'m> From<&'m FoundArchive> for ListedArchive<'m> {
    fn from(found: &'m FoundArchive) -> Self {
        let archive = ShownArchive::from(&found.manifest);
        Self { archive, status: COMPLETE, is_pinned: found.listed.is_pinned, trouble: found.defect() }
    }
}

impl<'m> From<&'m FoundManifest> for ShownArchive<'m> {
    fn from(FoundManifest { manifest, signature }: &'m FoundManifest) -> Self {
        Self { manifest, signature, is_safety: manifest.is_safety() }
    }
}

fn row_of(found: &FoundArchive) -> BackupRow {
    let FoundManifest { manifest, signature } = &found.manifest;
    let mut row = BackupRow::from(manifest);
    row.is_pinned = found.listed.is_pinned;
    row.trouble = found.find_defect().map(|defect| defect.description().to_owned());
    if !matches!(signature, SignatureState::Valid(_)) {
        row.notes.push(format!("signature: {}", signature_label(signature)));
    }
    row
}

pub fn write_list(out: &mut (dyn Write + Send), format: OutputFormat, archives: &[FoundArchive]) -> io::Result<()> {
    let rows: Vec<BackupRow> = archives.iter().map(row_of).collect();
    print_report(out, format, &backup_table(&rows), &archives.iter().map(ListedArchive::from).collect::<Vec<_>>())
}

pub fn write_description(out: &mut (dyn Write + Send), format: OutputFormat, found: &FoundArchive) -> io::Result<()> {
    let FoundManifest { manifest, signature } = &found.manifest;
    let members: Vec<&str> = manifest.cluster.members.iter().map(|member| member.name.as_str()).collect();
    let files = manifest.control_plane.as_ref().map(|files| files.facts.files.to_string());
    let mut fields = row_of(found).fields(Timestamp::now());
    fields.extend([
        ("Cluster", Some(manifest.cluster.uid.clone())),
        ("Members", Some(members.join(", "))),
        ("Control-plane files", files),
        ("SHA-256", Some(manifest.snapshot.sha256.clone())),
        ("Signature", Some(describe_signature(signature))),
    ]);
    print_report(out, format, &describe(&fields, screen_width()), &ListedArchive::from(found))
}

/// The result of verifying a backup, for the node's commands and for the plugin.
pub fn verification_report(found: &FoundManifest, facts: &CheckedSnapshot, file: Option<&Path>) -> VerificationReport {
    let database = match &facts.content {
        ContentCheck::Verified(database) => Some(database),
        ContentCheck::Unverified { reason: _ } => None,
    };
    VerificationReport {
        backup_id: found.manifest.backup_id.to_string(),
        verified: if database.is_some() { VerificationLevel::Content } else { VerificationLevel::Checksum },
        size_bytes: facts.size,
        sha256: hex::encode(facts.file_sha256),
        revision: database.map(|database| database.revision),
        content_hash: database.map(|database| database.content_hash.to_string()),
        keys: database.map(|database| database.total_keys),
        signature: found.signature.clone(),
        file: file.map(|file| file.display().to_string()),
    }
}

/// Prints what was proven, and where the snapshot is now.
pub fn write_proof(
    out: &mut (dyn Write + Send),
    format: OutputFormat,
    found: &FoundManifest,
    facts: &CheckedSnapshot,
    file: Option<&Path>,
) -> io::Result<()> {
    let report = verification_report(found, facts, file);
    let mut text = report.text(&describe_signature(&found.signature));
    if let Some(file) = file {
        text += &format!(
            "The etcd snapshot was written to {}. To restore it, run: lifeboat restore plan --file {}\n",
            file.display(),
            shell_path(file)
        );
    }
    print_report(out, format, &text, &report)
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;
    use crate::archives::fetched_manifest;

    fn listed(found: &FoundManifest) -> ListedArchive<'_> {
        ListedArchive { archive: found.into(), status: COMPLETE, is_pinned: false, trouble: None }
    }

    fn has_fields_of(whole: &Value, part: &Value) -> bool {
        match part {
            Value::Object(fields) => fields.iter().all(|(name, value)| has_fields_of(&whole[name], value)),
            _ => whole == part,
        }
    }

    #[test]
    fn the_json_contains_the_shared_row() {
        let found = FoundManifest { manifest: fetched_manifest(), signature: SignatureState::Unsigned };
        let row = serde_json::to_value(BackupRow::from(&found.manifest)).unwrap();
        let whole = serde_json::to_value(listed(&found)).unwrap();
        assert!(has_fields_of(&whole, &row), "{whole:#}\n{row:#}");
    }

    #[test]
    fn the_yaml_has_the_same_data_as_that_of_the_releases() {
        let mut manifest = fetched_manifest();
        manifest.snapshot.sha256 = "12e345".to_owned();
        let found = FoundManifest { manifest, signature: SignatureState::Unsigned };
        let read = |yaml: &str| serde_norway::from_str::<serde_norway::Value>(yaml).unwrap();
        let released = serde_norway::to_string(&[listed(&found)]).unwrap();
        assert_eq!(read(&OutputFormat::Yaml.render("", &[listed(&found)]).unwrap()), read(&released));
    }
}
