//! Backups by hand as administrators type them at three in the morning, on one master with a real etcd: onto a disk
//! that is too slow, by cron, and into locations whose files are as people have them.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use jiff::Timestamp;
use lifeboat_e2e::bucket::{add_scheduled_archive, files_below};
use lifeboat_e2e::masters::{BuildKind, LIFEBOAT, MasterCommandOutput, TestMasters, etcd_only, with_api};
use lifeboat_e2e::pages::commands;
use lifeboat_e2e::wait::eventually;
use lifeboat_testbed::{EtcdLine, TestbedNode, TestbedOptions};
use serde_json::json;

const KUBEADM: &str = include_str!("../../../docs/how-to/kubeadm-by-hand.md");
/// Bytes a second.
const SLOW: u32 = 1 << 20;
/// What cron gives its jobs.
const CRON: &str = "env -i HOME=/root LOGNAME=root SHELL=/bin/sh PATH=/usr/bin:/bin /bin/sh -c";

/// A file system of its own on a disk that takes a mebibyte a second.
struct SlowDisk {
    device: String,
    limit: PathBuf,
}

impl SlowDisk {
    /// In the mount namespace of the master: nobody else can mount there.
    async fn mount(image: &Path, node: &TestbedNode, on: &str) -> Result<Self> {
        let limit = PathBuf::from("/sys/fs/cgroup/blkio/blkio.throttle.write_bps_device");
        ensure!(limit.exists(), "no disk can be slowed down here: the controller blkio of cgroup v1 is missing");
        std::fs::File::create(image)?.set_len(256 << 20)?;
        let image = image.to_string_lossy();
        host("mkfs.ext4", &["-q", &image])?;
        let device = host("losetup", &["--find", "--show", &image])?.trim().to_owned();
        let disk = Self { device, limit };
        std::fs::create_dir_all(node.live_path(on))?;
        let mounted = node.command("mount").args([&disk.device, on]).output().await?;
        ensure!(mounted.status.success(), "{}", String::from_utf8_lossy(&mounted.stderr));
        disk.allow(SLOW)?;
        Ok(disk)
    }

    fn allow(&self, bytes: u32) -> Result<()> {
        let name = self.device.trim_start_matches("/dev/");
        let number = std::fs::read_to_string(format!("/sys/block/{name}/dev"))?;
        Ok(std::fs::write(&self.limit, format!("{} {bytes}", number.trim()))?)
    }
}

impl Drop for SlowDisk {
    fn drop(&mut self) {
        let _ = self.allow(0);
        // The mount goes with the master, and the device with it.
        let _ = host("losetup", &["--detach", &self.device]);
    }
}

fn host(program: &str, args: &[&str]) -> Result<String> {
    let output = std::process::Command::new(program).args(args).output().with_context(|| program.to_owned())?;
    let words = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "{program} {args:?}: {words}");
    Ok(String::from_utf8(output.stdout)?)
}

fn names(directory: &Path) -> Result<Vec<String>> {
    let mut names: Vec<String> = std::fs::read_dir(directory)?
        .map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned()))
        .filter(|name| name.as_ref().is_ok_and(|name: &String| name != "lost+found"))
        .collect::<Result<_>>()?;
    names.sort();
    Ok(names)
}

/// Root on the only node of a cluster.
struct ByHandCase(TestMasters);

impl ByHandCase {
    async fn start(options: TestbedOptions) -> Result<Self> {
        Ok(Self(TestMasters::start_on(options, BuildKind::Release).await?))
    }

    /// With an API server, and a mount for directory locations.
    async fn with_shelf(name: &str) -> Result<Self> {
        let case = Self::start(with_api(name, 1, EtcdLine::V3_6)?).await?;
        case.node().mount_tmpfs("/root/shelf", "512m").await?;
        Ok(case)
    }

    fn node(&self) -> &TestbedNode {
        &self.0.nodes()[0]
    }

    async fn bash(&self, line: &str) -> Result<MasterCommandOutput> {
        self.0.run_program(self.node(), "bash", &["-c", line]).await
    }

    async fn lifeboat(&self, line: &str) -> Result<MasterCommandOutput> {
        self.bash(&format!("cd /root && {LIFEBOAT} {line}")).await
    }

    fn write(&self, path: &str, text: &str) -> Result<()> {
        let path = self.node().path(path);
        std::fs::create_dir_all(path.parent().context("a file")?)?;
        Ok(std::fs::write(path, text)?)
    }

    /// Forty megabytes that do not compress.
    async fn fill(&self) -> Result<()> {
        let mut lines = commands(KUBEADM, "ask etcd, one master");
        lines.truncate(2);
        lines.push(
            "for n in $(seq 40); do head -c 750000 /dev/urandom | base64 -w0 | etcdctl put /fill/$n; done".to_owned(),
        );
        self.bash(&format!("set -e -o pipefail\n{}", lines.join("\n"))).await?.done().map(drop)
    }

    /// An archive that looks as if a schedule had made it, older than all others.
    fn add_scheduled(&self) -> Result<()> {
        let manifests = files_below(&self.node().live_path("/root/shelf"));
        let manifest = manifests.iter().find(|path| path.ends_with("manifest.json")).context("no archive")?;
        let place = manifest.parent().context("a directory")?;
        add_scheduled_archive(place, "daily", "2026-11-09T03:00:00Z".parse()?, 10)
    }
}

fn quoted(line: &str) -> String {
    format!("'{}'", line.replace('\'', r"'\''"))
}

#[tokio::test]
async fn a_backup_to_a_slow_disk_obeys_its_timeout_and_signals_and_leaves_no_file() -> Result<()> {
    let case = ByHandCase::start(etcd_only("byhand-slow", 1, EtcdLine::V3_6)?).await?;
    case.fill().await?;
    let directory = case.node().live_path("/root/slow");
    let disk = SlowDisk::mount(&case.0.bed.dir().join("slow.img"), case.node(), "/root/slow").await?;
    let run = async |line: String| {
        let begun = Instant::now();
        let output = case.bash(&line).await?;
        let took = begun.elapsed();
        ensure!(took < Duration::from_secs(8), "{line} took {took:?}");
        ensure!(names(&directory)?.is_empty(), "{line} left {:?}", names(&directory)?);
        Ok(output)
    };
    let backup = format!("{LIFEBOAT} etcd backup --file /root/slow/etcd.db");
    let late = run(format!("{backup} --transfer-seconds 4")).await?;
    late.ended(1, &[" 4 s", "--transfer-timeout"])?;
    for signal in ["INT", "TERM"] {
        let stopped = run(format!("timeout --kill-after 30 --signal {signal} 4 {backup}")).await?;
        stopped.ended(124, &[])?.with_error("backup-file-interrupted")?;
    }
    drop(disk);
    case.0.bed.shutdown().await
}

/// The line of the page, as cron runs it.
#[tokio::test]
async fn cron_makes_a_backup_each_night_and_prints_nothing() -> Result<()> {
    let case = ByHandCase::start(etcd_only("byhand-cron", 1, EtcdLine::V3_6)?).await?;
    let line = KUBEADM.lines().find_map(|line| line.strip_prefix("0 3 * * * root ")).context("no line for cron")?;
    let backups = case.node().path("/var/backups");
    for day in 1..=20 {
        std::fs::write(backups.join(format!("etcd-202611{day:02}-030000.db")), "an old one")?;
    }
    let mut last = 0;
    for _ in 0..2 {
        // File names have a resolution of one second.
        let is_later = async || anyhow::Ok((Timestamp::now().as_second() > last).then_some(()));
        eventually("the next second", Duration::from_secs(5), is_later).await?;
        let output = case.bash(&format!("{CRON} {}", quoted(line))).await?.done()?;
        ensure!(output.out.is_empty() && output.err.is_empty(), "cron would mail: {output:?}");
        last = Timestamp::now().as_second();
    }
    let left = names(&backups)?;
    ensure!(left.len() == 14 && left[0] == "etcd-20261109-030000.db", "{left:?}");
    case.0.bed.shutdown().await
}

fn location(name: &str, sub_path: &str) -> String {
    format!(
        "apiVersion: etcd.lifeboat.dev/v1alpha1\nkind: EtcdBackupLocation\nmetadata: {{name: {name}}}\n\
         spec: {{directory: {{mount: nfs, path: /root/shelf, subPath: {sub_path}}}}}\n"
    )
}

#[tokio::test]
async fn location_files_are_understood_as_people_write_them_or_refused_with_advice() -> Result<()> {
    let case = ByHandCase::with_shelf("byhand-locations").await?;
    let others = "---\nkind: Secret\nstringData: {a: b}\n---\nkind: EtcdBackupSchedule\nspec: {schedule: '@daily'}\n";
    case.write("/root/all.yaml", &format!("{}---\n{}{others}", location("prod", "prod"), location("test", "test")))?;
    case.write("/root/one.yaml", &format!("{others}---\n{}", location("prod", "prod")).replace('\n', "\r\n"))?;
    case.write("/root/forgotten.yaml", &location("prod", "''"))?;
    case.write("/root/blank.yaml", &location("prod", "'demo '"))?;
    case.write("/root/tab.yaml", &location("prod", "prod").replace("\nspec: {", "\nspec:\n\t{"))?;
    let item = |name: &str| {
        let spec = json!({"directory": {"mount": "nfs", "path": "/root/shelf", "subPath": name}});
        json!({"apiVersion": "etcd.lifeboat.dev/v1alpha1", "kind": "EtcdBackupLocation", "metadata": {"name": name},
            "spec": spec})
    };
    // As `kubectl get -o json` prints several.
    let list = json!({"apiVersion": "v1", "kind": "List", "items": [item("prod"), item("test")]});
    case.write("/root/list.json", &list.to_string())?;
    for file in ["all.yaml", "list.json"] {
        case.lifeboat(&format!("backup list --location {file}")).await?.refused(&["--location-name", "prod, test"])?;
    }
    case.lifeboat("backup list --location tab.yaml").await?.refused_as("location-file-with-tab")?;
    case.lifeboat("backup create --quiet --location all.yaml --name prod").await?.done()?;
    let listed = case.lifeboat("backup list --location one.yaml -o json").await?.done()?.json()?;
    ensure!(listed.as_array().is_some_and(|listed| listed.len() == 1), "{listed}");
    case.lifeboat("backup list --location forgotten.yaml").await?.refused(&["prod/", "subPath"])?;
    case.lifeboat("backup create --location blank.yaml").await?.refused(&[
        "spec.directory.subPath",
        "\"demo \"",
        "\"demo\"",
    ])?;
    case.0.bed.shutdown().await
}

#[tokio::test]
async fn retention_of_manual_backups_leaves_those_of_a_schedule_alone() -> Result<()> {
    let case = ByHandCase::with_shelf("byhand-retention").await?;
    case.write("/root/one.yaml", &location("prod", "prod"))?;
    for _ in 0..3 {
        case.lifeboat("backup create -q --location one.yaml").await?.done()?;
    }
    case.add_scheduled()?;
    let retention = "backup retention --by-hand --keep-last 1 --minimum-healthy 1 --apply --yes --location one.yaml";
    case.lifeboat(retention).await?.done()?;
    let listed = case.lifeboat("backup list --location one.yaml -o json").await?.done()?.json()?;
    let listed = listed.as_array().context("no list")?;
    let scheduled = listed.iter().filter(|archive| archive["object"]["schedule"] == "daily").count();
    ensure!((listed.len(), scheduled) == (2, 1), "{listed:#?}");
    case.0.bed.shutdown().await
}
