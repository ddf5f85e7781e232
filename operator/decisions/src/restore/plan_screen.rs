//! A plan as people read it before they approve it, on a laptop or on a master. Pure.

use jiff::Timestamp;
use lifeboat_crds::restore::{MemberPlan, PlannedMember, ResourceChanges, RestorePlan};
use lifeboat_crds::settings::RevertedSetting;

use super::settings::describe_setting;
use crate::screen::{ScreenText, age};

/// Rows of changed resources that are shown; the object has them all.
const SHOWN: usize = 20;

/// Writes what a restore, called `name`, would do, and what was found.
pub fn write_plan(screen: &mut ScreenText, name: &str, plan: &RestorePlan, now: Timestamp) {
    match &plan.member {
        Some(member) => member_part(screen, name, member),
        None => cluster_part(screen, name, plan, now),
    }
    for (heading, mark, lines) in [
        ("Review these warnings before you approve:", "  warning ", &plan.warnings),
        ("Fix these blockers first:", "  BLOCKER ", &plan.blockers),
    ] {
        if !lines.is_empty() {
            screen.gap();
            screen.paragraph(heading);
            lines.iter().for_each(|line| screen.item(mark, line));
        }
    }
}

fn member_part(screen: &mut ScreenText, name: &str, member: &MemberPlan) {
    let MemberPlan { node_name, member_id: _, state, quorum, database_size, free } = member;
    screen.paragraph(&format!("{name}: the etcd member on {node_name} will be re-initialised from the other members."));
    screen.gap();
    screen.item("  state     ", state);
    screen.item("  quorum    ", quorum);
    if let (Some(size), Some(free)) = (database_size, free) {
        screen.item("  disk      ", &format!("{size} needed, {free} free"));
    }
}

fn cluster_part(screen: &mut ScreenText, name: &str, plan: &RestorePlan, now: Timestamp) {
    let backup = plan.backup.clone().unwrap_or_default();
    let taken =
        backup.time.as_ref().map(|time| format!(", taken {} ago ({})", age(time.0, now), time.0)).unwrap_or_default();
    let nodes = |members: &[PlannedMember]| {
        let nodes = members.iter().map(|member| format!("{} ({})", member.node_name, member.peer_url));
        let mut nodes: Vec<String> = nodes.collect();
        nodes.sort();
        nodes.join(", ")
    };
    screen.paragraph(&format!("{name}: all data in etcd will be reverted to its state at the time of the backup."));
    screen.gap();
    screen.item("  backup    ", &format!("{} in {}{taken}", backup.backup_id, backup.location));
    screen.item("  nodes     ", &nodes(&plan.members));
    if !plan.lost.is_empty() {
        screen.item("  lost      ", &format!("{}: wipe these nodes before you power them on", nodes(&plan.lost)));
    }
    let undone = match plan.data_loss.as_ref().map(|loss| loss.revisions) {
        Some(revisions) => format!("all changes since the backup ({revisions} revisions)"),
        None => "all changes since the backup (not counted, because etcd is not serving)".to_owned(),
    };
    screen.item("  data loss ", &undone);
    if let Some(first) = plan.bump_to {
        screen.item("  revisions ", &format!("continue from {first} after the restore"));
    }
    if let Some(seconds) = plan.estimated_outage_seconds {
        screen.item("  outage    ", &format!("the Kubernetes API will be down for about {seconds} s"));
    }
    changes(screen, plan);
    write_settings(screen, &plan.reverted_settings);
    if let Some(volumes) = &plan.persistent_volumes {
        for (words, names) in [
            ("Kubernetes will no longer know (created since the backup)", &volumes.missing_after),
            ("will come back as objects only, without their contents (deleted since the backup)", &volumes.reappear),
        ] {
            if !names.is_empty() {
                screen.gap();
                screen.paragraph(&format!("Persistent volumes that {words}: {}", names.join(", ")));
            }
        }
    }
}

fn write_settings(screen: &mut ScreenText, settings: &[RevertedSetting]) {
    if settings.is_empty() {
        return;
    }
    screen.gap();
    screen.paragraph("Lifeboat settings that will be reverted (now -> after the restore):");
    settings.iter().for_each(|setting| screen.item("  - ", &describe_setting(setting)));
}

fn changes(screen: &mut ScreenText, plan: &RestorePlan) {
    if plan.changes.is_empty() {
        return;
    }
    let mut changes = plan.changes.clone();
    changes.sort_by_key(|change| std::cmp::Reverse(change.created + change.deleted + change.modified));
    let row = |change: &ResourceChanges| {
        [change.resource.clone(), change.created.to_string(), change.deleted.to_string(), change.modified.to_string()]
    };
    let rows: Vec<[String; 4]> = changes.iter().take(SHOWN).map(row).collect();
    screen.gap();
    screen.paragraph("Objects that the restore will change:");
    screen.table(["RESOURCE", "REMOVED", "BROUGHT BACK", "REVERTED"], &rows);
    if changes.len() > SHOWN {
        screen.paragraph(&format!("and {} more resource types (-o yaml shows all)", changes.len() - SHOWN));
    }
    screen.gap();
    screen.item("  REMOVED       ", "objects created since the backup: they will disappear");
    screen.item("  BROUGHT BACK  ", "objects deleted since the backup: they will come back");
    screen.item("  REVERTED      ", "objects modified since the backup: they will lose those changes");
}
