//! The store is away, or a master is: who need not ask anybody goes back in time, whatever becomes of the store.

use std::ops::Range;
use std::time::Duration;

use anyhow::{Result, ensure};
use lifeboat_crds::mark::Reason;
use lifeboat_e2e::restores::{ENDS, OrderedRestore};
use lifeboat_e2e::steps::text;
use lifeboat_e2e::wording::{assert_wording, leading_parts};
use lifeboat_testbed::TestbedNode;
use serde_json::Value;

use super::called_off::IN_DOUBT;
use super::{RestoreMatrix, SHORTEST};

/// How long masters are without API before they give up by themselves, as [`SHORTEST`] says.
const OUTAGE: Duration = Duration::from_secs(60);
/// And how much longer it takes them until all runs again and is written down. A look at a store that hangs takes ten
/// seconds: one before the time is seen to be over, two on the way back. The API server and what needs it wait up to
/// twenty seconds each for other masters.
const BACK_WITHIN: Duration = Duration::from_secs(75);

/// What breaks, and is mended once all are as far as they come without.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BrokenLink {
    Store,
    /// The last master's cable.
    Master,
    /// The last master's way to the store, and no other.
    Way,
}

impl BrokenLink {
    const fn words(self) -> &'static str {
        match self {
            Self::Store => "the store is away for all",
            Self::Master => "one master is cut off from all",
            Self::Way => "the store is away for one master",
        }
    }
}

impl RestoreMatrix<'_> {
    /// Something breaks while the last master's executor is dead at `moment`, and then goes on. The masters of
    /// `by_themselves` end as expected before it is mended, and in time.
    pub async fn broken(
        &mut self,
        what: BrokenLink,
        moment: &str,
        (expected, by_themselves): (&'static str, Range<usize>),
    ) -> Result<()> {
        let before = self.before().await?;
        let all = self.all();
        let third = all[2];
        let ordered = self.order_killed(moment, &SHORTEST).await?;
        self.set_broken(what, true).await?;
        let ended = async {
            self.restores.join(third, &ordered.code).await?.done()?;
            self.ends_without(&all[by_themselves], &ordered, expected).await?;
            if moment == IN_DOUBT { self.see_doubt(third, &ordered).await } else { Ok(()) }
        }
        .await;
        self.set_broken(what, false).await?;
        ended?;
        let (outcome, outage) = self.end(&all, &ordered, &before).await?;
        self.row(what.words(), moment, (outcome, expected), outage);
        Ok(())
    }

    async fn set_broken(&self, what: BrokenLink, is_broken: bool) -> Result<()> {
        let (bed, third) = (&self.masters().bed, &self.masters().nodes()[2]);
        match (what, is_broken) {
            (BrokenLink::Store, true) => bed.disconnect_s3(),
            (BrokenLink::Store, false) => bed.reconnect_s3(),
            (BrokenLink::Master, true) => bed.disconnect(third),
            (BrokenLink::Master, false) => bed.reconnect(third),
            (BrokenLink::Way, _) => {
                let port = self.front.endpoint.rsplit(':').next().unwrap_or_default();
                let action = if is_broken { "--insert" } else { "--delete" };
                let rule = ["--wait", action, "OUTPUT", "--protocol", "tcp", "--dport", port, "--jump", "DROP"];
                self.masters().run_program(third, "iptables", &rule).await?.done().map(drop)
            }
        }
    }

    /// These masters end the restore, run everything, and say why they went back, as long as what is broken is.
    async fn ends_without(&self, nodes: &[&TestbedNode], ordered: &OrderedRestore, expected: &str) -> Result<()> {
        let outcome = if expected == "AllOld" { "RolledBack" } else { "Committed" };
        let runs = |node: &TestbedNode| node.pod_pid("etcd").is_some() && node.pod_pid("kube-apiserver").is_some();
        let has_ended = |node: &TestbedNode, standing: &Value| standing["outcome"] == outcome && runs(node);
        self.tend_until(nodes, ordered, OUTAGE + BACK_WITHIN, has_ended).await?;
        if outcome == "Committed" {
            return Ok(());
        }
        let mut reasons = Vec::new();
        for node in nodes {
            reasons.push(self.restores.standing(node, &ordered.id).await?["why"].to_string());
        }
        let timeout = Reason::DeadlineExceeded.to_string();
        ensure!(reasons.iter().any(|why| why.contains(&timeout)), "{reasons:#?}");
        Ok(())
    }

    /// One that must not act without the decision says so, loudly, and runs no API server.
    async fn see_doubt(&self, node: &TestbedNode, ordered: &OrderedRestore) -> Result<()> {
        let is_loud = |standing: &Value| text(standing, "/progress/doing").contains("lifeboat restore decide");
        let standing =
            self.restores.wait_until(node, &ordered.id, "a master that says its doubt", ENDS, is_loud).await?;
        assert_wording("restore-in-doubt", &leading_parts(text(&standing, "/progress/doing"), 1));
        ensure!(node.pod_pid("kube-apiserver").is_none(), "an API server runs on undecided data");
        Ok(())
    }
}
