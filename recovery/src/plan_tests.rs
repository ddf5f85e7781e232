//! Plans on clusters of every kind, and a cluster that does as it is told.

use proptest::prelude::*;
use proptest::sample::{select, subsequence};

use super::*;
use crate::owners::adoption;

const KINDS: [(&str, &str); 9] = [
    ("v1", "ConfigMap"),
    ("v1", "Secret"),
    ("v1", "Service"),
    ("v1", "PersistentVolumeClaim"),
    ("v1", "ServiceAccount"),
    ("apps/v1", "Deployment"),
    ("apps/v1", "ReplicaSet"),
    ("batch/v1", "Job"),
    ("shop.example.org/v1", "Toy"),
];

fn object(api_version: &str, kind: &str, namespace: &str, name: &str) -> Value {
    let uid = format!("old-{kind}-{name}");
    let mut object = json!({"apiVersion": api_version, "kind": kind, "metadata": {"name": name, "uid": uid}});
    if !namespace.is_empty() {
        object["metadata"]["namespace"] = json!(namespace);
    }
    object
}

/// The whole cluster's: a namespace, a definition, a volume.
fn of_the_cluster() -> Vec<Value> {
    let mut definition = object("apiextensions.k8s.io/v1", "CustomResourceDefinition", "", "toys.shop.example.org");
    definition["spec"] = json!({"group": "shop.example.org", "names": {"kind": "Toy"}});
    let mut volume = object("v1", "PersistentVolume", "", "volume");
    volume["spec"] = json!({"persistentVolumeReclaimPolicy": "Retain",
        "claimRef": {"namespace": "shop", "name": "c0", "uid": "old-PersistentVolumeClaim-c0"}});
    vec![object("v1", "Namespace", "", "shop"), definition, volume]
}

prop_compose! {
    /// Objects of a namespace that own each other as they like.
    fn objects()(kinds in prop::collection::vec(select(KINDS.to_vec()), 1..12))(
        owners in prop::collection::vec((any::<prop::sample::Index>(), any::<bool>(), 0..10_u8), kinds.len()),
        kinds in Just(kinds),
    ) -> Vec<Value> {
        let mut objects: Vec<Value> = kinds.iter().enumerate()
            .map(|(at, (version, kind))| object(version, kind, "shop", &format!("c{at}"))).collect();
        for (at, (owner, is_controller, luck)) in owners.into_iter().enumerate() {
            let owner = objects[owner.index(objects.len())].clone();
            if luck < 5 && owner["metadata"]["name"] != objects[at]["metadata"]["name"] {
                objects[at]["metadata"]["ownerReferences"] = json!([
                    {"apiVersion": owner["apiVersion"], "kind": owner["kind"], "name": owner["metadata"]["name"],
                     "uid": owner["metadata"]["uid"], "controller": is_controller},
                    {"apiVersion": "v1", "kind": "ConfigMap", "name": "gone-before", "uid": "gone"},
                ]);
            }
            match (luck, objects[at]["kind"].as_str().unwrap()) {
                (9, _) => objects[at]["metadata"]["deletionTimestamp"] = json!("2026-11-24T02:03:04Z"),
                (_, "PersistentVolumeClaim") => objects[at]["spec"] = json!({"volumeName": "volume"}),
                (_, "Service") => objects[at]["spec"] = json!({"clusterIP": format!("10.96.0.{luck}"),
                    "ports": [{"port": 80}]}),
                (..) => objects[at]["data"] = json!({"a": luck}),
            }
        }
        objects
    }
}

fn by_identity(objects: impl IntoIterator<Item = Value>) -> ObjectsByIdentity {
    objects.into_iter().map(|object| (ObjectIdentity::of(&object), object)).collect()
}

prop_compose! {
    fn inputs()(objects in objects())(
        left in subsequence(objects.iter().cloned().chain(of_the_cluster()).collect::<Vec<_>>(), 0..=objects.len() + 3),
        changed in any::<bool>(),
        replaces in any::<bool>(),
        binds_volumes in any::<bool>(),
        objects in Just(objects),
    ) -> RecoveryInput {
        let left = left.into_iter().filter(|object| object["metadata"]["deletionTimestamp"].is_null());
        let mut living = by_identity(left);
        if changed {
            for object in living.values_mut().filter(|object| object.get("data").is_some()) {
                object["data"] = json!({"a": "changed"});
            }
        }
        let wanted = objects.iter().map(ObjectIdentity::of).collect();
        RecoveryInput {
            backup: by_identity(objects.into_iter().chain(of_the_cluster())),
            living,
            wanted,
            options: RecoveryOptions { replaces, binds_volumes },
            ..RecoveryInput::default()
        }
    }
}

/// What an API server and the garbage collector would do with a step.
fn perform(living: &mut ObjectsByIdentity, step: &RecoveryStep, number: usize) {
    let uids: Vec<Value> = living.values().map(|object| object["metadata"]["uid"].clone()).collect();
    match step.action {
        RecoveryAction::Create => {
            assert!(!living.contains_key(&step.identity), "{} exists", step.identity);
            for owner in list_at(&step.body, &["metadata", "ownerReferences"]) {
                assert!(uids.contains(&owner["uid"]), "{} would be deleted at once: {owner}", step.identity);
            }
            let namespace = ObjectIdentity::of_cluster("", "Namespace", &step.identity.namespace);
            assert!(
                step.identity.namespace.is_empty() || living.contains_key(&namespace),
                "{} comes too early",
                step.identity
            );
            let mut object = step.body.clone();
            object["metadata"]["uid"] = json!(format!("new-{number}"));
            living.insert(step.identity.clone(), object);
        }
        RecoveryAction::Replace => {
            assert_eq!(living[&step.identity]["metadata"]["uid"], step.body["metadata"]["uid"]);
            living.insert(step.identity.clone(), step.body.clone());
        }
        RecoveryAction::Release => {
            remove_field(living.get_mut(&step.identity).unwrap(), &["spec", "claimRef", "uid"]);
        }
        RecoveryAction::Adopt => {
            let patch = adoption(&living[&step.identity], |owner| living_uid(living, owner)).unwrap();
            let metadata = &mut living.get_mut(&step.identity).unwrap()["metadata"];
            metadata["ownerReferences"] = patch["metadata"]["ownerReferences"].clone();
            match &patch["metadata"]["annotations"][AWAITED_OWNERS] {
                Value::Null => remove_field(metadata, &["annotations", AWAITED_OWNERS]),
                left => panic!("{left} is still awaited"),
            }
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(512))]

    #[test]
    fn everything_comes_back_once_and_a_second_plan_is_empty(mut input in inputs()) {
        let (before, plan) = (input.living.clone(), plan_recovery(&input));
        for (number, step) in plan.steps.iter().enumerate() {
            perform(&mut input.living, step, number);
        }
        for wanted in &input.wanted {
            let is_excluded = plan.excluded.iter().any(|(excluded, _)| excluded == wanted);
            prop_assert!(is_excluded || input.living.contains_key(wanted), "{} is missing", wanted);
        }
        if !input.options.replaces {
            for (identity, object) in before.iter().filter(|(identity, _)| !identity.kind.is("", "PersistentVolume")) {
                prop_assert_eq!(&input.living[identity], object);
            }
        }
        let again = plan_recovery(&input);
        prop_assert!(again.steps.is_empty(), "{:#?}", again.steps);
    }

    #[test]
    fn every_wanted_object_is_accounted_for_once(input in inputs()) {
        let plan = plan_recovery(&input);
        let steps = plan.steps.iter().filter(|step| step.action != RecoveryAction::Adopt).map(|step| &step.identity);
        let told = steps
            .chain(plan.existing.iter().map(|(identity, _)| identity))
            .chain(plan.excluded.iter().map(|(identity, _)| identity))
            .chain(plan.held.iter().map(|(identity, _)| identity));
        let told: Vec<&ObjectIdentity> = told.collect();
        for wanted in &input.wanted {
            prop_assert_eq!(told.iter().filter(|identity| **identity == wanted).count(), 1, "{}", wanted);
        }
    }
}

#[test]
fn what_is_still_being_deleted_waits_and_says_for_what() {
    let toy = object("shop.example.org/v1", "Toy", "shop", "bear");
    let mut dying = toy.clone();
    dying["metadata"]["deletionTimestamp"] = json!("2026-11-24T02:03:04Z");
    dying["metadata"]["finalizers"] = json!(["shop.example.org/wrap"]);
    let config = object("v1", "ConfigMap", "shop", "a");
    let mut namespace = object("v1", "Namespace", "", "shop");
    namespace["metadata"]["deletionTimestamp"] = json!("2026-11-24T02:03:04Z");
    let message = "Discovery failed for some groups";
    namespace["status"] = json!({"conditions": [
        {"type": "NamespaceDeletionDiscoveryFailure", "status": "True", "message": message},
        {"type": "NamespaceContentRemaining", "status": "False", "message": "All content removed"},
    ]});
    let input = RecoveryInput {
        wanted: [&toy, &config, &namespace].map(ObjectIdentity::of).into(),
        backup: by_identity([toy, config, object("v1", "Namespace", "", "shop")]),
        living: by_identity([dying, namespace]),
        ..RecoveryInput::default()
    };
    let plan = plan_recovery(&input);
    let words: Vec<&str> = plan.held.iter().map(|(_, words)| words.as_str()).collect();
    assert!(plan.steps.is_empty() && words.contains(&"namespace shop is still being deleted"), "{words:?}");
    assert!(
        words.contains(&"it is still being deleted, and is waiting for finalizers: shop.example.org/wrap"),
        "{words:?}"
    );
    assert!(words.contains(&"it is still being deleted; Discovery failed for some groups"), "{words:?}");
}

#[test]
fn a_claim_that_has_another_volume_by_now_is_not_said_to_have_its_data_again() {
    let mut before = object("v1", "PersistentVolumeClaim", "shop", "data");
    before["spec"] = json!({"volumeName": "old"});
    let mut today = before.clone();
    (today["metadata"]["uid"], today["spec"]["volumeName"]) = (json!("2"), json!("new"));
    let mut volume = object("v1", "PersistentVolume", "", "old");
    volume["spec"] = json!({"claimRef": {"namespace": "shop", "name": "data", "uid": "1"}});
    let input = RecoveryInput {
        wanted: [ObjectIdentity::of(&before)].into(),
        backup: by_identity([before]),
        living: by_identity([object("v1", "Namespace", "", "shop"), today, volume]),
        options: RecoveryOptions { binds_volumes: true, ..RecoveryOptions::default() },
        ..RecoveryInput::default()
    };
    let plan = plan_recovery(&input);
    assert!(plan.steps.iter().all(|step| step.action != RecoveryAction::Release), "{:?}", plan.steps);
    assert!(plan.notes.iter().any(|(_, words)| words.contains("now uses another volume, new")), "{:?}", plan.notes);
}

#[test]
fn a_claim_without_its_volume_says_that_it_is_empty() {
    let mut claim = object("v1", "PersistentVolumeClaim", "shop", "data");
    claim["spec"] = json!({"volumeName": "lost"});
    let input = RecoveryInput {
        wanted: [ObjectIdentity::of(&claim)].into(),
        backup: by_identity([claim]),
        living: by_identity([object("v1", "Namespace", "", "shop")]),
        ..RecoveryInput::default()
    };
    let step = &plan_recovery(&input).steps[0];
    assert!(step.notes[0].starts_with("EMPTY: ") && step.body["spec"].get("volumeName").is_none(), "{step:?}");
}

/// The plan for the first object of a backup.
fn plan_of(backup: &[&Value], living: &[&Value], change: impl FnOnce(&mut RecoveryInput)) -> RecoveryPlan {
    let objects = |objects: &[&Value]| by_identity(objects.iter().copied().cloned());
    let wanted = [ObjectIdentity::of(backup[0])].into();
    let mut input = RecoveryInput { wanted, backup: objects(backup), living: objects(living), ..Default::default() };
    change(&mut input);
    plan_recovery(&input)
}

fn with(mut object: Value, path: &[&str], value: Value) -> Value {
    crate::fields::set_field(&mut object, path, value);
    object
}

#[test]
fn what_can_be_changed_of_namespaces_volumes_jobs_and_pods_is_given_back() {
    let volume = with(object("v1", "PersistentVolume", "", "a"), RECLAIM_POLICY, json!("Delete"));
    let job = with(object("batch/v1", "Job", "shop", "a"), &["metadata", "labels", "controller-uid"], json!("2"));
    for (today, path, value) in [
        (object("v1", "Namespace", "", "shop"), &["metadata", "labels", "team"][..], json!("toys")),
        (object("v1", "Pod", "shop", "a"), &["metadata", "labels", "app"], json!("web")),
        (volume, RECLAIM_POLICY, json!("Retain")),
        (job, &["spec", "suspend"], json!(true)),
    ] {
        let before = with(today.clone(), path, value);
        assert_eq!(plan_of(&[&before], &[&today], |_| {}).existing, [(ObjectIdentity::of(&today), true)]);
        assert_eq!(plan_of(&[&before], &[&today], |input| input.options.replaces = true).steps[0].body, before);
    }
}

#[test]
fn a_job_that_cannot_be_made_as_it_was_does_not_count_as_unchanged() {
    let job = |image| with(object("batch/v1", "Job", "shop", "a"), &["spec", "template", "image"], json!(image));
    let plan = plan_of(&[&job("old")], &[&job("new")], |input| input.options.replaces = true);
    assert!(plan.steps.is_empty() && plan.existing.is_empty(), "{plan:?}");
    assert_eq!(plan.excluded[0].1, ExclusionReason::Immutable);
    let suspended = with(job("old"), &["spec", "suspend"], json!(true));
    let plan = plan_of(&[&suspended], &[&job("new")], |input| input.options.replaces = true);
    assert!(plan.steps[0].notes[0].contains("will still differ"), "{plan:?}");
}

#[test]
fn a_volume_that_somebody_saved_is_not_deleted_by_its_old_policy() {
    let volume = |policy| with(object("v1", "PersistentVolume", "", "a"), RECLAIM_POLICY, json!(policy));
    let plan = |phase| {
        let today = with(volume("Retain"), &["status", "phase"], json!(phase));
        plan_of(&[&volume("Delete")], &[&today], |input| input.options.replaces = true)
    };
    for phase in ["Released", "Bound"] {
        assert!(plan(phase).steps.is_empty() && plan(phase).notes[0].1.contains("stays Retain"), "{phase}");
    }
}

#[test]
fn no_claim_waits_for_its_volume_without_a_word() {
    let claim = with(object("v1", "PersistentVolumeClaim", "shop", "data"), &["spec", "volumeName"], json!("a"));
    let volume = |policy| with(object("v1", "PersistentVolume", "", "a"), RECLAIM_POLICY, json!(policy));
    let unseen = |input: &mut RecoveryInput| input.unread = [ObjectKind::new("", "PersistentVolume")].into();
    let step = &plan_of(&[&claim, &volume("Delete")], &[], unseen).steps[0];
    assert!(step.notes[0].starts_with("EMPTY: ") && step.body["spec"].get("volumeName").is_none(), "{step:?}");
    let plan = plan_of(&[&claim, &volume("Retain")], &[], unseen);
    assert!(plan.steps[0].body["spec"]["volumeName"] == "a" && plan.notes[0].1.contains("may stay Pending"));
    let plan = plan_of(&[&claim, &volume("Delete")], &[&claim], |_| {});
    assert!(plan.notes[0].1.contains("cannot bind to its volume a, which is gone"), "{plan:?}");
    let bound = with(claim.clone(), &["status", "phase"], json!("Bound"));
    assert!(plan_of(&[&claim, &volume("Retain")], &[&bound], unseen).notes.is_empty());
}

#[test]
fn an_object_that_only_lacks_its_owner_is_in_the_plan() {
    let owners = json!([{"apiVersion": "v1", "kind": "Secret", "name": "owner"}]).to_string();
    let before = object("v1", "ConfigMap", "shop", "a");
    let today = with(before.clone(), &["metadata", "annotations", AWAITED_OWNERS], json!(owners));
    let plan = plan_of(&[&before], &[&today, &object("v1", "Secret", "shop", "owner")], |_| {});
    let screen = crate::screen::plan_screen(&plan, &[], 120);
    assert!(screen.starts_with("update   ConfigMap shop/a: gets its owner Secret owner back\n"), "{screen}");
}
