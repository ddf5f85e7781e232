//! `docs/reference/lifeboat.md` is generated from the command line.

#[path = "../../tests/support/reference.rs"]
mod reference;

use clap::CommandFactory;

use super::LifeboatCli;

const HEAD: &str = "\
<!-- Generated from agent/src/cli.rs by `make gen`. Do not edit. -->
# lifeboat

Run `lifeboat` as root on a control-plane node. It works without the Kubernetes API. The chart installs it as
`/opt/lifeboat/bin/lifeboat`.

[The command line](command-line.md) explains how to choose a backup and how to confirm a change, and lists the exit codes.
";

#[test]
fn the_reference_page_is_current() {
    reference::check_reference_page(LifeboatCli::command(), HEAD, "lifeboat.md");
}
