//! `docs/reference/kubectl-lifeboat.md` is what the command line says of itself. `LIFEBOAT_WRITE_REFERENCE=1` writes it
//! (`make gen`).

#[path = "../../agent/tests/support/manual.rs"]
mod manual;

use std::path::Path;

use clap::{Arg, Command, CommandFactory};

use crate::cli::{EXIT_CODES, PluginCli};

const HEAD: &str = "\
<!-- Generated from plugin/src/cli.rs by `make gen`. Do not edit. -->
# kubectl lifeboat

A kubectl plugin for your own machine (Linux, macOS, Windows). It reads and writes Lifeboat's objects with your own
permissions; the operator and the agents perform the work. To install it, put `kubectl-lifeboat` into a directory in
your `PATH`.

```console
$ kubectl lifeboat status
$ kubectl lifeboat schedule run daily --wait
$ kubectl lifeboat restore plan latest --schedule daily
```
";

fn page() -> String {
    let mut root = PluginCli::command();
    root.build();
    let mut page = format!(
        "{HEAD}\n{EXIT_CODES}\n\n## Global flags\n\n{}",
        table(root.get_arguments().filter(|a| a.is_global_set()))
    );
    for command in root.get_subcommands().filter(|command| command.get_name() != "help") {
        if command.has_subcommands() {
            page += &format!("\n## {}\n\n{}\n", command.get_name(), about(command));
            for sub in command.get_subcommands().filter(|command| command.get_name() != "help") {
                page += &section("###", sub, &format!("{} {}", command.get_name(), sub.get_name()));
            }
        } else {
            page += &section("##", command, command.get_name());
        }
    }
    page
}

fn about(command: &Command) -> String {
    let about = command.get_long_about().or(command.get_about()).map(ToString::to_string).unwrap_or_default();
    about.trim_end_matches('.').to_owned() + if about.ends_with('`') { "" } else { "." }
}

fn section(level: &str, command: &Command, name: &str) -> String {
    let own: Vec<&Arg> =
        command.get_arguments().filter(|argument| !argument.is_global_set() && argument.get_id() != "help").collect();
    let positionals: String = own
        .iter()
        .filter(|argument| argument.is_positional())
        .map(|argument| {
            if argument.is_required_set() {
                format!(" {}", value_name(argument))
            } else {
                format!(" [{}]", value_name(argument))
            }
        })
        .collect();
    let table = if own.is_empty() { String::new() } else { format!("\n{}", table(own.into_iter())) };
    format!("\n{level} {name}{positionals}\n\n{}\n{table}", about(command))
}

fn value_name(argument: &Arg) -> String {
    argument.get_value_names().map(|names| names.join(" ")).unwrap_or_default()
}

fn table<'a>(arguments: impl Iterator<Item = &'a Arg>) -> String {
    let mut table = "| argument | meaning |\n|---|---|\n".to_owned();
    for argument in arguments {
        let long = argument.get_long().map(|long| format!("--{long}"));
        let short = argument.get_short().map(|short| format!("-{short}"));
        let mut name = short.into_iter().chain(long).collect::<Vec<_>>().join(", ");
        if argument.get_action().takes_values() {
            name = format!("{name} {}", value_name(argument));
        }
        let help = argument.get_help().map(ToString::to_string).unwrap_or_default();
        let values: Vec<String> =
            argument.get_possible_values().iter().map(|value| format!("`{}`", value.get_name())).collect();
        let values = if values.is_empty() { String::new() } else { format!(" ({})", values.join(", ")) };
        table += &format!("| `{}` | {}{values} |\n", name.trim(), help.replace('|', "\\|"));
    }
    table
}

#[test]
fn the_reference_page_is_what_the_command_line_says() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/reference/kubectl-lifeboat.md");
    let page = page();
    if std::env::var_os("LIFEBOAT_WRITE_REFERENCE").is_some() {
        std::fs::write(&path, &page).unwrap();
    }
    let current = std::fs::read_to_string(&path).unwrap_or_default();
    assert!(
        current == page,
        "out of date: LIFEBOAT_WRITE_REFERENCE=1 cargo test --workspace --bin kubectl-lifeboat reference"
    );
}

/// As a release fills it.
#[test]
fn the_krew_manifest_is_whole_once_it_is_filled() {
    let mut text =
        include_str!("../krew.yaml").replace("@ADDRESS@", "https://example.org/p").replace("@VERSION@", "1.2.3");
    for system in ["LINUX", "DARWIN", "WINDOWS"] {
        for machine in ["AMD64", "ARM64"] {
            text = text.replace(&format!("@SHA256_{system}_{machine}@"), &"0".repeat(64));
        }
    }
    assert!(!text.contains('@'), "{text}");
    let manifest: serde_json::Value = serde_norway::from_str(&text).unwrap();
    let platforms = manifest["spec"]["platforms"].as_array().unwrap();
    assert_eq!(platforms.len(), 6);
    // krew's own rules: a short description has less than 50 characters, and a plugin is called as its program.
    assert!(manifest["spec"]["shortDescription"].as_str().unwrap().len() < 50);
    assert!(platforms.iter().all(|platform| platform["bin"].as_str().unwrap().starts_with("kubectl-lifeboat")));
}

#[test]
fn every_command_line_of_the_manual_is_accepted() {
    assert!(manual::parse_documented_commands::<PluginCli>("kubectl lifeboat") >= 5);
}
