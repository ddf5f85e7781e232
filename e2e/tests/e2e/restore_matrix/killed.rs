//! Executors that are killed on the way to new data: at moments that are named beforehand, or once the restore has
//! drawn their words.

use std::os::unix::fs::MetadataExt;
use std::path::Path;

use anyhow::{Context, Result, bail};
use lifeboat_crds::journal::{ExchangedInodes, Journal, JournalRecord, decode};
use lifeboat_crds::mark::{Outcome, ServedFacts};
use lifeboat_e2e::masters::VOLUME;
use lifeboat_e2e::restores::{ENDS, OrderedRestore};
use lifeboat_e2e::wait::eventually;
use lifeboat_testbed::{ManagedProcess, TestbedNode};

use super::{PATIENT, RestoreMatrix, RestoreOutcome};

/// Effects on the way to new data, in their order. The kubelet is restarted before etcd starts alone, and so never for
/// itself (`RestartKubelet`).
const FORWARD: [&str; 11] = [
    "Stage",
    "SaveManifests",
    "Hold",
    "StopControlPlane",
    STOP_ETCD,
    "EndStrangers",
    "TakeLocks",
    "Exchange { tree: Member, to: New }",
    "StartAlone { clients: Loopback }",
    "StartAll",
    "LockOld",
];
/// The kubelet ends etcd too, as soon as its manifest is gone: where an executor was dead meanwhile there may be
/// nothing left to stop.
const STOP_ETCD: &str = "StopEtcd";
/// What the author of the order does besides.
const AUTHOR: [&str; 3] = ["Before(TakeSafetyBackup)", "After(TakeSafetyBackup)", "Recorded(Safety { taken: true })"];
/// What one master does for all, whoever comes first: each is to be killed there.
const ONE_FOR_ALL: [&str; 3] =
    ["Before(Tidy)", "After(Tidy)", "Recorded(Attempted { verdict: Commit, reason: AllVerified })"];
/// What every journal says on the way to new data, in words that are known before.
const RECORDED: [&str; 8] = [
    "Recorded(Staged)",
    "Recorded(IntendQuiesced)",
    "Recorded(IntendServed)",
    "Recorded(IntendVerified)",
    "Recorded(Learned { verdict: Commit, from: Store })",
    "Recorded(IntendObeyed)",
    "Recorded(Released)",
    "Recorded(Settled)",
];
const KILLED: &str = "executor killed (SIGKILL)";

impl RestoreMatrix<'_> {
    /// Killed before every effect, after every effect, after every record: a master each.
    pub async fn killed_everywhere(&mut self) -> Result<RestoreOutcome> {
        let lists = [
            [moments("Before", &FORWARD), owned(&AUTHOR), owned(&ONE_FOR_ALL)].concat(),
            [moments("After", &FORWARD), owned(&ONE_FOR_ALL)].concat(),
            [owned(&RECORDED), owned(&ONE_FOR_ALL)].concat(),
        ];
        let readers: Vec<ManagedProcess> =
            self.all()[..2].iter().map(|node| self.read_data(node)).collect::<Result<_>>()?;
        let ended = self.killed(&lists).await?;
        drop(readers);
        Ok(ended)
    }

    /// Somebody has a master's database open, as one who copies it: a stranger, who must go.
    fn read_data(&self, node: &TestbedNode) -> Result<ManagedProcess> {
        let script = format!("exec sleep 600 < {VOLUME}/member/snap/db");
        self.masters().bed.spawn_in(Some(node), "sh", &["-c", script.as_str()], &[], "reader")
    }

    /// A restore whose executors are killed at moments of every master's list. Gives its end, and how long the API was
    /// away.
    pub async fn killed(&mut self, lists: &[Vec<String>; 3]) -> Result<RestoreOutcome> {
        let before = self.before().await?;
        let all = self.all();
        for (node, list) in all.iter().zip(lists) {
            self.restores.crash_at(node, list)?;
        }
        let ordered = self.restores.order_on_all(&PATIENT).await?;
        let (outcome, outage) = self.end(&all, &ordered, &before).await?;
        self.note_kills(KILLED, lists, (outcome, "AllNew"), outage);
        Ok((outcome, outage))
    }

    /// A row for every moment of every master's list at which its executor was killed, and a note of those that never
    /// came.
    pub fn note_kills(
        &mut self,
        fault: &str,
        lists: &[Vec<String>],
        outcome: (&'static str, &'static str),
        outage: u64,
    ) {
        let (mut met, mut missed) = (Vec::new(), Vec::new());
        for (node, list) in self.all().into_iter().zip(lists) {
            let left = self.restores.crashes_left(node);
            self.restores.calm(node);
            for moment in list {
                let step = format!("{moment} on {}", node.name);
                if left.contains(moment) {
                    println!("never met: {step}");
                    missed.push((moment, step));
                } else {
                    met.push(moment);
                    self.row(fault, &step, outcome, outage);
                }
            }
        }
        let had_to_be_met = |moment: &String| {
            let was_done_by_another = ONE_FOR_ALL.contains(&moment.as_str()) && met.contains(&moment);
            !was_done_by_another && !moment.contains(STOP_ETCD)
        };
        let missed = missed.into_iter().filter(|(moment, _)| had_to_be_met(moment));
        self.never_met.extend(missed.map(|(_, step)| step));
    }

    /// The last master is killed after records that name what only the restore itself makes: inodes, hashes, its own
    /// id.
    pub async fn killed_after_what_is_drawn(&mut self) -> Result<()> {
        let before = self.before().await?;
        let all = self.all();
        let [first, _, third] = all.as_slice() else { unreachable!("three masters") };
        let ordered = self.order_killed("Recorded(Staged)", &PATIENT).await?;
        let volume = third.path(VOLUME);
        let inodes = ExchangedInodes {
            old_member: inode(&volume.join("member"))?,
            new_member: inode(&volume.join("lifeboat").join(&ordered.id).join("new/member"))?,
            wal: None,
        };
        self.killed_after(third, &ordered, &JournalRecord::IntendPrepared { inodes }).await?;
        self.killed_after(third, &ordered, &JournalRecord::IntendServed).await?;
        // The others are a quorum, and serve what this one is going to.
        let facts = self.served(first, &ordered).await?;
        self.killed_after(third, &ordered, &JournalRecord::Served { facts }).await?;
        let ended = JournalRecord::Ended { restore_id: ordered.id.parse()?, outcome: Outcome::Committed };
        self.killed_after(third, &ordered, &ended).await?;
        let (outcome, outage) = self.end(&all, &ordered, &before).await?;
        for record in ["IntendPrepared", "Served", "Ended"] {
            let step = format!("Recorded({record}) on {}", third.name);
            self.row(KILLED, &step, (outcome, "AllNew"), outage);
        }
        Ok(())
    }

    /// Starts the executor of a master again, which is dead, and waits until it has recorded this and died.
    async fn killed_after(&self, node: &TestbedNode, ordered: &OrderedRestore, record: &JournalRecord) -> Result<()> {
        self.restores.crash_at(node, &[format!("Recorded({record:?})")])?;
        self.restores.join(node, &ordered.code).await?.done()?;
        self.wait_killed(node, ordered).await.with_context(|| format!("{record:?}"))
    }

    /// What the journal of a master says that its restored etcd holds.
    async fn served(&self, node: &TestbedNode, ordered: &OrderedRestore) -> Result<ServedFacts> {
        let journal = node.path(VOLUME).join("lifeboat").join(&ordered.id).join("journal");
        eventually(&format!("a restored etcd on {}", node.name), ENDS, async || {
            let Journal::Entries { entries, good: _ } = decode::<JournalRecord>(&std::fs::read(&journal)?)? else {
                bail!("another version wrote this journal")
            };
            let facts = entries.iter().find_map(|entry| match &entry.record {
                JournalRecord::Served { facts } => Some(*facts),
                _ => None,
            });
            Ok(facts)
        })
        .await
    }
}

fn inode(path: &Path) -> Result<u64> {
    Ok(std::fs::metadata(path).with_context(|| path.display().to_string())?.ino())
}

pub fn moments(when: &str, effects: &[&str]) -> Vec<String> {
    effects.iter().map(|effect| format!("{when}({effect})")).collect()
}

pub fn owned(moments: &[&str]) -> Vec<String> {
    moments.iter().map(|moment| (*moment).to_owned()).collect()
}
