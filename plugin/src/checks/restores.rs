//! Restores that somebody waits for. Those that are over are history, however they ended.

use lifeboat_crds::condition::find;
use lifeboat_crds::{ConditionType, EtcdRestore, Reason};
use lifeboat_decisions::restore::has_ended;

use super::{CheckArea, HealthCheck, seen};
use crate::observed::ObservedInstallation;

pub(super) fn examine(observed: &ObservedInstallation) -> Vec<HealthCheck> {
    let mut checks = Vec::new();
    let Some(restores) = seen(&observed.restores, CheckArea::Restores, &mut checks) else { return checks };
    checks.extend(restores.iter().filter(|restore| !has_ended(restore)).filter_map(of_restore));
    checks
}

fn of_restore(restore: &EtcdRestore) -> Option<HealthCheck> {
    let name = restore.metadata.name.as_deref().unwrap_or_default();
    let ready = find(&restore.status.as_ref()?.conditions, ConditionType::Ready)?;
    let (words, cure) = match Reason::parse(&ready.reason) {
        Some(Reason::AwaitingApproval) => {
            ("is waiting for approval", format!("kubectl lifeboat restore approve {name}"))
        }
        Some(Reason::PlanRefused) => {
            ("cannot be approved, because its plan has blockers", format!("kubectl lifeboat restore plan {name}"))
        }
        Some(Reason::Running) => ("is in progress", format!("kubectl lifeboat restore watch {name}")),
        _ => return Some(HealthCheck::notice(CheckArea::Restores, format!("restore {name}: {}", ready.message))),
    };
    Some(HealthCheck::notice(CheckArea::Restores, format!("restore {name} {words}")).cured_by(cure))
}
