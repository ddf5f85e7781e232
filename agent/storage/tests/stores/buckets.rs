//! Servers that speak S3, each started as its own quick start does.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::FutureExt as _;
use lifeboat_ports::free_port;
use lifeboat_storage::{
    ObjectKey, ObjectLock, ObjectLockMode, ObjectStore as _, Part, PutMode, RetryPolicy, S3Config, S3Credentials,
    S3Store, conformance, probe_racing_creates, retry,
};
use tokio_util::sync::CancellationToken;

use super::candidate::{CandidateStore, RunningStore, StoreServer, testbed_program, testbed_version};

const KEY_ID: &str = "GK0123456789abcdef01234567";
const SECRET: &str = "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef";
pub const BUCKET: &str = "backups";
/// Such a bucket keeps versions.
const LOCKED_BUCKET: &str = "locked";
const LOCKABLE: &[&str] = &["x-amz-bucket-object-lock-enabled: true"];

/// Those below a directory, each in one named `minio-2025-01-20` or the like, and the testbed's own.
pub fn find(stores: &Path) -> Vec<CandidateStore> {
    let versitygw = format!("versitygw {}", testbed_version("versitygw"));
    let mut found = vec![candidate(versitygw, testbed_program("versitygw"), start_versitygw, BUCKET)];
    let mut names: Vec<String> =
        std::fs::read_dir(stores).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
    names.sort();
    for name in names {
        let Some((kind, version)) = name.split_once('-') else { continue };
        let (kind, program, start): (_, _, ServerStarter) = match kind {
            "minio" => ("MinIO", "minio", start_minio),
            "seaweedfs" => ("SeaweedFS", "weed", start_seaweedfs),
            "garage" => ("Garage", "garage", start_garage),
            "ceph" => ("Ceph", "radosgw", start_ceph),
            _ => continue,
        };
        let program = stores.join(&name).join("bin").join(program);
        found.push(candidate(format!("{kind} {version}"), program.clone(), start, BUCKET));
        if kind == "Ceph" {
            found.push(candidate(format!("{kind} {version}, versioned bucket"), program, start, LOCKED_BUCKET));
        }
    }
    found
}

/// Starts a program; gives the region that it is in, too.
pub type ServerStarter = fn(&Path) -> (StoreServer, &'static str);

pub fn candidate(name: String, program: PathBuf, start: ServerStarter, bucket: &'static str) -> CandidateStore {
    let start = async move {
        let (server, region) = start(&program);
        // Garage has made its own, by its own program.
        if region != "garage" {
            make_bucket(server.port, BUCKET, &[], Duration::from_secs(60)).unwrap();
        }
        if bucket == LOCKED_BUCKET {
            make_bucket(server.port, bucket, LOCKABLE, Duration::ZERO).unwrap();
        }
        let config = S3Config { bucket: bucket.into(), ..config(&server, region) };
        let endpoint = config.endpoint.clone().unwrap_or_default();
        RunningStore {
            store: Arc::new(S3Store::connect(config.clone()).await.unwrap()),
            // By its name, so that the way to the bucket must be found out.
            spec: format!(
                "s3: {{bucket: {bucket}, prefix: cli, region: {region}, endpoint: '{}'}}",
                endpoint.replace("127.0.0.1", "localhost")
            ),
            keys: vec![("AWS_ACCESS_KEY_ID", KEY_ID.to_owned()), ("AWS_SECRET_ACCESS_KEY", SECRET.to_owned())],
            excused: match program.file_name().and_then(|name| name.to_str()) {
                Some("minio") => &[conformance::PENDING],
                Some("weed") => &[conformance::ORDER],
                _ => &[],
            },
            // Garage has no such thing.
            locks: (region != "garage").then(|| try_locks(server.port, config).boxed()),
            _keeper: Box::new(server),
        }
    };
    CandidateStore { name, start: start.boxed() }
}

fn config(server: &StoreServer, region: &str) -> S3Config {
    S3Config {
        bucket: BUCKET.into(),
        prefix: "prod".into(),
        region: Some(region.into()),
        endpoint: Some(format!("http://127.0.0.1:{}", server.port)),
        force_path_style: true,
        credentials: Some(S3Credentials {
            access_key_id: KEY_ID.into(),
            secret_access_key: SECRET.into(),
            session_token: None,
        }),
        ..S3Config::default()
    }
}

pub fn start_versitygw(program: &Path) -> (StoreServer, &'static str) {
    let (directory, port) = (tempfile::tempdir().unwrap(), free_port());
    let data = directory.path().join("data");
    std::fs::create_dir(&data).unwrap();
    let mut command = Command::new(program);
    command.env("ROOT_ACCESS_KEY", KEY_ID).env("ROOT_SECRET_KEY", SECRET);
    command.args(["--port", &format!("127.0.0.1:{port}"), "--quiet", "posix"]).arg(data);
    (StoreServer::spawn(command, port, directory), "us-east-1")
}

pub fn start_minio(program: &Path) -> (StoreServer, &'static str) {
    let (directory, port) = (tempfile::tempdir().unwrap(), free_port());
    let (address, console) = (format!("127.0.0.1:{port}"), format!("127.0.0.1:{}", free_port()));
    let mut command = Command::new(program);
    command.env("MINIO_ROOT_USER", KEY_ID).env("MINIO_ROOT_PASSWORD", SECRET);
    command.args(["server", "--quiet", "--address", &address, "--console-address", &console]);
    command.arg(directory.path().join("data"));
    (StoreServer::spawn(command, port, directory), "us-east-1")
}

fn start_seaweedfs(program: &Path) -> (StoreServer, &'static str) {
    let (directory, port) = (tempfile::tempdir().unwrap(), free_port());
    let (root, identities) = (directory.path(), directory.path().join("s3.json"));
    let identity = format!(
        r#"{{"identities": [{{"name": "a", "credentials": [{{"accessKey": "{KEY_ID}", "secretKey": "{SECRET}"}}],
            "actions": ["Admin", "Read", "Write", "List", "Tagging"]}}]}}"#
    );
    std::fs::write(&identities, identity).unwrap();
    let mut command = Command::new(program);
    command.args([
        "server",
        "-ip=127.0.0.1",
        "-ip.bind=127.0.0.1",
        "-filer",
        "-s3",
        "-s3.port.iceberg=0",
        "-master.volumeSizeLimitMB=64",
        // Each bucket takes seven, and eight is the default.
        "-volume.max=100",
    ]);
    for part in ["master", "volume", "filer"] {
        command.arg(format!("-{part}.port={}", free_port())).arg(format!("-{part}.port.grpc={}", free_port()));
    }
    command.arg(format!("-s3.port={port}")).arg(format!("-s3.port.grpc={}", free_port()));
    command.arg(format!("-s3.config={}", identities.display()));
    command.arg(format!("-dir={}", root.display())).current_dir(root);
    (StoreServer::spawn(command, port, directory), "us-east-1")
}

pub fn start_garage(program: &Path) -> (StoreServer, &'static str) {
    let (directory, port) = (tempfile::tempdir().unwrap(), free_port());
    let file = directory.path().join("garage.toml");
    let config = format!(
        "metadata_dir = \"{root}/meta\"\ndata_dir = \"{root}/data\"\ndb_engine = \"sqlite\"\nreplication_factor = \
         1\n\
         rpc_bind_addr = \"127.0.0.1:{rpc}\"\nrpc_public_addr = \"127.0.0.1:{rpc}\"\nrpc_secret = \"{SECRET}\"\n\
         [s3_api]\ns3_region = \"garage\"\napi_bind_addr = \"127.0.0.1:{port}\"\nroot_domain = \
         \".s3.garage.localhost\"\n",
        root = directory.path().display(),
        rpc = free_port(),
    );
    std::fs::write(&file, config).unwrap();
    let mut command = Command::new(program);
    command.arg("server").env("GARAGE_CONFIG_FILE", &file);
    let server = StoreServer::spawn(command, port, directory);
    let script = r#"
        id=$($0 status 2> /dev/null | awk '/127.0.0.1/ {print $1}')
        $0 layout assign -z dc1 -c 1G "$id"; $0 layout apply --version 1
        $0 key import "$KEY_ID" "$SECRET" --yes; $0 bucket create backups
        $0 bucket allow --read --write --owner backups --key "$KEY_ID"
    "#;
    let mut made = Command::new("sh");
    made.args(["-ec", script]).arg(program).env("GARAGE_CONFIG_FILE", &file);
    let made = made.env("KEY_ID", KEY_ID).env("SECRET", SECRET).output().unwrap();
    assert!(made.status.success(), "garage: {}", String::from_utf8_lossy(&made.stderr));
    (server, "garage")
}

fn start_ceph(program: &Path) -> (StoreServer, &'static str) {
    let (directory, port) = (tempfile::tempdir().unwrap(), free_port());
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/stores/ceph.sh");
    let mut command = Command::new(script);
    command.arg(program.parent().unwrap()).arg(directory.path()).arg(port.to_string()).arg(free_port().to_string());
    command.args([KEY_ID, SECRET]);
    (StoreServer::spawn(command, port, directory), "us-east-1")
}

/// What a stock client makes of a request without a body: the head of the answer and the rest.
fn ask(port: u16, method: &str, path: &str, headers: &[&str]) -> Result<String, String> {
    const EMPTY: &str = "x-amz-content-sha256: e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";
    let mut command = Command::new("curl");
    command.args(["--silent", "--show-error", "--fail-with-body", "--include", "--aws-sigv4", "aws:amz:us-east-1:s3"]);
    command.args(["--user", &format!("{KEY_ID}:{SECRET}"), "--header", EMPTY]);
    // A HEAD whose answer curl waits for would have a body.
    command.args(if method == "HEAD" { vec!["--head"] } else { vec!["--request", method] });
    command.args(headers.iter().flat_map(|header| ["--header", *header]));
    let asked = command.arg(format!("http://127.0.0.1:{port}/{path}")).output().unwrap();
    let said = String::from_utf8_lossy(&asked.stdout).into_owned();
    if asked.status.success() { Ok(said) } else { Err(said + &String::from_utf8_lossy(&asked.stderr)) }
}

/// Makes a bucket, once the server is up.
fn make_bucket(port: u16, bucket: &str, headers: &[&str], patience: Duration) -> Result<(), String> {
    let deadline = Instant::now() + patience;
    loop {
        match ask(port, "PUT", bucket, headers) {
            Ok(_) => return Ok(()),
            Err(words) if Instant::now() >= deadline => return Err(words),
            Err(_) => std::thread::sleep(Duration::from_millis(200)),
        }
    }
}

/// Writes under lock, and has a stock client try to delete that. What is not locked leaves nothing behind.
async fn try_locks(port: u16, config: S3Config) -> Result<(), String> {
    if config.bucket != LOCKED_BUCKET {
        make_bucket(port, LOCKED_BUCKET, LOCKABLE, Duration::ZERO)?;
    }
    let lock = ObjectLock { mode: ObjectLockMode::Governance, days: 1, locks: |key| key.as_str().starts_with("held") };
    let config = S3Config { bucket: LOCKED_BUCKET.into(), object_lock: Some(lock), ..config };
    let store = S3Store::connect(config).await.map_err(|error| error.to_string())?;
    let key = |name: &str| ObjectKey::parse(name).unwrap();
    let told = |error: lifeboat_storage::StoreError| error.to_string();
    store.check_lock().await.map_err(told)?;
    let body = Bytes::from_static(b"held");
    // Right after the bucket was made some stores are not ready to lock in it.
    let (patience, never) = (RetryPolicy::until(Duration::from_secs(30)), CancellationToken::new());
    let (small, large) = (key("held-small"), key("held-large"));
    let put = || store.put(&small, body.clone(), PutMode::Overwrite);
    retry("writing under lock", patience, &never, put).await.map_err(told)?;
    let begin = || store.begin_upload(&large);
    let upload = retry("beginning under lock", patience, &never, begin).await.map_err(told)?;
    let receipt = upload.put_part(Part { number: 1, offset: 0, body }).await.map_err(told)?;
    upload.complete(vec![receipt]).await.map_err(told)?;
    for name in ["held-small", "held-large"] {
        let path = format!("{LOCKED_BUCKET}/prod/{name}");
        let head = ask(port, "HEAD", &path, &[])?;
        let mut headers = head.lines().filter_map(|line| line.split_once(": "));
        let version = headers.find(|(name, _)| name.eq_ignore_ascii_case("x-amz-version-id"));
        let path = version.map_or_else(|| path.clone(), |(_, id)| format!("{path}?versionId={}", id.trim()));
        if let Ok(said) = ask(port, "DELETE", &path, &[]) {
            return Err(format!("{name} is locked and was deleted: {said}"));
        }
    }
    probe_racing_creates(&store, &key("probe")).await.map_err(told)?;
    match ask(port, "GET", &format!("{LOCKED_BUCKET}?prefix=prod%2Fprobe&versions="), &[]) {
        Ok(said) if said.contains("<Key>") => Err(format!("a probe left versions: {said}")),
        Ok(_) | Err(_) => Ok(()),
    }
}
