//! The decision, and its first part: causes on this node, which come before anything that replaces data. Pure.

use std::path::Path;

use lifeboat_crds::Quantity;
use lifeboat_etcd::status::MemberStatus;
use lifeboat_master::host::shell_words::shell_word;
use lifeboat_protocol::file::PendingRestore;

use super::decide_cluster::decide_cluster;
use super::diagnosis::Effect::{KeepsData, RepairsMember, RestoresBackup, RestoresOwnData};
use super::diagnosis::{Diagnosis, DiagnosisName as Name};
use super::observation::{
    ApiServer, Database, Disk, FileRestoreFacts, MemberState, MovedManifests, Observation, Operation, RestoreState,
    Setup,
};

pub(super) const OVERVIEW: &str = "README.md#what-is-broken";
pub(super) const ONE_MEMBER: &str = "how-to/one-member.md";
pub(super) const RESTORE: &str = "how-to/restore-all-masters.md";
const ON_A_NODE: &str = "how-to/on-a-master.md";
const KUBEADM_PKI: &str = "/etc/kubernetes/pki";
const AGAIN: &str = "Afterwards, run `lifeboat doctor` again.";

pub fn decide(seen: &Observation) -> Diagnosis {
    let causes =
        [setup, disk, restore, certificates, unreadable_certificate, kubelet, repair, guard, moved_etcd, rejected];
    let mut diagnosis = causes.iter().find_map(|cause| cause(seen)).unwrap_or_else(|| decide_cluster(seen));
    let replaces_data =
        [RepairsMember, RestoresOwnData, RestoresBackup].into_iter().any(|effect| diagnosis.has_effect(effect));
    if let Some(reason) = seen.node.unsupported.as_ref().filter(|_| replaces_data) {
        diagnosis.lines.clear();
        diagnosis.page = "reference/masters.md";
        return diagnosis.say(format!("Lifeboat cannot repair or restore etcd on this node: {reason}"));
    }
    diagnosis
}

impl Observation {
    pub(super) fn lifeboat(&self, arguments: &str) -> String {
        format!("lifeboat {arguments}{}", self.node.flags)
    }

    pub(super) fn repair_command(&self) -> String {
        self.lifeboat(&format!("member repair{}", self.node.endpoint_flags))
    }

    pub(super) fn log_command(&self, container: &str) -> String {
        if self.node.is_kublr {
            format!("docker logs --tail 30 $(docker ps -aql --filter name=k8s_{container})")
        } else {
            format!("tail -n 30 $(ls -t /var/log/pods/kube-system_{container}-*/{container}/*.log | head -n 1)")
        }
    }

    /// Adds a command that needs a location, and explains its placeholder.
    pub(super) fn with_location(
        &self,
        diagnosis: Diagnosis,
        add: impl FnOnce(Diagnosis, &str) -> Diagnosis,
    ) -> Diagnosis {
        match &self.node.saved_locations[..] {
            [] => add(diagnosis, " --location FILE").say("FILE is a YAML file with your EtcdBackupLocation."),
            [_] => add(diagnosis, ""),
            names => add(diagnosis, " --location NAME").say(format!("NAME is one of: {}.", names.join(", "))),
        }
    }
}

fn setup(seen: &Observation) -> Option<Diagnosis> {
    Some(match &seen.setup {
        Setup::Found => return None,
        Setup::NotRoot => {
            Diagnosis::new(Name::NotRoot, ON_A_NODE, "Nothing was checked: only root can read etcd's data and keys.")
                .run("Run", KeepsData, format!("sudo \"$(command -v lifeboat)\" doctor{}", seen.node.flags))
        }
        Setup::TimedOut => {
            let finding = "Reading this node's configuration and etcd's directory timed out.";
            Diagnosis::new(Name::NodeUnresponsive, OVERVIEW, finding)
                .say("A disk may be failing, or the node may be overloaded.")
                .run("Run", KeepsData, "dmesg --level=err,warn | tail -n 30")
        }
        Setup::RestoringFile(restore, disk) => match disk.as_ref().and_then(|disk| disk_problem(seen, disk)) {
            Some(diagnosis) => {
                diagnosis.say("A restore from a file is unfinished. Do not start etcd or move manifests.")
            }
            None => unfinished_file_restore(restore),
        },
        Setup::Bare(directory) => {
            let finding = format!("This machine has no etcd data, and no static pods in {}.", directory.display());
            Diagnosis::new(Name::BareMachine, "how-to/all-masters-lost.md", finding)
                .say("If any control-plane node still exists, run `lifeboat doctor` there, and do not rebuild.")
                .say("To replace one lost node with this machine, use `kubeadm join`: see docs/how-to/one-machine.md.")
                .say("Only if all control-plane nodes are lost, rebuild from a backup. Later changes are lost.")
                .run("Run", RestoresBackup, "lifeboat rebuild --location FILE --identity KEYFILE")
                .say("FILE is a YAML file with your EtcdBackupLocation. KEYFILE is the private key of the backups.")
        }
        Setup::NotFound(reason) => {
            Diagnosis::new(Name::EtcdNotFound, ON_A_NODE, "Lifeboat cannot check etcd on this node.").say(reason).run(
                "To see what was detected, run",
                KeepsData,
                seen.lifeboat("etcd validate"),
            )
        }
    })
}

fn disk(seen: &Observation) -> Option<Diagnosis> {
    let staged = "A restore from a file has staged data on this disk. `lifeboat restore cancel` removes it.";
    Some(disk_problem(seen, seen.disk.as_ref()?)?.say_if(seen.staging.is_some(), staged))
}

fn disk_problem(seen: &Observation, disk: &Disk) -> Option<Diagnosis> {
    let (path, quoted) = (disk.path.display(), shell_word(&disk.path));
    if disk.is_read_only {
        let diagnosis = Diagnosis::new(Name::DiskReadOnly, OVERVIEW, format!("The disk of {path} is read-only."))
            .say("etcd cannot write. Linux makes a file system read-only after disk errors, so fix the disk first.")
            .run("Run", KeepsData, "dmesg --level=err,warn | tail -n 30");
        return Some(diagnosis.say(AGAIN));
    }
    disk.is_full().then(|| {
        let free =
            if disk.is_out_of_inodes { "no inodes".to_owned() } else { Quantity::human(disk.free_bytes).to_string() };
        Diagnosis::new(Name::DiskFull, OVERVIEW, format!("The disk of {path} is full: {free} free."))
            .say("etcd exits when it cannot write. Free up space or enlarge the disk; a restore does not fix this.")
            .say("Do not delete anything in etcd's `member` directory or WAL directory.")
            .run("Run", KeepsData, format!("df -h {quoted}; df -i {quoted}"))
            .run("To list old data from earlier restores, run", KeepsData, seen.lifeboat("restore cleanup"))
            .say(AGAIN)
    })
}

fn unfinished_file_restore(restore: &FileRestoreFacts) -> Diagnosis {
    const PAGE: &str = "how-to/kubeadm-by-hand.md";
    let log = format!("tail {}", shell_word(&restore.log));
    let diagnosis = match &restore.resume_command {
        None => Diagnosis::new(Name::RestoreInProgress, PAGE, "A restore from a file is in progress on this node.")
            .say("It finishes when all control-plane nodes have joined. Do not start etcd or move manifests.")
            .run("To see its progress, run", KeepsData, log),
        Some(command) => {
            Diagnosis::new(Name::RestoreInterrupted, PAGE, "A restore from a file was interrupted on this node.")
                .say("It does not continue by itself. Do not start etcd or move manifests.")
                .run("To see where it stopped, run", KeepsData, log)
                .run("To continue, run", KeepsData, command.as_str())
        }
    };
    diagnosis.say("Until a node has replaced its data, `lifeboat restore cancel` keeps the old data.")
}

fn restore(seen: &Observation) -> Option<Diagnosis> {
    if let Some(staging) = &seen.staging {
        return Some(unfinished_file_restore(staging));
    }
    Some(match seen.operation.as_ref()? {
        Operation::Repair { .. } | Operation::FileRestore(PendingRestore::Nothing) => return None,
        Operation::Restore { id, state, progress } => cluster_restore(seen, id, *state, progress),
        Operation::FileRestore(pending) => file_restore(seen, *pending),
        Operation::Unreadable(reason) => {
            let finding = format!("The journal of a restore on this node cannot be read: {reason}");
            Diagnosis::new(Name::JournalUnreadable, "restore-situations.md", finding)
                .say("A restore may be in progress. Do not start etcd or change its data until you know.")
                .run("Run here and on the other control-plane nodes", KeepsData, seen.lifeboat("restore list"))
        }
    })
}

fn cluster_restore(seen: &Observation, id: &str, state: RestoreState, progress: &str) -> Diagnosis {
    let begin = |name, what: &str| {
        Diagnosis::new(name, RESTORE, format!("Restore {id} {what}."))
            .say_if(!progress.is_empty(), format!("Last step: {progress}"))
            .say("Do not start etcd or move manifests yourself: the restore does that.")
    };
    let watch = seen.lifeboat("restore watch");
    match state {
        RestoreState::Running => begin(Name::RestoreInProgress, "is in progress on this node")
            .run("Run", KeepsData, watch)
            .say("Until the nodes have committed the restore, `lifeboat restore cancel` keeps the old data."),
        RestoreState::InDoubt => begin(Name::RestoreInDoubt, "waits for the decision to commit or roll back")
            .say("If this takes minutes, check that all control-plane nodes can reach the backup location.")
            .run("Run", KeepsData, watch)
            .say("If the location is permanently lost, see \"The location is lost during a restore\" in the manual."),
        RestoreState::Held => begin(Name::RestoreHeld, "has restored etcd, and keeps the API stopped as requested")
            .run("When you are ready, run on every control-plane node", KeepsData, seen.lifeboat("restore release")),
        RestoreState::Interrupted => {
            let diagnosis = begin(Name::RestoreInterrupted, "is unfinished, and its process is not running");
            let join = |diagnosis: Diagnosis, location: &str| {
                diagnosis.run("To continue it, run", KeepsData, seen.lifeboat(&format!("restore join{location}")))
            };
            seen.with_location(diagnosis, join).say("If the backup is encrypted, add --identity KEYFILE.")
        }
    }
}

fn file_restore(seen: &Observation, pending: PendingRestore) -> Diagnosis {
    let page = if seen.node.is_kublr { "how-to/kublr-by-hand.md" } else { "how-to/kubeadm-by-hand.md" };
    let status = seen.lifeboat("etcd restore --status");
    match pending {
        PendingRestore::Exchanging => {
            Diagnosis::new(Name::FileRestorePending, page, "A restore from a file has begun to replace etcd's data.")
                .say("It can no longer be cancelled. Do not start etcd until it has finished. The old data is kept.")
                .run("If it was interrupted, run", KeepsData, seen.lifeboat("etcd restore --perform"))
        }
        PendingRestore::Held => Diagnosis::new(Name::FileRestoreFailed, page, "A restore from a file has failed.")
            .say("The old data is unchanged, but do not start etcd: the other nodes may already be restored.")
            .run("To see the reason, and how to retry or cancel, run", KeepsData, status),
        PendingRestore::Staged | PendingRestore::Nothing => {
            Diagnosis::new(Name::FileRestorePending, page, "A restore from a file is staged on this node.")
                .say("etcd's data is unchanged so far. Finish the restore on all nodes, or cancel it on all nodes.")
                .run("To see both commands, run", KeepsData, status)
        }
    }
}

fn guard(seen: &Observation) -> Option<Diagnosis> {
    const PAGE: &str = "how-to/after-a-restore.md";
    let reason = seen.guard_hold.as_ref()?;
    let held = "etcd and the API server on this node are HELD by lifeboat-guard";
    let is_usable = |cluster: &MemberStatus| {
        seen.unhealthy_members(cluster).is_empty() && seen.own_revision().is_none_or(|own| own < cluster.revision)
    };
    let source = seen.repair_source().filter(|(_, cluster)| is_usable(cluster));
    let Some((peer, _)) = source.filter(|(peer, _)| seen.is_foreign(peer) || !seen.data.has_database()) else {
        let diagnosis = Diagnosis::new(Name::HeldByGuard, PAGE, format!("{held}. {}", seen.describe_peers()))
            .say(
                "This node sees no healthy restored cluster to rejoin. Run `lifeboat doctor` on the other nodes first.",
            )
            .say(format!("The guard's message: {reason}"));
        return Some(diagnosis);
    };
    let diagnosis = Diagnosis::new(Name::HeldByGuard, PAGE, format!("{held}: this node missed a restore."))
        .say(format!("{} serves the restored cluster. Rejoining replaces this node's outdated data.", peer.name));
    let endpoint = format!("--endpoint {}", shell_word(&peer.client_url));
    let repair = seen.lifeboat(&format!("member repair {endpoint}"));
    Some(if seen.node.is_supervised {
        diagnosis.run("Run", RepairsMember, repair)
    } else {
        let install = seen.lifeboat(&format!("etcd-pod install {endpoint}"));
        diagnosis.run("Run", KeepsData, install).run("Then", RepairsMember, repair)
    })
}

fn certificates(seen: &Observation) -> Option<Diagnosis> {
    let (expiry, path) = seen.expired_certificates().next()?;
    let more = match seen.expired_certificates().count() - 1 {
        0 => String::new(),
        count => format!(" {count} more on this node also expired."),
    };
    let finding = format!("The certificate {} expired at {expiry:.0}.{more}", path.display());
    let diagnosis = Diagnosis::new(Name::CertificateExpired, OVERVIEW, finding)
        .say("Connections that use it fail, and a restore does not fix this. Check the other control-plane nodes too.");
    if seen.node.is_kublr || seen.node.unsupported.is_some() {
        let renew = "Renew the certificates with the tool that installed the cluster, and restart the control plane.";
        return Some(diagnosis.say(renew).say(AGAIN));
    }
    let restart = if seen.node.has_crictl {
        "crictl stop $(crictl ps -q --name '^(etcd|kube-apiserver|kube-controller-manager|kube-scheduler)$')"
    } else {
        // The kernel keeps 15 characters of a process name.
        "pkill -x 'etcd|kube-apiserver|kube-controller|kube-scheduler'"
    };
    let diagnosis = diagnosis.run("If this node's clock is correct, run", KeepsData, "kubeadm certs renew all");
    Some(diagnosis.run("Then restart the pods, one node at a time", KeepsData, restart).say(AGAIN))
}

/// Only if a server is down: one that runs has already read its certificates, perhaps from another path.
fn unreadable_certificate(seen: &Observation) -> Option<Diagnosis> {
    let is_down = seen.local == MemberState::Down || matches!(seen.api_server, ApiServer::Down | ApiServer::NotReady);
    let path = seen.unreadable_certificate.as_ref().filter(|_| is_down)?;
    let finding = format!("The certificate {} is missing or damaged.", path.display());
    let diagnosis = Diagnosis::new(Name::CertificateUnreadable, OVERVIEW, finding)
        .say("etcd and the API server do not start without their certificates. A restore does not fix this.");
    // Server certificates have names that only the cluster's kubeadm configuration knows.
    let clients = ["apiserver-etcd-client", "apiserver-kubelet-client"];
    let client = clients.into_iter().find(|name| *path == Path::new(KUBEADM_PKI).join(format!("{name}.crt")));
    let diagnosis = match client.filter(|_| !seen.node.is_kublr) {
        Some(name) => {
            let set_aside = format!("mv {KUBEADM_PKI}/{name}.* $(mktemp -d /root/old-certificate.XXXX)");
            let create = format!("kubeadm init phase certs {name}");
            diagnosis.run("To create a new one, run", KeepsData, set_aside).run("Then", KeepsData, create)
        }
        None => diagnosis.say("Copy the file back, or create a new one with the tool that installed the cluster."),
    };
    Some(diagnosis.say(AGAIN))
}

fn kubelet(seen: &Observation) -> Option<Diagnosis> {
    let unit = shell_word(seen.stopped_kubelet.as_ref()?);
    let finding = "The kubelet is not running, so nothing starts or restarts etcd and the API server on this node.";
    let diagnosis = before_start(seen, Diagnosis::new(Name::KubeletStopped, OVERVIEW, finding))
        .run("Run", KeepsData, format!("systemctl start {unit}"))
        .run("If it exits again, read its log", KeepsData, format!("journalctl -u {unit} -n 30"));
    Some(diagnosis.say(AGAIN))
}

/// Warnings for advice that starts etcd.
fn before_start(seen: &Observation, diagnosis: Diagnosis) -> Diagnosis {
    let is_outdated = seen.serving_peer(true).is_some() && seen.local.status().is_none();
    diagnosis
        .say("If you stopped etcd for a restore, finish that restore on all nodes first.")
        .say_if(
            seen.data.database == Database::Missing,
            "Warning: this node has no etcd data, so etcd may start a new, empty cluster. Keep clients away from it.",
        )
        .say_if(is_outdated, "Warning: other nodes serve a different etcd cluster. Keep clients away from this node.")
}

fn repair(seen: &Observation) -> Option<Diagnosis> {
    let Some(Operation::Repair { progress }) = &seen.operation else { return None };
    let finding = format!("This node's etcd member is being repaired. {}", seen.describe_peers());
    let diagnosis = Diagnosis::new(Name::RepairInProgress, ONE_MEMBER, finding)
        .say(format!("Last step: {progress}"))
        .say_if(
            seen.repair_source().is_none(),
            "The repair needs the other members. Run `lifeboat doctor` on their nodes.",
        )
        .run("To continue the repair and wait for it, run", KeepsData, seen.repair_command());
    Some(diagnosis)
}

fn moved_etcd(seen: &Observation) -> Option<Diagnosis> {
    let moved = seen.moved_etcd.as_ref()?;
    let finding = format!("etcd's manifest is not in {}, so the kubelet does not run etcd.", moved.directory.display());
    Some(move_back(before_start(seen, Diagnosis::new(Name::ManifestMoved, OVERVIEW, finding)), moved))
}

pub(super) fn move_back(diagnosis: Diagnosis, moved: &MovedManifests) -> Diagnosis {
    let files: Vec<String> = moved.files.iter().map(shell_word).collect();
    let program = if moved.are_copies { "cp" } else { "mv" };
    let command = format!("{program} {} {}/", files.join(" "), shell_word(&moved.directory));
    diagnosis
        .say_if(moved.are_copies, "Only a copy from an earlier restore was found. It may be outdated.")
        .run("If this is the current configuration, run", KeepsData, command)
        .say(AGAIN)
}

fn rejected(seen: &Observation) -> Option<Diagnosis> {
    let MemberState::Rejected(reason) = &seen.local else { return None };
    Some(certificate_rejected(seen, "this node's etcd member", reason))
}

pub(super) fn certificate_rejected(seen: &Observation, member: &str, reason: &str) -> Diagnosis {
    Diagnosis::new(Name::CertificateRejected, ON_A_NODE, format!("Lifeboat cannot check {member}: {reason}"))
        .say("etcd may be healthy. Do not repair or restore anything until the connection works.")
        .run(
            "Check this node's clock. To see which certificates are used, run",
            KeepsData,
            seen.lifeboat("etcd validate"),
        )
}
