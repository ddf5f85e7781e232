//! The arguments of the commands that plan or start a restore.

use std::path::PathBuf;

use lifeboat_archives::archives::{ArchiveLocationArguments, IdentityArguments};
use lifeboat_cli::confirm::Confirmation;
use lifeboat_cli::output::OutputArguments;
use lifeboat_cli::selector::{BackupSelector, LATEST};
use lifeboat_crds::restore::SafetyBackup;
use lifeboat_master::data_volume::layout::MemberAddress;
use lifeboat_master::node::NodeArguments;

use crate::cli::parse_timeout;
use crate::etcd_commands::parse_member;
use crate::file_restore::FileRestoreOptions;

const ADVANCED: &str = "Advanced restore options";
const OVERRIDES: &str = "Overrides of safety checks";
/// IDs of the options that mean nothing for a snapshot file.
const LOCATION_ONLY: [&str; 9] = [
    "trust",
    "skip_inspection",
    "acknowledge_lost_quorum",
    "safety",
    "hold_before_release",
    "stage_seconds",
    "outage_seconds",
    "loopback_api_servers",
    "without_data",
];

#[derive(Debug, clap::Args)]
pub struct PlanArguments {
    #[command(flatten)]
    pub backup: BackupSelector,
    /// Restore from this etcd snapshot file instead of a backup in a location. You can also pass the file's path as the
    /// BACKUP argument.
    #[arg(long, alias = "from-file", value_name = "SNAPSHOT", conflicts_with_all = BackupSelector::ARGUMENTS,
        conflicts_with_all = LOCATION_ONLY)]
    pub file: Option<PathBuf>,
    #[command(flatten)]
    pub options: RestoreOptions,
    #[command(flatten)]
    pub file_options: FileRestoreOptions,
}

#[derive(Debug, clap::Args)]
#[command(mut_arg("detach", |detach| detach.conflicts_with("file")))]
pub struct ApproveArguments {
    #[command(flatten)]
    approval: Approval,
    #[command(flatten)]
    plan: PlanArguments,
    /// Accepted as in Velero. The command waits unless you pass --detach.
    #[arg(short = 'w', long = "wait", hide = true, conflicts_with = "detach")]
    _wait: bool,
}

/// `restore start` of releases 0.1 and 0.2, which never asks.
#[derive(Debug, clap::Args)]
pub struct StartArguments {
    /// Use the newest backup in the location.
    #[arg(long, conflicts_with_all = ["backup", "from_backup", "file"])]
    latest: bool,
    /// Start the restore. CODE is the approval code that the plan shows.
    #[arg(long, value_name = "CODE", conflicts_with = "file")]
    approve: Option<String>,
    /// Return without waiting for the restore to finish.
    #[arg(long, requires = "approve", conflicts_with = "file")]
    detach: bool,
    #[command(flatten)]
    plan: PlanArguments,
}

/// Whether a plan is carried out.
#[derive(Debug, clap::Args)]
pub struct Approval {
    /// The approval code of the plan that you have read. The restore starts without asking for confirmation. If the
    /// plan has changed, it does not start.
    #[arg(long, alias = "approve", value_name = "CODE")]
    pub code: Option<String>,
    #[command(flatten)]
    pub confirmation: Confirmation,
    /// Return without waiting for the restore to finish.
    #[arg(long)]
    pub detach: bool,
}

/// What `plan`, `approve`, `create` and `start` have in common.
#[derive(Debug)]
pub struct RestoreRequest {
    pub plan: PlanArguments,
    /// `None` only shows the plan.
    pub approval: Option<Approval>,
}

impl From<PlanArguments> for RestoreRequest {
    fn from(plan: PlanArguments) -> Self {
        Self { plan, approval: None }
    }
}

impl From<ApproveArguments> for RestoreRequest {
    fn from(ApproveArguments { approval, plan, .. }: ApproveArguments) -> Self {
        Self { plan, approval: Some(approval) }
    }
}

impl From<StartArguments> for RestoreRequest {
    fn from(StartArguments { latest, approve, detach, mut plan }: StartArguments) -> Self {
        if latest {
            plan.backup.backup = Some(LATEST.to_owned());
        }
        let approval = approve.map(|code| Approval { code: Some(code), confirmation: Confirmation::default(), detach });
        Self { plan, approval }
    }
}

/// How a backup is restored.
#[derive(Debug, clap::Args)]
pub struct RestoreOptions {
    #[command(flatten)]
    pub place: ArchiveLocationArguments,
    #[command(flatten)]
    pub unlock: IdentityArguments,
    /// Restore a backup even though its manifest.json is not signed by a known key. Specify the SHA-256 of its
    /// snapshot.
    #[arg(long, value_name = "SHA256", help_heading = OVERRIDES)]
    pub trust: Option<String>,
    /// Restore a backup of another cluster, or one whose cluster this node cannot check. Specify the UID of the
    /// kube-system namespace in the backup. The plan tells you if you need this flag.
    #[arg(long, value_name = "UID", help_heading = OVERRIDES)]
    pub allow_other_cluster: Option<String>,
    /// Restore even if the encryption configuration cannot read the backup's Secrets or other objects.
    #[arg(long, help_heading = OVERRIDES)]
    pub allow_unreadable_data: bool,
    /// Do not download the backup for the plan. Saves time on a slow link, but the plan then cannot tell whether the
    /// backup's Secrets are readable.
    #[arg(long, help_heading = ADVANCED)]
    pub skip_inspection: bool,
    /// A member of the etcd cluster, such as m0=https://10.0.0.10:2380. Use it if etcd is down and the backup's member
    /// list is outdated. Repeat the flag for each control-plane node.
    #[arg(long = "cluster-member", alias = "member", value_name = "NAME=PEERURL", value_parser = parse_member, help_heading = ADVANCED)]
    pub members: Vec<MemberAddress>,
    /// Restore without this control-plane node, which must be powered off or destroyed. Before you start it again,
    /// follow docs/how-to/after-a-restore.md. Can be repeated.
    #[arg(long, value_name = "NAME")]
    pub lost: Vec<String>,
    /// Restore even if the lost nodes (--lost) could form a quorum of their own. Keep those nodes powered off:
    /// otherwise they can form a second cluster (split brain).
    #[arg(long, requires = "lost", help_heading = OVERRIDES)]
    pub acknowledge_lost_quorum: bool,
    /// Whether to take a safety backup of the current state. Default: required if etcd is up on this node, otherwise
    /// skipped.
    #[arg(long, value_enum, help_heading = ADVANCED)]
    pub safety: Option<SafetyChoice>,
    /// Restore etcd, but keep the API servers stopped until you run `lifeboat restore release` on each control-plane
    /// node, so that you can restore your volumes first.
    #[arg(long = "hold", alias = "hold-before-release")]
    pub hold_before_release: bool,
    /// How long to wait until every node has joined, and has downloaded and prepared the backup.
    #[arg(long = "stage-timeout", alias = "stage-seconds", value_name = "DURATION", default_value = "1h",
        value_parser = parse_timeout, help_heading = ADVANCED)]
    pub stage_seconds: u32,
    /// Maximum downtime of the Kubernetes API before the restore is rolled back.
    #[arg(long = "outage-timeout", alias = "outage-seconds", value_name = "DURATION", default_value = "15m",
        value_parser = parse_timeout, help_heading = ADVANCED)]
    pub outage_seconds: u32,
    /// Confirm that every API server uses only the etcd member on its own node. This shortens the API downtime.
    #[arg(long, help_heading = ADVANCED)]
    pub loopback_api_servers: bool,
    /// Discard everything in etcd's data directory on this node. Use this flag if the node has lost its etcd data, even
    /// if etcd has since started as a new, empty cluster. The members are taken from the backup, or from
    /// --cluster-member.
    #[arg(long, help_heading = ADVANCED)]
    pub without_data: bool,
    #[command(flatten)]
    pub output: OutputArguments,
    #[command(flatten)]
    pub site: NodeArguments,
}

/// Whether the state about to be replaced is backed up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum SafetyChoice {
    /// Do not restore unless the safety backup succeeds.
    Required,
    /// Try once, and continue if the safety backup fails.
    BestEffort,
    /// Do not take a safety backup.
    Skipped,
}

impl SafetyChoice {
    pub const fn wanted(self) -> SafetyBackup {
        match self {
            Self::Required => SafetyBackup::Required,
            Self::BestEffort => SafetyBackup::BestEffort,
            Self::Skipped => SafetyBackup::Skip,
        }
    }
}
