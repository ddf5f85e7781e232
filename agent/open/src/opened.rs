//! An opened backup from its snapshot to its end: etcd and an API server on it in a network of their own, changed
//! before anybody reads, and a way in from this host's loopback.

use std::io;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant, SystemTime};

use kube::config::{KubeConfigOptions, Kubeconfig};
use kube::{Client, Config};
use lifeboat_etcd::client::{EtcdEndpoint, MemberClient};
use lifeboat_etcd::quota::reclaim_space;
use lifeboat_master::data_volume::layout::PRIVATE;
use lifeboat_master::host::child::child_command;
use lifeboat_master::host::crashsafe::{FileWriteError, remove_file, replace_file};
use lifeboat_master::host::space::read_space;
use tokio::net::{TcpListener, TcpStream};
use tokio_util::sync::CancellationToken;

use crate::api_server::{self, ETCD_URL, READER, ReadingSettings, api_server_flags, file, reading_policy};
use crate::certificates::OpenedCertificates;
use crate::directory::OpenedDirectory;
use crate::kubeconfig::kubeconfig;
use crate::network::LoopbackNetwork;
use crate::preparation::prepare;
use crate::server::CopyServer;

/// The snapshot in the directory of an opened backup; it goes once etcd has its own copy.
pub const SNAPSHOT: &str = "snapshot.db";
/// The kubeconfig there.
pub const KUBECONFIG: &str = "kubeconfig";
/// How often a server is looked after.
const LOOK_AGAIN: Duration = Duration::from_millis(100);
/// Longest start of a server, and for each MiB of the snapshot as much more.
const STARTS_WITHIN: Duration = Duration::from_secs(120);
const LONGER_PER_MIB: Duration = Duration::from_millis(100);
/// With less a disk counts as full: etcd takes as much at once for a file of its log.
const LEAST_ROOM: u64 = 64 << 20;

/// Programs of the versions that can read the backup.
#[derive(Clone, Debug)]
pub struct OpenPrograms {
    pub etcd: PathBuf,
    /// `etcdutl`, or an `etcdctl` that restores.
    pub restore_tool: PathBuf,
    pub kube_apiserver: PathBuf,
}

/// What is to be opened, and how.
#[derive(Debug)]
pub struct OpenRequest {
    /// What the backup is called, for whoever reads several.
    pub name: String,
    /// Holds the snapshot, proven.
    pub directory: OpenedDirectory,
    pub programs: OpenPrograms,
    pub settings: ReadingSettings,
    /// Port on this host's loopback; 0 for one that is free.
    pub port: u16,
    pub lifetime: Duration,
}

/// Why a backup is not open, or not any more.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    #[error(
        "cannot create the network namespace that isolates an opened backup ({0}): run this command as root. In a \
         container, CAP_SYS_ADMIN is also required"
    )]
    Network(io::Error),
    #[error(transparent)]
    File(#[from] FileWriteError),
    #[error("{program} cannot be started: {source}", program = .program.display())]
    Start { program: PathBuf, source: io::Error },
    #[error("cannot create certificates for the backup's copy: {0}")]
    Certificate(#[from] rcgen::Error),
    #[error("{tool} cannot unpack the snapshot: {words}", tool = .tool.display())]
    Unpack { tool: PathBuf, words: String },
    /// A server of the copy ended.
    #[error("{0}")]
    Ended(String),
    #[error("{program} for the backup's copy was not ready within {} s: {words}", .within.as_secs())]
    Late { program: &'static str, within: Duration, words: String },
    #[error("cannot remove APIServices and conversion webhooks from the backup's copy: {0}")]
    Prepare(#[from] kube::Error),
    #[error("cannot listen on 127.0.0.1: {0}; choose another --port, or omit the flag to use a free port")]
    Listen(io::Error),
    #[error("stopped before the backup was opened")]
    Stopped,
}

/// Finds out whether this process may open backups at all.
pub fn check_network() -> Result<(), OpenError> {
    LoopbackNetwork::make().map(drop).map_err(OpenError::Network)
}

/// Why it was closed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CloseReason {
    /// Somebody asked for it.
    Asked,
    /// Its time was over.
    Expired,
}

/// A backup that is open, until dropped.
#[derive(Debug)]
pub struct OpenedBackup {
    pub kubeconfig: PathBuf,
    /// Port on this host's loopback.
    pub port: u16,
    closes: Instant,
    listener: TcpListener,
    // In this order: the servers end before the directory is removed.
    servers: CopyServers,
    network: LoopbackNetwork,
    directory: OpenedDirectory,
}

#[derive(Debug)]
struct CopyServers {
    api_server: CopyServer,
    etcd: CopyServer,
}

impl CopyServers {
    fn end(&mut self) -> Option<String> {
        self.etcd.end().or_else(|| self.api_server.end())
    }
}

impl OpenedBackup {
    /// Opens a backup.
    ///
    /// # Errors
    /// Why not; then nothing is left of it.
    pub async fn open(request: OpenRequest, stop: &CancellationToken) -> Result<Self, OpenError> {
        let OpenRequest { name, directory, programs, settings, port, lifetime } = request;
        let network = LoopbackNetwork::make().map_err(OpenError::Network)?;
        let certificates = OpenedCertificates::make(READER, SystemTime::now() + lifetime)?;
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).await.map_err(OpenError::Listen)?;
        let port = listener.local_addr().map_err(OpenError::Listen)?.port();
        let place = directory.path().to_owned();
        let explain = |error| explain_full_disk(error, &place);
        write_files(&place, &certificates, settings.encryption.as_deref()).map_err(|error| explain(error.into()))?;
        let size = std::fs::metadata(place.join(SNAPSHOT)).map_or(0, |metadata| metadata.len());
        unless_stopped(stop, unpack(&programs.restore_tool, &place)).await.map_err(explain)?;
        let start = CopyStart {
            within: STARTS_WITHIN + LONGER_PER_MIB * u32::try_from(size >> 20).unwrap_or(u32::MAX),
            quota: size.saturating_mul(2) + (1 << 30),
            flags: api_server_flags(&settings, &help_of(&programs.kube_apiserver).await?, &place),
            preparer: kubeconfig(&name, api_server::PORT, &certificates.authority, &certificates.preparer),
            place: place.clone(),
            programs,
        };
        let stopped = stop.clone();
        let started = network.run(async move || unless_stopped(&stopped, start.run()).await);
        let servers = started.await.map_err(OpenError::Network)?.map_err(explain)?;
        let reader = kubeconfig(&name, port, &certificates.authority, &certificates.reader);
        let kubeconfig = place.join(KUBECONFIG);
        let text = serde_norway::to_string(&reader).unwrap_or_else(|_| reader.to_string());
        replace_file(&kubeconfig, text.as_bytes(), PRIVATE).map_err(|error| explain(error.into()))?;
        let closes = Instant::now() + lifetime;
        Ok(Self { kubeconfig, port, closes, listener, servers, network, directory })
    }

    /// Lets readers in until it is closed.
    pub async fn serve(mut self, stop: &CancellationToken) -> Result<CloseReason, OpenError> {
        let expiry = tokio::time::sleep_until(self.closes.into());
        tokio::pin!(expiry);
        let mut look = tokio::time::interval(LOOK_AGAIN * 10);
        loop {
            tokio::select! {
                // Ctrl-C at a terminal ends the servers too.
                biased;
                () = stop.cancelled() => return Ok(CloseReason::Asked),
                () = &mut expiry => return Ok(CloseReason::Expired),
                _ = look.tick() => if let Some(words) = self.servers.end() {
                    return Err(explain_full_disk(OpenError::Ended(words), self.directory.path()));
                },
                accepted = self.listener.accept() => if let Ok((reader, _)) = accepted {
                    tokio::spawn(relay(reader, self.network.clone()));
                },
            }
        }
    }
}

/// On a full disk servers cannot even log why they end.
fn explain_full_disk(error: OpenError, place: &Path) -> OpenError {
    let is_full = read_space(place).is_ok_and(|space| space.available < LEAST_ROOM);
    if !is_full || matches!(error, OpenError::Stopped) {
        return error;
    }
    OpenError::Ended(format!(
        "the disk that contains {} is full, so the backup's copy was deleted: free up disk space, use another \
         --state-dir, or open the backup on another control-plane node ({error})",
        place.parent().unwrap_or(place).display()
    ))
}

/// An answer of `/readyz` in one line, without the dozens of checks that pass.
fn failed_checks(answer: &str) -> String {
    let failed = answer.lines().filter_map(|line| line.strip_prefix("[-]")?.split(' ').next());
    match failed.collect::<Vec<_>>().as_slice() {
        [] => answer.lines().next().unwrap_or_default().to_owned(),
        checks => format!("failing readiness checks: {}", checks.join(", ")),
    }
}

async fn unless_stopped<T>(
    stop: &CancellationToken,
    work: impl Future<Output = Result<T, OpenError>>,
) -> Result<T, OpenError> {
    tokio::select! {
        biased;
        () = stop.cancelled() => Err(OpenError::Stopped),
        done = work => done,
    }
}

/// Carries one connection from this host into the network of the copy.
async fn relay(mut reader: TcpStream, network: LoopbackNetwork) -> io::Result<()> {
    let connect = async || {
        let connection = TcpStream::connect((Ipv4Addr::LOCALHOST, api_server::PORT)).await?;
        connection.into_std()
    };
    // A socket belongs to the network that it was made in, and may be used from anywhere.
    let connection = network.run(connect).await??;
    let mut copy = TcpStream::from_std(connection)?;
    // What comes in small pieces, as TLS does, would wait for an answer to the piece before.
    reader.set_nodelay(true)?;
    copy.set_nodelay(true)?;
    tokio::io::copy_bidirectional(&mut reader, &mut copy).await.map(drop)
}

fn write_files(
    place: &Path,
    certificates: &OpenedCertificates,
    encryption: Option<&str>,
) -> Result<(), FileWriteError> {
    let OpenedCertificates { authority, server, reader: _, preparer: _, service_accounts } = certificates;
    let files = [
        (file::AUTHORITY, authority.clone()),
        (file::SERVER_CERTIFICATE, server.certificate.clone()),
        (file::SERVER_KEY, server.key.clone()),
        (file::ACCOUNT_KEY, service_accounts.serialize_pem()),
        (file::ACCOUNT_PUBLIC_KEY, service_accounts.public_key_pem()),
        (file::POLICY, reading_policy()),
    ];
    let encryption = encryption.map(|text| (file::ENCRYPTION, text.to_owned()));
    let mut files = files.into_iter().chain(encryption);
    files.try_for_each(|(name, content)| replace_file(&place.join(name), content.as_bytes(), PRIVATE))
}

/// Makes etcd's data of the snapshot, which then goes.
async fn unpack(tool: &Path, place: &Path) -> Result<(), OpenError> {
    let snapshot = place.join(SNAPSHOT);
    let mut command = child_command(tool);
    // The snapshot is proven; what was made of a copy of etcd's file has no SHA-256 of etcd's own.
    command.args(["snapshot", "restore", "--skip-hash-check"]).arg(&snapshot).arg("--data-dir").arg(data_of(place));
    command.env_clear().env("ETCDCTL_API", "3");
    let output = tokio::process::Command::from(command).kill_on_drop(true).output().await;
    let output = output.map_err(|source| OpenError::Start { program: tool.to_owned(), source })?;
    if !output.status.success() {
        let words = String::from_utf8_lossy(&output.stderr);
        let words = words.lines().rev().find(|line| !line.trim().is_empty()).unwrap_or("no error output").to_owned();
        return Err(OpenError::Unpack { tool: tool.to_owned(), words });
    }
    Ok(remove_file(&snapshot)?)
}

fn data_of(place: &Path) -> PathBuf {
    place.join("etcd")
}

async fn help_of(program: &Path) -> Result<String, OpenError> {
    let asked = tokio::process::Command::new(program).arg("--help").env_clear().kill_on_drop(true).output().await;
    let output = asked.map_err(|source| OpenError::Start { program: program.to_owned(), source })?;
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// All that is done within the network of the copy before anybody is let in.
struct CopyStart {
    place: PathBuf,
    programs: OpenPrograms,
    /// Flags of the API server.
    flags: Vec<std::ffi::OsString>,
    /// Kubeconfig of whoever may change the copy.
    preparer: serde_json::Value,
    /// etcd's quota, bytes: the copy takes writes however full the cluster was.
    quota: u64,
    within: Duration,
}

impl CopyStart {
    async fn run(self) -> Result<CopyServers, OpenError> {
        let mut etcd = self.start_etcd()?;
        let endpoint = EtcdEndpoint { url: ETCD_URL.to_owned(), tls: None };
        // Alarms that the cluster had then would keep the API server from starting.
        let is_open = async || {
            let client = MemberClient::connect(&endpoint).await.map_err(|error| error.to_string())?;
            reclaim_space(&client, i64::try_from(self.quota).ok()).await.map_err(|error| error.to_string())
        };
        self.await_server("etcd", &mut etcd, is_open).await?;
        let mut api_server = self.start_api_server()?;
        let client = self.preparing_client().await?;
        let is_ready = async || {
            let request = http::Request::get("/readyz").body(Vec::new()).map_err(|error| error.to_string())?;
            client.request_text(request).await.map_err(|error| failed_checks(&error.to_string()))
        };
        self.await_server("kube-apiserver", &mut api_server, is_ready).await?;
        prepare(&client).await?;
        Ok(CopyServers { api_server, etcd })
    }

    fn start_etcd(&self) -> Result<CopyServer, OpenError> {
        let Self { place, programs, quota, .. } = self;
        let mut arguments = |command: &mut Command| {
            command.arg("--data-dir").arg(data_of(place)).arg(format!("--quota-backend-bytes={quota}"));
            command.args(["--unsafe-no-fsync", "--listen-peer-urls=http://127.0.0.1:2380", "--log-level=warn"]);
            command.args(["--listen-client-urls", "--advertise-client-urls"].map(|flag| format!("{flag}={ETCD_URL}")));
        };
        CopyServer::start("etcd", &programs.etcd, place.join("etcd.log"), &mut arguments)
            .map_err(|source| OpenError::Start { program: programs.etcd.clone(), source })
    }

    fn start_api_server(&self) -> Result<CopyServer, OpenError> {
        let Self { place, programs, flags, .. } = self;
        let log = place.join("kube-apiserver.log");
        CopyServer::start("kube-apiserver", &programs.kube_apiserver, log, &mut |command| {
            command.args(flags);
        })
        .map_err(|source| OpenError::Start { program: programs.kube_apiserver.clone(), source })
    }

    async fn preparing_client(&self) -> Result<Client, OpenError> {
        let unusable = |error: String| {
            OpenError::Ended(format!("the internal kubeconfig for the backup's copy cannot be used: {error}"))
        };
        let kubeconfig: Kubeconfig =
            serde_json::from_value(self.preparer.clone()).map_err(|error| unusable(error.to_string()))?;
        let config = Config::from_custom_kubeconfig(kubeconfig, &KubeConfigOptions::default()).await;
        let mut config = config.map_err(|error| unusable(error.to_string()))?;
        config.proxy_url = None;
        config.default_retry = false;
        Ok(Client::try_from(config)?)
    }

    /// Asks until a server does what it is to do, or has ended, or takes too long.
    async fn await_server<T>(
        &self,
        program: &'static str,
        server: &mut CopyServer,
        ask: impl AsyncFn() -> Result<T, String>,
    ) -> Result<T, OpenError> {
        let begun = Instant::now();
        loop {
            let refusal = match ask().await {
                Ok(answer) => return Ok(answer),
                Err(words) => words,
            };
            if let Some(words) = server.end() {
                return Err(OpenError::Ended(words));
            }
            if begun.elapsed() > self.within {
                let words = format!("{refusal}; {}", server.last_words());
                return Err(OpenError::Late { program, within: self.within, words });
            }
            tokio::time::sleep(LOOK_AGAIN).await;
        }
    }
}
