//! The tutorial and the how-tos, typed from their text, and what they say that one sees. Only sample names, IDs and
//! addresses are replaced. `handbook.rs` sees to it that no block of commands is left out.

use std::fs::{self, File};
use std::path::PathBuf;
use std::process::Stdio;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use lifeboat_e2e::cluster::{BUCKET, ClusterSetup, TestCluster, condition, is_condition};
use lifeboat_e2e::etcd::raise_nospace;
use lifeboat_e2e::masters::{BuildKind, LIFEBOAT, TestMasters};
use lifeboat_e2e::pages::{commands, marked_text};
use lifeboat_e2e::wait::eventually;
use lifeboat_testbed::{Signal, Testbed, TestbedNode, TestbedOptions};
use serde_json::{Value, json};
use tokio::process::{Child, Command};

const README: &str = include_str!("../../../README.md");
const TUTORIAL: &str = include_str!("../../../docs/tutorial.md");
const AFTER_A_RESTORE: &str = include_str!("../../../docs/how-to/after-a-restore.md");
const ALARMS: &str = include_str!("../../../docs/how-to/alarms.md");
const ALL_LOST: &str = include_str!("../../../docs/how-to/all-masters-lost.md");
const COMPARE: &str = include_str!("../../../docs/how-to/compare-members.md");
const ENCRYPT: &str = include_str!("../../../docs/how-to/encrypt.md");
const FIND_AGAIN: &str = include_str!("../../../docs/how-to/find-backups-again.md");
const INSPECT: &str = include_str!("../../../docs/how-to/inspect-a-file.md");
const KUBEADM: &str = include_str!("../../../docs/how-to/kubeadm-by-hand.md");
const ON_A_MASTER: &str = include_str!("../../../docs/how-to/on-a-master.md");
const ONE_MACHINE: &str = include_str!("../../../docs/how-to/one-machine.md");
const ONE_MEMBER: &str = include_str!("../../../docs/how-to/one-member.md");
const ONE_OBJECT: &str = include_str!("../../../docs/how-to/one-object.md");
const ALL_MASTERS: &str = include_str!("../../../docs/how-to/restore-all-masters.md");
const STOCK_TOOLS: &str = include_str!("../../../docs/how-to/restore-by-hand.md");
const BY_OBJECT: &str = include_str!("../../../docs/how-to/restore-by-object.md");
const RETENTION: &str = include_str!("../../../docs/how-to/retention.md");
const SCHEDULE: &str = include_str!("../../../docs/how-to/schedule.md");
const TAKE_OVER: &str = include_str!("../../../docs/how-to/take-over.md");

const LIMIT: Duration = Duration::from_secs(150);
/// There is no kubelet here to carry out `kubectl -n NAMESPACE exec POD --`; typed on the pod's master, this does.
const EXEC: &str = r#"kubectl() { if [ "$3" = exec ]; then command "${@:6}"; else command kubectl "$@"; fi; }"#;

/// A shell in which lines were typed; the first that fails ends it.
struct Terminal {
    shell: Child,
    screen: PathBuf,
}

impl Terminal {
    fn open(bed: &Testbed, mut bash: Command, lines: &[String]) -> Result<Self> {
        static COUNT: AtomicUsize = AtomicUsize::new(0);
        println!("$ {}", lines.join("\n$ "));
        // From a file: the tutorial looks for a master among the command lines of all processes.
        let script = bed.dir().join(format!("typed-{}.sh", COUNT.fetch_add(1, Ordering::Relaxed)));
        fs::write(&script, format!("set -eo pipefail\n{}\n", lines.join("\n")))?;
        let screen = script.with_extension("log");
        let file = File::create(&screen)?;
        bash.arg(script).stdin(Stdio::null()).stdout(file.try_clone()?).stderr(file).kill_on_drop(true);
        Ok(Self { shell: bash.spawn()?, screen })
    }

    /// As root on a master, in `/root`, with the program in the path as the manual has it.
    fn on_master(bed: &Testbed, node: &TestbedNode, lines: &[String]) -> Result<Self> {
        let path = commands(ON_A_MASTER, "validate").remove(0);
        let before = [format!("{path} KUBECONFIG=/etc/kubernetes/admin.conf; cd")];
        Self::open(bed, node.command("bash"), &[&before, lines].concat())
    }

    fn shown(&self) -> Result<String> {
        Ok(fs::read_to_string(&self.screen)?)
    }

    async fn ended(mut self, code: i32) -> Result<String> {
        let ended = tokio::time::timeout(LIMIT, self.shell.wait()).await;
        let shown = self.shown()?;
        print!("{shown}");
        let status = ended.with_context(|| format!("it hangs: {shown}"))??;
        ensure!(status.code() == Some(code), "{status} instead of {code}: {shown}");
        Ok(shown)
    }
}

fn line(text: &str) -> Vec<String> {
    vec![text.to_owned()]
}

/// Puts real values in place of a page's samples, each of which must be there.
fn filled(mut lines: Vec<String>, values: &[(&str, &str)]) -> Vec<String> {
    for (sample, value) in values {
        assert!(lines.iter().any(|line| line.contains(sample)), "{sample:?} is not in {lines:?}");
        lines = lines.iter().map(|line| line.replace(sample, value)).collect();
    }
    lines
}

/// The command that applies a block of YAML.
fn applied(page: &str, mark: &str) -> Vec<String> {
    line(&format!("kubectl apply -f - <<'YAML'\n{}YAML", marked_text(page, mark)))
}

fn see(shown: &str, texts: &[&str]) -> Result<()> {
    texts.iter().try_for_each(|text| {
        ensure!(shown.contains(text), "{text:?} is not in: {shown}");
        Ok(())
    })
}

/// How many rows of a table have all these cells.
fn rows_with(shown: &str, cells: &[&str]) -> usize {
    shown.lines().filter(|row| cells.iter().all(|cell| row.split_whitespace().any(|one| one == *cell))).count()
}

fn word_after<'s>(shown: &'s str, before: &str) -> Result<&'s str> {
    let word = shown.rsplit_once(before).and_then(|(_, rest)| rest.split_whitespace().next());
    Ok(word.with_context(|| format!("nothing after {before:?} in: {shown}"))?.trim_matches(['`', '.', ':']))
}

fn text_at<'v>(object: &'v Value, pointer: &str) -> Result<&'v str> {
    object.pointer(pointer).and_then(Value::as_str).with_context(|| format!("no {pointer} in {object:#}"))
}

/// Follows pages one after the other, and goes on after one that fails: a run takes minutes.
#[derive(Default)]
struct PageResults(Vec<String>);

impl PageResults {
    async fn follow(&mut self, page: &str, steps: impl Future<Output = Result<()>>) {
        let begun = Instant::now();
        let result = Box::pin(steps).await;
        println!("== {page}: {}, {:.0?}", if result.is_ok() { "as written" } else { "FAILED" }, begun.elapsed());
        self.0.extend(result.err().map(|error| format!("{page}: {error:#}")));
    }

    fn all_passed(self) -> Result<()> {
        ensure!(self.0.is_empty(), "{}", self.0.join("\n\n"));
        Ok(())
    }
}

/// Somebody with a laptop and root on the masters of a cluster like the demo's.
struct Administrator {
    cluster: TestCluster,
    home: PathBuf,
}

impl Administrator {
    async fn start() -> Result<Self> {
        let bed = TestbedOptions { node_dirs: vec!["/root".into()], ..TestbedOptions::default() };
        let setup = ClusterSetup { namespace: "lifeboat".into(), restores: true, bed, ..ClusterSetup::named("manual") };
        let cluster = TestCluster::start(setup).await?;
        let home = cluster.bed.dir().join("administrator");
        fs::create_dir_all(home.join(".kube"))?;
        fs::copy(cluster.bed.kubeconfig(), home.join(".kube/config"))?;
        Ok(Self { cluster, home })
    }

    fn laptop(&self, lines: &[String]) -> Result<Terminal> {
        let tools = ["kubectl", "etcdutl"].map(|tool| self.cluster.bed.binaries().program(tool).with_file_name(""));
        // The plugin is not among what is built for masters.
        let ours = [BuildKind::Release.directory(), BuildKind::WithCrashPoints.directory()];
        let path = std::env::join_paths(tools.into_iter().chain(ours).chain(["/usr/bin".into(), "/bin".into()]))?;
        let mut bash = Command::new("bash");
        bash.env_clear().env("PATH", path).env("HOME", &self.home).current_dir(&self.home);
        Terminal::open(&self.cluster.bed, bash, lines)
    }

    /// Meanwhile an operator that has lost its lease is started again, as by a kubelet.
    async fn wait(&mut self, terminal: Terminal, code: i32) -> Result<String> {
        let mut ended = Box::pin(terminal.ended(code));
        loop {
            tokio::select! {
                shown = &mut ended => return shown,
                () = tokio::time::sleep(Duration::from_millis(500)) => self.cluster.restart_ended().await?,
            }
        }
    }

    async fn enter(&mut self, lines: Vec<String>) -> Result<String> {
        self.wait(self.laptop(&lines)?, 0).await
    }

    async fn enter_on(&mut self, master: &str, lines: Vec<String>) -> Result<String> {
        self.wait(Terminal::on_master(&self.cluster.bed, self.cluster.node(master)?, &lines)?, 0).await
    }

    async fn wait_true(&mut self, resource: &str, name: &str, type_: &str) -> Result<Value> {
        self.cluster.wait_for_while_restarting(resource, name, LIMIT, |one| is_condition(one, type_, "True")).await
    }

    /// A restore is complete by the first master's word; people type more slowly than the others tell.
    async fn wait_restored(&mut self, name: &str) -> Result<()> {
        let all_told = |one: &Value| is_condition(one, "Complete", "True") && one["status"]["nodesReady"] == "3/3";
        self.cluster.wait_for_while_restarting("etcdr", name, LIMIT, all_told).await.map(drop)
    }

    /// The schedule's complete backups, once there are so many; the oldest first.
    async fn scheduled(&self, count: usize) -> Result<Vec<Value>> {
        eventually(&format!("{count} backups of the schedule"), LIMIT, async || {
            let mut all = self.cluster.list("etcdb").await?;
            all.retain(|one| {
                text_at(one, "/metadata/name").is_ok_and(|name| name.starts_with("every-six-hours-"))
                    && is_condition(one, "Complete", "True")
            });
            all.sort_by_key(|one| one["status"]["startTime"].to_string());
            anyhow::Ok((all.len() >= count).then_some(all))
        })
        .await
    }

    /// A new backup with the spec of a block of YAML, or the plain one.
    async fn back_up(&mut self, name: &str, spec: Option<String>) -> Result<Value> {
        let mut backup: Value = serde_norway::from_str(spec.as_deref().unwrap_or("spec: {}"))?;
        backup["apiVersion"] = json!("etcd.lifeboat.dev/v1alpha1");
        backup["kind"] = json!("EtcdBackup");
        backup["metadata"] = json!({"name": name});
        backup["spec"]["locationRef"] = json!({"name": "offsite"});
        self.cluster.apply(&backup).await?;
        self.wait_true("etcdb", name, "Complete").await
    }

    async fn apply_location(&mut self) -> Result<()> {
        let s3 = self.cluster.bed.s3();
        let keys = format!("AWS_ACCESS_KEY_ID: {}, AWS_SECRET_ACCESS_KEY: {}", s3.access_key, s3.secret_key);
        let values = [
            ("AWS_ACCESS_KEY_ID: …, AWS_SECRET_ACCESS_KEY: …", keys.as_str()),
            ("eu-central-1", &s3.region),
            ("https://minio.example.org", &s3.endpoint),
            ("credentialsSecretRef:", "caBundleRef: {name: offsite, key: ca.crt}\n    credentialsSecretRef:"),
        ];
        let location = filled(applied(SCHEDULE, "location"), &values);
        self.cluster.apply(&self.cluster.s3_objects("offsite", "prod").ca()).await?;
        self.enter(location).await?;
        self.wait_true("etcdbl", "offsite", "Ready").await?;
        let export = "kubectl -n lifeboat get etcdbl/offsite secret/offsite configmap/offsite -o yaml > offsite.yaml";
        self.enter(line(export)).await?;
        self.enter_on("master-0", line(export)).await.map(drop)
    }
}

async fn schedule(admin: &mut Administrator) -> Result<()> {
    admin.apply_location().await?;
    admin.enter(applied(SCHEDULE, "schedule")).await?;
    admin.scheduled(1).await?;
    admin.enter(commands(SCHEDULE, "now")).await?;
    admin.scheduled(3).await?;
    see(&admin.enter(commands(SCHEDULE, "pipeline")).await?, &["before-upgrade-", "condition met"])?;
    let shown = admin.enter(commands(FIND_AGAIN, "records")).await?;
    ensure!(rows_with(&shown, &["Complete"]) >= 4 && rows_with(&shown, &["S3", "True"]) == 1, "{shown}");
    Ok(())
}

async fn retention(admin: &mut Administrator) -> Result<()> {
    let policy = |mark| format!("kubectl -n lifeboat patch etcdbs every-six-hours --type=merge -p '{mark}'");
    for mark in ["policy", "adopt"] {
        admin.enter(line(&policy(marked_text(RETENTION, mark)))).await?;
    }
    let scheduled = admin.scheduled(3).await?;
    let pin = [("nightly-20261124000000", text_at(&scheduled[0], "/metadata/name")?)];
    admin.enter(filled(commands(RETENTION, "pin"), &pin)).await?;

    let doomed = admin.back_up("doomed", None).await?;
    admin.enter(filled(commands(RETENTION, "delete"), &[("nightly-20261124000000", "doomed")])).await?;
    eventually("the record to go", LIMIT, async || {
        anyhow::Ok(admin.cluster.get("etcdb", "doomed").await?.is_none().then_some(()))
    })
    .await?;
    let is_deleted = |place: PathBuf| place.join("expired.json").exists() && !place.join("manifest.json").exists();
    ensure!(is_deleted(admin.cluster.place_of(&doomed)));

    let doomed = admin.back_up("doomed-too", None).await?;
    let answered = format!("{} --yes", text_at(&doomed, "/status/backupId")?);
    let kept = text_at(&scheduled[1], "/status/backupId")?;
    let ids = [("20261124-000000-5d3f2a10", kept), ("20261109-000000-01a2b3c4", &answered)];
    let shown = admin.enter_on("master-0", filled(commands(RETENTION, "without an API"), &ids)).await?;
    see(&shown, &[text_at(&scheduled[2], "/status/backupId")?])?;
    ensure!(admin.cluster.place_of(&scheduled[1]).join("pin.json").exists());
    ensure!(is_deleted(admin.cluster.place_of(&doomed)));
    Ok(())
}

/// A block whose `etcdctl` is the function that another one defines.
fn with_etcdctl(defined: Vec<String>, lines: Vec<String>) -> Vec<String> {
    [line(EXEC), defined[..1].to_vec(), lines].concat()
}

async fn compare_members(admin: &mut Administrator) -> Result<()> {
    let backup = admin.back_up("compared", Some(marked_text(COMPARE, "members"))).await?;
    ensure!(is_condition(&backup, "Verified", "True"), "{backup:#}");
    let lines = with_etcdctl(commands(ONE_MACHINE, "member list"), commands(COMPARE, "hashes"));
    let shown = admin.enter_on("master-0", lines).await?;
    for field in ["\"hash\"", "\"hash_revision\"", "\"compact_revision\""] {
        ensure!(shown.matches(field).count() == 3, "{field}: {shown}");
    }
    Ok(())
}

async fn stock_tools(admin: &mut Administrator) -> Result<()> {
    let backup = admin.scheduled(1).await?.remove(0);
    let manifest: Value = serde_json::from_slice(&fs::read(admin.cluster.place_of(&backup).join("manifest.json"))?)?;
    let s3 = admin.cluster.bed.s3();
    let host = s3.endpoint.trim_start_matches("https://");
    let settings = format!(
        "[default]\naccess_key = {}\nsecret_key = {}\nhost_base = {host}\nhost_bucket = {host}\n\
         bucket_location = {}\nca_certs_file = {}\ncheck_ssl_hostname = False\n",
        s3.access_key,
        s3.secret_key,
        s3.region,
        s3.ca_file.display()
    );
    fs::write(admin.home.join(".s3cfg"), settings)?;
    let uid = admin.cluster.kubectl(&["get", "namespace", "kube-system", "-o", "jsonpath={.metadata.uid}"]).await?;
    let values = [
        ("BUCKET", BUCKET),
        ("PREFIX", "prod"),
        ("UID", uid.trim()),
        ("ID", text_at(&backup, "/status/backupId")?),
        ("snapshot-1-….db.zst", text_at(&manifest, "/payload/data")?),
    ];
    let shown = admin.enter(filled(commands(STOCK_TOOLS, "fetch"), &values)).await?;
    let sums = [text_at(&manifest, "/payload/archive/sha256")?, text_at(&manifest, "/payload/snapshot/sha256")?];
    see(&shown, &[sums[0], sums[1], "REVISION"])
}

async fn encrypt(admin: &mut Administrator) -> Result<()> {
    const UNKNOWN_KEY: &str = "not known on this machine";
    see(ON_A_MASTER, &[UNKNOWN_KEY])?;
    let shown = admin.enter(commands(ENCRYPT, "keys")).await?;
    let keys: Vec<&str> = shown.lines().filter_map(|line| line.strip_prefix("Public key: ")).collect();
    ensure!(keys.len() == 2, "{shown}");
    let recipients = filled(line(&marked_text(ENCRYPT, "recipients")), &[("KEY1", keys[0]), ("KEY2", keys[1])]);
    let patch = |text: &str| line(&format!("kubectl -n lifeboat patch etcdbl offsite --type=merge -p '{text}'"));
    admin.enter(patch(&recipients[0])).await?;
    let backup = admin.back_up("encrypted", None).await?;
    admin.enter(patch("spec: {encryption: null}")).await?;
    let manifest = fs::read_to_string(admin.cluster.place_of(&backup).join("manifest.json"))?;
    see(&manifest, &[".db.zst.age"])?;
    let id = text_at(&backup, "/status/backupId")?;
    see(&admin.enter(commands(ENCRYPT, "verify")).await?, &[id, UNKNOWN_KEY])?;

    admin.enter(commands(ON_A_MASTER, "signing key")).await?;
    let trusting = "--identity lifeboat-2.txt --trust-keys prod.pub";
    let shown = admin.enter(filled(commands(ENCRYPT, "verify"), &[("--identity lifeboat-1.txt", trusting)])).await?;
    ensure!(!shown.contains(UNKNOWN_KEY), "{shown}");
    Ok(())
}

async fn disaster_kit(admin: &mut Administrator) -> Result<()> {
    let lines = filled(commands(ALL_LOST, "kit"), &[("secret/offsite", "secret/offsite configmap/offsite")]);
    let kit = admin.enter_on("master-0", [lines, line("cat kit-prod.txt")].concat()).await?;
    see(&kit, &["lifeboat rebuild --location offsite.yaml", "--trust-keys kit-prod.txt"])
}

async fn who_may_open(admin: &mut Administrator) -> Result<()> {
    let ask = "kubectl -n lifeboat auth can-i open etcdbackups.etcd.lifeboat.dev --as jo";
    admin.wait(admin.laptop(&line(ask))?, 1).await?;
    admin.enter(commands(ONE_OBJECT, "who may")).await?;
    admin.enter(line(&format!("until {ask}; do sleep 0.2; done"))).await.map(drop)
}

/// From other masters, and back from a drill that has replaced these.
async fn take_over(admin: &mut Administrator) -> Result<()> {
    let place = admin.cluster.place_of(&admin.scheduled(1).await?[0]);
    let file =
        place.ancestors().map(|above| above.join("owner.json")).find(|file| file.exists()).context("no owner")?;
    for is_drill in [false, true] {
        let (mut owner, other): (Value, _) = (serde_json::from_slice(&fs::read(&file)?)?, "0".repeat(32));
        let replaced = std::mem::replace(&mut owner["payload"]["hosts"], json!([other]));
        let rebuild =
            is_drill.then(|| json!({"apiServer": "192.0.2.1:6443", "revision": 1, "replacedHosts": replaced}));
        owner["payload"]["takenOver"] = json!({"by": other, "time": "2026-11-24T06:00:00Z", "rebuild": rebuild});
        // A new file: the store keeps the checksum of the old one in its attributes.
        fs::remove_file(&file)?;
        fs::write(&file, owner.to_string())?;
        admin.cluster.relist("offsite").await?;
        admin.cluster.wait_for("etcdbl", "offsite", LIMIT, |one| is_condition(one, "Writable", "False")).await?;

        let shown = admin.enter(commands(TAKE_OVER, "look")).await?;
        see(&shown, &[if is_drill { "rebuilt on other machines" } else { "these archives belong to the hosts" }])?;
        let value = if is_drill { word_after(&shown, "take-over=")? } else { "$uid" };
        admin.enter(filled(commands(TAKE_OVER, "take over"), &[("$uid", value)])).await?;
        admin.back_up(&format!("taken-over-{is_drill}"), None).await?;
    }
    Ok(())
}

async fn alarms(admin: &mut Administrator) -> Result<()> {
    raise_nospace(admin.cluster.node("master-0")?).await?;
    let write = line("kubectl -n default create configmap written");
    see(&admin.wait(admin.laptop(&write)?, 1).await?, &["mvcc: database space exceeded"])?;
    see(&admin.enter_on("master-0", [line(EXEC), commands(ALARMS, "which")].concat()).await?, &["alarm:NOSPACE"])?;
    let shown = admin.enter_on("master-0", with_etcdctl(commands(ALARMS, "which"), commands(ALARMS, "clear"))).await?;
    ensure!(shown.contains("compacted revision") && shown.matches("Finished defragmenting").count() == 3, "{shown}");
    admin.enter(write).await.map(drop)
}

async fn tutorial(admin: &mut Administrator) -> Result<()> {
    // As `make demo` leaves it.
    let demo = ["kubectl config set-context --current --namespace=lifeboat", "kubectl create namespace shop"];
    admin.enter([line(demo[0]), line(demo[1]), line("kubectl -n shop create configmap orders")].concat()).await?;
    see(&admin.enter(commands(README, "look")).await?, &["LAST SUCCESS", "Succeeded", "VERIFIED", "Content"])?;
    let shown = admin.enter(commands(TUTORIAL, "look")).await?;
    let is_ready_member = |row: &&str| row.starts_with("etcdmember") && rows_with(row, &["True"]) == 1;
    ensure!(shown.lines().filter(is_ready_member).count() == 3 && rows_with(&shown, &["orders"]) == 1, "{shown}");
    admin.enter(commands(TUTORIAL, "back up")).await?;
    let shown = admin.enter(line("kubectl get etcdb")).await?;
    ensure!(rows_with(&shown, &["VERIFIED"]) == 1 && rows_with(&shown, &["with-shop", "Content"]) == 1, "{shown}");
    let id = admin.enter(line("kubectl get etcdb with-shop -o jsonpath={.status.backupId}")).await?;
    admin.enter(commands(TUTORIAL, "lose")).await?;
    let plan = admin.enter(commands(TUTORIAL, "plan")).await?;
    see(&plan, &["Changes:", "Resource:", "Deleted:", "Created:", "namespaces", "configmaps"])?;
    admin.enter(commands(TUTORIAL, "approve")).await?;
    admin.wait_restored("shop-again").await?;

    let [shop, later, restores] = &commands(TUTORIAL, "check")[..] else { panic!("three commands") };
    see(&admin.enter(line(shop)).await?, &["orders"])?;
    let shown = admin.wait(admin.laptop(&line(later))?, 1).await? + &admin.enter(line(restores)).await?;
    let samples = marked_text(TUTORIAL, "check").replace("20261124-020304-5c1e9a07", id.trim());
    for sample in samples.lines().filter(|line| !line.starts_with('$')) {
        let cells: Vec<&str> = sample.split_whitespace().filter(|cell| *cell != "6s").collect();
        ensure!(rows_with(&shown, &cells) == 1, "{sample:?} is not in: {shown}");
    }

    // This bed's masters, and never those of a demo that runs beside it.
    let bed = format!("{}/", admin.cluster.bed.dir().display());
    let ruin = filled(commands(TUTORIAL, "break"), &[("/demo/testbed", &bed)]);
    ensure!(admin.enter([&ruin[..1], &line("master 1 hostname")].concat()).await?.trim() == "master-1");
    let before = admin.cluster.node("master-1")?.pod_pid("etcd");
    admin.enter(ruin).await?;
    eventually("etcd to crash", LIMIT, async || {
        anyhow::Ok((admin.cluster.node("master-1")?.pod_pid("etcd") != before).then_some(()))
    })
    .await?;
    see(&admin.enter_on("master-1", commands(ONE_MEMBER, "damaged master")).await?, &["Done"])?;
    admin.enter(line("kubectl config set-context --current --namespace=default")).await?;
    admin.cluster.wait_members_ready().await
}

async fn restore_by_object(admin: &mut Administrator) -> Result<()> {
    const SAMPLE: &str = "every-six-hours-20261123060000";
    let scheduled = admin.scheduled(2).await?;
    let newer = [(SAMPLE, text_at(&scheduled[1], "/metadata/name")?)];
    admin.enter(filled(commands(BY_OBJECT, "request"), &newer)).await?;
    let plan = admin.enter(commands(BY_OBJECT, "read")).await?;
    see(&plan, &["Plan:", "Resource:", "Created:", "Warnings:"])?;
    admin.enter(commands(BY_OBJECT, "approve")).await?;
    admin.wait_restored("back-to-monday").await?;
    let shown = admin.enter(line("kubectl -n lifeboat get etcdr -o wide")).await?;
    ensure!(rows_with(&shown, &["back-to-monday", "Restored"]) == 1, "{shown}");
    see(&admin.wait(admin.laptop(&line("kubectl get namespace shop"))?, 1).await?, &["NotFound"])?;

    let older = [(SAMPLE, text_at(&scheduled[0], "/metadata/name")?), ("back-to-monday", "back-to-sunday")];
    let mut lines = filled(commands(BY_OBJECT, "plugin"), &older);
    let plan = admin.enter(vec![lines.remove(0)]).await?;
    admin.enter(filled(lines, &[("CODE", word_after(&plan, "--code ")?)])).await?;
    admin.wait_true("etcdr", "back-to-sunday", "Complete").await.map(drop)
}

/// Up to its plan; `restore_member.rs` carries such restores out.
async fn one_member(admin: &mut Administrator) -> Result<()> {
    admin.enter(commands(ONE_MEMBER, "by object")).await?;
    let restore = admin.wait_true("etcdr", "master-2-again", "PlanReady").await?;
    ensure!(condition(&restore, "Failed").is_none_or(|failed| failed["status"] != "True"), "{restore:#}");
    text_at(&restore, "/status/plan/approvalCode")?;
    admin.enter(line("kubectl -n lifeboat delete etcdr master-2-again")).await.map(drop)
}

async fn one_machine(admin: &mut Administrator) -> Result<()> {
    admin.cluster.node("master-1")?.power_off().await?;
    let list = || commands(ONE_MACHINE, "member list");
    let shown = admin.enter_on("master-0", [line(EXEC), list()].concat()).await?;
    let row = shown.lines().find(|row| row.contains(", started, master-1, ")).context("master-1 is not listed")?;
    let id = row.split(',').next().unwrap();
    // Elected anew, if the lost one led; and etcd removes no member within five seconds of losing touch with it.
    tokio::time::sleep(Duration::from_secs(6)).await;
    let remove = filled(commands(ONE_MACHINE, "member remove"), &[("6f3a01c2d94be871", id)]);
    let shown = admin.enter_on("master-0", with_etcdctl(list(), remove)).await?;
    see(&shown, &[&format!("{id} removed from cluster"), "\"master-1\" deleted"])
}

#[tokio::test]
async fn the_pages_for_a_cluster_with_lifeboat_do_what_they_say() -> Result<()> {
    let mut admin = Administrator::start().await?;
    schedule(&mut admin).await.context("schedule")?;
    let mut results = PageResults::default();
    results.follow("retention", retention(&mut admin)).await;
    results.follow("compare-members", compare_members(&mut admin)).await;
    results.follow("restore-by-hand", stock_tools(&mut admin)).await;
    results.follow("encrypt", encrypt(&mut admin)).await;
    results.follow("all-masters-lost", disaster_kit(&mut admin)).await;
    results.follow("one-object", who_may_open(&mut admin)).await;
    results.follow("take-over", take_over(&mut admin)).await;
    results.follow("one-member", one_member(&mut admin)).await;
    results.follow("alarms", alarms(&mut admin)).await;
    results.follow("tutorial", tutorial(&mut admin)).await;
    results.follow("restore-by-object", restore_by_object(&mut admin)).await;
    results.follow("one-machine", one_machine(&mut admin)).await;
    results.all_passed()?;
    admin.cluster.shutdown().await
}

async fn enter(masters: &TestMasters, node: &TestbedNode, lines: Vec<String>) -> Result<String> {
    Terminal::on_master(&masters.bed, node, &lines)?.ended(0).await
}

/// Leaves `offsite.yaml` on every master, and a backup in that location.
async fn on_a_master(masters: &TestMasters) -> Result<()> {
    let (s3, first) = (masters.bed.s3(), &masters.nodes()[0]);
    s3.create_bucket(BUCKET)?;
    let file = filled(line(&marked_text(ON_A_MASTER, "location file")), &[("https://minio.example.org", &s3.endpoint)]);
    let keys = format!("AWS_ACCESS_KEY_ID={}\nAWS_SECRET_ACCESS_KEY={}\n", s3.access_key, s3.secret_key);
    for node in masters.nodes() {
        for (name, text) in [("offsite.yaml", &file[0]), ("keys", &keys), ("ca.pem", &s3.ca_pem)] {
            fs::write(node.path("/root").join(name), text)?;
        }
    }
    Terminal::open(&masters.bed, first.command("bash"), &commands(ON_A_MASTER, "validate"))?.ended(0).await?;
    masters.create("before").await?;
    enter(masters, first, [line("lifeboat keygen"), commands(KUBEADM, "into a location")].concat()).await?;
    let list = commands(ON_A_MASTER, "list");
    let listed: Value = serde_json::from_str(&enter(masters, first, line(&format!("{} -o json", list[0]))).await?)?;
    ensure!(listed.as_array().is_some_and(|all| all.len() == 1), "{listed:#}");
    let shown = enter(masters, first, list).await?;
    ensure!(shown.split_whitespace().any(|word| word.len() > 20 && listed.to_string().contains(word)), "{shown}");
    Ok(())
}

async fn inspect_a_file(masters: &TestMasters) -> Result<()> {
    let first = &masters.nodes()[0];
    enter(masters, first, line("lifeboat backup fetch latest --location offsite.yaml --file /root/etcd.db")).await?;
    let shown = enter(masters, first, commands(INSPECT, "inspect")).await?;
    let named = INSPECT.lines().filter_map(|row| row.strip_prefix("| `")?.split(" | ").next());
    for name in named.flat_map(|cell| cell.split('`').step_by(2)).filter(|name| !["", "alarm"].contains(name)) {
        ensure!(shown.lines().any(|line| line.starts_with(&format!("{name} "))), "no line {name:?} in: {shown}");
    }
    enter(masters, first, line("rm /root/etcd.db*")).await.map(drop)
}

/// Steps 1 to 3, with more flags for `start`, and these masters joining.
async fn restore_together(masters: &TestMasters, flags: &str, joining: &[TestbedNode]) -> Result<()> {
    let first = &masters.nodes()[0];
    let start = |mark| line(&format!("{}{flags}", commands(ALL_MASTERS, mark)[0]));
    let plan = enter(masters, first, start("plan, one master")).await?;
    let sample = marked_text(ALL_MASTERS, "plan, one master");
    for label in sample.lines().filter_map(|line| line.strip_prefix("  ")?.split(' ').next()).filter(|one| *one != "…")
    {
        ensure!(rows_with(&plan, &[label]) > 0, "no line {label:?} in: {plan}");
    }
    let approve = filled(start("approve, one master"), &[("3f9a-0c71", word_after(&plan, "--approve ")?)]);
    let mut terminals = vec![Terminal::on_master(&masters.bed, first, &approve)?];
    let join = eventually("the command for the other masters", LIMIT, async || {
        let shown = terminals[0].shown()?;
        let join = shown.lines().map(str::trim).find(|line| line.starts_with("lifeboat restore join"));
        join.map(|join| Some(join.to_owned())).with_context(|| shown.clone())
    })
    .await?;
    for node in joining {
        let join = filled(line(&join), &[("FILE", "offsite.yaml")]);
        terminals.push(Terminal::on_master(&masters.bed, node, &join)?);
    }
    for terminal in terminals {
        see(&terminal.ended(0).await?, &["restored"])?;
    }
    masters.bed.api_ready(LIMIT).await?;
    ensure!(masters.created().await? == ["before"]);
    Ok(())
}

async fn restore_all_masters(masters: &TestMasters) -> Result<()> {
    let first = &masters.nodes()[0];
    masters.create("after").await?;
    restore_together(masters, "", &masters.nodes()[1..]).await?;
    let mut lines = commands(AFTER_A_RESTORE, "old data");
    let shown = enter(masters, first, vec![lines.remove(0)]).await?;
    let id = word_after(&shown, "/var/lib/etcd/lifeboat/")?.trim_end_matches("/old");
    let old = first.path(format!("/var/lib/etcd/lifeboat/{id}/old"));
    ensure!(old.exists(), "{shown}");
    enter(masters, first, filled(lines, &[("--restore ID", &format!("--restore {id}"))])).await?;
    ensure!(!old.exists());
    Ok(())
}

async fn a_master_that_was_away(masters: &TestMasters) -> Result<()> {
    let [first, _, away] = masters.nodes() else { unreachable!("three masters") };
    let keys = "/var/lib/lifeboat/keys";
    fs::create_dir_all(away.path(keys))?;
    for file in fs::read_dir(first.path(keys))?.flatten().filter(|file| file.path().extension() == Some("pub".as_ref()))
    {
        fs::copy(file.path(), away.path(keys).join(file.file_name()))?;
    }
    enter(masters, away, commands(AFTER_A_RESTORE, "guard")).await?;
    away.power_off().await?;
    restore_together(masters, &format!(" --lost {}", away.name), &masters.nodes()[1..2]).await?;
    // What systemd does at a boot: the guard's first look comes before the kubelet.
    masters.run(away, &["restore", "guard", "run", "--once"]).await?.refused(&[])?;
    let _guard = masters.bed.spawn_in(Some(away), LIFEBOAT, &["restore", "guard", "run"], &[], "guard")?;
    away.power_on();
    masters.run(away, &["etcd", "status"]).await?.refused(&["HELD by lifeboat-guard"])?;
    let rejoin = filled(commands(AFTER_A_RESTORE, "rejoin"), &[("OTHER-MASTER", &first.ip.to_string())]);
    see(&enter(masters, away, rejoin).await?, &["Done"])?;
    masters.see_equal().await.map(drop)
}

async fn most_masters_are_gone(masters: &TestMasters) -> Result<()> {
    let [last, second, third] = masters.nodes() else { unreachable!("three masters") };
    masters.create("just-made").await?;
    second.power_off().await?;
    third.power_off().await?;
    for mark in ["save, last master", "stop, last master"] {
        enter(masters, last, commands(ALL_MASTERS, mark)).await?;
    }
    for pod in ["kube-apiserver", "kube-controller-manager", "kube-scheduler", "etcd"] {
        // An API server would drain its connections for half a minute.
        let _ = last.kill_pod(pod, Signal::KILL);
        last.pod_gone(pod, LIMIT).await?;
    }
    let names = [("m1", second.name.as_str()), ("m2", &third.name)];
    enter(masters, last, filled(commands(ALL_MASTERS, "restore, last master"), &names)).await?;
    enter(masters, last, commands(ALL_MASTERS, "start etcd, last master")).await?;
    eventually("etcd to be alive", LIMIT, async || {
        masters.run(last, &["etcd", "status"]).await?.ended(0, &["# etcd is alive"]).map(Some)
    })
    .await?;
    enter(masters, last, commands(ALL_MASTERS, "start the rest, last master")).await?;
    masters.bed.api_ready(LIMIT).await?;
    see(&masters.created().await?.join(" "), &["just-made"])
}

#[tokio::test]
async fn the_pages_for_masters_alone_do_what_they_say() -> Result<()> {
    let options = TestbedOptions { scheduler: true, ..TestbedOptions::named("manual-masters") };
    let masters = TestMasters::start_on(options, BuildKind::Release).await?;
    on_a_master(&masters).await.context("on-a-master")?;
    let mut results = PageResults::default();
    results.follow("inspect-a-file", inspect_a_file(&masters)).await;
    results.follow("restore-all-masters", restore_all_masters(&masters)).await;
    results.follow("after-a-restore", a_master_that_was_away(&masters)).await;
    results.follow("restore-all-masters, most are gone", most_masters_are_gone(&masters)).await;
    results.all_passed()?;
    masters.bed.shutdown().await
}
