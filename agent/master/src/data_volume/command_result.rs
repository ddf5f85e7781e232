//! `command-result`: what became of the last command, for people and programs. Writes one small file.

use std::io;
use std::path::Path;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::layout::EtcdDirectories;
use crate::host::crashsafe::{self, FileWriteError};
use crate::host::optional_file::read_json;

/// The one command that etcd's pod obeys.
pub const REINITIALIZE: &str = "reinitialize";

/// The outcome of the command.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[schemars(rename = "Outcome")]
pub enum CommandOutcome {
    /// The command is in progress.
    Running,
    /// The command succeeded.
    Done,
    /// The command was refused. Nothing was changed.
    Refused,
    /// The command started and failed. etcd runs as before.
    Failed,
    /// An etcd pod that does not run Lifeboat's supervisor responded in its own format. This value appears only in
    /// output, never in the file.
    Answered,
}

/// The result of a command.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct CommandResult {
    /// Format version of this document.
    pub format_version: String,
    /// The command, without control characters and truncated to 64 characters.
    pub command: String,
    /// The outcome of the command.
    pub outcome: CommandOutcome,
    /// Human-readable description of the outcome.
    pub message: String,
    /// When the command was received.
    #[schemars(with = "String")]
    pub start_time: Timestamp,
    /// When the command finished.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub completion_time: Option<Timestamp>,
}

impl CommandResult {
    pub fn new(command: &str, outcome: CommandOutcome, message: String, begun: Timestamp, now: Timestamp) -> Self {
        let is_over = outcome != CommandOutcome::Running;
        Self {
            format_version: "1.0".to_owned(),
            command: command.chars().filter(|character| !character.is_control()).take(64).collect(),
            outcome,
            message,
            start_time: begun,
            completion_time: is_over.then_some(now),
        }
    }

    pub fn write(&self, path: &Path) -> Result<(), FileWriteError> {
        crashsafe::replace_json(path, self, 0o644)
    }

    pub fn read(path: &Path) -> io::Result<Option<Self>> {
        read_json(path)
    }
}

/// Tells whoever gave a command how it stands now. The work goes on where that cannot be written.
pub fn answer_command(
    place: &EtcdDirectories,
    command: &str,
    outcome: CommandOutcome,
    words: String,
    begun: Timestamp,
) {
    let result = CommandResult::new(command, outcome, words, begun, Timestamp::now());
    if let Err(error) = result.write(&place.command_result()) {
        tracing::error!(%error, "cannot write the command-result file");
    }
}
