//! Every object of a cluster, or of a namespace in it, whatever kinds there are: of the one that lives, and of a backup
//! that is open. Reads only.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{APIResource, APIResourceList};
use kube::api::{Api, ApiResource, DynamicObject, ListParams};
use kube::core::Status;
use kube::{Client, Error};
use serde_json::{Value, json};
use tokio::sync::Semaphore;
use tokio::task::JoinSet;

use crate::exclusion::is_of_the_moment;
use crate::failure::{AccessRight, CommandFailure, with_causes};
use crate::identity::{ObjectIdentity, ObjectKind};
use crate::plan::ObjectsByIdentity;
use crate::selection::ServedKind;

/// Objects in one answer.
const PAGE: u32 = 500;
/// Requests at once.
const REQUESTS: usize = 8;

/// A cluster and the kinds that it serves.
#[derive(Clone)]
pub struct ClusterObjects {
    pub client: Client,
    pub kinds: Vec<ServedKind>,
}

/// What was read.
#[derive(Clone, Debug, Default)]
pub struct FoundObjects {
    pub objects: ObjectsByIdentity,
    /// Kinds that could not be read, and why.
    pub unread: BTreeMap<ObjectKind, CommandFailure>,
}

/// Whose objects are read.
#[derive(Clone, Debug)]
pub enum NamespaceScope {
    No,
    One(String),
    All,
}

/// Which objects are read.
#[derive(Clone, Debug)]
pub struct ReadScope {
    pub namespaces: NamespaceScope,
    /// Whether also those that are the whole cluster's.
    pub with_cluster: bool,
    /// Those with these labels.
    pub labels: String,
}

impl ClusterObjects {
    /// Asks an API server what it serves.
    pub async fn discover(client: Client) -> Result<Self, CommandFailure> {
        let failed = |error: Error| CommandFailure::Unreachable(with_causes(&error));
        let mut kinds: Vec<ServedKind> = Vec::new();
        add_kinds(&mut kinds, "v1", client.list_core_api_resources("v1").await.map_err(failed)?);
        for group in client.list_api_groups().await.map_err(failed)?.groups {
            // The preferred version first: others add only kinds that it lacks.
            let preferred = group.preferred_version.iter().chain(&group.versions);
            let mut seen = BTreeSet::new();
            for version in
                preferred.map(|version| &version.group_version).filter(|version| seen.insert((*version).clone()))
            {
                match client.list_api_group_resources(version).await {
                    Ok(resources) => add_kinds(&mut kinds, version, resources),
                    // A server behind the API server that does not answer hides its own kinds alone.
                    Err(Error::Api(_)) => {}
                    Err(error) => return Err(failed(error)),
                }
            }
        }
        Ok(Self { client, kinds })
    }

    /// Reads every kind in the version in which another cluster reads it, as far as it is served here.
    pub fn read_as(&mut self, other: &Self) {
        for kind in &mut self.kinds {
            if let Some(other) = other.served(&kind.kind) {
                kind.read_in(&other.version);
            }
        }
    }

    /// This cluster as if it served one kind alone, in this version; nothing where it does not serve that.
    pub fn narrowed_to(&self, kind: &ObjectKind, version: &str) -> Option<Self> {
        let mut served = self.served(kind)?.clone();
        served.read_in(version);
        (served.version == version).then(|| Self { client: self.client.clone(), kinds: vec![served] })
    }

    /// Reads objects of every kind that lasts.
    ///
    /// # Errors
    /// The API server does not answer. What a person may not read is named instead.
    pub async fn read(&self, scope: &ReadScope) -> Result<FoundObjects, CommandFailure> {
        let has_namespaces = !matches!(scope.namespaces, NamespaceScope::No);
        let is_meant = |kind: &&ServedKind| {
            !is_of_the_moment(&kind.kind) && if kind.is_namespaced { has_namespaces } else { scope.with_cluster }
        };
        let (mut reading, turns) = (JoinSet::new(), Arc::new(Semaphore::new(REQUESTS)));
        for kind in self.kinds.iter().filter(is_meant).cloned() {
            let (client, scope, turns) = (self.client.clone(), scope.clone(), Arc::clone(&turns));
            reading.spawn(async move {
                let _turn = turns.acquire().await;
                (list_kind(&client, &kind, &scope).await, kind)
            });
        }
        let mut found = FoundObjects::default();
        while let Some(read) = reading.join_next().await {
            let (listed, kind) = read.map_err(|error| CommandFailure::NotDone(error.to_string()))?;
            match listed {
                Ok(objects) => {
                    found.objects.extend(objects.into_iter().map(|object| (ObjectIdentity::of(&object), object)));
                }
                Err(Error::Api(status)) if is_of_no_concern(&status) => {}
                Err(error @ Error::Api(_)) => {
                    let failure = CommandFailure::of_request(&error, right_to(&kind, "list", scope.namespace()));
                    found.unread.insert(kind.kind, failure);
                }
                Err(error) => return Err(CommandFailure::Unreachable(with_causes(&error))),
            }
        }
        Ok(found)
    }

    /// Every object of a kind, in all namespaces; none where the kind is unknown.
    pub async fn read_kind(&self, group: &str, kind: &str) -> Result<Vec<Value>, CommandFailure> {
        let Some(served) = self.served(&ObjectKind::new(group, kind)) else { return Ok(Vec::new()) };
        let scope = ReadScope { namespaces: NamespaceScope::All, with_cluster: true, labels: String::new() };
        let listed = list_kind(&self.client, served, &scope).await;
        listed.map_err(|error| CommandFailure::of_request(&error, right_to(served, "list", None)))
    }

    /// One object as it is now, if it exists. Asked for as a list: an account may lack the right to `get`.
    pub async fn read_object(
        &self,
        kind: &ServedKind,
        object: &ObjectIdentity,
    ) -> Result<Option<Value>, CommandFailure> {
        let name = object.name.replace('\\', "\\\\").replace(',', "\\,").replace('=', "\\=");
        let parameters = ListParams::default().fields(&format!("metadata.name={name}"));
        let listed = list_objects(&self.api(kind, &object.namespace), kind, parameters).await;
        let right = right_to(kind, "list", Some(object.namespace.clone()));
        Ok(listed.map_err(|error| CommandFailure::of_request(&error, right))?.pop())
    }

    /// The API of a kind, in a namespace or the whole cluster's.
    pub fn api(&self, kind: &ServedKind, namespace: &str) -> Api<DynamicObject> {
        api_of(&self.client, kind, Some(namespace).filter(|namespace| !namespace.is_empty()))
    }

    /// As it is served here.
    pub fn served(&self, kind: &ObjectKind) -> Option<&ServedKind> {
        self.kinds.iter().find(|served| served.kind == *kind)
    }
}

impl ReadScope {
    fn namespace(&self) -> Option<String> {
        match &self.namespaces {
            NamespaceScope::One(namespace) => Some(namespace.clone()),
            NamespaceScope::No | NamespaceScope::All => None,
        }
    }
}

/// What a person must be allowed to do for a request.
pub fn right_to(kind: &ServedKind, verb: &'static str, namespace: Option<String>) -> AccessRight {
    let namespace = namespace.filter(|namespace| kind.is_namespaced && !namespace.is_empty());
    AccessRight { verb, resource: kind.plural.clone(), group: kind.kind.group.clone(), namespace }
}

/// A kind that is listed in no such way, or went meanwhile.
fn is_of_no_concern(status: &Status) -> bool {
    [404, 405].contains(&status.code)
}

fn api_of(client: &Client, kind: &ServedKind, namespace: Option<&str>) -> Api<DynamicObject> {
    let resource = ApiResource {
        group: kind.kind.group.clone(),
        version: kind.version.clone(),
        api_version: kind.api_version(),
        kind: kind.kind.kind.clone(),
        plural: kind.plural.clone(),
    };
    match namespace.filter(|_| kind.is_namespaced) {
        Some(namespace) => Api::namespaced_with(client.clone(), namespace, &resource),
        None => Api::all_with(client.clone(), &resource),
    }
}

async fn list_kind(client: &Client, kind: &ServedKind, scope: &ReadScope) -> kube::Result<Vec<Value>> {
    let api = api_of(client, kind, scope.namespace().as_deref());
    list_objects(&api, kind, ListParams::default().limit(PAGE).labels(&scope.labels)).await
}

async fn list_objects(
    api: &Api<DynamicObject>,
    kind: &ServedKind,
    mut parameters: ListParams,
) -> kube::Result<Vec<Value>> {
    let mut objects = Vec::new();
    loop {
        let page = api.list(&parameters).await?;
        for object in page.items {
            let mut object = serde_json::to_value(object).map_err(Error::SerdeError)?;
            // Objects in a list do not say it themselves.
            object["apiVersion"] = json!(kind.api_version());
            object["kind"] = json!(kind.kind.kind);
            objects.push(object);
        }
        match page.metadata.continue_.filter(|token| !token.is_empty()) {
            Some(token) => parameters = parameters.continue_token(&token),
            None => return Ok(objects),
        }
    }
}

fn add_kinds(kinds: &mut Vec<ServedKind>, group_version: &str, resources: APIResourceList) {
    let (group, version) = group_version.split_once('/').unwrap_or(("", group_version));
    for resource in resources.resources {
        let APIResource { name, kind, namespaced, verbs, short_names, singular_name, .. } = resource;
        let kind = ObjectKind::new(group, &kind);
        if name.contains('/') || !verbs.iter().any(|verb| verb == "list") {
            continue;
        }
        if let Some(known) = kinds.iter_mut().find(|known| known.kind == kind) {
            known.versions.push(version.to_owned());
            continue;
        }
        let aliases = short_names.unwrap_or_default().into_iter().chain([singular_name]).collect();
        let (version, versions) = (version.to_owned(), vec![version.to_owned()]);
        kinds.push(ServedKind { kind, version, versions, plural: name, aliases, is_namespaced: namespaced });
    }
}
