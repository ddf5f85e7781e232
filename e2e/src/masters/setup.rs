//! What a test of the node commands runs on: which build of Lifeboat, which etcd, and how much of Kubernetes.

use std::path::PathBuf;

use anyhow::{Result, ensure};
use lifeboat_testbed::{EtcdLine, TestbedOptions};

use crate::cluster::workspace;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BuildKind {
    /// What ships.
    Release,
    /// One that can be told to kill itself at a step.
    WithCrashPoints,
    /// Release 0.1.0, with its crash points.
    Release0_1,
    /// Release 0.2.0, with its crash points.
    Release0_2,
}

impl BuildKind {
    /// Where its programs are. Of what ships: `LIFEBOAT_BIN_DIR`, else the development build.
    pub fn directory(self) -> PathBuf {
        let target = std::env::var_os("CARGO_TARGET_DIR").map_or_else(|| workspace().join("target"), PathBuf::from);
        match self {
            Self::Release => std::env::var_os("LIFEBOAT_BIN_DIR").map_or_else(|| target.join("debug"), PathBuf::from),
            Self::WithCrashPoints => target.join("debug"),
            Self::Release0_1 => target.join("released/49af19c/bin"),
            Self::Release0_2 => target.join("released/20bbcf83/bin"),
        }
    }

    pub fn program(self, name: &str) -> Result<PathBuf> {
        let path = self.directory().join(name);
        let make = match self {
            Self::Release => "run `cargo build --workspace`, or set LIFEBOAT_BIN_DIR",
            Self::WithCrashPoints => "run `cargo build --workspace`",
            Self::Release0_1 | Self::Release0_2 => "run hack/released.sh",
        };
        ensure!(path.exists(), "{} does not exist: {make}", path.display());
        Ok(path.canonicalize()?)
    }
}

/// The line of etcd that a test runs; `LIFEBOAT_ETCD_LINE` chooses another one for all.
pub fn line_or(line: EtcdLine) -> Result<EtcdLine> {
    match std::env::var("LIFEBOAT_ETCD_LINE") {
        Ok(text) => Ok(text.parse()?),
        Err(_) => Ok(line),
    }
}

/// Nodes that run only etcd: the cheapest testbed.
pub fn etcd_only(name: &str, nodes: usize, line: EtcdLine) -> Result<TestbedOptions> {
    Ok(TestbedOptions { api_servers: 0, ..with_api(name, nodes, line)? })
}

/// Nodes with etcd, and an API server on the first. A backup to a location needs one: it is stored under the UID of
/// `kube-system`.
pub fn with_api(name: &str, nodes: usize, line: EtcdLine) -> Result<TestbedOptions> {
    let etcd_line = line_or(line)?;
    Ok(TestbedOptions { etcd_line, masters: nodes, controller_manager: false, ..TestbedOptions::named(name) })
}

/// Nodes with all four static pods, for procedures that move each manifest by name.
pub fn whole_control_plane(name: &str, nodes: usize, line: EtcdLine) -> Result<TestbedOptions> {
    Ok(TestbedOptions { api_servers: nodes, controller_manager: true, scheduler: true, ..with_api(name, nodes, line)? })
}
