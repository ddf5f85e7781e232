//! What `lifeboat` and `kubectl lifeboat` have in common, so that both have one grammar
//! (docs/reference/command-line.md).
#![cfg_attr(test, allow(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

pub mod confirm;
pub mod grammar;
pub mod health;
pub mod input;
pub mod output;
pub mod progress;
pub mod rows;
pub mod selector;
pub mod time;
pub mod transfer;
