//! What a backup does for a later rehearsal: it counts objects, and may leave its snapshot on the master. Neither ever
//! fails the backup.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use lifeboat_crds::BackupId;
use lifeboat_crds::rehearsal::RehearsalPreparation;
use lifeboat_etcd::object_counts::count_objects;
use tokio::time::Instant;

use super::bounds::BackupBounds;
use super::{BackupAttempt, BackupRunner, BackupSourceConnection};
use crate::archive::plain_copy::PlainCopyTarget;

const COUNTED_WITHIN: Duration = Duration::from_secs(20);
/// A copy may take a quarter of the time for which etcd may be read.
const SHARE_OF_TRANSFER: u32 = 4;

impl BackupAttempt {
    /// Only the first attempt does: it may have failed for the time that this took.
    pub fn keeps_snapshot(&self) -> bool {
        self.rehearsal == Some(RehearsalPreparation::KeepSnapshot) && self.attempt == 1
    }
}

impl BackupRunner {
    /// Where a snapshot waits for its rehearsal: in the spool, which every agent empties at its start.
    pub fn kept_snapshot(&self, backup: &BackupId) -> PathBuf {
        self.spool_dir.join("rehearsal").join(format!("{backup}.db"))
    }

    pub(super) fn plain_copy_target(&self, order: &BackupAttempt) -> Option<PlainCopyTarget> {
        let transfer = Duration::from_secs(order.object.spec.limits.transfer_seconds.unsigned_abs());
        let (file, patience) = (self.kept_snapshot(&order.backup_id), transfer / SHARE_OF_TRANSFER);
        order.keeps_snapshot().then_some(PlainCopyTarget { file, patience })
    }
}

/// The objects at the snapshot's revision, if the member counts them in time.
pub(super) async fn fetch_object_counts(
    source: &BackupSourceConnection,
    revision: i64,
    bounds: BackupBounds<'_>,
) -> Option<BTreeMap<String, i64>> {
    let bounds = BackupBounds { deadline: bounds.until().min(Instant::now() + COUNTED_WITHIN), ..bounds };
    let error = match bounds.within(count_objects(&source.client, &source.registry, revision)).await {
        Ok(Ok(counts)) => return Some(counts),
        Ok(Err(error)) => error.to_string(),
        Err(_late) => "counting took too long".to_owned(),
    };
    tracing::warn!(error, "the object counts will be missing from manifest.json");
    None
}
