//! What an executor tells people: files in the directory of its change, and the same in the log.

use std::path::{Path, PathBuf};

use jiff::Timestamp;
use lifeboat_master::data_volume::layout::PRIVATE;
use lifeboat_master::host::crashsafe;
use serde::{Deserialize, Serialize};

const PROGRESS: &str = "progress.json";
/// Why this master gave up, where more is known than the journal has: what cannot be done on it, or on another one.
const WHY: &str = "why";

/// The progress that the executor last reported.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[schemars(rename = "ExecutorProgress")]
#[serde(rename_all = "camelCase")]
pub struct ExecutorProgress {
    /// What the executor is doing or waiting for.
    pub doing: String,
    /// The most recent error, if it still applies.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trouble: Option<String>,
    /// When the executor reported this.
    #[schemars(with = "String")]
    pub time: Timestamp,
}

impl ExecutorProgress {
    pub fn read(root: &Path) -> Option<Self> {
        serde_json::from_slice(&std::fs::read(root.join(PROGRESS)).ok()?).ok()
    }

    pub fn words(&self) -> String {
        let trouble = self.trouble.as_ref().map(|words| format!("; last error: {words}"));
        self.doing.clone() + &trouble.unwrap_or_default()
    }
}

pub fn read_give_up_reason(root: &Path) -> Option<String> {
    std::fs::read_to_string(root.join(WHY)).ok()
}

/// Writes what is new. A failure is logged, for nothing depends on it.
#[derive(Debug)]
pub struct ProgressWriter {
    root: PathBuf,
    last: ExecutorProgress,
}

impl ProgressWriter {
    pub fn new(root: &Path) -> Self {
        Self { root: root.to_owned(), last: ExecutorProgress::default() }
    }

    pub const fn last(&self) -> &ExecutorProgress {
        &self.last
    }

    /// Whether that is new.
    pub fn doing(&mut self, words: &str) -> bool {
        let is_new = self.last.doing != words || self.last.trouble.is_some();
        if is_new {
            tracing::info!("{words}");
            self.update(words.to_owned(), None);
        }
        is_new
    }

    /// Whether that is new.
    pub fn trouble(&mut self, words: &str) -> bool {
        let is_new = self.last.trouble.as_deref() != Some(words);
        if is_new {
            tracing::warn!("{words}");
            self.update(self.last.doing.clone(), Some(words.to_owned()));
        }
        is_new
    }

    pub fn gives_up(&self, words: &str) {
        tracing::warn!("aborting: {words}");
        self.write(WHY, words.as_bytes());
    }

    fn update(&mut self, doing: String, trouble: Option<String>) {
        self.last = ExecutorProgress { doing, trouble, time: Timestamp::now() };
        self.write(PROGRESS, &serde_json::to_vec_pretty(&self.last).unwrap_or_default());
    }

    fn write(&self, name: &str, content: &[u8]) {
        if let Err(error) = crashsafe::replace_file(&self.root.join(name), content, PRIVATE) {
            tracing::warn!(%error, "the progress could not be saved to disk, so it appears only in this log");
        }
    }
}
