//! Output for people and for programs. Names that others chose never steer the terminal.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::io::{self, Write};

use clap::ValueEnum;
use clap::builder::{EnumValueParser, PossibleValue, TypedValueParser};
use lifeboat_decisions::screen::steers_terminals;
use serde::Serialize;

/// Longer lines are hard to read.
const MAX_WIDTH: usize = 120;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum OutputFormat {
    #[default]
    #[value(alias = "table", alias = "wide")]
    Text,
    Json,
    Yaml,
}

#[derive(Clone, Copy, Debug, Default, clap::Args)]
pub struct OutputArguments {
    /// Output format.
    #[arg(short, long, value_enum, default_value_t, value_name = "FORMAT", value_parser = FormatParser)]
    pub output: OutputFormat,
}

/// Explains `download -o FILE`, which users know from curl and Velero.
#[derive(Clone)]
struct FormatParser;

impl TypedValueParser for FormatParser {
    type Value = OutputFormat;

    fn parse_ref(
        &self,
        command: &clap::Command,
        argument: Option<&clap::Arg>,
        value: &OsStr,
    ) -> Result<OutputFormat, clap::Error> {
        EnumValueParser::<OutputFormat>::new().parse_ref(command, argument, value).map_err(|error| {
            if command.get_name() != "download" {
                return error;
            }
            let message = "-o selects the format of the report: text, json or yaml. To name the file, use --file\n";
            clap::Error::raw(error.kind(), message)
        })
    }

    fn possible_values(&self) -> Option<Box<dyn Iterator<Item = PossibleValue> + '_>> {
        Some(Box::new(OutputFormat::value_variants().iter().filter_map(ValueEnum::to_possible_value)))
    }
}

impl OutputFormat {
    /// `text` for people, or `value` for programs.
    pub fn render(self, text: &str, value: &impl Serialize) -> io::Result<String> {
        match self {
            Self::Text => Ok(printable_lines(text)),
            Self::Json => json(value),
            // kubectl reads YAML 1.1, where `yes` and `1_000` are strings only in quotes. This writer knows that.
            Self::Yaml => match serde_saphyr::to_string(value).map_err(io::Error::other)? {
                // JSON is YAML too, and can escape every character.
                yaml if yaml.contains(is_hidden) => json(value),
                yaml => Ok(yaml),
            },
        }
    }
}

pub fn print_report(
    out: &mut (dyn Write + Send),
    format: OutputFormat,
    text: &str,
    value: &impl Serialize,
) -> io::Result<()> {
    out.write_all(format.render(text, value)?.as_bytes())
}

fn json(value: &impl Serialize) -> io::Result<String> {
    let text = serde_json::to_string_pretty(value)? + "\n";
    // These characters occur only inside strings, where the escape means the same.
    let hidden: BTreeSet<char> = text.chars().filter(|character| is_hidden(*character)).collect();
    Ok(hidden.into_iter().fold(text, |text, hidden| text.replace(hidden, &format!("\\u{:04x}", u32::from(hidden)))))
}

/// Escapes the characters that steer a terminal, except newlines and tabs.
pub fn printable_lines(text: &str) -> String {
    let mut printable = String::with_capacity(text.len());
    for character in text.chars() {
        if is_hidden(character) {
            printable.extend(character.escape_unicode());
        } else {
            printable.push(character);
        }
    }
    printable
}

fn is_hidden(character: char) -> bool {
    character != '\n' && character != '\t' && steers_terminals(character)
}

/// The width at which paragraphs are wrapped. Output to a file or a pipe is not wrapped.
pub fn screen_width() -> usize {
    let terminal = terminal_size::terminal_size_of(io::stdout());
    terminal.map_or(usize::MAX, |(width, _)| usize::from(width.0).clamp(40, MAX_WIDTH))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn text_that_kubectl_would_read_as_something_else_is_quoted() {
        for text in ["yes", "on", "N", "1_000", "0755", "1:30", "null"] {
            let written = OutputFormat::Yaml.render("", &json!({text: text})).unwrap();
            assert_eq!(written.replace('\'', "\""), format!("\"{text}\": \"{text}\"\n"));
        }
    }

    #[test]
    fn any_text_comes_back_the_same_and_steers_no_terminal() {
        let long = "long  words ".repeat(30);
        for text in
            ["a\u{202e}b", "\u{9b}2J\u{1b}[2J", "a\r\n\tb\n\n", " a\n b \n", "\n", "", "- a: #b", &long, long.trim()]
        {
            for format in [OutputFormat::Json, OutputFormat::Yaml] {
                let value = json!({"items": [{"data": {"a": text}, "args": [text], "empty": {}, "none": []}]});
                let written = format.render("", &value).unwrap();
                assert_eq!(serde_norway::from_str::<serde_json::Value>(&written).unwrap(), value, "{written}");
                assert!(!written.contains(is_hidden), "{written:?}");
            }
        }
        assert_eq!(printable_lines("a\u{1b}[2J\u{202e}b\r ü\n"), "a\\u{1b}[2J\\u{202e}b\\u{d} ü\n");
    }
}
