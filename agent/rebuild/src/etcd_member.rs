//! This machine's member of etcd: started alone on the restored data, or added to the one that was. Network.

use std::net::IpAddr;
use std::path::Path;

use etcd_client::MemberAddOptions;
use lifeboat_etcd::client::{EtcdEndpoint, MemberClient, TlsFiles};
use lifeboat_etcd::status::{MemberStatus, fetch_member};
use lifeboat_master::data_volume::layout::MemberAddress;
use lifeboat_master::kubeadm::master::KubeadmMaster;
use lifeboat_master::runtime::joining_manifest::joining_manifest;
use lifeboat_restore::file::order::FileOrder;
use lifeboat_restore::host_control::served_etcd::clean_up_restored_etcd;
use lifeboat_restore::member::decision::initial_cluster;

use crate::error::RebuildError;
use crate::machine::{add_static_pod, etcd_directories};
use crate::plan::{MasterRole, RebuildPlan};
use crate::static_pods::url_at;
use crate::waiting::wait_for;

pub async fn connect(url: &str, pki: &Path) -> Result<MemberClient, RebuildError> {
    let [ca, cert, key] =
        ["ca.crt", "healthcheck-client.crt", "healthcheck-client.key"].map(|name| pki.join("etcd").join(name));
    let tls = Some(TlsFiles { ca, cert, key, others: Vec::new() });
    Ok(MemberClient::connect(&EtcdEndpoint { url: url.to_owned(), tls }).await?)
}

/// The member that `--join` names.
pub async fn fetch_joined(url: &str, pki: &Path) -> Result<(MemberClient, MemberStatus), RebuildError> {
    let etcd = connect(url, pki).await?;
    let status = fetch_member(&etcd).await.map_err(|error| {
        RebuildError::Refused(format!(
            "no etcd member of this cluster responds at {url} ({}). --join needs the address of a control-plane node \
             that is already rebuilt. If there is none yet, omit --join to make this machine the first node",
            error.words()
        ))
    })?;
    Ok((etcd, status))
}

/// Lets a join that was begun go on with the master at `address`: the one that it began with may have died.
pub async fn redirect_join(plan: &mut RebuildPlan, address: IpAddr, pki: &Path) -> Result<(), RebuildError> {
    let start_over = plan.how_to_start_over();
    let MasterRole::Joining { etcd_url, cluster_id, .. } = &mut plan.role else { return Ok(()) };
    let url = url_at(std::slice::from_ref(etcd_url), address, 2379);
    if url != *etcd_url && fetch_joined(&url, pki).await?.1.cluster_id.0 != *cluster_id {
        return Err(RebuildError::Refused(format!(
            "this machine already started to join {etcd_url}, but the node at {address} belongs to a different \
             rebuild. {start_over}"
        )));
    }
    *etcd_url = url;
    Ok(())
}

/// A member that has run must not come back without its data: it would forget its votes. One that was only announced
/// has no name yet.
pub fn refuse_known_member(status: &MemberStatus, own: &MemberAddress) -> Result<(), RebuildError> {
    let mut started = status.members.iter().filter(|member| !member.name.is_empty());
    match started.find(|member| member.name == own.name || member.peer_urls == own.peer_urls) {
        None => Ok(()),
        Some(member) => Err(RebuildError::Refused(format!(
            "etcd already has a member {} at {}. If that member is another machine, choose a different --node-name. If \
             its machine no longer exists, remove the member first (see docs/how-to/one-machine.md)",
            member.name,
            member.peer_urls.join(", ")
        ))),
    }
}

pub async fn start_alone(master: &KubeadmMaster, url: &str, order: &FileOrder) -> Result<(), RebuildError> {
    add_static_pod(&master.etcd.file, &master.manifests[&master.etcd.file])?;
    let etcd = wait_for("etcd", async || {
        let etcd = connect(url, &master.pki).await?;
        let status = fetch_member(&etcd).await?;
        let serves = status.has_leader() && status.cluster_id == order.cluster_id();
        serves.then_some(etcd).ok_or_else(|| RebuildError::failed("etcd is not serving the restored data"))
    })
    .await?;
    clean_up_restored_etcd(&etcd, master.discovery.quota, &master.registry()).await?;
    Ok(())
}

/// As a learner first: until it has the data, the others do not need it for their quorum.
pub async fn join(master: &KubeadmMaster, url: &str) -> Result<(), RebuildError> {
    let (etcd, own) = (connect(url, &master.pki).await?, etcd_directories(master)?.own);
    // etcd takes one learner at a time, so machines that join at once wait for each other here.
    let cluster = wait_for("etcd to accept a new member", async || {
        let members = fetch_member(&etcd).await?.members;
        if let Some(member) = members.iter().find(|member| member.peer_urls == own.peer_urls) {
            return Ok(initial_cluster(&members, member.id, &own.name));
        }
        if let Some(other) = members.iter().find(|member| member.is_learner) {
            return Err(RebuildError::Failed(format!(
                "the member at {} is still joining. If its machine no longer exists, remove member {} (see \
                 docs/how-to/one-machine.md)",
                other.peer_urls.join(", "),
                other.id
            )));
        }
        let learner = MemberAddOptions::new().with_is_learner();
        etcd.bounded(etcd.inner().member_add(own.peer_urls.clone(), Some(learner))).await?;
        Err(RebuildError::failed("the new member is not in the member list yet"))
    })
    .await?;
    let manifest = joining_manifest(&master.manifests[&master.etcd.file], &cluster);
    add_static_pod(&master.etcd.file, &manifest.map_err(RebuildError::Failed)?)?;
    wait_for("this machine's etcd to catch up", async || {
        match fetch_member(&etcd).await?.members.iter().find(|member| member.peer_urls == own.peer_urls) {
            None => Err(RebuildError::failed("this machine's member was removed from the etcd cluster")),
            Some(member) if member.name.is_empty() => {
                Err(RebuildError::failed("the new member has not connected to the other members"))
            }
            Some(member) if member.is_learner => {
                Ok(etcd.bounded(etcd.inner().member_promote(member.id.0)).await.map(drop)?)
            }
            Some(_) => Ok(()),
        }
    })
    .await
}

/// In etcd, not through the API: none runs yet, and no webhook or finalizer can be served before the masters are back.
/// Kubernetes then removes the pods of removed Nodes, so that they start elsewhere.
pub async fn remove_objects(master: &KubeadmMaster, url: &str, names: &[String]) -> Result<(), RebuildError> {
    wait_for("etcd", async || {
        let etcd = connect(url, &master.pki).await?;
        for name in names {
            etcd.bounded(etcd.inner().delete(format!("{}{name}", master.registry()), None)).await?;
        }
        Ok(())
    })
    .await
}
