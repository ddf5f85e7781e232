//! Writes of an agent: `status.execution` of its work, and its EtcdMember. Server-side apply with its own manager.
//!
//! Each call is one try with a deadline; whether to try again is the caller's business.

use std::time::Duration;

use kube::api::{Patch, PatchParams};
use kube::core::NamespaceResourceScope;
use kube::{Api, Client, Resource};
use lifeboat_crds::identifier::agent_field_manager;
use lifeboat_crds::{API_VERSION, Execution, NodeName};
use lifeboat_process::api_error::describe_api_error;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

/// Longest for one write; the client tries a busy server again within it.
pub const WRITE_DEADLINE: Duration = Duration::from_secs(15);

/// What became of a write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ReportOutcome {
    /// It is in the object.
    Landed,
    /// The object is gone, or another of its name took its place.
    Gone,
    /// The API server says, in these words, that this is not (or no longer) this agent's to write.
    NotOurs(String),
}

/// Why it is not known whether something was written.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the API server did not accept a status update: {0}")]
pub struct ReportError(String);

/// Writes for one node.
#[derive(Clone)]
pub struct StatusReporter {
    client: Client,
    namespace: String,
    node: NodeName,
    manager: String,
}

impl StatusReporter {
    /// Writes as the agent of `node`.
    pub fn new(client: Client, namespace: &str, node: &NodeName) -> Self {
        Self { client, namespace: namespace.to_owned(), node: node.clone(), manager: agent_field_manager(node) }
    }

    /// The same, as another manager: what is applied by one is not taken away by what the other applies.
    pub fn with_manager(&self, name: &str) -> Self {
        // Names of nodes have no slash, so this is no other node's.
        Self { manager: agent_field_manager(&NodeName(format!("{}/{name}", self.node))), ..self.clone() }
    }

    /// The field manager of this node's agent.
    pub fn manager(&self) -> &str {
        &self.manager
    }

    /// Writes how a piece of work goes. `uid` keeps it out of an object that merely has the same name.
    pub async fn write_execution<K, R>(
        &self,
        name: &str,
        uid: &str,
        execution: &Execution<R>,
    ) -> Result<ReportOutcome, ReportError>
    where
        K: Resource<DynamicType = (), Scope = NamespaceResourceScope> + DeserializeOwned + Clone + std::fmt::Debug,
        R: Serialize,
    {
        let patch = json!({"apiVersion": API_VERSION, "kind": K::kind(&()), "metadata": {"name": name, "uid": uid},
            "status": {"execution": execution}});
        self.apply_status::<K>(name, &patch).await
    }

    /// Applies a status.
    pub async fn apply_status<K>(&self, name: &str, patch: &Value) -> Result<ReportOutcome, ReportError>
    where
        K: Resource<DynamicType = (), Scope = NamespaceResourceScope> + DeserializeOwned + Clone + std::fmt::Debug,
    {
        let api: Api<K> = Api::namespaced(self.client.clone(), &self.namespace);
        let params = self.params();
        let mut patch = patch.clone();
        loop {
            let applied = bounded(api.patch_status(name, &params, &Patch::Apply(&patch))).await;
            // A restore may have brought back the CRD of an older release, and its outcome must still be reported.
            if !applied.as_ref().is_err_and(|error| remove_undeclared_field(&mut patch, &error.0)) {
                return applied;
            }
        }
    }

    /// Applies an object itself.
    pub async fn apply<K>(&self, name: &str, patch: &Value) -> Result<ReportOutcome, ReportError>
    where
        K: Resource<DynamicType = (), Scope = NamespaceResourceScope> + DeserializeOwned + Clone + std::fmt::Debug,
    {
        let api: Api<K> = Api::namespaced(self.client.clone(), &self.namespace);
        let params = self.params();
        bounded(api.patch(name, &params, &Patch::Apply(patch))).await
    }

    fn params(&self) -> PatchParams {
        PatchParams::apply(&self.manager).force()
    }
}

/// Removes the field that the API server names in `.status.a.b: field not declared in schema`, if the patch has it.
fn remove_undeclared_field(patch: &mut Value, message: &str) -> bool {
    let path = message.split_once(": field not declared in schema").and_then(|(before, _)| before.rsplit(' ').next());
    let Some((parent, field)) = path.and_then(|path| path.rsplit_once('.')) else { return false };
    let parent = patch.pointer_mut(&parent.replace('.', "/")).and_then(Value::as_object_mut);
    parent.is_some_and(|parent| parent.remove(field).is_some())
}

async fn bounded<K>(call: impl Future<Output = kube::Result<K>>) -> Result<ReportOutcome, ReportError> {
    match tokio::time::timeout(WRITE_DEADLINE, call).await {
        Ok(Ok(_)) => Ok(ReportOutcome::Landed),
        Ok(Err(error)) => outcome(&error),
        Err(_elapsed) => Err(ReportError(format!("no response within {} s", WRITE_DEADLINE.as_secs()))),
    }
}

/// 409 is another UID under the name, or a server that gave up on its own retries: the words tell. 422 is the CRD's
/// rule that an execution must be that of the assignment.
fn outcome(error: &kube::Error) -> Result<ReportOutcome, ReportError> {
    match error {
        kube::Error::Api(status) if status.code == 404 => Ok(ReportOutcome::Gone),
        kube::Error::Api(status) if status.code == 409 && status.message.to_ascii_lowercase().contains("uid") => {
            Ok(ReportOutcome::Gone)
        }
        kube::Error::Api(status) if status.code == 422 => Ok(ReportOutcome::NotOurs(describe_api_error(error))),
        error => Err(ReportError(describe_api_error(error))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kube::core::Status;

    fn answered(code: u16, words: &str) -> Result<ReportOutcome, ReportError> {
        outcome(&kube::Error::Api(Box::new(Status::failure(words, "Reason").with_code(code))))
    }

    #[test]
    fn answers_that_settle_it_are_no_errors() {
        assert_eq!(answered(404, "not found"), Ok(ReportOutcome::Gone));
        assert_eq!(
            answered(409, "Precondition failed: UID in precondition: a, UID in object meta: b"),
            Ok(ReportOutcome::Gone)
        );
        assert!(matches!(answered(422, "words"), Ok(ReportOutcome::NotOurs(words)) if words.contains("words")));
        assert!(answered(409, "please apply your changes to the latest version").is_err());
        assert!(answered(403, "words").unwrap_err().to_string().contains("words"));
        assert!(answered(500, "words").is_err());
    }
}
