//! Which version of etcd's tools makes new data of a file. Pure.

use lifeboat_master::host::tools::EtcdMinorVersion;

pub fn decide_tool(
    file: Option<EtcdMinorVersion>,
    server: Option<EtcdMinorVersion>,
) -> Result<EtcdMinorVersion, String> {
    let tool = match (file, server) {
        (None, None) => {
            return Err(
                "the etcd version to restore for cannot be determined from the snapshot or from this node: pass \
                 --etcd-version"
                    .to_owned(),
            );
        }
        (Some(only), None) | (None, Some(only)) => only,
        (Some(file), Some(server)) if server == file || server == file.next() => server,
        (Some(file), Some(server)) if server < file => {
            return Err(format!(
                "the snapshot is from etcd {file}, but this node runs etcd {server}, which cannot read data from a \
                 newer version: upgrade to etcd {file} first"
            ));
        }
        (Some(file), Some(server)) => {
            return Err(format!(
                "the snapshot is from etcd {file}, but this node runs etcd {server}. etcd can only read data from its \
                 own minor version and the previous one, so run etcd {} first",
                file.next()
            ));
        }
    };
    if tool < EtcdMinorVersion::OLDEST {
        return Err(format!(
            "etcd {tool} is older than {}, the oldest version that Lifeboat can restore",
            EtcdMinorVersion::OLDEST
        ));
    }
    Ok(tool)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn minor(text: &str) -> Option<EtcdMinorVersion> {
        EtcdMinorVersion::parse(text)
    }

    #[test]
    fn tools_are_those_of_the_server_and_never_older_than_the_data() {
        assert_eq!(decide_tool(minor("3.5"), minor("3.6")), Ok(minor("3.6").unwrap()));
        assert_eq!(decide_tool(minor("3.7"), minor("3.7")), Ok(minor("3.7").unwrap()));
        assert_eq!(decide_tool(minor("3.5"), None), Ok(minor("3.5").unwrap()));
        assert_eq!(decide_tool(None, minor("3.6")), Ok(minor("3.6").unwrap()));
        for (file, server, words) in [
            (minor("3.6"), minor("3.5"), "upgrade to etcd 3.6 first"),
            (minor("3.5"), minor("3.7"), "run etcd 3.6 first"),
            (minor("3.4"), minor("3.4"), "oldest"),
            (None, None, "--etcd-version"),
        ] {
            let said = decide_tool(file, server).unwrap_err();
            assert!(said.contains(words), "{said}");
        }
    }
}
