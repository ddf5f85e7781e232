//! Humans who decide by hand: each goes from node to node, collects journals, judges, and tells.

use lifeboat_crds::journal::JournalRecord;
use lifeboat_protocol::journal_summary::JournalSummary;
use lifeboat_protocol::manual_decision::{self, JournalJudgement, ManualVerdict};

use super::action::WorldAction;
use super::broken::BrokenVariant;
use super::cluster::ModelWorld;
use super::fault::ModelFault;
use super::model::RestoreModel;
use super::setting::NODES;

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct ModelAdministrator {
    pub journals: [Option<JournalSummary>; NODES],
    pub word: Option<ManualVerdict>,
    pub told: [bool; NODES],
}

/// The word to go on with the store, which only journals with both attempts make.
fn resume() -> Option<ManualVerdict> {
    use lifeboat_crds::mark::{Reason, RestoreVerdict};
    let attempts = [RestoreVerdict::Commit, RestoreVerdict::Rollback]
        .map(|verdict| JournalRecord::Attempted { verdict, reason: Reason::Cancelled });
    let ledger =
        attempts.iter().fold(JournalSummary { surrendered: true, ..JournalSummary::default() }, |ledger, record| {
            ledger.with(record, Default::default())
        });
    match manual_decision::judge_journals(&[Some(ledger)]) {
        JournalJudgement::Tell(word) => Some(word),
        _ => None,
    }
}

fn proves(ledger: &JournalSummary) -> bool {
    ledger.learned.is_some() || ledger.left.is_some() || ledger.ended.is_some()
}

impl RestoreModel {
    pub fn by_humans(&self, world: &ModelWorld, actions: &mut Vec<WorldAction>) {
        for (human, hand) in world.hands.iter().zip(0_u8..).map(|(hand, human)| (human, hand)) {
            for node in 0..self.setting.members as u8 {
                actions.extend(if hand.word.is_some() {
                    vec![WorldAction::TellWord { human, node }]
                } else {
                    vec![WorldAction::Ask { human, node }, WorldAction::Testify { human, node }]
                });
            }
            if hand.word.is_none() {
                actions.push(WorldAction::Judge(human));
                if self.is(BrokenVariant::ResumesAtWill) {
                    actions.push(WorldAction::GiveBack(human));
                }
            }
        }
    }

    pub fn ask_by_hand(world: &mut ModelWorld) -> bool {
        world.hands.push(ModelAdministrator::default());
        world.spend(ModelFault::Hand)
    }

    pub fn ask(&self, world: &mut ModelWorld, human: u8, index: usize) -> bool {
        let wants = world.hands.get(usize::from(human)).is_some_and(|hand| hand.word.is_none());
        let node = &mut world.nodes[index];
        let was_told = node.word.and_then(ManualVerdict::verdict).is_some();
        let asks =
            wants && !was_told && node.is_awake() && !node.asked && !node.ledger.surrendered && !proves(&node.ledger);
        if asks && !self.is(BrokenVariant::HandWithoutSurrender) {
            node.asked = true;
            node.word = None;
            return true;
        }
        false
    }

    /// The human copies a journal that stands still or proves; on the disk of a machine that is off, after surrendering
    /// it there.
    pub fn testify(&self, world: &mut ModelWorld, human: u8, index: usize) -> bool {
        let moves = self.is(BrokenVariant::HandWithoutSurrender);
        let node = &mut world.nodes[index];
        let Some(hand) = world.hands.get_mut(usize::from(human)) else { return false };
        if hand.journals[index].is_some() || node.sealed.is_none() || hand.word.is_some() {
            return false;
        }
        if !node.up && !proves(&node.ledger) {
            node.ledger.surrendered = true;
        }
        let mut ledger = node.ledger;
        ledger.surrendered |= moves;
        let counts = ledger.surrendered || proves(&ledger);
        if counts {
            hand.journals[index] = Some(ledger);
        }
        counts
    }

    pub fn judge(&self, world: &mut ModelWorld, human: u8) -> bool {
        let Some(hand) = world.hands.get_mut(usize::from(human)).filter(|hand| hand.word.is_none()) else {
            return false;
        };
        let journals = &mut hand.journals[..self.setting.members];
        if self.is(BrokenVariant::NoNodeKnows) {
            // "If no node knows a decision, there is none."
            journals.iter_mut().flatten().for_each(|journal| journal.attempted = Default::default());
        }
        hand.word = match manual_decision::judge_journals(journals) {
            JournalJudgement::Tell(word) => Some(word),
            JournalJudgement::Missing(_) | JournalJudgement::NotSurrendered(_) | JournalJudgement::Contradiction => {
                None
            }
        };
        hand.word.is_some()
    }

    /// Tells the nodes to go on, whatever the journals say.
    pub fn give_back(world: &mut ModelWorld, human: u8) -> bool {
        let Some(hand) = world.hands.get_mut(usize::from(human)) else { return false };
        hand.word = resume();
        true
    }

    pub fn tell_word(world: &mut ModelWorld, human: u8, index: usize) -> bool {
        let word = world.hands.get(usize::from(human)).and_then(|hand| hand.word);
        let node = &mut world.nodes[index];
        // Resuming is a moment; what is to be obeyed stays said.
        let is_news = match word.map(ManualVerdict::verdict) {
            Some(None) => node.ledger.surrendered && node.word != word,
            Some(verdict) => node.word.and_then(ManualVerdict::verdict) != verdict,
            None => false,
        };
        let was_told = world.hands.get(usize::from(human)).is_none_or(|hand| hand.told[index]);
        let tells = is_news && !was_told && node.is_awake() && !proves(&node.ledger);
        if tells {
            node.word = word;
            node.asked = false;
            world.hands[usize::from(human)].told[index] = true;
        }
        tells
    }

    /// A surrendered journal stands still: when it is read makes no difference.
    pub fn due_testimony(&self, world: &ModelWorld) -> Option<WorldAction> {
        if self.is(BrokenVariant::HandWithoutSurrender) || self.is(BrokenVariant::ResumesAtWill) {
            return None;
        }
        let hands = world.hands.iter().zip(0_u8..).filter(|(hand, _)| hand.word.is_none());
        let due = hands.flat_map(|(hand, human)| {
            let is_due = |index: &usize| hand.journals[*index].is_none() && world.nodes[*index].ledger.surrendered;
            (0..self.setting.members).filter(is_due).map(move |index| WorldAction::Testify { human, node: index as u8 })
        });
        due.into_iter().next()
    }

    /// Whether somebody handed a journal over and never got it back: that node waits for who took it.
    pub fn waits_for_a_human(&self, world: &ModelWorld) -> bool {
        let waits = |node: &super::node::ModelNode| node.ledger.surrendered && !proves(&node.ledger);
        world.nodes[..self.setting.members].iter().any(waits) && NODES >= self.setting.members
    }
}
