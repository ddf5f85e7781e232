//! What kubeadm's preflight checks reported, and what that means for a rebuild. Pure.

/// Warnings about things that the rebuild takes care of: it enables the service, and checks etcd's directory itself.
const HANDLED: [&str; 2] = ["Service-Kubelet", "DirAvailable-"];

#[derive(Debug, Default, PartialEq, Eq)]
pub struct PreflightReport {
    /// With any of these, `--approve` is refused.
    pub blockers: Vec<String>,
    pub warnings: Vec<String>,
}

/// `output` is kubeadm's standard error. kubeadm only warns of swap, but by default the kubelet then exits.
pub fn read_report(output: &str, kubelet_fails_on_swap: bool, ignored: &[String]) -> PreflightReport {
    let ignores_swap = ignored.iter().any(|check| ["swap", "all"].contains(&check.to_ascii_lowercase().as_str()));
    let mut report = PreflightReport::default();
    for line in output.lines().map(str::trim) {
        let result = |level: &str| line.split_once(level)?.1.split_once("]: ");
        match (result("[ERROR "), result("[WARNING ")) {
            (Some((check, message)), _) => report.blockers.push(format!(
                "kubeadm's preflight check {check} failed: {}. Fix the cause, or add --ignore-preflight-errors {check}",
                message.trim_end_matches('.')
            )),
            (None, Some(("Swap", _))) if kubelet_fails_on_swap && !ignores_swap => report.blockers.push(
                "swap is active on this machine, and the kubelet is configured not to start with swap (failSwapOn). \
                 Run `swapoff -a`, and remove the swap entry from /etc/fstab. If another kubelet configuration file \
                 allows swap, add --ignore-preflight-errors Swap"
                    .to_owned(),
            ),
            (None, Some((check, _))) if HANDLED.iter().any(|handled| check.starts_with(handled)) => {}
            (None, Some((check, message))) => report.warnings.push(format!("kubeadm's check {check}: {message}")),
            (None, None) => report.warnings.extend(logged_warning(line).map(|message| format!("kubeadm: {message}"))),
        }
    }
    report
}

/// A line of klog, such as `W0102 15:04:05.000000 12 file.go:3] message`. Unknown fields are reported in this way.
fn logged_warning(line: &str) -> Option<&str> {
    let (header, message) = line.strip_prefix('W')?.split_once("] ")?;
    header.starts_with(|first: char| first.is_ascii_digit()).then_some(message)
}

#[cfg(test)]
mod tests {
    use super::*;

    const SWAP: &str = "\t[WARNING Swap]: swap is supported for cgroup v2 only\n";

    #[test]
    fn swap_blocks_unless_the_kubelet_allows_it_or_the_check_is_ignored() {
        let counts = |report: PreflightReport| (report.blockers.len(), report.warnings.len());
        assert_eq!(counts(read_report(SWAP, true, &[])), (1, 0));
        assert_eq!(counts(read_report(SWAP, false, &[])), (0, 1));
        assert_eq!(counts(read_report(SWAP, true, &["Swap".to_owned()])), (0, 1));
    }

    #[test]
    fn errors_block_and_warnings_are_passed_on() {
        let output = "W1226 23:00:00.000000 12 initconfiguration.go:3] unknown field \"x\"\n\
                      \t[WARNING Service-Kubelet]: kubelet service is not enabled\n\
                      \t[WARNING Hostname]: hostname \"a\" could not be reached\n\
                      [preflight] Some fatal errors occurred:\n\
                      \t[ERROR Port-6443]: Port 6443 is in use\n";
        let PreflightReport { blockers, warnings } = read_report(output, true, &[]);
        assert!(
            matches!(&blockers[..], [port] if port.ends_with("--ignore-preflight-errors Port-6443")),
            "{blockers:?}"
        );
        assert_eq!(
            warnings,
            ["kubeadm: unknown field \"x\"", "kubeadm's check Hostname: hostname \"a\" could not be reached"]
        );
    }
}
