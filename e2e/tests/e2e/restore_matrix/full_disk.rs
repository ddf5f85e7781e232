//! A master whose data volume has no room for a second database.

use anyhow::{Context, Result, ensure};
use lifeboat_e2e::masters::{MasterCommandOutput, VOLUME};
use lifeboat_e2e::restores::ENDS;
use lifeboat_testbed::TestbedNode;

use super::{RestoreMatrix, SHORTEST};

/// What stays free: enough to download the snapshot, and not for the data made from it, whose WAL alone takes 128 MiB.
const FREE: u64 = 130 << 20;

impl<'m> RestoreMatrix<'m> {
    /// From here on the last master keeps its data on a small disk.
    pub async fn no_room(&mut self) -> Result<()> {
        let all = self.all();
        self.fill_disk(all[2]).await?;
        self.stages_without_room(&all).await
    }

    /// The last one finds out while it stages. It says what is missing and leaves nothing behind, and all go on as they
    /// were.
    async fn stages_without_room(&mut self, all: &[&'m TestbedNode]) -> Result<()> {
        let third = all[2];
        let before = self.before().await?;
        let ordered = self.restores.order_on_all(&SHORTEST).await?;
        let (outcome, outage) = self.end(all, &ordered, &before).await?;
        let standing = self.restores.standing(third, &ordered.id).await?;
        let why = standing["why"].as_str().unwrap_or_default();
        println!("{why}");
        ensure!(why.contains(VOLUME) && why.contains("lifeboat restore cleanup"), "{standing:#}");
        ensure!(outage == 0, "something was stopped for a restore that could not be");
        let directory = third.live_path(VOLUME).join("lifeboat").join(&ordered.id);
        for left in ["new", "snapshot.db", "snapshot.db.part"] {
            ensure!(!directory.join(left).exists(), "{left} is still there");
        }
        self.row("a master has no room for the new data", "Stage", (outcome, "AllOld"), outage);
        Ok(())
    }

    /// Moves a master's data onto a file system of its own, and fills that but for [`FREE`].
    async fn fill_disk(&self, node: &TestbedNode) -> Result<()> {
        const KEPT: &str = "/run/lifeboat/member";
        let masters = self.masters();
        let run = async |program: &str, args: &[&str]| -> Result<MasterCommandOutput> {
            masters.run_program(node, program, args).await?.done().with_context(|| program.to_owned())
        };
        let member = format!("{VOLUME}/member");
        node.stop_pod("etcd").await?;
        run("cp", &["--archive", &member, KEPT]).await?;
        node.mount_tmpfs(VOLUME, "1g").await?;
        run("chmod", &["700", VOLUME]).await?;
        run("mv", &[KEPT, &member]).await?;
        node.start_pod("etcd").await?;
        masters.bed.etcd_healthy(ENDS).await?;
        let said = run("df", &["--output=avail", "--block-size=1", VOLUME]).await?;
        let free: u64 = said.out.lines().nth(1).context("df says nothing")?.trim().parse()?;
        let taken = free.saturating_sub(FREE).to_string();
        run("fallocate", &["--length", &taken, &format!("{VOLUME}/full")]).await?;
        Ok(())
    }
}
