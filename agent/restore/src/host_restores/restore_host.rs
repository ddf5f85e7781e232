//! This master, as `lifeboat restore` knows it: discovered also while its manifests are held, with the directory of
//! restores.

use std::path::{Path, PathBuf};

use lifeboat_crds::NodeName;
use lifeboat_crds::mark::Outcome;
use lifeboat_executor::RestoreDirectory;
use lifeboat_master::control_plane::pods::StaticPodFiles;
use lifeboat_master::data_volume::layout::{EtcdDirectories, database_in};
use lifeboat_master::data_volume::member_run::open_runs;
use lifeboat_master::host::discovery::Platform;
use lifeboat_master::host::files::{HostOptions, configured_manifest_dir, is_one_directory, read_facts};
use lifeboat_master::host::guard_directory::GuardDirectory;
use lifeboat_master::node::{LocalMaster, NodeArguments};

use super::HostRestoreError;
use super::executor_files::ExecutorFiles;
use super::local_status::newest_first;

const DEFAULT_DATA_DIR: &str = "/var/lib/etcd";

/// A directory with copies of the control plane's manifests.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ManifestCopies {
    /// A restore or the guard holds the manifests, or left them away: these are the ones to put back.
    Held(PathBuf),
    /// A restore gave the manifests back, and somebody has taken them away since. The copies tell where etcd's data
    /// lies, but know nothing of an upgrade or a flag that came later.
    Outdated(PathBuf),
}

#[derive(Debug)]
pub struct RestoreHost {
    /// As discovered: from what the kubelet follows, or from the copies of a restore that holds it.
    pub node: LocalMaster,
    pub place: EtcdDirectories,
    /// The data directory as the host names it.
    pub data_dir: PathBuf,
    /// Its name in orders: that of its member.
    pub name: NodeName,
    pub followed: PathBuf,
    pub given: NodeArguments,
    /// What was read because the kubelet follows no manifest of this etcd.
    pub copies: Option<ManifestCopies>,
    /// A human said that nothing of what lies in etcd's directory here is to be kept.
    pub without_data: bool,
}

impl RestoreHost {
    /// `<dataDir>/lifeboat`.
    pub fn lifeboat(&self) -> PathBuf {
        self.place.own_directory()
    }

    pub fn restore(&self, id: &lifeboat_crds::order::RestoreId) -> RestoreDirectory {
        RestoreDirectory::of(&self.lifeboat(), id)
    }

    /// Whether a kubelet keeps the control plane running by itself, from manifests. Kublr's services do more than that.
    pub fn has_static_pods(&self) -> bool {
        self.node.discovery().platform == Platform::StaticPods
    }

    /// For what knows static pods alone: the guard, and one member without its pod.
    pub fn need_static_pods(&self) -> Result<(), HostRestoreError> {
        if self.has_static_pods() {
            return Ok(());
        }
        Err(HostRestoreError::Refused(format!(
            "this is not supported on control-plane nodes of platform {}: see docs/how-to/kublr-by-hand.md",
            self.node.discovery().platform.as_str()
        )))
    }

    /// A restore of all stops and starts pods by their manifests, so these must lie where the kubelet looks.
    pub fn need_followed_manifests(&self) -> Result<(), HostRestoreError> {
        // Kublr's services write the manifests themselves.
        if !self.has_static_pods() {
            return Ok(());
        }
        if let Some(ManifestCopies::Outdated(copies)) = &self.copies {
            return Err(HostRestoreError::Refused(format!(
                "no etcd manifest for this node was found in {}: put the manifests back there first. The restore stops \
                 and starts the pods automatically. If the manifests are lost, {} has copies from an earlier restore, \
                 which may be outdated",
                self.followed.display(),
                copies.display(),
            )));
        }
        let options = self.given.options();
        let (Some(given), Some(told)) = (options.manifest_dir, configured_manifest_dir(&options.root)) else {
            return Ok(());
        };
        if given == told || is_one_directory(&options.root, &given, &told) {
            return Ok(());
        }
        Err(HostRestoreError::Refused(format!(
            "the kubelet reads manifests from {told}, not from {given}: put them back in {told} first, and omit \
             --manifest-dir. The restore stops and starts the pods automatically",
            told = told.display(),
            given = given.display(),
        )))
    }

    pub fn pods(&self, directory: &RestoreDirectory) -> StaticPodFiles {
        StaticPodFiles::new(self.followed.clone(), directory.root())
    }
}

/// Discovers this master. Where a restore holds its manifests, their copies are read in their place.
pub async fn discover_restore_host(given: NodeArguments) -> Result<RestoreHost, HostRestoreError> {
    let options = given.options();
    let facts = read_facts(&options.root, options.manifest_dir.as_deref());
    let followed = options.root.resolve(&facts.manifest_dir);
    let node = LocalMaster::discover(given.clone()).await?;
    // While its manifest is held, another etcd of this master may be the only one that the kubelet follows.
    let under_way = match options.overrides.data_dir {
        Some(_) => Vec::new(),
        None => ExecutorFiles::data_directories(&given.state_dir),
    };
    let is_own = under_way.is_empty() || node.discovery().data_dir.as_ref().is_some_and(|own| under_way.contains(own));
    let held = if is_own { None } else { find_held(&given, &options, &followed).await? };
    let found = match (held, node.place()) {
        (Some(found), _) => found,
        (None, Ok(place)) => {
            // Held by the guard: a restore puts back what lies there.
            let held = node.options.manifest_dir.as_ref().filter(|_| options.manifest_dir.is_none());
            let copies = held.map(|directory| ManifestCopies::Held(options.root.resolve(directory)));
            (node, place, copies)
        }
        // What cannot be found among what the kubelet follows may be held.
        (None, Err(error)) => match find_held(&given, &options, &followed).await? {
            Some(found) => found,
            None => return Err(error.into()),
        },
    };
    let (node, place, copies) = found;
    let name = NodeName(place.own.name.clone());
    let data_dir = node.discovery().data_dir.clone().unwrap_or_else(|| place.data_dir.clone());
    Ok(RestoreHost { node, place, data_dir, name, followed, given, copies, without_data: false })
}

/// Looks where etcd's data lies, as told by flag, by a restore that is not over here, or by kubeadm's habit; the
/// directory of restores there tells the rest.
async fn find_held(
    given: &NodeArguments,
    options: &HostOptions,
    followed: &Path,
) -> Result<Option<(LocalMaster, EtcdDirectories, Option<ManifestCopies>)>, HostRestoreError> {
    let data_dirs = match &options.overrides.data_dir {
        Some(given) => vec![given.clone()],
        None => [ExecutorFiles::data_directories(&given.state_dir), vec![DEFAULT_DATA_DIR.into()]].concat(),
    };
    // The guard's copies first: it holds what ran here last.
    let guard = GuardDirectory::below(&given.state_dir);
    let mut holders = Vec::from_iter(guard.held().ok().flatten().map(|_| (guard.root().to_owned(), true)));
    for data_dir in data_dirs {
        let data_dir = options.root.resolve(&data_dir);
        let lifeboat = data_dir.join("lifeboat");
        let runs = open_runs(&lifeboat)?;
        holders.extend(runs.into_iter().map(|run| (run.root().to_owned(), true)));
        // The newest first: each left away what was the control plane then.
        let restores = newest_first(&lifeboat)?.into_iter();
        holders
            .extend(restores.map(|(_, restore)| (restore.root().to_owned(), may_hold_manifests(&restore, &data_dir))));
    }
    for (holder, is_held) in holders {
        let pods = StaticPodFiles::new(followed.to_owned(), &holder);
        if !pods.is_saved() {
            continue;
        }
        // A manifest directory is told as the host names it.
        let root = options.root.resolve(Path::new("/"));
        let saved = Path::new("/").join(pods.saved().strip_prefix(root).unwrap_or(pods.saved()));
        let node = LocalMaster::discover(given.with_manifests(&saved)).await?;
        if let Ok(place) = node.place() {
            // Kublr writes its manifests itself: copies of them are never put back.
            let is_held = is_held || node.discovery().platform != Platform::StaticPods;
            let copies = if is_held { ManifestCopies::Held } else { ManifestCopies::Outdated };
            return Ok(Some((node, place, Some(copies(pods.saved().to_owned())))));
        }
    }
    Ok(None)
}

/// A restore that is over has given them back, unless it left this master without any data to start on, and none was
/// made since.
fn may_hold_manifests(restore: &RestoreDirectory, data_dir: &Path) -> bool {
    let written = |path: PathBuf| path.metadata().and_then(|found| found.modified()).ok();
    restore.summary().ok().flatten().is_none_or(|summary| match summary.ended {
        None => true,
        Some(Outcome::RolledBack) => {
            summary.no_old_data && written(database_in(data_dir)) <= written(restore.journal())
        }
        Some(Outcome::Committed) => false,
    })
}

#[cfg(test)]
pub mod tests {
    use clap::Parser;
    use lifeboat_archives::archives::file::{LocationFile, StoreKeyArguments};
    use lifeboat_crds::journal::JournalRecord;
    use lifeboat_crds::order::RestoreId;
    use lifeboat_master::data_volume::journal::begin_journal;

    use super::*;

    #[derive(Parser)]
    struct SiteCli {
        #[command(flatten)]
        site: NodeArguments,
    }

    pub fn host(data_dir: &str) -> (tempfile::TempDir, PathBuf) {
        let root = tempfile::tempdir().unwrap();
        let manifests = root.path().join("etc/kubernetes/manifests");
        std::fs::create_dir_all(&manifests).unwrap();
        let corpus = Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/data/kubeadm/v1.35");
        for name in ["etcd.yaml", "kube-apiserver.yaml"] {
            let text = std::fs::read_to_string(corpus.join(name)).unwrap();
            std::fs::write(manifests.join(name), text.replace("/var/lib/etcd", data_dir)).unwrap();
        }
        std::fs::create_dir_all(root.path().join(data_dir.trim_start_matches('/')).join("member")).unwrap();
        (root, manifests)
    }

    pub async fn site(root: &Path) -> Result<RestoreHost, HostRestoreError> {
        site_told(root, None).await
    }

    async fn site_told(root: &Path, more: Option<&str>) -> Result<RestoreHost, HostRestoreError> {
        discover_restore_host(given(root, more)).await
    }

    pub fn given(root: &Path, more: Option<&str>) -> NodeArguments {
        let (root, state) = (root.display(), root.join("state"));
        let flags = [format!("--host-root={root}"), format!("--state-dir={}", state.display())];
        let line = std::iter::once("x".to_owned()).chain(flags).chain(more.map(str::to_owned));
        SiteCli::try_parse_from(line).unwrap().site
    }

    const CALICO: &str = "apiVersion: v1\nkind: Pod\nmetadata: {name: calico-etcd}\nspec:\n  containers:\n  - name: \
                          calico-etcd\n    command: [etcd, --data-dir=/var/lib/calico, \
                          '--listen-client-urls=http://127.0.0.1:6666', \
                          '--listen-peer-urls=http://127.0.0.1:6667']\n    volumeMounts: [{name: d, mountPath: \
                          /var/lib/calico}]\n  volumes: [{name: d, hostPath: {path: /var/lib/calico}}]\n";

    #[tokio::test]
    async fn a_master_whose_manifests_are_held_is_found_wherever_its_data_is() {
        for data_dir in ["/var/lib/etcd", "/srv/etcd"] {
            let (root, manifests) = host(data_dir);
            // It runs on, and is the only one then that the kubelet follows.
            std::fs::write(manifests.join("calico-etcd.yaml"), CALICO).unwrap();
            let before = site(root.path()).await.unwrap();
            assert_eq!(before.data_dir, Path::new(data_dir));
            let id = RestoreId::new("host", "m0", 1, "00");
            let pods = before.pods(&before.restore(&id));
            pods.save().unwrap();
            std::fs::write(before.restore(&id).order(), "").unwrap();
            let file = root.path().join("location.yaml");
            std::fs::write(&file, "spec: {directory: {mount: nfs, path: shelf}}").unwrap();
            let location = LocationFile::read(&file).unwrap();
            let reach = ExecutorFiles::of(&before.node.state_dir, &id);
            reach
                .keep(&location.portable_files(&StoreKeyArguments::none()).unwrap(), None, None, &before.data_dir)
                .unwrap();
            pods.hold().unwrap();
            assert_eq!(std::fs::read_dir(&manifests).unwrap().count(), 1);
            let held = site(root.path()).await.unwrap();
            assert_eq!((held.place, held.name), (before.place, before.name), "{data_dir}");
        }
    }

    /// They would be put where no kubelet looks, and the API would be away until the time is over.
    #[tokio::test]
    async fn manifests_that_the_kubelet_does_not_follow_are_refused_for_a_restore_of_all() {
        let (root, manifests) = host("/var/lib/etcd");
        let config = root.path().join("var/lib/kubelet/config.yaml");
        std::fs::create_dir_all(config.parent().unwrap()).unwrap();
        std::fs::write(config, "staticPodPath: /etc/kubernetes/manifests\n").unwrap();
        std::fs::create_dir(root.path().join("root")).unwrap();
        std::fs::rename(&manifests, root.path().join("root/manifests")).unwrap();
        let refused = site_told(root.path(), Some("--manifest-dir=/root/manifests")).await.unwrap();
        let refused = refused.need_followed_manifests().unwrap_err();
        assert!(refused.exit_code() == 4 && refused.to_string().contains("put them back"), "{refused}");
        std::fs::rename(root.path().join("root/manifests"), manifests).unwrap();
        let followed = site_told(root.path(), Some("--manifest-dir=/etc/kubernetes/manifests")).await.unwrap();
        followed.need_followed_manifests().unwrap();
    }

    #[tokio::test]
    async fn what_the_guard_holds_is_what_a_restore_puts_back() {
        let (root, _) = host("/var/lib/etcd");
        let before = site(root.path()).await.unwrap();
        assert_eq!(before.copies, None);
        let guard = lifeboat_master::host::guard_directory::GuardDirectory::below(&before.node.state_dir);
        let held = lifeboat_master::host::guard_directory::GuardHold {
            words: "away".into(),
            restore: None,
            cluster: None,
            since: jiff::Timestamp::UNIX_EPOCH,
        };
        crate::guard::hold::hold_control_plane(&before, &guard, &held).unwrap();
        // The chart's value is handed on to the guard too.
        for told in [None, Some("--manifest-dir=/etc/kubernetes/manifests")] {
            let found = site_told(root.path(), told).await.unwrap();
            assert_eq!(found.copies, Some(ManifestCopies::Held(guard.root().join("manifests"))), "{told:?}");
            assert_eq!(found.place, before.place);
        }
    }

    /// Those of an older restore may name another etcd.
    #[tokio::test]
    async fn the_newest_copies_count_whatever_their_restore_is_called() {
        let (root, manifests) = host("/var/lib/etcd");
        let before = site(root.path()).await.unwrap();
        let ids = ["00000000000000000001", "ffffffffffffffffffff", "77777777777777777777"];
        for (age, id) in (0..).zip(ids) {
            let id: RestoreId = id.parse().unwrap();
            let pods = before.pods(&before.restore(&id));
            pods.save().unwrap();
            let order = before.restore(&id).order();
            std::fs::write(&order, "").unwrap();
            let time = std::time::SystemTime::now() - std::time::Duration::from_secs(3600 * age);
            std::fs::File::options().append(true).open(&order).unwrap().set_modified(time).unwrap();
        }
        std::fs::remove_dir_all(&manifests).unwrap();
        let newest = before.lifeboat().join("00000000000000000001/manifests");
        assert_eq!(site(root.path()).await.unwrap().copies, Some(ManifestCopies::Held(newest)));
    }

    /// As when somebody begins a restore by hand, and then turns to `restore start`.
    #[tokio::test]
    async fn manifests_that_a_restore_gave_back_are_not_put_back_by_a_later_one() {
        let (root, manifests) = host("/var/lib/etcd");
        let before = site(root.path()).await.unwrap();
        let id = RestoreId::new("host", "m0", 1, "00");
        let restore = before.restore(&id);
        before.pods(&restore).save().unwrap();
        std::fs::write(restore.order(), "").unwrap();
        std::fs::remove_dir_all(&manifests).unwrap();
        for (first, outcome, is_refused) in [
            (JournalRecord::Staged, Outcome::Committed, true),
            (JournalRecord::Staged, Outcome::RolledBack, true),
            (JournalRecord::NoOldData, Outcome::Committed, true),
            (JournalRecord::NoOldData, Outcome::RolledBack, false),
        ] {
            begin_journal(restore.root(), &[first, JournalRecord::Ended { restore_id: id.clone(), outcome }]).unwrap();
            let found = site(root.path()).await.unwrap();
            assert_eq!(found.place, before.place, "`status` and `cleanup` still find the data");
            let refusal = found.need_followed_manifests().err().map(|error| error.to_string());
            assert_eq!(
                refusal.is_some_and(|words| words.contains("put the manifests back")),
                is_refused,
                "{outcome:?}"
            );
        }
        // The master was set up anew after that last one, and has run with other manifests.
        std::fs::create_dir(before.place.member().join("snap")).unwrap();
        let database = std::fs::File::create(before.place.database()).unwrap();
        database.set_modified(std::time::SystemTime::now() + std::time::Duration::from_secs(60)).unwrap();
        assert!(site(root.path()).await.unwrap().need_followed_manifests().is_err());
    }

    #[tokio::test]
    async fn a_kublr_master_is_restored_with_all_and_has_no_static_pods_to_guard() {
        let root = tempfile::tempdir().unwrap();
        let write = |path: &str, text: &str| {
            let path = root.path().join(path);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, text).unwrap();
        };
        write("etc/kublr/daemon.yaml", "etcd_storage: {path: /mnt/master-pd/etcd}");
        write("etc/kubernetes/manifests/etcd.manifest", include_str!("../../../tests/data/kublr/etcd.manifest"));
        let found = site(root.path()).await.unwrap();
        assert_eq!((found.name.as_str(), found.data_dir.as_path()), ("etcd1", Path::new("/mnt/master-pd/etcd")));
        let refused = found.need_static_pods().unwrap_err();
        assert!(refused.exit_code() == 4 && refused.to_string().contains("Kublr"), "{refused}");
    }

    #[tokio::test]
    async fn where_nothing_is_held_nothing_is_found_in_place_of_the_manifests() {
        let (root, manifests) = host("/srv/etcd");
        std::fs::remove_dir_all(manifests).unwrap();
        assert_eq!(site(root.path()).await.unwrap_err().exit_code(), 4);
    }

    #[test]
    fn an_executor_is_given_every_flag_that_this_command_was_given() {
        use clap::CommandFactory;
        let flags = ["host-root", "manifest-dir", "etcd-endpoint", "etcd-ca", "etcd-cert", "etcd-key", "data-dir"];
        let flags = flags.into_iter().chain(["kublr-services", "state-dir", "tools-dir"]);
        let value_of = |flag: &str| if flag == "kublr-services" { "a,b,c".to_owned() } else { format!("/{flag}") };
        let line = std::iter::once("x".to_owned()).chain(flags.map(|flag| format!("--{flag}={}", value_of(flag))));
        let site = SiteCli::try_parse_from(line).unwrap().site;
        let given: std::collections::BTreeMap<_, _> = site.environment().into_iter().collect();
        for argument in SiteCli::command().get_arguments() {
            let Some(variable) = argument.get_env().and_then(|name| name.to_str()) else { continue };
            let flag = argument.get_long().unwrap();
            // The executor is that program: it hands over to none.
            let expected = (flag != "host-program").then(|| value_of(flag));
            assert_eq!(given.get(variable), expected.as_ref(), "{variable}");
        }
    }
}
