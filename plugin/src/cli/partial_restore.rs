//! Command lines that ask for a part of the cluster, as in Velero. A restore replaces everything; `recover` does not.

use clap::Parser;
use lifeboat_cli::selector::LATEST;
use lifeboat_cli::time::format_time;

use super::elsewhere::shell_word;
use super::{ConnectionArguments, PluginCli, PluginCommand, PluginRestoreCommand, RestoreArguments};

/// What Velero's filters on a command line select.
#[derive(Default)]
pub struct VeleroFilters {
    namespaces: Vec<String>,
    resources: Vec<String>,
    selector: Option<String>,
    /// The command line without the filters.
    rest: Vec<String>,
}

impl VeleroFilters {
    /// `None` if the command line has no filter.
    pub fn find(line: &[String]) -> Option<Self> {
        let (mut filters, mut words) = (Self::default(), line.iter());
        while let Some(word) = words.next() {
            let (flag, attached) =
                word.split_once('=').map_or((word.as_str(), None), |(flag, value)| (flag, Some(value)));
            let mut value = || attached.or_else(|| words.next().map(String::as_str)).unwrap_or_default().to_owned();
            match flag {
                "--include-namespaces" => filters.namespaces.extend(items(&value())),
                "--include-resources" => filters.resources.extend(items(&value())),
                "--selector" | "-l" => filters.selector = Some(value()),
                "--exclude-namespaces" | "--exclude-resources" => drop(value()),
                _ => filters.rest.push(word.clone()),
            }
        }
        (filters.rest.len() < line.len()).then_some(filters)
    }

    /// The `recover` commands that do what the restore was meant to do.
    pub fn restore_advice(&self) -> String {
        let (connection, request) = match PluginCli::try_parse_from(&self.rest) {
            Ok(PluginCli { connection, command: PluginCommand::Restore(PluginRestoreCommand::Plan(plan)) }) => {
                (connection, plan.request)
            }
            Ok(PluginCli { connection, command: PluginCommand::Restore(PluginRestoreCommand::Create(create)) }) => {
                (connection, create.request)
            }
            _ => Default::default(),
        };
        self.advice(&connection, &request)
    }

    fn advice(&self, connection: &ConnectionArguments, request: &RestoreArguments) -> String {
        let mut words = vec![format!("kubectl lifeboat{} recover", connection.cluster_flags()), backup_words(request)];
        match &self.selector {
            Some(selector) => words.push(format!("-l {}", shell_word(selector))),
            None => words.extend(self.resources.iter().map(|kind| shell_word(&format!("{kind}/NAME")))),
        }
        let command = words.join(" ");
        let mut commands: Vec<String> =
            self.namespaces.iter().map(|namespace| format!("{command} -n {}", shell_word(namespace))).collect();
        if commands.is_empty() {
            commands.push(format!("{command} -n NAMESPACE"));
        }
        format!(
            "a restore always replaces the data of the whole cluster, so nothing was done. To bring back only a \
             namespace or some objects, run:\n  {}",
            commands.join("\n  ")
        )
    }
}

fn items(list: &str) -> Vec<String> {
    list.split(',').filter(|item| !["", "*"].contains(item)).map(str::to_owned).collect()
}

/// What to do instead of a restore of one namespace.
pub fn recover_instead(connection: &ConnectionArguments, request: &RestoreArguments, namespace: &str) -> String {
    VeleroFilters { namespaces: vec![namespace.to_owned()], ..VeleroFilters::default() }.advice(connection, request)
}

/// The arguments that select the backup of `request` in another command.
pub fn backup_words(request: &RestoreArguments) -> String {
    let RestoreArguments { backup, filter, from_backup, from_schedule, .. } = request;
    let schedule = from_schedule.as_ref().or(filter.schedule.as_ref());
    let named = from_backup.as_deref().or(backup.as_deref().filter(|_| from_schedule.is_none()));
    let mut words =
        vec![shell_word(named.unwrap_or(if schedule.is_some() || filter.is_set() { LATEST } else { "BACKUP" }))];
    words.extend(schedule.map(|name| format!("--schedule {}", shell_word(name))));
    words.extend(filter.at.map(|at| format!("--at {}", format_time(at.resolve(jiff::Timestamp::now())))));
    words.join(" ")
}
