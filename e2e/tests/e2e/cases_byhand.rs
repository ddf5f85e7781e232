//! Backups by hand as administrators type them at three in the morning, on one master with a real etcd: onto a disk
//! that is too slow, by cron, and into locations whose files are as people have them.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use lifeboat_e2e::bucket::{add_scheduled_archive, files_below};
use lifeboat_e2e::masters::{BuildKind, LIFEBOAT, MasterCommandOutput, TestMasters, line_or};
use lifeboat_e2e::pages::commands;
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

struct ByHandCase<'m> {
    masters: &'m TestMasters,
    node: &'m TestbedNode,
}

impl ByHandCase<'_> {
    async fn bash(&self, line: &str) -> Result<MasterCommandOutput> {
        self.masters.run_program(self.node, "bash", &["-c", line]).await
    }

    async fn lifeboat(&self, line: &str) -> Result<MasterCommandOutput> {
        self.bash(&format!("cd /root && {LIFEBOAT} {line}")).await
    }

    fn write(&self, path: &str, text: &str) -> Result<()> {
        let path = self.node.path(path);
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

    async fn a_slow_disk_keeps_nobody_from_ending(&self) -> Result<()> {
        let directory = self.node.live_path("/root/slow");
        let _disk = SlowDisk::mount(&self.masters.bed.dir().join("slow.img"), self.node, "/root/slow").await?;
        let ended_within = async |line: String, code: i32, words: &[&str], seconds: u64| {
            let begun = Instant::now();
            self.bash(&line).await?.ended(code, words)?;
            let took = begun.elapsed();
            ensure!(took < Duration::from_secs(seconds), "{line} took {took:?}");
            ensure!(names(&directory)?.is_empty(), "{line} left {:?}", names(&directory)?);
            Ok(())
        };
        let backup = format!("{LIFEBOAT} etcd backup --file /root/slow/etcd.db");
        let late = ["did not finish within 4 s", "--transfer-seconds"];
        ended_within(format!("{backup} --transfer-seconds 4"), 1, &late, 8).await?;
        for signal in ["INT", "TERM"] {
            let line = format!("timeout --kill-after 30 --signal {signal} 4 {backup}");
            ended_within(line, 124, &["stopped; no file was made"], 8).await?;
        }
        Ok(())
    }

    /// The line of the page, as cron runs it, on three nights.
    async fn cron_makes_a_backup_each_night_and_says_nothing(&self) -> Result<()> {
        let line = KUBEADM.lines().find_map(|line| line.strip_prefix("0 3 * * * root ")).context("no line for cron")?;
        let backups = self.node.path("/var/backups");
        for day in 1..=20 {
            std::fs::write(backups.join(format!("etcd-202611{day:02}-030000.db")), "an old one")?;
        }
        for _ in 0..2 {
            let said = self.bash(&format!("{CRON} {}", quoted(line))).await?.done()?;
            ensure!(said.out.is_empty() && said.err.is_empty(), "cron would mail: {said:?}");
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
        let left = names(&backups)?;
        ensure!(left.len() == 14 && left[0] == "etcd-20261109-030000.db", "{left:?}");
        self.lifeboat("etcd backup --file /var/backups/etcd.db").await?.done()?;
        let words = ["exists already", "--file '/var/backups/etcd-{time}.db'", "--keep-last"];
        self.lifeboat("etcd backup --file /var/backups/etcd.db").await?.refused(&words)?;
        Ok(())
    }

    async fn locations_are_understood_as_people_have_them(&self) -> Result<()> {
        let location = |name: &str, sub_path: &str| {
            format!(
                "apiVersion: etcd.lifeboat.dev/v1alpha1\nkind: EtcdBackupLocation\nmetadata: {{name: {name}}}\n\
                 spec: {{directory: {{mount: nfs, path: /root/shelf, subPath: {sub_path}}}}}\n"
            )
        };
        self.node.mount_tmpfs("/root/shelf", "512m").await?;
        let others =
            "---\nkind: Secret\nstringData: {a: b}\n---\nkind: EtcdBackupSchedule\nspec: {schedule: '@daily'}\n";
        self.write(
            "/root/all.yaml",
            &format!("{}---\n{}{others}", location("prod", "prod"), location("test", "test")),
        )?;
        self.write("/root/one.yaml", &format!("{others}---\n{}", location("prod", "prod")).replace('\n', "\r\n"))?;
        self.write("/root/forgotten.yaml", &location("prod", "''"))?;
        self.write("/root/blank.yaml", &location("prod", "'demo '"))?;
        self.write("/root/tab.yaml", &location("prod", "prod").replace("\nspec: {", "\nspec:\n\t{"))?;
        let item = |name: &str| {
            let spec = json!({"directory": {"mount": "nfs", "path": "/root/shelf", "subPath": name}});
            json!({"apiVersion": "etcd.lifeboat.dev/v1alpha1", "kind": "EtcdBackupLocation", "metadata": {"name": name},
                "spec": spec})
        };
        // As `kubectl get -o json` prints several.
        let list = json!({"apiVersion": "v1", "kind": "List", "items": [item("prod"), item("test")]});
        self.write("/root/list.json", &list.to_string())?;
        for file in ["all.yaml", "list.json"] {
            let listed = self.lifeboat(&format!("backup list --location {file}")).await?;
            listed.refused(&["pass --name with one of prod, test"])?;
        }
        self.lifeboat("backup list --location tab.yaml").await?.refused(&["indented with a tab"])?;
        self.lifeboat("backup create --quiet --location all.yaml --name prod").await?.done()?;
        let listed = self.lifeboat("backup list --location one.yaml -o json").await?.done()?.json()?;
        ensure!(listed.as_array().is_some_and(|listed| listed.len() == 1), "{listed}");
        let words = ["but prod/ below it does"];
        self.lifeboat("backup list --location forgotten.yaml").await?.refused(&words)?;
        self.lifeboat("backup create --location blank.yaml")
            .await?
            .refused(&["with a space at its end: write \"demo\""])?;
        for _ in 0..2 {
            self.lifeboat("backup create -q --location one.yaml").await?.done()?;
        }
        self.add_scheduled()?;
        let retention =
            "backup retention --by-hand --keep-last 1 --minimum-healthy 1 --apply --yes --location one.yaml";
        self.lifeboat(retention).await?.done()?;
        let listed = self.lifeboat("backup list --location one.yaml -o json").await?.done()?.json()?;
        // The newest by hand, and the schedule's: that is kept by the schedule's own policy.
        let listed = listed.as_array().context("no list")?;
        let scheduled = listed.iter().filter(|archive| archive["object"]["schedule"] == "daily").count();
        ensure!((listed.len(), scheduled) == (2, 1), "{listed:#?}");
        Ok(())
    }

    /// An archive that looks as if a schedule had made it, older than all others.
    fn add_scheduled(&self) -> Result<()> {
        let manifests = files_below(&self.node.live_path("/root/shelf"));
        let manifest = manifests.iter().find(|path| path.ends_with("manifest.json")).context("no archive")?;
        let place = manifest.parent().context("a directory")?;
        add_scheduled_archive(place, "daily", "2026-11-09T03:00:00Z".parse()?, 10)
    }
}

fn quoted(line: &str) -> String {
    format!("'{}'", line.replace('\'', r"'\''"))
}

#[tokio::test]
async fn backups_by_hand_do_what_is_typed_or_say_why_not() -> Result<()> {
    let options =
        TestbedOptions { etcd_line: line_or(EtcdLine::V3_6)?, masters: 1, ..TestbedOptions::named("cases-byhand") };
    let masters = TestMasters::start_on(options, BuildKind::Release).await?;
    let case = ByHandCase { masters: &masters, node: &masters.nodes()[0] };
    case.cron_makes_a_backup_each_night_and_says_nothing().await?;
    case.locations_are_understood_as_people_have_them().await?;
    case.fill().await?;
    case.a_slow_disk_keeps_nobody_from_ending().await?;
    masters.bed.shutdown().await
}
