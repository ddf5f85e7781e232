//! A path in the place of a backup's name, as in `lifeboat restore plan /root/etcd.db`.

use std::ffi::{OsStr, OsString};
use std::path::Path;

use clap::Command;

const COMMANDS: [(&str, &str); 5] =
    [("restore", "plan"), ("restore", "approve"), ("restore", "create"), ("backup", "describe"), ("backup", "verify")];

/// Inserts `--file` before such a path, so that the parser checks the other flags as for any file.
pub fn insert_file_flag(root: &Command, mut typed: Vec<OsString>) -> Vec<OsString> {
    if let Some(index) = find_backup(root, &typed).filter(|index| is_snapshot_path(&typed[*index])) {
        typed.insert(index, "--file".into());
    }
    typed
}

fn find_backup(root: &Command, typed: &[OsString]) -> Option<usize> {
    let noun = root.find_subcommand(typed.get(1)?)?;
    let verb = noun.find_subcommand(typed.get(2)?)?;
    if !COMMANDS.iter().any(|(first, second)| *first == noun.get_name() && *second == verb.get_name()) {
        return None;
    }
    let mut index = 3;
    loop {
        let word = typed.get(index)?.to_string_lossy();
        if word == "--" {
            return None;
        }
        if !word.starts_with('-') {
            return Some(index);
        }
        index += if takes_value(verb, &word) { 2 } else { 1 };
    }
}

fn takes_value(command: &Command, word: &str) -> bool {
    command.get_arguments().filter(|flag| flag.get_action().takes_values()).any(|flag| {
        let mut longs = flag.get_long().into_iter().chain(flag.get_all_aliases().unwrap_or_default());
        longs.any(|long| word.strip_prefix("--") == Some(long))
            || flag.get_short().is_some_and(|short| word == format!("-{short}"))
    })
}

/// The name of a backup never contains a slash, but it may end in `.db`.
fn is_snapshot_path(word: &OsStr) -> bool {
    let path = Path::new(word);
    word.as_encoded_bytes().contains(&b'/') || (path.extension().is_some_and(|end| end == "db") && path.is_file())
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;
    use crate::cli::LifeboatCli;

    #[test]
    fn only_a_path_in_the_place_of_the_backup_becomes_the_file() {
        let root = LifeboatCli::command();
        let words = |line: &str| format!("lifeboat {line}").split(' ').map(OsString::from).collect::<Vec<_>>();
        for line in [
            "restore plan --file /root/snap.db",
            "restore create -y --member m=https://m:2380 -o json --file ./snap --lost m2",
            "backups show --file a/b",
        ] {
            assert_eq!(insert_file_flag(&root, words(&line.replace("--file ", ""))), words(line));
        }
        for line in [
            "restore plan missing.db",
            "restore plan --location /l.yaml latest",
            "restore plan --from-file /root/snap.db",
            "restore plan -- a/b",
            "backup delete a/b",
            "restore",
        ] {
            assert_eq!(insert_file_flag(&root, words(line)), words(line));
        }
    }
}
