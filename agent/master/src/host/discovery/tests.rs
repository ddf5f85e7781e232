//! Discovery on kubeadm's own manifests (`tests/data/kubeadm`, made by its `generate.sh`) and on variants.

use std::path::Path;

use super::fixtures::of_kubeadm;
use super::server::version_in_image;
use super::*;
use crate::host::endpoint::choose_endpoint;

fn corpus(name: &str) -> HostFacts {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/data").join(name);
    let manifests = std::fs::read_dir(&directory).unwrap().map(|entry| {
        let entry = entry.unwrap();
        (entry.file_name().into_string().unwrap(), std::fs::read_to_string(entry.path()).unwrap())
    });
    HostFacts {
        manifest_dir: "/etc/kubernetes/manifests".into(),
        manifests: manifests.collect(),
        ..HostFacts::default()
    }
}

fn seen(name: &str) -> EtcdDiscovery {
    discover(&corpus(name), &EtcdOverrides::default())
}

fn pod(container: &str) -> HostFacts {
    let text = format!(
        "apiVersion: v1\nkind: Pod\nmetadata: {{name: etcd}}\nspec:\n  containers:\n  - name: etcd\n{container}"
    );
    HostFacts {
        manifest_dir: "/manifests".into(),
        manifests: BTreeMap::from([("etcd.yaml".to_owned(), text)]),
        ..HostFacts::default()
    }
}

fn paths(texts: &[&str]) -> Vec<PathBuf> {
    texts.iter().map(PathBuf::from).collect()
}

fn strings(texts: &[&str]) -> Vec<String> {
    texts.iter().map(|&text| text.to_owned()).collect()
}

fn credentials(ca: &str, cert: &str, key: &str) -> CredentialFiles {
    CredentialFiles { ca: ca.into(), cert: cert.into(), key: key.into() }
}

#[test]
fn kubeadm_as_it_comes_is_understood_whole() {
    let expected = EtcdDiscovery {
        server_certificate: Some("/etc/kubernetes/pki/etcd/server.crt".into()),
        shown_certificates: vec!["/etc/kubernetes/pki/etcd/server.crt".into()],
        used_instead: None,
        searched_directory: None,
        platform: Platform::StaticPods,
        manifest: Some("/etc/kubernetes/manifests/etcd.yaml".into()),
        is_supervised: false,
        name: Some("master-1".into()),
        data_dir: Some("/var/lib/etcd".into()),
        volume: Some("/var/lib/etcd".into()),
        volume_mount: Some("/var/lib/etcd".into()),
        wal_dir: None,
        is_wal_volume: false,
        alone_problem: None,
        forces_new_cluster: None,
        ended_certificates: None,
        not_covered: vec![],
        twice: vec![],
        volume_conflict: None,
        listen_client_urls: strings(&["https://127.0.0.1:2379", "https://10.0.0.11:2379"]),
        advertise_client_urls: strings(&["https://10.0.0.11:2379"]),
        peer_urls: strings(&["https://10.0.0.11:2380"]),
        listen_peer_urls: strings(&["https://10.0.0.11:2380"]),
        initial_cluster: strings(&["master-1=https://10.0.0.11:2380"]),
        endpoint: Some("https://127.0.0.1:2379".into()),
        credentials: vec![
            credentials(
                "/etc/kubernetes/pki/etcd/ca.crt",
                "/etc/kubernetes/pki/etcd/healthcheck-client.crt",
                "/etc/kubernetes/pki/etcd/healthcheck-client.key",
            ),
            credentials(
                "/etc/kubernetes/pki/etcd/ca.crt",
                "/etc/kubernetes/pki/apiserver-etcd-client.crt",
                "/etc/kubernetes/pki/apiserver-etcd-client.key",
            ),
            credentials(
                "/etc/kubernetes/pki/etcd/ca.crt",
                "/etc/kubernetes/pki/etcd/server.crt",
                "/etc/kubernetes/pki/etcd/server.key",
            ),
            credentials(
                "/etc/kubernetes/pki/etcd/ca.crt",
                "/etc/kubernetes/pki/etcd/peer.crt",
                "/etc/kubernetes/pki/etcd/peer.key",
            ),
        ],
        quota: None,
        image: Some("registry.k8s.io/etcd:3.6.6-0".into()),
        version_hint: Some("3.6.6".into()),
        feature_gates: strings(&["InitialCorruptCheck=true"]),
        api_server: ApiServerFiles {
            encryption_config: None,
            service_account_keys: paths(&["/etc/kubernetes/pki/sa.pub"]),
        },
        api_server_port: Some(6443),
        api_server_address: None,
        etcd_prefix: None,
        is_api_server_loopback: Some(true),
        sources: BTreeMap::from([("volume", "the hostPath in etcd.yaml".to_owned())]),
        restore_problems: vec![],
        problems: vec![],
        remarks: vec![],
    };
    assert_eq!(seen("kubeadm/v1.35"), expected);
}

#[test]
fn kubeadm_with_own_directories_quota_and_ipv6_is_understood() {
    let found = seen("kubeadm/v1.35-tuned");
    assert_eq!((found.problems.as_slice(), found.remarks.as_slice()), (&[][..], &[][..]));
    assert_eq!(found.name.as_deref(), Some("master-2"));
    assert_eq!(found.data_dir.as_deref(), Some(Path::new("/mnt/fast/etcd")));
    assert_eq!(found.wal_dir.as_deref(), Some(Path::new("/mnt/fast/etcd/wal")));
    assert_eq!(found.endpoint.as_deref(), Some("https://[::1]:2379"));
    assert_eq!(found.quota, Some(8 << 30));
    assert_eq!(found.credentials[0].cert, Path::new("/srv/pki/etcd/healthcheck-client.crt"));
    assert_eq!(found.credentials[1].cert, Path::new("/srv/pki/apiserver-etcd-client.crt"));
    // The container sees it as /etc/kubernetes/enc/config.yaml.
    assert_eq!(found.api_server.encryption_config.as_deref(), Some(Path::new("/srv/kubernetes/enc/config.yaml")));
}

#[test]
fn every_manifest_of_kubeadm_is_understood() {
    let names = of_kubeadm();
    for minor in 24..=37 {
        assert!(names.iter().any(|name| name.starts_with(&format!("kubeadm/v1.{minor}"))), "1.{minor} is missing");
    }
    for name in &names {
        let found = seen(name);
        assert_eq!(found.platform, Platform::StaticPods, "{name}");
        assert_eq!((found.problems.as_slice(), found.remarks.as_slice()), (&[][..], &[][..]), "{name}");
        assert!(found.name.is_some() && found.volume.is_some() && found.endpoint.is_some(), "{name}");
        assert_eq!((found.restore_problems.len(), found.peer_urls.len()), (0, 1), "{name}");
        assert_eq!(found.credentials.len(), 4, "{name}");
    }
}

#[test]
fn flags_in_args_separate_values_and_environment_are_read_alike() {
    let volumes = "    volumeMounts: [{name: d, mountPath: /data}]\n  volumes: [{name: d, hostPath: {path: /mnt/d}}]\n";
    for container in [
        "    command: [etcd, --name=a, --data-dir=/data/etcd, '--listen-client-urls=http://127.0.0.1:2379']\n",
        "    args: [etcd, --name=a, --data-dir=/data/etcd, '--listen-client-urls=http://127.0.0.1:2379']\n",
        "    command: [/usr/local/bin/etcd]\n    args: [--name, a, --data-dir, /data/etcd, --listen-client-urls, \
         'http://127.0.0.1:2379']\n",
        "    command: [etcd, --name, a]\n    env: [{name: ETCD_DATA_DIR, value: /data/etcd}, {name: ETCD_NAME, \
         value: b}, {name: ETCD_LISTEN_CLIENT_URLS, value: 'http://127.0.0.1:2379'}]\n",
        "    command: [etcd, --name=$(NODE), --data-dir=/data/etcd, '--listen-client-urls=http://0.0.0.0:2379']\n    \
         env: [{name: NODE, value: a}]\n",
    ] {
        let found = discover(&pod(&format!("{container}{volumes}")), &EtcdOverrides::default());
        assert_eq!(found.problems, strings(&[]), "{container}");
        assert_eq!(found.name.as_deref(), Some("a"), "{container}");
        assert_eq!(found.data_dir.as_deref(), Some(Path::new("/mnt/d/etcd")), "{container}");
        assert_eq!(found.endpoint.as_deref(), Some("http://127.0.0.1:2379"), "{container}");
    }
}

#[test]
fn the_endpoint_is_this_nodes_own_and_loopback_first() {
    for (listen, expected) in [
        ("https://10.0.0.1:2379,https://127.0.0.1:2379", Some("https://127.0.0.1:2379")),
        ("https://10.0.0.1:2379,https://10.0.0.2:2379", Some("https://10.0.0.1:2379")),
        ("https://0.0.0.0:4001", Some("https://127.0.0.1:4001")),
        ("https://[::]:2379", Some("https://[::1]:2379")),
        ("https://[fd00::1]:2379, https://[::1]:2379/", Some("https://[::1]:2379")),
        ("unix://etcd:2379,https://10.0.0.1:2379", Some("https://10.0.0.1:2379")),
        ("https://$(IP):2379", None),
        ("https://10.0.0.1", None),
        ("", None),
    ] {
        let listen: Vec<String> = listen.split(',').map(|url| url.trim().to_owned()).collect();
        assert_eq!(choose_endpoint(&listen).as_deref(), expected, "{listen:?}");
    }
}

#[test]
fn a_data_directory_without_a_path_on_the_host_is_a_remark_and_no_hindrance_to_backups() {
    let urls = "'--listen-client-urls=http://127.0.0.1:2379'";
    for (container, words) in [
        (format!("    command: [etcd, --data-dir=/data, {urls}]\n"), "no volume is mounted"),
        (
            format!(
                "    command: [etcd, --data-dir=/data, {urls}]\n    volumeMounts: [{{name: d, mountPath: /data}}]\n"
            ),
            "does not define",
        ),
        (
            format!(
                "    command: [etcd, --data-dir=/data, {urls}]\n    volumeMounts: [{{name: d, mountPath: /data}}]\n  \
                 volumes: [{{name: d, emptyDir: {{}}}}]\n"
            ),
            "not a hostPath",
        ),
        (format!("    command: [etcd, {urls}]\n"), "no --data-dir"),
    ] {
        let found = discover(&pod(&container), &EtcdOverrides::default());
        assert_eq!(found.data_dir, None, "{container}");
        assert_eq!(found.problems, strings(&[]), "{container}");
        assert!(found.remarks[0].contains(words), "{:?}", found.remarks);
    }
}

#[test]
fn what_hides_its_arguments_is_a_problem_in_words_until_the_administrator_tells() {
    for (container, words) in [
        ("    command: [/bin/sh, -c, 'exec etcd --name a']\n", "through a shell"),
        ("    command: [etcd, --config-file=/etc/etcd.conf.yml, --name=ignored]\n", "/etc/etcd.conf.yml"),
        ("    command: [etcd]\n    env: [{name: ETCD_CONFIG_FILE, value: /etc/e.yml}]\n", "/etc/e.yml"),
        ("    command: [etcd, --name=a, '--listen-client-urls=unix://x:1']\n", "unix://x:1"),
    ] {
        let found = discover(&pod(container), &EtcdOverrides::default());
        assert_eq!(found.problems.len(), 1, "{container}");
        assert!(
            found.problems[0].contains(words) && found.problems[0].contains("--etcd-endpoint"),
            "{:?}",
            found.problems
        );
        assert_eq!(found.endpoint, None);
        let overrides = EtcdOverrides {
            endpoint: Some("https://127.0.0.1:2379".into()),
            ca: Some("/ca".into()),
            cert: Some("/cert".into()),
            key: Some("/key".into()),
            data_dir: Some("/data".into()),
        };
        let told = discover(&pod(container), &overrides);
        assert_eq!(told.problems, strings(&[]), "{container}");
        assert_eq!(told.endpoint, overrides.endpoint);
        assert_eq!(told.credentials, [credentials("/ca", "/cert", "/key")]);
        assert_eq!(told.data_dir, overrides.data_dir);
    }
}

#[test]
fn half_an_override_of_the_certificates_names_the_missing_half() {
    let overrides = EtcdOverrides { cert: Some("/cert".into()), ..EtcdOverrides::default() };
    let found = discover(&corpus("kubeadm/v1.35"), &overrides);
    assert_eq!(
        found.problems,
        strings(&["--etcd-ca, --etcd-cert and --etcd-key must be specified together: --etcd-ca and --etcd-key are \
            missing"])
    );
}

#[test]
fn https_without_any_known_certificate_is_a_problem() {
    let facts = pod("    command: [etcd, '--listen-client-urls=https://127.0.0.1:2379']\n");
    let found = discover(&facts, &EtcdOverrides::default());
    assert!(found.problems[0].contains("--etcd-cert"), "{:?}", found.problems);
}

#[test]
fn distributions_are_recognised_and_pointed_to_their_own_way() {
    for (marker, platform, words) in [
        (DistributionMarker::K3s, Platform::K3s, "k3s etcd-snapshot"),
        (DistributionMarker::Rke2, Platform::Rke2, "rke2 etcd-snapshot"),
        (DistributionMarker::Talos, Platform::Talos, "talosctl etcd snapshot"),
        (DistributionMarker::OpenShift, Platform::OpenShift, "cluster-backup.sh"),
        (DistributionMarker::K0s, Platform::K0s, "k0s backup"),
        (DistributionMarker::MicroK8s, Platform::MicroK8s, "microk8s dbctl backup"),
        (DistributionMarker::KublrConfig, Platform::Kublr, "Kublr"),
        (DistributionMarker::KublrProgram, Platform::Kublr, "Kublr"),
    ] {
        let facts = HostFacts { markers: BTreeSet::from([marker]), ..HostFacts::default() };
        let found = discover(&facts, &EtcdOverrides::default());
        assert_eq!(found.platform, platform);
        assert!(found.problems[0].contains(words), "{:?}", found.problems);
    }
}

#[test]
fn a_kubeadm_master_with_leftovers_of_another_distribution_is_still_one() {
    let facts = HostFacts { markers: BTreeSet::from([DistributionMarker::K3s]), ..corpus("kubeadm/v1.35") };
    let found = discover(&facts, &EtcdOverrides::default());
    assert_eq!((found.platform, found.problems.len(), found.remarks.len()), (Platform::StaticPods, 0, 1));
}

#[test]
fn a_worker_and_a_master_with_external_etcd_say_what_is_missing() {
    let worker = discover(&HostFacts { manifest_dir: "/m".into(), ..HostFacts::default() }, &EtcdOverrides::default());
    assert_eq!(worker.platform, Platform::Unknown);
    assert!(worker.problems[0].contains("no static pod manifest was found in /m"), "{:?}", worker.problems);
    let mut external = corpus("kubeadm/v1.35");
    external.manifests.remove("etcd.yaml");
    let found = discover(&external, &EtcdOverrides::default());
    assert!(found.problems[0].contains("If etcd is external"), "{:?}", found.problems);
}

#[test]
fn a_copy_beside_the_manifest_is_remarked_and_not_believed() {
    let mut facts = corpus("kubeadm/v1.35");
    let copy = facts.manifests["etcd.yaml"].replace("/var/lib/etcd", "/old");
    facts.manifests.insert("a-copy.yaml".into(), copy);
    facts.manifests.insert("broken.yaml".into(), ": not a pod".into());
    let found = discover(&facts, &EtcdOverrides::default());
    assert_eq!(found.data_dir.as_deref(), Some(Path::new("/var/lib/etcd")));
    assert_eq!(found.problems, strings(&[]));
    let broken = "the kubelet does not accept /etc/kubernetes/manifests/broken.yaml: ";
    assert!(found.remarks.iter().any(|remark| remark.starts_with(broken)), "{:?}", found.remarks);
    assert!(found.remarks.iter().any(|remark| remark.contains("etcd.yaml, a-copy.yaml")), "{:?}", found.remarks);
}

#[test]
fn without_the_api_servers_manifest_its_certificate_is_looked_for_where_kubeadm_puts_it() {
    let mut facts = corpus("kubeadm/v1.35");
    let both = discover(&facts, &EtcdOverrides::default()).credentials;
    facts.manifests.remove("kube-apiserver.yaml");
    assert_eq!(discover(&facts, &EtcdOverrides::default()).credentials, both);
}

#[test]
fn an_api_server_is_known_to_use_its_own_etcd_only_where_every_url_says_so() {
    let told = |flags: &str| {
        let mut facts = corpus("kubeadm/v1.35");
        let text = facts.manifests["kube-apiserver.yaml"].replace("--etcd-servers=https://127.0.0.1:2379", flags);
        facts.manifests.insert("kube-apiserver.yaml".into(), text);
        discover(&facts, &EtcdOverrides::default()).is_api_server_loopback
    };
    assert_eq!(told("--etcd-servers=https://[::1]:2379,https://localhost:2379/"), Some(true));
    assert_eq!(told("--etcd-servers=https://127.0.0.1:2379,https://10.9.0.2:2379"), Some(false));
    let elsewhere =
        "--etcd-servers=https://127.0.0.1:2379\n    - --etcd-servers-overrides=/events#https://10.9.0.2:2379";
    assert_eq!(told(elsewhere), Some(false));
    assert_eq!(told(&elsewhere.replace("10.9.0.2:2379", "127.0.0.1:2382")), Some(true));
    assert_eq!(told("--v=2"), Some(false));
}

#[test]
fn versions_are_read_from_image_tags() {
    for (image, version) in [
        ("registry.k8s.io/etcd:3.6.6-0", Some("3.6.6")),
        ("quay.io/coreos/etcd:v3.5.30@sha256:00", Some("3.5.30")),
        ("reg:5000/etcd", None),
        ("reg:5000/etcd:latest", None),
        ("etcd@sha256:00", None),
        ("etcd:3.5", Some("3.5")),
        ("reg/k8s/etcd:v1.29.3", None),
        ("reg/etcd:2024.11.3", None),
    ] {
        assert_eq!(version_in_image(image).as_deref(), version, "{image}");
    }
}

#[test]
fn the_volume_is_the_hosts_path_of_what_is_mounted_also_above_the_data_directory() {
    let container = "    command: [etcd, --data-dir=/data/member-1, '--listen-client-urls=http://127.0.0.1:2379']\n    \
                     volumeMounts: [{name: d, mountPath: /data/, subPath: here}]\n  volumes: [{name: d, hostPath: \
                     {path: /mnt/d/}}]\n";
    let found = discover(&pod(container), &EtcdOverrides::default());
    assert_eq!(found.data_dir.as_deref(), Some(Path::new("/mnt/d/here/member-1")));
    assert_eq!(found.volume.as_deref(), Some(Path::new("/mnt/d/here")));
    assert_eq!(found.volume_mount.as_deref(), Some(Path::new("/data")));
    let told = EtcdOverrides { data_dir: Some("/mnt/d/here/other".into()), ..EtcdOverrides::default() };
    assert_eq!(discover(&pod(container), &told).volume.as_deref(), Some(Path::new("/mnt/d/here")));
    let told = EtcdOverrides { data_dir: Some("/elsewhere".into()), ..EtcdOverrides::default() };
    assert_eq!(discover(&pod(container), &told).volume.as_deref(), Some(Path::new("/elsewhere")));
}

#[test]
fn etcds_configuration_file_is_read_and_nothing_else_counts_beside_it() {
    let container = "    command: [etcd, --config-file=/etc/etcd.conf.yml, --name=ignored]\n    env: [{name: \
                     ETCD_DATA_DIR, value: /ignored}]\n    volumeMounts: [{name: d, mountPath: /data}]\n  volumes: \
                     [{name: d, hostPath: {path: /mnt/d}}]\n";
    let config = "name: a\ndata-dir: /data\nlisten-client-urls: http://127.0.0.1:2379\nquota-backend-bytes: 4096\n\
                  initial-advertise-peer-urls: https://10.0.0.1:2380\nclient-transport-security: {trusted-ca-file: \
                  /ca}\n";
    let facts = HostFacts { etcd_config: Some(Ok(config.into())), ..pod(container) };
    let found = discover(&facts, &EtcdOverrides::default());
    assert_eq!(found.problems, strings(&[]));
    assert_eq!((found.name.as_deref(), found.quota), (Some("a"), Some(4096)));
    assert_eq!(found.data_dir.as_deref(), Some(Path::new("/mnt/d")));
    assert_eq!(found.peer_urls, strings(&["https://10.0.0.1:2380"]));
    for broken in [Ok("- not a mapping".to_owned()), Err("/x cannot be read".to_owned())] {
        let facts = HostFacts { etcd_config: Some(broken), ..pod(container) };
        let words = discover(&facts, &EtcdOverrides::default()).problems.join("; ");
        assert!(words.contains("/etc/etcd.conf.yml") && words.contains("--data-dir"), "{words}");
    }
}

#[test]
fn an_external_etcd_is_named_and_refused() {
    let found = discover(&corpus("external"), &EtcdOverrides::default());
    assert!(found.problems[0].contains("https://10.9.0.1:2379,https://10.9.0.2:2379"), "{:?}", found.problems);
    assert!(!found.restore_problems.is_empty());
}

#[test]
fn a_manifest_with_our_supervisor_is_read_like_the_one_without() {
    let mut plain = seen("kubeadm/v1.35");
    plain.sources.clear();
    let mut supervised = seen("kubeadm/v1.35-supervised");
    supervised.sources.clear();
    assert!(std::mem::take(&mut supervised.is_supervised));
    assert_eq!(supervised, plain);
}

fn kublr(daemon: Option<&str>, validate: Option<&str>) -> EtcdDiscovery {
    let facts = HostFacts {
        markers: BTreeSet::from([DistributionMarker::KublrConfig, DistributionMarker::KublrProgram]),
        kublr: kublr::KublrFiles { daemon: daemon.map(str::to_owned), validate: validate.map(str::to_owned) },
        ..corpus("kublr")
    };
    discover(&facts, &EtcdOverrides::default())
}

#[test]
fn a_kublr_master_is_understood_whole() {
    let found = kublr(None, None);
    assert_eq!((found.problems.as_slice(), found.restore_problems.as_slice()), (&[][..], &[][..]));
    assert_eq!((found.platform, &found.alone_problem), (Platform::Kublr, &None));
    assert_eq!(found.name.as_deref(), Some("etcd1"));
    assert_eq!(found.peer_urls, strings(&["https://etcd1.kublr.local:2380"]));
    assert_eq!(found.endpoint.as_deref(), Some("https://127.0.0.1:2379"));
    assert_eq!(found.volume.as_deref(), Some(Path::new("/mnt/master-pd/etcd")));
    assert_eq!(found.version_hint.as_deref(), Some("3.5.15"));
    assert_eq!(found.sources["volume"], "the hostPath in etcd.manifest");
}

#[test]
fn kublrs_own_word_on_the_data_volume_comes_first() {
    let daemon = "kublr_agent: {}\netcd_storage:\n  path: /mnt/master-pd/etcd\n";
    assert_eq!(kublr(Some(daemon), None).sources["volume"], "/etc/kublr/daemon.yaml");
    // As a stream, after the log lines of the program, in the second document.
    let validate = "INFO reading: configuration: [\n---\nkind: {}\n---\netcd_storage: {type: persistent, path: \
                    /mnt/master-pd/etcd}\n";
    let found = kublr(Some("kublr_agent: {}\n"), Some(validate));
    assert_eq!((found.sources["volume"].as_str(), found.restore_problems.len()), ("kublr validate", 0));
    // Two different answers are no answer.
    let other = kublr(Some("etcd_storage: {path: /mnt/other}"), None);
    assert!(other.restore_problems[0].contains("/mnt/other"), "{:?}", other.restore_problems);
    assert_eq!(other.problems, strings(&[]));
    for broken in ["etcd_storage: {path: relative}", "etcd_storage: [\n", "etcd_storage: {path: [1]}"] {
        assert!(kublr(Some(broken), None).remarks.iter().any(|words| words.contains("--data-dir")), "{broken}");
    }
}

#[test]
fn a_kublr_master_without_a_manifest_still_has_its_data_volume() {
    let facts = HostFacts { markers: BTreeSet::from([DistributionMarker::KublrProgram]), ..HostFacts::default() };
    let found = discover(&facts, &EtcdOverrides::default());
    assert_eq!(found.volume.as_deref(), Some(Path::new(kublr::DEFAULT_VOLUME)));
    assert_eq!(found.sources["volume"], "Kublr's default");
}

#[test]
fn distributions_that_are_not_restored_say_how_they_are() {
    for (marker, words) in [
        (DistributionMarker::K3s, "k3s server --cluster-reset"),
        (DistributionMarker::Rke2, "rke2 server --cluster-reset"),
        (DistributionMarker::Talos, "talosctl bootstrap --recover-from"),
        (DistributionMarker::OpenShift, "cluster-restore.sh"),
        (DistributionMarker::K0s, "k0s restore"),
        (DistributionMarker::MicroK8s, "microk8s dbctl restore"),
    ] {
        let facts = HostFacts { markers: BTreeSet::from([marker]), ..HostFacts::default() };
        let found = discover(&facts, &EtcdOverrides::default());
        assert!(found.restore_problems.iter().any(|said| said.contains(words)), "{:?}", found.restore_problems);
    }
}

/// Found out after the approval, nobody would hear a cancel any more.
#[test]
fn a_copy_beside_any_manifest_of_the_control_plane_keeps_restores_away_and_no_backup() {
    let mut facts = corpus("kubeadm/v1.35");
    let text = facts.manifests["kube-apiserver.yaml"].clone();
    facts.manifests.insert("kube-apiserver.yaml.bak".into(), text);
    let found = discover(&facts, &EtcdOverrides::default());
    assert_eq!(found.problems, [""; 0]);
    let obstacle = restore_obstacle(&found).unwrap();
    assert!(obstacle.contains("kube-apiserver.yaml and kube-apiserver.yaml.bak"), "{obstacle}");
}

/// RKE2's etcd, as its agent writes it; the directory is that of `--data-dir`.
fn rke2(data_dir: &str) -> HostFacts {
    let config = format!("{data_dir}/server/db/etcd/config");
    let container = format!(
        "    command: [etcd, --config-file={config}]\n    image: \
         index.docker.io/rancher/hardened-etcd:v3.5.13-k3s1\n    volumeMounts: [{{name: dir0, mountPath: \
         {data_dir}/server/db/etcd}}]\n  volumes: [{{name: dir0, hostPath: {{path: {data_dir}/server/db/etcd}}}}]\n"
    );
    let told = format!("name: m0\ndata-dir: {data_dir}/server/db/etcd\nlisten-client-urls: https://127.0.0.1:2379\n");
    HostFacts { etcd_config: Some(Ok(told)), ..pod(&container) }
}

#[test]
fn distributions_are_known_by_what_they_write_wherever_their_manifests_lie() {
    let at = |directory: &str, facts: HostFacts| HostFacts { manifest_dir: directory.into(), ..facts };
    let named = |name: &str, more: &str| {
        let mut facts = pod("    command: [/bin/sh, -c, exec etcd]\n");
        let text = facts.manifests["etcd.yaml"].replace("{name: etcd}", &format!("{{name: {name}{more}}}"));
        facts.manifests.insert("etcd.yaml".into(), text);
        facts
    };
    let marked = HostFacts {
        markers: BTreeSet::from([DistributionMarker::Rke2]),
        ..at("/var/lib/rancher/rke2/agent/pod-manifests", rke2("/var/lib/rancher/rke2"))
    };
    for (facts, platform, words) in [
        (marked, Platform::Rke2, "rke2 server --cluster-reset"),
        (at("/srv/rke/agent/pod-manifests", rke2("/srv/rke")), Platform::Rke2, "rke2 server --cluster-reset"),
        (at("/root/copies", rke2("/srv/rke")), Platform::Rke2, "rke2 server --cluster-reset"),
        (at("/var/lib/k0s/manifests", HostFacts::default()), Platform::K0s, "k0s restore"),
        (at("/var/snap/microk8s/current", HostFacts::default()), Platform::MicroK8s, "microk8s dbctl"),
        (named("etcd-manager-main", ""), Platform::Kops, "etcd-manager-ctl"),
        (named("etcd", ", namespace: openshift-etcd"), Platform::OpenShift, "cluster-restore.sh"),
        (named("kube-apiserver", ", annotations: {talos.dev/config-version: '1'}"), Platform::Talos, "talosctl"),
    ] {
        let found = discover(&facts, &EtcdOverrides::default());
        assert_eq!(found.platform, platform);
        let obstacle = restore_obstacle(&found).unwrap();
        assert!(obstacle.contains(words), "{words}: {obstacle}");
    }
    // Backups of it go on.
    assert_eq!(
        discover(
            &rke2("/srv/rke"),
            &EtcdOverrides {
                ca: Some("/a".into()),
                cert: Some("/b".into()),
                key: Some("/c".into()),
                ..EtcdOverrides::default()
            }
        )
        .problems,
        [""; 0]
    );
}

#[test]
fn an_etcd_for_events_is_named_and_hinders_nothing() {
    let mut facts = corpus("kubeadm/v1.35");
    let before = discover(&facts, &EtcdOverrides::default());
    let events = facts.manifests["etcd.yaml"]
        .replace("/var/lib/etcd", "/var/lib/etcd-events")
        .replace(":2379", ":2382")
        .replace(":2380", ":2383")
        .replace(":2381", ":2384");
    facts.manifests.insert("aaa.yaml".into(), events);
    let found = discover(&facts, &EtcdOverrides::default());
    assert_eq!((found.manifest, found.data_dir, restore_obstacle(&before)), (before.manifest, before.data_dir, None));
    assert_eq!((found.twice.len(), found.problems.len(), found.not_covered.len()), (0, 0, 1));
    let words = &found.not_covered[0];
    assert!(
        words.contains("aaa.yaml") && words.contains("https://127.0.0.1:2382") && found.remarks.contains(words),
        "{words}"
    );
}

/// Found out later, the API would be away already.
#[test]
fn an_etcd_that_cannot_be_kept_to_this_host_keeps_restores_away() {
    let obstacle = |from: &str, to: &str, endpoint: Option<&str>| {
        let mut facts = corpus("kubeadm/v1.35");
        let text = facts.manifests["etcd.yaml"].replace(from, to);
        facts.manifests.insert("etcd.yaml".into(), text);
        let found =
            discover(&facts, &EtcdOverrides { endpoint: endpoint.map(str::to_owned), ..EtcdOverrides::default() });
        assert_eq!(found.problems, [""; 0]);
        restore_obstacle(&found).unwrap_or_default()
    };
    assert_eq!(obstacle("127.0.0.1:2379", "[::1]:2379", None), "");
    assert!(obstacle("https://127.0.0.1:2379,", "", None).contains("add it to --listen-client-urls"));
    assert_eq!(obstacle("", "", Some("https://127.0.0.1:2379/")), "");
    assert!(obstacle("", "", Some("https://m1.example:2379")).contains("--etcd-endpoint"));
}

#[test]
fn a_manifest_that_the_kubelet_does_not_take_is_named_with_its_reason() {
    let mut facts = corpus("kubeadm/v1.35");
    let text = facts.manifests["etcd.yaml"].replace("    - etcd\n", "\t- etcd\n");
    facts.manifests.insert("etcd.yaml".into(), text);
    let problems = discover(&facts, &EtcdOverrides::default()).problems.join("; ");
    assert!(problems.contains("etcd.yaml") && problems.contains("a tab"), "{problems}");
}

#[test]
fn an_etcd_that_a_rescue_left_to_forget_the_others_keeps_restores_away() {
    let with = |container: &str| discover(&pod(container), &EtcdOverrides::default());
    for forced in [
        "    command: [etcd, --force-new-cluster]",
        "    command: [etcd, --force-new-cluster=true]",
        "    command: [etcd]\n    env: [{name: ETCD_FORCE_NEW_CLUSTER, value: \"1\"}]",
    ] {
        let obstacle = restore_obstacle(&with(forced)).unwrap_or_default();
        assert!(obstacle.contains("Remove that setting first"), "{forced}: {obstacle}");
    }
    assert_eq!(with("    command: [etcd, --force-new-cluster=false]").forces_new_cluster, None);
}

#[test]
fn what_only_the_kubelet_knows_of_a_member_is_not_guessed() {
    let container = "    command: [etcd, --name=$(NODE), '--initial-advertise-peer-urls=https://$(IP):2380', \
                     '--listen-client-urls=http://$(IP):2379,http://127.0.0.1:2379']\n    env: [{name: IP, \
                     valueFrom: {fieldRef: {fieldPath: status.hostIP}}}, {name: NODE, valueFrom: {fieldRef: \
                     {fieldPath: spec.nodeName}}}]\n";
    let found = discover(&pod(container), &EtcdOverrides::default());
    assert_eq!((found.name, found.peer_urls, found.endpoint.as_deref()), (None, vec![], Some("http://127.0.0.1:2379")));
    assert!(found.remarks.iter().any(|remark| remark.contains("$(IP)")), "{:?}", found.remarks);
}

/// What people write, and what etcd makes of it.
#[test]
fn an_etcd_that_is_told_little_or_in_other_ways_is_known_by_etcds_own_rules() {
    let volumes = "    volumeMounts: [{name: d, mountPath: /data}]\n  volumes: [{name: d, hostPath: {path: /mnt/d}}]\n";
    for (container, [name, peers, endpoint, data_dir]) in [
        (
            "    command: [etcd, --data-dir=/data/etcd]\n",
            ["default", "http://localhost:2380", "http://localhost:2379", "/mnt/d/etcd"],
        ),
        (
            "    workingDir: /data\n    command: [etcd, --data-dir=a/../b, '--listen-peer-urls=http://0.0.0.0:2380', \
             '--listen-client-urls=HTTP://[0:0::0]:2379/']\n",
            ["default", "", "http://[::1]:2379", "/mnt/d/b"],
        ),
        (
            "    command: [etcd, --name=$(NAME), --data-dir=$(DIR)]\n    env: [{name: IP, value: 10.0.0.1}, {name: \
             NAME, value: m-$(IP)}, {name: DIR, value: /data/$(NAME)}, {name: ETCD_INITIAL_ADVERTISE_PEER_URLS, \
             value: 'https://$(IP):2380'}]\n",
            ["m-10.0.0.1", "https://10.0.0.1:2380", "http://localhost:2379", "/mnt/d/m-10.0.0.1"],
        ),
        (
            "    command: [etcd, --name=a, --data-dir=/data, --wal-dir=/data/member/wal]\n",
            ["a", "http://localhost:2380", "http://localhost:2379", "/mnt/d"],
        ),
    ] {
        let found = discover(&pod(&format!("{container}{volumes}")), &EtcdOverrides::default());
        assert_eq!((found.problems.as_slice(), found.wal_dir), (&[][..], None), "{container}");
        assert_eq!(found.name.as_deref(), Some(name), "{container}");
        assert_eq!(found.peer_urls.join(","), peers, "{container}");
        assert_eq!(found.endpoint.as_deref(), Some(endpoint), "{container}");
        assert_eq!(found.data_dir.as_deref(), Some(Path::new(data_dir)), "{container}");
    }
}

/// Found out later, etcd would run on new data with an old WAL, or open to everybody.
#[test]
fn what_a_restore_could_not_put_in_place_keeps_it_away_with_the_way_on() {
    let volumes = "  volumes: [{name: d, hostPath: {path: /mnt/d}}, {name: w, hostPath: {path: /mnt/w}}]\n";
    for (container, words) in [
        (
            "    command: [etcd, --data-dir=/data]\n    volumeMounts: [{name: d, mountPath: /data}, {name: w, \
             mountPath: /data/member/wal}]\n",
            "set --wal-dir to a directory in it",
        ),
        (
            "    command: [etcd, --data-dir=/data]\n    env: [{name: ETCD_LISTEN_CLIENT_URLS, valueFrom: {fieldRef: \
             {fieldPath: status.hostIP}}}]\n    volumeMounts: [{name: d, mountPath: /data}]\n",
            "set the value directly",
        ),
        (
            "    command: [etcd, --data-dir=/data]\n    volumeMounts: [{name: d, mountPath: /data}]\n    envFrom: \
             [{secretRef: {name: e}}]\n",
            "set the value directly",
        ),
    ] {
        let obstacle = restore_obstacle(&discover(&pod(&format!("{container}{volumes}")), &EtcdOverrides::default()));
        assert!(obstacle.as_ref().is_some_and(|obstacle| obstacle.contains(words)), "{words}: {obstacle:?}");
    }
}

/// As kubespray installs it.
#[test]
fn an_etcd_that_runs_as_a_service_is_backed_up_and_its_own_restore_is_told() {
    let with = |servers: &str| {
        let mut facts = corpus("kubeadm/v1.35");
        facts.manifests.remove("etcd.yaml");
        let text = facts.manifests["kube-apiserver.yaml"].replace("https://127.0.0.1:2379", servers);
        facts.manifests.insert("kube-apiserver.yaml".into(), text);
        discover(&facts, &EtcdOverrides::default())
    };
    let found = with("https://10.0.0.12:2379,https://10.0.0.11:2379");
    assert_eq!(found.endpoint.as_deref(), Some("https://10.0.0.11:2379"));
    assert_eq!((found.problems.len(), found.credentials.len()), (0, 1), "{:?}", found.problems);
    let obstacle = restore_obstacle(&found).unwrap();
    // Without these flags each master would begin a cluster of its own.
    for words in ["stop every API server", "etcdutl snapshot restore", "--initial-cluster ", "--initial-cluster-token "]
    {
        assert!(obstacle.contains(words), "{words}: {obstacle}");
    }
    assert!(!obstacle.contains("specify --data-dir"), "{obstacle}");
    // Somebody else's, whose address begins alike.
    let elsewhere = with("https://10.0.0.111:2379");
    assert!(elsewhere.endpoint.is_none() && elsewhere.problems[0].contains("an external etcd"), "{elsewhere:?}");
}

#[test]
fn a_manifest_of_etcd_that_cannot_be_read_is_named_where_etcd_is_missed() {
    let mut facts = corpus("kubeadm/v1.35");
    facts.manifests.remove("etcd.yaml");
    facts.unreadable.push("/etc/kubernetes/manifests/etcd.yaml cannot be read: it is no text in UTF-8".into());
    let problems = discover(&facts, &EtcdOverrides::default()).problems;
    assert!(problems[0].contains("etcd.yaml cannot be read: it is no text"), "{problems:?}");
}

#[test]
fn an_etcd_that_the_api_server_does_not_use_is_doubted_until_it_is_named() {
    let mut facts = corpus("kubeadm/v1.35");
    let used = |facts: &HostFacts, overrides: &EtcdOverrides| discover(facts, overrides).used_instead;
    assert_eq!(used(&facts, &EtcdOverrides::default()), None);
    let moved = "--etcd-servers=https://10.9.0.1:2379,https://10.9.0.2:2379";
    let text = facts.manifests["kube-apiserver.yaml"].replace("--etcd-servers=https://127.0.0.1:2379", moved);
    facts.manifests.insert("kube-apiserver.yaml".into(), text);
    let told = used(&facts, &EtcdOverrides::default());
    assert_eq!(told.as_deref(), Some("https://10.9.0.1:2379,https://10.9.0.2:2379"));
    let overrides = EtcdOverrides { endpoint: Some("https://127.0.0.1:2379".into()), ..EtcdOverrides::default() };
    assert_eq!(used(&facts, &overrides), None);
}

#[test]
fn an_etcd_that_asks_its_clients_for_no_certificate_is_reached_with_its_own() {
    let mut facts =
        pod("    command: [etcd, '--listen-client-urls=https://127.0.0.1:2379', --cert-file=/p/server.crt, \
         --key-file=/p/server.key]\n    volumeMounts: [{name: p, mountPath: /p}]\n  volumes: [{name: p, hostPath: \
         {path: /p}}]\n");
    let api_server = facts.manifests["etcd.yaml"].replace(
        "command: [etcd, '--listen-client-urls=https://127.0.0.1:2379', --cert-file=/p/server.crt, \
         --key-file=/p/server.key]",
        "command: [kube-apiserver, --etcd-cafile=/p/ca.crt, '--etcd-servers=https://127.0.0.1:2379']",
    );
    facts.manifests.insert("kube-apiserver.yaml".into(), api_server);
    let found = discover(&facts, &EtcdOverrides::default());
    assert_eq!(found.credentials, [credentials("/p/ca.crt", "/p/server.crt", "/p/server.key")]);
    assert_eq!(found.problems, strings(&[]));
}
