//! The store is away for good while masters are in doubt: people decide, from the journals of all.

use std::time::Duration;

use anyhow::Result;
use lifeboat_e2e::restores::{ENDS, OrderedRestore};
use lifeboat_e2e::wait::eventually;
use lifeboat_testbed::TestbedNode;
use serde_json::Value;

use super::called_off::IN_DOUBT;
use super::killed::owned;
use super::{RestoreMatrix, SHORTEST};

impl RestoreMatrix<'_> {
    /// All masters have verified or are about to, the store goes, and people decide from the journals.
    pub async fn decided_by_hand(&mut self) -> Result<()> {
        let before = self.before().await?;
        let all = self.all();
        let ordered = self.order_killed(IN_DOUBT, &SHORTEST).await?;
        for node in &all[..2] {
            self.restores.wait_in_doubt(node, &ordered.id).await?;
        }
        // One of those whose executors run dies with the journal in its hands.
        let surrendered = [owned(&["Recorded(Surrendered)"])];
        self.restores.crash_at(all[0], &surrendered[0])?;
        self.masters().bed.disconnect_s3()?;
        let decided = self.decide(&all, &ordered).await;
        let ended = match decided {
            Ok(()) => self.tend_without_store(&all, &ordered).await,
            Err(error) => Err(error),
        };
        self.masters().bed.reconnect_s3()?;
        ended?;
        let (outcome, outage) = self.end(&all, &ordered, &before).await?;
        self.row("the store is away for good, decided by hand", IN_DOUBT, (outcome, "AllOld"), outage);
        self.note_kills("executor killed (SIGKILL)", &surrendered, (outcome, "AllOld"), outage);
        Ok(())
    }

    async fn decide(&self, all: &[&TestbedNode], ordered: &OrderedRestore) -> Result<()> {
        let journal = format!("/var/lib/etcd/lifeboat/{}/journal", ordered.id);
        let copy = |of: &TestbedNode| format!("/var/lib/lifeboat/{}.journal", of.name);
        // Two are not enough, and neither is a journal that still moves.
        let lonely = self.restores.lifeboat(all[0], &["restore", "decide", "--journal", "nobody=/dev/null"]).await?;
        lonely.refused(&["nobody"])?;
        for node in all {
            // An executor that waits for the store hands over after that; the command says to say the same again.
            eventually("a journal that is handed over", ENDS, async || {
                let said = self.restores.lifeboat(node, &["restore", "decide", "--surrender"]).await?;
                if said.code == 3 { Ok(None) } else { said.done().map(Some) }
            })
            .await?;
        }
        for node in all {
            for other in all.iter().filter(|other| other.name != node.name) {
                std::fs::copy(other.path(&journal), node.path(copy(other)))?;
            }
        }
        for node in all {
            let journals: Vec<String> = all
                .iter()
                .filter(|other| other.name != node.name)
                .flat_map(|other| ["--journal".to_owned(), format!("{}={}", other.name, copy(other))])
                .collect();
            let args: Vec<&str> =
                ["restore", "decide"].into_iter().chain(journals.iter().map(String::as_str)).collect();
            self.restores.lifeboat(node, &args).await?.ended(0, &["Rollback"])?;
        }
        Ok(())
    }

    /// Starts executors again until every master has the old data back; what they owe the store they cannot pay yet.
    async fn tend_without_store(&self, nodes: &[&TestbedNode], ordered: &OrderedRestore) -> Result<()> {
        let is_back =
            |node: &TestbedNode, _: &Value| node.pod_pid("etcd").is_some() && node.pod_pid("kube-apiserver").is_some();
        self.tend_until(nodes, ordered, ENDS, is_back).await?;
        self.masters().bed.api_ready(Duration::from_secs(60)).await
    }
}
