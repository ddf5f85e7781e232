//! `kubectl lifeboat diff` and `recover` in a cluster where webhooks, quotas and controllers have a say.

use anyhow::{Context, Result, ensure};
use lifeboat_e2e::cluster::{ClusterSetup, TestCluster};
use lifeboat_e2e::plugin_user::{PluginUser, register_agents};
use lifeboat_e2e::shared::SharedCluster::Exclusive;
use lifeboat_e2e::steps::{LIMIT, ensure_names, line_naming};
use lifeboat_e2e::wait::eventually;
use lifeboat_e2e::wording::{assert_wording, assert_wording_with, last_line};
use lifeboat_testbed::{KubeletFront, WebhookServer};
use serde_json::{Value, json};
use tokio::process::Child;

use super::{delete_namespace, kubectl};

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

/// An opened backup of the shop. The cluster is the test's own, because the webhook ends with the test.
struct OpenedShop {
    /// The arguments that name the namespace and the opened backup.
    from: String,
    kubeconfig: String,
    _open: Child,
    webhooks: WebhookServer,
    _kubelets: Vec<KubeletFront>,
    cluster: TestCluster,
}

impl OpenedShop {
    async fn start(name: &str) -> Result<Self> {
        let cluster = TestCluster::start(ClusterSetup::restorable(name, 1)).await?;
        let (kubelets, webhooks) = (register_agents(&cluster).await?, cluster.bed.webhook_server(answer_review).await?);
        apply_text(&cluster, &CONVERTING_SHOP.replace("CLIENT", &webhooks.client_config.to_string())).await?;
        // The bear stays stored as v2, the doll is stored as v1.
        let stores =
            |at: u8| json!({"op": "replace", "path": format!("/spec/versions/{at}/storage"), "value": at == 0});
        let patch = json!([stores(0), stores(1)]);
        kubectl(&cluster, &format!("patch crd toys.shop.example.org --type=json -p {patch}")).await?;
        let owner = json!({"apiVersion": "shop.example.org/v2", "kind": "Toy", "name": "bear", "controller": true,
            "uid": field(&cluster, "toy/bear", ".metadata.uid").await?});
        apply_text(&cluster, &OF_THE_TOY.replace("OWNER", &owner.to_string())).await?;
        kubectl(&cluster, "-n shop wait --for=jsonpath={.status.phase}=Bound pvc/data --timeout=100s").await?;
        cluster.create_location("plain").await?;
        cluster.back_up("before", "plain").await?;
        let (open, kubeconfig) = PluginUser::new(&cluster, cluster.bed.kubeconfig())?.open(&["before"]).await?;
        let from = format!("-n shop --opened {kubeconfig}");
        Ok(Self { from, kubeconfig, _open: open, webhooks, _kubelets: kubelets, cluster })
    }

    fn admin(&self) -> Result<PluginUser<'_>> {
        PluginUser::new(&self.cluster, self.cluster.bed.kubeconfig())
    }
}

#[tokio::test]
async fn recover_pins_the_backup_before_it_tries_to_open_it() -> Result<()> {
    let name = "pinfirst";
    let cluster = Exclusive.attach(name).await?;
    cluster.create_location(name).await?;
    cluster.back_up(name, name).await?;
    let admin = PluginUser::new(&cluster, cluster.bed.kubeconfig())?;
    admin
        .lifeboat("recover pinfirst cm/a --identity no-such-file", 2, &["kubectl lifeboat backup unpin pinfirst"])
        .await?;
    cluster.wait_true("etcdb", name, "Pinned").await?;
    cluster.shutdown().await
}

#[tokio::test]
async fn diff_shows_what_is_asked_for_even_of_converted_kinds() -> Result<()> {
    let shop = OpenedShop::start("toy-diff").await?;
    let (admin, from) = (shop.admin()?, &shop.from);
    let read = ["--kubeconfig", &shop.kubeconfig, "-n", "shop", "get", "toys.v1.shop.example.org/doll", "-o", "yaml"];
    admin.kubectl(&read).await?.ended(0, &["fur: red"])?;
    let diff = async |what: &str| admin.lifeboat(&format!("diff {from} {what} -o json"), 0, &[]).await?.json();
    ensure!(diff("crd/toys.shop.example.org toy/bear toy/doll").await? == json!([]));
    for line in [
        r#"-n shop patch toy/bear --type=merge -p {"coat":"white"}"#,
        "-n shop set image deploy/web web=nginx:2",
        "-n shop create configmap later",
        "-n shop label configmap later app=web",
    ] {
        kubectl(&shop.cluster, line).await?;
    }
    admin.lifeboat(&format!("diff {from}"), 0, &[r#"coat: "brown" -> "white""#]).await?;
    admin
        .lifeboat(&format!("diff {from} deploy/web"), 0, &[r#"containers[web].image: "nginx:1" -> "nginx:2""#])
        .await?;
    let added = json!([{"group": "", "kind": "ConfigMap", "namespace": "shop", "name": "later", "change": "Added"}]);
    for what in ["-l app=web", "cm/later"] {
        ensure!(diff(what).await? == added, "{what}");
    }
    admin.lifeboat(&format!("diff {from} cm/never"), 1, &["ConfigMap shop/never"]).await?;
    admin.lifeboat(&format!("diff {from} lease/a"), 2, &["Lease", "kubectl lifeboat backup open"]).await?;
    Ok(())
}

/// Waits until the API server refuses to create such an object with this message, or accepts it.
async fn wait_admission(cluster: &TestCluster, object: &str, refusal: Option<&str>) -> Result<()> {
    eventually(object, LIMIT, async || {
        match (kubectl(cluster, &format!("-n shop create {object} probe --dry-run=server")).await, refusal) {
            (Err(error), Some(expected)) if format!("{error:#}").contains(expected) => Ok(Some(())),
            (Ok(_), None) => Ok(Some(())),
            (answer, _) => Err(answer),
        }
    })
    .await
}

#[tokio::test]
async fn refused_objects_hold_up_no_others_and_are_recovered_by_a_second_run() -> Result<()> {
    let shop = OpenedShop::start("toy-refusals").await?;
    let (cluster, admin, from) = (&shop.cluster, shop.admin()?, &shop.from);
    delete_namespace(cluster, "shop").await?;
    kubectl(cluster, "delete crd/toys.shop.example.org pv/data").await?;
    apply_text(cluster, &STRICT_SHOP.replace("CLIENT", &shop.webhooks.client_config.to_string())).await?;
    wait_admission(cluster, "configmap", Some("Fridays")).await?;
    wait_admission(cluster, "secret generic", Some("exceeded quota")).await?;

    let printed = admin.lifeboat(&format!("recover {from} -o json"), 0, &[]).await?;
    ensure!(printed.json()?["kind"] == "List");
    assert_wording("recover_output_holds_secrets", line_naming(&printed.err, "Secrets")?);
    ensure_names(&printed.err, &["left out"])?;
    let recover = format!("recover {from} --approve");
    let said = admin.lifeboat(&recover, 1, &[]).await?.out;
    ensure!(said.lines().any(|line| line.contains("Namespace shop") && line.contains("--replace")), "{said}");
    assert_wording_with("recover_partly_done", last_line(&said), &[(r"\d+", "[N]")]);
    ensure_names(line_naming(&said, "cannot be made on Fridays")?, &["ConfigMap shop/settings"])?;
    ensure_names(line_naming(&said, "exceeded quota: tight")?, &["Secret shop/payment"])?;
    let coats = field(cluster, "toys.v2.shop.example.org", ".items[*].coat").await?;
    ensure!(coats == "brown red", "the toys have the coats {coats:?}");
    let owner = field(cluster, "pvc/data", ".metadata.ownerReferences[*].uid").await?;
    ensure!(owner == field(cluster, "toy/bear", ".metadata.uid").await?, "the claim has the owner {owner:?}");

    kubectl(cluster, "-n shop delete quota/tight validatingwebhookconfiguration/strict").await?;
    wait_admission(cluster, "configmap", None).await?;
    wait_admission(cluster, "secret generic", None).await?;
    let planned = async |flags: &str| -> Result<Vec<Value>> {
        let list = admin.lifeboat(&format!("recover {from} {flags} -o json"), 0, &[]).await?.json()?;
        Ok(list["items"].as_array().context("no list")?.iter().map(|item| item["metadata"]["name"].clone()).collect())
    };
    let rest = planned("").await?;
    ensure!(rest.len() == 2 && rest.contains(&json!("settings")) && rest.contains(&json!("payment")), "{rest:?}");
    admin.lifeboat(&recover, 0, &[]).await?;
    ensure!(planned("--replace").await? == ["shop"]);
    admin.lifeboat(&format!("{recover} --replace"), 0, &[]).await?;
    ensure!(field(cluster, "ns/shop", ".metadata.labels.team").await? == "toys");
    ensure!(planned("--replace").await?.is_empty());
    Ok(())
}

/// A user who may not list the Services of other namespaces learns from refusals what they have taken.
#[tokio::test]
async fn a_namespace_admin_recovers_a_service_with_the_ports_that_are_still_free() -> Result<()> {
    let shop = OpenedShop::start("toy-admin").await?;
    let (cluster, from) = (&shop.cluster, &shop.from);
    let jo = PluginUser::account(cluster, "jo", None).await?;
    let address = field(cluster, "service/web", ".spec.clusterIP").await?;
    let account = format!("--serviceaccount={}:jo", cluster.namespace);
    kubectl(cluster, &format!("-n shop create rolebinding jo --clusterrole=admin {account}")).await?;
    kubectl(cluster, "-n shop delete service web").await?;
    let other = json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "other", "namespace": "default"},
        "spec": {"type": "NodePort", "clusterIP": address, "ports": [{"port": 80, "nodePort": 30081}]}});
    apply_text(cluster, &other.to_string()).await?;
    let said = jo.lifeboat(&format!("recover {from} service/web --approve"), 0, &[&address, "30081"]).await?;
    // A remark on a missing permission would name its verb.
    ensure!(!said.out.contains("list "), "{}", said.out);
    ensure!(field(cluster, "svc/web", ".spec.ports[0].nodePort").await? == "30080");
    // With JSON, the only other output is the remark on what this user may not list.
    let remarks = jo.lifeboat(&format!("diff {from} -o json"), 0, &[]).await?.err;
    ensure!(remarks.lines().count() == 1 && !remarks.contains("nodes"), "{remarks}");
    ensure_names(&remarks, &["toys.shop.example.org"])
}
