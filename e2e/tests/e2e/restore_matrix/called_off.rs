//! Restores that are called off on one master while the executor of another is dead, and kills on the way back.

use anyhow::Result;

use super::killed::{moments, owned};
use super::writers::ClientWriters;
use super::{MEMBER_NEW, RestoreMatrix, RestoreOutcome};

/// Before the new etcd runs: everything is stopped, and all data exchanged.
pub const START_ALONE: &str = "Before(StartAlone { clients: Loopback })";
/// From here on a master does nothing without the decision.
pub const IN_DOUBT: &str = "Recorded(IntendVerified)";
/// When a master is dead while another one calls the restore off.
pub const CALLED_OFF: [&str; 7] =
    ["Before(Stage)", "Before(SaveManifests)", "Before(Hold)", "Before(StopEtcd)", MEMBER_NEW, START_ALONE, IN_DOUBT];
/// Effects on the way back, in their order.
const BACK: [&str; 4] = ["StopEtcd", "Exchange { tree: Member, to: Old }", "StartAll", "DiscardStaging"];
/// No row waits for the staging timeout, and on a busy machine the nodes need more than a minute to join.
const TIMEOUTS: [&str; 4] = ["--stage-seconds", "240", "--outage-seconds", "60"];
const FAULT: &str = "cancelled while another master's executor is dead";

impl RestoreMatrix<'_> {
    /// One master's executor is dead at a moment, the restore is called off on another, then the dead one goes on.
    pub async fn called_off(&mut self, moment: &str) -> Result<()> {
        let (outcome, outage) = self.call_off(moment, &[]).await?;
        self.row(FAULT, moment, (outcome, "AllOld"), outage);
        Ok(())
    }

    /// On the way back the others are killed too. Meanwhile clients write through every API server for as long as it
    /// serves, and all that was acknowledged is there afterwards.
    pub async fn killed_on_the_way_back(&mut self, writers: ClientWriters) -> Result<()> {
        let first = [moments("Before", &BACK), owned(&["Recorded(Left { reason: PeerLeft })"])].concat();
        let second = owned(&["Recorded(Left { reason: Cancelled })"]);
        let (outcome, outage) = self.call_off(START_ALONE, &[first, second]).await?;
        self.row(FAULT, START_ALONE, (outcome, "AllOld"), outage);
        writers.see_all_kept(&self.masters().bed).await?;
        self.row(
            "clients write until the API is stopped",
            "then the restore is cancelled",
            (outcome, "AllOld"),
            outage,
        );
        Ok(())
    }

    /// The last master is dead at `moment`, and the second calls the restore off; the first masters are killed at
    /// moments of `back`.
    pub async fn call_off(&mut self, moment: &str, back: &[Vec<String>]) -> Result<RestoreOutcome> {
        let before = self.before().await?;
        let all = self.all();
        let second = all[1];
        let ordered = self.order_killed(moment, &TIMEOUTS).await?;
        if moment == IN_DOUBT {
            self.restores.wait_in_doubt(second, &ordered.id).await?;
        }
        for (node, list) in all.iter().zip(back) {
            self.restores.crash_at(node, list)?;
        }
        self.restores.lifeboat(second, &["restore", "cancel"]).await?.done()?;
        let (outcome, outage) = self.end(&all, &ordered, &before).await?;
        self.note_kills("executor killed (SIGKILL) during a rollback", back, (outcome, "AllOld"), outage);
        Ok((outcome, outage))
    }
}
