//! `diff`: what was added, changed and deleted since a backup, until now or until another backup. Reads only.

use lifeboat_recovery::difference::{DifferenceOptions, ObjectDifference, find_differences};
use lifeboat_recovery::identity::ObjectIdentity;
use lifeboat_recovery::screen::difference_screen;
use serde_json::{Value, json};

use crate::cli::{ConnectionArguments, DiffArguments, Spelling};
use crate::failure::CommandFailure;
use crate::opened_backup::{OpenedBackups, resolve_backups};
use crate::output::{CommandAnswer, render};
use lifeboat_cli::output::OutputFormat;
use lifeboat_cli::progress::notice;

/// Compares.
pub async fn run_diff(
    connection: &ConnectionArguments,
    mut arguments: DiffArguments,
    spelling: Spelling,
    width: usize,
) -> Result<CommandAnswer, CommandFailure> {
    let backups = arguments.selection.take_backups()?;
    if backups.len() + usize::from(arguments.with.is_some()) > 2 {
        let names: Vec<&str> = backups.iter().filter_map(|backup| backup.name()).collect();
        return Err(CommandFailure::Usage(format!(
            "at most two backups can be compared; specify objects as KIND/NAME. These arguments were read as \
             backups: {}",
            names.join(" ")
        )));
    }
    let names = resolve_backups(connection, &backups, spelling).await?;
    let opened = OpenedBackups::reach(connection, &arguments.selection, &names, arguments.with.as_deref()).await?;
    let clusters = opened.connect(connection, &arguments.selection).await?;
    let found = clusters.read_for_comparison(arguments.selection.selector.as_deref()).await?;
    let options = DifferenceOptions { with_status: arguments.status, with_controlled: arguments.all };
    let differences = find_differences(&found, &clusters.named, options);
    if arguments.output.output != OutputFormat::Text {
        found.remarks.iter().for_each(|remark| notice(remark));
        let items: Vec<Value> = differences.iter().map(|(identity, difference)| entry(identity, difference)).collect();
        return Ok(CommandAnswer::well(render(arguments.output.output, "", &items)?));
    }
    Ok(CommandAnswer::well(difference_screen(&differences, &found.remarks, width)))
}

fn entry(identity: &ObjectIdentity, difference: &ObjectDifference) -> Value {
    let ObjectIdentity { kind, namespace, name } = identity;
    let mut entry = json!({"group": kind.group, "kind": kind.kind, "namespace": namespace, "name": name});
    if let (Some(entry), Ok(Value::Object(difference))) = (entry.as_object_mut(), serde_json::to_value(difference)) {
        entry.extend(difference);
    }
    entry
}
