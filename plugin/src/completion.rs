//! Completion: scripts for `kubectl-lifeboat`, and the answers that kubectl asks of `kubectl_complete-lifeboat` for
//! `kubectl lifeboat`.

use std::ffi::OsString;
use std::path::Path;
use std::time::Duration;

use clap::{Arg, Command, CommandFactory};
use clap_complete::Shell;
use lifeboat_cli::grammar::noun_first;
use lifeboat_cli::selector::LATEST;
use lifeboat_crds::{EtcdBackup, EtcdBackupLocation, EtcdBackupSchedule, EtcdMember, EtcdRestore};

use crate::cli::{ConnectionArguments, PluginCli};
use crate::cluster::ClusterConnection;
use crate::failure::CommandFailure;

/// The name under which kubectl looks for answers.
const ANSWERS: &str = "kubectl_complete-lifeboat";
/// Whoever presses a key does not wait longer.
const PATIENCE: Duration = Duration::from_secs(3);
/// cobra's directives: what follows may be a file; or not.
const FILES: u8 = 0;
const NO_FILES: u8 = 4;

/// Whether kubectl asks for answers, by the name that the program was started by.
pub fn is_asked(program: Option<&OsString>) -> bool {
    program.and_then(|program| Path::new(program).file_stem()).is_some_and(|name| name == ANSWERS)
}

pub fn script(shell: Shell) -> String {
    let mut script = Vec::new();
    clap_complete::generate(
        shell,
        &mut PluginCli::command().bin_name("kubectl-lifeboat"),
        "kubectl-lifeboat",
        &mut script,
    );
    String::from_utf8_lossy(&script).into_owned()
}

/// Objects whose names are wanted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum CompletedKind {
    Schedules,
    Locations,
    Backups,
    Restores,
    Masters,
}

/// What can stand at the cursor.
#[derive(Clone, Debug, PartialEq, Eq)]
enum CompletionCandidates {
    Words(Vec<String>),
    Names(CompletedKind),
    Files,
    Anything,
}

/// The answer to kubectl: a candidate a line, and what else may follow. `words` are those behind `kubectl lifeboat`,
/// the last one unfinished.
pub async fn answer(words: &[String], connection: &ConnectionArguments) -> String {
    let current = words.last().map(String::as_str).unwrap_or_default();
    let (mut lines, directive) = match candidates(words) {
        CompletionCandidates::Words(words) => (words, NO_FILES),
        CompletionCandidates::Names(named) => {
            let names = tokio::time::timeout(PATIENCE, fetch_names(named, connection)).await;
            (names.ok().and_then(Result::ok).unwrap_or_default(), NO_FILES)
        }
        CompletionCandidates::Files => (Vec::new(), FILES),
        CompletionCandidates::Anything => (Vec::new(), NO_FILES),
    };
    lines.retain(|line| line.starts_with(current));
    lines.push(format!(":{directive}\n"));
    lines.join("\n")
}

async fn fetch_names(named: CompletedKind, connection: &ConnectionArguments) -> Result<Vec<String>, CommandFailure> {
    let cluster = ClusterConnection::connect(connection).await?;
    let objects = match named {
        CompletedKind::Schedules => cluster.list::<EtcdBackupSchedule>("").await,
        CompletedKind::Locations => cluster.list::<EtcdBackupLocation>("").await,
        CompletedKind::Backups => cluster.list::<EtcdBackup>("").await,
        CompletedKind::Restores => cluster.list::<EtcdRestore>("").await,
        CompletedKind::Masters => cluster.list::<EtcdMember>("").await,
    };
    let latest = (named == CompletedKind::Backups).then(|| LATEST.to_owned());
    Ok(objects?.into_iter().filter_map(|object| object.metadata.name).chain(latest).collect())
}

/// Goes through the words as clap would.
fn candidates(words: &[String]) -> CompletionCandidates {
    let mut root = PluginCli::command();
    root.build();
    let (current, before) = words.split_last().map_or(("", &[][..]), |(current, before)| (current.as_str(), before));
    let typed = std::iter::once(OsString::new()).chain(before.iter().map(OsString::from)).collect();
    let before = noun_first(&root, typed);
    let (mut command, mut positionals, mut open) = (&root, 0, None);
    for word in before.iter().skip(1).filter_map(|word| word.to_str()) {
        if open.take().is_some() {
            continue;
        }
        if word.starts_with('-') {
            open = option(command, word).filter(|option| option.get_action().takes_values() && !word.contains('='));
        } else if let Some(sub) = command.find_subcommand(word) {
            (command, positionals) = (sub, 0);
        } else {
            positionals += 1;
        }
    }
    if let Some(option) = open {
        return values(option);
    }
    if current.starts_with('-') {
        let long = |option: &Arg| option.get_long().map(|name| format!("--{name}"));
        return CompletionCandidates::Words(
            command.get_arguments().filter(|option| !option.is_hide_set()).filter_map(long).collect(),
        );
    }
    if command.has_subcommands() {
        let names = command
            .get_subcommands()
            .filter(|sub| !sub.is_hide_set() && sub.get_name() != "help")
            .map(|sub| sub.get_name().to_owned());
        return CompletionCandidates::Words(names.collect());
    }
    command.get_positionals().nth(positionals).map_or(CompletionCandidates::Anything, values)
}

fn option<'c>(command: &'c Command, word: &str) -> Option<&'c Arg> {
    let name = word.split('=').next().unwrap_or(word);
    command.get_arguments().find(|option| {
        let is_long = option
            .get_long()
            .into_iter()
            .chain(option.get_all_aliases().into_iter().flatten())
            .any(|long| name.strip_prefix("--") == Some(long));
        is_long || option.get_short().is_some_and(|short| name == format!("-{short}"))
    })
}

fn values(argument: &Arg) -> CompletionCandidates {
    let possible: Vec<String> =
        argument.get_possible_values().iter().map(|value| value.get_name().to_owned()).collect();
    if !possible.is_empty() {
        return CompletionCandidates::Words(possible);
    }
    match argument.get_id().as_str() {
        "schedule" | "from_schedule" => CompletionCandidates::Names(CompletedKind::Schedules),
        "backup" | "from_backup" => CompletionCandidates::Names(CompletedKind::Backups),
        "location" => CompletionCandidates::Names(CompletedKind::Locations),
        "restore" => CompletionCandidates::Names(CompletedKind::Restores),
        "member" | "lost" | "master" | "node" => CompletionCandidates::Names(CompletedKind::Masters),
        "file" | "kubeconfig" | "identity" | "opened" | "with" => CompletionCandidates::Files,
        _ => CompletionCandidates::Anything,
    }
}

/// The flags that say which cluster is meant, as far as they are typed already.
pub fn connection_of(words: &[String]) -> ConnectionArguments {
    let value = |names: [&str; 2]| {
        let mut pairs = words.iter().zip(words.iter().skip(1));
        let apart = pairs.find(|(name, _)| names.contains(&name.as_str())).map(|(_, value)| value.clone());
        let joined = || words.iter().find_map(|word| word.split_once('=').filter(|(name, _)| names.contains(name)));
        apart.or_else(|| joined().map(|(_, value)| value.to_owned()))
    };
    ConnectionArguments {
        // For these two commands, it is the namespace of the objects.
        namespace: value(["-n", "--namespace"])
            .filter(|_| !words.iter().any(|word| word == "diff" || word == "recover")),
        context: value(["--context", "--context"]),
        kubeconfig: value(["--kubeconfig", "--kubeconfig"]).map(Into::into),
        ..ConnectionArguments::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(line: &str) -> Vec<String> {
        line.split(' ').map(str::to_owned).collect()
    }

    #[test]
    fn each_place_has_its_candidates() {
        for (line, expected) in [
            ("-n lifeboat schedule run --wait ", CompletionCandidates::Names(CompletedKind::Schedules)),
            ("schedule pause daily ", CompletionCandidates::Anything),
            ("backups rm ", CompletionCandidates::Names(CompletedKind::Backups)),
            ("describe location ", CompletionCandidates::Names(CompletedKind::Locations)),
            ("backup create ", CompletionCandidates::Anything),
            ("backup open b --master ", CompletionCandidates::Names(CompletedKind::Masters)),
            ("member repair ", CompletionCandidates::Names(CompletedKind::Masters)),
            ("pin ", CompletionCandidates::Names(CompletedKind::Backups)),
            ("restore approve ", CompletionCandidates::Names(CompletedKind::Restores)),
            ("restore plan --lost ", CompletionCandidates::Names(CompletedKind::Masters)),
            ("restore plan --from-schedule=daily ", CompletionCandidates::Names(CompletedKind::Backups)),
            ("list -o ", CompletionCandidates::Words(vec!["text".into(), "json".into(), "yaml".into()])),
            ("report --file ", CompletionCandidates::Files),
        ] {
            assert_eq!(candidates(&words(line)), expected, "{line:?}");
        }
        let listed = |line: &str| match candidates(&words(line)) {
            CompletionCandidates::Words(words) => words,
            other => panic!("{line:?}: {other:?}"),
        };
        assert!(listed("").contains(&"status".to_owned()) && !listed("").contains(&"pin".to_owned()));
        assert_eq!(listed("backup ")[..2], ["create", "list"]);
        assert_eq!(listed("restore ")[..4], ["plan", "approve", "create", "watch"]);
        assert!(
            listed("backup create -").contains(&"--wait".to_owned())
                && listed("backup create -").contains(&"--namespace".to_owned())
        );
    }

    #[test]
    fn the_program_answers_under_the_name_that_kubectl_looks_for() {
        for (name, is_asked_for) in [
            ("/usr/local/bin/kubectl_complete-lifeboat", true),
            ("kubectl_complete-lifeboat.exe", true),
            ("kubectl-lifeboat", false),
        ] {
            assert_eq!(is_asked(Some(&name.into())), is_asked_for, "{name}");
        }
    }

    #[test]
    fn names_are_looked_for_in_the_cluster_that_the_line_means() {
        let ConnectionArguments { namespace, context, kubeconfig, .. } =
            connection_of(&words("-n backups --context=prod backup "));
        assert_eq!((namespace.as_deref(), context.as_deref(), kubeconfig), (Some("backups"), Some("prod"), None));
    }

    #[test]
    fn every_shell_has_a_script() {
        for shell in [Shell::Bash, Shell::Zsh, Shell::Fish, Shell::PowerShell] {
            assert!(script(shell).contains("kubectl-lifeboat"), "{shell}");
        }
    }
}
