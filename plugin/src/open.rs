//! `open`: a backup that everything can read which reads an API server, until it is closed.

use std::io::Write;

use jiff::Timestamp;
use lifeboat_decisions::screen::printable;

use crate::cli::{ConnectionArguments, OpenBackupArguments};
use crate::failure::CommandFailure;
use crate::opening::{BackupAccess, OpeningOptions};
use crate::output::CommandAnswer;

/// Opens a backup, says how it is read, and waits.
pub async fn run_open(
    connection: &ConnectionArguments,
    arguments: &OpenBackupArguments,
) -> Result<CommandAnswer, CommandFailure> {
    let OpenBackupArguments { backup, lifetime, identity, master } = arguments;
    let options = OpeningOptions { identity: identity.clone(), close_after: *lifetime, master: master.clone() };
    let mut access = BackupAccess::open(connection, backup, &options).await?;
    let unwritten =
        |error: &dyn std::fmt::Display| CommandFailure::NotDone(format!("cannot write the kubeconfig: {error}"));
    // Readable by this person alone, and gone with this process.
    let mut file = tempfile::Builder::new().prefix("opened-").suffix(".yaml").tempfile().map_err(|e| unwritten(&e))?;
    let text = serde_norway::to_string(&access.kubeconfig).map_err(|error| unwritten(&error))?;
    file.write_all(text.as_bytes()).map_err(|error| unwritten(&error))?;
    let words = format!(
        "{backup} is open read-only until {end:.0}; press Ctrl-C to close it. It gives access to every Secret in the \
         backup. In another terminal, run:\n\n  export LIFEBOAT_OPENED={path}\n  kubectl --kubeconfig $LIFEBOAT_OPENED \
         get namespaces\n\n",
        end = Timestamp::now() + *lifetime,
        path = file.path().display(),
    );
    std::io::stdout().write_all(printable_lines(&words).as_bytes()).map_err(|error| unwritten(&error))?;
    tokio::select! {
        ended = access.closed() => ended?,
        _ = tokio::signal::ctrl_c() => {}
    }
    Ok(CommandAnswer::well("The backup is closed, and its temporary copy is removed.\n".to_owned()))
}

/// Each line as it is safe on a terminal.
fn printable_lines(words: &str) -> String {
    words.lines().map(|line| printable(line) + "\n").collect()
}
