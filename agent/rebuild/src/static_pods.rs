//! An old master's static pods, for a new machine. What people changed in them by hand stays. Pure.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};

use lifeboat_master::host::endpoint::{address_of, host_and_port};
use lifeboat_master::host::pod_document::PodDocument;
use lifeboat_master::host::static_pod::parse_static_pod;
use lifeboat_master::kubeadm::master::KubeadmMaster;

use crate::addresses::{OldAddresses, replace_addresses};
use crate::plan::MachineIdentity;

/// The URL of a list's first one at another address.
pub fn url_at(urls: &[String], address: IpAddr, default_port: u16) -> String {
    let port = urls.first().and_then(|url| host_and_port(url)).map_or(default_port, |(_, port)| port);
    format!("https://{}", SocketAddr::new(address, port))
}

/// etcd is told that it is alone and has been a member before: without data it then fails, and begins no empty cluster.
pub fn move_manifests(
    old: &KubeadmMaster,
    machine: &MachineIdentity,
    OldAddresses { replaced, kept }: &OldAddresses,
) -> Result<BTreeMap<String, String>, String> {
    let addresses = [&replaced[..], kept].concat();
    if let Some(address) = addresses.iter().find(|address| address.is_ipv4() != machine.address.is_ipv4()) {
        return Err(format!(
            "the old control-plane node had the address {address}, but {} is in a different IP family: use --address \
             with an address of the same family",
            machine.address
        ));
    }
    let peer_url = url_at(&old.discovery.peer_urls, machine.address, 2380);
    let client_url = url_at(&old.discovery.advertise_client_urls, machine.address, 2379);
    let mut manifests = BTreeMap::new();
    for (file, text) in old.manifests.iter().filter(|(file, text)| !is_copy(old, file, text)) {
        let mut text =
            replace_addresses(text, if *file == old.etcd.file { &addresses } else { replaced }, machine.address);
        if *file == old.etcd.file {
            // The supervisor is a program of the host, which a bare machine lacks.
            let mut pod = PodDocument::parse(&text).map_err(|error| error.to_string())?;
            pod.bypass_supervisor();
            text = with_flags(
                &pod.to_text(),
                "etcd",
                &[
                    ("name", Some(&machine.name)),
                    ("advertise-client-urls", Some(&client_url)),
                    ("initial-advertise-peer-urls", Some(&peer_url)),
                    ("initial-cluster", Some(&format!("{}={peer_url}", machine.name))),
                    ("initial-cluster-state", Some("existing")),
                    ("force-new-cluster", None),
                ],
            )?;
        } else if *file == old.api_server.file {
            if old.discovery.is_api_server_loopback == Some(false) {
                text = with_flags(&text, "kube-apiserver", &[("etcd-servers", Some(&client_url))])?;
            }
            // The kubelet and the rebuild reach the API server at this machine's address.
            if old
                .api_server
                .arguments
                .get("bind-address")
                .and_then(address_of)
                .is_some_and(|bound| kept.contains(&bound))
            {
                text = with_flags(&text, "kube-apiserver", &[("bind-address", None)])?;
            }
            if let Some(name) = &old.discovery.name {
                text = replace_variables(&text, name, &machine.name);
            }
        } else if let Some(name) = &old.discovery.name {
            text = replace_variables(&text, name, &machine.name);
        }
        manifests.insert(file.clone(), text);
    }
    Ok(manifests)
}

/// A file such as `etcd.yaml.bak`, which would start a second pod with the old flags.
fn is_copy(master: &KubeadmMaster, file: &str, text: &str) -> bool {
    let originals = [&master.etcd, &master.api_server];
    parse_static_pod(text)
        .is_ok_and(|pod| originals.iter().any(|server| server.pod.name == pod.name && server.file != file))
}

/// `None` takes a flag away.
pub fn with_flags(manifest: &str, program: &str, flags: &[(&str, Option<&str>)]) -> Result<String, String> {
    let mut pod = PodDocument::parse(manifest).map_err(|error| error.to_string())?;
    for (flag, value) in flags {
        pod.overrule(program, flag, *value);
    }
    Ok(pod.to_text())
}

/// Variables that are the old master's name, as kube-vip's identity in its election.
fn replace_variables(manifest: &str, old: &str, new: &str) -> String {
    let is_name =
        |line: &str| line.trim().strip_prefix("value: ").is_some_and(|value| value.trim_matches(['"', '\'']) == old);
    let replace = |line: &str| match line.rsplit_once(old).filter(|_| is_name(line)) {
        Some((before, after)) => format!("{before}{new}{after}"),
        None => line.to_owned(),
    };
    manifest.split_inclusive('\n').map(replace).collect()
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use lifeboat_master::host::files::{HostRoot, read_facts};
    use lifeboat_master::kubeadm::files::HostFiles;

    use super::*;
    use crate::addresses::tests::{NODE, VIP, node_advertising};
    use crate::addresses::{AddressEvidence, advertised_addresses, classify_addresses};
    use crate::changes::manifest_changes;

    #[test]
    fn static_pods_of_every_kubeadm_move_to_a_new_machine() {
        let samples = Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/data/kubeadm").read_dir().unwrap();
        let samples: Vec<_> = samples.map(|entry| entry.unwrap().path()).filter(|path| path.is_dir()).collect();
        assert!(samples.len() > 10);
        for sample in samples {
            let mut manifests = read_facts(&HostRoot::default(), Some(&sample)).manifests;
            manifests.insert("etcd.yaml.bak".into(), manifests["etcd.yaml"].clone());
            let old = KubeadmMaster::of_manifests(manifests).unwrap();
            let address = if advertised_addresses(&old)[0].is_ipv4() { "198.51.100.7" } else { "2001:db8::7" };
            let machine = MachineIdentity { name: "new".into(), address: address.parse().unwrap() };
            let addresses = classify_addresses(&old, &HostFiles::new(), &AddressEvidence::default());
            let new = KubeadmMaster::of_manifests(move_manifests(&old, &machine, &addresses).unwrap()).unwrap();
            assert_eq!(advertised_addresses(&new), [machine.address; 3], "{sample:?}");
            assert_eq!(new.discovery.initial_cluster, [format!("new={}", new.discovery.peer_urls[0])]);
            assert_eq!((new.discovery.quota, new.discovery.is_supervised), (old.discovery.quota, false));
            assert_eq!(new.manifests.keys().collect::<Vec<_>>(), ["etcd.yaml", "kube-apiserver.yaml"]);
            assert!(
                new.manifests.values().all(|text| !text.contains(&advertised_addresses(&old)[0].to_string())),
                "{sample:?}"
            );
        }
    }

    #[test]
    fn a_variable_that_names_the_master_names_the_new_one() {
        let variables = |name| format!("- name: a\n  value: \"{name}\"\n- name: peers\n  value: a,b\n");
        assert_eq!(replace_variables(&variables("a"), "a", "new"), variables("new"));
    }

    #[test]
    fn a_virtual_address_stays_in_the_api_server_and_in_kube_vip_and_every_rewrite_is_listed() {
        let old = node_advertising(VIP, "kube-vip", &format!("{{name: address, value: {VIP}}}"));
        let machine = MachineIdentity { name: "new".into(), address: [10, 0, 0, 7].into() };
        let new = move_manifests(&old, &machine, &OldAddresses { replaced: vec![NODE], kept: vec![VIP] }).unwrap();
        assert_eq!(new["other.yaml"], old.manifests["other.yaml"]);
        assert!(new["kube-apiserver.yaml"].contains(&format!("--advertise-address={VIP}\n")));
        let changes = manifest_changes(&old.manifests, &new);
        assert_eq!(
            changes.iter().map(|change| &change.subject).collect::<Vec<_>>(),
            ["etcd.yaml", "kube-apiserver.yaml"]
        );
        assert!(
            changes[1].lines.contains(&"livenessProbe.httpGet.host: 10.0.0.11 -> 10.0.0.7".to_owned()),
            "{changes:?}"
        );
    }

    #[test]
    fn etcd_leaves_a_virtual_address_that_the_other_pods_keep() {
        let old = node_advertising(NODE, "kube-vip", &format!("{{name: address, value: {NODE}}}"));
        let machine = MachineIdentity { name: "new".into(), address: [10, 0, 0, 7].into() };
        let new = move_manifests(&old, &machine, &OldAddresses { replaced: vec![], kept: vec![NODE] }).unwrap();
        assert!(!new["etcd.yaml"].contains(&NODE.to_string()));
        assert!(["other.yaml", "kube-apiserver.yaml"].iter().all(|file| new[*file] == old.manifests[*file]));
    }
}
