//! Where the kubelet looks for static pods: its command line first, then the drop-ins of `--config-dir`, then its
//! configuration file. Reads files, blocking.

use std::path::{Path, PathBuf};

use serde::Deserialize;

use super::arguments::ServerArguments;
use super::encoding::read_text_file;
use super::files::HostRoot;
use super::optional_file::none_if_missing;
use super::yaml::parse_yaml;

pub const CONFIG: &str = "/var/lib/kubelet/config.yaml";
pub const DEFAULT_MANIFEST_DIR: &str = "/etc/kubernetes/manifests";
/// Where a kubelet that does not run is told what to run with, the later ones last on its command line.
const UNITS: [&str; 8] = [
    "/lib/systemd/system/kubelet.service",
    "/lib/systemd/system/kubelet.service.d",
    "/etc/systemd/system/kubelet.service",
    "/etc/systemd/system/kubelet.service.d",
    "/var/lib/kubelet/kubeadm-flags.env",
    // Kubespray's, and the only one of these that an agent sees by default.
    "/etc/kubernetes/kubelet.env",
    "/etc/default/kubelet",
    "/etc/sysconfig/kubelet",
];

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct KubeletConfig {
    static_pod_path: Option<PathBuf>,
}

/// What the kubelet is told on its command line; where none runs, what the next one will be told.
pub fn kubelet_arguments(root: &HostRoot) -> ServerArguments {
    arguments_of(root, running_line())
}

fn arguments_of(root: &HostRoot, running: Vec<String>) -> ServerArguments {
    ServerArguments::of_line(if running.is_empty() { configured_line(root) } else { running })
}

/// Where the kubelet was told to look for static pods; nothing where it was not told.
pub fn configured_manifest_dir(root: &HostRoot) -> Option<PathBuf> {
    read_told(root, running_line(), &mut Vec::new())
}

/// Where the kubelet looks for static pods, as far as its configuration tells; what could not be read is added in
/// words.
pub fn find_manifest_dir(root: &HostRoot, unreadable: &mut Vec<String>) -> PathBuf {
    read_told(root, running_line(), unreadable).unwrap_or_else(|| DEFAULT_MANIFEST_DIR.into())
}

/// `running` is the command line of a kubelet that runs, or nothing.
fn read_told(root: &HostRoot, running: Vec<String>, unreadable: &mut Vec<String>) -> Option<PathBuf> {
    let line = arguments_of(root, running);
    if let Some(path) = line.get("pod-manifest-path") {
        return Some(path.into());
    }
    let mut files = vec![PathBuf::from(line.get("config").unwrap_or(CONFIG))];
    if let Some(directory) = line.get("config-dir") {
        collect_drop_ins(root, Path::new(directory), &mut files);
    }
    let mut told = None;
    for file in files {
        match read_config(&root.resolve(&file)) {
            // A relative one begins where the file lies that says it; an empty one is none.
            Ok(Some(path)) if path.as_os_str().is_empty() => told = None,
            Ok(Some(path)) => told = Some(file.parent().unwrap_or(Path::new("/")).join(path)),
            Ok(None) => {}
            Err(words) => unreadable.push(format!(
                "{} {words}; the static pod directory is taken from the kubelet's other settings",
                file.display()
            )),
        }
    }
    told.filter(|path: &PathBuf| path.is_absolute())
}

fn read_config(path: &Path) -> Result<Option<PathBuf>, String> {
    let text = none_if_missing(read_text_file(path));
    let Some(text) = text.map_err(|error| format!("cannot be read ({error})"))? else { return Ok(None) };
    let config = parse_yaml::<KubeletConfig>(&text);
    Ok(config.map_err(|error| format!("cannot be parsed ({error})"))?.static_pod_path)
}

/// Drop-ins as the kubelet takes them: files `*.conf`, by name, with those of a directory where its name stands.
fn collect_drop_ins(root: &HostRoot, directory: &Path, files: &mut Vec<PathBuf>) {
    let entries = std::fs::read_dir(root.resolve(directory)).into_iter().flatten().flatten();
    let mut entries: Vec<_> = entries.map(|entry| (entry.file_name(), entry.file_type())).collect();
    entries.sort_by(|(one, _), (other, _)| one.cmp(other));
    for (name, kind) in entries {
        let path = directory.join(name);
        if kind.is_ok_and(|kind| kind.is_dir()) {
            collect_drop_ins(root, &path, files);
        } else if path.extension().is_some_and(|extension| extension == "conf") {
            files.push(path);
        }
    }
}

/// Words of the command line of a kubelet that runs; none where none does, or other processes are not seen from here.
fn running_line() -> Vec<String> {
    let lines = std::fs::read_dir("/proc").into_iter().flatten().flatten().filter_map(|process| {
        let line = std::fs::read(process.path().join("cmdline")).ok()?;
        let words = line.split(|byte| *byte == 0).map(|word| String::from_utf8_lossy(word).into_owned());
        Some(words.filter(|word| !word.is_empty()).collect::<Vec<_>>())
    });
    let is_kubelet = |line: &Vec<String>| line.first().is_some_and(|program| Path::new(program).ends_with("kubelet"));
    lines.into_iter().find(is_kubelet).unwrap_or_default()
}

fn configured_line(root: &HostRoot) -> Vec<String> {
    let mut files = Vec::new();
    for path in UNITS.map(Path::new) {
        if root.resolve(path).is_dir() {
            collect_drop_ins(root, path, &mut files);
        } else {
            files.push(path.to_owned());
        }
    }
    let texts = files.iter().filter_map(|file| read_text_file(&root.resolve(file)).ok());
    texts.flat_map(|text| flags_in(&text)).collect()
}

/// The flags in a unit or a file of variables, be they in `ExecStart` or in a variable that it names. Pure.
fn flags_in(text: &str) -> Vec<String> {
    let lines = text.lines().filter(|line| !line.trim_start().starts_with(['#', ';']));
    let words = lines.flat_map(|line| line.split([' ', '\t', '"', '\'', '\\']));
    // `KUBELET_CONFIG_ARGS=--config=/a` begins with the name of the variable.
    words
        .filter(|word| !word.is_empty())
        .map(|word| word.split_once("=--").map_or(word.to_owned(), |(_, flag)| format!("--{flag}")))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const KUBEADM: &str = "[Service]\n# \
                           --config=/comment\nEnvironment=\"KUBELET_CONFIG_ARGS=--config=/var/lib/kubelet/config.yaml \
                           --config-dir /etc/kubelet.d\"\nExecStart=\nExecStart=/usr/bin/kubelet \
                           $KUBELET_CONFIG_ARGS $KUBELET_EXTRA_ARGS\n";

    #[test]
    fn flags_are_found_in_a_unit_and_in_what_it_reads() {
        let line = ServerArguments::of_line(flags_in(KUBEADM));
        assert_eq!((line.get("config"), line.get("config-dir")), (Some(CONFIG), Some("/etc/kubelet.d")));
        let line = ServerArguments::of_line(flags_in("KUBELET_EXTRA_ARGS='--v=2 --pod-manifest-path=/srv/pods'\n"));
        assert_eq!(line.get("pod-manifest-path"), Some("/srv/pods"));
    }

    #[test]
    fn drop_ins_overrule_the_configuration_in_the_kubelets_order() {
        let home = tempfile::tempdir().unwrap();
        let write = |path: &str, text: &str| {
            let path = home.path().join(path);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, text).unwrap();
        };
        let root = HostRoot::new(home.path());
        // Whether one runs on the machine of the test is nothing to it.
        let told = |unreadable: &mut Vec<String>| read_told(&root, Vec::new(), unreadable);
        write("var/lib/kubelet/config.yaml", "staticPodPath: /a\n");
        write("etc/kubelet.d/20-more.conf", "maxPods: 10\n");
        write("etc/kubelet.d/10-pods/x.conf", "staticPodPath: /b\n");
        write("etc/kubelet.d/30-pods.yaml", "staticPodPath: /not-a-drop-in\n");
        assert_eq!(told(&mut Vec::new()).as_deref(), Some(Path::new("/a")), "nobody names the directory");
        write("var/lib/kubelet/config.yaml", "staticPodPath: pods\n");
        assert_eq!(told(&mut Vec::new()).as_deref(), Some(Path::new("/var/lib/kubelet/pods")));
        write("etc/systemd/system/kubelet.service.d/10-kubeadm.conf", KUBEADM);
        assert_eq!(told(&mut Vec::new()).as_deref(), Some(Path::new("/b")));
        write("etc/kubelet.d/15-pods.conf", "staticPodPath: /c\n");
        assert_eq!(told(&mut Vec::new()).as_deref(), Some(Path::new("/c")));
        write("etc/kubelet.d/40-broken.conf", "staticPodPath: [\n");
        let mut unreadable = Vec::new();
        assert_eq!(told(&mut unreadable).as_deref(), Some(Path::new("/c")));
        assert!(unreadable[0].contains("/etc/kubelet.d/40-broken.conf"), "{unreadable:?}");
        write("etc/default/kubelet", "KUBELET_EXTRA_ARGS=--pod-manifest-path=/d\n");
        assert_eq!(told(&mut Vec::new()).as_deref(), Some(Path::new("/d")));
    }
}
