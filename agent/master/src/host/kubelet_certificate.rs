//! The certificate by which the kubelet speaks to the API server. Reads the kubelet's files, blocking.
//!
//! One that runs goes on when it ends. Started again, it wants another by its bootstrap configuration, which kubeadm
//! removes, and ends at once (kubernetes#98150).

use std::path::{Path, PathBuf};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use jiff::Timestamp;
use serde::Deserialize;

use super::arguments::ServerArguments;
use super::certificate::{parse_not_after, read_not_after};
use super::encoding::read_text_file;
use super::files::HostRoot;
use super::kubelet::kubelet_arguments;
use super::yaml::parse_yaml;

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
struct KubeConfig {
    #[serde(default)]
    current_context: String,
    #[serde(default)]
    contexts: Vec<NamedContext>,
    #[serde(default)]
    users: Vec<NamedUser>,
}

#[derive(Deserialize)]
struct NamedContext {
    name: String,
    context: KubeConfigContext,
}

#[derive(Deserialize)]
struct KubeConfigContext {
    #[serde(default)]
    user: String,
}

#[derive(Deserialize)]
struct NamedUser {
    name: String,
    user: KubeConfigUser,
}

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
struct KubeConfigUser {
    client_certificate: Option<PathBuf>,
    client_certificate_data: Option<String>,
}

/// That the kubelet would end at its next start because its client certificate has ended, in words.
pub fn find_ended_certificate(root: &HostRoot, now: Timestamp) -> Option<String> {
    ended_certificate(root, &kubelet_arguments(root), now)
}

fn ended_certificate(root: &HostRoot, line: &ServerArguments, now: Timestamp) -> Option<String> {
    let (kubeconfig, bootstrap) = (Path::new(line.get("kubeconfig")?), Path::new(line.get("bootstrap-kubeconfig")?));
    if root.resolve(bootstrap).exists() {
        return None;
    }
    let text = read_text_file(&root.resolve(kubeconfig)).ok()?;
    let KubeConfig { current_context, contexts, users } = parse_yaml(&text).ok()?;
    let context = contexts.into_iter().find(|context| context.name == current_context)?.context;
    let user = users.into_iter().find(|user| user.name == context.user)?.user;
    let (place, not_after) = match user {
        // Data counts more than a file (client-go, rest/config.go).
        KubeConfigUser { client_certificate_data: Some(data), .. } => {
            (kubeconfig.to_owned(), parse_not_after(&STANDARD.decode(data.trim()).ok()?).ok()?)
        }
        KubeConfigUser { client_certificate: Some(path), .. } => {
            let path = kubeconfig.parent().unwrap_or(Path::new("/")).join(path);
            let not_after = read_not_after(&root.resolve(&path)).ok()?;
            (path, not_after)
        }
        KubeConfigUser { client_certificate: None, client_certificate_data: None } => return None,
    };
    (not_after < now).then(|| {
        format!(
            "the kubelet's client certificate in {} expired at {not_after}, so the kubelet cannot start: rename \
             {kubeconfig}, create a new one with `kubeadm init phase kubeconfig kubelet`, and restart the kubelet",
            place.display(),
            kubeconfig = kubeconfig.display(),
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::host::certificate::fixtures::ENDED;

    #[test]
    fn a_kubelet_that_could_not_start_again_is_told_by_its_certificate() {
        let home = tempfile::tempdir().unwrap();
        let root = HostRoot::new(home.path());
        let write = |path: &str, text: &str| {
            let path = home.path().join(path);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, text).unwrap();
        };
        let kubeconfig = |user: &str| {
            let text = format!(
                "current-context: c\ncontexts: [{{name: c, context: {{cluster: k, user: u}}}}]\nusers:\n- name: u\n  \
                 user: {{{user}}}\n"
            );
            write("etc/kubernetes/kubelet.conf", &text);
        };
        let line = |flags: &[&str]| ServerArguments::of_line(flags.iter().map(|flag| (*flag).to_owned()));
        let kubeadm = line(&[
            "--bootstrap-kubeconfig=/etc/kubernetes/bootstrap-kubelet.conf",
            "--kubeconfig=/etc/kubernetes/kubelet.conf",
        ]);
        let (before, after) = ("2020-01-02T00:00:00Z".parse().unwrap(), "2026-01-01T00:00:00Z".parse().unwrap());
        assert_eq!(ended_certificate(&root, &kubeadm, after), None, "there is no kubeconfig");
        write("var/lib/kubelet/pki/kubelet-client-current.pem", ENDED);
        kubeconfig("client-certificate: /var/lib/kubelet/pki/kubelet-client-current.pem");
        let words = ended_certificate(&root, &kubeadm, after).unwrap();
        assert!(words.contains("/var/lib/kubelet/pki/kubelet-client-current.pem"), "{words}");
        assert_eq!(ended_certificate(&root, &kubeadm, before), None);
        kubeconfig(&format!("client-certificate-data: {}", STANDARD.encode(ENDED)));
        assert!(ended_certificate(&root, &kubeadm, after).unwrap().contains("in /etc/kubernetes/kubelet.conf"));
        // Without a bootstrap configuration it starts all the same, and with one it gets another certificate later.
        assert_eq!(ended_certificate(&root, &line(&["--kubeconfig=/etc/kubernetes/kubelet.conf"]), after), None);
        write("etc/kubernetes/bootstrap-kubelet.conf", "");
        assert_eq!(ended_certificate(&root, &kubeadm, after), None);
    }
}
