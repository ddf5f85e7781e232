//! The encryption configuration of a master, for a copy that is read on it. Pure, but for a look at sockets.

use std::path::{Path, PathBuf};

use lifeboat_master::host::yaml::parse_yaml;
use serde_norway::Value;

const SCHEME: &str = "unix://";

/// The configuration with every socket of a KMS plugin where `place_of` finds it.
pub fn reach_plugins(text: &str, place_of: impl Fn(&str) -> Option<PathBuf>) -> Result<String, String> {
    let mut config: Value = parse_yaml(text).map_err(|error| format!("it is not valid YAML: {error}"))?;
    let resources = config.get_mut("resources").and_then(Value::as_sequence_mut).into_iter().flatten();
    let providers = resources.filter_map(|entry| entry.get_mut("providers")?.as_sequence_mut()).flatten();
    for endpoint in providers.filter_map(|provider| provider.get_mut("kms")?.get_mut("endpoint")) {
        let url = endpoint.as_str().unwrap_or_default().to_owned();
        let path = url.strip_prefix(SCHEME).unwrap_or_default();
        let place = place_of(path).ok_or_else(|| {
            format!(
                "its KMS plugin at {url} was not found on this host: open the backup on a control-plane node where \
                 that plugin runs"
            )
        })?;
        *endpoint = Value::String(format!("{SCHEME}{}", place.display()));
    }
    serde_norway::to_string(&config).map_err(|error| error.to_string())
}

/// A socket by its path on this host, or in the root of the API server that uses it.
pub fn find_socket(path: &str, in_root: impl FnOnce(&str) -> Option<PathBuf>) -> Option<PathBuf> {
    let here = Path::new(path).to_owned();
    std::iter::once(here).chain(in_root(path)).find(|place| !path.is_empty() && place.exists())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_plugin_is_reached_where_it_is_or_named() {
        let config = "resources:\n- resources: [secrets]\n  providers:\n  - aescbc: {keys: [{name: a, secret: \
                      c2VjcmV0}]}\n  - kms: {apiVersion: v2, name: vault, endpoint: 'unix:///run/kms.sock'}\n  - \
                      identity: {}\n";
        let moved = reach_plugins(config, |path| Some(PathBuf::from(format!("/proc/1/root{path}")))).unwrap();
        assert!(moved.contains("unix:///proc/1/root/run/kms.sock") && moved.contains("c2VjcmV0"), "{moved}");
        let refused = reach_plugins(config, |_| None).unwrap_err();
        assert!(refused.contains("unix:///run/kms.sock") && refused.contains("on a control-plane node"), "{refused}");
        assert!(reach_plugins("{", |_| None).is_err());
    }

    #[test]
    fn a_socket_is_looked_for_on_the_host_first() {
        let dir = tempfile::tempdir().unwrap();
        let there = dir.path().join("kms.sock");
        std::fs::write(&there, "").unwrap();
        let path = there.to_str().unwrap();
        assert_eq!(find_socket(path, |_| None), Some(there.clone()));
        assert_eq!(find_socket("/no/such.sock", |_| Some(there.clone())), Some(there.clone()));
        assert_eq!(find_socket("", |_| None), None);
    }
}
