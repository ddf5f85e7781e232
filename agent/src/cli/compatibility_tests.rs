//! The command lines of the manual, and everything that releases 0.1 and 0.2 accepted.

#[path = "../../tests/support/manual.rs"]
mod manual;

use clap::{CommandFactory, Parser};
use lifeboat_cli::grammar::noun_first;

use super::LifeboatCli;

#[test]
fn every_command_line_of_the_manual_is_accepted() {
    assert!(manual::parse_documented_commands::<LifeboatCli>("lifeboat") >= 30);
}

#[test]
fn every_command_line_of_the_released_manuals_is_accepted() {
    let parse = |words| LifeboatCli::try_parse_from(noun_first(&LifeboatCli::command(), words)).map(drop);
    assert!(manual::parse_released_commands("lifeboat", parse) >= 60);
}

#[test]
fn every_released_subcommand_and_flag_is_accepted() {
    let mut root = LifeboatCli::command();
    root.build();
    for line in include_str!("../../tests/data/released/flags.txt").lines().filter(|line| !line.starts_with('#')) {
        let (path, flags) = line.split_once(':').unwrap();
        let command = path.split(' ').skip(1).fold(&root, |command, name| command.find_subcommand(name).expect(line));
        for flag in flags.split_whitespace() {
            let (flag, variable) = flag.split_once('$').map_or((flag, None), |(flag, name)| (flag, Some(name)));
            let (name, values) = flag.split_once('=').map_or((flag, None), |(name, values)| (name, Some(values)));
            let has_name = |argument: &&clap::Arg| {
                let mut longs = argument.get_long().into_iter().chain(argument.get_all_aliases().unwrap_or_default());
                longs.any(|long| format!("--{long}") == name)
                    || argument.get_short().is_some_and(|short| format!("-{short}") == name)
            };
            let argument = command.get_arguments().find(has_name).unwrap_or_else(|| panic!("{path} lacks {name}"));
            assert_eq!(argument.get_action().takes_values(), values.is_some(), "{path} {name}");
            assert!(variable.is_none_or(|name| argument.get_env() == Some(name.as_ref())), "{path} {name}");
            for value in values.unwrap_or_default().split_terminator('|') {
                let is_known = argument.get_possible_values().iter().any(|known| known.matches(value, false));
                assert!(is_known, "{path} {name} {value}");
            }
        }
    }
}
