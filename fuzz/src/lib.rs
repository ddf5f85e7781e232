//! What each fuzz target does with an input. A panic, an overflow, a timeout or too much memory is a finding.

use std::io::Cursor;
use std::path::Path;

use lifeboat_archives::archive::encryption::parse_identity_file;
use lifeboat_archives::archives::file::LocationFile;
use lifeboat_archives::location::key_file::parse_keys;
use lifeboat_cli::input::{check_structure, find_paste_error};
use lifeboat_master::host::arguments::{ServerArguments, parse_config_file, parse_integer};
use lifeboat_master::host::discovery::{EtcdOverrides, HostFacts, discover};
use lifeboat_master::host::pod_document::PodDocument;
use lifeboat_master::host::yaml::parse_yaml;
use lifeboat_snapshot::{MemoryScratch, Verifier, VerifyOptions, become_snapshot, parse_wal_head, visit_entries};
use lifeboat_storage::{AzureKeys, GcsKey};

/// The pages of a database. Its checksums are corrected first, or almost no input would get past them.
pub fn snapshot(data: &[u8]) {
    let _ = parse_wal_head(data);
    let mut database = data[..data.len() - data.len() % 1024].to_vec();
    // The meta page has a header of 16 bytes, 56 bytes of fields, and their FNV-1a hash.
    if let Some(meta) = database.get_mut(16..80) {
        let (fields, checksum) = meta.split_at_mut(56);
        let step = |hash: u64, byte: &u8| (hash ^ u64::from(*byte)).wrapping_mul(0x0000_0100_0000_01b3);
        checksum.copy_from_slice(&fields.iter().fold(0xcbf2_9ce4_8422_2325, step).to_le_bytes());
    }
    let _ = become_snapshot(&mut database);
    let mut verifier = Verifier::with_hash_kv(VerifyOptions::default(), Box::new(MemoryScratch::new(1 << 20)));
    // Chunks that are not aligned with pages, as a download delivers them.
    if database.chunks(5000).all(|chunk| verifier.update(chunk).is_ok()) && verifier.seal().is_ok() {
        let _ = verifier.finish();
    }
    let _ = visit_entries(&mut Cursor::new(database), &mut |entry| {
        let _ = entry.version();
    });
}

/// A static pod manifest, etcd's configuration file, and a command line.
pub fn manifest(data: &[u8]) {
    let text = String::from_utf8_lossy(data).into_owned();
    if let Ok(mut document) = PodDocument::parse(&text) {
        document.overrule("etcd", "listen-client-urls", Some("https://127.0.0.1:2379"));
        document.bypass_supervisor();
        let _ = document.to_text();
    }
    let _ = parse_config_file(&text);
    let line = ServerArguments::of_line(text.split_whitespace().map(str::to_owned));
    let _ = (line.listen_client_urls(), line.quota(), parse_integer(&text));
    let facts = HostFacts { manifests: [("etcd.yaml".to_owned(), text)].into(), ..HostFacts::default() };
    let _ = discover(&facts, &EtcdOverrides::default());
}

/// A location file with its Secret and ConfigMap.
pub fn location(data: &[u8]) {
    for file in LocationFile::parse_all(Path::new("location.yaml"), data).unwrap_or_default() {
        let _ = (file.location(), file.whitespace_warning());
    }
}

/// The credentials of each kind of store, and an age identity.
pub fn credentials(data: &[u8]) {
    let text = String::from_utf8_lossy(data);
    let _ = (parse_keys(&text), AzureKeys::parse(&text), GcsKey::parse(&text), parse_identity_file(data));
}

/// The check that precedes the YAML parser. Whatever it accepts must be cheap to parse.
pub fn structure(data: &[u8]) {
    let text = String::from_utf8_lossy(data);
    let _ = find_paste_error(&text);
    if check_structure(&text).is_ok() {
        let _ = parse_yaml::<serde_norway::Value>(&text);
    }
}
