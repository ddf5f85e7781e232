//! An object of a backup as it is created anew: without what the API server, the scheduler and controllers gave it.
//! No I/O.

use std::collections::BTreeSet;

use lifeboat_crds::label::CONVERSION;
use serde_json::Value;

use super::comparison::{OF_CONTROLLERS, OF_THE_SERVER};
use super::fields::{list_at, mapping_at, remove_empty, remove_field, text_at};
use super::identity::{ObjectIdentity, ObjectKind};

/// What a Job's controller puts on its pods, and by which it finds them.
pub(crate) const LABELS_OF_JOBS: [&str; 4] =
    ["controller-uid", "batch.kubernetes.io/controller-uid", "job-name", "batch.kubernetes.io/job-name"];

/// Addresses and ports that Services of the living cluster have.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TakenByServices {
    pub addresses: BTreeSet<String>,
    pub node_ports: BTreeSet<u64>,
}

impl TakenByServices {
    pub fn of<'v>(services: impl Iterator<Item = &'v Value>) -> Self {
        let mut taken = Self::default();
        for spec in services.map(|service| &service["spec"]) {
            let addresses = spec["clusterIPs"].as_array().into_iter().flatten().chain([&spec["clusterIP"]]);
            taken.addresses.extend(addresses.filter_map(Value::as_str).map(str::to_owned));
            let ports = spec["ports"].as_array().into_iter().flatten().map(|port| &port["nodePort"]);
            taken.node_ports.extend(ports.chain([&spec["healthCheckNodePort"]]).filter_map(Value::as_u64));
        }
        taken.addresses.remove("None");
        taken
    }

    /// Those of a Service for which the API server refuses it. Its message names the first that is taken.
    pub fn of_refusal(service: &Value, message: &str) -> Self {
        if !message.contains("already allocated") {
            return Self::default();
        }
        let words = message.split([' ', '"']);
        let words: BTreeSet<&str> = words.map(|word| word.strip_suffix(':').unwrap_or(word)).collect();
        let mut taken = Self::of([service].into_iter());
        taken.addresses.retain(|address| words.contains(address.as_str()));
        taken.node_ports.retain(|port| words.contains(port.to_string().as_str()));
        taken
    }

    /// What a person should know of a Service that loses these; nothing where it has none of them.
    pub fn notes_on(&self, service: &Value) -> Vec<String> {
        let own = Self::of([service].into_iter());
        let addresses = own.addresses.intersection(&self.addresses).map(|address| ("cluster IP", address.clone()));
        let ports = own.node_ports.intersection(&self.node_ports).map(|port| ("node port", port.to_string()));
        addresses.chain(ports).map(|(what, old)| format!("gets a new {what}: another Service has {old} now")).collect()
    }
}

/// The object as it is to be created, without owners.
pub fn manifest_of(object: &Value, taken: &TakenByServices) -> Value {
    let identity = ObjectIdentity::of(object);
    let mut object = object.clone();
    for field in OF_THE_SERVER.into_iter().chain(["ownerReferences"]) {
        remove_field(&mut object, &["metadata", field]);
    }
    if let Some(annotations) = mapping_at(&mut object, &["metadata", "annotations"]) {
        annotations.retain(|name, _| !OF_CONTROLLERS.contains(&name.as_str()));
    }
    match (identity.kind.group.as_str(), identity.kind.kind.as_str()) {
        ("", "Service") => free_taken(&mut object, taken),
        ("", "Pod") => unschedule(&mut object),
        ("", "ServiceAccount") => remove_field(&mut object, &["secrets"]),
        ("", "Namespace") => remove_field(&mut object, &["spec"]),
        ("", "PersistentVolume") => {
            remove_field(&mut object, &["spec", "claimRef", "uid"]);
            remove_field(&mut object, &["spec", "claimRef", "resourceVersion"]);
        }
        ("batch", "Job") => forget_controller(&mut object),
        _ => {}
    }
    restore_conversion(&mut object);
    // Some custom resources have no subresource for it, and take it as they take the rest.
    if identity.kind.is_built_in() {
        remove_field(&mut object, &["status"]);
    }
    remove_empty(&mut object, &["metadata", "annotations"]);
    object
}

/// Without the addresses and ports that another Service has got meanwhile.
pub(crate) fn free_taken(service: &mut Value, taken: &TakenByServices) {
    if !TakenByServices::of([&*service].into_iter()).addresses.is_disjoint(&taken.addresses) {
        remove_field(service, &["spec", "clusterIP"]);
        remove_field(service, &["spec", "clusterIPs"]);
    }
    let is_taken =
        |port: Option<&Value>| port.and_then(Value::as_u64).is_some_and(|port| taken.node_ports.contains(&port));
    let Some(spec) = mapping_at(service, &["spec"]) else { return };
    if is_taken(spec.get("healthCheckNodePort")) {
        spec.remove("healthCheckNodePort");
    }
    for port in spec.get_mut("ports").and_then(Value::as_array_mut).into_iter().flatten() {
        if is_taken(port.get("nodePort")) {
            remove_field(port, &["nodePort"]);
        }
    }
}

/// Without its node, and without the token that admission mounts into every pod.
fn unschedule(pod: &mut Value) {
    for field in ["nodeName", "priority", "ephemeralContainers"] {
        remove_field(pod, &["spec", field]);
    }
    let old_token = format!("{}-token-", text_at(pod, &["spec", "serviceAccountName"]));
    let is_token = |volume: &Value| {
        ["kube-api-access-", &old_token].iter().any(|head| text_at(volume, &["name"]).starts_with(head))
    };
    let Some(spec) = mapping_at(pod, &["spec"]) else { return };
    let retain = |list: Option<&mut Value>| {
        if let Some(list) = list.and_then(Value::as_array_mut) {
            list.retain(|volume| !is_token(volume));
        }
    };
    retain(spec.get_mut("volumes"));
    for containers in ["containers", "initContainers"] {
        for container in spec.get_mut(containers).and_then(Value::as_array_mut).into_iter().flatten() {
            retain(container.get_mut("volumeMounts"));
        }
    }
}

fn forget_controller(job: &mut Value) {
    if job["spec"]["manualSelector"] != true {
        remove_field(job, &["spec", "selector"]);
        for labels in [&["metadata", "labels"][..], &["spec", "template", "metadata", "labels"]] {
            if let Some(labels) = mapping_at(job, labels) {
                labels.retain(|name, _| !LABELS_OF_JOBS.contains(&name.as_str()));
            }
        }
    }
}

/// The version in which custom resources were stored that nobody converts while a backup is open.
pub fn stored_version(definition: &Value) -> Option<(ObjectKind, &str)> {
    let is_converted = !text_at(definition, &["metadata", "annotations", CONVERSION]).is_empty();
    let stored = list_at(definition, &["spec", "versions"]).iter().find(|version| version["storage"] == true)?;
    let kind =
        ObjectKind::new(text_at(definition, &["spec", "group"]), text_at(definition, &["spec", "names", "kind"]));
    is_converted.then(|| (kind, text_at(stored, &["name"])))
}

/// The other versions in which some of them may still lie.
pub fn older_versions(definition: &Value) -> Vec<(ObjectKind, String)> {
    let Some((kind, newest)) = stored_version(definition) else { return Vec::new() };
    let stored = list_at(definition, &["status", "storedVersions"]).iter().filter_map(Value::as_str);
    stored.filter(|version| *version != newest).map(|version| (kind.clone(), version.to_owned())).collect()
}

/// Gives a definition the conversion webhook back that was taken out of the opened copy.
pub(crate) fn restore_conversion(definition: &mut Value) {
    if definition["kind"] != "CustomResourceDefinition" {
        return;
    }
    let kept = serde_json::from_str::<Value>(text_at(definition, &["metadata", "annotations", CONVERSION]));
    if let (Ok(conversion), Some(spec)) = (kept, mapping_at(definition, &["spec"])) {
        spec.insert("conversion".to_owned(), conversion);
    }
    remove_field(definition, &["metadata", "annotations", CONVERSION]);
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn manifest(object: &Value) -> Value {
        manifest_of(object, &TakenByServices::default())
    }

    #[test]
    fn a_service_keeps_its_address_unless_another_has_it() {
        let service = json!({"apiVersion": "v1", "kind": "Service", "spec": {"clusterIP": "10.96.0.9",
            "clusterIPs": ["10.96.0.9"], "ports": [{"port": 80, "nodePort": 30080}, {"port": 81, "nodePort": 30081}]}});
        assert_eq!(manifest(&service), service);
        let other = json!({"spec": {"clusterIP": "10.96.0.9", "ports": [{"nodePort": 30081}]}});
        let freed = manifest_of(&service, &TakenByServices::of([&other].into_iter()));
        assert_eq!(freed["spec"], json!({"ports": [{"port": 80, "nodePort": 30080}, {"port": 81}]}));
        let headless = json!({"apiVersion": "v1", "kind": "Service", "spec": {"clusterIP": "None"}});
        assert_eq!(manifest_of(&headless, &TakenByServices::of([&headless].into_iter())), headless);
    }

    #[test]
    fn a_refusal_frees_what_it_names_and_nothing_else() {
        let service = json!({"spec": {"clusterIP": "10.96.0.9", "clusterIPs": ["10.96.0.9", "fd00::9"],
            "healthCheckNodePort": 30082, "ports": [{"nodePort": 30080}, {"nodePort": 30081}]}});
        for (message, lost) in [
            (
                r#"[]string{"10.96.0.9"}: failed to allocate IP 10.96.0.9: provided IP is already allocated"#,
                "10.96.0.9",
            ),
            ("failed to allocate IP fd00::9: provided IP is already allocated", "fd00::9"),
            ("spec.ports[1].nodePort: Invalid value: 30081: provided port is already allocated", "30081"),
            ("failed to allocate requested HealthCheck NodePort 30082: provided port is already allocated", "30082"),
        ] {
            let taken = TakenByServices::of_refusal(&service, message);
            let (notes, mut freed) = (taken.notes_on(&service), service.clone());
            assert!(notes.len() == 1 && notes[0].contains(lost), "{notes:?}");
            free_taken(&mut freed, &taken);
            assert!(!freed.to_string().contains(lost) && freed.to_string().contains("30080"), "{freed}");
        }
        assert_eq!(TakenByServices::of_refusal(&service, "port 30080 is not allowed"), TakenByServices::default());
    }

    #[test]
    fn a_pod_is_scheduled_anew_with_a_new_token() {
        let mounts = json!([{"name": "kube-api-access-x1"}, {"name": "data"}, {"name": "clerk-token-x1"}]);
        let pod = json!({"apiVersion": "v1", "kind": "Pod", "spec": {"nodeName": "m1", "serviceAccountName": "clerk",
            "volumes": mounts, "containers": [{"volumeMounts": mounts}]}, "status": {"phase": "Running"}});
        let expected = json!({"serviceAccountName": "clerk", "volumes": [{"name": "data"}],
            "containers": [{"volumeMounts": [{"name": "data"}]}]});
        assert_eq!(manifest(&pod), json!({"apiVersion": "v1", "kind": "Pod", "spec": expected}));
    }

    #[test]
    fn a_job_gets_a_selector_of_its_own_unless_a_person_wrote_it() {
        let job = |manual: bool| {
            json!({"apiVersion": "batch/v1", "kind": "Job", "spec": {"manualSelector": manual,
                "selector": {"matchLabels": {"controller-uid": "1"}},
                "template": {"metadata": {"labels": {"controller-uid": "1", "app": "a"}}}}})
        };
        let labels = |job: &Value| job["spec"]["template"]["metadata"]["labels"].clone();
        assert_eq!(labels(&manifest(&job(false))), json!({"app": "a"}));
        assert!(manifest(&job(false))["spec"].get("selector").is_none());
        assert_eq!(manifest(&job(true)), job(true));
    }

    #[test]
    fn a_definition_gets_its_conversion_back() {
        let kept = json!({"strategy": "Webhook", "webhook": {}});
        let definition = json!({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
            "metadata": {"name": "toys", "annotations": {CONVERSION: kept.to_string()}},
                "spec": {"conversion": {"strategy": "None"}}});
        let manifest = manifest(&definition);
        assert_eq!(manifest["spec"]["conversion"], kept);
        assert!(manifest["metadata"].get("annotations").is_none(), "{manifest}");
    }
}
