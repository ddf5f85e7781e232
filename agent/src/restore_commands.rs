//! `lifeboat restore …`: a restore of all masters at once, without operator and API server.
//!
//! `approve` on one master writes the order into the location, `join` on the others seals it; on each an executor of its
//! own carries it out and survives whoever started it. These commands write the location's `restores/`, the restore's
//! directory in etcd's data volume, and a cache of how the location is reached; what is done to the master, the
//! executor does. Exit codes: 0 done or shown, 1 failed or rolled back, 2 usage, 3 it goes on and is not waited for, 4
//! refused and nothing changed.

mod arguments;
mod cancel_or_release;
mod cleanup;
mod decide;
mod follow;
mod guard;
mod join;
mod list;
mod local_cluster;
mod outcome;
mod preflight;
mod reapply;
mod restore_selector;
mod run;
mod run_member;
mod source;
mod start;
mod status;
mod undo;

use std::io::Write;

use lifeboat_cli::grammar::aliases;
use lifeboat_restore::host_restores::HostRestoreError;
use lifeboat_restore::host_restores::launch::ExecutorKind;
use tokio_util::sync::CancellationToken;

#[cfg(test)]
pub use self::start::ShownPlan;
use crate::etcd_commands::CommandError;

/// Restore all control-plane nodes together, without an API server.
#[derive(Debug, clap::Subcommand)]
pub enum RestoreCommand {
    /// Show what a restore would do, and print the command that starts it. Changes nothing.
    Plan(Box<arguments::PlanArguments>),
    /// Start the restore that you have planned. Run it on one control-plane node.
    Approve(Box<arguments::ApproveArguments>),
    /// Plan a restore, ask for confirmation, and start it. Run it on one control-plane node.
    Create(Box<arguments::ApproveArguments>),
    /// Join a restore that was started on another control-plane node.
    Join(Box<join::RestoreJoinArguments>),
    /// Follow a restore until it has finished on this node.
    Watch(follow::WatchArguments),
    /// List the restores of this node, newest first.
    #[command(aliases = aliases::LIST)]
    List(status::RestoreStatusArguments),
    /// Show the details and the progress of a restore.
    #[command(aliases = aliases::DESCRIBE)]
    Describe(list::DescribeArguments),
    /// Cancel the running restore: all nodes roll back to the old data. You can cancel until the nodes have decided to
    /// keep the restored data.
    Cancel(cancel_or_release::RestoreRequestArguments),
    /// Undo a restore: restore the safety backup that Lifeboat took just before it. Shows the plan, and asks for
    /// confirmation.
    Undo(Box<undo::UndoArguments>),
    /// Check that the cluster works after a restore or a rebuild. Exits with 1 unless every check passes.
    Check(outcome::RestoreCheckArguments),
    /// Start the control plane after a restore that was started with --hold. Run it on every control-plane node.
    Release(cancel_or_release::RestoreRequestArguments),
    /// Finish a restore that is stuck because the backup storage is permanently lost. Uses the progress file (journal)
    /// of each control-plane node.
    Decide(decide::DecideArguments),
    /// Return Lifeboat's schedules, locations and storage credentials to their state before the restore.
    Reapply(reapply::ReapplyArguments),
    /// Show or remove the old data that restores left on this node.
    Cleanup(cleanup::CleanupArguments),
    /// Manage the guard, which prevents a node that was down during a restore from starting etcd with its old data.
    #[command(subcommand)]
    Guard(guard::GuardCommand),
    /// The same as `restore plan`, or with --approve, as `restore approve`. From releases 0.1 and 0.2.
    #[command(hide = true)]
    Start(Box<arguments::StartArguments>),
    /// Show the details of all restores of this node. From releases 0.1 and 0.2.
    #[command(hide = true)]
    Status(status::RestoreStatusArguments),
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

/// Restores from a location and restores from a file have their own errors, each with its exit codes.
#[derive(Debug, thiserror::Error)]
pub enum RestoreCommandError {
    #[error(transparent)]
    Location(#[from] HostRestoreError),
    #[error(transparent)]
    File(#[from] CommandError),
}

impl RestoreCommandError {
    pub fn exit_code(&self) -> u8 {
        match self {
            Self::Location(error) => error.exit_code(),
            Self::File(error) => error.exit_code(),
        }
    }
}

pub async fn run_restore_command(
    command: RestoreCommand,
    out: &mut (dyn Write + Send),
    cancel: &CancellationToken,
) -> Result<(), RestoreCommandError> {
    let ran = match command {
        RestoreCommand::Plan(arguments) => return source::run((*arguments).into(), out, cancel).await,
        RestoreCommand::Approve(arguments) | RestoreCommand::Create(arguments) => {
            return source::run((*arguments).into(), out, cancel).await;
        }
        RestoreCommand::Start(arguments) => return source::run((*arguments).into(), out, cancel).await,
        RestoreCommand::Join(arguments) => return join::run(*arguments, out, cancel).await,
        RestoreCommand::Cancel(arguments) => return cancel_or_release::run_cancel(arguments, out, cancel).await,
        RestoreCommand::Watch(arguments) => follow::run_watch(arguments, out, cancel).await,
        RestoreCommand::List(arguments) => list::run_list(arguments, out).await,
        RestoreCommand::Describe(arguments) => list::run_describe(arguments, out).await,
        RestoreCommand::Status(arguments) => status::run(arguments, out).await,
        RestoreCommand::Check(arguments) => outcome::run_check(arguments, out, cancel).await,
        RestoreCommand::Undo(arguments) => undo::run(*arguments, out, cancel).await,
        RestoreCommand::Release(arguments) => cancel_or_release::run_release(arguments, out).await,
        RestoreCommand::Decide(arguments) => decide::run(arguments, out).await,
        RestoreCommand::Reapply(arguments) => reapply::run(arguments, out).await,
        RestoreCommand::Cleanup(arguments) => cleanup::run(arguments, out, cancel).await,
        RestoreCommand::Guard(command) => guard::run(command, out, cancel).await,
        RestoreCommand::Preflight(arguments) => preflight::run(arguments, out).await,
        RestoreCommand::Launch(arguments) => run::launch_here(arguments, ExecutorKind::Restore).await,
        RestoreCommand::Run(arguments) => run::run(arguments, cancel).await,
        RestoreCommand::LaunchMember(arguments) => run::launch_here(arguments, ExecutorKind::Member).await,
        RestoreCommand::RunMember(arguments) => run_member::run(arguments, cancel).await,
    };
    Ok(ran?)
}
