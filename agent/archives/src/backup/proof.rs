//! What is proven of an archive beyond its stream, before it is published: content from a read-back where the stream
//! did not fit into memory, and agreement with the members where that was asked for. Network to store and etcd.
//!
//! What cannot be proven is told as a shortfall and keeps no backup from being made; what is proven wrong does.

use std::sync::Arc;

use lifeboat_crds::backup::VerificationLevel;
use lifeboat_crds::manifest::Manifest;
use lifeboat_crds::{Reason, TaskError};
use lifeboat_snapshot::{CheckedSnapshot, ContentCheck, HashKv, HashKvError};
use lifeboat_storage::{ObjectKey, ObjectStore};
use tokio::sync::Semaphore;

use super::bounds::BackupBounds;
use super::comparison::{ComparisonVerdict, DivergedMembers, describe_hashes};
use super::error::BackupError;
use super::members::{ComparisonRequest, compare_members};
use crate::archive::progress::TaskProgress;
use crate::archive::read::{ArchiveReadError, ArchiveReadOptions, read_archive};

/// What was proven.
#[derive(Clone, Debug, PartialEq)]
pub struct BackupProof {
    /// The level reached.
    pub level: VerificationLevel,
    pub content: ContentCheck,
    /// Why the level asked for was not reached.
    pub shortfall: Option<TaskError>,
    /// Other members that were found to hold the same.
    pub agreeing: Vec<String>,
}

impl BackupProof {
    /// What the stream alone proves.
    pub fn of_stream(facts: &CheckedSnapshot) -> Self {
        let level = match &facts.content {
            ContentCheck::Verified(_) => VerificationLevel::Content,
            ContentCheck::Unverified { reason: _ } => VerificationLevel::Checksum,
        };
        Self { level, content: facts.content.clone(), shortfall: None, agreeing: Vec::new() }
    }

    fn short(self, reason: Reason, words: impl AsRef<str>) -> Self {
        Self { shortfall: Some(TaskError::new(reason, words)), ..self }
    }
}

/// An archive that lies in the store and is not published yet.
pub struct UnpublishedArchive<'u> {
    pub store: &'u dyn ObjectStore,
    pub key: &'u ObjectKey,
    /// Its manifest as it would be without further proof.
    pub manifest: &'u Manifest,
    /// Shows how far it is.
    pub progress: &'u Arc<TaskProgress>,
    /// One archive is read back at a time: that takes more memory than writing one.
    pub reading: &'u Semaphore,
}

/// Proves content where the stream did not.
pub async fn prove_content(
    proof: BackupProof,
    archive: &UnpublishedArchive<'_>,
    bounds: BackupBounds<'_>,
) -> Result<BackupProof, BackupError> {
    let ContentCheck::Unverified { reason } = proof.content else { return Ok(proof) };
    let UnpublishedArchive { store, key, manifest, progress, reading } = archive;
    if !manifest.archive.recipients.is_empty() {
        let words = format!(
            "{reason}, and an encrypted backup cannot be read back for verification, because the node has no private \
             key"
        );
        return Ok(proof.short(Reason::VerificationFailed, words));
    }
    let read = async {
        let _turn = tokio::select! {
            biased;
            () = bounds.cancel.cancelled() => return Err(ArchiveReadError::Stopped),
            turn = reading.acquire() => turn.map_err(|_closed| ArchiveReadError::Stopped)?,
        };
        read_archive(*store, key, manifest, ArchiveReadOptions::default(), progress, bounds.cancel).await
    };
    match tokio::time::timeout_at(bounds.until(), read).await {
        Ok(Ok(CheckedSnapshot { content: content @ ContentCheck::Verified(_), size: _, file_sha256: _ })) => {
            Ok(BackupProof { level: VerificationLevel::Content, content, shortfall: None, agreeing: Vec::new() })
        }
        Ok(Ok(CheckedSnapshot { content: ContentCheck::Unverified { reason }, size: _, file_sha256: _ })) => Ok(proof
            .short(Reason::VerificationFailed, format!("{reason}, even when the backup was read back from the store"))),
        // It lies in the store as it was sent, so far as the store's own checksums tell.
        Ok(Err(error @ (ArchiveReadError::Store(_) | ArchiveReadError::Stopped))) => Ok(proof.short(
            Reason::VerificationFailed,
            format!("{reason}, and the backup could not be read back for verification: {error}"),
        )),
        Err(_elapsed) => {
            let words = format!("{reason}, and there was no time left to read the backup back for verification");
            Ok(proof.short(Reason::DeadlineExceeded, words))
        }
        Ok(Err(
            error @ (ArchiveReadError::Corrupt(_)
            | ArchiveReadError::Snapshot(_)
            | ArchiveReadError::Mismatch(_)
            | ArchiveReadError::NotSupported(_)
            | ArchiveReadError::Encrypted { .. }
            | ArchiveReadError::Write(_)),
        )) => Err(BackupError::ReadBack(error)),
    }
}

/// Proves that the members hold what the snapshot holds.
pub async fn prove_members(
    proof: BackupProof,
    hash_kv: Option<Result<HashKv, HashKvError>>,
    question: &ComparisonRequest<'_>,
) -> Result<BackupProof, BackupError> {
    let hash_kv = match hash_kv {
        Some(Ok(hash_kv)) => hash_kv,
        Some(Err(error)) => {
            let reason = match &error {
                HashKvError::Scratch(_) => Reason::InsufficientSpool,
                HashKvError::Compacted { .. }
                | HashKvError::BelowCompaction { .. }
                | HashKvError::Future { .. }
                | HashKvError::NothingAlive { .. } => Reason::CompactionMoved,
                HashKvError::Unverified { .. } => Reason::VerificationFailed,
            };
            return Ok(proof.short(
                reason,
                format!("the snapshot's hash could not be computed to compare it with the members: {error}"),
            ));
        }
        None => return Ok(proof),
    };
    match compare_members(question, hash_kv).await {
        ComparisonVerdict::Agreed { others } => {
            Ok(BackupProof { level: VerificationLevel::Members, agreeing: others, ..proof })
        }
        ComparisonVerdict::NotCompared(error) => Ok(BackupProof { shortfall: Some(error), ..proof }),
        ComparisonVerdict::Diverged { revision, members } => {
            let words = describe_hashes(&members);
            Err(BackupError::Diverged { diverged: DivergedMembers { revision, members }, words })
        }
        ComparisonVerdict::StreamDiffers { member } => Err(BackupError::StreamDiffers { member }),
    }
}

#[cfg(test)]
mod tests;
