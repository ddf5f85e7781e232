//! The guard as a unit of systemd: written, started, taken away.

use std::path::Path;

use crate::host_restores::HostRestoreError;
use crate::host_restores::launch::{environment_file_of, has_unit, install_unit};
use lifeboat_master::control_plane::services::ServiceManager;
use lifeboat_master::node::NodeArguments;
use lifeboat_process::version::VERSION;

pub const UNIT: &str = "lifeboat-guard.service";

/// Installs and starts the guard where it is not there as this version would have it. Tells whether this host has a
/// service manager to do it with.
pub async fn install_guard(given: &NodeArguments) -> Result<bool, HostRestoreError> {
    if ServiceManager::find() == ServiceManager::None {
        return Ok(false);
    }
    let (text, environment) = (unit(&std::env::current_exe()?), given.environment());
    if !has_unit(UNIT, &text, &environment) {
        install_unit(UNIT, &text, &environment).await?;
    }
    Ok(true)
}

/// The unit: before everything that starts etcd. Nothing requires it, so a guard that fails keeps nothing from
/// starting.
fn unit(program: &Path) -> String {
    format!(
        "# Lifeboat {VERSION}\n[Unit]\nDescription=Lifeboat guard for this node's etcd\nDocumentation={}\n\
         Before=kubelet.service\nWants=network-online.target\nAfter=network-online.target \
         local-fs.target\n\n[Service]\nType=notify\n\
         NotifyAccess=main\nExecStart={} restore guard run\nRestart=on-failure\nRestartSec=10\nTimeoutStartSec=60\n\
         EnvironmentFile={}\n\n[Install]\nWantedBy=multi-user.target\n",
        env!("CARGO_PKG_REPOSITORY"),
        program.display(),
        environment_file_of(UNIT).display()
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_guard_comes_before_the_kubelet_and_nothing_requires_it() {
        let text = unit(Path::new("/opt/lifeboat/bin/lifeboat"));
        assert!(text.contains("Before=kubelet.service\n") && text.contains("WantedBy=multi-user.target\n"), "{text}");
        assert!(
            text.contains("\nEnvironmentFile=/etc/systemd/system/lifeboat-guard.service.env\n")
                && !text.contains("RequiredBy"),
            "{text}"
        );
    }
}
