//! `restore reapply`: gets Lifeboat's settings from before a restore from the agents, and applies them as the user.

use k8s_openapi::api::core::v1::Secret;
use kube::ResourceExt;
use lifeboat_crds::settings::{ReplacedSettings, SettingsAnswer, SettingsRequest, settings_permit};
use lifeboat_crds::signing::{INSTALLATION_SECRET, SIGNING_KEY};
use lifeboat_crds::{ConditionType, EtcdMember, EtcdRestore};
use lifeboat_recovery::settings::reapply_settings;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::time::timeout;

use crate::agent_tunnel::AgentTunnel;
use crate::cluster::ClusterConnection;
use crate::failure::CommandFailure;
use crate::opening::{SILENCE, agent_on};
use crate::output::CommandAnswer;

pub async fn run_reapply(
    cluster: &ClusterConnection,
    name: &str,
    dry_run: bool,
) -> Result<CommandAnswer, CommandFailure> {
    let restore: EtcdRestore = cluster.get_as(name).await?;
    if super::is_true(&restore, ConditionType::Undone) {
        let message = format!("restore {name} was undone, which also brought the earlier settings back");
        return Err(CommandFailure::NotDone(message));
    }
    let is_restored = restore.spec.cluster.is_some() && super::is_true(&restore, ConditionType::Complete);
    let Some(restore_id) = restore.status.and_then(|status| status.restore_id).filter(|_| is_restored) else {
        let message = format!("restore {name} has not restored a backup, so it has not reverted any settings");
        return Err(CommandFailure::NotDone(message));
    };
    let secret: Secret = cluster.get_as(INSTALLATION_SECRET).await?;
    let key = secret.data.and_then(|mut data| data.remove(SIGNING_KEY)).unwrap_or_default();
    let request = SettingsRequest { permit: settings_permit(&key.0, &restore_id), restore_id };
    let report = reapply_settings(cluster.client(), &fetch_newest(cluster, &request).await?, dry_run).await;
    Ok(CommandAnswer { text: report.text, is_well: report.is_complete })
}

/// Asks every node: the old data of one that had fallen behind lacks the last changes.
async fn fetch_newest(
    cluster: &ClusterConnection,
    request: &SettingsRequest,
) -> Result<ReplacedSettings, CommandFailure> {
    let (mut found, mut failures) = (Vec::new(), Vec::new());
    for member in cluster.read::<EtcdMember>("").await?.items {
        match fetch_from(cluster, &member, request).await {
            Ok(settings) => found.push(settings),
            Err(failure @ CommandFailure::MissingRight(_)) => return Err(failure),
            Err(failure) => failures.push(format!("{}: {failure}", member.name_any())),
        }
    }
    found.into_iter().max_by_key(|settings| settings.revision).ok_or_else(|| {
        CommandFailure::NotDone(format!(
            "no agent returned the earlier settings ({}). To re-apply them without an agent, run on a control-plane \
             node: lifeboat restore reapply {}",
            failures.join("; "),
            request.restore_id
        ))
    })
}

async fn fetch_from(
    cluster: &ClusterConnection,
    member: &EtcdMember,
    request: &SettingsRequest,
) -> Result<ReplacedSettings, CommandFailure> {
    let failed = |why: &dyn std::fmt::Display| CommandFailure::NotDone(why.to_string());
    let port = member.status.as_ref().and_then(|status| u16::try_from(status.facts.opening_port?).ok());
    let port = port.ok_or_else(|| failed(&"its agent runs without agent.restore.enabled"))?;
    let pod = agent_on(cluster, &member.name_any()).await?;
    let tunnel = AgentTunnel::new(cluster.client().clone(), &cluster.namespace, pod);
    let mut agent = BufReader::new(tunnel.connect(port).await?);
    let line = serde_json::to_string(request).map_err(|error| failed(&error))? + "\n";
    agent.write_all(line.as_bytes()).await.map_err(|error| failed(&error))?;
    loop {
        let mut line = String::new();
        let read = timeout(SILENCE, agent.read_line(&mut line)).await;
        read.map_err(|_elapsed| failed(&"its agent does not respond"))?.map_err(|error| failed(&error))?;
        // The parser's error is not shown, because it may quote a Secret.
        match serde_json::from_str(&line) {
            Ok(SettingsAnswer::Waiting) => {}
            Ok(SettingsAnswer::Found(settings)) => return Ok(settings),
            Ok(SettingsAnswer::Refused { message }) => return Err(failed(&message)),
            Err(_) => return Err(failed(&"its agent is too old for this request, or the connection was lost")),
        }
    }
}
