//! What commands print: a table for people, JSON and YAML for programs.

use std::io::{self, Write};
use std::path::Path;

use lifeboat_crds::backup::VerificationLevel;
use lifeboat_crds::manifest::Manifest;
use lifeboat_crds::signing::SignatureState;
use lifeboat_crds::{BackupId, Quantity};
use lifeboat_master::host::shell_words::shell_path;
use lifeboat_snapshot::{CheckedSnapshot, ContentCheck};
use serde::Serialize;

use super::cluster_archives::FoundArchive;
use super::trust::{describe_signature, signature_label};
use crate::manifest::FoundManifest;

/// Output format.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum)]
pub enum ArchiveOutputFormat {
    /// A human-readable table.
    #[default]
    Table,
    /// JSON.
    Json,
    /// YAML.
    Yaml,
}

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
    /// Whether the backup is pinned. A pinned backup cannot be deleted.
    is_pinned: bool,
    /// Why the backup cannot be restored; null if no problem is known.
    trouble: Option<&'static str>,
}

impl<'m> From<&'m FoundArchive> for ListedArchive<'m> {
    fn from(found: &'m FoundArchive) -> Self {
        let archive = ShownArchive::from(&found.manifest);
        Self { archive, is_pinned: found.listed.is_pinned, trouble: found.defect() }
    }
}

/// The result of verifying a backup.
#[derive(Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "Proof")]
pub struct ArchiveProof<'p> {
    /// ID of the backup.
    #[schemars(with = "String")]
    backup_id: &'p BackupId,
    /// The verification level that was reached.
    verified: VerificationLevel,
    /// Size of the snapshot in bytes.
    size_bytes: u64,
    /// SHA-256 of the snapshot, in hexadecimal.
    sha256: String,
    /// Latest revision in the snapshot; null if the database pages could not be read.
    revision: Option<i64>,
    /// Hash that identifies the content of the database.
    content_hash: Option<String>,
    /// Number of entries in the database.
    keys: Option<u64>,
    /// The result of verifying the signature of `manifest.json`.
    signature: &'p SignatureState,
    /// The file to which the snapshot was written; null if the backup was only verified.
    file: Option<&'p Path>,
}

impl<'m> From<&'m FoundManifest> for ShownArchive<'m> {
    fn from(FoundManifest { manifest, signature }: &'m FoundManifest) -> Self {
        Self { manifest, signature, is_safety: manifest.is_safety() }
    }
}

/// Prints archives, in the order given.
pub fn write_list(
    out: &mut (dyn Write + Send),
    format: ArchiveOutputFormat,
    archives: &[FoundArchive],
) -> io::Result<()> {
    match format {
        ArchiveOutputFormat::Json | ArchiveOutputFormat::Yaml => {
            let shown: Vec<ListedArchive<'_>> = archives.iter().map(ListedArchive::from).collect();
            write_value(out, format, &shown)
        }
        ArchiveOutputFormat::Table => {
            let state = |found: &FoundArchive| {
                let manifest = &found.manifest.manifest;
                let has_alarms = manifest.snapshot.alarms.as_ref().is_some_and(|alarms| !alarms.is_empty());
                let states = [
                    (manifest.is_safety(), "safety backup of a restore"),
                    (found.listed.is_pinned, "pinned"),
                    (has_alarms, "with etcd alarms"),
                ];
                let states = states.into_iter().filter_map(|(is_so, words)| is_so.then_some(words));
                found.defect().map_or_else(|| states.collect::<Vec<_>>().join(", "), str::to_owned)
            };
            let mut rows = vec![beside(COLUMNS.map(str::to_owned), "STATE")];
            rows.extend(archives.iter().map(|found| beside(row(&found.manifest), &state(found))));
            write_table(out, &rows)
        }
    }
}

/// What every archive has in a table.
const COLUMNS: [&str; 10] =
    ["BACKUP", "SNAPSHOT TIME", "NAME", "NODE", "ETCD", "REVISION", "SIZE", "STORED", "VERIFIED", "SIGNATURE"];

/// A row with one more column.
fn beside(row: [String; 10], last: &str) -> [String; 11] {
    let mut cells = row.into_iter().chain([last.to_owned()]);
    std::array::from_fn(|_| cells.next().unwrap_or_default())
}

fn row(FoundManifest { manifest, signature }: &FoundManifest) -> [String; 10] {
    let Manifest { backup_id, object, snapshot, archive, verification, start_time, .. } = manifest;
    [
        backup_id.to_string(),
        start_time.strftime("%Y-%m-%dT%H:%M:%SZ").to_string(),
        object.name.clone(),
        snapshot.node_name.to_string(),
        snapshot.etcd_version.clone(),
        snapshot.revision.map_or_else(|| "-".to_owned(), |revision| revision.to_string()),
        human(snapshot.size_bytes),
        human(archive.size_bytes),
        verification.level.as_str().to_owned(),
        signature_label(signature).to_owned(),
    ]
}

fn human(bytes: i64) -> String {
    Quantity::human(u64::try_from(bytes).unwrap_or(0)).to_string()
}

/// Columns as wide as they must be, three blanks between them, as kubectl does it.
pub fn write_table<const N: usize>(out: &mut (dyn Write + Send), rows: &[[String; N]]) -> io::Result<()> {
    let mut widths = [0; N];
    for row in rows {
        for (width, cell) in widths.iter_mut().zip(row) {
            *width = (*width).max(cell.chars().count());
        }
    }
    for row in rows {
        let line: String = row.iter().zip(widths).map(|(cell, width)| format!("{cell:<width$}   ")).collect();
        writeln!(out, "{}", line.trim_end())?;
    }
    Ok(())
}

/// Prints a manifest.
pub fn write_manifest(
    out: &mut (dyn Write + Send),
    format: ArchiveOutputFormat,
    found: &FoundManifest,
) -> io::Result<()> {
    match format {
        ArchiveOutputFormat::Table => {
            write_table(out, &[COLUMNS.map(str::to_owned), row(found)])?;
            writeln!(out, "{}", describe_signature(&found.signature))
        }
        ArchiveOutputFormat::Json | ArchiveOutputFormat::Yaml => write_value(out, format, &ShownArchive::from(found)),
    }
}

/// Prints what was proven, and where the snapshot is now.
pub fn write_proof(
    out: &mut (dyn Write + Send),
    format: ArchiveOutputFormat,
    FoundManifest { manifest, signature }: &FoundManifest,
    facts: &CheckedSnapshot,
    file: Option<&Path>,
) -> io::Result<()> {
    let database = match &facts.content {
        ContentCheck::Verified(database) => Some(database),
        ContentCheck::Unverified { reason: _ } => None,
    };
    let proof = ArchiveProof {
        backup_id: &manifest.backup_id,
        verified: if database.is_some() { VerificationLevel::Content } else { VerificationLevel::Checksum },
        size_bytes: facts.size,
        sha256: hex::encode(facts.file_sha256),
        revision: database.map(|database| database.revision),
        content_hash: database.map(|database| database.content_hash.to_string()),
        keys: database.map(|database| database.total_keys),
        signature,
        file,
    };
    match format {
        ArchiveOutputFormat::Json | ArchiveOutputFormat::Yaml => write_value(out, format, &proof),
        ArchiveOutputFormat::Table => {
            let revision = database.map_or_else(|| "unknown".to_owned(), |database| database.revision.to_string());
            let size = Quantity::human(facts.size);
            writeln!(out, "{} is complete and intact: {size}, revision {revision}", manifest.backup_id)?;
            writeln!(out, "{}", describe_signature(signature))?;
            if let Some(file) = file {
                let word = shell_path(file);
                writeln!(
                    out,
                    "{} is an etcd snapshot that you can use with `etcdutl snapshot restore {word} …`",
                    file.display()
                )?;
            }
            Ok(())
        }
    }
}

/// JSON or YAML.
pub fn write_value(
    out: &mut (dyn Write + Send),
    format: ArchiveOutputFormat,
    value: &impl Serialize,
) -> io::Result<()> {
    let text = match format {
        ArchiveOutputFormat::Yaml => serde_norway::to_string(value).map_err(io::Error::other)?,
        ArchiveOutputFormat::Json | ArchiveOutputFormat::Table => {
            serde_json::to_string_pretty(value).map_err(io::Error::other)? + "\n"
        }
    };
    out.write_all(text.as_bytes())
}
