//! Whether the newest backup of a schedule is enough to build the masters again.

use jiff::Timestamp;
use lifeboat_crds::control_plane::ControlPlaneFacts;
use lifeboat_crds::{ConditionType, EtcdBackup, Reason};

use super::name_of;
use super::records::completion;
use crate::conditions::ConditionDraft;
use crate::horizon;

/// No condition where agents are not told to back the files up.
pub(super) fn judge_rebuildable(backups: &[&EtcdBackup], now: Timestamp) -> Option<ConditionDraft> {
    let good = backups.iter().filter(|backup| backup.is(ConditionType::Complete));
    let past = good.filter(|backup| completion(backup) <= Some(horizon(now)));
    let newest = past.max_by_key(|backup| (completion(backup), name_of(backup)))?;
    let ControlPlaneFacts { files, proven: _, shortfall } = newest.status.as_ref()?.control_plane.as_ref()?;
    let (reason, words) = match shortfall {
        None => (Reason::Succeeded, format!("the newest backup contains {files} control-plane files")),
        Some(shortfall) => (shortfall.reason(), shortfall.message.clone()),
    };
    Some(ConditionDraft::new(ConditionType::Rebuildable, shortfall.is_none(), reason, words))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::situation::{at, run_of};

    fn complete(second: i64, files: Value) -> EtcdBackup {
        let time = at(second).to_string();
        let condition = json!({"type": "Complete", "status": "True", "reason": "Succeeded", "message": "",
            "lastTransitionTime": time});
        let status = json!({"conditions": [condition], "completionTime": time, "controlPlane": files});
        run_of("nightly", &format!("run-{second}"), at(second), status)
    }

    #[test]
    fn the_newest_good_backup_decides() {
        let whole = complete(1, json!({"files": 14}));
        let lacking = complete(2, json!({"files": 13, "shortfall": {"reason": "FilesMissing", "message": "ca.key"}}));
        let (switched_off, running) = (complete(3, Value::Null), run_of("nightly", "next", at(4), json!({})));
        let reason = |backups: &[&EtcdBackup]| judge_rebuildable(backups, at(5)).map(|condition| condition.reason);
        assert_eq!(reason(&[&running, &whole]), Some(Reason::Succeeded));
        assert_eq!(reason(&[&lacking, &whole]), Some(Reason::FilesMissing));
        assert_eq!(reason(&[&lacking, &switched_off]), None);
    }
}
