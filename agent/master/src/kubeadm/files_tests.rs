use super::*;
use crate::host::files::HostOptions;

const ETCD: &str = include_str!("../../../tests/data/kubeadm/v1.35/etcd.yaml");
const API_SERVER: &str = include_str!("../../../tests/data/kubeadm/v1.35/kube-apiserver.yaml");
const HAPROXY: &str = "apiVersion: v1\nkind: Pod\nspec:\n  containers: [{name: haproxy}]\n  volumes:\n  \
    - {name: a, hostPath: {path: /etc/haproxy}}\n  - {name: b, hostPath: {path: /etc/kubernetes/admin.conf}}\n  \
    - {name: c, hostPath: {path: /etc/kubernetes}}\n  - {name: d, hostPath: {path: /etc/hosts}}\n";

/// What is collected besides keys and static pods, and what is missed, on a master with these flags and files.
fn collect(flags: &[&str], more: &[(&str, &str)]) -> (Vec<String>, Vec<String>) {
    let (files, missing) = collect_with_kubelet(flags, &[], more);
    (files.keys().map(|path| path.display().to_string().replace("/etc/kubernetes/", "")).collect(), missing)
}

fn collect_with_kubelet(flags: &[&str], kubelet_flags: &[&str], more: &[(&str, &str)]) -> (HostFiles, Vec<String>) {
    let directory = tempfile::tempdir().unwrap();
    let root = HostRoot::new(directory.path());
    let write = |path: &Path, text: &str| {
        let path = root.resolve(&Path::new("/etc/kubernetes").join(path));
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text).unwrap();
    };
    let flags: String = flags.iter().map(|flag| format!("    - {flag}\n")).collect();
    let api_server = API_SERVER.replace("    - kube-apiserver\n", &format!("    - kube-apiserver\n{flags}"));
    for (path, text) in
        [("manifests/etcd.yaml", ETCD), ("manifests/kube-apiserver.yaml", &api_server)].iter().chain(more)
    {
        write(Path::new(path), text);
    }
    let manifest_dir = Some(kubelet::DEFAULT_MANIFEST_DIR.into());
    let master =
        KubeadmMaster::read(&HostOptions { root: root.clone(), manifest_dir, ..HostOptions::default() }).unwrap();
    master.shared_keys().iter().chain(&master.issued_files()).for_each(|path| write(path, "key"));
    let kubelet_flags = ServerArguments::of_line(kubelet_flags.iter().map(|flag| (*flag).to_owned()));
    let CollectedFiles { mut files, missing } = collect_files(&master, &root, &kubelet_flags);

    let bare = tempfile::tempdir().unwrap();
    let elsewhere = complete_files(&master, &HostRoot::new(bare.path()), files.clone());
    assert!(elsewhere.missing.len() <= missing.len(), "a bare machine misses {:?}", elsewhere.missing);
    assert!(essential_files(&master).iter().all(|path| files.contains_key(path)));
    let pods = master.manifests.keys().map(|name| Path::new(kubelet::DEFAULT_MANIFEST_DIR).join(name));
    assert!(master.shared_keys().into_iter().chain(pods).all(|path| files.remove(&path).is_some()));
    (files, missing)
}

/// A pod with one volume. `mount` has further fields of its volumeMount.
fn pod_mounting(host_path: &str, mount: &str) -> String {
    format!(
        "apiVersion: v1\nkind: Pod\nspec:\n  containers: [{{name: a, volumeMounts: [{{name: v, mountPath: /v, \
         {mount}}}]}}]\n  volumes: [{{name: v, hostPath: {{{host_path}}}}}]\n"
    )
}

fn master_with(more: &[(&str, &str)]) -> KubeadmMaster {
    let manifests = [("etcd.yaml", ETCD), ("kube-apiserver.yaml", API_SERVER)];
    let manifests = manifests.iter().chain(more).map(|(name, text)| ((*name).to_owned(), (*text).to_owned()));
    KubeadmMaster::of_manifests(manifests.collect()).unwrap()
}

#[test]
fn what_kubeadm_issues_and_what_nobody_names_stays_on_the_master() {
    assert_eq!(collect(&[], &[("pki/jo.key", "key"), ("/etc/ssl/certs/ca.pem", "")]), (vec![], vec![]));
}

#[test]
fn files_that_settings_name_are_followed_and_logs_are_not() {
    let flags = [
        "--admission-control-config-file=/etc/kubernetes/pki/admission.yaml",
        "--audit-log-path=/etc/kubernetes/pki/log",
    ];
    let (files, missing) = collect(
        &flags,
        &[
            ("pki/admission.yaml", "plugins: [{path: more/images.yaml}, {path: admission.yaml}]"),
            ("pki/more/images.yaml", "imagePolicy: {kubeConfigFile: /etc/kubernetes/pki/hook.conf}"),
            (
                "pki/hook.conf",
                "users: [{user: {client-key: hook.key, client-certificate: /etc/kubernetes/pki/gone.crt}}]",
            ),
            ("pki/hook.key", "key"),
            ("pki/log", "{}"),
        ],
    );
    assert_eq!(files, ["pki/admission.yaml", "pki/hook.conf", "pki/hook.key", "pki/more/images.yaml"]);
    assert_eq!(missing, ["/etc/kubernetes/pki/gone.crt"]);
}

#[test]
fn other_static_pods_bring_what_they_mount() {
    let pod = ("manifests/haproxy.yaml", HAPROXY);
    let more = [pod, ("/etc/haproxy/haproxy.cfg", "global"), ("notes", ""), ("/etc/hosts", "")];
    assert_eq!(collect(&[], &more), (vec!["/etc/haproxy/haproxy.cfg".to_owned()], vec![]));
    assert_eq!(collect(&[], &[pod]).1, ["/etc/haproxy"]);
}

#[test]
fn a_file_beyond_the_limit_is_named() {
    let (_, missing) = collect(&["--token-auth-file=/etc/kubernetes/pki/big"], &[("pki/big", &"x".repeat(300 << 10))]);
    assert_eq!(missing, ["/etc/kubernetes/pki/big (larger than 256 KiB)"]);
}

#[test]
fn another_pod_cannot_use_up_the_room_of_the_api_server() {
    let (large, names) = ("x".repeat(250 << 10), (0..17).map(|n| format!("/etc/haproxy/{n}")).collect::<Vec<_>>());
    let mut more = vec![("manifests/haproxy.yaml", HAPROXY), ("pki/tokens", &large)];
    more.extend(names.iter().map(|name| (name.as_str(), large.as_str())));
    let (files, missing) = collect(&["--token-auth-file=/etc/kubernetes/pki/tokens"], &more);
    assert!(files.contains(&"pki/tokens".to_owned()) && missing.len() == 2, "{missing:?}");
}

#[test]
fn mounted_settings_are_saved_or_reported_wherever_they_are() {
    for (host_path, mount, file, reported) in [
        ("path: /opt/haproxy/haproxy.cfg, type: File", "", "/opt/haproxy/haproxy.cfg", "/opt/haproxy/haproxy.cfg"),
        ("path: /opt/haproxy/", "", "/opt/haproxy/conf.d/api.cfg", "/opt/haproxy"),
        ("path: /opt", "subPath: lb/lb.cfg", "/opt/lb/lb.cfg", "/opt/lb/lb.cfg"),
        ("path: /etc/ssl/private/lb.pem", "", "/etc/ssl/private/lb.pem", "/etc/ssl/private/lb.pem"),
        ("path: /usr/local/bin/check.sh, type: File", "", "/usr/local/bin/check.sh", "/usr/local/bin/check.sh"),
        ("path: /var/lib/lb, type: DirectoryOrCreate", "readOnly: true", "/var/lib/lb/lb.cfg", "/var/lib/lb"),
    ] {
        let pod = pod_mounting(host_path, mount);
        assert_eq!(collect(&[], &[("manifests/a.yaml", &pod), (file, "")]), (vec![file.to_owned()], vec![]));
        assert_eq!(collect(&[], &[("manifests/a.yaml", &pod)]).1, [reported]);
    }
}

#[test]
fn mounted_data_and_system_directories_are_neither_saved_nor_reported() {
    for (host_path, file) in [
        ("path: /", "/swapfile"),
        ("path: /usr", "/usr/notes"),
        ("path: /lib/modules", "/lib/modules/a"),
        ("path: /etc/ssl/certs", "/etc/ssl/certs/a.pem"),
        ("path: /var/lib/lb", "/var/lib/lb/state"),
        ("path: /data/lb, type: DirectoryOrCreate", "/data/lb/state"),
        ("path: /opt/kms.sock, type: Socket", "/opt/other"),
    ] {
        let pod = pod_mounting(host_path, "");
        assert_eq!(collect(&[], &[("manifests/a.yaml", &pod), (file, "")]), (vec![], vec![]), "{host_path}");
    }
}

#[test]
fn a_backup_without_mounts_outside_of_etc_can_still_be_rebuilt() {
    let bare = tempfile::tempdir().unwrap();
    let missing = |host_path: &str| {
        let master = master_with(&[("a.yaml", &pod_mounting(host_path, ""))]);
        let keys = master.shared_keys().into_iter().map(|path| (path, HostFile::private("key")));
        complete_files(&master, &HostRoot::new(bare.path()), keys.collect()).missing
    };
    assert_eq!(missing("path: /opt/haproxy/haproxy.cfg, type: File"), [""; 0]);
    assert_eq!(missing("path: /etc/empty, type: Directory"), [""; 0]);
    assert_eq!(missing("path: /etc/haproxy/haproxy.cfg, type: File"), ["/etc/haproxy/haproxy.cfg"]);
}

#[test]
fn the_configuration_that_the_kubelet_reads_is_saved_at_kubeadms_path() {
    let flags = ["--config=/etc/kubernetes/kubelet.yaml", "--config-dir=/etc/kubelet.d"];
    let others = [(kubelet::CONFIG, "maxPods: 1"), ("/etc/kubelet.d/10.conf", "")];
    let (files, missing) = collect_with_kubelet(&[], &flags, &[others[0], others[1], ("kubelet.yaml", "maxPods: 2")]);
    assert_eq!(
        files.keys().collect::<Vec<_>>(),
        ["/etc/kubelet.d/10.conf", KUBELET_FLAGS, kubelet::CONFIG].map(Path::new)
    );
    assert_eq!((files[Path::new(kubelet::CONFIG)].content.as_slice(), missing.len()), (&b"maxPods: 2"[..], 0));

    let (files, missing) = collect_with_kubelet(&[], &flags, &others);
    assert!(!files.contains_key(Path::new(kubelet::CONFIG)));
    assert_eq!(missing, ["/etc/kubernetes/kubelet.yaml"]);
}

#[test]
fn kubeadm_patches_are_saved() {
    assert_eq!(collect(&[], &[("patches/etcd+merge.yaml", "{}")]).0, ["patches/etcd+merge.yaml"]);
}

#[test]
fn etcd_setups_that_a_rebuild_cannot_adapt_are_obstacles() {
    assert_eq!(master_with(&[]).rebuild_obstacle(), None);
    let by_file = ETCD.replace("    - etcd\n", "    - etcd\n    - --config-file=/etc/kubernetes/pki/etcd/etcd.yaml\n");
    assert!(master_with(&[("etcd.yaml", &by_file)]).rebuild_obstacle().unwrap().starts_with("etcd.yaml"));
    let events = ETCD.replace(":23", ":24").replace("/var/lib/etcd", "/var/lib/etcd-events");
    assert_eq!(master_with(&[("events.yaml", &events)]).rebuild_obstacle(), None);
    let joined = events.replace("--initial-cluster=", "--initial-cluster=other=https://10.0.0.2:2480,");
    assert!(master_with(&[("events.yaml", &joined)]).rebuild_obstacle().unwrap().starts_with("events.yaml"));
}
