//! What the person who asks may do. A missing right is no fault of the installation.

use super::{CheckArea, CheckResult, HealthCheck};
use crate::observed::AskedRight;

pub(super) fn examine(rights: &[AskedRight]) -> Vec<HealthCheck> {
    let given: Vec<&str> =
        rights.iter().filter(|asked| asked.is_given == Ok(true)).map(|asked| asked.purpose).collect();
    let mut checks = Vec::new();
    if !given.is_empty() {
        checks.push(HealthCheck::well(CheckArea::Rights, format!("you have permission to {}", given.join(", "))));
    }
    for AskedRight { purpose, right, is_given } in rights {
        match is_given {
            Ok(true) => {}
            Ok(false) => {
                let check = HealthCheck::notice(
                    CheckArea::Rights,
                    format!("you cannot {purpose}: this requires permission to {right}"),
                );
                let namespace = right.namespace.as_deref().unwrap_or_default();
                let bind = |role| {
                    format!(
                        "an administrator can grant it: kubectl -n {namespace} create rolebinding NAME \
                         --clusterrole={role} --user=YOU"
                    )
                };
                checks.push(match right.role() {
                    Some(role) => check.cured_by(bind(role)),
                    None => check,
                });
            }
            Err(failure) => checks.push(HealthCheck::new(CheckArea::Rights, CheckResult::Unknown, failure.to_string())),
        }
    }
    checks
}
