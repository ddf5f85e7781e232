//! Puts the supervisor into a static pod's manifest, or takes it out: by whole lines with a mark at their end, so that
//! taking them out leaves every other byte as it is, also what was edited meanwhile; the one line that is changed keeps
//! what stood there behind its mark. Pure.

use std::path::Path;

use lifeboat_master::host::probes::{self, AT_START, AT_WORK, LineNotes, extend_probes};
use lifeboat_master::host::static_pod::{StaticPod, parse_static_pod};

/// End of every line that is ours.
const MARK: &str = " # lifeboat etcd-pod";
/// Behind it stands what a line that was changed said.
const INSTEAD_OF: &str = " # lifeboat etcd-pod instead of:";
const VOLUME: &str = "lifeboat";

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SupervisorInsertion {
    pub directory: String,
    pub flags: Vec<String>,
}

pub fn insert_supervisor(text: &str, insertion: &SupervisorInsertion) -> Result<String, String> {
    let SupervisorInsertion { directory, flags } = insertion;
    if text.contains(MARK) {
        return Err("the supervisor is already in the manifest".to_owned());
    }
    let before = parse_static_pod(text).map_err(|error| format!("the manifest cannot be parsed: {error}"))?;
    let container = before.container_running("etcd").ok_or("the manifest does not run etcd")?;
    if container.program() != Some("etcd") {
        return Err(
            "the manifest starts etcd through another command: add the supervisor manually, as `lifeboat etcd-pod -- \
             etcd …`"
                .to_owned(),
        );
    }
    let first = container.words().next().map(String::as_str).unwrap_or_default().to_owned();
    let mut lines: Vec<String> = text.split_inclusive('\n').map(str::to_owned).collect();
    let at = position(&lines, |line| item(line) == Some(first.as_str()))
        .ok_or("etcd's command is not written as a list with one item per line; add the supervisor manually")?;
    let indent = indent_of(&lines[at]);
    let program = format!("{directory}/bin/lifeboat");
    let mut words = vec![program, "etcd-pod".to_owned()];
    words.extend(flags.iter().cloned());
    words.push("--".to_owned());
    let ours = words.iter().map(|word| format!("{indent}- \"{word}\"{MARK}\n"));
    if container.command.is_empty() {
        // Arguments alone go to the image's entry point, and Kublr's looks for restore.db itself.
        let args = at.checked_sub(1).filter(|&above| lines[above].trim() == "args:").ok_or(
            "etcd's arguments are not at the start of an `args:` list; add the supervisor manually, as the container's \
             command",
        )?;
        let key = format!("{}command:{MARK}\n", indent_of(&lines[args]));
        let ours: Vec<String> = std::iter::once(key).chain(ours).collect();
        lines.splice(args..args, ours);
    } else {
        let ours: Vec<String> = ours.collect();
        lines.splice(at..at, ours);
    }
    for (key, entry) in [
        (
            "volumeMounts:",
            vec![format!("name: {VOLUME}"), format!("mountPath: {directory}"), "readOnly: true".to_owned()],
        ),
        ("volumes:", vec![format!("name: {VOLUME}"), format!("hostPath: {{path: {directory}, type: Directory}}")]),
    ] {
        let found: Vec<usize> = (0..lines.len()).filter(|&at| lines[at].trim_end().trim_start() == key).collect();
        let [at] = found[..] else {
            return Err(format!(
                "the manifest does not have exactly one {key} in YAML block style; add the supervisor manually"
            ));
        };
        let next = lines.get(at + 1).filter(|line| line.trim_start().starts_with("- "));
        let indent = next.map(|line| indent_of(line)).ok_or_else(|| format!("{key} is not in block style"))?;
        let ours = entry.iter().enumerate().map(|(number, field)| {
            let lead = if number == 0 { "- " } else { "  " };
            format!("{indent}{lead}{field}{MARK}\n")
        });
        lines.splice(at + 1..at + 1, ours.collect::<Vec<_>>());
    }
    let after = extend_probes(&lines.concat(), &[AT_START, AT_WORK], LineNotes { added: MARK, instead_of: INSTEAD_OF });
    check(&before, &after, directory)?;
    Ok(after)
}

pub fn remove_supervisor(text: &str) -> Result<String, String> {
    if !text.contains(MARK) {
        return Err("the supervisor is not in the manifest".to_owned());
    }
    let kept = text.split_inclusive('\n').filter(|line| !line.trim_end().ends_with(MARK.trim_start()));
    let rest: String = kept.map(|line| probes::restore_probes(line, INSTEAD_OF)).collect();
    let pod = parse_static_pod(&rest)
        .map_err(|error| format!("without the supervisor the manifest would be invalid: {error}"))?;
    match pod.container_running("etcd") {
        Some(container) if !container.is_supervised() => Ok(rest),
        Some(_) => Err("the supervisor was also added manually; remove it manually".to_owned()),
        None => Err("without the supervisor the manifest would not run etcd".to_owned()),
    }
}

/// Whether the changed manifest means the old one with the supervisor, and nothing else.
fn check(before: &StaticPod, after: &str, directory: &str) -> Result<(), String> {
    let strange = || "the manifest cannot be edited safely; add the supervisor manually".to_owned();
    let changed = parse_static_pod(after).map_err(|_| strange())?;
    let (Some(old), Some(new)) = (before.container_running("etcd"), changed.container_running("etcd")) else {
        return Err(strange());
    };
    let is_same_command = new.is_supervised() && old.words().eq(new.words()) && old.env == new.env;
    let mounted = changed.host_path(new, Path::new(directory));
    let is_mounted = mounted.is_ok_and(|path| path == Path::new(directory));
    let volumes = changed.volumes.len() == before.volumes.len() + 1;
    let others = changed.containers.len() == before.containers.len() && new.mounts.len() == old.mounts.len() + 1;
    if is_same_command && is_mounted && volumes && others { Ok(()) } else { Err(strange()) }
}

fn position(lines: &[String], wanted: impl Fn(&str) -> bool) -> Option<usize> {
    lines.iter().position(|line| wanted(line))
}

fn item(line: &str) -> Option<&str> {
    let text = line.trim().strip_prefix("- ")?.trim();
    Some(text.trim_matches(['"', '\'']))
}

fn indent_of(line: &str) -> String {
    line[..line.len() - line.trim_start().len()].to_owned()
}

#[cfg(test)]
mod tests {
    use lifeboat_master::host::discovery::fixtures::of_kubeadm;

    use super::*;

    fn insertion() -> SupervisorInsertion {
        SupervisorInsertion { directory: "/opt/lifeboat".into(), flags: vec!["--volume=/var/lib/etcd".into()] }
    }

    fn corpus(name: &str) -> String {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data").join(name);
        std::fs::read_to_string(path).unwrap()
    }

    #[test]
    fn what_goes_in_comes_out_byte_for_byte() {
        for name in of_kubeadm().iter().filter(|name| !name.ends_with("-supervised")) {
            let text = corpus(&format!("{name}/etcd.yaml"));
            let inside = insert_supervisor(&text, &insertion()).unwrap();
            let pod = parse_static_pod(&inside).unwrap();
            let container = pod.container_running("etcd").unwrap();
            assert!(container.is_supervised(), "{name}");
            assert_eq!(container.command[..2], ["/opt/lifeboat/bin/lifeboat", "etcd-pod"]);
            assert_eq!(remove_supervisor(&inside).unwrap(), text, "{name}");
            let after = |text: &str| text.split_once("startupProbe:").unwrap().1.to_owned();
            assert!(after(&text).starts_with("\n      failureThreshold: 24\n"), "{name}");
            let widened = "\n      failureThreshold: 360 # lifeboat etcd-pod instead of: 24\n";
            assert!(after(&inside).starts_with(widened), "{name}: {inside}");
            let alive = inside.split_once("livenessProbe:").unwrap().1;
            assert!(
                alive.starts_with("\n      failureThreshold: 90 # lifeboat etcd-pod instead of: 8\n"),
                "{name}: {inside}"
            );
            assert!(insert_supervisor(&inside, &insertion()).is_err() && remove_supervisor(&text).is_err());
        }
    }

    #[test]
    fn what_was_edited_meanwhile_stays() {
        let text = corpus("kubeadm/v1.35/etcd.yaml");
        let edited = |text: &str| text.replace("--snapshot-count=10000", "--snapshot-count=5000");
        let inside = edited(&insert_supervisor(&text, &insertion()).unwrap());
        assert_eq!(remove_supervisor(&inside).unwrap(), edited(&text));
    }

    #[test]
    fn a_startup_probe_that_waits_long_enough_stays() {
        let patient = corpus("kubeadm/v1.35/etcd.yaml").replace("failureThreshold: 24", "failureThreshold: 999");
        let inside = insert_supervisor(&patient, &insertion()).unwrap();
        assert!(inside.contains("      failureThreshold: 999\n"));
        let slow = corpus("kubeadm/v1.35/etcd.yaml")
            .replace("failureThreshold: 24\n", "failureThreshold:   24\n      periodSeconds: 60\n");
        let inside = insert_supervisor(&slow, &insertion()).unwrap();
        assert!(inside.contains("      failureThreshold: 60 # lifeboat etcd-pod instead of:   24\n"), "{inside}");
        assert_eq!(remove_supervisor(&inside).unwrap(), slow);
    }

    #[test]
    fn a_manifest_in_another_style_is_left_to_its_owner() {
        for text in [
            "apiVersion: v1\nkind: Pod\nspec: {containers: [{name: etcd, command: [etcd]}], volumes: []}",
            "apiVersion: v1\nkind: Pod\nspec:\n  containers:\n  - name: etcd\n    command: [etcd, --name=a]\n    \
             volumeMounts:\n    - {name: d, mountPath: /d}\n  volumes:\n  - {name: d, hostPath: {path: /d}}\n",
            "apiVersion: v1\nkind: Pod\nspec:\n  containers:\n  - name: etcd\n    command:\n    - sh\n    - -c\n    \
             - exec etcd\n",
            &corpus("kublr/etcd.manifest").replace("    args:\n", "    args:\n    # as ever\n"),
        ] {
            assert!(insert_supervisor(text, &insertion()).is_err_and(|words| words.contains("manually")), "{text}");
        }
    }

    #[test]
    fn where_the_image_has_an_entry_point_the_supervisor_takes_its_place() {
        let text = corpus("kublr/etcd.manifest");
        let inside = insert_supervisor(&text, &insertion()).unwrap();
        let pod = parse_static_pod(&inside).unwrap();
        let container = pod.container_running("etcd").unwrap();
        assert_eq!(container.command, ["/opt/lifeboat/bin/lifeboat", "etcd-pod", "--volume=/var/lib/etcd", "--"]);
        assert_eq!(container.args, parse_static_pod(&text).unwrap().container_running("etcd").unwrap().args);
        assert_eq!(remove_supervisor(&inside).unwrap(), text);
    }
}
