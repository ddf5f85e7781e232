//! etcd's manifest for a member that joins. Pure.
//!
//! It stays so afterwards, as `kubeadm join` leaves that of a master: all members, and `existing`. The manifest of the
//! master that `kubeadm init` made lists that one alone; with it an emptied data directory would come up as a new
//! cluster with nothing in it.
//!
//! Its startup probe waits longer: etcd 3.6, and 3.5 from 3.5.19 on, is not ready while it is a learner.

use crate::host::arguments::parse_arguments;
use crate::host::pod_document::PodDocument;
use crate::host::probes::{AT_START, LineNotes, extend_probes};
use crate::host::static_pod::{StaticPod, parse_static_pod};

const MEMBERS: &str = "--initial-cluster=";
const STATE: &str = "--initial-cluster-state=";
const NOTES: LineNotes<'_> = LineNotes { added: "", instead_of: " # instead of:" };

/// The manifest with exactly these members and `existing`. Where it is written as kubeadm does every other byte stays,
/// else it is written anew.
pub fn joining_manifest(text: &str, initial_cluster: &str) -> Result<String, String> {
    let before = parse_static_pod(text).map_err(|error| format!("etcd's manifest cannot be parsed: {error}"))?;
    let is_right = |after: &String| {
        parse_static_pod(after)
            .is_ok_and(|changed| means(&changed, initial_cluster) && others(&before) == others(&changed))
    };
    let written = if means(&before, initial_cluster) { Some(text.to_owned()) } else { edited(text, initial_cluster) };
    let after = match written.filter(is_right) {
        Some(after) => after,
        None => rewritten(text, initial_cluster)?,
    };
    Ok(extend_probes(&after, &[AT_START], NOTES))
}

/// The manifest with these two lines; nothing where it is not written one item a line.
fn edited(text: &str, initial_cluster: &str) -> Option<String> {
    let mut lines: Vec<String> = text.split_inclusive('\n').map(str::to_owned).collect();
    lines.retain(|line| !item(line).starts_with(STATE));
    let places: Vec<usize> = (0..lines.len()).filter(|&at| item(&lines[at]).starts_with(MEMBERS)).collect();
    let [at] = places[..] else { return None };
    let indent = lines[at].split_once('-').map(|(indent, _)| indent.to_owned()).unwrap_or_default();
    lines.splice(at..=at, [format!("{indent}- {MEMBERS}{initial_cluster}\n"), format!("{indent}- {STATE}existing\n")]);
    Some(lines.concat())
}

fn rewritten(text: &str, initial_cluster: &str) -> Result<String, String> {
    let mut document = PodDocument::parse(text).map_err(|error| error.to_string())?;
    let told = [
        ("initial-cluster", Some(initial_cluster)),
        ("initial-cluster-state", Some("existing")),
        ("force-new-cluster", None),
    ];
    for (flag, value) in told {
        document.overrule("etcd", flag, value);
    }
    let pod = StaticPod::of(&document).map_err(|error| error.to_string())?;
    if means(&pod, initial_cluster) {
        return Ok(document.to_text());
    }
    Err("etcd is started by a shell or with a configuration file, so its settings cannot be changed to join the \
        cluster: specify them as arguments in its manifest"
        .to_owned())
}

/// The manifest with the members that it has, and `existing`: with an empty data directory it begins no cluster.
pub fn with_existing_cluster_state(text: &str) -> Result<String, String> {
    let pod = parse_static_pod(text).map_err(|error| format!("etcd's manifest cannot be parsed: {error}"))?;
    let told = pod.container_running("etcd").map(|container| parse_arguments(container, Some("ETCD_")));
    joining_manifest(text, told.as_ref().and_then(|told| told.get("initial-cluster")).unwrap_or_default())
}

fn item(line: &str) -> &str {
    let text = line.trim().strip_prefix("- ").unwrap_or_default();
    text.trim().trim_matches(['"', '\''])
}

fn means(pod: &StaticPod, initial_cluster: &str) -> bool {
    pod.container_running("etcd").is_some_and(|container| {
        let told = parse_arguments(container, Some("ETCD_"));
        !container.is_shell()
            && told.get("config-file").is_none()
            && told.get("initial-cluster").unwrap_or_default() == initial_cluster
            && told.get("initial-cluster-state") == Some("existing")
            && told.get("force-new-cluster").is_none()
    })
}

fn others(pod: &StaticPod) -> Vec<&String> {
    let words = pod.container_running("etcd").into_iter().flat_map(|container| container.words());
    words.filter(|word| !word.starts_with(MEMBERS) && !word.starts_with(STATE)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::path::Path;

    const ALL: &str = "m0=https://10.0.0.1:2380,m1=https://10.0.0.2:2380";

    fn kubeadm() -> String {
        let corpus = Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/data/kubeadm/v1.35/etcd.yaml");
        std::fs::read_to_string(corpus).unwrap()
    }

    #[test]
    fn the_manifest_of_the_first_master_lists_all_afterwards_and_nothing_else_changes() {
        let before = kubeadm();
        let after = joining_manifest(&before, ALL).unwrap();
        let new: Vec<&str> = after.lines().filter(|line| !before.lines().any(|old| old == *line)).collect();
        let probe = "      failureThreshold: 360 # instead of: 24";
        assert_eq!(
            new,
            [format!("    - --initial-cluster={ALL}").as_str(), "    - --initial-cluster-state=existing", probe]
        );
        let gone = before.lines().filter(|line| !after.lines().any(|new| new == *line)).count();
        assert_eq!((gone, after.lines().count()), (2, before.lines().count() + 1));
        assert_eq!(joining_manifest(&after, ALL).unwrap(), after, "done twice");
    }

    #[test]
    fn however_the_members_are_told_they_are_told_anew() {
        let before = kubeadm();
        let flag = before.lines().find(|line| line.contains(MEMBERS)).unwrap();
        let variable = "    env:\n    - {name: ETCD_INITIAL_CLUSTER, value: m0=u}\n    image:";
        for other in [
            before.replace(flag, ""),
            before.replace(flag, &flag.replace('=', "\n    - ")),
            before.replace(flag, &format!("{flag}\n    - --force-new-cluster")),
            before.replace(flag, &format!("{flag}\n{flag}")),
            before.replace(flag, "").replace("    image:", variable),
            serde_json::to_string(PodDocument::parse(&before).unwrap().value()).unwrap(),
        ] {
            let after = joining_manifest(&other, ALL).unwrap();
            assert!(means(&parse_static_pod(&after).unwrap(), ALL), "{after}");
            assert_eq!(joining_manifest(&after, ALL).unwrap(), after, "done twice");
            let kept = with_existing_cluster_state(&after).unwrap();
            assert_eq!(kept, after);
        }
        for (hidden, words) in [
            (before.replace(flag, "    - --config-file=/etc/etcd.yaml"), "configuration file"),
            (before.replace("    - etcd\n", "    - sh\n    - -c\n"), "shell"),
            (before.replace("kind: Pod", "kind: Job"), "kind: Pod"),
        ] {
            let said = joining_manifest(&hidden, ALL).unwrap_err();
            assert!(said.contains(words), "{said}");
        }
    }
}
