//! What is to be done so that objects of a backup are there again: from what the backup holds and what lives to steps
//! in order, and to words about everything that is not a step. No I/O.
//!
//! What exists is left alone unless a person says otherwise, and a plan of what was done holds no step.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use serde_json::{Value, json};

use super::comparison::comparable;
use super::exclusion::{ExclusionReason, exclusion_of};
use super::fields::{list_at, remove_field, text_at};
use super::identity::{ObjectIdentity, ObjectKind};
use super::manifest::{TakenByServices, manifest_of};
use super::needs::needs_of;
use super::order::rank_of;
use super::owners::{AWAITED_OWNERS, awaited_owners, resolve_owners};
use super::replacement::{RECLAIM_POLICY, differs_for_good, replacement, would_lose_data};
use super::volumes::{VolumeFate, decide_volume};

/// Objects by who they are.
pub type ObjectsByIdentity = BTreeMap<ObjectIdentity, Value>;

/// All that a plan is made of.
#[derive(Clone, Debug, Default)]
pub struct RecoveryInput {
    /// What the backup holds, as far as it was read: the wanted objects, and those of the whole cluster.
    pub backup: ObjectsByIdentity,
    /// What lives, as far as it was read.
    pub living: ObjectsByIdentity,
    /// Kinds of which it is not known what lives.
    pub unread: BTreeSet<ObjectKind>,
    /// What is to come back.
    pub wanted: BTreeSet<ObjectIdentity>,
    /// Those of them that a person named one by one.
    pub named: BTreeSet<ObjectIdentity>,
    pub options: RecoveryOptions,
}

/// What a person allowed.
#[derive(Clone, Copy, Debug, Default)]
pub struct RecoveryOptions {
    /// Objects that exist and differ are made as they were.
    pub replaces: bool,
    /// Volumes that outlived their claims are given to them again.
    pub binds_volumes: bool,
}

/// What is done to an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum RecoveryAction {
    /// It is created.
    Create,
    /// It is made as it was.
    Replace,
    /// A volume may be bound again by the claim of the same name.
    Release,
    /// It is given the owners that came back after it.
    Adopt,
}

/// One step.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct RecoveryStep {
    #[serde(skip)]
    pub identity: ObjectIdentity,
    pub action: RecoveryAction,
    /// The object to be written, or the change.
    pub body: Value,
    /// What a person should know of it.
    pub notes: Vec<String>,
}

/// What is to be done, and what is not.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct RecoveryPlan {
    /// In this order.
    pub steps: Vec<RecoveryStep>,
    /// They exist; whether they differ from the backup.
    pub existing: Vec<(ObjectIdentity, bool)>,
    pub excluded: Vec<(ObjectIdentity, ExclusionReason)>,
    /// They cannot come back yet, in words.
    pub held: Vec<(ObjectIdentity, String)>,
    /// What a person should know of volumes that nobody touches.
    pub notes: Vec<(ObjectIdentity, String)>,
}

/// Decides.
pub fn plan_recovery(input: &RecoveryInput) -> RecoveryPlan {
    let wanted = with_needs(input);
    let mut plan = RecoveryPlan::default();
    let (mut created, mut existing) = (BTreeSet::new(), Vec::new());
    for identity in &wanted {
        let Some(object) = input.backup.get(identity) else { continue };
        if let Some(reason) = exclusion_of(object, input.named.contains(identity)) {
            plan.excluded.push((identity.clone(), reason));
        } else if let Some(words) = held_by_deletion(identity, &input.living) {
            plan.held.push((identity.clone(), words));
        } else if let Some(living) = input.living.get(identity) {
            existing.push((identity, object, living));
        } else {
            created.insert(identity.clone());
        }
    }
    let taken = taken_by_services(&input.living);
    for identity in &created {
        let step = creation(input, identity, &created, &taken);
        if !awaited_owners(&step.body).is_empty() {
            plan.steps.push(adoption_step(identity, Vec::new()));
        }
        plan.steps.push(step);
    }
    for (identity, object, living) in existing {
        look_at_existing(input, (identity, object, living), &created, &mut plan);
    }
    for identity in wanted.iter().filter(|identity| identity.kind.is("", "PersistentVolumeClaim")) {
        look_at_volume(input, identity, &created, &mut plan);
    }
    plan.steps.sort_by_key(|step| {
        (step.action == RecoveryAction::Adopt, rank_of(&step.identity.kind), step.identity.clone())
    });
    plan
}

/// The wanted objects, and those of the whole cluster that they need and that are gone.
fn with_needs(input: &RecoveryInput) -> BTreeSet<ObjectIdentity> {
    let definitions = definitions(&input.backup);
    let mut wanted = input.wanted.clone();
    let mut new: Vec<ObjectIdentity> = wanted.iter().cloned().collect();
    while let Some(identity) = new.pop() {
        let Some(object) = input.backup.get(&identity) else { continue };
        if exclusion_of(object, input.named.contains(&identity)).is_some() {
            continue;
        }
        for need in needs_of(object, |kind| definitions.get(kind).cloned()) {
            let is_gone = !input.living.contains_key(&need) && !input.unread.contains(&need.kind);
            let is_there = input.backup.get(&need).is_some_and(outlives_its_object);
            if is_gone && is_there && wanted.insert(need.clone()) {
                new.push(need);
            }
        }
    }
    wanted
}

/// A volume that is deleted with its claim is not there, whatever object says so.
fn outlives_its_object(object: &Value) -> bool {
    let policy = text_at(object, RECLAIM_POLICY);
    !ObjectIdentity::of(object).kind.is("", "PersistentVolume") || policy == "Retain"
}

/// Definitions of custom resources by the kinds that they define.
fn definitions(objects: &ObjectsByIdentity) -> BTreeMap<ObjectKind, ObjectIdentity> {
    let is_definition =
        |identity: &ObjectIdentity| identity.kind.is("apiextensions.k8s.io", "CustomResourceDefinition");
    let found = objects.iter().filter(|(identity, _)| is_definition(identity));
    found
        .map(|(identity, definition)| {
            let text = |path: &[&str]| text_at(definition, path);
            (ObjectKind::new(text(&["spec", "group"]), text(&["spec", "names", "kind"])), identity.clone())
        })
        .collect()
}

/// Why an object cannot come back yet: it, or its namespace, is still being deleted.
fn held_by_deletion(identity: &ObjectIdentity, living: &ObjectsByIdentity) -> Option<String> {
    let namespace = ObjectIdentity::of_cluster("", "Namespace", &identity.namespace);
    let [own, namespace] = [identity, &namespace]
        .map(|identity| living.get(identity).filter(|object| !object["metadata"]["deletionTimestamp"].is_null()));
    match (own, namespace) {
        (Some(object), _) => Some(format!("it is still being deleted{}", deletion_obstacles(object))),
        (None, Some(_)) => Some(format!("namespace {} is still being deleted", identity.namespace)),
        (None, None) => None,
    }
}

/// What a deletion waits for: finalizers, and what a namespace says of what is left in it.
fn deletion_obstacles(object: &Value) -> String {
    let finalizers: Vec<&str> = list_at(object, &["metadata", "finalizers"]).iter().filter_map(Value::as_str).collect();
    let waits = if finalizers.is_empty() {
        String::new()
    } else {
        format!(", and is waiting for finalizers: {}", finalizers.join(", "))
    };
    let conditions = list_at(object, &["status", "conditions"]).iter();
    let told = conditions
        .filter(|condition| condition["status"] == "True" && text_at(condition, &["type"]).starts_with("Namespace"));
    told.fold(waits, |words, condition| format!("{words}; {}", text_at(condition, &["message"])))
}

fn taken_by_services(living: &ObjectsByIdentity) -> TakenByServices {
    TakenByServices::of(living.iter().filter(|(identity, _)| identity.kind.is("", "Service")).map(|(_, object)| object))
}

/// Uids of those that live and will go on living.
pub fn living_uid<'o>(living: &'o ObjectsByIdentity, identity: &ObjectIdentity) -> Option<&'o str> {
    let metadata = &living.get(identity)?["metadata"];
    metadata["uid"].as_str().filter(|_| metadata["deletionTimestamp"].is_null())
}

fn creation(
    input: &RecoveryInput,
    identity: &ObjectIdentity,
    created: &BTreeSet<ObjectIdentity>,
    taken: &TakenByServices,
) -> RecoveryStep {
    let object = &input.backup[identity];
    let mut body = manifest_of(object, taken);
    let mut notes = Vec::new();
    let owners = resolve_owners(object, |owner| living_uid(&input.living, owner), |owner| created.contains(owner));
    if !owners.living.is_empty() {
        body["metadata"]["ownerReferences"] = Value::Array(owners.living);
    }
    if !owners.awaited.is_empty() {
        body["metadata"]["annotations"][AWAITED_OWNERS] = json!(Value::Array(owners.awaited).to_string());
    }
    if !owners.gone.is_empty() {
        notes.push(format!("recovered without its owner {}, which no longer exists", owners.gone.join(", ")));
    }
    if identity.kind.is("", "Service") {
        notes.extend(taken.notes_on(object));
    }
    if !input.wanted.contains(identity) {
        notes.push("required by other recovered objects".to_owned());
    }
    RecoveryStep { identity: identity.clone(), action: RecoveryAction::Create, body, notes }
}

/// What there is to change is known once the owners live.
fn adoption_step(identity: &ObjectIdentity, notes: Vec<String>) -> RecoveryStep {
    RecoveryStep { identity: identity.clone(), action: RecoveryAction::Adopt, body: Value::Null, notes }
}

fn look_at_existing(
    input: &RecoveryInput,
    (identity, object, living): (&ObjectIdentity, &Value, &Value),
    created: &BTreeSet<ObjectIdentity>,
    plan: &mut RecoveryPlan,
) {
    let awaited = json!({"metadata": {"namespace": identity.namespace, "ownerReferences": awaited_owners(living)}});
    let owners = resolve_owners(&awaited, |owner| living_uid(&input.living, owner), |owner| created.contains(owner));
    let name = |owner: &Value| format!("{} {}", text_at(owner, &["kind"]), text_at(owner, &["name"]));
    let names: Vec<String> = owners.living.iter().chain(&owners.awaited).map(name).collect();
    if !names.is_empty() {
        plan.steps.push(adoption_step(identity, vec![format!("gets its owner {} back", names.join(", "))]));
    }
    if would_lose_data(object, living) {
        let words =
            "its reclaim policy stays Retain, because the policy in the backup could cause its data to be deleted";
        plan.notes.push((identity.clone(), words.to_owned()));
    }
    let body = replacement(object, living);
    let differs = comparable(&body, false) != comparable(living, false);
    if differs && input.options.replaces {
        let (identity, action) = (identity.clone(), RecoveryAction::Replace);
        let rest = "it will still differ in fields that cannot be replaced: to get those back, delete it first";
        let notes = differs_for_good(object, &body).then(|| rest.to_owned()).into_iter().collect();
        plan.steps.push(RecoveryStep { identity, action, body, notes });
    } else if differs_for_good(object, &body) {
        plan.excluded.push((identity.clone(), ExclusionReason::Immutable));
    } else {
        plan.existing.push((identity.clone(), differs));
    }
}

fn look_at_volume(
    input: &RecoveryInput,
    claim: &ObjectIdentity,
    created: &BTreeSet<ObjectIdentity>,
    plan: &mut RecoveryPlan,
) {
    let Some(object) = input.backup.get(claim) else { return };
    let name = text_at(object, &["spec", "volumeName"]);
    let (volume, living) = (ObjectIdentity::of_cluster("", "PersistentVolume", name), input.living.get(claim));
    let today = living.map_or("", |claim| text_at(claim, &["spec", "volumeName"]));
    if name.is_empty() {
        return;
    }
    if !today.is_empty() && today != name {
        plan.notes.push((
            claim.clone(),
            format!("it now uses another volume, {today}, which does not contain the data of {name}"),
        ));
        return;
    }
    let creation = plan.steps.iter_mut().find(|step| step.identity == *claim && step.action == RecoveryAction::Create);
    let is_bound = living.is_some_and(|claim| text_at(claim, &["status", "phase"]) == "Bound");
    let is_waiting = today == name && !is_bound;
    let loss = if input.unread.contains(&volume.kind) {
        // Then all that is known is what the backup says would become of it.
        let goes_with_claim = input.backup.get(&volume).is_some_and(|volume| !outlives_its_object(volume));
        if !goes_with_claim || creation.is_none() {
            let words = format!(
                "it requests its old volume {name}, and may stay Pending: to check whether that volume still exists, \
                 run the recovery again with permission to list persistentvolumes"
            );
            plan.notes.extend((creation.is_some() || is_waiting).then(|| (claim.clone(), words)));
            return;
        }
        "was set to be deleted with it (not checked: if it may still exist, run the recovery with permission to list \
         persistentvolumes)"
    } else {
        match decide_volume(claim, living, input.living.get(&volume), created.contains(&volume)) {
            VolumeFate::Bound => return,
            VolumeFate::Released => return offer_volume(input.options, claim, volume, plan),
            VolumeFate::Gone => "is gone",
            VolumeFate::Taken => "belongs to another claim now",
        }
    };
    if let Some(step) = creation {
        remove_field(&mut step.body, &["spec", "volumeName"]);
        step.notes.push(format!("EMPTY: its volume {name} {loss}, and the files on a volume are in no backup of etcd"));
    } else if is_waiting {
        let words = format!(
            "it cannot bind to its volume {name}, which {loss}: to get an EMPTY volume, delete the claim and run the \
             recovery again"
        );
        plan.notes.push((claim.clone(), words));
    }
}

/// A volume that outlived its claim goes to the new one if a person says so.
fn offer_volume(options: RecoveryOptions, claim: &ObjectIdentity, volume: ObjectIdentity, plan: &mut RecoveryPlan) {
    if options.binds_volumes {
        plan.steps.push(RecoveryStep {
            identity: volume,
            action: RecoveryAction::Release,
            body: json!({"spec": {"claimRef": {"uid": null, "resourceVersion": null}}}),
            notes: vec![format!("its claimRef loses the old uid, so that {claim} gets it back with its data")],
        });
    } else {
        let words = format!("it stays Pending, although its volume {} still exists", volume.name);
        plan.notes.push((
            claim.clone(),
            format!("{words}: --bind-volumes binds the claim to that volume again, with its data"),
        ));
    }
}

#[cfg(test)]
#[path = "plan_tests.rs"]
mod tests;
