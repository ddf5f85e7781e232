//! Compares messages with snapshot files, so that rewording one changes a snapshot and no test.
//!
//! The snapshots are in `e2e/tests/e2e/snapshots`. To write them, run the test with `INSTA_UPDATE=always`, and read the diff.

use crate::cluster::workspace;

/// What differs from run to run, and its placeholder. Longer forms come before the forms that they contain.
const VARIABLE: &[(&str, &str)] = &[
    (r#"/[^\s"'`(]*/testbed/beds/[^/\s"'`)]+"#, "[TESTBED]"),
    (r"\b[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}\b", "[UID]"),
    (r"\b\d{8}-\d{6}-[0-9a-f]{8}\b", "[ID]"),
    (r"\bage1[0-9a-z]{58}\b", "[RECIPIENT]"),
    (r"\b\d{4}-\d\d-\d\d[T ]\d\d:\d\d(:\d\d(\.\d+)?)?(Z| UTC|[+-]\d\d:\d\d)?", "[TIME]"),
    (r"\b\d{8}[T-]?\d{6}Z?\b", "[TIME]"),
    (r"\b\d{1,3}(\.\d{1,3}){3}(:\d+)?\b", "[ADDRESS]"),
    (r"\b\d\d:\d\d(:\d\d)?(Z| UTC)?\b", "[TIME]"),
    // Digests, and the IDs of members and clusters, which etcd prints without leading zeros.
    (r"\b[0-9a-f]{12,}\b", "[ID]"),
    (r"\b[0-9a-f]{4}(-[0-9a-f]{4})+\b", "[CODE]"),
    (r"\b\d+(\.\d+)? ?([KMGT]i?B|kB|B|bytes)\b", "[SIZE]"),
    (r"\b(\d+(\.\d+)?(ms|s|m|h|d))+\b", "[DURATION]"),
    (r"\b\d+(\.\d+)? (ms|s|min|h|seconds?|minutes?|hours?|days?)\b", "[DURATION]"),
];

/// Compares `message` with the snapshot `name`, after replacing IDs, times, durations, sizes, addresses and testbed paths.
/// Tests that expect the same message use the same name.
///
/// # Panics
/// If they differ, with a diff.
pub fn assert_wording(name: &str, message: &str) {
    assert_wording_with(name, message, &[]);
}

/// Like [`assert_wording`], with more pairs of regular expression and placeholder. These are applied first.
pub fn assert_wording_with(name: &str, message: &str, filters: &[(&str, &str)]) {
    let mut settings = insta::Settings::clone_current();
    settings.set_snapshot_path(workspace().join("e2e/tests/e2e/snapshots"));
    settings.set_prepend_module_to_snapshot(false);
    settings.set_omit_expression(true);
    for (pattern, placeholder) in filters.iter().chain(VARIABLE) {
        settings.add_filter(pattern, *placeholder);
    }
    settings.bind(|| insta::assert_snapshot!(name, message.trim()));
}

/// The first `count` parts of a message whose parts are separated by colons, without the variable cause after them.
pub fn leading_parts(message: &str, count: usize) -> String {
    message.split(": ").take(count).collect::<Vec<_>>().join(": ")
}

/// The last line of an output that is not empty.
pub fn last_line(output: &str) -> &str {
    output.trim_end().lines().last().unwrap_or_default()
}
