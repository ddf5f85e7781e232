//! A plan as people read it before they approve it, and what to type then. Pure.

use jiff::Timestamp;
use lifeboat_crds::{EtcdRestore, Reason};
use lifeboat_decisions::restore::plan_screen::write_plan;
use lifeboat_decisions::screen::ScreenText;

use super::{plan_of, ready_words};

/// The plan alone, for a command that then asks.
pub fn plan_text(restore: &EtcdRestore, now: Timestamp, width: usize) -> String {
    let name = restore.metadata.name.as_deref().unwrap_or_default();
    let mut screen = ScreenText::new(width);
    write_plan(&mut screen, &format!("Restore {name}"), &plan_of(restore).cloned().unwrap_or_default(), now);
    screen.into_text()
}

pub fn plan_screen(restore: &EtcdRestore, now: Timestamp, width: usize) -> String {
    let name = restore.metadata.name.as_deref().unwrap_or_default();
    let mut screen = ScreenText::new(width);
    screen.gap();
    match ready_words(restore) {
        Some((Some(Reason::AwaitingApproval), _)) => {
            screen.paragraph("Nothing was changed. To approve this plan and start the restore:");
            let code = plan_of(restore).and_then(|plan| plan.approval_code.as_deref()).unwrap_or_default();
            screen.verbatim(&format!("kubectl lifeboat restore approve {name} --code {code}"));
        }
        Some((Some(Reason::PlanRefused), _)) => {
            screen.paragraph("Nothing was changed. The plan is updated automatically after you fix the blockers.");
        }
        Some((_, words)) => screen.paragraph(words),
        None => {}
    }
    plan_text(restore, now, width) + &screen.into_text()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::restore::tests::restore;
    use serde_json::json;

    #[test]
    fn a_plan_says_what_is_lost_and_how_to_start_exactly_this() {
        let master = |node: &str| {
            json!({"nodeName": node, "name": node, "peerURL": format!("https://{node}:2380"),
            "platform": "StaticPods", "version": "3.6.5"})
        };
        let plan = json!({"plan": {"approvalCode": "1234-abcd", "estimatedOutageSeconds": 40,
            "backup": {"backupId": "20261124-000000-5d3f2a10", "revision": 7, "sha256": "", "location": "offsite",
                "time": "2026-11-24T00:00:00Z"},
            "members": [master("m1"), master("m0")], "dataLoss": {"revisions": 1234},
            "changes": [{"resource": "pods", "created": 1, "deleted": 0, "modified": 0},
                {"resource": "limitranges", "created": 2, "deleted": 1, "modified": 1}],
            "persistentVolumes": {"missingAfter": ["pv-1"], "reappear": []},
            "warnings": ["Volumes: contents are not restored"]}});
        let waits = restore("AwaitingApproval", "", &[], plan.clone());
        let screen = plan_screen(&waits, "2026-11-24T09:00:00Z".parse().unwrap(), 100);
        assert_eq!(
            screen,
            "\
Restore back: all data in etcd will be reverted to its state at the time of the backup.

  backup    20261124-000000-5d3f2a10 in offsite, taken 9h ago (2026-11-24T00:00:00Z)
  nodes     m0 (https://m0:2380), m1 (https://m1:2380)
  data loss all changes since the backup (1234 revisions)
  outage    the Kubernetes API will be down for about 40 s

Objects that the restore will change:
RESOURCE      REMOVED   BROUGHT BACK   REVERTED
limitranges   2         1              1
pods          1         0              0

  REMOVED       objects created since the backup: they will disappear
  BROUGHT BACK  objects deleted since the backup: they will come back
  REVERTED      objects modified since the backup: they will lose those changes

Persistent volumes that Kubernetes will no longer know (created since the backup): pv-1

Review these warnings before you approve:
  warning Volumes: contents are not restored

Nothing was changed. To approve this plan and start the restore:
  kubectl lifeboat restore approve back --code 1234-abcd
"
        );
        let mut refused = plan;
        refused["plan"]["blockers"] = json!(["NoRoom: m1 is full"]);
        let refused = restore("PlanRefused", "", &[("Failed", "PlanRefused")], refused);
        let screen = plan_screen(&refused, Timestamp::UNIX_EPOCH, 100);
        assert!(screen.contains("  BLOCKER NoRoom: m1 is full") && !screen.contains("--code"), "{screen}");
    }

    #[test]
    fn a_plan_of_one_member_names_it_and_the_others() {
        let plan = json!({"plan": {"approvalCode": "1", "member": {"nodeName": "m1", "state": "does not answer",
            "quorum": "2 of 3 are healthy", "databaseSize": "24Mi", "free": "9Gi"}}});
        let screen = plan_screen(&restore("AwaitingApproval", "", &[], plan), Timestamp::UNIX_EPOCH, 100);
        for words in
            ["the etcd member on m1 will be re-initialised", "2 of 3 are healthy", "24Mi needed, 9Gi free", "--code 1"]
        {
            assert!(screen.contains(words), "{words}: {screen}");
        }
    }
}
