use super::*;
use crate::host::files::HostOptions;

const ETCD: &str = include_str!("../../../tests/data/kubeadm/v1.35/etcd.yaml");
const API_SERVER: &str = include_str!("../../../tests/data/kubeadm/v1.35/kube-apiserver.yaml");
const HAPROXY: &str = "apiVersion: v1\nkind: Pod\nspec:\n  containers: [{name: haproxy}]\n  volumes:\n  \
    - {name: a, hostPath: {path: /etc/haproxy}}\n  - {name: b, hostPath: {path: /etc/kubernetes/admin.conf}}\n  \
    - {name: c, hostPath: {path: /etc/kubernetes}}\n  - {name: d, hostPath: {path: /etc/hosts}}\n";

/// What is collected besides keys and static pods, and what is missed, on a master with these flags and files.
fn collect(flags: &[&str], more: &[(&str, &str)]) -> (Vec<String>, Vec<String>) {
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
    let CollectedFiles { mut files, missing } = collect_files(&master, &root);

    let bare = tempfile::tempdir().unwrap();
    let elsewhere = complete_files(&master, &HostRoot::new(bare.path()), files.clone());
    // A mounted directory is not missed where some of its files are given.
    let needed = missing.iter().filter(|words| !(words.starts_with("/etc/haproxy/") && words.contains("beyond")));
    assert_eq!(elsewhere.missing.len(), needed.count(), "a bare machine misses {:?}", elsewhere.missing);
    assert!(essential_files(&master).iter().all(|path| files.contains_key(path)));
    let pods = master.manifests.keys().map(|name| Path::new(kubelet::DEFAULT_MANIFEST_DIR).join(name));
    assert!(master.shared_keys().into_iter().chain(pods).all(|path| files.remove(&path).is_some()));
    (files.keys().map(|path| path.display().to_string().replace("/etc/kubernetes/", "")).collect(), missing)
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
