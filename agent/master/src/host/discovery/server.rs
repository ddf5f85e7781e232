//! What is said of the servers that a master's manifests start, and what an image's tag promises. Pure.

use super::{EtcdDiscovery, HostFacts};
use crate::host::servers::{ManifestServer, ManifestServers, PROGRAMS};

pub fn add_server_remarks(servers: &ManifestServers, facts: &HostFacts, found: &mut EtcdDiscovery) {
    let directory = facts.manifest_dir.display();
    let refused = servers.refused.iter();
    found
        .remarks
        .extend(refused.map(|(file, words)| format!("the kubelet does not accept {directory}/{file}: {words}")));
    let etcds = servers.of("etcd");
    if etcds.len() > 1 {
        found.remarks.push(format!(
            "{} manifests in {directory} run etcd ({}); Lifeboat uses {}. The kubelet starts every file whose name \
             does not begin with a dot: move any copies out of that directory",
            etcds.len(),
            names(etcds, ", "),
            etcds[0].file,
        ));
    }
    found.not_covered = servers.other_etcds.iter().map(other_words).collect();
    found.remarks.extend(found.not_covered.iter().cloned());
}

fn names(servers: &[ManifestServer], between: &str) -> String {
    servers.iter().map(|server| server.file.as_str()).collect::<Vec<_>>().join(between)
}

fn other_words(server: &ManifestServer) -> String {
    format!(
        "{} runs another etcd, at {}: its data, such as events, is not covered by backups and restores, and Lifeboat \
         does not change it",
        server.file,
        server.arguments.listen_client_urls().join(","),
    )
}

/// Programs of a control plane that more than one manifest starts, in words for whoever wants to restore it.
pub fn find_duplicate_programs(servers: &ManifestServers, facts: &HostFacts) -> Vec<String> {
    let words = |program: &str| {
        let found = servers.of(program);
        (found.len() > 1).then(|| {
            format!(
                "{} in {} all start {program}, and the kubelet runs each of them: move any copies out of that \
                 directory{}",
                names(found, " and "),
                facts.manifest_dir.display(),
                if program == "etcd" {
                    ". If one of them is meant to be a separate etcd, its --data-dir, --listen-client-urls and \
                     --listen-peer-urls must all differ from those of the other etcd"
                } else {
                    ""
                }
            )
        })
    };
    PROGRAMS.into_iter().filter_map(words).collect()
}

/// `3.6.6` of `registry.k8s.io/etcd:3.6.6-0` or `quay.io/coreos/etcd:v3.5.30@sha256:…`. A tag that names no version of
/// etcd 3 is somebody's own.
pub fn version_in_image(image: &str) -> Option<String> {
    let image = image.split_once('@').map_or(image, |(name, _)| name);
    let (_, tag) = image.rsplit_once('/').map_or(image, |(_, last)| last).split_once(':')?;
    let version = tag.trim_start_matches('v').split(['-', '+', '_']).next()?;
    let is_number = |part: &str| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit());
    let parts: Vec<&str> = version.split('.').collect();
    let is_version = matches!(parts.as_slice(), ["3", _] | ["3", _, _]) && parts.into_iter().all(is_number);
    is_version.then(|| version.to_owned())
}
