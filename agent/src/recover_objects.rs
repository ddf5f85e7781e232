//! `recover-objects`: plans an EtcdRecovery, or carries it out, for the agent. A process of its own, because it holds
//! the objects of two clusters: an agent that ran out of memory would make no backups.
//!
//! The request is a line on standard input, whose end stops the work; the result goes to standard output.

use std::collections::BTreeSet;
use std::io::{self, Write};

use kube::{Client, Config};
use lifeboat_crds::EtcdRecoverySpec;
use lifeboat_crds::document::digest;
use lifeboat_crds::recovery::{LONGEST_REPORT_LINE, MOST_REPORT_LINES, RecoveryReport, RecoveryResult};
use lifeboat_recovery::cluster_objects::ClusterObjects;
use lifeboat_recovery::execution::perform_plan;
use lifeboat_recovery::plan::{RecoveryOptions, RecoveryPlan, plan_recovery};
use lifeboat_recovery::screen::plan_screen;
use lifeboat_recovery::two_clusters::{TwoClusters, discover_backup};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use tokio_util::sync::CancellationToken;

use crate::daemon::own_opening::connect_opened;

/// Name of the hidden command.
pub const RECOVER_OBJECTS: &str = "recover-objects";

/// What the agent asks for. Holds secrets, so it has no words for logs.
#[derive(Serialize, Deserialize)]
pub struct RecoveryRequest {
    /// Kubeconfig of the opened backup.
    pub opened: Value,
    pub cluster: AccountConnection,
    pub spec: EtcdRecoverySpec,
    /// Digest of the plan that may be carried out.
    pub approved: Option<String>,
}

/// The way to the cluster as a ServiceAccount.
#[derive(Serialize, Deserialize)]
pub struct AccountConnection {
    pub server: String,
    pub server_name: Option<String>,
    /// Certificates, DER.
    pub authorities: Option<Vec<Vec<u8>>>,
    pub token: String,
}

impl AccountConnection {
    fn connect(self) -> Result<Client, String> {
        let Self { server, server_name, authorities, token } = self;
        let mut config = Config::new(server.parse().map_err(|error| format!("{server}: {error}"))?);
        (config.tls_server_name, config.root_cert) = (server_name, authorities);
        config.auth_info.token = Some(token.into());
        Client::try_from(config).map_err(words)
    }
}

/// Answers one request.
pub async fn run_recover_objects(cancel: &CancellationToken) -> Result<(), String> {
    let mut line = String::new();
    io::stdin().read_line(&mut line).map_err(words)?;
    let request = serde_json::from_str(&line)
        .map_err(|_quoting| "this command is internal, and accepts requests only from an agent of the same version")?;
    let agent_left = cancel.clone();
    // No task: a runtime that ends would wait for it.
    std::thread::spawn(move || {
        let _ = io::copy(&mut io::stdin(), &mut io::sink());
        agent_left.cancel();
    });
    let result = cancel
        .run_until_cancelled(recover(request))
        .await
        .ok_or("the agent was stopped before the task finished")??;
    writeln!(io::stdout(), "{}", serde_json::to_string(&result).map_err(words)?).map_err(words)
}

async fn recover(request: RecoveryRequest) -> Result<RecoveryResult, String> {
    let RecoveryRequest { opened, cluster, spec, approved } = request;
    let backup = discover_backup(connect_opened(opened).await?).await.map_err(words)?;
    let living = ClusterObjects::discover(cluster.connect()?).await.map_err(words)?;
    let clusters = TwoClusters::new(backup, living, spec.target_namespace, "default", &spec.objects).map_err(words)?;
    let found = clusters.read_for_recovery(spec.selector.as_deref()).await.map_err(words)?;
    let remarks = found.remarks.clone();
    let options = RecoveryOptions { replaces: spec.replace, binds_volumes: spec.bind_volumes };
    let input = clusters.plan_input(found, options).await;
    let plan = plan_recovery(&input);
    let planned = report_plan(&plan, &remarks)?;
    // The cluster may have changed since the approval: then there is a new plan to approve.
    if approved.as_ref() != Some(&planned.digest) {
        return Ok(RecoveryResult { plan: Some(planned), ..RecoveryResult::default() });
    }
    let done = perform_plan(&clusters, input.living, &plan, "lifeboat-recovery", |_, _| {}).await;
    let outcome = RecoveryReport {
        objects: signed(done.recovered),
        blocked: signed(done.failures.len() + plan.held.len()),
        lines: report_lines(&done.screen(&plan, &remarks, usize::MAX).into_text()),
        digest: planned.digest,
    };
    Ok(RecoveryResult { outcome: Some(outcome), ..RecoveryResult::default() })
}

/// Without the bodies of the steps: they hold Secrets, and versions that change all the time.
fn report_plan(plan: &RecoveryPlan, remarks: &[String]) -> Result<RecoveryReport, String> {
    let steps = plan.steps.iter();
    let objects: BTreeSet<_> = steps.clone().map(|step| &step.identity).collect();
    let steps = steps.map(|step| (&step.identity.kind.group, step.identity.to_string(), step.action, &step.notes));
    Ok(RecoveryReport {
        objects: signed(objects.len()),
        blocked: signed(plan.held.len()),
        lines: report_lines(&plan_screen(plan, remarks, usize::MAX)),
        digest: digest(&steps.collect::<Vec<_>>()).map_err(words)?,
    })
}

/// A screen of the plugin as a status has room for it, with fields in place of flags.
fn report_lines(screen: &str) -> Vec<String> {
    let screen = screen.replace(": --replace ", ": spec.replace ").replace(": --bind-volumes ", ": spec.bindVolumes ");
    let mut lines: Vec<String> = screen.lines().map(|line| line.chars().take(LONGEST_REPORT_LINE).collect()).collect();
    if lines.len() > MOST_REPORT_LINES {
        // Creations without a note are what an approver can best do without.
        lines.sort_by_key(|line| line.starts_with("create ") && !line.contains(": "));
        let more = lines.split_off(MOST_REPORT_LINES - 1).len();
        lines.push(format!("and {more} more lines: `kubectl lifeboat recover` shows all of them"));
    }
    lines
}

fn signed(count: usize) -> i64 {
    i64::try_from(count).unwrap_or(i64::MAX)
}

fn words(error: impl std::fmt::Display) -> String {
    error.to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_plan_fits_the_status_and_keeps_its_warnings() {
        let screen = "create   Secret shop/a\n".repeat(1_000) + "! claim: --bind-volumes " + &"ü".repeat(1_000);
        let lines = report_lines(&screen);
        assert_eq!((lines.len(), lines[0].chars().count()), (MOST_REPORT_LINES, LONGEST_REPORT_LINE));
        assert!(lines[0].contains("spec.bindVolumes") && lines.last().unwrap().starts_with("and 702 more"));
    }
}
