//! Locks of Azure and of Google, which their emulators do not have: what is asked, and what is made of the answers that
//! their references give.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

use std::sync::{Arc, Mutex};

use bytes::Bytes;
use jiff::Timestamp;
use jiff::fmt::rfc2822;
use lifeboat_storage::{
    AzureConfig, AzureKeys, AzureStore, ErrorClass, GcsConfig, GcsStore, ObjectKey, ObjectLock, ObjectLockMode,
    ObjectStore, Part, PutMode,
};
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};

const DAYS: u32 = 30;

/// A request as it came.
#[derive(Clone, Debug)]
struct ReceivedRequest {
    /// `PUT /container/blob?comp=blocklist`.
    line: String,
    headers: Vec<(String, String)>,
    body: String,
}

impl ReceivedRequest {
    fn header(&self, name: &str) -> Option<&str> {
        self.headers.iter().find(|(known, _)| known == name).map(|(_, value)| value.as_str())
    }

    fn between(&self, start: &str, end: &str) -> Option<&str> {
        Some(self.body.split_once(start)?.1.split_once(end)?.0)
    }
}

/// Gives status, headers and body for the last of these requests.
type MockResponder = fn(&[ReceivedRequest]) -> (u16, String, String);

/// A service on loopback; its address, and what it was asked.
async fn serve(answers: MockResponder) -> (String, Arc<Mutex<Vec<ReceivedRequest>>>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let endpoint = format!("http://{}", listener.local_addr().unwrap());
    let requests = Arc::new(Mutex::new(Vec::new()));
    let received = Arc::clone(&requests);
    tokio::spawn(async move {
        while let Ok((mut client, _)) = listener.accept().await {
            let Some(request) = receive(&mut client).await else { continue };
            let is_head = request.line.starts_with("HEAD");
            let (status, headers, body) = {
                let mut received = received.lock().unwrap();
                received.push(request);
                answers(&received)
            };
            let length = if headers.contains("Content-Length") || status == 204 {
                String::new()
            } else {
                format!("Content-Length: {}\r\n", body.len())
            };
            let head = format!("HTTP/1.1 {status} Answer\r\nConnection: close\r\n{length}{headers}\r\n");
            let body = if is_head { "" } else { &body };
            client.write_all(format!("{head}{body}").as_bytes()).await.unwrap();
        }
    });
    (endpoint, requests)
}

async fn receive(client: &mut TcpStream) -> Option<ReceivedRequest> {
    let (mut text, mut buffer) = (String::new(), [0_u8; 4096]);
    loop {
        if let Some((head, body)) = text.split_once("\r\n\r\n") {
            let mut lines = head.lines();
            let line = lines.next()?.trim_end_matches(" HTTP/1.1").to_owned();
            let headers = lines.filter_map(|line| line.split_once(": "));
            let headers = headers.map(|(name, value)| (name.to_ascii_lowercase(), value.to_owned())).collect();
            let request = ReceivedRequest { line, headers, body: body.to_owned() };
            let length = request.header("content-length").map_or(0, |length| length.parse().unwrap());
            if body.len() >= length {
                return Some(request);
            }
        }
        match client.read(&mut buffer).await.ok()? {
            0 => return None,
            read => text += std::str::from_utf8(&buffer[..read]).unwrap(),
        }
    }
}

fn key(name: &str) -> ObjectKey {
    ObjectKey::parse(name).unwrap()
}

fn lock(mode: ObjectLockMode) -> Option<ObjectLock> {
    Some(ObjectLock { mode, days: DAYS, locks: |key| key.as_str().starts_with("held") })
}

fn azure(endpoint: &str, object_lock: Option<ObjectLock>) -> AzureStore {
    let keys = AzureKeys::parse("AZURE_STORAGE_ACCOUNT=backups\nAZURE_STORAGE_KEY=aHVzaA==").unwrap();
    let endpoint = Some(format!("{endpoint}/backups"));
    AzureStore::connect(AzureConfig { container: "etcd".into(), endpoint, keys, object_lock, ..AzureConfig::default() })
        .unwrap()
}

fn google(endpoint: &str, object_lock: Option<ObjectLock>) -> GcsStore {
    let endpoint = Some(endpoint.to_owned());
    GcsStore::connect(GcsConfig { bucket: "etcd".into(), endpoint, object_lock, ..GcsConfig::default() }).unwrap()
}

/// Writes a small object under lock, a large one, and one that is not locked.
async fn write(store: &dyn ObjectStore) {
    let body = Bytes::from_static(b"archive");
    store.put(&key("held/manifest.json"), body.clone(), PutMode::CreateNew).await.unwrap();
    let upload = store.begin_upload(&key("held/data")).await.unwrap();
    let receipt = upload.put_part(Part { number: 1, offset: 0, body: body.clone() }).await.unwrap();
    assert_eq!(upload.complete(vec![receipt]).await.unwrap().size, 7);
    store.put(&key("probe"), body, PutMode::Overwrite).await.unwrap();
}

/// Whether a lock ends as long from now as was asked for, but for the time that this test takes.
fn is_in_time(until: Timestamp) -> bool {
    let expected = Timestamp::now().as_second() + i64::from(DAYS) * 86_400;
    (expected - 60..=expected).contains(&until.as_second())
}

fn answer_as_azure(requests: &[ReceivedRequest]) -> (u16, String, String) {
    let request = requests.last().unwrap();
    let crc64 = request.header("x-ms-content-crc64").map(|crc64| format!("x-ms-content-crc64: {crc64}\r\n"));
    match request.line.split_once(' ').unwrap() {
        ("PUT", _) => (201, crc64.unwrap_or_default(), String::new()),
        ("HEAD", _) => (200, "Content-Length: 7\r\n".to_owned(), String::new()),
        ("GET", _) => {
            let block = requests.iter().find_map(|request| request.between("<Latest>", "</Latest>")).unwrap();
            let block = format!("<Block><Name>{block}</Name><Size>7</Size></Block>");
            let list = format!("<BlockList><CommittedBlocks>{block}</CommittedBlocks></BlockList>");
            (200, String::new(), list)
        }
        (_, _) => panic!("{request:?}"),
    }
}

#[tokio::test]
async fn azure_gets_an_immutability_policy_with_each_archive_and_with_nothing_else() {
    for (mode, expected) in [(ObjectLockMode::Governance, "Unlocked"), (ObjectLockMode::Compliance, "Locked")] {
        let (endpoint, requests) = serve(answer_as_azure).await;
        write(&azure(&endpoint, lock(mode))).await;
        let requests = requests.lock().unwrap();
        let locked = requests.iter().filter_map(|request| {
            let until = request.header("x-ms-immutability-policy-until-date")?;
            assert!(until.ends_with(" GMT"), "{until}");
            assert!(is_in_time(rfc2822::DateTimeParser::new().parse_timestamp(until).unwrap()), "{until}");
            assert_eq!(request.header("x-ms-immutability-policy-mode"), Some(expected));
            Some(request.line.as_str())
        });
        let locked: Vec<&str> = locked.collect();
        let path = "PUT /backups/etcd/held";
        assert_eq!(locked, [format!("{path}/manifest.json"), format!("{path}/data?comp=blocklist")]);
    }
}

fn answer_as_google(requests: &[ReceivedRequest]) -> (u16, String, String) {
    let request = requests.last().unwrap();
    // Of one part, the whole has the checksum.
    let crc32c = requests.iter().find_map(|request| request.between("\"crc32c\":\"", "\"")).unwrap();
    let object = json!({"name": "a", "size": "7", "generation": "1", "crc32c": crc32c});
    match request.line.split_once(' ').unwrap() {
        ("GET", path) if path.contains("/o?") => (200, String::new(), "{}".to_owned()),
        ("GET" | "POST", _) => (200, String::new(), object.to_string()),
        (_, _) => panic!("{request:?}"),
    }
}

/// What an object is made with: of an upload the first of two parts, of several that are composed the destination.
fn settings_of(request: &ReceivedRequest) -> Option<Value> {
    if request.line.contains("/compose?") {
        return Some(serde_json::from_str::<Value>(&request.body).unwrap()["destination"].take());
    }
    let first = request.between("charset=UTF-8\r\n\r\n", "\r\n--")?;
    Some(serde_json::from_str(first).unwrap())
}

#[tokio::test]
async fn google_gets_a_retention_with_each_archive_and_with_nothing_else() {
    for (mode, expected) in [(ObjectLockMode::Governance, "Unlocked"), (ObjectLockMode::Compliance, "Locked")] {
        let (endpoint, requests) = serve(answer_as_google).await;
        write(&google(&endpoint, lock(mode))).await;
        let requests = requests.lock().unwrap();
        let made = requests.iter().filter_map(|request| Some((request.line.as_str(), settings_of(request)?)));
        let (locked, others): (Vec<_>, Vec<_>) = made.partition(|(_, settings)| settings.get("retention").is_some());
        for (_, settings) in &locked {
            assert_eq!(settings["retention"]["mode"], expected);
            let until = settings["retention"]["retainUntilTime"].as_str().unwrap();
            assert!(is_in_time(until.parse().unwrap()) && until.ends_with('Z'), "{until}");
        }
        let upload = "POST /upload/storage/v1/b/etcd/o?uploadType=multipart&name=";
        let locked: Vec<&str> = locked.into_iter().map(|(line, _)| line).collect();
        assert_eq!(
            locked,
            [
                format!("{upload}held%2Fmanifest.json&ifGenerationMatch=0"),
                "POST /storage/v1/b/etcd/o/held%2Fdata/compose?ifGenerationMatch=0".to_owned()
            ]
        );
        assert_eq!(others.len(), 2, "a part and the probe: {others:?}");
    }
}

#[tokio::test]
async fn a_deletion_that_a_lock_forbids_is_told_as_one() {
    let (endpoint, _) = serve(|_| {
        let words = "This operation is not permitted as the blob is immutable due to a policy.";
        let body = format!("<Error><Code>BlobImmutableDueToPolicy</Code><Message>{words}</Message></Error>");
        (409, "x-ms-error-code: BlobImmutableDueToPolicy\r\n".to_owned(), body)
    })
    .await;
    let azure = azure(&endpoint, lock(ObjectLockMode::Governance));
    let (endpoint, _) = serve(|_| {
        let message = "Object 'etcd/held' is subject to bucket's retention policy or object retention and cannot be \
                       deleted or overwritten until 2027-01-01T00:00:00Z";
        let error = json!({"code": 403, "message": message, "errors": [{"reason": "retentionPolicyNotMet",
            "message": message}]});
        (403, String::new(), json!({"error": error}).to_string())
    })
    .await;
    let google = google(&endpoint, lock(ObjectLockMode::Governance));
    let stores: [&dyn ObjectStore; 2] = [&azure, &google];
    for store in stores {
        let error = store.delete(&key("held")).await.unwrap_err();
        assert_eq!(error.class(), ErrorClass::Held, "{error}");
        assert!(error.to_string().starts_with("held is locked by the store against deletion: "), "{error}");
    }
    // A second create of what is locked finds it there.
    let error = google.put(&key("held"), Bytes::new(), PutMode::CreateNew).await.unwrap_err();
    assert_eq!(error.class(), ErrorClass::Conflict, "{error}");
}

#[tokio::test]
async fn a_bucket_without_locks_says_so_before_anything_is_written() {
    let azures: [(MockResponder, Option<&str>); 3] = [
        (|_| (200, "x-ms-immutable-storage-with-versioning-enabled: true\r\n".to_owned(), String::new()), None),
        (
            |_| (200, "x-ms-immutable-storage-with-versioning-enabled: false\r\n".to_owned(), String::new()),
            Some("spec.azure.objectLock"),
        ),
        // As a SAS token of a container is answered.
        (|_| (403, "x-ms-error-code: AuthorizationFailure\r\n".to_owned(), String::new()), None),
    ];
    for (answers, expected) in azures {
        let (endpoint, requests) = serve(answers).await;
        azure(&endpoint, None).check_lock().await.unwrap();
        assert!(requests.lock().unwrap().is_empty(), "nobody asked for locks");
        see(azure(&endpoint, lock(ObjectLockMode::Compliance)).check_lock().await, expected);
        assert_eq!(requests.lock().unwrap()[0].line, "HEAD /backups/etcd?restype=container");
    }
    let googles: [(MockResponder, Option<&str>); 3] = [
        (|_| (200, String::new(), r#"{"objectRetention": {"mode": "Enabled"}}"#.to_owned()), None),
        (|_| (200, String::new(), "{}".to_owned()), Some("spec.gcs.objectLock")),
        (
            |_| {
                let message = "x@y.iam.gserviceaccount.com does not have storage.buckets.get access to the bucket.";
                let error = json!({"code": 403, "message": message, "errors": [{"reason": "forbidden"}]});
                (403, String::new(), json!({"error": error}).to_string())
            },
            Some("Storage Legacy Bucket Writer"),
        ),
    ];
    for (answers, expected) in googles {
        let (endpoint, requests) = serve(answers).await;
        google(&endpoint, None).check_lock().await.unwrap();
        assert!(requests.lock().unwrap().is_empty(), "nobody asked for locks");
        see(google(&endpoint, lock(ObjectLockMode::Compliance)).check_lock().await, expected);
        assert_eq!(requests.lock().unwrap()[0].line, "GET /storage/v1/b/etcd?fields=objectRetention");
    }
}

fn see(checked: Result<(), lifeboat_storage::StoreError>, expected: Option<&str>) {
    match (checked, expected) {
        (Ok(()), None) => {}
        (Err(error), Some(words)) if error.to_string().contains(words) && !error.is_worth_retrying() => {}
        (checked, expected) => panic!("{checked:?} in place of {expected:?}"),
    }
}
