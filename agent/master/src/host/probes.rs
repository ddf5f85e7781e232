//! Probes of a static pod that leave an etcd at work alone. Pure.
//!
//! kubeadm's end etcd when it does not answer for four minutes after its start, or for two later on. One that unpacks a
//! restore, catches up as a learner or defragments needs longer, and begins anew each time it is ended.

const THRESHOLD: &str = "failureThreshold:";
/// The kubelet's own defaults.
const PERIOD: u64 = 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProbeTolerance {
    probe: &'static str,
    seconds: u64,
}

/// Until etcd's first answer: a database of etcd's largest size is unpacked and proven within this on a disk of 10
/// MB/s, and fetched by a learner.
pub const AT_START: ProbeTolerance = ProbeTolerance { probe: "startupProbe:", seconds: 3_600 };
/// While etcd serves: longer than a defragmentation may take (`etcd::quota`).
pub const AT_WORK: ProbeTolerance = ProbeTolerance { probe: "livenessProbe:", seconds: 900 };

#[derive(Clone, Copy, Debug)]
pub struct LineNotes<'n> {
    pub added: &'n str,
    /// Between the new value and what the line said.
    pub instead_of: &'n str,
}

/// The manifest with probes that wait as long at least. One that is not written in block style stays as it is.
pub fn extend_probes(text: &str, patience: &[ProbeTolerance], notes: LineNotes<'_>) -> String {
    let lines: Vec<&str> = text.split_inclusive('\n').collect();
    let mut widened = String::with_capacity(text.len());
    let mut rest = lines.as_slice();
    while let Some((line, after)) = rest.split_first() {
        widened.push_str(line);
        rest = after;
        let Some(ProbeTolerance { seconds, .. }) = patience.iter().find(|patience| line.trim() == patience.probe)
        else {
            continue;
        };
        let below = after.iter().take_while(|next| indent_of(next) > indent_of(line)).count();
        let (body, after) = after.split_at(below);
        rest = after;
        let number = |key: &str| body.iter().find_map(|line| number_in(line, key));
        let wanted = seconds / number("periodSeconds:").unwrap_or(PERIOD).max(1);
        if let Some(first) = body.first().filter(|_| number(THRESHOLD).is_none()) {
            widened.push_str(&format!("{}{THRESHOLD} {wanted}{}\n", " ".repeat(indent_of(first)), notes.added));
        }
        for line in body {
            match line.split_once(THRESHOLD) {
                Some((indent, said)) if number_in(line, THRESHOLD).is_some_and(|found| found < wanted) => {
                    widened.push_str(&format!("{indent}{THRESHOLD} {wanted}{}{said}", notes.instead_of));
                }
                Some(_) | None => widened.push_str(line),
            }
        }
    }
    widened
}

pub fn restore_probes(line: &str, instead_of: &str) -> String {
    match (line.split_once(THRESHOLD), line.split_once(instead_of)) {
        (Some((indent, _)), Some((_, said))) => format!("{indent}{THRESHOLD}{said}"),
        (_, None) | (None, _) => line.to_owned(),
    }
}

fn number_in(line: &str, key: &str) -> Option<u64> {
    line.trim().strip_prefix(key)?.split('#').next()?.trim().parse().ok()
}

fn indent_of(line: &str) -> usize {
    line.len() - line.trim_start_matches(' ').len()
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOTES: LineNotes<'_> = LineNotes { added: " # ours", instead_of: " # ours, not:" };

    #[test]
    fn a_probe_waits_as_long_as_it_must_and_no_shorter() {
        let probe = |name: &str, body: &str| format!("    {name}\n{body}    name: etcd\n");
        for (body, expected) in [
            ("      failureThreshold: 24\n      periodSeconds: 10\n", "failureThreshold: 360 # ours, not: 24\n"),
            (
                "      periodSeconds: 60\n      failureThreshold: 3 # short\n",
                "failureThreshold: 60 # ours, not: 3 # short\n",
            ),
            ("      failureThreshold: 999\n", "      failureThreshold: 999\n"),
            ("      httpGet:\n        path: /health\n", "      failureThreshold: 360 # ours\n      httpGet:\n"),
        ] {
            let text = probe("startupProbe:", body);
            let widened = extend_probes(&text, &[AT_START], NOTES);
            assert!(widened.contains(expected) && widened.ends_with("    name: etcd\n"), "{widened}");
            let kept = widened.split_inclusive('\n').filter(|line| !line.ends_with("# ours\n"));
            assert_eq!(kept.map(|line| restore_probes(line, NOTES.instead_of)).collect::<String>(), text);
            assert_eq!(extend_probes(&text, &[AT_WORK], NOTES), text, "another probe");
            assert_eq!(extend_probes(&widened, &[AT_START], NOTES), widened, "done twice");
        }
        let flow = probe("livenessProbe: {failureThreshold: 8}", "");
        assert_eq!(extend_probes(&flow, &[AT_START, AT_WORK], NOTES), flow);
    }
}
