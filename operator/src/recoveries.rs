//! The controller of EtcdRecoveries: pins their backups, and has agents plan them and carry them out.

use std::time::Instant;

use kube::ResourceExt;
use kube::runtime::reflector::Store;
use lifeboat_crds::{EtcdRecovery, EtcdRecoveryStatus, label};
use lifeboat_decisions::recovery::{RecoveryDecision, decide_recovery};
use serde_json::json;

use crate::apply::{ReconcileError, WriteOutcome, WritePrecondition};
use crate::controller::{Controller, ControllerContext, Requeue, now};
use crate::kind::{ChangedObject, ResourceKind};
use crate::observe::observe_recovery;
use crate::stores::{ObjectCaches, WatchedObject};

/// The controller of EtcdRecoveries.
pub struct RecoveryController;

impl Controller for RecoveryController {
    type Kind = EtcdRecovery;
    const NAME: &'static str = "recoveries";
    const CONCURRENCY: u16 = 1;

    fn store(stores: &ObjectCaches) -> &Store<WatchedObject<Self::Kind>> {
        &stores.recoveries
    }

    fn wakes(touched: &ChangedObject, stores: &ObjectCaches) -> Vec<String> {
        match touched.kind {
            ResourceKind::Recovery => vec![touched.name.clone()],
            ResourceKind::Backup => {
                let is_of_it = |recovery: &EtcdRecovery| recovery.spec.backup_ref.name == touched.name;
                let found = stores.recoveries.state_filter(|guarded| guarded.0.as_ref().is_ok_and(is_of_it));
                found.iter().map(|recovery| recovery.name_any()).collect()
            }
            ResourceKind::Location | ResourceKind::Schedule | ResourceKind::Restore | ResourceKind::Member => {
                Vec::new()
            }
        }
    }

    async fn reconcile(context: &ControllerContext, recovery: &EtcdRecovery) -> Result<Requeue, ReconcileError> {
        let observed = observe_recovery(recovery, &context.stores, &context.liveness, Instant::now());
        let RecoveryDecision { status, pin, events, requeue_after } = decide_recovery(&observed, now());
        let current = EtcdRecoveryStatus { execution: None, ..recovery.status.clone().unwrap_or_default() };
        let written = context.writer.apply_status(recovery, &current, &status, WritePrecondition::Version).await?;
        if written == WriteOutcome::Applied {
            context.events.publish(recovery, "Recover", &events);
        }
        if let Some((backup, words)) = observed.backup.as_ref().zip(pin) {
            context.writer.annotate_backup(backup, &json!({label::PIN: words})).await?;
        }
        Ok(Requeue::after_write(written, requeue_after.map_or(Requeue::OnChange, Requeue::After)))
    }
}
