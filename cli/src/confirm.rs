//! The one way to confirm a change: a question on a terminal, and `--yes` for scripts.

use std::io::{self, BufRead, IsTerminal, Write};

use lifeboat_decisions::screen::printable;
use tokio::sync::oneshot;

#[derive(Clone, Copy, Debug, Default, clap::Args)]
pub struct Confirmation {
    /// Continue without asking for confirmation.
    #[arg(short, long, alias = "confirm")]
    pub yes: bool,
    /// Only show what would be done.
    #[arg(long, conflicts_with = "yes")]
    pub dry_run: bool,
}

/// What follows a plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Consent {
    Given,
    /// The user did not answer yes.
    Declined,
    DryRun,
    /// There was no `--yes`, and nobody to ask.
    NoTerminal,
}

impl Consent {
    /// The message for a command that stops here.
    pub const fn explanation(self) -> &'static str {
        match self {
            Self::Given => "confirmed",
            Self::Declined => "not confirmed; nothing was changed",
            Self::DryRun => "this was a dry run; nothing was changed",
            Self::NoTerminal => "nothing was changed, because there is no terminal to ask on. To continue, add --yes",
        }
    }
}

impl Confirmation {
    pub const YES: Self = Self { yes: true, dry_run: false };

    /// The answer, if it is known without asking.
    pub fn decided(self) -> Option<Consent> {
        match self {
            Self { dry_run: true, .. } => Some(Consent::DryRun),
            Self { yes: true, .. } => Some(Consent::Given),
            // Somebody whose output goes to a pipe or a file has not seen the plan.
            _ if io::stdin().is_terminal() && io::stdout().is_terminal() && io::stderr().is_terminal() => None,
            _ => Some(Consent::NoTerminal),
        }
    }

    /// Asks `question` if necessary. Print the plan first. The future may be dropped, for example on Ctrl-C.
    pub async fn ask(self, question: &str) -> Consent {
        match self.decided() {
            Some(consent) => consent,
            None => ask_user(question).await,
        }
    }
}

/// Asks on standard error and reads the answer from standard input, whatever these are.
pub async fn ask_user(question: &str) -> Consent {
    let _ = io::stdout().flush();
    let _ = write!(io::stderr(), "{} [yes/no] ", printable(question));
    let (sender, answer) = oneshot::channel();
    // Not a task of the runtime, which would wait for it at exit.
    std::thread::spawn(move || sender.send(read_answer(io::stdin().lock())));
    answer.await.unwrap_or(Consent::Declined)
}

fn read_answer(input: impl BufRead) -> Consent {
    let mut line = String::new();
    match input.take(1024).read_line(&mut line) {
        Ok(_) if ["yes", "y"].contains(&line.trim().to_lowercase().as_str()) => Consent::Given,
        _ => Consent::Declined,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_yes_confirms() {
        for typed in ["yes\n", "Y\r\n", " YES "] {
            assert_eq!(read_answer(typed.as_bytes()), Consent::Given, "{typed:?}");
        }
        for typed in ["", "\n", "no\n", "yes please\n", "\nyes\n"] {
            assert_eq!(read_answer(typed.as_bytes()), Consent::Declined, "{typed:?}");
        }
    }

    #[test]
    fn a_dry_run_wins_over_yes() {
        assert_eq!(Confirmation::YES.decided(), Some(Consent::Given));
        assert_eq!(Confirmation { yes: true, dry_run: true }.decided(), Some(Consent::DryRun));
    }
}
