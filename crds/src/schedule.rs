//! EtcdBackupSchedule: when, where, how many to keep.

use std::collections::BTreeMap;

use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::backup::EtcdBackupSpec;
use crate::reference::ObjectName;
use crate::rehearsal::{RehearsalResult, RehearsalSpec, RehearsalStatus};
use crate::{Assignment, Condition, Execution, Time};

// The names of release 0.1.0.
#[doc(hidden)]
pub use self::{HistoryLimits as History, RetainedBackups as Retained};

/// Defines when etcd is backed up, where the backups are stored, and how many are kept.
#[derive(CustomResource, KubeSchema, Clone, Debug, PartialEq, Serialize, Deserialize)]
#[kube(
    group = "etcd.lifeboat.dev",
    version = "v1alpha1",
    kind = "EtcdBackupSchedule",
    doc = "Defines when etcd is backed up, where the backups are stored, and how many are kept.",
    plural = "etcdbackupschedules",
    namespaced,
    status = "EtcdBackupScheduleStatus",
    derive = "PartialEq",
    shortname = "etcdbs",
    category = "lifeboat",
    selectable = ".status.assignment.nodeName",
    validation = Rule::new("self.metadata.name.size() <= 40")
        .message("the name must have at most 40 characters, because a timestamp is appended to it to name each backup")
        .reason(Reason::FieldValueInvalid),
    printcolumn(name = "Schedule", type_ = "string", json_path = ".spec.schedule"),
    printcolumn(name = "Suspend", type_ = "boolean", json_path = ".spec.suspend"),
    printcolumn(name = "Last Success", type_ = "date", json_path = ".status.lastSuccessTime"),
    printcolumn(name = "Last", type_ = "string",
        json_path = r#".status.conditions[?(@.type=="LastBackupSucceeded")].reason"#),
    printcolumn(name = "Next", type_ = "string", json_path = ".status.nextRunTime"),
    printcolumn(name = "Ready", type_ = "string", json_path = r#".status.conditions[?(@.type=="Ready")].status"#),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
    printcolumn(name = "Timezone", type_ = "string", priority = 1, json_path = ".spec.timeZone"),
    printcolumn(name = "Kept", type_ = "integer", priority = 1, json_path = ".status.retained.count"),
    printcolumn(name = "Location", type_ = "string", priority = 1, json_path = ".spec.template.spec.locationRef.name"),
    printcolumn(name = "Message", type_ = "string", priority = 1,
        json_path = r#".status.conditions[?(@.type=="Ready")].message"#)
)]
#[cfg_attr(test, kube(cel))]
#[serde(rename_all = "camelCase")]
pub struct EtcdBackupScheduleSpec {
    /// A cron expression with five fields (minute, hour, day of month, month, day of week), or one of @hourly, @daily,
    /// @midnight, @weekly, @monthly, @yearly and @annually.
    #[schemars(length(min = 1, max = 128))]
    pub schedule: String,
    /// IANA name of the schedule's time zone, such as Europe/Berlin.
    #[serde(default = "default_time_zone")]
    #[schemars(length(min = 1, max = 64))]
    pub time_zone: String,
    /// If true, no scheduled runs start. Backups that are already running continue, and the run-now annotation still
    /// starts a run.
    #[serde(default)]
    pub suspend: bool,
    /// Take the first backup immediately, instead of waiting for the first scheduled time.
    #[serde(default)]
    pub run_on_create: bool,
    /// Deadline in seconds for starting a run that missed its scheduled time. A missed run is started only once.
    /// Default: half the interval.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 10, max = 31_536_000))]
    pub starting_deadline_seconds: Option<i64>,
    /// Maximum delay of each run, in seconds. Each schedule gets its own fixed delay up to this value, so that several
    /// schedules do not start at the same time.
    #[serde(default)]
    #[schemars(range(min = 0, max = 86400))]
    pub jitter_seconds: i64,
    /// What to do when a run is due while the previous one is still running. Forbid: skip the new run. Replace: abort
    /// the running backup and start the new one.
    #[serde(default)]
    pub concurrency_policy: ConcurrencyPolicy,
    /// Number of members to back up in each run. Each member produces a separate backup.
    #[serde(default = "default_copies")]
    #[schemars(range(min = 1, max = 9))]
    pub copies: i32,
    /// Which backups are kept. All other backups are deleted. If you omit this field, the default of each rule applies.
    #[serde(default)]
    pub retention: Retention,
    /// Also apply `retention` to the backups of earlier schedules with the same name, which are otherwise kept
    /// indefinitely. Use this with tools that delete and re-create a schedule.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub adopt_archives: bool,
    /// How many EtcdBackups of failed runs are kept.
    #[serde(default)]
    pub history: HistoryLimits,
    /// Regularly test that an API server can serve the newest backup. Requires the chart value agent.restore.enabled.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rehearsal: Option<RehearsalSpec>,
    /// Template of the EtcdBackups that the schedule creates.
    pub template: BackupTemplate,
}

fn default_time_zone() -> String {
    "Etc/UTC".to_owned()
}

fn default_copies() -> i32 {
    1
}

/// What to do when a run is due while the previous run is still in progress.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum ConcurrencyPolicy {
    /// The new run is skipped.
    #[default]
    Forbid,
    /// The running backup is aborted, and the new one starts.
    Replace,
}

/// Which backups of a schedule are kept. A backup that any rule keeps is kept; all others are deleted.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Retention {
    /// Keep this many of the newest backups.
    #[serde(default = "default_keep_last")]
    #[schemars(range(min = 1, max = 10000))]
    pub keep_last: i32,
    /// Keep the newest backup of each hour, for this many hours. Hours without a backup are not counted.
    #[serde(default)]
    #[schemars(range(min = 0, max = 10000))]
    pub keep_hourly: i32,
    /// Keep the newest backup of each day, for this many days. Days without a backup are not counted.
    #[serde(default = "default_keep_daily")]
    #[schemars(range(min = 0, max = 10000))]
    pub keep_daily: i32,
    /// Keep the newest backup of each week, for this many weeks. Weeks without a backup are not counted.
    #[serde(default = "default_keep_weekly")]
    #[schemars(range(min = 0, max = 10000))]
    pub keep_weekly: i32,
    /// Keep the newest backup of each month, for this many months. Months without a backup are not counted.
    #[serde(default = "default_keep_monthly")]
    #[schemars(range(min = 0, max = 10000))]
    pub keep_monthly: i32,
    /// Keep the newest backup of each year, for this many years. Years without a backup are not counted.
    #[serde(default)]
    #[schemars(range(min = 0, max = 10000))]
    pub keep_yearly: i32,
    /// Delete backups that are older than this many days, even if another rule would keep them. minimumHealthy still
    /// applies.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 36500))]
    pub max_age_days: Option<i32>,
    /// Always keep at least this many verified backups.
    #[serde(default = "default_minimum_healthy")]
    #[schemars(range(min = 1, max = 1000))]
    pub minimum_healthy: i32,
}

fn default_keep_last() -> i32 {
    7
}

fn default_keep_daily() -> i32 {
    7
}

fn default_keep_weekly() -> i32 {
    4
}

fn default_keep_monthly() -> i32 {
    6
}

fn default_minimum_healthy() -> i32 {
    3
}

impl Default for Retention {
    fn default() -> Self {
        Self {
            keep_last: default_keep_last(),
            keep_hourly: 0,
            keep_daily: default_keep_daily(),
            keep_weekly: default_keep_weekly(),
            keep_monthly: default_keep_monthly(),
            keep_yearly: 0,
            max_age_days: None,
            minimum_healthy: default_minimum_healthy(),
        }
    }
}

/// How many records of runs are kept.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct HistoryLimits {
    /// Keep this many EtcdBackups of failed runs. The EtcdBackup of a successful run is kept as long as the backup
    /// exists in its location.
    #[serde(default = "default_history_failed")]
    #[schemars(range(min = 0, max = 1000))]
    pub failed: i32,
}

fn default_history_failed() -> i32 {
    10
}

impl Default for HistoryLimits {
    fn default() -> Self {
        Self { failed: default_history_failed() }
    }
}

/// Template of the EtcdBackups that a schedule creates.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct BackupTemplate {
    /// Labels and annotations of the backups.
    #[serde(default, skip_serializing_if = "TemplateMetadata::is_empty")]
    pub metadata: TemplateMetadata,
    /// Spec of each EtcdBackup: its location, verification and limits.
    pub spec: EtcdBackupSpec,
}

/// Labels and annotations of the backups.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct TemplateMetadata {
    /// Labels to put on each EtcdBackup.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub labels: BTreeMap<String, String>,
    /// Annotations to put on each EtcdBackup.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub annotations: BTreeMap<String, String>,
}

impl TemplateMetadata {
    /// Whether there are neither labels nor annotations.
    pub fn is_empty(&self) -> bool {
        self.labels.is_empty() && self.annotations.is_empty()
    }
}

/// The observed state of a schedule.
#[derive(KubeSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[schemars(extend("default" = crate::schema::status_default()))]
#[x_kube(validation = Rule::new(crate::work::EXECUTION_IS_ASSIGNED)
    .message(crate::work::EXECUTION_IS_ASSIGNED_MESSAGE))]
pub struct EtcdBackupScheduleStatus {
    /// The generation that the operator last processed; -1 if it has not processed the object yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// Conditions of the types Ready, LastBackupSucceeded, Rebuildable, WithinObjective, Suspended and Rehearsed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["type".into()]))]
    pub conditions: Vec<Condition>,
    /// Human-readable description of the cron expression.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 512))]
    pub description: Option<String>,
    /// Time of the next run, in RFC 3339 format and in the schedule's time zone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub next_run_time: Option<String>,
    /// Times of the next three runs.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 3), inner(length(max = 64)))]
    pub upcoming_runs: Vec<String>,
    /// Longest interval between two runs, in seconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub interval_seconds: Option<i64>,
    /// Scheduled time of the newest run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_run_time: Option<Time>,
    /// When the newest successful backup completed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_success_time: Option<Time>,
    /// The newest backup.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_backup_ref: Option<ObjectName>,
    /// The last value of the run-now annotation that the operator has handled, or the value that marks the request as
    /// done.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 1024))]
    pub last_run_now: Option<String>,
    /// Number of runs that failed since the last successful run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub consecutive_failures: Option<i32>,
    /// Scheduled times that passed without a run. Absent if there were none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub missed_runs: Option<MissedRuns>,
    /// Maximum age that the last successful backup should have, in seconds: 1.25 × interval + 900. Keeps its value
    /// while spec.schedule is invalid.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub objective_seconds: Option<i64>,
    /// Number, size and age of this schedule's successful backups.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retained: Option<RetainedBackups>,
    /// The backups of this schedule that are running.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32))]
    pub active: Vec<ObjectName>,
    /// Times and result of the last rehearsal.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rehearsal: Option<RehearsalStatus>,
    /// The node whose agent the operator has assigned to run the rehearsal.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub assignment: Option<Assignment>,
    /// Progress and result of the assigned task, written by the agent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub execution: Option<Execution<RehearsalResult>>,
}

/// Scheduled runs that were missed or skipped.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct MissedRuns {
    /// Number of runs that were missed or skipped since the schedule was created. At most 100 are counted per outage.
    pub count: i64,
    /// When a run was last recorded as missed or skipped.
    pub time: Time,
    /// The message that was reported for that run.
    #[schemars(length(max = 1024))]
    pub message: String,
}

/// The successful backups of a schedule.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct RetainedBackups {
    /// Number of successful backups.
    pub count: i64,
    /// Total size of the backups in the store, in bytes.
    pub bytes: i64,
    /// When the oldest backup completed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub oldest: Option<Time>,
}
