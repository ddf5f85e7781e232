//! Commands that users expect but the plugin does not have, and what to do instead.

use std::ffi::OsString;

use lifeboat_cli::grammar::{aliases, positions};
use lifeboat_crds::API_VERSION;
use lifeboat_decisions::screen::printable;

use super::partial_restore::VeleroFilters;
use crate::checks::page;

/// What to do instead of a command line that the plugin does not accept, if that is known.
pub fn redirection(root: &clap::Command, arguments: &[OsString]) -> Option<String> {
    let words: Vec<String> = arguments.iter().map(|word| word.to_string_lossy().into_owned()).collect();
    let at = positions(root, arguments);
    let first = words[*at.first()?].as_str();
    let second = at.get(1).map_or("", |index| words[*index].as_str());
    let (noun, verb) = match (root.find_subcommand(first), root.find_subcommand(second)) {
        (Some(noun), _) => (noun.get_name(), second),
        (None, Some(noun)) if !NODE_COMMANDS.contains(&first) => (noun.get_name(), first),
        (None, _) => (first, second),
    };
    let verb = if aliases::DELETE.contains(&verb) { "delete" } else { verb };
    let name = at.get(1).and_then(|index| words.get(index + 1)).filter(|name| !name.starts_with('-'));
    let name = name.map_or_else(|| "NAME".to_owned(), |name| shell_word(name));
    let namespace = words.windows(2).find(|pair| ["-n", "--namespace"].contains(&pair[0].as_str()));
    let namespace = namespace.map_or_else(|| "lifeboat".to_owned(), |pair| shell_word(&pair[1]));
    let has_file = words.iter().any(|word| word == "--file" || word.starts_with("--file="));
    Some(match (noun, verb) {
        ("schedule", "create") => format!(
            "schedules are created from YAML or with the lifeboat-backups chart. Save this as schedule.yaml, fill in a \
             location from `kubectl lifeboat location list`, and run: kubectl -n {namespace} apply -f schedule.yaml\n\n\
             apiVersion: {API_VERSION}\nkind: EtcdBackupSchedule\nmetadata:\n  name: {name}\nspec:\n  \
             schedule: \"0 */6 * * *\"\n  template:\n    spec:\n      locationRef:\n        name: LOCATION\n\n\
             For all settings, see {SCHEDULE_PAGE}"
        ),
        ("location", "create") => format!(
            "locations are created from YAML or with the lifeboat-backups chart. For S3, save this as location.yaml, \
             fill in the bucket and a Secret with the keys AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, and run: \
             kubectl -n {namespace} apply -f location.yaml\n\n\
             apiVersion: {API_VERSION}\nkind: EtcdBackupLocation\nmetadata:\n  name: {name}\nspec:\n  s3:\n    \
             bucket: BUCKET\n    region: REGION\n    credentialsSecretRef:\n      name: SECRET\n\n\
             For other stores and encryption, see {SCHEDULE_PAGE}"
        ),
        ("schedule", "delete") => format!(
            "use kubectl to delete a schedule. Its backups are kept:\n  kubectl -n {namespace} delete \
             etcdbackupschedule {name}\nTo stop it only temporarily:\n  kubectl lifeboat schedule pause {name}"
        ),
        ("location", "delete") => format!(
            "use kubectl to delete a location. The backups in its store are kept:\n  kubectl -n {namespace} delete \
             etcdbackuplocation {name}"
        ),
        ("restore", "delete") => format!(
            "deleting a restore neither stops nor reverts it. To stop it:\n  kubectl lifeboat restore cancel {name}\n\
             To revert it:\n  kubectl lifeboat restore undo {name}\nTo remove only its record:\n  kubectl -n \
             {namespace} delete etcdrestore {name}"
        ),
        ("install", _) => format!(
            "Lifeboat is installed with Helm, from the registry that you have published it to:\n  helm install \
             lifeboat oci://REGISTRY/charts/lifeboat --namespace {namespace} --create-namespace --set \
             image.registry=REGISTRY\nFor all steps, see {INSTALL_PAGE}"
        ),
        ("restore", "join" | "check" | "release" | "decide" | "cleanup" | "guard") | ("backup", "retention") => {
            on_node(&format!("{noun} {verb}"), &words[at.last()? + 1..])
        }
        ("restore", "plan" | "approve" | "create") | ("backup", "open" | "describe" | "verify") if has_file => {
            on_node(&format!("{noun} {verb}"), &words[at.last()? + 1..])
        }
        ("restore", "plan" | "create" | "start") => VeleroFilters::find(&words)?.restore_advice(),
        ("backup", "create") if VeleroFilters::find(&words).is_some() => {
            "a backup always holds all of etcd, so run the command without filters. You can later recover a single \
             namespace or object from it with `kubectl lifeboat recover`"
                .to_owned()
        }
        _ if NODE_COMMANDS.contains(&noun) => on_node(noun, &words[at.first()? + 1..]),
        _ => return None,
    })
}

const SCHEDULE_PAGE: &str = page!("docs/how-to/schedule.md");
const INSTALL_PAGE: &str = page!("README.md");
const NODE_COMMANDS: [&str; 5] = ["rebuild", "etcd", "etcd-pod", "kit", "keygen"];

fn on_node(command: &str, arguments: &[String]) -> String {
    let arguments: String = arguments.iter().map(|word| format!(" {}", shell_word(word))).collect();
    format!(
        "this command is not part of the kubectl plugin. Log in to a control-plane node, and run as root:\n  lifeboat \
         {command}{arguments}"
    )
}

/// A word that can be pasted into the shell of a node.
pub fn shell_word(word: &str) -> String {
    let is_plain = |character: char| character.is_ascii_alphanumeric() || "%+,-./:=@_".contains(character);
    if !word.is_empty() && word.chars().all(is_plain) {
        word.to_owned()
    } else {
        format!("'{}'", printable(word).replace('\'', r"'\''"))
    }
}
