//! What the process still waits for: the words of `/readyz`.
//!
//! A kind that the API server does not serve yet (its CRD is not installed) answers the watch with 404, so no right to
//! read CRDs is needed to say so. Where writes are not admitted nothing may be left to say so in but this. No I/O.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use crate::kind::ResourceKind;

/// How far the cache of a kind is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CacheState {
    /// Nothing was heard yet.
    Connecting,
    /// The API server does not know the kind.
    NotServed,
    /// The watch fails.
    Failing(String),
    /// Every object is known.
    Synced,
}

/// What is written to the API server. One may be refused where the others are not.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum WriteKind {
    /// A new backup.
    Backup,
    /// The status of an object.
    Status,
    /// The lease by which this process leads.
    Lease,
}

impl WriteKind {
    const fn words(self) -> &'static str {
        match self {
            Self::Backup => "new objects are rejected, so no backups are created",
            Self::Status => "status updates are rejected, so objects show an outdated status",
            Self::Lease => "the leader lease is rejected, so the operator has no leader and no backups are created",
        }
    }
}

/// What the process still waits for.
#[derive(Debug)]
pub struct OperatorReadiness {
    caches: Mutex<BTreeMap<ResourceKind, CacheState>>,
    /// What the API server does not admit, since the last write of its kind.
    refusals: Mutex<BTreeMap<WriteKind, String>>,
}

impl Default for OperatorReadiness {
    fn default() -> Self {
        let caches = ResourceKind::REQUIRED.iter().map(|kind| (*kind, CacheState::Connecting)).collect();
        Self { caches: Mutex::new(caches), refusals: Mutex::default() }
    }
}

impl OperatorReadiness {
    /// Notes the state of a cache, and says whether it changed.
    ///
    /// A synced cache stays so while its watch fails for a moment: it is only somewhat old, and the API server being
    /// away is no reason to restart or replace this process.
    pub fn note(&self, kind: ResourceKind, state: CacheState) -> bool {
        let mut caches = lock(&self.caches);
        let before = caches.get(&kind);
        let is_hiccup = matches!((before, &state), (Some(CacheState::Synced), CacheState::Failing(_)));
        if is_hiccup || before == Some(&state) {
            return false;
        }
        caches.insert(kind, state);
        true
    }

    /// Notes that a webhook, a policy or a quota keeps a write out.
    pub fn refused(&self, write: WriteKind, words: &str) {
        lock(&self.refusals).insert(write, words.to_owned());
    }

    /// Notes that a write of this kind was taken.
    pub fn admitted(&self, write: WriteKind) {
        lock(&self.refusals).remove(&write);
    }

    /// What is still waited for, one line each; empty once ready.
    pub fn waits_for(&self) -> Vec<String> {
        let mut lines = self.caches_waited_for();
        lines.extend(lock(&self.refusals).iter().map(|(write, words)| format!("{}: {words}", write.words())));
        lines
    }

    fn caches_waited_for(&self) -> Vec<String> {
        lock(&self.caches)
            .iter()
            .filter(|(kind, _)| ResourceKind::REQUIRED.contains(kind))
            .filter_map(|(kind, state)| match state {
                CacheState::Synced => None,
                CacheState::Connecting => Some(format!("{kind}: waiting for the API server to list the objects")),
                CacheState::NotServed => Some(format!(
                    "{kind}: the API server does not serve this kind yet; install CRD {}.{}",
                    kind.plural(),
                    lifeboat_crds::GROUP
                )),
                CacheState::Failing(error) => Some(format!("{kind}: {error}")),
            })
            .collect()
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_cache_is_waited_for_until_it_is_synced() {
        let readiness = OperatorReadiness::default();
        assert_eq!(readiness.waits_for().len(), ResourceKind::REQUIRED.len());
        for kind in ResourceKind::REQUIRED {
            readiness.note(*kind, CacheState::Synced);
        }
        assert_eq!(readiness.waits_for(), Vec::<String>::new());
    }

    #[test]
    fn a_missing_crd_is_named() {
        let readiness = OperatorReadiness::default();
        assert!(readiness.note(ResourceKind::Member, CacheState::NotServed));
        let lines = readiness.waits_for();
        assert!(lines.iter().any(|line| line.contains("etcdmembers.etcd.lifeboat.dev")), "{lines:?}");
    }

    #[test]
    fn a_watch_that_fails_for_a_moment_does_not_make_it_unready() {
        let readiness = OperatorReadiness::default();
        readiness.note(ResourceKind::Backup, CacheState::Synced);
        assert!(!readiness.note(ResourceKind::Backup, CacheState::Failing("reset by peer".into())));
        assert!(!readiness.waits_for().iter().any(|line| line.starts_with("EtcdBackup:")));
    }

    #[test]
    fn a_write_that_is_refused_makes_it_unready_until_one_of_its_kind_is_taken() {
        let readiness = OperatorReadiness::default();
        ResourceKind::REQUIRED.iter().for_each(|kind| assert!(readiness.note(*kind, CacheState::Synced)));
        readiness.refused(WriteKind::Backup, "webhook x denied it");
        readiness.admitted(WriteKind::Status);
        assert_eq!(readiness.waits_for(), ["new objects are rejected, so no backups are created: webhook x denied it"]);
        readiness.admitted(WriteKind::Backup);
        assert_eq!(readiness.waits_for(), Vec::<String>::new());
    }

    #[test]
    fn a_crd_that_vanishes_makes_it_unready() {
        let readiness = OperatorReadiness::default();
        readiness.note(ResourceKind::Backup, CacheState::Synced);
        assert!(readiness.note(ResourceKind::Backup, CacheState::NotServed));
        assert!(readiness.waits_for().iter().any(|line| line.starts_with("EtcdBackup:")));
    }
}
