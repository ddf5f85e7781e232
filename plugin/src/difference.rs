//! `diff`: what was added, changed and deleted since a backup, until now or until another backup. Reads only.

use lifeboat_recovery::difference::{DifferenceOptions, ObjectDifference, find_differences};
use lifeboat_recovery::identity::ObjectIdentity;
use lifeboat_recovery::screen::difference_screen;
use serde_json::{Value, json};

use crate::cli::{ConnectionArguments, DiffArguments};
use crate::failure::CommandFailure;
use crate::opened_backup::OpenedBackups;
use crate::output::{CommandAnswer, document};
use lifeboat_cli::progress::notice;

/// Compares.
pub async fn run_diff(
    connection: &ConnectionArguments,
    mut arguments: DiffArguments,
    width: usize,
) -> Result<CommandAnswer, CommandFailure> {
    let opened = OpenedBackups::reach(connection, &mut arguments.selection, arguments.with.as_deref()).await?;
    let clusters = opened.connect(connection, &arguments.selection).await?;
    let found = clusters.read_for_comparison(arguments.selection.selector.as_deref()).await?;
    let options = DifferenceOptions { with_status: arguments.status, with_controlled: arguments.all };
    let differences = find_differences(&found, &clusters.named, options);
    if let Some(format) = arguments.output.output {
        found.remarks.iter().for_each(|remark| notice(remark));
        let items: Vec<Value> = differences.iter().map(|(identity, difference)| entry(identity, difference)).collect();
        return Ok(CommandAnswer::well(document(format, &items)?));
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
