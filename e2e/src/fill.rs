//! Fills etcd with objects about as large and as compressible as those of Kubernetes, or with noise.

use anyhow::{Context, Result};
use etcd_client::{Certificate, Client, ConnectOptions, Identity, TlsOptions, Txn, TxnOp};
use rand::rngs::SmallRng;
use rand::{Rng, SeedableRng};

use crate::cluster::TestCluster;

/// Values in one transaction. etcd allows 128; a request for each value would take minutes.
const BATCH: u64 = 64;
/// Bytes of a value: about an average Kubernetes object.
const VALUE: usize = 4096;

/// A value that compresses about as well as Kubernetes objects do: words from a small dictionary, and some noise.
fn object(random: &mut SmallRng) -> Vec<u8> {
    const WORDS: [&str; 12] = [
        "\"apiVersion\":\"v1\",",
        "\"metadata\":{",
        "\"labels\":{\"app\":\"",
        "\"uid\":\"",
        "\"resourceVersion\":\"",
        "containers",
        "image",
        "registry.example.org/",
        "status",
        "conditions",
        "lastTransitionTime",
        "2026-11-24T00:00:00Z",
    ];
    let mut text = Vec::with_capacity(VALUE + 64);
    while text.len() < VALUE {
        text.extend_from_slice(WORDS[random.random_range(0..WORDS.len())].as_bytes());
        if random.random_ratio(1, 3) {
            text.extend_from_slice(format!("{:016x}", random.random::<u64>()).as_bytes());
        }
    }
    text
}

/// A value that does not compress.
fn noise(random: &mut SmallRng) -> Vec<u8> {
    let mut bytes = vec![0; VALUE];
    random.fill(&mut bytes[..]);
    bytes
}

/// A client of the first master's etcd.
pub async fn connect(cluster: &TestCluster) -> Result<Client> {
    let node = &cluster.bed.nodes()[0];
    let read = |path: &str| std::fs::read(node.path(path)).with_context(|| path.to_owned());
    let tls = TlsOptions::new()
        .ca_certificate(Certificate::from_pem(read("/etc/kubernetes/pki/etcd/ca.crt")?))
        .identity(Identity::from_pem(
            read("/etc/kubernetes/pki/etcd/healthcheck-client.crt")?,
            read("/etc/kubernetes/pki/etcd/healthcheck-client.key")?,
        ));
    Ok(Client::connect([format!("https://{}:2379", node.ip)], Some(ConnectOptions::new().with_tls(tls))).await?)
}

/// Writes about `mib` MiB of objects below /registry/fill/.
pub async fn fill(cluster: &TestCluster, mib: u64) -> Result<()> {
    fill_with(cluster, mib, object).await
}

/// As [`fill`], but the archive is as large as what was written.
pub async fn fill_with_noise(cluster: &TestCluster, mib: u64) -> Result<()> {
    fill_with(cluster, mib, noise).await
}

async fn fill_with(cluster: &TestCluster, mib: u64, value: fn(&mut SmallRng) -> Vec<u8>) -> Result<()> {
    let mut client = connect(cluster).await?;
    let mut random = SmallRng::seed_from_u64(0);
    for batch in 0..mib * 1024 * 1024 / VALUE as u64 / BATCH {
        let put = |index: u64| {
            TxnOp::put(format!("/registry/fill/ns-{}/object-{index:08}", index % 97), value(&mut random), None)
        };
        let puts: Vec<TxnOp> = (batch * BATCH..(batch + 1) * BATCH).map(put).collect();
        client.txn(Txn::new().and_then(puts)).await?;
    }
    Ok(())
}
