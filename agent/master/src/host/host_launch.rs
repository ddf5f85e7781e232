//! etcd of a static pod, outside of its container: the same flags and variables, with the paths of the host. Pure.
//!
//! For masters on which the pod cannot be run alone: what would run it would run everything else too.

use std::path::Path;

use super::arguments::{parse_arguments, variable_of, without_flags};
use super::endpoint::loopback_urls;
use super::static_pod::{PodContainer, StaticPod};
use super::variables::{EnvValue, expand, value_from_message};

const PREFIX: &str = "ETCD_";

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HostEtcdLaunch {
    pub arguments: Vec<String>,
    pub environment: Vec<(String, String)>,
    /// Where only clients of this host reach it.
    pub loopback: String,
}

pub fn host_launch_of(pod: &StaticPod, container: &PodContainer) -> Result<HostEtcdLaunch, String> {
    let told = parse_arguments(container, Some(PREFIX));
    if told.get("config-file").is_some() {
        return Err("a restore briefly runs etcd outside its container, but etcd's configuration file contains paths \
            inside the container: specify etcd's settings as flags"
            .to_owned());
    }
    let mut unknown = Vec::new();
    let words: Vec<String> = container.words().map(|word| expand(word, &container.env, &mut unknown)).collect();
    let arguments = match words.split_first() {
        Some((first, rest)) if Path::new(first).file_name().is_some_and(|name| name == "etcd") => rest,
        // The image says which program.
        Some((first, _)) if first.starts_with('-') => words.as_slice(),
        Some((first, _)) => {
            return Err(format!(
                "a restore briefly runs etcd outside its container, but here etcd is started by {first}, a command \
                 that Lifeboat does not recognize"
            ));
        }
        None => return Err("etcd's manifest does not specify how etcd is started".to_owned()),
    };
    let mut variables = Vec::new();
    for (name, value) in container.env.iter().filter(|(name, _)| name.starts_with(PREFIX)) {
        match value {
            EnvValue::Literal(text) => variables.push((name, text.clone())),
            EnvValue::Partly(_) | EnvValue::Elsewhere => unknown.push(value_from_message(name)),
        }
    }
    if container.has_more_env {
        unknown.extend(told.unknown.iter().cloned());
    }
    if let Some(words) = unknown.into_iter().next() {
        return Err(words);
    }
    let arguments = arguments.iter().map(|word| on_host(pod, container, word));
    let variables =
        variables.into_iter().map(|(name, value)| on_host(pod, container, &value).map(|value| (name.clone(), value)));
    let loopback = loopback_urls(&told.listen_client_urls()).into_iter().next();
    Ok(HostEtcdLaunch {
        arguments: arguments.collect::<Result<_, String>>()?,
        environment: variables.collect::<Result<_, String>>()?,
        loopback: loopback.ok_or(
            "etcd does not listen on loopback (127.0.0.1), which a restore needs to block clients until the restored \
             data is accepted: add it to --listen-client-urls",
        )?,
    })
}

/// A word with the host's path in the place of one in the container, be it the whole, behind `=`, or in a list.
fn on_host(pod: &StaticPod, container: &PodContainer, word: &str) -> Result<String, String> {
    let pieces = word.split(',').map(|piece| -> Result<String, String> {
        let (before, path) = piece.split_at(piece.rfind('=').map_or(0, |at| at + 1));
        if !path.starts_with('/') {
            return Ok(piece.to_owned());
        }
        let host = pod.host_path(container, Path::new(path));
        let host =
            host.map_err(|unmapped| format!("a restore briefly runs etcd outside its container, but {unmapped}"))?;
        Ok(format!("{before}{}", host.display()))
    });
    pieces.collect::<Result<Vec<String>, String>>().map(|pieces| pieces.join(","))
}

impl HostEtcdLaunch {
    /// Says a flag anew. What said it before must go: etcd ends where a variable says what a flag says too, and keeps
    /// to a list of URLs when a shorter one follows.
    pub fn overrule(&mut self, flag: &str, value: &str) {
        self.arguments = without_flags(&self.arguments, &[flag]);
        self.arguments.push(format!("--{flag}={value}"));
        let variable = variable_of(flag);
        self.environment.retain(|(name, _)| *name != variable);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::host::static_pod::parse_static_pod;

    const KUBLR: &str = include_str!("../../../tests/data/kublr/etcd.manifest");

    fn read(manifest: &str) -> Result<HostEtcdLaunch, String> {
        let pod = parse_static_pod(manifest).unwrap();
        host_launch_of(&pod, pod.container_running("etcd").unwrap())
    }

    fn value<'a>(outside: &'a HostEtcdLaunch, variable: &str) -> Option<&'a str> {
        outside.environment.iter().find(|(name, _)| name == variable).map(|(_, value)| value.as_str())
    }

    #[test]
    fn a_kublr_masters_etcd_is_told_the_same_with_paths_of_the_host() {
        let manifest = KUBLR.replace("path: /srv/kubernetes/etcd", "path: /mnt/pki");
        let mut found = read(&manifest).unwrap();
        assert_eq!(
            found.arguments,
            [
                "--name=etcd1",
                "--data-dir=/mnt/master-pd/etcd",
                "--listen-client-urls",
                "https://0.0.0.0:2379",
                "--listen-peer-urls",
                "https://0.0.0.0:2380",
                "--trusted-ca-file=/mnt/pki/ca.crt",
            ]
        );
        assert_eq!(value(&found, "ETCD_ADVERTISE_CLIENT_URLS"), Some("https://etcd1.kublr.local:2379"));
        let url = found.loopback.clone();
        found.overrule("listen-client-urls", &url);
        assert!(!found.arguments.iter().any(|word| word == "--listen-client-urls" || word == "https://0.0.0.0:2379"));
        assert_eq!(found.arguments.last().unwrap(), "--listen-client-urls=https://127.0.0.1:2379");
        found.overrule("advertise-client-urls", "https://x:1");
        assert_eq!(value(&found, "ETCD_ADVERTISE_CLIENT_URLS"), None, "etcd would end at once");
    }

    #[test]
    fn paths_are_found_in_variables_and_lists_too() {
        let variable = "    env:\n    - {name: ETCD_KEY_FILE, value: /srv/kubernetes/etcd/server.key}\n";
        let manifest = KUBLR.replace("    env:\n", variable).replace(
            "    - --name=",
            "    - --auth-token=jwt,priv-key=/etcd-data/a.key,sign-method=RS256\n    - --name=",
        );
        let found = read(&manifest).unwrap();
        assert_eq!(found.arguments[0], "--auth-token=jwt,priv-key=/mnt/master-pd/etcd/a.key,sign-method=RS256");
        assert_eq!(value(&found, "ETCD_KEY_FILE"), Some("/srv/kubernetes/etcd/server.key"));
    }

    #[test]
    fn what_cannot_be_run_outside_says_why() {
        for (from, to, words) in [
            ("    - etcd\n", "    - /entry.sh\n", "/entry.sh"),
            ("--trusted-ca-file=/srv", "--trusted-ca-file=/image", "inside the container"),
            ("--data-dir=/etcd-data", "--config-file=/etcd-data/c.yaml", "configuration file"),
            ("value: etcd1}", "valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}", "ETCD_MEMBER"),
            ("https://0.0.0.0:2379", "https://10.0.0.1:2379", "--listen-client-urls"),
        ] {
            assert!(KUBLR.contains(from), "{from}");
            let said = read(&KUBLR.replace(from, to)).unwrap_err();
            assert!(said.contains(words), "{words}: {said}");
        }
    }
}
