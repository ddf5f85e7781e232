//! Repeats the flags that the user typed, in a command that is printed to be copied.

use std::ffi::{OsStr, OsString};
use std::os::unix::ffi::OsStrExt;

use clap::{Arg, Args, Command};
use lifeboat_master::host::shell_words::shell_word;

/// The name of this binary as it was typed, which works even if the binary is not in the PATH.
pub fn typed_program(typed: &[OsString]) -> String {
    typed.first().map_or_else(|| "lifeboat".to_owned(), shell_word)
}

/// The flags in `typed` that `Target` accepts, quoted and in their current spelling. Arguments with an ID in `except`,
/// subcommands and positional arguments are left out.
pub fn typed_flags<Target: Args>(typed: &[OsString], except: &[&str]) -> Vec<String> {
    let command = Target::augment_args(Command::new("lifeboat"));
    let mut words = typed.iter().skip(1).map(|word| word.as_bytes()).take_while(|word| *word != b"--");
    let mut kept = Vec::new();
    while let Some(word) = words.next() {
        for (flag, attached) in flags_in(&command, word) {
            let value = if flag.get_action().takes_values() { attached.or_else(|| words.next()) } else { None };
            let Some(long) = flag.get_long().filter(|_| !except.contains(&flag.get_id().as_str())) else { continue };
            kept.push(match value.map(|value| (value.starts_with(b"-"), shell_word(OsStr::from_bytes(value)))) {
                None => format!("--{long}"),
                Some((true, value)) => format!("--{long}={value}"),
                Some((false, value)) => format!("--{long} {value}"),
            });
        }
    }
    kept
}

/// The flags in one word, each with the value that is attached to it: `--output=json`, `-ojson`, `-yo`.
fn flags_in<'c, 'w>(command: &'c Command, word: &'w [u8]) -> Vec<(&'c Arg, Option<&'w [u8]>)> {
    if let Some(long) = word.strip_prefix(b"--") {
        let mut parts = long.splitn(2, |byte| *byte == b'=');
        let (name, value) = (parts.next(), parts.next());
        let has_name = |flag: &&Arg| {
            let mut names = flag.get_long().into_iter().chain(flag.get_all_aliases().unwrap_or_default());
            names.any(|known| Some(known.as_bytes()) == name)
        };
        return command.get_arguments().find(has_name).map(|flag| (flag, value)).into_iter().collect();
    }
    let (mut letters, mut flags) = (word.strip_prefix(b"-").unwrap_or_default(), Vec::new());
    while let Some((letter, rest)) = letters.split_first() {
        let Some(flag) = command.get_arguments().find(|flag| flag.get_short() == Some(char::from(*letter))) else {
            break;
        };
        if flag.get_action().takes_values() {
            flags.push((flag, (!rest.is_empty()).then(|| rest.strip_prefix(b"=").unwrap_or(rest))));
            break;
        }
        flags.push((flag, None));
        letters = rest;
    }
    flags
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Args)]
    struct Flags {
        backup: Option<String>,
        #[arg(long, alias = "hold-before-release")]
        hold: bool,
        #[arg(long)]
        lost: Vec<String>,
        #[arg(short, long)]
        yes: bool,
        #[arg(short, long)]
        output: Option<String>,
    }

    #[test]
    fn flags_are_repeated_however_they_were_spelled() {
        for (typed, expected) in [
            (&["plan", "latest", "--hold-before-release", "--lost", "a b"][..], "--hold --lost 'a b'"),
            (&["--lost=-a", "--lost=b=c", "--unknown", "value"], "--lost=-a --lost b=c"),
            (&["-yo", "json", "--hold", "-ojson", "-o=json", "--output", "json", "--yes"], "--hold"),
            (&["--lost", "latest", "--", "--hold"], "--lost latest"),
        ] {
            let typed: Vec<OsString> = ["lifeboat"].iter().chain(typed).map(OsString::from).collect();
            assert_eq!(typed_flags::<Flags>(&typed, &["yes", "output"]).join(" "), expected);
        }
    }
}
