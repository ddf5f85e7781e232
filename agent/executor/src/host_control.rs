//! What the executor acts on: one master, behind a trait. The protocol says what, a machine knows how.

use async_trait::async_trait;
use lifeboat_crds::journal::JournalRecord;
use lifeboat_master::runtime::error::{EffectResult, HostControlError};
use lifeboat_protocol::observed::{AdministratorRequests, HostState};
use lifeboat_protocol::{Effect, JournalSummary};
use tokio_util::sync::CancellationToken;

/// One master.
#[async_trait]
pub trait HostControl: Send {
    /// What lies and runs here now. Remembers nothing but the locks that it holds: those die with the process.
    ///
    /// # Errors
    /// It cannot be seen; nothing is decided then.
    async fn look(&mut self, journal: &JournalSummary) -> Result<HostState, HostControlError>;

    /// Does one thing. Doing it twice does no harm; dying in the middle leaves what `look` tells. Ends early, and well,
    /// when `stop` is cancelled: only [`Effect::Stage`] and [`Effect::TakeSafetyBackup`] are ever asked to.
    ///
    /// # Errors
    /// It was not done, or not wholly.
    async fn carry(&mut self, effect: Effect, journal: &JournalSummary, stop: &CancellationToken) -> EffectResult;

    /// Whether a member that the order calls lost answers on its peer URL.
    async fn lost_answers(&mut self) -> bool;
}

/// The humans of one master: what they ask for, and what they are told.
pub trait AdministratorChannel: Send {
    /// What they ask for now.
    ///
    /// # Errors
    /// It cannot be read; what was read before holds.
    fn wishes(&mut self) -> Result<AdministratorRequests, HostControlError>;

    /// Hears what the executor does. Never fails and never waits.
    fn tell(&mut self, told: ExecutorNotice<'_>);
}

#[derive(Clone, Copy, Debug)]
pub enum ExecutorNotice<'a> {
    /// A state that lasts, or an effect that begins; told when it changes.
    Doing(&'a str),
    /// Something went wrong, and it is tried again or decided upon.
    Trouble(&'a str),
    /// Why this node gives up: what can never be done here, what was waited for too long, or what another master says.
    /// Told before the journal has it.
    GivesUp(&'a str),
    /// A record is in the journal. Wishes that it answers are taken away.
    Recorded(&'a JournalRecord),
    /// Something in the bucket proves nothing.
    Ignored(&'a str),
}
