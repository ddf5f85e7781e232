//! States of etcd itself that come back with a snapshot: alarms, and users.

use anyhow::{Context, Result};
use etcd_client::{AlarmAction, AlarmOptions, AlarmType};
use lifeboat_e2e::etcd::connect;
use lifeboat_e2e::masters::TestMasters;
use lifeboat_testbed::TestbedNode;

/// A client of etcd's that may do everything, where it has users.
pub const AS_ROOT: &str = "--user=root:secret";

/// Raises CORRUPT about a member, or about all with 0, as etcd does where it finds no majority for any data.
pub async fn raise_corrupt(node: &TestbedNode, member: u64) -> Result<()> {
    let mut options = AlarmOptions::new();
    options.with_member(member);
    connect(node).await?.alarm(AlarmAction::Activate, AlarmType::Corrupt, Some(options)).await?;
    Ok(())
}

/// Has a backup taken while etcd doubts one member, and all of them.
pub async fn while_corrupt<T>(masters: &TestMasters, back_up: impl Future<Output = Result<T>>) -> Result<T> {
    let second = masters.told(&masters.nodes()[1]).await?.member;
    while_raised(masters, &[second, 0], back_up).await
}

/// Has a backup taken while etcd doubts the first member alone.
pub async fn while_first_is_doubted<T>(masters: &TestMasters, back_up: impl Future<Output = Result<T>>) -> Result<T> {
    let first = masters.told(&masters.nodes()[0]).await?.member;
    while_raised(masters, &[first], back_up).await
}

async fn while_raised<T>(
    masters: &TestMasters,
    members: &[u64],
    back_up: impl Future<Output = Result<T>>,
) -> Result<T> {
    let first = &masters.nodes()[0];
    for member in members {
        raise_corrupt(first, *member).await?;
    }
    let taken = back_up.await;
    masters.bed.etcdctl(first, &["alarm", "disarm"]).await?;
    taken
}

/// Gives etcd users: root with a password, and the API server's certificate with every key, as it needs them.
pub async fn enable_users(masters: &TestMasters) -> Result<()> {
    let first = &masters.nodes()[0];
    let server = "kube-apiserver-etcd-client";
    for args in [
        &["user", "add", "root:secret"][..],
        &["user", "grant-role", "root", "root"],
        &["role", "add", "kubernetes"],
        &["role", "grant-permission", "kubernetes", "--prefix=true", "readwrite", ""],
        &["user", "add", server, "--no-password"],
        &["user", "grant-role", server, "kubernetes"],
        &["auth", "enable"],
    ] {
        masters.bed.etcdctl(first, args).await.with_context(|| args.join(" "))?;
    }
    Ok(())
}

/// Lets the API server's certificate do everything, as a backup needs it.
pub async fn let_back_up(masters: &TestMasters) -> Result<()> {
    let grant = ["user", "grant-role", "kube-apiserver-etcd-client", "root", AS_ROOT];
    masters.bed.etcdctl(&masters.nodes()[0], &grant).await.map(drop)
}
