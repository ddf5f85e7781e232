//! The locations that the agent saved on this node, and which file `--location` means.

use std::path::{Path, PathBuf};

use super::ArchiveError;

/// The directory below the state directory, with one subdirectory for each location.
pub const LOCATIONS: &str = "locations";
pub const FILE: &str = "location.yaml";

/// The files of the saved locations, ordered by name.
pub fn cached_locations(state_dir: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(state_dir.join(LOCATIONS)).into_iter().flatten().flatten();
    let mut files: Vec<PathBuf> = entries.map(|entry| entry.path().join(FILE)).collect();
    files.retain(|file| file.exists());
    files.sort();
    files
}

#[derive(Debug, PartialEq, Eq)]
pub struct FoundLocation {
    pub file: PathBuf,
    /// Set if it is a saved location.
    pub saved_name: Option<String>,
}

/// `given` is a file or the name of a saved location. Without it, the only saved location is meant.
pub fn find_location(given: Option<&Path>, state_dir: &Path) -> Result<FoundLocation, ArchiveError> {
    let as_file = |path: &Path| Ok(FoundLocation { file: path.to_owned(), saved_name: None });
    // Releases 0.1 and 0.2 took only files, so a file has precedence. It may be a pipe.
    if let Some(path) = given.filter(|path| path.to_string_lossy().contains('/') || (path.exists() && !path.is_dir())) {
        return as_file(path);
    }
    let name_of = |file: &Path| Some(file.parent()?.file_name()?.to_str()?.to_owned());
    let saved = cached_locations(state_dir).into_iter().filter_map(|file| Some((name_of(&file)?, file)));
    let saved: Vec<(String, PathBuf)> = saved.collect();
    let names = saved.iter().map(|(name, _)| name.as_str()).collect::<Vec<_>>().join(", ");
    let matching: Vec<_> =
        saved.iter().filter(|(name, _)| given.is_none_or(|given| given == Path::new(name))).collect();
    match (matching.as_slice(), given) {
        ([(name, file)], _) => Ok(FoundLocation { file: file.clone(), saved_name: Some(name.clone()) }),
        (_, Some(path)) if saved.is_empty() || path.is_dir() => as_file(path),
        (_, Some(path)) => Err(ArchiveError::Refused(format!(
            "{} is neither a file nor a location that is saved on this node. Saved locations: {names}",
            path.display()
        ))),
        ([], None) => Err(ArchiveError::Refused(explain_absence(state_dir))),
        (_, None) => Err(ArchiveError::Refused(format!(
            "several locations are saved on this node. Add --location with one of: {names}"
        ))),
    }
}

/// Why no saved location was found, and what to do.
pub fn explain_absence(state_dir: &Path) -> String {
    let directory = state_dir.join(LOCATIONS);
    match std::fs::read_dir(&directory) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
            format!("the saved locations in {} cannot be read: {error}", directory.display())
        }
        _ => "no location is saved on this machine. Add --location FILE, where FILE contains the YAML of an \
              EtcdBackupLocation. The agent saves locations only if agent.restore.enabled is set in the chart's values"
            .to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_location_is_a_file_a_saved_name_or_the_only_saved_one() {
        let state = tempfile::tempdir().unwrap();
        let find = |given: Option<&str>| find_location(given.map(Path::new), state.path());
        let save = |name: &str| {
            let file = state.path().join(LOCATIONS).join(name).join(FILE);
            std::fs::create_dir_all(file.parent().unwrap()).unwrap();
            std::fs::write(&file, "").unwrap();
            FoundLocation { file, saved_name: Some(name.to_owned()) }
        };
        assert_eq!(find(None).unwrap_err().exit_code(), 4);
        assert_eq!(find(Some("typo.yaml")).unwrap().file, Path::new("typo.yaml"));
        let nfs = save("nfs");
        assert_eq!(find(None).unwrap(), nfs);
        // Tests run in the package's directory, which has a directory `src` and a file `Cargo.toml`.
        let (shadowed, _) = (save("src"), save("Cargo.toml"));
        assert_eq!(find(Some("src")).unwrap(), shadowed);
        for file in ["Cargo.toml", "./nfs"] {
            assert_eq!(find(Some(file)).unwrap().saved_name, None);
        }
        for given in [None, Some("typo")] {
            assert!(find(given).unwrap_err().to_string().ends_with("Cargo.toml, nfs, src"));
        }
    }
}
