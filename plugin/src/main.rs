//! `kubectl lifeboat`: the backups and restores of a cluster's etcd from any laptop, with the rights of the person
//! alone.
//!
//! Reads and writes objects of the API server, as people do by kubectl; operator and agents do the work. What is well
//! and what to do about the rest is judged by pure functions of what was read (`checks`).
#![cfg_attr(test, allow(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod agent_tunnel;
mod archives;
mod backup;
mod checks;
mod cli;
mod cluster;
mod completion;
mod connection;
mod difference;
mod installation;
mod kept_backup;
mod observed;
mod open;
mod opened_backup;
mod opening;
mod output;
mod recover;
#[cfg(test)]
mod reference_tests;
mod report;
mod restore;
mod status;

use std::io::Write;
use std::process::ExitCode;

use clap::Parser;
use lifeboat_recovery::failure;

use crate::archives::{run_list, run_pin, run_unpin};
use crate::backup::run_backup;
use crate::cli::{PluginCli, PluginCommand};
use crate::cluster::ClusterConnection;
use crate::difference::run_diff;
use crate::failure::CommandFailure;
use crate::open::run_open;
use crate::output::CommandAnswer;
use crate::recover::run_recover;
use crate::report::run_report;
use crate::restore::run_restore;
use crate::status::{StatusDetail, run_status};
use lifeboat_decisions::screen::printable;

/// Longer lines are hard to read.
const WIDEST: usize = 120;

fn main() -> ExitCode {
    lifeboat_glibc::name_service::use_built_in_sources();
    let runtime = match tokio::runtime::Builder::new_current_thread().enable_all().build() {
        Ok(runtime) => runtime,
        Err(error) => return fail(&CommandFailure::NotDone(format!("cannot start: {error}"))),
    };
    if completion::is_asked(std::env::args_os().next().as_ref()) {
        let words: Vec<String> = std::env::args_os().skip(1).map(|word| word.to_string_lossy().into_owned()).collect();
        let connection = completion::connection_of(&words);
        return say(&CommandAnswer::well(runtime.block_on(completion::answer(&words, &connection))));
    }
    match runtime.block_on(run(PluginCli::parse())) {
        Ok(answer) => say(&answer),
        Err(failure) => fail(&failure),
    }
}

async fn run(PluginCli { connection, command }: PluginCli) -> Result<CommandAnswer, CommandFailure> {
    let width = width();
    // Not every command needs an installation.
    let installed = async || ClusterConnection::connect(&connection).await;
    match command {
        PluginCommand::Status(output) => run_status(&installed().await?, StatusDetail::Short, output, width).await,
        PluginCommand::Doctor(output) => run_status(&installed().await?, StatusDetail::Close, output, width).await,
        PluginCommand::Backup(arguments) => run_backup(&installed().await?, &arguments).await,
        PluginCommand::List(arguments) => run_list(&installed().await?, &arguments, width).await,
        PluginCommand::Pin(arguments) => run_pin(&installed().await?, &arguments).await,
        PluginCommand::Unpin { backup } => run_unpin(&installed().await?, &backup).await,
        PluginCommand::Restore(command) => run_restore(&installed().await?, &command, width).await,
        PluginCommand::Report { file } => run_report(&installed().await?, file.as_deref()).await,
        PluginCommand::Open(arguments) => run_open(&connection, &arguments).await,
        PluginCommand::Diff(arguments) => run_diff(&connection, arguments, width).await,
        PluginCommand::Recover(arguments) => run_recover(&connection, arguments, width).await,
        PluginCommand::Completion { shell } => Ok(CommandAnswer::well(completion::script(shell))),
    }
}

/// Columns of the screen. What goes into a file or another program is not broken into lines.
fn width() -> usize {
    let terminal = terminal_size::terminal_size_of(std::io::stdout());
    terminal.map_or(usize::MAX, |(width, _)| usize::from(width.0).clamp(40, WIDEST))
}

fn say(CommandAnswer { text, is_well }: &CommandAnswer) -> ExitCode {
    match std::io::stdout().write_all(text.as_bytes()) {
        // Whoever closes the pipe (`| head`) has seen enough.
        Err(error) if error.kind() != std::io::ErrorKind::BrokenPipe => {
            fail(&CommandFailure::NotDone(format!("cannot write the output: {error}")))
        }
        Ok(()) | Err(_) if *is_well => ExitCode::SUCCESS,
        Ok(()) | Err(_) => ExitCode::FAILURE,
    }
}

fn fail(failure: &CommandFailure) -> ExitCode {
    // Nothing is left to do when even standard error is gone.
    let _ = writeln!(std::io::stderr(), "kubectl lifeboat: {}", printable(&failure.to_string()));
    ExitCode::from(failure.exit_code())
}
