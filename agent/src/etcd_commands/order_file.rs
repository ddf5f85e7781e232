//! The order's file beside the snapshot, from which every other master takes it: written once, and given up for a new
//! one only where that cannot make two clusters of one. Small files.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use jiff::SignedDuration;
use lifeboat_cli::input::{MAX_INPUT_BYTES, read_input};
use lifeboat_master::data_volume::identity::read_placed_cluster;
use lifeboat_master::data_volume::layout::{EtcdDirectories, FileRestoreId, PRIVATE};
use lifeboat_master::host::crashsafe;
use lifeboat_restore::file::error::FileRestoreError;
use lifeboat_restore::file::journal::was_restored;
use lifeboat_restore::file::order::{BUMP, FileOrder, short_code};
use lifeboat_restore::file::perform::{digest_of, parse_order};

use super::CommandError;

/// For how long after it was minted an order may be meant by who gives the same command again. An older one may have
/// made a cluster that is no more, and what is left of that must not join this one.
const SAME_TRY: SignedDuration = SignedDuration::from_hours(24);

#[derive(Debug)]
pub(super) struct OrderFile {
    pub order: FileOrder,
    /// Where it lies for the other masters; nothing where it was brought from one.
    pub path: Option<PathBuf>,
    is_new: bool,
    /// Where an older one is put, whose place it takes.
    aside: Option<PathBuf>,
}

impl OrderFile {
    /// One that another master minted.
    pub(super) const fn brought(order: FileOrder) -> Self {
        Self { order, path: None, is_new: false, aside: None }
    }

    /// One that is minted here. Where one lies already that nobody followed and that says the same, it is that one:
    /// other masters may have it.
    /// Fails where the one that lies there was followed, or cannot be read, and nobody said that it is to be replaced.
    pub(super) fn minted(
        place: &EtcdDirectories,
        snapshot: &Path,
        minted: FileOrder,
        is_replaced: bool,
    ) -> Result<Self, CommandError> {
        let path = snapshot.with_added_extension("order");
        let aside = path.with_added_extension(format!("old-{}", minted.minted.strftime("%Y%m%d-%H%M%S")));
        let aside = match read_named_order(&path) {
            Err(CommandError::Restore(FileRestoreError::NoOrder(_))) => None,
            Ok(_) | Err(_) if is_replaced => Some(aside),
            Err(error) => {
                return Err(CommandError::Refused(format!(
                    "{error}; --replace-order creates a new restore request and keeps the old file under another name"
                )));
            }
            Ok(earlier) if was_followed(place, &earlier, &path)? => {
                let code = short_code(&digest_of(&earlier, &path)?);
                return Err(CommandError::Refused(followed_words(&path, &code)));
            }
            Ok(earlier) if read_placed_cluster(place)?.is_some() && is_of_same_try(&earlier, &minted) => {
                return Ok(Self { order: earlier, path: Some(path), is_new: false, aside: None });
            }
            Ok(_) => Some(aside),
        };
        Ok(Self { order: minted, path: Some(path), is_new: true, aside })
    }

    pub(super) fn remark(&self) -> Option<String> {
        let aside = self.aside.as_ref()?;
        Some(format!(
            "This restore request replaces an older one, which is kept as {}. Every control-plane node needs the new \
             request before you start etcd on any node. This includes nodes that have staged or performed the old \
             request.",
            aside.display()
        ))
    }

    pub(super) fn write(&self, bytes: &[u8]) -> Result<(), CommandError> {
        let Some(path) = self.path.as_ref().filter(|_| self.is_new) else { return Ok(()) };
        let is_written = match &self.aside {
            Some(aside) => {
                crashsafe::place_new(path, aside)? && crashsafe::replace_file(path, bytes, PRIVATE).map(|()| true)?
            }
            None => crashsafe::create_new(path, bytes, PRIVATE)?,
        };
        if is_written {
            return Ok(());
        }
        Err(CommandError::Refused(format!(
            "{} was created while this command was running: check whether someone else is restoring this node",
            path.display()
        )))
    }

    /// Takes that back: an order that no master follows would only be in the way.
    pub(super) fn withdraw(&self) -> Result<(), CommandError> {
        let Some(path) = self.path.as_ref().filter(|_| self.is_new) else { return Ok(()) };
        match &self.aside {
            Some(aside) => Ok(std::fs::rename(aside, path).map_err(FileRestoreError::disk("put back", path))?),
            None => Ok(crashsafe::remove_file(path)?),
        }
    }
}

/// Reads an order file whose path comes from the user, within the limits for input files.
pub(super) fn read_named_order(path: &Path) -> Result<FileOrder, CommandError> {
    let bytes = read_input(path, MAX_INPUT_BYTES).map_err(|error| match error.kind() {
        ErrorKind::NotFound => FileRestoreError::NoOrder(path.with_extension("")).into(),
        _ if error.raw_os_error().is_some() => FileRestoreError::disk("read", path)(error).into(),
        _ => CommandError::Refused(format!("{} is not a restore request: {error}", path.display())),
    })?;
    Ok(parse_order(&bytes, path)?)
}

/// Whether this node's data was made by an order, now or before another restore.
pub(super) fn was_followed(place: &EtcdDirectories, order: &FileOrder, path: &Path) -> Result<bool, CommandError> {
    let id = FileRestoreId::of_digest(&digest_of(order, path)?);
    Ok(read_placed_cluster(place)? == Some(order.cluster_id()) || was_restored(place, &id)?)
}

fn followed_words(path: &Path, code: &str) -> String {
    format!(
        "{} already exists, and this node was restored with it (restore request {code}). If other nodes still need \
         this restore, copy that file to them and pass it with --order. To restore all nodes again, pass \
         --replace-order, which creates a new request and keeps the old one under another name. Every control-plane \
         node then needs the new request before you start etcd on any node",
        path.display()
    )
}

/// Whether an older order does what a new one would, and still leaves room for revisions that other masters saw.
fn is_of_same_try(earlier: &FileOrder, minted: &FileOrder) -> bool {
    minted.minted.duration_since(earlier.minted) < SAME_TRY
        && earlier.snapshot == minted.snapshot
        && earlier.members == minted.members
        && minted.bump_to.saturating_sub(earlier.bump_to) < BUMP / 2
}

#[cfg(test)]
mod tests;
