//! `lifeboat doctor` and `lifeboat status`: what is wrong with this node, and the least destructive fix (ADR 070).
//!
//! `observe` reads the node and changes nothing, `decide` is a pure function of what was read, and `report` prints.

mod decide;
mod decide_cluster;
mod decide_quorum;
pub mod diagnosis;
mod host;
mod local_data;
pub mod observation;
mod observe;
mod operations;
mod probes;
pub mod report;
mod wal;

use std::io::Write;

use lifeboat_cli::output::{OutputArguments, print_report, screen_width};
use lifeboat_master::node::NodeArguments;

pub use self::decide::decide;
use self::diagnosis::Diagnosis;
pub use self::observe::observe;
use self::report::{DoctorReport, status_screen};
use crate::etcd_commands::CommandError;

#[derive(Debug, clap::Args)]
pub struct DoctorArguments {
    /// Client URL of another etcd member, such as https://10.0.0.11:2379. Use it if this node has lost its member list.
    /// Can be repeated.
    #[arg(long = "endpoint", value_name = "URL")]
    pub endpoints: Vec<String>,
    #[command(flatten)]
    pub output: OutputArguments,
    #[command(flatten)]
    pub node: NodeArguments,
}

/// Returns whether the node is healthy.
pub async fn run_doctor(arguments: DoctorArguments, out: &mut (dyn Write + Send)) -> Result<bool, CommandError> {
    let seen = observe(&arguments.node, &arguments.endpoints).await;
    let diagnosis = decide(&seen);
    print_report(out, arguments.output.output, &diagnosis.text(), &DoctorReport::new(&seen, &diagnosis))?;
    Ok(diagnosis.is_healthy())
}

/// Returns whether the node is healthy.
pub async fn run_status(arguments: DoctorArguments, out: &mut (dyn Write + Send)) -> Result<bool, CommandError> {
    let seen = observe(&arguments.node, &arguments.endpoints).await;
    let diagnosis = decide(&seen);
    let screen = status_screen(&seen, &diagnosis, screen_width());
    print_report(out, arguments.output.output, &screen, &DoctorReport::new(&seen, &diagnosis))?;
    Ok(diagnosis.is_healthy())
}

pub async fn diagnose(node: &NodeArguments) -> Diagnosis {
    decide(&observe(node, &[]).await)
}

/// The text of `lifeboat doctor`, to append to a refusal. `None` if the node is healthy. Takes up to ten seconds.
pub async fn advice(node: &NodeArguments) -> Option<String> {
    diagnose(node).await.advice()
}

#[cfg(test)]
pub mod tests;
