//! Programs of others that must not outlive this process: an orphaned tool would go on writing into a directory that
//! the next run makes anew, an orphaned etcd would serve without its supervisor.
//!
//! The kernel can end a child with its parent, but only the child itself can ask for that; so a child begins as this
//! program, asks, and becomes the other.

use std::ffi::OsString;
use std::os::unix::process::CommandExt;
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};

use rustix::process::{Pid, Signal, getpid, getppid, set_parent_process_death_signal};

pub const WITH_PARENT: &str = "with-parent";

/// Whether this process understands the hidden command; a test's program would take it for names of tests to run.
static IS_LIFEBOAT: AtomicBool = AtomicBool::new(false);

pub fn announce_program() {
    IS_LIFEBOAT.store(true, Ordering::Relaxed);
}

/// A hidden command of this program.
/// Fails where this process is another program, such as that of a test.
pub fn own_command(name: &str) -> std::io::Result<Command> {
    if !IS_LIFEBOAT.load(Ordering::Relaxed) {
        return Err(std::io::Error::other("this process is not the lifeboat binary"));
    }
    let mut command = Command::new("/proc/self/exe");
    command.arg(name);
    Ok(command)
}

/// A command whose process is killed when the thread that starts it ends.
pub fn child_command(program: impl Into<OsString>) -> Command {
    let program = program.into();
    let Ok(mut command) = own_command(WITH_PARENT) else { return Command::new(program) };
    command.arg(getpid().as_raw_nonzero().to_string()).arg("--").arg(program);
    command
}

/// Becomes the other program; comes back only where that failed.
pub fn exec_program(parent: i32, words: &[OsString]) -> std::io::Error {
    let [program, arguments @ ..] = words else { return std::io::Error::other("no command was specified") };
    if let Err(error) = set_parent_process_death_signal(Some(Signal::KILL)) {
        return error.into();
    }
    // The parent may have died before the kernel was asked.
    if getppid().map(Pid::as_raw_nonzero).map(i32::from) != Some(parent) {
        return std::io::Error::other("the parent process has exited");
    }
    Command::new(program).args(arguments).exec()
}
