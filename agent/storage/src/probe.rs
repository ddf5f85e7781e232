//! Questions about a store that take more than one call: does it keep conditional creates, and did my own create land
//! although its answer was lost. I/O only through [`ObjectStore`].

use std::time::Duration;

use bytes::Bytes;
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::error::StoreError;
use crate::key::ObjectKey;
use crate::retry::{RetryPolicy, retry};
use crate::store::{ObjectStore, PutMode, PutReceipt};

/// How a create of exact bytes ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CreateOutcome {
    /// This call made the object.
    Created(PutReceipt),
    /// An object with these very bytes was there before: usually an earlier try of ours whose answer was lost.
    /// Callers for whom two writers of equal bytes differ must put a nonce into the bytes.
    AlreadySame,
}

/// Creates an object, and takes one with the same bytes for success.
///
/// # Errors
/// [`StoreError::AlreadyExists`] if an object with other bytes is there; else as [`ObjectStore::put`].
pub async fn create_once(store: &dyn ObjectStore, key: &ObjectKey, body: Bytes) -> Result<CreateOutcome, StoreError> {
    match store.put(key, body.clone(), PutMode::CreateNew).await {
        Ok(put) => Ok(CreateOutcome::Created(put)),
        Err(StoreError::AlreadyExists { store: description, key: taken }) => {
            let other = StoreError::AlreadyExists { store: description, key: taken };
            match store.get_small(key, body.len()).await {
                Ok(present) if present == body => Ok(CreateOutcome::AlreadySame),
                Ok(_) | Err(StoreError::TooLarge { .. }) => Err(other),
                Err(error) => Err(error),
            }
        }
        Err(error) => Err(error),
    }
}

/// Left where a race was lost, at the root of the prefix: a race can be caught, never excluded, so the next probe may
/// be lucky.
const RACE_LOST: &str = ".lifeboat-race-lost";
/// What stands in it.
const RACE_LOST_WORDS: &[u8] = b"This store let several clients create the same object at once. Control-plane nodes \
                                 cannot safely coordinate a restore in such a store. After you have upgraded or \
                                 replaced the store, delete this object, so that the next probe tests the store \
                                 again.\n";
/// Who creates one name at once, and how often that is tried.
const RACERS: u64 = 16;
const ROUNDS: u64 = 6;
/// Nobody is waited for so long after the first answer: SeaweedFS has sixteen who meet wait for each other for half a
/// minute.
const RACING: Duration = Duration::from_secs(5);
/// For how long a create is tried again that a busy store put off: the store's client never repeats one.
const PATIENCE: Duration = Duration::from_secs(20);

/// Whether the store refuses a second conditional create of one key. Leaves `key` deleted; nobody else may probe with
/// the same key at the same time, or its deletes would look like a store that ignores conditions.
///
/// A store that ignores the condition answers the second create with success; that is `false`, and callers then need
/// the slower rule of write, read back and compare. So it is where creators were seen to race, or are known to.
///
/// # Errors
/// As [`ObjectStore::put`] and [`ObjectStore::delete`].
pub async fn probe_conditional_create(store: &dyn ObjectStore, key: &ObjectKey) -> Result<bool, StoreError> {
    if has_lost_race(store).await? {
        store.erase(key).await?;
        return Ok(false);
    }
    let (patience, never) = (RetryPolicy::until(PATIENCE), CancellationToken::new());
    let kept = retry("testing conditional writes", patience, &never, || async {
        store.erase(key).await?;
        refuses_second_create(store, key).await
    });
    let kept = kept.await?;
    store.erase(key).await?;
    Ok(kept && !store.has_racing_creates().await?)
}

async fn refuses_second_create(store: &dyn ObjectStore, key: &ObjectKey) -> Result<bool, StoreError> {
    match store.put(key, Bytes::from_static(b"first"), PutMode::CreateNew).await {
        Ok(_) => {}
        // The condition is what is refused, in whatever words: without one the key can be written, or no backup could
        // be.
        Err(StoreError::NotSupported { .. } | StoreError::InvalidConfiguration { .. }) => return Ok(false),
        // The same by whoever stands before the store, as where a proxy drops the header that was signed.
        Err(denied @ StoreError::AccessDenied { .. }) => {
            let plain = store.put(key, Bytes::from_static(b"first"), PutMode::Overwrite).await;
            return plain.map(|_| false).map_err(|_| denied);
        }
        // The mark that it was deleted counts as an object here.
        Err(StoreError::AlreadyExists { .. }) => return Ok(false),
        Err(error) => return Err(error),
    }
    match store.put(key, Bytes::from_static(b"second"), PutMode::CreateNew).await {
        Ok(_) | Err(StoreError::NotSupported { .. }) => Ok(false),
        Err(StoreError::AlreadyExists { .. }) => Ok(true),
        Err(error) => Err(error),
    }
}

/// The same, and whether one alone of many who create a key at once is told that it did. Some stores look first and
/// write then: SeaweedFS up to 4.16, versioned buckets of Ceph. One that was caught stays `false` until somebody
/// removes what says so.
///
/// # Errors
/// As [`probe_conditional_create`].
pub async fn probe_racing_creates(store: &dyn ObjectStore, key: &ObjectKey) -> Result<bool, StoreError> {
    if !probe_conditional_create(store, key).await? {
        return Ok(false);
    }
    // Of its own: one who comes late would look to the next probe like a store that ignores conditions.
    let contended = ObjectKey::parse(format!("{key}-race"))?;
    store.erase(&contended).await?;
    let mut until = None;
    for round in 0..ROUNDS {
        if until.is_some_and(|until| Instant::now() >= until) {
            break;
        }
        let winners = count_winners(store, &contended, round, &mut until).await?;
        if winners > 1 {
            tracing::warn!(
                store = store.describe(),
                winners,
                "the store let several clients create the same object at once"
            );
            let mark = ObjectKey::parse(RACE_LOST)?;
            store.put(&mark, Bytes::from_static(RACE_LOST_WORDS), PutMode::Overwrite).await?;
            store.erase(&contended).await?;
            return Ok(false);
        }
        // The store may still be busy with those who were not waited for; the next probe erases it first.
        if let Err(error) = store.erase(&contended).await {
            tracing::debug!(%error, "a test object could not be removed; the next probe removes it");
            break;
        }
    }
    Ok(true)
}

/// How many of those who create one name at once are told that they did, as far as they are told in time.
async fn count_winners(
    store: &dyn ObjectStore,
    key: &ObjectKey,
    round: u64,
    until: &mut Option<Instant>,
) -> Result<u32, StoreError> {
    let racers = (0..RACERS).map(|racer| {
        let body = Bytes::from(format!("{round}-{racer}"));
        async move { store.put(key, body, PutMode::CreateNew).await }
    });
    let mut racers: FuturesUnordered<_> = racers.collect();
    let mut winners = 0;
    loop {
        let next = racers.next();
        let outcome = match *until {
            None => next.await,
            Some(until) => tokio::time::timeout_at(until, next).await.unwrap_or_default(),
        };
        let Some(outcome) = outcome else { return Ok(winners) };
        until.get_or_insert_with(|| Instant::now() + RACING);
        match outcome {
            Ok(_) => winners += 1,
            // Those that met are asked to come again, which is an answer too.
            Err(StoreError::AlreadyExists { .. } | StoreError::Unavailable { .. }) => {}
            Err(error) => return Err(error),
        }
    }
}

async fn has_lost_race(store: &dyn ObjectStore) -> Result<bool, StoreError> {
    match store.head(&ObjectKey::parse(RACE_LOST)?).await {
        Ok(_) => Ok(true),
        Err(StoreError::NotFound { .. }) => Ok(false),
        Err(error) => Err(error),
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;
    use crate::faulty::{Fault, FaultyStore, Operation};
    use crate::memory::MemoryStore;

    #[tokio::test]
    async fn who_lost_a_race_once_stays_unsafe() {
        let key = ObjectKey::parse(".lifeboat-probe-a").unwrap();
        let store = MemoryStore::new();
        assert!(probe_racing_creates(&store, &key).await.unwrap());
        assert!(store.list_all("", 9).await.unwrap().is_empty(), "nothing is left");
        let mark = ObjectKey::parse(RACE_LOST).unwrap();
        store.put(&mark, Bytes::from_static(RACE_LOST_WORDS), PutMode::Overwrite).await.unwrap();
        assert!(!probe_racing_creates(&store, &key).await.unwrap());
        assert!(!probe_conditional_create(&store, &key).await.unwrap());
        store.delete(&mark).await.unwrap();
        assert!(probe_conditional_create(&store, &key).await.unwrap());
    }

    #[tokio::test(start_paused = true)]
    async fn a_store_that_is_busy_for_a_moment_is_asked_again() {
        let key = ObjectKey::parse(".lifeboat-probe-a").unwrap();
        let busy = StoreError::Unavailable { store: "s".into(), words: "SlowDown".into() };
        for call in 1..=2 {
            for fault in [Fault::Fail(busy.clone()), Fault::LandThenFail(busy.clone())] {
                let store = FaultyStore::new(MemoryStore::new());
                store.plan(Operation::Put, call, fault);
                assert_eq!(probe_conditional_create(&store, &key).await, Ok(true), "{call}");
            }
        }
    }

    #[tokio::test]
    async fn who_may_write_and_is_denied_the_condition_has_a_store_without() {
        let key = ObjectKey::parse(".lifeboat-probe-a").unwrap();
        let denied = StoreError::AccessDenied { store: "s".into(), words: "SignatureDoesNotMatch".into(), check: "" };
        let store = FaultyStore::new(MemoryStore::new());
        store.plan(Operation::Put, 1, Fault::Fail(denied.clone()));
        assert_eq!(probe_conditional_create(&store, &key).await, Ok(false));
        assert!(store.list_all("", 9).await.unwrap().is_empty(), "nothing is left");
        for call in [1, 2] {
            store.plan(Operation::Put, store.calls(Operation::Put) + call, Fault::Fail(denied.clone()));
        }
        assert_eq!(probe_conditional_create(&store, &key).await, Err(denied));
    }

    /// As SeaweedFS up to 4.16: who asks while nothing is there yet may write, however late.
    #[tokio::test(start_paused = true)]
    async fn a_store_that_looks_first_and_writes_then_is_caught() {
        let store = FaultyStore::new(MemoryStore::new());
        store.set_racing(true);
        let key = ObjectKey::parse(".lifeboat-probe-a").unwrap();
        assert!(probe_conditional_create(&store, &key).await.unwrap(), "one after the other it looks right");
        assert!(!probe_racing_creates(&store, &key).await.unwrap());
        assert!(!probe_conditional_create(&store, &key).await.unwrap(), "and it stays unsafe");
    }
}
