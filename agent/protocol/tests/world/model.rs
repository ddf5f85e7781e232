//! The model: every order in which three nodes, a store, humans and faults can act, for `stateright` to explore.

use lifeboat_crds::mark::RestoreVerdict;
use stateright::{Model, Property};

use super::action::WorldAction;
use super::breach::Breach;
use super::broken::BrokenVariant;
use super::calm::CalmStates;
use super::cluster::ModelWorld;
use super::fault::ModelFault;
use super::setting::{ModelSetting, NODES};

pub const STUCK: &str = "once faults stop, every node ends, equal to all others, and the executors go";
pub const COMMITS: &str = "some restore commits";
pub const ROLLS_BACK: &str = "some restore rolls back";
pub const SAFE_ALONE: &str = "in doubt a node makes itself safe though the store does not answer";
pub const WALKED_AWAY: &str = "a human who walks away keeps only those waiting whose journals they took";

#[derive(Clone, Debug)]
pub struct RestoreModel {
    pub setting: ModelSetting,
    pub faults: Vec<(ModelFault, u8)>,
    pub two_starters: bool,
    pub forged: bool,
    /// What was decided to be started is started later, when the world has moved on.
    pub slow_starts: bool,
    /// What is held stops by itself, at any moment.
    pub drains: bool,
    /// Steps of one node that no other can see are not interleaved with the others' (faults of that node still are).
    /// What that leaves out stands in `reduction.rs`.
    pub eager: bool,
    pub from: StartingPoint,
    pub begun_by: Vec<WorldAction>,
    /// Members that differ in nothing but their number are taken for each other.
    pub symmetric: bool,
    pub broken: Option<BrokenVariant>,
    /// Only this breach is looked for, so that a story goes on after others.
    pub only: Option<Breach>,
    pub calm: CalmStates,
    /// The same when the humans have walked away.
    pub calm_alone: CalmStates,
}

/// Where a story begins: nothing goes wrong until every member is there.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StartingPoint {
    Order,
    /// The restored etcd is about to be started.
    Serving,
    /// Only the decision counts.
    Doubt,
}

impl RestoreModel {
    pub fn new(setting: ModelSetting, faults: &[(ModelFault, u8)]) -> Self {
        let (faults, drains) = (faults.to_vec(), setting.members < NODES);
        Self {
            setting,
            faults,
            two_starters: false,
            forged: false,
            slow_starts: false,
            drains,
            eager: false,
            from: StartingPoint::Order,
            begun_by: vec![],
            symmetric: true,
            broken: None,
            only: None,
            calm: CalmStates::new(true),
            calm_alone: CalmStates::new(false),
        }
    }

    pub fn broken(self, broken: BrokenVariant) -> Self {
        Self { broken: Some(broken), symmetric: false, ..self }
    }

    pub fn is(&self, broken: BrokenVariant) -> bool {
        self.broken == Some(broken)
    }

    fn begin(&self, mut world: ModelWorld) -> ModelWorld {
        let members = self.setting.members;
        let is_there = |world: &ModelWorld, index: usize| match self.from {
            StartingPoint::Order => true,
            StartingPoint::Serving => world.nodes[index].ledger.serving,
            StartingPoint::Doubt => world.nodes[index].ledger.in_doubt,
        };
        let budget = std::mem::take(&mut world.budget);
        for _ in 0..200 {
            if (0..members).all(|index| is_there(&world, index)) {
                break;
            }
            for index in 0..members {
                let node = index as u8;
                let look = WorldAction::Look { node, late: false };
                for action in
                    [WorldAction::SealOrder(node), WorldAction::Publish(node), look, WorldAction::StartNow(node)]
                {
                    let goes_on = !is_there(&world, index);
                    let next = self.next_state(&world, action).filter(|_| goes_on);
                    world = next.unwrap_or(world);
                }
            }
        }
        assert!((0..members).all(|index| is_there(&world, index)), "the way is open");
        let begun = ModelWorld { budget, ..world };
        self.begun_by.iter().fold(begun, |world, action| {
            let next = self.next_state(&world, *action);
            assert!(next.is_some(), "{action:?} changes nothing");
            next.unwrap_or(world)
        })
    }

    /// Whether no good end can be asked of this world: a member's disk is gone, or who took a journal is.
    pub fn is_excused(&self, world: &ModelWorld, with_humans: bool) -> bool {
        let lost_disk = world.nodes.iter().any(|node| node.new_disk);
        lost_disk || world.breaches != 0 || (!with_humans && self.waits_for_a_human(world))
    }
}

impl Model for RestoreModel {
    type State = ModelWorld;
    type Action = WorldAction;

    fn init_states(&self) -> Vec<ModelWorld> {
        let mut world = ModelWorld::new(&self.setting);
        for (fault, count) in &self.faults {
            world.budget[*fault as usize] = *count;
        }
        if self.two_starters {
            world.bucket.order = None;
            world.bucket.slot = None;
        }
        world.bucket.forged = self.forged;
        vec![self.begin(world)]
    }

    fn actions(&self, world: &ModelWorld, actions: &mut Vec<WorldAction>) {
        // A breach is the end of a story; what follows only hides where it began.
        if world.breaches != 0 {
            return;
        }
        if let Some(action) = if self.eager { self.due_testimony(world) } else { None } {
            actions.push(action);
        } else if let Some(node) = if self.eager { self.private_step(world) } else { None } {
            self.by_node(world, node, actions);
            self.by_fault_of(world, node, actions);
        } else {
            self.by_itself(world, actions);
            self.by_humans(world, actions);
            self.by_fault(world, actions);
        }
    }

    fn next_state(&self, world: &ModelWorld, action: WorldAction) -> Option<ModelWorld> {
        let mut next = world.clone();
        if !self.apply(&mut next, action) {
            return None;
        }
        next.check(&self.setting);
        if let Some(only) = self.only {
            next.breaches &= 1 << only as u16;
        }
        if self.symmetric && self.setting.members == NODES && self.setting.differs.is_none() && !self.two_starters {
            next.sort();
        }
        Some(next)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        let mut properties = Breach::properties();
        properties.extend([
            Property::always(STUCK, |model: &Self, world: &ModelWorld| model.calm.ends_well(model, world)),
            Property::always(SAFE_ALONE, |model: &Self, world: &ModelWorld| model.is_safe_alone(world)),
            Property::always(WALKED_AWAY, |model: &Self, world: &ModelWorld| {
                world.hands.is_empty() || model.calm_alone.ends_well(model, world)
            }),
            Property::sometimes(COMMITS, |model: &Self, world: &ModelWorld| {
                world.ended_by(&model.setting) == Some(RestoreVerdict::Commit)
            }),
            Property::sometimes(ROLLS_BACK, |model: &Self, world: &ModelWorld| {
                world.ended_by(&model.setting) == Some(RestoreVerdict::Rollback)
            }),
        ]);
        properties
    }
}
