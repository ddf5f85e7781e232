//! Manifests by which a kubelet that runs would start etcd amid a restore, and how they are taken from it. Reads them,
//! and the processes of this host.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use lifeboat_master::control_plane::pods::{CLIENTS, ETCD};
use lifeboat_master::control_plane::processes;
use lifeboat_master::host::files::{is_one_directory, read_facts};
use lifeboat_master::host::servers::ManifestServers;
use lifeboat_master::host::shell_words::shell_path;
use lifeboat_master::node::LocalMaster;
use lifeboat_restore::file::error::FileRestoreError;

use super::CommandError;

const KUBELET: &str = "kubelet";

/// Between two restarts nothing runs, and a kubelet that follows a manifest of etcd starts it in the next moment:
/// before the other masters are ready. It follows copies too, whatever they are called (kubernetes#129364).
pub(super) fn check_not_followed(node: &LocalMaster) -> Result<(), CommandError> {
    let root = &node.options.root;
    if node.reads_control_files() || !root.is_host() {
        return Ok(());
    }
    let followed = read_facts(root, None);
    let own = node.discovery().manifest.as_deref().and_then(Path::parent);
    let apart = own.filter(|own| !is_one_directory(root, own, &followed.manifest_dir));
    let apart = apart.map(|directory| read_facts(root, Some(directory)).manifests);
    let Some(words) = followed_words(&followed.manifest_dir, &followed.manifests, apart) else { return Ok(()) };
    if processes::is_running(KUBELET).map_err(FileRestoreError::disk("read", Path::new("/proc")))? {
        return Err(CommandError::Refused(words));
    }
    Ok(())
}

/// What is said where a kubelet that runs follows these manifests and one of them starts etcd; `apart` are those of
/// this master where they were moved elsewhere. Pure.
fn followed_words(
    directory: &Path,
    manifests: &BTreeMap<String, String>,
    apart: Option<BTreeMap<String, String>>,
) -> Option<String> {
    // Read together, they tell a copy from an etcd of another purpose. No name of a file has a slash in it.
    let mark = if apart.is_some() { "/" } else { "" };
    let is_moved = apart.is_some();
    let mut all = apart.unwrap_or_default();
    all.extend(manifests.iter().map(|(file, text)| (format!("{mark}{file}"), text.clone())));
    let servers = ManifestServers::read(&all);
    let files_of = |programs: &[&str]| {
        let files = programs.iter().flat_map(|program| servers.of(program));
        let files = files.filter_map(|server| server.file.strip_prefix(mark));
        let files: BTreeSet<String> = files.map(|file| shell_path(&directory.join(file))).collect();
        files.into_iter().collect::<Vec<_>>().join(" ")
    };
    let etcd = files_of(&[ETCD]);
    if etcd.is_empty() {
        return None;
    }
    Some(if is_moved {
        format!(
            "the kubelet still watches {etcd} and may start etcd before the other control-plane nodes are ready: run \
             `mkdir -p /root/manifest-copies && mv {etcd} /root/manifest-copies/` first"
        )
    } else {
        format!(
            "the kubelet watches {etcd} and restarts etcd whenever it stops. Use `lifeboat restore create --file \
             FILE`, which stops and starts the pods for you. To continue with this command instead, first move the \
             control-plane manifests out of that directory on every control-plane node. On this node, run `mkdir -p \
             /root/manifests && mv {all} /root/manifests/`. Then pass --manifest-dir /root/manifests",
            all = files_of(&[&CLIENTS[..], &[ETCD]].concat()),
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const FOLLOWED: &str = "/etc/kubernetes/manifests";

    /// Manifests that start programs, by their files' names; an etcd for events has data and ports of its own.
    fn manifests(files: &[(&str, &str)]) -> BTreeMap<String, String> {
        let manifest = |program: &str| {
            let (program, data, port) = match program {
                "events" => (ETCD, "events", 2382),
                program => (program, "etcd", 2379),
            };
            format!(
                "apiVersion: v1\nkind: Pod\nmetadata: {{name: a}}\nspec:\n  containers:\n  - name: a\n    command: \
                 [{program}, --data-dir=/data, '--listen-client-urls=https://127.0.0.1:{port}', \
                 '--listen-peer-urls=https://10.0.0.1:{}']\n    volumeMounts: [{{name: v, mountPath: /data}}]\n  \
                 volumes: [{{name: v, hostPath: {{path: /srv/{data}}}}}]\n",
                port + 1
            )
        };
        files.iter().map(|(file, program)| ((*file).to_owned(), manifest(program))).collect()
    }

    fn words(files: &[(&str, &str)], apart: Option<&[(&str, &str)]>) -> Option<String> {
        followed_words(Path::new(FOLLOWED), &manifests(files), apart.map(manifests))
    }

    #[test]
    fn whoever_left_the_manifests_in_place_is_told_how_to_move_them_by_their_own_names() {
        let here = [("api server.yml", "kube-apiserver"), ("kube-etcd.yaml", ETCD), ("proxy.yaml", "haproxy")];
        let said = words(&here, None).unwrap();
        assert!(said.starts_with("the kubelet watches /etc/kubernetes/manifests/kube-etcd.yaml and"), "{said}");
        let command = format!("mv '{FOLLOWED}/api server.yml' {FOLLOWED}/kube-etcd.yaml /root/manifests/`");
        assert!(said.contains(&command) && said.ends_with("--manifest-dir /root/manifests"), "{said}");
        assert_eq!(words(&here[..1], None), None);
    }

    #[test]
    fn a_copy_that_was_left_behind_is_named_and_an_etcd_of_another_purpose_stays() {
        let moved: &[_] = &[("etcd.yaml", ETCD), ("kube-apiserver.yaml", "kube-apiserver")];
        let left = [("etcd.yaml.backup", ETCD), ("etcd-events.yaml", "events"), ("scheduler.yaml", "kube-scheduler")];
        let said = words(&left, Some(moved)).unwrap();
        assert!(said.contains(&format!("mv {FOLLOWED}/etcd.yaml.backup /root/manifest-copies/`")), "{said}");
        assert_eq!(words(&left[1..], Some(moved)), None);
    }
}
