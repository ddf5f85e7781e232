//! `lifeboat restore …`: a restore of all masters at once, without operator and API server.
//!
//! `start` on one master writes the order into the location, `join` on the others seals it; on each an executor of its
//! own carries it out and survives whoever started it. These commands write the location's `restores/`, the restore's
//! directory in etcd's data volume, and a cache of how the location is reached; what is done to the master, the
//! executor does. Exit codes: 0 done or shown, 1 failed or rolled back, 2 usage, 3 it goes on and is not waited for, 4
//! refused and nothing changed.

mod cancel_or_release;
mod cleanup;
mod decide;
mod follow;
mod guard;
mod join;
mod local_cluster;
mod outcome;
mod preflight;
mod reapply;
mod run;
mod run_member;
mod start;
mod status;
mod undo;

use std::io::Write;

use lifeboat_restore::host_restores::launch::ExecutorKind;
use lifeboat_restore::host_restores::{HostRestoreError, administrator};
use tokio_util::sync::CancellationToken;

#[cfg(test)]
pub use self::start::ShownPlan;

/// Restore all control-plane nodes together, without an API server.
#[derive(Debug, clap::Subcommand)]
pub enum RestoreCommand {
    /// Show what a restore would do. With --approve, start it.
    Start(Box<start::RestoreStartArguments>),
    /// Join a restore that was started on another control-plane node.
    Join(Box<join::RestoreJoinArguments>),
    /// List the restores of this node, and show their progress.
    Status(status::RestoreStatusArguments),
    /// Check that the cluster works after a restore or a rebuild. Exits with 1 unless every check passes.
    Check(outcome::RestoreCheckArguments),
    /// Undo a restore by restoring its safety backup. Shows the plan; with --approve, starts the restore.
    #[command(
        mut_arg("backup", |id| id.value_name("RESTORE").help("ID of the restore, as shown by `lifeboat restore list`")),
        mut_arg("latest", |latest| latest.help("Undo the last restore"))
    )]
    Undo(Box<start::RestoreStartArguments>),
    /// Cancel the running restore: all nodes roll back to the old data. Has no effect if the nodes have already
    /// committed the restore.
    Cancel(cancel_or_release::RestoreRequestArguments),
    /// Start the control plane after a restore that was started with --hold. Run it on every control-plane node.
    Release(cancel_or_release::RestoreRequestArguments),
    /// Commit or roll back a restore whose location is permanently lost, using the journals of all control-plane nodes.
    Decide(decide::DecideArguments),
    /// Re-apply Lifeboat's schedules, locations and store credentials as they were before a restore.
    Reapply(reapply::ReapplyArguments),
    /// Show or remove the old data that restores left on this node.
    Cleanup(cleanup::CleanupArguments),
    /// Manage the guard, which prevents a node that was down during a restore from starting etcd with its old data.
    #[command(subcommand)]
    Guard(guard::GuardCommand),
    /// Perform a restore that this node has joined. Used internally.
    #[command(hide = true)]
    Run(run::RestoreRunArguments),
    /// Start the executor of a restore that this node has joined. Used internally by the agent.
    #[command(hide = true)]
    Launch(run::RestoreRunArguments),
    /// Perform a member repair that was started on this node. Used internally.
    #[command(hide = true)]
    RunMember(run::RestoreRunArguments),
    /// Start the executor of a member repair. Used internally.
    #[command(hide = true)]
    LaunchMember(run::RestoreRunArguments),
    /// Check whether this node can reach the given locations. Used internally by the agent.
    #[command(hide = true)]
    Preflight(preflight::PreflightArguments),
}

pub async fn run_restore_command(
    command: RestoreCommand,
    out: &mut (dyn Write + Send),
    cancel: &CancellationToken,
) -> Result<(), HostRestoreError> {
    match command {
        RestoreCommand::Start(arguments) => start::run(*arguments, out, cancel).await,
        RestoreCommand::Join(arguments) => join::run(*arguments, out, cancel).await,
        RestoreCommand::Status(arguments) => status::run(arguments, out).await,
        RestoreCommand::Check(arguments) => outcome::run_check(arguments, out, cancel).await,
        RestoreCommand::Undo(arguments) => undo::run(*arguments, out, cancel).await,
        RestoreCommand::Cancel(arguments) => cancel_or_release::run(arguments, administrator::CANCEL, out).await,
        RestoreCommand::Release(arguments) => cancel_or_release::run(arguments, administrator::RELEASE, out).await,
        RestoreCommand::Decide(arguments) => decide::run(arguments, out).await,
        RestoreCommand::Reapply(arguments) => reapply::run(arguments, out).await,
        RestoreCommand::Cleanup(arguments) => cleanup::run(arguments, out).await,
        RestoreCommand::Guard(command) => guard::run(command, out, cancel).await,
        RestoreCommand::Preflight(arguments) => preflight::run(arguments, out).await,
        RestoreCommand::Launch(arguments) => run::launch_here(arguments, ExecutorKind::Restore).await,
        RestoreCommand::Run(arguments) => run::run(arguments, cancel).await,
        RestoreCommand::LaunchMember(arguments) => run::launch_here(arguments, ExecutorKind::Member).await,
        RestoreCommand::RunMember(arguments) => run_member::run(arguments, cancel).await,
    }
}
