//! `recover`: objects of an opened backup are created again, with the rights of the person. Shows the plan, and writes
//! only what was approved.

use lifeboat_recovery::execution::{RecoveryOutcome, perform_plan};
use lifeboat_recovery::plan::{RecoveryAction, RecoveryOptions, RecoveryPlan, RecoveryStep, plan_recovery};
use lifeboat_recovery::screen::plan_screen;
use serde_json::{Value, json};

use crate::cli::{ConnectionArguments, RecoverArguments};
use crate::failure::CommandFailure;
use crate::kept_backup::keep_backup;
use crate::opened_backup::OpenedBackups;
use crate::output::{CommandAnswer, document};
use crate::progress::{ProgressMoment, ProgressPrinter, notice};

/// Whom the API server names as the writer of a field.
const FIELD_MANAGER: &str = "kubectl-lifeboat";

/// Plans, and recovers if it is approved.
pub async fn run_recover(
    connection: &ConnectionArguments,
    arguments: RecoverArguments,
    width: usize,
) -> Result<CommandAnswer, CommandFailure> {
    let RecoverArguments { mut selection, approve, replace, bind_volumes, output } = arguments;
    let names_objects = selection.backup.iter().chain(&selection.objects).any(|word| word.contains('/'));
    if !names_objects && selection.selector.is_none() && connection.namespace.is_none() {
        return Err(CommandFailure::Usage(
            "say what is to come back: -n NAMESPACE for a namespace, KIND/NAME for single objects, or -l for those \
             with labels"
                .to_owned(),
        ));
    }
    let backups = OpenedBackups::reach(connection, &mut selection, None).await?;
    if backups.second.is_some() {
        return Err(CommandFailure::Usage("objects come back from one backup: say KIND/NAME for them".to_owned()));
    }
    let clusters = backups.connect(connection, &selection).await?;
    let found = clusters.read(selection.selector.as_deref()).await?;
    if found.wanted.is_empty() {
        return Err(CommandFailure::NotFound(
            "the backup holds nothing of that: `kubectl lifeboat diff` shows what it holds".to_owned(),
        ));
    }
    let is_meant = !found.is_of_another_cluster() || connection.context.is_some();
    let options = RecoveryOptions { replaces: replace, binds_volumes: bind_volumes };
    let mut remarks = found.remarks();
    let input = clusters.plan_input(found, options).await;
    let plan = plan_recovery(&input);
    if !plan.steps.is_empty() || !plan.held.is_empty() {
        remarks.extend(keep_backup(connection, &backups.first).await);
    }
    if let Some(format) = output.output {
        let is_written = |step: &&RecoveryStep| matches!(step.action, RecoveryAction::Create | RecoveryAction::Replace);
        let items: Vec<&Value> = plan.steps.iter().filter(is_written).map(|step| &step.body).collect();
        // Not among the objects, which go into files.
        remarks.iter().for_each(|remark| notice(remark));
        return Ok(CommandAnswer::well(document(
            format,
            &json!({"apiVersion": "v1", "kind": "List", "items": items}),
        )?));
    }
    if !approve || plan.steps.is_empty() {
        let text = plan_screen(&plan, &remarks, width) + ending(&plan);
        return Ok(CommandAnswer { text, is_well: !approve || plan.held.is_empty() });
    }
    if !is_meant {
        return Err(CommandFailure::Usage(
            "the backup is of another cluster than the one of the current context: say --context to write there"
                .to_owned(),
        ));
    }
    let mut progress = ProgressPrinter::new();
    let announce = |number: usize, step: &RecoveryStep| {
        let figures = format!("{}/{} ", number + 1, plan.steps.len());
        progress.show(&ProgressMoment { stage: step.identity.to_string(), figures });
    };
    let outcome = perform_plan(&clusters, input.living, &plan, FIELD_MANAGER, announce).await;
    progress.clear();
    Ok(answer(&outcome, &plan, &remarks, width))
}

fn ending(plan: &RecoveryPlan) -> &'static str {
    match (plan.steps.is_empty(), plan.held.is_empty()) {
        (true, true) => "\nThere is nothing to do.\n",
        (true, false) => "\nNothing can be done yet. Once what is said above is over, type the same command again.\n",
        (false, _) => "\nNothing has come back yet. To do this, type the same command with --approve.\n",
    }
}

fn answer(outcome: &RecoveryOutcome, plan: &RecoveryPlan, remarks: &[String], width: usize) -> CommandAnswer {
    let (mut screen, done) = (outcome.screen(plan, remarks, width), outcome.recovered);
    let is_well = outcome.failures.is_empty() && plan.held.is_empty();
    let rest = if is_well { "" } else { " For the rest, mend what is said above, and type the same command again." };
    let count = if done == 1 { "1 object is".to_owned() } else { format!("{done} objects are") };
    screen.paragraph(&format!("{count} as in the backup.{rest}"));
    CommandAnswer { text: screen.into_text(), is_well }
}
