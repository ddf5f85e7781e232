//! Backups that the agent opens for work of its own, a rehearsal or a recovery: one at a time, and only for as long as
//! that work lasts.

use kube::Client;
use kube::config::{Config, KubeConfigOptions};
use lifeboat_crds::opening::OpeningAnswer;
use serde_json::Value;

use super::host_opening::OpeningProgram;
use super::opening::BackupOpener;

impl BackupOpener {
    /// Gives `read` the kubeconfig of the backup that `start` opens, and closes it afterwards, or when dropped.
    pub async fn read_opened<T, Reading: Future<Output = Result<T, String>>>(
        &self,
        start: impl Future<Output = Result<OpeningProgram, String>>,
        read: impl FnOnce(Value) -> Reading,
    ) -> Result<T, String> {
        let _turn = self.own_turn.lock().await;
        let alone = self.opening.lock().await;
        let mut program = start.await?;
        let kubeconfig = loop {
            match program.next_answer().await? {
                Some(OpeningAnswer::Open { kubeconfig, port: _ }) => break kubeconfig,
                Some(OpeningAnswer::Waiting) => {}
                Some(OpeningAnswer::Refused { message }) => return Err(message),
                None => {
                    return program
                        .end()
                        .await
                        .and(Err("the process that opens the backup exited before the backup was ready".to_owned()));
                }
            }
        };
        drop(alone);
        match (read(kubeconfig).await, program.end().await) {
            (Err(symptom), Err(cause)) => Err(format!("{cause} ({symptom})")),
            (read, _) => read,
        }
    }
}

/// A client of an opened backup.
pub async fn connect_opened(kubeconfig: Value) -> Result<Client, String> {
    let kubeconfig = serde_json::from_value(kubeconfig).map_err(|error| error.to_string())?;
    let config = Config::from_custom_kubeconfig(kubeconfig, &KubeConfigOptions::default()).await;
    let mut config = config.map_err(|error| error.to_string())?;
    // HTTPS_PROXY is for the way to stores.
    config.proxy_url = None;
    Client::try_from(config).map_err(|error| error.to_string())
}
