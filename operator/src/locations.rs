//! The controller of EtcdBackupLocations: has them probed, and says whether they can be used.

use std::time::Instant;

use kube::ResourceExt;
use kube::runtime::reflector::Store;
use lifeboat_crds::{EtcdBackupLocation, EtcdBackupLocationStatus};
use lifeboat_decisions::location::{LocationDecision, decide_location};

use crate::apply::{ReconcileError, WriteOutcome, WritePrecondition};
use crate::controller::{Controller, ControllerContext, Requeue, now};
use crate::kind::{ChangedObject, ResourceKind};
use crate::observe::observe_location;
use crate::stores::{ObjectCaches, WatchedObject};

/// The controller of EtcdBackupLocations.
pub struct LocationController;

impl Controller for LocationController {
    type Kind = EtcdBackupLocation;
    const NAME: &'static str = "locations";
    const CONCURRENCY: u16 = 4;

    fn store(stores: &ObjectCaches) -> &Store<WatchedObject<Self::Kind>> {
        &stores.locations
    }

    fn wakes(touched: &ChangedObject, stores: &ObjectCaches) -> Vec<String> {
        let ChangedObject { kind, name, schedule: _, location, is_heartbeat } = touched;
        match kind {
            ResourceKind::Backup | ResourceKind::Schedule | ResourceKind::Restore if *is_heartbeat => Vec::new(),
            ResourceKind::Location => vec![name.clone()],
            ResourceKind::Backup => location.iter().cloned().collect(),
            // Agents record the settings of schedules, and a restore may wait for a listing.
            ResourceKind::Member | ResourceKind::Schedule | ResourceKind::Restore => {
                stores.locations.state().iter().map(|location| location.name_any()).collect()
            }
            ResourceKind::Recovery => Vec::new(),
        }
    }

    async fn reconcile(context: &ControllerContext, location: &EtcdBackupLocation) -> Result<Requeue, ReconcileError> {
        let ControllerContext { stores, liveness, writer, events: sink, metrics: _, assignments: _, worker_pod: _ } =
            context;
        let observed = observe_location(location, stores, liveness, Instant::now());
        let LocationDecision { status, events, requeue_after } = decide_location(&observed, now());
        let current = EtcdBackupLocationStatus { execution: None, ..location.status.clone().unwrap_or_default() };
        let written = writer.apply_status(location, &current, &status, WritePrecondition::Version).await?;
        if written == WriteOutcome::Applied {
            sink.publish(location, "Probe", &events);
        }
        Ok(Requeue::after_write(written, Requeue::After(requeue_after)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mock::woken_by;

    fn woken(kind: ResourceKind, name: &str, schedule: Option<&str>, location: Option<&str>) -> Vec<String> {
        woken_by::<LocationController>(kind, name, schedule, location)
    }

    #[test]
    fn a_location_is_woken_by_its_backups_and_all_members_schedules_and_restores() {
        assert_eq!(woken(ResourceKind::Location, "bucket", None, None), ["bucket"]);
        assert_eq!(woken(ResourceKind::Backup, "n1", Some("nightly"), Some("bucket")), ["bucket"]);
        assert_eq!(woken(ResourceKind::Member, "m1", None, None), ["bucket"]);
        assert_eq!(woken(ResourceKind::Schedule, "nightly", None, Some("bucket")), ["bucket"]);
        assert_eq!(woken(ResourceKind::Restore, "back", None, None), ["bucket"]);
    }
}
