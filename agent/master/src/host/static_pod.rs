//! A static pod's manifest, as far as it tells how a server runs: arguments, environment, mounts, host paths.
//!
//! Pure. Reads only what discovery needs and ignores the rest, so that fields of later Kubernetes versions cannot hurt.

use std::collections::BTreeMap;
use std::path::{Component, Path, PathBuf};

use serde::Deserialize;
use serde_norway::Value;

use super::pod_document::{InvalidPodError, PodDocument};
use super::variables::{ContainerEnvironment, EnvValue, expand, value_after};

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StaticPod {
    pub name: String,
    pub namespace: String,
    pub annotations: Vec<String>,
    pub containers: Vec<PodContainer>,
    pub volumes: BTreeMap<String, PodVolumeSource>,
    /// Whether it is reached at ports of the host while its network is its own.
    pub has_forwarded_ports: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PodContainer {
    pub name: String,
    pub image: Option<String>,
    pub command: Vec<String>,
    pub args: Vec<String>,
    pub env: ContainerEnvironment,
    /// Whether it gets further variables from other objects (`envFrom`).
    pub has_more_env: bool,
    /// Where its program starts; the image says so where this does not.
    pub working_dir: Option<PathBuf>,
    pub mounts: Vec<PodVolumeMount>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PodVolumeMount {
    pub at: PathBuf,
    pub volume: String,
    /// Path within the volume; empty for its root, absent where only the kubelet knows it.
    pub sub_path: Option<PathBuf>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PodVolumeSource {
    Host(PathBuf),
    Other,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MappedPath {
    pub host: PathBuf,
    /// What of the host is mounted.
    pub volume_root: PathBuf,
    /// Where the container sees that.
    pub mounted_at: PathBuf,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum UnmappedPathError {
    #[error("{0} is inside the container: no volume is mounted at it or above it")]
    InContainer(PathBuf),
    #[error("{path} is in volume {volume:?}, which is not a hostPath")]
    NotHostPath { path: PathBuf, volume: String },
    #[error("{path} is in volume {volume:?}, which the manifest mounts but does not define")]
    NoSuchVolume { path: PathBuf, volume: String },
    #[error("{path} is in volume {volume:?}, at a subPathExpr that cannot be resolved from the manifest alone")]
    HiddenSubPath { path: PathBuf, volume: String },
    #[error("{0} is not an absolute path, and the manifest has no workingDir")]
    NotAbsolute(PathBuf),
}

pub fn parse_static_pod(text: &str) -> Result<StaticPod, InvalidPodError> {
    StaticPod::of(&PodDocument::parse(text)?)
}

impl StaticPod {
    pub fn of(document: &PodDocument) -> Result<Self, InvalidPodError> {
        let wire = WirePod::deserialize(without_nulls(document.value()));
        let wire = wire.map_err(|error| InvalidPodError(error.to_string()))?;
        let is_forwarded = |container: &WireContainer| container.ports.iter().any(|port| port.host_port.is_some());
        let has_forwarded_ports = !wire.spec.host_network && wire.spec.containers.iter().any(is_forwarded);
        let volumes = wire.spec.volumes.into_iter().map(|volume| {
            let source = volume.host_path.map_or(PodVolumeSource::Other, |host| PodVolumeSource::Host(host.path));
            (volume.name, source)
        });
        Ok(Self {
            name: wire.metadata.name,
            namespace: wire.metadata.namespace,
            annotations: wire.metadata.annotations.into_keys().collect(),
            volumes: volumes.collect(),
            containers: wire.spec.containers.into_iter().map(PodContainer::from).collect(),
            has_forwarded_ports,
        })
    }

    /// The container that runs `program`: by the program it starts, else by its name.
    pub fn container_running(&self, program: &str) -> Option<&PodContainer> {
        self.containers.get(self.position_running(program)?)
    }

    pub fn position_running(&self, program: &str) -> Option<usize> {
        let runs = |container: &PodContainer| container.program() == Some(program);
        // Kublr's are named after their pods.
        let is_named = |container: &PodContainer| {
            container.name.strip_prefix("k8s-").unwrap_or(&container.name) == program && !container.is_proxy()
        };
        self.containers.iter().position(runs).or_else(|| self.containers.iter().position(is_named))
    }

    /// The path on the host of a path in `container`, by the mount that covers it most closely.
    pub fn host_path(&self, container: &PodContainer, path: &Path) -> Result<PathBuf, UnmappedPathError> {
        self.mounted(container, path).map(|place| place.host)
    }

    pub fn mounted(&self, container: &PodContainer, path: &Path) -> Result<MappedPath, UnmappedPathError> {
        let path = &normalized_path(&container.working_dir.as_deref().unwrap_or(Path::new("")).join(path));
        if !path.is_absolute() {
            return Err(UnmappedPathError::NotAbsolute(path.to_owned()));
        }
        let mount = container
            .mounts
            .iter()
            .filter(|mount| path.starts_with(&mount.at))
            .max_by_key(|mount| mount.at.components().count())
            .ok_or_else(|| UnmappedPathError::InContainer(path.to_owned()))?;
        let volume = mount.volume.clone();
        let Some(sub_path) = &mount.sub_path else {
            return Err(UnmappedPathError::HiddenSubPath { path: path.to_owned(), volume });
        };
        match self.volumes.get(&volume) {
            Some(PodVolumeSource::Host(host)) => {
                let below = path.strip_prefix(&mount.at).unwrap_or(Path::new(""));
                // Rebuilt from components, so that an empty remainder leaves no slash at the end.
                let volume_root: PathBuf = host.join(sub_path).components().collect();
                let host = volume_root.join(below).components().collect();
                Ok(MappedPath { host, volume_root, mounted_at: mount.at.components().collect() })
            }
            Some(PodVolumeSource::Other) => Err(UnmappedPathError::NotHostPath { path: path.to_owned(), volume }),
            None => Err(UnmappedPathError::NoSuchVolume { path: path.to_owned(), volume }),
        }
    }
}

/// A path with every `..` taken out together with the name before it.
pub fn normalized_path(path: &Path) -> PathBuf {
    path.components().fold(PathBuf::new(), |mut cleaned, part| {
        match part {
            Component::ParentDir if cleaned.file_name().is_some() => {
                cleaned.pop();
            }
            Component::ParentDir if cleaned.is_absolute() => {}
            _ => cleaned.push(part),
        }
        cleaned
    })
}

impl PodContainer {
    /// File name of the program that `command` starts, looking through Lifeboat's supervisor. Where the image says
    /// which one, its name tells. etcd's proxies, which keep nothing, have the names of their commands.
    pub fn program(&self) -> Option<&str> {
        let mut words = self.words();
        let (first, second) = (words.next(), words.next());
        if let Some(proxy) = second.filter(|_| self.is_proxy()) {
            return Some(proxy);
        }
        match first {
            Some(first) if !first.starts_with('-') => Path::new(first).file_name()?.to_str(),
            Some(_) | None => {
                let name = self.image.as_deref()?.rsplit('/').next()?;
                name.split([':', '@']).next()
            }
        }
    }

    fn is_proxy(&self) -> bool {
        self.words().nth(1).is_some_and(|word| matches!(word.as_str(), "grpc-proxy" | "gateway"))
    }

    /// Command line of the server: `command` and `args`, without Lifeboat's supervisor (`lifeboat etcd-pod … --`) in
    /// front.
    pub fn words(&self) -> impl Iterator<Item = &String> {
        let all = || self.command.iter().chain(&self.args);
        let skipped = if self.is_supervised() { all().position(|word| word == "--").map_or(0, |at| at + 1) } else { 0 };
        all().skip(skipped)
    }

    pub fn is_supervised(&self) -> bool {
        let mut words = self.command.iter().chain(&self.args);
        let is_ours = |word: &String| Path::new(word).file_name().is_some_and(|name| name == "lifeboat");
        words.next().is_some_and(is_ours) && words.next().is_some_and(|word| word == "etcd-pod")
    }

    /// Whether a shell starts the server, which hides its arguments in a script.
    pub fn is_shell(&self) -> bool {
        matches!(self.program(), Some("sh" | "bash" | "ash" | "dash"))
    }
}

/// A field that is empty is as good as left out: so Kubernetes reads `namespace:` with nothing behind it.
fn without_nulls(value: &Value) -> Value {
    match value {
        Value::Mapping(fields) => {
            let told = fields.iter().filter(|(_, value)| !value.is_null());
            Value::Mapping(told.map(|(name, value)| (name.clone(), without_nulls(value))).collect())
        }
        Value::Sequence(items) => Value::Sequence(items.iter().map(without_nulls).collect()),
        value => value.clone(),
    }
}

#[derive(Deserialize)]
struct WirePod {
    #[serde(default)]
    metadata: WireMetadata,
    spec: WireSpec,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct WireMetadata {
    name: String,
    namespace: String,
    annotations: BTreeMap<String, Value>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct WireSpec {
    containers: Vec<WireContainer>,
    #[serde(default)]
    volumes: Vec<WireVolume>,
    #[serde(default)]
    host_network: bool,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct WirePort {
    host_port: Option<u16>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct WireContainer {
    #[serde(default)]
    name: String,
    image: Option<String>,
    #[serde(default)]
    command: Vec<String>,
    #[serde(default)]
    args: Vec<String>,
    #[serde(default)]
    env: Vec<WireEnv>,
    #[serde(default)]
    env_from: Vec<Value>,
    working_dir: Option<PathBuf>,
    #[serde(default)]
    volume_mounts: Vec<WireMount>,
    #[serde(default)]
    ports: Vec<WirePort>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct WireEnv {
    name: String,
    value: Option<String>,
    value_from: Option<Value>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct WireMount {
    name: String,
    mount_path: PathBuf,
    #[serde(default)]
    sub_path: PathBuf,
    #[serde(default)]
    sub_path_expr: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct WireVolume {
    name: String,
    host_path: Option<WireHostPath>,
}

#[derive(Deserialize)]
struct WireHostPath {
    path: PathBuf,
}

impl From<WireContainer> for PodContainer {
    fn from(wire: WireContainer) -> Self {
        let WireContainer {
            name,
            image,
            command,
            args,
            env: variables,
            env_from,
            working_dir,
            volume_mounts,
            ports: _,
        } = wire;
        let mut env = ContainerEnvironment::new();
        for WireEnv { name, value, value_from } in variables {
            let value = match value_from {
                Some(_) => EnvValue::Elsewhere,
                None => value_after(&env, &value.unwrap_or_default()),
            };
            env.insert(name, value);
        }
        let mounts = volume_mounts.into_iter().map(|WireMount { name, mount_path, sub_path, sub_path_expr }| {
            let mut unknown = Vec::new();
            let expanded = expand(&sub_path_expr, &env, &mut unknown);
            let sub_path = if sub_path_expr.is_empty() { sub_path } else { expanded.into() };
            PodVolumeMount { at: mount_path, volume: name, sub_path: unknown.is_empty().then_some(sub_path) }
        });
        let mounts = mounts.collect();
        Self { name, image, command, args, has_more_env: !env_from.is_empty(), env, working_dir, mounts }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pod(mounts: &[(&str, &str, &str)], volumes: &[(&str, PodVolumeSource)]) -> StaticPod {
        let mounts = mounts.iter().map(|&(at, volume, sub_path)| PodVolumeMount {
            at: at.into(),
            volume: volume.into(),
            sub_path: Some(sub_path.into()),
        });
        StaticPod {
            containers: vec![PodContainer { mounts: mounts.collect(), ..PodContainer::default() }],
            volumes: volumes.iter().map(|(name, source)| ((*name).to_owned(), source.clone())).collect(),
            ..StaticPod::default()
        }
    }

    fn host(path: &str) -> PodVolumeSource {
        PodVolumeSource::Host(path.into())
    }

    #[test]
    fn a_path_is_mapped_by_the_closest_mount() {
        let pod = pod(
            &[("/var/lib/etcd", "data", ""), ("/var/lib", "lib", ""), ("/wal", "data", "member/wal")],
            &[("data", host("/mnt/disk/etcd/")), ("lib", host("/srv"))],
        );
        for (inside, outside) in [
            ("/var/lib/etcd", "/mnt/disk/etcd"),
            ("/var/lib/etcd/deep/er", "/mnt/disk/etcd/deep/er"),
            ("/var/lib/etcd2", "/srv/etcd2"),
            ("/wal", "/mnt/disk/etcd/member/wal"),
            ("/wal/../var/lib/./etcd/x/../y/", "/mnt/disk/etcd/y"),
            ("/../wal", "/mnt/disk/etcd/member/wal"),
        ] {
            assert_eq!(pod.host_path(&pod.containers[0], Path::new(inside)), Ok(outside.into()), "{inside}");
        }
    }

    #[test]
    fn a_path_without_a_host_path_says_why() {
        let pod = pod(&[("/a", "tmp", ""), ("/b", "gone", "")], &[("tmp", PodVolumeSource::Other)]);
        let words = |path: &str| pod.host_path(&pod.containers[0], Path::new(path)).unwrap_err().to_string();
        assert!(words("/a/x").contains("not a hostPath"));
        assert!(words("/b").contains("does not define"));
        assert!(words("/c").contains("no volume is mounted"));
        assert!(words("default.etcd").contains("absolute"));
        assert!(words("/a/../etc").starts_with("/etc is inside the container"));
    }

    #[test]
    fn working_directories_and_variables_tell_where_a_path_lies() {
        let text = "apiVersion: v1\nkind: Pod\nmetadata: {name: e}\nspec:\n  containers:\n  - name: etcd\n    \
                    workingDir: /data\n    env: [{name: HOST, value: m1}, {name: IP, valueFrom: {fieldRef: \
                    {fieldPath: status.podIP}}}]\n    volumeMounts: [{name: d, mountPath: /data, subPathExpr: \
                    of-$(HOST)}, {name: d, mountPath: /wal, subPathExpr: $(IP)}]\n  volumes: [{name: d, hostPath: \
                    {path: /mnt/d}}]\n";
        let pod = parse_static_pod(text).unwrap();
        let host = |path: &str| pod.host_path(&pod.containers[0], Path::new(path)).map_err(|error| error.to_string());
        assert_eq!(host("m1.etcd"), Ok("/mnt/d/of-m1/m1.etcd".into()));
        assert!(host("/wal").unwrap_err().contains("subPathExpr"));
    }

    #[test]
    fn what_runs_is_told_by_the_program_and_a_proxy_is_no_etcd() {
        for (command, image, program) in [
            ("/usr/local/bin/etcd --name=a", "x", "etcd"),
            ("--name=a", "reg:5000/k8s/etcd:3.5@sha256:00", "etcd"),
            ("", "registry.k8s.io/etcd", "etcd"),
            ("etcd grpc-proxy start", "x", "grpc-proxy"),
            ("/bin/etcd gateway start", "x", "gateway"),
        ] {
            let command = command.split(' ').filter(|word| !word.is_empty()).map(str::to_owned).collect();
            let container = PodContainer { command, image: Some(image.to_owned()), ..PodContainer::default() };
            assert_eq!(container.program(), Some(program));
        }
    }

    #[test]
    fn a_manifest_in_json_and_unknown_fields_are_read() {
        let text = r#"{"apiVersion":"v1","kind":"Pod","metadata":{"name":"e","new":1},
            "spec":{"future":true,"containers":[
            {"name":"etcd","command":["/usr/local/bin/etcd"],"env":[{"name":"A","value":"1"},
            {"name":"B","valueFrom":{"fieldRef":{"fieldPath":"status.podIP"}}}]}]}}"#;
        let pod = parse_static_pod(text).unwrap();
        let container = pod.container_running("etcd").unwrap();
        assert_eq!(container.program(), Some("etcd"));
        assert_eq!(container.env["A"], EnvValue::Literal("1".into()));
        assert_eq!(container.env["B"], EnvValue::Elsewhere);
    }

    #[test]
    fn fields_with_nothing_behind_them_are_as_good_as_left_out() {
        let text = "apiVersion: v1\nkind: Pod\nmetadata:\n  name: etcd\n  namespace:\n  annotations:\nspec:\n  \
                    containers:\n  - name: etcd\n    args:\n    command: [etcd]\n    volumeMounts: [{name: d, \
                    mountPath: /d, subPath: }]\n  volumes: [{name: d, hostPath: {path: /d, type: }}]\n";
        let pod = parse_static_pod(text).unwrap();
        assert_eq!(pod.host_path(&pod.containers[0], Path::new("/d/x")), Ok("/d/x".into()));
    }

    #[test]
    fn text_that_is_no_pod_is_an_error() {
        for text in ["", "[]", "kind: Pod", "spec: {containers: 3}", "a: b: c"] {
            assert!(parse_static_pod(text).is_err(), "{text:?}");
        }
    }
}
