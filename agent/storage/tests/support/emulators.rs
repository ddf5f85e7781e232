//! Azurite and fake-gcs-server, as `hack/clouds.sh` brings them. Shared with the tests of whole masters, which start
//! them elsewhere.

#![allow(dead_code, reason = "each test file uses a part of it")]

use std::path::{Path, PathBuf};
use std::process::Command;

/// The account that Azurite knows.
pub const ACCOUNT: &str = "lifeboattest";
/// Its key: base64 of "a secret that nobody may see".
pub const ACCOUNT_KEY: &str = "YSBzZWNyZXQgdGhhdCBub2JvZHkgbWF5IHNlZQ==";
/// Variables that Azurite needs.
pub const ACCOUNTS: (&str, &str) = ("AZURITE_ACCOUNTS", "lifeboattest:YSBzZWNyZXQgdGhhdCBub2JvZHkgbWF5IHNlZQ==");
pub const CONTAINER: &str = "backups";

/// Where both are. `LIFEBOAT_CLOUDS` says so where that is elsewhere.
pub fn directory(workspace: &Path) -> PathBuf {
    std::env::var_os("LIFEBOAT_CLOUDS").map_or_else(|| workspace.join("target/clouds"), PathBuf::from)
}

/// What starts Azurite on an address. It would tell its makers of each start, if it could reach them.
pub fn azurite(directory: &Path, host: &str, port: u16, data: &Path) -> Vec<String> {
    let program = directory.join("node_modules/azurite/dist/src/blob/main.js");
    assert!(program.exists(), "{} is missing: run hack/clouds.sh", program.display());
    let (program, port, data) = (program.display().to_string(), port.to_string(), data.display().to_string());
    let line = ["node", &program, "--disableTelemetry", "--silent", "--blobHost", host, "--blobPort", &port];
    line.into_iter().chain(["--location", &data]).map(str::to_owned).collect()
}

/// What starts fake-gcs-server on an address.
pub fn google(directory: &Path, host: &str, port: u16) -> Vec<String> {
    let program = directory.join("bin/fake-gcs-server");
    assert!(program.exists(), "{} is missing: run hack/clouds.sh", program.display());
    let (program, port) = (program.display().to_string(), port.to_string());
    let line = [&program, "-scheme", "http", "-host", host, "-port", &port, "-log-level", "error"];
    line.into_iter().chain(["-backend", "memory"]).map(str::to_owned).collect()
}

/// Makes the bucket at Google's emulator.
pub fn make_bucket(endpoint: &str) -> Result<(), String> {
    let url = format!("{endpoint}/storage/v1/b");
    let mut command = Command::new("curl");
    command.args([
        "--silent",
        "--show-error",
        "--fail",
        "--noproxy",
        "*",
        "--header",
        "Content-Type: application/json",
    ]);
    finish(command.args(["--data", &format!(r#"{{"name": "{CONTAINER}"}}"#), &url]))
}

fn finish(command: &mut Command) -> Result<(), String> {
    let made = command.output().map_err(|error| error.to_string())?;
    if made.status.success() { Ok(()) } else { Err(String::from_utf8_lossy(&made.stderr).into_owned()) }
}

/// Makes the container by stock clients; `endpoint` ends in the account.
pub fn make_container(endpoint: &str) -> Result<(), String> {
    let script = r#"
        date=$(LC_ALL=C date -u '+%a, %d %b %Y %H:%M:%S GMT')
        key=$(printf %s "$KEY" | base64 -d | od -An -v -tx1 | tr -d ' \n')
        signed=$(printf \
          'PUT\n\n\n\n\n\n\n\n\n\n\n\nx-ms-date:%s\nx-ms-version:2021-12-02\n/%s/%s/%s\nrestype:container' \
          "$date" "$ACCOUNT" "$ACCOUNT" "$CONTAINER" |
          openssl dgst -sha256 -mac HMAC -macopt "hexkey:$key" -binary | base64)
        curl --silent --show-error --fail --noproxy '*' --request PUT --header "x-ms-date: $date" \
          --header 'x-ms-version: 2021-12-02' \
          --header "Authorization: SharedKey $ACCOUNT:$signed" --header 'Content-Length: 0' \
          "$ENDPOINT/$CONTAINER?restype=container"
    "#;
    let mut command = Command::new("bash");
    command.args(["-euo", "pipefail", "-c", script]).env("ENDPOINT", endpoint);
    finish(command.env("ACCOUNT", ACCOUNT).env("KEY", ACCOUNT_KEY).env("CONTAINER", CONTAINER))
}
