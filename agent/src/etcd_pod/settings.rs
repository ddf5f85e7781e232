//! What the supervisor knows: its own flags, and what etcd was told on the command line and in the environment.
//!
//! Reads the environment and the list of mounts once; no other I/O.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use lifeboat_etcd::client::{EtcdEndpoint, TlsFiles};
use lifeboat_master::data_volume::layout::{EtcdDirectories, MemberAddress};
use lifeboat_master::host::arguments::{ServerArguments, parse_arguments, without_flags};
use lifeboat_master::host::discovery::is_usual_wal;
use lifeboat_master::host::endpoint::choose_endpoint;
use lifeboat_master::host::static_pod::PodContainer;
use lifeboat_master::host::variables::{ContainerEnvironment, EnvValue};

/// Run etcd under supervision, as the entry point of its container. The supervisor acts on the files restore.db and
/// command in etcd's data volume.
#[derive(Clone, Debug, clap::Args)]
pub struct SupervisorArguments {
    /// Root of etcd's data volume, where restore requests, commands and their results are kept. [default: the mount
    /// that contains --data-dir]
    #[arg(long, value_name = "DIR")]
    volume: Option<PathBuf>,
    /// Directory with etcd's tools, one subdirectory per minor version. If it has no tools, those next to the etcd
    /// binary are used.
    #[arg(long, env = "LIFEBOAT_TOOLS_DIR", default_value = "/opt/lifeboat/tools")]
    tools_dir: PathBuf,
    /// Client URL of another etcd member, in case this member loses its member list. Can be repeated.
    #[arg(long = "endpoint", value_name = "URL")]
    endpoints: Vec<String>,
    /// Let etcd start a new cluster if its data directory is empty. By default etcd is not started then, because a node
    /// whose disk was wiped would come up as a separate, empty cluster.
    #[arg(long)]
    allow_new_cluster: bool,
    /// etcd and its arguments.
    #[arg(last = true, required = true)]
    etcd: Vec<OsString>,
}

#[derive(Clone, Debug)]
pub struct SupervisorSettings {
    pub place: EtcdDirectories,
    pub line: Vec<OsString>,
    pub tools_dir: PathBuf,
    pub own: EtcdEndpoint,
    /// Client URLs of the others, as far as flags tell.
    pub endpoints: Vec<String>,
    /// `--initial-cluster`, `name=url` each.
    pub initial_cluster: Vec<String>,
    /// etcd's quota in bytes, where it is set; negative where there is none at all.
    pub quota: Option<i64>,
    pub may_begin_cluster: bool,
    /// Whether etcd would begin a new cluster in an empty directory.
    pub begins_cluster: bool,
}

pub fn read_settings(arguments: SupervisorArguments) -> Result<SupervisorSettings, String> {
    let SupervisorArguments { volume, tools_dir, endpoints, allow_new_cluster, etcd } = arguments;
    let words: Vec<String> = etcd.iter().map(|word| word.to_string_lossy().into_owned()).collect();
    let env: ContainerEnvironment = std::env::vars_os()
        .filter_map(|(name, value)| Some((name.into_string().ok()?, EnvValue::Literal(value.into_string().ok()?))))
        .filter(|(name, _)| name.starts_with("ETCD_"))
        .collect();
    let container = PodContainer { command: words, env, ..PodContainer::default() };
    let told = parse_arguments(&container, Some("ETCD_"));
    let mounts = std::fs::read_to_string("/proc/self/mountinfo").unwrap_or_default();
    let (place, url) = resolve_directories(&told, volume, &mounts)?;
    let tls = url.starts_with("https://").then(|| choose_tls(&told)).transpose()?;
    Ok(SupervisorSettings {
        place,
        line: etcd,
        tools_dir,
        own: EtcdEndpoint { url, tls },
        endpoints,
        initial_cluster: told.list("initial-cluster"),
        quota: told.quota(),
        may_begin_cluster: allow_new_cluster,
        begins_cluster: told.get("initial-cluster-state").unwrap_or("new") != "existing",
    })
}

/// What the supervisor cannot do without: etcd's directories and identity, and where it answers. Put in front of an
/// etcd that does not tell these it would only keep it from running.
pub fn resolve_directories(
    told: &ServerArguments,
    volume: Option<PathBuf>,
    mounts: &str,
) -> Result<(EtcdDirectories, String), String> {
    if told.get("config-file").is_some() {
        return Err(
            "etcd reads a configuration file, which the supervisor cannot change when a member rejoins: specify etcd's \
             settings as flags"
                .to_owned(),
        );
    }
    let place = read_place(told, volume, mounts)?;
    let url = choose_endpoint(&told.listen_client_urls())
        .ok_or("etcd has no --listen-client-urls, so the supervisor cannot reach it")?;
    if url.starts_with("https://") && told.get("trusted-ca-file").is_none() {
        return Err("etcd has no --trusted-ca-file".to_owned());
    }
    Ok((place, url))
}

fn read_place(told: &ServerArguments, volume: Option<PathBuf>, mounts: &str) -> Result<EtcdDirectories, String> {
    let data_dir = told.get("data-dir").map(PathBuf::from).filter(|path| path.is_absolute());
    let data_dir = data_dir.ok_or("etcd has no absolute --data-dir")?;
    let name = told.get("name").ok_or("etcd has no --name")?.to_owned();
    let peer_urls = told.urls("initial-advertise-peer-urls");
    if peer_urls.is_empty() {
        return Err("etcd has no --initial-advertise-peer-urls".to_owned());
    }
    let volume = volume.unwrap_or_else(|| mount_of(&data_dir, mounts));
    if !data_dir.starts_with(&volume) {
        return Err(format!("--data-dir {} is not in the volume {}", data_dir.display(), volume.display()));
    }
    let wal_dir = told.get("wal-dir").map(PathBuf::from).filter(|wal_dir| !is_usual_wal(&data_dir, wal_dir));
    Ok(EtcdDirectories { volume, data_dir, wal_dir, own: MemberAddress { name, peer_urls } })
}

/// The mount that holds a directory; the directory itself where that is the whole file system.
fn mount_of(directory: &Path, mounts: &str) -> PathBuf {
    let points = mounts.lines().filter_map(|line| line.split(' ').nth(4)).map(Path::new);
    let closest = points.filter(|point| directory.starts_with(point)).max_by_key(|point| point.components().count());
    closest.filter(|point| *point != Path::new("/")).map_or_else(|| directory.to_owned(), Path::to_owned)
}

/// kubeadm's health-check certificate beside the CA, else etcd's own, which its peers accept from it too.
fn choose_tls(told: &ServerArguments) -> Result<TlsFiles, String> {
    let ca = told.get("trusted-ca-file").map(PathBuf::from).ok_or("etcd has no --trusted-ca-file")?;
    let directory = ca.parent().unwrap_or(Path::new("/"));
    let health = (directory.join("healthcheck-client.crt"), directory.join("healthcheck-client.key"));
    let own = [("cert-file", "key-file"), ("peer-cert-file", "peer-key-file")]
        .into_iter()
        .filter_map(|(cert, key)| Some((told.get(cert)?.into(), told.get(key)?.into())));
    let is_there = |(cert, key): &(PathBuf, PathBuf)| cert.is_file() && key.is_file();
    let mut found = std::iter::once(health).chain(own).filter(is_there);
    let (cert, key) =
        found.next().ok_or("no client certificate for etcd was found in the directory of its --trusted-ca-file")?;
    Ok(TlsFiles { ca, cert, key, others: found.collect() })
}

impl SupervisorSettings {
    /// etcd's command line for a member that joins: what its manifest says of the first start is overruled.
    pub fn joining(&self, initial_cluster: &str) -> Vec<OsString> {
        let overruled = ["initial-cluster", "initial-cluster-state", "force-new-cluster"];
        let mut line = without_flags(&self.line, &overruled);
        line.push(format!("--initial-cluster={initial_cluster}").into());
        line.push("--initial-cluster-state=existing".into());
        line
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use clap::Parser;

    #[derive(Parser)]
    struct SupervisorCli {
        #[command(flatten)]
        arguments: SupervisorArguments,
    }

    pub fn settings(words: &[&str]) -> Result<SupervisorSettings, String> {
        let all = ["etcd-pod"].iter().chain(words);
        read_settings(SupervisorCli::try_parse_from(all).map_err(|error| error.to_string())?.arguments)
    }

    const ETCD: [&str; 8] = [
        "--volume=/data",
        "--",
        "etcd",
        "--name=m0",
        "--data-dir=/data/etcd",
        "--initial-advertise-peer-urls=https://a:2380",
        "--initial-cluster=m0=https://a:2380",
        "--listen-client-urls=http://0.0.0.0:2379",
    ];

    #[test]
    fn etcds_own_arguments_tell_everything() {
        let found = settings(&ETCD).unwrap();
        assert_eq!(found.place.volume, Path::new("/data"));
        assert_eq!(found.place.member(), Path::new("/data/etcd/member"));
        assert_eq!(found.own.url, "http://127.0.0.1:2379");
        assert_eq!(found.quota, None);
        assert!(found.begins_cluster && !found.may_begin_cluster);
    }

    #[test]
    fn a_member_that_joins_is_told_so_and_nothing_else_changes() {
        let mut words = ETCD.to_vec();
        words.extend(["--initial-cluster-state", "new", "--force-new-cluster", "-initial-cluster", "x=y", "--quota=1"]);
        let joining = settings(&words).unwrap().joining("m0=u,m1=v");
        let joining: Vec<String> = joining.into_iter().map(|word| word.into_string().unwrap()).collect();
        assert_eq!(
            joining,
            [
                "etcd",
                "--name=m0",
                "--data-dir=/data/etcd",
                "--initial-advertise-peer-urls=https://a:2380",
                "--listen-client-urls=http://0.0.0.0:2379",
                "--quota=1",
                "--initial-cluster=m0=u,m1=v",
                "--initial-cluster-state=existing",
            ]
        );
    }

    #[test]
    fn what_is_missing_is_said() {
        for (drop, words) in [(3, "--name"), (4, "--data-dir"), (5, "peer-urls")] {
            let mut all = ETCD.to_vec();
            all.remove(drop);
            assert!(settings(&all).unwrap_err().contains(words), "{words}");
        }
        assert!(settings(&["--volume=/other", "--", "etcd"]).is_err());
        assert!(settings(&["--volume=/data"]).is_err());
    }

    #[test]
    fn the_volume_is_the_closest_mount() {
        let mounts =
            "1 0 8:1 / / rw - ext4 x rw\n2 1 8:1 /a /var/lib/etcd rw - ext4 x rw\n3 1 8:1 /b /var/lib rw - ext4 x rw\n";
        assert_eq!(mount_of(Path::new("/var/lib/etcd/data"), mounts), Path::new("/var/lib/etcd"));
        assert_eq!(mount_of(Path::new("/srv/etcd"), mounts), Path::new("/srv/etcd"));
    }
}
