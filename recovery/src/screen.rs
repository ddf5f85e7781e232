//! Differences and plans as people read them. No I/O.

use std::collections::BTreeMap;

use lifeboat_decisions::screen::ScreenText;
use serde::Serialize;

use super::comparison::ChangedField;
use super::exclusion::ExclusionReason;
use super::identity::ObjectIdentity;
use super::plan::{RecoveryAction, RecoveryPlan};

/// Fields of one object that are shown; how many more there are is said.
const MOST_FIELDS: usize = 8;

/// What became of an object since the backup.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "change")]
pub enum ObjectDifference {
    /// It came later.
    Added,
    /// It is gone.
    Deleted,
    Changed {
        fields: Vec<ChangedField>,
    },
}

/// Differences between a backup and what came later.
pub fn difference_screen(
    differences: &[(ObjectIdentity, ObjectDifference)],
    remarks: &[String],
    width: usize,
) -> String {
    let mut screen = ScreenText::new(width);
    if differences.is_empty() {
        screen.paragraph("Nothing differs.");
    }
    for (identity, difference) in differences {
        match difference {
            ObjectDifference::Added => screen.item("added    ", &identity.to_string()),
            ObjectDifference::Deleted => screen.item("deleted  ", &identity.to_string()),
            ObjectDifference::Changed { fields } => {
                screen.item("changed  ", &identity.to_string());
                fields.iter().take(MOST_FIELDS).for_each(|field| screen.item("           ", &field_words(field)));
                if let Some(more) = fields.len().checked_sub(MOST_FIELDS).filter(|more| *more > 0) {
                    screen.item("           ", &format!("and {more} more fields"));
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
        (None, Some(after)) => format!("{path}: {after} was added"),
        (Some(before), None) => format!("{path}: {before} is gone"),
        (Some(before), Some(after)) => format!("{path}: {before} -> {after}"),
    }
}

/// A plan, or what was done of it.
pub fn plan_screen(plan: &RecoveryPlan, remarks: &[String], width: usize) -> String {
    let RecoveryPlan { steps, existing, excluded, held, notes } = plan;
    let mut screen = ScreenText::new(width);
    for step in steps.iter().filter(|step| step.action != RecoveryAction::Adopt) {
        let action = match step.action {
            RecoveryAction::Create | RecoveryAction::Adopt => "create   ",
            RecoveryAction::Replace => "replace  ",
            RecoveryAction::Release => "release  ",
        };
        let words: Vec<String> = std::iter::once(step.identity.to_string()).chain(step.notes.iter().cloned()).collect();
        screen.item(action, &words.join(": "));
    }
    let differing: Vec<&ObjectIdentity> =
        existing.iter().filter(|(_, differs)| *differs).map(|(identity, _)| identity).collect();
    for identity in &differing {
        screen.item("leave    ", &format!("{identity}: it exists, and differs: --replace makes it as it was"));
    }
    held.iter().for_each(|(identity, words)| screen.item("wait     ", &format!("{identity}: {words}")));
    for (identity, words) in notes {
        screen.item("! ", &format!("{identity}: {words}"));
    }
    remarks.iter().for_each(|remark| screen.item("! ", remark));
    let as_it_was = existing.len() - differing.len();
    if as_it_was > 0 {
        screen.paragraph(&format!("{as_it_was} more exist as they were."));
    }
    for (reason, identities) in by_reason(excluded) {
        screen.item("left out ", &format!("{}: {reason}", identities.join(", ")));
    }
    screen.into_text()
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
        lines.push(("their controllers make them anew".to_owned(), counts));
    }
    lines
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::plan::RecoveryStep;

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
        assert_eq!(difference_screen(&[], &[], 100), "Nothing differs.\n");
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
leave    Secret shop/a: it exists, and differs: --replace makes it as it was
wait     Toy shop/bear: it is still being deleted
1 more exist as they were.
left out Job shop/x, Job shop/y: it had ended, and would run again
left out 2 Pod: their controllers make them anew
"
        );
    }
}
