//! Keeps the backup that objects come back from: pinned, no schedule deletes it before all are back.

use kube::ResourceExt;
use kube::config::Kubeconfig;
use lifeboat_crds::{BackupId, EtcdBackup};

use crate::backup::pin::{pin_reason, write_pin};
use crate::cli::ConnectionArguments;
use crate::cluster::{ClusterConnection, parse_all};
use crate::failure::CommandFailure;
use lifeboat_cli::progress::notice;

/// What the pin says to whoever finds it.
const REASON: &str = "objects are recovered from it";

/// Pins a backup that is yet to be opened, unless it is pinned already, and says so.
pub async fn keep_named_backup(connection: &ConnectionArguments, name: &str) {
    // That there is none of this name is said by its opening.
    announce(pin_backups(connection, |backup| backup.name_any() == name).await.map(Option::unwrap_or_default));
}

/// The same for one that somebody has opened.
pub async fn keep_opened_backup(connection: &ConnectionArguments, opened: &Kubeconfig) {
    let missing = |words: &str| CommandFailure::NotFound(words.to_owned());
    let Some(id) = backup_id(opened) else {
        return announce(Err(missing("it was opened from a file, or the context in its kubeconfig was renamed")));
    };
    let pinned = pin_backups(connection, |backup| is_of_archive(backup, &id)).await;
    announce(
        pinned.and_then(|names| {
            names.ok_or_else(|| missing(&format!("this cluster has no EtcdBackup with the ID {id}")))
        }),
    );
}

/// At once, and not with the answer: the pin stays if the command fails later.
fn announce(pinned: Result<Vec<String>, CommandFailure>) {
    match pinned {
        Ok(names) => names.iter().for_each(|name| {
            notice(&format!(
                "{name} is now pinned, so retention does not delete it. When you are done: kubectl lifeboat backup \
                 unpin {name}"
            ));
        }),
        Err(failure) => notice(&format!("The backup was not pinned, so its schedule may delete it: {failure}")),
    }
}

/// Which backup it is: `lifeboat backup open` calls the context so.
fn backup_id(opened: &Kubeconfig) -> Option<BackupId> {
    opened.current_context.as_deref()?.parse().ok()
}

fn is_of_archive(backup: &EtcdBackup, id: &BackupId) -> bool {
    backup.status.as_ref().and_then(|status| status.backup_id.as_deref()) == Some(id.as_str())
}

/// Pins the EtcdBackups that are meant and not pinned, and gives their names; `None` where none is meant.
async fn pin_backups(
    connection: &ConnectionArguments,
    is_meant: impl Fn(&EtcdBackup) -> bool,
) -> Result<Option<Vec<String>>, CommandFailure> {
    // The namespace of the command line is that of the objects.
    let connection = ConnectionArguments { namespace: None, ..connection.clone() };
    let cluster = ClusterConnection::connect(&connection).await?;
    let names = unpinned(&parse_all::<EtcdBackup>(cluster.list::<EtcdBackup>("").await?).items, is_meant);
    for name in names.iter().flatten() {
        write_pin(&cluster, name, REASON).await?;
    }
    Ok(names)
}

fn unpinned(backups: &[EtcdBackup], is_meant: impl Fn(&EtcdBackup) -> bool) -> Option<Vec<String>> {
    let mut found = backups.iter().filter(|backup| is_meant(backup)).peekable();
    found.peek()?;
    Some(found.filter(|backup| pin_reason(backup).is_none()).map(ResourceExt::name_any).collect())
}

#[cfg(test)]
mod tests {
    use lifeboat_crds::label;
    use serde_json::json;

    use super::*;

    #[test]
    fn the_backup_is_known_by_its_context_and_pinned_once() {
        let id: BackupId = "20261124-020304-0a1b2c3d".parse().unwrap();
        let named = |name: &str| backup_id(&Kubeconfig { current_context: Some(name.into()), ..Default::default() });
        assert_eq!((named(id.as_str()), named("snapshot.db")), (Some(id.clone()), None));
        let backup = |name: &str, id: &str, pin: &str| -> EtcdBackup {
            serde_json::from_value(json!({"apiVersion": "etcd.lifeboat.dev/v1alpha1", "kind": "EtcdBackup",
                "metadata": {"name": name, "annotations": {label::PIN: pin}}, "spec": {"locationRef": {"name": "l"}},
                "status": {"backupId": id}}))
            .unwrap()
        };
        let other = backup("other", "20261124-020304-00000000", "");
        let all = [other.clone(), backup("free", id.as_str(), ""), backup("held", id.as_str(), "audit")];
        let is_meant = |backup: &EtcdBackup| is_of_archive(backup, &id);
        assert_eq!(unpinned(&all, is_meant), Some(vec!["free".to_owned()]));
        assert_eq!(unpinned(&all[2..], is_meant), Some(Vec::new()));
        assert_eq!(unpinned(&[other], is_meant), None);
    }
}
