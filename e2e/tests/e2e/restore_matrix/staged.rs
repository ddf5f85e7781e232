//! What one master makes its new data with, and what becomes of it behind its back.

use std::os::unix::fs::PermissionsExt;

use anyhow::{Result, ensure};
use lifeboat_e2e::masters::VOLUME;

use super::{PATIENT, RestoreMatrix, SHORTEST};

/// A key in every database that is restored.
const KEY: &[u8] = b"/registry/configmaps/default/before";
/// Stands in for etcdutl. The first time that it restores, it is killed with all it started, as soon as there is a
/// database.
const MORTAL: &str = r#"#!/bin/sh
if [ "$2" = restore ] && [ -e "$0-lives" ]; then
  /bin/rm "$0-lives"
  "$0-itself" "$@" &
  while kill -0 $! && [ ! -e "$5/member/snap/db" ]; do :; done
  kill -KILL $! $$
fi
exec "$0-itself" "$@"
"#;

impl RestoreMatrix<'_> {
    /// What one master has staged becomes other data than that of all others, sound as it is, after it was proven.
    /// Either its etcd finds out and does not start beside theirs, or the masters do: it is never a mixture.
    pub async fn other_data(&mut self) -> Result<()> {
        let before = self.before().await?;
        let all = self.all();
        let ordered = self.order_killed("After(Stage)", &SHORTEST).await?;
        let database = all[2].path(VOLUME).join("lifeboat").join(&ordered.id).join("new/member/snap/db");
        let mut bytes = std::fs::read(&database)?;
        let places: Vec<usize> =
            bytes.windows(KEY.len()).enumerate().filter(|(_, window)| *window == KEY).map(|(at, _)| at).collect();
        ensure!(!places.is_empty(), "{} holds no such key", database.display());
        for at in places {
            bytes[at + KEY.len() - 1] = b'a';
        }
        std::fs::write(&database, bytes)?;
        let (outcome, outage) = self.end(&all, &ordered, &before).await?;
        self.row("one master staged other data", "After(Stage)", (outcome, "AllOld"), outage);
        ensure!(outage > 0, "it was found out before anything ran, and this test is about what happens then");
        Ok(())
    }

    /// etcd's own tool dies while it writes the new data of one master. It is done again, whole.
    pub async fn tool_killed(&mut self) -> Result<()> {
        let before = self.before().await?;
        let all = self.all();
        let tool = all[2].path("/opt/lifeboat/tools").join(self.line.name()).join("etcdutl");
        let beside = |name: &str| tool.with_file_name(format!("etcdutl-{name}"));
        std::fs::rename(&tool, beside("itself"))?;
        std::fs::write(&tool, MORTAL)?;
        std::fs::set_permissions(&tool, std::fs::Permissions::from_mode(0o755))?;
        std::fs::write(beside("lives"), "")?;
        let ordered = self.restores.order_on_all(&PATIENT).await?;
        let (outcome, outage) = self.end(&all, &ordered, &before).await?;
        ensure!(!beside("lives").exists(), "it was never killed");
        std::fs::rename(beside("itself"), &tool)?;
        self.row("etcdutl killed (SIGKILL) while it writes", "Stage", (outcome, "AllNew"), outage);
        Ok(())
    }
}
