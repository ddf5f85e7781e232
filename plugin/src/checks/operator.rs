//! Whether somebody decides: by the lease where it may be read, else by what should have happened.

use super::{CheckArea, HealthCheck, stale_check};
use crate::freshness::operator_staleness;
use crate::observed::ObservedInstallation;

pub(super) fn examine(observed: &ObservedInstallation) -> Vec<HealthCheck> {
    let namespace = &observed.namespace;
    let cure = format!(
        "check that the operator pod is running, and read its log; its /readyz endpoint shows which requests are \
         refused. To find the pod: kubectl -n {namespace} get pods -l app.kubernetes.io/component=operator"
    );
    let consequence = "if the operator is not running, no backups are started, and all statuses are out of date";
    match operator_staleness(observed) {
        Some(staleness) => vec![stale_check(CheckArea::Operator, staleness, consequence).cured_by(cure)],
        None if observed.lease.is_ok() => {
            vec![HealthCheck::well(CheckArea::Operator, "an operator is running and holds the leader lease")]
        }
        None => Vec::new(),
    }
}
