//! `recover`: objects of an opened backup are created again, with the rights of the person. Shows the plan, and writes
//! only what was approved.

use lifeboat_decisions::screen::ScreenText;
use lifeboat_recovery::execution::{RecoveryOutcome, perform_plan};
use lifeboat_recovery::plan::{RecoveryAction, RecoveryOptions, RecoveryPlan, RecoveryStep, plan_recovery};
use lifeboat_recovery::screen::{plan_screen, write_caveats};
use serde_json::{Value, json};

use crate::cli::{ConnectionArguments, ObjectSelection, RecoverArguments, Spelling};
use crate::failure::CommandFailure;
use crate::kept_backup::{keep_named_backup, keep_opened_backup};
use crate::opened_backup::{OpenedBackups, resolve_backups};
use crate::output::{CommandAnswer, print_now, render};
use lifeboat_cli::confirm::{Confirmation, Consent};
use lifeboat_cli::output::OutputFormat;
use lifeboat_cli::progress::{ProgressMoment, ProgressPrinter, notice};
use lifeboat_cli::selector::LATEST;

/// Whom the API server names as the writer of a field.
const FIELD_MANAGER: &str = "kubectl-lifeboat";

/// Plans, and recovers if it is approved.
pub async fn run_recover(
    connection: &ConnectionArguments,
    arguments: RecoverArguments,
    width: usize,
) -> Result<CommandAnswer, CommandFailure> {
    let RecoverArguments { mut selection, confirmation, approve, replace, bind_volumes, output } = arguments;
    let confirmation = Confirmation { yes: confirmation.yes || approve, ..confirmation };
    let names_objects = selection.backup.iter().chain(&selection.objects).any(|word| word.contains('/'));
    if !names_objects && selection.selector.is_none() && connection.namespace.is_none() {
        return Err(CommandFailure::Usage(
            "specify what to recover: -n NAMESPACE for a whole namespace, KIND/NAME for individual objects, or -l \
             SELECTOR for objects with certain labels"
                .to_owned(),
        ));
    }
    let (backups, chosen) = pin_and_open(connection, &mut selection, !confirmation.dry_run).await?;
    let clusters = backups.connect(connection, &selection).await?;
    let found = clusters.read_for_recovery(selection.selector.as_deref()).await?;
    let is_meant = !found.is_of_another_cluster() || connection.context.is_some();
    let options = RecoveryOptions { replaces: replace, binds_volumes: bind_volumes };
    let remarks = found.remarks.clone();
    let input = clusters.plan_input(found, options).await;
    let plan = plan_recovery(&input);
    if let Some(format) = output.filter(|format| *format != OutputFormat::Text) {
        // Not among the objects, which go into files.
        printing_caveats(&plan, remarks).lines().for_each(notice);
        let items: Vec<&Value> = plan.steps.iter().filter(|step| is_printed(step)).map(|step| &step.body).collect();
        let list = json!({"apiVersion": "v1", "kind": "List", "items": items});
        return Ok(CommandAnswer::well(render(format, "", &list)?));
    }
    let decided = confirmation.decided();
    let same_backup = chosen.as_deref().map(same_backup_advice).unwrap_or_default();
    let is_plan_only = decided.map_or(!is_meant, |consent| consent != Consent::Given);
    if is_plan_only || plan.steps.is_empty() {
        let mut text = plan_screen(&plan, &remarks, width) + ending(&plan);
        if !plan.steps.is_empty() || !plan.held.is_empty() {
            text += &same_backup;
        }
        if !plan.steps.is_empty() && !is_meant {
            text += "The backup is from a different cluster, so you must also specify the target with --context.\n";
        }
        return Ok(CommandAnswer { text, is_well: !confirmation.yes || plan.held.is_empty() });
    }
    if decided.is_none() {
        print_now(&(plan_screen(&plan, &remarks, width) + "\n"))?;
    }
    if !is_meant {
        return Err(CommandFailure::Usage(
            "the backup is from a different cluster than your current context: if this is intended, specify the target \
             cluster with --context"
                .to_owned(),
        ));
    }
    if confirmation.ask("Recover these objects?").await != Consent::Given {
        // In release 0.2 this command line only showed the plan, and succeeded.
        return Ok(CommandAnswer::well("Nothing was recovered.\n".to_owned()));
    }
    let mut progress = ProgressPrinter::new();
    let announce = |number: usize, step: &RecoveryStep| {
        let figures = format!("{}/{} ", number + 1, plan.steps.len());
        progress.show(&ProgressMoment { stage: step.identity.to_string(), figures });
    };
    let outcome = perform_plan(&clusters, input.living, &plan, FIELD_MANAGER, announce).await;
    progress.clear();
    let mut answer = answer(&outcome, &plan, &remarks, width);
    if !answer.is_well {
        answer.text += &same_backup;
    }
    Ok(answer)
}

fn same_backup_advice(name: &str) -> String {
    format!(
        "In that command, specify {name} instead of `latest`, --at or --schedule, which may select another backup.\n"
    )
}

/// The pin comes first: a large backup takes minutes to open, and its schedule does not wait.
///
/// Also returns the name of the backup if it was chosen by its time.
async fn pin_and_open(
    connection: &ConnectionArguments,
    selection: &mut ObjectSelection,
    pins: bool,
) -> Result<(OpenedBackups, Option<String>), CommandFailure> {
    let selectors = selection.take_backups()?;
    if let Some(second) = selectors.get(1).and_then(|backup| backup.name()) {
        let words =
            format!("{second}: specify only one backup, and specify objects as KIND/NAME, such as secret/payment");
        return Err(CommandFailure::Usage(words));
    }
    let names = resolve_backups(connection, &selectors, Spelling::Released).await?;
    if pins && let Some(name) = names.first() {
        keep_named_backup(connection, name).await;
    }
    let backups = OpenedBackups::reach(connection, selection, &names, None).await?;
    if pins && names.is_empty() {
        keep_opened_backup(connection, &backups.first).await;
    }
    let is_latest = selectors.first().is_some_and(|selector| selector.name() == Some(LATEST));
    Ok((backups, names.into_iter().next().filter(|name| is_latest && name != LATEST)))
}

const fn is_printed(step: &RecoveryStep) -> bool {
    matches!(step.action, RecoveryAction::Create | RecoveryAction::Replace)
}

/// What the printed objects do not tell.
fn printing_caveats(plan: &RecoveryPlan, mut remarks: Vec<String>) -> String {
    for step in plan.steps.iter().filter(|step| !is_printed(step)) {
        let lacks = if step.action == RecoveryAction::Release {
            "is bound to its claim again"
        } else {
            "gets its owner references back"
        };
        remarks.push(format!("{} {lacks} only if you run this command with --yes instead of -o", step.identity));
    }
    let printed = plan.steps.iter().filter(|step| is_printed(step));
    if printed.clone().any(|step| step.identity.kind.is("", "Secret")) {
        remarks.push("the output contains the values of Secrets: do not commit it as it is".to_owned());
    }
    let mut screen = ScreenText::new(usize::MAX);
    write_caveats(&mut screen, printed, plan, &remarks);
    screen.into_text()
}

fn ending(plan: &RecoveryPlan) -> &'static str {
    let is_quiet = plan.notes.is_empty() && plan.existing.iter().all(|(_, differs)| !differs);
    match (plan.steps.is_empty(), plan.held.is_empty()) {
        (true, true) if is_quiet => "\nThere is nothing to do.\n",
        (true, true) => "\nThere is nothing to do, but review the notes above.\n",
        (true, false) => {
            "\nNothing can be recovered yet. Wait until the deletion has finished, then run the same command again.\n"
        }
        (false, _) => "\nNothing was recovered yet. To apply this plan, run the same command with --yes.\n",
    }
}

fn answer(outcome: &RecoveryOutcome, plan: &RecoveryPlan, remarks: &[String], width: usize) -> CommandAnswer {
    let (mut screen, done) = (outcome.screen(plan, remarks, width), outcome.recovered);
    let is_well = outcome.failures.is_empty() && plan.held.is_empty();
    let rest =
        if is_well { "" } else { " To recover the rest, fix the problems above and run the same command again." };
    let count = if done == 1 { "1 object was".to_owned() } else { format!("{done} objects were") };
    screen.paragraph(&format!("{count} recovered from the backup.{rest}"));
    CommandAnswer { text: screen.into_text(), is_well }
}

#[cfg(test)]
mod tests {
    use lifeboat_recovery::exclusion::ExclusionReason;
    use lifeboat_recovery::identity::ObjectIdentity;

    use super::*;

    #[test]
    fn what_the_plan_warns_of_is_also_said_after_the_work_and_beside_printed_objects() {
        let object = |kind| ObjectIdentity::of_cluster("", kind, "a");
        let step = |kind, action, notes| RecoveryStep { identity: object(kind), action, body: Value::Null, notes };
        let plan = RecoveryPlan {
            steps: vec![
                step("Secret", RecoveryAction::Create, vec!["EMPTY".to_owned(), "without its owner".to_owned()]),
                step("PersistentVolume", RecoveryAction::Release, Vec::new()),
            ],
            existing: vec![(object("Service"), true)],
            excluded: vec![(object("Job"), ExclusionReason::Ended)],
            held: vec![(object("Toy"), "it is still being deleted".to_owned())],
            notes: Vec::new(),
        };
        let outcome = RecoveryOutcome { recovered: 2, failures: Vec::new(), notes: Vec::new() };
        let (done, beside) = (answer(&outcome, &plan, &[], 200).text, printing_caveats(&plan, Vec::new()));
        for words in ["EMPTY; without its owner", "leave    Service a", "left out Job a", "wait     Toy a"] {
            assert!(done.contains(words) && beside.contains(words), "{words}: {done}{beside}");
        }
        assert!(
            beside.contains("values of Secrets") && beside.contains("a is bound to its claim again only"),
            "{beside}"
        );
    }
}
