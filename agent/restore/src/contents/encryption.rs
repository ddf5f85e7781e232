//! Whether the API servers will be able to read a backup's objects. Pure.

use std::collections::{BTreeMap, BTreeSet};

use lifeboat_crds::finding::FindingKind;
use lifeboat_crds::member::EncryptionRule;
use lifeboat_crds::restore::Finding;
use lifeboat_master::data_volume::at_rest::AtRestKeys;
use lifeboat_master::data_volume::at_rest_rules::IDENTITY;
use lifeboat_master::data_volume::at_rest_samples::{EncryptionSamples, Readability, StoredGroup};

use super::InspectionRequest;
use crate::cluster::findings::RequestForm;

/// A finding has room for so many, and for the advice after them.
const NAMED_PROBLEMS: usize = 3;

pub struct EncryptionCheck<'a> {
    pub samples: &'a EncryptionSamples,
    /// This node, and its keys or why they are not known.
    pub own: (&'a str, Result<&'a AtRestKeys, &'a str>),
    /// What the other nodes report.
    pub others: &'a [(String, Vec<EncryptionRule>)],
    pub request: &'a InspectionRequest,
}

/// Nothing if every node can read everything.
pub fn encryption_findings(check: &EncryptionCheck<'_>) -> Vec<Finding> {
    let EncryptionCheck { samples, own: (own_name, own_keys), others, request } = *check;
    let groups = samples.check(own_keys.unwrap_or(&AtRestKeys::default()));
    let own = own_keys.is_ok().then(|| (own_name, groups.clone()));
    let others =
        others.iter().map(|(node, rules)| (node.as_str(), groups.iter().map(|group| group.under(rules)).collect()));
    let mut nodes_by_problem: BTreeMap<String, BTreeSet<&str>> = BTreeMap::new();
    for (node, groups) in own.into_iter().chain(others) {
        if let Some(problem) = describe_problems(&groups) {
            nodes_by_problem.entry(problem).or_default().insert(node);
        }
    }
    let unreadable = nodes_by_problem.into_iter().map(|(problem, nodes)| {
        let nodes = nodes.into_iter().collect::<Vec<_>>().join(", ");
        let message = format!(
            "the API server on {nodes} would not be able to read the restored data: {problem}. {}",
            advice(request)
        );
        Finding::new(FindingKind::UnreadableData, message)
    });
    let mut unchecked = BTreeSet::new();
    for group in groups.iter().filter(|group| group.label != IDENTITY) {
        match (own_keys, &group.readability) {
            (Err(why), _) => unchecked.insert(format!(
                "the backup is encrypted at rest, and the keys on {own_name} could not be tested against it: {why}. \
                 Make sure that every API server still has the keys from the time of the backup"
            )),
            (Ok(_), Readability::Kms) => unchecked.insert(format!(
                "objects in the backup are encrypted by the KMS plugin {}, which Lifeboat cannot call. Make sure that \
                 the KMS still has the key versions from the time of the backup. To test that, open the backup with \
                 `lifeboat backup open`",
                group.label.rsplit(':').next().unwrap_or_default()
            )),
            (Ok(_), Readability::Readable(_) | Readability::NoProvider | Readability::OtherKey) => false,
        };
    }
    unreadable
        .chain(unchecked.into_iter().map(|message| Finding::new(FindingKind::EncryptionNotChecked, message)))
        .collect()
}

fn describe_problems(groups: &[StoredGroup]) -> Option<String> {
    let problems: Vec<String> = groups.iter().filter_map(StoredGroup::problem).collect();
    let (named, more) = problems.split_at(problems.len().min(NAMED_PROBLEMS));
    let more = if more.is_empty() { String::new() } else { format!("; and {} more", more.len()) };
    (!named.is_empty()).then(|| named.join("; ") + &more)
}

fn advice(request: &InspectionRequest) -> String {
    let source =
        if request.has_files { " (the control-plane files in the backup include the old configuration)" } else { "" };
    let allow = match request.form {
        RequestForm::Object => "set spec.allowUnreadableData, or pass --allow-unreadable-data",
        RequestForm::Command => "pass --allow-unreadable-data",
    };
    format!(
        "Add the missing keys or providers to the --encryption-provider-config file on every control-plane node, after \
         the current providers{source}. To restore anyway, {allow}"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn keys(providers: &str) -> AtRestKeys {
        AtRestKeys::parse(format!("resources: [{{resources: [secrets], providers: [{providers}]}}]").as_bytes())
            .unwrap()
    }

    fn kinds(secret: &str, own: Result<&AtRestKeys, &str>, other: &AtRestKeys) -> Vec<String> {
        let mut samples = EncryptionSamples::default();
        samples.take("/registry", b"/registry/secrets/a/b", secret.as_bytes());
        let request = InspectionRequest { form: RequestForm::Object, lost: Vec::new(), has_files: false };
        let others = [("m1".to_owned(), other.rules().to_vec())];
        let check = EncryptionCheck { samples: &samples, own: ("m0", own), others: &others, request: &request };
        encryption_findings(&check).into_iter().map(|finding| finding.kind).collect()
    }

    #[test]
    fn what_cannot_be_tried_is_a_warning_and_what_is_missing_on_any_node_blocks() {
        let (kms, none) = (keys("{kms: {apiVersion: v2, name: vault}}"), AtRestKeys::default());
        let by_kms = "k8s:enc:kms:v2:vault:x";
        assert_eq!(kinds(by_kms, Ok(&kms), &kms), ["EncryptionNotChecked"]);
        assert_eq!(kinds(by_kms, Err("no manifest"), &kms), ["EncryptionNotChecked"]);
        assert_eq!(kinds(by_kms, Ok(&kms), &none), ["UnreadableData", "EncryptionNotChecked"]);
        assert_eq!(kinds(by_kms, Ok(&none), &none), ["UnreadableData"], "one finding names both nodes");
        assert_eq!(kinds("{}", Err("no manifest"), &none), [""; 0]);
        assert_eq!(kinds("{}", Err("no manifest"), &kms), ["UnreadableData"]);
    }
}
