//! `recover`: objects of an opened backup are created again, with the rights of the person. Shows the plan, and writes
//! only what was approved.

use std::collections::BTreeSet;
use std::time::Duration;

use kube::Error;
use kube::api::{DynamicObject, Patch, PatchParams, PostParams};
use serde_json::{Value, json};

use crate::cli::{ConnectionArguments, RecoverArguments};
use crate::cluster_objects::right_to;
use crate::failure::CommandFailure;
use crate::kept_backup::keep_backup;
use crate::opened_backup::{FoundInBoth, OpenedBackups, TwoClusters};
use crate::output::{CommandAnswer, document};
use crate::progress::{ProgressMoment, ProgressPrinter, notice};
use crate::recovery::identity::ObjectIdentity;
use crate::recovery::manifest::{TakenByServices, manifest_of};
use crate::recovery::owners::adoption;
use crate::recovery::plan::{
    ObjectsByIdentity, RecoveryAction, RecoveryInput, RecoveryOptions, RecoveryPlan, RecoveryStep, living_uid,
    plan_recovery,
};
use crate::recovery::screen::plan_screen;
use crate::recovery::selection::ServedKind;

/// Whom the API server names as the writer of a field.
const FIELD_MANAGER: &str = "kubectl-lifeboat";
/// Longest wait until a new kind is served.
const SERVED_WITHIN: u32 = 30;

/// Plans, and recovers if it is approved.
pub async fn run_recover(
    connection: &ConnectionArguments,
    arguments: RecoverArguments,
    width: usize,
) -> Result<CommandAnswer, CommandFailure> {
    let RecoverArguments { mut selection, approve, replace, bind_volumes, output } = arguments;
    let names_objects = selection.backup.iter().chain(&selection.objects).any(|word| word.contains('/'));
    if !names_objects && selection.selector.is_none() && connection.namespace.is_none() {
        return Err(CommandFailure::Usage(
            "say what is to come back: -n NAMESPACE for a namespace, KIND/NAME for single objects, or -l for those \
             with labels"
                .to_owned(),
        ));
    }
    let backups = OpenedBackups::reach(connection, &mut selection, None).await?;
    if backups.second.is_some() {
        return Err(CommandFailure::Usage("objects come back from one backup: say KIND/NAME for them".to_owned()));
    }
    let opened = backups.first.clone();
    let clusters = TwoClusters::connect(connection, &selection, backups).await?;
    let found = clusters.read(&selection).await?;
    if found.wanted.is_empty() {
        return Err(CommandFailure::NotFound(
            "the backup holds nothing of that: `kubectl lifeboat diff` shows what it holds".to_owned(),
        ));
    }
    let is_meant = !found.is_of_another_cluster() || connection.context.is_some();
    let options = RecoveryOptions { replaces: replace, binds_volumes: bind_volumes };
    let (input, mut remarks) = input_of(&clusters, found, options).await;
    let plan = plan_recovery(&input);
    if !plan.steps.is_empty() || !plan.held.is_empty() {
        remarks.extend(keep_backup(connection, &opened).await);
    }
    if let Some(format) = output.output {
        let is_written = |step: &&RecoveryStep| matches!(step.action, RecoveryAction::Create | RecoveryAction::Replace);
        let items: Vec<&Value> = plan.steps.iter().filter(is_written).map(|step| &step.body).collect();
        // Not among the objects, which go into files.
        remarks.iter().for_each(|remark| notice(remark));
        return Ok(CommandAnswer::well(document(
            format,
            &json!({"apiVersion": "v1", "kind": "List", "items": items}),
        )?));
    }
    if !approve || plan.steps.is_empty() {
        let text = plan_screen(&plan, &remarks, width) + ending(&plan);
        return Ok(CommandAnswer { text, is_well: !approve || plan.held.is_empty() });
    }
    if !is_meant {
        return Err(CommandFailure::Usage(
            "the backup is of another cluster than the one of the current context: say --context to write there"
                .to_owned(),
        ));
    }
    let mut recovery =
        RecoveryRun { clusters: &clusters, living: input.living, created: BTreeSet::new(), failures: Vec::new() };
    recovery.perform(&plan.steps).await;
    Ok(recovery.answer(&plan, &remarks, width))
}

fn ending(plan: &RecoveryPlan) -> &'static str {
    match (plan.steps.is_empty(), plan.held.is_empty()) {
        (true, true) => "\nThere is nothing to do.\n",
        (true, false) => "\nNothing can be done yet. Once what is said above is over, type the same command again.\n",
        (false, _) => "\nNothing has come back yet. To do this, type the same command with --approve.\n",
    }
}

/// What is needed for a plan, and what it lacks, in words.
async fn input_of(
    clusters: &TwoClusters,
    found: FoundInBoth,
    options: RecoveryOptions,
) -> (RecoveryInput, Vec<String>) {
    let remarks = found.remarks();
    let FoundInBoth { backup, mut living, wanted } = found;
    // Their addresses are one set for all namespaces. Whoever may not read them learns at the creation what is taken.
    let services = clusters.living.read_kind("", "Service").await.unwrap_or_default();
    living.objects.extend(services.into_iter().map(|service| (ObjectIdentity::of(&service), service)));
    let input = RecoveryInput {
        backup: backup.objects,
        living: living.objects,
        unread: living.unread.into_keys().collect(),
        wanted,
        named: clusters.named.clone(),
        options,
    };
    (input, remarks)
}

/// A recovery that goes on.
struct RecoveryRun<'c> {
    clusters: &'c TwoClusters,
    /// What lives, with what came back.
    living: ObjectsByIdentity,
    created: BTreeSet<ObjectIdentity>,
    failures: Vec<(ObjectIdentity, String)>,
}

impl RecoveryRun<'_> {
    async fn perform(&mut self, steps: &[RecoveryStep]) {
        let mut progress = ProgressPrinter::new();
        for (number, step) in steps.iter().enumerate() {
            progress.show(&ProgressMoment {
                stage: step.identity.to_string(),
                figures: format!("{}/{} ", number + 1, steps.len()),
            });
            // An object that did not come back was named once.
            let is_missing = step.action == RecoveryAction::Adopt && !self.living.contains_key(&step.identity);
            if !is_missing && let Err(failure) = self.perform_step(step).await {
                self.failures.push((step.identity.clone(), failure.to_string()));
            }
        }
        progress.clear();
    }

    async fn perform_step(&mut self, step: &RecoveryStep) -> Result<(), CommandFailure> {
        let RecoveryStep { identity, action, body, notes: _ } = step;
        let kind = self.kind_of(identity)?;
        let api = self.clusters.living.api(&kind, &identity.namespace);
        let (verb, written) = match action {
            RecoveryAction::Create => ("create", self.create(&kind, identity, body).await),
            RecoveryAction::Replace => ("update", api.replace(&identity.name, &writing(), &object_of(body)?).await),
            RecoveryAction::Release => {
                ("patch", api.patch(&identity.name, &PatchParams::default(), &Patch::Merge(body)).await)
            }
            RecoveryAction::Adopt => {
                let patch = self
                    .living
                    .get(identity)
                    .and_then(|object| adoption(object, |owner| living_uid(&self.living, owner)));
                let Some(patch) = patch else { return Ok(()) };
                ("patch", api.patch(&identity.name, &PatchParams::default(), &Patch::Merge(patch)).await)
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
            match api.create(&writing(), &serde_json::from_value(body.clone()).map_err(Error::SerdeError)?).await {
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
            return api.create(&writing(), &serde_json::from_value(freed).map_err(Error::SerdeError)?).await;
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

    fn answer(self, plan: &RecoveryPlan, remarks: &[String], width: usize) -> CommandAnswer {
        let mut screen = lifeboat_decisions::screen::ScreenText::new(width);
        for (identity, words) in &self.failures {
            screen.item("FAILED   ", &format!("{identity}: {words}"));
        }
        plan.held.iter().for_each(|(identity, words)| screen.item("wait     ", &format!("{identity}: {words}")));
        plan.notes.iter().for_each(|(identity, words)| screen.item("! ", &format!("{identity}: {words}")));
        let noted = plan.steps.iter().filter(|step| step.notes.iter().any(|note| note.starts_with("EMPTY")));
        noted.for_each(|step| screen.item("! ", &format!("{}: {}", step.identity, step.notes.join(", "))));
        remarks.iter().for_each(|remark| screen.item("! ", remark));
        let failed: BTreeSet<&ObjectIdentity> = self.failures.iter().map(|(identity, _)| identity).collect();
        let done: BTreeSet<&ObjectIdentity> =
            plan.steps.iter().map(|step| &step.identity).filter(|identity| !failed.contains(identity)).collect();
        let is_well = self.failures.is_empty() && plan.held.is_empty();
        let rest =
            if is_well { "" } else { " For the rest, mend what is said above, and type the same command again." };
        let count = if done.len() == 1 { "1 object is".to_owned() } else { format!("{} objects are", done.len()) };
        screen.paragraph(&format!("{count} as in the backup.{rest}"));
        CommandAnswer { text: screen.into_text(), is_well }
    }
}

fn writing() -> PostParams {
    PostParams { field_manager: Some(FIELD_MANAGER.to_owned()), ..PostParams::default() }
}

fn object_of(body: &Value) -> Result<DynamicObject, CommandFailure> {
    serde_json::from_value(body.clone()).map_err(|error| CommandFailure::NotDone(format!("it is no object: {error}")))
}
