//! Starts the executor of a restore so that it outlives whoever started it: as a systemd unit, or as a process of its
//! own where there is no systemd.

use std::fs::{File, OpenOptions, TryLockError};
use std::io;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use lifeboat_crds::order::RestoreId;
use lifeboat_executor::RestoreDirectory;
use lifeboat_master::control_plane::services::{ServiceManager, UNITS, fetch_units, systemctl};
use lifeboat_master::data_volume::layout::executor_lock_in;
use lifeboat_master::data_volume::member_run::MemberRunDirectory;
use lifeboat_master::host::crashsafe;
use lifeboat_master::host::enter::{PATH, on_host};
use lifeboat_master::host::optional_file::none_if_missing;
use lifeboat_master::node::NodeArguments;

use super::HostRestoreError;
use super::restore_host::RestoreHost;

/// What an executor carries out. One of each is under way at a time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExecutorKind {
    Restore,
    Member,
}

impl ExecutorKind {
    pub const fn unit(self) -> &'static str {
        match self {
            Self::Restore => "lifeboat-restore.service",
            Self::Member => "lifeboat-member.service",
        }
    }

    const fn commands(self) -> (&'static str, &'static str) {
        match self {
            Self::Restore => ("run", "launch"),
            Self::Member => ("run-member", "launch-member"),
        }
    }

    fn root(self, site: &RestoreHost, id: &RestoreId) -> PathBuf {
        match self {
            Self::Restore => site.restore(id).root().to_owned(),
            Self::Member => MemberRunDirectory::of(&site.lifeboat(), id).root().to_owned(),
        }
    }
}

pub fn log_of(directory: &RestoreDirectory) -> String {
    match ServiceManager::find() {
        ServiceManager::Systemd => format!("`journalctl -u {}`", ExecutorKind::Restore.unit()),
        ServiceManager::None => log_in(directory.root()).display().to_string(),
    }
}

fn log_in(root: &Path) -> PathBuf {
    root.join("executor.log")
}

/// Whether an executor works on the change of this directory.
pub fn is_running(directory: &Path) -> io::Result<bool> {
    let Some(lock) = none_if_missing(File::open(executor_lock_in(directory)))? else { return Ok(false) };
    match lock.try_lock_shared() {
        Ok(()) => Ok(false),
        Err(TryLockError::WouldBlock) => Ok(true),
        Err(TryLockError::Error(error)) => Err(error),
    }
}

pub async fn launch_executor(site: &RestoreHost, work: ExecutorKind, id: &RestoreId) -> Result<(), HostRestoreError> {
    let root = work.root(site, id);
    if is_running(&root)? {
        return Ok(());
    }
    if site.given.host_program().is_some() {
        return run_on_host(&site.given, &["restore", work.commands().1, "--restore", id.as_str()]).await;
    }
    match ServiceManager::find() {
        ServiceManager::Systemd => launch_unit(site, work, id).await,
        ServiceManager::None => launch_process(site, work, id, &log_in(&root)),
    }
}

/// This program as the host runs it, from a container too: with the host's files, and with nothing of this process's
/// environment but what says where things are.
pub fn program_of_host(given: &NodeArguments) -> io::Result<Command> {
    let mut command = match given.host_program() {
        Some(program) => on_host(program),
        None => Command::new(std::env::current_exe()?),
    };
    command.env_clear().envs(given.on_host().environment()).env("PATH", PATH).stdin(Stdio::null());
    Ok(command)
}

/// Has the program on the host do it: from a container nobody can start what outlives the container.
pub async fn run_on_host(given: &NodeArguments, arguments: &[&str]) -> Result<(), HostRestoreError> {
    let mut command = program_of_host(given)?;
    command.args(arguments);
    let ran = tokio::task::spawn_blocking(move || command.output()).await;
    let output = ran.map_err(|error| HostRestoreError::Failed(error.to_string()))??;
    if output.status.success() {
        return Ok(());
    }
    let words = String::from_utf8_lossy(&output.stderr);
    Err(HostRestoreError::Failed(format!("a systemd unit could not be started on this node: {}", words.trim())))
}

async fn launch_unit(site: &RestoreHost, work: ExecutorKind, id: &RestoreId) -> Result<(), HostRestoreError> {
    let program = std::env::current_exe()?;
    let services = if site.has_static_pods() {
        Vec::new()
    } else {
        // Where they are not found, the executor says so before anything is stopped.
        fetch_units(site.given.kublr_services()).await.map(|units| units.services()).unwrap_or_default()
    };
    install_unit(work.unit(), &unit(&program, work, id, &services), &site.given.environment()).await
}

/// The file with a unit's variables, which root alone reads: whoever asks systemd is shown those of the unit itself,
/// and a proxy's may hold a password (systemd.exec(5), "Environment").
pub fn environment_file_of(unit: &str) -> PathBuf {
    Path::new(UNITS).join(format!("{unit}.env"))
}

fn environment_text(environment: &[(&'static str, String)]) -> String {
    let escape = |value: &str| -> String {
        value.chars().flat_map(|next| "\\\"$`".contains(next).then_some('\\').into_iter().chain([next])).collect()
    };
    environment.iter().map(|(name, value)| format!("{name}=\"{}\"\n", escape(value))).collect()
}

pub fn has_unit(name: &str, text: &str, environment: &[(&'static str, String)]) -> bool {
    let holds = |path: &Path, text: &str| std::fs::read_to_string(path).is_ok_and(|there| there == text);
    holds(&Path::new(UNITS).join(name), text) && holds(&environment_file_of(name), &environment_text(environment))
}

pub async fn install_unit(
    name: &str,
    text: &str,
    environment: &[(&'static str, String)],
) -> Result<(), HostRestoreError> {
    crashsafe::replace_file(&environment_file_of(name), environment_text(environment).as_bytes(), 0o600)?;
    crashsafe::replace_file(&Path::new(UNITS).join(name), text.as_bytes(), 0o600)?;
    systemctl(&["daemon-reload"]).await?;
    systemctl(&["enable", name]).await?;
    Ok(systemctl(&["restart", name]).await?)
}

/// Takes a unit away. Called by its own process, so it is not stopped.
pub async fn remove_unit(name: &str) -> io::Result<()> {
    let path = Path::new(UNITS).join(name);
    if ServiceManager::find() == ServiceManager::None || !path.exists() {
        return Ok(());
    }
    systemctl(&["disable", name]).await?;
    crashsafe::remove_file(&environment_file_of(name)).map_err(io::Error::other)?;
    std::fs::remove_file(path)?;
    systemctl(&["daemon-reload"]).await
}

/// The unit: before the kubelet and whatever else of `services` starts an etcd, so that after a reboot one that runs
/// alone is held again before anything starts it. Tried for ever: the data may lie on a volume that is mounted late.
fn unit(program: &Path, work: ExecutorKind, id: &RestoreId, services: &[String]) -> String {
    let environment = environment_file_of(work.unit());
    let services: String = services.iter().map(|service| format!(" {service}")).collect();
    format!(
        "[Unit]\nDescription=Restore {id} of etcd by Lifeboat\nDocumentation={}\n\
         Before=kubelet.service{services}\nAfter=local-fs.target\nStartLimitIntervalSec=0\n\n\
         [Service]\nType=notify\nNotifyAccess=main\n\
         ExecStart={} restore {} --restore {id}\nRestart=always\nRestartSec=1\nTimeoutStartSec=120\n\
         EnvironmentFile={}\n\n[Install]\nWantedBy=multi-user.target\n",
        env!("CARGO_PKG_REPOSITORY"),
        program.display(),
        work.commands().0,
        environment.display()
    )
}

fn launch_process(site: &RestoreHost, work: ExecutorKind, id: &RestoreId, log: &Path) -> Result<(), HostRestoreError> {
    let log = OpenOptions::new().create(true).append(true).open(log)?;
    let mut command = Command::new(std::env::current_exe()?);
    command.args(["restore", work.commands().0, "--restore", id.as_str()]).envs(site.given.environment());
    command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log);
    // A session of its own: it is not ended with the terminal of whoever started it.
    command.process_group(0);
    let mut child = command.spawn()?;
    // An agent outlives many of them: nobody else takes their exit status.
    std::thread::spawn(move || child.wait());
    Ok(())
}

/// Tells systemd that this executor is ready (sd_notify(3)); nothing where nobody asked.
pub fn notify_ready() {
    let Some(socket) = std::env::var_os("NOTIFY_SOCKET") else { return };
    let sent = std::os::unix::net::UnixDatagram::unbound()
        .and_then(|datagram| datagram.send_to(b"READY=1", Path::new(&socket)));
    if let Err(error) = sent {
        tracing::warn!(%error, "systemd could not be notified that this service is ready");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_unit_runs_before_the_kubelet_with_what_was_given() {
        let id = RestoreId::new("host", "m0", 1, "00");
        let text = |work| unit(Path::new("/opt/lifeboat/bin/lifeboat"), work, &id, &[]);
        let line = |command: &str| format!("ExecStart=/opt/lifeboat/bin/lifeboat restore {command} --restore {id}\n");
        assert!(text(ExecutorKind::Member).contains(&line("run-member")));
        let text = text(ExecutorKind::Restore);
        let file = "\nEnvironmentFile=/etc/systemd/system/lifeboat-restore.service.env\n";
        assert!(text.contains("Before=kubelet.service\n") && text.contains(file), "{text}");
        assert!(text.contains(&line("run")));
        let proxy = [("HTTPS_PROXY", "http://me:a%22$\"@proxy:3128".to_owned())];
        assert_eq!(environment_text(&proxy), "HTTPS_PROXY=\"http://me:a%22\\$\\\"@proxy:3128\"\n");
        let services = ["kublr.service", "docker.service"].map(str::to_owned);
        let text = unit(Path::new("/l"), ExecutorKind::Restore, &id, &services);
        assert!(text.contains("Before=kubelet.service kublr.service docker.service\n"), "{text}");
    }
}
