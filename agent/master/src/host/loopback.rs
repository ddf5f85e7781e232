//! etcd's manifest for an etcd that runs alone: with clients of this host only, so that nobody but the executor reaches
//! data that is not decided upon, and with probes that let it work. Pure.

use super::arguments::parse_arguments;
use super::endpoint::loopback_urls;
use super::pod_document::PodDocument;
use super::probes::{AT_START, AT_WORK, LineNotes, extend_probes};
use super::static_pod::StaticPod;

/// How such a manifest begins. By this it is known for what it is, whichever version of this program wrote it.
const HEAD: &str = "# Written by Lifeboat";
const NOTES: LineNotes<'_> = LineNotes { added: "", instead_of: " # instead of:" };
/// Flags that say where clients are listened for: the second those that speak HTTP, from etcd 3.5.10 on.
const LISTEN: [&str; 2] = ["listen-client-urls", "listen-client-http-urls"];

pub fn kept_to_loopback(manifest: &str) -> Result<String, String> {
    let mut document = PodDocument::parse(manifest).map_err(|error| error.to_string())?;
    let pod = StaticPod::of(&document).map_err(|error| error.to_string())?;
    let container = pod.container_running("etcd").ok_or("no container in etcd's manifest runs etcd")?;
    if pod.has_forwarded_ports {
        return Err("etcd's pod has its own network, so a restore cannot reach etcd while other clients are blocked: \
            set `hostNetwork: true` in the pod"
            .to_owned());
    }
    let clients = ["kube-apiserver", "kube-controller-manager", "kube-scheduler"];
    if let Some(client) = clients.into_iter().find(|client| pod.container_running(client).is_some()) {
        return Err(format!(
            "etcd and {client} are containers of one pod, but a restore must start etcd first: move them into separate \
             manifests"
        ));
    }
    let told = parse_arguments(container, Some("ETCD_"));
    let hidden =
        if container.is_shell() { Some("a shell") } else { told.get("config-file").map(|_| "a configuration file") };
    if let Some(hidden) = hidden {
        return Err(format!(
            "etcd is started with {hidden}, so a restore cannot block clients until the restored data is accepted: \
             specify etcd's settings as arguments in its manifest"
        ));
    }
    for flag in LISTEN {
        if told.is_hidden(flag) {
            return Err(format!(
                "--{flag} gets its value from valueFrom or envFrom, so a restore cannot block clients until the \
                 restored data is accepted: set the value directly in etcd's manifest"
            ));
        }
        let urls = if flag == LISTEN[0] { told.listen_client_urls() } else { told.urls(flag) };
        let own = loopback_urls(&urls);
        if own.is_empty() && !urls.is_empty() {
            return Err(format!(
                "etcd does not listen on loopback (127.0.0.1 or [::1]), which a restore needs to block clients until \
                 the restored data is accepted: add it to --{flag}"
            ));
        }
        if own != urls {
            document.overrule("etcd", flag, Some(&own.join(",")));
        }
    }
    let text = extend_probes(&document.to_text(), &[AT_START, AT_WORK], NOTES);
    Ok(format!("{HEAD} while it restores etcd on this node. The original manifest is put back automatically.\n{text}"))
}

pub fn is_kept_to_loopback(manifest: &[u8]) -> bool {
    manifest.starts_with(HEAD.as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::host::discovery::fixtures::of_kubeadm;
    use crate::host::endpoint::choose_endpoint;
    use crate::host::static_pod::parse_static_pod;

    /// A manifest with what follows `name: etcd` of its container.
    fn pod(container: &str) -> String {
        format!(
            "apiVersion: v1\nkind: Pod\nmetadata: {{name: etcd}}\nspec:\n  containers:\n  - name: etcd\n{container}"
        )
    }

    fn listens(manifest: &str) -> Vec<String> {
        let pod = parse_static_pod(manifest).unwrap();
        parse_arguments(pod.container_running("etcd").unwrap(), Some("ETCD_")).listen_client_urls()
    }

    #[test]
    fn clients_are_kept_to_the_url_that_is_asked_however_the_manifest_is_written() {
        for (container, expected) in [
            (
                "    command:\n    - etcd\n    # - --listen-client-urls=https://127.0.0.1:2379\n    - \
                 --listen-client-urls=https://0.0.0.0:2379\n",
                "https://127.0.0.1:2379",
            ),
            (
                "    command: [etcd, '--listen-client-urls=https://[::1]:2379,https://10.0.0.1:2379']\n",
                "https://[::1]:2379",
            ),
            (
                "    command: [etcd, --listen-client-urls=https://127.0.0.1:1, \
                 --listen-client-urls=https://0.0.0.0:2]\n",
                "https://127.0.0.1:2",
            ),
            (
                "    command: [etcd]\n    args: [--listen-client-urls, \
                 'https://10.0.0.1:2379,https://localhost:2379']\n",
                "https://localhost:2379",
            ),
            (
                "    command:\n    - etcd\n    - >-\n      --listen-client-urls=https://10.0.0.1:2379,\n      \
                 https://127.0.0.1:2379\n",
                "https://127.0.0.1:2379",
            ),
            (
                "    command: [etcd]\n    env: [{name: ETCD_LISTEN_CLIENT_URLS, value: 'http://0.0.0.0:2379'}]\n",
                "http://127.0.0.1:2379",
            ),
            (
                "    command: [etcd, --listen-client-urls=$(URLS)]\n    env: [{name: URLS, value: \
                 'http://10.0.0.1:1,http://127.0.0.1:1'}]\n",
                "http://127.0.0.1:1",
            ),
            ("    command: [etcd, --name=a]\n", "http://localhost:2379"),
        ] {
            let manifest = pod(container);
            let kept = kept_to_loopback(&manifest).unwrap();
            assert_eq!(listens(&kept), [expected], "{kept}");
            assert_eq!(choose_endpoint(&listens(&manifest)).as_deref(), Some(expected));
            assert!(is_kept_to_loopback(kept.as_bytes()) && !is_kept_to_loopback(manifest.as_bytes()));
        }
    }

    #[test]
    fn nothing_else_of_kubeadms_manifest_changes_but_its_patience() {
        for name in of_kubeadm() {
            let path =
                std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/data").join(&name).join("etcd.yaml");
            let manifest = std::fs::read_to_string(path).unwrap();
            let kept = kept_to_loopback(&manifest).unwrap();
            let (before, mut after) = (parse_static_pod(&manifest).unwrap(), parse_static_pod(&kept).unwrap());
            let is_other = |word: &&String| !word.starts_with("--listen-client-urls");
            assert!(
                before.containers[0].words().filter(is_other).eq(after.containers[0].words().filter(is_other)),
                "{name}"
            );
            after.containers[0].command.clone_from(&before.containers[0].command);
            assert_eq!(after, before, "{name}");
            for probe in ["failureThreshold: 360 # instead of: 24\n", "failureThreshold: 90 # instead of: 8\n"] {
                assert!(kept.contains(probe), "{name}: {kept}");
            }
        }
    }

    #[test]
    fn where_clients_cannot_be_kept_off_it_is_said() {
        let both = "    command: [etcd]\n  - name: api\n    command: [kube-apiserver]\n";
        for (container, words) in [
            ("    command: [etcd, --listen-client-urls=https://10.0.0.1:2379]\n", "127.0.0.1"),
            ("    command: [etcd, --listen-client-http-urls=https://10.0.0.1:2379]\n", "--listen-client-http-urls"),
            ("    command: [etcd, --config-file=/etc/etcd.yaml]\n", "a configuration file"),
            ("    command: [sh, -c, etcd --listen-client-urls=http://127.0.0.1:1]\n", "a shell"),
            ("    command: [etcd]\n    env: [{name: ETCD_NAME, value: 1}]\n", "quotes"),
            (
                "    command: [etcd]\n    env: [{name: ETCD_LISTEN_CLIENT_URLS, valueFrom: {fieldRef: {fieldPath: \
                 status.hostIP}}}]\n",
                "set the value directly",
            ),
            ("    command: [etcd]\n    envFrom: [{configMapRef: {name: etcd}}]\n", "set the value directly"),
            (both, "one pod"),
        ] {
            let said = kept_to_loopback(&pod(container)).unwrap_err();
            assert!(said.contains(words), "{words}: {said}");
        }
    }
}
