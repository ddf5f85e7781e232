//! `kubectl lifeboat`: the backups and restores of a cluster's etcd from any laptop, with the rights of the person
//! alone.
//!
//! Reads and writes objects of the API server, as people do by kubectl; operator and agents do the work. What is well
//! and what to do about the rest is judged by pure functions of what was read (`checks`).
#![cfg_attr(test, allow(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod agent_tunnel;
mod backup;
mod checks;
mod cli;
mod cluster;
mod completion;
mod connection;
mod description;
mod difference;
mod download;
mod freshness;
mod installation;
mod interruption;
mod kept_backup;
mod location;
mod member;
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
mod schedule;
mod status;
mod version;

use std::ffi::OsString;
use std::io::Write;
use std::process::ExitCode;

use lifeboat_cli::output::screen_width;
use lifeboat_cli::progress::notice;
use lifeboat_crds::EtcdBackupSchedule;
use lifeboat_recovery::failure;

use crate::backup::{list, pin, run_backup_command};
use crate::cli::{Invocation, MemberCommand, PluginCli, PluginCommand, ReleasedReading, Spelling};
use crate::cluster::ClusterConnection;
use crate::difference::run_diff;
use crate::failure::CommandFailure;
use crate::open::run_open;
use crate::output::{CommandAnswer, report_failure};
use crate::recover::run_recover;
use crate::report::run_report;
use crate::restore::{run_repair, run_restore};
use crate::status::{StatusDetail, run_status};

fn main() -> ExitCode {
    lifeboat_glibc::name_service::use_built_in_sources();
    let runtime = match tokio::runtime::Builder::new_current_thread().enable_all().build() {
        Ok(runtime) => runtime,
        Err(error) => return fail(&CommandFailure::NotDone(format!("cannot start: {error}"))),
    };
    let result = runtime.block_on(answer(std::env::args_os().collect()));
    // Dropping the runtime would wait for a name lookup that hangs.
    runtime.shutdown_background();
    match result {
        Ok(answer) => say(&answer),
        Err(failure) => fail(&failure),
    }
}

async fn answer(arguments: Vec<OsString>) -> Result<CommandAnswer, CommandFailure> {
    if completion::is_asked(arguments.first()) {
        let words: Vec<String> = arguments.iter().skip(1).map(|word| word.to_string_lossy().into_owned()).collect();
        return Ok(CommandAnswer::well(completion::answer(&words, &completion::connection_of(&words)).await));
    }
    let cli = choose_reading(Invocation::parse(arguments)).await?;
    run(cli.unwrap_or_else(|error| error.exit())).await
}

/// A command line keeps its meaning of release 0.2 if the schedule that it would name exists.
async fn choose_reading(invocation: Invocation) -> Result<Result<PluginCli, clap::Error>, CommandFailure> {
    let Invocation { current, released } = invocation;
    let Some(ReleasedReading { schedule, cli, unambiguous }) = released else { return Ok(current) };
    let exists = async {
        connection::connect(&cli.connection).await?;
        let cluster = ClusterConnection::connect(&cli.connection).await;
        match async { cluster?.get::<EtcdBackupSchedule>(&schedule).await }.await {
            Err(failure @ (CommandFailure::Unreachable(_) | CommandFailure::Refused(_))) => Err(failure),
            // After the other failures, release 0.2 could not have used the schedule either.
            found => Ok(found.is_ok()),
        }
    };
    match exists.await {
        Ok(true) => {
            notice(&format!(
                "A schedule is named {schedule}, so this command uses that schedule. If you did not mean the schedule, \
                 run: kubectl lifeboat {unambiguous}"
            ));
            Ok(Ok(cli))
        }
        Ok(false) => Ok(current.map(|current| PluginCli { connection: cli.connection, ..current })),
        // Help and usage errors need no cluster.
        Err(failure) => current.map_or_else(|error| Ok(Err(error)), |_| Err(failure)),
    }
}

async fn run(PluginCli { connection, command }: PluginCli) -> Result<CommandAnswer, CommandFailure> {
    let width = screen_width();
    // Not every command needs an installation.
    let installed = async || ClusterConnection::connect(&connection).await;
    match command {
        PluginCommand::Status(output) => run_status(&installed().await?, StatusDetail::Short, output, width).await,
        PluginCommand::Doctor(output) => run_status(&installed().await?, StatusDetail::Close, output, width).await,
        PluginCommand::Backup(command) => run_backup_command(&connection, command, width).await,
        PluginCommand::Schedule(command) => schedule::run_schedule_command(&installed().await?, command, width).await,
        PluginCommand::Location(command) => location::run_location_command(&installed().await?, command, width).await,
        PluginCommand::Restore(command) => run_restore(&connection, &command, width).await,
        PluginCommand::Recover(arguments) => run_recover(&connection, arguments, width).await,
        PluginCommand::Member(MemberCommand::List(output)) => member::run_list(&installed().await?, output).await,
        PluginCommand::Member(MemberCommand::Repair { node, confirmation, follow }) => {
            run_repair(&installed().await?, &node, confirmation, follow, width).await
        }
        PluginCommand::Report { file } => run_report(&installed().await?, file.as_deref()).await,
        PluginCommand::Version { client, output } => version::run_version(&connection, client, output).await,
        PluginCommand::Completion { shell } => Ok(CommandAnswer::well(completion::script(shell))),
        PluginCommand::List(arguments) => list::run_released_list(&installed().await?, arguments).await,
        PluginCommand::Pin(arguments) => pin::run_pin(&connection, &arguments, Spelling::Released).await,
        PluginCommand::Unpin(selector) => pin::run_unpin(&connection, &selector, Spelling::Released).await,
        PluginCommand::Open(arguments) => run_open(&connection, &arguments, Spelling::Released).await,
        PluginCommand::Diff(arguments) => run_diff(&connection, arguments, Spelling::Released, width).await,
    }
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
    report_failure(failure);
    ExitCode::from(failure.exit_code())
}
