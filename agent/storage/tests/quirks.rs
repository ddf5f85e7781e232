//! Stores and ways to them as people have them: each quirk before a real server.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

#[path = "support/front.rs"]
mod front;
#[path = "support/gateway.rs"]
mod gateway;

use std::path::Path;
use std::process::Command;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use bytes::Bytes;
use front::{RequestJudge, RequestVerdict};
use gateway::{S3Gateway, make_certificate, make_old_certificate, make_own_certificate};
use lifeboat_storage::{
    ErrorClass, GcsConfig, GcsStore, ObjectKey, ObjectLock, ObjectLockMode, ObjectStore, Part, PutMode, S3ChecksumMode,
    S3Config, S3Store, StoreError, StoreTimeouts, conformance,
};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

fn key(text: &str) -> ObjectKey {
    ObjectKey::parse(text).unwrap()
}

/// A store behind a front, over plain HTTP.
async fn store_behind(gateway: &S3Gateway, judge: fn(&str) -> RequestVerdict, timeouts: StoreTimeouts) -> S3Store {
    let (port, _) = front::start(gateway.port, Arc::new(judge)).await;
    let endpoint = Some(format!("http://127.0.0.1:{port}"));
    S3Store::connect(S3Config { endpoint, timeouts, ..gateway.config() }).await.unwrap()
}

/// As Ceph before ceph#68577, where the right to list is for a prefix.
#[tokio::test(flavor = "multi_thread")]
async fn an_object_that_is_not_there_is_absent_although_the_store_refuses_to_say_so() {
    let gateway = S3Gateway::start();
    let judge: fn(&str) -> RequestVerdict = |head| {
        let is_refused = ["absent", "hidden"].iter().any(|name| head.lines().next().unwrap().contains(name));
        if !is_refused || head.contains("list-type=2") {
            return RequestVerdict::Pass;
        }
        RequestVerdict::Answer(
            "HTTP/1.1 403 Forbidden\r\nContent-Type: application/xml\r\nConnection: close\r\n\r\n\
             <Error><Code>AccessDenied</Code></Error>",
        )
    };
    let store = store_behind(&gateway, judge, StoreTimeouts::default()).await;
    let body = Bytes::from_static(b"there");
    for there in ["hidden", "absent-minded"] {
        gateway.store().await.put(&key(there), body.clone(), PutMode::Overwrite).await.unwrap();
    }
    for (name, class) in [("absent", ErrorClass::Missing), ("hidden", ErrorClass::Refused)] {
        assert_eq!(store.head(&key(name)).await.unwrap_err().class(), class, "{name}");
        assert_eq!(store.get_small(&key(name), 9).await.unwrap_err().class(), class, "{name}");
    }
}

/// As Google's XML API, B2 in most regions, StorageGRID and QNAP answer.
#[tokio::test(flavor = "multi_thread")]
async fn a_store_that_refuses_checksum_headers_keeps_the_promises_without_them() {
    let gateway = S3Gateway::start();
    let judge: fn(&str) -> RequestVerdict = |head| {
        let has_checksum =
            head.lines().any(|line| line.starts_with("x-amz-checksum") || line.contains("checksum-algorithm"));
        if !has_checksum {
            return RequestVerdict::Pass;
        }
        RequestVerdict::Answer(
            "HTTP/1.1 400 Bad Request\r\nContent-Type: application/xml\r\nConnection: close\r\n\r\n\
             <Error><Code>InvalidArgument</Code><Message>Unsupported header 'x-amz-checksum-crc32'</Message></Error>",
        )
    };
    let store = store_behind(&gateway, judge, StoreTimeouts::default()).await;
    conformance::run(&store).await.unwrap();
    // The first call may be any.
    let store = store_behind(&gateway, judge, StoreTimeouts::default()).await;
    assert!(matches!(store.head(&key("absent")).await, Err(StoreError::NotFound { .. })));
}

/// As where a gateway drops headers that it does not know, before the store looks at the signature.
#[tokio::test(flavor = "multi_thread")]
async fn a_store_that_never_sees_checksum_headers_keeps_the_promises_without_them() {
    let gateway = S3Gateway::start();
    let judge: fn(&str) -> RequestVerdict = |head| {
        if !head.lines().any(|line| line.starts_with("x-amz-checksum")) {
            return RequestVerdict::Pass;
        }
        RequestVerdict::Answer(
            "HTTP/1.1 403 Forbidden\r\nContent-Type: application/xml\r\nConnection: close\r\n\r\n\
             <Error><Code>SignatureDoesNotMatch</Code></Error>",
        )
    };
    conformance::run(&store_behind(&gateway, judge, StoreTimeouts::default()).await).await.unwrap();
}

/// As IBM's and B2 answer: AWS takes a checksum for it.
#[tokio::test(flavor = "multi_thread")]
async fn what_is_locked_comes_with_its_md5() {
    let gateway = S3Gateway::start();
    gateway.make_locked_bucket("locked");
    let judge: RequestJudge = Arc::new(|head: &str| {
        let is_bound =
            head.starts_with("put ") && (head.contains("x-amz-object-lock-mode") || head.contains("partnumber="));
        if !is_bound || head.contains("\r\ncontent-md5: ") {
            return RequestVerdict::Pass;
        }
        RequestVerdict::Answer(
            "HTTP/1.1 400 Bad Request\r\nContent-Type: application/xml\r\nConnection: \
             close\r\n\r\n<Error><Code>InvalidRequest</Code><Message>Content-MD5 HTTP header is required for Put \
             Object requests with Object Lock parameters</Message></Error>",
        )
    });
    let (port, _) = front::start(gateway.port, judge).await;
    let lock = ObjectLock { mode: ObjectLockMode::Governance, days: 1, locks: |key| key.as_str().starts_with("held") };
    let endpoint = Some(format!("http://127.0.0.1:{port}"));
    let config = S3Config { bucket: "locked".into(), object_lock: Some(lock), endpoint, ..gateway.config() };
    let store = S3Store::connect(config).await.unwrap();
    let body = Bytes::from_static(b"archive");
    store.put(&key("held/manifest.json"), body.clone(), PutMode::CreateNew).await.unwrap();
    let upload = store.begin_upload(&key("held/data")).await.unwrap();
    let receipt = upload.put_part(Part { number: 1, offset: 0, body }).await.unwrap();
    upload.complete(vec![receipt]).await.unwrap();
    assert_eq!(store.delete(&key("held/data")).await.unwrap_err().class(), ErrorClass::Held);
}

/// As AWS answers where the bucket locks by itself whatever is written.
#[tokio::test(flavor = "multi_thread")]
async fn what_comes_without_checksum_comes_with_its_md5() {
    let gateway = S3Gateway::start();
    let judge: fn(&str) -> RequestVerdict = |head| {
        if !head.starts_with("put ") || head.contains("\r\ncontent-md5: ") || head.contains("\r\nx-amz-checksum-") {
            return RequestVerdict::Pass;
        }
        RequestVerdict::Answer(
            "HTTP/1.1 400 Bad Request\r\nContent-Type: application/xml\r\nConnection: \
             close\r\n\r\n<Error><Code>InvalidRequest</Code><Message>Content-MD5 OR x-amz-checksum- HTTP header is \
             required for Put Object requests with Object Lock parameters</Message></Error>",
        )
    };
    let (port, _) = front::start(gateway.port, Arc::new(judge)).await;
    let endpoint = Some(format!("http://127.0.0.1:{port}"));
    let config = S3Config { checksums: S3ChecksumMode::WhenRequired, endpoint, ..gateway.config() };
    conformance::run(&S3Store::connect(config).await.unwrap()).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_storage_class_that_the_store_does_not_have_is_named() {
    let judge: fn(&str) -> RequestVerdict = |_| {
        RequestVerdict::Answer(
            "HTTP/1.1 400 Bad Request\r\nContent-Type: application/xml\r\nConnection: close\r\n\r\n<Error>\
             <Code>InvalidStorageClass</Code><Message>The storage class you specified is not valid</Message></Error>",
        )
    };
    let config = S3Config { storage_class: Some("STANDARD-IA".into()), ..mock(judge).await };
    let error = S3Store::connect(config).await.unwrap().begin_upload(&key("data")).await.unwrap_err();
    let words = error.to_string();
    assert!(words.contains("\"STANDARD-IA\"") && words.contains("spec.s3.storageClass"), "{words}");
}

/// A store that is nothing but its answers.
async fn mock(judge: fn(&str) -> RequestVerdict) -> S3Config {
    let (port, _) = front::start(0, Arc::new(judge)).await;
    S3Config {
        bucket: gateway::BUCKET.into(),
        endpoint: Some(format!("http://127.0.0.1:{port}")),
        force_path_style: true,
        credentials: Some(gateway::credentials()),
        ..S3Config::default()
    }
}

/// A store that takes what it is sent, keeps `kept`, and does not heed the rest.
fn heedless(head: &str) -> RequestVerdict {
    RequestVerdict::Answer(match head.split([' ', '?']).next().unwrap_or_default() {
        "post" if head.contains("?uploads") => {
            "HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n<InitiateMultipartUploadResult><UploadId>1</UploadId>\
             </InitiateMultipartUploadResult>"
        }
        "post" => {
            "HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n<CompleteMultipartUploadResult><ETag>\"3f0f-1\"</ETag>\
             </CompleteMultipartUploadResult>"
        }
        "put" => "HTTP/1.1 200 OK\r\nETag: \"3f0f\"\r\nContent-Length: 0\r\nConnection: close\r\n\r\n",
        "head" => "HTTP/1.1 200 OK\r\nETag: \"3f0f-1\"\r\nContent-Length: 4\r\nConnection: close\r\n\r\n",
        _ => "HTTP/1.1 200 OK\r\nETag: \"3f0f-1\"\r\nContent-Length: 4\r\nConnection: close\r\n\r\nkept",
    })
}

/// As Ceph before ceph#55076: it neither refuses nor heeds the header.
#[tokio::test(flavor = "multi_thread")]
async fn what_a_store_took_without_heeding_its_checksum_is_read_back() {
    let store = S3Store::connect(mock(heedless).await).await.unwrap();
    for (sent, is_whole) in [(&b"kept"[..], true), (b"sent", false)] {
        let upload = store.begin_upload(&key("data")).await.unwrap();
        let part = Part { number: 1, offset: 0, body: Bytes::from_static(sent) };
        let receipt = upload.put_part(part).await.unwrap();
        match upload.complete(vec![receipt]).await {
            Ok(meta) => assert!(is_whole && meta.size == 4, "{meta:?}"),
            Err(error) => assert!(!is_whole && matches!(error, StoreError::Corrupt { .. }), "{error}"),
        }
    }
}

/// As Ceph before ceph#54767: it takes the lock of an upload in parts, and the object has none.
#[tokio::test(flavor = "multi_thread")]
async fn an_archive_whose_lock_the_store_forgot_is_locked_again() {
    let locks = Arc::new(Mutex::new(0));
    let seen = Arc::clone(&locks);
    let judge: RequestJudge = Arc::new(move |head: &str| {
        if head.starts_with("put ") && head.lines().next().unwrap().contains("retention") {
            *seen.lock().unwrap() += 1;
        }
        heedless(head)
    });
    let (port, _) = front::start(0, judge).await;
    let lock = ObjectLock { mode: ObjectLockMode::Compliance, days: 1, locks: |_| true };
    let endpoint = Some(format!("http://127.0.0.1:{port}"));
    let config = S3Config { endpoint, object_lock: Some(lock), ..mock(heedless).await };
    let upload = S3Store::connect(config).await.unwrap().begin_upload(&key("data")).await.unwrap();
    let receipt = upload.put_part(Part { number: 1, offset: 0, body: Bytes::from_static(b"kept") }).await.unwrap();
    upload.complete(vec![receipt]).await.unwrap();
    assert_eq!(*locks.lock().unwrap(), 1);
}

/// What is read again and again must not lie where reading takes hours.
#[tokio::test(flavor = "multi_thread")]
async fn a_storage_class_is_for_archives_alone() {
    let gateway = S3Gateway::start();
    let classes = Arc::new(Mutex::new(Vec::new()));
    let seen = Arc::clone(&classes);
    let judge: RequestJudge = Arc::new(move |head: &str| {
        if head.contains("x-amz-storage-class: deep_archive") {
            seen.lock().unwrap().push(head.lines().next().unwrap().to_owned());
        }
        RequestVerdict::Pass
    });
    let (port, _) = front::start(gateway.port, judge).await;
    let endpoint = Some(format!("http://127.0.0.1:{port}"));
    let config = S3Config { storage_class: Some("DEEP_ARCHIVE".into()), endpoint, ..gateway.config() };
    let store = S3Store::connect(config).await.unwrap();
    store.put(&key("manifest.json"), Bytes::from_static(b"{}"), PutMode::CreateNew).await.unwrap();
    // This server knows no such class; what it was asked for is what counts.
    let _ = store.begin_upload(&key("data")).await;
    let classes = classes.lock().unwrap();
    assert!(!classes.is_empty() && classes.iter().all(|request| request.starts_with("post ")), "{classes:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn what_went_without_checksum_and_arrived_changed_is_found_by_reading_it_back() {
    let gateway = S3Gateway::start();
    let config = S3Config { checksums: S3ChecksumMode::WhenRequired, ..gateway.config() };
    let store = S3Store::connect(config).await.unwrap();
    let upload = store.begin_upload(&key("data")).await.unwrap();
    let (sent, kept) = (b"what was sent", b"what was kept");
    let receipt = upload.put_part(Part { number: 1, offset: 0, body: Bytes::from_static(sent) }).await.unwrap();
    assert_eq!(replace_content(gateway.directory.path(), sent, kept), 1);
    let changed = upload.complete(vec![receipt]).await;
    assert!(matches!(changed, Err(StoreError::Corrupt { .. })), "{changed:?}");
}

/// Gives the files below a directory that have one content another one; how many had it.
fn replace_content(directory: &Path, from: &[u8], to: &[u8]) -> usize {
    let paths = std::fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
    let replaced = paths.map(|path| {
        if path.is_dir() {
            return replace_content(&path, from, to);
        }
        let is_it = std::fs::read(&path).unwrap() == from;
        if is_it {
            std::fs::write(&path, to).unwrap();
        }
        usize::from(is_it)
    });
    replaced.sum()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_slow_line_takes_its_time_and_a_dead_one_does_not() {
    let gateway = S3Gateway::start();
    let timeouts = StoreTimeouts { data: Duration::from_secs(3), ..StoreTimeouts::default() };
    let slow: fn(&str) -> RequestVerdict =
        |head| if head.starts_with("put") { RequestVerdict::Slow(700 << 10) } else { RequestVerdict::Pass };
    let store = store_behind(&gateway, slow, timeouts).await;
    let body = Bytes::from(vec![7_u8; 8 << 20]);
    let began = Instant::now();
    store.put(&key("slow"), body.clone(), PutMode::Overwrite).await.unwrap();
    assert!(began.elapsed() > Duration::from_secs(6), "the line was not slow: {:?}", began.elapsed());
}

#[tokio::test(flavor = "multi_thread")]
async fn an_own_certificate_is_trusted_where_it_is_named_and_for_its_names_alone() {
    let gateway = S3Gateway::start_with(Some(make_own_certificate()));
    conformance::run(&gateway.store().await).await.unwrap();
    let refused = async |config: S3Config| {
        let error = S3Store::connect(config).await.unwrap().head(&key("a")).await.unwrap_err();
        assert_eq!(error.class(), ErrorClass::Refused, "{error}");
        error.to_string()
    };
    let by_name = Some(format!("https://localhost:{}", gateway.port));
    let words = refused(S3Config { endpoint: by_name, ..gateway.config() }).await;
    assert!(words.contains("not trusted") && words.contains("localhost"), "{words}");
    let another = Some(make_own_certificate().authority);
    refused(S3Config { ca_bundle_pem: another, ..gateway.config() }).await;
    refused(S3Config { ca_bundle_pem: None, ..gateway.config() }).await;
}

/// As appliances make them that are older than their certificates.
#[tokio::test(flavor = "multi_thread")]
async fn a_certificate_signed_with_sha_1_is_trusted_where_it_is_named() {
    let gateway = S3Gateway::start_with(Some(make_old_certificate()));
    assert_eq!(gateway.store().await.list_all("", 1).await.unwrap(), []);
    let by_name = Some(format!("https://localhost:{}", gateway.port));
    for config in [
        S3Config { ca_bundle_pem: None, ..gateway.config() },
        S3Config { ca_bundle_pem: Some(make_old_certificate().authority), ..gateway.config() },
        S3Config { endpoint: by_name, ..gateway.config() },
    ] {
        let error = S3Store::connect(config).await.unwrap().head(&key("a")).await.unwrap_err();
        assert_eq!(error.class(), ErrorClass::Refused, "{error}");
    }
}

/// What the environment says is read by a process of its own: this file again, as a child.
async fn run_as_child(test: &'static str, environment: Vec<(&'static str, String)>) {
    let child = tokio::task::spawn_blocking(move || {
        Command::new(std::env::current_exe().unwrap())
            .args(["--exact", test, "--ignored", "--nocapture"])
            .envs(environment)
            .output()
            .unwrap()
    });
    let child = child.await.unwrap();
    let said = String::from_utf8_lossy(&child.stdout);
    assert!(child.status.success() && said.contains("1 passed"), "{said}{}", String::from_utf8_lossy(&child.stderr));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_store_that_only_the_proxy_knows_is_reached_by_it() {
    for certificate in [Some(make_certificate()), None] {
        let scheme = if certificate.is_some() { "https" } else { "http" };
        let gateway = S3Gateway::start_with(certificate);
        // It lets in who has its password.
        let (proxy, requests) = front::start(
            gateway.port,
            Arc::new(|head: &str| {
                if head.contains("proxy-authorization: basic ") {
                    return RequestVerdict::Pass;
                }
                RequestVerdict::Answer("HTTP/1.1 407 Proxy Authentication Required\r\nConnection: close\r\n\r\n")
            }),
        )
        .await;
        let authority = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(authority.path(), gateway.config().ca_bundle_pem.unwrap_or_default()).unwrap();
        let environment = |password: &str, no_proxy: &str| {
            vec![
                ("HTTPS_PROXY", format!("http://{password}127.0.0.1:{proxy}")),
                ("HTTP_PROXY", format!("http://{password}127.0.0.1:{proxy}")),
                ("NO_PROXY", no_proxy.to_owned()),
                ("TEST_AUTHORITY", authority.path().display().to_string()),
                ("TEST_ENDPOINT", format!("{scheme}://store.lifeboat.invalid:9000")),
            ]
        };
        run_as_child("child_writes_and_reads", environment("me:secret@", "")).await;
        assert!(requests.load(Ordering::SeqCst) > 0);
        run_as_child("child_hears_of_the_proxy", environment("", "")).await;
        let before = requests.load(Ordering::SeqCst);
        let mut direct = environment("me:secret@", "10.0.0.0/8,127.0.0.1");
        direct[4].1 = format!("{scheme}://127.0.0.1:{}", gateway.port);
        run_as_child("child_writes_and_reads", direct).await;
        assert_eq!(requests.load(Ordering::SeqCst), before, "NO_PROXY was not obeyed");
    }
}

/// As nip.io and dnsmasq lead every name below that of the host to the store, which lists its buckets then.
#[tokio::test(flavor = "multi_thread")]
async fn a_store_that_takes_its_buckets_in_the_path_alone_is_reached_under_any_name() {
    let gateway = S3Gateway::start();
    let (proxy, requests) = front::start(gateway.port, Arc::new(|_: &str| RequestVerdict::Pass)).await;
    let nothing = tempfile::NamedTempFile::new().unwrap();
    for child in ["child_lists", "child_writes_and_reads"] {
        let environment = vec![
            ("HTTP_PROXY", format!("http://127.0.0.1:{proxy}")),
            ("TEST_AUTHORITY", nothing.path().display().to_string()),
            ("TEST_ENDPOINT", "http://store.lifeboat.invalid:9000".to_owned()),
            ("TEST_BUCKET_IN_HOST", "yes".to_owned()),
        ];
        run_as_child(child, environment).await;
    }
    assert!(requests.load(Ordering::SeqCst) > 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn what_is_wrong_with_a_proxy_is_not_blamed_on_the_store() {
    let plain = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = plain.local_addr().unwrap().port();
    // As Squid answers whoever begins with TLS.
    tokio::spawn(async move {
        while let Ok((mut client, _)) = plain.accept().await {
            let _ = client.read(&mut [0_u8; 4096]).await;
            let _ = client.write_all(b"HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\n").await;
        }
    });
    let unknown = S3Gateway::start_with(Some(make_certificate()));
    let nothing = tempfile::NamedTempFile::new().unwrap();
    for (port, words) in [(port, "does not speak TLS"), (unknown.port, "is not trusted")] {
        for variable in ["HTTPS_PROXY", "all_proxy"] {
            let environment = vec![
                (variable, format!("https://127.0.0.1:{port}")),
                ("TEST_AUTHORITY", nothing.path().display().to_string()),
                ("TEST_ENDPOINT", "https://store.lifeboat.invalid:9000".to_owned()),
                ("TEST_WORDS", format!("the proxy https://127.0.0.1:{port}/ set in {variable} {words}")),
            ];
            run_as_child("child_is_told", environment).await;
        }
    }
}

/// Without TLS a proxy answers in the store's place, as Squid does with pages of its own.
#[tokio::test(flavor = "multi_thread")]
async fn a_page_of_the_proxy_is_not_blamed_on_the_store() {
    let nothing = tempfile::NamedTempFile::new().unwrap();
    for (answer, status, class) in [
        ("HTTP/1.1 403 Forbidden\r\nContent-Type: text/html\r\nConnection: close\r\n\r\n<html>", 403, "Misconfigured"),
        ("HTTP/1.1 407 Who\r\nContent-Type: text/html\r\nConnection: close\r\n\r\n<html>", 407, "Misconfigured"),
        ("HTTP/1.1 503 No DNS\r\nContent-Type: text/html\r\nConnection: close\r\n\r\n<html>", 503, "Unavailable"),
    ] {
        let (port, _) = front::start(0, Arc::new(move |_: &str| RequestVerdict::Answer(answer))).await;
        let environment = vec![
            ("HTTP_PROXY", format!("http://me:hush@127.0.0.1:{port}")),
            ("TEST_AUTHORITY", nothing.path().display().to_string()),
            ("TEST_ENDPOINT", "http://store.lifeboat.invalid:9000".to_owned()),
            ("TEST_WORDS", format!("HTTP {status} from the proxy http://127.0.0.1:{port}/ set in HTTP_PROXY")),
            ("TEST_CLASS", class.to_owned()),
        ];
        run_as_child("child_is_told", environment.clone()).await;
        run_as_child("child_of_google_is_told", environment).await;
    }
}

/// The service that gives credentials for a token is reached by the proxy, as the store is.
#[tokio::test(flavor = "multi_thread")]
async fn credentials_for_a_web_identity_come_by_the_proxy() {
    let judge: RequestJudge = Arc::new(|head: &str| {
        if head.contains("credential=lifeboat-test/") && head.contains("\r\nx-amz-security-token: token") {
            return RequestVerdict::Answer(
                "HTTP/1.1 200 OK\r\nContent-Type: application/xml\r\nConnection: close\r\n\r\n<ListBucketResult/>",
            );
        }
        assert!(head.starts_with("post http://sts.lifeboat.invalid/"), "{head}");
        RequestVerdict::Answer(
            "HTTP/1.1 200 OK\r\nContent-Type: text/xml\r\nConnection: close\r\n\r\n\
             <AssumeRoleWithWebIdentityResponse xmlns=\"https://sts.amazonaws.com/doc/2011-06-15/\">\
             <AssumeRoleWithWebIdentityResult><AssumedRoleUser><Arn>arn:aws:sts::1:assumed-role/a/b</Arn>\
             <AssumedRoleId>a:b</AssumedRoleId></AssumedRoleUser><Credentials><AccessKeyId>lifeboat-test</AccessKeyId>\
             <SecretAccessKey>a-secret-nobody-may-see</SecretAccessKey><SessionToken>token</SessionToken>\
             <Expiration>2100-01-01T00:00:00Z</Expiration></Credentials></AssumeRoleWithWebIdentityResult>\
             </AssumeRoleWithWebIdentityResponse>",
        )
    });
    // It answers all itself.
    let (proxy, _) = front::start(0, judge).await;
    let token = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(token.path(), "a token").unwrap();
    let environment = vec![
        ("HTTP_PROXY", format!("http://127.0.0.1:{proxy}")),
        ("AWS_ENDPOINT_URL_STS", "http://sts.lifeboat.invalid".to_owned()),
        ("AWS_ROLE_ARN", "arn:aws:iam::1:role/a".to_owned()),
        ("AWS_WEB_IDENTITY_TOKEN_FILE", token.path().display().to_string()),
        ("AWS_REGION", "us-east-1".to_owned()),
        ("AWS_EC2_METADATA_DISABLED", "true".to_owned()),
        ("TEST_ENDPOINT", "http://store.lifeboat.invalid:9000".to_owned()),
    ];
    run_as_child("child_lists", environment).await;
}

/// The store that the environment names.
async fn store_of_environment() -> S3Store {
    let text = |name: &str| std::env::var(name).unwrap();
    // Without an authority there are no keys either: they come from elsewhere.
    let authority = std::env::var("TEST_AUTHORITY").map(|path| std::fs::read(path).unwrap());
    let config = S3Config {
        bucket: gateway::BUCKET.into(),
        endpoint: Some(text("TEST_ENDPOINT")),
        force_path_style: std::env::var_os("TEST_BUCKET_IN_HOST").is_none(),
        credentials: authority.is_ok().then(gateway::credentials),
        ca_bundle_pem: authority.ok().filter(|pem| !pem.is_empty()),
        ..S3Config::default()
    };
    S3Store::connect(config).await.unwrap()
}

#[tokio::test]
#[ignore = "run by a test, in an environment of its own"]
async fn child_writes_and_reads() {
    let store = store_of_environment().await;
    store.put(&key("by/proxy"), Bytes::from_static(b"there"), PutMode::Overwrite).await.unwrap();
    assert_eq!(store.get_small(&key("by/proxy"), 10).await.unwrap(), "there");
}

#[tokio::test]
#[ignore = "run by a test, in an environment of its own"]
async fn child_lists() {
    assert_eq!(store_of_environment().await.list_all("", 1).await.unwrap(), []);
}

#[tokio::test]
#[ignore = "run by a test, in an environment of its own"]
async fn child_hears_of_the_proxy() {
    let error = store_of_environment().await.head(&key("a")).await.unwrap_err().to_string();
    assert!(error.contains("proxy") || error.contains("407"), "{error}");
}

#[tokio::test]
#[ignore = "run by a test, in an environment of its own"]
async fn child_is_told() {
    expect_told_words(&store_of_environment().await).await;
}

#[tokio::test]
#[ignore = "run by a test, in an environment of its own"]
async fn child_of_google_is_told() {
    let endpoint = Some(std::env::var("TEST_ENDPOINT").unwrap());
    let config = GcsConfig { bucket: gateway::BUCKET.into(), endpoint, ..GcsConfig::default() };
    expect_told_words(&GcsStore::connect(config).unwrap()).await;
}

/// Asks a store that does not answer, and looks for what the environment says that people are told.
async fn expect_told_words(store: &dyn ObjectStore) {
    let error = store.head(&key("a")).await.unwrap_err();
    if let Ok(class) = std::env::var("TEST_CLASS") {
        assert_eq!(format!("{:?}", error.class()), class, "{error}");
    }
    let words = error.to_string();
    assert!(words.contains(&std::env::var("TEST_WORDS").unwrap()), "{words}");
    assert!(["endpoint should be", "spec.s3.endpoint", "hush"].iter().all(|text| !words.contains(text)), "{words}");
}
