//! Chooses the agent that verifies or sends a backup. During an upgrade, some agents may be too old for that.

use kube::ResourceExt;
use lifeboat_cli::transfer::TransferKind;
use lifeboat_crds::EtcdMember;

use crate::failure::CommandFailure;
use crate::opening::{OpeningMaster, find_master};

pub fn choose_agent(
    members: &[EtcdMember],
    wanted: Option<&str>,
    kind: TransferKind,
) -> Result<OpeningMaster, CommandFailure> {
    let current: Vec<EtcdMember> = members.iter().filter(|member| old_version(member).is_none()).cloned().collect();
    if let Some(master) = find_master(&current, wanted) {
        return Ok(master);
    }
    // `fetch` is the name that old releases know, and newer ones accept it too.
    let (verb, node_command) = match kind {
        TransferKind::Verify => ("verify", "verify"),
        TransferKind::Download => ("download", "fetch"),
    };
    let asked = || members.iter().filter(|member| wanted.is_none_or(|name| member.name_any() == name));
    let old = asked().find_map(|member| Some((member.name_any(), old_version(member)?)));
    let problem = match (old, asked().next(), wanted) {
        (Some((node, version)), _, _) => format!(
            "the agent on {node} runs Lifeboat {version}, which cannot {verb} backups for the plugin: upgrade the \
             agents to 0.3.0 or later"
        ),
        (None, Some(member), _) => format!(
            "the agent on {} cannot {verb} backups for the plugin: set agent.restore.enabled in the chart's values",
            member.name_any()
        ),
        (None, None, Some(node)) => format!("there is no agent on a node named {node}"),
        (None, None, None) => "no agent is running: run `kubectl lifeboat doctor` to see why".to_owned(),
    };
    Err(CommandFailure::NotDone(match find_master(&current, None) {
        Some(other) => format!("{problem}. To use another agent, pass --node {}", other.node),
        None => format!("{problem}. Alternatively, run `lifeboat backup {node_command}` on a control-plane node"),
    }))
}

/// The agent's version, if it is from before 0.3.0. An agent of unknown version is tried.
fn old_version(member: &EtcdMember) -> Option<&str> {
    let version = member.status.as_ref()?.facts.agent_version.as_deref()?.split(' ').next()?;
    (version.starts_with("0.1.") || version.starts_with("0.2.")).then_some(version)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn member(name: &str, version: &str, port: Option<i32>) -> EtcdMember {
        serde_json::from_value(json!({"apiVersion": "etcd.lifeboat.dev/v1alpha1", "kind": "EtcdMember",
            "metadata": {"name": name}, "status": {"agentVersion": version, "openingPort": port}}))
        .unwrap()
    }

    #[test]
    fn released_agents_are_never_asked_and_the_error_names_the_cause() {
        let members = [
            member("m1", "0.1.0 (49af19c)", None),
            member("m2", "0.2.0 (20bbcf8)", Some(600)),
            member("m3", "0.3.0 (e378226)", None),
            member("m4", "0.20.1", Some(600)),
        ];
        assert_eq!(choose_agent(&members, None, TransferKind::Verify).unwrap().node, "m4");
        for (node, cause) in [("m1", "0.1.0"), ("m2", "0.2.0"), ("m3", "agent.restore.enabled"), ("m9", "named m9")] {
            let error = choose_agent(&members, Some(node), TransferKind::Verify).unwrap_err().to_string();
            assert!(error.contains(cause) && error.ends_with("--node m4"), "{error}");
        }
        let error = choose_agent(&members[1..2], None, TransferKind::Download).unwrap_err().to_string();
        assert!(error.contains("0.2.0") && error.contains("lifeboat backup fetch"), "{error}");
    }
}
