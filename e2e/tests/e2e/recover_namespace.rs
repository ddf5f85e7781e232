//! The page "Somebody deleted a namespace", typed from its text: a backup is opened beside the living cluster, and
//! everything that was in the namespace comes back out of it, once. The copy leaves nothing behind, however it ends.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use lifeboat_e2e::masters::{BuildKind, TestMasters, with_api};
use lifeboat_e2e::pages::{commands, type_commands};
use lifeboat_e2e::wait::eventually;
use lifeboat_e2e::wording::{assert_wording, assert_wording_with, last_line};
use lifeboat_testbed::{EtcdLine, TestbedNode, TestbedOptions};
use serde_json::Value;

const PAGE: &str = include_str!("../../../docs/how-to/one-object.md");
/// Where an agent that may restore keeps the location that the page reads.
const LOCATION_FILE: &str = "/var/lib/lifeboat/locations/offsite/location.yaml";
const LOCATION: &str =
    "kind: EtcdBackupLocation\nmetadata: {name: offsite}\nspec: {directory: {mount: shelf, path: /root/shelf}}\n";
const MINUTE: Duration = Duration::from_secs(60);

const SHOP: &str = include_str!("shop.yaml");
/// An API of a server that is gone, and a webhook that refuses everything while nobody answers it.
const CALLING: &str = r#"
apiVersion: apiregistration.k8s.io/v1
kind: APIService
metadata: {name: v1beta1.metrics.k8s.io}
spec: {group: metrics.k8s.io, version: v1beta1, groupPriorityMinimum: 100, versionPriority: 100,
  insecureSkipTLSVerify: true, service: {name: metrics, namespace: kube-system}}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: strict}
webhooks:
- name: strict.example.org
  sideEffects: None
  admissionReviewVersions: [v1]
  clientConfig: {service: {name: strict, namespace: kube-system}}
  rules: [{apiGroups: ["*"], apiVersions: ["*"], operations: ["*"], resources: ["*/*"]}]
"#;

const ENCRYPTION: &str = r#"
apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
- resources: [secrets, toys.shop.example.org]
  providers:
  - aescbc: {keys: [{name: one, secret: MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=}]}
"#;

/// What a person types of the page, whose prompt says on which machine. The backup is open already.
fn typed(mark: &str) -> Vec<String> {
    commands(&PAGE.replace("   $ ", "   # ").replace(" BACKUP -n", " -n"), mark)
}

struct Shop<'m> {
    masters: &'m TestMasters,
    node: &'m TestbedNode,
}

/// One node with the plugin, and the location that the page reads.
async fn start(options: TestbedOptions) -> Result<TestMasters> {
    let masters = TestMasters::start_on(options, BuildKind::Release).await?;
    let node = &masters.nodes()[0];
    let plugin = node.path("/opt/lifeboat/bin/kubectl-lifeboat");
    std::os::unix::fs::symlink(BuildKind::Release.program("kubectl-lifeboat")?, plugin)?;
    let location = node.path(LOCATION_FILE);
    std::fs::create_dir_all(location.parent().context("a file")?)?;
    std::fs::write(location, LOCATION)?;
    node.mount_tmpfs("/root/shelf", "512m").await?;
    Ok(masters)
}

impl Shop<'_> {
    async fn back_up(&self) -> Result<()> {
        self.enter(&[&format!("lifeboat backup create --location {LOCATION_FILE}")]).await.map(drop)
    }

    /// The standard output of a command that reads the opened backup.
    async fn stdout(&self, command: &str) -> Result<String> {
        self.enter(&[OPENED, &format!("{command} 2> /dev/null")]).await
    }

    /// The kinds and names of the objects that a command of the plugin would write.
    async fn planned(&self, recover: &str) -> Result<Vec<String>> {
        let list = self.stdout(&format!("{recover} -o json")).await?;
        let list: Value = serde_json::from_str(&list)?;
        let name = |item: &Value| Some(format!("{}/{}", item["kind"].as_str()?, item["metadata"]["name"].as_str()?));
        list["items"].as_array().context("no items")?.iter().map(|item| name(item).context("no name")).collect()
    }

    /// Types lines as the administrator; the first that fails is an error.
    async fn enter(&self, lines: &[&str]) -> Result<String> {
        let before = ["export KUBECONFIG=/etc/kubernetes/admin.conf", "cd /root"];
        let lines: Vec<String> = before.iter().chain(lines).map(|line| (*line).to_owned()).collect();
        type_commands(self.masters, self.node, &lines).await
    }

    async fn apply(&self, manifest: &str) -> Result<String> {
        std::fs::write(self.node.path("/root/manifest.yaml"), manifest)?;
        self.enter(&["kubectl apply -f manifest.yaml"]).await
    }

    async fn object(&self, name: &str) -> Result<Value> {
        Ok(serde_json::from_str(&self.enter(&[&format!("kubectl -n shop get {name} -o json")]).await?)?)
    }

    async fn until(&self, what: &str, command: &str, expected: &str) -> Result<()> {
        eventually(what, MINUTE, async || {
            let said = self.enter(&[command]).await?;
            ensure!(said.trim() == expected, "{said}");
            anyhow::Ok(Some(()))
        })
        .await
    }

    /// Has the API server encrypt Secrets and toys.
    async fn encrypt_at_rest(&self) -> Result<()> {
        std::fs::write(self.node.path("/etc/kubernetes/encryption.yaml"), ENCRYPTION)?;
        let manifest = self.node.path("/etc/kubernetes/manifests/kube-apiserver.yaml");
        let (program, flag) =
            ("    - kube-apiserver\n", "--encryption-provider-config=/etc/kubernetes/encryption.yaml");
        let text = std::fs::read_to_string(&manifest)?;
        ensure!(text.contains(program), "{text}");
        std::fs::write(manifest, text.replace(program, &format!("{program}    - {flag}\n")))?;
        eventually("the API server to encrypt", MINUTE, async || {
            let pid = self.node.pod_pid("kube-apiserver").context("no pod")?;
            let line = std::fs::read_to_string(format!("/proc/{pid}/cmdline"))?;
            anyhow::Ok(line.contains(flag).then_some(()))
        })
        .await?;
        self.masters.bed.api_ready(MINUTE).await
    }

    /// Fills the shop; a run of its CronJob has ended, and its settings belong to two others.
    async fn fill(&self) -> Result<()> {
        eventually("toys to be served", MINUTE, async || self.apply(SHOP).await.map(Some)).await?;
        self.enter(&["kubectl -n shop create job --from=cronjob/report report-1"]).await?;
        let pods = "kubectl -n shop get pods -l job-name=report-1 -o name | wc -l";
        self.until("the pod of the run", pods, "1").await?;
        self.enter(&[
            "kubectl -n shop patch $(kubectl -n shop get pods -l job-name=report-1 -o name) --subresource=status \
             --type=merge -p '{\"status\": {\"phase\": \"Succeeded\"}}'",
            "kubectl -n shop wait --for=condition=Complete job/report-1 --timeout=60s",
            "kubectl -n shop wait --for=jsonpath='{.status.phase}'=Bound pvc/data --timeout=60s",
        ])
        .await?;
        let owner = |object: &Value| {
            let metadata = &object["metadata"];
            format!(
                "{{\"apiVersion\": {}, \"kind\": {}, \"name\": {}, \"uid\": {}}}",
                object["apiVersion"], object["kind"], metadata["name"], metadata["uid"]
            )
        };
        let owners = [owner(&self.object("toy/bear").await?), owner(&self.object("deploy/web").await?)].join(", ");
        let patch = format!(
            "kubectl -n shop patch cm settings --type=merge -p '{{\"metadata\": {{\"ownerReferences\": [{owners}]}}}}'"
        );
        self.enter(&[&patch]).await?;
        Ok(())
    }

    /// Opens the newest backup, and waits until it can be read.
    async fn open(&self) -> Result<()> {
        let line = typed("open").join("\n").replace("BACKUP", "latest");
        self.enter(&[&format!("setsid {line} > open.log 2>&1 < /dev/null & echo $! > open.pid")]).await?;
        let log = eventually("the backup to be open", MINUTE * 2, async || {
            let log = std::fs::read_to_string(self.node.path("/root/open.log"))?;
            let is_over = log.contains("LIFEBOAT_OPENED=") || log.contains("lifeboat: ");
            anyhow::Ok(is_over.then_some(log))
        })
        .await?;
        ensure!(log.contains("LIFEBOAT_OPENED="), "{log}");
        Ok(())
    }

    /// Everything of a copy that could be left.
    async fn see_nothing_left(&self) -> Result<()> {
        self.until("nothing to be left", "ls /var/lib/lifeboat/opened; pgrep -fc '[o]pened/' || true", "0").await
    }
}

/// The line of the opener's words that others need.
const OPENED: &str = "eval \"$(grep export open.log)\"";

#[tokio::test]
async fn a_deleted_namespace_comes_back_once() -> Result<()> {
    let masters = start(TestbedOptions { controller_manager: true, ..with_api("recover", 1, EtcdLine::V3_6)? }).await?;
    let shop = Shop { masters: &masters, node: &masters.nodes()[0] };
    shop.encrypt_at_rest().await?;
    shop.fill().await?;
    let before = [shop.object("service/web").await?, shop.object("toy/bear").await?];
    shop.apply(CALLING).await?;
    shop.back_up().await?;
    // Here the living cluster is rid of them, or no namespace could be deleted.
    shop.enter(&[
        "kubectl delete validatingwebhookconfiguration strict",
        "until kubectl delete apiservice v1beta1.metrics.k8s.io; do sleep 0.2; done",
    ])
    .await?;
    shop.open().await?;

    // While somebody still waits for a finalizer, nothing is put beside it.
    shop.enter(&["kubectl delete namespace shop --wait=false"]).await?;
    let look = typed("look");
    let recover = look.last().context("no line")?.as_str();
    let held = eventually("the finalizer to be named", MINUTE, async || {
        let output = shop.stdout(recover).await?;
        ensure!(output.contains("shop.example.org/wrap"), "{output}");
        anyhow::Ok(Some(output))
    })
    .await?;
    assert_wording("recover-namespace-is-terminating", last_line(&held));
    ensure!(shop.planned(recover).await?.is_empty(), "{held}");
    shop.enter(&["kubectl -n shop patch toy bear --type=merge -p '{\"metadata\": {\"finalizers\": null}}'"]).await?;
    shop.until("the namespace to be gone", "kubectl get namespace shop --ignore-not-found -o name", "").await?;
    shop.enter(&["kubectl delete crd toys.shop.example.org"]).await?;

    let planned = shop.planned(recover).await?;
    let has = |name: &str| planned.iter().any(|one| one == name);
    ensure!(has("CustomResourceDefinition/toys.shop.example.org") && !has("Job/report-1"), "{planned:?}");
    let plan = shop.stdout(recover).await?;
    ensure!(plan.contains("--yes"), "{plan}");
    for (snapshot, object) in [
        ("recover-definition-is-needed", "CustomResourceDefinition toys.shop.example.org:"),
        ("recover-job-had-finished", "Job shop/report-1:"),
    ] {
        let line = plan.lines().find(|line| line.contains(object)).with_context(|| plan.clone())?;
        assert_wording_with(snapshot, line, &[(r"report-1-\w+", "[POD]")]);
    }
    ensure!(
        shop.enter(&["kubectl get namespace shop --ignore-not-found -o name"]).await?.is_empty(),
        "a plan changed something"
    );
    let approve = format!("{} --bind-volumes", typed("recover").join("\n"));
    println!("{}", shop.enter(&[OPENED, &approve]).await?);
    see_shop(&shop, &before).await?;
    ensure!(shop.planned(recover).await?.is_empty(), "something is left to recover");
    assert_wording("recover-nothing-to-do", last_line(&shop.stdout(&approve).await?));
    assert_wording("diff-no-difference", &shop.enter(&[OPENED, "kubectl lifeboat diff -n shop"]).await?);
    masters.bed.shutdown().await
}

#[tokio::test]
async fn an_opened_backup_leaves_nothing_whether_it_is_killed_or_closed() -> Result<()> {
    let masters = start(with_api("recover-closed", 1, EtcdLine::V3_6)?).await?;
    let shop = Shop { masters: &masters, node: &masters.nodes()[0] };
    shop.back_up().await?;
    for signal in ["KILL", "INT"] {
        shop.open().await?;
        shop.enter(&[&format!("kill -{signal} $(cat open.pid)")]).await?;
        shop.see_nothing_left().await?;
    }
    shop.until("the command to exit", "pgrep -fc '[b]ackup open' || true", "0").await?;
    let log = std::fs::read_to_string(shop.node.path("/root/open.log"))?;
    assert_wording("open-closed", last_line(&log));
    masters.bed.shutdown().await
}

async fn see_shop(shop: &Shop<'_>, before: &[Value; 2]) -> Result<()> {
    let all = "kubectl -n shop get deploy/web svc/web cm/settings secret/payment pvc/data cronjob/report toy/bear -o \
               name | wc -l";
    ensure!(shop.enter(&[all]).await?.trim() == "7", "something is missing");
    ensure!(shop.enter(&["kubectl -n shop get jobs -o name"]).await?.is_empty(), "a run that had ended runs again");
    let [service, toy] = before;
    let now = [shop.object("service/web").await?, shop.object("toy/bear").await?];
    ensure!(now[0]["spec"] == service["spec"], "{} instead of {}", now[0], service);
    ensure!(
        now[1]["spec"] == toy["spec"] && now[1]["metadata"]["finalizers"] == toy["metadata"]["finalizers"],
        "{}",
        now[1]
    );
    // A reference to the uid of before would have the settings deleted.
    let settings = shop.object("cm/settings").await?;
    let owners = settings["metadata"]["ownerReferences"].as_array().context("no owners")?;
    let uids: Vec<&Value> = owners.iter().map(|owner| &owner["uid"]).collect();
    let deployment = shop.object("deploy/web").await?;
    ensure!(uids == [&now[1]["metadata"]["uid"], &deployment["metadata"]["uid"]], "{settings}");
    shop.enter(&["kubectl -n shop wait --for=jsonpath='{.status.phase}'=Bound pvc/data --timeout=60s"]).await?;
    Ok(())
}

#[tokio::test]
async fn an_opened_backup_shows_encrypted_secrets_only_to_its_reader_and_takes_no_writes() -> Result<()> {
    let masters = start(with_api("recover-reader", 1, EtcdLine::V3_6)?).await?;
    let shop = Shop { masters: &masters, node: &masters.nodes()[0] };
    shop.encrypt_at_rest().await?;
    shop.enter(&[
        "kubectl create namespace shop",
        "kubectl -n shop create secret generic payment --from-literal=key=secret",
    ])
    .await?;
    shop.apply(CALLING).await?;
    shop.back_up().await?;
    shop.open().await?;
    let read = "kubectl --kubeconfig $LIFEBOAT_OPENED -n shop get secret payment -o jsonpath='{.data.key}'";
    ensure!(shop.enter(&[OPENED, read]).await? == "c2VjcmV0", "the Secret cannot be read");
    let write = "kubectl --kubeconfig $LIFEBOAT_OPENED delete namespace shop 2>&1 || true";
    let said = shop.enter(&[OPENED, write]).await?;
    ensure!(said.contains("cannot delete resource"), "{said}");
    // Nothing that the cluster knows opens the copy.
    let foreign = "kubectl --server=$(grep -o 'https://127[^ ]*' $LIFEBOAT_OPENED) --insecure-skip-tls-verify get ns \
                   2>&1 || true";
    let said = shop.enter(&[OPENED, foreign]).await?;
    ensure!(said.contains("Unauthorized") || said.contains("must be logged in"), "{said}");
    masters.bed.shutdown().await
}
