//! Masters whose etcd keeps its WAL beside its data: two directories change places, one after the other, and a kill may
//! come between.

use anyhow::{Context, Result, ensure};
use lifeboat_e2e::masters::{MANIFESTS_OFF, VOLUME};

use super::called_off::START_ALONE;
use super::killed::owned;
use super::{MEMBER_NEW, RestoreMatrix};

/// Where the WAL lies then.
const WAL: &str = "/var/lib/etcd/wal";
/// What etcd's manifest says, and what it says besides.
const ARGUMENTS: [&str; 2] = ["    - --data-dir=/var/lib/etcd\n", "    - --wal-dir=/var/lib/etcd/wal\n"];

impl RestoreMatrix<'_> {
    /// Killed around the exchange of the WAL, there and back.
    pub async fn wal_apart(&mut self) -> Result<()> {
        self.move_wal().await?;
        let there = [
            owned(&["Before(Exchange { tree: Wal, to: New })"]),
            owned(&["After(Exchange { tree: Wal, to: New })"]),
            owned(&[MEMBER_NEW, "After(Exchange { tree: Member, to: New })"]),
        ];
        self.killed(&there).await?;
        let back = [
            owned(&["Before(Exchange { tree: Wal, to: Old })"]),
            owned(&["After(Exchange { tree: Member, to: Old })", "After(Exchange { tree: Wal, to: Old })"]),
        ];
        self.call_off(START_ALONE, &back).await.map(drop)
    }

    /// Has every etcd keep its WAL apart.
    async fn move_wal(&self) -> Result<()> {
        let masters = self.masters();
        let [data, wal] = ARGUMENTS;
        let both = format!("{data}{wal}");
        masters.stop_all().await?;
        for node in masters.nodes() {
            let (from, to) = (node.path(VOLUME).join("member/wal"), node.path(WAL));
            std::fs::rename(&from, &to).with_context(|| from.display().to_string())?;
            let manifest = node.path(MANIFESTS_OFF).join("etcd.yaml");
            let text = std::fs::read_to_string(&manifest)?;
            ensure!(text.matches(data).count() == 1, "{text}");
            std::fs::write(&manifest, text.replace(data, &both))?;
        }
        masters.start_etcd().await?;
        masters.start_api().await
    }
}
