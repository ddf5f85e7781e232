//! Kublr's services on a master, by the names that this host has for them. Pure.

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KublrUnits {
    /// Kublr's own service: it starts the others, and starts them again.
    pub kublr: String,
    pub kubelet: String,
    pub runtime: String,
    /// What starts that as soon as anybody asks for it.
    pub socket: Option<SocketUnit>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SocketUnit {
    pub name: String,
    /// Whether it listens on a host that has just booted.
    pub is_enabled: bool,
}

/// The three names of a list: of Kublr's own service, of its kubelet, of what runs containers.
pub fn parse_names(list: &str) -> Result<[&str; 3], String> {
    let names: Vec<&str> = list.split(',').map(|name| name.trim().trim_end_matches(".service")).collect();
    match names.as_slice() {
        [kublr, kubelet, runtime] if names.iter().all(|name| !name.is_empty()) => Ok([*kublr, *kubelet, *runtime]),
        _ => Err("specify three service names, for example kublr,kublr-kubelet,docker".to_owned()),
    }
}

/// Finds the units in what `systemctl list-unit-files` prints; they may be written with other capitals there.
pub fn find_units(listing: &str, names: &str) -> Result<KublrUnits, String> {
    let find = |name: &str, kind: &str| {
        let wanted = format!("{name}.{kind}");
        let mut listed = listing.lines().filter_map(|line| {
            let mut words = line.split_whitespace();
            Some((words.next()?, words.next().unwrap_or_default()))
        });
        listed.find(|(unit, _)| unit.eq_ignore_ascii_case(&wanted))
    };
    let service = |name: &str| {
        find(name, "service").map(|(unit, _)| unit.to_owned()).ok_or_else(|| {
            format!("this node has no service {name}: specify the names of Kublr's services with --kublr-services")
        })
    };
    let [kublr, kubelet, runtime] = parse_names(names)?;
    let socket = find(runtime, "socket");
    Ok(KublrUnits {
        kublr: service(kublr)?,
        kubelet: service(kubelet)?,
        runtime: service(runtime)?,
        socket: socket
            .map(|(unit, state)| SocketUnit { name: unit.to_owned(), is_enabled: state.starts_with("enabled") }),
    })
}

impl KublrUnits {
    /// The services, in the order in which they are stopped.
    pub fn services(&self) -> Vec<String> {
        vec![self.kublr.clone(), self.kubelet.clone(), self.runtime.clone()]
    }

    /// What runs containers, and before it what would start it again.
    pub fn with_socket(&self) -> Vec<&str> {
        self.socket.iter().map(|socket| socket.name.as_str()).chain([self.runtime.as_str()]).collect()
    }

    pub fn all(&self) -> Vec<&str> {
        [vec![self.kublr.as_str(), self.kubelet.as_str()], self.with_socket()].concat()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::host::discovery::kublr::SERVICES;

    const LISTING: &str = "docker.service             enabled   enabled\n\
                           docker.socket              enabled   enabled\n\
                           Kublr.service              generated -\n\
                           kublr-kubelet.service      static    -\n\
                           containerd.service         disabled  enabled\n";

    #[test]
    fn services_are_found_however_they_are_written() {
        let units = find_units(LISTING, SERVICES).unwrap();
        assert_eq!(units.services(), ["Kublr.service", "kublr-kubelet.service", "docker.service"]);
        assert_eq!(units.with_socket(), ["docker.socket", "docker.service"], "it would start docker again");
        assert!(units.socket.as_ref().is_some_and(|socket| socket.is_enabled));
        assert_eq!(units.all().len(), 4);
        let told = find_units(LISTING, "kublr, kublr-kubelet.service,containerd").unwrap();
        assert_eq!((told.runtime.as_str(), told.socket), ("containerd.service", None));
    }

    #[test]
    fn a_service_that_is_not_there_is_named() {
        let words = find_units(LISTING, "kublr,kubelet,docker").unwrap_err();
        assert!(words.contains("service kubelet:") && words.contains("--kublr-services"), "{words}");
        for list in ["", "kublr", "a,b,", "a,b,c,d"] {
            assert!(parse_names(list).is_err(), "{list}");
        }
    }
}
