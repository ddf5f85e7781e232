use super::*;

const SHA: &str = "abababab";

fn found(alter: impl FnOnce(&mut Manifest), signature: SignatureState) -> FoundManifest {
    let mut manifest: Manifest = crate::cluster::plan::tests::manifest();
    manifest.cluster.uid = "uid".into();
    manifest.snapshot.sha256 = SHA.into();
    alter(&mut manifest);
    FoundManifest { manifest, signature }
}

fn members(names: &[&str]) -> Vec<ListedMember> {
    let member = |name: &&str| ListedMember {
        name: (*name).to_owned(),
        peer_urls: vec!["https://10.0.0.1:2380".into()],
        is_learner: false,
    };
    names.iter().map(member).collect()
}

fn kinds(found: &FoundManifest, alter: impl FnOnce(&mut InspectionFacts<'_>)) -> Vec<String> {
    let names: Vec<&str> = found.manifest.cluster.members.iter().map(|member| member.name.as_str()).collect();
    let members = members(&names);
    let fingerprints = ConfigFingerprints { service_account_key: Some("now".into()), ..ConfigFingerprints::default() };
    let mut seen = InspectionFacts {
        form: RequestForm::Object,
        cluster: "uid",
        own_cluster: "uid",
        found,
        known_sha256: SHA,
        trusted: None,
        members: &members,
        version: Some("3.6.1"),
        fingerprints: &fingerprints,
        identity: None,
        has_identity: false,
        is_inspected: false,
    };
    alter(&mut seen);
    plan_findings(&seen).into_iter().map(|finding| finding.kind).collect()
}

fn valid() -> SignatureState {
    SignatureState::Valid("0123456789abcdef".parse().unwrap())
}

#[test]
fn what_is_wrong_with_the_backup_is_found_and_what_is_right_is_not() {
    let good = found(|_| {}, valid());
    assert_eq!(kinds(&good, |_| {}), Vec::<String>::new());
    let none: fn(&mut InspectionFacts<'_>) = |_| {};
    for (case, found, alter, expected) in [
        ("unsigned", found(|_| {}, SignatureState::Unsigned), none, "Untrusted"),
        (
            "trusted",
            found(|_| {}, SignatureState::Unsigned),
            |seen: &mut InspectionFacts<'_>| seen.trusted = Some(SHA),
            "TrustedByHand",
        ),
        (
            "altered, trusted or not",
            found(|_| {}, SignatureState::Invalid),
            |seen| seen.trusted = Some(SHA),
            "Untrusted",
        ),
        ("another snapshot", found(|manifest| manifest.snapshot.sha256 = "cd".into(), valid()), none, "Untrusted"),
        ("another cluster", found(|manifest| manifest.cluster.uid = "other".into(), valid()), none, "Untrusted"),
        (
            "another cluster, allowed",
            found(|manifest| manifest.cluster.uid = "other".into(), valid()),
            |seen| seen.cluster = "other",
            "AllowedOtherCluster",
        ),
        ("not verified", found(|manifest| manifest.snapshot.content_hash = None, valid()), none, "NeverVerified"),
        ("encrypted", found(|manifest| manifest.archive.recipients = vec!["age1".into()], valid()), none, "NoIdentity"),
        ("a bad identity", found(|_| {}, valid()), |seen| seen.identity = Some("w".into()), "NoIdentity"),
        (
            "altered, trusted by a human on a master",
            found(|_| {}, SignatureState::Invalid),
            |seen| (seen.trusted, seen.form) = (Some(SHA), RequestForm::Command),
            "TrustedByHand",
        ),
        ("an old etcd", found(|_| {}, valid()), |seen| seen.version = Some("3.5.9"), "NotCompared"),
        (
            "a member more",
            found(|manifest| drop(manifest.cluster.members.pop()), valid()),
            |seen| seen.members = members(&["x"]).leak(),
            "MembersDiffer",
        ),
        (
            "other keys",
            found(|manifest| manifest.cluster.service_account_key_sha256 = Some("then".into()), valid()),
            none,
            "KeysDiffer",
        ),
    ] {
        assert_eq!(kinds(&found, alter), [expected], "{case}");
    }
    let is_new = kinds(&good, |seen| seen.known_sha256 = "");
    assert!(is_new.is_empty(), "nothing was known before of another cluster's: {is_new:?}");
    let opened = found(|manifest| manifest.archive.recipients = vec!["age1".into()], valid());
    assert!(kinds(&opened, |seen| seen.has_identity = true).is_empty());
}

#[test]
fn members_that_masters_could_not_tell_apart_are_found_with_the_way_out() {
    for (name, is_refused) in [("m0.my_site-1 (new)", false), ("site/m0", true), ("m0\\1", true), ("..", true)] {
        let found = members_apart(&members(&[name, "m1"]));
        assert_eq!(found.iter().any(|words| words.contains("a different --name")), is_refused, "{name}: {found:?}");
    }
    assert!(members_apart(&members(&["m0", "m1", "m0"]))[0].contains("two members are named m0"));
}

#[test]
fn people_are_told_what_to_change_where_they_made_the_request() {
    let unsigned = found(|manifest| manifest.archive.recipients = vec!["age1".into()], SignatureState::Unsigned);
    let words = |form| {
        let mut all = String::new();
        kinds(&unsigned, |seen| {
            seen.form = form;
            all = plan_findings(seen).iter().map(Finding::line).collect::<Vec<_>>().join("\n");
        });
        all += &refused_safety(SafetyBackup::Required, "m0", "why", form).unwrap().line();
        all
    };
    let (object, command) = (words(RequestForm::Object), words(RequestForm::Command));
    for (field, flag) in [
        (label::TRUST, "--trust abababab"),
        ("spec.cluster.decryption", "--identity"),
        ("spec.cluster.safetyBackup", "--safety skipped"),
    ] {
        assert!(object.contains(field) && !command.contains(field), "{object}\n{command}");
        assert!(command.contains(flag) && !object.contains(flag), "{object}\n{command}");
    }
}
