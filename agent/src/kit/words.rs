//! The kit as people read it, printed on paper perhaps, by somebody who has never seen Lifeboat. Pure.

use std::fmt::Write;
use std::path::Path;

use lifeboat_archives::archive::encryption::shorten_recipients;
use lifeboat_master::host::shell_words::shell_word;

use super::{DisasterKit, KitLocation, KitMember};

/// The whole text. `path` is where it lies.
pub fn kit_text(kit: &DisasterKit, path: Option<&Path>) -> String {
    let DisasterKit {
        time,
        version,
        program_sha256: _,
        cluster,
        etcd_version,
        members,
        public_keys,
        locations,
        remarks,
        is_kublr,
    } = kit;
    let unknown = || "unknown".to_owned();
    let mut text = format!(
        "DISASTER KIT for a Kubernetes control plane, created by lifeboat {version} at {time}\n\n\
         cluster (UID of kube-system): {}\netcd: {}\nmembers:\n",
        cluster.clone().unwrap_or_else(unknown),
        etcd_version.clone().unwrap_or_else(unknown),
    );
    for KitMember { name, peer_urls } in members {
        let _ = writeln!(text, "  {name}  {}", peer_urls.join(", "));
    }
    for remark in remarks {
        let _ = writeln!(text, "MISSING: {remark}");
    }
    text += "\nThis file contains no secrets. Store the following with it, where only administrators can read them:\n\
             - the credentials of the store. For S3: the lines AWS_ACCESS_KEY_ID=… and AWS_SECRET_ACCESS_KEY=…. For \
             Azure: AZURE_STORAGE_KEY=…. For Google: the JSON key of the service account.\n";
    if locations.iter().any(|location| !location.recipients.is_empty()) {
        text += "- the private key (AGE-SECRET-KEY-…) of one of the recipients below. Without it, you cannot \
                 decrypt the backups.\n";
    }
    let file = path.and_then(Path::file_name).map_or("kit.txt".into(), shell_word);
    // What nobody signed is believed by its digest alone: the plan says which, and how.
    let trust = if public_keys.is_empty() { String::new() } else { format!(" --trust-keys {file}") };
    // Only encrypted backups hold the masters' keys.
    let encrypted = locations.iter().find(|location| !location.recipients.is_empty());
    let name = encrypted.or(locations.first()).map_or("location", |location| location.name.as_str());
    let identity = if encrypted.is_some() { " --identity KEYFILE" } else { "" };
    let flags = format!("--location {}{trust}{identity}", shell_word(format!("{name}.yaml")));
    let _ = write!(
        text,
        "\nRun all commands as root, in a directory that contains this file and the location file (see LOCATION \
         below).\n\n\
         IF THE CONTROL-PLANE NODES STILL EXIST, BUT THE KUBERNETES API IS DOWN\n\
         1. On one control-plane node, show the plan. This changes nothing:\n\n  \
         export PATH=$PATH:/opt/lifeboat/bin\n  \
         lifeboat restore plan latest {flags}\n\n\
         2. Review the plan. To start the restore, run the `lifeboat restore approve` command that is printed \
         below the plan.\n\
         3. That command prints a `lifeboat restore join` command. Run it on every other control-plane node.\n\n\
         IF ALL CONTROL-PLANE NODES ARE LOST\n"
    );
    let flags = flags + &cluster.as_ref().map(|uid| format!(" --cluster {uid}")).unwrap_or_default();
    text += &if *is_kublr { kublr_text(members, &flags) } else { rebuild_text(kit, &flags, encrypted.is_some()) };
    text += "\nAFTER THE RESTORE, IN ALL CASES\n\
             Restart the kubelets on the worker nodes. Lifeboat does not restore persistent volumes: restore them from \
             their own backups.\n";
    for location in locations {
        text += &location_text(location);
    }
    text += "\nPUBLIC KEYS that verify the signatures of backups (pass this whole file to --trust-keys)\n\n";
    text += &public_keys.concat();
    text
}

fn rebuild_text(kit: &DisasterKit, flags: &str, is_encrypted: bool) -> String {
    let (when, pki) = match is_encrypted {
        true => ("Unless the schedule's condition Rebuildable is True, keep", ""),
        false => ("Unencrypted backups do not contain the control plane's keys, so keep", " --pki DIR"),
    };
    format!(
        "Prepare in advance:\n\
         - {when} a copy of /etc/kubernetes/pki (for --pki DIR) and of the API servers' encryption configuration \
         (for --encryption-provider-config FILE).\n\
         - Keep a copy of /opt/lifeboat/bin/lifeboat, which is a single static binary, or download it from \
         {repository}/releases/tag/v{version}. Its SHA-256 is {digest}.\n\n\
         WARNING: If this is a drill, add --leave-location to the commands below. Otherwise the real control-plane \
         nodes can no longer take backups.\n\
         WARNING: If a worker node does not reach the new control-plane node within five minutes, its pods may be \
         evicted. Be ready for step 4 before you start step 3.\n\n\
         1. Set up a new machine with kubeadm, the kubelet and a container runtime.\n\
         2. On that machine, show the plan. The output tells you which version of kubeadm is required. If the \
         cluster's endpoint must change, add --endpoint HOST:PORT here and in step 3:\n\n  \
         ./lifeboat rebuild {flags}{pki}\n\n\
         3. To start the rebuild, answer yes to its question, or run:\n\n  \
         ./lifeboat rebuild {flags}{pki} --yes\n\n\
         4. Run the commands that it prints for the worker nodes and for additional control-plane nodes.\n",
        repository = env!("CARGO_PKG_REPOSITORY"),
        version = env!("CARGO_PKG_VERSION"),
        digest = kit.program_sha256.as_deref().unwrap_or("unknown"),
    )
}

fn kublr_text(members: &[KitMember], flags: &str) -> String {
    let minting = members.first().map_or("the first node (sorted by name)", |member| member.name.as_str());
    let more: String = members
        .iter()
        .filter(|member| !member.peer_urls.is_empty())
        .map(|member| shell_word(format!("{}={}", member.name, member.peer_urls.join(","))))
        .map(|member| format!(" \\\n         --cluster-member {member}"))
        .collect();
    format!(
        "Prepare in advance:\n\
         - Backups do not contain Kublr's secrets. Keep a copy of Kublr's secret store and of the API servers' \
         encryption configuration.\n\
         - Keep a copy of the lifeboat binary and etcd's tools: tar -C /opt -czf lifeboat.tgz lifeboat\n\n\
         1. Let Kublr create new control-plane nodes with the same names and addresses.\n\
         2. On each new node, run: tar -C /opt -xzf lifeboat.tgz\n\
         3. Follow the steps of the previous section. Add --without-data to every `lifeboat restore` command, on all \
         nodes.\n\
         4. The new nodes take no backups until you make them owners of the location. For instructions, run `kubectl \
         get etcdbl -o wide`.\n\n\
         IF THE NEW NODES CANNOT REACH THE LOCATION, RESTORE FROM A FILE\n\
         1. On a machine that can reach the location, download the backup:\n\n  \
         lifeboat backup download latest {flags} --file /root/etcd.db\n\n\
         2. On all control-plane nodes, run `service kublr stop; service kublr-kubelet stop; systemctl stop \
         docker.socket; service docker stop`.\n\
         3. On all control-plane nodes, wait until `pgrep -x etcd` prints nothing.\n\
         4. On all control-plane nodes, empty etcd's data volume (/mnt/master-pd/etcd). WARNING: This permanently \
         deletes the node's etcd data. If a volume is from an old node, it may have newer data than the backup: copy \
         it to another disk first.\n\
         5. Copy /root/etcd.db to {minting}, and run this command there:\n\n  \
         lifeboat etcd restore --file /root/etcd.db --perform{more}\n\n\
         6. Copy /root/etcd.db and /root/etcd.db.order to the other control-plane nodes.\n\
         7. On each of those nodes, run the command that step 5 printed.\n\
         8. On all control-plane nodes, run `service kublr start`.\n\
         9. On the worker nodes, run `service kublr-kubelet restart`.\n"
    )
}

fn location_text(location: &KitLocation) -> String {
    let KitLocation { name, file, ca, needs_keys, recipients } = location;
    let mut text = format!("\nLOCATION {name}: if you do not have {name}.yaml, save the YAML below under that name");
    if *needs_keys {
        text += ". Set the credentials of the store as environment variables, or save them in a file and add its path \
                 to the YAML as credentialsFile, next to the bucket";
    }
    let _ = write!(text, "\n\n{file}");
    if let Some(ca) = ca {
        let _ = write!(text, "\nSave the following as ca.pem in the same directory:\n\n{}\n", ca.trim_end());
    }
    if !recipients.is_empty() {
        let _ = writeln!(text, "\nThe backups are encrypted to {}", shorten_recipients(recipients).join(", "));
    }
    text
}
