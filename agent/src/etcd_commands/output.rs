//! What commands print: words for people, JSON for programs, and on a terminal how far they are.

use std::fmt::Write as _;
use std::io::{self, IsTerminal, Write};
use std::time::{Duration, Instant};

use serde::Serialize;

/// Form of the output.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum)]
pub enum OutputFormat {
    /// Human-readable text.
    #[default]
    Text,
    /// JSON.
    Json,
    /// YAML.
    Yaml,
}

pub fn print_report(
    out: &mut (dyn Write + Send),
    format: OutputFormat,
    words: &str,
    value: &impl Serialize,
) -> io::Result<()> {
    match format {
        OutputFormat::Text => out.write_all(printable(words).as_bytes()),
        OutputFormat::Json => {
            let text = serde_json::to_string_pretty(value).map_err(io::Error::other)?;
            let mut escaped = String::with_capacity(text.len());
            for character in text.chars() {
                // Outside of strings there is none, and within them this is the same string.
                if is_hidden(character) {
                    character.encode_utf16(&mut [0; 2]).iter().for_each(|unit| {
                        let _ = write!(escaped, "\\u{unit:04x}");
                    });
                } else {
                    escaped.push(character);
                }
            }
            writeln!(out, "{escaped}")
        }
        OutputFormat::Yaml => out.write_all(serde_norway::to_string(value).map_err(io::Error::other)?.as_bytes()),
    }
}

/// Text that may hold names and keys which others chose, so that no terminal obeys it; lines stay lines.
pub fn printable(text: &str) -> String {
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

/// Whether a character steers a terminal, or changes the order in which others are read.
fn is_hidden(character: char) -> bool {
    let is_format =
        matches!(character, '\u{200b}'..='\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2060}'..='\u{206f}' | '\u{feff}');
    is_format || (character.is_control() && character != '\n' && character != '\t')
}

const SHOW_EVERY: Duration = Duration::from_millis(500);

#[derive(Debug, Default)]
pub struct ProgressLine {
    shown: Option<Instant>,
}

impl ProgressLine {
    pub fn show(&mut self, done: u64, total: u64) {
        if self.shown.is_some_and(|at| at.elapsed() < SHOW_EVERY) || !io::stderr().is_terminal() {
            return;
        }
        let percent = done.saturating_mul(100) / total.max(1);
        let _ = write!(io::stderr(), "\r{percent:3} % of {} MiB", total >> 20);
        self.shown = Some(Instant::now());
    }
}

impl Drop for ProgressLine {
    fn drop(&mut self) {
        if self.shown.is_some() {
            let _ = write!(io::stderr(), "\r{:30}\r", "");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_name_that_others_chose_steers_a_terminal_and_programs_read_it_as_it_is() {
        let name = "a\u{1b}[2J\u{9b}31m\u{202e}b\r ü";
        assert_eq!(printable(name), r"a\u{1b}[2J\u{9b}31m\u{202e}b\u{d} ü");
        let mut out = Vec::new();
        print_report(&mut out, OutputFormat::Json, "", &[name]).unwrap();
        assert!(!String::from_utf8_lossy(&out).contains(['\u{1b}', '\u{9b}', '\u{202e}', '\r']));
        assert_eq!(serde_json::from_slice::<Vec<String>>(&out).unwrap(), [name]);
    }
}
