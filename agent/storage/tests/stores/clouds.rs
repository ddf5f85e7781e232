//! Azure Blob Storage and Google Cloud Storage, by their emulators.

use std::path::Path;
use std::process::Command;
use std::sync::Arc;

use bytes::Bytes;
use futures::FutureExt as _;
use lifeboat_ports::free_port;
use lifeboat_storage::{
    AzureConfig, AzureKeys, AzureStore, GcsConfig, GcsStore, ObjectKey, ObjectStore as _, Part, PutMode, StoreError,
    conformance,
};

use super::candidate::{CandidateStore, RunningStore, StoreServer, testbed_version};
use super::emulators::{self, ACCOUNT, ACCOUNT_KEY, ACCOUNTS, CONTAINER};

fn workspace() -> &'static Path {
    Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../.."))
}

/// Both, with the versions that `hack/clouds.sh` brings.
pub fn find() -> Vec<CandidateStore> {
    let script = std::fs::read_to_string(workspace().join("hack/clouds.sh")).unwrap();
    let azurite = script.split_once("\nazurite=").unwrap().1.lines().next().unwrap();
    let google = testbed_version("fake-gcs-server");
    vec![
        CandidateStore { name: format!("Azurite {azurite}"), start: async { azure() }.boxed() },
        CandidateStore { name: format!("fake-gcs-server {google}"), start: async { google_cloud() }.boxed() },
    ]
}

fn azure() -> RunningStore {
    let server = start_azurite();
    let config = azure_config(&server);
    let endpoint = config.endpoint.clone().unwrap_or_default();
    RunningStore {
        store: Arc::new(AzureStore::connect(config).unwrap()),
        spec: format!("azure: {{container: {CONTAINER}, prefix: cli, endpoint: '{endpoint}'}}"),
        keys: vec![("AZURE_STORAGE_ACCOUNT", ACCOUNT.to_owned()), ("AZURE_STORAGE_KEY", ACCOUNT_KEY.to_owned())],
        // The service clears unfinished uploads away by itself, and lists none.
        excused: &[conformance::PENDING],
        locks: None,
        _keeper: Box::new(server),
    }
}

fn google_cloud() -> RunningStore {
    let server = start_google();
    let config = google_config(&server);
    let endpoint = config.endpoint.clone().unwrap_or_default();
    RunningStore {
        store: Arc::new(GcsStore::connect(config).unwrap()),
        spec: format!("gcs: {{bucket: {CONTAINER}, prefix: cli, endpoint: '{endpoint}'}}"),
        keys: Vec::new(),
        excused: &[],
        locks: None,
        _keeper: Box::new(server),
    }
}

fn spawn(line: &[String], port: u16, directory: tempfile::TempDir) -> StoreServer {
    let mut command = Command::new(&line[0]);
    command.args(&line[1..]).env(ACCOUNTS.0, ACCOUNTS.1).current_dir(directory.path());
    StoreServer::spawn(command, port, directory)
}

fn start_azurite() -> StoreServer {
    let (directory, port) = (tempfile::tempdir().unwrap(), free_port());
    let line = emulators::azurite(&emulators::directory(workspace()), "127.0.0.1", port, directory.path());
    let server = spawn(&line, port, directory);
    emulators::make_container(&azure_endpoint(&server)).unwrap();
    server
}

fn azure_endpoint(server: &StoreServer) -> String {
    format!("http://127.0.0.1:{}/{ACCOUNT}", server.port)
}

fn azure_config(server: &StoreServer) -> AzureConfig {
    let keys = AzureKeys::parse(&format!("AZURE_STORAGE_KEY={ACCOUNT_KEY}")).unwrap();
    let endpoint = Some(azure_endpoint(server));
    AzureConfig { container: CONTAINER.into(), prefix: "clusters/eu".into(), endpoint, keys, ..AzureConfig::default() }
}

fn start_google() -> StoreServer {
    let (directory, port) = (tempfile::tempdir().unwrap(), free_port());
    let server = spawn(&emulators::google(&emulators::directory(workspace()), "127.0.0.1", port), port, directory);
    emulators::make_bucket(&google_endpoint(&server)).unwrap();
    server
}

fn google_endpoint(server: &StoreServer) -> String {
    format!("http://127.0.0.1:{}", server.port)
}

fn google_config(server: &StoreServer) -> GcsConfig {
    let endpoint = Some(google_endpoint(server));
    GcsConfig { bucket: CONTAINER.into(), prefix: "clusters/eu".into(), endpoint, ..GcsConfig::default() }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the servers that `make stores` brings"]
async fn azure_names_what_is_wrong() {
    let server = start_azurite();
    let key = ObjectKey::parse("k").unwrap();
    let other = AzureConfig { container: "others".into(), ..azure_config(&server) };
    let error = AzureStore::connect(other).unwrap().head(&key).await.unwrap_err();
    assert!(error.to_string().contains("spec.azure.container"), "{error}");
    let keys = AzureKeys::parse("AZURE_STORAGE_KEY=aHVzaA==").unwrap();
    let stranger = AzureStore::connect(AzureConfig { keys, ..azure_config(&server) }).unwrap();
    let error = stranger.put(&key, Bytes::new(), PutMode::Overwrite).await.unwrap_err();
    assert!(matches!(error, StoreError::AccessDenied { .. }) && !error.to_string().contains("aHVzaA"), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the servers that `make stores` brings"]
async fn google_composes_more_parts_than_fit_into_one_request() {
    let server = start_google();
    let store = GcsStore::connect(google_config(&server)).unwrap();
    let key = ObjectKey::parse("many/parts").unwrap();
    let upload = store.begin_upload(&key).await.unwrap();
    let (mut receipts, mut whole) = (Vec::new(), Vec::new());
    for number in 1..=70_u32 {
        let body = Bytes::from(vec![u8::try_from(number).unwrap(); 1000]);
        let offset = whole.len() as u64;
        whole.extend_from_slice(&body);
        receipts.push(upload.put_part(Part { number, offset, body }).await.unwrap());
    }
    assert_eq!(upload.complete(receipts).await.unwrap().size, 70_000);
    assert_eq!(store.get_small(&key, 70_000).await.unwrap(), whole);
    assert!(store.list_uploads("").await.unwrap().is_empty());
    assert_eq!(store.list_all("", 9).await.unwrap().len(), 1, "parts are no objects");

    let other = GcsConfig { bucket: "others".into(), ..google_config(&server) };
    let error = GcsStore::connect(other).unwrap().put(&key, Bytes::new(), PutMode::Overwrite).await.unwrap_err();
    assert!(error.to_string().contains("others"), "{error}");
}
