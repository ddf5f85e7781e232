//! The connection to the API server: by the pod's service account, or by a kubeconfig.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::time::Duration;

use axum::http::header::USER_AGENT;
use axum::http::{HeaderName, HeaderValue};
use kube::config::{InferConfigError, KubeConfigOptions, Kubeconfig, KubeconfigError};
use kube::{Client, Config};
use lifeboat_cli::input::{MAX_KUBECONFIG_BYTES, check_input};

/// Longest wait for a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// Longest silence on a connection; watches are asked to end by themselves before.
const READ_TIMEOUT: Duration = Duration::from_secs(75);

/// Why there is no client.
#[derive(Debug, thiserror::Error)]
pub enum ConnectionError {
    /// The kubeconfig cannot be used.
    #[error("cannot read kubeconfig {path}: {source}", path = .path.display())]
    Kubeconfig {
        /// Which file.
        path: PathBuf,
        /// What is wrong with it.
        source: KubeconfigError,
    },
    /// The file is too large for a kubeconfig, or is a snapshot.
    #[error("cannot read kubeconfig {path}: {source}", path = .path.display())]
    WrongFile { path: PathBuf, source: std::io::Error },
    /// There is neither a service account nor a kubeconfig.
    #[error("cannot find the API server: run in a pod with a service account, or set --kubeconfig ({0})")]
    NoConfig(#[from] InferConfigError),
    /// The client cannot be made.
    #[error("cannot create a client for the API server: {0}")]
    Client(#[source] Box<kube::Error>),
}

/// A client, and the namespace it is at home in. Speaks to nobody yet.
pub async fn connect(kubeconfig: Option<&Path>, program: &str) -> Result<(Client, String), ConnectionError> {
    let mut config = read_config(kubeconfig).await?;
    // HTTPS_PROXY is for the way to stores; the client takes it for that to the API server too, and cannot go it.
    config.proxy_url = None;
    config.connect_timeout = Some(CONNECT_TIMEOUT);
    config.read_timeout = Some(READ_TIMEOUT);
    // Time that a pooled connection lay idle does not count.
    config.reset_reader_on_write = true;
    config.headers.extend(user_agent(program));
    let namespace = config.default_namespace.clone();
    let client = Client::try_from(config).map_err(|error| ConnectionError::Client(Box::new(error)))?;
    Ok((client, namespace))
}

/// Where the API server is, and who this process is there.
pub async fn read_config(kubeconfig: Option<&Path>) -> Result<Config, ConnectionError> {
    let from_environment = std::env::var_os("KUBECONFIG").unwrap_or_default();
    let paths =
        kubeconfig.map_or_else(|| std::env::split_paths(&from_environment).collect(), |path| vec![path.to_owned()]);
    for path in paths {
        match check_input(&path, MAX_KUBECONFIG_BYTES) {
            // kube reports other errors itself, or uses the service account instead.
            Err(source) if matches!(source.kind(), ErrorKind::FileTooLarge | ErrorKind::InvalidData) => {
                return Err(ConnectionError::WrongFile { path, source });
            }
            Ok(()) | Err(_) => {}
        }
    }
    Ok(match kubeconfig {
        Some(path) => {
            let failed = |source| ConnectionError::Kubeconfig { path: path.to_owned(), source };
            let kubeconfig = Kubeconfig::read_from(path).map_err(failed)?;
            Config::from_custom_kubeconfig(kubeconfig, &KubeConfigOptions::default()).await.map_err(failed)?
        }
        None => Config::infer().await?,
    })
}

fn user_agent(program: &str) -> Option<(HeaderName, HeaderValue)> {
    let value = format!("{program}/{}", env!("CARGO_PKG_VERSION"));
    Some((USER_AGENT, HeaderValue::from_str(&value).ok()?))
}
