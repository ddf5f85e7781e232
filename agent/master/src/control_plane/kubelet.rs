//! Whether the kubelet of this master would start again: a restore restarts it, and nothing else starts etcd then. Asks
//! systemd and reads the kubelet's files; changes nothing.

use std::io;
use std::time::Duration;

use jiff::Timestamp;

use super::services::{ServiceManager, ask_systemctl, systemctl_on_host};
use crate::host::files::HostRoot;
use crate::host::kubelet_certificate::find_ended_certificate;

/// A kubelet that ends soon after each start is seen to run now and then, so it is looked at again.
const BETWEEN_LOOKS: Duration = Duration::from_secs(5);
/// kubeadm's unit waits ten seconds before it starts an ended kubelet again.
const LOOKS: u32 = 3;
const SHOW: [&str; 3] = ["show", "--property=LoadState,ActiveState,SubState,NRestarts", "kubelet.service"];

#[derive(Clone, Debug, PartialEq, Eq)]
struct KubeletUnit {
    load: String,
    active: String,
    sub: String,
    /// How often systemd started it again because it had ended by itself.
    restarts: String,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum KubeletState {
    Sound,
    /// It ended by itself before, or just now: only a second look tells whether it stays.
    Doubtful,
    Unable(String),
}

impl KubeletUnit {
    fn parse(shown: &str) -> Self {
        let value = |name: &str| {
            let found = shown.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix('='));
            found.unwrap_or_default().trim().to_owned()
        };
        let [load, active, sub, restarts] = ["LoadState", "ActiveState", "SubState", "NRestarts"].map(value);
        Self { load, active, sub, restarts }
    }

    /// `before` is what was seen a moment ago. One that somebody stopped can be started.
    fn state(&self, before: Option<&Self>) -> KubeletState {
        if self.load != "loaded" {
            let words = format!(
                "the kubelet must be restarted, but systemd reports kubelet.service as {}: the kubelet must run \
                 under that unit name",
                self.load
            );
            return KubeletState::Unable(words);
        }
        if self.active == "failed" {
            return KubeletState::Unable(not_running());
        }
        // Also `auto-restart-queued`, from systemd 254 on.
        let is_ended = self.sub.starts_with("auto-restart");
        let is_steady = ["", "0"].contains(&self.restarts.as_str()) || before == Some(self);
        if is_ended || !is_steady { KubeletState::Doubtful } else { KubeletState::Sound }
    }
}

fn not_running() -> String {
    "the kubelet on this node is not running, or exits soon after each start: check `journalctl -u kubelet`".to_owned()
}

/// Why the kubelet of this master would not come back from a restart, in words; nothing where the host has no systemd
/// that could restart it.
pub async fn find_kubelet_obstacle(root: &HostRoot) -> io::Result<Option<String>> {
    if root.is_host() && ServiceManager::find() == ServiceManager::None {
        return Ok(None);
    }
    let mut before = None;
    for look in 0..=LOOKS {
        if look > 0 {
            tokio::time::sleep(BETWEEN_LOOKS).await;
        }
        let shown = if root.is_host() { ask_systemctl(&SHOW).await? } else { systemctl_on_host(&SHOW).await? };
        let unit = KubeletUnit::parse(&shown);
        if unit.load.is_empty() {
            // In a chroot, systemctl ends well and says nothing.
            return Err(io::Error::other("systemd does not report the state of the kubelet"));
        }
        match unit.state(before.as_ref()) {
            KubeletState::Sound => return Ok(find_ended_certificate(root, Timestamp::now())),
            KubeletState::Unable(words) => return Ok(Some(words)),
            KubeletState::Doubtful => before = Some(unit),
        }
    }
    Ok(Some(not_running()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn unit(active: &str, sub: &str, restarts: &str) -> KubeletUnit {
        KubeletUnit::parse(&format!("NRestarts={restarts}\nLoadState=loaded\nActiveState={active}\nSubState={sub}\n"))
    }

    #[test]
    fn a_kubelet_that_does_not_stay_is_told_from_one_that_was_stopped() {
        let first = |active, sub, restarts| unit(active, sub, restarts).state(None);
        assert_eq!(first("active", "running", "0"), KubeletState::Sound);
        assert_eq!(first("inactive", "dead", "0"), KubeletState::Sound, "somebody stopped it");
        assert!(matches!(first("failed", "failed", "5"),
                KubeletState::Unable(words) if words.contains("journalctl -u kubelet")));
        assert_eq!(first("activating", "auto-restart", "0"), KubeletState::Doubtful);
        assert_eq!(first("activating", "auto-restart-queued", "9"), KubeletState::Doubtful);
        // It may have ended once, months ago, or every ten seconds.
        let running = unit("active", "running", "7");
        assert_eq!(running.state(None), KubeletState::Doubtful);
        assert_eq!(running.state(Some(&running)), KubeletState::Sound);
        assert_eq!(running.state(Some(&unit("active", "running", "6"))), KubeletState::Doubtful);
        let loop_ = unit("activating", "auto-restart", "7");
        assert_eq!(loop_.state(Some(&loop_)), KubeletState::Doubtful);
        let masked = KubeletUnit::parse("LoadState=masked\nActiveState=inactive\n");
        assert!(matches!(masked.state(None), KubeletState::Unable(words) if words.contains("masked")));
    }
}
