//! Whether this host may change archives: its id stands in the cluster's `owner.json`, or somebody says that it may all
//! the same. Reads one small object and the host's own id; writes nothing.

use std::io::{self, BufRead, IsTerminal, Write};
use std::path::PathBuf;
use std::time::Duration;

use lifeboat_master::host::identity::read_host_id;
use tokio::sync::oneshot;
use tokio_util::sync::CancellationToken;

use super::ArchiveError;
use super::cluster_archives::ClusterArchives;
use crate::location::ownership::{OwnershipChecker, OwnershipError};

/// For how long a store that does not say whose the archives are is asked again.
const PATIENCE: Duration = Duration::from_secs(30);

/// Options of the check that this node owns the backups.
#[derive(Debug, clap::Args)]
pub struct OwnershipArguments {
    /// Directory in which this node's agent stores its host ID.
    #[arg(long, value_name = "DIR", env = "LIFEBOAT_STATE_DIR", default_value = "/var/lib/lifeboat")]
    state_dir: PathBuf,
    /// Change backups even if the location's owner.json does not list this machine as a control-plane node of their
    /// cluster. Use this only if that cluster no longer exists, or if you administer it.
    #[arg(long)]
    although_not_owner: bool,
}

impl OwnershipArguments {
    /// Refuses where this host is not one of the cluster's.
    pub async fn check(&self, shelf: &ClusterArchives) -> Result<(), ArchiveError> {
        let Self { state_dir, although_not_owner } = self;
        if *although_not_owner {
            return Ok(());
        }
        let ClusterArchives { store, cluster, cancel, .. } = shelf;
        let refused = |words: String| {
            ArchiveError::Refused(format!(
                "{words}; nothing was changed. Run this command on a control-plane node of cluster {cluster}. If you \
                 are sure that you want to change these backups from this machine, add --although-not-owner"
            ))
        };
        let own = read_host_id(state_dir).map_err(|error| ArchiveError::Refused(error.to_string()))?;
        let own = own.ok_or_else(|| {
            refused("this machine has no host ID, so it is not a control-plane node with a Lifeboat agent".to_owned())
        })?;
        let ownership = OwnershipChecker { store: store.as_ref(), cluster, me: &own, patience: PATIENCE, cancel };
        match ownership.check().await {
            Ok(()) => Ok(()),
            Err(OwnershipError::Store(error)) => Err(error.into()),
            Err(OwnershipError::OwnedByAnother(_)) => {
                Err(refused("this machine's host ID is not listed in the cluster's owner.json".to_owned()))
            }
            Err(OwnershipError::Unclaimed { uri }) => {
                Err(refused(format!("{uri} does not exist, so the owner of these backups is unknown")))
            }
            Err(error @ (OwnershipError::Document { .. } | OwnershipError::Damaged(_))) => {
                Err(refused(error.to_string()))
            }
        }
    }
}

/// Whether a human at the terminal says yes to what was shown; where there is none, `--yes` must have been given.
pub async fn confirm_change(
    out: &mut (dyn Write + Send),
    is_yes: bool,
    question: &str,
    cancel: &CancellationToken,
) -> Result<(), ArchiveError> {
    if is_yes {
        return Ok(());
    }
    if !io::stdin().is_terminal() {
        return Err(ArchiveError::Refused(
            "there is no terminal to ask for confirmation: pass --yes to continue".to_owned(),
        ));
    }
    ask(out, question, || io::stdin().lock(), cancel).await
}

async fn ask<R: BufRead>(
    out: &mut (dyn Write + Send),
    question: &str,
    answers: impl FnOnce() -> R + Send + 'static,
    cancel: &CancellationToken,
) -> Result<(), ArchiveError> {
    write!(out, "{question} [yes/no] ")?;
    out.flush()?;
    let (sender, answer) = oneshot::channel();
    // A thread that nobody waits for: the runtime ends with its own threads only, and so with an answer that may never
    // come.
    std::thread::spawn(move || {
        let mut line = String::new();
        let _ = sender.send(answers().read_line(&mut line).map(|_| line));
    });
    let refused = || ArchiveError::Refused("nothing was changed".to_owned());
    let line = tokio::select! {
        biased;
        () = cancel.cancelled() => {
            writeln!(out)?;
            return Err(refused());
        }
        line = answer => line.map_err(io::Error::other)??,
    };
    if line.trim() == "yes" { Ok(()) } else { Err(refused()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A terminal at which nobody types.
    struct SilentTerminal;

    impl io::Read for SilentTerminal {
        fn read(&mut self, _: &mut [u8]) -> io::Result<usize> {
            loop {
                std::thread::park();
            }
        }
    }

    #[test]
    fn a_question_ends_with_the_command_although_nobody_answers() {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let cancel = CancellationToken::new();
        let stop = cancel.clone();
        let asked = runtime.block_on(async {
            tokio::spawn(async move {
                tokio::time::sleep(Duration::from_millis(20)).await;
                stop.cancel();
            });
            ask(&mut io::sink(), "Delete?", || io::BufReader::new(SilentTerminal), &cancel).await
        });
        // It waits for the threads of its own.
        drop(runtime);
        assert!(matches!(asked, Err(ArchiveError::Refused(_))), "{asked:?}");
    }

    #[tokio::test]
    async fn only_yes_is_yes() {
        for (typed, is_yes) in [("yes\n", true), ("y\n", false), ("\n", false), ("", false)] {
            let asked = ask(&mut io::sink(), "Delete?", move || typed.as_bytes(), &CancellationToken::new()).await;
            assert_eq!(asked.is_ok(), is_yes, "{typed:?}");
        }
    }
}
