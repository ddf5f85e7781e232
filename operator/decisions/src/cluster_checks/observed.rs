//! What was read from a cluster for its checks. Plain data.

use jiff::Timestamp;
use lifeboat_crds::condition::find;
use lifeboat_crds::location::AccessMode;
use lifeboat_crds::{ConditionType, EtcdBackupLocation};

/// Why something could not be read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Unobserved {
    /// Credentials or permissions are missing, so waiting does not help.
    Denied(String),
    /// The API server did not answer, or is still starting.
    Unavailable(String),
}

pub type Observation<T> = Result<T, Unobserved>;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ObservedCluster {
    /// The API server through which everything else was read.
    pub api_server: Observation<ObservedApiServer>,
    /// All API servers that the cluster knows, which may include that one.
    pub api_servers: Observation<Vec<ObservedApiServer>>,
    pub secrets: Observation<SecretsState>,
    /// The leader election leases, by component.
    pub controllers: Observation<Vec<(String, LeaseState)>>,
    pub nodes: Observation<Vec<ObservedNode>>,
    /// What some kubelets answered through the API server, by node.
    pub kubelets: Observation<Vec<(String, KubeletAnswer)>>,
    /// The locations that backups are written to.
    pub locations: Observation<Vec<ObservedLocation>>,
}

impl ObservedCluster {
    /// A cluster of which nothing could be read.
    pub fn unobserved(why: &Unobserved) -> Self {
        Self {
            api_server: Err(why.clone()),
            api_servers: Err(why.clone()),
            secrets: Err(why.clone()),
            controllers: Err(why.clone()),
            nodes: Err(why.clone()),
            kubelets: Err(why.clone()),
            locations: Err(why.clone()),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ObservedApiServer {
    /// Its node or its address.
    pub name: String,
    /// Why it is not ready.
    pub problem: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SecretsState {
    Readable,
    /// With the API server's error.
    Unreadable(String),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LeaseState {
    Missing,
    /// It exists without a holder.
    Released,
    Renewed(Timestamp),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ObservedNode {
    pub name: String,
    /// Why its Ready condition is not True.
    pub not_ready: Option<String>,
    pub lease: LeaseState,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum KubeletAnswer {
    Healthy,
    /// The kubelet does not authorize this user, as which the API server connects.
    Forbidden(String),
    Unreachable(String),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ObservedLocation {
    pub name: String,
    /// When it was last probed.
    pub probed: Option<Timestamp>,
    /// Why it accepts no backup, by that probe.
    pub problem: Option<String>,
}

impl ObservedLocation {
    /// `None` for a read-only location.
    pub fn of(location: &EtcdBackupLocation) -> Option<Self> {
        if location.spec.access_mode == AccessMode::ReadOnly {
            return None;
        }
        let status = location.status.as_ref();
        let ready = status.and_then(|status| find(&status.conditions, ConditionType::Ready));
        let decided = ready.filter(|ready| ready.status != "Unknown");
        Some(Self {
            name: location.metadata.name.clone().unwrap_or_default(),
            probed: decided.and(status).and_then(|status| status.last_probe_time.as_ref()).map(|time| time.0),
            problem: decided.filter(|ready| ready.status != "True").map(|ready| ready.message.clone()),
        })
    }
}
