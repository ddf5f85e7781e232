//! `restore decide`: ends a restore that is in doubt because the location does not come back, from the journals of all
//! masters or from a copy of the decision (docs/restore-protocol.md).

use std::io::Write;
use std::path::PathBuf;

use lifeboat_crds::NodeName;
use lifeboat_crds::journal::JournalRecord;
use lifeboat_executor::SealedOrder;
use lifeboat_master::data_volume::journal::JournalFile;
use lifeboat_master::host::shell_words::shell_word;
use lifeboat_master::node::NodeArguments;
use lifeboat_master::waits::{EXECUTOR_ANSWERS_WITHIN, wait_until};
use lifeboat_protocol::manual_decision::JournalJudgement;
use lifeboat_restore::host_restores::HostRestoreError;
use lifeboat_restore::host_restores::administrator::{self, SURRENDER};
use lifeboat_restore::host_restores::launch::is_running;
use lifeboat_restore::host_restores::local_status::{LocalRestoreStatus, only_open};
use lifeboat_restore::host_restores::manual_decision::ManualDecision;
use lifeboat_restore::host_restores::restore_host::{RestoreHost, discover_restore_host};

use super::restore_selector::RestoreSelector;

/// Flags of `restore decide`.
#[derive(Debug, clap::Args)]
#[command(group = clap::ArgGroup::new("what").required(true).args(["surrender", "journals", "decision"]))]
pub struct DecideArguments {
    /// Step 1, on every node: stop the automatic decision, and print the path of this node's journal, which the next
    /// step needs. This does not cancel the restore.
    #[arg(long)]
    surrender: bool,
    /// The journal of another control-plane node, copied after you ran --surrender there. Repeat it for each of the
    /// other nodes.
    #[arg(long = "journal", value_name = "NODE=FILE", value_parser = parse_journal)]
    journals: Vec<(NodeName, PathBuf)>,
    /// A copy of decision.json, from the bucket or from another node. With this flag, no journals are needed.
    #[arg(long, value_name = "FILE")]
    decision: Option<PathBuf>,
    #[command(flatten)]
    which: RestoreSelector,
    #[command(flatten)]
    site: NodeArguments,
}

fn parse_journal(text: &str) -> Result<(NodeName, PathBuf), String> {
    match text.split_once('=') {
        Some((node, path)) if !node.is_empty() && !path.is_empty() => Ok((NodeName(node.to_owned()), path.into())),
        Some(_) | None => Err("use the format NODE=FILE".to_owned()),
    }
}

pub async fn run(arguments: DecideArguments, out: &mut (dyn Write + Send)) -> Result<(), HostRestoreError> {
    let DecideArguments { surrender, journals, decision, which, site } = arguments;
    let site = discover_restore_host(site).await?;
    let standing = only_open(&site, which.id()?.as_ref())?;
    let sealed = standing.directory.read(&site.name)?;
    if surrender {
        return hand_over(&site, &standing, out).await;
    }
    let brought = ManualDecision::of(standing.directory.root());
    let judgement = if let Some(file) = &decision {
        JournalJudgement::Tell(brought.keep_decision(&sealed, file)?)
    } else {
        for (node, file) in &journals {
            brought.keep_journal(&sealed, node, file)?;
        }
        brought.judge_with(&sealed, (&site.name, &standing.directory.journal()))?
    };
    match judgement {
        JournalJudgement::Tell(word) => {
            match word.verdict() {
                Some(verdict) => writeln!(
                    out,
                    "{verdict}. This node applies that decision, and writes it to the location once the location is \
                     reachable again. Repeat this command on every other control-plane node, with the same journals"
                )?,
                None => writeln!(
                    out,
                    "the restore cannot be decided manually: both a commit and a rollback may have been sent to the \
                     location, and only the location records which one is valid. This node's executor resumes, and \
                     waits until the location is reachable"
                )?,
            }
            Ok(())
        }
        refused @ (JournalJudgement::Missing(_)
        | JournalJudgement::NotSurrendered(_)
        | JournalJudgement::Contradiction) => {
            brought.forget()?;
            Err(HostRestoreError::Refused(words_of(&refused, &sealed)))
        }
    }
}

fn words_of(judgement: &JournalJudgement, sealed: &SealedOrder) -> String {
    match judgement {
        JournalJudgement::Missing(seats) => format!(
            "the journals of {} are missing: run `lifeboat restore decide --surrender` there, copy each journal to \
             this node, and pass --journal NODE=FILE for each",
            sealed.name_members(seats)
        ),
        JournalJudgement::NotSurrendered(seats) => format!(
            "{} may still write a decision: run `lifeboat restore decide --surrender` there first, and copy the \
             journal after that",
            sealed.name_members(seats)
        ),
        JournalJudgement::Contradiction => {
            "one journal shows that the restore was committed, another that it was rolled back: do not start etcd or \
             the API server on any node; see \"Damage\" in docs/restore-protocol.md"
                .to_owned()
        }
        JournalJudgement::Tell(_) => String::new(),
    }
}

/// Surrenders the journal of this master: by its executor where one runs, else by this command.
async fn hand_over(
    site: &RestoreHost,
    standing: &LocalRestoreStatus,
    out: &mut (dyn Write + Send),
) -> Result<(), HostRestoreError> {
    let directory = &standing.directory;
    let journal = directory.journal();
    let is_surrendered = || directory.summary().map(|summary| summary.is_some_and(|summary| summary.surrendered));
    if is_running(directory.root())? {
        administrator::write_administrator_request(directory.root(), SURRENDER)?;
        if !wait_until(EXECUTOR_ANSWERS_WITHIN, is_surrendered).await? {
            return Err(HostRestoreError::GoesOn(
                "the executor has not given up its right to decide yet: it does so only once the restore is IN DOUBT; \
                 see `lifeboat restore describe`"
                    .to_owned(),
            ));
        }
    } else if !is_surrendered()? {
        JournalFile::open(directory.root())?.append(JournalRecord::Surrendered)?;
    }
    writeln!(
        out,
        "{} will no longer write a decision. Copy {} to the node on which you decide, and run this command there: \
         lifeboat restore decide --journal {}=FILE …",
        site.name,
        journal.display(),
        shell_word(&site.name.0)
    )?;
    Ok(())
}
