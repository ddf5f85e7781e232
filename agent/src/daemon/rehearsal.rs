//! The proof of a rehearsal: every kind of an opened backup can be listed, and has as many objects as the manifest
//! says. Reads the opened backup alone, a page of metadata at a time.

use std::collections::{BTreeMap, BTreeSet};

use kube::api::{Api, DynamicObject, ListParams, VersionMatch};
use kube::{Client, ResourceExt};
use lifeboat_process::api_error::describe_api_error;
use lifeboat_recovery::cluster_objects::ClusterObjects;
use lifeboat_recovery::identity::ObjectKind;
use lifeboat_recovery::selection::ServedKind;

/// Metadata may hold a whole object, as kubectl applied it.
const PAGE: u32 = 200;
/// Directories of etcd in which the API server keeps no objects.
const INTERNAL: [&str; 3] = ["masterleases", "peerserverleases", "ranges"];

/// What the API server listed of one kind.
#[derive(Clone, Copy, Debug)]
struct ListedCount {
    objects: i64,
    /// Otherwise it includes what the API server of the copy has written and removed.
    is_at_revision: bool,
}

/// Lists everything, and says what that proves. `stored` are the manifest's counts, of the snapshot's `revision`.
pub async fn prove_opened(
    client: Client,
    revision: Option<i64>,
    stored: Option<&BTreeMap<String, i64>>,
) -> Result<String, String> {
    let backup = ClusterObjects::discover(client).await.map_err(|failure| failure.to_string())?;
    let unlisted =
        |kind: &ServedKind, error| format!("{} cannot be listed: {}", kind.plural, describe_api_error(&error));
    let mut custom = BTreeSet::new();
    if let Some(kind) = backup.served(&ObjectKind::new("apiextensions.k8s.io", "CustomResourceDefinition")) {
        let listed = list_names(&backup.api(kind, ""), None, |name| custom.extend([name])).await;
        listed.map_err(|error| unlisted(kind, error))?;
    }
    let mut listed = BTreeMap::new();
    for kind in &backup.kinds {
        // These are not stored: the API server asks the components.
        if kind.kind.is("", "ComponentStatus") {
            continue;
        }
        let count = count_kind(&backup.api(kind, ""), revision).await.map_err(|error| unlisted(kind, error))?;
        listed.insert(directory_of(&kind.kind.group, &kind.plural, &custom), count);
    }
    let has_definition = |directory: &&String| {
        directory.split_once('/').is_some_and(|(group, plural)| custom.contains(&format!("{plural}.{group}")))
    };
    let mut defined = stored.into_iter().flat_map(BTreeMap::keys).filter(has_definition);
    if let Some(directory) = defined.find(|directory| !listed.contains_key(*directory)) {
        return Err(format!(
            "the backup contains {directory} objects, but the API server does not serve them: check their CRD"
        ));
    }
    compare_counts(&listed, stored)
}

async fn count_kind(api: &Api<DynamicObject>, revision: Option<i64>) -> kube::Result<ListedCount> {
    match list_names(api, revision, drop).await {
        // The copy was compacted: it had the alarm NOSPACE, or has been open for many minutes.
        Err(kube::Error::Api(status)) if status.code == 410 => {
            Ok(ListedCount { objects: list_names(api, None, drop).await?, is_at_revision: false })
        }
        listed => Ok(ListedCount { objects: listed?, is_at_revision: revision.is_some() }),
    }
}

/// Gives how many there are. The API server decrypts and decodes each object, also where only metadata is asked for.
async fn list_names(
    api: &Api<DynamicObject>,
    revision: Option<i64>,
    mut visit: impl FnMut(String),
) -> kube::Result<i64> {
    let (mut parameters, mut count) = (ListParams::default().limit(PAGE), 0);
    if let Some(revision) = revision {
        parameters = parameters.at(&revision.to_string()).matching(VersionMatch::Exact);
    }
    loop {
        let page = api.list_metadata(&parameters).await?;
        for object in page.items {
            visit(object.name_any());
            count += 1;
        }
        match page.metadata.continue_.filter(|token| !token.is_empty()) {
            Some(token) => parameters = parameters.continue_token(&token),
            None => return Ok(count),
        }
    }
}

/// Where a kind lies in etcd; the exceptions are kube-apiserver's `SpecialDefaultResourcePrefixes`. `custom` are the
/// names of all CRDs.
fn directory_of(group: &str, plural: &str, custom: &BTreeSet<String>) -> String {
    let is_extension = ["apiextensions.k8s.io", "apiregistration.k8s.io"].contains(&group);
    match plural {
        _ if is_extension || custom.contains(&format!("{plural}.{group}")) => format!("{group}/{plural}"),
        "nodes" => "minions".to_owned(),
        "replicationcontrollers" => "controllers".to_owned(),
        "services" => "services/specs".to_owned(),
        "endpoints" => "services/endpoints".to_owned(),
        "ingresses" => "ingress".to_owned(),
        _ => plural.to_owned(),
    }
}

fn compare_counts(
    listed: &BTreeMap<String, ListedCount>,
    stored: Option<&BTreeMap<String, i64>>,
) -> Result<String, String> {
    let objects: i64 = listed.values().map(|count| count.objects).sum();
    let summary = format!("an API server listed {objects} objects of {} kinds", listed.len());
    let Some(stored) = stored.filter(|stored| !stored.is_empty()) else {
        return Ok(format!("{summary}; the backup's manifest.json has no counts to compare with"));
    };
    let (mut differing, mut uncompared) = (Vec::new(), Vec::new());
    for (directory, stored) in stored.iter().filter(|(directory, _)| !INTERNAL.contains(&directory.as_str())) {
        match listed.get(directory) {
            Some(ListedCount { objects, is_at_revision: _ }) if objects == stored => {}
            Some(ListedCount { objects, is_at_revision: true }) => {
                differing.push(format!("{objects} {directory} instead of {stored}"));
            }
            Some(_) => uncompared.push(format!("{directory} (the copy was compacted)")),
            // Objects of APIs that Kubernetes has removed stay in etcd for ever.
            None => uncompared.push(format!("{directory} (not served)")),
        }
    }
    if !differing.is_empty() {
        return Err(format!("an API server listed {}: do not rely on this backup", differing.join(", ")));
    }
    let rest = if uncompared.is_empty() { String::new() } else { format!(", except for {}", uncompared.join(", ")) };
    Ok(format!("{summary}; the counts match the snapshot{rest}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_count_that_differs_fails_and_what_was_not_compared_is_named() {
        let compare = |is_at_revision, stored: &[(&str, i64)]| {
            let listed = [("pods".to_owned(), ListedCount { objects: 2, is_at_revision })].into();
            compare_counts(&listed, Some(&stored.iter().map(|(name, count)| ((*name).to_owned(), *count)).collect()))
        };
        assert!(compare(true, &[("pods", 2), ("ranges", 1)]).unwrap().ends_with("match the snapshot"));
        assert!(compare(true, &[("pods", 3)]).unwrap_err().contains("2 pods instead of 3"));
        assert!(compare(false, &[("pods", 3)]).unwrap().ends_with("except for pods (the copy was compacted)"));
        assert!(compare(true, &[("podsecuritypolicy", 1)]).unwrap().ends_with("podsecuritypolicy (not served)"));
        assert!(compare(true, &[]).unwrap().contains("no counts"));
    }

    #[test]
    fn a_custom_kind_is_not_taken_for_a_built_in_one_of_its_name() {
        let custom = ["nodes.longhorn.io".to_owned()].into();
        let directories = ["", "longhorn.io"].map(|group| directory_of(group, "nodes", &custom));
        assert_eq!(directories, ["minions", "longhorn.io/nodes"]);
    }
}
