//! `open`: a backup that everything can read which reads an API server, until it is closed.

use std::io::Write;

use jiff::Timestamp;

use crate::backup::selection::{BackupPurpose, connect_to_backup_name};
use crate::cli::{ConnectionArguments, OpenBackupArguments, Spelling};
use crate::failure::CommandFailure;
use crate::opening::{BackupAccess, OpeningOptions};
use crate::output::{CommandAnswer, print_now};

/// Opens a backup, says how it is read, and waits.
pub async fn run_open(
    connection: &ConnectionArguments,
    arguments: &OpenBackupArguments,
    spelling: Spelling,
) -> Result<CommandAnswer, CommandFailure> {
    let OpenBackupArguments { selector, lifetime, identity, master } = arguments;
    let (_, backup) = connect_to_backup_name(connection, selector, spelling, BackupPurpose::Use).await?;
    let options = OpeningOptions { identity: identity.clone(), close_after: *lifetime, master: master.clone() };
    let mut access = BackupAccess::open(connection, &backup, &options).await?;
    // From here on a signal must not end the process before the file is removed.
    let stopped = stop_signal().map_err(|error| CommandFailure::NotDone(format!("cannot handle signals: {error}")))?;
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
    print_now(&words)?;
    tokio::select! {
        ended = access.closed() => ended?,
        () = stopped => {}
    }
    Ok(CommandAnswer::well("The backup is closed, and its temporary copy is removed.\n".to_owned()))
}

#[cfg(unix)]
fn stop_signal() -> std::io::Result<impl Future<Output = ()>> {
    use tokio::signal::unix::{SignalKind, signal};
    let (mut interrupt, mut terminate) = (signal(SignalKind::interrupt())?, signal(SignalKind::terminate())?);
    Ok(async move {
        tokio::select! {
            _ = interrupt.recv() => {}
            _ = terminate.recv() => {}
        }
    })
}

#[cfg(windows)]
fn stop_signal() -> std::io::Result<impl Future<Output = ()>> {
    let mut interrupt = tokio::signal::windows::ctrl_c()?;
    Ok(async move {
        interrupt.recv().await;
    })
}
