//! Pods that restart the kubelets of workers after a restore, and the nodes that they are on. Looked at while that goes
//! on, and never watched: the operator has no other pods to see, and of nodes only the one whose turn it is.

use std::time::Duration;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::{ContainerState, Node, Pod, PodSpec};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::api::ListParams;
use kube::{Api, Client, Resource, ResourceExt};
use lifeboat_crds::{EtcdRestore, NodeName, label};
use lifeboat_decisions::restore::kubelets::{
    KubeletPod, KubeletPodChanges, KubeletPodState, ObservedKubeletPod, ObservedWorker,
};
use lifeboat_process::api_error::describe_api_error;

use crate::apply::{ObjectWriter, ReconcileError};

/// Longest wait for the API server.
const DEADLINE: Duration = Duration::from_secs(5);
/// What the pod runs: a hidden command of the agent's program.
const COMMAND: &str = "restart-kubelet";

/// A worker, and the pods that restart kubelets for its restore; nothing where they cannot be read now.
pub async fn fetch_worker(client: Client, restore: &EtcdRestore, node: NodeName) -> Option<ObservedWorker> {
    let restore_id = restore.status.as_ref()?.restore_id.as_ref()?;
    let pods: Api<Pod> = Api::namespaced(client.clone(), restore.metadata.namespace.as_deref()?);
    let nodes: Api<Node> = Api::all(client);
    let params = ListParams::default().labels(&format!("{}={restore_id}", label::KUBELET_RESTART));
    let read = async {
        let pods = pods.list(&params).await?;
        let is_ready = nodes.get_opt(node.as_str()).await?.is_some_and(|node| is_ready(&node));
        Ok::<_, kube::Error>((pods, is_ready))
    };
    let words = match tokio::time::timeout(DEADLINE, read).await {
        Ok(Ok((pods, is_ready))) => {
            return Some(ObservedWorker { node, is_ready, pods: pods.iter().map(seen_pod).collect() });
        }
        Ok(Err(error)) => describe_api_error(&error),
        Err(_elapsed) => format!("no response within {} s", DEADLINE.as_secs()),
    };
    tracing::warn!(error = words, %node, "cannot check the worker node, so its kubelet restart is delayed");
    None
}

/// Does with the pods as was decided.
///
/// # Errors
/// What the API server answers, except that it is done already.
pub async fn apply_pods(
    writer: &ObjectWriter,
    restore: &EtcdRestore,
    template: Option<&PodSpec>,
    changes: &KubeletPodChanges,
) -> Result<(), ReconcileError> {
    let KubeletPodChanges { create, remove } = changes;
    for name in remove {
        writer.delete_pod(name).await?;
    }
    if let (Some(pod), Some(template)) = (create, template) {
        writer.create_pod(&pod_on_worker(pod, restore, template)).await?;
    }
    Ok(())
}

/// The pod that the chart describes, for one worker. It goes with the restore that it is for.
fn pod_on_worker(pod: &KubeletPod, restore: &EtcdRestore, template: &PodSpec) -> Pod {
    let KubeletPod { name, node, restore_id, unless_since } = pod;
    let mut spec = PodSpec { node_name: Some(node.to_string()), ..template.clone() };
    for container in &mut spec.containers {
        container.args = Some(vec![COMMAND.to_owned(), "--unless-since".to_owned(), unless_since.to_string()]);
    }
    let metadata = ObjectMeta {
        name: Some(name.clone()),
        labels: Some([(label::KUBELET_RESTART.to_owned(), restore_id.clone())].into()),
        owner_references: restore.controller_owner_ref(&()).map(|owner| vec![owner]),
        ..ObjectMeta::default()
    };
    Pod { metadata, spec: Some(spec), status: None }
}

fn is_ready(node: &Node) -> bool {
    let conditions = node.status.as_ref().and_then(|status| status.conditions.as_ref());
    conditions.into_iter().flatten().any(|condition| condition.type_ == "Ready" && condition.status == "True")
}

fn seen_pod(pod: &Pod) -> ObservedKubeletPod {
    let node = pod.spec.as_ref().and_then(|spec| spec.node_name.clone()).unwrap_or_default();
    ObservedKubeletPod { name: pod.name_any(), node: NodeName(node), standing: pod_state_of(pod) }
}

/// How a pod is, with the most telling of its words.
fn pod_state_of(pod: &Pod) -> KubeletPodState {
    let status = pod.status.clone().unwrap_or_default();
    let container = status.container_statuses.into_iter().flatten().next();
    let ContainerState { running: _, terminated, waiting } = container.and_then(|it| it.state).unwrap_or_default();
    let (terminated, waiting) = (terminated.unwrap_or_default(), waiting.unwrap_or_default());
    let phase = status.phase.unwrap_or_else(|| "Pending".to_owned());
    if phase == "Succeeded" {
        let finished = terminated.finished_at.as_ref().or(pod.metadata.creation_timestamp.as_ref());
        return KubeletPodState::Succeeded(finished.map_or(Timestamp::UNIX_EPOCH, |time| time.0));
    }
    let messages = [terminated.message, status.message, waiting.message];
    let reasons = [terminated.reason, status.reason, waiting.reason];
    let mut said = messages.into_iter().chain(reasons).flatten().filter(|words| !words.trim().is_empty());
    let words = said.next().map_or_else(|| phase.clone(), |words| words.trim().to_owned());
    if phase == "Failed" { KubeletPodState::Failed(words) } else { KubeletPodState::Waiting(words) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    #[test]
    fn a_pod_is_as_its_container_says() {
        let state = |phase: &str, state: Value| {
            json!({"phase": phase, "containerStatuses": [{"name": "c", "image": "",
            "imageID": "", "ready": false, "restartCount": 0, "state": state}]})
        };
        let ended = |code: i32, words: &str| {
            json!({"terminated": {"exitCode": code, "finishedAt": "2026-11-24T12:00:00Z",
            "message": words, "reason": "Error"}})
        };
        let late = json!({"phase": "Failed", "reason": "DeadlineExceeded", "message": "longer than the deadline"});
        let pulling = json!({"waiting": {"reason": "ErrImagePull"}});
        let (waiting, failed) =
            (|words: &str| KubeletPodState::Waiting(words.into()), |words: &str| KubeletPodState::Failed(words.into()));
        for (status, expected) in [
            (state("Succeeded", ended(0, "")), KubeletPodState::Succeeded("2026-11-24T12:00:00Z".parse().unwrap())),
            (state("Failed", ended(1, "lifeboat: no unit\n")), failed("lifeboat: no unit")),
            (state("Failed", ended(137, "")), failed("Error")),
            (late, failed("longer than the deadline")),
            (state("Pending", pulling), waiting("ErrImagePull")),
            (state("Running", json!({"running": {}})), waiting("Running")),
            (json!({}), waiting("Pending")),
        ] {
            let pod = serde_json::from_value(json!({"metadata": {"name": "p"}, "status": status})).unwrap();
            assert_eq!(pod_state_of(&pod), expected, "{pod:?}");
        }
    }
}
