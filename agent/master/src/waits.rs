//! How long and how often a change of etcd's data waits, whichever it is: a wait that two places need has its one
//! value here. Deadlines that decide something are the protocol's.

use std::time::Duration;

use tokio::time::{Instant, sleep};

/// Between two looks at this master's processes and files, and at anything while the API is away.
pub const LOOK_OFTEN: Duration = Duration::from_millis(100);
/// Between two looks at stores and other members while etcd serves, and before what failed is tried again.
pub const LOOK_AGAIN: Duration = Duration::from_secs(1);
/// A server that serves answers within this. One that is starting may hold an answer back, and all that time is outage.
pub const ANSWERS_WITHIN: Duration = Duration::from_secs(1);
/// Within which a program that was started runs; what does not by then is seen by the next look.
pub const STARTS_WITHIN: Duration = Duration::from_secs(20);
/// For so long a store that does not answer is asked again for a small document.
pub const STORE_ANSWERS_WITHIN: Duration = Duration::from_secs(30);
/// For so long a command waits until an executor has done what it was asked.
pub const EXECUTOR_ANSWERS_WITHIN: Duration = Duration::from_secs(30);

/// How long programs have to end by themselves before they are killed. An API server that does not listen any more
/// serves nobody, and is not waited for while it drains its connections.
#[derive(Clone, Copy, Debug)]
pub struct StopGrace {
    /// API server, controller-manager and scheduler.
    pub clients: Duration,
    pub etcd: Duration,
}

impl StopGrace {
    /// The other masters serve on: the API server takes itself off a list in etcd, and etcd hands on its lead. The
    /// kubelet gives a pod 30 s too.
    pub const ONE_MASTER: Self = Self { clients: Duration::from_secs(40), etcd: Duration::from_secs(30) };
    /// Both need a quorum, and where the other masters were quicker they would try in vain: etcd for seven seconds.
    /// What counts of its data is fsynced.
    pub const ALL_MASTERS: Self = Self { clients: Duration::from_secs(2), etcd: Duration::from_millis(500) };
}

/// Looks until something is so, or `patience` is over; whether it is so.
pub async fn wait_until<E>(patience: Duration, mut is_so: impl FnMut() -> Result<bool, E>) -> Result<bool, E> {
    let begun = Instant::now();
    while !is_so()? {
        if begun.elapsed() > patience {
            return Ok(false);
        }
        sleep(LOOK_OFTEN).await;
    }
    Ok(true)
}
