//! One master.

use lifeboat_protocol::journal_summary::JournalSummary;
use lifeboat_protocol::manual_decision::ManualVerdict;
use lifeboat_protocol::next_step::Effect;
use lifeboat_protocol::observed::{
    ControlPlane, DatabaseLocks, EtcdState, FailedEffect, HostState, PlacedTree, PlacedTrees, StagingState,
};

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ModelNode {
    pub up: bool,
    /// Which of two drafts it sealed.
    pub sealed: Option<u8>,
    /// Its journal; in the data volume.
    pub ledger: JournalSummary,
    pub host: HostState,
    /// The etcd that runs alone takes foreign clients.
    pub open: bool,
    pub cut: bool,
    pub cancel: bool,
    pub release: bool,
    /// A human asked for its journal.
    pub asked: bool,
    /// What a human told it last.
    pub word: Option<ManualVerdict>,
    /// A start that was decided and takes its time.
    pub starting: Option<Effect>,
    pub failure: Option<FailedEffect>,
    /// What can never be done on this node.
    pub never: Option<Effect>,
    /// Its last write to the store came to nothing.
    pub refused: bool,
    /// It has nothing left to do, so its executor was removed.
    pub gone: bool,
    /// An API server came up by itself.
    pub meddled: bool,
    pub stray_holds: bool,
    /// Its executor died, and nobody has held the old lock since.
    pub unlocked: bool,
    pub new_disk: bool,
    /// It takes part without old data.
    pub bare: bool,
    /// Its old data cannot run.
    pub rotten: bool,
    /// A lost master that joined the restored cluster.
    pub rejoined: bool,
    /// Somebody turned a lost master on.
    pub powered: bool,
    /// Restores it began.
    pub seals: u8,
    /// It had the new data in place at some time.
    pub was_prepared: bool,
    /// It started API server and etcd on the new data.
    pub went_forward: bool,
    /// It put the old data back, or started everything on it after it had stopped.
    pub went_back: bool,
}

impl ModelNode {
    pub fn new(takes_part: bool, separate_wal: bool) -> Self {
        let etcd = if takes_part { EtcdState::Full } else { EtcdState::Stopped };
        let wal = separate_wal.then_some(PlacedTree::Old);
        Self {
            up: takes_part,
            sealed: None,
            ledger: JournalSummary::default(),
            host: HostState {
                control_plane: if takes_part { ControlPlane::All } else { ControlPlane::None },
                etcd,
                held: false,
                given_back: true,
                manifests_saved: false,
                locks: DatabaseLocks::default(),
                strangers: false,
                placed: PlacedTrees { member: PlacedTree::Old, wal },
                placed_cluster: None,
                staging: StagingState::Absent,
                inodes: None,
                safety_taken: false,
                served: None,
                tidy: false,
                kubelet_restarted: false,
            },
            open: false,
            cut: false,
            cancel: false,
            release: false,
            asked: false,
            word: None,
            starting: None,
            failure: None,
            never: None,
            refused: false,
            gone: false,
            meddled: false,
            stray_holds: false,
            unlocked: false,
            new_disk: false,
            bare: false,
            rotten: false,
            rejoined: false,
            powered: false,
            seals: 0,
            was_prepared: false,
            went_forward: false,
            went_back: false,
        }
    }

    /// Its executor is there and looks.
    pub fn is_awake(&self) -> bool {
        self.up && self.sealed.is_some() && self.starting.is_none() && !self.gone
    }
}
