//! The EtcdRestore that a command line asks for.

use jiff::Timestamp;
use kube::ResourceExt;
use lifeboat_cli::progress::notice;
use lifeboat_cli::selector::{BackupFilter, BackupSelector, LATEST, WantedBackup};
use lifeboat_crds::{
    API_VERSION, ConditionType, EtcdBackup, EtcdBackupLocation, EtcdMember, EtcdRestore, whole_seconds,
};
use serde_json::{Value, json};

use crate::backup::selection::{BackupPurpose, check_selector, find_backup, wanted_backup};
use crate::cli::{ConnectionArguments, RestoreArguments, SecretKey, Spelling, recover_instead};
use crate::cluster::ClusterConnection;
use crate::description::ready_message;
use crate::failure::CommandFailure;

/// A restore of all nodes, as far as the command line alone determines it.
#[derive(Debug)]
pub struct ClusterRequest<'a> {
    arguments: &'a RestoreArguments,
    name: Option<&'a str>,
    selector: BackupSelector,
    /// Of the backup's name.
    spelling: Spelling,
    command: Spelling,
}

impl<'a> ClusterRequest<'a> {
    /// `command` is `Released` for `restore plan`, which release 0.2 had.
    pub fn of(arguments: &'a RestoreArguments, command: Spelling) -> Result<Self, CommandFailure> {
        let RestoreArguments { backup: word, filter, name, from_backup, from_schedule, .. } = arguments;
        let is_latest = command == Spelling::Current && word.as_deref() == Some(LATEST);
        let is_word_a_name = from_backup.is_some() || (from_schedule.is_some() && !is_latest);
        let (word_as_name, backup) = if is_word_a_name { (word.as_deref(), from_backup) } else { (None, word) };
        if word_as_name.is_some() && name.is_some() {
            return Err(CommandFailure::Usage("the restore is named twice: as an argument, and by --name".to_owned()));
        }
        let filter = BackupFilter { at: filter.at, schedule: from_schedule.clone().or(filter.schedule.clone()) };
        let selector = BackupSelector { backup: backup.clone(), from_backup: None, filter };
        check_selector(&selector)?;
        let spelling = if from_backup.is_some() { command } else { Spelling::Current };
        Ok(Self { arguments, name: word_as_name.or(name.as_deref()), selector, spelling, command })
    }

    /// The argument, if nothing else asks for a new restore, so that it can be the name of an existing one.
    pub fn lone_word(&self) -> Option<&'a str> {
        let RestoreArguments { backup, from_backup, .. } = self.arguments;
        backup.as_deref().filter(|_| from_backup.is_none() && self.name.is_none() && !self.selector.filter.is_set())
    }

    /// Whether a flag is set that cannot be changed in an existing restore.
    pub const fn has_immutable_flags(&self) -> bool {
        let RestoreArguments { lost, hold, identity_file, identity_secret, .. } = self.arguments;
        !lost.is_empty() || *hold || identity_file.is_some() || identity_secret.is_some()
    }

    /// Connects to the installation. Whoever names another namespace with -n wants to restore only that namespace.
    pub async fn connect(&self, connection: &ConnectionArguments) -> Result<ClusterConnection, CommandFailure> {
        let cluster = ClusterConnection::connect(connection).await?;
        let Some(namespace) = &connection.namespace else { return Ok(cluster) };
        let is_empty = match cluster.list::<EtcdMember>("").await {
            Ok(members) if !members.is_empty() => return Ok(cluster),
            Err(failure @ CommandFailure::Unreachable(_)) => return Err(failure),
            listed => listed.is_ok(),
        };
        let anywhere = ConnectionArguments { namespace: None, ..connection.clone() };
        let is_elsewhere = match ClusterConnection::connect(&anywhere).await {
            Ok(installed) => installed.namespace != *namespace,
            // There are several installations.
            Err(CommandFailure::Usage(_)) => is_empty,
            Err(_) => false,
        };
        if !is_elsewhere {
            return Ok(cluster);
        }
        let advice = recover_instead(connection, self.arguments, namespace);
        Err(CommandFailure::Usage(format!("Lifeboat is not installed in namespace {namespace}, and {advice}")))
    }

    /// As in Velero, the argument of `create NAME --from-schedule S` names the restore. It must not look like a choice.
    async fn check_name_is_no_backup(&self, cluster: &ClusterConnection) -> Result<(), CommandFailure> {
        let is_named_by_word = self.command == Spelling::Current
            && self.arguments.from_schedule.is_some()
            && self.arguments.name.is_none();
        let Some(word) = self.name.filter(|_| is_named_by_word) else { return Ok(()) };
        match find_backup(cluster, &WantedBackup::Named(word.to_owned()), BackupPurpose::Use).await {
            Ok(_) | Err(CommandFailure::Usage(_)) => Err(CommandFailure::Usage(format!(
                "{word} is a backup, but --from-schedule selects the newest backup of the schedule. To restore {word}, \
                 omit --from-schedule. To give the restore this name, use --name {word}"
            ))),
            Err(CommandFailure::NotFound(_)) => Ok(()),
            Err(failure) => Err(failure),
        }
    }

    /// Creates the EtcdRestore if there is a backup for it, and returns its name.
    pub async fn create(&self, cluster: &ClusterConnection) -> Result<String, CommandFailure> {
        self.check_name_is_no_backup(cluster).await?;
        create_restore(cluster, self.name, self.spec(self.source(cluster).await?)).await
    }

    async fn source(&self, cluster: &ClusterConnection) -> Result<Value, CommandFailure> {
        let wanted = wanted_backup(cluster, &self.selector, self.spelling).await?;
        match (find_backup(cluster, &wanted, BackupPurpose::Use).await, wanted) {
            (Ok(backup), WantedBackup::Named(_)) => usable(&backup).map(|()| named(&backup.name_any())),
            // The operator lists the locations before it chooses, because EtcdBackups lack the newest archives after a
            // restore. So the choice is left to it wherever the spec can express it.
            (Ok(_) | Err(CommandFailure::MissingRight(_)), WantedBackup::Newest { at, schedule: Some(schedule) }) => {
                Ok(latest("scheduleRef", &schedule, at))
            }
            (Ok(backup), WantedBackup::Newest { at, schedule: None }) => {
                let is_only_location = cluster.list::<EtcdBackupLocation>("").await.is_ok_and(|all| all.len() == 1);
                let location = &backup.spec.location_ref.name;
                Ok(if is_only_location { latest("locationRef", location, at) } else { named(&backup.name_any()) })
            }
            (Err(CommandFailure::MissingRight(_)), WantedBackup::Named(name)) => Ok(named(&name)),
            // Release 0.2 waited for a backup that a new location was about to import.
            (Err(CommandFailure::NotFound(_)), WantedBackup::Named(name)) if self.spelling == Spelling::Released => {
                notice(&format!("There is no backup {name} yet. Waiting a minute for it to appear."));
                Ok(named(&name))
            }
            // Likewise for a schedule, unless it has backups and all of them are too new.
            (Err(missing @ CommandFailure::NotFound(_)), WantedBackup::Newest { at, schedule: Some(schedule) })
                if self.command == Spelling::Released && self.arguments.from_schedule.is_some() =>
            {
                let any = WantedBackup::Newest { at: None, schedule: Some(schedule.clone()) };
                if find_backup(cluster, &any, BackupPurpose::Use).await.is_ok() {
                    return Err(missing);
                }
                notice(&format!("No backup of schedule {schedule} is known yet. The operator will look for one."));
                Ok(latest("scheduleRef", &schedule, at))
            }
            (Err(failure), _) => Err(failure),
        }
    }

    fn spec(&self, from: Value) -> Value {
        let RestoreArguments { lost, hold, identity_file, identity_secret, allow_unreadable_data, .. } = self.arguments;
        let mut cluster = json!({"from": from});
        // What is not asked for is left to the API server's defaults.
        if !lost.is_empty() {
            cluster["lost"] = json!(lost);
        }
        if *hold {
            cluster["holdBeforeRelease"] = json!(true);
        }
        if let Some(path) = identity_file {
            cluster["decryption"] = json!({"hostFile": path});
        }
        if let Some(SecretKey { name, key }) = identity_secret {
            cluster["decryption"] = json!({"identitySecretRef": {"name": name, "key": key}});
        }
        let mut spec = json!({"cluster": cluster});
        if *allow_unreadable_data {
            spec["allowUnreadableData"] = json!(true);
        }
        spec
    }
}

/// A backup that is still running is waited for by the operator.
fn usable(backup: &EtcdBackup) -> Result<(), CommandFailure> {
    if !backup.has_ended() || backup.is(ConditionType::Ready) {
        return Ok(());
    }
    let why = backup.status.as_ref().and_then(|status| ready_message(&status.conditions)).unwrap_or_default();
    Err(CommandFailure::NotDone(format!("backup {} cannot be restored: {why}", backup.name_any())))
}

fn named(backup: &str) -> Value {
    json!({"backupRef": {"name": backup}})
}

fn latest(reference: &str, name: &str, at: Option<Timestamp>) -> Value {
    let mut latest = json!({reference: {"name": name}});
    if let Some(limit) = at {
        latest["notAfter"] = json!(whole_seconds(limit));
    }
    json!({"latest": latest})
}

/// Creates the EtcdRestore that repairs a member, and returns its name.
pub async fn create_repair(
    cluster: &ClusterConnection,
    name: Option<&str>,
    node: &str,
) -> Result<String, CommandFailure> {
    create_restore(cluster, name, json!({"member": {"nodeName": node}})).await
}

async fn create_restore(
    cluster: &ClusterConnection,
    name: Option<&str>,
    spec: Value,
) -> Result<String, CommandFailure> {
    let name = match name {
        Some(name) => name.to_owned(),
        None => format!("restore-{}", cluster.time().await?.strftime("%Y%m%d-%H%M%S")),
    };
    let metadata = json!({"name": name, "namespace": cluster.namespace});
    let object = json!({"apiVersion": API_VERSION, "kind": "EtcdRestore", "metadata": metadata, "spec": spec});
    cluster.create::<EtcdRestore>(object).await.map(|()| name)
}

#[cfg(test)]
mod tests {
    use clap::Parser;
    use lifeboat_crds::EtcdRestoreSpec;

    use super::*;
    use crate::cli::{PluginCli, PluginCommand, PluginRestoreCommand};

    fn with_request<T>(line: &str, look: impl Fn(ClusterRequest<'_>) -> T) -> Result<T, CommandFailure> {
        let words = ["kubectl-lifeboat", "restore"].into_iter().chain(line.split_whitespace());
        let (arguments, spelling) = match PluginCli::try_parse_from(words).unwrap().command {
            PluginCommand::Restore(PluginRestoreCommand::Plan(plan)) => (plan.request, Spelling::Released),
            PluginCommand::Restore(PluginRestoreCommand::Create(create)) => (create.request, Spelling::Current),
            _ => panic!("{line}"),
        };
        ClusterRequest::of(&arguments, spelling).map(look)
    }

    #[test]
    fn the_argument_is_the_backup_unless_a_released_flag_names_the_source() {
        // The restore's name, the backup, the schedule, and the restore that may exist.
        let read = |request: ClusterRequest<'_>| {
            let parts = [
                request.name,
                request.selector.name(),
                request.selector.filter.schedule.as_deref(),
                request.lone_word(),
            ];
            parts.map(|part| part.unwrap_or("-")).join(" ")
        };
        for (line, expected) in [
            ("plan monday", "- monday - monday"),
            ("plan b --name monday", "monday b - -"),
            ("plan monday --from-backup b", "monday b - -"),
            ("create latest --from-backup b", "latest b - -"),
            ("plan monday --from-schedule s --not-after 2026-11-23T08:00:00Z", "monday - s -"),
            ("plan latest --from-schedule s", "latest - s -"),
            ("create latest --from-schedule s", "- latest s -"),
            ("plan latest --schedule s", "- latest s -"),
            ("plan --at 10m", "- - - -"),
        ] {
            assert_eq!(with_request(line, read).as_deref(), Ok(expected), "{line}");
        }
        for line in
            ["plan", "plan b --at 10m", "plan --from-backup b --not-after 1h", "plan a --from-backup b --name c"]
        {
            assert!(matches!(with_request(line, read), Err(CommandFailure::Usage(_))), "{line}");
        }
    }

    #[test]
    fn the_spec_holds_what_was_asked_for_and_no_more() {
        let limit = "2026-11-23T08:00:00.5+01:00".parse().ok();
        for (line, from, expected) in [
            ("plan b", named("b"), json!({"cluster": {"from": {"backupRef": {"name": "b"}}}})),
            (
                "plan --from-schedule s --lost m2 --hold",
                latest("scheduleRef", "s", limit),
                json!({"cluster": {"from": {"latest": {"scheduleRef": {"name": "s"},
                    "notAfter": "2026-11-23T07:00:00Z"}}, "lost": ["m2"], "holdBeforeRelease": true}}),
            ),
            (
                "create latest --identity-secret age/key.txt",
                latest("locationRef", "l", None),
                json!({"cluster": {"from": {"latest": {"locationRef": {"name": "l"}}},
                    "decryption": {"identitySecretRef": {"name": "age", "key": "key.txt"}}}}),
            ),
        ] {
            let spec = with_request(line, |request| request.spec(from.clone())).unwrap();
            assert_eq!(spec, expected, "{line}");
            serde_json::from_value::<EtcdRestoreSpec>(spec).unwrap();
        }
    }
}
