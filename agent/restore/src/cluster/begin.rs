//! Sets the executor of a sealed order off, with all that it needs and the order does not say: afterwards nobody is
//! there to be asked. Writes this host only.

use lifeboat_archives::archives::file::{LocationFile, PortableFile, StoreKeyArguments};
use lifeboat_crds::EtcdRestoreSpec;
use lifeboat_crds::order::RestoreId;
use zeroize::Zeroizing;

use crate::cluster::request::{keep_request, request_of_host};
use crate::host_restores::HostRestoreError;
use crate::host_restores::executor_files::ExecutorFiles;
use crate::host_restores::launch::{ExecutorKind, launch_executor};
use crate::host_restores::restore_host::RestoreHost;

#[derive(Debug)]
pub struct ExecutorInputs<'a> {
    /// What was asked for; nothing where only the object says it, whose agent keeps it later.
    pub request: Option<&'a EtcdRestoreSpec>,
    pub meeting: &'a [PortableFile],
    pub source: Option<&'a [PortableFile]>,
    pub identity: Option<Zeroizing<Vec<u8>>>,
}

/// Keeps the provisions and starts the executor, unless it runs. Safe to repeat, with newer provisions too.
/// After an error nothing was stopped.
pub async fn start_executor(
    site: &RestoreHost,
    id: &RestoreId,
    provisions: ExecutorInputs<'_>,
) -> Result<(), HostRestoreError> {
    let ExecutorInputs { request, meeting, source, identity } = provisions;
    if let Some(request) = request {
        keep_request(&site.restore(id), request)?;
    }
    ExecutorFiles::of(&site.node.state_dir, id).keep(meeting, source, identity, &site.data_dir)?;
    launch_executor(site, ExecutorKind::Restore, id).await
}

/// The same for a restore that people start or join on this master: one location, of which they have a file.
pub async fn start_executor_by_hand(
    site: &RestoreHost,
    id: &RestoreId,
    location: &LocationFile,
    keys: &StoreKeyArguments,
    identity: Option<Zeroizing<Vec<u8>>>,
) -> Result<(), HostRestoreError> {
    let request = request_of_host(&site.restore(id).read_order_alone()?, &location.name());
    let meeting = location.portable_files(keys)?;
    start_executor(site, id, ExecutorInputs { request: Some(&request), meeting: &meeting, source: None, identity })
        .await
}
