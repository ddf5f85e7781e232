//! What a rebuild makes of a machine, and in which steps. Plain data: once approved, it is all that the steps go by.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::PathBuf;

use jiff::Timestamp;
use lifeboat_crds::BackupId;
use lifeboat_crds::marker::RebuildRecord;
use lifeboat_master::kubeadm::files::HostFiles;
use lifeboat_master::kubeadm::master::WIPE_MASTER;
use lifeboat_master::kubeadm::stored::{NODES, StoredNodeMetadata};
use lifeboat_restore::file::order::FileOrder;
use serde::{Deserialize, Serialize};

use crate::changes::PlannedChange;
use crate::kubeadm_config::KubeadmConfig;

#[derive(Clone, Serialize, Deserialize)]
pub struct RebuildPlan {
    /// Absent with `--file` or `--pki` alone.
    pub backup: Option<SourceBackup>,
    pub machine: MachineIdentity,
    pub role: MasterRole,
    /// `HOST:PORT` of the API from now on.
    pub endpoint: String,
    /// `HOST:PORT` of everything that would answer if the old control plane lived.
    pub must_be_silent: Vec<String>,
    pub kubeadm: KubeadmConfig,
    /// Keys and settings that the machine does not have yet. Never in the journal, which begins when they are written.
    #[serde(skip)]
    pub files: HostFiles,
    /// Static pods by file name, for this machine's name and address.
    pub manifests: BTreeMap<String, String>,
    pub node: StoredNodeMetadata,
    pub warnings: Vec<String>,
    #[serde(default)]
    pub details: PlanDetails,
}

/// Empty in the journal of a rebuild that release 0.2 began.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct PlanDetails {
    /// Everything that differs from the backup.
    pub changes: Vec<PlannedChange>,
    pub advice: Vec<Advice>,
    /// Failed checks of this machine. A plan that has any is never carried out.
    #[serde(skip)]
    pub blockers: Vec<String>,
    pub virtual_addresses: Vec<IpAddr>,
    pub replaced_addresses: Vec<IpAddr>,
    /// What further nodes need to come to the same decisions.
    pub join_flags: Vec<String>,
    /// Whether workers reach the API through a proxy on localhost.
    pub uses_local_proxy: bool,
    /// Whether the backup has the old kubelet's command line.
    pub knows_kubelet_flags: bool,
    /// Where this machine's kubelet reads its configuration, if kubeadm does not write it there.
    pub kubelet_config_copy: Option<PathBuf>,
}

/// A warning with the command that resolves it.
#[derive(Clone, Serialize, Deserialize)]
pub struct Advice {
    pub text: String,
    pub command: String,
}

#[derive(Clone, Serialize, Deserialize)]
pub struct SourceBackup {
    pub id: BackupId,
    /// Of its EtcdBackup.
    pub name: String,
    #[serde(default)]
    pub schedule: Option<String>,
    pub time: Timestamp,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MachineIdentity {
    pub name: String,
    pub address: IpAddr,
}

#[derive(Clone, Serialize, Deserialize)]
pub enum MasterRole {
    /// Its etcd starts alone, from the snapshot.
    First(Box<FirstMaster>),
    /// Its etcd gets the data from the member at this client URL, or from another member of that cluster.
    /// `first_url` is the URL that the join began with: locations know the rebuild by that master.
    Joining { etcd_url: String, cluster_id: u64, first_url: String },
}

#[derive(Clone, Serialize, Deserialize)]
pub struct FirstMaster {
    /// UID of kube-system.
    pub cluster: Option<String>,
    pub order: FileOrder,
    pub old_endpoint: String,
    /// Names of the old masters.
    pub old_nodes: Vec<String>,
    /// Their ids in `owner.json`.
    pub old_hosts: Vec<String>,
    /// Keys of the records of their unfinished backups. A schedule would wait for those, and leave out the run that is
    /// due. An archive that was completed gets its record back from the next listing.
    pub running_backups: Vec<String>,
    /// What `owner.json` said of an earlier rebuild when the plan was made.
    pub last_rebuild: Option<RebuildRecord>,
    pub leaves_locations: bool,
}

/// Each may be cut off anywhere and run again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RebuildStep {
    WriteFiles,
    IssueCertificates,
    RemoveOldNodes,
    StartKubelet,
    RestoreData,
    TakeLocation,
    JoinOwners,
    StartEtcd,
    StartControlPlane,
    MoveEndpoint,
    RegisterNode,
    TakeOtherLocations,
}

impl RebuildPlan {
    pub fn steps(&self) -> Vec<RebuildStep> {
        use RebuildStep::*;
        // Old Nodes go before this kubelet reaches any API server: it would adopt the one of its name.
        let Some(first) = self.first() else {
            let mut steps = vec![WriteFiles, IssueCertificates, RemoveOldNodes, StartKubelet, StartEtcd];
            steps.extend(self.backup.is_some().then_some(JoinOwners));
            steps.extend([StartControlPlane, RegisterNode]);
            return steps;
        };
        let mut steps = vec![WriteFiles, IssueCertificates, StartKubelet, RestoreData];
        steps.extend((self.backup.is_some() && !first.leaves_locations).then_some(TakeLocation));
        steps.extend([StartEtcd, RemoveOldNodes, StartControlPlane]);
        steps.extend(self.has_new_endpoint().then_some(MoveEndpoint));
        steps.push(RegisterNode);
        steps.extend((!first.leaves_locations).then_some(TakeOtherLocations));
        steps
    }

    pub fn first(&self) -> Option<&FirstMaster> {
        match &self.role {
            MasterRole::First(first) => Some(first),
            MasterRole::Joining { .. } => None,
        }
    }

    pub fn has_new_endpoint(&self) -> bool {
        self.first().is_some_and(|first| first.old_endpoint != self.endpoint)
    }

    pub fn how_to_start_over(&self) -> String {
        let member = match self.role {
            MasterRole::First(_) => "",
            MasterRole::Joining { .. } => {
                "remove this machine's etcd member if the other nodes list it (see docs/how-to/one-machine.md), then "
            }
        };
        format!("To start over, {member}run {WIPE_MASTER}")
    }

    /// What goes with the old masters, by keys below the API server's prefix.
    pub fn removed_objects(&self) -> Vec<String> {
        let nodes = self.first().into_iter().flat_map(|first| &first.old_nodes).chain([&self.machine.name]);
        let backups = self.first().into_iter().flat_map(|first| first.running_backups.clone());
        nodes.map(|name| format!("{NODES}{name}")).chain(backups).collect()
    }
}

impl RebuildStep {
    pub const fn words(self) -> &'static str {
        match self {
            Self::WriteFiles => "write the cluster's keys and settings",
            Self::IssueCertificates => "issue certificates and kubeconfigs for this machine",
            Self::RemoveOldNodes => "remove the Node objects of the replaced control-plane nodes",
            Self::StartKubelet => "start the kubelet",
            Self::RestoreData => "restore etcd's data",
            Self::TakeLocation => "take over the backup location from the old nodes",
            Self::JoinOwners => "allow this machine to write to the backup location",
            Self::StartEtcd => "start etcd",
            Self::StartControlPlane => "start the API server and the other static pods",
            Self::MoveEndpoint => "write the new endpoint into kubeadm-config, cluster-info and kube-proxy",
            Self::RegisterNode => "register this machine as a control-plane node",
            Self::TakeOtherLocations => "take over the other backup locations of the old nodes, if there are any",
        }
    }
}
