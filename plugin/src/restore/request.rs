//! The EtcdRestore that a command line asks for. Pure.

use jiff::Timestamp;
use lifeboat_crds::{API_VERSION, whole_seconds};
use serde_json::{Value, json};

use crate::cli::{PlanRestoreArguments, SecretKey};

/// Its name and the object; nothing where one that exists is meant.
pub fn request(arguments: &PlanRestoreArguments, namespace: &str, now: Timestamp) -> Option<(String, Value)> {
    let PlanRestoreArguments {
        restore,
        from_backup,
        from_schedule,
        not_after,
        member,
        lost,
        hold,
        identity_file,
        identity_secret,
        allow_unreadable_data,
        output: _,
    } = arguments;
    let from = match (from_backup, from_schedule) {
        (Some(backup), _) => Some(json!({"backupRef": {"name": backup}})),
        (None, Some(schedule)) => {
            let mut latest = json!({"scheduleRef": {"name": schedule}});
            if let Some(limit) = not_after {
                latest["notAfter"] = json!(whole_seconds(*limit));
            }
            Some(json!({"latest": latest}))
        }
        (None, None) => None,
    };
    let mut spec = match (from, member) {
        (Some(from), _) => {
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
            json!({"cluster": cluster})
        }
        (None, Some(node)) => json!({"member": {"nodeName": node}}),
        (None, None) => return None,
    };
    if *allow_unreadable_data {
        spec["allowUnreadableData"] = json!(true);
    }
    let name = restore.clone().unwrap_or_else(|| format!("restore-{}", now.strftime("%Y%m%d-%H%M%S")));
    let object = json!({"apiVersion": API_VERSION, "kind": "EtcdRestore", "metadata": {"name": name,
        "namespace": namespace}, "spec": spec});
    Some((name, object))
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser;
    use lifeboat_crds::EtcdRestore;

    use crate::cli::{PluginCli, PluginCommand, PluginRestoreCommand};

    fn asked(line: &str) -> Option<(String, Value)> {
        let words = ["kubectl-lifeboat", "restore", "plan"].into_iter().chain(line.split_whitespace());
        let PluginCommand::Restore(PluginRestoreCommand::Plan(arguments)) =
            PluginCli::try_parse_from(words).unwrap().command
        else {
            unreachable!()
        };
        request(&arguments, "lifeboat", "2026-11-24T12:00:00Z".parse().unwrap())
    }

    #[test]
    fn the_object_holds_what_was_asked_for_and_no_more() {
        for (line, name, spec) in [
            ("monday --from-backup b", "monday", json!({"cluster": {"from": {"backupRef": {"name": "b"}}}})),
            (
                "--from-schedule s --not-after 2026-11-23T08:00:00+01:00 --lost m2 --hold",
                "restore-20261124-120000",
                json!({"cluster": {"from": {"latest": {"scheduleRef": {"name": "s"},
                    "notAfter": "2026-11-23T07:00:00Z"}}, "lost": ["m2"], "holdBeforeRelease": true}}),
            ),
            (
                "monday --from-backup b --identity-secret age/key.txt",
                "monday",
                json!({"cluster": {"from": {"backupRef": {"name": "b"}},
                    "decryption": {"identitySecretRef": {"name": "age", "key": "key.txt"}}}}),
            ),
            ("--member m1", "restore-20261124-120000", json!({"member": {"nodeName": "m1"}})),
        ] {
            let (named, object) = asked(line).unwrap();
            assert_eq!((named.as_str(), &object["spec"]), (name, &spec), "{line}");
            serde_json::from_value::<EtcdRestore>(object).unwrap();
        }
        assert_eq!(asked("monday"), None);
    }
}
