//! Names and places of everything a restore reads and leaves. No I/O.

use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

/// Mode of files that hold secrets of the cluster.
pub const PRIVATE: u32 = 0o600;

/// Name and peer URLs of a member: one entry of etcd's `--initial-cluster`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(rename = "OrderMember", description = "A member of the new cluster.")]
pub struct MemberAddress {
    /// etcd's `--name`.
    pub name: String,
    /// etcd's `--initial-advertise-peer-urls`.
    pub peer_urls: Vec<String>,
}

/// The directories of one etcd, as this process sees them: on the host or in etcd's container.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EtcdDirectories {
    /// Root of the data volume, where the control files are.
    pub volume: PathBuf,
    /// etcd's data directory, the volume itself or below it.
    pub data_dir: PathBuf,
    pub wal_dir: Option<PathBuf>,
    pub own: MemberAddress,
}

#[cfg(any(test, feature = "fixtures"))]
impl EtcdDirectories {
    pub fn in_directory(directory: &Path) -> Self {
        let own = MemberAddress { name: "m0".into(), peer_urls: vec![] };
        Self { volume: directory.to_owned(), data_dir: directory.to_owned(), wal_dir: None, own }
    }
}

impl EtcdDirectories {
    /// The file to restore from; present at etcd's start means restore.
    pub fn restore_db(&self) -> PathBuf {
        self.volume.join("restore.db")
    }

    pub fn order(&self) -> PathBuf {
        self.volume.join("restore.db.order")
    }

    /// The file of a restore that failed; as long as it exists, no etcd is started.
    pub fn failed(&self) -> PathBuf {
        self.volume.join("restore.db.failed")
    }

    pub fn result(&self) -> PathBuf {
        result_in(&self.volume)
    }

    pub fn command(&self) -> PathBuf {
        self.volume.join("command")
    }

    pub fn command_result(&self) -> PathBuf {
        self.volume.join("command-result")
    }

    pub fn member(&self) -> PathBuf {
        member_in(&self.data_dir)
    }

    pub fn database(&self) -> PathBuf {
        database_in(&self.data_dir)
    }

    pub fn wal(&self) -> PathBuf {
        wal_in(&self.data_dir, self.wal_dir.as_deref())
    }

    /// Our own directory beside etcd's data; etcd warns about it and leaves it alone.
    pub fn own_directory(&self) -> PathBuf {
        self.data_dir.join("lifeboat")
    }

    pub fn lock(&self) -> PathBuf {
        self.own_directory().join("lock")
    }

    /// What a supervisor of the release before has of re-initialising this member.
    pub fn rejoin_directory(&self) -> PathBuf {
        self.own_directory().join("reinitialize")
    }

    /// Client URLs of other members, one a line, as `etcd reinitialize --endpoint` leaves them for the supervisor, of
    /// whatever release.
    pub fn given_endpoints(&self) -> PathBuf {
        self.rejoin_directory().join("endpoints")
    }

    pub fn restore(&self, id: &FileRestoreId) -> StagingArea {
        self.directory(&id.0)
    }

    /// The directory of a restore of this name, and what of it lies beside a WAL of its own.
    pub fn directory(&self, id: &str) -> StagingArea {
        let beside_wal = |kind: &str| {
            self.wal_dir.as_ref().map(|wal| {
                let name = wal.file_name().unwrap_or_default().to_string_lossy();
                wal.with_file_name(format!(".{name}.lifeboat-{id}{kind}"))
            })
        };
        StagingArea {
            root: self.own_directory().join(id),
            staged_wal: beside_wal(""),
            old_wal: beside_wal("-old"),
            old_rejoin_wal: beside_wal("-reinitialize"),
        }
    }
}

fn member_in(data_dir: &Path) -> PathBuf {
    data_dir.join("member")
}

pub fn database_in(data_dir: &Path) -> PathBuf {
    member_in(data_dir).join("snap/db")
}

pub fn wal_in(data_dir: &Path, wal_dir: Option<&Path>) -> PathBuf {
    wal_dir.map_or_else(|| member_in(data_dir).join("wal"), Path::to_owned)
}

/// The journal in the directory of a change of etcd's data.
pub fn journal_in(directory: &Path) -> PathBuf {
    directory.join("journal")
}

/// What the one executor of that change holds.
pub fn executor_lock_in(directory: &Path) -> PathBuf {
    directory.join("executor.lock")
}

pub fn result_in(volume: &Path) -> PathBuf {
    volume.join("restore-result")
}

/// Identity of a restore from a file on this node: the first digits of its order's digest.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct FileRestoreId(String);

impl FileRestoreId {
    pub fn of_digest(digest: &str) -> Self {
        Self(format!("restore-{}", digest.chars().take(16).collect::<String>()))
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }

    pub fn parse(name: &str) -> Option<Self> {
        name.starts_with("restore-").then(|| Self(name.to_owned()))
    }
}

/// `lifeboat/<id>`: where one change of etcd's data keeps its journal, the new data and the old.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StagingArea {
    pub root: PathBuf,
    /// Where a separate WAL is staged: beside the one in use, on the same file system.
    pub staged_wal: Option<PathBuf>,
    /// Where the WAL that it replaced is kept: there too, because it cannot be moved to another file system in one
    /// step.
    pub old_wal: Option<PathBuf>,
    /// The old WAL of a re-initialisation that the restore took the place of.
    pub old_rejoin_wal: Option<PathBuf>,
}

impl StagingArea {
    pub fn journal(&self) -> PathBuf {
        journal_in(&self.root)
    }

    /// The journal of a restore from a file that is over. Not under the name of one under way: a supervisor of release
    /// 0.1 starts no etcd beside a `journal` that it cannot read.
    pub fn ended_journal(&self) -> PathBuf {
        self.root.join("journal.ended")
    }

    /// Says that the staged data is whole and equal to its backup, by the inode of its `member`. For a member that
    /// leaves: that the others' data was proven, where there was no room to keep a snapshot of it.
    pub fn proven(&self) -> PathBuf {
        self.root.join("proven")
    }

    pub fn order(&self) -> PathBuf {
        self.root.join("order")
    }

    /// A data directory in the making. After the exchange it holds the old data, until that gets its own name.
    pub fn staging(&self) -> PathBuf {
        self.root.join("new")
    }

    /// The snapshot that the new data is made from, where it is downloaded first; gone once that is made.
    pub fn snapshot(&self) -> PathBuf {
        self.root.join("snapshot.db")
    }

    /// A snapshot of the cluster, taken before this member left it.
    pub fn snapshot_before(&self) -> PathBuf {
        self.root.join("before.db")
    }

    pub fn old(&self) -> PathBuf {
        self.root.join("old")
    }

    /// What a re-initialisation had put aside that the restore took the place of.
    pub fn old_rejoin(&self) -> PathBuf {
        self.root.join("reinitialize")
    }

    pub fn staged_member(&self) -> PathBuf {
        self.staging().join("member")
    }

    pub fn staged_wal(&self) -> PathBuf {
        self.staged_wal.clone().unwrap_or_else(|| self.staged_member().join("wal"))
    }
}
