//! What hosts do with effects, whole or half, and what becomes of them in a crash and at boot.

use super::breach::Breach;
use super::cluster::ModelWorld;
use super::fault::ModelFault;
use super::node::ModelNode;
use super::setting::{INODES, ModelSetting, NEW_CLUSTER, OLD_CLUSTER};
use lifeboat_crds::mark::{Outcome, RestoreVerdict};
use lifeboat_protocol::guard::{
    self, BootVerdict, GuardVerdict, LocalJournalState, ObservedGuardState, ObservedOrders, OrderSummary,
};
use lifeboat_protocol::journal_summary::{JournalSummary, ProtocolPhase};
use lifeboat_protocol::next_step::{DataSide, Effect, EtcdClients, ExchangedTree};
use lifeboat_protocol::observed::{
    ControlPlane, DatabaseLocks, EtcdState, MemberMarks, PlacedTree, PlacedTrees, StagingState,
};

impl ModelWorld {
    /// What an effect does to a host; false where it cannot be done now.
    pub fn carry(&mut self, setting: &ModelSetting, index: usize, effect: Effect) -> bool {
        let reaches_store = self.reaches_store(index);
        let node = &mut self.nodes[index];
        let moves = matches!(
            effect,
            Effect::Exchange { tree: _, to: _ } | Effect::StartAlone { clients: _ } | Effect::StartAll
        );
        let beside_stray = node.stray_holds && moves;
        let host = &mut node.host;
        match effect {
            Effect::Stage | Effect::TakeSafetyBackup if !reaches_store => return false,
            Effect::TakeLocks | Effect::LockOld if node.stray_holds => return false,
            Effect::Stage => {
                host.staging = StagingState::Proven;
                host.inodes = Some(INODES);
            }
            Effect::TakeSafetyBackup => host.safety_taken = true,
            Effect::DiscardStaging => {
                let is_old = host.placed.is(DataSide::Old);
                host.staging = StagingState::Absent;
                host.inodes = None;
                host.locks.new = false;
                if !is_old {
                    self.breach(Breach::OldDataChanged);
                }
            }
            Effect::SaveManifests => host.manifests_saved = true,
            Effect::Hold => host.held = true,
            Effect::StopControlPlane => {
                host.control_plane = ControlPlane::None;
                node.meddled = false;
            }
            Effect::StopEtcd => {
                host.etcd = EtcdState::Stopped;
                host.tidy = false;
                node.open = false;
            }
            Effect::EndStrangers => {
                host.strangers = false;
                node.stray_holds = false;
            }
            Effect::TakeLocks => {
                host.locks = DatabaseLocks { old: true, new: host.staging != StagingState::Absent };
                node.unlocked = false;
            }
            Effect::LockOld => {
                host.locks.old = true;
                node.unlocked = false;
            }
            Effect::Exchange { tree, to } => {
                match tree {
                    ExchangedTree::Member => host.placed.member = to.into(),
                    ExchangedTree::Wal => host.placed.wal = Some(to.into()),
                }
                let (forward, is_new) = (to == DataSide::New, host.placed.is(DataSide::New));
                node.was_prepared |= is_new;
                let reversed = forward && node.went_back;
                node.went_back |= !forward;
                if reversed {
                    self.breach(Breach::WentBackOnADecision);
                }
            }
            Effect::StartAlone { clients } => {
                host.locks.new = false;
                host.etcd = EtcdState::Alone;
                node.open = clients == EtcdClients::Configured;
                self.started(setting, index);
            }
            Effect::Tidy => host.tidy = true,
            Effect::StartAll => {
                release_lock(node);
                node.host.held = false;
                node.host.control_plane = ControlPlane::All;
                node.meddled = false;
                self.start_etcd(setting, index);
            }
            Effect::RestartKubelet => host.kubelet_restarted = true,
        }
        if beside_stray {
            self.breach(Breach::StartedBesideStray);
        }
        true
    }

    /// What is left of an effect whose executor died in the middle of it; false where that is nothing or all of it.
    pub fn carry_half(&mut self, setting: &ModelSetting, index: usize, effect: Effect) -> bool {
        let reaches_store = self.reaches_store(index);
        let node = &mut self.nodes[index];
        match effect {
            Effect::StartAll => {
                release_lock(node);
                node.host.control_plane = ControlPlane::Some;
                self.start_etcd(setting, index);
            }
            Effect::StopControlPlane if node.host.control_plane == ControlPlane::All => {
                node.host.control_plane = ControlPlane::Some;
            }
            Effect::Stage if reaches_store && node.host.staging == StagingState::Absent => {
                node.host.staging = StagingState::Partial;
            }
            _ => return false,
        }
        true
    }

    fn start_etcd(&mut self, setting: &ModelSetting, index: usize) {
        let node = &mut self.nodes[index];
        let crashes = node.rotten && node.host.placed.is(DataSide::Old);
        if crashes {
            (node.host.etcd, node.host.control_plane) = (EtcdState::Stopped, ControlPlane::Some);
        } else {
            node.host.etcd = EtcdState::Full;
        }
        node.open = !crashes;
        let was_stopped = node.ledger.quiesced_at.is_some();
        if node.host.placed.is(DataSide::New) {
            node.went_forward = true;
        } else if was_stopped {
            node.went_back = true;
        }
        self.started(setting, index);
    }

    pub fn start_everything(&mut self, setting: &ModelSetting, index: usize) {
        self.nodes[index].host.control_plane = ControlPlane::All;
        self.start_etcd(setting, index);
    }

    fn started(&mut self, setting: &ModelSetting, index: usize) {
        let (node, ledger) = (&self.nodes[index], self.nodes[index].ledger);
        let placed = node.host.placed;
        let all_prepared = self.nodes[..setting.members].iter().all(|node| node.was_prepared);
        let (went_back, rejoined) = (node.went_back, node.rejoined);
        let begins_empty = node.bare && placed.is(DataSide::Old) && ledger.quiesced_at.is_some();
        let may_run_old = ledger.quiesced_at.is_none()
            || ledger.left.is_some()
            || ledger.ended == Some(Outcome::RolledBack)
            || ledger.learned.is_some_and(|(verdict, _)| verdict == RestoreVerdict::Rollback);
        if !placed.is(DataSide::New) && !placed.is(DataSide::Old) {
            self.breach(Breach::HalfExchanged);
        }
        if placed.is(DataSide::New) && !rejoined && !all_prepared {
            self.breach(Breach::NewDataBeforeAllPrepared);
        }
        if placed.is(DataSide::New) && went_back {
            self.breach(Breach::WentBackOnADecision);
        }
        if placed.is(DataSide::Old) && !may_run_old {
            self.breach(Breach::OldDataChanged);
        }
        if begins_empty {
            self.breach(Breach::EmptyBegun);
        }
    }

    /// What is held stops by itself: pods drain, and are not started again.
    pub fn drain(&mut self, index: usize) -> bool {
        let node = &mut self.nodes[index];
        let drains = node.up && node.host.held && !node.meddled;
        let runs = node.host.etcd == EtcdState::Full || node.host.control_plane != ControlPlane::None;
        if !drains || !runs {
            return false;
        }
        node.host.control_plane = ControlPlane::None;
        if node.host.etcd == EtcdState::Full {
            node.host.etcd = EtcdState::Stopped;
            node.open = false;
        }
        true
    }

    /// A node loses power, or its executor dies (`only_executor`).
    pub fn crash(&mut self, index: usize, only_executor: bool) {
        let node = &mut self.nodes[index];
        node.unlocked |= node.host.locks.old;
        node.host.locks = DatabaseLocks::default();
        node.starting = None;
        node.failure = None;
        node.refused = false;
        if !only_executor {
            node.up = false;
            node.stray_holds = false;
            node.meddled = false;
            node.host.strangers = false;
            node.host.tidy = false;
            node.host.control_plane = ControlPlane::None;
            node.host.etcd = EtcdState::Stopped;
            node.open = false;
        }
    }

    /// A node comes up: the executor first, then whatever it does not hold.
    pub fn boot(&mut self, setting: &ModelSetting, index: usize) {
        self.nodes[index].up = true;
        if self.nodes[index].new_disk {
            return;
        }
        match guard::may_boot(&self.nodes[index].ledger) {
            BootVerdict::HoldAll => self.nodes[index].host.held = true,
            // What is held after the end was held for good: its manifests are away.
            BootVerdict::Clear if self.nodes[index].host.held => {}
            BootVerdict::Clear => self.start_everything(setting, index),
        }
    }

    pub fn replace_disk(&mut self, index: usize) {
        self.crash(index, false);
        let has_told = self.bucket.marks[index] != MemberMarks::default();
        let node = &mut self.nodes[index];
        // Who had told nobody of it takes part for the first time when it seals again.
        node.seals = if has_told { node.seals } else { 0 };
        let host = &mut node.host;
        host.held = false;
        host.staging = StagingState::Absent;
        host.inodes = None;
        host.placed = PlacedTrees { member: PlacedTree::Old, wal: host.placed.wal.map(|_| PlacedTree::Old) };
        node.ledger = JournalSummary::default();
        node.sealed = None;
        node.new_disk = true;
    }

    /// A process that somebody started by hand waits for the lock of the old data, or gets it.
    pub fn stray(&mut self, index: usize, gets_lock: bool) -> bool {
        let node = &mut self.nodes[index];
        if !gets_lock {
            let may = node.up && node.ledger.quiesced_at.is_some() && !node.host.strangers;
            node.host.strangers = true;
            return may && self.spend(ModelFault::Stray);
        }
        let is_over = matches!(node.ledger.phase(), ProtocolPhase::Over(_));
        let is_free = !node.host.locks.old && node.host.placed.is(DataSide::New) && !is_over;
        if !node.host.strangers || node.stray_holds || !is_free {
            return false;
        }
        node.stray_holds = true;
        // While the executor is dead only the hold keeps others away: said in docs/restore-protocol.md, and ended by
        // it.
        if !node.unlocked {
            self.breach(Breach::OldDataChanged);
        }
        true
    }

    pub fn guard(&self, setting: &ModelSetting, index: usize) -> GuardVerdict {
        let own = if self.nodes[index].host.placed.is(DataSide::New) { NEW_CLUSTER } else { OLD_CLUSTER };
        let order = OrderSummary {
            old_cluster: OLD_CLUSTER,
            names_me_lost: true,
            decision: self.bucket.decision,
            journal: LocalJournalState::None,
        };
        let orders = [order];
        let answers = |node: &&ModelNode| node.up && node.host.etcd != EtcdState::Stopped;
        let cluster = |node: &ModelNode| if node.host.placed.is(DataSide::New) { NEW_CLUSTER } else { OLD_CLUSTER };
        let peers: Vec<_> = self.nodes[..setting.members].iter().filter(answers).map(cluster).collect();
        let orders = if self.reaches_store(index) {
            ObservedOrders::Answers(if self.bucket.order.is_some() { &orders } else { &[] })
        } else {
            ObservedOrders::Silent(guard::STORE_PATIENCE)
        };
        guard::decide_guard(&ObservedGuardState {
            own_cluster: Some(own),
            begins_cluster: true,
            orders,
            peers: &peers,
            ended_by_hand: false,
        })
    }
}

fn release_lock(node: &mut ModelNode) {
    let is_new = node.host.placed.is(DataSide::New);
    if is_new {
        node.host.locks.new = false;
    } else {
        node.host.locks.old = false;
    }
}
