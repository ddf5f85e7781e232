//! A server of the copy: started, watched, and ended with whoever holds it.

use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom};
use std::os::unix::process::ExitStatusExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use lifeboat_master::host::child::child_command;
use rustix::process::Signal;

/// Bytes at the end of a log that are looked through for why a server ended.
const LOG_TAIL: i64 = 64 << 10;
/// What the kernel is told: where memory runs out, this goes first, and no server of the master.
const FIRST_TO_GO: &str = "1000";
/// How an API server refuses flags that it took over from the master's, which is of another version.
const UNKNOWN_SETTING: [&str; 5] =
    ["feature gate", "emulation version", "unknown flag: --", "unknown api groups", "has not been registered"];

/// A server that runs.
#[derive(Debug)]
pub struct CopyServer {
    name: &'static str,
    log: PathBuf,
    child: Child,
}

impl CopyServer {
    /// Starts one in the network of this thread; what it says goes into `log`.
    pub fn start(
        name: &'static str,
        program: &Path,
        log: PathBuf,
        arguments: &mut dyn FnMut(&mut Command),
    ) -> io::Result<Self> {
        let output = File::create(&log)?;
        let mut command = child_command(program);
        arguments(&mut command);
        command.env_clear().stdin(Stdio::null()).stdout(output.try_clone()?).stderr(output);
        let child = command.spawn()?;
        std::fs::write(format!("/proc/{}/oom_score_adj", child.id()), FIRST_TO_GO)?;
        Ok(Self { name, log, child })
    }

    /// That it ended, in words, if it did.
    pub fn end(&mut self) -> Option<String> {
        let status = self.child.try_wait().ok().flatten()?;
        // Its log then ends with whatever it happened to say.
        if status.signal() == Some(Signal::KILL.as_raw()) {
            return Some(format!(
                "{} for the backup's copy was killed, possibly because the host ran out of memory: open the backup \
                 again. If this happens again, use a host with more memory",
                self.name
            ));
        }
        Some(format!("{} exited ({status}): {}", self.name, self.last_words()))
    }

    /// The last complaint in its log.
    pub fn last_words(&self) -> String {
        let read = || -> io::Result<String> {
            let mut file = File::open(&self.log)?;
            let length = i64::try_from(file.metadata()?.len()).unwrap_or(i64::MAX);
            file.seek(SeekFrom::End(-length.min(LOG_TAIL)))?;
            let mut tail = Vec::new();
            file.read_to_end(&mut tail)?;
            Ok(complaint(&String::from_utf8_lossy(&tail)))
        };
        read().unwrap_or_else(|error| error.to_string())
    }
}

impl Drop for CopyServer {
    fn drop(&mut self) {
        // Nothing of the copy is to be kept, so nothing needs a farewell.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// What a log of a server in Go says of why it ended.
fn complaint(log: &str) -> String {
    const HIDDEN: [&str; 2] = ["identity transformer tried to read encrypted data", "no matching prefix found"];
    if HIDDEN.iter().any(|words| log.contains(words)) {
        return "the backup contains objects that are encrypted at rest, and the provided keys cannot decrypt them: \
            pass --encryption-provider-config with the file that the control-plane nodes used at the time of the \
            backup"
            .to_owned();
    }
    let is_complaint = |line: &&str| {
        let is_klog = line.starts_with(['E', 'F']) && line.get(1..5).is_some_and(|date| date.parse::<u16>().is_ok());
        is_klog || ["\"fatal\"", "\"panic\"", "\"error\"", "rror: "].iter().any(|word| line.contains(word))
    };
    let lines = || log.lines().rev().filter(|line| !line.trim().is_empty());
    let fatal = lines().find(|line| line.contains("\"command failed\""));
    if fatal.is_none()
        && let Some((kind, version)) = lines().find_map(unknown_version)
    {
        return format!(
            "the backup contains a {kind} stored as {version}, which this version of Kubernetes cannot read: run \
             `lifeboat backup open` with the --kube-apiserver of the version that wrote the backup"
        );
    }
    let line = fatal.or_else(|| lines().find(is_complaint)).or_else(|| lines().next());
    let line = line.unwrap_or("its log is empty").trim();
    if UNKNOWN_SETTING.iter().any(|words| line.contains(words)) {
        return format!(
            "it does not support a setting that was copied from the API server on this host: open the backup on a host \
             that runs no API server ({line})"
        );
    }
    line.to_owned()
}

/// Kind and API version of a stored object that an API server complains it cannot decode.
fn unknown_version(line: &str) -> Option<(&str, &str)> {
    let (kind, rest) = line.split_once("no kind ")?.1.split_once(" is registered for version ")?;
    let quotes = ['"', '\\'];
    Some((kind.trim_matches(quotes), rest.split(' ').next()?.trim_matches(quotes)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_reason_is_found_among_everything_else() {
        let log = "I1224 07:00:00.1 1 a.go:1] fine\nE1224 07:00:01.1 1 run.go:72] \"command failed\" err=\"unknown \
                   flag\"\nUsage: kube-apiserver\n";
        assert!(complaint(log).ends_with("err=\"unknown flag\""));
        assert_eq!(complaint("I1224 fine\nW1224 less so\n\n"), "W1224 less so");
        assert_eq!(complaint(""), "its log is empty");
        let old = r#"E1224 1 r.go:2] err="no kind \"Job\" is registered for version \"batch/v2\" in scheme""#;
        assert!(complaint(old).contains("a Job stored as batch/v2, which"));
        let encrypted = "E1224 07:00:01.1 1 c.go:1] identity transformer tried to read encrypted data\nI1224 x\n";
        assert!(complaint(encrypted).contains("--encryption-provider-config"));
    }
}
