//! `member list`. A repair is an EtcdRestore, and is in `restore`.

use kube::ResourceExt;
use lifeboat_cli::rows::{MemberRow, member_table};
use lifeboat_crds::EtcdMember;

use crate::cli::OutputArguments;
use crate::cluster::ClusterConnection;
use crate::description::{readable, readiness};
use crate::failure::CommandFailure;
use crate::freshness::{agent_staleness, operator_staleness};
use crate::observed::{ObservedInstallation, fetch_observed};
use crate::output::{CommandAnswer, render};

pub async fn run_list(cluster: &ClusterConnection, output: OutputArguments) -> Result<CommandAnswer, CommandFailure> {
    let observed = fetch_observed(cluster).await?;
    let members = readable(observed.members.clone()?);
    let rows: Vec<MemberRow> = members.iter().map(|member| member_row(member, &observed)).collect();
    Ok(CommandAnswer::well(render(output.output, &member_table(&rows), &rows)?))
}

pub fn member_row(member: &EtcdMember, observed: &ObservedInstallation) -> MemberRow {
    let status = member.status.clone().unwrap_or_default();
    let staleness = agent_staleness(member, observed);
    let role = match (status.facts.is_leader, status.facts.is_learner) {
        _ if staleness.is_some() => None,
        (Some(true), _) => Some("Leader"),
        (_, Some(true)) => Some("Learner"),
        (Some(false), _) => Some("Follower"),
        (None, _) => None,
    };
    let staleness = staleness.or_else(|| operator_staleness(observed)).map(|stale| stale.message);
    let (is_ready, message) = readiness(&status.conditions, staleness);
    MemberRow {
        name: member.name_any(),
        member_id: status.facts.member_id,
        role: role.map(str::to_owned),
        etcd_version: status.facts.version,
        // A member with an alarm is Ready, because it can still be backed up.
        is_healthy: is_ready.map(|is_ready| is_ready && status.facts.alarms.is_empty()),
        message,
    }
}
