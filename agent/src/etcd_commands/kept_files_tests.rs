//! Files that people kept, typed into `etcd restore` on a master in a temporary directory, and restored by etcd's own
//! tools (`make tools`).

use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

use lifeboat_etcd::server::{LINES, RealEtcd, program};
use lifeboat_ports::free_port;

use super::typed_tests::{MANIFESTS, MasterFixture};

const VOLUME: &str = "/var/lib/etcd";

/// A master of a kubeadm cluster with etcd's tools, on which nothing runs, and how its member is named.
fn master(line: &str) -> (MasterFixture, String) {
    // Whether something answers is asked at ports of this test alone.
    let [client, peer, api_server] = std::array::from_fn(|_| free_port().to_string());
    let (image, peer_url) = (format!("registry.k8s.io/etcd:{line}.0-0"), format!("http://127.0.0.1:{peer}"));
    let changes: [(&str, &str); 5] = [
        ("registry.k8s.io/etcd:3.6.6-0", &image),
        ("https://10.0.0.11:", "http://127.0.0.1:"),
        ("https://127.0.0.1:", "http://127.0.0.1:"),
        ("127.0.0.1:2379", &format!("127.0.0.1:{client}")),
        ("http://127.0.0.1:2380", &peer_url),
    ];
    let master = MasterFixture::new("kubeadm/v1.35/etcd.yaml", &changes, VOLUME);
    let api = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/kubeadm/v1.35/kube-apiserver.yaml");
    let api = std::fs::read_to_string(api).unwrap().replace("6443", &api_server);
    assert!(api.contains(&format!("--secure-port={api_server}")));
    master.write(&format!("{MANIFESTS}/kube-apiserver.yaml"), &api);
    symlink(program(line).parent().unwrap(), master.path("/tools")).unwrap();
    std::fs::create_dir_all(master.path("/state")).unwrap();
    (master, format!("--member=master-1={peer_url}"))
}

fn left_by(name: &str) -> Vec<u8> {
    let packed = format!("{}/tests/data/snapshots/{name}.db.zst", env!("CARGO_MANIFEST_DIR"));
    zstd::decode_all(std::fs::File::open(packed).unwrap()).unwrap()
}

fn put(master: &MasterFixture, host_path: &str, bytes: &[u8]) -> PathBuf {
    let path = master.path(host_path);
    std::fs::create_dir_all(path.parent().unwrap()).unwrap();
    std::fs::write(&path, bytes).unwrap();
    path
}

async fn restore((master, member): &(MasterFixture, String), file: &Path, more: &[&str]) -> (u8, String) {
    let _ = std::fs::remove_file(format!("{}.order", file.display()));
    let words = [&["etcd", "restore", "--perform", member, "--file", file.to_str().unwrap()], more].concat();
    master.enter(&words).await
}

#[tokio::test]
async fn a_copy_of_a_stopped_etcds_database_is_restored_upon_a_flag_and_served() {
    for line in LINES {
        let mut server = RealEtcd::start(line, &[]).await;
        assert!(server.fill(50, 2000).await);
        let mut copy = Vec::new();
        server.alter_database(|bytes| copy.clone_from(bytes)).await;
        drop(server);
        assert!(copy.len() >= 16 << 20, "etcd {line} makes room ahead");
        let master = master(line);
        let file = put(&master.0, "/root/db", &copy);
        let lost = "--lost=m0";
        let (code, words) = restore(&master, &file, &[lost]).await;
        assert!(code == 4 && words.contains("--skip-hash-check"), "{line} {code}: {words}");
        let half = put(&master.0, "/root/half", &copy[..40_960]);
        let (code, words) = restore(&master, &half, &[lost, "--skip-hash-check"]).await;
        assert!(code == 4 && words.contains("truncated"), "{line} {code}: {words}");
        let (code, words) = restore(&master, &file, &[lost, "--skip-hash-check"]).await;
        assert_eq!(code, 0, "{line}: {words}");
        let server = RealEtcd::start_on(line, &master.0.path(VOLUME)).await;
        let mut client = etcd_client::Client::connect([&server.url], None).await.unwrap();
        let kept = client.get("/registry/test/49", None).await.unwrap();
        assert_eq!(kept.kvs().first().map(|kv| kv.value().len()), Some(2000), "{line}");
    }
}

#[tokio::test]
async fn a_file_of_another_cluster_is_asked_about_however_the_objects_are_stored() {
    let (json, encrypted, plain) = ("objects-as-json", "objects-encrypted", "taken-after-a-restore");
    for (here, of_file) in [
        (json, json),
        (encrypted, encrypted),
        (json, encrypted),
        (encrypted, json),
        (encrypted, plain),
        (plain, encrypted),
    ] {
        let master = master("3.6");
        let data = left_by(here);
        put(&master.0, &format!("{VOLUME}/member/snap/db"), &data[..data.len() - 32]);
        let file = put(&master.0, "/root/etcd.db", &left_by(of_file));
        let more = ["--lost=master-0", "--lost=default"];
        let (code, words) = restore(&master, &file, &more).await;
        if here == of_file {
            assert_eq!(code, 0, "{here}: {words}");
            continue;
        }
        assert!(code == 4 && words.contains("--allow-other-cluster"), "{of_file} over {here}: {code}: {words}");
        let named = words.rsplit(' ').next().unwrap();
        let (code, words) = restore(&master, &file, &[&more[..], &["--allow-other-cluster", named]].concat()).await;
        assert_eq!(code, 0, "{of_file} over {here}: {words}");
    }
}
