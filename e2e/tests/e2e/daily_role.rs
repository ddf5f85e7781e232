//! The role `lifeboat-daily` on a real API server: what it allows, and what RBAC and its admission policy refuse.

use anyhow::{Result, bail, ensure};
use lifeboat_e2e::cluster::TestCluster;
use lifeboat_e2e::manifests::{backup, schedule};
use lifeboat_e2e::plugin_user::PluginUser;
use lifeboat_e2e::shared::SharedCluster::{Exclusive, Plain};
use lifeboat_e2e::steps::{LIMIT, ensure_names, manual_schedule, text, with};
use lifeboat_e2e::wait::eventually;
use serde_json::{Value, json};

const DAILY: &str = "--clusterrole=lifeboat-daily";
/// Every refusal by the role's policy contains its name.
const POLICY: &str = "lifeboat-daily-work";
const BACKUP_ID: &str = "20261123-080000-a29cac7e";

/// kubectl as another user, by impersonation.
struct User<'c> {
    cluster: &'c TestCluster,
    name: &'static str,
}

impl<'c> User<'c> {
    async fn daily(cluster: &'c TestCluster, name: &'static str) -> Result<Self> {
        let user = Self { cluster, name };
        user.bind(DAILY, &["create", "etcdrestores"]).await?;
        Ok(user)
    }

    /// Binds a role, and waits until the user has `permission`, which that role grants.
    async fn bind(&self, role: &str, permission: &[&str]) -> Result<()> {
        let binding = format!("{}-{}", self.name, rand::random::<u32>());
        self.cluster.kubectl(&["create", "rolebinding", &binding, role, "--user", self.name]).await?;
        let question = [&["auth", "can-i"][..], permission].concat();
        eventually(&format!("{role} to take effect"), LIMIT, async || self.kubectl(&question).await.map(Some)).await?;
        Ok(())
    }

    async fn kubectl(&self, args: &[&str]) -> Result<String> {
        self.cluster.kubectl(&[&["--as", self.name][..], args].concat()).await
    }

    async fn create(&self, object: &Value) -> Result<String> {
        let args = ["-n", self.cluster.namespace.as_str(), "--as", self.name, "create", "--validate=false", "-f", "-"];
        self.cluster.bed.kubectl_with_input(&args, &object.to_string()).await
    }

    /// Patches the object that has the user's name.
    async fn patch(&self, resource: &str, patch: &Value) -> Result<String> {
        self.kubectl(&["patch", resource, self.name, "--type=merge", "-p", &patch.to_string()]).await
    }

    async fn annotate(&self, resource: &str, key: &str, value: Option<&str>) -> Result<String> {
        self.patch(resource, &json!({"metadata": {"annotations": annotation(key, value)}})).await
    }
}

fn annotation(key: &str, value: Option<&str>) -> Value {
    json!({format!("etcd.lifeboat.dev/{key}"): value})
}

fn restore(name: &str) -> Value {
    json!({"apiVersion": "etcd.lifeboat.dev/v1alpha1", "kind": "EtcdRestore", "metadata": {"name": name},
        "spec": {"cluster": {"from": {"backupRef": {"name": name}}}}})
}

/// Expects a refusal that contains all of `names`.
fn refused(outcome: Result<String>, names: &[&str]) -> Result<()> {
    match outcome {
        Ok(output) => bail!("allowed, but expected a refusal with {names:?}: {output}"),
        Err(error) => ensure_names(&format!("{error:#}"), names),
    }
}

#[tokio::test]
async fn a_backup_can_be_created_and_pinned_but_not_deleted_or_forged() -> Result<()> {
    let name = "dailybackup";
    let cluster = Plain.attach(name).await?;
    let user = User::daily(&cluster, name).await?;
    user.create(&backup(name, "nowhere")).await?;

    let mut forbidden = vec![
        ("labels", json!({"etcd.lifeboat.dev/schedule": name})),
        ("ownerReferences", json!([{"apiVersion": "v1", "kind": "ConfigMap", "name": name, "uid": "1"}])),
        ("finalizers", json!(["example.org/keep"])),
    ];
    for key in ["delete-archive", "imported", "record", "slot"] {
        forbidden.push(("annotations", annotation(key, Some(BACKUP_ID))));
    }
    for (field, value) in forbidden {
        let forged = with(backup("dailybackup-forged", "nowhere"), &format!("metadata.{field}"), value.clone());
        refused(user.create(&forged).await, &[POLICY])?;
        refused(user.patch("etcdb", &with(json!({}), &format!("metadata.{field}"), value)).await, &[POLICY])?;
    }
    for reserved in ["dailybackup-20990101000000", "dailybackup-20990101000000-1", "safety-dailybackup", BACKUP_ID] {
        refused(user.create(&backup(reserved, "nowhere")).await, &[POLICY])?;
    }

    // An empty value removes a pin that only the location knows of.
    refused(user.annotate("etcdb", "pin", Some("")).await, &[POLICY])?;
    user.annotate("etcdb", "pin", Some("audit")).await?;
    for value in [None, Some(""), Some("another reason")] {
        refused(user.annotate("etcdb", "pin", value).await, &[POLICY])?;
    }
    let permit = format!("{} 2026-11-23T08:00:00Z {name}", "0".repeat(64));
    refused(user.annotate("etcdb", "open", Some(&permit)).await, &["denied request"])?;
    refused(user.kubectl(&["delete", "etcdb", name]).await, &["cannot delete"])?;
    ensure!(cluster.object("etcdb", name).await?["metadata"]["annotations"]["etcd.lifeboat.dev/pin"] == "audit");
    cluster.shutdown().await
}

#[tokio::test]
async fn a_schedule_can_be_paused_and_resumed_but_not_changed() -> Result<()> {
    let name = "dailyschedule";
    let cluster = Plain.attach(name).await?;
    let user = User::daily(&cluster, name).await?;
    cluster.apply(&with(schedule(name, "@yearly", "nowhere"), "spec.startingDeadlineSeconds", json!(60))).await?;
    for suspend in [true, false] {
        user.patch("etcdbs", &json!({"spec": {"suspend": suspend}})).await?;
        ensure!(cluster.object("etcdbs", name).await?["spec"]["suspend"] == suspend);
    }
    for spec in [
        json!({"suspend": true, "retention": {"keepLast": 1}}),
        json!({"adoptArchives": true}),
        json!({"startingDeadlineSeconds": null}),
        json!({"template": {"spec": {"locationRef": {"name": "other"}}}}),
    ] {
        refused(user.patch("etcdbs", &json!({"spec": spec})).await, &[POLICY])?;
    }
    refused(user.annotate("etcdbs", "reapplied-generation", Some("1")).await, &[POLICY])?;
    refused(user.create(&schedule("dailyschedule-new", "@yearly", "nowhere")).await, &["cannot create"])?;
    refused(user.create(&cluster.s3_objects(name, name).location()).await, &["cannot create"])?;
    cluster.shutdown().await
}

#[tokio::test]
async fn a_restore_can_be_planned_but_not_started_or_given_a_foreign_key() -> Result<()> {
    let name = "dailyrestore";
    let cluster = Plain.attach(name).await?;
    let user = User::daily(&cluster, name).await?;
    let with_secret = with(
        restore("dailyrestore-key"),
        "spec.cluster.decryption",
        json!({"identitySecretRef": {"name": name, "key": "key.txt"}}),
    );
    refused(user.create(&with_secret).await, &[POLICY, "secrets"])?;
    let with_file = with(restore(name), "spec.cluster.decryption", json!({"hostFile": "/root/key.txt"}));
    refused(user.create(&with_file).await, &[POLICY, "hostFile"])?;
    refused(user.create(&with(restore(name), "spec.approval", json!("3f9a-0c71"))).await, &["spec.approval"])?;
    for key in ["trust", "allow-other-cluster", "recreated"] {
        let annotated = with(restore(name), "metadata.annotations", annotation(key, Some("x")));
        refused(user.create(&annotated).await, &[POLICY, key])?;
    }

    user.create(&restore(name)).await?;
    refused(user.patch("etcdr", &json!({"spec": {"cancel": true}})).await, &["cannot patch"])?;
    refused(user.kubectl(&["delete", "etcdr", name]).await, &["cannot delete"])?;

    cluster.kubectl(&["create", "role", name, "--verb=get", "--resource=secrets", "--resource-name", name]).await?;
    user.bind("--role=dailyrestore", &["get", "secrets/dailyrestore"]).await?;
    user.create(&with_secret).await?;
    cluster.shutdown().await
}

#[tokio::test]
async fn the_policy_does_not_limit_other_roles() -> Result<()> {
    let name = "dailyothers";
    let cluster = Plain.attach(name).await?;
    cluster.apply(&schedule(name, "@yearly", "nowhere")).await?;
    let keep = |count: i64| json!({"spec": {"retention": {"keepLast": count}}});

    // A role that was written for an earlier release, with `patch` but without `update`.
    cluster.kubectl(&["create", "role", name, "--verb=get,patch", "--resource=etcdbackupschedules"]).await?;
    let user = User { cluster: &cluster, name };
    user.bind("--role=dailyothers", &["patch", "etcdbackupschedules"]).await?;
    user.patch("etcdbs", &keep(2)).await?;

    user.bind(DAILY, &["create", "etcdrestores"]).await?;
    refused(user.patch("etcdbs", &keep(3)).await, &[POLICY])?;

    user.bind("--clusterrole=lifeboat-edit", &["update", "etcdbackupschedules"]).await?;
    user.patch("etcdbs", &keep(3)).await?;
    cluster.shutdown().await
}

#[tokio::test]
async fn the_plugin_works_with_the_role_and_cannot_flood_a_schedule() -> Result<()> {
    let name = "dailyplugin";
    let cluster = Exclusive.attach(name).await?;
    cluster.create_location(name).await?;
    cluster.apply(&with(manual_schedule(name, name, 2), "spec.suspend", json!(false))).await?;
    cluster.wait_true("etcdbs", name, "Ready").await?;
    let user = PluginUser::account(&cluster, name, Some("lifeboat-daily")).await?;
    let run = async |line: &str, code: i32, names: &[&str]| {
        user.lifeboat(&format!("-n {} {line}", cluster.namespace), code, names).await
    };

    run("schedule run dailyplugin", 0, &[]).await?;
    let runs = cluster.wait_runs(name, 1).await?;
    let first = text(&runs[0], "/metadata/name");
    cluster.wait_until("etcdbs", name, |schedule| schedule["status"]["lastSuccessTime"].is_string()).await?;
    run("schedule run dailyplugin", 1, &["kubectl lifeboat backup create"]).await?;
    run("backup create dailyplugin-named --schedule dailyplugin", 0, &[]).await?;
    cluster.wait_complete("dailyplugin-named").await?;
    ensure!(cluster.complete_runs(name).await?.len() == 1, "a named backup must not count toward retention");

    run(&format!("backup pin {first} --reason audit"), 0, &[]).await?;
    cluster.wait_true("etcdb", first, "Pinned").await?;
    run(&format!("backup unpin {first}"), 1, &[]).await?;
    for flag in ["--yes", "--dry-run"] {
        let line = format!("restore create dailyplugin-named --name dailyplugin-refused {flag}");
        run(&line, 1, &["restore plan dailyplugin-named"]).await?;
        ensure!(cluster.get("etcdr", "dailyplugin-refused").await?.is_none(), "{line}");
    }
    for line in [
        "status",
        "doctor",
        "backup list",
        "backup describe dailyplugin-named",
        "schedule describe dailyplugin",
        "location describe dailyplugin",
        "schedule pause dailyplugin",
        "schedule resume dailyplugin",
        "restore plan dailyplugin --from-backup dailyplugin-named",
        "restore list",
    ] {
        run(line, 0, &[]).await?;
    }
    cluster.shutdown().await
}
