//! The figures of restores as Markdown tables.

use super::figures::{RestoreFigures, RestoreMeasurements, RestoreRun};
use crate::figures::BenchReport;
use crate::page::{FigureRow, bounds, measured_on, spread};

/// The tables and where they were measured.
pub fn render(report: &BenchReport<RestoreFigures, RestoreMeasurements>) -> String {
    let RestoreMeasurements { large_mib, small_mib, large, small, restarted, staged_by_hand, before: _ } = &report.raw;
    let mut text = bounds(&rows(&report.figures));
    text.push_str(&format!(
        "\n| medians (least – most) | database of {large_mib:.0} MiB | of {small_mib:.0} MiB |\n|---|---|---|\n"
    ));
    let both = |value: fn(&RestoreRun) -> f64, unit: &str| {
        [large, small].map(|runs| spread(&runs.iter().map(value).collect::<Vec<_>>(), unit))
    };
    let nothing = || "–".to_owned();
    let lines = [
        ("outage, as clients saw it", both(|run| run.outage_seen, " s")),
        ("outage, according to the nodes' journals", both(|run| run.outage_told, " s")),
        ("the same pods stopped and started, nothing restored", [spread(restarted, " s"), nothing()]),
        ("staging on all nodes at once", both(|run| run.staging, " s")),
        ("`cp` and `etcdutl snapshot restore` on all nodes at once", [spread(staged_by_hand, " s"), nothing()]),
        ("executor's peak RSS", both(|run| run.executor_peak_rss_mib, " MiB")),
    ];
    for (what, [large, small]) in lines {
        text.push_str(&format!("| {what} | {large} | {small} |\n"));
    }
    let how = format!(
        "medians of {} rounds (memory: the worst of them); all three nodes, the S3 server and the bench share \
         these cores and one disk",
        report.runs
    );
    text + &measured_on(report, &how)
}

fn rows(figures: &RestoreFigures) -> [FigureRow; 4] {
    let RestoreFigures { outage_large_vs_small, outage_vs_restart, staging_vs_by_hand, executor_peak_rss_mib } =
        *figures;
    [
        FigureRow::new("outage, large database ÷ small one", "≤ 1.3", "1.0", (outage_large_vs_small, ""), |f| {
            f <= 1.3
        }),
        FigureRow::new(
            "outage ÷ the same pods stopped and started, nothing restored",
            "≤ 0.5",
            "≤ 0.2",
            (outage_vs_restart, ""),
            |f| f <= 0.5,
        ),
        FigureRow::new(
            "staging ÷ `cp` and `etcdutl snapshot restore`",
            "≤ 1.3",
            "≤ 1.1",
            (staging_vs_by_hand, ""),
            |f| f <= 1.3,
        ),
        FigureRow::new("executor's peak RSS", "≤ 64 MiB", "", (executor_peak_rss_mib, " MiB"), |f| f <= 64.0),
    ]
}
