//! `etcd-pod install|uninstall`: puts the supervisor into this master's manifest of etcd, or takes it out. Writes one
//! file, at which the kubelet restarts etcd, and a mark in lifeboat's own directory: `kubeadm upgrade` writes the
//! manifest anew.

use std::collections::BTreeSet;
use std::io::Write;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;

use lifeboat_etcd::status::fetch_member;
use lifeboat_master::data_volume::identity::read_placed_cluster;
use lifeboat_master::data_volume::layout::{EtcdDirectories, PRIVATE};
use lifeboat_master::host::arguments::parse_arguments;
use lifeboat_master::host::crashsafe;
use lifeboat_master::host::encoding::decode_text;
use lifeboat_master::host::static_pod::parse_static_pod;
use lifeboat_master::node::{LocalMaster, NodeArguments};
use lifeboat_restore::file::journal::find_unfinished_exchange;
use lifeboat_restore::file::prepared::record_link;
use lifeboat_restore::file::waiting::FILE_RESTORE_IN_PROGRESS;
use lifeboat_restore::member::quorum::{client_urls, guess_client_urls};
use serde::Serialize;

use super::CommandError;
use super::output::{OutputFormat, print_report};
use crate::etcd_pod::manifest_edit::{SupervisorInsertion, insert_supervisor, remove_supervisor};
use crate::etcd_pod::settings::resolve_directories;

/// Where program and tools are, on the host and in etcd's container.
const DIRECTORY: &str = "/opt/lifeboat";

/// The mark that the supervisor was put in, beside lifeboat's other state.
const INSTALLED: &str = "etcd-pod-installed";

/// The supervisor and this master's manifest.
#[derive(Debug, clap::Subcommand)]
pub enum EtcdPodAction {
    /// Add the supervisor to this node's etcd manifest. The kubelet then restarts etcd.
    Install(EtcdPodInstallArguments),
    /// Remove the supervisor from the etcd manifest, and change nothing else. The kubelet then restarts etcd.
    Uninstall(EtcdPodManifestArguments),
}

/// Flags of `etcd-pod install`.
#[derive(Debug, clap::Args)]
pub struct EtcdPodInstallArguments {
    /// Client URL of another etcd member. Use it if etcd on this node is down and cannot list the members. Can be
    /// repeated.
    #[arg(long = "endpoint", value_name = "URL")]
    endpoints: Vec<String>,
    #[command(flatten)]
    manifest: EtcdPodManifestArguments,
}

/// Flags of both.
#[derive(Debug, clap::Args)]
pub struct EtcdPodManifestArguments {
    /// Output format.
    #[arg(short, long, value_enum, default_value_t)]
    output: OutputFormat,
    #[command(flatten)]
    node: NodeArguments,
}

/// The change to the etcd manifest.
#[derive(Debug, Serialize, schemars::JsonSchema)]
#[schemars(rename = "Changed")]
pub(super) struct ManifestChange {
    /// The manifest that was changed.
    manifest: PathBuf,
    /// Whether the manifest now contains the supervisor.
    installed: bool,
    /// Human-readable notes and warnings.
    remarks: Vec<String>,
}

pub async fn run_pod_action(action: EtcdPodAction, out: &mut (dyn Write + Send)) -> Result<(), CommandError> {
    let (given, EtcdPodManifestArguments { output, node }) = match action {
        EtcdPodAction::Install(EtcdPodInstallArguments { endpoints, manifest }) => (Some(endpoints), manifest),
        EtcdPodAction::Uninstall(manifest) => (None, manifest),
    };
    let is_install = given.is_some();
    let node = LocalMaster::discover(node).await?;
    // Where the volume is not known there is nothing in it that could be found pending.
    if let Ok(place) = node.place() {
        check_nothing_is_pending(&place, is_install)?;
    }
    let found = node.discovery();
    let manifest = found.manifest.as_ref().ok_or_else(|| CommandError::Refused(found.problems.join("; ")))?;
    // Where the manifest is a link it stays one: what it leads to is changed.
    let seen = node.options.root.resolve(manifest);
    let path = std::fs::canonicalize(&seen).unwrap_or(seen);
    let failed = |error: std::io::Error| CommandError::Failed(format!("{} cannot be read: {error}", path.display()));
    let text = std::fs::read(&path).and_then(decode_text).map_err(failed)?;
    let mode = std::fs::metadata(&path).map_err(failed)?.permissions().mode() & 0o7777;
    let mark = node.state_dir.join(INSTALLED);
    if !is_install && !found.is_supervised && mark.exists() {
        crashsafe::remove_file(&mark)?;
        let words = format!("{} was rewritten without the supervisor; it now counts as uninstalled\n", path.display());
        return Ok(print_report(
            out,
            output,
            &words,
            &ManifestChange { manifest: path, installed: false, remarks: Vec::new() },
        )?);
    }
    let mut remarks = Vec::new();
    let (changed, words) = if let Some(given) = given {
        check_program(&node)?;
        check_understood(&node, &text)?;
        let insertion =
            SupervisorInsertion { directory: DIRECTORY.to_owned(), flags: flags(&node, given, &mut remarks).await? };
        (insert_supervisor(&text, &insertion), "the kubelet restarts etcd under Lifeboat's supervisor")
    } else {
        (remove_supervisor(&text), "the kubelet restarts etcd without Lifeboat's supervisor")
    };
    let changed = changed.map_err(|words| CommandError::Refused(format!("{}: {words}", path.display())))?;
    // The mark is never there without the supervisor, whatever a kill cuts off.
    if is_install {
        crashsafe::replace_file(&path, changed.as_bytes(), mode)?;
        crashsafe::make_private_directory(&node.state_dir)?;
        crashsafe::replace_file(&mark, format!("{}\n", manifest.display()).as_bytes(), PRIVATE)?;
    } else {
        crashsafe::remove_file(&mark)?;
        crashsafe::replace_file(&path, changed.as_bytes(), mode)?;
    }
    let mut words = format!("{} was changed: {words}. Change only one control-plane node at a time\n", path.display());
    words.extend(remarks.iter().map(|remark| format!("{remark}\n")));
    Ok(print_report(out, output, &words, &ManifestChange { manifest: path, installed: is_install, remarks })?)
}

pub fn is_missing(node: &LocalMaster) -> Option<String> {
    let found = node.discovery();
    let manifest = found.manifest.as_ref().filter(|_| !found.is_supervised)?;
    node.state_dir.join(INSTALLED).exists().then(|| {
        format!(
            "Lifeboat's supervisor was installed, but is no longer in {} (`kubeadm upgrade` rewrites that file): run \
             `lifeboat etcd-pod install` to add it again, or `lifeboat etcd-pod uninstall` if you no longer want it",
            manifest.display()
        )
    })
}

/// What the next start of etcd would do otherwise with the supervisor than without it must be over first: an order that
/// waits would be carried out by one that is put in, and data that is held back would be served where it is taken out.
fn check_nothing_is_pending(place: &EtcdDirectories, is_install: bool) -> Result<(), CommandError> {
    if record_link(place).exists() {
        return Err(CommandError::Refused(FILE_RESTORE_IN_PROGRESS.to_owned()));
    }
    let files = [place.restore_db(), place.failed(), place.command()];
    if let Some(path) = files.iter().find(|path| path.symlink_metadata().is_ok()) {
        return Err(CommandError::Refused(format!(
            "{} exists, so an operation on this member has not finished. Check it with `lifeboat etcd restore \
             --status` and `lifeboat etcd status`. Finish or cancel the operation, then try again",
            path.display()
        )));
    }
    if find_unfinished_exchange(place)?.is_some() {
        return Err(CommandError::Refused(
            "a restore was started on this node and has not finished: see `lifeboat etcd restore --status`".into(),
        ));
    }
    let has_data = read_placed_cluster(place)?.is_some();
    if !is_install && !has_data {
        return Err(CommandError::Refused(
            "this member has no data, and without the supervisor etcd could start an empty cluster in its place: first \
             repair the member with `lifeboat member repair`, or restore it"
                .into(),
        ));
    }
    Ok(())
}

/// The program must be where the container will look for it.
fn check_program(node: &LocalMaster) -> Result<(), CommandError> {
    let program = PathBuf::from(DIRECTORY).join("bin/lifeboat");
    let seen = node.options.root.resolve(&program);
    let is_there =
        std::fs::metadata(&seen).is_ok_and(|metadata| metadata.is_file() && metadata.permissions().mode() & 0o111 != 0);
    if is_there {
        return Ok(());
    }
    Err(CommandError::Refused(format!(
        "{} does not exist on this node: copy the lifeboat binary there, with mode 0755",
        program.display()
    )))
}

/// A supervisor that does not understand what etcd is told would keep it from running.
fn check_understood(node: &LocalMaster, text: &str) -> Result<(), CommandError> {
    let Ok(pod) = parse_static_pod(text) else { return Ok(()) };
    let told = pod.container_running("etcd").map(|container| parse_arguments(container, Some("ETCD_")));
    let understood = told.map(|told| resolve_directories(&told, node.discovery().volume_mount.clone(), ""));
    match understood {
        Some(Err(words)) => Err(CommandError::Refused(format!("the supervisor could not run this etcd: {words}"))),
        Some(Ok(_)) | None => Ok(()),
    }
}

/// What the supervisor is told: where the control files are, and the other members for the day on which all else is
/// lost. That day may be today: then the manifest tells who they were when this master joined.
async fn flags(node: &LocalMaster, given: Vec<String>, remarks: &mut Vec<String>) -> Result<Vec<String>, CommandError> {
    let found = node.discovery();
    let mount = found.volume_mount.as_ref().ok_or_else(|| {
        CommandError::Refused("etcd's data volume could not be detected: run `lifeboat doctor`".to_owned())
    })?;
    let client = node.client().await?;
    let mut endpoints = given;
    match fetch_member(&client).await {
        Ok(status) => endpoints.extend(client_urls(&status.members, &found.peer_urls)),
        Err(error) => {
            endpoints.extend(guess_client_urls(&found.initial_cluster, &found.peer_urls, client.url()));
            let known = if endpoints.is_empty() {
                "this node knows no other etcd member: to repair its member, pass the client URL of another one with \
                 `lifeboat member repair --endpoint URL`"
                    .to_owned()
            } else {
                format!("the supervisor will look for the other members at {}", endpoints.join(", "))
            };
            remarks.push(format!("{error}. {known}"));
        }
    }
    let mut flags = vec![format!("--volume={}", mount.display())];
    let mut seen = BTreeSet::new();
    flags.extend(endpoints.iter().filter(|url| seen.insert(*url)).map(|url| format!("--endpoint={url}")));
    Ok(flags)
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;
    use crate::cli::{LifeboatCli, LifeboatCommand};

    /// Types `etcd-pod install` on a master with kubeadm's manifest, changed; gives how it ended and the manifest
    /// afterwards.
    async fn install(change: impl Fn(String) -> String) -> (Result<(), CommandError>, String) {
        let root = tempfile::tempdir().unwrap();
        let corpus = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("tests/data/kubeadm/v1.35-joined");
        let at = |path: &str| root.path().join(path);
        for directory in
            ["etc/kubernetes/manifests", "etc/kubernetes/pki/etcd", "opt/lifeboat/bin", "var/lib/etcd/member/wal"]
        {
            std::fs::create_dir_all(at(directory)).unwrap();
        }
        let manifest = at("etc/kubernetes/manifests/etcd.yaml");
        // Nothing is served there, and so no certificate is asked for.
        let text = std::fs::read_to_string(corpus.join("etcd.yaml"))
            .unwrap()
            .replace("https://127.0.0.1:2379", "http://127.0.0.1:1");
        std::fs::write(&manifest, change(text)).unwrap();
        std::fs::write(at("opt/lifeboat/bin/lifeboat"), "").unwrap();
        std::fs::set_permissions(at("opt/lifeboat/bin/lifeboat"), PermissionsExt::from_mode(0o755)).unwrap();
        let (host, state) =
            (format!("--host-root={}", root.path().display()), format!("--state-dir={}", at("state").display()));
        let line = ["lifeboat", "etcd-pod", "install", "--endpoint=https://10.0.0.9:2379", &host, &state];
        let LifeboatCommand::EtcdPod(command) = LifeboatCli::try_parse_from(line).unwrap().command else {
            panic!("another command")
        };
        let ended = run_pod_action(command.action.unwrap(), &mut Vec::new()).await;
        (ended, std::fs::read_to_string(manifest).unwrap())
    }

    #[tokio::test]
    async fn an_etcd_that_does_not_run_any_more_gets_its_supervisor_too() {
        let (ended, manifest) = install(|text| text).await;
        ended.unwrap();
        // What was given, and whom the manifest names besides this master.
        for url in ["https://10.0.0.9:2379", "http://10.0.0.10:1"] {
            assert!(manifest.contains(&format!("\"--endpoint={url}\"")), "{url}: {manifest}");
        }
        assert_eq!(manifest.matches("--endpoint=").count(), 2);
    }

    #[tokio::test]
    async fn where_the_supervisor_could_not_start_etcd_the_manifest_stays_as_it_is() {
        let (ended, manifest) =
            install(|text| text.replace("    - etcd\n", "    - etcd\n    - --config-file=/etc/etcd.yaml\n")).await;
        let error = ended.unwrap_err();
        assert!(error.exit_code() == 4 && error.to_string().contains("configuration file"), "{error}");
        assert!(!manifest.contains("lifeboat"), "{manifest}");
    }
}
