//! Clusters as people have them, each with something that is no fault and kept a restore from going well once: alarms
//! and users in the backup, a second etcd, IPv6, data that fills the quota. And a step that never goes well.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use lifeboat_e2e::etcd::connect;
use lifeboat_e2e::restores::{ENDS, HostRestores, LOCATION, OrderedRestore};
use lifeboat_e2e::stock_tools::wear_out_tools;

use super::manifests::{SERVES, by_ipv6_loopback, change, keep_events_apart};
use super::states::{AS_ROOT, enable_users, let_back_up, while_corrupt};
use super::{PATIENT, RestoreMatrix};

/// Long before [`LONG`] is over, also on a busy machine.
const AT_ONCE: Duration = Duration::from_secs(300);
const LONG: [&str; 2] = ["--stage-seconds", "1800"];
/// Values beside which little else is in the database: of so many bytes, so many.
const FILLING: (usize, usize) = (1 << 20, 120);

/// What is restored, and the names that come back with it.
type BackedUp<'m> = (HostRestores<'m>, Vec<String>);

impl<'m> RestoreMatrix<'m> {
    /// All go on as they were as soon as that is plain, and the master says why.
    pub async fn always_fails(&mut self) -> Result<()> {
        let before = self.before().await?;
        let all = self.all();
        wear_out_tools(all[2])?;
        let begun = Instant::now();
        let ordered = self.restores.order_on_all(&LONG).await?;
        let (_, outage) = self.tend(&all, &ordered, AT_ONCE).await?;
        let took = begun.elapsed();
        let outcome = self.outcome(&before).await?;
        let standing = self.restores.standing(all[2], &ordered.id).await?;
        ensure!(standing["why"].to_string().contains("worn out"), "{standing:#}");
        ensure!(took < AT_ONCE && outage == 0, "{took:?}, the API was away for {outage} s");
        self.row("a step of one master always fails alike", "Stage", (outcome, "AllOld"), outage);
        Ok(())
    }

    pub async fn ipv6(&mut self) -> Result<()> {
        by_ipv6_loopback(self.all()[1]).await?;
        self.restored("a master's etcd and API server meet at [::1]").await
    }

    pub async fn events_apart(&mut self) -> Result<()> {
        let all = self.all();
        for node in &all {
            keep_events_apart(node).await?;
        }
        let running = || all.iter().map(|node| node.pod_pid("etcd-events")).collect::<Vec<_>>();
        let before = running();
        self.restored("every master has a second etcd, for events").await?;
        ensure!(before == running() && before.iter().all(Option::is_some), "{before:?}, {:?}", running());
        Ok(())
    }

    pub async fn alarmed(&mut self) -> Result<()> {
        let names = self.masters().created().await?;
        let taken = while_corrupt(self.masters(), self.back_up()).await?;
        self.restored_from((taken, names), "the backup was made under the alarm CORRUPT").await?;
        let alarms = self.masters().bed.etcdctl(self.all()[0], &["alarm", "list"]).await?;
        ensure!(alarms.trim().is_empty(), "{alarms}");
        Ok(())
    }

    /// They come back with the backup, and the new etcd asks who it is that looks after it.
    pub async fn with_users(&mut self) -> Result<()> {
        let names = self.masters().created().await?;
        enable_users(self.masters()).await?;
        let_back_up(self.masters()).await?;
        let taken = self.back_up().await?;
        self.forget_users().await?;
        self.restored_from((taken, names), "etcd has users").await
    }

    /// etcd takes it, and the plan says beforehand what to raise.
    pub async fn filled(&mut self) -> Result<()> {
        let all = self.all();
        let mut client = connect(all[0]).await?;
        let (size, count) = FILLING;
        for number in 0..count {
            client.put(format!("filling/{number}"), vec![b'x'; size], None).await?;
        }
        // Members fill files of different sizes with the same data. Nine tenths are taken on the one with the largest.
        let mut largest = 0;
        for node in &all {
            largest = largest.max(connect(node).await?.status().await?.db_size());
        }
        let quota = largest / 9 * 10;
        let flag = format!("    - --quota-backend-bytes={quota}\n");
        let names = self.masters().created().await?;
        let taken = self.back_up().await?;
        for node in &all {
            change(node, "etcd", |text| text.replace("    - etcd\n", &format!("    - etcd\n{flag}"))).await?;
            self.masters().bed.etcd_healthy(SERVES).await?;
        }
        let plan = taken.start(all[0], &["-o", "json"]).await?.done()?.json()?;
        ensure!(plan["warnings"].to_string().contains("--quota-backend-bytes"), "{plan:#}");
        self.restored_from((taken, names), "the data fills etcd's quota").await
    }

    pub async fn back_up(&self) -> Result<HostRestores<'m>> {
        HostRestores::back_up_to(self.masters(), LOCATION, "restores", &self.front.endpoint).await
    }

    /// Restores from another backup than all others, this once.
    async fn restored_from(&mut self, backed_up: BackedUp<'m>, fault: &str) -> Result<()> {
        let (restores, names) = backed_up;
        let usual = (std::mem::replace(&mut self.restores, restores), std::mem::replace(&mut self.names, names));
        let ended = self.restored(fault).await;
        (self.restores, self.names) = usual;
        ended
    }

    /// A restore that must go well.
    async fn restored(&mut self, fault: &str) -> Result<()> {
        self.serve().await?;
        let before = self.before().await?;
        let ordered: OrderedRestore = self.restores.order_on_all(&PATIENT).await?;
        let (_, outage) = self.tend(&self.all(), &ordered, ENDS).await?;
        // Whoever looks has no name there.
        self.forget_users().await?;
        let outcome = self.outcome(&before).await?;
        self.row(fault, "-", (outcome, "AllNew"), outage);
        Ok(())
    }

    /// Has etcd ask nobody who he is.
    async fn forget_users(&self) -> Result<()> {
        let first = self.all()[0];
        if self.masters().bed.etcdctl(first, &["auth", "status", AS_ROOT]).await.is_ok_and(|said| said.contains("true"))
        {
            self.masters().bed.etcdctl(first, &["auth", "disable", AS_ROOT]).await?;
        }
        Ok(())
    }

    async fn serve(&self) -> Result<()> {
        self.masters().bed.etcd_healthy(SERVES).await?;
        self.masters().bed.api_ready(SERVES).await
    }
}
