//! Clients that write through every API server for as long as it takes anything, and remember what was acknowledged.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use k8s_openapi::api::core::v1::ConfigMap;
use kube::api::{ObjectMeta, PostParams};
use kube::{Api, Client};
use lifeboat_e2e::api::admin_config;
use lifeboat_testbed::Testbed;
use tokio::task::JoinSet;

/// Where they write: nothing else is compared there.
const NAMESPACE: &str = "kube-public";
/// What comes later is no answer.
const ANSWERS_WITHIN: Duration = Duration::from_secs(2);
/// Between two writes of a client: the processors are the restore's.
const PAUSE: Duration = Duration::from_millis(50);

/// What came of the writes of one client.
#[derive(Debug, Default)]
struct ClientWrites {
    acknowledged: Vec<String>,
    /// How many were acknowledged when the first one after them was refused.
    until_refused: Option<usize>,
}

impl ClientWrites {
    fn take(&mut self, name: String, is_acknowledged: bool) {
        if is_acknowledged {
            self.acknowledged.push(name);
        } else if !self.acknowledged.is_empty() {
            self.until_refused = self.until_refused.or(Some(self.acknowledged.len()));
        }
    }
}

/// Clients of all API servers, at work until they are dropped.
pub struct ClientWriters {
    writing: JoinSet<()>,
    noted: Vec<Arc<Mutex<ClientWrites>>>,
}

impl ClientWriters {
    pub async fn start(bed: &Testbed) -> Result<Self> {
        let (mut writing, mut noted) = (JoinSet::new(), Vec::new());
        for node in bed.nodes() {
            let mut config = admin_config(bed).await?;
            config.cluster_url = format!("https://{}:6443", node.ip).parse()?;
            // A write that landed unheard would be refused the second time.
            config.default_retry = false;
            let api = Api::namespaced(Client::try_from(config)?, NAMESPACE);
            let own = Arc::new(Mutex::new(ClientWrites::default()));
            writing.spawn(write(api, node.name.clone(), Arc::clone(&own)));
            noted.push(own);
        }
        Ok(Self { writing, noted })
    }

    /// Ends them. Each wrote until its API server was stopped, and nothing that was acknowledged is gone.
    pub async fn see_all_kept(mut self, bed: &Testbed) -> Result<()> {
        self.writing.shutdown().await;
        let listed = bed.kubectl(&["-n", NAMESPACE, "get", "configmaps", "-o", "name"]).await?;
        let there: BTreeSet<&str> = listed.lines().filter_map(|line| line.strip_prefix("configmap/")).collect();
        for noted in &self.noted {
            let noted = noted.lock().unwrap();
            let until = noted.until_refused.context("an API server took nothing, or was never away")?;
            let lost: Vec<&String> = noted.acknowledged.iter().filter(|name| !there.contains(name.as_str())).collect();
            ensure!(lost.is_empty(), "acknowledged and gone: {lost:?}");
            println!("{until} writes were acknowledged until the API was stopped, {} in all", noted.acknowledged.len());
        }
        Ok(())
    }
}

async fn write(api: Api<ConfigMap>, writer: String, noted: Arc<Mutex<ClientWrites>>) {
    for number in 0_u64.. {
        let name = format!("{writer}-{number}");
        let metadata = ObjectMeta { name: Some(name.clone()), ..ObjectMeta::default() };
        let object = ConfigMap { metadata, ..ConfigMap::default() };
        let params = PostParams::default();
        let written = tokio::time::timeout(ANSWERS_WITHIN, api.create(&params, &object));
        let is_acknowledged = matches!(written.await, Ok(Ok(_)));
        noted.lock().unwrap().take(name, is_acknowledged);
        tokio::time::sleep(PAUSE).await;
    }
}
