//! The result of the decision: a stable name, a few lines for people, and the commands in them. No I/O.

use lifeboat_decisions::screen::printable;
use serde::Serialize;

const MANUAL: &str = concat!(env!("CARGO_PKG_REPOSITORY"), "/blob/v", env!("CARGO_PKG_VERSION"), "/docs/");

/// What `lifeboat doctor` found. Names are never changed, but new ones may be added.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, schemars::JsonSchema)]
pub enum DiagnosisName {
    Healthy,
    NotRoot,
    NodeUnresponsive,
    BareMachine,
    EtcdNotFound,
    DiskFull,
    DiskReadOnly,
    RestoreInProgress,
    RestoreInterrupted,
    RestoreInDoubt,
    RestoreHeld,
    FileRestorePending,
    FileRestoreFailed,
    JournalUnreadable,
    RepairInProgress,
    HeldByGuard,
    CertificateExpired,
    CertificateRejected,
    CertificateUnreadable,
    KubeletStopped,
    ManifestMoved,
    MemberInOtherCluster,
    SplitCluster,
    EmptyCluster,
    CorruptAlarm,
    NoSpaceAlarm,
    DatabaseDamaged,
    WalDamaged,
    DataMissing,
    MemberRemoved,
    MemberIsolated,
    MemberDown,
    MemberCatchingUp,
    PeerUnhealthy,
    ApiServerDown,
    DatabaseAlmostFull,
    NoLeader,
    QuorumLost,
    EtcdDown,
    DataOnOtherNode,
    NoUsableData,
}

/// What a command does to etcd's data. The tests state the safety rules in these terms.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    KeepsData,
    /// Writes a copy of this node's data to a file.
    SavesData,
    RemovesPeer,
    /// Replaces this member's data with that of the serving members.
    RepairsMember,
    /// Starts a new cluster from the copy of this node's data.
    RestoresOwnData,
    /// Discards everything that was written after the backup.
    RestoresBackup,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Line {
    pub text: String,
    pub command: Option<(Effect, String)>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Diagnosis {
    pub name: DiagnosisName,
    /// What is wrong, in one line.
    pub finding: String,
    pub lines: Vec<Line>,
    /// Relative to `docs/`.
    pub page: &'static str,
}

impl Diagnosis {
    pub fn new(name: DiagnosisName, page: &'static str, finding: impl AsRef<str>) -> Self {
        Self { name, finding: one_line(finding.as_ref()), lines: Vec::new(), page }
    }

    pub fn say(mut self, text: impl AsRef<str>) -> Self {
        self.lines.push(Line { text: one_line(text.as_ref()), command: None });
        self
    }

    pub fn say_if(self, condition: bool, text: impl AsRef<str>) -> Self {
        if condition { self.say(text) } else { self }
    }

    /// Adds the line `LEAD: COMMAND`.
    pub fn run(mut self, lead: &str, effect: Effect, command: impl Into<String>) -> Self {
        let command = command.into();
        let text = format!("{lead}: {}", printable(&command));
        self.lines.push(Line { text, command: Some((effect, command)) });
        self
    }

    pub fn is_healthy(&self) -> bool {
        self.name == DiagnosisName::Healthy
    }

    pub fn commands(&self) -> Vec<String> {
        self.lines.iter().filter_map(|line| line.command.clone()).map(|(_, command)| command).collect()
    }

    pub fn has_effect(&self, effect: Effect) -> bool {
        self.lines.iter().any(|line| line.command.as_ref().is_some_and(|(found, _)| *found == effect))
    }

    /// Everything but the finding.
    pub fn fix(&self) -> String {
        let lines: String = self.lines.iter().map(|line| format!("{}\n", line.text)).collect();
        format!("{lines}Manual: {MANUAL}{}", self.page)
    }

    pub fn text(&self) -> String {
        format!("{}\n{}\n", self.finding, self.fix())
    }

    pub fn advice(&self) -> Option<String> {
        (!self.is_healthy()).then(|| self.text().trim_end().to_owned())
    }
}

/// Names and error messages come from outside, and must not add lines.
fn one_line(text: &str) -> String {
    printable(&text.split_whitespace().collect::<Vec<_>>().join(" "))
}
