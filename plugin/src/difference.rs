//! `diff`: what was added, changed and deleted since a backup, until now or until another backup. Reads only.

use lifeboat_recovery::comparison::changed_fields;
use lifeboat_recovery::exclusion::{is_of_api_server, maker_of};
use lifeboat_recovery::identity::ObjectIdentity;
use lifeboat_recovery::screen::{ObjectDifference, difference_screen};
use lifeboat_recovery::two_clusters::FoundInBoth;
use serde_json::{Value, json};

use crate::cli::{ConnectionArguments, DiffArguments};
use crate::failure::CommandFailure;
use crate::opened_backup::OpenedBackups;
use crate::output::{CommandAnswer, document};
use crate::progress::notice;

/// Compares.
pub async fn run_diff(
    connection: &ConnectionArguments,
    mut arguments: DiffArguments,
    width: usize,
) -> Result<CommandAnswer, CommandFailure> {
    let opened = OpenedBackups::reach(connection, &mut arguments.selection, arguments.with.as_deref()).await?;
    let clusters = opened.connect(connection, &arguments.selection).await?;
    let found = clusters.read(arguments.selection.selector.as_deref()).await?;
    let is_whole = clusters.named.is_empty() && arguments.selection.selector.is_none();
    let is_meant =
        |identity: &ObjectIdentity| found.wanted.contains(identity) || is_whole && clusters.is_meant(identity);
    let differences = differences(&found, is_meant, &arguments);
    if let Some(format) = arguments.output.output {
        found.remarks().iter().for_each(|remark| notice(remark));
        let items: Vec<Value> = differences.iter().map(|(identity, difference)| entry(identity, difference)).collect();
        return Ok(CommandAnswer::well(document(format, &items)?));
    }
    Ok(CommandAnswer::well(difference_screen(&differences, &found.remarks(), width)))
}

fn differences(
    found: &FoundInBoth,
    is_meant: impl Fn(&ObjectIdentity) -> bool,
    arguments: &DiffArguments,
) -> Vec<(ObjectIdentity, ObjectDifference)> {
    let (backup, living) = (&found.backup.objects, &found.living.objects);
    let is_shown = |identity: &ObjectIdentity, object: &Value| {
        let is_read = !found.living.unread.contains_key(&identity.kind) && !is_of_api_server(identity);
        is_meant(identity) && is_read && (arguments.all || maker_of(object, &identity.kind).is_none())
    };
    let old = backup.iter().filter(|(identity, object)| is_shown(identity, object)).filter_map(|(identity, object)| {
        let difference = match living.get(identity) {
            None => ObjectDifference::Deleted,
            Some(now) => {
                let fields = changed_fields(&identity.kind, object, now, arguments.status);
                if fields.is_empty() {
                    return None;
                }
                ObjectDifference::Changed { fields }
            }
        };
        Some((identity.clone(), difference))
    });
    let new = living
        .iter()
        .filter(|(identity, object)| is_shown(identity, object) && !backup.contains_key(identity))
        .map(|(identity, _)| (identity.clone(), ObjectDifference::Added));
    let mut differences: Vec<_> = old.chain(new).collect();
    differences.sort_by(|(one, _), (other, _)| (&one.namespace, one).cmp(&(&other.namespace, other)));
    differences
}

fn entry(identity: &ObjectIdentity, difference: &ObjectDifference) -> Value {
    let ObjectIdentity { kind, namespace, name } = identity;
    let mut entry = json!({"group": kind.group, "kind": kind.kind, "namespace": namespace, "name": name});
    if let (Some(entry), Ok(Value::Object(difference))) = (entry.as_object_mut(), serde_json::to_value(difference)) {
        entry.extend(difference);
    }
    entry
}
