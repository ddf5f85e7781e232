//! What administrators type on a master that is laid out in a temporary directory. Nothing runs there: no etcd, no pod,
//! no kubelet.

use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use clap::Parser;
use tokio_util::sync::CancellationToken;

use super::{run_node_command, run_pod_action};
use crate::cli::{LifeboatCli, LifeboatCommand};

pub(super) const MANIFESTS: &str = "/etc/kubernetes/manifests";
/// Moves all members to closed loopback ports, because refusals contact them. Without TLS, no certificate is needed.
const NOTHING_LISTENS: [(&str, &str); 3] =
    [("https://127.0.0.1:2379", "http://127.0.0.1:1"), ("//10.0.0.", "//127.0.0."), (":2380", ":1")];

pub(super) struct MasterFixture(tempfile::TempDir);

impl MasterFixture {
    pub(super) fn new(manifest: &str, changes: &[(&str, &str)], volume: &str) -> Self {
        let master = Self(tempfile::tempdir().unwrap());
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data").join(manifest);
        let mut text = std::fs::read_to_string(&path).unwrap();
        for (from, to) in changes {
            assert!(text.contains(from), "{from} is not in {manifest}");
            text = text.replace(from, to);
        }
        let name = path.file_name().unwrap().to_str().unwrap();
        master.write(&format!("{MANIFESTS}/{name}"), &text);
        std::fs::create_dir_all(master.path(volume).join("member/wal")).unwrap();
        master
    }

    pub(super) fn path(&self, host_path: &str) -> PathBuf {
        self.0.path().join(host_path.trim_start_matches('/'))
    }

    pub(super) fn write(&self, host_path: &str, text: &str) {
        let path = self.path(host_path);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text).unwrap();
    }

    pub(super) async fn enter(&self, words: &[&str]) -> (u8, String) {
        let places = [("host-root", "/"), ("state-dir", "/state"), ("tools-dir", "/tools")];
        let places = places.map(|(flag, path)| format!("--{flag}={}", self.path(path).display()));
        let line = ["lifeboat"].iter().chain(words).copied().chain(places.iter().map(String::as_str));
        let mut out = Vec::new();
        let ended = match LifeboatCli::try_parse_from(line).unwrap().command {
            LifeboatCommand::Etcd(command) => run_node_command(*command, &mut out, &CancellationToken::new()).await,
            LifeboatCommand::EtcdPod(command) => run_pod_action(command.action.unwrap(), &mut out).await,
            other => panic!("{other:?}"),
        };
        let out = String::from_utf8(out).unwrap();
        match ended {
            Ok(()) => (0, out),
            Err(error) => (error.exit_code(), format!("{out}{error}")),
        }
    }
}

#[tokio::test]
async fn a_command_that_nobody_takes_is_not_waited_for_beyond_the_time_given() {
    let master = MasterFixture::new("kubeadm/v1.35-supervised/etcd.yaml", &NOTHING_LISTENS, "/var/lib/etcd");
    let command = master.path("/var/lib/etcd/command");
    let reinitialize = ["etcd", "reinitialize", "--wait", "--timeout=0"];
    // Given again, it is waited for again.
    for _ in 0..2 {
        let (code, words) = master.enter(&reinitialize).await;
        assert!(code == 3 && words.contains("has not been picked up yet"), "{code}: {words}");
        assert_eq!(std::fs::read_to_string(&command).unwrap(), "reinitialize\n");
    }
    let (code, words) = master.enter(&reinitialize[..2]).await;
    assert!(code == 4 && words.contains("already exists"), "{code}: {words}");
}

/// Its own pod asks nobody, as far as anybody knows.
#[tokio::test]
async fn kublrs_pod_is_told_to_reinitialise_where_nobody_answers_only_if_somebody_vouches_for_the_others() {
    let changes = [
        ("https://0.0.0.0:2379", "http://0.0.0.0:1"),
        ("//etcd0.kublr.local", "//127.0.0.2"),
        ("//etcd1.kublr.local", "//127.0.0.4"),
        ("//etcd2.kublr.local", "//127.0.0.3"),
        (":2380", ":1"),
    ];
    let master = MasterFixture::new("kublr/etcd.manifest", &changes, "/mnt/master-pd/etcd");
    master.write("/etc/kublr/daemon.yaml", "etcd_storage: {path: /mnt/master-pd/etcd}\n");
    let command = master.path("/mnt/master-pd/etcd/command");
    let (code, words) = master.enter(&["etcd", "reinitialize"]).await;
    assert!(code == 4 && words.contains("/etc/hosts") && words.contains("--no-quorum-check"), "{code}: {words}");
    assert!(!command.exists());
    let (code, words) = master.enter(&["etcd", "reinitialize", "--no-quorum-check"]).await;
    assert!(code == 0 && words.contains("etcd's pod runs it"), "{code}: {words}");
    assert_eq!(std::fs::read_to_string(&command).unwrap(), "reinitialize\n");
}

#[tokio::test]
async fn no_file_is_staged_where_etcds_pod_does_not_look_for_it() {
    let master = MasterFixture::new("kubeadm/v1.35/etcd.yaml", &NOTHING_LISTENS, "/var/lib/etcd");
    let (code, words) = master.enter(&["etcd", "restore", "--file", "/root/etcd.db"]).await;
    assert!(code == 4 && words.contains("--perform") && words.contains("`lifeboat etcd-pod install`"), "{words}");
    let is_staged = |name: &str| master.path("/var/lib/etcd").join(name).exists();
    assert!(!["restore.db", "restore.db.part", "restore.db.order"].into_iter().any(is_staged));
}

#[tokio::test]
async fn a_supervisor_that_an_upgrade_took_out_of_the_manifest_is_missed_until_it_is_back() {
    let master = MasterFixture::new("kubeadm/v1.35-joined/etcd.yaml", &NOTHING_LISTENS, "/var/lib/etcd");
    let program = "/opt/lifeboat/bin/lifeboat";
    master.write(program, "");
    std::fs::set_permissions(master.path(program), PermissionsExt::from_mode(0o755)).unwrap();
    let manifest = master.path(MANIFESTS).join("etcd.yaml");
    let as_kubeadm_writes_it = std::fs::read(&manifest).unwrap();
    let (install, validate) = (["etcd-pod", "install"], ["etcd", "validate"]);
    for _ in 0..2 {
        let said = master.enter(&install).await;
        assert_eq!(said.0, 0, "{}", said.1);
        let said = master.enter(&validate).await;
        assert_eq!(said.0, 0, "{}", said.1);
        std::fs::write(&manifest, &as_kubeadm_writes_it).unwrap();
        for command in ["validate", "status"] {
            let (code, words) = master.enter(&["etcd", command]).await;
            assert!(code == 4 && words.contains("`lifeboat etcd-pod install` to add it again"), "{code}: {words}");
        }
    }
}

#[tokio::test]
async fn status_begins_with_the_diagnosis_and_is_still_yaml() {
    let master = MasterFixture::new("kubeadm/v1.35/etcd.yaml", &NOTHING_LISTENS, "/var/lib/etcd");
    let (code, text) = master.enter(&["etcd", "status"]).await;
    // The error message follows the last comment.
    let (yaml, _) = text.rsplit_once("\n# etcd ").unwrap();
    let report: serde_json::Value = serde_norway::from_str(yaml).unwrap();
    assert!(code == 4 && yaml.starts_with("# ") && yaml.contains("\n# Manual: "), "{code}: {text}");
    assert!(report["diagnosis"].as_str().is_some_and(|name| name != "Healthy"), "{text}");
}

#[test]
fn the_transfer_timeout_is_a_duration_or_seconds() {
    let parses = |line: &str| LifeboatCli::try_parse_from(["lifeboat"].into_iter().chain(line.split(' '))).is_ok();
    for command in ["etcd backup --file x.db", "backup create --file x.db --without-leader", "backup create a --wait"] {
        assert!(parses(&format!("{command} --transfer-timeout 5m")), "{command}");
        assert!(parses(&format!("{command} --transfer-seconds 300")), "{command}");
        assert!(!parses(&format!("{command} --transfer-timeout 0")), "{command}");
    }
    assert!(!parses("backup create a --file x.db"));
}
