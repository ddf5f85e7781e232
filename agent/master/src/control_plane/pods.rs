//! The static pods of the control plane: copied beside the journal, taken out of the kubelet's sight, put back byte for
//! byte. Blocking I/O on manifests and their copies.
//!
//! Which file is whose is written down with the copies, because nothing tells it any more once they are gone.

use std::collections::BTreeMap;
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use lifeboat_protocol::next_step::EtcdClients;
use rustix::fs::{IFlags, ioctl_getflags};
use serde::{Deserialize, Serialize};

use super::links::{adopt_link, keep_link, link_to_put_back};
use crate::host::crashsafe::{self, FileWriteError};
use crate::host::encoding::decode_text;
use crate::host::loopback::{is_kept_to_loopback, kept_to_loopback};
use crate::host::optional_file::none_if_missing;
use crate::host::servers::{ManifestServers, PROGRAMS};

pub const ETCD: &str = "etcd";
pub const API_SERVER: &str = "kube-apiserver";
/// Programs that use etcd, in the order in which they are taken away.
pub const CLIENTS: [&str; 3] = [API_SERVER, "kube-controller-manager", "kube-scheduler"];
/// Whether etcd was started alone: a file beside the copies.
const ALONE: &str = "alone";
/// The list of the copies; written last.
const LIST: &str = "list.json";
/// Bytes of which the kubelet reads no more of a manifest (maxConfigLength).
const LARGEST: u64 = 10 << 20;

#[derive(Debug, thiserror::Error)]
pub enum StaticPodFilesError {
    #[error("{path} cannot be {step}: {source}", path = .path.display())]
    Disk { step: &'static str, path: PathBuf, source: io::Error },
    #[error(transparent)]
    Write(#[from] FileWriteError),
    #[error("no manifest in {directory} starts {program}", directory = .directory.display())]
    Missing { directory: PathBuf, program: &'static str },
    #[error("{one} and {other} both start {program}: remove one of them", one = .one.display(),
        other = .other.display())]
    Twice { one: PathBuf, other: PathBuf, program: &'static str },
    #[error("{path} is not a list of manifests", path = .0.display())]
    BadList(PathBuf),
    #[error("{0}")]
    Open(String),
}

impl StaticPodFilesError {
    fn disk<'a>(step: &'static str, path: &'a Path) -> impl FnOnce(io::Error) -> Self + 'a {
        move |source| Self::Disk { step, path: path.to_owned(), source }
    }

    /// Whether trying again cannot help: people have to change something.
    pub const fn is_permanent(&self) -> bool {
        match self {
            Self::Missing { .. } | Self::Twice { .. } | Self::BadList(_) | Self::Open(_) => true,
            Self::Disk { .. } | Self::Write(_) => false,
        }
    }
}

type ManifestsByProgram = BTreeMap<String, String>;

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct SavedManifestList {
    files: ManifestsByProgram,
}

#[derive(Clone, Debug)]
pub struct StaticPodFiles {
    followed: PathBuf,
    saved: PathBuf,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PresentManifests {
    pub etcd: bool,
    /// One of those that use it is.
    pub clients: bool,
}

impl StaticPodFiles {
    pub fn new(followed: PathBuf, restore: &Path) -> Self {
        Self { followed, saved: restore.join("manifests") }
    }

    pub fn saved(&self) -> &Path {
        &self.saved
    }

    pub fn is_saved(&self) -> bool {
        self.saved.join(LIST).is_file()
    }

    /// Programs that have a manifest: of the copies where there are some, else of what the kubelet follows.
    pub fn programs(&self) -> Result<Vec<String>, StaticPodFilesError> {
        if self.is_saved() {
            return Ok(self.list()?.into_keys().collect());
        }
        // Two files for one program keep nobody from looking; they cannot be saved.
        let servers = self.scan()?;
        Ok(PROGRAMS.into_iter().filter(|program| servers.first(program).is_some()).map(str::to_owned).collect())
    }

    /// Copies the manifests. Those that are there already are written anew.
    pub fn save(&self) -> Result<(), StaticPodFilesError> {
        let files = self.find()?;
        if !files.contains_key(ETCD) {
            return Err(StaticPodFilesError::Missing { directory: self.followed.clone(), program: ETCD });
        }
        crashsafe::make_directory(&self.saved, 0o700)?;
        for file in files.values() {
            keep(&self.followed.join(file), &self.saved.join(file))?;
        }
        let list = self.saved.join(LIST);
        let text = serde_json::to_vec_pretty(&SavedManifestList { files })
            .map_err(|_| StaticPodFilesError::BadList(list.clone()))?;
        Ok(crashsafe::replace_file(&list, &text, 0o600)?)
    }

    /// Whether the manifests could be taken away: tried, as far as the kubelet does not see it, which passes over
    /// names that begin with a dot.
    /// Fails on a read-only file system, and for a file that was made immutable.
    pub fn check_removable(&self) -> Result<(), StaticPodFilesError> {
        let tried = self.followed.join(".lifeboat-try");
        std::fs::write(&tried, b"").map_err(StaticPodFilesError::disk("written", &tried))?;
        std::fs::remove_file(&tried).map_err(StaticPodFilesError::disk("removed", &tried))?;
        for file in self.find()?.values() {
            let path = self.followed.join(file);
            // Of a link the name alone is taken away.
            if path.is_symlink() {
                continue;
            }
            let opened = std::fs::File::open(&path).map_err(StaticPodFilesError::disk("read", &path))?;
            // File systems without such flags have no immutable files.
            if ioctl_getflags(&opened).is_ok_and(|flags| flags.intersects(IFlags::IMMUTABLE | IFlags::APPEND)) {
                let source = io::Error::other("it is immutable: run `chattr -i -a` on it");
                return Err(StaticPodFilesError::Disk { step: "removed", path, source });
            }
        }
        Ok(())
    }

    /// Whether the manifests could be copied: tried, and no copies are left. Until they are taken away somebody may put
    /// another one there, which would be in no list, and its program held by nobody.
    pub fn check_copyable(&self) -> Result<(), StaticPodFilesError> {
        if self.is_saved() {
            return Ok(());
        }
        self.save()?;
        self.forget()
    }

    /// Takes the manifests away, those that use etcd first. One that was changed since it was copied is copied again.
    pub fn hold(&self) -> Result<(), StaticPodFilesError> {
        let files = self.list()?;
        let order = CLIENTS.into_iter().chain([ETCD]).filter_map(|program| Some((program, files.get(program)?)));
        for (program, file) in order {
            let (followed, saved) = (self.followed.join(file), self.saved.join(file));
            let Some(now) = read(&followed)? else { continue };
            let kept = read(&saved)?.unwrap_or_default();
            let is_ours = now == kept || (program == ETCD && (self.is_alone() || is_kept_to_loopback(&now)));
            if !is_ours {
                keep(&followed, &saved)?;
            }
            crashsafe::remove_file(&followed)?;
        }
        crashsafe::sync_directory(&self.followed)?;
        // From here on an etcd that runs is nobody's.
        Ok(crashsafe::remove_file(&self.saved.join(ALONE))?)
    }

    pub fn followed(&self) -> Result<PresentManifests, StaticPodFilesError> {
        if !self.is_saved() {
            return Ok(PresentManifests { etcd: true, clients: true });
        }
        let files = self.list()?;
        let is_there = |program: &str| files.get(program).is_some_and(|file| self.followed.join(file).exists());
        Ok(PresentManifests { etcd: is_there(ETCD), clients: CLIENTS.iter().any(|program| is_there(program)) })
    }

    /// Whether the kubelet has every manifest again. One that somebody changes there stays as it is.
    pub fn are_manifests_back(&self) -> Result<bool, StaticPodFilesError> {
        if !self.is_saved() {
            return Ok(true);
        }
        Ok(!self.is_alone() && self.list()?.values().all(|file| self.followed.join(file).exists()))
    }

    /// Takes over the copies of an earlier restore, which left this master without data and its manifests away.
    pub fn adopt(&self, saved: &Path) -> Result<(), StaticPodFilesError> {
        let earlier = Self { followed: self.followed.clone(), saved: saved.to_owned() };
        crashsafe::make_directory(&self.saved, 0o700)?;
        let files = earlier.list()?;
        // The list last, as it is written: without it there are no copies.
        for file in files.values().map(String::as_str).chain([LIST]) {
            adopt_link(&saved.join(file), &self.saved.join(file))?;
            copy(&saved.join(file), &self.saved.join(file))?;
        }
        Ok(())
    }

    pub fn is_alone(&self) -> bool {
        self.saved.join(ALONE).exists()
    }

    pub fn start_alone(&self, clients: EtcdClients) -> Result<(), StaticPodFilesError> {
        let saved = self.saved_etcd()?;
        let kept = read(&saved)?.unwrap_or_default();
        let text = match clients {
            EtcdClients::Configured => kept,
            EtcdClients::Loopback => {
                let text = decode_text(kept).map_err(StaticPodFilesError::disk("read", &saved))?;
                kept_to_loopback(&text).map_err(StaticPodFilesError::Open)?.into_bytes()
            }
        };
        crashsafe::replace_file(&self.saved.join(ALONE), b"", 0o600)?;
        let followed = self.followed.join(saved.file_name().unwrap_or_default());
        Ok(crashsafe::replace_file(&followed, &text, mode_of(&saved)?)?)
    }

    /// Whether the kubelet follows a manifest of etcd that is not the one to be put back.
    pub fn has_other_etcd(&self) -> Result<bool, StaticPodFilesError> {
        Ok(self.followed()?.etcd && !self.has_own_etcd()?)
    }

    pub fn has_own_etcd(&self) -> Result<bool, StaticPodFilesError> {
        let files = self.list()?;
        let Some(file) = files.get(ETCD) else { return Ok(true) };
        Ok(read(&self.followed.join(file))? == read(&self.saved.join(file))?)
    }

    /// Puts the manifests of etcd and the API server back as they were.
    pub fn start_first(&self) -> Result<(), StaticPodFilesError> {
        crashsafe::remove_file(&self.saved.join(ALONE))?;
        self.put_back(&[ETCD, API_SERVER])
    }

    pub fn start_all(&self) -> Result<(), StaticPodFilesError> {
        self.start_first()?;
        self.put_back(&CLIENTS)
    }

    /// Those that are as they were are left alone.
    fn put_back(&self, programs: &[&str]) -> Result<(), StaticPodFilesError> {
        let files = self.list()?;
        for program in programs.iter().copied() {
            let Some(file) = files.get(program) else { continue };
            let (followed, saved) = (self.followed.join(file), self.saved.join(file));
            let is_as_it_was = read(&followed)? == read(&saved)?;
            if !is_as_it_was || !followed.is_symlink() && link_to_put_back(&saved, &followed).is_some() {
                put(&saved, &followed)?;
            }
        }
        Ok(())
    }

    /// The copy of etcd's manifest.
    pub fn etcd(&self) -> Result<String, StaticPodFilesError> {
        let saved = self.saved_etcd()?;
        std::fs::read(&saved).and_then(decode_text).map_err(StaticPodFilesError::disk("read", &saved))
    }

    /// Replaces the copy of etcd's manifest: another one is put back than was taken away.
    pub fn put_etcd(&self, text: &str) -> Result<(), StaticPodFilesError> {
        let saved = self.saved_etcd()?;
        Ok(crashsafe::replace_file(&saved, text.as_bytes(), mode_of(&saved)?)?)
    }

    fn saved_etcd(&self) -> Result<PathBuf, StaticPodFilesError> {
        let files = self.list()?;
        let file = files.get(ETCD).ok_or_else(|| StaticPodFilesError::BadList(self.saved.join(LIST)))?;
        Ok(self.saved.join(file))
    }

    /// Puts back what is missing of the manifests, etcd's first, and replaces nothing: etcd's may have been changed to
    /// join. Where others lie there without etcd's this master is being set up anew, as by `kubeadm join`, which writes
    /// etcd's last: then nothing is put back, and `false` is said.
    pub fn return_manifests(&self) -> Result<bool, StaticPodFilesError> {
        let PresentManifests { etcd, clients } = self.followed()?;
        if clients && !etcd {
            return Ok(false);
        }
        let files = self.list()?;
        for file in std::iter::once(ETCD).chain(CLIENTS).filter_map(|program| files.get(program)) {
            let followed = self.followed.join(file);
            if !followed.exists() {
                put(&self.saved.join(file), &followed)?;
            }
        }
        Ok(true)
    }

    pub fn forget(&self) -> Result<(), StaticPodFilesError> {
        // By the list they are known: a part of them is none.
        crashsafe::remove_file(&self.saved.join(LIST))?;
        Ok(crashsafe::remove_tree(&self.saved)?)
    }

    fn list(&self) -> Result<ManifestsByProgram, StaticPodFilesError> {
        let path = self.saved.join(LIST);
        let bytes = std::fs::read(&path).map_err(StaticPodFilesError::disk("read", &path))?;
        let SavedManifestList { files } =
            serde_json::from_slice(&bytes).map_err(|_| StaticPodFilesError::BadList(path))?;
        Ok(files)
    }

    /// The manifests that the kubelet follows, by the program that they start. An etcd that keeps something else than
    /// the cluster is left alone.
    fn find(&self) -> Result<ManifestsByProgram, StaticPodFilesError> {
        let servers = self.scan()?;
        let mut files = ManifestsByProgram::new();
        for program in PROGRAMS {
            match servers.of(program) {
                [] => {}
                [only] => {
                    files.insert(program.to_owned(), only.file.clone());
                }
                [one, other, ..] => {
                    let [one, other] = [one, other].map(|server| self.followed.join(&server.file));
                    return Err(StaticPodFilesError::Twice { one, other, program });
                }
            }
        }
        Ok(files)
    }

    fn scan(&self) -> Result<ManifestServers, StaticPodFilesError> {
        let entries = std::fs::read_dir(&self.followed).map_err(StaticPodFilesError::disk("read", &self.followed))?;
        let mut manifests = BTreeMap::new();
        for entry in entries {
            let entry = entry.map_err(StaticPodFilesError::disk("read", &self.followed))?;
            let Ok(name) = entry.file_name().into_string() else { continue };
            let is_manifest = std::fs::metadata(entry.path()).is_ok_and(|file| file.is_file() && file.len() <= LARGEST);
            if name.starts_with('.') || !is_manifest {
                continue;
            }
            let bytes = std::fs::read(entry.path()).map_err(StaticPodFilesError::disk("read", &entry.path()))?;
            // The kubelet takes nothing else.
            if let Ok(text) = decode_text(bytes) {
                manifests.insert(name, text);
            }
        }
        Ok(ManifestServers::read(&manifests))
    }
}

fn read(path: &Path) -> Result<Option<Vec<u8>>, StaticPodFilesError> {
    none_if_missing(std::fs::read(path)).map_err(StaticPodFilesError::disk("read", path))
}

fn keep(followed: &Path, saved: &Path) -> Result<(), StaticPodFilesError> {
    keep_link(followed, saved)?;
    copy(followed, saved)
}

/// Puts a copy back, as a link where it was one.
fn put(saved: &Path, followed: &Path) -> Result<(), StaticPodFilesError> {
    match link_to_put_back(saved, followed) {
        Some(target) => Ok(crashsafe::replace_link(followed, &target)?),
        None => copy(saved, followed),
    }
}

fn copy(from: &Path, to: &Path) -> Result<(), StaticPodFilesError> {
    let bytes = std::fs::read(from).map_err(StaticPodFilesError::disk("read", from))?;
    Ok(crashsafe::replace_file(to, &bytes, mode_of(from)?)?)
}

fn mode_of(path: &Path) -> Result<u32, StaticPodFilesError> {
    let metadata = std::fs::metadata(path).map_err(StaticPodFilesError::disk("inspected", path))?;
    Ok(metadata.permissions().mode() & 0o7777)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn manifest(program: &str, more: &str) -> String {
        format!(
            "# by hand\napiVersion: v1\nkind: Pod\nmetadata: {{name: {program}}}\nspec:\n  containers:\n  - name: \
             {program}\n    command:\n    - {program}\n{more}"
        )
    }

    const FLAGS: &str = "    - --listen-client-urls=https://10.0.0.1:2379,https://127.0.0.1:2379\n    - --name=m0\n";

    fn master() -> (tempfile::TempDir, StaticPodFiles) {
        let dir = tempfile::tempdir().unwrap();
        let followed = dir.path().join("manifests");
        std::fs::create_dir(&followed).unwrap();
        for program in CLIENTS {
            std::fs::write(followed.join(format!("{program}.yaml")), manifest(program, "")).unwrap();
        }
        std::fs::write(followed.join("etcd.yaml"), manifest("etcd", FLAGS)).unwrap();
        std::fs::write(followed.join("registry.yaml"), manifest("registry", "")).unwrap();
        std::fs::set_permissions(followed.join("etcd.yaml"), std::fs::Permissions::from_mode(0o640)).unwrap();
        let restore = dir.path().join("restore");
        std::fs::create_dir(&restore).unwrap();
        let pods = StaticPodFiles::new(followed, &restore);
        (dir, pods)
    }

    fn all(pods: &StaticPodFiles) -> BTreeMap<String, (Vec<u8>, u32)> {
        let entries = std::fs::read_dir(&pods.followed).unwrap().map(|entry| entry.unwrap().path());
        entries
            .map(|path| {
                let name = path.file_name().unwrap().to_str().unwrap().to_owned();
                (name, (std::fs::read(&path).unwrap(), mode_of(&path).unwrap()))
            })
            .collect()
    }

    #[test]
    fn what_was_taken_away_comes_back_byte_for_byte_and_what_is_not_ours_stays() {
        let (_dir, pods) = master();
        let before = all(&pods);
        pods.save().unwrap();
        assert!(pods.is_saved());
        assert!(pods.are_manifests_back().unwrap());
        pods.hold().unwrap();
        pods.hold().unwrap();
        assert!(!pods.are_manifests_back().unwrap());
        assert_eq!(all(&pods).into_keys().collect::<Vec<_>>(), ["registry.yaml"]);
        assert_eq!(pods.followed().unwrap(), PresentManifests::default());
        pods.start_alone(EtcdClients::Loopback).unwrap();
        assert!(pods.is_alone());
        assert_eq!(pods.followed().unwrap(), PresentManifests { etcd: true, clients: false });
        let alone = String::from_utf8(all(&pods)["etcd.yaml"].0.clone()).unwrap();
        assert!(
            alone.contains("--listen-client-urls=https://127.0.0.1:2379\n") && !alone.contains("10.0.0.1"),
            "{alone}"
        );
        assert!(pods.has_other_etcd().unwrap());
        assert!(!pods.has_own_etcd().unwrap());
        pods.start_first().unwrap();
        assert!(!pods.has_other_etcd().unwrap() && pods.has_own_etcd().unwrap());
        assert!(!all(&pods).contains_key("kube-scheduler.yaml"), "it would end itself without an API server");
        pods.start_all().unwrap();
        assert!(!pods.is_alone() && pods.are_manifests_back().unwrap());
        assert_eq!(all(&pods), before);
    }

    #[test]
    fn a_manifest_that_was_a_link_comes_back_as_one_unless_what_it_leads_to_has_changed() {
        let (dir, pods) = master();
        std::fs::create_dir(dir.path().join("kept")).unwrap();
        for (name, target) in [("etcd.yaml", "../kept/etcd.yaml"), ("kube-apiserver.yaml", "")] {
            let (path, target) = (pods.followed.join(name), PathBuf::from(target));
            let kept = dir.path().join("kept").join(name);
            std::fs::rename(&path, &kept).unwrap();
            std::os::unix::fs::symlink(if target.as_os_str().is_empty() { &kept } else { &target }, &path).unwrap();
        }
        let link = |name: &str| std::fs::read_link(pods.followed.join(name)).ok();
        let (before, links) = (all(&pods), [link("etcd.yaml"), link("kube-apiserver.yaml")]);
        assert!(links.iter().all(Option::is_some));
        pods.check_removable().unwrap();
        for clients in [EtcdClients::Loopback, EtcdClients::Configured] {
            pods.save().unwrap();
            pods.hold().unwrap();
            pods.start_alone(clients).unwrap();
            let next = StaticPodFiles::new(pods.followed.clone(), &dir.path().join("next"));
            next.adopt(pods.saved()).unwrap();
            next.start_all().unwrap();
            assert_eq!((all(&next), [link("etcd.yaml"), link("kube-apiserver.yaml")]), (before.clone(), links.clone()));
            next.forget().unwrap();
        }
        pods.save().unwrap();
        pods.hold().unwrap();
        std::fs::write(dir.path().join("kept/etcd.yaml"), manifest("etcd", "")).unwrap();
        assert!(pods.return_manifests().unwrap());
        assert_eq!((all(&pods), link("etcd.yaml"), link("kube-apiserver.yaml")), (before, None, links[1].clone()));
    }

    /// Neither the mark nor the words of the version that wrote it must be needed: both may be gone.
    #[test]
    fn what_an_interrupted_start_left_is_not_taken_for_somebodys_change() {
        let (_dir, pods) = master();
        let before = all(&pods);
        pods.save().unwrap();
        for remove in [true, false] {
            pods.hold().unwrap();
            pods.start_alone(EtcdClients::Loopback).unwrap();
            if remove {
                std::fs::remove_file(pods.saved.join(ALONE)).unwrap();
            } else {
                std::fs::write(
                    pods.followed.join("etcd.yaml"),
                    manifest("etcd", "    - --listen-client-urls=http://x:1\n"),
                )
                .unwrap();
            }
        }
        pods.hold().unwrap();
        pods.start_all().unwrap();
        assert_eq!(all(&pods), before);
    }

    #[test]
    fn an_etcd_for_events_runs_on_while_the_control_plane_is_held() {
        let (_dir, pods) = master();
        let own = "    - --data-dir=/var/lib/etcd\n    - --listen-client-urls=https://127.0.0.1:2379\n    \
                   volumeMounts: [{name: v, mountPath: /var/lib}]\n  volumes: [{name: v, hostPath: {path: \
                   /var/lib}}]\n";
        let events = own
            .replace("lib/etcd\n", "lib/events\n    - --listen-peer-urls=https://127.0.0.1:2383\n")
            .replace("2379", "2382");
        std::fs::write(pods.followed.join("etcd.yaml"), manifest("etcd", own)).unwrap();
        std::fs::write(pods.followed.join("etcd-events.yaml"), manifest("etcd", &events)).unwrap();
        let before = all(&pods);
        pods.save().unwrap();
        pods.hold().unwrap();
        assert_eq!(all(&pods).into_keys().collect::<Vec<_>>(), ["etcd-events.yaml", "registry.yaml"]);
        pods.start_all().unwrap();
        assert_eq!(all(&pods), before);
    }

    #[test]
    fn manifests_that_an_earlier_restore_left_away_are_started_by_the_next() {
        let (dir, pods) = master();
        let before = all(&pods);
        pods.save().unwrap();
        pods.hold().unwrap();
        let next = StaticPodFiles::new(pods.followed.clone(), &dir.path().join("next"));
        next.adopt(pods.saved()).unwrap();
        assert!(next.is_saved() && !next.are_manifests_back().unwrap());
        next.start_all().unwrap();
        assert_eq!(all(&next), before);
    }

    #[test]
    fn an_etcd_that_was_alone_is_held_again_and_its_manifest_is_not_taken_for_a_new_one() {
        let (_dir, pods) = master();
        let before = all(&pods);
        pods.save().unwrap();
        for clients in [EtcdClients::Loopback, EtcdClients::Configured] {
            pods.hold().unwrap();
            assert!(!pods.has_other_etcd().unwrap(), "there is none");
            pods.start_alone(clients).unwrap();
            assert_eq!(pods.has_other_etcd().unwrap(), clients == EtcdClients::Loopback);
        }
        pods.hold().unwrap();
        assert!(!pods.is_alone());
        pods.start_all().unwrap();
        assert_eq!(all(&pods), before);
    }

    #[test]
    fn a_manifest_changed_between_the_copy_and_the_hold_comes_back_as_it_was_last() {
        let (_dir, pods) = master();
        pods.save().unwrap();
        let changed = manifest("kube-scheduler", "    - --v=4\n");
        std::fs::write(pods.followed.join("kube-scheduler.yaml"), &changed).unwrap();
        pods.hold().unwrap();
        pods.start_all().unwrap();
        assert_eq!(std::fs::read_to_string(pods.followed.join("kube-scheduler.yaml")).unwrap(), changed);
    }

    /// Somebody has moved it away, and back while the masters wait for each other.
    #[test]
    fn a_manifest_that_comes_after_the_trial_is_held_with_the_others() {
        let (_dir, pods) = master();
        let path = pods.followed.join("kube-apiserver.yaml");
        let text = std::fs::read(&path).unwrap();
        std::fs::remove_file(&path).unwrap();
        pods.check_copyable().unwrap();
        assert!(!pods.is_saved());
        std::fs::write(&path, text).unwrap();
        pods.save().unwrap();
        pods.hold().unwrap();
        assert_eq!(all(&pods).into_keys().collect::<Vec<_>>(), ["registry.yaml"]);
        pods.check_copyable().unwrap();
        assert!(pods.is_saved(), "what is away has no other copy");
    }

    #[test]
    fn what_is_given_back_replaces_nothing_and_disturbs_no_master_in_the_making() {
        let (_dir, pods) = master();
        let before = all(&pods);
        pods.save().unwrap();
        pods.hold().unwrap();
        assert!(pods.return_manifests().unwrap());
        assert_eq!(all(&pods), before);
        pods.hold().unwrap();
        // `kubeadm join` has written all but etcd's.
        for program in CLIENTS {
            std::fs::write(pods.followed.join(format!("{program}.yaml")), manifest(program, "")).unwrap();
        }
        assert!(!pods.return_manifests().unwrap());
        assert!(!pods.followed().unwrap().etcd);
        // Somebody has etcd join by hand.
        pods.hold().unwrap();
        let joins = manifest("etcd", "    - --initial-cluster-state=existing\n");
        std::fs::write(pods.followed.join("etcd.yaml"), &joins).unwrap();
        assert!(pods.return_manifests().unwrap() && pods.followed().unwrap().clients);
        assert_eq!(std::fs::read_to_string(pods.followed.join("etcd.yaml")).unwrap(), joins);
        pods.forget().unwrap();
        assert!(!pods.is_saved() && !pods.saved().exists());
    }

    #[test]
    fn a_master_without_etcd_or_with_two_of_a_kind_is_refused_and_one_without_an_api_server_is_not() {
        let (_dir, pods) = master();
        std::fs::copy(pods.followed.join("etcd.yaml"), pods.followed.join("etcd-old.yaml")).unwrap();
        assert!(matches!(pods.save(), Err(StaticPodFilesError::Twice { .. })));
        std::fs::remove_file(pods.followed.join("etcd-old.yaml")).unwrap();
        let etcd = std::fs::read(pods.followed.join("etcd.yaml")).unwrap();
        std::fs::remove_file(pods.followed.join("etcd.yaml")).unwrap();
        assert!(matches!(pods.save(), Err(StaticPodFilesError::Missing { .. })));
        assert!(!pods.is_saved());
        std::fs::write(pods.followed.join("etcd.yaml"), etcd).unwrap();
        std::fs::remove_file(pods.followed.join("kube-apiserver.yaml")).unwrap();
        pods.save().unwrap();
        assert!(!pods.programs().unwrap().contains(&"kube-apiserver".to_owned()));
    }
}
