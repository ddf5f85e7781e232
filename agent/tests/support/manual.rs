//! The command lines of the README and the manual, for the parsers of both programs. Most can only be run on a cluster
//! in a certain state, but every one can be parsed.

use std::ffi::OsString;
use std::path::Path;

use clap::error::ContextKind;

/// Parses every line of a code block that calls `program`, and returns how many there are.
pub fn parse_documented_commands<Cli: clap::Parser>(program: &str) -> usize {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let files = ["", "docs", "docs/how-to"].into_iter().flat_map(|name| std::fs::read_dir(root.join(name)).unwrap());
    let mut count = 0;
    for page in files.map(|file| file.unwrap().path()).filter(|path| path.extension().is_some_and(|end| end == "md")) {
        let text = std::fs::read_to_string(&page).unwrap().replace("\\\n", " ");
        for line in text.split("```").skip(1).step_by(2).flat_map(str::lines) {
            let Some(arguments) = arguments_of(line, program) else { continue };
            if let Err(error) = Cli::try_parse_from(std::iter::once(program).chain(arguments)) {
                // --help and --version end as errors too.
                assert!(!error.use_stderr() || is_about_placeholder(&error), "{}: {line}\n{error}", page.display());
            }
            count += 1;
        }
    }
    count
}

/// Parses every command line of `program` in the manuals of releases 0.1 and 0.2, and returns how many there are.
/// `parse` gets the words of one line, starting with `program` as one word.
pub fn parse_released_commands(program: &str, parse: impl Fn(Vec<OsString>) -> Result<(), clap::Error>) -> usize {
    let lines = include_str!("../data/released/command-lines.txt").lines();
    let lines: Vec<&str> = lines.filter_map(|line| line.strip_prefix(program)?.strip_prefix(' ')).collect();
    for line in &lines {
        let parsed = parse(std::iter::once(program).chain(split_words(line)).map(OsString::from).collect());
        assert!(parsed.is_ok(), "{program} {line}\n{parsed:?}");
    }
    lines.len()
}

/// Whether the refused value is one in capitals that the reader replaces, such as `ID`.
fn is_about_placeholder(error: &clap::Error) -> bool {
    let value = error.get(ContextKind::InvalidValue).map(ToString::to_string).unwrap_or_default();
    !value.is_empty() && value.chars().all(|letter| letter.is_ascii_uppercase() || letter == '-')
}

/// The words between `program` at a prompt and a comment, pipe or redirection.
fn arguments_of<'l>(line: &'l str, program: &str) -> Option<Vec<&'l str>> {
    let rest = line.trim_start().strip_prefix(['$', '#'])?.trim_start().strip_prefix(program)?.strip_prefix(' ')?;
    Some(split_words(rest).take_while(|word| !word.starts_with(['#', '|', '>', '<', '&'])).collect())
}

/// Splits at blanks, except within quotes.
fn split_words(line: &str) -> impl Iterator<Item = &str> {
    line.split(['\'', '"']).enumerate().flat_map(|(index, part)| match index % 2 {
        0 => part.split_whitespace().collect(),
        _ => vec![part],
    })
}
