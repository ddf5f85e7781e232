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
    pub const PIN: [&str; 1] = ["protect"];
    pub const UNPIN: [&str; 1] = ["unprotect"];
    pub const PAUSE: [&str; 1] = ["suspend"];
    pub const RESUME: [&str; 1] = ["unpause"];
    pub const RUN: [&str; 1] = ["trigger"];
}

/// Words after `restore` that are meant as a verb, although one binary or both do not have it.
const OTHER_RESTORE_VERBS: [&str; 14] = [
    "help", "status", "join", "check", "release", "decide", "cleanup", "guard", "delete", "rm", "remove", "abort",
    "stop", "rollback",
];

/// Turns `VERB NOUN …` into `NOUN VERB …`, such as `get backups`, and adds a noun or verb that was left out.
/// `arguments` begins with the name of the binary.
///
/// A command line that `root` already understands is never changed. The noun becomes its plural, because
/// `backup VERB` can also be the released way to run a schedule with that name.
pub fn noun_first(root: &clap::Command, mut arguments: Vec<OsString>) -> Vec<OsString> {
    let at = positions(root, &arguments);
    let Some(&first_at) = at.first() else { return arguments };
    let (first, second_at) = (arguments[first_at].clone(), at.get(1).copied());
    if let Some(command) = root.find_subcommand(&first) {
        if command.get_name() == "restore" && lacks_verb(command, &arguments, first_at, second_at) {
            arguments.insert(first_at + 1, "plan".into());
        }
        return arguments;
    }
    let has_verb = |noun: &&clap::Command| noun.find_subcommand(&first).is_some();
    let noun = match second_at.and_then(|index| Some((index, root.find_subcommand(&arguments[index])?))) {
        Some((index, noun)) if has_verb(&noun) => {
            arguments.remove(index);
            Some(noun)
        }
        // `delete schedule` must not delete a backup that is named "schedule".
        Some(_) => None,
        None => ["backup", "member"].into_iter().filter_map(|noun| root.find_subcommand(noun)).find(has_verb),
    };
    if let Some(noun) = noun {
        arguments.insert(first_at, noun.get_all_aliases().next().unwrap_or(noun.get_name()).into());
    } else if first == "health" {
        arguments[first_at] = "status".into();
    }
    arguments
}

/// Whether `restore` is followed by a backup or by flags, and by nothing that could be meant as a verb.
fn lacks_verb(restore: &clap::Command, arguments: &[OsString], restore_at: usize, word_at: Option<usize>) -> bool {
    if arguments.iter().any(|word| word == "-h" || word == "--help") {
        return false;
    }
    let Some(word_at) = word_at else {
        // Such as `--at=2h` or `--latest`. The flags that choose a cluster ask for no restore.
        let plan = restore.find_subcommand("plan");
        let is_of_plan = |word: &OsString| {
            let word = word.to_string_lossy();
            let name = word.split('=').next().and_then(|flag| flag.strip_prefix("--"));
            let mut flags = plan.into_iter().flat_map(clap::Command::get_arguments);
            name.is_some_and(|name| {
                flags.any(|flag| {
                    flag.get_long() == Some(name) || flag.get_all_aliases().unwrap_or_default().contains(&name)
                })
            })
        };
        return arguments[restore_at + 1..].iter().any(is_of_plan);
    };
    let word = arguments[word_at].to_string_lossy();
    if restore.find_subcommand(&arguments[word_at]).is_some() || OTHER_RESTORE_VERBS.contains(&&*word) {
        return false;
    }
    let is_flag_value = word_at == restore_at + 2 && arguments[restore_at + 1].to_string_lossy().starts_with('-');
    is_flag_value || !restore.get_subcommands().any(|verb| is_near_miss(&word, verb.get_name()))
}

/// Whether `word` is the start of `verb`, or differs from it by one typing mistake.
fn is_near_miss(word: &str, verb: &str) -> bool {
    let (word, verb) = (word.as_bytes(), verb.as_bytes());
    let common = word.iter().zip(verb).take_while(|(typed, meant)| typed == meant).count();
    match (&word[common..], &verb[common..]) {
        ([], _) => common >= 3,
        ([a, b, typed @ ..], [c, d, meant @ ..]) if (a, b) == (d, c) && typed == meant => true,
        (typed @ [_, after @ ..], meant) => {
            after == meant || meant.get(1..).is_some_and(|rest| rest == after || rest == typed)
        }
    }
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
        let plan = Command::new("plan").arg(Arg::new("at").long("at"));
        let root = Command::new("x")
            .arg(Arg::new("namespace").short('n').long("namespace"))
            .subcommands(["pin", "status"].map(Command::new))
            .subcommand(Command::new("member").subcommand(Command::new("repair")))
            .subcommand(Command::new("restore").subcommands([plan, Command::new("cancel")]))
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
    fn a_missing_noun_or_verb_is_added() {
        for (line, expected) in [
            ("get", "backups get"),
            ("-n x ls b", "-n x backups ls b"),
            ("repair m1", "member repair m1"),
            ("health -o json", "status -o json"),
            ("restore latest", "restore plan latest"),
            ("restore -n x b", "restore plan -n x b"),
            ("restore --at 2h", "restore plan --at 2h"),
            ("restore --at=2h", "restore plan --at=2h"),
        ] {
            assert_eq!(translate(line), expected);
        }
    }

    #[test]
    fn a_verb_of_restore_is_never_taken_for_a_backup() {
        for rest in ["-n x", "--help", "b -h", "-n x cancel", "check", "paln", "plans", "cancl", "cansel", "can"] {
            assert_eq!(translate(&format!("restore {rest}")), format!("restore {rest}"));
        }
    }

    #[test]
    fn everything_else_stays_as_it_is() {
        for line in ["", "restore", "backup get", "pin backup", "get member", "paint backup"] {
            assert_eq!(translate(line), line);
        }
    }
}
