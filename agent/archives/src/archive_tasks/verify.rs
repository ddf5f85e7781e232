//! Reads an archive back, whole, and says what that proves. Writes nothing.

use std::sync::Arc;

use jiff::Timestamp;
use lifeboat_crds::backup::{ArchiveVerification, VerificationLevel};
use lifeboat_crds::{Reason, TaskError, Time};
use lifeboat_snapshot::ContentCheck;

use super::{ArchiveHandle, ArchiveTaskError};
use crate::archive::progress::TaskProgress;
use crate::archive::read::{ArchiveReadOptions, read_archive};

/// Proves an archive again.
pub async fn verify_archive(
    place: &ArchiveHandle,
    progress: &Arc<TaskProgress>,
    now: Timestamp,
) -> Result<ArchiveVerification, ArchiveTaskError> {
    let manifest = place.manifest().await?;
    let key = place.data_key(&manifest.data)?;
    let facts =
        read_archive(place.store.as_ref(), &key, &manifest, ArchiveReadOptions::default(), progress, &place.cancel)
            .await?;
    let (level, shortfall) = match facts.content {
        ContentCheck::Verified(_) => (VerificationLevel::Content, None),
        ContentCheck::Unverified { reason } => {
            let words = format!(
                "this version of Lifeboat cannot check the database pages, so verifying the backup again would not \
                 help: {reason}"
            );
            (VerificationLevel::Checksum, Some(TaskError::new(Reason::NotSupported, words)))
        }
    };
    Ok(ArchiveVerification { level, time: Time(now), shortfall })
}
