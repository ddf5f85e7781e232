//! Flags and variables by which the host and its etcd are found, where that needs help. No I/O.

use std::path::{Path, PathBuf};

use crate::control_plane::units::parse_names;
use crate::host::discovery::EtcdOverrides;
use crate::host::discovery::kublr::SERVICES;
use crate::host::files::{HostOptions, HostRoot};

/// Set on each flag, because clap would apply a heading of the struct to the command's later flags too.
pub(super) const HELP_HEADING: &str = "Node discovery";

/// How to find etcd, for layouts that are not detected automatically.
#[derive(Clone, Debug, clap::Args)]
pub struct HostArguments {
    /// Path at which the node's root file system is mounted.
    #[arg(long, env = "LIFEBOAT_HOST_ROOT", default_value = "/")]
    #[arg(help_heading = HELP_HEADING, hide_short_help = true)]
    pub(super) host_root: PathBuf,
    /// Directory of the static pod manifests on this node. Defaults to the kubelet's setting.
    #[arg(long, env = "LIFEBOAT_MANIFEST_DIR")]
    #[arg(help_heading = HELP_HEADING, hide_short_help = true)]
    pub(super) manifest_dir: Option<PathBuf>,
    /// Client URL of this node's etcd member.
    #[arg(long, env = "LIFEBOAT_ETCD_ENDPOINT")]
    #[arg(help_heading = HELP_HEADING, hide_short_help = true)]
    etcd_endpoint: Option<String>,
    /// Path on this node of the CA certificate that signed etcd's server certificate.
    #[arg(long, env = "LIFEBOAT_ETCD_CA")]
    #[arg(help_heading = HELP_HEADING, hide_short_help = true)]
    etcd_ca: Option<PathBuf>,
    /// Path on this node of the client certificate for etcd.
    #[arg(long, env = "LIFEBOAT_ETCD_CERT")]
    #[arg(help_heading = HELP_HEADING, hide_short_help = true)]
    etcd_cert: Option<PathBuf>,
    /// Path on this node of the client certificate's private key.
    #[arg(long, env = "LIFEBOAT_ETCD_KEY")]
    #[arg(help_heading = HELP_HEADING, hide_short_help = true)]
    etcd_key: Option<PathBuf>,
    /// etcd's data directory on this node.
    #[arg(long, env = "LIFEBOAT_DATA_DIR")]
    #[arg(help_heading = HELP_HEADING, hide_short_help = true)]
    data_dir: Option<PathBuf>,
    /// Service names of Kublr, its kubelet and the container runtime, if they differ from the defaults.
    #[arg(long, env = "LIFEBOAT_KUBLR_SERVICES", value_name = "KUBLR,KUBELET,DOCKER", value_parser = parse_services)]
    #[arg(help_heading = HELP_HEADING, hide_short_help = true)]
    kublr_services: Option<String>,
    /// Path of the lifeboat binary on this node, for work that must outlive the agent's container.
    #[arg(long, env = "LIFEBOAT_HOST_PROGRAM", default_value = "/opt/lifeboat/bin/lifeboat", hide = true)]
    host_program: PathBuf,
}

impl HostArguments {
    /// This program on the host, where this process sees the host's file system somewhere else than the host itself
    /// does.
    pub fn host_program(&self) -> Option<&Path> {
        (self.host_root != Path::new("/")).then_some(self.host_program.as_path())
    }

    pub fn kublr_services(&self) -> &str {
        self.kublr_services.as_deref().filter(|names| !names.is_empty()).unwrap_or(SERVICES)
    }

    pub fn environment(&self) -> Vec<(&'static str, String)> {
        let paths = [
            ("LIFEBOAT_HOST_ROOT", Some(&self.host_root)),
            ("LIFEBOAT_MANIFEST_DIR", self.manifest_dir.as_ref()),
            ("LIFEBOAT_ETCD_CA", self.etcd_ca.as_ref()),
            ("LIFEBOAT_ETCD_CERT", self.etcd_cert.as_ref()),
            ("LIFEBOAT_ETCD_KEY", self.etcd_key.as_ref()),
            ("LIFEBOAT_DATA_DIR", self.data_dir.as_ref()),
        ];
        let paths = paths.into_iter().filter_map(|(name, path)| Some((name, path?.to_string_lossy().into_owned())));
        let words =
            [("LIFEBOAT_ETCD_ENDPOINT", &self.etcd_endpoint), ("LIFEBOAT_KUBLR_SERVICES", &self.kublr_services)];
        paths.chain(words.into_iter().filter_map(|(name, word)| Some((name, word.clone()?)))).collect()
    }
}

impl From<HostArguments> for HostOptions {
    fn from(given: HostArguments) -> Self {
        Self {
            root: HostRoot::new(given.host_root),
            manifest_dir: non_empty(given.manifest_dir),
            overrides: EtcdOverrides {
                endpoint: given.etcd_endpoint.filter(|url| !url.is_empty()),
                ca: non_empty(given.etcd_ca),
                cert: non_empty(given.etcd_cert),
                key: non_empty(given.etcd_key),
                data_dir: non_empty(given.data_dir),
            },
        }
    }
}

/// A path; an empty variable is one that is not set.
pub fn non_empty(path: Option<PathBuf>) -> Option<PathBuf> {
    path.filter(|path| !path.as_os_str().is_empty())
}

/// An empty variable is one that is not set.
fn parse_services(text: &str) -> Result<String, String> {
    if !text.is_empty() {
        parse_names(text)?;
    }
    Ok(text.to_owned())
}
