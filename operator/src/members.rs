//! The controller of EtcdMembers: says from their agents' heartbeats whether they can be backed up, and makes a restore
//! again that one of them tells of and that its own rewind wiped out.

use std::time::Instant;

use kube::runtime::reflector::Store;
use lifeboat_crds::{Condition, EtcdMember, EtcdMemberStatus};
use lifeboat_decisions::member::{MemberDecision, decide_member};
use lifeboat_decisions::restore::recreation::RestoreRecreation;
use serde::Serialize;

use crate::apply::{ReconcileError, WritePrecondition};
use crate::controller::{Controller, ControllerContext, Requeue, now};
use crate::kind::{ChangedObject, ResourceKind};
use crate::observe::{observe_member, restore_to_recreate};
use crate::stores::{ObjectCaches, WatchedObject};

/// The operator's part of a member's status; all the rest is its agent's.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct MemberStatusPatch {
    #[serde(skip_serializing_if = "Option::is_none")]
    observed_generation: Option<i64>,
    conditions: Vec<Condition>,
}

/// The controller of EtcdMembers.
pub struct MemberController;

impl Controller for MemberController {
    type Kind = EtcdMember;
    const NAME: &'static str = "members";
    const CONCURRENCY: u16 = 4;

    fn store(stores: &ObjectCaches) -> &Store<WatchedObject<Self::Kind>> {
        &stores.members
    }

    fn wakes(touched: &ChangedObject, _: &ObjectCaches) -> Vec<String> {
        match touched.kind {
            ResourceKind::Member => vec![touched.name.clone()],
            ResourceKind::Location
            | ResourceKind::Schedule
            | ResourceKind::Backup
            | ResourceKind::Restore
            | ResourceKind::Recovery => Vec::new(),
        }
    }

    async fn reconcile(context: &ControllerContext, member: &EtcdMember) -> Result<Requeue, ReconcileError> {
        let observed = observe_member(member, &context.stores, &context.liveness, Instant::now());
        let MemberDecision { conditions, observed_generation, requeue_after } = decide_member(&observed, now());
        let EtcdMemberStatus { observed_generation: generation, conditions: before, facts: _ } =
            member.status.clone().unwrap_or_default();
        let current = MemberStatusPatch { observed_generation: generation, conditions: before };
        let wanted = MemberStatusPatch { observed_generation: Some(observed_generation), conditions };
        // The agent may have written its next heartbeat meanwhile; the judgement then follows with the next look.
        let written = context.writer.apply_status(member, &current, &wanted, WritePrecondition::None).await?;
        if let Some(recreation) = restore_to_recreate(member, &context.stores) {
            apply_recreation(context, member, &recreation).await?;
        }
        Ok(Requeue::after_write(written, Requeue::After(requeue_after)))
    }
}

/// Made first and noted then: one that was made and not noted is found the next time.
async fn apply_recreation(
    context: &ControllerContext,
    member: &EtcdMember,
    recreation: &RestoreRecreation,
) -> Result<(), ReconcileError> {
    let RestoreRecreation { create, told } = recreation;
    if let Some(restore) = create {
        context.writer.create_restore(restore).await?;
    }
    context.writer.note_recreated_restore(member, told).await.map(drop)
}
