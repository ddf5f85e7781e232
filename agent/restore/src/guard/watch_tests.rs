//! A master below a directory of its own, a store in another one, and orders as other masters would leave them.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use lifeboat_crds::NodeName;
use lifeboat_crds::mac::RestoreKey;
use lifeboat_crds::mark::{Reason, RestoreVerdict};
use lifeboat_crds::signing::SigningKey;
use lifeboat_executor::{CoordinationStore, OrderDraft, start_restore};
use lifeboat_master::host::keys::{HostKeys, KeyDirectory};
use lifeboat_storage::{DirectoryStore, ObjectStore};
use zeroize::Zeroizing;

use super::*;
use crate::cluster::fixture::{MasterWithOrder, seal};
use crate::cluster::keys::HostRestoreKeys;
use crate::cluster::locations::cache_location;
use crate::cluster::plan;
use crate::host_restores::restore_host::tests::{given, host};

const OLD: u8 = 9;

struct GuardedMaster {
    root: tempfile::TempDir,
    manifests: PathBuf,
    store: Arc<dyn ObjectStore>,
    watch: GuardWatch,
}

/// The head of a write-ahead log: two frames, the second with the ids of member and cluster.
fn wal(cluster: u8) -> Vec<u8> {
    let frame = |record: &[u8], padding: u8| {
        let length = record.len() as u64 | (u64::from(0x80 | padding) << 56);
        [&length.to_le_bytes()[..], record, &vec![0; padding.into()]].concat()
    };
    let ids = [0x08, 1, 0x10, 99, 0x1a, 4, 0x08, 7, 0x10, cluster];
    [frame(&[0x08, 4, 0x10, 0], 4), frame(&ids, 6), vec![0; 64]].concat()
}

impl GuardedMaster {
    fn new() -> Self {
        let (root, manifests) = host("/var/lib/etcd");
        let (state, shelf) = (root.path().join("state"), root.path().join("shelf"));
        std::fs::create_dir(&shelf).unwrap();
        let location = format!("spec: {{directory: {{mount: nfs, path: {}}}}}", shelf.display());
        cache_location(&state, "nfs", &[("location.yaml", Zeroizing::new(location))]).unwrap();
        KeyDirectory::below(&state).keep(&author()).unwrap();
        let guard = GuardDirectory::below(&state);
        guard.write_request(&GuardRequest { cluster: "uid".to_owned(), by: GuardRequester::Hand }).unwrap();
        let store = Arc::new(DirectoryStore::new("nfs", shelf, None).unwrap());
        let watch = GuardWatch::new(given(root.path(), None));
        let master = Self { root, manifests, store, watch };
        master.lay(OLD);
        master
    }

    fn lay(&self, cluster: u8) {
        let path = self.root.path().join("var/lib/etcd/member/wal");
        std::fs::create_dir_all(&path).unwrap();
        std::fs::write(path.join("0-0.wal"), wal(cluster)).unwrap();
    }

    fn followed(&self) -> usize {
        std::fs::read_dir(&self.manifests).unwrap().count()
    }

    fn held(&self) -> String {
        self.watch.directory.held().unwrap().unwrap().words
    }

    async fn order(&self, signer: Option<&SigningKey>) -> CoordinationStore {
        let mut order = plan::tests::ordered(&["m2"]);
        order.lost[0].node_name = NodeName::from("master-1");
        // After the data that lies here was made.
        order.time = jiff::Timestamp::now();
        order.request.approval_code = order.approval_terms().code().unwrap();
        let home = self.root.path().join("m0/lifeboat");
        let mut known = lifeboat_crds::signing::KnownKeys::default();
        known.insert(author().public());
        let installation = HostKeys { signer: Some(author()), known, earlier: Vec::new() };
        let keys = HostRestoreKeys { lifeboat: home.clone(), entered: None, installation };
        // With the installation's key of it, so that an unsigned one lacks nothing but the signature.
        let draft = OrderDraft { key: RestoreKey::of_installation(&author(), &order.restore_id, &order.token), order };
        let started = start_restore(&home, &self.store, &draft, signer, keys.trust()).await.unwrap();
        let code = crate::cluster::code::JoinCode { key: started.key, digest: started.digest };
        let keys = HostRestoreKeys { entered: Some(code), ..keys };
        let MasterWithOrder { name, sealed, .. } = seal("m0", (&self.store, "uid"), &keys).await;
        CoordinationStore::of(Arc::clone(&self.store), &sealed, &name)
    }
}

fn author() -> SigningKey {
    SigningKey::from_seed([3; 32])
}

fn read_all(directory: &Path) -> Vec<(PathBuf, Vec<u8>)> {
    let paths = std::fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
    let mut all: Vec<_> = paths.map(|path| (path.clone(), std::fs::read(&path).unwrap())).collect();
    all.sort();
    all
}

async fn decide(board: &CoordinationStore, verdict: RestoreVerdict) {
    board.propose(verdict, Reason::Cancelled, String::new()).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_master_that_slept_is_held_until_it_has_the_data_of_the_others() {
    let mut master = GuardedMaster::new();
    let before = read_all(&master.manifests);
    assert_eq!(master.watch.look().await.unwrap(), GuardState::Free);
    let board = master.order(Some(&author())).await;
    assert_eq!(master.watch.look().await.unwrap(), GuardState::Held);
    assert!(master.followed() == 0 && master.held().contains("declares this node as lost"), "{}", master.held());
    decide(&board, RestoreVerdict::Commit).await;
    for _ in 0..2 {
        assert_eq!(master.watch.look().await.unwrap(), GuardState::Held);
        // Without a supervisor the second is refused on a master that is held.
        for command in ["lifeboat etcd-pod install --endpoint", "lifeboat member repair"] {
            assert!(master.held().contains(command), "{}", master.held());
        }
    }
    let shelf = master.root.path().join("shelf");
    std::fs::rename(&shelf, shelf.with_extension("away")).unwrap();
    assert_eq!(master.watch.look().await.unwrap(), GuardState::Held, "what was read once stays true");
    std::fs::rename(shelf.with_extension("away"), &shelf).unwrap();
    // Emptied, it would begin a cluster of its own with what is held.
    std::fs::remove_dir_all(master.root.path().join("var/lib/etcd/member")).unwrap();
    assert_eq!(master.watch.look().await.unwrap(), GuardState::Held);
    master.lay(OLD + 1);
    assert_eq!(master.watch.look().await.unwrap(), GuardState::Free);
    assert_eq!(read_all(&master.manifests), before);
    assert_eq!(master.watch.directory.held().unwrap(), None);
}

#[tokio::test]
async fn a_rollback_frees_a_master_that_was_called_lost_and_so_does_a_human() {
    for is_rolled_back in [true, false] {
        let mut master = GuardedMaster::new();
        let board = master.order(Some(&author())).await;
        assert_eq!(master.watch.look().await.unwrap(), GuardState::Held);
        if is_rolled_back {
            decide(&board, RestoreVerdict::Rollback).await;
        } else {
            let held = master.watch.directory.held().unwrap().unwrap();
            master.watch.directory.overrule(&held).unwrap();
            decide(&board, RestoreVerdict::Commit).await;
        }
        assert_eq!(master.watch.look().await.unwrap(), GuardState::Free);
        assert_eq!(master.followed(), 2);
    }
}

#[tokio::test(start_paused = true)]
async fn what_proves_nothing_and_what_does_not_answer_hold_no_master() {
    let mut master = GuardedMaster::new();
    let board = master.order(None).await;
    decide(&board, RestoreVerdict::Commit).await;
    assert_eq!(master.watch.look().await.unwrap(), GuardState::Free, "anybody could have written it");
    std::fs::remove_dir_all(master.root.path().join("shelf")).unwrap();
    assert_eq!(
        master.watch.look().await.unwrap(),
        GuardState::Free,
        "a store that is away must not keep a cluster down"
    );
    std::fs::write(master.root.path().join("state/locations/nfs/location.yaml"), "nonsense").unwrap();
    assert_eq!(master.watch.look().await.unwrap(), GuardState::Free);
}

#[tokio::test]
async fn a_guard_that_nobody_wants_goes_once_it_holds_nothing() {
    let mut master = GuardedMaster::new();
    let directory = master.watch.directory.clone();
    directory.write_request(&GuardRequest { cluster: "uid".to_owned(), by: GuardRequester::Agent }).unwrap();
    let board = master.order(Some(&author())).await;
    directory.release().unwrap();
    assert_eq!(master.watch.look().await.unwrap(), GuardState::Held);
    decide(&board, RestoreVerdict::Rollback).await;
    assert_eq!(master.watch.look().await.unwrap(), GuardState::Free);
    assert_eq!(master.watch.look().await.unwrap(), GuardState::Unwanted);
    directory.remove().unwrap();
    assert_eq!(master.watch.look().await.unwrap(), GuardState::Unwanted);
}
