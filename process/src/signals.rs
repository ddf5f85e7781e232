//! SIGTERM and SIGINT: how services and commands stop.
//!
//! The first signal cancels a token. A command that does not finish by itself is then dropped, which removes its
//! temporary files, and the process exits even if the command is blocked. A second signal exits at once.

use std::io::{self, Write};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tokio::runtime::{Builder, Runtime};
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

/// How long a command has to react to its token before it is dropped.
const DROP_AFTER: Duration = Duration::from_secs(3);
/// How long it then has to clean up before the process exits.
const EXIT_AFTER: Duration = Duration::from_secs(3);
/// `timeout` signals a process and then its group. Signals that are this close together count as one.
const SAME_SIGNAL_WITHIN: Duration = Duration::from_millis(250);
/// How long a finished command waits for its blocking threads: normally, and after [`require_orderly_stop`].
const THREAD_TIMEOUT: Duration = Duration::from_secs(2);
const ORDERLY_THREAD_TIMEOUT: Duration = Duration::from_secs(20);

static IS_ORDERLY: AtomicBool = AtomicBool::new(false);

/// From now on, a single signal only cancels the command's token, and the command decides where it stops. Call it
/// before the first change to etcd or the control plane.
pub fn require_orderly_stop() {
    IS_ORDERLY.store(true, Ordering::SeqCst);
}

struct StopSignals {
    terminate: Signal,
    interrupt: Signal,
}

impl StopSignals {
    fn listen() -> io::Result<Self> {
        Ok(Self { terminate: signal(SignalKind::terminate())?, interrupt: signal(SignalKind::interrupt())? })
    }

    async fn next(&mut self) {
        tokio::select! { _ = self.terminate.recv() => {}, _ = self.interrupt.recv() => {} }
        lifeboat_cli::input::interrupt_input();
    }
}

/// A token that SIGTERM and SIGINT cancel. For services, which the kubelet kills if they do not stop.
pub fn stop_on_signal() -> io::Result<CancellationToken> {
    let mut signals = StopSignals::listen()?;
    let stop = CancellationToken::new();
    let signalled = stop.clone();
    tokio::spawn(async move {
        signals.next().await;
        signalled.cancel();
    });
    Ok(stop)
}

/// Runs a command with a token that SIGTERM and SIGINT cancel, then shuts the runtime down. Call it once per process.
///
/// # Errors
/// The command was dropped after a signal, or signals cannot be handled.
pub fn run_interruptible<T>(runtime: Runtime, command: impl AsyncFnOnce(CancellationToken) -> T) -> io::Result<T> {
    let (cancel, abandon) = (CancellationToken::new(), CancellationToken::new());
    // A thread and a runtime of its own, because the command may block all others.
    let watcher = Builder::new_current_thread().enable_all().build()?;
    let signals = watcher.block_on(async { StopSignals::listen() })?;
    let watching = watch(signals, cancel.clone(), abandon.clone());
    std::thread::Builder::new().name("signals".to_owned()).spawn(move || watcher.block_on(watching))?;
    let result = runtime.block_on(async {
        // On the heap: the futures of commands are large, and each wrapper would copy one on the stack.
        let running = Box::pin(command(cancel));
        abandon.run_until_cancelled(running).await
    });
    runtime.shutdown_timeout(if IS_ORDERLY.load(Ordering::SeqCst) { ORDERLY_THREAD_TIMEOUT } else { THREAD_TIMEOUT });
    result.ok_or_else(|| io::Error::new(io::ErrorKind::Interrupted, "interrupted"))
}

async fn watch(mut signals: StopSignals, cancel: CancellationToken, abandon: CancellationToken) {
    signals.next().await;
    cancel.cancel();
    let _ = timeout(SAME_SIGNAL_WITHIN, async {
        loop {
            signals.next().await;
        }
    })
    .await;
    let deadline = async {
        sleep(DROP_AFTER).await;
        if IS_ORDERLY.load(Ordering::SeqCst) {
            report("stopping after the current step. To exit immediately, press Ctrl-C again").await;
            std::future::pending::<()>().await;
        }
        abandon.cancel();
        sleep(EXIT_AFTER).await;
    };
    tokio::select! { () = signals.next() => {}, () = deadline => {} }
    report("interrupted").await;
    std::process::exit(1);
}

/// Gives up if standard error is blocked too.
async fn report(message: &'static str) {
    let writing = tokio::task::spawn_blocking(move || writeln!(io::stderr(), "lifeboat: {message}"));
    let _ = timeout(Duration::from_secs(1), writing).await;
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead, BufReader, Lines};
    use std::process::{Child, ChildStderr, Command, Stdio};

    use super::*;

    const BEHAVIOR: &str = "LIFEBOAT_TEST_BEHAVIOR";

    fn say(line: &str) {
        writeln!(io::stderr(), "{line}").unwrap();
    }

    struct Cleanup;

    impl Drop for Cleanup {
        fn drop(&mut self) {
            say("cleaned up");
        }
    }

    fn block() {
        loop {
            std::thread::park();
        }
    }

    /// Signals concern a whole process, so the other tests run this one as a child.
    #[test]
    fn command() {
        let Ok(behavior) = std::env::var(BEHAVIOR) else { return };
        let runtime = Builder::new_current_thread().enable_all().build().unwrap();
        let result = run_interruptible(runtime, async |cancel| {
            let _cleanup = Cleanup;
            if behavior == "orderly" {
                require_orderly_stop();
            }
            say("ready");
            match behavior.as_str() {
                "blocked" => block(),
                "leaves a thread" => {
                    drop(tokio::task::spawn_blocking(block));
                    cancel.cancelled().await;
                }
                _ => std::future::pending().await,
            }
        });
        std::process::exit(if result.is_ok() { 10 } else { 11 });
    }

    fn send(signal: &str, child: &Child) {
        assert!(Command::new("kill").args([signal, &child.id().to_string()]).status().unwrap().success());
    }

    fn start(behavior: &str) -> (Child, Lines<BufReader<ChildStderr>>) {
        let mut child = Command::new(std::env::current_exe().unwrap())
            .args(["--exact", "signals::tests::command"])
            .env(BEHAVIOR, behavior)
            .stdout(Stdio::null())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        let mut lines = BufReader::new(child.stderr.take().unwrap()).lines();
        assert_eq!(lines.next().unwrap().unwrap(), "ready");
        (child, lines)
    }

    #[test]
    fn one_signal_ends_every_command() {
        for (behavior, code, is_cleaned_up) in
            [("leaves a thread", 10, true), ("deaf", 11, true), ("blocked", 1, false)]
        {
            let (mut child, mut lines) = start(behavior);
            send("-TERM", &child);
            assert_eq!(child.wait().unwrap().code(), Some(code), "{behavior}");
            assert_eq!(lines.any(|line| line.unwrap() == "cleaned up"), is_cleaned_up, "{behavior}");
        }
    }

    #[test]
    fn an_orderly_stop_is_cut_short_only_by_a_second_signal() {
        let (mut child, mut lines) = start("orderly");
        send("-INT", &child);
        assert!(lines.next().unwrap().unwrap().contains("Ctrl-C"));
        assert!(child.try_wait().unwrap().is_none());
        send("-INT", &child);
        assert_eq!(child.wait().unwrap().code(), Some(1));
    }
}
