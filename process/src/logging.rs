//! Logs: one subscriber for the process. Errors are fields, never text glued into the message.

use std::io::IsTerminal;

use clap::ValueEnum;
use tracing_subscriber::EnvFilter;
use tracing_subscriber::filter::ParseError;

/// Form of the logs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum LogFormat {
    /// One JSON object per line.
    Json,
    /// Human-readable text.
    Text,
}

/// What is logged, and how: flags of every program.
#[derive(Clone, Debug, clap::Args)]
pub struct LogArguments {
    /// Log format. Defaults to text on a terminal, and to JSON otherwise.
    #[arg(long, env = "LIFEBOAT_LOG_FORMAT", value_enum)]
    pub log_format: Option<LogFormat>,
    /// Log level or filter, such as `info` or `lifeboat=debug`.
    #[arg(long, env = "LIFEBOAT_LOG_LEVEL", default_value = "info")]
    pub log_level: String,
}

impl LogArguments {
    /// Of the programs of a host that have no such flags: executors, the guard, the supervisor.
    pub fn standard() -> Self {
        Self { log_format: None, log_level: "info".to_owned() }
    }
}

/// What a loop has logged last of its trouble, so that it says each thing once.
#[derive(Debug, Default)]
pub struct LastLogged(Option<String>);

impl LastLogged {
    /// Whether these words are others than the last ones, which they are from now on.
    pub fn is_news(&mut self, words: &impl ToString) -> bool {
        let before = self.0.replace(words.to_string());
        before != self.0
    }
}

/// The client's own line for each request that does not reach the API server: hundreds a minute while that is away.
/// Whoever sent the request says so too. A level that names this target brings them back.
const CLIENT_FAILURES: &str = "kube_client::client::builder=off";

fn filter(log_level: &str) -> Result<EnvFilter, ParseError> {
    EnvFilter::builder().parse(format!("{CLIENT_FAILURES},{log_level}"))
}

/// Sets up logging for the whole process, on standard error.
pub fn start_logging(arguments: &LogArguments) -> Result<(), ParseError> {
    let LogArguments { log_format, log_level } = arguments;
    let filter = filter(log_level)?;
    let builder = tracing_subscriber::fmt().with_env_filter(filter).with_writer(std::io::stderr);
    let is_terminal = std::io::stderr().is_terminal();
    let by_output = if is_terminal { LogFormat::Text } else { LogFormat::Json };
    match log_format.unwrap_or(by_output) {
        LogFormat::Json => builder.json().flatten_event(true).with_current_span(true).with_span_list(false).init(),
        LogFormat::Text => builder.with_ansi(is_terminal).init(),
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn trouble_is_news_whenever_it_changes() {
        let mut last = LastLogged::default();
        assert_eq!(["a", "a", "b", "a"].map(|words| last.is_news(&words)), [true, false, true, true]);
    }

    #[test]
    fn requests_that_fail_are_told_by_whoever_sent_them() {
        assert!(filter("info").unwrap().to_string().contains(CLIENT_FAILURES));
        let asked = filter("info,kube_client::client::builder=debug").unwrap().to_string();
        assert!(!asked.contains(CLIENT_FAILURES), "{asked}");
    }
}
