//! The executor: looks, asks the protocol, does the one thing, looks again; until nothing is left to do.
//!
//! It may be killed at any instruction and started again: the journal, the inodes and the store are all it goes by.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use lifeboat_crds::NodeName;
use lifeboat_crds::journal::JournalRecord;
use lifeboat_crds::mark::{CompletedStep, Outcome, Reason, RestoreVerdict};
use lifeboat_crds::order::RestoreId;
use lifeboat_master::data_volume::error::DataVolumeError;
use lifeboat_master::data_volume::journal::JournalFile;
use lifeboat_master::data_volume::outage::outage_of;
use lifeboat_master::runtime::error::HostControlError;
use lifeboat_master::waits::{LOOK_AGAIN, LOOK_OFTEN};
use lifeboat_protocol::journal_summary::JournalSummaryError;
use lifeboat_protocol::observed::{AdministratorRequests, FailedEffect, HostState, MemberMarks, StoreView};
use lifeboat_protocol::{
    Effect, JournalSummary, KEEP_TIME_EVERY, NextStep, Observed, ProtocolPhase, StepDecision, WaitReason, decide,
    is_time_due,
};
use lifeboat_storage::ObjectStore;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use crate::coordination::{CoordinationState, CoordinationStore};
use crate::directory::{RestoreDirectory, RestoreDirectoryError, SealedOrder};
use crate::host_control::{AdministratorChannel, ExecutorNotice, HostControl};

/// How often a mark is renewed that tells that this node lives (docs/restore-protocol.md), as long as others stage.
const RENEW: Duration = Duration::from_secs(10);
/// And once all have staged: then everybody waits for nothing but signs of life.
const RENEW_FOR_ALL: Duration = Duration::from_secs(1);
/// What fails so often for the same reason, and for so long, does not pass by itself: a read-only file system, an
/// owner's other file.
const SAME_AGAIN: u32 = 5;
/// See [`SAME_AGAIN`].
const SAME_FOR: Duration = Duration::from_secs(15);
/// A mark is tried so often before the store counts as one that takes no writes.
const MARK_TRIES: u32 = 3;
/// Between those tries.
const MARK_PAUSE: Duration = Duration::from_millis(500);
/// Before it is asked again by a node that has something else to do.
const TRY_AGAIN: Duration = Duration::from_secs(30);
/// For so long the answer of masters that are called lost holds while nothing is stopped yet.
const ASK_THE_LOST: Duration = Duration::from_secs(10);
/// The outcome in the bucket is for people; the marks are what counts.
const OUTCOME_TRIES: u32 = 5;

/// Why an executor ended without an end of the restore. Start it again.
#[derive(Debug, thiserror::Error)]
pub enum ExecutorError {
    #[error(transparent)]
    Volume(#[from] DataVolumeError),
    #[error(transparent)]
    Directory(#[from] RestoreDirectoryError),
    /// The journal is of another restore.
    #[error(transparent)]
    JournalSummary(#[from] JournalSummaryError),
}

/// How an executor ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExecutorExit {
    /// Nothing is left to do: it may be removed.
    Over(Outcome),
    /// It was asked to stop; another one goes on.
    Stopped,
}

/// An effect that fails again and again.
#[derive(Debug)]
struct RepeatedFailure {
    effect: Effect,
    reason: String,
    times: u32,
    since: Instant,
}

impl RepeatedFailure {
    fn first(effect: Effect, words: &str) -> Self {
        Self { effect, reason: without_figures(words), times: 1, since: Instant::now() }
    }

    /// The count after one more failure: from the beginning, where it is another one.
    fn and(self, effect: Effect, words: &str) -> Self {
        if self.effect == effect && self.reason == without_figures(words) {
            Self { times: self.times.saturating_add(1), ..self }
        } else {
            Self::first(effect, words)
        }
    }

    fn is_lasting(&self) -> bool {
        self.times >= SAME_AGAIN && self.since.elapsed() >= SAME_FOR
    }
}

/// Words without those that differ from try to try: sizes, ids, times.
fn without_figures(words: &str) -> String {
    let plain = words.split_whitespace().filter(|word| !word.contains(|letter: char| letter.is_ascii_digit()));
    plain.collect::<Vec<_>>().join(" ")
}

/// The executor of one restore on one master.
#[derive(Debug)]
pub struct RestoreExecutor<M, H> {
    master: M,
    administrator: H,
    journal: JournalFile,
    sealed: SealedOrder,
    coordination: CoordinationStore,
    failure: Option<FailedEffect>,
    /// What fails here again and again.
    repeated: Option<RepeatedFailure>,
    /// What can never be done here, in words: the last thing that was found to be so.
    impossible: Option<String>,
    /// Why this node gave up, or asked for a rollback, where more is known than the reason.
    cause: Option<(Reason, String)>,
    refused: bool,
    /// When the store refused a mark last, as long as it has taken none since.
    refused_at: Option<Instant>,
    renewed: Option<Instant>,
    /// When the store was silent last, until there is time to wait for it.
    silent_at: Option<Instant>,
    /// When those that are called lost were asked last, and whether one answered.
    lost_answered: Option<(Instant, bool)>,
    wished: AdministratorRequests,
    told: Vec<String>,
    doing: String,
    trouble: Option<String>,
}

impl<M: HostControl, H: AdministratorChannel> RestoreExecutor<M, H> {
    /// Opens the restore that was sealed below `<dataDir>/lifeboat`; nobody else works on it from here on.
    ///
    /// # Errors
    /// Another executor works on it, or what was sealed must not be acted upon.
    pub fn open(
        lifeboat: &Path,
        id: &RestoreId,
        node: &NodeName,
        store: Arc<dyn ObjectStore>,
        (master, administrator): (M, H),
    ) -> Result<Self, ExecutorError> {
        let directory = RestoreDirectory::of(lifeboat, id);
        let journal = JournalFile::open(directory.root())?;
        let sealed = directory.read(node)?;
        JournalSummary::replay(journal.entries(), &sealed.terms)?;
        let coordination = CoordinationStore::of(store, &sealed, node);
        Ok(Self {
            master,
            administrator,
            journal,
            sealed,
            coordination,
            failure: None,
            repeated: None,
            impossible: None,
            cause: None,
            refused: false,
            refused_at: None,
            renewed: None,
            silent_at: None,
            lost_answered: None,
            wished: AdministratorRequests::default(),
            told: Vec::new(),
            doing: String::new(),
            trouble: None,
        })
    }

    /// Where this node is.
    pub fn phase(&self) -> ProtocolPhase {
        self.journal.summary().phase()
    }

    /// Goes on until nothing is left to do.
    ///
    /// # Errors
    /// The journal could not be written: what it says must be read anew.
    pub async fn run(mut self, stop: &CancellationToken) -> Result<ExecutorExit, ExecutorError> {
        while !stop.is_cancelled() {
            let published = self.read_coordination().await;
            let Some(host) = self.look().await else {
                sleep(LOOK_AGAIN).await;
                continue;
            };
            let lost_answers = self.ask_the_lost().await;
            self.read_wishes();
            if is_time_due(&self.observed(&host, published.as_ref(), lost_answers)) {
                // It answers no wish, and what failed before has failed still.
                self.journal.append(JournalRecord::Waited)?;
            }
            // On the same sight: a store that hangs would make the time due again with every look.
            let StepDecision { next, mark } = decide(&self.observed(&host, published.as_ref(), lost_answers));
            let has_time = matches!(next, NextStep::Wait(_) | NextStep::Rest(_));
            if let Some(claim) = mark.filter(|claim| self.is_due(claim, published.as_ref()) && self.may_try(has_time))
                && self.show(claim).await
            {
                continue;
            }
            match next {
                NextStep::Record(record) => self.record(record, published.as_ref())?,
                NextStep::Carry(effect) => self.carry(effect, &host, published.is_some(), stop).await?,
                NextStep::Propose { verdict, reason } => self.propose(verdict, reason).await,
                NextStep::Wait(wait) => {
                    (self.refused, self.silent_at) = (false, None);
                    self.say(&self.sealed.name_members(wait));
                    self.pause(wait, stop).await;
                }
                NextStep::Rest(outcome) => {
                    self.publish_outcome(outcome, published.as_ref()).await;
                    return Ok(ExecutorExit::Over(outcome));
                }
            }
        }
        Ok(ExecutorExit::Stopped)
    }

    fn observed<'a>(
        &'a self,
        host: &HostState,
        published: Option<&'a CoordinationState>,
        lost_answers: bool,
    ) -> Observed<'a> {
        Observed {
            terms: &self.sealed.terms,
            journal: self.journal.summary(),
            host: *host,
            store: published.map_or(StoreView::Silent, |published| StoreView::Answers(published.reading())),
            lost_answers,
            elapsed: self.journal.elapsed(),
            wishes: self.wished,
            failure: self.failure,
            refused: self.refused,
        }
    }

    /// Once it is settled which data runs, nothing that the store says keeps this node from starting it: one that has
    /// just been silent must not lengthen the outage by its silence before every step.
    async fn read_coordination(&mut self) -> Option<CoordinationState> {
        let is_settled = matches!(self.phase(), ProtocolPhase::Leaving | ProtocolPhase::Obeying(_));
        if is_settled && self.silent_at.is_some_and(|at| at.elapsed() < TRY_AGAIN) {
            return None;
        }
        match self.coordination.read().await {
            Ok(published) => {
                self.silent_at = None;
                for words in published.ignored.iter().filter(|words| !self.told.contains(words)) {
                    self.administrator.tell(ExecutorNotice::Ignored(words));
                }
                self.told.clone_from(&published.ignored);
                Some(published)
            }
            Err(error) => {
                self.silent_at = Some(Instant::now());
                self.trouble(error.to_string());
                None
            }
        }
    }

    async fn look(&mut self) -> Option<HostState> {
        match self.master.look(self.journal.summary()).await {
            Ok(host) => Some(host),
            Err(error) => {
                self.trouble(error.to_string());
                None
            }
        }
    }

    /// Asked while everything still serves, now and then, and once more before a decision is made: one that is off
    /// costs a second of outage with every question.
    async fn ask_the_lost(&mut self) -> bool {
        let holds_for = match self.phase() {
            ProtocolPhase::InDoubt => Duration::ZERO,
            ProtocolPhase::Staging | ProtocolPhase::Gathering => ASK_THE_LOST,
            ProtocolPhase::Stopping
            | ProtocolPhase::Exchanging
            | ProtocolPhase::Serving
            | ProtocolPhase::Leaving
            | ProtocolPhase::Obeying(_)
            | ProtocolPhase::Over(_) => return false,
        };
        if self.sealed.order.lost.is_empty() {
            return false;
        }
        if let Some((at, answered)) = self.lost_answered
            && at.elapsed() < holds_for
        {
            return answered;
        }
        let answers = self.master.lost_answers().await;
        self.lost_answered = Some((Instant::now(), answers));
        answers
    }

    fn read_wishes(&mut self) {
        match self.administrator.wishes() {
            Ok(wishes) => self.wished = wishes,
            Err(error) => self.trouble(error.to_string()),
        }
    }

    /// A mark that is not there is due, and one that is there is renewed from time to time. Where the store has just
    /// refused one the next thing comes first: one that is read and takes no writes would keep this node from that for
    /// ever.
    fn is_due(&self, claim: &CompletedStep, published: Option<&CoordinationState>) -> bool {
        if self.refused {
            return false;
        }
        let seat = usize::from(self.sealed.terms.seat.0);
        let marks = published.map_or(&[][..], |published| &published.marks);
        let is_staged = |marks: &MemberMarks| marks.staged.is_some();
        if *claim == CompletedStep::Staged && marks.get(seat).is_some_and(is_staged) {
            let every = if marks.iter().all(is_staged) { RENEW_FOR_ALL } else { RENEW };
            return self.renewed.is_none_or(|at| at.elapsed() >= every);
        }
        true
    }

    /// A store that takes no writes costs half a minute with every try: while there is something to do it is tried
    /// seldom.
    fn may_try(&self, has_time: bool) -> bool {
        has_time || self.refused_at.is_none_or(|at| at.elapsed() >= TRY_AGAIN)
    }

    /// Whether something was written that was not there before.
    async fn show(&mut self, claim: CompletedStep) -> bool {
        let counter = self.coordination.next_counter();
        let mut tries = 0;
        loop {
            tries += 1;
            match self.coordination.show(claim, counter, self.words_beside(&claim)).await {
                Ok(()) => {
                    let is_renewal = claim == CompletedStep::Staged && self.renewed.is_some();
                    self.renewed = Some(Instant::now());
                    (self.refused, self.refused_at) = (false, None);
                    return !is_renewal;
                }
                Err(error) if tries >= MARK_TRIES => {
                    self.trouble(error.to_string());
                    (self.refused, self.refused_at) = (true, Some(Instant::now()));
                    return true;
                }
                Err(_) => sleep(MARK_PAUSE).await,
            }
        }
    }

    /// What the people of the other masters are told beside a mark.
    fn words_beside(&self, claim: &CompletedStep) -> Option<&str> {
        match (claim, &self.cause) {
            (CompletedStep::Left { reason }, Some((of, words))) if reason == of => Some(words),
            _ => None,
        }
    }

    /// Why a restore ends here by this record, where more is known than its reason.
    fn cause_of(&self, record: &JournalRecord, published: Option<&CoordinationState>) -> Option<(Reason, String)> {
        let (reason, words) = match record {
            JournalRecord::Left { reason } | JournalRecord::Attempted { verdict: RestoreVerdict::Rollback, reason } => {
                let words = match reason {
                    Reason::StepFailed => self.impossible.clone(),
                    Reason::PeerLeft => published.and_then(|published| published.given_up.clone()),
                    // What went wrong last, or what was waited for.
                    Reason::DeadlineExceeded => self.trouble.clone().or_else(|| Some(self.doing.clone())),
                    Reason::AllVerified
                    | Reason::Cancelled
                    | Reason::MembersDiffer
                    | Reason::LostMemberAnswers
                    | Reason::ByHand
                    | Reason::DecidedBefore => None,
                };
                (*reason, words)
            }
            // Who asked for it knows why.
            JournalRecord::Learned { verdict: RestoreVerdict::Rollback, from: _ }
                if self.journal.summary().attempted.rollback.is_none() =>
            {
                let decided = published.and_then(|published| published.decided.as_ref());
                (Reason::DecidedBefore, decided.map(|decided| format!("{}: {}", decided.node_name, decided.message)))
            }
            _ => return None,
        };
        words.filter(|words| !words.is_empty()).map(|words| (reason, words))
    }

    fn record(&mut self, record: JournalRecord, published: Option<&CoordinationState>) -> Result<(), ExecutorError> {
        if let Some((reason, words)) = self.cause_of(&record, published) {
            self.administrator.tell(ExecutorNotice::GivesUp(&words));
            self.cause = Some((reason, words));
        }
        self.journal.append(record.clone())?;
        (self.failure, self.repeated, self.refused) = (None, None, false);
        self.administrator.tell(ExecutorNotice::Recorded(&record));
        Ok(())
    }

    async fn propose(&mut self, verdict: RestoreVerdict, reason: Reason) {
        self.say(&format!("writing the decision {verdict} to the location: {reason}"));
        let message = match &self.cause {
            Some((of, words)) if *of == reason => format!("{reason}: {words}"),
            Some(_) | None => reason.to_string(),
        };
        match self.coordination.propose(verdict, reason, message).await {
            Ok(()) => self.refused = false,
            Err(error) => {
                self.trouble(error.to_string());
                self.refused = true;
            }
        }
    }

    /// Does one thing. Time goes on in the journal meanwhile; what takes long is given up as soon as it is not wanted.
    async fn carry(
        &mut self,
        effect: Effect,
        host: &HostState,
        mut has_store: bool,
        stop: &CancellationToken,
    ) -> Result<(), ExecutorError> {
        self.say(&effect.to_string());
        let may_stop = matches!(effect, Effect::Stage | Effect::TakeSafetyBackup);
        let give_up = if may_stop { stop.child_token() } else { CancellationToken::new() };
        let carried = {
            let Self { master, administrator, journal, sealed, coordination, refused, failure, wished, .. } = self;
            let begun_at = *journal.summary();
            let mut work = master.carry(effect, &begun_at, &give_up);
            loop {
                // The work goes on while a slow store is read.
                let looking = async {
                    sleep(LOOK_AGAIN).await;
                    if may_stop { coordination.read().await.ok() } else { None }
                };
                let published = tokio::select! {
                    carried = &mut work => break carried,
                    published = looking => published,
                };
                if journal.elapsed().saturating_sub(journal.summary().elapsed) >= KEEP_TIME_EVERY {
                    journal.append(JournalRecord::Waited)?;
                }
                if !may_stop {
                    continue;
                }
                has_store = published.is_some();
                *wished = administrator.wishes().unwrap_or(*wished);
                // Only what others and humans say has changed: the host is this effect's own.
                let store =
                    published.as_ref().map_or(StoreView::Silent, |published| StoreView::Answers(published.reading()));
                let seen = Observed {
                    terms: &sealed.terms,
                    journal: journal.summary(),
                    host: *host,
                    store,
                    lost_answers: false,
                    elapsed: journal.elapsed(),
                    wishes: *wished,
                    failure: *failure,
                    refused: *refused,
                };
                if let NextStep::Record(_) = decide(&seen).next {
                    give_up.cancel();
                }
            }
        };
        self.refused = false;
        match carried {
            Ok(()) => {
                self.failure = None;
                self.repeated = self.repeated.take().filter(|repeated| repeated.effect != effect);
            }
            Err(HostControlError { words, is_permanent }) => {
                let permanent = is_permanent || self.is_hopeless(effect, &words, has_store);
                self.failure = Some(FailedEffect { effect, permanent });
                let words = format!("{effect}: {words}");
                if permanent {
                    self.impossible = Some(words.clone());
                }
                self.trouble(words);
                sleep(LOOK_AGAIN).await;
            }
        }
        Ok(())
    }

    /// Whether what failed will fail as long as it is tried. While the store is away much fails that goes well once it
    /// is back; what needs the other members' etcds, once they are started, waits for them until the outage is over;
    /// and from when a Commit may exist on everything is tried for as long as it takes.
    fn is_hopeless(&mut self, effect: Effect, words: &str, has_store: bool) -> bool {
        let may_leave = match self.phase() {
            ProtocolPhase::Staging | ProtocolPhase::Gathering | ProtocolPhase::Stopping | ProtocolPhase::Exchanging => {
                true
            }
            ProtocolPhase::Serving
            | ProtocolPhase::InDoubt
            | ProtocolPhase::Leaving
            | ProtocolPhase::Obeying(_)
            | ProtocolPhase::Over(_) => false,
        };
        let before = self.repeated.take();
        if !may_leave || !has_store {
            return false;
        }
        let repeated = match before {
            Some(before) => before.and(effect, words),
            None => RepeatedFailure::first(effect, words),
        };
        let is_lasting = repeated.is_lasting();
        self.repeated = Some(repeated);
        is_lasting
    }

    async fn publish_outcome(&mut self, ended: Outcome, published: Option<&CoordinationState>) {
        let decided = published.and_then(|published| published.decided.clone());
        let why = decided.map_or((Reason::DecidedBefore, Reason::DecidedBefore.to_string()), |decided| {
            (decided.reason, decided.message)
        });
        let (reason, message) = why;
        let why = match self.journal.summary().left_down {
            Some(down) => {
                let data = if ended == Outcome::Committed { "restored" } else { "old" };
                (reason, format!("{message}; the {data} data is in place, but {down}"))
            }
            None => (reason, message),
        };
        let outage = outage_of(self.journal.entries());
        let outcome = self.coordination.outcome_of(ended, why, outage, Timestamp::now());
        for _ in 0..OUTCOME_TRIES {
            match self.coordination.publish_outcome(&outcome).await {
                Ok(()) => return,
                Err(error) => self.trouble(error.to_string()),
            }
            sleep(LOOK_AGAIN).await;
        }
    }

    async fn pause(&self, wait: WaitReason, stop: &CancellationToken) {
        let summary = self.journal.summary();
        let is_outage = summary.quiesced_at.is_some() && !summary.released && summary.ended.is_none();
        // After the safety backup everybody stops: whoever hears of it late is stopped late, and the first one waits
        // for the last.
        let pause = if is_outage || wait == WaitReason::Safety { LOOK_OFTEN } else { LOOK_AGAIN };
        tokio::select! {
            () = stop.cancelled() => {}
            () = sleep(pause) => {}
        }
    }

    fn say(&mut self, doing: &str) {
        if self.doing != doing {
            doing.clone_into(&mut self.doing);
            self.administrator.tell(ExecutorNotice::Doing(doing));
        }
        if self.failure.is_none() && !self.refused {
            self.trouble = None;
        }
    }

    fn trouble(&mut self, words: String) {
        if self.trouble.as_ref() != Some(&words) {
            self.administrator.tell(ExecutorNotice::Trouble(&words));
            self.trouble = Some(words);
        }
    }
}
