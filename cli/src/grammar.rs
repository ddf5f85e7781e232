//! The words that users of kubectl and Velero type, translated to the grammar of both binaries.

use std::ffi::OsString;

/// Aliases for `#[command(aliases = …)]`.
pub mod aliases {
    pub const BACKUP: [&str; 3] = ["backups", "etcdbackup", "etcdbackups"];
    pub const SCHEDULE: [&str; 3] = ["schedules", "etcdbackupschedule", "etcdbackupschedules"];
    pub const LOCATION: [&str; 5] =
        ["locations", "backup-location", "backup-locations", "etcdbackuplocation", "etcdbackuplocations"];
    pub const RESTORE: [&str; 3] = ["restores", "etcdrestore", "etcdrestores"];
    pub const MEMBER: [&str; 3] = ["members", "etcdmember", "etcdmembers"];

    pub const LIST: [&str; 2] = ["get", "ls"];
    pub const DESCRIBE: [&str; 2] = ["show", "logs"];
    pub const DELETE: [&str; 2] = ["rm", "remove"];
    pub const DOWNLOAD: [&str; 1] = ["fetch"];
    pub const PAUSE: [&str; 1] = ["suspend"];
    pub const RESUME: [&str; 1] = ["unpause"];
    pub const RUN: [&str; 1] = ["trigger"];
}

/// Turns `VERB NOUN …` into `NOUN VERB …`, such as `get backups`. `arguments` begins with the name of the binary.
///
/// A command line that `root` already understands is never changed. The noun becomes its plural, because
/// `backup VERB` can also be the released way to run a schedule with that name.
pub fn noun_first(root: &clap::Command, mut arguments: Vec<OsString>) -> Vec<OsString> {
    let [verb_at, noun_at] = positions(root, &arguments)[..] else { return arguments };
    let noun =
        root.find_subcommand(&arguments[noun_at]).filter(|_| root.find_subcommand(&arguments[verb_at]).is_none());
    if let Some(noun) = noun.filter(|noun| noun.find_subcommand(&arguments[verb_at]).is_some()) {
        arguments.remove(noun_at);
        arguments.insert(verb_at, noun.get_all_aliases().next().unwrap_or(noun.get_name()).into());
    }
    arguments
}

/// Where the first two arguments are that are neither a flag of `root` nor its value.
pub fn positions(root: &clap::Command, arguments: &[OsString]) -> Vec<usize> {
    let takes_value = |word: &str| {
        // Users of kubectl also write `get -o json backups`.
        ["-o", "--output"].contains(&word)
            || root.get_arguments().filter(|flag| flag.get_action().takes_values()).any(|flag| {
                flag.get_long().is_some_and(|long| word == format!("--{long}"))
                    || flag.get_short().is_some_and(|short| word == format!("-{short}"))
            })
    };
    let (mut found, mut words) = (Vec::new(), arguments.iter().enumerate().skip(1));
    while let Some((index, word)) = words.next().filter(|_| found.len() < 2) {
        match word.to_string_lossy() {
            word if takes_value(&word) => drop(words.next()),
            word if word.starts_with('-') => {}
            _ => found.push(index),
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::{Arg, Command};

    fn translate(line: &str) -> String {
        let list = Command::new("list").aliases(aliases::LIST);
        let root = Command::new("x")
            .arg(Arg::new("namespace").short('n').long("namespace"))
            .subcommand(Command::new("pin"))
            .subcommand(Command::new("backup").aliases(aliases::BACKUP).subcommands([list, Command::new("pin")]));
        let words = noun_first(&root, format!("x {line}").split_whitespace().map(OsString::from).collect());
        words[1..].iter().map(|word| word.to_string_lossy()).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn a_verb_before_its_noun_moves_behind_it() {
        assert_eq!(translate("get backup -o json"), "backups get -o json");
        assert_eq!(translate("-n get ls --namespace x backups"), "-n get backups ls --namespace x");
        assert_eq!(translate("get -o json backups"), "backups get -o json");
    }

    #[test]
    fn everything_else_stays_as_it_is() {
        for line in ["", "get", "backup get", "pin backup", "get pods", "paint backup"] {
            assert_eq!(translate(line), line);
        }
    }
}
