//! Reads kubeconfig files, within a size limit.

use std::path::Path;

use kube::config::Kubeconfig;
use lifeboat_cli::input::read_input;

use crate::failure::with_causes;

const MAX_KUBECONFIG_BYTES: u64 = 16 << 20;

/// Reads a file or a pipe. The error does not name it.
pub fn read_kubeconfig(path: &Path) -> Result<Kubeconfig, String> {
    // kube's reader has no limit, but it resolves paths relative to the file, and reads PowerShell's UTF-16.
    if path.metadata().is_ok_and(|file| file.is_file() && file.len() <= MAX_KUBECONFIG_BYTES) {
        return Kubeconfig::read_from(path).map_err(|error| with_causes(&error));
    }
    let content = read_input(path, MAX_KUBECONFIG_BYTES).map_err(|error| error.to_string())?;
    let text = std::str::from_utf8(&content).map_err(|_binary| "it is not a text file".to_owned())?;
    Kubeconfig::from_yaml(text.trim_start_matches('\u{feff}')).map_err(|error| with_causes(&error))
}

/// Reads `named`, or else the files in `$KUBECONFIG`, or else `~/.kube/config`.
pub fn load_kubeconfig(named: Option<&Path>) -> Result<Kubeconfig, String> {
    let read = |path: &Path| read_kubeconfig(path).map_err(|error| format!("{}: {error}", path.display()));
    if let Some(path) = named {
        return read(path);
    }
    let listed = std::env::var_os("KUBECONFIG").unwrap_or_default();
    let mut paths = std::env::split_paths(&listed).filter(|path| !path.as_os_str().is_empty()).peekable();
    if paths.peek().is_none() {
        let home = std::env::home_dir().ok_or("there is no home directory; specify a file with --kubeconfig")?;
        return read(&home.join(".kube").join("config"));
    }
    paths
        .try_fold(Kubeconfig::default(), |merged, path| merged.merge(read(&path)?).map_err(|error| with_causes(&error)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_snapshot_or_deep_nesting_is_refused_and_paths_are_relative_to_the_file() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("config");
        std::fs::File::create(&path).unwrap().set_len(1 << 30).unwrap();
        assert!(read_kubeconfig(&path).unwrap_err().contains("16"));
        std::fs::write(&path, format!("a: {}{}", "[".repeat(100_000), "]".repeat(100_000))).unwrap();
        assert!(read_kubeconfig(&path).is_err());
        std::fs::write(&path, "clusters: [{name: a, cluster: {certificate-authority: ca.crt}}]").unwrap();
        let cluster = read_kubeconfig(&path).unwrap().clusters.remove(0).cluster.unwrap();
        assert_eq!(cluster.certificate_authority.as_deref(), dir.path().join("ca.crt").to_str());
    }
}
