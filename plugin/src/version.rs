//! `version`: of this plugin, and of the operator and the agents as far as they can be read.

use k8s_openapi::api::apps::v1::Deployment;
use kube::ResourceExt;
use lifeboat_cli::progress::notice;
use lifeboat_cli::rows::describe;
use lifeboat_crds::EtcdMember;
use serde::Serialize;

use crate::cli::{ConnectionArguments, OutputArguments};
use crate::cluster::ClusterConnection;
use crate::failure::CommandFailure;
use crate::installation::OPERATOR;
use crate::output::{CommandAnswer, render, report_failure};

#[derive(Debug, Default, Serialize)]
struct Versions {
    client: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    operator: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    agents: Option<Vec<AgentVersion>>,
}

#[derive(Debug, Serialize)]
struct AgentVersion {
    node: String,
    /// As last reported.
    version: Option<String>,
}

/// Like `kubectl version`, this prints the client's version in any case, and fails if the cluster cannot be read.
pub async fn run_version(
    connection: &ConnectionArguments,
    is_client_only: bool,
    output: OutputArguments,
) -> Result<CommandAnswer, CommandFailure> {
    let mut versions = Versions { client: env!("CARGO_PKG_VERSION"), ..Versions::default() };
    let read = if is_client_only { Ok(()) } else { read_cluster(connection, &mut versions).await };
    let mut fields = vec![("Client".to_owned(), Some(versions.client.to_owned()))];
    fields.push(("Operator".to_owned(), versions.operator.clone()));
    for AgentVersion { node, version } in versions.agents.iter().flatten() {
        fields.push((format!("Agent on {node}"), Some(version.clone().unwrap_or_else(|| "unknown".to_owned()))));
    }
    let fields: Vec<_> = fields.iter().map(|(name, version)| (name.as_str(), version.clone())).collect();
    let text = render(output.output, &describe(&fields, usize::MAX), &versions)?;
    Ok(CommandAnswer { text, is_well: read.inspect_err(report_failure).is_ok() })
}

async fn read_cluster(connection: &ConnectionArguments, versions: &mut Versions) -> Result<(), CommandFailure> {
    let cluster = ClusterConnection::connect(connection).await?;
    let (members, operators) = tokio::join!(cluster.read::<EtcdMember>(""), cluster.read::<Deployment>(OPERATOR));
    let agent = |member: EtcdMember| AgentVersion {
        node: member.name_any(),
        version: member.status.and_then(|status| status.facts.agent_version),
    };
    versions.agents = Some(members?.items.into_iter().map(agent).collect());
    // Not every role can read Deployments.
    match operators.map(|operators| operators.items.first().and_then(operator_version)) {
        Ok(Some(version)) => versions.operator = Some(version),
        Ok(None) => notice("The operator's version is unknown: its Deployment was not found."),
        Err(failure) => notice(&format!("The operator's version is unknown: {failure}")),
    }
    Ok(())
}

/// The tag of the image, which can differ from the chart's version. Without a tag, the chart's version.
fn operator_version(operator: &Deployment) -> Option<String> {
    let tag = || {
        let image = operator.spec.as_ref()?.template.spec.as_ref()?.containers.first()?.image.as_deref()?;
        Some(image.split('@').next()?.rsplit('/').next()?.split_once(':')?.1.to_owned())
    };
    tag().or_else(|| operator.labels().get("app.kubernetes.io/version").cloned())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_port_of_a_registry_and_a_digest_are_not_versions() {
        for (image, version) in [("r:5000/operator:0.2.1@sha256:0a", "0.2.1"), ("r:5000/operator@sha256:0a", "0.2.0")] {
            let operator = json!({"metadata": {"labels": {"app.kubernetes.io/version": "0.2.0"}},
                "spec": {"selector": {}, "template": {"spec": {"containers": [{"name": "o", "image": image}]}}}});
            assert_eq!(operator_version(&serde_json::from_value(operator).unwrap()).as_deref(), Some(version));
        }
    }
}
