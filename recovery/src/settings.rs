//! Re-applies Lifeboat's settings from before a restore, with the permissions of whoever runs the command.

use std::collections::BTreeMap;
use std::time::Duration;

use k8s_openapi::api::core::v1::{ConfigMap, Secret};
use kube::api::{ApiResource, DeleteParams, DynamicObject, ListParams, Patch, PatchParams, PostParams, Preconditions};
use kube::{Api, Client, ResourceExt};
use lifeboat_crds::settings::{ReplacedSettings, SettingsKind, SettingsObject};
use lifeboat_crds::{EtcdBackupLocation, EtcdBackupSchedule, GROUP, label};
use lifeboat_decisions::restore::settings::compare_object;
use lifeboat_decisions::screen::ScreenText;
use serde_json::{Value, json};

use crate::failure::{AccessRight, CommandFailure};

const TIMEOUT: Duration = Duration::from_secs(60);
const FIELD_MANAGER: &str = "lifeboat-reapply";

/// What was done, for people.
pub struct ReapplyReport {
    pub text: String,
    pub is_complete: bool,
}

/// Makes locations, schedules and their credentials what they were. Safe to repeat.
///
/// Stops at the first failure, because each kind depends on those before it.
pub async fn reapply_settings(client: &Client, settings: &ReplacedSettings, dry_run: bool) -> ReapplyReport {
    let mut changes = Vec::new();
    let done = Reapplication { client, settings, dry_run, changes: &mut changes }.run().await;
    let mut screen = ScreenText::new(usize::MAX);
    changes.iter().for_each(|change| screen.paragraph(change));
    screen.paragraph(&match &done {
        Err(failure) => format!("Not all settings were re-applied: {failure}"),
        Ok(()) if changes.is_empty() => "Lifeboat's settings are already as they were before the restore.".to_owned(),
        Ok(()) if dry_run => "This was a dry run: nothing was changed.".to_owned(),
        Ok(()) => "Lifeboat's settings are as they were before the restore.".to_owned(),
    });
    ReapplyReport { text: screen.into_text(), is_complete: done.is_ok() }
}

struct Reapplication<'a> {
    client: &'a Client,
    settings: &'a ReplacedSettings,
    dry_run: bool,
    changes: &'a mut Vec<String>,
}

impl Reapplication<'_> {
    async fn run(&mut self) -> Result<(), CommandFailure> {
        let mut objects: Vec<&SettingsObject> = self.settings.objects.iter().collect();
        objects.sort_by_key(|object| object.kind);
        // The replaced data may be that of a new, empty cluster: then the restored settings are the only ones.
        let Some(location) = objects.iter().find(|object| object.kind == SettingsKind::EtcdBackupLocation) else {
            let message = "the cluster had no backup location before the restore, so the restored settings are kept";
            return Err(CommandFailure::NotDone(message.to_owned()));
        };
        for object in &objects {
            self.apply(object).await?;
        }
        for kind in [SettingsKind::EtcdBackupSchedule, SettingsKind::EtcdBackupLocation] {
            self.delete_returned(kind, &location.namespace).await?;
        }
        Ok(())
    }

    async fn apply(&mut self, wanted: &SettingsObject) -> Result<(), CommandFailure> {
        let SettingsObject { kind, namespace, name, labels, annotations, content } = wanted;
        let (api, resource, field) = (self.api(*kind, namespace), resource_of(*kind), kind.content_field());
        let (dry_run, field_manager) = (self.dry_run, Some(FIELD_MANAGER.to_owned()));
        let Some(existing) = request("get", (*kind, namespace), api.get_opt(name)).await? else {
            let mut object = DynamicObject::new(name, &resource).data(json!({field: content}));
            object.labels_mut().clone_from(labels);
            // Lifeboat's own annotations ask for one-time actions, which must not be repeated.
            object.annotations_mut().extend(annotations.clone().into_iter().filter(|(key, _)| !key.starts_with(GROUP)));
            object.annotations_mut().extend(reapplied_annotation(*kind, 1));
            request("create", (*kind, namespace), api.create(&PostParams { dry_run, field_manager }, &object)).await?;
            self.changes.push(format!("created {}", wanted.title()));
            return Ok(());
        };
        let marked = reapplied_annotation(*kind, existing.metadata.generation.unwrap_or(0) + 1);
        let existing = SettingsObject { content: existing.data[field].clone(), ..wanted.clone() };
        let differences = compare_object(wanted, &existing);
        if differences.is_empty() {
            return Ok(());
        }
        let patch = json!({"metadata": {"annotations": marked}, field: merge_patch(&existing.content, content)});
        let patch = Patch::Merge(patch);
        let parameters = PatchParams { dry_run, field_manager, ..PatchParams::default() };
        request("patch", (*kind, namespace), api.patch(name, &parameters, &patch)).await?;
        self.changes.extend(differences.into_iter().map(|change| {
            format!(
                "changed {} {}: {} -> {}",
                change.object,
                change.field.unwrap_or_default(),
                change.restored,
                change.current
            )
        }));
        Ok(())
    }

    /// Deletes the objects that the restore brought back. Their archives stay in the store.
    async fn delete_returned(&mut self, kind: SettingsKind, namespace: &str) -> Result<(), CommandFailure> {
        let api = self.api(kind, namespace);
        for object in request("list", (kind, namespace), api.list(&ListParams::default())).await? {
            let name = object.name_any();
            let is_wanted = self.settings.objects.iter().any(|wanted| wanted.kind == kind && wanted.name == name);
            let is_restored = object.creation_timestamp().is_some_and(|created| created.0 < self.settings.time);
            if is_wanted || !is_restored || object.metadata.deletion_timestamp.is_some() {
                continue;
            }
            let preconditions = Some(Preconditions { uid: object.uid(), resource_version: None });
            let parameters = DeleteParams { dry_run: self.dry_run, preconditions, ..DeleteParams::default() };
            request("delete", (kind, namespace), api.delete(&name, &parameters)).await?;
            self.changes.push(format!("deleted {}/{name}", kind.as_str()));
        }
        Ok(())
    }

    fn api(&self, kind: SettingsKind, namespace: &str) -> Api<DynamicObject> {
        Api::namespaced_with(self.client.clone(), namespace, &resource_of(kind))
    }
}

/// The replaced data may itself hold settings that an earlier restore had reverted, and that nobody accepted.
fn reapplied_annotation(kind: SettingsKind, generation: i64) -> BTreeMap<String, String> {
    match kind {
        SettingsKind::Secret | SettingsKind::ConfigMap => BTreeMap::new(),
        SettingsKind::EtcdBackupLocation | SettingsKind::EtcdBackupSchedule => {
            [(label::REAPPLIED_GENERATION.to_owned(), generation.to_string())].into()
        }
    }
}

fn resource_of(kind: SettingsKind) -> ApiResource {
    match kind {
        SettingsKind::Secret => ApiResource::erase::<Secret>(&()),
        SettingsKind::ConfigMap => ApiResource::erase::<ConfigMap>(&()),
        SettingsKind::EtcdBackupLocation => ApiResource::erase::<EtcdBackupLocation>(&()),
        SettingsKind::EtcdBackupSchedule => ApiResource::erase::<EtcdBackupSchedule>(&()),
    }
}

async fn request<T>(
    verb: &'static str,
    (kind, namespace): (SettingsKind, &str),
    call: impl Future<Output = kube::Result<T>>,
) -> Result<T, CommandFailure> {
    let ApiResource { plural, group, .. } = resource_of(kind);
    let right = AccessRight { verb, resource: plural, group, namespace: Some(namespace.to_owned()) };
    match tokio::time::timeout(TIMEOUT, call).await {
        Ok(answer) => answer.map_err(|error| CommandFailure::of_request(&error, right)),
        Err(_elapsed) => Err(CommandFailure::Unreachable(format!("no answer within {} s", TIMEOUT.as_secs()))),
    }
}

/// The JSON merge patch (RFC 7386) that turns `existing` into `wanted`.
fn merge_patch(existing: &Value, wanted: &Value) -> Value {
    let (Value::Object(existing), Value::Object(wanted)) = (existing, wanted) else { return wanted.clone() };
    let removed = existing.keys().filter(|key| !wanted.contains_key(*key)).map(|key| (key.clone(), Value::Null));
    let set =
        wanted.iter().map(|(key, value)| (key.clone(), merge_patch(existing.get(key).unwrap_or(&Value::Null), value)));
    Value::Object(removed.chain(set).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_that_were_not_set_before_the_restore_are_removed() {
        let existing = json!({"s3": {"bucket": "a"}, "retention": {"keepLast": 1, "maxAgeDays": 2}, "list": [1, 2]});
        let wanted = json!({"gcs": {"bucket": "b"}, "retention": {"keepLast": 9}, "list": [2]});
        assert_eq!(
            merge_patch(&existing, &wanted),
            json!({"s3": null, "gcs": {"bucket": "b"}, "retention": {"keepLast": 9, "maxAgeDays": null}, "list": [2]})
        );
    }
}
