//! How the agent has a backup opened: an identity comes in by standard input, whose end closes the backup, and the way
//! to read it goes out in a line.

use std::fs::{self, File};
use std::io::{self, Write};
use std::os::fd::AsRawFd;
use std::path::PathBuf;

use lifeboat_archives::archives::IdentityArguments;
use lifeboat_crds::opening::OpeningAnswer;
use lifeboat_open::opened::OpenedBackup;
use rustix::fs::{MemfdFlags, memfd_create};
use serde::de::DeserializeOwned;
use tokio_util::sync::CancellationToken;
use zeroize::Zeroizing;

/// What holds for as long as the agent does.
pub struct AgentAttachment {
    /// Cancelled with the command itself, or by the agent.
    pub closed: CancellationToken,
    identity: Option<File>,
}

impl AgentAttachment {
    /// Reads what the agent says first, and waits for its end from then on.
    pub fn take(cancel: &CancellationToken) -> io::Result<Self> {
        let (identity, closed) = read_agent_request::<Option<String>>(cancel)?;
        let identity = identity.map(|text| keep_in_memory(&Zeroizing::new(text))).transpose()?;
        Ok(Self { closed, identity })
    }

    /// The identity as other commands take it; nothing where none came.
    pub fn unlock(&self) -> Option<IdentityArguments> {
        let file = self.identity.as_ref()?;
        Some(IdentityArguments::of(PathBuf::from(format!("/proc/self/fd/{}", file.as_raw_fd()))))
    }

    /// Tells the agent how the backup is read.
    pub fn tell(&self, opened: &OpenedBackup, out: &mut dyn Write) -> io::Result<()> {
        let kubeconfig = serde_norway::from_slice(&fs::read(&opened.kubeconfig)?).map_err(io::Error::other)?;
        let answer = OpeningAnswer::Open { kubeconfig, port: opened.port };
        writeln!(out, "{}", serde_json::to_string(&answer)?)?;
        out.flush()
    }
}

/// Reads the agent's request, a line of JSON on standard input. The token is cancelled with `cancel`, or when the agent
/// closes standard input.
pub fn read_agent_request<T: DeserializeOwned>(cancel: &CancellationToken) -> io::Result<(T, CancellationToken)> {
    let mut line = Zeroizing::new(String::new());
    io::stdin().read_line(&mut line)?;
    // The parser's error is not shown, because it may quote a key.
    let request = serde_json::from_str(&line).map_err(|_quoting| {
        io::Error::other("this command is internal, and accepts requests only from an agent of the same version")
    })?;
    let closed = cancel.child_token();
    let agent_left = closed.clone();
    // A thread, because a runtime that shuts down would wait for a blocking task.
    std::thread::spawn(move || {
        let _ = io::copy(&mut io::stdin(), &mut io::sink());
        agent_left.cancel();
    });
    Ok((request, closed))
}

/// A file that no disk ever has.
fn keep_in_memory(text: &str) -> io::Result<File> {
    let mut file = File::from(memfd_create("identity", MemfdFlags::CLOEXEC)?);
    file.write_all(text.as_bytes())?;
    Ok(file)
}
