//! `lifeboat`: reads the command line, starts what was asked for, and says how it ended.
#![cfg_attr(test, allow(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod backup_commands;
mod cli;
mod cluster_checks;
mod daemon;
mod doctor;
mod etcd_commands;
mod etcd_pod;
mod file_restore;
mod install;
mod kit;
mod location_commands;
mod member_commands;
mod open_attached;
mod open_command;
mod open_encryption;
mod rebuild_checks;
mod recover_objects;
mod restart_kubelet;
mod restore_commands;
mod transfer;

use std::io::Write;
use std::process::ExitCode;

use anyhow::Context;
use clap::{CommandFactory, Parser};
use lifeboat_cli::grammar::noun_first;
use lifeboat_cli::output::{print_report, printable_lines};
use lifeboat_master::host::child::{announce_program, exec_program};
use lifeboat_master::host::enter::exec_host_program;
use lifeboat_master::host::keys::{HostKeysError, KeyDirectory};
use lifeboat_open::directory::remove_afterwards;
use lifeboat_process::logging::{LogArguments, start_logging};
use lifeboat_process::signals::run_interruptible;
use lifeboat_process::version::VERSION;
use tokio_util::sync::CancellationToken;

use crate::backup_commands::run_backup_command;
use crate::cli::plugin_commands::redirect_to_plugin;
use crate::cli::snapshot_argument::insert_file_flag;
use crate::cli::{EtcdPodCommand, LifeboatCli, LifeboatCommand};
use crate::daemon::config::{AgentArguments, AgentConfig};
use crate::doctor::{run_doctor, run_status};
use crate::etcd_commands::{CommandError, run_node_command, run_pod_action};
use crate::etcd_pod::settings::{SupervisorArguments, read_settings};
use crate::etcd_pod::supervise::supervise;
use crate::kit::run_kit;
use crate::location_commands::run_location_command;
use crate::member_commands::run_member_command;
use crate::rebuild_checks::rebuild_and_check;
use crate::recover_objects::run_recover_objects;
use crate::restart_kubelet::restart_kubelet;
use crate::restore_commands::run_restore_command;

/// Reading, verifying, compressing and uploading go on at once; every further thread costs memory.
const WORKER_THREADS: usize = 2;
/// Tokio's default of 2 MiB is too little for nested futures in builds without optimisation. Unused pages cost no
/// memory, so every build gets the size that the tests ran with.
const STACK_SIZE: usize = 8 << 20;

fn main() -> ExitCode {
    lifeboat_glibc::heap::keep_small();
    lifeboat_glibc::name_service::use_built_in_sources();
    announce_program();
    let (root, typed) = (LifeboatCli::command(), Vec::from_iter(std::env::args_os()));
    if let Some(message) = redirect_to_plugin(&root, &typed) {
        let _ = writeln!(std::io::stderr(), "lifeboat: {}", printable_lines(&message));
        return ExitCode::from(2);
    }
    let typed = insert_file_flag(&root, noun_first(&root, typed));
    // The agent runs for months, and must not keep the definitions of all commands in memory.
    drop(root);
    match LifeboatCli::parse_from(typed).command {
        LifeboatCommand::Agent(arguments) => run_agent(*arguments),
        LifeboatCommand::Doctor(arguments) => {
            check_health(async || run_doctor(*arguments, &mut std::io::stdout()).await)
        }
        LifeboatCommand::Status(arguments) => {
            check_health(async || run_status(*arguments, &mut std::io::stdout()).await)
        }
        LifeboatCommand::Backup(command) => {
            run_command(async |cancel| run_backup_command(*command, &mut std::io::stdout(), &cancel).await)
        }
        LifeboatCommand::Member(command) => {
            run_command(async |cancel| run_member_command(*command, &mut std::io::stdout(), &cancel).await)
        }
        LifeboatCommand::Location(command) => {
            run_command(async |cancel| run_location_command(*command, &mut std::io::stdout(), &cancel).await)
        }
        LifeboatCommand::Version(arguments) => run_command(async |_| {
            let (text, value) = (format!("lifeboat {VERSION}\n"), serde_json::json!({"client": VERSION}));
            Ok(print_report(&mut std::io::stdout(), arguments.output, &text, &value)?)
        }),
        LifeboatCommand::Keygen { state_dir } => make_host_key(&state_dir),
        LifeboatCommand::Install(arguments) => match install::install(&arguments, &mut std::io::stdout()) {
            Ok(()) => ExitCode::SUCCESS,
            Err(error) => {
                let _ = writeln!(std::io::stderr(), "lifeboat: {error}");
                ExitCode::from(error.exit_code())
            }
        },
        LifeboatCommand::Etcd(command) => {
            run_command(async |cancel| run_node_command(*command, &mut std::io::stdout(), &cancel).await)
        }
        LifeboatCommand::Restore(command) => run_to_end(async |cancel| {
            let ran = run_restore_command(*command, &mut std::io::stdout(), &cancel).await;
            ran.map_err(|error| (error.exit_code(), error.to_string()))
        }),
        LifeboatCommand::Rebuild(arguments) => run_to_end(async |cancel| {
            let ran = rebuild_and_check(&arguments, &mut std::io::stdout(), &cancel).await;
            ran.map_err(|error| (error.exit_code(), error.to_string()))
        }),
        LifeboatCommand::Kit(arguments) => run_to_end(async |_| {
            let ran = run_kit(*arguments, &mut std::io::stdout()).await;
            ran.map_err(|error| (error.exit_code(), error.to_string()))
        }),
        LifeboatCommand::EtcdPod(command) => match *command {
            EtcdPodCommand { action: Some(action), run: _ } => run_to_end(async |_| {
                let ran = run_pod_action(action, &mut std::io::stdout()).await;
                ran.map_err(|error| (error.exit_code(), error.to_string()))
            }),
            EtcdPodCommand { action: None, run } => run_etcd(run),
        },
        LifeboatCommand::RestartKubelet(arguments) => run_to_end(async |_| {
            let ran = restart_kubelet(&arguments, &mut std::io::stdout()).await;
            ran.map_err(|error| (1, error.to_string()))
        }),
        LifeboatCommand::RecoverObjects => {
            run_to_end(async |cancel| run_recover_objects(&cancel).await.map_err(|words| (1, words)))
        }
        LifeboatCommand::TransferBackup(arguments) => run_to_end(async |cancel| {
            let ran = transfer::run_transfer(&arguments, &mut std::io::stdout(), &cancel).await;
            ran.map_err(|error| (1, error.to_string()))
        }),
        LifeboatCommand::WithParent { parent, line } => {
            let error = exec_program(parent, &line);
            let _ = writeln!(std::io::stderr(), "lifeboat: {line:?}: {error}");
            ExitCode::FAILURE
        }
        LifeboatCommand::RemoveAfterwards { directory } => match remove_afterwards(&directory) {
            Ok(()) => ExitCode::SUCCESS,
            Err(error) => {
                let _ = writeln!(std::io::stderr(), "lifeboat: {} could not be removed: {error}", directory.display());
                ExitCode::FAILURE
            }
        },
        LifeboatCommand::EnterHost { line } => {
            let error = exec_host_program(&line);
            let _ = writeln!(std::io::stderr(), "lifeboat: cannot run {line:?} on this node: {error}");
            ExitCode::FAILURE
        }
        LifeboatCommand::Completion { shell } => {
            let mut script = Vec::new();
            clap_complete::generate(shell, &mut LifeboatCli::command(), "lifeboat", &mut script);
            match std::io::stdout().write_all(&script) {
                // Whoever closes the pipe (`| head`) has seen enough.
                Err(error) if error.kind() != std::io::ErrorKind::BrokenPipe => {
                    let _ = writeln!(std::io::stderr(), "lifeboat: cannot write the output: {error}");
                    ExitCode::FAILURE
                }
                Ok(()) | Err(_) => ExitCode::SUCCESS,
            }
        }
    }
}

fn run_command(command: impl AsyncFnOnce(CancellationToken) -> Result<(), CommandError>) -> ExitCode {
    run_to_end(async |cancel| command(cancel).await.map_err(|error| (error.exit_code(), error.to_string())))
}

/// Exits with 1 unless `check` finds the node healthy.
fn check_health(check: impl AsyncFnOnce() -> Result<bool, CommandError>) -> ExitCode {
    run_to_end(async |cancel| match cancel.run_until_cancelled(Box::pin(check())).await {
        Some(Ok(true)) => Ok(()),
        Some(Ok(false)) => Err((1, String::new())),
        Some(Err(error)) => Err((error.exit_code(), error.to_string())),
        None => Err((1, "interrupted".to_owned())),
    })
}

/// Runs a command of the command line; its words go to standard error, its code to the shell.
fn run_to_end(command: impl AsyncFnOnce(CancellationToken) -> Result<(), (u8, String)>) -> ExitCode {
    let ran = runtime()
        .map_err(|error| (1, format!("{error:#}")))
        .and_then(|runtime| run_interruptible(runtime, command).unwrap_or_else(|error| Err((1, error.to_string()))));
    match ran {
        Ok(()) => ExitCode::SUCCESS,
        // The command has already explained its result.
        Err((code, words)) if words.is_empty() => ExitCode::from(code),
        Err((code, words)) => {
            let is_denied = words.contains("ermission denied") && !rustix::process::geteuid().is_root();
            let hint = if is_denied { "; run it as root" } else { "" };
            let _ = writeln!(std::io::stderr(), "lifeboat: {}{hint}", printable_lines(&words));
            ExitCode::from(code)
        }
    }
}

fn make_host_key(state_dir: &std::path::Path) -> ExitCode {
    match KeyDirectory::below(state_dir).generate() {
        Ok((id, public)) => {
            let _ = writeln!(std::io::stdout(), "created key {id}; its public key is in {}", public.display());
            ExitCode::SUCCESS
        }
        Err(error) => {
            let _ = writeln!(std::io::stderr(), "lifeboat: {error}");
            ExitCode::from(if matches!(error, HostKeysError::Exists(_)) { 4 } else { 1 })
        }
    }
}

/// Runs etcd under supervision. One thread: the kernel ends etcd with the thread that started it.
fn run_etcd(arguments: SupervisorArguments) -> ExitCode {
    let _ = start_logging(&LogArguments::standard());
    let ran = read_settings(arguments).and_then(|settings| {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let runtime = runtime.map_err(|error| error.to_string())?;
        let ran = runtime.block_on(supervise(settings));
        // A restore that was asked to stop ends by itself, where it does no harm.
        runtime.shutdown_timeout(std::time::Duration::from_secs(20));
        ran
    });
    ran.unwrap_or_else(|words| {
        let _ = writeln!(std::io::stderr(), "lifeboat: {words}");
        ExitCode::FAILURE
    })
}

fn run_agent(arguments: AgentArguments) -> ExitCode {
    if let Err(error) = start_logging(&arguments.log) {
        // Nothing is logged yet.
        let _ = writeln!(std::io::stderr(), "--log-level {}: {error}", arguments.log.log_level);
        return ExitCode::from(2);
    }
    match start_agent(arguments.into()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            tracing::error!(error = format!("{error:#}"), "the agent failed and is exiting");
            ExitCode::FAILURE
        }
    }
}

fn start_agent(config: AgentConfig) -> anyhow::Result<()> {
    let runtime = runtime()?;
    let result = runtime.block_on(daemon::run::run(config));
    // Watches and connections need no farewell.
    runtime.shutdown_background();
    Ok(result?)
}

fn runtime() -> anyhow::Result<tokio::runtime::Runtime> {
    tokio::runtime::Builder::new_multi_thread()
        .worker_threads(WORKER_THREADS)
        .thread_stack_size(STACK_SIZE)
        .enable_all()
        .build()
        .context("cannot start the runtime")
}
