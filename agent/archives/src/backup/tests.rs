//! An attempt as a whole, from a real etcd into a store that can be made ill: who waits for whom, and what is left
//! behind.

use std::collections::BTreeMap;

use http::{Request, Response};
use kube::client::Body;
use lifeboat_crds::signing::SigningKey;
use lifeboat_etcd::server::RealEtcd;
use lifeboat_master::host::discovery::EtcdOverrides;
use lifeboat_master::host::files::HostRoot;
use lifeboat_master::host::keys::HostKeys;
use lifeboat_storage::{Fault, FaultyStore, MemoryStore, Operation, StoreError};

use super::*;
use crate::location::LocationOpener;

/// Larger than the window of a stream, so that it is read back.
const VALUE: usize = 20 << 20;

struct BackupFixture {
    etcd: RealEtcd,
    store: FaultyStore,
    runner: BackupRunner,
    order: BackupAttempt,
    progress: Arc<TaskProgress>,
    cancel: CancellationToken,
    _dir: tempfile::TempDir,
}

impl BackupFixture {
    async fn new() -> Self {
        let etcd = RealEtcd::start("3.6", &["--max-request-bytes=67108864"]).await;
        let dir = tempfile::tempdir().unwrap();
        // An API server that nobody asks here.
        let (service, _handle) = tower_test::mock::pair::<Request<Body>, Response<Body>>();
        let client = kube::Client::new(service, "lifeboat");
        let overrides = EtcdOverrides { endpoint: Some(etcd.url.clone()), ..EtcdOverrides::default() };
        let runner = BackupRunner {
            opener: BackupLocationOpener::Api(LocationOpener::new(client.clone(), "lifeboat", BTreeMap::new())),
            keyring: Arc::new(Keyring::open(client, "lifeboat", dir.path())),
            host: HostOptions { root: HostRoot::new(dir.path()), manifest_dir: None, overrides },
            node: "m0".into(),
            cluster_uid: "uid".to_owned(),
            host_id: lifeboat_master::host::identity::read_or_mint_host_id(dir.path()).unwrap(),
            spool_dir: dir.path().join("spool"),
            version: "test",
            control_plane_files: Some(false),
            comparison: Arc::new(LastComparison::load(dir.path())),
            turn: Arc::new(Semaphore::new(1)),
            reading: Arc::new(Semaphore::new(1)),
        };
        let order = BackupAttempt {
            backup_id: "20261124-020304-00000001".parse().unwrap(),
            attempt: 1,
            object: serde_json::from_value(serde_json::json!({
                "namespace": "n", "name": "b", "spec": {"locationRef": {"name": "l"}}
            }))
            .unwrap(),
            highest_revision_seen: None,
            rehearsal: None,
            last_restore: None,
        };
        let store = FaultyStore::new(MemoryStore::new());
        let (progress, cancel) = (Arc::default(), CancellationToken::new());
        Self { etcd, store, runner, order, progress, cancel, _dir: dir }
    }

    async fn run(&self) -> Result<ArchiveFacts, BackupError> {
        let location = WritableLocation { store: Arc::new(self.store.clone()), is_conditional: true };
        let keys = HostKeys { signer: Some(SigningKey::from_seed([1; 32])), ..HostKeys::default() };
        let shelf =
            BackupPublisher::new(&location, &self.runner.cluster_uid, &self.order.backup_id, &keys, &self.cancel);
        let bounds = BackupBounds { deadline: Instant::now() + Duration::from_secs(60), cancel: &self.cancel };
        self.runner.fill(&self.order, &shelf, None, &self.progress, bounds).await
    }

    async fn until(&self, what: &str, holds: impl Fn() -> bool) {
        let begun = Instant::now();
        while !holds() {
            assert!(begun.elapsed() < Duration::from_secs(30), "never came: {what}");
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    }

    async fn names(&self) -> Vec<String> {
        let objects = self.store.list_all("", 10).await.unwrap();
        let uploads = self.store.list_uploads("").await.unwrap();
        let names = objects.iter().map(|object| object.key.file_name().to_owned());
        names.chain(uploads.iter().map(|upload| format!("upload of {}", upload.key))).collect()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn cancelled_while_it_is_proven_it_leaves_nothing() {
    let bench = BackupFixture::new().await;
    assert!(bench.etcd.fill(1, VALUE).await);
    // Another archive is being read back.
    let reading = Arc::clone(&bench.runner.reading).try_acquire_owned().unwrap();
    let cancelling = async {
        bench.until("a whole archive", || bench.progress.stage() == TaskStage::Verifying).await;
        assert_eq!(bench.names().await.len(), 1);
        bench.cancel.cancel();
    };
    let (ended, ()) = tokio::join!(bench.run(), cancelling);
    let error = ended.unwrap_err();
    assert!(matches!(error, BackupError::Interrupted), "{error:?}");
    assert_eq!(bench.names().await, Vec::<String>::new());
    drop(reading);
}

#[tokio::test(flavor = "multi_thread")]
async fn nobody_waits_for_a_store_that_is_away_or_for_what_is_proven() {
    let bench = BackupFixture::new().await;
    assert!(bench.etcd.fill(1, VALUE).await);
    bench.store.plan(Operation::BeginUpload, 1, Fault::Delay(Duration::from_secs(1)));
    let reading = Arc::clone(&bench.runner.reading).try_acquire_owned().unwrap();
    let looking = async {
        bench.until("the store asked", || bench.store.calls(Operation::BeginUpload) == 1).await;
        let turn = Arc::clone(&bench.runner.turn).try_acquire_owned().expect("a store that is away holds the turn");
        bench.until("its turn", || bench.progress.stage() == TaskStage::Waiting).await;
        tokio::time::sleep(Duration::from_millis(50)).await;
        assert_eq!(bench.progress.stage(), TaskStage::Waiting);
        drop(turn);
        bench.until("a whole archive", || bench.progress.stage() == TaskStage::Verifying).await;
        assert_eq!(bench.runner.turn.available_permits(), 1, "an archive that is read back holds the turn");
        drop(reading);
    };
    let (done, ()) = tokio::join!(bench.run(), looking);
    let facts = done.unwrap();
    let waited = |bench: &BackupFixture| {
        let stages = bench.progress.durations(std::time::Instant::now());
        stages.iter().any(|(stage, _)| *stage == TaskStage::Waiting)
    };
    assert!(waited(&bench));
    let alone = BackupFixture::new().await;
    assert!(alone.etcd.fill(1, VALUE).await);
    alone.run().await.unwrap();
    assert!(!waited(&alone), "nobody was before it");
    assert_eq!((facts.verification.level, &facts.verification.shortfall), (VerificationLevel::Content, &None));
    assert_eq!(bench.names().await.len(), 2, "data and manifest");
}

/// 503, an answer that is lost after the work was done, a right that is missing, a full store: at the first and the
/// second call of each kind.
#[tokio::test(flavor = "multi_thread")]
async fn whichever_call_fails_a_backup_is_there_whole_or_not_at_all() {
    use Operation::{BeginUpload, Complete, Get, Head, List, ListUploads, Put, PutPart};
    let mut bench = BackupFixture::new().await;
    let away = StoreError::Unavailable { store: "s".into(), words: "SlowDown".into() };
    let denied = StoreError::AccessDenied { store: "s".into(), words: "no".into(), check: "the key" };
    let full = StoreError::Full { store: "s".into(), words: "no space left".into() };
    let faults = [
        Fault::Fail(away.clone()),
        Fault::LandThenFail(away),
        Fault::Fail(denied.clone()),
        Fault::LandThenFail(denied),
        Fault::Fail(full),
    ];
    for operation in [Head, Get, Put, BeginUpload, PutPart, Complete, Operation::Delete, List, ListUploads] {
        for (call, fault) in [1, 2].into_iter().flat_map(|call| faults.iter().map(move |fault| (call, fault))) {
            if operation == BeginUpload && matches!(fault, Fault::LandThenFail(error) if !error.is_worth_retrying()) {
                // No store begins an upload and refuses it.
                continue;
            }
            let inner = MemoryStore::new();
            bench.store = FaultyStore::new(inner.clone());
            bench.store.plan(operation, call, fault.clone());
            let outcome = bench.run().await;
            // What is left, by a store that is well again.
            bench.store = FaultyStore::new(inner);
            let left = bench.names().await;
            let what = format!("{operation:?} {call} {fault:?}: {outcome:?} left {left:?}");
            let is_away = matches!(fault, Fault::Fail(error) | Fault::LandThenFail(error) if error.is_worth_retrying());
            assert!(outcome.is_ok() || !is_away, "given up for one answer: {what}");
            let is_whole = left.len() == 2 && left.contains(&"manifest.json".to_owned());
            assert!(is_whole || (outcome.is_err() && left.is_empty()), "{what}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_that_is_not_there_leaves_no_upload() {
    let bench = BackupFixture::new().await;
    bench.etcd.signal(rustix::process::Signal::KILL);
    let error = bench.run().await.unwrap_err();
    assert_eq!(error.reason(), lifeboat_crds::Reason::NoHealthyMember, "{error}");
    assert_eq!(bench.names().await, Vec::<String>::new());
    assert_eq!(bench.runner.turn.available_permits(), 1);
}

/// Has a database say that it is of a later transaction: in both meta pages, with their checksums (FNV-1a).
fn make_newer(database: &mut [u8]) {
    for page in database.chunks_mut(4_096).take(2) {
        page[64 + 3] += 1;
        let hash = page[16..72].iter().fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| {
            (hash ^ u64::from(*byte)).wrapping_mul(0x0000_0100_0000_01b3)
        });
        page[72..80].copy_from_slice(&hash.to_le_bytes());
    }
}

/// As when a follower gets its leader's database: etcd still sends the old one, and the new one has its name and is
/// held by etcd.
#[tokio::test(flavor = "multi_thread")]
async fn a_database_that_was_exchanged_behind_its_path_is_taken_from_etcd() {
    let mut bench = BackupFixture::new().await;
    assert!(bench.etcd.fill(300, 100_000).await);
    let manifests = tempfile::tempdir().unwrap();
    let data = bench.etcd.data_dir.path().join("data");
    let manifest = format!(
        "apiVersion: v1\nkind: Pod\nmetadata: {{name: etcd}}\nspec:\n  containers: [{{name: etcd, command: [etcd, \
         --name=m0, --data-dir={0}, --listen-client-urls={1}], volumeMounts: [{{name: d, mountPath: {0}}}]}}]\n  \
         volumes: [{{name: d, hostPath: {{path: {0}}}}}]\n",
        data.display(),
        bench.etcd.url
    );
    std::fs::write(manifests.path().join("etcd.yaml"), manifest).unwrap();
    let manifest_dir = Some(manifests.path().to_owned());
    bench.runner.host = HostOptions { root: HostRoot::default(), manifest_dir, overrides: EtcdOverrides::default() };
    let path = bench.etcd.database();
    assert_eq!(bench.runner.find_source().await.unwrap().database.as_ref(), Some(&path));
    let mut other = std::fs::read(&path).unwrap();
    make_newer(&mut other);
    other[200_000..].fill(7);
    std::fs::rename(&path, path.with_extension("away")).unwrap();
    std::fs::write(&path, other).unwrap();
    let holder = std::fs::File::open(&path).unwrap();
    holder.lock().unwrap();
    let facts = bench.run().await.unwrap();
    assert_eq!((facts.verification.level, &facts.verification.shortfall), (VerificationLevel::Content, &None));
    assert_eq!(bench.names().await.len(), 2, "data and manifest, and nothing of the first try");
}
