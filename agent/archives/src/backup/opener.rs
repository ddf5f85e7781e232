//! Where a backup's location comes from: the API server, or a file that a person named.

use std::fmt;
use std::sync::Arc;

use jiff::Timestamp;
use lifeboat_crds::EtcdBackupLocation;
use lifeboat_crds::location::EtcdBackupLocationSpec;
use lifeboat_storage::ObjectStore;

use crate::location::ownership::live_hosts;
use crate::location::{LocationError, LocationOpener};

/// Gives locations and opens their stores.
#[derive(Clone, Debug)]
pub enum BackupLocationOpener {
    /// By name, from the API server.
    Api(LocationOpener),
    /// One that was read and opened already, whatever is asked for.
    Given(Box<OpenedLocation>),
}

/// A location with its store.
#[derive(Clone)]
pub struct OpenedLocation {
    pub location: EtcdBackupLocation,
    pub store: Arc<dyn ObjectStore>,
}

impl fmt::Debug for OpenedLocation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Given({})", self.store.describe())
    }
}

impl BackupLocationOpener {
    /// Reads a location.
    pub async fn fetch(&self, name: &str) -> Result<EtcdBackupLocation, LocationError> {
        match self {
            Self::Api(opener) => opener.fetch(name).await,
            Self::Given(given) => Ok(given.location.clone()),
        }
    }

    /// Ids of the hosts of all masters that are alive; none where no API server is asked, or it does not answer.
    pub async fn fetch_live_hosts(&self) -> Vec<String> {
        match self {
            Self::Api(opener) => match opener.fetch_members().await {
                Ok(members) => live_hosts(&members, Timestamp::now()),
                Err(error) => {
                    tracing::warn!(
                        %error,
                        "the EtcdMembers could not be listed; the next probe adds the other control-plane nodes to \
                         owner.json"
                    );
                    Vec::new()
                }
            },
            Self::Given(_) => Vec::new(),
        }
    }

    /// A client for what a location describes. Asks nothing of the store yet.
    pub async fn open(&self, spec: &EtcdBackupLocationSpec) -> Result<Arc<dyn ObjectStore>, LocationError> {
        match self {
            Self::Api(opener) => opener.open(spec).await,
            Self::Given(given) => Ok(Arc::clone(&given.store)),
        }
    }
}
