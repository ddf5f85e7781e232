//! Whose prefix it is: `owner.json` lists the hosts that may write and delete below it.
//!
//! A host id is on a host's disk and not in etcd, so a cluster that was restored from another's backup is told apart
//! from that other one, although both have the same UID. Whoever writes or deletes in a location asks
//! [`OwnershipChecker::check`] first; only a probe or a rebuild adds hosts or takes a prefix over. Deciding is pure
//! ([`plan_ownership`]).

use std::fmt;
use std::time::Duration;

use bytes::Bytes;
use jiff::{SignedDuration, Timestamp};
use lifeboat_crds::document::DocumentError;
use lifeboat_crds::location::{LocationOwner, MOST_OWNERS};
use lifeboat_crds::marker::{OwnerDocument, OwnerRecord, RebuildRecord, TakenOver};
use lifeboat_crds::{EtcdMember, Reason, label, layout};
use lifeboat_master::host::identity::HostId;
use lifeboat_master::kubeadm::master::WIPE_MASTER;
use lifeboat_storage::{CreateOutcome, ObjectKey, ObjectStore, PutMode, RetryPolicy, StoreError, create_once, retry};
use tokio_util::sync::CancellationToken;

use super::store_reason;

/// `owner.json` has a few KiB.
const LARGEST_OWNER: usize = 64 << 10;
/// Rounds of reading and writing until a record is as it should be; another agent may write at the same time.
const ROUNDS: usize = 4;
/// A master whose heartbeat is younger (by both clocks) is alive. A copy in an etcd that was restored elsewhere is
/// older.
const FRESH: SignedDuration = SignedDuration::from_secs(90);

/// At this age `owner.json` is written anew. Rules of buckets delete what is old, or move it where it cannot be read,
/// and without it there are no backups.
const OLD: SignedDuration = SignedDuration::from_hours(24);

/// What to do about an `owner.json` that cannot be read: a take-over does not replace what it has not read.
const WAY_OUT: &str = "Nothing is written to or deleted from this location until the file is readable or removed. \
    Restore an older version of the file. Or, if no other cluster writes to this prefix, remove it, and the next probe \
    will re-create it within minutes";

/// Why nothing may be written here.
#[derive(Debug, thiserror::Error)]
pub enum OwnershipError {
    /// The store failed.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The document cannot be read or written.
    #[error("{uri}: {source}. {WAY_OUT}")]
    Document {
        /// Which object.
        uri: String,
        /// What is wrong.
        source: DocumentError,
    },
    /// The store gives other bytes than were written, or none before somebody has them brought back.
    #[error("{0}. {WAY_OUT}")]
    Damaged(StoreError),
    /// Nobody owns it yet.
    #[error("{uri} does not exist yet: the next probe of the location will create it")]
    Unclaimed {
        /// Which object.
        uri: String,
    },
    /// Others own it.
    #[error("{0}")]
    OwnedByAnother(Box<ForeignOwner>),
}

/// Who owns a place, and who asks.
#[derive(Clone, Debug, PartialEq)]
pub struct ForeignOwner {
    /// `owner.json`.
    pub uri: String,
    /// Who owns it.
    pub owner: LocationOwner,
    pub me: HostId,
    pub cluster: String,
    /// The annotation, where it was set to something else.
    pub asked: Option<String>,
    /// Whether the control plane was built again without this host.
    pub is_replaced: bool,
    /// The value of the annotation that takes the location back from a rebuild.
    pub undo: Option<String>,
}

impl OwnershipError {
    /// The reason that people read.
    pub fn reason(&self) -> Reason {
        match self {
            Self::Store(error) | Self::Damaged(error) => store_reason(error),
            Self::Document { source: DocumentError::Newer { .. }, .. } => Reason::NotSupported,
            Self::Document { source: DocumentError::Malformed(_) | DocumentError::NotExact(_), .. } => {
                Reason::VerificationFailed
            }
            Self::Unclaimed { .. } => Reason::LocationUnavailable,
            Self::OwnedByAnother(_) => Reason::OwnedByAnother,
        }
    }
}

impl fmt::Display for ForeignOwner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { uri, owner: LocationOwner { uid: _, hosts }, me, cluster, asked, is_replaced, undo } = self;
        let annotation = label::TAKE_OVER;
        if let Some(undo) = undo.as_ref().filter(|_| *is_replaced) {
            return write!(
                f,
                "{uri} shows that this control plane was rebuilt on other machines. This node is one of the old nodes, \
                 so it does not write backups to this location. If the rebuild was a drill or a mistake, shut down the \
                 rebuilt machines and annotate this location with {annotation}={undo} to reclaim it. Otherwise, shut \
                 down this node. Before you reuse this machine, remove /var/lib/lifeboat on it and run {WIPE_MASTER}."
            );
        }
        let short = |id: &str| id.chars().take(8).collect::<String>();
        let mut names: Vec<String> = hosts.iter().take(5).map(|host| short(host)).collect();
        if hosts.len() > names.len() {
            names.push("…".to_owned());
        }
        let (names, me) = (names.join(", "), short(me.as_str()));
        write!(
            f,
            "{uri} shows that these backups belong to the hosts {names}, but this node's host ID is {me}. Either this \
             cluster was restored from another cluster's backup, or its control-plane nodes were rebuilt. Nothing is \
             written to or deleted from this location. Give this cluster a prefix of its own. Or, to take over this \
             prefix, annotate this location with {annotation}={cluster}: the other hosts can then no longer back up to \
             it."
        )?;
        match asked {
            Some(asked) => {
                write!(
                    f,
                    " The annotation {annotation} is set to {asked:?}, which is not the UID of the kube-system \
                     namespace."
                )
            }
            None => Ok(()),
        }
    }
}

/// What a probe claims.
#[derive(Clone, Debug, Default)]
pub struct OwnershipClaim {
    /// Ids of the other masters' hosts that are alive.
    pub masters: Vec<String>,
    /// The annotation, if it is set.
    pub take_over: Option<String>,
}

/// The place of one cluster in a store, as one of its hosts sees it.
#[derive(Clone, Copy, Debug)]
pub struct OwnershipChecker<'o> {
    pub store: &'o dyn ObjectStore,
    /// UID of the kube-system namespace.
    pub cluster: &'o str,
    pub me: &'o HostId,
    /// For how long a store that does not answer is asked again.
    pub patience: Duration,
    /// Ends the asking.
    pub cancel: &'o CancellationToken,
}

impl OwnershipChecker<'_> {
    /// Whether this host may write and delete below its cluster's prefix: one small read. To be asked before any write.
    pub async fn check(&self) -> Result<(), OwnershipError> {
        self.check_record().await.map(drop)
    }

    /// The same, and returns the record.
    pub async fn check_record(&self) -> Result<OwnerRecord, OwnershipError> {
        match self.fetch().await? {
            Some(record) if is_among(&record.owner, self.cluster, self.me) => Ok(record),
            Some(record) => Err(self.refused(record, None)?),
            None => Err(OwnershipError::Unclaimed { uri: self.uri()? }),
        }
    }

    /// Sees to it that this host owns the prefix, if it may: claims one that nobody owns, adds other masters, takes
    /// over where a human said so. Reads back whatever it wrote, and gives what stands there.
    pub async fn settle(
        &self,
        claim: &OwnershipClaim,
        is_conditional: bool,
        now: Timestamp,
    ) -> Result<OwnerRecord, OwnershipError> {
        let mut found = self.fetch().await?;
        for _ in 0..ROUNDS {
            match plan_ownership(found.as_ref(), claim, self.cluster, self.me, now) {
                OwnershipPlan::Keep(record) => {
                    if let Err(error) = self.renew(now).await {
                        tracing::warn!(%error, "owner.json was not refreshed, so a lifecycle rule may delete it");
                    }
                    return Ok(record);
                }
                OwnershipPlan::Refuse(record) => return Err(self.refused(record, claim.take_over.clone())?),
                OwnershipPlan::Create(record) if is_conditional => self.create(record).await?,
                // Without conditions the one that writes last counts; whoever reads another's name back is refused
                // then.
                OwnershipPlan::Create(record) | OwnershipPlan::Replace(record) => self.replace(record).await?,
            }
            found = self.fetch().await?;
        }
        // Others write all the time: what stands there now counts.
        match found {
            Some(record) if is_among(&record.owner, self.cluster, self.me) => Ok(record),
            Some(record) => Err(self.refused(record, claim.take_over.clone())?),
            None => Err(OwnershipError::Unclaimed { uri: self.uri()? }),
        }
    }

    /// Makes this host the only owner, as the first master of a control plane that was built again. May run twice.
    pub async fn replace_owners(&self, mut rebuild: RebuildRecord, now: Timestamp) -> Result<(), OwnershipError> {
        let me = self.me.to_string();
        if let Some(before) = self.fetch().await? {
            let earlier = before.rebuild().into_iter().flat_map(|earlier| &earlier.replaced_hosts);
            rebuild.replaced_hosts.extend(earlier.chain(&before.owner.hosts).cloned());
        }
        rebuild.replaced_hosts.retain(|host| *host != me);
        rebuild.replaced_hosts.sort();
        rebuild.replaced_hosts.dedup();
        let owner = LocationOwner { uid: self.cluster.to_owned(), hosts: vec![me.clone()] };
        let taken_over = Some(TakenOver { by: me, time: now, rebuild: Some(rebuild) });
        self.replace(OwnerRecord { owner, taken_over }).await?;
        self.check().await
    }

    /// Adds this host to the owners, if there are any and they are the right ones.
    pub async fn join(&self, are_right: impl Fn(&OwnerRecord) -> bool) -> Result<(), OwnershipError> {
        let others = self.fetch().await?.filter(|record| !is_among(&record.owner, self.cluster, self.me));
        let Some(mut record) = others.filter(are_right) else { return Ok(()) };
        record.owner.hosts = with_masters(record.owner.hosts, self.me, &[self.me.to_string()]);
        self.replace(record).await
    }

    pub async fn fetch(&self) -> Result<Option<OwnerRecord>, OwnershipError> {
        let (key, policy) = (self.key()?, RetryPolicy::until(self.patience));
        let question = || self.store.get_small(&key, LARGEST_OWNER);
        let bytes = match retry("reading owner.json", policy, self.cancel, question).await {
            Ok(bytes) => bytes,
            Err(StoreError::NotFound { .. }) => return Ok(None),
            Err(error @ (StoreError::Corrupt { .. } | StoreError::NotSupported { .. })) => {
                return Err(OwnershipError::Damaged(error));
            }
            Err(error) => return Err(error.into()),
        };
        let uri = self.uri()?;
        let document = OwnerDocument::from_bytes(&bytes);
        Ok(Some(document.map_err(|source| OwnershipError::Document { uri, source })?.payload))
    }

    /// Writes what stands there once more, where it is old. It is read right before: another master may have been added
    /// in between, or another cluster have taken over. Who is still overwritten claims again with his next probe.
    async fn renew(&self, now: Timestamp) -> Result<(), StoreError> {
        let key = self.key()?;
        let written = self.store.head(&key).await?.last_modified;
        if written.is_some_and(|written| now.duration_since(written) > OLD) {
            let bytes = self.store.get_small(&key, LARGEST_OWNER).await?;
            self.store.put(&key, bytes, PutMode::Overwrite).await?;
        }
        Ok(())
    }

    async fn create(&self, record: OwnerRecord) -> Result<(), OwnershipError> {
        let (key, bytes, policy) = (self.key()?, self.bytes(record)?, RetryPolicy::until(self.patience));
        let creation = || create_once(self.store, &key, bytes.clone());
        match retry("creating owner.json", policy, self.cancel, creation).await {
            // Whoever was first, it is read back.
            Ok(CreateOutcome::Created(_) | CreateOutcome::AlreadySame) | Err(StoreError::AlreadyExists { .. }) => {
                Ok(())
            }
            Err(error) => Err(error.into()),
        }
    }

    async fn replace(&self, record: OwnerRecord) -> Result<(), OwnershipError> {
        let (key, bytes, policy) = (self.key()?, self.bytes(record)?, RetryPolicy::until(self.patience));
        let writing = || self.store.put(&key, bytes.clone(), PutMode::Overwrite);
        retry("writing owner.json", policy, self.cancel, writing).await?;
        Ok(())
    }

    fn bytes(&self, record: OwnerRecord) -> Result<Bytes, OwnershipError> {
        let uri = self.uri()?;
        let bytes = OwnerDocument::unsigned(record).to_bytes();
        Ok(Bytes::from(bytes.map_err(|source| OwnershipError::Document { uri, source })?))
    }

    fn refused(&self, record: OwnerRecord, asked: Option<String>) -> Result<OwnershipError, OwnershipError> {
        let (uri, me, cluster) = (self.uri()?, self.me.clone(), self.cluster.to_owned());
        let (is_replaced, undo, owner) = (record.has_replaced(me.as_str()), undo_value(&record), record.owner);
        let others = ForeignOwner { uri, owner, me, cluster, asked, is_replaced, undo };
        Ok(OwnershipError::OwnedByAnother(Box::new(others)))
    }

    fn key(&self) -> Result<ObjectKey, StoreError> {
        Ok(ObjectKey::parse(layout::owner(self.cluster))?)
    }

    fn uri(&self) -> Result<String, StoreError> {
        Ok(self.store.uri(&self.key()?))
    }
}

/// What is to become of `owner.json`.
#[derive(Clone, Debug, PartialEq)]
enum OwnershipPlan {
    /// It is as it should be.
    Keep(OwnerRecord),
    /// Nobody owns the prefix: claim it.
    Create(OwnerRecord),
    /// Other masters are missing, or it is taken over.
    Replace(OwnerRecord),
    /// These own it.
    Refuse(OwnerRecord),
}

fn plan_ownership(
    found: Option<&OwnerRecord>,
    claim: &OwnershipClaim,
    cluster: &str,
    me: &HostId,
    now: Timestamp,
) -> OwnershipPlan {
    let OwnershipClaim { masters, take_over } = claim;
    let own = |hosts: Vec<String>| LocationOwner { uid: cluster.to_owned(), hosts };
    let Some(record) = found else {
        // Of nobody else: others are added by an owner, which this host is only once it has been read back.
        return OwnershipPlan::Create(OwnerRecord { owner: own(vec![me.to_string()]), taken_over: None });
    };
    let is_owner = is_among(&record.owner, cluster, me);
    let is_undone = !is_owner && take_over.is_some() && *take_over == undo_value(record);
    // The kubelet of an old master that comes back registers with the new control plane, and runs an agent.
    let masters: &[String] =
        &masters.iter().filter(|host| is_undone || !record.has_replaced(host)).cloned().collect::<Vec<_>>();
    if is_owner {
        let hosts = with_masters(record.owner.hosts.clone(), me, masters);
        return if hosts == record.owner.hosts {
            OwnershipPlan::Keep(record.clone())
        } else {
            OwnershipPlan::Replace(OwnerRecord { owner: own(hosts), taken_over: record.taken_over.clone() })
        };
    }
    if !is_undone && (take_over.as_deref() != Some(cluster) || record.has_replaced(me.as_str())) {
        return OwnershipPlan::Refuse(record.clone());
    }
    let taken_over = Some(TakenOver { by: me.to_string(), time: now, rebuild: None });
    OwnershipPlan::Replace(OwnerRecord { owner: own(with_masters(vec![me.to_string()], me, masters)), taken_over })
}

/// Names this very rebuild, so that an annotation that was forgotten on the old masters undoes none.
fn undo_value(record: &OwnerRecord) -> Option<String> {
    let taken = record.taken_over.as_ref().filter(|taken| taken.rebuild.is_some())?;
    Some(format!("undo-rebuild-{}", taken.time.strftime("%Y%m%dT%H%M%SZ")))
}

fn is_among(owner: &LocationOwner, cluster: &str, me: &HostId) -> bool {
    owner.uid == cluster && owner.hosts.iter().any(|host| host == me.as_str())
}

/// The hosts with those of the masters that are alive. Beyond the limit the oldest that are gone make room.
fn with_masters(mut hosts: Vec<String>, me: &HostId, masters: &[String]) -> Vec<String> {
    for master in masters {
        if !hosts.contains(master) {
            hosts.push(master.clone());
        }
    }
    let is_gone = |host: &String| host != me.as_str() && !masters.contains(host);
    while hosts.len() > MOST_OWNERS
        && let Some(oldest) = hosts.iter().position(is_gone)
    {
        hosts.remove(oldest);
    }
    hosts.truncate(MOST_OWNERS);
    hosts
}

/// Ids of the hosts whose agents are alive.
///
/// Only by their own heartbeat, and only a young one: an etcd that was restored elsewhere still shows the masters it
/// came from, and these must not become owners again.
pub fn live_hosts(members: &[EtcdMember], now: Timestamp) -> Vec<String> {
    let facts = members.iter().filter_map(|member| Some(&member.status.as_ref()?.facts));
    let live = facts.filter(|facts| {
        facts.heartbeat_time.as_ref().is_some_and(|heartbeat| now.duration_since(heartbeat.0).abs() < FRESH)
    });
    let mut hosts: Vec<String> = live.filter_map(|facts| facts.host_id.clone()).collect();
    hosts.sort();
    hosts.dedup();
    hosts
}

#[cfg(test)]
#[path = "ownership_tests.rs"]
mod tests;
