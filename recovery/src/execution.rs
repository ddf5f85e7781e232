//! Carries a plan out, with the rights of the living cluster's client. A step that is refused holds up no other.

use std::collections::BTreeSet;
use std::time::Duration;

use kube::Error;
use kube::api::{DynamicObject, Patch, PatchParams, PostParams};
use lifeboat_decisions::screen::ScreenText;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::Value;

use crate::cluster_objects::right_to;
use crate::comparison::comparable;
use crate::failure::CommandFailure;
use crate::fields::{set_field, text_at};
use crate::identity::ObjectIdentity;
use crate::manifest::{TakenByServices, free_taken};
use crate::owners::adoption;
use crate::plan::{ObjectsByIdentity, RecoveryAction, RecoveryPlan, RecoveryStep, living_uid};
use crate::screen::write_caveats;
use crate::selection::ServedKind;
use crate::two_clusters::TwoClusters;

/// Longest wait until a new kind is served.
const SERVED_WITHIN: u32 = 30;
/// How often a change is tried while others keep changing its object.
const TRIES: u32 = 8;

/// What came of a plan.
pub struct RecoveryOutcome {
    /// Objects that are as in the backup now.
    pub recovered: usize,
    pub failures: Vec<(ObjectIdentity, String)>,
    /// What went otherwise than planned.
    pub notes: Vec<(ObjectIdentity, String)>,
}

impl RecoveryOutcome {
    /// What did not come back, and what people should know of the rest.
    pub fn screen(&self, plan: &RecoveryPlan, remarks: &[String], width: usize) -> ScreenText {
        let mut screen = ScreenText::new(width);
        for (identity, words) in &self.failures {
            screen.item("FAILED   ", &format!("{identity}: {words}"));
        }
        self.notes.iter().for_each(|(identity, words)| screen.item("! ", &format!("{identity}: {words}")));
        let is_done = |step: &&RecoveryStep| self.failures.iter().all(|(failed, _)| *failed != step.identity);
        write_caveats(&mut screen, plan.steps.iter().filter(is_done), plan, remarks);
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
    let mut recovery = RecoveryRun { clusters, living, created: BTreeSet::new(), notes: Vec::new(), writing };
    let mut failures = Vec::new();
    for (number, step) in plan.steps.iter().enumerate() {
        announce(number, step);
        if let Err(failure) = recovery.perform_step(step).await {
            failures.push((step.identity.clone(), failure.to_string()));
        }
    }
    let failed: BTreeSet<&ObjectIdentity> = failures.iter().map(|(identity, _)| identity).collect();
    let done: BTreeSet<&ObjectIdentity> =
        plan.steps.iter().map(|step| &step.identity).filter(|identity| !failed.contains(identity)).collect();
    RecoveryOutcome { recovered: done.len(), failures, notes: recovery.notes }
}

struct RecoveryRun<'c> {
    clusters: &'c TwoClusters,
    /// What lives, with what came back.
    living: ObjectsByIdentity,
    created: BTreeSet<ObjectIdentity>,
    notes: Vec<(ObjectIdentity, String)>,
    writing: PostParams,
}

impl RecoveryRun<'_> {
    async fn perform_step(&mut self, step: &RecoveryStep) -> Result<(), CommandFailure> {
        let RecoveryStep { identity, action, body, notes: _ } = step;
        let mut kind = self.kind_of(identity)?;
        // A custom resource comes back in the version that it was stored in.
        kind.read_in(text_at(body, &["apiVersion"]).rsplit('/').next().unwrap_or_default());
        let mut tries = 1;
        let written = loop {
            match self.write(&kind, step).await {
                // Controllers write a status as soon as they see an object.
                Err(Error::Api(status)) if status.is_conflict() && tries < TRIES => {
                    tokio::time::sleep(Duration::from_millis(50) * tries).await;
                    tries += 1;
                    self.read_again(&kind, step).await?;
                }
                written => break written,
            }
        };
        let verb = match action {
            RecoveryAction::Create => "create",
            RecoveryAction::Replace => "update",
            RecoveryAction::Release | RecoveryAction::Adopt => "patch",
        };
        let right = right_to(&kind, verb, Some(identity.namespace.clone()));
        match written.map_err(|error| CommandFailure::of_request(&error, right)) {
            Ok(written) => self.living.extend(written.map(|object| (identity.clone(), object))),
            Err(CommandFailure::NotFound(words)) if self.clusters.living.served(&kind.kind).is_none() => {
                let words = format!(
                    "its kind does not exist in the cluster: recover its CustomResourceDefinition first ({words})"
                );
                return Err(CommandFailure::NotFound(words));
            }
            Err(failure) => return Err(failure),
        }
        if identity.kind.is("apiextensions.k8s.io", "CustomResourceDefinition") {
            self.await_kind(body).await;
        }
        Ok(())
    }

    /// Gives the object as it is afterwards; nothing where there was nothing to write.
    async fn write(&mut self, kind: &ServedKind, step: &RecoveryStep) -> kube::Result<Option<Value>> {
        let RecoveryStep { identity, action, body, notes: _ } = step;
        let api = self.clusters.living.api(kind, &identity.namespace);
        // The client puts a name into the URL as it is, and those of RBAC may hold `?`, `#` or blanks.
        let name = utf8_percent_encode(&identity.name, NON_ALPHANUMERIC).to_string();
        let written = match (action, self.living.get(identity)) {
            (RecoveryAction::Create, _) => self.create(kind, identity, body.clone()).await?,
            (RecoveryAction::Release, _) => api.patch(&name, &PatchParams::default(), &Patch::Merge(body)).await?,
            (RecoveryAction::Replace, Some(living)) => {
                let mut body = body.clone();
                set_field(&mut body, &["metadata", "resourceVersion"], living["metadata"]["resourceVersion"].clone());
                api.replace(&name, &self.writing, &object_of(&body)?).await?
            }
            (RecoveryAction::Adopt, Some(living)) => {
                let Some(patch) = adoption(living, |owner| living_uid(&self.living, owner)) else { return Ok(None) };
                api.patch(&name, &PatchParams::default(), &Patch::Merge(patch)).await?
            }
            // It did not come back, which was said once.
            (RecoveryAction::Replace | RecoveryAction::Adopt, None) => return Ok(None),
        };
        serde_json::to_value(written).map(Some).map_err(Error::SerdeError)
    }

    /// Learns what others made of an object. What nobody saw in the plan is not overwritten.
    async fn read_again(&mut self, kind: &ServedKind, step: &RecoveryStep) -> Result<(), CommandFailure> {
        let Some(known) = self.living.get_mut(&step.identity) else { return Ok(()) };
        let is_as_planned = |now: &Value| {
            now["metadata"]["uid"] == known["metadata"]["uid"]
                && (step.action != RecoveryAction::Replace || comparable(now, false) == comparable(known, false))
        };
        let now = self.clusters.living.read_object(kind, &step.identity).await?.filter(is_as_planned);
        *known = now.ok_or_else(|| {
            CommandFailure::NotDone("it was changed or deleted while the recovery was running".to_owned())
        })?;
        Ok(())
    }

    /// A kind that the living cluster lacks comes back by its definition, and is called as in the backup.
    fn kind_of(&self, identity: &ObjectIdentity) -> Result<ServedKind, CommandFailure> {
        let TwoClusters { living, backup, .. } = self.clusters;
        let served = living.served(&identity.kind).or_else(|| backup.served(&identity.kind)).cloned();
        served.ok_or_else(|| CommandFailure::NotFound("neither the cluster nor the backup serves its kind".to_owned()))
    }

    async fn create(
        &mut self,
        kind: &ServedKind,
        identity: &ObjectIdentity,
        mut body: Value,
    ) -> kube::Result<DynamicObject> {
        let api = self.clusters.living.api(kind, &identity.namespace);
        let mut notes = Vec::new();
        let refused = loop {
            let refused = match api.create(&self.writing, &object_of(&body)?).await {
                Err(Error::Api(status)) => status,
                done => {
                    let created = done?;
                    self.created.insert(identity.clone());
                    self.notes.extend(notes.into_iter().map(|note| (identity.clone(), note)));
                    return Ok(created);
                }
            };
            // Whoever may not list all Services learns here what is taken. Each round frees something, so they end.
            let taken = TakenByServices::of_refusal(&body, &refused.message);
            if !identity.kind.is("", "Service") || taken == TakenByServices::default() {
                break refused;
            }
            notes.extend(taken.notes_on(&body));
            free_taken(&mut body, &taken);
        };
        let namespace = ObjectIdentity::of_cluster("", "Namespace", &identity.namespace);
        if refused.is_already_exists() && identity.kind.is("", "ServiceAccount") && self.created.contains(&namespace) {
            // Kubernetes was quicker to make `default` in the new namespace; what it pulls images with is ours.
            return api.patch(&identity.name, &PatchParams::default(), &Patch::Merge(body)).await;
        }
        Err(Error::Api(refused))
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

fn object_of(body: &Value) -> kube::Result<DynamicObject> {
    serde_json::from_value(body.clone()).map_err(Error::SerdeError)
}
