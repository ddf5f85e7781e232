//! Which version of etcd's tools makes new data of a file. Pure.

use lifeboat_master::host::tools::EtcdMinorVersion;

pub fn decide_tool(
    file: Option<EtcdMinorVersion>,
    server: Option<EtcdMinorVersion>,
) -> Result<EtcdMinorVersion, String> {
    let tool = match (file, server) {
        (None, None) => {
            return Err(
                "neither the file nor this master shows which version of etcd to restore for: pass --etcd-version"
                    .to_owned(),
            );
        }
        (Some(only), None) | (None, Some(only)) => only,
        (Some(file), Some(server)) if server == file || server == file.next() => server,
        (Some(file), Some(server)) if server < file => {
            return Err(format!(
                "the file is of etcd {file} and this master runs etcd {server}, which cannot read newer data: run \
                 etcd {file} first"
            ));
        }
        (Some(file), Some(server)) => {
            return Err(format!(
                "the file is of etcd {file} and this master runs etcd {server}: etcd only reads data of its own minor \
                 version and of the one before, so run etcd {} first",
                file.next()
            ));
        }
    };
    if tool < EtcdMinorVersion::OLDEST {
        return Err(format!(
            "etcd {tool} is older than {}, the oldest that lifeboat restores",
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
            (minor("3.6"), minor("3.5"), "run etcd 3.6 first"),
            (minor("3.5"), minor("3.7"), "run etcd 3.6 first"),
            (minor("3.4"), minor("3.4"), "oldest"),
            (None, None, "--etcd-version"),
        ] {
            let said = decide_tool(file, server).unwrap_err();
            assert!(said.contains(words), "{said}");
        }
    }
}
