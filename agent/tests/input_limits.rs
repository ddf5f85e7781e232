//! Files that users name by mistake, or paste from elsewhere (docs/reference/input-files.md).
#![allow(clippy::unwrap_used, clippy::panic)]

use std::io::Write;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;

fn start(home: &TempDir, location: &Path) -> Child {
    Command::new(env!("CARGO_BIN_EXE_lifeboat"))
        .args(["backup", "list", "--location"])
        .arg(location)
        .env_clear()
        .env("HOME", home.path())
        .env("LIFEBOAT_HOST_KEYS", home.path().join("host-keys"))
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap()
}

/// The exit code and standard error.
fn finish(child: Child) -> (Option<i32>, String) {
    let output = child.wait_with_output().unwrap();
    (output.status.code(), String::from_utf8_lossy(&output.stderr).into_owned())
}

fn assert_refused(home: &TempDir, location: &Path, cause: &str) {
    let (code, message) = finish(start(home, location));
    assert!(matches!(code, Some(1 | 4)) && message.contains(cause), "{cause}: {code:?} {message}");
    assert!(!message.contains("hush"), "{message}");
}

fn assert_content_refused(home: &TempDir, content: impl AsRef<[u8]>, cause: &str) {
    let location = home.path().join("location.yaml");
    std::fs::write(&location, content).unwrap();
    assert_refused(home, &location, cause);
}

/// The endpoint is never contacted, because every test that uses it fails before.
fn bucket_with(field: &str) -> String {
    format!("spec:\n  s3:\n    bucket: etcd-backups\n    endpoint: https://s3.invalid\n    {field}\n")
}

#[test]
fn files_that_are_not_configuration_are_refused() {
    let home = tempfile::tempdir().unwrap();
    let [zeros, snapshot, fifo] = ["zeros", "etcd.db", "fifo"].map(|name| home.path().join(name));
    std::fs::File::create(&zeros).unwrap().set_len(1 << 30).unwrap();
    let compressed = include_bytes!("../snapshot/tests/data/etcd-3.6-small.db.zst");
    std::fs::write(&snapshot, zstd::decode_all(&compressed[..]).unwrap()).unwrap();
    rustix::fs::mkfifoat(rustix::fs::CWD, &fifo, rustix::fs::Mode::RUSR).unwrap();
    for (path, cause) in
        [(&*zeros, "MiB"), (Path::new("/dev/zero"), "MiB"), (&*snapshot, "etcd snapshot"), (&*fifo, "pipe")]
    {
        assert_refused(&home, path, cause);
        assert_content_refused(&home, bucket_with(&format!("credentialsFile: {}", path.display())), cause);
    }
}

#[test]
fn deep_nesting_and_alias_expansion_are_refused() {
    let home = tempfile::tempdir().unwrap();
    assert_content_refused(&home, format!("a: {}{}", "[".repeat(100_000), "]".repeat(100_000)), "100 levels");
    assert_content_refused(&home, "- ".repeat(100_000), "100 levels");
    let aliases = format!("a: &a [{}]\nb: [{}]\n", "x,".repeat(12_000), "*a,".repeat(8_000));
    assert_content_refused(&home, aliases, "aliases");
}

#[test]
fn damage_from_copying_is_named_with_its_line() {
    let home = tempfile::tempdir().unwrap();
    let location = bucket_with("credentialsSecretRef: {name: s}");
    let secret = "---\nkind: Secret\nmetadata: {name: s}\nstringData:\n  AWS_SECRET_ACCESS_KEY:";
    for (content, cause) in [
        (location.replace("bucket: ", "bucket:\u{a0}"), "line 3 contains a non-breaking"),
        (location.replace("etcd-backups", "“etcd-backups”"), "line 3 contains a typographic"),
        (location.replace("etcd-backups", "etcd-backups\u{200b}"), "line 3 contains an invisible"),
        (format!("```yaml\n{location}```\n"), "line 1 is a Markdown"),
        (format!("$ cat location.yaml\n{location}"), "line 1 is a shell"),
        (format!("{location}{secret}\u{a0}hush\n"), "line 10 contains a non-breaking"),
        (format!("{location}{secret}hush\n"), "Secret \"s\""),
    ] {
        assert_content_refused(&home, content, cause);
    }
}

#[test]
fn a_credentials_file_may_be_in_the_home_directory() {
    let home = tempfile::tempdir().unwrap();
    std::fs::create_dir(home.path().join(".aws")).unwrap();
    let profiles = "[a]\naws_secret_access_key=hush\n[b]\naws_secret_access_key=hush\n";
    std::fs::write(home.path().join(".aws/credentials"), profiles).unwrap();
    assert_content_refused(&home, bucket_with("credentialsFile: ~/.aws/credentials"), "[default]");
}

#[test]
fn a_pipe_gives_the_same_result_as_a_file() {
    let home = tempfile::tempdir().unwrap();
    // The error shows that the content was understood.
    let location =
        format!("\u{feff}spec:\r\n  directory: {{mount: nfs, path: {}/unmounted}}\r\n", home.path().display());
    let utf16: Vec<u8> = location.encode_utf16().flat_map(u16::to_le_bytes).collect();
    assert_content_refused(&home, &utf16, "/unmounted");
    let mut child = start(&home, Path::new("/dev/stdin"));
    child.stdin.take().unwrap().write_all(&utf16).unwrap();
    let (code, message) = finish(child);
    assert!(code == Some(4) && message.contains("/unmounted"), "{code:?} {message}");
}

#[test]
fn a_signal_ends_the_wait_for_a_pipe() {
    let home = tempfile::tempdir().unwrap();
    for signal in [Signal::INT, Signal::TERM] {
        let mut child = start(&home, Path::new("/dev/stdin"));
        let mut writer = child.stdin.take().unwrap();
        // More than a pipe holds, so this returns only after the command has started to read.
        writer.write_all(&vec![b'\n'; 2 << 20]).unwrap();
        kill_process(Pid::from_child(&child), signal).unwrap();
        let (code, message) = finish(child);
        assert!(matches!(code, Some(1 | 4)) && message.contains("interrupted"), "{code:?} {message}");
    }
}
