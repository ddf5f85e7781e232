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
    for (heading, mark, lines) in
        [("Before you approve:", "  note  ", &plan.warnings), ("Solve these first:", "  WRONG ", &plan.blockers)]
    {
        if !lines.is_empty() {
            screen.gap();
            screen.paragraph(heading);
            lines.iter().for_each(|line| screen.item(mark, line));
        }
    }
}

fn member_part(screen: &mut ScreenText, name: &str, member: &MemberPlan) {
    let MemberPlan { node_name, member_id: _, state, quorum, database_size, free } = member;
    screen.paragraph(&format!("{name}: the member on {node_name} is re-initialised from the other members."));
    screen.gap();
    screen.item("  now       ", state);
    screen.item("  others    ", quorum);
    if let (Some(size), Some(free)) = (database_size, free) {
        screen.item("  room      ", &format!("{size} are needed, {free} are free"));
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
    screen.paragraph(&format!("{name}: everything in etcd goes back to what it was when the backup was taken."));
    screen.gap();
    screen.item("  backup    ", &format!("{} in {}{taken}", backup.backup_id, backup.location));
    screen.item("  masters   ", &nodes(&plan.members));
    if !plan.lost.is_empty() {
        screen.item("  lost      ", &format!("{}: wipe them before they are powered on", nodes(&plan.lost)));
    }
    let undone = match plan.data_loss.as_ref().map(|loss| loss.revisions) {
        Some(revisions) => format!("{revisions} revisions of changes"),
        None => "everything since then; etcd is not serving, so it was not counted".to_owned(),
    };
    screen.item("  undone    ", &undone);
    if let Some(first) = plan.bump_to {
        screen.item("  revisions ", &format!("go on from {first}"));
    }
    if let Some(seconds) = plan.estimated_outage_seconds {
        screen.item("  outage    ", &format!("the API is away for about {seconds} s"));
    }
    changes(screen, plan);
    write_settings(screen, &plan.reverted_settings);
    if let Some(volumes) = &plan.persistent_volumes {
        for (words, names) in
            [("lose their objects", &volumes.missing_after), ("come back without their contents", &volumes.reappear)]
        {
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
    screen.paragraph("Lifeboat settings that are reverted (now -> after the restore):");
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
    screen.table(["RESOURCE", "VANISH", "COME BACK", "AS BEFORE"], &rows);
    if changes.len() > SHOWN {
        screen.paragraph(&format!("and {} more resources (-o yaml)", changes.len() - SHOWN));
    }
}
