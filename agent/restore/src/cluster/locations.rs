//! How locations are reached, kept on this host while there is an API server to be asked: orders that are written
//! later, by `lifeboat restore start` on a master whose API server is dead, are found by it.
//!
//! One directory a location below `locations/`, readable by root alone, as `LocationFile` takes it. Those that are gone
//! from the API server go here too.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use lifeboat_archives::archives::file::PortableFile;
pub use lifeboat_archives::archives::saved_locations::cached_locations;
use lifeboat_archives::archives::saved_locations::{FILE, LOCATIONS};
use lifeboat_master::host::crashsafe::{self, FileWriteError};

pub fn cached_location_path(state_dir: &Path, name: &str) -> PathBuf {
    state_dir.join(LOCATIONS).join(name).join(FILE)
}

/// Whether other files are kept for a location than these.
pub fn differs_from_cached(state_dir: &Path, name: &str, files: &[PortableFile]) -> bool {
    let place = state_dir.join(LOCATIONS).join(name);
    let is_same =
        |(file, text): &PortableFile| std::fs::read(place.join(file)).is_ok_and(|kept| kept == text.as_bytes());
    place.join(FILE).exists() && !files.iter().all(is_same)
}

/// Names of the locations that have been kept unchanged since `time`.
pub fn cached_before(state_dir: &Path, time: SystemTime) -> Vec<String> {
    let is_older =
        |file: &PathBuf| file.metadata().and_then(|meta| meta.modified()).is_ok_and(|written| written <= time);
    let name = |file: PathBuf| Some(file.parent()?.file_name()?.to_str()?.to_owned());
    cached_locations(state_dir).into_iter().filter(is_older).filter_map(name).collect()
}

/// Replaces what is kept by what there is. One whose keys cannot be read now stays as it was.
pub fn cache_locations(
    state_dir: &Path,
    locations: &[(String, Option<Vec<PortableFile>>)],
) -> Result<(), FileWriteError> {
    let root = state_dir.join(LOCATIONS);
    crashsafe::make_private_directory(&root)?;
    for (name, files) in locations {
        let Some(files) = files else { continue };
        cache_location(state_dir, name, files)?;
    }
    let names: BTreeSet<&str> = locations.iter().map(|(name, _)| name.as_str()).collect();
    let kept = std::fs::read_dir(&root).into_iter().flatten().flatten();
    for entry in kept.filter(|entry| entry.file_name().to_str().is_none_or(|name| !names.contains(name))) {
        crashsafe::remove_tree(&entry.path())?;
    }
    Ok(())
}

pub fn cache_location(state_dir: &Path, name: &str, files: &[PortableFile]) -> Result<(), FileWriteError> {
    let place = state_dir.join(LOCATIONS).join(name);
    crashsafe::make_private_directory(&place)?;
    // The description last: it is found only with what belongs to it.
    for (file, text) in files.iter().rev() {
        let path = place.join(file);
        let is_same = std::fs::read(&path).is_ok_and(|before| before == text.as_bytes());
        if !is_same {
            crashsafe::replace_file(&path, text.as_bytes(), 0o600)?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::PermissionsExt;
    use zeroize::Zeroizing;

    fn files(text: &str) -> Option<Vec<PortableFile>> {
        Some(vec![("location.yaml", Zeroizing::new(text.to_owned())), ("keys", Zeroizing::new("k".to_owned()))])
    }

    #[test]
    fn what_is_gone_goes_and_what_cannot_be_read_now_stays() {
        let home = tempfile::tempdir().unwrap();
        let put = |locations: &[(&str, Option<Vec<PortableFile>>)]| {
            let owned: Vec<_> = locations.iter().map(|(name, files)| ((*name).to_owned(), files.clone())).collect();
            cache_locations(home.path(), &owned).unwrap();
            let names = cached_locations(home.path()).into_iter().map(|path| {
                let name = path.parent().unwrap().file_name().unwrap().to_string_lossy().into_owned();
                format!("{name}={}", std::fs::read_to_string(&path).unwrap())
            });
            names.collect::<Vec<_>>()
        };
        assert_eq!(put(&[("a", files("1")), ("b", files("2"))]), ["a=1", "b=2"]);
        assert_eq!(put(&[("a", None), ("b", files("3"))]), ["a=1", "b=3"]);
        assert_eq!(put(&[("b", files("3"))]), ["b=3"]);
        let keys = home.path().join("locations/b/keys");
        assert_eq!(std::fs::metadata(keys).unwrap().permissions().mode() & 0o777, 0o600);
        assert!(cached_locations(&home.path().join("elsewhere")).is_empty());
    }
}
