//! The room's code against real etcd 3.5, 3.6 and 3.7.

use std::net::TcpListener;
use std::time::{Duration, Instant};

use etcd_client::{Permission, UserAddOptions};
use futures::StreamExt;
use rustix::process::Signal;
use sha2::{Digest, Sha256};

use super::*;
use crate::error::{EtcdError, EtcdErrorClass};
use crate::snapshot::{SnapshotLimits, SnapshotRequest, SnapshotStream, open_snapshot};

fn request(transfer: u64, no_progress: u64) -> SnapshotRequest {
    let limits =
        SnapshotLimits { transfer: Duration::from_secs(transfer), no_progress: Duration::from_secs(no_progress) };
    SnapshotRequest { limits, bytes_per_second: None, require_leader: true }
}

#[tokio::test]
async fn the_status_of_every_line_is_read_whole() {
    for line in LINES {
        let server = RealEtcd::start(line, &[]).await;
        let before = server.status().await;
        assert!(server.fill(3, 100).await);
        let status = server.status().await;
        assert!(status.version.starts_with(line), "{status:?}");
        assert_eq!(status.revision, before.revision + 3, "{line}");
        assert!(status.is_leader() && status.has_leader() && !status.is_learner, "{status:?}");
        assert!(status.db_size >= status.db_size_in_use && status.db_size_in_use > 0, "{status:?}");
        assert!(status.cluster_id.0 != 0, "{status:?}");
        assert_eq!(status.own().unwrap().name, "m0");
        assert_eq!(status.own().unwrap().client_urls, std::slice::from_ref(&server.url));
        assert_eq!((status.alarms.len(), status.errors.len()), (0, 0), "{status:?}");
        // From 3.6 on the server tells; kubeadm's default of 2 GiB is etcd's own.
        assert_eq!(status.quota, (line != "3.5").then_some(2 << 30), "{line}");
        assert_eq!(status.storage_version.is_some(), line != "3.5", "{status:?}");
    }
}

#[tokio::test]
async fn an_alarm_of_every_line_is_read_from_its_status() {
    for line in LINES {
        let server = RealEtcd::start(line, &["--quota-backend-bytes=1048576"]).await;
        assert!(!server.fill(200, 100_000).await, "{line}: the quota was not felt");
        let status = server.wait_for("alarm", |status| !status.alarms.is_empty()).await;
        assert_eq!(status.own_alarms().collect::<Vec<_>>(), ["NOSPACE"], "{line}");
        assert_eq!(status.errors, [] as [String; 0], "{line}");
    }
}

#[tokio::test]
async fn the_snapshot_of_every_line_arrives_whole_and_in_the_size_announced() {
    for line in LINES {
        let server = RealEtcd::start(line, &[]).await;
        assert!(server.fill(60, 100_000).await);
        let snapshot = open_snapshot(&server.client().await, request(60, 20)).await.unwrap();
        let size = snapshot.size;
        let chunks: Vec<_> = snapshot.into_stream().map(Result::unwrap).collect().await;
        assert!(chunks.iter().all(|chunk| !chunk.is_empty()));
        let file: Vec<u8> = chunks.iter().flat_map(|chunk| chunk.iter().copied()).collect();
        assert_eq!((file.len() as u64, file.len() % 512), (size, 32), "{line}");
        assert!(size > 6_000_000, "{line}: {size}");
        let (database, trailer) = file.split_at(file.len() - 32);
        assert_eq!(Sha256::digest(database).as_slice(), trailer, "{line}");
        // etcd's own tool accepts what was read.
        let path = server.data_dir.path().join("snapshot.db");
        std::fs::write(&path, &file).unwrap();
        let accepted = Command::new(program(&format!("{line}/etcdutl")))
            .args(["snapshot", "status"])
            .arg(&path)
            .stdout(Stdio::null())
            .status();
        assert!(accepted.unwrap().success(), "{line}");
    }
}

#[tokio::test]
async fn a_rate_slows_a_real_snapshot_down() {
    let server = RealEtcd::start("3.6", &[]).await;
    assert!(server.fill(40, 100_000).await);
    let limited = SnapshotRequest { bytes_per_second: Some(4_000_000), ..request(60, 20) };
    let begun = Instant::now();
    let snapshot = open_snapshot(&server.client().await, limited).await.unwrap();
    let size = snapshot.size;
    let count = snapshot.into_stream().map(|chunk| chunk.unwrap().len() as u64).collect::<Vec<_>>().await;
    let seconds = begun.elapsed().as_secs_f64();
    assert_eq!(count.iter().sum::<u64>(), size);
    let least = size as f64 / 4_000_000.0 - 0.5;
    assert!(seconds >= least && seconds < least * 4.0 + 2.0, "{size} bytes took {seconds} s");
}

#[tokio::test]
async fn a_member_that_stops_mid_stream_is_noticed_by_its_silence() {
    let server = RealEtcd::start("3.6", &[]).await;
    // More than fits into the windows and buffers between the two.
    assert!(server.fill(300, 100_000).await);
    let mut snapshot = open_snapshot(&server.client().await, request(60, 1)).await.unwrap();
    assert!(snapshot.next_chunk().await.unwrap().is_some());
    server.signal(Signal::STOP);
    let error = loop {
        match snapshot.next_chunk().await {
            Ok(chunk) => assert!(chunk.is_some(), "the whole snapshot came before the signal"),
            Err(error) => break error,
        }
    };
    server.signal(Signal::CONT);
    assert!(matches!(&error, EtcdError::NoProgress { received, .. } if *received > 0), "{error}");
}

#[tokio::test]
async fn a_member_that_dies_mid_stream_breaks_the_stream() {
    let server = RealEtcd::start("3.6", &[]).await;
    assert!(server.fill(300, 100_000).await);
    let mut snapshot = open_snapshot(&server.client().await, request(60, 20)).await.unwrap();
    assert!(snapshot.next_chunk().await.unwrap().is_some());
    server.signal(Signal::KILL);
    let begun = Instant::now();
    let error = loop {
        match snapshot.next_chunk().await {
            Ok(chunk) => assert!(chunk.is_some(), "the end of a dead member's stream looks like the end of a snapshot"),
            Err(error) => break error,
        }
    };
    assert!(matches!(&error, EtcdError::Broken { received, .. } if *received > 0), "{error}");
    assert_eq!(error.class(), EtcdErrorClass::Transfer);
    assert!(begun.elapsed() < Duration::from_secs(15));
}

/// Takes what is left of a snapshot.
async fn rest(snapshot: &mut SnapshotStream) -> Result<Vec<u8>, EtcdError> {
    let mut bytes = Vec::new();
    while let Some(chunk) = snapshot.next_chunk().await? {
        bytes.extend_from_slice(&chunk);
    }
    Ok(bytes)
}

#[tokio::test]
async fn a_file_that_etcd_does_not_hold_is_not_read() {
    let server = RealEtcd::start("3.6", &[]).await;
    assert!(server.fill(300, 100_000).await);
    let client = server.client().await;
    let mut snapshot = open_snapshot(&client, request(60, 20)).await.unwrap();
    let copy = server.data_dir.path().join("copy.db");
    std::fs::copy(server.database(), &copy).unwrap();
    let words = snapshot.read_from(&copy).await.unwrap_err();
    assert!(words.contains("no etcd process has it open"), "{words}");
    // Held by somebody, and behind what is sent.
    assert!(server.fill(1, 100).await);
    let holder = std::fs::File::open(&copy).unwrap();
    holder.lock().unwrap();
    let mut later = open_snapshot(&client, request(60, 20)).await.unwrap();
    let words = later.read_from(&copy).await.unwrap_err();
    assert!(words.contains("not the database"), "{words}");
    // Then everything comes from etcd, its trailer too.
    assert!(!snapshot.is_unsealed());
    let size = snapshot.size;
    let bytes = rest(&mut snapshot).await.unwrap();
    assert_eq!(bytes.len() as u64, size);
    lifeboat_snapshot::verify_reader(&bytes[..], lifeboat_snapshot::VerifyOptions::default()).unwrap();
}

#[tokio::test]
async fn a_member_that_stops_or_dies_while_its_file_is_read_spoils_it() {
    let server = RealEtcd::start("3.6", &[]).await;
    assert!(server.fill(300, 100_000).await);
    for signal in [Signal::STOP, Signal::KILL] {
        let mut snapshot = open_snapshot(&server.client().await, request(60, 3)).await.unwrap();
        snapshot.read_from(&server.database()).await.unwrap();
        assert!(snapshot.is_unsealed());
        while !snapshot.is_in_file() {
            snapshot.next_chunk().await.unwrap();
        }
        server.signal(signal);
        // The kubelet starts it anew at once, and that one has the file open as well.
        let successor = std::fs::File::open(server.database()).unwrap();
        if signal == Signal::KILL {
            successor.lock().unwrap();
        }
        let error = rest(&mut snapshot).await.unwrap_err();
        server.signal(Signal::CONT);
        match signal {
            Signal::STOP => assert!(matches!(error, EtcdError::NoProgress { .. }), "{error}"),
            _ => assert!(
                matches!(error, EtcdError::Broken { received, .. } if received < snapshot.size / 2),
                "{error}: found out at the end only"
            ),
        }
    }
}

#[tokio::test]
async fn a_member_without_quorum_says_so_and_gives_only_a_last_resort_snapshot() {
    for line in LINES {
        let [server, other] = RealEtcd::start_two(line).await;
        drop(other);
        let status = server.wait_for("loss of the leader", |status| !status.has_leader()).await;
        assert_eq!((status.members.len(), status.errors.len()), (2, 0), "{status:?}");
        let client = server.client().await;
        let error = open_snapshot(&client, request(30, 20)).await.err().unwrap();
        assert_eq!(error, EtcdError::NoLeader { url: server.url.clone() }, "{line}");
        let last_resort = SnapshotRequest { require_leader: false, ..request(30, 20) };
        let snapshot = open_snapshot(&client, last_resort).await.unwrap();
        let size = snapshot.size;
        let bytes: Vec<usize> = snapshot.into_stream().map(|chunk| chunk.unwrap().len()).collect().await;
        assert_eq!(bytes.iter().sum::<usize>() as u64, size, "{line}");
    }
}

#[tokio::test]
async fn kubeadms_certificates_open_etcd_and_others_do_not() {
    for line in LINES {
        let (pki, stranger) = (TestPki::by_kubeadm(), TestPki::by_kubeadm());
        let server = RealEtcd::start_with_tls(line, &pki).await;
        let ask = async |tls: Option<TlsFiles>, url: &str| {
            let client = MemberClient::connect(&EtcdEndpoint { url: url.to_owned(), tls }).await?;
            fetch_member(&client).await
        };
        assert!(ask(Some(pki.client()), &server.url).await.unwrap().is_leader());
        // One that trusts the server and is not trusted by it, one that does not trust the server.
        let unknown_client = TlsFiles { ca: pki.path("ca.crt"), ..stranger.client() };
        // Some were renewed, and the first has run out or is of an old CA.
        let renewed = TlsFiles { others: vec![(pki.client().cert, pki.client().key)], ..unknown_client.clone() };
        let unreadable = TlsFiles { cert: "/none".into(), ..renewed.clone() };
        for files in [renewed, unreadable] {
            assert!(ask(Some(files), &server.url).await.unwrap().is_leader(), "{line}");
        }
        for files in [unknown_client, stranger.client()] {
            let error = ask(Some(files), &server.url).await.unwrap_err();
            // A server may close before its refusal is read; the words then name the certificate all the same.
            assert!(matches!(error, EtcdError::Untrusted { .. } | EtcdError::Closed { .. }), "{line}: {error}");
            assert!(error.to_string().contains("certificate"), "{line}: {error}");
        }
        let plain = ask(None, &server.url.replace("https", "http")).await.unwrap_err();
        assert!(matches!(plain, EtcdError::Unreachable { .. } | EtcdError::Closed { .. }), "{line}: {plain}");
        let snapshot = MemberClient::connect(&EtcdEndpoint { url: server.url.clone(), tls: Some(pki.client()) }).await;
        assert!(open_snapshot(&snapshot.unwrap(), request(30, 20)).await.is_ok());
    }
}

/// Gives an etcd users as its documentation has it: root, and the API server's certificate with a role.
async fn enable_users(endpoint: &EtcdEndpoint, role: &str) {
    let mut etcd = MemberClient::connect(endpoint).await.unwrap().inner();
    etcd.role_add("kubernetes").await.unwrap();
    etcd.role_grant_permission("kubernetes", Permission::read_write("").with_all_keys()).await.unwrap();
    for (user, role) in [("root", "root"), ("kube-apiserver-etcd-client", role)] {
        etcd.user_add(user, "", Some(UserAddOptions::new().with_no_pwd())).await.unwrap();
        etcd.user_grant_role(user, role).await.unwrap();
    }
    etcd.auth_enable().await.unwrap();
}

#[tokio::test]
async fn an_etcd_with_users_is_asked_with_the_certificate_that_it_lets_in() {
    for line in LINES {
        let pki = TestPki::by_kubeadm();
        let server = RealEtcd::start_with_tls(line, &pki).await;
        let endpoint = EtcdEndpoint { url: server.url.clone(), tls: Some(pki.client_with_another()) };
        let before = MemberClient::connect(&endpoint).await.unwrap();
        enable_users(&endpoint, "root").await;
        // One that was connected when there were no users yet is told, and finds its way when it connects again.
        let error = open_snapshot(&before, request(30, 20)).await.err().unwrap();
        assert!(error.class() == EtcdErrorClass::Denied, "{line}: {error}");
        assert!(error.to_string().contains("grant-role kube-etcd-healthcheck-client root"), "{line}: {error}");
        let client = before.connect_again().await.unwrap();
        assert_eq!(client.denied(), None);
        assert!(open_snapshot(&client, request(30, 20)).await.is_ok(), "{line}");
    }
}

#[tokio::test]
async fn where_no_certificate_is_let_in_all_are_named() {
    for line in LINES {
        let pki = TestPki::by_kubeadm();
        let server = RealEtcd::start_with_tls(line, &pki).await;
        let endpoint = EtcdEndpoint { url: server.url.clone(), tls: Some(pki.client_with_another()) };
        // May read and write every key, as API servers do, and not take a snapshot.
        enable_users(&endpoint, "kubernetes").await;
        let client = MemberClient::connect(&endpoint).await.unwrap();
        assert!(fetch_member(&client).await.unwrap().is_leader(), "{line}: its status is anybody's");
        let error = open_snapshot(&client, request(30, 20)).await.err().unwrap();
        assert_eq!(client.denied(), Some(&error), "{line}: it was known before");
        let words = error.to_string();
        for expected in ["healthcheck-client.crt", "\"kube-apiserver-etcd-client\"", "not found"] {
            assert!(words.contains(expected), "{line}: {words}");
        }
    }
}

#[tokio::test]
async fn a_learner_says_that_it_is_one() {
    for line in LINES {
        let [voter, learner] = RealEtcd::start_with_learner(line).await;
        assert_eq!(voter.status().await.members.len(), 2, "{line}");
        let status = learner.status().await;
        assert!(status.is_learner && status.has_leader() && status.members.is_empty(), "{line}: {status:?}");
    }
}

#[tokio::test]
async fn files_that_are_no_certificates_are_named() {
    let pki = TestPki::by_kubeadm();
    for (files, name) in [
        (TlsFiles { key: pki.path("healthcheck-client.crt"), ..pki.client() }, "healthcheck-client.crt"),
        (TlsFiles { ca: pki.path("ca.key"), ..pki.client() }, "ca.key"),
        (TlsFiles { cert: pki.path("nothing.crt"), ..pki.client() }, "nothing.crt"),
    ] {
        let endpoint = EtcdEndpoint { url: "https://127.0.0.1:1".into(), tls: Some(files) };
        let error = MemberClient::connect(&endpoint).await.err().unwrap();
        assert!(matches!(error, EtcdError::Credentials { .. }) && error.to_string().contains(name), "{error}");
    }
}

#[tokio::test]
async fn nobody_at_home_and_nobody_answering_are_told_apart_in_time() {
    let ask = async |url: &str| {
        let client = MemberClient::connect(&EtcdEndpoint { url: url.to_owned(), tls: None }).await.unwrap();
        let begun = Instant::now();
        (fetch_member(&client).await.unwrap_err(), begun.elapsed())
    };
    let (error, after) = ask(&format!("http://127.0.0.1:{}", free_port())).await;
    assert!(
        matches!(error, EtcdError::Unreachable { .. }) && after < Duration::from_secs(5),
        "{error} after {after:?}"
    );
    // Accepts connections, in the kernel, and never answers.
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", silent.local_addr().unwrap());
    let (error, after) = ask(&url).await;
    assert_eq!(error, EtcdError::NoAnswer { url, within: Duration::from_secs(5) });
    assert!(after < Duration::from_secs(7), "{after:?}");
}
