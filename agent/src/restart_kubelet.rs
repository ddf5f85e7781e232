//! `lifeboat restart-kubelet`: restarts the kubelet of the node whose pod this runs in, by that host's systemd. After a
//! restore the operator has it done on workers, which have nothing of Lifeboat but this pod. It needs the host's
//! processes and privileges.
//!
//! A kubelet that was started since the restore is left alone, whoever started it: so nobody minds how often a pod is
//! made.

use std::io::{self, Write};
use std::time::Duration;

use jiff::Timestamp;
use lifeboat_master::control_plane::services::systemctl_on_host;

/// Of kubeadm's packages, and of most others.
const UNIT: &str = "kubelet.service";

/// Flags of `restart-kubelet`.
#[derive(Debug, clap::Args)]
pub struct RestartKubeletArguments {
    /// Do not restart a kubelet that was started after this time.
    #[arg(long, value_name = "TIME")]
    unless_since: Timestamp,
}

/// Restarts the kubelet of this host, where it is older than was said.
///
/// # Errors
/// No such unit runs here, or systemd does not do it.
pub async fn restart_kubelet(arguments: &RestartKubeletArguments, out: &mut (dyn Write + Send)) -> io::Result<()> {
    let RestartKubeletArguments { unless_since } = arguments;
    let shown = systemctl_on_host(&["show", UNIT, "--property=ActiveState,ActiveEnterTimestampMonotonic"]).await?;
    let runs_for = running_for(&shown, &std::fs::read_to_string("/proc/uptime")?)?;
    // A time that lies ahead is of another clock.
    let since = Duration::try_from(Timestamp::now().duration_since(*unless_since)).unwrap_or(Duration::ZERO);
    if runs_for < since {
        return writeln!(out, "{UNIT} was started after {unless_since} and does not need a restart");
    }
    systemctl_on_host(&["restart", UNIT]).await?;
    writeln!(out, "{UNIT} was restarted")
}

/// How long the unit has been running, by the words of `systemctl show` and of /proc/uptime. No clock is asked, which
/// may have been set meanwhile.
fn running_for(shown: &str, uptime: &str) -> io::Result<Duration> {
    let value = |name: &str| shown.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix('='));
    let state = value("ActiveState").unwrap_or("unknown");
    if state != "active" {
        // Beside the kubelet that started this pod there must not be a second one.
        let words = format!(
            "{UNIT} is {state} on this node: the kubelet runs as another service, which this command cannot restart"
        );
        return Err(io::Error::other(words));
    }
    let entered = value("ActiveEnterTimestampMonotonic").and_then(|micros| micros.parse().ok());
    let up = uptime.split_whitespace().next().and_then(|seconds| seconds.parse().ok());
    let up = up.and_then(|seconds| Duration::try_from_secs_f64(seconds).ok());
    match (entered.map(Duration::from_micros), up) {
        (Some(entered), Some(up)) => Ok(up.saturating_sub(entered)),
        (Some(_) | None, Some(_) | None) => {
            Err(io::Error::other(format!("cannot tell when {UNIT} was started from {shown:?} and uptime {uptime:?}")))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_kubelet_that_runs_here_is_as_old_as_systemd_says() {
        let shown =
            |state: &str, entered: &str| format!("ActiveState={state}\nActiveEnterTimestampMonotonic={entered}\n");
        let table = [
            (shown("active", "1500000"), "100.25 380.10\n", Ok(Duration::from_millis(98_750))),
            // The clocks of both differ by parts of a second.
            (shown("active", "1500000"), "1.49 0.00\n", Ok(Duration::ZERO)),
            // No such unit, or one that is not what runs pods here.
            (shown("inactive", "0"), "100.25 380.10\n", Err("kubelet.service is inactive")),
            (String::new(), "100.25 380.10\n", Err("kubelet.service is unknown")),
            (shown("active", ""), "100.25 380.10\n", Err("cannot tell when")),
            (shown("active", "1500000"), "", Err("cannot tell when")),
        ];
        for (shown, uptime, expected) in table {
            match (running_for(&shown, uptime), expected) {
                (Ok(found), Ok(expected)) => assert_eq!(found, expected, "{shown}"),
                (Err(error), Err(words)) => assert!(error.to_string().contains(words), "{error}"),
                (found, _) => panic!("{found:?} of {shown:?}"),
            }
        }
    }
}
