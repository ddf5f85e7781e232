//! How far something is, on standard error: one line that changes on a terminal, a line for each change elsewhere.

use std::io::{IsTerminal, Write};
use std::time::{Duration, Instant};

use lifeboat_crds::Quantity;
use lifeboat_decisions::screen::printable;

/// What was shown last.
#[derive(Debug)]
pub struct ProgressPrinter {
    is_terminal: bool,
    width: usize,
    shown: String,
}

/// One moment of something that goes on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProgressMoment {
    /// What goes on; a change of it is told everywhere.
    pub stage: String,
    /// Figures that move all the time; of interest on a terminal alone.
    pub figures: String,
}

impl ProgressMoment {
    /// A stage without figures.
    pub fn of(stage: impl Into<String>) -> Self {
        Self { stage: stage.into(), figures: String::new() }
    }
}

impl Default for ProgressPrinter {
    fn default() -> Self {
        Self::new()
    }
}

impl ProgressPrinter {
    /// Nothing is shown yet.
    pub fn new() -> Self {
        let width = terminal_size::terminal_size_of(std::io::stderr()).map_or(80, |(width, _)| usize::from(width.0));
        Self { is_terminal: std::io::stderr().is_terminal(), width, shown: String::new() }
    }

    /// Shows a moment. Nothing is left to do where standard error is gone.
    pub fn show(&mut self, moment: &ProgressMoment) {
        let ProgressMoment { stage, figures } = moment;
        if self.is_terminal {
            // No sequences: spaces take the old line away on every terminal.
            let line: String =
                printable(&format!("{figures}{stage}")).chars().take(self.width.saturating_sub(1)).collect();
            let _ = write!(std::io::stderr(), "\r{line:<width$}", width = self.shown.chars().count());
            let _ = std::io::stderr().flush();
            self.shown = line;
        } else if *stage != self.shown {
            let _ = writeln!(std::io::stderr(), "{}", printable(stage));
            self.shown.clone_from(stage);
        }
    }

    /// Takes the line away.
    pub fn clear(&mut self) {
        if self.is_terminal && !self.shown.is_empty() {
            let _ = write!(std::io::stderr(), "\r{:width$}\r", "", width = self.shown.chars().count());
            let _ = std::io::stderr().flush();
            self.shown.clear();
        }
    }
}

/// Progress that is shown only on a terminal, and removed when this is dropped. Cron and logs stay quiet.
#[derive(Debug, Default)]
pub struct TerminalProgress {
    printer: ProgressPrinter,
    updated: Option<Instant>,
}

impl TerminalProgress {
    const INTERVAL: Duration = Duration::from_millis(500);

    /// Shows how many bytes are done.
    pub fn show(&mut self, done: u64, total: u64) {
        if self.updated.is_none_or(|time| time.elapsed() >= Self::INTERVAL) {
            self.status(&format!("{}of {}", bar(done.try_into().ok(), total.try_into().ok()), Quantity::human(total)));
        }
    }

    pub fn status(&mut self, text: &str) {
        self.printer.show(&ProgressMoment { stage: String::new(), figures: text.to_owned() });
        self.updated = Some(Instant::now());
    }
}

impl Drop for TerminalProgress {
    fn drop(&mut self) {
        self.printer.clear();
    }
}

/// Says something beside what goes to standard output.
pub fn notice(words: &str) {
    let _ = writeln!(std::io::stderr(), "{}", printable(words));
}

/// A bar with its percentage, such as `[=====     ]  50 % `; nothing where the whole is not known.
pub fn bar(done: Option<i64>, total: Option<i64>) -> String {
    const LENGTH: usize = 20;
    let (Some(done), Some(total)) = (done, total.filter(|total| *total > 0)) else { return String::new() };
    let percent = usize::try_from(done.clamp(0, total).saturating_mul(100) / total).unwrap_or(0);
    let filled = percent * LENGTH / 100;
    format!("[{}{}] {percent:>3} % ", "=".repeat(filled), " ".repeat(LENGTH - filled))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bar_grows_and_never_leaves_its_frame() {
        assert_eq!(bar(Some(50), Some(100)), format!("[{}{}]  50 % ", "=".repeat(10), " ".repeat(10)));
        assert_eq!(bar(Some(900), Some(100)), format!("[{}] 100 % ", "=".repeat(20)));
        assert!(bar(Some(-1), Some(100)).contains("  0 %"));
        assert_eq!((bar(Some(1), Some(0)), bar(None, Some(9)), bar(Some(1), None)), Default::default());
    }
}
