//! The result of a command, and assertions on it.

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use crate::wording::assert_wording;

/// How a command ended, and what it printed.
#[derive(Clone, Debug)]
pub struct MasterCommandOutput {
    pub code: i32,
    pub out: String,
    pub err: String,
}

impl MasterCommandOutput {
    pub fn done(self) -> Result<Self> {
        self.ended(0, &[])
    }

    /// Expects an exit code, and names, flags or paths on either stream. For prose, use [`Self::with_error`].
    pub fn ended(self, code: i32, words: &[&str]) -> Result<Self> {
        let both = format!("{}{}", self.out, self.err);
        ensure!(self.code == code, "exit code {} instead of {code}: {both}", self.code);
        for word in words {
            ensure!(both.contains(word), "{word:?} is not in: {both}");
        }
        Ok(self)
    }

    /// Expects a refusal, which is exit code 4, with these names, flags or paths.
    pub fn refused(self, words: &[&str]) -> Result<Self> {
        self.ended(4, words)
    }

    /// Expects a refusal whose message is that of a snapshot.
    pub fn refused_as(self, snapshot: &str) -> Result<Self> {
        self.refused(&[])?.with_error(snapshot)
    }

    /// Compares the error message with a snapshot.
    pub fn with_error(self, snapshot: &str) -> Result<Self> {
        assert_wording(snapshot, self.error()?);
        Ok(self)
    }

    /// The error message, without the progress and the warnings before it.
    pub fn error(&self) -> Result<&str> {
        let start = self.err.rfind("\nlifeboat: ").map_or(0, |newline| newline + 1);
        let message = &self.err[start..];
        ensure!(!message.trim().is_empty(), "no error message: {self:?}");
        Ok(message)
    }

    pub fn json(&self) -> Result<Value> {
        serde_json::from_str(&self.out).with_context(|| format!("no JSON: {}", self.out))
    }
}
