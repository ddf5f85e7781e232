//! Differences and plans as people read them. No I/O.

use std::collections::BTreeMap;

use lifeboat_decisions::screen::ScreenText;

use super::comparison::ChangedField;
use super::difference::ObjectDifference;
use super::exclusion::ExclusionReason;
use super::identity::ObjectIdentity;
use super::plan::{RecoveryAction, RecoveryPlan, RecoveryStep};

/// Fields of one object that are shown; how many more there are is said.
const MOST_FIELDS: usize = 8;
/// Characters of a value that are shown, and how many of them stand before the first that differs.
const LONGEST_VALUE: usize = 100;
const BEFORE_DIFFERENCE: usize = 40;

/// Differences between a backup and what came later.
pub fn difference_screen(
    differences: &[(ObjectIdentity, ObjectDifference)],
    remarks: &[String],
    width: usize,
) -> String {
    let mut screen = ScreenText::new(width);
    if differences.is_empty() {
        screen.paragraph("No differences found.");
    }
    for (identity, difference) in differences {
        match difference {
            ObjectDifference::Added => screen.item("added    ", &identity.to_string()),
            ObjectDifference::Deleted => screen.item("deleted  ", &identity.to_string()),
            ObjectDifference::Changed { fields } => {
                screen.item("changed  ", &identity.to_string());
                fields.iter().take(MOST_FIELDS).for_each(|field| screen.item("           ", &field_words(field)));
                if let Some(more) = fields.len().checked_sub(MOST_FIELDS).filter(|more| *more > 0) {
                    screen.item("           ", &format!("and {more} more fields: -o yaml shows all"));
                }
            }
        }
    }
    remarks.iter().for_each(|remark| screen.item("! ", remark));
    screen.into_text()
}

fn field_words(ChangedField { path, before, after }: &ChangedField) -> String {
    match (before, after) {
        (None, None) => format!("{path} differs"),
        (None, Some(after)) => format!("{path}: {} was added", excerpt(after, 0)),
        (Some(before), None) => format!("{path}: {} was removed", excerpt(before, 0)),
        (Some(before), Some(after)) => {
            // A screen shows any number of blanks as one.
            let is_of_blanks = before.split_whitespace().eq(after.split_whitespace());
            let [before, after] = [before, after].map(|text| text.replace(' ', if is_of_blanks { "␣" } else { " " }));
            let same = before.chars().zip(after.chars()).take_while(|(one, other)| one == other).count();
            let is_long = before.chars().count().max(after.chars().count()) > LONGEST_VALUE;
            let start = if is_long { same.saturating_sub(BEFORE_DIFFERENCE) } else { 0 };
            format!("{path}: {} -> {}", excerpt(&before, start), excerpt(&after, start))
        }
    }
}

fn excerpt(text: &str, start: usize) -> String {
    let mut rest = text.chars().skip(start);
    let shown: String = rest.by_ref().take(LONGEST_VALUE).collect();
    let mark = |is_cut| if is_cut { "…" } else { "" };
    format!("{}{shown}{}", mark(start > 0), mark(rest.next().is_some()))
}

/// What would be done, and what would not.
pub fn plan_screen(plan: &RecoveryPlan, remarks: &[String], width: usize) -> String {
    let mut screen = ScreenText::new(width);
    for step in &plan.steps {
        let action = match step.action {
            RecoveryAction::Create => "create   ",
            RecoveryAction::Replace => "replace  ",
            RecoveryAction::Release => "bind     ",
            // It is a part of the object's creation.
            RecoveryAction::Adopt if step.notes.is_empty() => continue,
            RecoveryAction::Adopt => "update   ",
        };
        screen.item(action, &step_words(step));
    }
    write_rest(&mut screen, plan, remarks);
    screen.into_text()
}

/// What a person must know where the steps themselves are not shown: of these steps, and of all that is no step.
pub fn write_caveats<'s>(
    screen: &mut ScreenText,
    steps: impl Iterator<Item = &'s RecoveryStep>,
    plan: &RecoveryPlan,
    remarks: &[String],
) {
    steps.filter(|step| !step.notes.is_empty()).for_each(|step| screen.item("! ", &step_words(step)));
    write_rest(screen, plan, remarks);
}

fn step_words(RecoveryStep { identity, notes, .. }: &RecoveryStep) -> String {
    if notes.is_empty() { identity.to_string() } else { format!("{identity}: {}", notes.join("; ")) }
}

fn write_rest(screen: &mut ScreenText, plan: &RecoveryPlan, remarks: &[String]) {
    let RecoveryPlan { steps: _, existing, excluded, held, notes } = plan;
    for (identity, _) in existing.iter().filter(|(_, differs)| *differs) {
        screen
            .item("leave    ", &format!("{identity}: it exists, and differs from the backup: --replace overwrites it"));
    }
    held.iter().for_each(|(identity, words)| screen.item("wait     ", &format!("{identity}: {words}")));
    notes.iter().for_each(|(identity, words)| screen.item("! ", &format!("{identity}: {words}")));
    remarks.iter().for_each(|remark| screen.item("! ", remark));
    for (reason, identities) in by_reason(excluded) {
        screen.item("left out ", &format!("{}: {reason}", identities.join(", ")));
    }
    match existing.iter().filter(|(_, differs)| !differs).count() {
        0 => {}
        1 => screen.paragraph("1 object still exists and is unchanged."),
        count => screen.paragraph(&format!("{count} objects still exist and are unchanged.")),
    }
}

/// Objects that are left out for the same reason stand in one line; those of controllers are many, and are counted.
fn by_reason(excluded: &[(ObjectIdentity, ExclusionReason)]) -> Vec<(String, Vec<String>)> {
    let mut made: BTreeMap<&str, usize> = BTreeMap::new();
    let mut lines: Vec<(String, Vec<String>)> = Vec::new();
    for (identity, reason) in excluded {
        if let ExclusionReason::MadeBy(_) = reason {
            *made.entry(&identity.kind.kind).or_default() += 1;
            continue;
        }
        let reason = reason.to_string();
        match lines.iter_mut().find(|(known, _)| *known == reason) {
            Some((_, identities)) => identities.push(identity.to_string()),
            None => lines.push((reason, vec![identity.to_string()])),
        }
    }
    if !made.is_empty() {
        let counts = made.into_iter().map(|(kind, count)| format!("{count} {kind}")).collect();
        lines.push(("their controllers create them again".to_owned(), counts));
    }
    lines
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn identity(kind: &str, name: &str) -> ObjectIdentity {
        ObjectIdentity::of(&json!({"apiVersion": "v1", "kind": kind, "metadata": {"namespace": "shop", "name": name}}))
    }

    #[test]
    fn differences_are_told_in_words_and_values_steer_no_terminal() {
        let field = |path: &str, before: Option<&str>, after: Option<&str>| ChangedField {
            path: path.into(),
            before: before.map(str::to_owned),
            after: after.map(str::to_owned),
        };
        let fields = vec![field("data.a", Some("1"), Some("\u{1b}[31m\r\n2")), field("data.b", None, None)];
        let differences = [
            (identity("Secret", "payment"), ObjectDifference::Deleted),
            (identity("ConfigMap", "web"), ObjectDifference::Changed { fields }),
        ];
        assert_eq!(
            difference_screen(&differences, &[], 100),
            "deleted  Secret shop/payment\nchanged  ConfigMap shop/web\n           data.a: 1 -> \\u{1b}[31m \
             2\n           data.b differs\n"
        );
        assert_eq!(difference_screen(&[], &[], 100), "No differences found.\n");
    }

    #[test]
    fn a_plan_says_what_is_done_and_what_is_not() {
        let step = RecoveryStep {
            identity: identity("ConfigMap", "web"),
            action: RecoveryAction::Create,
            body: json!({}),
            notes: vec!["without its owner Toy a, which is gone".into()],
        };
        let plan = RecoveryPlan {
            steps: vec![step],
            existing: vec![(identity("Secret", "a"), true), (identity("Secret", "b"), false)],
            excluded: vec![
                (identity("Job", "x"), ExclusionReason::Ended),
                (identity("Pod", "a"), ExclusionReason::MadeBy("ReplicaSet a".into())),
                (identity("Job", "y"), ExclusionReason::Ended),
                (identity("Pod", "b"), ExclusionReason::MadeBy("ReplicaSet b".into())),
            ],
            held: vec![(identity("Toy", "bear"), "it is still being deleted".into())],
            notes: Vec::new(),
        };
        assert_eq!(
            plan_screen(&plan, &[], 120),
            "\
create   ConfigMap shop/web: without its owner Toy a, which is gone
leave    Secret shop/a: it exists, and differs from the backup: --replace overwrites it
wait     Toy shop/bear: it is still being deleted
left out Job shop/x, Job shop/y: it had already finished, and would run again
left out 2 Pod: their controllers create them again
1 object still exists and is unchanged.
"
        );
    }

    #[test]
    fn the_two_sides_of_a_change_never_look_the_same() {
        let words = |before: &str, after: &str| {
            field_words(&ChangedField { path: "a".into(), before: Some(before.into()), after: Some(after.into()) })
        };
        let long = |middle: &str| format!("{0}{middle}{0}", "ü".repeat(500));
        let shown = words(&long("old"), &long("new"));
        assert!(shown.contains("üoldü") && shown.contains("ünewü") && shown.chars().count() < 220, "{shown}");
        assert_eq!(words("b c", "b  c"), "a: b␣c -> b␣␣c");
    }
}
