//! versitygw over a temporary directory, with TLS where that is wanted.

#![allow(dead_code, reason = "each test file uses a part of it")]

use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use lifeboat_ports::free_port;
use lifeboat_storage::{S3Config, S3Credentials, S3Store};
use tempfile::TempDir;

pub const ACCESS_KEY: &str = "lifeboat-test";
pub const SECRET_KEY: &str = "a-secret-nobody-may-see";
pub const BUCKET: &str = "backups";

/// A running versitygw; dies with this value.
pub struct S3Gateway {
    pub child: Child,
    pub port: u16,
    pub directory: TempDir,
    certificate: Option<GatewayCertificate>,
}

pub struct GatewayCertificate {
    /// What is trusted for it.
    pub authority: Vec<u8>,
    chain_file: PathBuf,
    key_file: PathBuf,
    _directory: TempDir,
}

fn gateway_binary() -> PathBuf {
    let directory = std::env::var_os("LIFEBOAT_TESTBED")
        .map_or_else(|| Path::new(env!("CARGO_MANIFEST_DIR")).join("../../target/testbed/bin"), PathBuf::from);
    let binary = directory.join("versitygw");
    assert!(binary.exists(), "{} is missing: run hack/build-tools.sh versitygw", binary.display());
    binary
}

pub fn spawn(port: u16, directory: &Path, certificate: Option<&GatewayCertificate>) -> Child {
    let mut command = Command::new(gateway_binary());
    command.env("ROOT_ACCESS_KEY", ACCESS_KEY).env("ROOT_SECRET_KEY", SECRET_KEY);
    // Where there is room for versions, buckets may have them; the same of users.
    for (variable, beside) in
        [("VGW_VERSIONING_DIR", versions_beside(directory)), ("VGW_IAM_DIR", users_beside(directory))]
    {
        if beside.exists() {
            command.env(variable, beside);
        }
    }
    command.args(["--port", &format!("127.0.0.1:{port}"), "--quiet"]);
    if let Some(certificate) = certificate {
        command.arg("--cert").arg(&certificate.chain_file).arg("--key").arg(&certificate.key_file);
    }
    command.arg("posix").arg(directory).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    let mut child = command.spawn().unwrap();
    let deadline = Instant::now() + Duration::from_secs(20);
    while std::net::TcpStream::connect(("127.0.0.1", port)).is_err() {
        if let Some(status) = child.try_wait().unwrap() {
            panic!("versitygw ended with {status}");
        }
        assert!(Instant::now() < deadline, "versitygw does not listen");
        std::thread::sleep(Duration::from_millis(20));
    }
    child
}

/// Where the versions of a gateway's objects lie.
pub fn versions_beside(directory: &Path) -> PathBuf {
    directory.with_extension("versions")
}

fn users_beside(directory: &Path) -> PathBuf {
    directory.with_extension("users")
}

/// A request of a stock client, without a body or with one.
pub fn curl(port: u16, method: &str, path: &str, headers: &[&str], body: &str) -> String {
    let mut command = Command::new("curl");
    command.args(["--silent", "--show-error", "--fail-with-body", "--request", method]);
    if !body.is_empty() {
        command.args(["--data-binary", body, "--header", "content-type: application/xml"]);
    }
    command.args(["--aws-sigv4", "aws:amz:us-east-1:s3", "--user", &format!("{ACCESS_KEY}:{SECRET_KEY}")]);
    let digest = Command::new("sh").args(["-c", "printf %s \"$0\" | sha256sum | cut -c1-64", body]).output().unwrap();
    // Which this curl does not send by itself.
    let digest = format!("x-amz-content-sha256: {}", String::from_utf8(digest.stdout).unwrap().trim());
    command.args(["--header", &digest]);
    command.args(headers.iter().flat_map(|header| ["--header", *header]));
    let asked = command.arg(format!("http://127.0.0.1:{port}/{path}")).output().unwrap();
    let said = String::from_utf8_lossy(&asked.stdout).into_owned();
    assert!(asked.status.success(), "curl: {said} {}", String::from_utf8_lossy(&asked.stderr));
    said
}

impl S3Gateway {
    pub fn start() -> Self {
        Self::start_with(None)
    }

    /// One whose bucket keeps versions.
    pub fn start_versioned() -> Self {
        let directory = tempfile::tempdir().unwrap();
        std::fs::create_dir(versions_beside(directory.path())).unwrap();
        let gateway = Self::start_in(directory, None);
        let configuration = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
        curl(gateway.port, "PUT", &format!("{BUCKET}?versioning="), &[], configuration);
        gateway
    }

    /// One that knows a user, who may do nothing yet, by the usual secret.
    pub fn start_with_user(name: &str) -> Self {
        let directory = tempfile::tempdir().unwrap();
        std::fs::create_dir(users_beside(directory.path())).unwrap();
        let gateway = Self::start_in(directory, None);
        let mut command = Command::new(gateway_binary());
        command.args(["admin", "--access", ACCESS_KEY, "--secret", SECRET_KEY, "--endpoint-url"]);
        command.arg(format!("http://127.0.0.1:{}", gateway.port));
        let made = command.args(["create-user", "-a", name, "-s", SECRET_KEY, "-r", "user"]).output().unwrap();
        assert!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));
        gateway
    }

    /// Makes a bucket with object lock.
    pub fn make_locked_bucket(&self, bucket: &str) {
        curl(self.port, "PUT", bucket, &["x-amz-bucket-object-lock-enabled: true"], "");
    }

    pub fn start_with(certificate: Option<GatewayCertificate>) -> Self {
        Self::start_in(tempfile::tempdir().unwrap(), certificate)
    }

    fn start_in(directory: TempDir, certificate: Option<GatewayCertificate>) -> Self {
        std::fs::create_dir(directory.path().join(BUCKET)).unwrap();
        let port = free_port();
        let child = spawn(port, directory.path(), certificate.as_ref());
        Self { child, port, directory, certificate }
    }

    pub fn stop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }

    pub fn config(&self) -> S3Config {
        let scheme = if self.certificate.is_some() { "https" } else { "http" };
        S3Config {
            bucket: BUCKET.into(),
            prefix: "clusters/eu".into(),
            endpoint: Some(format!("{scheme}://127.0.0.1:{}", self.port)),
            force_path_style: true,
            ca_bundle_pem: self.certificate.as_ref().map(|certificate| certificate.authority.clone()),
            credentials: Some(credentials()),
            ..S3Config::default()
        }
    }

    pub async fn store(&self) -> S3Store {
        S3Store::connect(self.config()).await.unwrap()
    }
}

impl Drop for S3Gateway {
    fn drop(&mut self) {
        self.stop();
        let _ = std::fs::remove_dir_all(versions_beside(self.directory.path()));
        let _ = std::fs::remove_dir_all(users_beside(self.directory.path()));
    }
}

/// The keys that it knows.
pub fn credentials() -> S3Credentials {
    S3Credentials { access_key_id: ACCESS_KEY.into(), secret_access_key: SECRET_KEY.into(), session_token: None }
}

/// An authority and a certificate of its for 127.0.0.1, and for a name that no resolver knows.
pub fn make_certificate() -> GatewayCertificate {
    openssl(
        r#"
        openssl ecparam -name prime256v1 -genkey -noout -out ca.key
        openssl req -x509 -new -key ca.key -days 2 -subj "/CN=test authority" -out ca.crt
        openssl ecparam -name prime256v1 -genkey -noout -out server.key
        openssl req -new -key server.key -subj "/CN=store" -out server.csr
        printf 'subjectAltName=IP:127.0.0.1,DNS:store.lifeboat.invalid\nbasicConstraints=CA:FALSE\n' > server.ext
        openssl x509 -req -in server.csr -CA ca.crt -CAkey ca.key -CAcreateserial -days 2 \
          -extfile server.ext -out server.crt
        "#,
    )
}

/// The certificate that most guides make: by one command, an authority and a server in one.
pub fn make_own_certificate() -> GatewayCertificate {
    openssl(
        r#"
        openssl req -x509 -newkey rsa:2048 -nodes -keyout server.key -out server.crt -days 2 -subj "/CN=nas" \
          -addext "subjectAltName=IP:127.0.0.1"
        cp server.crt ca.crt
        "#,
    )
}

/// One that is no authority, and is signed as nobody does any more.
pub fn make_old_certificate() -> GatewayCertificate {
    openssl(
        r#"
        openssl req -x509 -sha1 -newkey rsa:2048 -nodes -keyout server.key -out server.crt -days 2 -subj "/CN=nas" \
          -addext "subjectAltName=IP:127.0.0.1" -addext "basicConstraints=critical,CA:FALSE"
        cp server.crt ca.crt
        "#,
    )
}

fn openssl(script: &str) -> GatewayCertificate {
    let directory = tempfile::tempdir().unwrap();
    let made = Command::new("sh").args(["-ec", script]).current_dir(directory.path()).output().unwrap();
    assert!(made.status.success(), "openssl: {}", String::from_utf8_lossy(&made.stderr));
    GatewayCertificate {
        authority: std::fs::read(directory.path().join("ca.crt")).unwrap(),
        chain_file: directory.path().join("server.crt"),
        key_file: directory.path().join("server.key"),
        _directory: directory,
    }
}
