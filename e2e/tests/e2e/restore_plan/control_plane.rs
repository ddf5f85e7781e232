//! What has changed outside etcd since the backup: the version of Kubernetes, certificates, keys and permissions.

use anyhow::{Context, Result, ensure};
use lifeboat_e2e::masters::TestMasters;
use lifeboat_e2e::restores::HostRestores;
use lifeboat_e2e::wording::assert_wording;

use super::{findings, is_quiet, shell, start_node};

#[tokio::test]
async fn a_backup_from_before_an_upgrade_names_both_versions() -> Result<()> {
    let nodes = start_node("plan-version").await?;
    let node = &nodes.nodes()[0];
    let version = shell(node, "kubeadm version -o short").await?.done()?.out.trim().to_owned();
    let minor: u32 = version.split('.').nth(1).context("no minor version")?.parse()?;
    let older = format!("v1.{}.1", minor - 1);
    let upload = |version: &str| {
        format!(
            "kubectl -n kube-system create configmap kubeadm-config --dry-run=client -o yaml \
             --from-literal=ClusterConfiguration='kubernetesVersion: {version}' | kubectl apply -f -"
        )
    };
    shell(node, &upload(&older)).await?.done()?;
    let before = HostRestores::back_up(&nodes).await?;
    shell(node, &upload(&version)).await?.done()?;
    let after = HostRestores::back_up(&nodes).await?;

    let plan = before.start(node, &["-o", "json"]).await?.done()?.json()?;
    let warning = findings(&plan["warnings"], "KubernetesVersionDiffers").join("\n");
    assert_wording("plan_version", &warning.replace(&older, "OLD").replace(&version, "NEW"));
    let plan = after.start(node, &["-o", "json"]).await?.done()?.json()?;
    ensure!(is_quiet(&plan), "{plan:#}");
    nodes.bed.shutdown().await
}

#[tokio::test]
async fn replaced_authorities_and_service_account_keys_are_named() -> Result<()> {
    let nodes = start_node("plan-pki").await?;
    let node = &nodes.nodes()[0];
    let published =
        "kubectl -n kube-system wait --for=create configmap/extension-apiserver-authentication --timeout=5m";
    shell(node, published).await?.done()?;
    let restores = HostRestores::back_up(&nodes).await?;
    let replace = "cd /etc/kubernetes/pki; \
                   new_ca() { openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -keyout $1 -subj /CN=new; }; \
                   new_ca /root/ca.key >> ca.crt; new_ca front-proxy-ca.key > front-proxy-ca.crt; \
                   openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out sa.key; \
                   openssl pkey -in sa.key -pubout -out sa.pub";
    shell(node, replace).await?.done()?;
    let plan = restores.start(node, &["-o", "json"]).await?.done()?.json()?;
    let warnings = ["CertificatesDiffer", "KeysDiffer"].map(|kind| findings(&plan["warnings"], kind));
    assert_wording("plan_certificates", &warnings.concat().join("\n\n"));
    nodes.bed.shutdown().await
}

const CAN_PROXY: &str = "kubectl auth can-i get nodes --subresource=proxy --as kube-apiserver-kubelet-client";

/// Takes a backup without kubeadm's binding for kubelets, and then issues the certificate that needs it.
async fn back_up_before_upgrade(nodes: &TestMasters) -> Result<HostRestores<'_>> {
    let node = &nodes.nodes()[0];
    // A cluster that an older kubeadm set up does not have it.
    shell(node, "kubectl delete clusterrolebinding kubeadm:apiserver-kubelet-client --ignore-not-found")
        .await?
        .done()?;
    let before = HostRestores::back_up(nodes).await?;
    // As newer releases of kubeadm issue it: without a group.
    let issue = "cd /etc/kubernetes/pki; openssl req -x509 -key apiserver-kubelet-client.key -CA ca.crt -CAkey ca.key \
                 -subj /CN=kube-apiserver-kubelet-client -days 1 -out apiserver-kubelet-client.crt";
    shell(node, issue).await?.done()?;
    Ok(before)
}

#[tokio::test]
async fn a_restore_creates_the_binding_that_a_newer_kubelet_client_certificate_needs() -> Result<()> {
    let nodes = start_node("restore-rbac").await?;
    let (node, before) = (&nodes.nodes()[0], back_up_before_upgrade(&nodes).await?);
    let plan = before.start(node, &["-o", "json"]).await?.done()?.json()?;
    shell(node, CAN_PROXY).await?.ended(1, &["no"])?;
    before.start(node, &["--approve", plan["approvalCode"].as_str().context("no code")?]).await?.done()?;
    shell(node, &format!("timeout 60 bash -c 'until {CAN_PROXY}; do sleep 0.2; done'")).await?.done()?;
    nodes.bed.shutdown().await
}

#[tokio::test]
async fn the_printed_command_lets_a_newer_kubelet_client_certificate_reach_kubelets() -> Result<()> {
    let nodes = start_node("plan-rbac").await?;
    let (node, before) = (&nodes.nodes()[0], back_up_before_upgrade(&nodes).await?);
    let plan = before.start(node, &["-o", "json"]).await?.done()?.json()?;
    let warning = findings(&plan["warnings"], "MissingPermissions").join("\n");
    assert_wording("plan_permissions", &warning);

    shell(node, CAN_PROXY).await?.ended(1, &["no"])?;
    shell(node, warning.rsplit('`').nth(1).context("no command")?).await?.done()?;
    shell(node, &format!("timeout 60 bash -c 'until {CAN_PROXY}; do sleep 0.2; done'")).await?.done()?;
    let again = before.start(node, &["-o", "json"]).await?.done()?.json()?;
    ensure!(
        findings(&again["warnings"], "MissingPermissions") == [warning.as_str()],
        "the backup still lacks it: {again:#}"
    );
    let plan = HostRestores::back_up(&nodes).await?.start(node, &["-o", "json"]).await?.done()?.json()?;
    ensure!(is_quiet(&plan), "{plan:#}");
    nodes.bed.shutdown().await
}
