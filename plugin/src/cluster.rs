//! Requests to the API server, each with a deadline, each naming the right that it needs. No decisions.

use std::time::Duration;

use jiff::Timestamp;
use jiff::fmt::rfc2822::DateTimeParser;
use k8s_openapi::api::authentication::v1::SelfSubjectReview;
use k8s_openapi::api::authorization::v1::{ResourceAttributes, SelfSubjectAccessReview, SelfSubjectAccessReviewSpec};
use k8s_openapi::api::core::v1::{Event, Node, Pod};
use kube::api::{
    ApiResource, DeleteParams, DynamicObject, ListParams, LogParams, Patch, PatchParams, PostParams, Preconditions,
};
use kube::client::Body;
use kube::core::Status;
use kube::{Api, Client, Resource, ResourceExt};
use lifeboat_recovery::cluster_probe::ClusterProbe;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::cli::{ConnectionArguments, LONGEST_REQUEST};
use crate::connection::connect;
use crate::failure::{AccessRight, CommandFailure, with_causes};
use crate::installation::find_installation;

/// How often a read is repeated, a second apart, while the API server is starting.
const STARTUP_RETRIES: u32 = 30;
/// Whom the API server names as the writer of a field.
const FIELD_MANAGER: &str = "kubectl-lifeboat";

/// Objects of one kind.
#[derive(Clone, Debug, PartialEq)]
pub struct ReadableObjects<K> {
    /// Those that could be read.
    pub items: Vec<K>,
    /// Names of those that another version of Lifeboat writes.
    pub unreadable: Vec<String>,
}

impl<K> Default for ReadableObjects<K> {
    fn default() -> Self {
        Self { items: Vec::new(), unreadable: Vec::new() }
    }
}

/// One cluster, and the namespace that Lifeboat is installed in.
#[derive(Clone)]
pub struct ClusterConnection {
    client: Client,
    pub namespace: String,
}

impl ClusterConnection {
    /// The cluster that the command line means, and Lifeboat's namespace in it.
    pub async fn connect(arguments: &ConnectionArguments) -> Result<Self, CommandFailure> {
        let (client, context_namespace) = connect(arguments).await?;
        match &arguments.namespace {
            Some(namespace) => Ok(Self::new(client, namespace.clone())),
            None => find_installation(&client, &context_namespace).await,
        }
    }

    pub const fn new(client: Client, namespace: String) -> Self {
        Self { client, namespace }
    }

    pub const fn client(&self) -> &Client {
        &self.client
    }

    /// Observes the cluster with the user's own permissions.
    pub fn probe(&self) -> ClusterProbe {
        let (client, namespace) = (self.client.clone(), Some(self.namespace.clone()));
        let server_name = "the API server of your kubeconfig".to_owned();
        ClusterProbe { client, server_name, direct: None, node: None, namespace }
    }

    /// The time by the API server's clock: that of this machine may be wrong.
    pub async fn time(&self) -> Result<Timestamp, CommandFailure> {
        let unreachable = CommandFailure::Unreachable;
        let request = http::Request::get("/version").body(Body::empty());
        let request = request.map_err(|error| unreachable(error.to_string()))?;
        let answer = tokio::time::timeout(LONGEST_REQUEST, self.client.send(request)).await;
        let answer = answer.map_err(|_elapsed| unreachable(silence_words()))?;
        let answer = answer.map_err(|error| unreachable(with_causes(&error)))?;
        let date = answer.headers().get(http::header::DATE).and_then(|date| date.to_str().ok());
        // Every server of Go sends it; what stands before it may not.
        Ok(date.and_then(|date| DateTimeParser::new().parse_timestamp(date).ok()).unwrap_or_else(Timestamp::now))
    }

    /// Every object of a kind in the namespace, as the API server has it; `labels` is a selector, or empty.
    pub async fn list<K: Resource<DynamicType = ()>>(
        &self,
        labels: &str,
    ) -> Result<Vec<DynamicObject>, CommandFailure> {
        list(&self.api::<K>(), labels, self.right::<K>("list")).await
    }

    /// The same of the whole cluster.
    pub async fn list_everywhere<K: Resource<DynamicType = ()>>(
        &self,
        labels: &str,
    ) -> Result<Vec<DynamicObject>, CommandFailure> {
        let api = Api::all_with(self.client.clone(), &ApiResource::erase::<K>(&()));
        list(&api, labels, AccessRight { namespace: None, ..self.right::<K>("list") }).await
    }

    /// Every object of a kind in the namespace, as far as this version can read them.
    pub async fn read<K>(&self, labels: &str) -> Result<ReadableObjects<K>, CommandFailure>
    where
        K: Resource<DynamicType = ()> + DeserializeOwned,
    {
        Ok(parse_all(self.list::<K>(labels).await?))
    }

    pub async fn get<K: Resource<DynamicType = ()>>(&self, name: &str) -> Result<DynamicObject, CommandFailure> {
        let api = self.api::<K>();
        let found = asked(self.right::<K>("get"), retry_while_starting(|| api.get(name))).await;
        found.map_err(|failure| self.name_missing::<K>(failure, name))
    }

    /// One object, as this version reads it.
    pub async fn get_as<K>(&self, name: &str) -> Result<K, CommandFailure>
    where
        K: Resource<DynamicType = ()> + DeserializeOwned,
    {
        parse(self.get::<K>(name).await?)
    }

    /// Changes the fields that are in `patch`, and no other.
    pub async fn patch<K: Resource<DynamicType = ()>>(&self, name: &str, patch: Value) -> Result<(), CommandFailure> {
        let (parameters, patch) = (PatchParams::apply(FIELD_MANAGER), Patch::Merge(patch));
        let api = self.api::<K>();
        let patched = asked(self.right::<K>("patch"), api.patch(name, &parameters, &patch)).await;
        patched.map(drop).map_err(|failure| self.name_missing::<K>(failure, name))
    }

    /// Makes an object.
    pub async fn create<K: Resource<DynamicType = ()>>(&self, object: Value) -> Result<(), CommandFailure> {
        let object: DynamicObject = serde_json::from_value(object)
            .map_err(|error| CommandFailure::NotDone(format!("not a valid Kubernetes object: {error}")))?;
        let parameters = PostParams { field_manager: Some(FIELD_MANAGER.to_owned()), ..PostParams::default() };
        asked(self.right::<K>("create"), self.api::<K>().create(&parameters, &object)).await.map(drop)
    }

    /// Deletes an object, unless it has changed since it was read.
    pub async fn delete<K: Resource<DynamicType = ()>>(&self, object: &K) -> Result<(), CommandFailure> {
        let preconditions = Some(Preconditions { uid: object.uid(), resource_version: object.resource_version() });
        let parameters = DeleteParams { preconditions, ..DeleteParams::default() };
        asked(self.right::<K>("delete"), self.api::<K>().delete(&object.name_any(), &parameters)).await.map(drop)
    }

    pub async fn events_about(&self, uid: &str) -> Result<Vec<Event>, CommandFailure> {
        let api: Api<Event> = Api::namespaced(self.client.clone(), &self.namespace);
        let parameters = ListParams::default().fields(&format!("involvedObject.uid={uid}"));
        Ok(asked(self.right::<Event>("list"), api.list(&parameters)).await?.items)
    }

    /// False if that cannot be determined: Lifeboat's roles do not allow reading Nodes.
    pub async fn is_node_missing(&self, name: &str) -> bool {
        let api: Api<Node> = Api::all(self.client.clone());
        let right = AccessRight { namespace: None, ..self.right::<Node>("get") };
        matches!(asked(right, api.get_metadata_opt(name)).await, Ok(None))
    }

    /// The last of what a container said.
    pub async fn log(&self, pod: &str, parameters: &LogParams) -> Result<String, CommandFailure> {
        let right = AccessRight { resource: "pods/log".to_owned(), ..self.right::<Pod>("get") };
        let api: Api<Pod> = Api::namespaced(self.client.clone(), &self.namespace);
        asked(right, api.logs(pod, parameters)).await
    }

    /// Whether the person has a right; everybody may ask that of himself.
    pub async fn may(&self, right: &AccessRight) -> Result<bool, CommandFailure> {
        let AccessRight { verb, resource, group, namespace } = right.clone();
        let (resource, subresource) = match resource.split_once('/') {
            Some((resource, subresource)) => (resource.to_owned(), Some(subresource.to_owned())),
            None => (resource, None),
        };
        let attributes = ResourceAttributes {
            verb: Some(verb.to_owned()),
            resource: Some(resource),
            subresource,
            group: Some(group),
            namespace,
            ..ResourceAttributes::default()
        };
        let spec = SelfSubjectAccessReviewSpec { resource_attributes: Some(attributes), ..Default::default() };
        let review = SelfSubjectAccessReview { spec, ..SelfSubjectAccessReview::default() };
        let api: Api<SelfSubjectAccessReview> = Api::all(self.client.clone());
        let needed = AccessRight { namespace: None, ..self.right::<SelfSubjectAccessReview>("create") };
        let answer = asked(needed, api.create(&PostParams::default(), &review)).await?;
        Ok(answer.status.is_some_and(|status| status.allowed))
    }

    /// As whom the API server knows the person; everybody may ask that.
    pub async fn user_name(&self) -> Result<String, CommandFailure> {
        let api: Api<SelfSubjectReview> = Api::all(self.client.clone());
        let needed = AccessRight { namespace: None, ..self.right::<SelfSubjectReview>("create") };
        let review = asked(needed, api.create(&PostParams::default(), &SelfSubjectReview::default())).await?;
        Ok(review.status.and_then(|status| status.user_info?.username).unwrap_or_default())
    }

    /// What a person must be allowed to do for a request on a kind.
    pub fn right<K: Resource<DynamicType = ()>>(&self, verb: &'static str) -> AccessRight {
        AccessRight {
            verb,
            resource: K::plural(&()).into_owned(),
            group: K::group(&()).into_owned(),
            namespace: Some(self.namespace.clone()),
        }
    }

    fn api<K: Resource<DynamicType = ()>>(&self) -> Api<DynamicObject> {
        Api::namespaced_with(self.client.clone(), &self.namespace, &ApiResource::erase::<K>(&()))
    }

    fn name_missing<K: Resource<DynamicType = ()>>(&self, failure: CommandFailure, name: &str) -> CommandFailure {
        match failure {
            CommandFailure::NotFound(_) => {
                CommandFailure::NotFound(format!("there is no {} {name} in namespace {}", K::kind(&()), self.namespace))
            }
            other => other,
        }
    }
}

async fn list(
    api: &Api<DynamicObject>,
    labels: &str,
    right: AccessRight,
) -> Result<Vec<DynamicObject>, CommandFailure> {
    let parameters = ListParams::default().labels(labels);
    let listed = asked(right.clone(), retry_while_starting(|| api.list(&parameters))).await;
    listed.map(|list| list.items).map_err(|failure| match failure {
        CommandFailure::NotFound(_) => CommandFailure::NotFound(format!(
            "Lifeboat is not installed: this cluster has no resource type {}.{}",
            right.resource, right.group
        )),
        other => other,
    })
}

/// An API server that has just started answers 429 ("storage is (re)initializing") until it has filled the cache of a
/// resource, and 503 until it knows all custom resources.
async fn retry_while_starting<T, F: Future<Output = kube::Result<T>>>(read: impl Fn() -> F) -> kube::Result<T> {
    for _ in 0..STARTUP_RETRIES {
        match read().await {
            Err(kube::Error::Api(status)) if matches!(status.code, 429 | 503) && !is_outage(&status) => {}
            answer => return answer,
        }
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    read().await
}

async fn asked<T>(right: AccessRight, request: impl Future<Output = kube::Result<T>>) -> Result<T, CommandFailure> {
    match tokio::time::timeout(LONGEST_REQUEST, request).await {
        Ok(Err(kube::Error::Api(status))) if is_outage(&status) => {
            Err(CommandFailure::Unreachable(format!("HTTP {}: {:.200}", status.code, status.message.trim())))
        }
        Ok(answer) => answer.map_err(|error| CommandFailure::of_request(&error, right)),
        Err(_elapsed) => Err(CommandFailure::Unreachable(silence_words())),
    }
}

/// Whether a load balancer answers for an API server that is down, or the API server has no etcd.
fn is_outage(status: &Status) -> bool {
    // kube's reason for a response that is not a Kubernetes Status.
    let is_from_proxy = matches!(status.code, 502..=504) && status.reason == "Failed to parse error data";
    is_from_proxy || (status.code == 500 && status.message.starts_with("etcdserver: request timed out"))
}

fn silence_words() -> String {
    format!("no response within {} s", LONGEST_REQUEST.as_secs())
}

/// An object as this version reads it.
pub fn parse<K: Resource<DynamicType = ()> + DeserializeOwned>(object: DynamicObject) -> Result<K, CommandFailure> {
    let name = object.metadata.name.clone().unwrap_or_default();
    object.try_parse().map_err(|error| {
        let kind = K::kind(&());
        CommandFailure::NotDone(format!(
            "{kind} {name} was written by another version of Lifeboat: use the plugin of that version ({error})"
        ))
    })
}

/// Objects as far as this version reads them.
pub fn parse_all<K: Resource<DynamicType = ()> + DeserializeOwned>(objects: Vec<DynamicObject>) -> ReadableObjects<K> {
    let mut read = ReadableObjects::default();
    for object in objects {
        let name = object.metadata.name.clone().unwrap_or_default();
        match parse(object) {
            Ok(item) => read.items.push(item),
            Err(_other_version) => read.unreadable.push(name),
        }
    }
    read
}
