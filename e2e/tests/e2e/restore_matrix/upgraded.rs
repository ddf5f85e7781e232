//! A snapshot of the minor version before that of the etcds that are to run it.

use anyhow::{Context, Result, ensure};
use lifeboat_e2e::masters::MANIFESTS_OFF;
use lifeboat_e2e::restores::ENDS;
use lifeboat_testbed::{EtcdLine, TestbedNode};

use super::{PATIENT, RestoreMatrix};

impl RestoreMatrix<'_> {
    /// All masters get the next version of etcd, one after the other, and go back to what the last one wrote.
    pub async fn older_snapshot(&mut self) -> Result<()> {
        let next = EtcdLine::ALL.into_iter().skip_while(|line| *line != self.line).nth(1).context("no newer etcd")?;
        for node in self.all() {
            self.upgrade(node, next).await?;
        }
        let before = self.before().await?;
        let ordered = self.restores.order_on_all(&PATIENT).await?;
        let (outcome, outage) = self.end(&self.all(), &ordered, &before).await?;
        self.row("the snapshot is one minor version older than etcd", "-", (outcome, "AllNew"), outage);
        Ok(())
    }

    /// As `kubeadm upgrade` does it, but that there are no images: the program is another one.
    async fn upgrade(&self, node: &TestbedNode, next: EtcdLine) -> Result<()> {
        node.stop_pod("etcd").await?;
        let manifest = node.path(MANIFESTS_OFF).join("etcd.yaml");
        let mut text = std::fs::read_to_string(&manifest)?;
        for (old, new) in [
            ("\n    - etcd\n".to_owned(), format!("\n    - /opt/lifeboat/tools/{next}/etcd\n")),
            (format!("/etcd:{}.", self.line), format!("/etcd:{next}.")),
        ] {
            ensure!(text.matches(&old).count() == 1, "{old:?}: {text}");
            text = text.replace(&old, &new);
        }
        std::fs::write(&manifest, text)?;
        node.start_pod("etcd").await?;
        self.masters().bed.etcd_healthy(ENDS).await
    }
}
