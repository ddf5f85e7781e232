//! A server of the copy: started, watched, and ended with whoever holds it.

use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};

use lifeboat_master::host::child::child_command;

/// Bytes at the end of a log that are looked through for why a server ended.
const LOG_TAIL: i64 = 64 << 10;
/// What the kernel is told: where memory runs out, this goes first, and no server of the master.
const FIRST_TO_GO: &str = "1000";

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
        Some(format!("{} ended ({}): {}", self.name, ending(status), self.last_words()))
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

fn ending(status: ExitStatus) -> String {
    use std::os::unix::process::ExitStatusExt;
    match status.signal() {
        Some(9) => "killed, as programs are when memory runs out".to_owned(),
        Some(_) | None => status.to_string(),
    }
}

/// What a log of a server in Go says of why it ended.
fn complaint(log: &str) -> String {
    const HIDDEN: [&str; 2] = ["identity transformer tried to read encrypted data", "no matching prefix found"];
    if HIDDEN.iter().any(|words| log.contains(words)) {
        return "the backup holds objects that are encrypted at rest, and not with the keys that it was given: pass \
             --encryption-provider-config with the file that the masters had then"
            .to_owned();
    }
    let is_complaint = |line: &&str| {
        let is_klog = line.starts_with(['E', 'F']) && line.get(1..5).is_some_and(|date| date.parse::<u16>().is_ok());
        is_klog || ["\"fatal\"", "\"panic\"", "\"error\"", "rror: "].iter().any(|word| line.contains(word))
    };
    let lines = || log.lines().rev().filter(|line| !line.trim().is_empty());
    lines()
        .find(|line| line.contains("\"command failed\""))
        .or_else(|| lines().find(is_complaint))
        .or_else(|| lines().next())
        .unwrap_or("it said nothing")
        .trim()
        .to_owned()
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
        assert_eq!(complaint(""), "it said nothing");
        let encrypted = "E1224 07:00:01.1 1 c.go:1] identity transformer tried to read encrypted data\nI1224 x\n";
        assert!(complaint(encrypted).contains("--encryption-provider-config"));
    }
}
