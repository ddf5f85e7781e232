//! The host's services, as far as a restore needs them. Runs `systemctl`, the host's own where this is a container.

use std::io;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use tokio::process::Command;

use super::units::{KublrUnits, find_units};
use crate::host::enter::on_host;
use crate::runtime::error::{HostControlError, permanent_error, transient_error};

/// Where units of administrators lie.
pub const UNITS: &str = "/etc/systemd/system";
/// systemd runs here where this is (sd_booted(3)).
const BOOTED: &str = "/run/systemd/system";
/// A kubelet restarts within a second or two; a unit that says itself when it has started may take as long as it is
/// given, two minutes at most (`TimeoutStartSec` of Lifeboat's own).
pub const PATIENCE: Duration = Duration::from_secs(130);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ServiceManager {
    Systemd,
    /// This host has no systemd: whatever follows the manifests is nobody's service.
    None,
}

impl ServiceManager {
    pub fn find() -> Self {
        if Path::new(BOOTED).is_dir() { Self::Systemd } else { Self::None }
    }

    /// What the host has that this container is on.
    pub fn find_on_host() -> Self {
        if Path::new("/proc/1/root").join(BOOTED.trim_start_matches('/')).is_dir() { Self::Systemd } else { Self::None }
    }

    pub async fn restart_kubelet(self) -> io::Result<()> {
        match self {
            Self::None => Ok(()),
            Self::Systemd => systemctl(&["restart", "kubelet.service"]).await,
        }
    }
}

pub async fn systemctl(arguments: &[&str]) -> io::Result<()> {
    ask_systemctl(arguments).await.map(drop)
}

pub async fn ask_systemctl(arguments: &[&str]) -> io::Result<String> {
    run(Command::new("systemctl"), arguments).await
}

pub async fn systemctl_on_host(arguments: &[&str]) -> io::Result<String> {
    run(on_host(Path::new("systemctl")).into(), arguments).await
}

pub async fn fetch_units(names: &str) -> Result<KublrUnits, HostControlError> {
    let listing = ["list-unit-files", "--type=service,socket", "--no-legend", "--no-pager"];
    find_units(&ask_systemctl(&listing).await.map_err(transient_error)?, names).map_err(permanent_error)
}

async fn run(mut command: Command, arguments: &[&str]) -> io::Result<String> {
    command.args(arguments).stdin(Stdio::null()).kill_on_drop(true);
    let ended = tokio::time::timeout(PATIENCE, command.output()).await;
    let output = ended.map_err(|_| io::Error::other(format!("systemctl {arguments:?} timed out")))??;
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }
    let words = String::from_utf8_lossy(&output.stderr);
    Err(io::Error::other(format!("systemctl {arguments:?}: {}", words.trim())))
}
