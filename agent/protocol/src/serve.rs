//! Steps 5 and 6, Serve and Verify: the new etcd runs alone, and all members compare what they hold. Pure.

use lifeboat_crds::journal::JournalRecord;
use lifeboat_crds::mark::{Reason, ServedFacts};

use crate::barrier;
use crate::fully_stopped;
use crate::learn_decision;
use crate::next_step::{Effect, EtcdClients, NextStep, WaitReason};
use crate::observed::{EtcdState, Observed};
use crate::order_terms::OrderTerms;
use crate::stage::wait_for_store;

pub(crate) fn serve(seen: &Observed<'_>) -> NextStep {
    if let Some(next) = run_alone(seen) {
        return next;
    }
    let Some(facts) = seen.host.served else { return NextStep::Wait(WaitReason::Etcd) };
    if !is_restored(seen.terms, facts) || seen.journal.served.is_some_and(|before| before != facts) {
        return NextStep::Record(JournalRecord::Left { reason: Reason::MembersDiffer });
    }
    if seen.journal.served.is_none() {
        return NextStep::Record(JournalRecord::Served { facts });
    }
    compare(seen, facts)
}

fn compare(seen: &Observed<'_>, facts: ServedFacts) -> NextStep {
    let Some(reading) = learn_decision::undecided(seen) else { return wait_for_store(seen) };
    if !barrier::all_equal(reading.marks, facts) {
        return NextStep::Record(JournalRecord::Left { reason: Reason::MembersDiffer });
    }
    let missing = barrier::not_served(reading.marks, seen.terms.members);
    if !missing.is_empty() {
        return NextStep::Wait(WaitReason::Served(missing));
    }
    if seen.host.tidy { NextStep::Record(JournalRecord::IntendVerified) } else { NextStep::Carry(Effect::Tidy) }
}

/// A new cluster whose revisions lie above everything ever served. `bumpTo` itself lies above it, and is the revision
/// that an untouched restored member answers with.
fn is_restored(terms: &OrderTerms, facts: ServedFacts) -> bool {
    facts.cluster_id != terms.old_cluster_id && facts.revision >= terms.bump_to
}

/// What is to be done for etcd to run alone on the new data; `None` when it does.
///
/// It is started only after reading that nothing is decided: after a reboot the others may be back on the old data.
pub(crate) fn run_alone(seen: &Observed<'_>) -> Option<NextStep> {
    match seen.host.etcd {
        EtcdState::Alone => fully_stopped::missing_beside_new(&seen.host),
        EtcdState::Stopped | EtcdState::Full => {
            Some(fully_stopped::next_stop_step(&seen.host).unwrap_or_else(|| start_alone(seen)))
        }
    }
}

fn start_alone(seen: &Observed<'_>) -> NextStep {
    match learn_decision::undecided(seen) {
        Some(_) => NextStep::Carry(Effect::StartAlone { clients: clients(seen.terms) }),
        None => wait_for_store(seen),
    }
}

pub(crate) const fn clients(terms: &OrderTerms) -> EtcdClients {
    if terms.loopback_api_servers { EtcdClients::Configured } else { EtcdClients::Loopback }
}
