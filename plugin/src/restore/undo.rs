//! `restore undo`: an ordinary EtcdRestore of the safety backup that another restore took.

use lifeboat_crds::condition::find;
use lifeboat_crds::reference::KeySelector;
use lifeboat_crds::restore::{ArchiveReference, ClusterRestore, Decryption, RestoreSource, SafetyBackup};
use lifeboat_crds::{API_VERSION, ConditionType, EtcdRestore, NodeName, ObjectName, label};
use lifeboat_decisions::restore::has_ended;
use lifeboat_decisions::restore::undo::safety_backup_name;
use serde_json::json;

use super::approval::{check_permission, confirm_and_follow};
use super::is_true;
use crate::cli::{FollowArguments, SecretKey, UndoRestoreArguments};
use crate::cluster::ClusterConnection;
use crate::failure::CommandFailure;
use crate::output::CommandAnswer;

/// Leaves room for a prefix and a number within the 253 characters of a name.
const LONGEST_NAME: usize = 240;

/// Shows the plan, asks, and follows the restore, as `restore create` does.
pub async fn run_undo(
    cluster: &ClusterConnection,
    arguments: &UndoRestoreArguments,
    width: usize,
) -> Result<CommandAnswer, CommandFailure> {
    let restore: EtcdRestore = cluster.get_as(&arguments.restore).await?;
    let request = undo_request(&restore, arguments)?;
    let existing = cluster.read::<EtcdRestore>("").await?.items;
    let (name, exists) = undo_name(&arguments.restore, &request, arguments.allow_unreadable_data, &existing);
    if !exists {
        let backup = request.from.backup_ref.as_ref().map_or("BACKUP", |backup| backup.name.as_str());
        check_permission(cluster, arguments.confirmation, backup).await?;
        let mut object = json!({"apiVersion": API_VERSION, "kind": "EtcdRestore",
            "metadata": {"name": name, "namespace": cluster.namespace}, "spec": {"cluster": request}});
        if let Some(replaced) = restore.status.and_then(|status| status.safety_backup?.replaced_cluster) {
            object["metadata"]["annotations"] = json!({label::ALLOW_OTHER_CLUSTER: replaced});
        }
        if arguments.allow_unreadable_data {
            object["spec"]["allowUnreadableData"] = json!(true);
        }
        cluster.create::<EtcdRestore>(object).await?;
    }
    confirm_and_follow(cluster, &name, !exists, arguments.confirmation, FollowArguments::default(), width).await
}

/// Timeouts, kubelet restarts and the identity are those of the restore. Lost nodes are not: they may have rejoined.
fn undo_request(restore: &EtcdRestore, arguments: &UndoRestoreArguments) -> Result<ClusterRestore, CommandFailure> {
    let UndoRestoreArguments { restore: name, lost, identity_file, identity_secret, .. } = arguments;
    let refused = |why: &str| CommandFailure::NotDone(format!("restore {name} cannot be undone: {why}"));
    let original = restore
        .spec
        .cluster
        .as_ref()
        .ok_or_else(|| refused("it is the repair of one member, not the restore of a backup"))?;
    if !has_ended(restore) {
        return Err(refused(&format!("it has not finished. To stop it: kubectl lifeboat restore cancel {name}")));
    }
    if !is_true(restore, ConditionType::Complete) {
        return Err(refused("it did not succeed"));
    }
    let status = restore.status.clone().unwrap_or_default();
    if let Some(undone) = find(&status.conditions, ConditionType::Undone) {
        return Err(refused(&format!("it was already undone ({})", undone.message)));
    }
    let backup = status.safety_backup.as_ref().and_then(safety_backup_name).ok_or_else(|| {
        refused(match original.safety_backup {
            SafetyBackup::Skip => "it took no safety backup. `kubectl lifeboat backup list` shows the other backups",
            SafetyBackup::Required | SafetyBackup::BestEffort => {
                "no node has reported a safety backup for it. If `kubectl lifeboat backup list` shows one, restore it \
                 with `kubectl lifeboat restore plan BACKUP`"
            }
        })
    })?;
    let secret = identity_secret.clone().map(|SecretKey { name, key }| KeySelector { name, key });
    let given = (secret.is_some() || identity_file.is_some())
        .then(|| Decryption { identity_secret_ref: secret, host_file: identity_file.clone() });
    let decryption = given.or_else(|| original.decryption.clone());
    if decryption.is_none() && status.safety_backup.as_ref().is_some_and(|safety| safety.encrypted) {
        return Err(CommandFailure::NotDone(format!(
            "the safety backup of restore {name} is encrypted. Add --identity-secret SECRET/KEY, or --identity-file \
             PATH for a file on every control-plane node"
        )));
    }
    // The archives of a replaced cluster have no EtcdBackups, and its successor may not own a location yet.
    let of_replaced = status.safety_backup.filter(|safety| safety.replaced_cluster.is_some());
    let archive = of_replaced.and_then(|safety| {
        Some(ArchiveReference { location_ref: ObjectName { name: safety.location? }, backup_id: safety.backup_id })
    });
    let safety_backup = if archive.is_some() { SafetyBackup::BestEffort } else { SafetyBackup::default() };
    let backup_ref = archive.is_none().then_some(ObjectName { name: backup });
    Ok(ClusterRestore {
        from: RestoreSource { backup_ref, archive, latest: None },
        lost: lost.iter().cloned().map(NodeName).collect(),
        coordination_ref: None,
        hold_before_release: false,
        safety_backup,
        decryption,
        restart_kubelets: original.restart_kubelets,
        timeouts: original.timeouts.clone(),
    })
}

/// The name of the undo, and whether it exists. Repeating the command continues the same request. A request is
/// immutable, so different flags, or another try after a failure, get a new name.
fn undo_name(
    restore: &str,
    request: &ClusterRestore,
    allow_unreadable_data: bool,
    existing: &[EtcdRestore],
) -> (String, bool) {
    let is_same = |other: &EtcdRestore| {
        other.spec.cluster.as_ref() == Some(request) && other.spec.allow_unreadable_data == allow_unreadable_data
    };
    let short: String = restore.chars().take(LONGEST_NAME).collect();
    let base = format!("undo-{}", short.trim_end_matches(['-', '.']));
    let mut name = base.clone();
    for number in 2_u32.. {
        match existing.iter().find(|other| other.metadata.name.as_ref() == Some(&name)) {
            Some(other) if !has_ended(other) && is_same(other) => return (name, true),
            Some(_) => name = format!("{base}-{number}"),
            None => break,
        }
    }
    (name, false)
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;
    use crate::restore::tests::restore;

    fn with_safety() -> Value {
        json!({"safetyBackup": {"backupId": "20261124-113000-0123abcd", "nodeName": "cp1"}})
    }

    fn request(restore: &EtcdRestore) -> Result<ClusterRestore, CommandFailure> {
        let arguments = UndoRestoreArguments {
            restore: "back".into(),
            lost: vec![],
            identity_file: None,
            identity_secret: None,
            allow_unreadable_data: false,
            confirmation: Default::default(),
        };
        undo_request(restore, &arguments)
    }

    #[test]
    fn only_a_completed_restore_with_a_safety_backup_can_be_undone() {
        let complete = ("Complete", "Restored");
        let undo = request(&restore("Restored", "", &[complete], with_safety())).unwrap();
        assert_eq!(undo.from.backup_ref.unwrap().name, "safety-20261124-113000-0123abcd");
        let mut encrypted = with_safety();
        encrypted["safetyBackup"]["encrypted"] = json!(true);
        for refused in [
            restore("Running", "", &[], with_safety()),
            restore("RolledBack", "", &[("Failed", "RolledBack")], with_safety()),
            restore("Restored", "", &[complete], json!({})),
            restore("Restored", "", &[complete], encrypted),
            restore("Restored", "", &[complete, ("Undone", "Restored")], with_safety()),
        ] {
            assert!(request(&refused).is_err(), "{refused:?}");
        }
    }

    #[test]
    fn a_repeated_undo_continues_unless_the_request_ended_or_differs() {
        let wanted = request(&restore("Restored", "", &[("Complete", "Restored")], with_safety())).unwrap();
        let earlier = |more: &[(&str, &str)], request: &ClusterRestore| {
            let mut undo = restore("AwaitingApproval", "", more, json!({}));
            (undo.metadata.name, undo.spec.cluster) = (Some("undo-back".into()), Some(request.clone()));
            undo_name("back", &wanted, false, &[undo])
        };
        assert_eq!(undo_name("back", &wanted, false, &[]), ("undo-back".into(), false));
        assert_eq!(earlier(&[], &wanted), ("undo-back".into(), true));
        assert_eq!(earlier(&[("Failed", "Cancelled")], &wanted), ("undo-back-2".into(), false));
        let other = ClusterRestore { lost: vec!["cp2".into()], ..wanted.clone() };
        assert_eq!(earlier(&[], &other), ("undo-back-2".into(), false));
    }
}
