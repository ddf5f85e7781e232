//! Stores without room: they say so, and their backups can be deleted. When that makes room is for them to say: MinIO
//! takes minutes.

use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use bytes::Bytes;
use lifeboat_storage::{ObjectKey, ObjectStore, PutMode};
use tempfile::TempDir;

use super::buckets::{BUCKET, ServerStarter, candidate, start_garage, start_minio, start_versitygw};
use super::candidate::{FilledEtcd, StoreServer, directory_of, testbed_program};

/// Room for some archives of [`FilledEtcd`].
const ROOM: &str = "80m";

/// A program that has its last argument, a directory, on a small disk of its own. That takes root.
fn on_a_small_disk(program: &Path, directory: &TempDir) -> PathBuf {
    let script = format!(
        "#!/bin/sh\nexec unshare --mount sh -ec 'for data; do :; done; mkdir -p \"$data\"; mount -t tmpfs -o \
         size={ROOM} none \"$data\"; exec \"$0\" \"$@\"' '{}' \"$@\"\n",
        program.display()
    );
    let path = directory.path().join(program.file_name().unwrap());
    std::fs::write(&path, script).unwrap();
    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o755)).unwrap();
    path
}

fn start_garage_with_quota(program: &Path) -> (StoreServer, &'static str) {
    let (server, region) = start_garage(program);
    let mut limited = Command::new(program);
    limited.args(["bucket", "set-quotas", BUCKET, "--max-size", "50MiB"]);
    let limited = limited.env("GARAGE_CONFIG_FILE", server.directory.path().join("garage.toml")).output().unwrap();
    assert!(limited.status.success(), "garage: {}", String::from_utf8_lossy(&limited.stderr));
    (server, region)
}

/// Writes until hardly a document more is taken.
async fn fill(store: &dyn ObjectStore) {
    for size in [1 << 20, 1 << 14, 1 << 8] {
        for number in 0..1_000 {
            let key = ObjectKey::parse(format!("filler/{size}-{number}")).unwrap();
            if store.put(&key, Bytes::from(vec![7; size]), PutMode::Overwrite).await.is_err() {
                break;
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the servers that `make stores` brings"]
async fn full_stores_are_emptied() {
    let (etcd, wrappers) = (FilledEtcd::start(), tempfile::tempdir().unwrap());
    let stores = directory_of("LIFEBOAT_STORES", "../../target/stores");
    let small = |program: &Path| on_a_small_disk(program, &wrappers);
    let tried: [(PathBuf, ServerStarter); 3] = [
        (small(&testbed_program("versitygw")), start_versitygw),
        (small(&stores.join("minio-2025-01-20/bin/minio")), start_minio),
        (stores.join("garage-2.2.0/bin/garage"), start_garage_with_quota),
    ];
    for (program, start) in tried {
        let name = program.file_name().unwrap().to_string_lossy().into_owned();
        let store = candidate(name.clone(), program, start, BUCKET).start.await;
        let lifeboat = store.command_line(&etcd);
        let refused = (0..9).find_map(|_| lifeboat.run(&["backup", "create"]).err()).unwrap();
        assert!(refused.contains("is full"), "{name}: {refused}");
        fill(store.store.as_ref()).await;
        let count = || lifeboat.run(&["backup", "list"]).unwrap().lines().count();
        // Below the head of the table.
        for left in (1..count()).rev() {
            lifeboat.run(&["backup", "delete", "latest", "--yes"]).unwrap();
            assert_eq!(count(), left, "{name}");
        }
    }
}
