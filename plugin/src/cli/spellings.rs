//! Parses a command line, including synonyms and the spellings of release 0.2 that overlap with the current grammar.

use std::ffi::OsString;

use clap::error::ErrorKind;
use clap::{CommandFactory, Parser, Subcommand};
use lifeboat_cli::grammar::{noun_first, positions};
use lifeboat_cli::output::OutputFormat;

use super::elsewhere::redirection;
use super::{ConnectionArguments, PluginCli, PluginCommand, RunScheduleArguments, ScheduleCommand};

/// Whether a command was typed as in release 0.2, where `latest` was a name like any other.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Spelling {
    Current,
    Released,
}

#[derive(Debug)]
pub struct Invocation {
    pub current: Result<PluginCli, clap::Error>,
    /// Takes precedence if its schedule exists.
    pub released: Option<ReleasedReading>,
}

/// What a command line meant in release 0.2, where one of its words was the name of a schedule.
#[derive(Debug)]
pub struct ReleasedReading {
    pub schedule: String,
    pub cli: PluginCli,
    /// The words that always have the current meaning.
    pub unambiguous: String,
}

#[derive(Parser)]
struct ReleasedBackupLine {
    #[command(flatten)]
    connection: ConnectionArguments,
    #[command(subcommand)]
    command: ReleasedBackupCommand,
}

#[derive(Subcommand)]
enum ReleasedBackupCommand {
    Backup(RunScheduleArguments),
}

impl Invocation {
    /// `arguments` begins with the name of the binary.
    pub fn parse(arguments: Vec<OsString>) -> Self {
        let root = PluginCli::command();
        let current = parse_current(&root, arguments.clone());
        if let Ok(ReleasedBackupLine { connection, command }) = ReleasedBackupLine::try_parse_from(&arguments) {
            let ReleasedBackupCommand::Backup(run) = command;
            let verb = run.schedule.clone().filter(|word| is_backup_verb(&root, word));
            let run = RunScheduleArguments { is_backup_spelling: true, ..run };
            let cli = PluginCli { connection, command: PluginCommand::Schedule(ScheduleCommand::Run(run)) };
            let Some(schedule) = verb else { return Self { current: Ok(cli), released: None } };
            let unambiguous = format!("backups {schedule}");
            return Self { current, released: Some(ReleasedReading { schedule, cli, unambiguous }) };
        }
        let noun = current.as_ref().ok().and_then(|cli| listed_noun(&root, cli));
        match (current, noun) {
            (Ok(cli), Some(schedule)) => {
                let (mut arguments, unambiguous) = (arguments, format!("get {schedule}"));
                if let Some(&verb_at) = positions(&root, &arguments).first() {
                    arguments[verb_at] = "get".into();
                }
                let released = Some(ReleasedReading { schedule, cli, unambiguous });
                Self { current: parse_current(&root, arguments), released }
            }
            (current, _) => Self { current, released: None },
        }
    }
}

fn parse_current(root: &clap::Command, arguments: Vec<OsString>) -> Result<PluginCli, clap::Error> {
    let arguments = noun_first(root, arguments);
    PluginCli::try_parse_from(&arguments).map_err(|error| match redirection(root, &arguments) {
        Some(message) if error.use_stderr() => clap::Error::raw(ErrorKind::InvalidSubcommand, message + "\n"),
        _ => error,
    })
}

fn is_backup_verb(root: &clap::Command, word: &str) -> bool {
    word == "help"
        || root.find_subcommand("backup").is_some_and(|backup| backup.find_subcommand(word).is_some())
        || redirection(root, &["", "backup", word].map(OsString::from)).is_some()
}

/// The noun in `list restores`, which can also be a schedule. JSON and YAML always keep the released meaning.
fn listed_noun(root: &clap::Command, cli: &PluginCli) -> Option<String> {
    let PluginCommand::List(list) = &cli.command else { return None };
    let is_noun = |word: &String| root.find_subcommand(word).is_some_and(clap::Command::has_subcommands);
    list.schedule.clone().filter(|word| is_noun(word) && list.output.output == OutputFormat::Text)
}
