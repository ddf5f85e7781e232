//! The configuration that kubeadm's phases get: the cluster's own, with this machine's name and address. Pure.

use std::net::IpAddr;
use std::path::Path;

use lifeboat_cli::input::find_paste_error;
use lifeboat_master::host::kubelet::DEFAULT_MANIFEST_DIR;
use lifeboat_master::host::yaml::yaml_documents;
use lifeboat_master::kubeadm::stored::StoredTaint;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::addresses::replace_addresses;
use crate::changes::flatten;
use crate::plan::MachineIdentity;

#[derive(Clone, Serialize, Deserialize)]
pub struct KubeadmConfig {
    init: Value,
    cluster: Value,
    kubelet: Value,
}

impl KubeadmConfig {
    /// Of each kind, the first document in these texts counts.
    pub fn parse<'t>(texts: impl IntoIterator<Item = &'t str>) -> Result<Self, String> {
        let mut documents: Vec<Value> = Vec::new();
        for text in texts {
            let parsed: Result<Vec<Value>, _> =
                yaml_documents(text).and_then(|all| all.map(Value::deserialize).collect());
            documents.extend(parsed.map_err(|error| {
                let cause = find_paste_error(text).unwrap_or_else(|| error.to_string());
                format!("the kubeadm configuration is not valid YAML: {cause}")
            })?);
        }
        let find = |kind: &str| documents.iter().find(|document| document["kind"] == kind).cloned();
        let cluster = find("ClusterConfiguration").ok_or(
            "the backup has no readable ConfigMap kubeadm-config. If ConfigMaps are encrypted at rest, add \
             --encryption-provider-config. Otherwise, provide the cluster's ClusterConfiguration with --kubeadm-config",
        )?;
        if cluster["etcd"]["external"].is_object() {
            return Err("the cluster uses an external etcd (etcd.external), which does not run on the control-plane \
                        nodes: restore it with etcd's own tools"
                .into());
        }
        let or_empty =
            |kind, version: &Value| find(kind).unwrap_or_else(|| json!({"apiVersion": version, "kind": kind}));
        Ok(Self {
            init: or_empty("InitConfiguration", &cluster["apiVersion"]),
            kubelet: or_empty("KubeletConfiguration", &json!("kubelet.config.k8s.io/v1beta1")),
            cluster,
        })
    }

    pub fn cluster_name(&self) -> &str {
        self.cluster["clusterName"].as_str().unwrap_or("kubernetes")
    }

    pub fn version(&self) -> &str {
        self.cluster["kubernetesVersion"].as_str().unwrap_or_default()
    }

    pub const fn cluster(&self) -> &Value {
        &self.cluster
    }

    pub const fn kubelet(&self) -> &Value {
        &self.kubelet
    }

    /// Refuses a kubeadm of another minor version than the cluster: it would write another kubelet configuration.
    ///
    /// kubeadm-config and the API server's `image` disagree during an upgrade, and after a backup from before an
    /// upgrade was restored. Then either minor version is accepted, with a warning.
    pub fn settle_version(&mut self, kubeadm: &str, image: Option<&str>) -> Result<Option<String>, String> {
        let configured = self.version().to_owned();
        // kubeadm writes the `+` of a version as `_` in a tag.
        let tag = image.and_then(|image| Some(image.split('@').next()?.rsplit_once(':')?.1.replace('_', "+")));
        let running =
            tag.filter(|tag| minor_version(tag).is_some_and(|minor| Some(minor) != minor_version(&configured)));
        let fits = |version: &str| minor_version(version) == minor_version(kubeadm);
        match &running {
            Some(running) if fits(running) => self.cluster["kubernetesVersion"] = json!(running),
            Some(_) | None if fits(&configured) => {}
            Some(_) | None => {
                let cluster = running.unwrap_or(configured);
                return Err(format!(
                    "the cluster runs Kubernetes {cluster}, but this machine has kubeadm {kubeadm}: install version \
                     {cluster} of kubeadm and the kubelet"
                ));
            }
        }
        Ok(running.map(|running| {
            format!(
                "kubeadm-config specifies Kubernetes {configured}, but the API server in the backup is {running}, and \
                 the rebuild keeps that version. After the rebuild, finish the upgrade or correct kubernetesVersion in \
                 that ConfigMap"
            )
        }))
    }

    /// Since 1.29, admin.conf has its permissions from a binding, and super-admin.conf needs none.
    pub fn has_super_admin(&self) -> bool {
        minor_version(self.version()) >= Some((1, 29))
    }

    /// The address that all API servers advertise, if one is configured.
    pub fn shared_advertise_address(&self) -> Option<IpAddr> {
        flatten(&self.cluster["apiServer"]).get("extraArgs.advertise-address")?.last()?.parse().ok()
    }

    /// `flag` is the value of `--fail-swap-on` in this machine's service.
    pub fn kubelet_fails_on_swap(&self, flag: Option<&str>) -> bool {
        let flag = flag.or(self.kubelet_flag("fail-swap-on"));
        flag.map_or(self.kubelet["failSwapOn"] != false, |value| !value.eq_ignore_ascii_case("false"))
    }

    pub fn replace_kubelet_addresses(&mut self, old: &[IpAddr], new: IpAddr) {
        if let Ok(replaced) = serde_json::from_str(&replace_addresses(&self.kubelet.to_string(), old, new)) {
            self.kubelet = replaced;
        }
    }

    /// Just enough for kubeadm to issue a certificate in `pki`. Without an address, kubeadm looks for the default
    /// route, and without a version it asks the internet.
    pub fn for_certificates(pki: &Path, machine: &MachineIdentity, kubeadm: &str) -> Self {
        let version =
            if minor_version(kubeadm) < Some((1, 31)) { "kubeadm.k8s.io/v1beta3" } else { "kubeadm.k8s.io/v1beta4" };
        Self {
            init: json!({
                "apiVersion": version,
                "kind": "InitConfiguration",
                "localAPIEndpoint": {"advertiseAddress": machine.address},
                // The socket is not used. If none is set, kubeadm fails on a machine with two runtimes.
                "nodeRegistration": {"name": machine.name, "criSocket": "unix:///run/containerd/containerd.sock"},
            }),
            cluster: json!({
                "apiVersion": version,
                "kind": "ClusterConfiguration",
                "kubernetesVersion": kubeadm,
                "certificatesDir": pki.to_string_lossy(),
            }),
            kubelet: json!({"apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration"}),
        }
    }

    /// None in a cluster that is reached at its only master.
    pub fn endpoint(&self) -> Option<&str> {
        self.cluster["controlPlaneEndpoint"].as_str().filter(|endpoint| !endpoint.is_empty())
    }

    /// kubeadm's default is that it does.
    pub fn kubelet_rotates_certificates(&self) -> bool {
        self.kubelet["rotateCertificates"] != false
    }

    pub fn set_endpoint(&mut self, endpoint: &str) {
        self.cluster["controlPlaneEndpoint"] = json!(endpoint);
    }

    /// Makes the API server's certificate good for these names and addresses too.
    pub fn certify<'n>(&mut self, names: impl IntoIterator<Item = &'n str>) {
        for name in names {
            add_to_list(field(&mut self.cluster, &["apiServer", "certSANs"]), json!(name));
        }
    }

    /// Files of the old machine that the kubelet would miss, and for which it has defaults. Gives warnings.
    pub fn drop_missing_kubelet_files(&mut self, exists: impl Fn(&Path) -> bool) -> Vec<String> {
        let Some(settings) = self.kubelet.as_object_mut() else { return Vec::new() };
        let dropped = ["tlsCertFile", "tlsPrivateKeyFile", "resolvConf"].into_iter().filter_map(|name| {
            settings.get(name)?.as_str().filter(|path| !path.is_empty() && !exists(Path::new(path)))?;
            Some(format!(
                "{} does not exist on this machine, so the kubelet will use the default for {name}",
                settings.remove(name)?
            ))
        });
        dropped.collect()
    }

    pub fn set_machine(&mut self, machine: &MachineIdentity, api_port: Option<u16>, taints: &[StoredTaint]) {
        *field(&mut self.init, &["nodeRegistration", "name"]) = json!(machine.name);
        *field(&mut self.init, &["localAPIEndpoint", "advertiseAddress"]) = json!(machine.address);
        if let Some(port) = api_port {
            *field(&mut self.init, &["localAPIEndpoint", "bindPort"]) = json!(port);
        }
        // From the first moment: the restored cluster has pods that wait for a node.
        self.kubelet["registerWithTaints"] = json!(taints);
        self.kubelet["staticPodPath"] = json!(DEFAULT_MANIFEST_DIR);
        if let Some(settings) = self.kubelet.as_object_mut() {
            settings.remove("providerID");
        }
    }

    /// Else the kubelet takes the address of the default route. A `node-ip` that people gave stays.
    pub fn set_node_address(&mut self, machine: &MachineIdentity) {
        let is_map = self.init["apiVersion"] == "kubeadm.k8s.io/v1beta3";
        let is_given = self.kubelet_flag("node-ip").is_some();
        let flags = field(&mut self.init, &["nodeRegistration", "kubeletExtraArgs"]);
        match (is_given, is_map) {
            (true, _) => {}
            (false, true) => *field(flags, &["node-ip"]) = json!(machine.address),
            (false, false) => add_to_list(flags, json!({"name": "node-ip", "value": machine.address})),
        }
    }

    /// Refuses a file that was written for another machine, as the first master's is when it is copied to the others.
    /// `taken_ids` are the provider ids of the running masters.
    pub fn check_machine(
        &self,
        name: &str,
        is_own: impl Fn(&IpAddr) -> bool,
        taken_ids: &[&str],
    ) -> Result<(), String> {
        let has_foreign_address = |value: &str| {
            let mut addresses = value.split(',').filter_map(|address| address.trim().parse::<IpAddr>().ok());
            addresses.any(|address| !address.is_unspecified() && !is_own(&address))
        };
        let refuse_if = |flag: &str, is_foreign: &dyn Fn(&str) -> bool| match self.kubelet_flag(flag) {
            Some(value) if !value.is_empty() && is_foreign(value) => Err(format!(
                "the --kubeadm-config file sets {flag}={value} for the kubelet, but that value does not belong to this \
                 machine: correct the file on this machine"
            )),
            Some(_) | None => Ok(()),
        };
        refuse_if("node-ip", &has_foreign_address)?;
        refuse_if("provider-id", &|id| taken_ids.contains(&id))?;
        refuse_if("hostname-override", &|other| !other.eq_ignore_ascii_case(name))
    }

    /// A map up to v1beta3, a list since.
    pub fn kubelet_flag(&self, name: &str) -> Option<&str> {
        let flags = &self.init["nodeRegistration"]["kubeletExtraArgs"];
        let listed = flags.as_array().and_then(|flags| flags.iter().rfind(|flag| flag["name"] == name));
        listed.map_or(&flags[name], |flag| &flag["value"]).as_str()
    }

    /// JSON is YAML, and leaves no doubt whether `on` or `0755` is text.
    pub fn to_text(&self) -> String {
        format!("---\n{}\n---\n{}\n---\n{}\n", self.init, self.cluster, self.kubelet)
    }
}

fn minor_version(version: &str) -> Option<(u32, u32)> {
    let mut numbers = version.trim_start_matches('v').split('.').map(str::parse::<u32>);
    Some((numbers.next()?.ok()?, numbers.next()?.ok()?))
}

/// The field at this path, with the maps on the way made where they are none.
fn field<'v>(value: &'v mut Value, path: &[&str]) -> &'v mut Value {
    path.iter().fold(value, |value, name| {
        if !value.is_object() {
            *value = json!({});
        }
        &mut value[*name]
    })
}

fn add_to_list(list: &mut Value, item: Value) {
    match list.as_array_mut() {
        Some(items) if items.contains(&item) => {}
        Some(items) => items.push(item),
        None => *list = json!([item]),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cluster(version: &str, more: &str) -> String {
        format!("apiVersion: kubeadm.k8s.io/{version}\nkind: ClusterConfiguration\n{more}")
    }

    #[test]
    fn the_kubelet_gets_its_address_in_the_form_of_each_version() {
        let machine = MachineIdentity { name: "new".into(), address: [192, 0, 2, 1].into() };
        let forms = [
            ("v1beta3", json!({"node-ip": "192.0.2.1"})),
            ("v1beta4", json!([{"name": "node-ip", "value": "192.0.2.1"}])),
        ];
        for (version, flags) in forms {
            let mut config = KubeadmConfig::parse([cluster(version, "").as_str()]).unwrap();
            config.set_node_address(&machine);
            config.set_node_address(&MachineIdentity { address: [192, 0, 2, 2].into(), ..machine.clone() });
            assert_eq!(config.init["nodeRegistration"]["kubeletExtraArgs"], flags);
        }
    }

    #[test]
    fn kubelet_flags_of_another_machine_are_refused() {
        for (flag, own, foreign) in [
            ("node-ip", "192.0.2.2,::", "192.0.2.2,2001:db8::1"),
            ("provider-id", "aws:///i-2", "aws:///i-1"),
            ("hostname-override", "Second", "first"),
        ] {
            for (value, is_own) in [(own, true), (foreign, false)] {
                for flags in [json!({flag: value}), json!([{"name": flag, "value": value}])] {
                    let init = json!({"kind": "InitConfiguration", "nodeRegistration": {"kubeletExtraArgs": flags}});
                    let config = KubeadmConfig::parse([init.to_string().as_str(), &cluster("v1beta4", "")]).unwrap();
                    let checked = config.check_machine("second", IpAddr::is_ipv4, &["aws:///i-1"]);
                    assert_eq!(checked.is_ok(), is_own, "{init}");
                }
            }
        }
    }

    #[test]
    fn kubeadm_must_have_the_minor_version_of_the_api_server_or_of_kubeadm_config() {
        let settle = |kubeadm: &str, tag: &str| {
            let mut config = KubeadmConfig::parse([cluster("v1beta4", "kubernetesVersion: v1.33.5").as_str()]).unwrap();
            let warning = config.settle_version(kubeadm, Some(&format!("registry:5000/kube-apiserver{tag}"))).ok()?;
            Some((config.version().to_owned(), warning.is_some()))
        };
        assert_eq!(settle("v1.33.12", ":v1.33.6"), Some(("v1.33.5".into(), false)));
        assert_eq!(settle("v1.33.12", "@sha256:00"), Some(("v1.33.5".into(), false)));
        assert_eq!(settle("v1.34.12", ":v1.34.3_vendor.1"), Some(("v1.34.3+vendor.1".into(), true)));
        assert_eq!(settle("v1.33.12", ":v1.34.3"), Some(("v1.33.5".into(), true)));
        assert_eq!(settle("v1.34.12", ":v1.33.5"), None);
    }

    #[test]
    fn a_flag_overrules_fail_swap_on_of_the_configuration() {
        let kubelet = "kind: KubeletConfiguration\nfailSwapOn: false";
        let allowing = KubeadmConfig::parse([cluster("v1beta4", "").as_str(), kubelet]).unwrap();
        assert!(!allowing.kubelet_fails_on_swap(None) && allowing.kubelet_fails_on_swap(Some("true")));
        let default = KubeadmConfig::parse([cluster("v1beta4", "").as_str()]).unwrap();
        assert!(default.kubelet_fails_on_swap(None) && !default.kubelet_fails_on_swap(Some("false")));
    }

    #[test]
    fn what_people_give_wins_over_the_backup() {
        let given = format!("\u{feff}# notes\n---\n{}\n---\n", cluster("v1beta4", "clusterName: given"));
        let config = KubeadmConfig::parse([given.as_str(), &cluster("v1beta4", "clusterName: stored")]).unwrap();
        assert_eq!(config.cluster_name(), "given");
    }

    #[test]
    fn a_cluster_that_cannot_be_rebuilt_is_refused_with_the_cause() {
        let external = cluster("v1beta4", "etcd: {external: {}}");
        for (text, words) in [("", "--kubeadm-config"), ("a: [", "not valid YAML"), (&external, "etcd.external")] {
            assert!(KubeadmConfig::parse([text]).err().unwrap().contains(words), "{text}");
        }
    }
}
