//! The last lines of `restore watch`: the outcome, how to undo it, and whether the cluster works. Pure.

use lifeboat_crds::condition::find;
use lifeboat_crds::restore::SafetyBackupReference;
use lifeboat_crds::{Condition, ConditionType, EtcdRestore, Reason};
use lifeboat_decisions::cluster_checks::checks_text;
use lifeboat_decisions::screen::ScreenText;

fn condition(restore: &EtcdRestore, type_: ConditionType) -> Option<&Condition> {
    find(&restore.status.as_ref()?.conditions, type_)
}

/// Whether the agents are still waiting for the cluster to start.
pub fn is_being_checked(restore: &EtcdRestore) -> bool {
    let health = condition(restore, ConditionType::ClusterHealthy);
    health.is_some_and(|health| Reason::parse(&health.reason) == Some(Reason::Pending))
}

/// What follows the message of a restore that has ended.
pub fn outcome_text(restore: &EtcdRestore) -> String {
    let name = restore.metadata.name.as_deref().unwrap_or_default();
    // A restore that was rolled back has a safety backup too, but nothing to undo.
    let status = restore.status.as_ref().filter(|_| super::is_true(restore, ConditionType::Complete));
    let Some(status) = status else { return String::new() };
    let mut screen = ScreenText::new(usize::MAX);
    if let Some(undone) = condition(restore, ConditionType::Undone) {
        screen.paragraph(&format!("This restore was undone: {}.", undone.message));
        return screen.into_text();
    }
    if let Some(SafetyBackupReference { backup_id, location, encrypted, node_name, replaced_cluster: _ }) =
        &status.safety_backup
    {
        let id = status.restore_id.as_deref().unwrap_or("latest");
        screen.gap();
        screen.paragraph(&format!("To undo this restore, from safety backup {backup_id}:"));
        let decryption = restore.spec.cluster.as_ref().and_then(|request| request.decryption.as_ref());
        if *encrypted && decryption.is_none() {
            screen.verbatim(&format!("kubectl lifeboat restore undo {name} --identity-secret SECRET/KEY"));
            screen.paragraph("The safety backup is encrypted: put your age identity into that Secret first.");
        } else {
            screen.verbatim(&format!("kubectl lifeboat restore undo {name}"));
        }
        if let Some(secret) = decryption.and_then(|decryption| decryption.identity_secret_ref.as_ref()) {
            let name = &secret.name;
            screen.paragraph(&format!(
                "If the Secret {name} was created after the backup, the restore removed it: create it again first."
            ));
        }
        let identity = if *encrypted { " --identity KEYFILE" } else { "" };
        let location = location.as_deref().unwrap_or("FILE");
        screen.paragraph(&format!("If the Kubernetes API is down, run as root on {node_name}:"));
        screen.verbatim(&format!("lifeboat restore undo {id} --location {location}{identity}"));
    }
    let Some(health) = condition(restore, ConditionType::ClusterHealthy) else { return screen.into_text() };
    screen.gap();
    if status.checks.is_empty() {
        screen.paragraph(&format!("The cluster was not checked. {}", health.message));
        return screen.into_text();
    }
    screen.into_text() + &checks_text(&status.checks)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::restore::tests::restore;

    #[test]
    fn both_commands_take_an_identity_if_the_safety_backup_is_encrypted() {
        let status =
            json!({"safetyBackup": {"backupId": "20261124-113000-0123abcd", "nodeName": "cp1", "encrypted": true}});
        let text = outcome_text(&restore("Restored", "", &[("Complete", "Restored")], status));
        assert!(text.contains("undo back --identity-secret ") && text.contains(" --identity KEYFILE"), "{text}");
    }

    #[test]
    fn an_undo_is_offered_only_for_a_restore_that_succeeded() {
        let status = || json!({"safetyBackup": {"backupId": "20261124-113000-0123abcd", "nodeName": "cp1"}});
        let restored = restore("Restored", "", &[("Complete", "Restored")], status());
        assert!(outcome_text(&restored).contains("kubectl lifeboat restore undo back"));
        assert_eq!(outcome_text(&restore("RolledBack", "", &[("Failed", "RolledBack")], status())), "");
    }
}
