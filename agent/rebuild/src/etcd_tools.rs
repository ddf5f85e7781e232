//! etcd's tool for snapshots on a machine that has none: copied out of etcd's image.
//!
//! The kubelet runs the image for a moment, as a gateway that keeps no data and serves nobody. That works with every
//! container runtime, and with the kubelet's own access to the registry.

use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use lifeboat_master::host::crashsafe;
use lifeboat_master::host::files::HostRoot;
use lifeboat_master::host::kubelet::DEFAULT_MANIFEST_DIR;
use lifeboat_master::host::tools::{EtcdMinorVersion, find_restore_tool};
use serde_json::json;

use crate::error::RebuildError;
use crate::machine::add_static_pod;
use crate::waiting::wait_for;

const MANIFEST: &str = "lifeboat-etcd-tools.json";
const MARK: &str = "LIFEBOAT_REBUILD";

/// Looks in `installed` first; copies go below `scratch`. `mark` tells the pod's process from others, and must be the
/// same in every run: a kubelet that has not reached an API server yet starts pods, but replaces none.
pub async fn fetch_restore_tool(
    image: &str,
    minor: EtcdMinorVersion,
    mark: &str,
    installed: &Path,
    scratch: &Path,
) -> Result<PathBuf, RebuildError> {
    let manifest = Path::new(DEFAULT_MANIFEST_DIR).join(MANIFEST);
    crashsafe::remove_file(&manifest)?;
    if let Ok(tool) = find_restore_tool(installed, minor) {
        return Ok(tool);
    }
    let image = image_with_tool(image);
    add_static_pod(MANIFEST, &pod(&image, mark))?;
    let copied = wait_for("the pod to start", async || copy_tools(mark, &scratch.join(minor.to_string()))).await;
    crashsafe::remove_file(&manifest)?;
    crashsafe::sync_parent(&manifest)?;
    let way_out = format!("Copy etcdutl from an official etcd {minor} release to {}/{minor}", installed.display());
    // This is the first pod on the machine, so a kubelet that does not work shows here.
    copied.map_err(|error| {
        RebuildError::Failed(format!(
            "the kubelet did not start a pod with the image {image}: {error}. If the kubelet works and only this image \
             is unavailable: {way_out}"
        ))
    })?;
    find_restore_tool(scratch, minor)
        .map_err(|_| RebuildError::Failed(format!("the image {image} does not contain etcdutl. {way_out}")))
}

/// Up to 3.6.4 Kubernetes built the image itself, without etcdutl (cluster/images/etcd), and the etcdctl of 3.6
/// restores nothing. Later tags are etcd's own builds.
fn image_with_tool(image: &str) -> String {
    let mut names = (0..5).filter_map(|patch| image.strip_suffix(&format!(":3.6.{patch}-0")));
    names.next().map_or_else(|| image.to_owned(), |name| format!("{name}:3.6.5-0"))
}

fn pod(image: &str, mark: &str) -> String {
    let container = json!({
        "name": "tools",
        "image": image,
        "imagePullPolicy": "IfNotPresent",
        "command": ["etcd", "gateway", "start", "--listen-addr=127.0.0.1:0", "--endpoints=127.0.0.1:1"],
        "env": [{"name": MARK, "value": mark}],
        "securityContext": {"runAsUser": 0},
    });
    // The host's network: pods have none of their own yet.
    let spec = json!({"hostNetwork": true, "terminationGracePeriodSeconds": 1, "containers": [container]});
    let metadata = json!({"name": "lifeboat-etcd-tools", "namespace": "kube-system"});
    json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}).to_string()
}

fn copy_tools(mark: &str, to: &Path) -> Result<(), RebuildError> {
    let variable = format!("{MARK}={mark}");
    // Root runs what is found here, so the process must be root's.
    let is_ours = |process: &PathBuf| {
        let environment = std::fs::read(process.join("environ")).unwrap_or_default();
        let is_marked = environment.split(|byte| *byte == 0).any(|entry| entry == variable.as_bytes());
        is_marked && process.metadata().is_ok_and(|process| process.uid() == 0)
    };
    let mut processes = std::fs::read_dir("/proc").map_err(RebuildError::failed)?.flatten().map(|entry| entry.path());
    let process = processes.find(is_ours).ok_or_else(|| RebuildError::failed("the pod is not running"))?;
    let etcd = process.join("exe").read_link().map_err(RebuildError::failed)?;
    let image = HostRoot::new(process.join("root"));
    crashsafe::make_private_directory(to)?;
    // Older images have etcdctl alone.
    for name in ["etcdutl", "etcdctl"] {
        if let Ok(program) = std::fs::read(image.resolve(&etcd.with_file_name(name))) {
            crashsafe::replace_file(&to.join(name), &program, 0o700)?;
        }
    }
    Ok(())
}
