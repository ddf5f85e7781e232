//! Which objects a person means: by kind and name, as kubectl takes them. No I/O.

use super::identity::{ObjectIdentity, ObjectKind};

/// A kind as an API server serves it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServedKind {
    pub kind: ObjectKind,
    /// The one that objects are read in.
    pub version: String,
    /// All that are served.
    pub versions: Vec<String>,
    pub plural: String,
    /// Singular and short names.
    pub aliases: Vec<String>,
    pub is_namespaced: bool,
}

impl ServedKind {
    /// As objects say it.
    pub fn api_version(&self) -> String {
        let Self { kind: ObjectKind { group, .. }, version, .. } = self;
        if group.is_empty() { version.clone() } else { format!("{group}/{version}") }
    }

    /// Reads objects in a version, if it is served.
    pub fn read_in(&mut self, version: &str) {
        if self.versions.iter().any(|served| served == version) {
            version.clone_into(&mut self.version);
        }
    }

    /// Whether a word of a command line means it: `deploy`, `Deployment`, `deployments.apps`.
    fn is_called(&self, word: &str) -> bool {
        let word = word.to_lowercase();
        let (name, group) = word.split_once('.').map_or((word.as_str(), None), |(name, group)| (name, Some(group)));
        let names =
            [self.plural.clone(), self.kind.kind.to_lowercase()].into_iter().chain(self.aliases.iter().cloned());
        group.is_none_or(|group| group == self.kind.group) && names.into_iter().any(|known| known == name)
    }
}

/// The object that `KIND/NAME` means; `namespace` is where objects are that are not the whole cluster's.
pub fn parse_object(text: &str, namespace: &str, kinds: &[ServedKind]) -> Result<ObjectIdentity, String> {
    let parts = text.split_once('/').filter(|(kind, name)| !kind.is_empty() && !name.is_empty() && !name.contains('/'));
    let (word, name) =
        parts.ok_or_else(|| format!("{text}: specify an object as KIND/NAME, such as secret/payment"))?;
    let mut called: Vec<&ServedKind> = kinds.iter().filter(|kind| kind.is_called(word)).collect();
    // As kubectl has it: Kubernetes' own come before those of others.
    if called.iter().any(|kind| kind.kind.is_built_in()) {
        called.retain(|kind| kind.kind.is_built_in());
    }
    match called.as_slice() {
        [] => Err(format!("{text}: unknown kind {word}: `kubectl api-resources` lists the available kinds")),
        [kind] => Ok(ObjectIdentity {
            kind: kind.kind.clone(),
            namespace: if kind.is_namespaced { namespace.to_owned() } else { String::new() },
            name: name.to_owned(),
        }),
        several => {
            let names: Vec<String> =
                several.iter().map(|kind| format!("{}.{}", kind.plural, kind.kind.group)).collect();
            Err(format!("{text}: the kind {word} is ambiguous: specify {}", names.join(" or ")))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn kind(group: &str, kind: &str, plural: &str, short: &str) -> ServedKind {
        let aliases = vec![kind.to_lowercase(), short.to_owned()];
        ServedKind {
            kind: ObjectKind::new(group, kind),
            version: "v1".into(),
            versions: vec!["v1".into()],
            plural: plural.into(),
            aliases,
            is_namespaced: kind != "Node",
        }
    }

    #[test]
    fn an_object_is_named_as_for_kubectl() {
        let kinds = [
            kind("apps", "Deployment", "deployments", "deploy"),
            kind("", "Node", "nodes", "no"),
            kind("", "Service", "services", "svc"),
            kind("serving.knative.dev", "Service", "services", "ksvc"),
            kind("a.example.org", "Toy", "toys", "t"),
            kind("b.example.org", "Toy", "toys", "t"),
        ];
        let parse = |text: &str| parse_object(text, "shop", &kinds).map(|found| found.to_string());
        for word in ["deploy", "Deployment", "deployments", "deployment.apps"] {
            assert_eq!(parse(&format!("{word}/web")).unwrap(), "Deployment shop/web");
        }
        assert_eq!(parse("no/m1").unwrap(), "Node m1");
        assert_eq!(parse_object("svc/web", "shop", &kinds).unwrap().kind.group, "");
        assert_eq!(
            parse_object("services.serving.knative.dev/web", "shop", &kinds).unwrap().kind.group,
            "serving.knative.dev"
        );
        assert!(parse("toy/bear").unwrap_err().contains("toys.a.example.org or toys.b.example.org"));
        for wrong in ["web", "/web", "deploy/", "a/b/c", "unicorn/x"] {
            assert!(parse(wrong).is_err(), "{wrong}");
        }
    }
}
