//! What a command returns, and how failures are reported.

use std::io::Write;

use kube::api::DynamicObject;
use lifeboat_cli::confirm::Consent;
use lifeboat_cli::output::{OutputFormat, printable_lines};
use lifeboat_cli::progress::notice;
use serde::Serialize;
use serde_json::json;

use crate::failure::CommandFailure;

/// What a command says, and whether it is well.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommandAnswer {
    /// For standard output.
    pub text: String,
    /// Else the exit code is 1.
    pub is_well: bool,
}

impl CommandAnswer {
    /// Something that was done.
    pub const fn well(text: String) -> Self {
        Self { text, is_well: true }
    }
}

/// `text` for people, or `value` for programs.
pub fn render(format: OutputFormat, text: &str, value: &impl Serialize) -> Result<String, CommandFailure> {
    format.render(text, value).map_err(|error| CommandFailure::NotDone(format!("cannot format the output: {error}")))
}

/// Prints before the command has finished, such as a plan before its question.
pub fn print_now(text: &str) -> Result<(), CommandFailure> {
    let mut out = std::io::stdout();
    let written = out.write_all(printable_lines(text).as_bytes()).and_then(|()| out.flush());
    written.map_err(|error| CommandFailure::NotDone(format!("cannot write the output: {error}")))
}

/// The end of a command whose plan was shown but not confirmed. Only a dry run succeeds.
pub fn unconfirmed(consent: Consent) -> Result<CommandAnswer, CommandFailure> {
    if consent != Consent::DryRun {
        return Err(CommandFailure::NotDone(consent.explanation().to_owned()));
    }
    Ok(CommandAnswer::well("This was a dry run; nothing was changed.\n".to_owned()))
}

pub fn report_failure(failure: &CommandFailure) {
    // kube puts this before every error of a connection.
    notice(&format!("kubectl lifeboat: {}", failure.to_string().replace("ServiceError: ", "")));
    if matches!(failure, CommandFailure::Unreachable(_)) {
        notice("To find out what is wrong, log in to a control-plane node and run as root: lifeboat doctor");
    }
}

/// An object as kubectl shows it: without the list of who wrote which field.
pub fn without_managers(mut object: DynamicObject) -> DynamicObject {
    object.metadata.managed_fields = None;
    object
}

/// Objects as kubectl shows several.
pub fn object_list(objects: Vec<DynamicObject>) -> serde_json::Value {
    let items: Vec<DynamicObject> = objects.into_iter().map(without_managers).collect();
    json!({"apiVersion": "v1", "kind": "List", "items": items})
}
