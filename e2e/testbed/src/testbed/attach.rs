//! Uses a testbed that another process owns, so that tests in separate processes can share it.

use std::fmt;
use std::path::Path;
use std::str::FromStr;
use std::sync::Arc;

use anyhow::{Context, Result, ensure};

use super::Testbed;
use crate::binaries::Binaries;
use crate::machine::NamespaceMachine;
use crate::network::TestbedNetwork;
use crate::node::TestbedNode;
use crate::options::TestbedOptions;
use crate::process::ProcessIdentity;
use crate::s3::S3Server;
use crate::summary::{MasterSummary, TestbedSummary};
use crate::workdir::Workdir;

impl Testbed {
    /// The running testbed in `dir`. Dropping the result stops nothing. Clients, files and fronts work as for the
    /// owner; only the owner can control the static pods and the S3 server.
    pub fn attach(dir: &Path) -> Result<Self> {
        let summary = TestbedSummary::read(dir)?;
        ensure!(summary.is_alive(), "the owner of the testbed in {} has exited", dir.display());
        let binaries = Binaries::locate(summary.etcd_line)?;
        let subnet = summary.masters.first().context("no nodes")?.ip.octets()[2];
        let attach_node = |(master, ordinal): (&MasterSummary, u8)| {
            Ok(TestbedNode {
                name: master.name.clone(),
                ip: master.ip,
                ordinal,
                root: master.root.clone(),
                logs: dir.join("logs").join(&master.name),
                machine: NamespaceMachine::attach(master.init)?,
                search_path: binaries.search_path(),
                pods: Arc::default(),
                wake: None,
            })
        };
        let nodes = summary.masters.iter().zip(0..).map(attach_node).collect::<Result<Vec<_>>>()?;
        Ok(Self {
            supervisor: None,
            s3: S3Server::attach(&summary.s3, &dir.join("logs"))?,
            hub: NamespaceMachine::attach(summary.hub_init)?,
            network: TestbedNetwork::new(subnet),
            kubeconfig: summary.kubeconfig,
            binaries,
            options: TestbedOptions {
                etcd_line: summary.etcd_line,
                masters: nodes.len(),
                ..TestbedOptions::named(&summary.name)
            },
            nodes,
            workdir: Workdir::attach(dir),
            claim: None,
        })
    }
}

/// The process that runs the tests. A shared testbed must not outlive it.
#[derive(Debug, Clone, Copy)]
pub struct TestRunner(ProcessIdentity);

impl TestRunner {
    /// The runner of the calling test: nextest is the parent of each test, and `cargo test` runs all in one process.
    pub fn current() -> Result<Self> {
        let is_nextest = std::env::var_os("NEXTEST_RUN_ID").is_some();
        let pid = if is_nextest { std::os::unix::process::parent_id() } else { std::process::id() };
        ProcessIdentity::of(pid).map(Self).context("the test runner has exited")
    }

    #[must_use]
    pub fn is_alive(self) -> bool {
        self.0.is_alive()
    }
}

impl fmt::Display for TestRunner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.0.pid, self.0.started)
    }
}

impl FromStr for TestRunner {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> Result<Self> {
        let (pid, started) = text.split_once('-').context("expected PID-STARTED")?;
        Ok(Self(ProcessIdentity { pid: pid.parse()?, started: started.parse()? }))
    }
}
