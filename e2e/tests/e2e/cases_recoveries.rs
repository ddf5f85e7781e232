//! EtcdRecoveries on real components, beginning with the example: who may write one, what its account may do, and that
//! it writes only what was approved, once. And `diff` and `recover` where webhooks, quotas and controllers have a say.

use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use lifeboat_e2e::cluster::{ClusterSetup, TestCluster, condition, is_condition};
use lifeboat_e2e::kstatus::{Kstatus, kstatus};
use lifeboat_e2e::manifests::backup;
use lifeboat_e2e::plugin_user::{PluginUser, register_agents};
use lifeboat_e2e::stock_tools::run;
use lifeboat_e2e::wait::eventually;
use lifeboat_testbed::TestbedOptions;
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, BufReader};

const EXAMPLE: &str = include_str!("../../../examples/recovery.yaml");
/// The one that the example names.
const BACKUP: &str = "every-six-hours-20261124060000";
const LIMIT: Duration = Duration::from_secs(240);

async fn kubectl(cluster: &TestCluster, line: &str) -> Result<String> {
    cluster.kubectl(&line.split(' ').collect::<Vec<_>>()).await
}

async fn apply_example(cluster: &TestCluster, approval: &Value) -> Result<String> {
    let text = EXAMPLE.replace("# approval: plan-0123456789", &format!("approval: {approval}"));
    cluster.bed.kubectl_with_input(&["apply", "-f", "-"], &text).await
}

async fn change(cluster: &TestCluster, spec: Value) -> Result<String> {
    cluster.kubectl(&["patch", "etcdrec", "shop", "--type=merge", "-p", &json!({"spec": spec}).to_string()]).await
}

/// Waits until nobody works on it, and gives its code. `words` are somewhere in its status.
async fn expect(cluster: &TestCluster, reason: &str, words: &str) -> Result<Value> {
    let is_at_rest = |found: &Value| {
        found["status"]["observedGeneration"] == found["metadata"]["generation"]
            && found["status"]["assignment"].is_null()
            && condition(found, "Ready").is_some_and(|ready| ready["reason"] != "Pending")
    };
    let found = cluster.wait_for("etcdrec", "shop", LIMIT, is_at_rest).await?;
    let (ready, status) = (condition(&found, "Ready").unwrap(), &found["status"]);
    println!("{}\n  {}\n  {}", ready["message"], status["plan"]["lines"], status["outcome"]["lines"]);
    let health = match reason {
        "Succeeded" => Kstatus::Current,
        "AwaitingApproval" => Kstatus::InProgress,
        _ => Kstatus::Failed,
    };
    let text = status.to_string();
    ensure!(ready["reason"] == reason && kstatus(&found) == health && text.contains(words), "{status:#}");
    ensure!(!text.contains("c2VjcmV0"), "the status shows a Secret");
    Ok(status["approvalCode"].clone())
}

async fn exists(cluster: &TestCluster, object: &str) -> Result<bool> {
    Ok(!kubectl(cluster, &format!("-n shop get {object} --ignore-not-found -o name")).await?.trim().is_empty())
}

/// A shop, a backup of it, and one that the Secret `key` opens.
async fn back_up_shop(cluster: &TestCluster) -> Result<()> {
    let key = run("age-keygen", &[]).await?;
    let word = |start: &str| key.split_whitespace().find(|word| word.starts_with(start)).context("no key");
    for line in [
        "create namespace shop",
        "-n shop create secret generic payment --from-literal=key=secret",
        "-n shop create configmap settings --from-literal=a=1",
        "-n shop create deployment web --image=nginx",
        "-n shop create ingress web --rule=/=web:80",
        &format!("create secret generic key --from-literal=age={}", word("AGE-SECRET-KEY-")?),
    ] {
        kubectl(cluster, line).await?;
    }
    let mut objects = cluster.s3_objects("sealed", "sealed").all();
    objects["items"][2]["spec"]["encryption"] = json!({"recipients": [word("age1")?]});
    cluster.apply(&objects).await?;
    cluster.create_location("plain").await?;
    for (name, location) in [(BACKUP, "plain"), ("sealed", "sealed")] {
        cluster.apply(&backup(name, location)).await?;
        cluster.wait_for("etcdb", name, LIMIT, |found| is_condition(found, "Complete", "True")).await?;
    }
    Ok(())
}

#[tokio::test]
async fn objects_come_back_once_with_the_rights_of_the_account() -> Result<()> {
    let (bed, namespace) = (TestbedOptions { masters: 1, ..TestbedOptions::default() }, "lifeboat".to_owned());
    let setup = ClusterSetup { restores: true, bed, namespace, ..ClusterSetup::named("recovery") };
    let mut cluster = TestCluster::start(setup).await?;
    back_up_shop(&cluster).await?;
    a_namespace_comes_back_as_far_as_the_account_may(&cluster).await?;
    only_the_approved_plan_runs_and_only_once(&mut cluster).await?;
    an_encrypted_backup_needs_its_key(&cluster).await?;
    whoever_writes_it_needs_every_right_that_it_uses(&cluster).await?;
    cluster.shutdown().await
}

async fn a_namespace_comes_back_as_far_as_the_account_may(cluster: &TestCluster) -> Result<()> {
    kubectl(cluster, "delete namespace shop --wait=false").await?;
    eventually("the namespace to go", LIMIT, async || anyhow::Ok((!exists(cluster, "ns/shop").await?).then_some(())))
        .await?;
    apply_example(cluster, &json!("")).await?;
    expect(cluster, "CredentialsMissing", "recovery.serviceAccounts").await?;
    cluster.wait_for("etcdb", BACKUP, LIMIT, |found| is_condition(found, "Pinned", "True")).await?;
    let chart = cluster.render(&["--set", "recovery.serviceAccounts={shop-recovery}"]).await?;
    let role = chart.iter().find(|object| object["kind"] == "Role" && object["metadata"]["name"] == "lifeboat-agent");
    cluster.apply(role.context("no role")?).await?;
    change(cluster, json!({"attempt": 2})).await?;
    let code = expect(cluster, "AwaitingApproval", "create   Secret shop/payment").await?;
    ensure!(!exists(cluster, "ns/shop").await?, "a plan changed something");
    apply_example(cluster, &code).await?;
    expect(cluster, "RecoveryFailed", "Ingress shop/web: missing right: create ingresses").await?;
    ensure!(exists(cluster, "deploy/web").await? && !exists(cluster, "ingress/web").await?);
    ensure!(kubectl(cluster, "-n shop get secret payment -o jsonpath={.data.key}").await? == "c2VjcmV0");
    let events = kubectl(cluster, "get events --field-selector reason=BackupOpened").await?;
    ensure!(events.contains("EtcdRecovery shop reads it"), "{events}");
    Ok(())
}

async fn only_the_approved_plan_runs_and_only_once(cluster: &mut TestCluster) -> Result<()> {
    kubectl(cluster, "delete clusterrolebinding shop-recovery").await?;
    kubectl(cluster, "-n shop create rolebinding r --clusterrole=admin --serviceaccount=lifeboat:shop-recovery")
        .await?;
    change(cluster, json!({"attempt": 3})).await?;
    let code = expect(cluster, "AwaitingApproval", "1 object would come back").await?;
    kubectl(cluster, "-n shop delete configmap settings").await?;
    change(cluster, json!({"approval": code})).await?;
    let code = expect(cluster, "AwaitingApproval", "2 objects would come back").await?;
    ensure!(!exists(cluster, "ingress/web").await?, "a plan ran that nobody approved");

    // The agent is replaced in the middle.
    change(cluster, json!({"approval": code})).await?;
    cluster.wait_for("etcdrec", "shop", LIMIT, |found| found["status"]["execution"]["result"].is_null()).await?;
    cluster.start_agent(&cluster.node_names()[0]).await?;
    expect(cluster, "Succeeded", "2 objects came back").await?;

    kubectl(cluster, "-n shop delete configmap/settings ingress/web").await?;
    apply_example(cluster, &code).await?;
    expect(cluster, "Succeeded", "2 objects came back").await?;
    kubectl(cluster, "delete etcdrec shop").await?;
    apply_example(cluster, &code).await?;
    expect(cluster, "AwaitingApproval", "not the code of this plan").await?;
    ensure!(!exists(cluster, "configmap/settings").await?, "it ran again");
    Ok(())
}

async fn an_encrypted_backup_needs_its_key(cluster: &TestCluster) -> Result<()> {
    change(cluster, json!({"backupRef": {"name": "sealed"}, "selector": "a b"})).await?;
    expect(cluster, "CredentialsMissing", "spec.identitySecretRef").await?;
    change(cluster, json!({"identitySecretRef": {"name": "key", "key": "age"}})).await?;
    expect(cluster, "RecoveryFailed", "the selector cannot be used").await?;
    change(cluster, json!({"selector": null, "objects": ["cm/settings"]})).await?;
    let code = expect(cluster, "AwaitingApproval", "create   ConfigMap shop/settings").await?;
    change(cluster, json!({"approval": code})).await?;
    expect(cluster, "Succeeded", "1 object came back").await?;
    let left = std::fs::read_dir(cluster.bed.nodes()[0].path("/var/lib/lifeboat/opened"))?.count();
    ensure!(left == 0 && exists(cluster, "configmap/settings").await?);
    Ok(())
}

async fn whoever_writes_it_needs_every_right_that_it_uses(cluster: &TestCluster) -> Result<()> {
    let spec = cluster.get("etcdrec", "shop").await?.context("no recovery")?["spec"].take();
    let copy = json!({"apiVersion": "etcd.lifeboat.dev/v1alpha1", "kind": "EtcdRecovery",
        "metadata": {"name": "copy", "namespace": "lifeboat"}, "spec": spec});
    let create = ["create", "--as=jo", "--dry-run=server", "-f", "-"];
    let approve = r#"patch etcdrec shop --as=jo --dry-run=server --type=merge -p {"spec":{"approval":"x"}}"#;
    kubectl(cluster, "create role write --verb=get,create,patch --resource=etcdrecoveries").await?;
    kubectl(cluster, "create role act --verb=impersonate --resource=sa --resource-name=shop-recovery").await?;
    kubectl(cluster, "create role key --verb=get --resource=secrets --resource-name=key").await?;
    let grants = [
        ("--role=write", Some("needs verb \"open\"")),
        ("--clusterrole=lifeboat-backup-opener", Some("needs verb \"impersonate\"")),
        ("--role=act", Some("needs verb \"get\"")),
        ("--role=key", None),
    ];
    for (number, (role, refusal)) in grants.into_iter().enumerate() {
        kubectl(cluster, &format!("create rolebinding jo-{number} {role} --user=jo")).await?;
        eventually(role, Duration::from_secs(30), async || {
            let created = cluster.bed.kubectl_with_input(&create, &copy.to_string()).await;
            for answer in [created, kubectl(cluster, approve).await] {
                match (answer, refusal) {
                    (Err(error), Some(words)) if format!("{error:#}").contains(words) => {}
                    (Ok(_), None) => {}
                    (answer, _) => anyhow::bail!("{answer:?}"),
                }
            }
            Ok(Some(()))
        })
        .await?;
    }
    Ok(())
}

/// A shop whose toys are converted by a webhook: `fur` of v1 is `coat` of v2.
const CONVERTING_SHOP: &str = r#"
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: toys.shop.example.org}
spec:
  group: shop.example.org
  scope: Namespaced
  names: {kind: Toy, plural: toys, singular: toy}
  conversion: {strategy: Webhook, webhook: {conversionReviewVersions: [v1], clientConfig: CLIENT}}
  versions:
  - name: v1
    served: true
    storage: false
    schema: {openAPIV3Schema: {type: object, properties: {fur: {type: string}}}}
  - name: v2
    served: true
    storage: true
    schema: {openAPIV3Schema: {type: object, properties: {coat: {type: string}}}}
---
{apiVersion: v1, kind: Namespace, metadata: {name: shop, labels: {team: toys}}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: settings, namespace: shop, labels: {app: web}}}
---
{apiVersion: v1, kind: Secret, metadata: {name: payment, namespace: shop}, stringData: {key: secret}}
---
{apiVersion: v1, kind: Service, metadata: {name: web, namespace: shop},
  spec: {type: NodePort, ports: [{name: a, port: 80, nodePort: 30080}, {name: b, port: 81, nodePort: 30081}]}}
---
{apiVersion: shop.example.org/v2, kind: Toy, metadata: {name: bear, namespace: shop}, coat: brown}
"#;
/// What the toy's operator would make. A controller writes to the claim as soon as it exists.
const OF_THE_TOY: &str = r#"
apiVersion: v1
kind: PersistentVolume
metadata: {name: data}
spec: {capacity: {storage: 1Gi}, accessModes: [ReadWriteOnce], hostPath: {path: /tmp/volume}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data, namespace: shop, ownerReferences: [OWNER]}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: shop, ownerReferences: [OWNER]}
spec:
  selector: {matchLabels: {run: web}}
  template: {metadata: {labels: {run: web}}, spec: {containers: [{name: web, image: "nginx:1"}]}}
---
{apiVersion: shop.example.org/v2, kind: Toy, metadata: {name: doll, namespace: shop, ownerReferences: [OWNER]},
  coat: red}
"#;
/// The namespace as somebody made it anew, with no room for Secrets, and a webhook that refuses ConfigMaps.
const STRICT_SHOP: &str = r#"
apiVersion: v1
kind: Namespace
metadata: {name: shop}
---
{apiVersion: v1, kind: ResourceQuota, metadata: {name: tight, namespace: shop}, spec: {hard: {secrets: "0"}}}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: strict}
webhooks:
- name: strict.example.org
  sideEffects: None
  admissionReviewVersions: [v1]
  clientConfig: CLIENT
  namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: shop}}
  rules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [configmaps]}]
"#;

/// Converts toys, and admits nothing.
fn answer_review(request: &Value) -> Value {
    let Some(toys) = request["objects"].as_array() else {
        return json!({"allowed": false, "status": {"code": 403, "message": "settings cannot be made on Fridays"}});
    };
    let version = &request["desiredAPIVersion"];
    let (old, new) = if version == "shop.example.org/v2" { ("fur", "coat") } else { ("coat", "fur") };
    let convert =
        |toy: &Value| json!({"apiVersion": version, "kind": "Toy", "metadata": toy["metadata"], new: toy[old]});
    json!({"result": {"status": "Success"}, "convertedObjects": toys.iter().map(convert).collect::<Vec<_>>()})
}

/// Applies it until it is taken: a kind is served a moment after its definition.
async fn apply_text(cluster: &TestCluster, text: &str) -> Result<String> {
    let apply = async || cluster.bed.kubectl_with_input(&["apply", "-f", "-"], text).await.map(Some);
    eventually("objects to be taken", LIMIT, apply).await
}

async fn field(cluster: &TestCluster, object: &str, path: &str) -> Result<String> {
    kubectl(cluster, &format!("-n shop get {object} -o jsonpath={{{path}}}")).await
}

#[tokio::test]
async fn webhooks_quotas_and_controllers_have_their_say() -> Result<()> {
    let bed = TestbedOptions { masters: 1, ..TestbedOptions::default() };
    let cluster = TestCluster::start(ClusterSetup { restores: true, bed, ..ClusterSetup::named("webhooks") }).await?;
    let (_kubelets, webhooks) = (register_agents(&cluster).await?, cluster.bed.webhook_server(answer_review).await?);
    let client = webhooks.client_config.to_string();
    apply_text(&cluster, &CONVERTING_SHOP.replace("CLIENT", &client)).await?;
    // The bear stays stored as v2, the doll is stored as v1.
    let stores = |at: u8| json!({"op": "replace", "path": format!("/spec/versions/{at}/storage"), "value": at == 0});
    kubectl(&cluster, &format!("patch crd toys.shop.example.org --type=json -p {}", json!([stores(0), stores(1)])))
        .await?;
    let owner = json!({"apiVersion": "shop.example.org/v2", "kind": "Toy", "name": "bear", "controller": true,
        "uid": field(&cluster, "toy/bear", ".metadata.uid").await?});
    apply_text(&cluster, &OF_THE_TOY.replace("OWNER", &owner.to_string())).await?;
    kubectl(&cluster, "-n shop wait --for=jsonpath={.status.phase}=Bound pvc/data --timeout=60s").await?;
    cluster.create_location("plain").await?;
    cluster.apply(&backup("before", "plain")).await?;
    cluster.wait_for("etcdb", "before", LIMIT, |found| is_condition(found, "Complete", "True")).await?;

    let admin = PluginUser::new(&cluster, cluster.bed.kubeconfig())?;
    admin.lifeboat("recover before cm/a --identity no-such-file", 2, &["before is pinned now"]).await?;
    let mut open = admin.command(&["lifeboat", "open", "before"]).stdout(Stdio::piped()).spawn()?;
    let mut lines = BufReader::new(open.stdout.take().context("no output")?).lines();
    let opened = loop {
        let line = lines.next_line().await?.context("it was not opened")?;
        if let Some((_, path)) = line.split_once("LIFEBOAT_OPENED=") {
            break path.to_owned();
        }
    };
    let read = ["--kubeconfig", &opened, "-n", "shop", "get", "toys.v1.shop.example.org/doll", "-o", "yaml"];
    admin.kubectl(&read).await?.ended(0, &["fur: red"])?;
    let from = format!("-n shop --opened {opened}");
    diff_shows_what_is_asked_for(&cluster, &admin, &from).await?;
    refusals_hold_up_nothing_else(&cluster, &admin, &from, &client).await?;
    a_namespace_admin_keeps_what_is_free(&cluster, &from).await?;
    open.kill().await?;
    cluster.shutdown().await
}

async fn diff_shows_what_is_asked_for(cluster: &TestCluster, admin: &PluginUser<'_>, from: &str) -> Result<()> {
    admin
        .lifeboat(&format!("diff {from} crd/toys.shop.example.org toy/bear toy/doll"), 0, &["Nothing differs"])
        .await?;
    for line in [
        r#"-n shop patch toy/bear --type=merge -p {"coat":"white"}"#,
        "-n shop set image deploy/web web=nginx:2",
        "-n shop create configmap later",
        "-n shop label configmap later app=web",
    ] {
        kubectl(cluster, line).await?;
    }
    for (what, code, words) in [
        ("", 0, r#"coat: "brown" -> "white""#),
        ("deploy/web", 0, r#"containers[web].image: "nginx:1" -> "nginx:2""#),
        ("-l app=web", 0, "added    ConfigMap shop/later"),
        ("cm/later", 0, "added    ConfigMap shop/later"),
        ("cm/never", 1, "there is no ConfigMap shop/never"),
        ("lease/a", 2, "is not compared or taken back"),
    ] {
        admin.lifeboat(&format!("diff {from} {what}"), code, &[words]).await?;
    }
    Ok(())
}

async fn refusals_hold_up_nothing_else(
    cluster: &TestCluster,
    admin: &PluginUser<'_>,
    from: &str,
    client: &str,
) -> Result<()> {
    kubectl(cluster, "delete namespace shop --wait=false").await?;
    eventually("the namespace to go", LIMIT, async || anyhow::Ok((!exists(cluster, "ns/shop").await?).then_some(())))
        .await?;
    kubectl(cluster, "delete crd/toys.shop.example.org pv/data").await?;
    apply_text(cluster, &STRICT_SHOP.replace("CLIENT", client)).await?;
    let await_refusal = async |object: &str, refusal: Option<&str>| {
        eventually(object, LIMIT, async || {
            match (kubectl(cluster, &format!("-n shop create {object} probe --dry-run=server")).await, refusal) {
                (Err(error), Some(words)) if format!("{error:#}").contains(words) => Ok(Some(())),
                (Ok(_), None) => Ok(Some(())),
                (answer, _) => Err(answer),
            }
        })
        .await
    };
    await_refusal("configmap", Some("Fridays")).await?;
    await_refusal("secret generic", Some("exceeded quota")).await?;

    let printed = admin.lifeboat(&format!("recover {from} -o json"), 0, &["values of Secrets", "left out"]).await?;
    ensure!(printed.json()?["kind"] == "List");
    let recover = format!("recover {from} --approve");
    let said = admin.lifeboat(&recover, 1, &["leave    Namespace shop", "type the same command again"]).await?.out;
    let failed: Vec<&str> = said.lines().filter(|line| line.starts_with("FAILED")).collect();
    let [settings, payment] = failed[..] else { anyhow::bail!("{said}") };
    ensure!(settings.contains("ConfigMap shop/settings") && settings.contains("cannot be made on Fridays"), "{said}");
    ensure!(payment.contains("Secret shop/payment") && payment.contains("exceeded quota: tight"), "{said}");
    let coats = field(cluster, "toys.v2.shop.example.org", ".items[*].coat").await?;
    ensure!(coats == "brown red", "the toys have the coats {coats:?}");
    let owner = field(cluster, "pvc/data", ".metadata.ownerReferences[*].uid").await?;
    ensure!(owner == field(cluster, "toy/bear", ".metadata.uid").await?, "the claim has the owner {owner:?}");

    kubectl(cluster, "-n shop delete quota/tight validatingwebhookconfiguration/strict").await?;
    await_refusal("configmap", None).await?;
    await_refusal("secret generic", None).await?;
    admin.lifeboat(&recover, 0, &["2 objects are now as in the backup"]).await?;
    admin.lifeboat(&format!("{recover} --replace"), 0, &["1 object is now as in the backup"]).await?;
    ensure!(field(cluster, "ns/shop", ".metadata.labels.team").await? == "toys");
    admin.lifeboat(&format!("{recover} --replace"), 0, &["There is nothing to do."]).await.map(drop)
}

/// Who may not list the Services of other namespaces learns from refusals what they have taken.
async fn a_namespace_admin_keeps_what_is_free(cluster: &TestCluster, from: &str) -> Result<()> {
    let jo = PluginUser::account(cluster, "jo", None).await?;
    let address = field(cluster, "service/web", ".spec.clusterIP").await?;
    for line in [
        &format!("-n shop create rolebinding jo --clusterrole=admin --serviceaccount={}:jo", cluster.namespace),
        "-n shop delete service web",
    ] {
        kubectl(cluster, line).await?;
    }
    let other = json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "other", "namespace": "default"},
        "spec": {"type": "NodePort", "clusterIP": address, "ports": [{"port": 80, "nodePort": 30081}]}});
    apply_text(cluster, &other.to_string()).await?;
    let lost = [format!("another Service has {address} now"), "another Service has 30081 now".to_owned()];
    let said = jo.lifeboat(&format!("recover {from} service/web --approve"), 0, &[&lost[0], &lost[1]]).await?;
    ensure!(
        !said.out.contains("missing right") && field(cluster, "svc/web", ".spec.ports[0].nodePort").await? == "30080"
    );
    let said = jo.lifeboat(&format!("diff {from}"), 0, &["toys.shop.example.org"]).await?;
    ensure!(said.out.matches("missing right").count() == 1 && !said.out.contains("nodes"), "{}", said.out);
    Ok(())
}
