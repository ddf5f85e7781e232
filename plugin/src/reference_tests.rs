//! `docs/reference/kubectl-lifeboat.md` is what the command line says of itself. `LIFEBOAT_WRITE_REFERENCE=1` writes it
//! (`make gen`).

#[path = "../../agent/tests/support/manual.rs"]
mod manual;
#[path = "../../agent/tests/support/reference.rs"]
mod reference;

use std::ffi::OsString;

use clap::{Command, CommandFactory, Parser};

use crate::cli::{Invocation, PluginCli};

const HEAD: &str = "\
<!-- Generated from plugin/src/cli.rs by `make gen`. Do not edit. -->
# kubectl lifeboat

A kubectl plugin for your own machine (Linux, macOS, Windows). It reads and writes Lifeboat's objects with your own
permissions; the operator and the agents perform the work. To install it, put `kubectl-lifeboat` into a directory in
your `PATH`.

```console
$ kubectl lifeboat status
$ kubectl lifeboat backup create --wait
$ kubectl lifeboat restore plan latest --schedule daily
```
";

#[test]
fn the_reference_page_is_what_the_command_line_says() {
    reference::check_reference_page(PluginCli::command(), HEAD, "kubectl-lifeboat.md");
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

/// Parses as `main` does, with synonyms and released spellings.
#[derive(clap::Args)]
struct TypedLine {}

impl CommandFactory for TypedLine {
    fn command() -> Command {
        PluginCli::command()
    }

    fn command_for_update() -> Command {
        PluginCli::command_for_update()
    }
}

impl Parser for TypedLine {
    fn try_parse_from<I, T>(arguments: I) -> Result<Self, clap::Error>
    where
        I: IntoIterator<Item = T>,
        T: Into<OsString> + Clone,
    {
        Invocation::parse(arguments.into_iter().map(Into::into).collect()).current.map(|_| Self {})
    }
}

#[test]
fn every_command_line_of_the_manual_is_accepted() {
    assert!(manual::parse_documented_commands::<TypedLine>("kubectl lifeboat") >= 5);
}

#[test]
fn every_command_line_of_the_released_manuals_is_accepted() {
    let parse = |words| <TypedLine as clap::Parser>::try_parse_from(words).map(drop);
    assert!(manual::parse_released_commands("kubectl lifeboat", parse) >= 18);
}
