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
    let unknown = || "not known".to_owned();
    let mut text = format!(
        "DISASTER KIT of a Kubernetes control plane, made by lifeboat {version} at {time}\n\n\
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
    text += "\nThis file holds no secrets. Keep these with it, where only administrators can read them:\n\
             - the keys of the store: for S3 lines AWS_ACCESS_KEY_ID=… and AWS_SECRET_ACCESS_KEY=…, for Azure \
             AZURE_STORAGE_KEY=…, for Google the JSON of the service account\n";
    if locations.iter().any(|location| !location.recipients.is_empty()) {
        text += "- the private key (AGE-SECRET-KEY-…) of one of the recipients below: without it the backups cannot \
                 be opened\n";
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
        "\nRun all commands as root, in a directory with this file and the location file (see LOCATION below).\n\n\
         THE MASTERS ARE THERE, AND THE API IS DEAD\n\
         On one master. This shows a plan and a code; to carry it out, run it again with --approve CODE:\n\n  \
         export PATH=$PATH:/opt/lifeboat/bin\n  \
         lifeboat restore start --latest {flags}\n\n\
         It prints what to type on the others.\n\n\
         ALL MASTERS ARE GONE\n"
    );
    let flags = flags + &cluster.as_ref().map(|uid| format!(" --cluster {uid}")).unwrap_or_default();
    text += &if *is_kublr { kublr_text(members, &flags) } else { rebuild_text(kit, &flags, encrypted.is_some()) };
    text += "\nAFTERWARDS, IN EITHER CASE\n\
             Restart the kubelets of the workers. Persistent volumes are not restored: use their own \
             backups.\n";
    for location in locations {
        text += &location_text(location);
    }
    text += "\nPUBLIC KEYS that prove who made a backup (--trust-keys takes this whole file)\n\n";
    text += &public_keys.concat();
    text
}

fn rebuild_text(kit: &DisasterKit, flags: &str, is_encrypted: bool) -> String {
    let (when, pki) = match is_encrypted {
        true => ("Unless the schedule's condition Rebuildable is True, keep", ""),
        false => ("Backups that are not encrypted hold no keys: keep", " --pki DIR"),
    };
    format!(
        "{when} a copy of /etc/kubernetes/pki (--pki DIR) and of the API servers' encryption configuration \
         (--encryption-provider-config FILE).\n\
         The program is one static file. Keep a copy of /opt/lifeboat/bin/lifeboat, or get it from \
         {repository}/releases/tag/v{version}. Its SHA-256 is {digest}.\n\
         On a new machine with kubeadm, the kubelet and a container runtime; the first line shows the plan:\n\n  \
         ./lifeboat rebuild {flags}{pki}\n  \
         ./lifeboat rebuild {flags}{pki} --approve\n\n\
         It names the version of kubeadm that it needs. If the cluster's endpoint cannot be kept, add --endpoint \
         HOST:PORT. It prints what to type on the workers and on further masters. Be ready: workers that do not \
         reach the new master within five minutes may have their pods evicted.\n\
         For a drill, add --leave-location, or the real masters can no longer back up.\n",
        repository = env!("CARGO_PKG_REPOSITORY"),
        version = env!("CARGO_PKG_VERSION"),
        digest = kit.program_sha256.as_deref().unwrap_or("not known"),
    )
}

fn kublr_text(members: &[KitMember], flags: &str) -> String {
    let minting = members.first().map_or("the first master by name", |member| member.name.as_str());
    let more: String = members
        .iter()
        .filter(|member| !member.peer_urls.is_empty())
        .map(|member| shell_word(format!("{}={}", member.name, member.peer_urls.join(","))))
        .map(|member| format!(" \\\n         --member {member}"))
        .collect();
    format!(
        "Backups hold none of Kublr's secrets: keep its secret store, and the API servers' encryption configuration. \
         Keep the program and etcd's tools too: tar -C /opt -czf lifeboat.tgz lifeboat\n\
         Have Kublr build the masters with the same names and addresses; on each: tar -C /opt -xzf lifeboat.tgz. Then \
         the command above with --without-data, and what it prints on the others, with --without-data too. New masters \
         make no backups until you give them the location: `kubectl get etcdbl -o wide` says how.\n\n\
         THE SAME FROM A FILE, WHERE THE MASTERS DO NOT REACH THE LOCATION\n\
         1. Where it is reached:\n\n  lifeboat backup fetch latest {flags} --file /root/etcd.db\n\n\
         2. On all masters, type `service kublr stop; service kublr-kubelet stop; systemctl stop docker.socket; \
         service docker stop`, wait until `pgrep -x etcd` finds nothing, and empty etcd's data volume \
         (/mnt/master-pd/etcd).\n\
         3. On {minting}, with that file; then copy the file and the .order file beside it to the others and type \
         there what it prints:\n\n  lifeboat etcd restore --file /root/etcd.db --perform{more}\n\n\
         4. On all, `service kublr start`. On the workers, `service kublr-kubelet restart`.\n"
    )
}

fn location_text(location: &KitLocation) -> String {
    let KitLocation { name, file, ca, needs_keys, recipients } = location;
    let mut text = format!("\nLOCATION {name}: unless you kept {name}.yaml, write this into it");
    if *needs_keys {
        text += ". Put the keys of the store into the environment, or into a file whose path you add beside the \
                 bucket as credentialsFile";
    }
    let _ = write!(text, "\n\n{file}");
    if let Some(ca) = ca {
        let _ = write!(text, "\nand this into ca.pem beside it\n\n{}\n", ca.trim_end());
    }
    if !recipients.is_empty() {
        let _ = writeln!(text, "\nIts backups are encrypted to {}", shorten_recipients(recipients).join(", "));
    }
    text
}
