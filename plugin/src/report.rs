//! `report`: what helps to understand an installation from afar, in one file. Secrets and ConfigMaps are never read; of
//! the rest everything goes through [`redaction`] before it is written.

mod redaction;

use std::fs::OpenOptions;
use std::io::Write;
use std::path::{Path, PathBuf};

use flate2::Compression;
use flate2::write::GzEncoder;
use jiff::Timestamp;
use k8s_openapi::api::apps::v1::{DaemonSet, Deployment};
use k8s_openapi::api::core::v1::{Node, Pod};
use k8s_openapi::api::events::v1::Event;
use kube::api::{DynamicObject, LogParams};
use lifeboat_cli::output::OutputFormat;
use lifeboat_crds::{EtcdBackup, EtcdBackupLocation, EtcdBackupSchedule, EtcdMember, EtcdRecovery, EtcdRestore};

use crate::checks::examine;
use crate::cluster::{ClusterConnection, ReadableObjects};
use crate::failure::CommandFailure;
use crate::observed::{ObservedResult, PARTS, fetch_details, fetch_observed};
use crate::output::{CommandAnswer, object_list, render};
use crate::status::doctor_screen;
use redaction::CredentialRedaction;

/// The newest of a log, bytes: an issue takes 25 MB.
const LOG_BYTES: i64 = 4 << 20;
/// The newest lines of a log.
const LOG_LINES: i64 = 20_000;
/// Columns of the texts in it.
const WIDTH: usize = 120;

struct ReportFile {
    name: String,
    text: String,
}

/// What goes into the report, and what could not be had.
struct ReportContent {
    redaction: CredentialRedaction,
    files: Vec<ReportFile>,
    missing: Vec<String>,
}

impl ReportContent {
    fn new() -> Result<Self, CommandFailure> {
        let redaction = CredentialRedaction::new().map_err(|error| {
            CommandFailure::NotDone(format!(
                "cannot create the report, because credentials cannot be redacted: {error}"
            ))
        })?;
        Ok(Self { redaction, files: Vec::new(), missing: Vec::new() })
    }

    fn add_text(&mut self, name: impl Into<String>, text: &str) {
        self.files.push(ReportFile { name: name.into(), text: self.redaction.text(text) });
    }

    fn add_objects(&mut self, name: &str, read: ObservedResult<Vec<DynamicObject>>) {
        let written = read.and_then(|objects| {
            let mut list = object_list(objects);
            redaction::strip(&mut list);
            render(OutputFormat::Yaml, "", &list)
        });
        match written {
            Ok(text) => self.add_text(format!("{name}.yaml"), &text),
            Err(failure) => self.missing.push(format!("{name}: {failure}")),
        }
    }
}

/// Writes a report.
pub async fn run_report(cluster: &ClusterConnection, file: Option<&Path>) -> Result<CommandAnswer, CommandFailure> {
    let mut parts = ReportContent::new()?;
    let mut observed = fetch_observed(cluster).await?;
    if let (Err(missing), Err(_), Err(_)) = (&observed.backups, &observed.schedules, &observed.members) {
        return Err(missing.clone());
    }
    observed.details = Some(fetch_details(cluster).await);
    let now = observed.now;
    parts.add_text("doctor.txt", &doctor_screen(&observed, &examine(&observed), WIDTH));
    add_objects(&mut parts, cluster).await;
    let pods = observed.details.map(|details| details.pods);
    add_logs(&mut parts, cluster, pods).await;
    let contents = contents(&parts, now);
    parts.add_text("contents.txt", &contents);
    let stamp = now.strftime("%Y%m%d-%H%M%S").to_string();
    let file = file.map_or_else(|| PathBuf::from(format!("lifeboat-report-{stamp}.tar.gz")), Path::to_owned);
    let failed = |error: std::io::Error| CommandFailure::NotDone(format!("cannot write {}: {error}", file.display()));
    write_bundle(&file, &format!("lifeboat-report-{stamp}"), &parts.files, now).map_err(failed)?;
    let mut text = format!(
        "Wrote {}. Secrets were not read, and credentials were redacted. The report still contains node names, bucket \
         names and addresses: review it before you share it.\n",
        file.display()
    );
    for missing in &parts.missing {
        text += &format!("Left out: {}\n", lifeboat_decisions::screen::printable(missing));
    }
    Ok(CommandAnswer::well(text))
}

async fn add_objects(parts: &mut ReportContent, cluster: &ClusterConnection) {
    parts.add_objects("etcdbackups", cluster.list::<EtcdBackup>("").await);
    parts.add_objects("etcdbackupschedules", cluster.list::<EtcdBackupSchedule>("").await);
    parts.add_objects("etcdbackuplocations", cluster.list::<EtcdBackupLocation>("").await);
    parts.add_objects("etcdmembers", cluster.list::<EtcdMember>("").await);
    parts.add_objects("etcdrestores", cluster.list::<EtcdRestore>("").await);
    parts.add_objects("etcdrecoveries", cluster.list::<EtcdRecovery>("").await);
    parts.add_objects("events", cluster.list::<Event>("").await);
    parts.add_objects("pods", cluster.list::<Pod>(PARTS).await);
    parts.add_objects("daemonsets", cluster.list::<DaemonSet>(PARTS).await);
    parts.add_objects("deployments", cluster.list::<Deployment>(PARTS).await);
    parts.add_objects("nodes", cluster.list_everywhere::<Node>("").await);
}

/// What every container says, and said before it was started again.
async fn add_logs(
    parts: &mut ReportContent,
    cluster: &ClusterConnection,
    pods: Option<ObservedResult<ReadableObjects<Pod>>>,
) {
    // That pods may not be listed is told already.
    let Some(Ok(pods)) = pods else { return };
    for pod in &pods.items {
        let name = pod.metadata.name.as_deref().unwrap_or_default();
        let containers = pod
            .status
            .iter()
            .flat_map(|status| status.init_container_statuses.iter().chain(&status.container_statuses).flatten());
        for container in containers {
            for previous in [false, true].into_iter().take(if container.restart_count > 0 { 2 } else { 1 }) {
                let parameters = LogParams {
                    container: Some(container.name.clone()),
                    previous,
                    limit_bytes: Some(LOG_BYTES),
                    tail_lines: Some(LOG_LINES),
                    timestamps: true,
                    ..LogParams::default()
                };
                let file = format!("logs/{name}-{}{}.log", container.name, if previous { "-previous" } else { "" });
                match cluster.log(name, &parameters).await {
                    Ok(text) => parts.add_text(file, &text),
                    Err(failure) => parts.missing.push(format!("{file}: {failure}")),
                }
            }
        }
    }
}

fn contents(parts: &ReportContent, now: Timestamp) -> String {
    let version = env!("CARGO_PKG_VERSION");
    let mut text =
        format!("Report of kubectl lifeboat {version}, {now}. Credentials are replaced by {}.\n\n", redaction::REMOVED);
    for ReportFile { name, text: file } in &parts.files {
        text += &format!("{name}, {} bytes\n", file.len());
    }
    for missing in &parts.missing {
        text += &format!("left out: {missing}\n");
    }
    text
}

/// Writes the files below one directory. A file that exists is somebody's.
fn write_bundle(file: &Path, directory: &str, parts: &[ReportFile], now: Timestamp) -> std::io::Result<()> {
    let file = OpenOptions::new().write(true).create_new(true).open(file)?;
    let mut bundle = tar::Builder::new(GzEncoder::new(file, Compression::default()));
    for ReportFile { name, text } in parts {
        let mut header = tar::Header::new_gnu();
        header.set_size(text.len() as u64);
        header.set_mode(0o644);
        header.set_mtime(u64::try_from(now.as_second()).unwrap_or(0));
        bundle.append_data(&mut header, format!("{directory}/{name}"), text.as_bytes())?;
    }
    bundle.into_inner()?.finish()?.flush()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Read;

    #[test]
    fn a_bundle_holds_every_file_and_overwrites_nothing() {
        let path = std::env::temp_dir().join(format!("lifeboat-report-test-{}.tar.gz", std::process::id()));
        let parts = [("a.txt", "one"), ("logs/b.log", "two")]
            .map(|(name, text)| ReportFile { name: name.into(), text: text.into() });
        write_bundle(&path, "report", &parts, Timestamp::UNIX_EPOCH).unwrap();
        assert_eq!(
            write_bundle(&path, "report", &parts, Timestamp::UNIX_EPOCH).unwrap_err().kind(),
            std::io::ErrorKind::AlreadyExists
        );
        let mut archive = tar::Archive::new(flate2::read::GzDecoder::new(std::fs::File::open(&path).unwrap()));
        let mut found = Vec::new();
        for entry in archive.entries().unwrap() {
            let mut entry = entry.unwrap();
            let name = entry.path().unwrap().display().to_string();
            let mut text = String::new();
            entry.read_to_string(&mut text).unwrap();
            found.push((name, text));
        }
        std::fs::remove_file(&path).unwrap();
        assert_eq!(found, [("report/a.txt".into(), "one".into()), ("report/logs/b.log".into(), "two".into())]);
    }
}
