//! The argument that selects one of this node's restores.

use lifeboat_cli::selector::LATEST;
use lifeboat_crds::order::RestoreId;
use lifeboat_master::data_volume::layout::FileRestoreId;
use lifeboat_master::data_volume::member_run::parse_run_name;
use lifeboat_restore::host_restores::HostRestoreError;

#[derive(Debug, clap::Args)]
pub struct RestoreSelector {
    /// ID of the restore, as shown by `lifeboat restore list` [default: latest]
    #[arg(value_name = "RESTORE", value_parser = parse_restore)]
    restore_name: Option<String>,
    /// The spelling of releases 0.1 and 0.2.
    #[arg(long, hide = true, value_name = "ID", value_parser = parse_restore, conflicts_with = "restore_name")]
    restore: Option<String>,
}

impl RestoreSelector {
    /// `None` means the latest restore that the command applies to.
    pub fn name(&self) -> Option<&str> {
        self.restore_name.as_deref().or(self.restore.as_deref()).filter(|name| *name != LATEST)
    }

    /// The same, for commands that apply only to restores from a location.
    pub fn id(&self) -> Result<Option<RestoreId>, HostRestoreError> {
        let refused = |name| {
            HostRestoreError::Refused(format!(
                "{name} is not a restore from a location, so this command does not apply to it"
            ))
        };
        self.name().map(|name| name.parse().map_err(|_| refused(name))).transpose()
    }
}

fn parse_restore(text: &str) -> Result<String, String> {
    // The EtcdRestore of a restore that was started on a node has this prefix.
    let name = text.strip_prefix("api-less-").unwrap_or(text);
    if name == LATEST || is_restore_name(name) || is_short_id(name) {
        return Ok(name.to_owned());
    }
    Err("this is not the ID of a restore. `lifeboat restore list` shows the IDs".to_owned())
}

/// The ID that a restore from a file prints, such as 3f9a-0c71.
fn is_short_id(text: &str) -> bool {
    let is_half = |half: &str| half.len() == 4 && half.bytes().all(|byte| byte.is_ascii_hexdigit());
    text.split_once('-').is_some_and(|(front, back)| is_half(front) && is_half(back))
}

/// Whether `text` names a restore from a location, a restore from a file, or a member repair.
pub fn is_restore_name(text: &str) -> bool {
    text.parse::<RestoreId>().is_ok() || FileRestoreId::parse(text).is_some() || parse_run_name(text).is_some()
}

pub fn no_such_restore(name: Option<&str>) -> HostRestoreError {
    HostRestoreError::Refused(match name {
        Some(name) => format!("this node has no restore {name}. `lifeboat restore list` shows the IDs of its restores"),
        None => "this node has not taken part in any restore".to_owned(),
    })
}
