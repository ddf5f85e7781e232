//! The output that both binaries share, under the names that the `etcd` commands use.

pub use lifeboat_cli::output::{OutputFormat, print_report, printable_lines as printable};
pub use lifeboat_cli::progress::TerminalProgress as ProgressLine;
