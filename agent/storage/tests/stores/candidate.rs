//! A store as it is tried, whatever its kind, and the programs that are tried with it.

use std::any::Any;
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::future::BoxFuture;
use lifeboat_ports::free_port;
use lifeboat_storage::ObjectStore;
use tempfile::TempDir;

/// A store that waits for its turn.
pub struct CandidateStore {
    /// Its name and version, as the table has them.
    pub name: String,
    /// Starts it.
    pub start: BoxFuture<'static, RunningStore>,
}

/// A store that is there.
pub struct RunningStore {
    /// For the suite.
    pub store: Arc<dyn ObjectStore>,
    /// `spec` of its location, as `lifeboat` reads it.
    pub spec: String,
    /// The environment in which `lifeboat` finds its keys.
    pub keys: Vec<(&'static str, String)>,
    /// Promises that it is known not to keep, and that nothing depends on.
    pub excused: &'static [&'static str],
    /// Whether it holds what is locked; nothing where its kind has no such thing.
    pub locks: Option<BoxFuture<'static, Result<(), String>>>,
    /// Its server or its directory, which ends with this value.
    pub _keeper: Box<dyn Any + Send>,
}

/// A server over a temporary directory; ends with this value.
pub struct StoreServer {
    child: Child,
    pub port: u16,
    pub directory: TempDir,
}

impl Drop for StoreServer {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

impl StoreServer {
    /// Starts a program that listens on `port`, and waits until it does.
    pub fn spawn(mut command: Command, port: u16, directory: TempDir) -> Self {
        let log = std::fs::File::create(directory.path().join("log")).unwrap();
        command.stdin(Stdio::null()).stdout(log.try_clone().unwrap()).stderr(log);
        let server = Self { child: command.spawn().unwrap(), port, directory };
        let deadline = Instant::now() + Duration::from_secs(120);
        while TcpStream::connect(("127.0.0.1", port)).is_err() {
            let log = || std::fs::read_to_string(server.directory.path().join("log")).unwrap_or_default();
            assert!(Instant::now() < deadline, "it does not listen: {}", log());
            std::thread::sleep(Duration::from_millis(50));
        }
        server
    }
}

/// A directory that the environment names, or one of this workspace.
pub fn directory_of(variable: &str, default: &str) -> PathBuf {
    std::env::var_os(variable).map_or_else(|| Path::new(env!("CARGO_MANIFEST_DIR")).join(default), PathBuf::from)
}

/// A program of the testbed.
pub fn testbed_program(name: &str) -> PathBuf {
    directory_of("LIFEBOAT_TESTBED", "../../target/testbed").join("bin").join(name)
}

/// The version of a program of Go's that the testbed brings, as the `go.mod` of its tool has it.
pub fn testbed_version(name: &str) -> String {
    let modules = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../e2e/testbed/tools").join(name).join("go.mod");
    let modules = std::fs::read_to_string(modules).unwrap();
    let (_, version) = modules.split_once(&format!("/{name} v")).unwrap();
    version.split_whitespace().next().unwrap().to_owned()
}

/// A member with some data, for all stores.
pub struct FilledEtcd {
    _server: StoreServer,
    url: String,
}

impl FilledEtcd {
    pub fn start() -> Self {
        let (directory, port) = (tempfile::tempdir().unwrap(), free_port());
        let (url, peer) = (format!("http://127.0.0.1:{port}"), format!("http://127.0.0.1:{}", free_port()));
        let mut command = Command::new(testbed_program("etcd"));
        command.arg(format!("--data-dir={}", directory.path().join("etcd").display()));
        command.args(["--listen-client-urls", &url, "--advertise-client-urls", &url, "--listen-peer-urls", &peer]);
        command.args(["--initial-advertise-peer-urls", &peer, "--initial-cluster", &format!("default={peer}")]);
        let server = StoreServer::spawn(command, port, directory);
        // More than two parts, and nothing that packs well.
        for number in 0..20 {
            let put = format!(
                "head -c 1000000 /dev/urandom | base64 -w0 | head -c 1000000 | {} --endpoints={url} put \
                 /registry/{number}",
                testbed_program("etcdctl").display()
            );
            assert!(Command::new("sh").args(["-c", &put]).stdout(Stdio::null()).status().unwrap().success());
        }
        Self { _server: server, url }
    }
}

/// The program that ships, with a location.
pub struct StoreCommandLine {
    directory: TempDir,
    environment: Vec<(&'static str, String)>,
}

impl StoreCommandLine {
    /// What it says, whether it succeeds or fails.
    pub fn run(&self, words: &[&str]) -> Result<String, String> {
        let program = directory_of("LIFEBOAT_BIN_DIR", "../../target/debug").join("lifeboat");
        let mut command = Command::new(program);
        command.args(words).arg("--location").arg(self.directory.path().join("location.yaml"));
        command.args(["--cluster", "tried"]).env("LIFEBOAT_STATE_DIR", self.directory.path().join("state"));
        let ran = command.envs(self.environment.iter().map(|(name, value)| (name, value))).output().unwrap();
        let said = format!("{}{}", String::from_utf8_lossy(&ran.stdout), String::from_utf8_lossy(&ran.stderr));
        if ran.status.success() { Ok(said) } else { Err(format!("lifeboat {}: {said}", words.join(" "))) }
    }
}

impl RunningStore {
    pub fn command_line(&self, etcd: &FilledEtcd) -> StoreCommandLine {
        let directory = tempfile::tempdir().unwrap();
        let location = format!("metadata: {{name: tried}}\nspec: {{{}}}\n", self.spec);
        std::fs::write(directory.path().join("location.yaml"), location).unwrap();
        let mut environment = self.keys.clone();
        environment.push(("LIFEBOAT_ETCD_ENDPOINT", etcd.url.clone()));
        StoreCommandLine { directory, environment }
    }

    /// Makes a backup, lists it, reads it back, and deletes it; words where it does not.
    pub fn back_up(&self, etcd: &FilledEtcd) -> Result<(), String> {
        let lifeboat = self.command_line(etcd);
        lifeboat.run(&["backup", "create"])?;
        let listed = lifeboat.run(&["backup", "list"])?;
        if listed.lines().count() != 2 {
            return Err(format!("one backup is listed as: {listed}"));
        }
        lifeboat.run(&["backup", "verify", "latest"])?;
        lifeboat.run(&["backup", "delete", "latest", "--yes"])?;
        Ok(())
    }
}
