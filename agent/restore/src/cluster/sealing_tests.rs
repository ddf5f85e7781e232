use lifeboat_etcd::server::TestPki;
use lifeboat_master::host::certificate::fixtures::ENDED;
use lifeboat_storage::MemoryStore;

use super::*;
use crate::cluster::fixture;
use crate::cluster::plan::tests::ordered_with;
use crate::host_restores::restore_host::tests::{host, site};

/// What comes of joining a restore that has master-1 at this URL, on that master as `change` left its files below a
/// root; kubeadm made it for 10.0.0.11.
async fn joined(peer_url: &str, change: impl FnOnce(&std::path::Path)) -> Result<SealOutcome, String> {
    let (root, _) = host("/var/lib/etcd");
    let (pki, own) = (TestPki::by_kubeadm(), root.path().join("etc/kubernetes/pki/etcd"));
    std::fs::create_dir_all(&own).unwrap();
    for name in ["ca.crt", "healthcheck-client.crt", "healthcheck-client.key", "server.crt", "server.key"] {
        std::fs::copy(pki.path(name), own.join(name)).unwrap();
    }
    change(root.path());
    let order = ordered_with("master-1", peer_url);
    let cluster = order.coordination.clone();
    let store: Arc<dyn ObjectStore> = Arc::new(MemoryStore::new());
    let code = fixture::start(&root.path().join("author"), &store, order).await;
    // Whatever serves on the machine of the test is not asked.
    let site = RestoreHost { without_data: true, ..site(root.path()).await.unwrap() };
    let keys = HostRestoreKeys::of(&site, Some(code)).await;
    look_for_order(&site, (&store, &cluster), &keys).await.map_err(|error| error.to_string())
}

const OWN: &str = "https://10.0.0.11:2380";

#[tokio::test]
async fn a_master_on_which_a_restore_from_a_file_waits_joins_no_other() {
    assert!(matches!(joined(OWN, |_| {}).await, Ok(SealOutcome::Sealed(..))));
    for left in ["restore.db", "restore.db.failed"] {
        let refused = joined(OWN, |root| std::fs::write(root.join("var/lib/etcd").join(left), "").unwrap()).await;
        assert!(refused.as_ref().is_err_and(|words| words.contains("--abort")), "{left}: {refused:?}");
    }
}

#[tokio::test]
async fn a_master_whose_certificates_have_ended_joins_nothing_and_names_them() {
    let end = |root: &std::path::Path| std::fs::write(root.join("etc/kubernetes/pki/etcd/server.crt"), ENDED).unwrap();
    let words = joined(OWN, end).await.unwrap_err();
    let expected = ["/etc/kubernetes/pki/etcd/server.crt expired at 2021", "kubeadm certs renew all"];
    assert!(expected.iter().all(|part| words.contains(part)), "{words}");
}

#[tokio::test]
async fn a_master_that_has_another_address_now_is_not_restored_at_the_old_one() {
    let words = joined("https://10.0.0.99:2380", |_| {}).await.unwrap_err();
    assert!(words.contains("--cluster-member master-1=https://10.0.0.11:2380"), "{words}");
}

#[test]
fn only_an_address_at_which_etcd_cannot_be_found_counts_as_moved() {
    let is_moved = |own: &str, listens: &[&str], ordered: &str| {
        let own = MemberAddress { name: "m1".into(), peer_urls: vec![own.into()] };
        let listens: Vec<String> = listens.iter().map(|&url| url.to_owned()).collect();
        find_moved(&own, &listens, ordered).is_some()
    };
    let (new, old) = ("https://10.0.0.11:2380", "https://10.0.0.99:2380");
    assert!(is_moved(new, &[new], old));
    assert!(!is_moved(new, &[new], "https://10.0.0.11:2380/") && !is_moved(new, &[new], "http://10.0.0.11:2380"));
    assert!(!is_moved(new, &["https://0.0.0.0:2380"], old), "it listens at whatever address this host has");
    assert!(!is_moved(new, &["https://192.168.0.1:2380"], old), "its peers go through another address");
    assert!(!is_moved(new, &[new, old], old), "it listens at both");
    assert!(!is_moved(new, &[new], "https://master-1.example:2380"), "a name leads anywhere");
}
