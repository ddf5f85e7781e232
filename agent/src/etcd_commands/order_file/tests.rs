//! Masters of a cluster that is restored from files of real clusters: what people type, etcd's own tool, and real
//! servers on what it made.

use std::path::{Path, PathBuf};

use lifeboat_archives::archives::{fetched_manifest, write_manifest_beside};
use lifeboat_crds::manifest::ManifestMember;
use lifeboat_etcd::server::{RealEtcd, program};
use lifeboat_ports::free_port;
use sha2::Digest;

use crate::etcd_commands::typed_tests::MasterFixture;

struct StoppedMaster {
    master: MasterFixture,
    name: String,
    peer: String,
}

impl StoppedMaster {
    fn new(name: &str, image: &str) -> Self {
        let [client, peer] = [free_port(), free_port()].map(|port| format!("http://127.0.0.1:{port}"));
        let changes = [
            ("https://127.0.0.1:2379,https://10.0.0.11:2379", client.as_str()),
            ("https://10.0.0.11:2379", &client),
            ("https://10.0.0.11:2380", &peer),
            ("master-1", name),
            ("registry.k8s.io/etcd:3.6.6-0", image),
        ];
        let master = MasterFixture::new("kubeadm/v1.35/etcd.yaml", &changes, "/var/lib/etcd");
        let api_server = std::fs::read_to_string(corpus("kubeadm/v1.35/kube-apiserver.yaml")).unwrap();
        let port = format!("--secure-port={}", free_port());
        master.write(
            "/etc/kubernetes/manifests/kube-apiserver.yaml",
            &api_server.replace("--secure-port=6443", &port).replace("https://127.0.0.1:2379", &client),
        );
        for line in ["3.5", "3.6", "3.7"] {
            let tools = master.path("/tools").join(line);
            std::fs::create_dir_all(&tools).unwrap();
            std::os::unix::fs::symlink(program(&format!("{line}/etcdutl")), tools.join("etcdutl")).unwrap();
        }
        Self { master, name: name.to_owned(), peer }
    }

    fn three() -> [Self; 3] {
        ["master-0", "master-1", "master-2"].map(|name| Self::new(name, "registry.k8s.io/etcd:3.6.6-0"))
    }

    fn flag(&self) -> String {
        format!("--member={}={}", self.name, self.peer)
    }

    async fn restore(&self, file: &Path, flags: &[&str]) -> (u8, String) {
        let start = ["etcd", "restore", "--perform", "-o", "json", "--file", file.to_str().unwrap()];
        self.master.enter(&[&start[..], flags].concat()).await
    }

    fn bring(&self, snapshot: &str, to: &str) -> PathBuf {
        let bytes = std::fs::read(corpus("snapshots").join(format!("{snapshot}.db.zst"))).unwrap();
        let path = self.master.path(to);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(&path, zstd::decode_all(&bytes[..]).unwrap()).unwrap();
        path
    }

    fn data(&self) -> PathBuf {
        self.master.path("/var/lib/etcd")
    }
}

fn corpus(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data").join(name)
}

async fn see_one_cluster(masters: &[StoppedMaster]) {
    let of = |master: &StoppedMaster| (master.name.clone(), master.peer.clone(), master.data());
    let servers = RealEtcd::start_restored("3.6", &masters.iter().map(of).collect::<Vec<_>>()).await;
    let mut clusters = std::collections::BTreeSet::new();
    for server in &servers {
        let status = server.wait_for("leader", |status| status.has_leader()).await;
        assert_eq!(status.members.len(), masters.len(), "{status:?}");
        clusters.insert(status.cluster_id);
        assert!(server.fill(1, 100).await, "no quorum");
    }
    assert_eq!(clusters.len(), 1);
}

#[tokio::test]
async fn masters_that_a_file_does_not_name_are_named_before_any_order_is_minted() {
    let masters = StoppedMaster::three();
    let [first, others @ ..] = &masters;
    let file = first.bring("members-without-names", "/mnt/usb disk/it's.db");
    let order = file.with_added_extension("order");
    let (code, words) = first.restore(&file, &[]).await;
    assert!(
        code == 4 && words.contains("http://10.0.0.11:2380") && words.contains("--cluster-member NAME="),
        "{code}: {words}"
    );
    assert!(!order.exists() && !first.data().join("restore.db").exists() && !first.data().join("member/snap").exists());

    // Machines of old addresses are gone for good; and a first try forgets one of the new ones.
    let lost = ["--lost=http://10.0.0.11:2380", "--lost=http://10.0.0.12:2380"];
    let flags = masters.each_ref().map(StoppedMaster::flag);
    let all: Vec<&str> = lost.into_iter().chain(flags.iter().map(String::as_str)).collect();
    let (code, words) = first.restore(&file, &all[..4]).await;
    assert_eq!(code, 0, "{words}");
    let wrong = std::fs::read(&order).unwrap();
    let (code, words) = first.restore(&file, &all).await;
    assert!(
        code == 4 && words.contains("was restored with it") && words.contains("--replace-order"),
        "{code}: {words}"
    );
    let (code, words) = first.restore(&file, &[&all[..], &["--replace-order"]].concat()).await;
    assert!(code == 0 && words.contains("needs the new request before you start etcd on any node"), "{code}: {words}");
    let kept = std::fs::read_dir(file.parent().unwrap()).unwrap().flatten().map(|entry| entry.path());
    let kept: Vec<PathBuf> = kept.filter(|path| path.to_string_lossy().contains(".order.old-")).collect();
    assert_eq!(kept.iter().map(|path| std::fs::read(path).unwrap()).collect::<Vec<_>>(), [wrong]);

    for master in others {
        let (code, words) = master.restore(&file, &["--order", order.to_str().unwrap()]).await;
        assert_eq!(code, 0, "{words}");
    }
    see_one_cluster(&masters).await;
}

/// As `backup fetch` leaves it: the server told the names that its file lacks.
#[tokio::test]
async fn the_manifest_of_a_fetched_archive_names_the_masters_of_its_file() {
    let masters = StoppedMaster::three();
    let [first, others @ ..] = &masters;
    let file = first.bring("members-without-names", "/root/etcd.db");
    let mut manifest = fetched_manifest();
    manifest.snapshot.size_bytes = 9;
    manifest.snapshot.sha256 = hex::encode(sha2::Sha256::digest(std::fs::read(&file).unwrap()));
    let member = |(master, id): (&StoppedMaster, &str)| ManifestMember {
        id: id.to_owned(),
        name: master.name.clone(),
        peer_urls: vec![master.peer.clone()],
        is_learner: false,
    };
    let ids = ["6ec5b83a08746514", "70bfda0d63441201", "272160fa87e4dff5"];
    manifest.cluster.members = masters.iter().zip(ids).map(member).collect();
    write_manifest_beside(&file, &manifest).unwrap();
    let (code, words) = first.restore(&file, &[]).await;
    assert_eq!(code, 0, "{words}");
    let order = file.with_added_extension("order");
    for master in others {
        let (code, words) = master.restore(&file, &["--order", order.to_str().unwrap()]).await;
        assert_eq!(code, 0, "{words}");
    }
    see_one_cluster(&masters).await;
}

#[tokio::test]
async fn a_member_that_was_removed_long_ago_is_no_master_unless_somebody_says_so() {
    let master = StoppedMaster::new("master-0", "registry.k8s.io/etcd:3.6.6-0");
    let file = master.bring("members-gone-long-ago", "/root/etcd.db");
    let (code, words) = master.restore(&file, &[]).await;
    assert!(code == 4 && words.contains("zz-gone") && words.contains("--cluster-member master-0="), "{code}: {words}");
    let (code, words) = master.restore(&file, &[&master.flag()]).await;
    assert_eq!(code, 0, "{words}");
    see_one_cluster(&[master]).await;
}

#[tokio::test]
async fn an_order_that_nobody_followed_is_not_in_the_way_of_the_next() {
    let master = StoppedMaster::new("master-0", "registry.k8s.io/etcd:3.6.6-0");
    let file = master.bring("members-gone-long-ago", "/root/etcd.db");
    let order = file.with_added_extension("order");
    let (code, words) = master.restore(&file, &[&master.flag()]).await;
    assert_eq!(code, 0, "{words}");
    // It was made for other members, and this master's data was lost since.
    std::fs::remove_dir_all(master.data()).unwrap();
    std::fs::create_dir_all(master.data().join("member")).unwrap();
    let other = StoppedMaster::new("master-1", "registry.k8s.io/etcd:3.6.6-0");
    let (code, words) = master.restore(&file, &[&master.flag(), &other.flag()]).await;
    assert!(code == 0 && words.contains("replaces an older one"), "{code}: {words}");
    assert!(std::fs::read_to_string(&order).unwrap().contains("master-1"));
    std::fs::write(&order, "{}").unwrap();
    std::fs::remove_dir_all(master.data()).unwrap();
    std::fs::create_dir_all(master.data().join("member")).unwrap();
    let (code, words) = master.restore(&file, &[&master.flag()]).await;
    assert!(code == 4 && words.contains("--replace-order creates a new restore request"), "{code}: {words}");
}

#[tokio::test]
async fn a_file_newer_than_the_etcd_here_is_refused_whatever_the_image_is_called() {
    for image in ["registry.k8s.io/etcd:latest", "quay.io/coreos/etcd@sha256:0123456789abcdef"] {
        let master = StoppedMaster::new("master-0", image);
        let file = master.bring("members-gone-long-ago", "/root/etcd.db");
        let restore = async |flags: &[&str]| master.restore(&file, &[&[master.flag().as_str()], flags].concat()).await;
        let (code, words) = restore(&[]).await;
        assert!(code == 4 && words.contains("--etcd-version"), "{code}: {words}");
        // Data of etcd 3.5, as it lies in a data directory: without the checksum at the end of a snapshot.
        let data = master.bring("members-without-names", "/var/lib/etcd/member/snap/db");
        let length = std::fs::metadata(&data).unwrap().len();
        std::fs::File::options().write(true).open(&data).unwrap().set_len(length - 32).unwrap();
        let gone = ["--lost=http://10.0.0.11:2380", "--lost=http://10.0.0.12:2380", "--allow-other-cluster=none"];
        let (code, words) = restore(&gone).await;
        assert!(code == 4 && words.contains("this node runs etcd 3.5"), "{code}: {words}");
        let (code, words) = restore(&[&gone[..], &["--etcd-version=3.6"]].concat()).await;
        assert_eq!(code, 0, "{words}");
    }
}

#[test]
fn a_snapshot_that_is_passed_as_the_restore_request_is_refused_without_being_read() {
    let file = tempfile::NamedTempFile::new().unwrap();
    file.as_file().set_len(1 << 30).unwrap();
    assert_eq!(super::read_named_order(file.path()).unwrap_err().exit_code(), 4);
}
