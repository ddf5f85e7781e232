//! Writes that land in the store while whoever wrote hears an error. What counts is what is read back.

use anyhow::{Result, bail, ensure};
use lifeboat_e2e::bucket::files_below;
use lifeboat_e2e::restores::OrderedRestore;
use lifeboat_testbed::{RequestKind, StoreFault, TestbedNode};

use super::{PATIENT, RestoreMatrix, RestoreOutcome};

const LOST: &str = "every answer of the store to writes is lost";

impl RestoreMatrix<'_> {
    /// From here on every write of a kind lands, and no answer comes.
    pub fn lose_answers(&self, kind: RequestKind) {
        self.front.set(StoreFault::ErrButLand.on(kind));
    }

    /// Answers come again; a row for those that were lost, in a restore that ended like this.
    pub fn see_answers_lost(&mut self, written: &str, (outcome, outage): RestoreOutcome) -> Result<()> {
        ensure!(self.front.happened() > 0, "no answer was lost: {:?}", self.front.seen());
        self.front.set(StoreFault::Healthy);
        self.row(LOST, written, (outcome, "AllNew"), outage);
        Ok(())
    }

    /// Nobody hears that the order was written, nor its slot, nor any mark.
    pub async fn nobody_hears(&mut self) -> Result<()> {
        let before = self.before().await?;
        let all = self.all();
        let ordered = self.order_typed_again(all[0]).await?;
        self.lose_answers(RequestKind::WriteMark);
        for node in &all[1..] {
            self.restores.join(node, &ordered.code).await?.done()?;
        }
        let (outcome, outage) = self.end(&all, &ordered, &before).await?;
        self.see_answers_lost("every mark", (outcome, outage))?;
        self.row(LOST, "the order, then its slot; the command is repeated", (outcome, "AllNew"), outage);
        Ok(())
    }

    /// The command that orders fails, although what it wrote is there. Typed again, it goes on with the same restore.
    async fn order_typed_again(&self, node: &TestbedNode) -> Result<OrderedRestore> {
        let slots = self.slots();
        for kind in [RequestKind::WriteOrder, RequestKind::WriteSlot] {
            self.front.set(StoreFault::ErrButLand.on(kind).times(1));
            let Err(error) = self.restores.order(node, &PATIENT).await else { bail!("{kind:?}: nobody was told") };
            let words = format!("{error:#}");
            ensure!(self.front.happened() == 1 && words.contains("exit code 1 "), "{kind:?}: {words}");
        }
        self.front.set(StoreFault::Healthy);
        let ordered = self.restores.order(node, &PATIENT).await?;
        ensure!(self.slots() == slots + 1, "it was ordered more than once");
        Ok(ordered)
    }

    /// Orders that ever counted.
    fn slots(&self) -> usize {
        let bucket = self.masters().bed.s3().bucket_dir("backups");
        files_below(&bucket).iter().filter(|path| path.to_string_lossy().contains("/restores/active/")).count()
    }
}
