//! Runs this machine's kubeadm. It ends with this process, so that a second run never meets the first one's.

use std::collections::BTreeMap;
use std::process::{Output, Stdio};
use std::time::Duration;

use lifeboat_master::data_volume::layout::PRIVATE;
use lifeboat_master::host::child::child_command;
use lifeboat_master::host::crashsafe;
use lifeboat_master::host::files::{HostRoot, read_facts};
use lifeboat_master::host::kubelet::kubelet_arguments;
use lifeboat_master::kubeadm::master::KubeadmMaster;
use tokio::process::Command;

use crate::error::RebuildError;
use crate::journal::RebuildDirectory;
use crate::kubeadm_config::KubeadmConfig;
use crate::plan::RebuildPlan;
use crate::preflight::{PreflightReport, read_report};

/// The longest that it does is to pull the images.
const PATIENCE: Duration = Duration::from_secs(1800);

pub async fn fetch_version() -> Result<String, RebuildError> {
    let version = run(&mut kubeadm("version --output short")).await;
    version.map_err(|error| {
        RebuildError::Refused(format!("this machine needs kubeadm, the kubelet and a container runtime: {error}"))
    })
}

/// One phase of `kubeadm init`, such as `certs all`.
pub async fn run_phase(phase: &str, config: &KubeadmConfig, directory: &RebuildDirectory) -> Result<(), RebuildError> {
    run(&mut init_phase(phase, config, directory)?).await.map(drop)
}

/// Writes the ConfigMap `kubeadm-config`, through this machine's API server.
pub async fn upload_config(config: &KubeadmConfig, directory: &RebuildDirectory) -> Result<(), RebuildError> {
    run(init_phase("upload-config kubeadm", config, directory)?.arg("--kubeconfig").arg(directory.kubeconfig()))
        .await
        .map(drop)
}

/// kubeadm's checks for the plan. Pulls no images, and leaves the machine as it is.
pub async fn check_machine(
    plan: &RebuildPlan,
    directory: &RebuildDirectory,
    ignored: &[String],
) -> Result<PreflightReport, RebuildError> {
    let mut command = preflight(plan, directory, ignored)?;
    let output =
        output_of(command.arg("--dry-run").env("KUBEADM_INIT_DRYRUN_DIR", directory.scratch("preflight"))).await?;
    let mut report = report_of(&output, plan, ignored);
    if !output.status.success() && report.blockers.is_empty() {
        // The real run decides: an old kubeadm may only lack the dry run.
        report
            .warnings
            .push(format!("kubeadm's preflight checks could not be run for this plan: {}", failure(&output)));
    }
    Ok(report)
}

/// Also pulls the images. Gives kubeadm's warnings.
pub async fn run_preflight(
    plan: &RebuildPlan,
    directory: &RebuildDirectory,
    ignored: &[String],
) -> Result<Vec<String>, RebuildError> {
    let output = output_of(&mut preflight(plan, directory, ignored)?).await.map_err(RebuildError::refused)?;
    if !output.status.success() {
        return Err(RebuildError::Refused(failure(&output)));
    }
    Ok(report_of(&output, plan, ignored).warnings)
}

fn report_of(output: &Output, plan: &RebuildPlan, ignored: &[String]) -> PreflightReport {
    let flags = kubelet_arguments(&HostRoot::default());
    let fails_on_swap = plan.kubeadm.kubelet_fails_on_swap(flags.get("fail-swap-on"));
    read_report(&String::from_utf8_lossy(&output.stderr), fails_on_swap, ignored)
}

fn preflight(plan: &RebuildPlan, directory: &RebuildDirectory, ignored: &[String]) -> Result<Command, RebuildError> {
    let master = KubeadmMaster::of_manifests(plan.manifests.clone()).map_err(RebuildError::Refused)?;
    // That etcd has no data here is known, and `lost+found` of a disk of its own does no harm.
    let data = master.discovery.data_dir.map(|path| format!("DirAvailable-{}", path.display()).replace('/', "-"));
    // kubeadm takes `all` only alone.
    let data = data.filter(|_| !ignored.iter().any(|check| check.eq_ignore_ascii_case("all")));
    let flags = ignored.iter().chain(&data).map(|check| format!("--ignore-preflight-errors={check}"));
    let mut command = init_phase("preflight", &plan.kubeadm, directory)?;
    command.args(flags);
    Ok(command)
}

/// The static pods as kubeadm would write them, by file name. The machine stays as it is.
pub async fn generate_manifests(
    config: &KubeadmConfig,
    directory: &RebuildDirectory,
) -> Result<BTreeMap<String, String>, RebuildError> {
    let generated = directory.scratch("manifests");
    for phase in ["control-plane all --dry-run", "etcd local --dry-run"] {
        run(init_phase(phase, config, directory)?.env("KUBEADM_INIT_DRYRUN_DIR", &generated)).await?;
    }
    Ok(read_facts(&HostRoot::default(), Some(&generated)).manifests)
}

fn init_phase(phase: &str, config: &KubeadmConfig, directory: &RebuildDirectory) -> Result<Command, RebuildError> {
    let file = directory.scratch("kubeadm.yaml");
    crashsafe::replace_file(&file, config.to_text().as_bytes(), PRIVATE)?;
    let mut command = kubeadm(&format!("init phase {phase} --config"));
    command.arg(file);
    Ok(command)
}

fn kubeadm(words: &str) -> Command {
    let mut command = Command::from(child_command("kubeadm"));
    command.args(words.split(' ')).stdin(Stdio::null()).kill_on_drop(true);
    command
}

async fn run(command: &mut Command) -> Result<String, RebuildError> {
    let output = output_of(command).await?;
    if !output.status.success() {
        return Err(RebuildError::Failed(failure(&output)));
    }
    Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

async fn output_of(command: &mut Command) -> Result<Output, RebuildError> {
    let ended = tokio::time::timeout(PATIENCE, command.output()).await;
    let ended = ended.map_err(|_| RebuildError::failed("kubeadm did not finish within 30 minutes"))?;
    ended.map_err(|error| RebuildError::Failed(format!("kubeadm cannot be started: {error}")))
}

fn failure(output: &Output) -> String {
    format!("kubeadm failed:\n{}", String::from_utf8_lossy(&output.stderr).trim())
}
