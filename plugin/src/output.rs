//! What a command gives back, and documents for programs. No I/O.

use std::collections::BTreeSet;

use kube::api::DynamicObject;
use lifeboat_decisions::screen::steers_terminals;
use serde::Serialize;
use serde_json::json;

use crate::cli::PluginOutputFormat;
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

/// A value in a format for programs.
pub fn document(format: PluginOutputFormat, value: &impl Serialize) -> Result<String, CommandFailure> {
    let is_hidden = |character| character != '\n' && steers_terminals(character);
    let json = || {
        let text = serde_json::to_string_pretty(value).map_err(|error| error.to_string())? + "\n";
        // They stand only within strings, where this is the same string.
        let hidden: BTreeSet<char> = text.chars().filter(|character| is_hidden(*character)).collect();
        Ok(hidden.into_iter().fold(text, |text, hidden| text.replace(hidden, &format!("\\u{:04x}", u32::from(hidden)))))
    };
    let written = match format {
        PluginOutputFormat::Json => json(),
        // kubectl reads YAML 1.1, where `yes` and `1_000` are no text unless quoted; this writer knows that.
        PluginOutputFormat::Yaml => match serde_saphyr::to_string(value) {
            // JSON is YAML too.
            Ok(text) if text.contains(|character| character != '\t' && is_hidden(character)) => json(),
            written => written.map_err(|error| error.to_string()),
        },
    };
    written.map_err(|error| CommandFailure::NotDone(format!("cannot format the output as {format:?}: {error}")))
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_that_kubectl_would_read_as_something_else_is_quoted() {
        for text in ["yes", "on", "N", "1_000", "0755", "1:30", "null"] {
            let written = document(PluginOutputFormat::Yaml, &json!({text: text})).unwrap();
            assert_eq!(written.replace('\'', "\""), format!("\"{text}\": \"{text}\"\n"));
        }
    }

    #[test]
    fn any_text_comes_back_the_same_and_steers_no_terminal() {
        let long = "long  words ".repeat(30);
        for text in
            ["a\u{202e}b", "\u{9b}2J\u{1b}[2J", "a\r\n\tb\n\n", " a\n b \n", "\n", "", "- a: #b", &long, long.trim()]
        {
            for format in [PluginOutputFormat::Json, PluginOutputFormat::Yaml] {
                let value = json!({"items": [{"data": {"a": text}, "args": [text], "empty": {}, "none": []}]});
                let written = document(format, &value).unwrap();
                assert_eq!(serde_norway::from_str::<serde_json::Value>(&written).unwrap(), value, "{written}");
                assert!(!written.replace(['\n', '\t'], "").contains(steers_terminals), "{written:?}");
            }
        }
    }
}
