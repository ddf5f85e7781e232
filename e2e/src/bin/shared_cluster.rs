//! Owns a cluster that tests share. Tests start it when they need it; see `lifeboat_e2e::shared`.

use anyhow::Result;
use clap::Parser;
use lifeboat_e2e::shared::{SharedCluster, hold};
use lifeboat_testbed::TestRunner;

#[derive(Parser)]
struct HolderArguments {
    cluster: SharedCluster,
    /// The process that runs the tests, as PID-STARTED.
    runner: TestRunner,
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<()> {
    let HolderArguments { cluster, runner } = HolderArguments::parse();
    hold(cluster, runner).await
}
