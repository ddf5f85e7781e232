//! `restore start`: shows the plan; with its approval code, writes the order, seals it here and starts the executor.

mod publish_order;
mod shown_plan;
mod survey;
mod wanted_backup;

use std::collections::BTreeSet;
use std::io::Write;

use lifeboat_archives::archives::{ArchiveLocationArguments, ClusterArchives, IdentityArguments};
use lifeboat_crds::finding::FindingKind;
use lifeboat_crds::manifest::Manifest;
use lifeboat_crds::restore::{
    ArchiveReference, ClusterRestore, Finding, PlannedMember, RestartKubelets, RestoreSource, RestoreTimeouts,
    SafetyBackup,
};
use lifeboat_crds::{NodeName, ObjectName};
use lifeboat_decisions::restore::safety_backup_finding;
use lifeboat_executor::StartedRestore;
use lifeboat_master::data_volume::layout::MemberAddress;
use lifeboat_master::node::NodeArguments;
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
use lifeboat_restore::contents::not_inspected;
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
use self::shown_plan::{check_approval, show_plan};
use self::survey::StartSurvey;
use self::wanted_backup::{check_restorable, inspect_wanted, skipped_newer_backup};
use super::follow::follow_restore;
use super::outcome::print_outcome;
use crate::etcd_commands::{OutputFormat, parse_member};

/// Flags of `restore start`.
#[derive(Debug, clap::Args)]
#[command(group = clap::ArgGroup::new("which").required(true).args(["backup", "latest"]))]
pub struct RestoreStartArguments {
    /// The backup to restore: its ID, or the name of its EtcdBackup.
    pub(super) backup: Option<String>,
    #[arg(skip)]
    pub(super) is_undo: bool,
    /// Use the newest backup in the location. Safety backups are skipped; to restore one, specify its ID.
    #[arg(long)]
    latest: bool,
    /// Start the restore. CODE is the approval code that the plan shows. The code changes when the plan changes.
    #[arg(long, value_name = "CODE")]
    approve: Option<String>,
    #[command(flatten)]
    pub(super) place: ArchiveLocationArguments,
    #[command(flatten)]
    unlock: IdentityArguments,
    /// Restore a backup even though its manifest.json is not signed by a known key. Specify the SHA-256 of its
    /// snapshot.
    #[arg(long, value_name = "SHA256")]
    pub(super) trust: Option<String>,
    /// Accept the backup even though this node's data does not confirm that the backup is from this cluster. Specify
    /// the UID of the kube-system namespace in the backup.
    #[arg(long, value_name = "UID")]
    pub(super) allow_other_cluster: Option<String>,
    /// Restore even if the encryption configuration cannot read the backup's Secrets or other objects.
    #[arg(long)]
    allow_unreadable_data: bool,
    /// Do not download the backup for the plan. Saves time on a slow link, but the plan then cannot tell whether the
    /// backup's Secrets are readable.
    #[arg(long)]
    skip_inspection: bool,
    /// A member of the etcd cluster. Use it if etcd is down and the backup's member list is outdated, once for each
    /// control-plane node.
    #[arg(long = "member", value_name = "NAME=PEERURL", value_parser = parse_member)]
    members: Vec<MemberAddress>,
    /// A control-plane node that is powered off or destroyed. If it has no guard, wipe it before you power it on again.
    /// Can be repeated.
    #[arg(long, value_name = "NAME")]
    lost: Vec<String>,
    /// Accept that the lost nodes form a quorum. If they start again with their old data, and can reach neither the
    /// other nodes nor the location, you have two separate clusters.
    #[arg(long, requires = "lost")]
    acknowledge_lost_quorum: bool,
    /// Whether to take a safety backup of the current state. Default: required if etcd is up on this node, otherwise
    /// skipped.
    #[arg(long, value_enum)]
    safety: Option<SafetyChoice>,
    /// After the commit, keep the Kubernetes API down until you run `lifeboat restore release` on each control-plane
    /// node, so that you can restore your volumes first.
    #[arg(long)]
    hold_before_release: bool,
    /// Timeout for staging the backup on all nodes, in seconds.
    #[arg(long, value_name = "SECONDS", default_value_t = 3600,
        value_parser = clap::value_parser!(i64).range(60..=86_400))]
    stage_seconds: i64,
    /// Maximum downtime of the Kubernetes API before the restore is rolled back, in seconds.
    #[arg(long, value_name = "SECONDS", default_value_t = 900,
        value_parser = clap::value_parser!(i64).range(60..=86_400))]
    outage_seconds: i64,
    /// Confirm that every API server uses only the etcd member on its own node. etcd then starts once instead of twice.
    #[arg(long)]
    loopback_api_servers: bool,
    /// Discard the contents of etcd's data directory. Use it if this node's disk was wiped, even if etcd has started a
    /// new cluster there since. The members are taken from the backup, or from --cluster-member.
    #[arg(long)]
    without_data: bool,
    /// Return without waiting for the restore to finish.
    #[arg(long, requires = "approve")]
    detach: bool,
    /// Output format of the plan.
    #[arg(short, long, value_enum, default_value_t)]
    output: OutputFormat,
    #[command(flatten)]
    pub(super) site: NodeArguments,
}

/// Whether the state about to be replaced is backed up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum SafetyChoice {
    /// Do not restore unless the safety backup succeeds.
    Required,
    /// Try once, and continue if the safety backup fails.
    BestEffort,
    /// Do not take a safety backup.
    Skipped,
}

impl SafetyChoice {
    const fn wanted(self) -> SafetyBackup {
        match self {
            Self::Required => SafetyBackup::Required,
            Self::BestEffort => SafetyBackup::BestEffort,
            Self::Skipped => SafetyBackup::Skip,
        }
    }
}

const AFTERWARDS: &str = "\nNow restart the kubelets on the worker nodes. Persistent volumes were not restored: \
                          restore them from their own backups.";
const REAPPLY: &str = "To re-apply Lifeboat's settings from before the restore, run `lifeboat restore reapply`.";

pub async fn run(
    arguments: RestoreStartArguments,
    out: &mut (dyn Write + Send),
    cancel: &CancellationToken,
) -> Result<(), HostRestoreError> {
    let without_data = arguments.without_data;
    let site = RestoreHost { without_data, ..discover_restore_host(arguments.site.clone()).await? };
    refuse_while_something_waits(&site.place)?;
    refuse_beside_another(&site)?;
    check_can_take_part(&site)?;
    // Before anything counts for the others.
    let identity = read_identity(arguments.unlock.path())?;
    let wanted = arguments.backup.as_deref().unwrap_or("latest");
    let (shelf, found) = ClusterArchives::open_wanted(&arguments.place, wanted, cancel).await?;
    check_restorable(&shelf, &found.manifest, identity.as_ref().map(|text| text.as_slice())).await?;
    let newest = shelf.newest_of_all().await?.map(|newest| newest.manifest);
    let keys = HostRestoreKeys::of(&site, None).await;
    let mut survey = StartSurvey::read(&site, (&shelf.store, &found.manifest), newest.as_ref(), &keys).await?;
    let serves = survey.facts.live.is_some();

    let refusal = find_safety_refusal(&arguments, &site, serves, &shelf).await?;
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
    let request = request_of(&arguments, &found.manifest, &location, safety);
    let backup = (&shelf, &found.manifest, identity.as_ref().map(|text| text.as_slice()));
    let inspected = if arguments.skip_inspection {
        Err(not_inspected("--skip-inspection was given"))
    } else {
        inspect_wanted(&site, backup, (&request.lost, serves), cancel).await?
    };
    match inspected {
        Ok(inspection) => survey.facts.inspection = Some(inspection),
        Err(finding) => findings.push(finding),
    }
    let mut plan = plan_restore(&request, &acknowledged(&arguments), &survey.facts, (&found, &location), findings);
    let ordered = plan.members.iter().find(|member| member.name == site.place.own.name);
    if let Err(moved) = check_peer_url(&site, ordered.map(|member| member.peer_url.as_str()), serves) {
        plan.blockers.push(Finding::new(FindingKind::MasterUnable, moved.to_string()).line());
    }
    plan.blockers.extend(find_answering(&plan.lost).await.iter().map(Finding::line));
    plan.bump_to = plan.backup.as_ref().map(|backup| first_revision(survey.highest, backup));
    let restore =
        approved_request(&site.name, next_free_attempt(&site, &found.manifest.snapshot.sha256)?, &request, &plan);
    let Some(read) = &arguments.approve else {
        return show_plan(&plan, &restore.spec.approval, arguments.is_undo, arguments.output, out);
    };
    check_approval(&plan, &restore.spec.approval, read)?;
    check_store_can_coordinate(shelf.store.as_ref(), &site.name).await?;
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
    begin((&arguments, identity), &site, &keys, started, &shelf, out, cancel).await
}

async fn begin(
    (arguments, identity): (&RestoreStartArguments, Option<Zeroizing<Vec<u8>>>),
    site: &RestoreHost,
    keys: &HostRestoreKeys,
    started: StartedRestore,
    shelf: &ClusterArchives,
    out: &mut (dyn Write + Send),
    cancel: &CancellationToken,
) -> Result<(), HostRestoreError> {
    let StartedRestore { restore_id, digest, slot: _, key } = &started;
    let code = JoinCode { key: key.clone(), digest: digest.clone() };
    let shown = code.reveal();
    let location = arguments.place.read_location_file()?;
    let key_file = if arguments.unlock.path().is_some() { " --identity KEYFILE" } else { "" };
    let without_data = if arguments.without_data { " --without-data" } else { "" };
    let sealed = seal_here(site, (&shelf.store, &shelf.cluster), Some(code)).await?;
    if sealed != *restore_id {
        return Err(HostRestoreError::Failed("another restore started first: see `lifeboat restore list`".to_owned()));
    }
    writeln!(
        out,
        "restore {restore_id} has started. Within {} s, run this command on every other control-plane node:\n\n  \
         lifeboat restore join --location FILE{key_file}{without_data} --code {}\n\nKeep the join code secret: until \
         the restore has finished, it is as powerful as a root password. Nothing is stopped until every node has the \
         restored data on its disk.{}",
        arguments.stage_seconds,
        *shown,
        what_agents_do(arguments, keys)
    )?;
    out.flush()?;
    // Only now: what nobody carries out must leave no private key behind.
    start_executor_by_hand(site, restore_id, &location, arguments.place.keys(), identity).await?;
    if arguments.detach {
        return Ok(());
    }
    follow_restore(site, restore_id, out, cancel).await?;
    writeln!(out, "{AFTERWARDS}")?;
    if !arguments.is_undo {
        writeln!(out, "{REAPPLY}")?;
    }
    print_outcome(site, restore_id, &arguments.place, out, cancel).await
}

/// They join by themselves what the installation's key has signed, but have no private key and give up no data.
fn what_agents_do(arguments: &RestoreStartArguments, keys: &HostRestoreKeys) -> &'static str {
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
    arguments: &RestoreStartArguments,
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
        timeouts: RestoreTimeouts { stage_seconds: arguments.stage_seconds, outage_seconds: arguments.outage_seconds },
    }
}

fn acknowledged(arguments: &RestoreStartArguments) -> HostAcknowledgements {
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
    arguments: &RestoreStartArguments,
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
        "restore {id} is in progress on this node: see `lifeboat restore list`. If its executor is not running, \
         restart it with `lifeboat restore join --location FILE`"
    )))
}
