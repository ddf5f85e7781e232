//! The directory of one restore in the data volume: the sealed order, the restore's key, the journal. Blocking I/O.
//!
//! It lies in the data volume, so that a volume attached to another machine brings along what was promised. Sealing
//! makes it whole under a name that counts for nothing, and renames: there is no half-sealed restore.

use std::fs::{DirBuilder, File};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use lifeboat_crds::NodeName;
use lifeboat_crds::document::DocumentError;
use lifeboat_crds::journal::JournalRecord;
use lifeboat_crds::mac::{MacError, RestoreKey};
use lifeboat_crds::order::{Order, OrderDigest, ReceivedOrder, RestoreId};
use lifeboat_crds::signing::KnownKeys;
use lifeboat_master::data_volume::directories::{read_names, rename_durably};
use lifeboat_master::data_volume::error::DataVolumeError;
use lifeboat_master::data_volume::journal::{begin_journal, read_journal};
use lifeboat_master::data_volume::layout::{PRIVATE, journal_in};
use lifeboat_master::host::crashsafe::{self, FileWriteError};
use lifeboat_protocol::order_terms::OrderTermsError;
use lifeboat_protocol::{JournalSummary, OrderTerms};
use rustix::fs::RenameFlags;
use zeroize::Zeroizing;

/// Name of a directory in the making.
const SEALING: &str = ".sealing-";
/// Name of what an author keeps of an order until it is sealed.
const DRAFT: &str = ".draft-";

/// Why a restore could not be sealed, or what was sealed not be read.
#[derive(Debug, thiserror::Error)]
pub enum RestoreDirectoryError {
    #[error(transparent)]
    Volume(#[from] DataVolumeError),
    #[error(transparent)]
    Write(#[from] FileWriteError),
    /// It is there already: a restore runs once.
    #[error("{path} already exists: this restore has already run on this node", path = .0.display())]
    Exists(PathBuf),
    /// The sealed order cannot be read.
    #[error("{path}: {source}", path = .path.display())]
    BadOrder { path: PathBuf, source: DocumentError },
    /// The key is not the order's.
    #[error("{path} is not the key of the restore request in the same directory: {source}", path = .path.display())]
    OtherKey { path: PathBuf, source: MacError },
    /// The key is no key.
    #[error("{path} does not contain a restore key (64 hex digits)", path = .0.display())]
    NotAKey(PathBuf),
    /// The node takes no part.
    #[error(transparent)]
    OrderTerms(#[from] OrderTermsError),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RestoreDirectory {
    root: PathBuf,
}

impl RestoreDirectory {
    /// The one of this restore below `<dataDir>/lifeboat`. Touches nothing.
    pub fn of(lifeboat: &Path, id: &RestoreId) -> Self {
        Self { root: lifeboat.join(id.as_str()) }
    }

    pub fn root(&self) -> &Path {
        &self.root
    }

    /// The order, byte for byte as it was read.
    pub fn order(&self) -> PathBuf {
        self.root.join("order.json")
    }

    /// The restore's key.
    pub fn key(&self) -> PathBuf {
        self.root.join("key")
    }

    pub fn journal(&self) -> PathBuf {
        journal_in(&self.root)
    }

    /// What its journal says; nothing where there is none, or none that can be understood.
    pub fn summary(&self) -> Result<Option<JournalSummary>, DataVolumeError> {
        Ok(read_journal(&self.journal())?.and_then(Result::ok).map(|journal| JournalSummary::from(&journal)))
    }

    /// Reads what was sealed here for `node`. Whoever sealed it proved its author; the digest in the journal binds it.
    ///
    /// # Errors
    /// It cannot be read, does not hang together, or gives this node nothing to do.
    pub fn read(&self, node: &NodeName) -> Result<SealedOrder, RestoreDirectoryError> {
        let (ReceivedOrder { order, digest, .. }, key, _) = self.read_order()?;
        let terms = OrderTerms::of(&order, &digest, node)?;
        Ok(SealedOrder { order, digest, key, terms })
    }

    /// Reads the order that is sealed here, whoever it is for.
    ///
    /// # Errors
    /// It cannot be read, or does not hang together.
    pub fn read_order_alone(&self) -> Result<Order, RestoreDirectoryError> {
        self.read_order().map(|(received, _, _)| received.order)
    }

    fn read_order(&self) -> Result<(ReceivedOrder, RestoreKey, Bytes), RestoreDirectoryError> {
        let path = self.order();
        let bytes = std::fs::read(&path).map_err(DataVolumeError::disk("read", &path))?;
        let bad = |source| RestoreDirectoryError::BadOrder { path: path.clone(), source };
        let received = ReceivedOrder::read(&bytes, &KnownKeys::default()).map_err(bad)?;
        let key = read_key(&self.key())?;
        received.check_key(&key).map_err(|source| RestoreDirectoryError::OtherKey { path: self.key(), source })?;
        Ok((received, key, bytes.into()))
    }
}

/// An order that is not published yet.
#[derive(Clone, Debug)]
pub struct OrderDraft {
    pub order: Order,
    /// Its key, drawn for it.
    pub key: RestoreKey,
}

#[derive(Clone, Debug)]
pub struct SealedOrder {
    pub order: Order,
    pub digest: OrderDigest,
    pub key: RestoreKey,
    /// What the order says to this node.
    pub terms: OrderTerms,
}

impl SealedOrder {
    /// Words of the protocol, with the members by name instead of by seat.
    pub fn name_members(&self, words: impl std::fmt::Display) -> String {
        // From the last: `#1` begins `#10`.
        let members = self.order.members.iter().enumerate().rev();
        members.fold(words.to_string(), |words, (seat, member)| {
            words.replace(&format!("#{seat}"), member.node_name.as_str())
        })
    }
}

fn read_key(path: &Path) -> Result<RestoreKey, RestoreDirectoryError> {
    let text = std::fs::read_to_string(path).map_err(DataVolumeError::disk("read", path))?;
    let text = Zeroizing::new(text);
    let mut bytes = Zeroizing::new([0; 32]);
    hex::decode_to_slice(text.trim(), bytes.as_mut_slice())
        .map_err(|_| RestoreDirectoryError::NotAKey(path.to_owned()))?;
    Ok(RestoreKey::new(*bytes))
}

/// Restores that this node has a directory of, oldest name first.
pub fn find_restores(lifeboat: &Path) -> Result<Vec<(RestoreId, RestoreDirectory)>, DataVolumeError> {
    let ids = read_names(lifeboat)?.into_iter().filter_map(|name| name.parse::<RestoreId>().ok());
    Ok(ids.map(|id| (id.clone(), RestoreDirectory::of(lifeboat, &id))).collect())
}

/// This host's turn to seal, until it is dropped: an agent that follows the object, one that ordered it and a command
/// may find the same order in the same moment, and each would make the same directory. Held for the time of a few
/// writes.
pub(crate) fn lock_for_sealing(lifeboat: &Path) -> Result<File, RestoreDirectoryError> {
    // etcd's data directory: nothing else locks it. Made as it would be where the order is sealed.
    let above = lifeboat.parent().unwrap_or(lifeboat);
    crashsafe::make_directory(above, 0o700)?;
    let turn = File::open(above).map_err(DataVolumeError::disk("opened", above))?;
    turn.lock().map_err(DataVolumeError::disk("locked", above))?;
    Ok(turn)
}

/// Seals an order: from when this returns this node takes part, and never twice. `bytes` are those that were read and
/// found authentic; `has_data` is false for a master that has nothing to go back to.
///
/// # Errors
/// It was sealed before, or the disk; then it is not sealed.
pub fn seal_order(
    lifeboat: &Path,
    received: &ReceivedOrder,
    bytes: &[u8],
    key: &RestoreKey,
    has_data: bool,
) -> Result<RestoreDirectory, RestoreDirectoryError> {
    let (id, digest) = (&received.order.restore_id, &received.digest);
    let directory = RestoreDirectory::of(lifeboat, id);
    if directory.root.symlink_metadata().is_ok() {
        return Err(RestoreDirectoryError::Exists(directory.root));
    }
    let sealed = JournalRecord::Sealed { restore_id: id.clone(), order_digest: digest.clone() };
    let first: Vec<_> = std::iter::once(sealed).chain((!has_data).then_some(JournalRecord::NoOldData)).collect();
    let making = make(lifeboat, id, bytes, key)?;
    begin_journal(&making, &first)?;
    // Fails where the name was taken meanwhile: a directory that is not empty is not replaced.
    rename_durably(&making, &directory.root, RenameFlags::empty())?;
    // Its order is sealed: from here on it is the bucket's and the journal's.
    crashsafe::remove_tree(&lifeboat.join(format!("{DRAFT}{id}")))?;
    Ok(directory)
}

/// Keeps an order and its key before anybody else can see the order.
pub(crate) fn keep_draft(lifeboat: &Path, draft: &OrderDraft, bytes: &[u8]) -> Result<(), RestoreDirectoryError> {
    let id = &draft.order.restore_id;
    let (making, kept) = (make(lifeboat, id, bytes, &draft.key)?, lifeboat.join(format!("{DRAFT}{id}")));
    // One of an earlier approval: never ordered, or it would lie in the bucket and be refused as such.
    crashsafe::remove_tree(&kept)?;
    Ok(rename_durably(&making, &kept, RenameFlags::empty())?)
}

/// The draft of this restore, if one is kept.
pub(crate) fn read_draft(
    lifeboat: &Path,
    id: &RestoreId,
) -> Result<Option<(OrderDraft, Bytes)>, RestoreDirectoryError> {
    let kept = RestoreDirectory { root: lifeboat.join(format!("{DRAFT}{id}")) };
    if kept.root.symlink_metadata().is_err() {
        return Ok(None);
    }
    let (received, key, bytes) = kept.read_order()?;
    Ok(Some((OrderDraft { order: received.order, key }, bytes)))
}

/// The directory of an order, under a name that counts for nothing.
fn make(lifeboat: &Path, id: &RestoreId, order: &[u8], key: &RestoreKey) -> Result<PathBuf, DataVolumeError> {
    let making = RestoreDirectory { root: lifeboat.join(format!("{SEALING}{id}")) };
    crashsafe::remove_tree(&making.root)?;
    crashsafe::make_directory(lifeboat, 0o700)?;
    // Root's own, and so the key: etcd's user must not be able to forge a decision.
    DirBuilder::new().mode(0o700).create(&making.root).map_err(DataVolumeError::disk("created", &making.root))?;
    crashsafe::replace_file(&making.order(), order, PRIVATE)?;
    crashsafe::replace_file(&making.key(), Zeroizing::new(hex::encode(key.as_bytes())).as_bytes(), PRIVATE)?;
    Ok(making.root)
}
