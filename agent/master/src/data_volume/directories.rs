//! Directories that change places: told by inode, renamed in one step, and whether that can be done, found out before.
//! Blocking I/O.

use std::ffi::OsString;
use std::io;
use std::os::unix::ffi::OsStringExt;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use rustix::fs::{AtFlags, CWD, RenameFlags, StatxFlags, renameat_with, statx};

use super::error::DataVolumeError;
use super::layout::EtcdDirectories;
use crate::host::crashsafe::{self, sync_parent};
use crate::host::optional_file::none_if_missing;

const MOUNTS: &str = "/proc/self/mountinfo";

pub fn inode_number(path: &Path) -> Result<Option<u64>, DataVolumeError> {
    match path.symlink_metadata() {
        Ok(metadata) if metadata.is_dir() => Ok(Some(metadata.ino())),
        Ok(_) => Err(DataVolumeError::Layout(format!(
            "{} is not a directory: a restore can only swap directories",
            path.display()
        ))),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(DataVolumeError::disk("inspected", path)(error)),
    }
}

/// The names in a directory, sorted; none where it is not there.
pub fn read_names(directory: &Path) -> Result<Vec<String>, DataVolumeError> {
    let read = || std::fs::read_dir(directory)?.map(|entry| Ok(entry?.file_name())).collect::<io::Result<Vec<_>>>();
    let names = none_if_missing(read()).map_err(DataVolumeError::disk("read", directory))?.unwrap_or_default();
    let mut names: Vec<String> = names.into_iter().filter_map(|name| name.into_string().ok()).collect();
    names.sort();
    Ok(names)
}

/// Renames, and sees to it that a power cut cannot undo half of it.
pub fn rename_durably(from: &Path, to: &Path, flags: RenameFlags) -> Result<(), DataVolumeError> {
    renameat_with(CWD, from, CWD, to, flags)
        .map_err(|error| DataVolumeError::disk("moved into place", to)(error.into()))?;
    sync_parent(from)?;
    Ok(sync_parent(to)?)
}

/// Whether etcd's directories can change places with others in one step: tried, as far as that changes nothing.
pub fn check_exchangeable(place: &EtcdDirectories) -> Result<(), DataVolumeError> {
    check_data_movable(place)?;
    try_exchange(&place.own_directory())?;
    match place.wal_dir.as_deref().and_then(Path::parent) {
        Some(above) if above.is_dir() => try_exchange(above),
        Some(_) | None => Ok(()),
    }
}

pub fn check_data_movable(place: &EtcdDirectories) -> Result<(), DataVolumeError> {
    let member = place.member();
    check_movable(&member)?;
    if let Some(mount) = find_mount_below(&member)? {
        return Err(DataVolumeError::Layout(format!(
            "{} is a mount point inside etcd's data. A restore would move it aside with the old data, and after the \
             next reboot it would hide the restored data. Stop etcd, unmount it and remove it from /etc/fstab. To \
             keep the WAL on its own disk, use etcd's --wal-dir",
            mount.display()
        )));
    }
    let Some(wal) = &place.wal_dir else { return Ok(()) };
    if wal.starts_with(&member) {
        return Err(DataVolumeError::Layout(format!(
            "the WAL directory {} is inside etcd's own member directory",
            wal.display()
        )));
    }
    check_movable(wal)
}

/// A link and the root of a mount stay where they are: only what is in them could be moved, and not in one step.
fn check_movable(path: &Path) -> Result<(), DataVolumeError> {
    let Some(above) = path.parent().filter(|above| above.is_dir()) else { return Ok(()) };
    if inode_number(path)?.is_none() || mount_of(path)? == mount_of(above)? {
        return Ok(());
    }
    Err(DataVolumeError::Layout(format!(
        "{} is a mount point, so it cannot be swapped with another directory. If it is a mount point only in etcd's \
         pod, restore on the node itself with --perform. Otherwise, configure etcd to use a subdirectory of it",
        path.display()
    )))
}

/// The first mount point below a directory, if it is there. What another mount covers is listed too, and does no harm.
fn find_mount_below(directory: &Path) -> Result<Option<PathBuf>, DataVolumeError> {
    let found = none_if_missing(directory.canonicalize()).map_err(DataVolumeError::disk("inspected", directory))?;
    let Some(directory) = found else { return Ok(None) };
    let mounts = std::fs::read(MOUNTS).map_err(DataVolumeError::disk("read", Path::new(MOUNTS)))?;
    let is_seen = |point: &PathBuf| {
        let above = point.parent().and_then(|above| mount_of(above).ok());
        above.zip(mount_of(point).ok()).is_some_and(|(above, own)| above != own)
    };
    Ok(mount_points(&mounts).find(|point| *point != directory && point.starts_with(&directory) && is_seen(point)))
}

/// The mount points of such a list, in which a blank is written `\040`. Pure.
fn mount_points(mounts: &[u8]) -> impl Iterator<Item = PathBuf> {
    let points = mounts.split(|byte| *byte == b'\n').filter_map(|line| line.split(|byte| *byte == b' ').nth(4));
    points.map(|point| {
        let mut pieces = point.split(|byte| *byte == b'\\');
        let mut path = pieces.next().unwrap_or_default().to_vec();
        for piece in pieces {
            let (digits, rest) = piece.split_at(piece.len().min(3));
            path.extend(std::str::from_utf8(digits).ok().and_then(|digits| u8::from_str_radix(digits, 8).ok()));
            path.extend(rest);
        }
        OsString::from_vec(path).into()
    })
}

/// The mount and the device of a directory; two binds of one file system are two mounts, and no rename goes across.
fn mount_of(path: &Path) -> Result<(u64, u64), DataVolumeError> {
    let failed = DataVolumeError::disk("inspected", path);
    let device = match path.metadata() {
        Ok(metadata) => metadata.dev(),
        Err(error) => return Err(failed(error)),
    };
    // Kernels before 5.8 do not tell the mount; the device is what is left then.
    let mount = statx(CWD, path, AtFlags::empty(), StatxFlags::MNT_ID)
        .ok()
        .filter(|told| told.stx_mask & StatxFlags::MNT_ID.bits() != 0)
        .map_or(0, |told| told.stx_mnt_id);
    Ok((mount, device))
}

pub fn try_exchange(directory: &Path) -> Result<(), DataVolumeError> {
    let [one, two] = ["one", "two"].map(|name| directory.join(format!(".lifeboat-try-{name}")));
    for path in [&one, &two] {
        crashsafe::make_directory(path, 0o700)?;
    }
    let tried = renameat_with(CWD, &one, CWD, &two, RenameFlags::EXCHANGE);
    for path in [&one, &two] {
        std::fs::remove_dir(path).map_err(DataVolumeError::disk("removed", path))?;
    }
    tried.map_err(|error| {
        DataVolumeError::Layout(format!(
            "the file system of {} cannot swap two directories atomically ({error}). A restore requires this, because \
             a power failure could otherwise leave etcd without data",
            directory.display()
        ))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::data_volume::layout::MemberAddress;

    #[test]
    fn what_cannot_change_places_is_refused_before_anything_is_touched() {
        let dir = tempfile::tempdir().unwrap();
        let data = dir.path().join("data");
        let place = EtcdDirectories {
            volume: data.clone(),
            data_dir: data.clone(),
            wal_dir: Some(dir.path().join("wal")),
            own: MemberAddress { name: "m0".into(), peer_urls: vec![] },
        };
        for path in [place.member(), place.wal()] {
            std::fs::create_dir_all(path).unwrap();
        }
        crashsafe::make_directory(&place.own_directory(), 0o700).unwrap();
        check_exchangeable(&place).unwrap();
        let with = |wal: &Path| check_exchangeable(&EtcdDirectories { wal_dir: Some(wal.to_owned()), ..place.clone() });
        let words = with(Path::new("/proc")).unwrap_err();
        assert!(words.is_refusal() && words.to_string().contains("mount point"), "{words}");
        let link = place.data_dir.join("link");
        std::os::unix::fs::symlink(place.wal_dir.as_deref().unwrap(), &link).unwrap();
        assert!(with(&link).unwrap_err().is_refusal());
        assert!(with(&place.member().join("wal")).unwrap_err().to_string().contains("is inside"));
    }

    #[test]
    fn mounts_below_a_directory_are_found() {
        let list = b"1 0 8:1 / / rw - ext4 x rw\n2 1 8:2 / /var/lib/my\\040etcd/member/wal rw shared:1 - ext4 x rw\n";
        let points: Vec<PathBuf> = mount_points(list).collect();
        assert_eq!(points, ["/", "/var/lib/my etcd/member/wal"].map(PathBuf::from));
        // Every machine has some below its root.
        assert!(find_mount_below(Path::new("/")).unwrap().is_some());
        let dir = tempfile::tempdir().unwrap();
        assert_eq!(find_mount_below(dir.path()).unwrap(), None);
        assert_eq!(find_mount_below(&dir.path().join("missing")).unwrap(), None);
    }

    #[test]
    fn the_file_system_is_tried_before_anything_else() {
        let dir = tempfile::tempdir().unwrap();
        try_exchange(dir.path()).unwrap();
        assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 0);
    }
}
