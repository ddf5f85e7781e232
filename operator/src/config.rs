//! Configuration: the command line and its environment, turned once into a validated [`OperatorConfig`].
//!
//! No I/O. Nothing else in the operator reads the environment.

use std::net::SocketAddr;
use std::path::PathBuf;

use clap::Parser;
use k8s_openapi::api::core::v1::PodSpec;
use lifeboat_process::logging::LogArguments;
use lifeboat_process::version::VERSION;

/// The Lifeboat operator: starts scheduled backups, assigns them to control-plane nodes and reports their status.
#[derive(Clone, Debug, Parser)]
#[command(name = "lifeboat-operator", version = VERSION, about)]
pub struct OperatorArguments {
    /// Namespace whose objects the operator manages. It changes nothing in other namespaces. Defaults to the namespace
    /// of the kubeconfig or the pod.
    #[arg(long, env = "POD_NAMESPACE")]
    namespace: Option<String>,
    /// Name of this replica, used in the leader lease and in events.
    #[arg(long, env = "POD_NAME", default_value = "lifeboat-operator")]
    pod_name: String,
    /// Kubeconfig to use instead of the pod's service account.
    #[arg(long, env = "KUBECONFIG")]
    kubeconfig: Option<PathBuf>,
    /// Address on which to serve /metrics, /healthz and /readyz.
    #[arg(long, env = "LIFEBOAT_LISTEN", default_value = "0.0.0.0:8080")]
    listen: SocketAddr,
    /// PodSpec, as JSON, of the pod that restarts a worker node's kubelet after a restore. The operator sets its node
    /// and command. If this is not set, you must restart the kubelets manually.
    #[arg(long, env = "LIFEBOAT_WORKER_POD", value_name = "JSON", value_parser = parse_pod)]
    worker_pod: Option<PodSpec>,
    /// Logs.
    #[command(flatten)]
    pub log: LogArguments,
}

/// The configuration of one process.
#[derive(Clone, Debug)]
pub struct OperatorConfig {
    /// Namespace served; `None` means the client's own.
    pub namespace: Option<String>,
    /// Name of this replica.
    pub pod_name: String,
    /// Kubeconfig, if not in a pod.
    pub kubeconfig: Option<PathBuf>,
    /// Address of the health server.
    pub listen: SocketAddr,
    /// The pod that restarts the kubelet of a worker, if the operator may make any.
    pub worker_pod: Option<PodSpec>,
}

fn parse_pod(text: &str) -> Result<PodSpec, String> {
    let spec: PodSpec = serde_json::from_str(text).map_err(|error| error.to_string())?;
    if spec.containers.len() == 1 { Ok(spec) } else { Err("the pod must have exactly one container".to_owned()) }
}

impl From<OperatorArguments> for OperatorConfig {
    fn from(arguments: OperatorArguments) -> Self {
        let OperatorArguments { namespace, pod_name, kubeconfig, listen, worker_pod, log: _ } = arguments;
        Self {
            // A variable that is set but empty means "not set" in every chart.
            namespace: namespace.filter(|name| !name.is_empty()),
            pod_name,
            kubeconfig: kubeconfig.filter(|path| !path.as_os_str().is_empty()),
            listen,
            worker_pod,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::CommandFactory;

    #[test]
    fn the_command_line_is_consistent() {
        OperatorArguments::command().debug_assert();
    }

    #[test]
    fn every_flag_can_be_set_by_environment() {
        for argument in OperatorArguments::command().get_arguments() {
            assert!(argument.get_env().is_some(), "--{} has no variable", argument.get_id());
        }
    }

    #[test]
    fn the_version_names_the_commit() {
        let shown = OperatorArguments::command().render_version();
        assert!(shown.contains(VERSION) && VERSION.ends_with(')'), "{shown}");
    }

    #[test]
    fn an_empty_namespace_means_none() {
        let arguments = OperatorArguments::try_parse_from(["lifeboat-operator", "--namespace", ""]);
        let config = OperatorConfig::from(arguments.unwrap());
        assert_eq!(config.namespace, None);
        assert_eq!(config.worker_pod, None, "the operator may make no pods unless it is told how they look");
    }

    #[test]
    fn a_pod_is_taken_with_its_one_container() {
        let parse = |pod: &str| {
            OperatorArguments::try_parse_from(["lifeboat-operator", "--worker-pod", pod]).map(OperatorConfig::from)
        };
        let config = parse(r#"{"hostPID": true, "containers": [{"name": "restart-kubelet", "image": "a"}]}"#).unwrap();
        assert_eq!(config.worker_pod.unwrap().host_pid, Some(true));
        for wrong in ["", "{}", "true", r#"{"containers": []}"#] {
            assert!(parse(wrong).is_err(), "{wrong:?}");
        }
    }
}
