//! Certificates of this master's etcd that have ended: it looks broken then, and no restore helps. Reads files.

use std::path::{Path, PathBuf};

use jiff::Timestamp;

use super::certificate::read_not_after;
use super::files::HostRoot;

/// What has ended of `shown`, by which clients and peers know etcd, and of `clients`, which can be shown to it: of
/// those one that lasts is enough. In words.
pub fn find_expired_certificates(
    root: &HostRoot,
    shown: &[PathBuf],
    clients: &[&Path],
    now: Timestamp,
) -> Option<String> {
    let has_ended = |path: &&Path| read_not_after(path).is_ok_and(|not_after| not_after < now);
    let shown = shown.iter().map(|path| root.resolve(path));
    let mut ended: Vec<(PathBuf, Timestamp)> = shown
        .chain(clients.first().filter(|_| clients.iter().all(has_ended)).map(|path| path.to_path_buf()))
        .filter_map(|path| Some((read_not_after(&path).ok()?, path)))
        .filter_map(|(not_after, path)| (not_after < now).then_some((path, not_after)))
        .collect();
    ended.dedup();
    let seen = root.resolve(Path::new("/"));
    let words: Vec<String> = ended
        .iter()
        .map(|(path, not_after)| {
            let path = path.strip_prefix(&seen).map_or(path.clone(), |below| Path::new("/").join(below));
            format!("{} expired at {not_after}", path.display())
        })
        .collect();
    (!words.is_empty()).then(|| {
        format!(
            "etcd certificates have expired, which a restore does not fix: {}. Renew them on every control-plane node \
             (kubeadm: `kubeadm certs renew all`), restart the control-plane pods, and check whether etcd is \
             available again",
            words.join(", ")
        )
    })
}
