//! Backups that are opened while something is wrong: killed in the middle, a full disk, a damaged archive, a missing
//! key, another version of Kubernetes. Nothing is left of the copy, and the message says what to do.

use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use lifeboat_e2e::cluster::{ClusterSetup, TestCluster, is_condition};
use lifeboat_e2e::etcd::connect;
use lifeboat_e2e::manifests::backup;
use lifeboat_e2e::masters::{BuildKind, MANIFESTS_OFF, MasterCommandOutput, TestMasters};
use lifeboat_e2e::plugin_user::{PluginUser, register_agents};
use lifeboat_e2e::stock_tools::run;
use lifeboat_e2e::wait::eventually;
use lifeboat_e2e::wording::{assert_wording, last_line};
use lifeboat_testbed::{Binaries, EtcdLine, KubeletFront, TestbedNode, TestbedOptions};
use rand::rngs::SmallRng;
use rand::{RngCore, SeedableRng};
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::Child;

const MINUTE: Duration = Duration::from_secs(60);
const OPENED: &str = "/var/lib/lifeboat/opened";
const OPEN: &str = "lifeboat backup open --file backup.db";
const READ: &str = "kubectl --kubeconfig /var/lib/lifeboat/opened/*/kubeconfig";
/// Programs that an opening starts, in their order.
const STEPS: [&str; 3] = ["etcdutl", "etcd", "kube-apiserver"];

/// Neither a file nor a process of a copy.
async fn see_nothing_left(node: &TestbedNode) -> Result<()> {
    eventually("nothing to be left", MINUTE, async || {
        let files = std::fs::read_dir(node.live_path(OPENED)).map_or(0, Iterator::count);
        let processes = node.command("pgrep").args(["-af", "[o]pened/"]).output().await?.stdout;
        ensure!(files == 0 && processes.is_empty(), "{files} files; {}", String::from_utf8_lossy(&processes));
        anyhow::Ok(Some(()))
    })
    .await
}

/// Root on the only master of a cluster.
struct MasterShell(TestMasters);

impl MasterShell {
    async fn start(options: TestbedOptions) -> Result<Self> {
        let options = TestbedOptions { masters: 1, controller_manager: false, ..options };
        Ok(Self(TestMasters::start_on(options, BuildKind::Release).await?))
    }

    fn node(&self) -> &TestbedNode {
        &self.0.nodes()[0]
    }

    async fn enter(&self, line: &str) -> Result<MasterCommandOutput> {
        let start = "cd /root; export PATH=/opt/lifeboat/bin:$PATH KUBECONFIG=/etc/kubernetes/super-admin.conf";
        let said =
            self.0.run_program(self.node(), "bash", &["-eo", "pipefail", "-c", &format!("{start}; {line}")]).await?;
        println!("# {line}\n{}{}", said.out, said.err);
        Ok(said)
    }

    async fn save(&self) -> Result<()> {
        self.enter("rm -f backup.db; lifeboat etcd backup --file backup.db").await?.done().map(drop)
    }

    /// Leaves a command running, and returns once a file has something in it.
    async fn begin(&self, line: &str, file: &str) -> Result<MasterCommandOutput> {
        let start = format!("rm -f {file}; setsid {line} > open.log 2>&1 & echo $! > open.pid");
        self.enter(&format!("{start}; until [ -s {file} ]; do sleep 0.1; done; cat open.log")).await
    }

    async fn open(&self, line: &str) -> Result<MasterCommandOutput> {
        self.begin(line, "open.log").await?.ended(0, &["LIFEBOAT_OPENED="])
    }

    async fn close(&self, signal: &str) -> Result<()> {
        self.enter(&format!("kill -{signal} $(cat open.pid)")).await?.done()?;
        see_nothing_left(self.node()).await
    }

    /// An agent passes on the last line alone, so the whole reason must be in one. Returns that line.
    async fn see_failure(&self, line: &str, code: i32, words: &[&str]) -> Result<String> {
        let said = self.enter(line).await?.ended(code, words)?;
        ensure!(said.err.lines().count() == 1, "{}", said.err);
        see_nothing_left(self.node()).await?;
        Ok(said.err)
    }

    /// A command that opens the backup, and runs `fault` when it comes to one of [`STEPS`].
    fn with_fault(&self, step: &str, fault: &str) -> Result<String> {
        for program in STEPS {
            let (real, script) = (self.0.bed.binaries().program(program), self.node().path("/root").join(program));
            let fault = if program == step { fault } else { ":" };
            // With one argument it is asked for its help or version.
            let text = format!("#!/bin/sh\n[ $# = 1 ] || {{ {fault}; }}\nexec '{}' \"$@\"\n", real.display());
            std::fs::write(&script, text)?;
            std::fs::set_permissions(script, std::fs::Permissions::from_mode(0o755))?;
        }
        Ok(format!("{OPEN} --etcd etcd --kube-apiserver kube-apiserver"))
    }
}

#[tokio::test]
async fn killed_at_any_step_it_leaves_nothing() -> Result<()> {
    let shell = MasterShell::start(TestbedOptions::named("open-killed")).await?;
    shell.save().await?;
    for step in STEPS {
        for signal in ["KILL", "TERM", "HUP"] {
            shell.begin(&shell.with_fault(step, "echo > /root/reached; kill -STOP $$")?, "reached").await?.done()?;
            shell.close(signal).await.with_context(|| format!("{signal} at {step}"))?;
        }
    }
    shell.0.bed.shutdown().await
}

#[tokio::test]
async fn a_server_that_is_killed_is_named() -> Result<()> {
    let shell = MasterShell::start(TestbedOptions::named("open-server-killed")).await?;
    shell.save().await?;
    for server in ["etcd", "kube-apiserver"] {
        let line = shell.with_fault(server, "kill -KILL $$")?;
        let error = shell.see_failure(&line, 1, &[server]).await?;
        assert_wording("open-server-killed", &error.replace(server, "[SERVER]"));
    }
    shell.0.bed.shutdown().await
}

#[tokio::test]
async fn a_file_with_an_odd_name_is_opened_and_leftovers_of_a_power_cut_are_removed() -> Result<()> {
    let shell = MasterShell::start(TestbedOptions::named("open-leftovers")).await?;
    shell.save().await?;
    let name = r#"$'--help "\r\n\e[2J'"#;
    shell.enter(&format!("mkdir -p {OPENED}/0badc0de/etcd; cp -- backup.db {name}")).await?.done()?;
    shell.open(&format!("lifeboat backup open --file={name}")).await?.ended(0, &[r#"--help "\r\n\u{1b}[2J"#])?;
    shell.enter(&format!("{READ} get namespaces")).await?.ended(0, &["kube-system"])?;
    shell.close("KILL").await?;
    shell.0.bed.shutdown().await
}

#[tokio::test]
async fn a_full_disk_is_named_whenever_it_fills() -> Result<()> {
    let shell = MasterShell::start(TestbedOptions::named("open-full")).await?;
    shell.save().await?;
    shell.node().mount_tmpfs("/var/lib/lifeboat", "320m").await?;
    let fill = "cat /dev/zero > /var/lib/lifeboat/filler 2> /dev/null || true";
    shell.enter(fill).await?;
    shell.see_failure(OPEN, 4, &[" 0 MiB", "--state-dir"]).await?;
    for step in STEPS {
        shell.enter("rm /var/lib/lifeboat/filler").await?.done()?;
        shell.see_failure(&shell.with_fault(step, fill)?, 1, &["/var/lib/lifeboat", "--state-dir"]).await?;
    }
    shell.0.bed.shutdown().await
}

/// What `hack/older-kubernetes.sh` fetched.
fn older_api_servers() -> Result<Vec<PathBuf>> {
    let directory = Binaries::locate(EtcdLine::V3_6)?.root().join("older");
    let entries = std::fs::read_dir(directory).context("no older API servers: run hack/older-kubernetes.sh")?;
    entries.map(|entry| Ok(entry?.path())).collect()
}

/// A new cluster under one API server is backed up, and every kind of it is read by another.
async fn read_across_versions(writer: &Path, reader: &Path) -> Result<()> {
    let shell = MasterShell::start(TestbedOptions { api_servers: 0, ..TestbedOptions::named("open-versions") }).await?;
    let manifest = shell.node().path(MANIFESTS_OFF).join("kube-apiserver.yaml");
    let (text, program) = (std::fs::read_to_string(&manifest)?, "- kube-apiserver\n");
    ensure!(text.contains(program), "{text}");
    std::fs::write(manifest, text.replace(program, &format!("- {}\n", writer.display())))?;
    shell.node().start_pod("kube-apiserver").await?;
    shell.enter("until kubectl get --raw /readyz 2> /dev/null; do sleep 1; done; kubectl version").await?.done()?;
    shell.enter("kubectl create deployment web --image=nginx").await?.done()?;
    shell.save().await?;
    shell.open(&format!("{OPEN} --kube-apiserver {}", reader.display())).await?;
    let kinds = format!("$({READ} api-resources --verbs=list -o name | paste -sd,)");
    shell.enter(&format!("{READ} get -A {kinds} -o name | grep apps/web")).await?.done()?;
    let plugin = BuildKind::Release.program("kubectl-lifeboat")?;
    let recover = format!("{} recover deploy/web --approve --opened {OPENED}/*/kubeconfig", plugin.display());
    shell.enter(&format!("kubectl delete deploy/web; {recover}; kubectl get deploy/web")).await?.done()?;
    shell.close("TERM").await?;
    shell.0.bed.shutdown().await
}

#[tokio::test]
async fn older_and_newer_api_servers_read_a_backup() -> Result<()> {
    let newer = Binaries::locate(EtcdLine::V3_6)?.program("kube-apiserver");
    for older in older_api_servers()? {
        read_across_versions(&older, &newer).await?;
        read_across_versions(&newer, &older).await?;
    }
    Ok(())
}

/// The alpha feature gates that an API server's help lists.
async fn alpha_gates(api_server: &Path) -> Result<Vec<String>> {
    let help = run(api_server, &["--help"]).await?;
    let gates = help.lines().filter_map(|line| line.trim().strip_prefix("kube:")?.split_once("=true|false (ALPHA"));
    Ok(gates.map(|(gate, _)| gate.to_owned()).collect())
}

#[tokio::test]
async fn a_feature_gate_that_an_older_api_server_does_not_know_is_named() -> Result<()> {
    let older = older_api_servers()?.into_iter().min().context("no older API server")?;
    let known = run(&older, &["--help"]).await?;
    let gates = alpha_gates(&Binaries::locate(EtcdLine::V3_6)?.program("kube-apiserver")).await?;
    let gate = gates.iter().find(|gate| !known.contains(*gate)).context("the older API server knows every gate")?;
    let api_server_args = vec![("feature-gates".to_owned(), format!("{gate}=false"))];
    let shell = MasterShell::start(TestbedOptions { api_server_args, ..TestbedOptions::named("open-gate") }).await?;
    shell.save().await?;
    let line = format!("{OPEN} --kube-apiserver {}", older.display());
    let error = shell.see_failure(&line, 1, &[gate]).await?;
    // The advice is between the exit status and the message of the API server, which are both in parentheses.
    let advice = error.split_once("): ").and_then(|(_, rest)| rest.split(" (").next());
    assert_wording("open-unknown-feature-gate", advice.unwrap_or(error.as_str()));
    shell.0.bed.shutdown().await
}

#[tokio::test]
async fn an_object_of_an_api_version_that_was_removed_is_named() -> Result<()> {
    let shell = MasterShell::start(TestbedOptions::named("open-unknown")).await?;
    let (mut etcd, key) = (connect(shell.node()).await?, "/registry/flowschemas/old");
    let version = "flowcontrol.apiserver.k8s.io/v1alpha1";
    let removed = json!({"apiVersion": version, "kind": "FlowSchema", "metadata": {"name": "old"}});
    etcd.put(key, removed.to_string(), None).await?;
    shell.save().await?;
    etcd.delete(key, None).await?;
    shell.see_failure(OPEN, 1, &["FlowSchema", version, "--kube-apiserver"]).await?;
    shell.0.bed.shutdown().await
}

const ODD_TEXT: &str = "--all \"a\" 'b' $(c)\r\nforged \u{1b}[2J\u{7}";

/// Roles are among the few kinds that may have any name.
fn odd_objects(value: &str) -> Value {
    let role = |name: &str| {
        json!({"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "Role",
        "metadata": {"name": name}})
    };
    let settings = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "odd"}, "data": {"a": value}});
    json!({"apiVersion": "v1", "kind": "List", "items": [role("--approve"), role(ODD_TEXT), settings]})
}

async fn odd_text_stays_text(cluster: &TestCluster, admin: &PluginUser<'_>, kubeconfig: &str) -> Result<()> {
    cluster.bed.kubectl(&["-n", "shop", "delete", "roles", "--all"]).await?;
    cluster.bed.kubectl(&["-n", "shop", "patch", "cm/odd", "-p", r#"{"data": {"a": "plain"}}"#]).await?;
    let formats = ["", "-o json", "-o yaml"];
    let lines = ["diff", "recover --replace"].map(|command| formats.map(|format| format!("{command} {format}")));
    for line in lines.concat().iter().map(String::as_str).chain(["recover --replace --approve"]) {
        let said = admin.lifeboat(&format!("{line} -n shop --opened {kubeconfig}"), 0, &["forged"]).await?;
        let all = said.out + &said.err;
        let steers = all.contains(|character: char| character.is_control() && character != '\n');
        ensure!(!steers && !all.contains("\nforged"), "{line}: {all:?}");
    }
    let differences = admin.lifeboat(&format!("diff -n shop --opened {kubeconfig} -o json"), 0, &[]).await?.json()?;
    ensure!(differences == json!([]), "{differences:#}");
    let mistyped = admin.lifeboat(&format!("diff -n shpo --opened {kubeconfig}"), 1, &["shpo"]).await?;
    assert_wording("diff-unknown-namespace", last_line(&mistyped.err));
    admin.kubectl(&["-n", "shop", "get", "cm/odd", "-o", "jsonpath={.data.a}"]).await?.ended(0, &[ODD_TEXT]).map(drop)
}

async fn a_damaged_archive_is_refused(cluster: &TestCluster, admin: &PluginUser<'_>, name: &str) -> Result<()> {
    let place = cluster.place_of(&cluster.get("etcdb", name).await?.context("no backup")?);
    let manifest: Value = serde_json::from_slice(&std::fs::read(place.join("manifest.json"))?)?;
    let data = place.join(manifest["payload"]["data"].as_str().context("no data")?);
    let whole = std::fs::read(&data)?;
    let mut flipped = whole.clone();
    flipped[whole.len() / 2] ^= 1;
    for damaged in [&flipped[..], &whole[..whole.len() / 2], &[]] {
        std::fs::write(&data, damaged)?;
        let refusal = admin.lifeboat(&format!("open {name} --identity mine.txt"), 1, &[]).await?;
        // Which check finds the damage depends on the data; the advice in the last sentence does not.
        assert_wording("open-damaged-archive", last_line(&refusal.err).rsplit(". ").next().unwrap_or_default());
        see_nothing_left(&cluster.bed.nodes()[0]).await?;
    }
    Ok(std::fs::write(&data, whole)?)
}

/// Makes the backups `plain` and `sealed`, and the keys `mine.txt`, which opens the second, and `other.txt`.
async fn back_up_plain_and_sealed(cluster: &TestCluster) -> Result<()> {
    let keys = ["mine.txt", "other.txt"].map(|name| cluster.bed.dir().join(name).to_string_lossy().into_owned());
    for key in &keys {
        run("age-keygen", &["-o", key]).await?;
    }
    let recipient = run("age-keygen", &["-y", &keys[0]]).await?;
    let mut sealed = cluster.s3_objects("sealed", "sealed").all();
    sealed["items"][2]["spec"]["encryption"] = json!({"recipients": [recipient.trim()]});
    cluster.apply(&sealed).await?;
    cluster.create_location("plain").await?;
    for name in ["plain", "sealed"] {
        cluster.apply(&backup(name, name)).await?;
        cluster.wait_for("etcdb", name, 2 * MINUTE, |backup| is_condition(backup, "Complete", "True")).await?;
    }
    Ok(())
}

/// One node whose agent may open the backups of [`back_up_plain_and_sealed`], which hold [`odd_objects`].
async fn start_agent(name: &str) -> Result<(TestCluster, Vec<KubeletFront>)> {
    let bed = TestbedOptions { masters: 1, ..TestbedOptions::default() };
    let cluster = TestCluster::start(ClusterSetup { restores: true, bed, ..ClusterSetup::named(name) }).await?;
    let kubelets = register_agents(&cluster).await?;
    cluster.bed.kubectl(&["create", "namespace", "shop"]).await?;
    cluster.bed.kubectl_with_input(&["-n", "shop", "create", "-f", "-"], &odd_objects(ODD_TEXT).to_string()).await?;
    back_up_plain_and_sealed(&cluster).await?;
    Ok((cluster, kubelets))
}

/// Opens the encrypted backup. Returns the command, which continues to run, and the kubeconfig that it wrote.
async fn open_sealed(admin: &PluginUser<'_>) -> Result<(Child, String)> {
    let mut open = admin.command(&["lifeboat", "open", "sealed", "--identity", "mine.txt"]);
    let mut open = open.stdout(Stdio::piped()).spawn()?;
    let mut lines = BufReader::new(open.stdout.as_mut().context("no output")?).lines();
    loop {
        let line = lines.next_line().await?.context("it was not opened")?;
        if let Some((_, path)) = line.split_once("LIFEBOAT_OPENED=") {
            drop(lines);
            return Ok((open, path.to_owned()));
        }
    }
}

#[tokio::test]
async fn an_agent_opens_no_backup_without_its_key_and_no_damaged_one() -> Result<()> {
    let (cluster, _kubelets) = start_agent("open-refused").await?;
    let admin = PluginUser::new(&cluster, cluster.bed.kubeconfig())?;
    admin.lifeboat("open sealed", 1, &["--identity"]).await?;
    let refusal = admin.lifeboat("open sealed --identity other.txt", 1, &["--identity"]).await?;
    assert_wording("open-identity-does-not-match", last_line(&refusal.err));
    std::fs::write(cluster.bed.dir().join("notes.txt"), "no key\n")?;
    admin.lifeboat("open sealed --identity notes.txt", 1, &["--identity", "AGE-SECRET-KEY-"]).await?;
    for name in ["plain", "sealed"] {
        a_damaged_archive_is_refused(&cluster, &admin, name).await?;
    }
    cluster.shutdown().await
}

#[tokio::test]
async fn control_characters_in_a_backup_are_recovered_but_never_printed() -> Result<()> {
    let (cluster, _kubelets) = start_agent("open-odd").await?;
    let admin = PluginUser::new(&cluster, cluster.bed.kubeconfig())?;
    let (_open, kubeconfig) = open_sealed(&admin).await?;
    odd_text_stays_text(&cluster, &admin, &kubeconfig).await?;
    cluster.shutdown().await
}

#[tokio::test]
async fn an_agent_stores_no_key_and_leaves_nothing_when_it_is_killed() -> Result<()> {
    let (cluster, _kubelets) = start_agent("open-agent").await?;
    let (node, admin) = (&cluster.bed.nodes()[0], PluginUser::new(&cluster, cluster.bed.kubeconfig())?);
    let (mut open, kubeconfig) = open_sealed(&admin).await?;
    let agent = &cluster.agents[&node.name];
    let identity = std::fs::read_to_string(cluster.bed.dir().join("mine.txt"))?;
    let mut search = node.command("grep");
    search.args(["-rlF", identity.lines().last().context("no key")?]);
    let found = search.args(["/var/lib/lifeboat", "/run/lifeboat", "/var/lib/etcd"]).arg(agent.log()).output().await?;
    ensure!(found.status.code() == Some(1), "the key is on a disk: {found:?}");

    agent.signal(lifeboat_testbed::Signal::KILL)?;
    see_nothing_left(node).await?;
    tokio::time::timeout(2 * MINUTE, open.wait()).await??;
    ensure!(!Path::new(&kubeconfig).exists(), "the kubeconfig is left");
    cluster.shutdown().await
}

/// A ConfigMap as API servers store it, in protobuf.
fn stored_config_map(namespace: &str, name: &str, data: &[u8]) -> Vec<u8> {
    let message = |fields: &[(u8, &[u8])]| {
        let mut bytes = Vec::new();
        for (number, value) in fields {
            bytes.push((number << 3) | 2);
            let mut length = value.len();
            while length >= 0x80 {
                bytes.push(length as u8 | 0x80);
                length >>= 7;
            }
            bytes.push(length as u8);
            bytes.extend_from_slice(value);
        }
        bytes
    };
    let metadata = message(&[(1, name.as_bytes()), (3, namespace.as_bytes())]);
    let object = message(&[(1, &metadata), (2, &message(&[(1, b"a"), (2, data)]))]);
    [&b"k8s\0"[..], &message(&[(1, &message(&[(1, b"v1"), (2, b"ConfigMap")])), (2, &object)])].concat()
}

#[tokio::test]
#[ignore = "measures for docs/performance.md: needs 9 GiB of memory and 10 GiB of disk"]
async fn a_hundred_thousand_objects_in_two_gibibytes() -> Result<()> {
    let etcd_args = vec![("quota-backend-bytes".to_owned(), (4_u64 << 30).to_string())];
    let shell = MasterShell::start(TestbedOptions { etcd_args, ..TestbedOptions::named("open-large") }).await?;
    shell.node().stop_pod("kube-apiserver").await?;
    let mut etcd = connect(shell.node()).await?;
    let mut noise = [0; 10_500];
    SmallRng::seed_from_u64(1).fill_bytes(&mut noise);
    let data = hex::encode(noise);
    for team in 0..2000 {
        let puts = (0..50).map(|index| {
            let (namespace, name) = (format!("team-{team}"), format!("filler-{index}"));
            let value = stored_config_map(&namespace, &name, data.as_bytes());
            etcd_client::TxnOp::put(format!("/registry/configmaps/{namespace}/{name}"), value, None)
        });
        etcd.txn(etcd_client::Txn::new().and_then(puts.collect::<Vec<_>>())).await?;
    }
    shell.node().stop_pod("etcd").await?;
    shell.enter("mv /var/lib/etcd/member/snap/db backup.db; sync backup.db; du -m backup.db").await?.done()?;
    let memory = "for pid in $(cat open.pid) $(pgrep -P $(cat open.pid)); do \
                  grep -E 'Name|VmHWM|RssAnon' /proc/$pid/status | xargs; done";
    let begun = Instant::now();
    shell.open(&format!("{OPEN} --kube-apiserver $(command -v kube-apiserver)")).await?;
    println!("open after {:.1?}", begun.elapsed());
    shell.enter(&format!("time {READ} get configmaps -n team-7 | grep -c filler")).await?.ended(0, &["50\n"])?;
    shell.enter(&format!("time {READ} get configmaps -A | grep -c filler")).await?.ended(0, &["100000\n"])?;
    shell.enter(memory).await?.done()?;
    let begun = Instant::now();
    shell.close("TERM").await?;
    println!("closed after {:.1?}", begun.elapsed());
    shell.0.bed.shutdown().await
}
