//! A store that answers 503 for a while, to one kind of call after the other: each backup succeeds all the same.

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use super::buckets::{BUCKET, candidate, start_versitygw};
use super::candidate::{FilledEtcd, testbed_program};
use super::front::{self, RequestVerdict};

/// As long as a store takes to start again.
const OUTAGE: Duration = Duration::from_secs(12);
const BUSY: &str = "HTTP/1.1 503 Slow Down\r\nContent-Type: application/xml\r\nConnection: close\r\n\r\n\
                    <Error><Code>SlowDown</Code><Message>Please reduce your request rate.</Message></Error>";

/// Requests by their heads, in lower case.
type RequestFilter = fn(&str) -> bool;

const CALLS: [(&str, RequestFilter); 8] = [
    ("listing", |head| head.starts_with("get ") && head.contains("list-type=2")),
    ("reading", |head| head.starts_with("get ") && !head.contains("list-type=2")),
    ("looking", |head| head.starts_with("head ")),
    ("writing", |head| head.starts_with("put ") && !head.contains("partnumber=")),
    ("beginning an upload", |head| head.starts_with("post ") && head.contains("?uploads")),
    ("uploading a part", |head| head.starts_with("put ") && head.contains("partnumber=")),
    ("completing an upload", |head| head.starts_with("post ") && head.contains("uploadid=")),
    ("deleting", |head| head.starts_with("delete ")),
];

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the programs that `make stores` brings"]
async fn each_kind_of_call_may_fail_for_a_while() {
    let etcd = Arc::new(FilledEtcd::start());
    let backups = CALLS.map(|(name, is_meant)| {
        let etcd = Arc::clone(&etcd);
        async move {
            let mut store =
                candidate(name.to_owned(), testbed_program("versitygw"), start_versitygw, BUCKET).start.await;
            let (endpoint, end) = store.spec.rsplit_once(':').unwrap();
            let port = end.trim_end_matches(|end: char| !end.is_ascii_digit()).parse().unwrap();
            let begun = Arc::new(Mutex::new(None));
            let first = Arc::clone(&begun);
            let (port, _) = front::start(
                port,
                Arc::new(move |head: &str| {
                    let is_over = || first.lock().unwrap().get_or_insert_with(Instant::now).elapsed() > OUTAGE;
                    if is_meant(head) && !is_over() { RequestVerdict::Answer(BUSY) } else { RequestVerdict::Pass }
                }),
            )
            .await;
            store.spec = format!("{endpoint}:{port}'}}");
            let outcome = tokio::task::spawn_blocking(move || store.back_up(&etcd)).await.unwrap();
            (name, outcome, begun.lock().unwrap().is_some())
        }
    });
    let outcomes = futures::future::join_all(backups).await;
    let failed: Vec<_> = outcomes.iter().filter(|(_, outcome, has_begun)| outcome.is_err() || !has_begun).collect();
    assert!(failed.is_empty(), "{failed:#?}");
}
