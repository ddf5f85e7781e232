//! Tries out, on the host itself, whether an executor would reach a location. What an agent's pod sees says nothing of
//! that: it has mounts, names and credentials of its own.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use lifeboat_archives::archives::ArchiveError;
use lifeboat_archives::archives::file::{LocationFile, StoreKeyArguments};
use lifeboat_archives::location::mark::peek_mark;
use lifeboat_master::node::NodeArguments;
use lifeboat_storage::{RetryPolicy, retry};
use serde::{Deserialize, Serialize};
use tokio_util::sync::CancellationToken;

use super::launch::program_of_host;

/// For how long a store that does not answer is asked again: a busy one is not out of reach.
const RETRY_LOCATION_FOR: Duration = Duration::from_secs(10);
/// Longest for one location: a dead file server gives no answer at all.
const LOOK_LIMIT: Duration = Duration::from_secs(20);
/// Longest for all of them, with the start of the program.
const ASK_LIMIT: Duration = Duration::from_secs(40);

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LocationPreflight {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mark: Option<String>,
}

impl LocationPreflight {
    /// Why an executor on this host could not work with the location, whose mark is `own` for the agent itself. Pure.
    pub fn obstacle(&self, own: Option<&str>) -> Option<String> {
        let Self { problem, mark } = self;
        match (problem, own) {
            (Some(words), _) => Some(words.clone()),
            (None, Some(own)) if mark.as_deref() != Some(own) => Some(
                "the directory on the node is not the one that the agent's pod sees; check that it is mounted on the \
                 node itself"
                    .to_owned(),
            ),
            (None, Some(_) | None) => None,
        }
    }
}

pub async fn preflight_locations(cluster: &str, files: &[PathBuf]) -> Vec<LocationPreflight> {
    let looks = files.iter().map(|file| async move {
        match tokio::time::timeout(LOOK_LIMIT, see(cluster, file)).await {
            Ok(Ok(mark)) => LocationPreflight { problem: None, mark },
            Ok(Err(error)) => LocationPreflight { problem: Some(error.to_string()), mark: None },
            Err(_elapsed) => LocationPreflight {
                problem: Some(format!("no response within {} s", LOOK_LIMIT.as_secs())),
                mark: None,
            },
        }
    });
    futures::future::join_all(looks).await
}

async fn see(cluster: &str, file: &Path) -> Result<Option<String>, ArchiveError> {
    let file = LocationFile::read(file)?;
    let (store, location) = (file.open(&StoreKeyArguments::none()).await?, file.location());
    let policy = RetryPolicy::until(RETRY_LOCATION_FOR);
    let cancel = CancellationToken::new();
    let question = || peek_mark(store.as_ref(), &location, cluster);
    Ok(retry("checking the location", policy, &cancel, question).await?)
}

pub async fn preflight_on_host(
    given: &NodeArguments,
    cluster: &str,
    files: &[PathBuf],
) -> Result<Vec<LocationPreflight>, String> {
    let failed = |error: io::Error| format!("{error}");
    let mut command = program_of_host(given).map_err(failed)?;
    command.args(["restore", "preflight", "--cluster", cluster]).args(files);
    let output = tokio::process::Command::from(command).kill_on_drop(true).output();
    let output = tokio::time::timeout(ASK_LIMIT, output).await;
    let output = output.map_err(|_elapsed| format!("no response within {} s", ASK_LIMIT.as_secs()))?.map_err(failed)?;
    let words = || String::from_utf8_lossy(&output.stderr).trim().to_owned();
    let seen: Vec<LocationPreflight> = serde_json::from_slice(&output.stdout).map_err(|_| words())?;
    if seen.len() == files.len() { Ok(seen) } else { Err(words()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_mount_that_the_host_lacks_is_told_from_one_that_it_has() {
        let home = tempfile::tempdir().unwrap();
        let describe = |name: &str, root: &str| {
            let file = home.path().join(name);
            std::fs::write(&file, format!("spec: {{directory: {{mount: nfs, path: {root}}}}}")).unwrap();
            file
        };
        let (shared, empty) = (home.path().join("shared"), home.path().join("empty"));
        for directory in [&shared, &empty] {
            std::fs::create_dir(directory).unwrap();
        }
        std::fs::write(shared.join(lifeboat_crds::layout::DIRECTORY_MARK), "0a1b").unwrap();
        let files = [
            describe("there.yaml", &shared.display().to_string()),
            describe("not-mounted.yaml", &empty.display().to_string()),
            describe("nowhere.yaml", "/directories/nfs"),
        ];
        let seen = preflight_locations("uid", &files).await;
        assert_eq!(seen[0], LocationPreflight { problem: None, mark: Some("0a1b".into()) });
        assert_eq!(seen[0].obstacle(Some("0a1b")), None);
        assert!(seen[1].obstacle(Some("0a1b")).unwrap().contains("is not the one"));
        assert!(seen[2].obstacle(Some("0a1b")).unwrap().contains("/directories/nfs"));
        assert_eq!(std::fs::read_dir(&empty).unwrap().count(), 0, "it only looks");
    }

    #[tokio::test]
    async fn a_name_that_only_pods_resolve_is_out_of_reach() {
        let home = tempfile::tempdir().unwrap();
        let file = home.path().join("bucket.yaml");
        std::fs::write(
            &file,
            "spec: {s3: {bucket: backups, endpoint: 'http://minio.minio.invalid:9000', \
                               forcePathStyle: true, credentialsFile: keys}}",
        )
        .unwrap();
        std::fs::write(home.path().join("keys"), "AWS_ACCESS_KEY_ID=a\nAWS_SECRET_ACCESS_KEY=b\n").unwrap();
        let seen = preflight_locations("uid", &[file]).await;
        assert!(seen[0].obstacle(None).unwrap().contains("minio.minio.invalid"), "{seen:?}");
    }
}
