//! The one way to choose a backup: by name, by ID, `latest`, or `--at`.

use jiff::Timestamp;

use crate::rows::BackupRow;
use crate::time::{Moment, format_time};

pub const LATEST: &str = "latest";

/// Narrows `latest` to a time or a schedule.
#[derive(Clone, Debug, Default, clap::Args)]
pub struct BackupFilter {
    /// Use the newest backup taken at or before TIME. TIME is a timestamp (2026-11-23T08:00:00Z) or a duration (90m
    /// means 90 minutes ago).
    #[arg(long, value_name = "TIME", aliases = ["not-after", "to"])]
    pub at: Option<Moment>,
    /// With `latest` or --at, consider only the backups of this schedule.
    #[arg(long, value_name = "NAME", alias = "from-schedule")]
    pub schedule: Option<String>,
}

impl BackupFilter {
    pub const fn is_set(&self) -> bool {
        self.at.is_some() || self.schedule.is_some()
    }

    /// What these flags select together with the `backup` that was named. An error is a mistake in the command line.
    pub fn wanted(&self, backup: Option<&str>, now: Timestamp) -> Result<WantedBackup, String> {
        match backup {
            None if !self.is_set() => Err("specify a backup: its name, its ID, `latest`, or --at TIME".to_owned()),
            None | Some(LATEST) => {
                Ok(WantedBackup::Newest { at: self.at.map(|at| at.resolve(now)), schedule: self.schedule.clone() })
            }
            Some(name) if self.is_set() => {
                Err(format!("--at and --schedule choose a backup, so they cannot be combined with the name {name}"))
            }
            Some(name) => Ok(WantedBackup::Named(name.to_owned())),
        }
    }
}

/// The arguments of a command that works on one backup.
#[derive(Clone, Debug, Default, clap::Args)]
pub struct BackupSelector {
    /// Name or ID of the backup, or `latest`.
    #[arg(value_name = "BACKUP")]
    pub backup: Option<String>,
    #[arg(long, hide = true, alias = "backup", value_name = "BACKUP", conflicts_with = "backup")]
    pub from_backup: Option<String>,
    #[command(flatten)]
    pub filter: BackupFilter,
}

impl BackupSelector {
    /// The IDs of these arguments, for `conflicts_with_all`.
    pub const ARGUMENTS: [&str; 4] = ["backup", "from_backup", "at", "schedule"];

    pub fn named(backup: &str) -> Self {
        Self { backup: Some(backup.to_owned()), ..Self::default() }
    }

    /// The name, the ID or `latest`, however it was typed.
    pub fn name(&self) -> Option<&str> {
        self.backup.as_deref().or(self.from_backup.as_deref())
    }

    pub fn is_set(&self) -> bool {
        self.name().is_some() || self.filter.is_set()
    }

    /// An error is a mistake in the command line.
    pub fn wanted(&self, now: Timestamp) -> Result<WantedBackup, String> {
        self.filter.wanted(self.name(), now)
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WantedBackup {
    /// By name or ID.
    Named(String),
    Newest {
        at: Option<Timestamp>,
        schedule: Option<String>,
    },
}

impl WantedBackup {
    /// Whether `backup` qualifies. Among several that do, the newest is meant.
    pub fn matches(&self, backup: &BackupRow) -> bool {
        match self {
            Self::Named(name) => backup.object.name == *name || backup.backup_id.as_ref() == Some(name),
            Self::Newest { at, schedule } => {
                // Tables show whole seconds, and people copy the time from there.
                let is_in_time =
                    |at: Timestamp| backup.start_time.is_some_and(|time| time.as_second() <= at.as_second());
                backup.is_restorable()
                    && !backup.is_safety
                    && (schedule.is_none() || backup.object.schedule == *schedule)
                    && at.is_none_or(is_in_time)
            }
        }
    }

    /// The backup that is meant, or a message that explains why there is none.
    pub fn choose<'b>(&self, backups: &'b [BackupRow]) -> Result<&'b BackupRow, String> {
        let newest = backups.iter().filter(|backup| self.matches(backup)).max_by_key(|backup| backup.order());
        newest.ok_or_else(|| self.explain_absence(backups))
    }

    fn explain_absence(&self, backups: &[BackupRow]) -> String {
        let (at, schedule) = match self {
            Self::Named(name) => return format!("there is no backup with the name or ID {name}"),
            Self::Newest { at, schedule } => (at, schedule),
        };
        let subject = schedule.as_ref().map_or_else(|| "there is".to_owned(), |name| format!("schedule {name} has"));
        let at_any_time = Self::Newest { at: None, schedule: schedule.clone() };
        let oldest = backups.iter().filter(|backup| at_any_time.matches(backup)).filter_map(|b| b.start_time).min();
        let safety = backups.iter().filter(|backup| backup.is_safety).max_by_key(|backup| backup.order());
        match (at.zip(oldest), safety.filter(|_| schedule.is_none())) {
            (Some((at, oldest)), _) => format!(
                "{subject} no backup from {} or earlier. The oldest is from {}",
                format_time(at),
                format_time(oldest)
            ),
            (None, Some(safety)) => format!(
                "the only usable backups are safety backups of restores, which `latest` and --at never choose. To use \
                 the newest one, specify its name: {}",
                safety.object.name
            ),
            (None, None) => format!("{subject} no complete backup"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rows::{BackupObject, COMPLETE};
    use proptest::prelude::*;

    fn time(minute: i64) -> Timestamp {
        Timestamp::from_second(minute * 60).unwrap()
    }

    fn backup(name: &str, minute: i64, schedule: &str) -> BackupRow {
        BackupRow {
            backup_id: Some(format!("id-{name}")),
            object: BackupObject { name: name.into(), schedule: Some(schedule.into()) },
            status: COMPLETE.into(),
            start_time: Some(time(minute)),
            ..BackupRow::default()
        }
    }

    fn choose(backups: &[BackupRow], name: Option<&str>, at: Option<&str>, schedule: Option<&str>) -> String {
        let filter = BackupFilter { at: at.map(|at| at.parse().unwrap()), schedule: schedule.map(str::to_owned) };
        let chosen = filter.wanted(name, time(60)).and_then(|wanted| wanted.choose(backups).cloned());
        chosen.map_or_else(|error| format!("error: {error}"), |backup| backup.object.name)
    }

    #[test]
    fn latest_and_at_skip_what_should_not_be_restored_but_a_name_does_not() {
        let backups = [
            backup("a", 10, "daily"),
            backup("b", 20, "hourly"),
            BackupRow { is_safety: true, ..backup("safety", 30, "daily") },
            BackupRow { status: "Failed".into(), ..backup("failed", 40, "daily") },
            BackupRow { trouble: Some("gone".into()), ..backup("lost", 50, "daily") },
        ];
        assert_eq!(choose(&backups, Some("latest"), None, None), "b");
        assert_eq!(choose(&backups, None, None, Some("daily")), "a");
        assert_eq!(choose(&backups, None, Some("40m"), None), "b");
        assert_eq!(choose(&backups, None, Some("41m ago"), None), "a");
        assert_eq!(choose(&backups, Some("id-safety"), None, None), "safety");
        assert_eq!(choose(&backups, Some("failed"), None, None), "failed");
        assert!(choose(&backups, None, Some("55m"), None).ends_with("1970-01-01T00:10:00Z"));
        assert!(choose(&backups[2..], Some("latest"), None, None).ends_with(": safety"));
        for (name, at) in [(None, None), (Some("a"), Some("5m")), (Some("c"), None)] {
            assert!(choose(&backups, name, at, None).starts_with("error"), "{name:?} {at:?}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: prop::test_runner::RngSeed::Fixed(33), ..Default::default() })]

        #[test]
        fn at_chooses_the_newest_that_is_not_later(minutes in prop::collection::vec(0_i64..60, 0..8), at in 0_i64..60) {
            let backups: Vec<BackupRow> = minutes.iter().map(|minute| backup("b", *minute, "s")).collect();
            let chosen = WantedBackup::Newest { at: Some(time(at)), schedule: None }.choose(&backups).ok();
            let expected = minutes.into_iter().filter(|minute| *minute <= at).max();
            prop_assert_eq!(chosen.and_then(|backup| backup.start_time), expected.map(time));
        }
    }
}
