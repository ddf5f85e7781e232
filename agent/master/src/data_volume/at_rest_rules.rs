//! Which providers of an EncryptionConfiguration apply to which keys in etcd. Pure.
//!
//! An API server reads a resource only with the providers that are listed for it, and a resource that is not listed
//! only if it is not encrypted (apiserver, server/options/encryptionconfig).

use lifeboat_crds::member::EncryptionRule;

/// The provider that reads what is not encrypted.
pub const IDENTITY: &str = "identity";

/// The built-in resources by API group. Their keys in etcd do not name the group.
const BUILT_IN: [(&str, &str); 13] = [
    (
        "",
        "configmaps endpoints limitranges namespaces nodes persistentvolumeclaims persistentvolumes pods podtemplates \
         replicationcontrollers resourcequotas secrets serviceaccounts services",
    ),
    ("apps", "controllerrevisions daemonsets deployments replicasets statefulsets"),
    ("autoscaling", "horizontalpodautoscalers"),
    ("batch", "cronjobs jobs"),
    ("certificates.k8s.io", "certificatesigningrequests"),
    ("coordination.k8s.io", "leases"),
    ("discovery.k8s.io", "endpointslices"),
    ("flowcontrol.apiserver.k8s.io", "flowschemas prioritylevelconfigurations"),
    ("networking.k8s.io", "ingressclasses ingresses ipaddresses networkpolicies servicecidrs"),
    ("policy", "poddisruptionbudgets"),
    ("rbac.authorization.k8s.io", "clusterrolebindings clusterroles rolebindings roles"),
    ("scheduling.k8s.io", "priorityclasses"),
    ("storage.k8s.io", "csidrivers csinodes csistoragecapacities storageclasses volumeattachments"),
];

/// A resource, as far as its keys in etcd name it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct StoredResource {
    pub name: String,
    /// Absent for a built-in resource that this version does not know.
    group: Option<String>,
}

impl StoredResource {
    /// `key` is the part below the API server's prefix, such as `/secrets/default/a`.
    pub fn of_key(key: &str) -> Option<Self> {
        let (first, rest) = key.strip_prefix('/')?.split_once('/')?;
        let second = rest.split('/').next().unwrap_or_default();
        let name = match (first, second) {
            _ if first.contains('.') => return Some(Self { name: second.to_owned(), group: Some(first.to_owned()) }),
            ("minions", _) => "nodes",
            ("controllers", _) => "replicationcontrollers",
            ("ingress", _) => "ingresses",
            ("services", "endpoints") => "endpoints",
            _ => first,
        };
        let group = BUILT_IN.iter().find(|(_, names)| names.split(' ').any(|known| known == name));
        Some(Self { name: name.to_owned(), group: group.map(|(group, _)| (*group).to_owned()) })
    }

    pub fn is_secrets(&self) -> bool {
        self.name == "secrets" && self.group.as_deref() == Some("")
    }

    /// Whether `rules` list a provider for this resource that `accepts` takes. If the group is unknown, every provider
    /// counts: a guess must not block a restore.
    pub fn has_provider(&self, rules: &[EncryptionRule], accepts: impl Fn(&str) -> bool) -> bool {
        let is_in = |rule: &EncryptionRule| rule.providers.iter().any(|provider| accepts(provider));
        let Some(group) = &self.group else { return accepts(IDENTITY) || rules.iter().any(is_in) };
        // The most specific pattern decides, and all rules with that pattern add up.
        for pattern in [(self.name.as_str(), group.as_str()), ("*", group.as_str()), ("*", "*")] {
            let matches = |listed: &String| listed.split_once('.').unwrap_or((listed, "")) == pattern;
            let mut matching = rules.iter().filter(|rule| rule.resources.iter().any(matches)).peekable();
            if matching.peek().is_some() {
                return matching.any(is_in);
            }
        }
        accepts(IDENTITY)
    }
}

impl std::fmt::Display for StoredResource {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.group.as_deref() {
            None | Some("") => f.write_str(&self.name),
            Some(group) => write!(f, "{}.{group}", self.name),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_most_specific_pattern_decides_and_an_unlisted_resource_is_read_unencrypted() {
        let rule = |resource: &str, provider: &str| EncryptionRule {
            resources: vec![resource.to_owned()],
            providers: vec![provider.to_owned()],
        };
        let all =
            [rule("secrets", "a"), rule("secrets", "b"), rule("toys.x.org", "c"), rule("*.", "d"), rule("*.*", "e")];
        for (rules, key, expected) in [
            (&all[..], "/secrets/n/s", "ab"),
            (&all[..], "/x.org/toys/n/t", "c"),
            (&all[..], "/x.org/secrets/n/t", "e"),
            (&all[..], "/minions/m", "d"),
            (&all[..], "/services/endpoints/n/e", "d"),
            (&all[..], "/deployments/n/d", "e"),
            (&all[..], "/novelties/n", "abcdeidentity"),
            (&all[..3], "/configmaps/n/c", IDENTITY),
            (&all[..0], "/secrets/n/s", IDENTITY),
        ] {
            let resource = StoredResource::of_key(key).unwrap();
            let found = ["a", "b", "c", "d", "e", IDENTITY].into_iter();
            let found: String = found.filter(|name| resource.has_provider(rules, |listed| listed == *name)).collect();
            assert_eq!(found, expected, "{key}");
        }
    }
}
