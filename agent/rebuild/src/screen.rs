//! What `lifeboat rebuild` prints: the plan, and what to type next. Names from the backup stay text.

use std::ffi::OsString;
use std::path::Path;

use jiff::Timestamp;
use lifeboat_archives::archives::typed_flags::{typed_flags, typed_program};
use lifeboat_cli::selector::BackupSelector;
use lifeboat_decisions::screen::{ScreenText, age};
use lifeboat_master::host::kubelet::DEFAULT_MANIFEST_DIR;

use crate::arguments::RebuildArguments;
use crate::changes::PlannedChange;
use crate::endpoint::{is_local, repointing_command};
use crate::journal::RebuildJournal;
use crate::old_masters::address_in;
use crate::plan::{Advice, MasterRole, RebuildPlan, SourceBackup};

const WIDTH: usize = 100;
/// Pods tolerate an unreachable node for 300 s by default.
const WORKERS_DEADLINE: &str = "within five minutes after the new control plane starts, or their pods may be evicted";
/// IDs of the arguments that confirm a rebuild. A printed command has --yes in their place.
const CONFIRMATION: [&str; 3] = ["yes", "dry_run", "approve"];
/// IDs of the arguments that apply only to the first node.
const OWN_ARGUMENTS: [&str; 6] = ["node_name", "address", "endpoint", "file", "old_masters_gone", "leave_location"];

pub fn plan_text(RebuildJournal { plan, done }: &RebuildJournal, now: Timestamp) -> String {
    let mut screen = ScreenText::new(WIDTH);
    let mut row = |name: &str, text: &str| screen.item(&format!("{name:<13}"), text);
    let uid = plan.first().and_then(|first| first.cluster.as_ref()).map(|uid| format!(" ({uid})")).unwrap_or_default();
    row("Cluster", &format!("{}{uid}, Kubernetes {}", plan.kubeadm.cluster_name(), plan.kubeadm.version()));
    if let Some(SourceBackup { id, time, .. }) = &plan.backup {
        row("Backup", &format!("{id}, taken {} ago, at {time:.0}", age(*time, now)));
    }
    let machine = format!("{} at {}", plan.machine.name, plan.machine.address);
    match &plan.role {
        MasterRole::Joining { etcd_url, .. } => {
            row("This machine", &format!("{machine} joins the etcd cluster at {etcd_url}"))
        }
        MasterRole::First(first) => {
            row(
                "Snapshot",
                &format!(
                    "revision {}, verified. Changes made after this revision are lost",
                    first.order.snapshot.revision
                ),
            );
            row("Old nodes", &first.old_nodes.join(", "));
            row("This machine", &format!("{machine} becomes the first control-plane node"));
            let before =
                if plan.has_new_endpoint() { format!("was {}", first.old_endpoint) } else { "unchanged".into() };
            row("Endpoint", &format!("{} ({before})", plan.endpoint));
            let workers = match plan.details.uses_local_proxy {
                true => "use a local proxy on localhost. Update the proxy's list of API servers on all workers",
                false => "must reach the endpoint",
            };
            row("Workers", &format!("{workers} {WORKERS_DEADLINE}"));
            let locations = match first.leaves_locations {
                true => "are not taken over: they still belong to the old nodes",
                false => "are taken over: the old nodes can no longer write backups. For a drill, add --leave-location",
            };
            row("Locations", locations);
        }
    }
    for address in &plan.details.virtual_addresses {
        row(
            "Virtual IP",
            &format!("{address} is kept. If it was the old node's own address, add --replace-address {address}"),
        );
    }
    if done.is_empty() {
        row("Not restored", &not_restored(plan));
        screen.gap();
        screen.paragraph("Files");
        let pods = plan.manifests.keys().map(|name| Path::new(DEFAULT_MANIFEST_DIR).join(name));
        plan.files.keys().cloned().chain(pods).for_each(|path| screen.item("  ", &path.to_string_lossy()));
        screen.gap();
        screen.paragraph("Changes from the backup");
        for PlannedChange { subject, lines } in &plan.details.changes {
            screen.item("  ", subject);
            lines.iter().for_each(|line| screen.item("      ", line));
        }
    } else {
        screen.gap();
        screen.paragraph(
            "This rebuild was started earlier. The files that you passed with --file, --pki, \
             --encryption-provider-config and --kubeadm-config are not read again.",
        );
    }
    screen.gap();
    screen.paragraph("Steps");
    for (number, step) in (1..).zip(plan.steps()) {
        screen.item(
            &format!("{number:>3}. "),
            &format!("{}{}", step.words(), if done.contains(&step) { ": done" } else { "" }),
        );
    }
    screen.gap();
    [screen.into_text(), warnings_text(plan.warnings.iter()), findings_text(plan)].concat()
}

fn not_restored(plan: &RebuildPlan) -> String {
    let kubelet = match plan.details.knows_kubelet_flags {
        true => "",
        false => "; the kubelet's flags (including --config), which are not recorded in this backup",
    };
    format!(
        "operating system and container runtime settings{kubelet}; kubeadm patches that are not listed under Files. \
         Pass your patches to the next `kubeadm upgrade` again, or the upgrade reverts them"
    )
}

pub fn warnings_text<'w>(warnings: impl Iterator<Item = &'w String>) -> String {
    let mut screen = ScreenText::new(WIDTH);
    for warning in warnings {
        screen.item("Warning: ", warning);
        screen.gap();
    }
    screen.into_text()
}

fn findings_text(plan: &RebuildPlan) -> String {
    let mut screen = ScreenText::new(WIDTH);
    for Advice { text, command } in &plan.details.advice {
        screen.item("Warning: ", text);
        screen.gap();
        screen.verbatim(command);
        screen.gap();
    }
    for blocker in &plan.details.blockers {
        screen.item("Blocker: ", blocker);
        screen.gap();
    }
    screen.into_text()
}

/// `typed` is this command's line. The backup is named, so that no newer one takes its place unseen.
pub fn approval_text(plan: &RebuildPlan, typed: &[OsString]) -> String {
    let next =
        if plan.details.blockers.is_empty() { "To start the rebuild, run" } else { "Fix the blockers, then run" };
    format!("Nothing was changed. {next}:\n\n  {} --yes\n", command_line(plan.backup.as_ref(), typed, &[]))
}

pub fn outcome_text(plan: &RebuildPlan, typed: &[OsString]) -> String {
    let RebuildPlan { machine, endpoint, .. } = plan;
    let done = format!("\n{} is now a control-plane node, and its API server is responding.", machine.name);
    if plan.first().is_none() {
        return done + "\n";
    }
    let join = [vec![command_line(plan.backup.as_ref(), typed, &OWN_ARGUMENTS)], plan.details.join_flags.clone()]
        .concat()
        .join(" ");
    let proxy = match plan.details.uses_local_proxy {
        true => format!(
            "\n   First, in the local proxy's list of API servers, replace the old nodes with {}.\n   \
             Then reload the proxy. Add further control-plane nodes to the list as they join.",
            machine.address
        ),
        false => String::new(),
    };
    let (on_workers, for_people) = match plan.has_new_endpoint() {
        true => (
            format!("{} && ", repointing_command(endpoint)),
            "\n   Update users' kubeconfig files, and everything else that contains the old endpoint.",
        ),
        false => (String::new(), ""),
    };
    let own_config = match typed.iter().any(|word| word.to_string_lossy().starts_with("--kubeadm-config")) {
        true => "\n   First adapt the --kubeadm-config file to each machine: node-ip, provider-id, hostname-override.",
        false => "",
    };
    let route = match address_in(endpoint) {
        Some(address) if address == machine.address => format!("The endpoint is {endpoint}"),
        _ if is_local(endpoint) => format!("The endpoint {endpoint} is the local proxy on each node"),
        Some(address) if plan.details.virtual_addresses.contains(&address) => {
            format!("Check that the virtual IP of the endpoint {endpoint} points to this machine")
        }
        Some(_) | None => format!("Point the endpoint {endpoint} to {}", machine.address),
    };
    format!(
        "{done} Next steps:\n\n\
         1. {route}.{for_people}\n   \
         To check access, run `kubectl --kubeconfig /etc/kubernetes/admin.conf get nodes`.\n\
         2. Reconnect the workers {WORKERS_DEADLINE}.{proxy}\n   \
         On each worker, run:\n\n  {on_workers}systemctl restart kubelet\n\n\
         3. Add further control-plane nodes. A cluster with three can tolerate the loss of one.{own_config}\n   \
         On each further machine, with the same binary and files, run:\n\n  \
         {join} --join {address} --yes\n\n\
         4. Check that backups have resumed: `kubectl get etcdbs,etcdb -A`.\n\
         5. Delete the private key and the location file from the new nodes. Keep the old nodes powered off.\n\n\
         Persistent volumes are not restored: they keep the data that they had when the control plane was lost.\n",
        address = machine.address,
    )
}

fn command_line(backup: Option<&SourceBackup>, typed: &[OsString], except: &[&str]) -> String {
    let except = [except, &CONFIRMATION, &BackupSelector::ARGUMENTS].concat();
    let mut words = vec![typed_program(typed), "rebuild".to_owned()];
    words.extend(backup.map(|backup| backup.id.to_string()));
    words.extend(typed_flags::<RebuildArguments>(typed, &except));
    words.join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(line: &str) -> Vec<OsString> {
        line.split(' ').map(OsString::from).collect()
    }

    #[test]
    fn further_nodes_get_the_command_without_the_flags_of_the_first() {
        let typed = words("lifeboat rebuild --address=192.0.2.1 --approve -y --pki k$y --old-masters-gone --file e.db");
        assert_eq!(command_line(None, &typed, &OWN_ARGUMENTS), "lifeboat rebuild --pki 'k$y'");
    }

    #[test]
    fn the_command_that_starts_the_rebuild_names_the_planned_backup() {
        let id = "20261124-020304-00000001";
        let backup =
            SourceBackup { id: id.parse().unwrap(), name: "b".to_owned(), schedule: None, time: Timestamp::UNIX_EPOCH };
        for selector in ["latest", "--backup b", "--from-backup=b", "--at 2h --schedule daily"] {
            let typed = words(&format!("./lifeboat rebuild {selector} --dry-run --old-masters-gone"));
            assert_eq!(command_line(Some(&backup), &typed, &[]), format!("./lifeboat rebuild {id} --old-nodes-gone"));
        }
    }
}
