//! Carries a plan out, with the rights of the living cluster's client. A step that is refused holds up no other.

use std::collections::BTreeSet;
use std::time::Duration;

use kube::Error;
use kube::api::{DynamicObject, Patch, PatchParams, PostParams};
use lifeboat_decisions::screen::ScreenText;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::Value;

use crate::cluster_objects::right_to;
use crate::failure::CommandFailure;
use crate::identity::ObjectIdentity;
use crate::manifest::{TakenByServices, manifest_of};
use crate::owners::adoption;
use crate::plan::{ObjectsByIdentity, RecoveryAction, RecoveryPlan, RecoveryStep, living_uid};
use crate::selection::ServedKind;
use crate::two_clusters::TwoClusters;

/// Longest wait until a new kind is served.
const SERVED_WITHIN: u32 = 30;

/// What came of a plan.
pub struct RecoveryOutcome {
    /// Objects that are as in the backup now.
    pub recovered: usize,
    pub failures: Vec<(ObjectIdentity, String)>,
}

impl RecoveryOutcome {
    /// What did not come back, and what people should know of the rest.
    pub fn screen(&self, plan: &RecoveryPlan, remarks: &[String], width: usize) -> ScreenText {
        let mut screen = ScreenText::new(width);
        for (identity, words) in &self.failures {
            screen.item("FAILED   ", &format!("{identity}: {words}"));
        }
        plan.held.iter().for_each(|(identity, words)| screen.item("wait     ", &format!("{identity}: {words}")));
        plan.notes.iter().for_each(|(identity, words)| screen.item("! ", &format!("{identity}: {words}")));
        let noted = plan.steps.iter().filter(|step| step.notes.iter().any(|note| note.starts_with("EMPTY")));
        noted.for_each(|step| screen.item("! ", &format!("{}: {}", step.identity, step.notes.join(", "))));
        remarks.iter().for_each(|remark| screen.item("! ", remark));
        screen
    }
}

/// Takes every step. `living` is what the plan was made of; `announce` hears of each step before it is taken.
pub async fn perform_plan(
    clusters: &TwoClusters,
    living: ObjectsByIdentity,
    plan: &RecoveryPlan,
    field_manager: &str,
    mut announce: impl FnMut(usize, &RecoveryStep),
) -> RecoveryOutcome {
    let writing = PostParams { field_manager: Some(field_manager.to_owned()), ..PostParams::default() };
    let mut recovery = RecoveryRun { clusters, living, created: BTreeSet::new(), writing };
    let mut failures = Vec::new();
    for (number, step) in plan.steps.iter().enumerate() {
        announce(number, step);
        // An object that did not come back was named once.
        let is_missing = step.action == RecoveryAction::Adopt && !recovery.living.contains_key(&step.identity);
        if !is_missing && let Err(failure) = recovery.perform_step(step).await {
            failures.push((step.identity.clone(), failure.to_string()));
        }
    }
    let failed: BTreeSet<&ObjectIdentity> = failures.iter().map(|(identity, _)| identity).collect();
    let done: BTreeSet<&ObjectIdentity> =
        plan.steps.iter().map(|step| &step.identity).filter(|identity| !failed.contains(identity)).collect();
    RecoveryOutcome { recovered: done.len(), failures }
}

struct RecoveryRun<'c> {
    clusters: &'c TwoClusters,
    /// What lives, with what came back.
    living: ObjectsByIdentity,
    created: BTreeSet<ObjectIdentity>,
    writing: PostParams,
}

impl RecoveryRun<'_> {
    async fn perform_step(&mut self, step: &RecoveryStep) -> Result<(), CommandFailure> {
        let RecoveryStep { identity, action, body, notes: _ } = step;
        let kind = self.kind_of(identity)?;
        let api = self.clusters.living.api(&kind, &identity.namespace);
        // The client puts a name into the URL as it is, and those of RBAC may hold `?`, `#` or blanks.
        let name = utf8_percent_encode(&identity.name, NON_ALPHANUMERIC).to_string();
        let (verb, written) = match action {
            RecoveryAction::Create => ("create", self.create(&kind, identity, body).await),
            RecoveryAction::Replace => ("update", api.replace(&name, &self.writing, &object_of(body)?).await),
            RecoveryAction::Release => ("patch", api.patch(&name, &PatchParams::default(), &Patch::Merge(body)).await),
            RecoveryAction::Adopt => {
                let patch = self
                    .living
                    .get(identity)
                    .and_then(|object| adoption(object, |owner| living_uid(&self.living, owner)));
                let Some(patch) = patch else { return Ok(()) };
                ("patch", api.patch(&name, &PatchParams::default(), &Patch::Merge(patch)).await)
            }
        };
        let namespace = Some(identity.namespace.clone());
        let written = written.map_err(|error| CommandFailure::of_request(&error, right_to(&kind, verb, namespace)))?;
        self.remember(identity, written);
        if identity.kind.is("apiextensions.k8s.io", "CustomResourceDefinition") {
            self.await_kind(body).await;
        }
        Ok(())
    }

    /// A kind that the living cluster lacks comes back by its definition, and is called as in the backup.
    fn kind_of(&self, identity: &ObjectIdentity) -> Result<ServedKind, CommandFailure> {
        let TwoClusters { living, backup, .. } = self.clusters;
        let served = living.served(&identity.kind).or_else(|| backup.served(&identity.kind)).cloned();
        served.ok_or_else(|| CommandFailure::NotFound(format!("nobody knows the kind of {identity}")))
    }

    async fn create(
        &mut self,
        kind: &ServedKind,
        identity: &ObjectIdentity,
        body: &Value,
    ) -> kube::Result<DynamicObject> {
        let api = self.clusters.living.api(kind, &identity.namespace);
        let refused =
            match api.create(&self.writing, &serde_json::from_value(body.clone()).map_err(Error::SerdeError)?).await {
                Err(Error::Api(status)) => status,
                done => {
                    self.created.insert(identity.clone());
                    return done;
                }
            };
        let namespace = ObjectIdentity::of_cluster("", "Namespace", &identity.namespace);
        if refused.is_already_exists() && identity.kind.is("", "ServiceAccount") && self.created.contains(&namespace) {
            // Kubernetes was quicker to make `default` in the new namespace; what it pulls images with is ours.
            return api.patch(&identity.name, &PatchParams::default(), &Patch::Merge(body)).await;
        }
        if identity.kind.is("", "Service") && refused.message.contains("already allocated") {
            let freed = manifest_of(body, &TakenByServices::of([body].into_iter()));
            return api.create(&self.writing, &serde_json::from_value(freed).map_err(Error::SerdeError)?).await;
        }
        Err(Error::Api(refused))
    }

    fn remember(&mut self, identity: &ObjectIdentity, written: DynamicObject) {
        if let Ok(object) = serde_json::to_value(written) {
            self.living.insert(identity.clone(), object);
        }
    }

    /// Custom resources can be created once their kind is served; what then fails names them.
    async fn await_kind(&self, definition: &Value) {
        let spec = &definition["spec"];
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let versions = spec["versions"].as_array().into_iter().flatten().filter(|version| version["served"] == true);
        let group_versions: Vec<String> =
            versions.map(|version| format!("{}/{}", text(&spec["group"]), text(&version["name"]))).collect();
        for _look in 0..SERVED_WITHIN * 4 {
            let mut is_served = true;
            for version in &group_versions {
                let listed = self.clusters.living.client.list_api_group_resources(version).await;
                is_served &= listed
                    .is_ok_and(|list| list.resources.iter().any(|found| found.name == text(&spec["names"]["plural"])));
            }
            if is_served {
                return;
            }
            tokio::time::sleep(Duration::from_millis(250)).await;
        }
    }
}

fn object_of(body: &Value) -> Result<DynamicObject, CommandFailure> {
    serde_json::from_value(body.clone()).map_err(|error| CommandFailure::NotDone(format!("it is no object: {error}")))
}
