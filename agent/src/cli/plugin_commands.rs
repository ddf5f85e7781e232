//! Commands that only `kubectl lifeboat` has.

use std::ffi::OsString;

use lifeboat_cli::grammar::{aliases, positions};
use lifeboat_master::host::shell_words::shell_word;

/// If `typed` is such a command, returns the message that says what to run instead.
pub fn redirect_to_plugin(root: &clap::Command, typed: &[OsString]) -> Option<String> {
    let words: Vec<&str> = positions(root, typed).into_iter().filter_map(|index| typed[index].to_str()).collect();
    let is_schedule = |word: &str| word == "schedule" || aliases::SCHEDULE.contains(&word);
    let is_backup = |word: &str| word == "backup" || aliases::BACKUP.contains(&word);
    let is_restore = words.iter().any(|word| *word == "restore" || aliases::RESTORE.contains(word));
    if let Some(namespaces) = flag_value(typed, "--include-namespaces").filter(|_| is_restore) {
        let backup = shell_word(flag_value(typed, "--from-backup").unwrap_or("BACKUP"));
        let recover = |namespace: &str| format!("  kubectl lifeboat recover {backup} -n {}", shell_word(namespace));
        let commands: Vec<String> = namespaces.split(',').map(recover).collect();
        return Some(format!(
            "a restore always replaces the whole cluster, so it has no --include-namespaces. To recover only these \
             namespaces, run on a machine with a kubeconfig:\n\n{}",
            commands.join("\n")
        ));
    }
    let needs_plugin = match words[..] {
        ["recover" | "diff", ..] => true,
        [noun, ..] if is_schedule(noun) => true,
        [noun, "diff"] => is_backup(noun),
        [verb, noun] => is_schedule(noun) && root.find_subcommand(verb).is_none(),
        _ => false,
    };
    needs_plugin.then(|| {
        let arguments: Vec<String> = typed.iter().skip(1).map(shell_word).collect();
        format!(
            "this command needs the Kubernetes API, so it is part of the kubectl plugin. On a machine with a \
             kubeconfig, run:\n\n  kubectl lifeboat {}",
            arguments.join(" ")
        )
    })
}

fn flag_value<'t>(typed: &'t [OsString], flag: &str) -> Option<&'t str> {
    typed.iter().enumerate().find_map(|(index, word)| match word.to_str()?.strip_prefix(flag)? {
        "" => typed.get(index + 1)?.to_str(),
        rest => rest.strip_prefix('='),
    })
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;
    use crate::cli::LifeboatCli;

    fn redirect(line: &str) -> Option<String> {
        let typed: Vec<OsString> = format!("lifeboat {line}").split_whitespace().map(OsString::from).collect();
        redirect_to_plugin(&LifeboatCli::command(), &typed)
    }

    #[test]
    fn a_restore_of_some_namespaces_is_redirected_to_recover() {
        for (line, command) in [
            ("restore create --from-backup b --include-namespaces shop", "recover b -n shop"),
            ("create restore --include-namespaces=shop,web", "recover BACKUP -n web"),
        ] {
            assert!(redirect(line).unwrap().ends_with(&format!("kubectl lifeboat {command}")), "{line}");
        }
    }

    #[test]
    fn only_the_commands_of_the_plugin_are_redirected() {
        for line in ["schedule", "schedules pause daily", "get schedules", "recover b -n shop", "backup diff a b"] {
            assert!(redirect(line).unwrap().ends_with(&format!("kubectl lifeboat {line}")), "{line}");
        }
        for line in ["", "--help", "backup list", "backup describe diff", "kit --file schedule", "rebuild recover"] {
            assert_eq!(redirect(line), None, "{line}");
        }
    }
}
