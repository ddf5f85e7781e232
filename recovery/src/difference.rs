//! Which objects were added, changed and deleted since a backup. No I/O.

use std::collections::BTreeSet;

use serde::Serialize;

use super::comparison::{ChangedField, changed_fields};
use super::exclusion::{is_of_api_server, maker_of};
use super::identity::ObjectIdentity;
use super::two_clusters::FoundInBoth;

/// What became of an object since the backup.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "change")]
pub enum ObjectDifference {
    /// It came later.
    Added,
    /// It is gone.
    Deleted,
    Changed {
        fields: Vec<ChangedField>,
    },
}

/// What is compared that otherwise is not.
#[derive(Clone, Copy, Debug, Default)]
pub struct DifferenceOptions {
    pub with_status: bool,
    /// Objects that a controller makes, also where nobody named them.
    pub with_controlled: bool,
}

/// What became of the wanted objects, by namespace.
pub fn find_differences(
    found: &FoundInBoth,
    named: &BTreeSet<ObjectIdentity>,
    options: DifferenceOptions,
) -> Vec<(ObjectIdentity, ObjectDifference)> {
    let difference_of = |identity: &ObjectIdentity| {
        let (before, after) = (found.backup.objects.get(identity), found.living.objects.get(identity));
        let is_hidden = !options.with_controlled && maker_of(before.or(after)?, &identity.kind).is_some();
        if (is_hidden || is_of_api_server(identity)) && !named.contains(identity) {
            return None;
        }
        match (before, after) {
            (None, _) => Some(ObjectDifference::Added),
            (_, None) => (!found.living.unread.contains_key(&identity.kind)).then_some(ObjectDifference::Deleted),
            (Some(before), Some(after)) => {
                let fields = changed_fields(&identity.kind, before, after, options.with_status);
                (!fields.is_empty()).then_some(ObjectDifference::Changed { fields })
            }
        }
    };
    let mut differences: Vec<_> =
        found.wanted.iter().filter_map(|identity| Some((identity.clone(), difference_of(identity)?))).collect();
    differences.sort_by(|(one, _), (other, _)| one.namespace.cmp(&other.namespace));
    differences
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::cluster_objects::FoundObjects;

    #[test]
    fn what_a_controller_makes_is_shown_if_it_is_named() {
        let deployment = |replicas: u8| {
            json!({"apiVersion": "apps/v1", "kind": "Deployment", "spec": {"replicas": replicas},
                "metadata": {"name": "web", "ownerReferences": [{"kind": "Toy", "controller": true}]}})
        };
        let web = ObjectIdentity::of(&deployment(1));
        let [backup, living] = [1, 2]
            .map(|count| FoundObjects { objects: [(web.clone(), deployment(count))].into(), ..Default::default() });
        let found = FoundInBoth { backup, living, wanted: [web].into(), remarks: Vec::new() };
        let count = |named, with_controlled| {
            find_differences(&found, named, DifferenceOptions { with_controlled, with_status: false }).len()
        };
        let none = BTreeSet::new();
        assert_eq!([count(&none, false), count(&found.wanted, false), count(&none, true)], [0, 1, 1]);
    }
}
