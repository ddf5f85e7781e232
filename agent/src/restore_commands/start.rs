//! A restore from a location: shows the plan; once that is approved, writes the order, seals it here and starts the executor.

mod publish_order;
mod shown_plan;
mod survey;
mod wanted_backup;

use std::collections::BTreeSet;
use std::io::Write;

use lifeboat_archives::archives::ClusterArchives;
use lifeboat_archives::manifest::FoundManifest;
use lifeboat_cli::output::OutputFormat;
use lifeboat_cli::progress::TerminalProgress;
use lifeboat_cli::selector::WantedBackup;
use lifeboat_crds::finding::FindingKind;
use lifeboat_crds::manifest::Manifest;
use lifeboat_crds::order::RestoreId;
use lifeboat_crds::restore::{
    ArchiveReference, ClusterRestore, Finding, PlannedMember, RestartKubelets, RestorePlan, RestoreSource,
    RestoreTimeouts, SafetyBackup,
};
use lifeboat_crds::{EtcdRestore, NodeName, ObjectName};
use lifeboat_decisions::restore::safety_backup_finding;
use lifeboat_executor::StartedRestore;
use lifeboat_master::runtime::start_turn::is_listening;
use lifeboat_restore::cluster::begin::start_executor_by_hand;
use lifeboat_restore::cluster::code::JoinCode;
use lifeboat_restore::cluster::findings::{RequestForm, refused_safety};
use lifeboat_restore::cluster::keys::HostRestoreKeys;
use lifeboat_restore::cluster::order::{OrderInput, first_revision};
use lifeboat_restore::cluster::plan::{
    HostAcknowledgements, NAMESPACE, approved_request, cluster_of, decide_safety, plan_restore,
};
use lifeboat_restore::cluster::safety::{BackupPurpose, find_refusal_of_etcd, find_refusal_of_location};
use lifeboat_restore::cluster::sealing::{check_can_take_part, check_peer_url, check_store_can_coordinate, seal_here};
use lifeboat_restore::contents::{BackupInspection, not_inspected};
use lifeboat_restore::host_restores::HostRestoreError;
use lifeboat_restore::host_restores::executor_files::read_identity;
use lifeboat_restore::host_restores::local_status::find_open;
use lifeboat_restore::host_restores::restore_host::{RestoreHost, discover_restore_host};
use lifeboat_restore::host_restores::under_way::refuse_while_something_waits;
use tokio_util::sync::CancellationToken;
use zeroize::Zeroizing;

use self::publish_order::{next_free_attempt, publish_order};
#[cfg(test)]
pub use self::shown_plan::ShownPlan;
use self::shown_plan::{PlanDisplay, check_approval};
use self::survey::StartSurvey;
use self::wanted_backup::{check_restorable, inspect_wanted, skipped_newer_backup};
use super::arguments::{Approval, RestoreOptions, SafetyChoice};
use super::follow::follow_restore;
use super::outcome::print_outcome;

/// A restore of a backup in a location.
pub struct LocationRestore {
    pub wanted: WantedBackup,
    /// The restore that `restore undo` reverts.
    pub undoes: Option<RestoreId>,
    pub options: RestoreOptions,
    /// `None` only shows the plan.
    pub approval: Option<Approval>,
}

/// A plan, with what is needed to start it.
struct PlannedRestore {
    survey: StartSurvey,
    keys: HostRestoreKeys,
    request: ClusterRestore,
    plan: RestorePlan,
    restore: EtcdRestore,
}

const AFTERWARDS: &str = "\nNow restart the kubelets on the worker nodes. Persistent volumes were not restored: \
                          restore them from their own backups.";
const REAPPLY: &str = "To re-apply Lifeboat's settings from before the restore, run `lifeboat restore reapply`.";

pub async fn run(
    restore: LocationRestore,
    out: &mut (dyn Write + Send),
    cancel: &CancellationToken,
) -> Result<(), HostRestoreError> {
    let LocationRestore { wanted, undoes, options: mut arguments, approval } = restore;
    arguments.place.use_state_dir(&arguments.site.state_dir);
    let mut site = discover_idle_host(&arguments).await?;
    // Before anything counts for the others.
    let identity = read_identity(arguments.unlock.path())?;
    let key = identity.as_ref().map(|text| text.as_slice());
    let (shelf, found) = ClusterArchives::open_wanted(&arguments.place, &wanted, cancel).await?;
    if shelf.is_one_of_several {
        // A node whose disk was wiped cannot tell which cluster is meant, so the printed commands name it.
        arguments.place.default_to_cluster(&shelf.cluster);
    }
    let mut planned = make_plan(&arguments, &site, (&shelf, &found, key), None, cancel).await?;
    let shown = PlanDisplay { plan: &planned.plan, code: &planned.restore.spec.approval, undoes: undoes.as_ref() };
    let output = arguments.output.output;
    let Some(approval) = approval.filter(|approval| !approval.confirmation.dry_run) else {
        return shown.show_with_next_step(output, out);
    };
    let prints_document = approval.code.is_none() && output != OutputFormat::Text;
    let code = match approval.code {
        Some(code) => code,
        None => {
            let code = shown.confirm(approval.confirmation, output, out, cancel).await?;
            if !approval.confirmation.yes {
                // The question may have been open for hours. The answer counts only if the plan is still the same.
                site = discover_idle_host(&arguments).await?;
                let inspection = planned.survey.facts.inspection.take();
                planned = make_plan(&arguments, &site, (&shelf, &found, key), inspection, cancel).await?;
            }
            code
        }
    };
    check_approval(&planned.plan, &planned.restore.spec.approval, &code)?;
    check_store_can_coordinate(shelf.store.as_ref(), &site.name).await?;
    let PlannedRestore { survey, keys, request, plan, restore } = planned;
    let input = OrderInput {
        namespace: NAMESPACE,
        cluster: &found.manifest.cluster.uid,
        old_cluster_id: survey.facts.placed_cluster.unwrap_or_else(|| cluster_of(&found.manifest.cluster)),
        highest: survey.highest,
        loopback_api_servers: arguments.loopback_api_servers,
        lost_quorum_acknowledged: arguments.acknowledge_lost_quorum,
        author: site.name.as_str(),
        token: &hex::encode(rand::random::<[u8; 16]>()),
        now: survey.facts.now,
    };
    let again = |attempt| approved_request(&site.name, attempt, &request, &plan);
    let started = publish_order(&shelf.store, &keys, &input, restore, again).await?;
    // Text after the plan's document would make standard output unparsable.
    let mut stderr = std::io::stderr();
    let out: &mut (dyn Write + Send) = if prints_document { &mut stderr } else { &mut *out };
    let id = begin((&arguments, identity), &site, &keys, started, &shelf, out).await?;
    if approval.detach {
        return Ok(());
    }
    follow_restore(&site, &id, out, cancel).await?;
    writeln!(out, "{AFTERWARDS}")?;
    // Restoring a safety backup is an undo, which brings the earlier settings back by itself.
    if !found.manifest.is_safety() {
        writeln!(out, "{REAPPLY}")?;
    }
    print_outcome(&site, &id, &arguments.place, out, cancel).await
}

async fn discover_idle_host(arguments: &RestoreOptions) -> Result<RestoreHost, HostRestoreError> {
    let without_data = arguments.without_data;
    let site = RestoreHost { without_data, ..discover_restore_host(arguments.site.clone()).await? };
    refuse_while_something_waits(&site.place)?;
    refuse_beside_another(&site)?;
    check_can_take_part(&site)?;
    Ok(site)
}

/// With the `inspection` of an earlier plan, the backup is not downloaded again.
async fn make_plan(
    arguments: &RestoreOptions,
    site: &RestoreHost,
    (shelf, found, identity): (&ClusterArchives, &FoundManifest, Option<&[u8]>),
    inspection: Option<BackupInspection>,
    cancel: &CancellationToken,
) -> Result<PlannedRestore, HostRestoreError> {
    let mut progress = TerminalProgress::default();
    progress.status("Checking this node and the backup");
    check_restorable(shelf, &found.manifest, identity).await?;
    let newest = shelf.newest_of_all().await?.map(|newest| newest.manifest);
    let keys = HostRestoreKeys::of(site, None).await;
    let mut survey = StartSurvey::read(site, (&shelf.store, &found.manifest), newest.as_ref(), &keys).await?;
    let serves = survey.facts.live.is_some();

    let refusal = find_safety_refusal(arguments, site, serves, shelf).await?;
    let (safety, refused) = decide_safety(arguments.safety.map(SafetyChoice::wanted), serves, refusal);
    let refused = refused.and_then(|words| refused_safety(safety, site.name.as_str(), &words, RequestForm::Command));
    let mut findings: Vec<Finding> = refused.into_iter().collect();
    findings.extend(safety_backup_finding(
        found.manifest.is_safety(),
        skipped_newer_backup(&found.manifest, newest.as_ref()),
    ));
    let remarks = shelf.alarms_in(&found.manifest).await?.into_iter().chain(shelf.left_out());
    let remarks = remarks.chain(site.node.discovery().not_covered.iter().cloned());
    findings.extend(remarks.map(|words| Finding::new(FindingKind::NotCompared, words)));

    let location = arguments.place.read_location_file()?.name();
    let request = request_of(arguments, &found.manifest, &location, safety);
    let backup = (shelf, &found.manifest, identity);
    let inspected = if arguments.skip_inspection {
        Err(not_inspected("--skip-inspection was given"))
    } else if let Some(inspection) = inspection {
        Ok(inspection)
    } else {
        progress.status("Downloading and inspecting the backup");
        inspect_wanted(site, backup, (&request.lost, serves), cancel).await?
    };
    match inspected {
        Ok(inspection) => survey.facts.inspection = Some(inspection),
        Err(finding) => findings.push(finding),
    }
    let mut plan = plan_restore(&request, &acknowledged(arguments), &survey.facts, (found, &location), findings);
    let ordered = plan.members.iter().find(|member| member.name == site.place.own.name);
    if let Err(moved) = check_peer_url(site, ordered.map(|member| member.peer_url.as_str()), serves) {
        plan.blockers.push(Finding::new(FindingKind::MasterUnable, moved.to_string()).line());
    }
    plan.blockers.extend(find_answering(&plan.lost).await.iter().map(Finding::line));
    plan.bump_to = plan.backup.as_ref().map(|backup| first_revision(survey.highest, backup));
    let restore =
        approved_request(&site.name, next_free_attempt(site, &found.manifest.snapshot.sha256)?, &request, &plan);
    Ok(PlannedRestore { survey, keys, request, plan, restore })
}

async fn begin(
    (arguments, identity): (&RestoreOptions, Option<Zeroizing<Vec<u8>>>),
    site: &RestoreHost,
    keys: &HostRestoreKeys,
    started: StartedRestore,
    shelf: &ClusterArchives,
    out: &mut (dyn Write + Send),
) -> Result<RestoreId, HostRestoreError> {
    let StartedRestore { restore_id, digest, slot: _, key } = &started;
    let code = JoinCode { key: key.clone(), digest: digest.clone() };
    let shown = code.reveal();
    let location = arguments.place.read_location_file()?;
    let key_file = if arguments.unlock.path().is_some() { " --identity KEYFILE" } else { "" };
    let without_data = if arguments.without_data { " --without-data" } else { "" };
    let copy = if arguments.place.is_saved() { "" } else { "Each node needs a copy of the location file. " };
    let sealed = seal_here(site, (&shelf.store, &shelf.cluster), Some(code)).await?;
    if sealed != *restore_id {
        return Err(HostRestoreError::Failed(format!(
            "another restore started first: see `lifeboat restore describe {sealed}`"
        )));
    }
    writeln!(
        out,
        "restore {restore_id} has started. Within {:#}, run this command on every other control-plane node:\n\n  \
         lifeboat restore join {}{key_file}{without_data} --code {}\n\n{copy}Keep the join code secret: until the \
         restore has finished, it is as powerful as a root password. Nothing is stopped until every node has the \
         restored data on its disk.{}",
        jiff::SignedDuration::from_secs(arguments.stage_seconds.into()),
        arguments.place.command_line_for_other_nodes(),
        *shown,
        what_agents_do(arguments, keys)
    )?;
    out.flush()?;
    // Only now: what nobody carries out must leave no private key behind.
    start_executor_by_hand(site, restore_id, &location, arguments.place.keys(), identity).await?;
    Ok(restore_id.clone())
}

/// They join by themselves what the installation's key has signed, but have no private key and give up no data.
fn what_agents_do(arguments: &RestoreOptions, keys: &HostRestoreKeys) -> &'static str {
    if arguments.unlock.path().is_some() {
        " The backup is encrypted, so you must also run the command on nodes that have an agent."
    } else if keys.installation.signer.is_some() && !arguments.without_data {
        " A node whose agent has restores enabled and knows this location joins automatically within a minute; it is \
         safe to run the command there too."
    } else {
        ""
    }
}

fn request_of(
    arguments: &RestoreOptions,
    manifest: &Manifest,
    location: &str,
    safety_backup: SafetyBackup,
) -> ClusterRestore {
    let archive = ArchiveReference {
        location_ref: ObjectName { name: location.to_owned() },
        backup_id: manifest.backup_id.to_string(),
    };
    let lost: BTreeSet<&String> = arguments.lost.iter().collect();
    ClusterRestore {
        from: RestoreSource { archive: Some(archive), ..RestoreSource::default() },
        lost: lost.into_iter().cloned().map(NodeName).collect(),
        coordination_ref: None,
        hold_before_release: arguments.hold_before_release,
        safety_backup,
        decryption: None,
        restart_kubelets: RestartKubelets::ControlPlane,
        timeouts: RestoreTimeouts {
            stage_seconds: arguments.stage_seconds.into(),
            outage_seconds: arguments.outage_seconds.into(),
        },
    }
}

fn acknowledged(arguments: &RestoreOptions) -> HostAcknowledgements {
    HostAcknowledgements {
        members: arguments.members.clone(),
        lost_quorum: arguments.acknowledge_lost_quorum,
        trusted: arguments.trust.clone(),
        cluster: arguments.allow_other_cluster.clone(),
        has_identity: arguments.unlock.path().is_some(),
        unreadable_data: arguments.allow_unreadable_data,
    }
}

/// Masters that are said to be lost, and are there: they would go on as a cluster of their own.
async fn find_answering(lost: &[PlannedMember]) -> Vec<Finding> {
    let asked = lost.iter().map(async |member| (member, is_listening(&member.peer_url).await));
    let answering = futures::future::join_all(asked).await.into_iter().filter(|(_, is_listening)| *is_listening);
    let words = answering.map(|(PlannedMember { name, peer_url, .. }, _)| {
        format!(
            "{name} is specified as lost, but its etcd answers at {peer_url}: omit --lost {name}, or power that node \
             off and wipe it"
        )
    });
    words.map(|words| Finding::new(FindingKind::LostMasterAnswers, words)).collect()
}

/// Why the safety backup would be refused, by etcd or by the location; where etcd does not serve there is nothing to
/// refuse.
async fn find_safety_refusal(
    arguments: &RestoreOptions,
    site: &RestoreHost,
    serves: bool,
    shelf: &ClusterArchives,
) -> Result<Option<String>, HostRestoreError> {
    if arguments.without_data || arguments.safety == Some(SafetyChoice::Skipped) {
        return Ok(None);
    }
    let refused = find_refusal_of_etcd(site).await;
    if refused.is_some() || !serves {
        return Ok(refused);
    }
    let location = arguments.place.read_location_file()?.location();
    Ok(find_refusal_of_location(
        &site.node.state_dir,
        (&location, shelf.store.as_ref()),
        &shelf.cluster,
        BackupPurpose::Safety,
    )
    .await)
}

/// A master takes part in one restore at a time: an order that it would not seal must not be written, for it would keep
/// all others away.
fn refuse_beside_another(site: &RestoreHost) -> Result<(), HostRestoreError> {
    let Some(id) = find_open(&site.lifeboat())? else { return Ok(()) };
    Err(HostRestoreError::Refused(format!(
        "restore {id} is in progress on this node: see `lifeboat restore describe {id}`. If its executor is not \
         running, restart it with `lifeboat restore join`"
    )))
}
