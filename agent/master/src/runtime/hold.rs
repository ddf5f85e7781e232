//! Keeps services from being started, by whoever and by a boot: a condition in a drop-in of each, on a file in the data
//! volume. Blocking I/O on those files.
//!
//! The drop-ins come first and go last. So they tell that something was begun that is not over, and the file tells that
//! nothing comes back.

use std::path::{Path, PathBuf};

use crate::control_plane::services::UNITS;
use crate::data_volume::error::DataVolumeError;
use crate::host::crashsafe::{self, sync_directory, sync_parent};
use crate::host::optional_file::none_if_missing;

const FILE: &str = "hold";
const DROP_IN: &str = "lifeboat-hold.conf";

#[derive(Clone, Debug)]
pub struct ServiceHold {
    file: PathBuf,
    units: PathBuf,
}

impl ServiceHold {
    pub fn of(lifeboat: &Path) -> Self {
        Self { file: lifeboat.join(FILE), units: UNITS.into() }
    }

    /// Whether units that have the condition are kept from starting.
    pub fn is_on(&self) -> Result<bool, DataVolumeError> {
        self.file.try_exists().map_err(DataVolumeError::disk("checked", &self.file))
    }

    pub fn has_conditions(&self) -> Result<bool, DataVolumeError> {
        Ok(!self.drop_ins()?.is_empty())
    }

    /// Gives units the condition. It counts once the service manager has read it.
    pub fn add_unit_conditions(&self, units: &[&str]) -> Result<(), DataVolumeError> {
        let text = self.drop_in();
        for unit in units {
            let directory = self.units.join(format!("{unit}.d"));
            crashsafe::make_directory(&directory, 0o755)?;
            crashsafe::replace_file(&directory.join(DROP_IN), text.as_bytes(), 0o644)?;
        }
        Ok(())
    }

    pub fn remove_unit_conditions(&self) -> Result<(), DataVolumeError> {
        for path in self.drop_ins()? {
            crashsafe::remove_file(&path)?;
            // Others may lie beside it.
            if let Some(directory) = path.parent().filter(|directory| std::fs::remove_dir(directory).is_err()) {
                sync_directory(directory)?;
            }
        }
        if self.units.exists() {
            sync_directory(&self.units)?;
        }
        Ok(())
    }

    pub fn turn_on(&self) -> Result<(), DataVolumeError> {
        let text = b"Kublr's services are blocked from starting on this node: see `lifeboat restore describe`\n";
        Ok(crashsafe::replace_file(&self.file, text, 0o600)?)
    }

    pub fn turn_off(&self) -> Result<(), DataVolumeError> {
        crashsafe::remove_file(&self.file)?;
        Ok(sync_parent(&self.file)?)
    }

    /// What a unit is told. A `%` would begin one of systemd's own words.
    fn drop_in(&self) -> String {
        format!(
            "# By Lifeboat, while it restores etcd on this node. Run `lifeboat restore describe` to see the progress.\n\
             [Unit]\nConditionPathExists=!{}\n",
            self.file.display().to_string().replace('%', "%%")
        )
    }

    fn drop_ins(&self) -> Result<Vec<PathBuf>, DataVolumeError> {
        let entries =
            none_if_missing(std::fs::read_dir(&self.units)).map_err(DataVolumeError::disk("read", &self.units))?;
        let mut found = Vec::new();
        for entry in entries.into_iter().flatten() {
            let path = entry.map_err(DataVolumeError::disk("read", &self.units))?.path();
            let drop_in = path.join(DROP_IN);
            if path.extension().is_some_and(|extension| extension == "d") && drop_in.exists() {
                found.push(drop_in);
            }
        }
        Ok(found)
    }
}

#[cfg(test)]
pub mod tests {
    use super::*;

    pub fn below(root: &Path) -> ServiceHold {
        let hold = ServiceHold { file: root.join("data 100%/lifeboat").join(FILE), units: root.join("system") };
        std::fs::create_dir_all(hold.file.parent().unwrap()).unwrap();
        hold
    }

    #[test]
    fn units_get_a_condition_and_lose_it_without_a_trace() {
        let root = tempfile::tempdir().unwrap();
        let hold = below(root.path());
        assert!(!hold.has_conditions().unwrap() && !hold.is_on().unwrap());
        hold.remove_unit_conditions().unwrap();
        let others = root.path().join("system/docker.service.d/proxy.conf");
        std::fs::create_dir_all(others.parent().unwrap()).unwrap();
        std::fs::write(&others, "x").unwrap();
        for _ in 0..2 {
            hold.add_unit_conditions(&["kublr.service", "docker.service", "docker.socket"]).unwrap();
            hold.turn_on().unwrap();
        }
        let text = std::fs::read_to_string(others.with_file_name(DROP_IN)).unwrap();
        let line = format!("ConditionPathExists=!{}/data 100%%/lifeboat/hold\n", root.path().display());
        assert!(text.contains(&format!("[Unit]\n{line}")), "{text}");
        assert!(hold.has_conditions().unwrap() && hold.is_on().unwrap());
        for _ in 0..2 {
            hold.turn_off().unwrap();
            hold.remove_unit_conditions().unwrap();
        }
        assert!(!hold.has_conditions().unwrap() && !hold.is_on().unwrap());
        let left: Vec<_> = std::fs::read_dir(root.path().join("system")).unwrap().flatten().collect();
        assert!(left.len() == 1 && others.exists(), "{left:?}");
    }
}
