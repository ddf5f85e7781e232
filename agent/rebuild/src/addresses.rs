//! Which addresses in a backup belonged to the lost node and are replaced, and which are virtual and stay. Pure.

use std::collections::BTreeSet;
use std::net::IpAddr;

use lifeboat_master::host::endpoint::address_of;
use lifeboat_master::host::static_pod::{PodContainer, StaticPod, parse_static_pod};
use lifeboat_master::host::variables::EnvValue;
use lifeboat_master::kubeadm::files::HostFiles;
use lifeboat_master::kubeadm::master::KubeadmMaster;
use lifeboat_master::kubeadm::mounts::is_of_kubernetes;

use crate::old_masters::address_in;

/// Tokens carry these values, and are void if they change.
const FLAGS_OF_TOKENS: [&str; 2] = ["service-account-issuer", "api-audiences"];

/// What is known of addresses besides the static pods.
#[derive(Default)]
pub struct AddressEvidence {
    /// Known to be gone with the old control-plane nodes.
    pub lost: Vec<IpAddr>,
    /// Configured for all nodes alike, as the endpoint is.
    pub shared: Vec<IpAddr>,
    /// `--keep-address`.
    pub keep: Vec<IpAddr>,
    /// `--replace-address`.
    pub replace: Vec<IpAddr>,
}

#[derive(Debug, Default, PartialEq, Eq)]
pub struct OldAddresses {
    pub replaced: Vec<IpAddr>,
    /// Virtual addresses. Only etcd stops using them: it starts before whatever manages them.
    pub kept: Vec<IpAddr>,
}

pub fn etcd_addresses(master: &KubeadmMaster) -> Vec<IpAddr> {
    let urls = master.discovery.peer_urls.iter().chain(&master.discovery.advertise_client_urls);
    urls.filter_map(|url| address_in(url)).filter(is_routable).collect()
}

/// The API server's first.
pub fn advertised_addresses(master: &KubeadmMaster) -> Vec<IpAddr> {
    let api_server = master.api_server.arguments.get("advertise-address").and_then(address_of);
    api_server.filter(is_routable).into_iter().chain(etcd_addresses(master)).collect()
}

fn is_routable(address: &IpAddr) -> bool {
    !address.is_loopback() && !address.is_unspecified()
}

/// An advertised address counts as the node's own unless something shows that it is not.
pub fn classify_addresses(old: &KubeadmMaster, files: &HostFiles, evidence: &AddressEvidence) -> OldAddresses {
    let AddressEvidence { lost, shared, keep, replace } = evidence;
    let (etcd, managed) = (etcd_addresses(old), managed_addresses(old, files));
    let in_other_pods: BTreeSet<IpAddr> = other_pods(old).flat_map(|(_, text)| addresses_in(text)).collect();
    let is_virtual = |address: &IpAddr| {
        let is_of_node = etcd.contains(address) || lost.contains(address);
        let seems_virtual = shared.contains(address) || in_other_pods.contains(address);
        keep.contains(address)
            || !replace.contains(address) && (managed.contains(address) || seems_virtual && !is_of_node)
    };
    let all: BTreeSet<IpAddr> = advertised_addresses(old).into_iter().chain(replace.iter().copied()).collect();
    let (kept, replaced) = all.into_iter().partition(is_virtual);
    OldAddresses { replaced, kept }
}

/// The addresses that kube-vip or keepalived is configured to assign.
pub fn managed_addresses(master: &KubeadmMaster, files: &HostFiles) -> BTreeSet<IpAddr> {
    let mut managed = BTreeSet::new();
    for container in kube_vip_containers(master) {
        let variables = ["address", "vip_address"].into_iter().filter_map(|name| variable(&container, name));
        managed.extend(variables.flat_map(addresses_in));
    }
    for file in files.values() {
        let text = String::from_utf8_lossy(&file.content);
        let blocks = text.split("virtual_ipaddress").skip(1).filter_map(|rest| Some(rest.split_once('}')?.0));
        managed.extend(blocks.flat_map(addresses_in));
    }
    managed
}

/// The network interfaces that kube-vip assigns its address to.
pub fn kube_vip_interfaces(master: &KubeadmMaster) -> Vec<String> {
    let containers = kube_vip_containers(master);
    containers.filter_map(|container| variable(&container, "vip_interface").map(str::to_owned)).collect()
}

fn kube_vip_containers(master: &KubeadmMaster) -> impl Iterator<Item = PodContainer> {
    other_pods(master).filter(|(_, text)| text.contains("vip")).flat_map(|(pod, _)| pod.containers)
}

fn variable<'c>(container: &'c PodContainer, name: &str) -> Option<&'c str> {
    match container.env.get(name) {
        Some(EnvValue::Literal(value)) if !value.is_empty() => Some(value),
        Some(_) | None => None,
    }
}

fn other_pods(master: &KubeadmMaster) -> impl Iterator<Item = (StaticPod, &str)> {
    let pods = master.manifests.values().filter_map(|text| Some((parse_static_pod(text).ok()?, text.as_str())));
    pods.filter(|(pod, _)| !is_of_kubernetes(pod))
}

/// The addresses that `replace_addresses` would consider.
pub fn addresses_in(text: &str) -> BTreeSet<IpAddr> {
    let mut found = BTreeSet::new();
    for is_ipv4 in [true, false] {
        map_addresses(text, is_ipv4, |address| {
            found.insert(address);
            None
        });
    }
    found
}

/// Replaces whole addresses: 10.0.0.1 is not in 10.0.0.11.
pub fn replace_addresses(text: &str, old: &[IpAddr], new: IpAddr) -> String {
    map_addresses(text, new.is_ipv4(), |address| old.contains(&address).then_some(new))
}

fn map_addresses(text: &str, is_ipv4: bool, mut replacement: impl FnMut(IpAddr) -> Option<IpAddr>) -> String {
    let is_part = |character: char| character.is_ascii_alphanumeric() || character == if is_ipv4 { '.' } else { ':' };
    let mut replaced = String::with_capacity(text.len());
    for line in text.split_inclusive('\n') {
        let stays = is_flag_of_tokens(line.trim_start_matches([' ', '-', '"', '\'']));
        for piece in line.split_inclusive(|character| !is_part(character)) {
            let (word, separator) = piece.split_at(piece.trim_end_matches(|character| !is_part(character)).len());
            match word.parse().ok().filter(|_| !stays).and_then(&mut replacement) {
                Some(new) => replaced += &format!("{new}{separator}"),
                None => replaced += piece,
            }
        }
    }
    replaced
}

pub fn is_flag_of_tokens(text: &str) -> bool {
    FLAGS_OF_TOKENS.iter().any(|flag| text.starts_with(flag))
}

#[cfg(test)]
pub mod tests {
    use std::net::{Ipv4Addr, SocketAddr};

    use lifeboat_master::kubeadm::files::HostFile;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    pub const NODE: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 0, 0, 11));
    pub const VIP: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 0, 0, 100));

    /// A node at `NODE` whose API server advertises `advertised`, with one more static pod that has these variables.
    pub fn node_advertising(advertised: IpAddr, pod: &str, variables: &str) -> KubeadmMaster {
        let api_server = include_str!("../../tests/data/kubeadm/v1.35/kube-apiserver.yaml");
        let manifests = [
            ("etcd.yaml", include_str!("../../tests/data/kubeadm/v1.35/etcd.yaml").to_owned()),
            ("kube-apiserver.yaml", api_server.replace(&format!("-address={NODE}"), &format!("-address={advertised}"))),
            (
                "other.yaml",
                format!("apiVersion: v1\nkind: Pod\nspec:\n  containers: [{{name: {pod}, env: [{variables}]}}]\n"),
            ),
        ];
        KubeadmMaster::of_manifests(manifests.map(|(name, text)| (name.to_owned(), text)).into()).unwrap()
    }

    fn kept(master: &KubeadmMaster, evidence: &AddressEvidence) -> Vec<IpAddr> {
        classify_addresses(master, &HostFiles::new(), evidence).kept
    }

    #[test]
    fn kube_vips_address_stays_even_if_the_node_reported_it_or_etcd_used_it() {
        let lost = AddressEvidence { lost: vec![NODE, VIP], ..AddressEvidence::default() };
        for address in [VIP, NODE] {
            let master = node_advertising(address, "kube-vip", &format!("{{name: address, value: {address}}}"));
            assert_eq!(kept(&master, &lost), [address]);
        }
    }

    #[test]
    fn keepaliveds_address_stays() {
        let config = format!("unicast_src_ip {NODE}\nvirtual_ipaddress {{\n  {VIP}/24\n}}\nunicast_peer {{ {NODE} }}");
        let files = HostFiles::from([("/etc/keepalived/keepalived.conf".into(), HostFile::private(config))]);
        let found = classify_addresses(&node_advertising(VIP, "a", ""), &files, &AddressEvidence::default());
        assert_eq!(found, OldAddresses { replaced: vec![NODE], kept: vec![VIP] });
    }

    #[test]
    fn a_shared_address_stays_unless_it_was_a_nodes() {
        let shared = AddressEvidence { shared: vec![VIP, NODE], ..AddressEvidence::default() };
        assert_eq!(kept(&node_advertising(VIP, "a", ""), &shared), [VIP]);
        assert!(kept(&node_advertising(NODE, "a", ""), &shared).is_empty());
        assert!(kept(&node_advertising(VIP, "a", ""), &AddressEvidence { lost: vec![VIP], ..shared }).is_empty());
    }

    #[test]
    fn a_second_address_of_the_node_is_replaced_and_flags_overrule_the_evidence() {
        let (plain, none) = (node_advertising(VIP, "a", ""), AddressEvidence::default);
        assert!(kept(&plain, &none()).is_empty());
        assert_eq!(kept(&plain, &AddressEvidence { keep: vec![VIP], ..none() }), [VIP]);
        let named = node_advertising(VIP, "ucarp", &format!("{{name: IP, value: {VIP}}}"));
        assert_eq!(kept(&named, &none()), [VIP]);
        assert!(kept(&named, &AddressEvidence { replace: vec![VIP], ..none() }).is_empty());
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn only_the_very_address_is_replaced(old in 0..30_u8, new: u8, other in 30..=255_u8, is_v6: bool) {
            let address = |last: u8| -> IpAddr {
                if is_v6 { [0x2001, 0xdb8, 0, 0, 0, 0, 0, u16::from(last)].into() } else { [192, 0, 2, last].into() }
            };
            let text = |own: u8| {
                let [own, other, issuer] = [own, other, old].map(|last| SocketAddr::new(address(last), 2379));
                let urls = format!("- --urls=https://{other},https://{own}");
                format!("{urls}\r\n- --service-account-issuer=https://{issuer}\né: {}", own.ip())
            };
            prop_assert_eq!(replace_addresses(&text(old), &[address(old)], address(new)), text(new));
        }
    }
}
