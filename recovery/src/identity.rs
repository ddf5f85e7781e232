//! Which object of a cluster something is about, whatever version it is read in. No I/O.

use std::fmt;

use serde_json::Value;

/// A kind and its group; the core's is empty.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ObjectKind {
    pub group: String,
    pub kind: String,
}

impl ObjectKind {
    pub fn new(group: &str, kind: &str) -> Self {
        Self { group: group.to_owned(), kind: kind.to_owned() }
    }

    /// That of an `apiVersion` and a `kind`.
    pub fn of_version(api_version: &str, kind: &str) -> Self {
        Self::new(api_version.split_once('/').map_or("", |(group, _)| group), kind)
    }

    pub fn is(&self, group: &str, kind: &str) -> bool {
        self.group == group && self.kind == kind
    }

    /// Whether it is one of Kubernetes' own. Definitions of custom resources must have a group with a dot.
    pub fn is_built_in(&self) -> bool {
        !self.group.contains('.') || self.group.ends_with(".k8s.io")
    }
}

/// An object.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ObjectIdentity {
    pub kind: ObjectKind,
    /// Empty for an object of the whole cluster.
    pub namespace: String,
    pub name: String,
}

impl ObjectIdentity {
    pub fn of(object: &Value) -> Self {
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let metadata = &object["metadata"];
        Self {
            kind: ObjectKind::of_version(&text(&object["apiVersion"]), &text(&object["kind"])),
            namespace: text(&metadata["namespace"]),
            name: text(&metadata["name"]),
        }
    }

    /// An object of the whole cluster.
    pub fn of_cluster(group: &str, kind: &str, name: &str) -> Self {
        Self { kind: ObjectKind::new(group, kind), namespace: String::new(), name: name.to_owned() }
    }
}

impl fmt::Display for ObjectIdentity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { kind, namespace, name } = self;
        match namespace.as_str() {
            "" => write!(f, "{} {name}", kind.kind),
            _ => write!(f, "{} {namespace}/{name}", kind.kind),
        }
    }
}
