//! What a file is that is given for a backup, told by how it begins. Reads its first bytes.

use std::fs::{File, FileType};
use std::io::{self, Read};
use std::os::unix::fs::FileTypeExt;
use std::path::Path;

use lifeboat_snapshot::{newest_transaction, parse_wal_head};
use serde::Serialize;

const HEAD: usize = 64 << 10;
/// The smallest page of a database that etcd runs on.
const PAGE: usize = 4096;
/// Line ends from which on nobody takes them for chance.
const FEW: usize = 8;
const SHOWN: usize = 100;
/// bbolt's magic number, behind the header of the first page.
const BBOLT: &[u8] = &[0xed, 0xda, 0x0c, 0xed];
/// How a database begins: the header of a meta page, and the magic number.
const FIRST_PAGE: [u8; 20] = [0, 0, 0, 0, 0, 0, 0, 0, 4, 0, 0, 0, 0, 0, 0, 0, 0xed, 0xda, 0x0c, 0xed];
/// Bytes of a meta page that mean something.
const META: usize = 80;
/// What programs put in the place of bytes that are no text.
const REPLACED: &[u8] = "\u{fffd}".as_bytes();
/// The magic number where each byte was taken for a character of Latin-1, and written in UTF-8.
const RECODED: &[u8] = "\u{ed}\u{da}\u{0c}\u{ed}".as_bytes();
/// How a database begins in base64.
const BASE64: &[u8] = b"AAAAAAAAAAAEAAAAAAAAAO3aDO0";

/// Kind of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, schemars::JsonSchema)]
pub(super) enum FileKind {
    /// An etcd snapshot.
    Snapshot,
    /// An etcd database without the SHA-256 checksum at the end of a snapshot, such as a copy of `member/snap/db`.
    DatabaseCopy,
    /// An etcd database that is incomplete or damaged.
    Damaged,
    /// A Lifeboat archive, or another file that is compressed or encrypted in the same way.
    Archive,
    /// A file that another tool has compressed, packed or encrypted.
    Packed,
    /// Another etcd file, such as a write-ahead log.
    OtherOfEtcd,
    /// Text.
    Text,
    /// An empty file.
    Empty,
    /// A directory.
    Directory,
    /// Something else.
    Other,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ForeignFile {
    pub kind: FileKind,
    pub what: String,
    pub next: String,
}

impl ForeignFile {
    fn new(kind: FileKind, what: impl Into<String>, next: impl Into<String>) -> Self {
        Self { kind, what: what.into(), next: next.into() }
    }
}

/// Says what a file is; nothing of one that begins as a database of etcd does.
pub(super) fn identify_foreign_file(path: &Path) -> io::Result<Option<ForeignFile>> {
    let metadata = std::fs::metadata(path)?;
    if metadata.is_dir() {
        return Ok(Some(of_directory(path)));
    }
    if !metadata.is_file() {
        return Ok(Some(of_special(metadata.file_type())));
    }
    let mut head = Vec::new();
    File::open(path)?.take(HEAD as u64).read_to_end(&mut head)?;
    Ok(of_head(&head))
}

fn of_directory(path: &Path) -> ForeignFile {
    let databases = ["member/snap/db", "snap/db", "db"].map(|below| path.join(below));
    match databases.iter().find(|database| database.is_file()) {
        Some(database) => ForeignFile::new(
            FileKind::Directory,
            "an etcd data directory",
            format!("stop etcd, then restore from its database {}", database.display()),
        ),
        None if path.join("manifest.json").is_file() => ForeignFile::new(
            FileKind::Directory,
            "the directory of a backup in a location",
            "run `lifeboat backup download` to get a verified snapshot",
        ),
        None => ForeignFile::new(FileKind::Directory, "a directory", "specify a file in it"),
    }
}

fn of_special(kind: FileType) -> ForeignFile {
    let what = if kind.is_block_device() { "a disk" } else { "a pipe or a device" };
    ForeignFile::new(
        FileKind::Other,
        what,
        "copy its content into a regular file first, because it is read more than once",
    )
}

/// How compressed, packed and encrypted files begin, what they are called, and what to do about them.
const MAGICS: &[(&[u8], FileKind, &str, &str)] = &[
    (
        // RFC 8878.
        &[0x28, 0xb5, 0x2f, 0xfd],
        FileKind::Archive,
        "an archive, compressed with zstd",
        "run `lifeboat backup download` to get a verified snapshot, or decompress the file with `zstd -d`",
    ),
    (
        // age-encryption.org/v1.
        b"age-encryption.org/",
        FileKind::Archive,
        "an archive, encrypted with age",
        "run `lifeboat backup download` to get a verified snapshot, or decrypt the file with `age --decrypt -i \
         KEYFILE` and decompress it with `zstd -d`",
    ),
    (
        b"-----BEGIN AGE ENCRYPTED FILE",
        FileKind::Packed,
        "encrypted with age, as text",
        "decrypt it with `age --decrypt -i KEYFILE` first",
    ),
    (
        b"-----BEGIN PGP MESSAGE",
        FileKind::Packed,
        "encrypted with PGP, as text",
        "decrypt it with `gpg --decrypt` first",
    ),
    (
        b"Salted__",
        FileKind::Packed,
        "encrypted with openssl",
        "decrypt it with `openssl enc -d` first, using the cipher that it was encrypted with",
    ),
    (&[0x1f, 0x8b], FileKind::Packed, "compressed with gzip", "decompress it with `gunzip` first"),
    (b"BZh", FileKind::Packed, "compressed with bzip2", "decompress it with `bunzip2` first"),
    (&[0xfd, b'7', b'z', b'X', b'Z', 0], FileKind::Packed, "compressed with xz", "decompress it with `unxz` first"),
    (&[0x04, 0x22, 0x4d, 0x18], FileKind::Packed, "compressed with lz4", "decompress it with `lz4 -d` first"),
    (&[0x89, b'L', b'Z', b'O'], FileKind::Packed, "compressed with lzop", "decompress it with `lzop -d` first"),
    (&[0x1f, 0x9d], FileKind::Packed, "compressed with compress", "decompress it with `uncompress` first"),
    (&[0x5d, 0, 0], FileKind::Packed, "compressed with lzma", "decompress it with `unlzma` first"),
    (&[0x78, 0x01], FileKind::Packed, ZLIB, "decompress it with `pigz -dz` first"),
    (&[0x78, 0x9c], FileKind::Packed, ZLIB, "decompress it with `pigz -dz` first"),
    (&[0x78, 0xda], FileKind::Packed, ZLIB, "decompress it with `pigz -dz` first"),
    // RFC 8878, a frame to be skipped.
    (
        &[0x50, 0x2a, 0x4d, 0x18],
        FileKind::Packed,
        "compressed with zstd in several parts",
        "decompress it with `zstd -d` first",
    ),
    // RFC 9580: a key or a password for what follows.
    (&[0x8c, 0x0d, 0x04], FileKind::Packed, PGP, "decrypt it with `gpg --decrypt` first"),
    (&[0x85, 0x01, 0x0c, 0x03], FileKind::Packed, PGP, "decrypt it with `gpg --decrypt` first"),
    (&[0x85, 0x01, 0x8c, 0x03], FileKind::Packed, PGP, "decrypt it with `gpg --decrypt` first"),
    (&[0x85, 0x02, 0x0c, 0x03], FileKind::Packed, PGP, "decrypt it with `gpg --decrypt` first"),
    (&[0x84, 0x5e, 0x03], FileKind::Packed, PGP, "decrypt it with `gpg --decrypt` first"),
    (b"Rar!", FileKind::Packed, "a RAR archive", "unpack it with `unrar x` first"),
    (&[b'7', b'z', 0xbc, 0xaf, 0x27, 0x1c], FileKind::Packed, "a 7-Zip archive", "unpack it with `7z x` first"),
    (
        b"PK\x03\x04",
        FileKind::Packed,
        "a zip archive, like the compressed snapshots of k3s and RKE2",
        "unpack it with `unzip` first. To restore a k3s or RKE2 cluster, use its own `--cluster-reset`, not Lifeboat",
    ),
    (
        b"SQLite format 3\0",
        FileKind::Other,
        "an SQLite database, which k3s uses in place of etcd",
        "see the k3s documentation for how to restore it",
    ),
    (b"\x7fELF", FileKind::Other, "an executable", "specify the snapshot file instead"),
    (
        &[0xff, 0xfe],
        FileKind::Text,
        "UTF-16 text, which PowerShell writes when output is redirected with `>`",
        "the original bytes are lost: copy the snapshot again, with a file transfer tool",
    ),
    (BASE64, FileKind::Packed, "an etcd database in base64", "decode it with `base64 -d` first"),
];

const ZLIB: &str = "compressed with zlib, as Gardener's etcd-backup-restore may do";
const PGP: &str = "encrypted with PGP";

fn of_head(head: &[u8]) -> Option<ForeignFile> {
    if head.is_empty() {
        let next = "the copy or backup that should have written it failed: find out why, and use another backup";
        return Some(ForeignFile::new(FileKind::Empty, "empty", next));
    }
    if head.get(16..20) == Some(BBOLT) && head.len() >= META {
        return of_database(head);
    }
    if head.len() > 8 && head.len() < META && head.iter().zip(FIRST_PAGE).all(|(found, first)| *found == first) {
        let what = format!("an etcd database that was cut off after {} bytes", head.len());
        return Some(ForeignFile::new(FileKind::Damaged, what, "copy it again, or use another backup"));
    }
    if head.iter().all(|byte| *byte == 0) {
        let next =
            "the file was allocated but never written, as after a power cut or a failed copy: use another backup";
        return Some(ForeignFile::new(FileKind::Damaged, "a file that starts with only zeros", next));
    }
    if let Some((_, kind, what, next)) = MAGICS.iter().find(|(magic, ..)| head.starts_with(magic)) {
        return Some(ForeignFile::new(*kind, *what, *next));
    }
    let of_etcd = |what: String, next| Some(ForeignFile::new(FileKind::OtherOfEtcd, what, next));
    if let Some(wal) = parse_wal_head(head) {
        return of_etcd(
            format!("an etcd write-ahead log of member {:x} in cluster {:x}", wal.node_id, wal.cluster_id),
            "it contains only recent requests; the data is in member/snap/db",
        );
    }
    if is_raft_snapshot(head) {
        return of_etcd(
            "an etcd Raft snapshot (member/snap/*.snap), which contains only the keys of the v2 API".to_owned(),
            "the Kubernetes data is in member/snap/db",
        );
    }
    if is_tar(head) {
        return Some(ForeignFile::new(FileKind::Packed, "a tar archive", "unpack it with `tar -xf` first"));
    }
    let is_recoded = |rest: &[u8]| rest.starts_with(REPLACED) || rest.starts_with(RECODED);
    if head.get(16..).is_some_and(is_recoded) && head.starts_with(&[0; 8]) {
        return Some(changed_as_text());
    }
    if let Some(before) = memchr::memmem::find(head, &FIRST_PAGE) {
        let what =
            format!("an etcd database preceded by {before} bytes of something else, such as an SSH login banner");
        let next = format!("remove these bytes with `tail -c +{} FILE > OTHER`", before + 1);
        return Some(ForeignFile::new(FileKind::Damaged, what, next));
    }
    if is_piece(head) {
        let next = "join the pieces in the right order first: `cat PIECE… > FILE`";
        return Some(ForeignFile::new(
            FileKind::Damaged,
            "one piece of a database that was split into several files",
            next,
        ));
    }
    Some(of_text(head).unwrap_or_else(|| {
        let next = "specify a snapshot that was created by `lifeboat etcd backup` or `etcdctl snapshot save`";
        ForeignFile::new(FileKind::Other, "not an etcd database, and its format is not recognised", next)
    }))
}

fn of_database(head: &[u8]) -> Option<ForeignFile> {
    let ends = memchr::memchr_iter(b'\n', head).map(|at| head.get(at.wrapping_sub(1)) == Some(&b'\r'));
    let (all, changed) = ends.fold((0, 0), |(all, changed), is_changed| (all + 1, changed + usize::from(is_changed)));
    if all >= FEW && all == changed {
        return Some(changed_as_text());
    }
    if newest_transaction(head).is_some() || head.len() < 2 * PAGE {
        return None;
    }
    let next = "use another copy of it";
    Some(ForeignFile::new(FileKind::Damaged, "a database whose first two pages are both damaged", next))
}

fn changed_as_text() -> ForeignFile {
    ForeignFile::new(
        FileKind::Damaged,
        "an etcd database that was damaged by a tool that treated it as text",
        "copy it again unchanged: with `scp`, in FTP's binary mode, or with `kubectl exec` without -t",
    )
}

/// `snappb.Snapshot {crc, data}`, of which data begins with more of protobuf.
fn is_raft_snapshot(head: &[u8]) -> bool {
    let behind_number = |bytes: &'_ [u8]| bytes.iter().take(10).position(|byte| *byte < 0x80).map(|last| last + 1);
    let read = || {
        let rest = head.strip_prefix(&[0x08])?;
        let rest = rest.get(behind_number(rest)?..)?.strip_prefix(&[0x12])?;
        let rest = rest.get(behind_number(rest)?..)?;
        Some(matches!(rest.first(), Some(0x0a | 0x12)))
    };
    read().unwrap_or_default()
}

/// A header of tar says its own sum, in octal digits at 148, which count as blanks.
fn is_tar(head: &[u8]) -> bool {
    let read = || {
        let (header, digits) = (head.get(..512)?, head.get(148..156)?);
        let digits = std::str::from_utf8(digits).ok()?.trim_matches(['\0', ' ']);
        let sum: u64 = header.iter().map(|byte| u64::from(*byte)).sum();
        let own: u64 = header.get(148..156)?.iter().map(|byte| u64::from(*byte)).sum();
        Some(u64::from_str_radix(digits, 8).ok()? == sum - own + 8 * u64::from(b' '))
    };
    read().unwrap_or_default()
}

/// Whether pages carry numbers that go on from one to the next, wherever the first of them begins.
fn is_piece(head: &[u8]) -> bool {
    (0..PAGE.min(head.len())).any(|start| are_pages(&head[start..]))
}

fn are_pages(head: &[u8]) -> bool {
    let number = |page: &[u8]| Some(u64::from_le_bytes(page.get(..8)?.try_into().ok()?));
    let is_node = |page: &&[u8]| matches!(page.get(8..10), Some([1 | 2, 0]));
    let pages = head.chunks_exact(PAGE).enumerate();
    let mut firsts: Vec<u64> = pages
        .filter(|(_, page)| is_node(page))
        .filter_map(|(index, page)| number(page)?.checked_sub(index as u64).filter(|first| *first > 0))
        .collect();
    firsts.sort_unstable();
    firsts.windows(2).any(|pair| pair[0] == pair[1])
}

fn of_text(head: &[u8]) -> Option<ForeignFile> {
    // The last character may be cut in two.
    let text = match std::str::from_utf8(head) {
        Ok(text) => text,
        Err(error) if error.error_len().is_none() => std::str::from_utf8(head.get(..error.valid_up_to())?).ok()?,
        Err(_) => return None,
    };
    let text = text.trim_start_matches('\u{feff}').trim();
    if text.chars().any(|character| character.is_control() && !character.is_whitespace() && character != '\u{1b}') {
        return None;
    }
    let lower = text.get(..text.floor_char_boundary(SHOWN)).unwrap_or(text).to_ascii_lowercase();
    let failed = "the download failed, and this text may give the reason; download the snapshot again";
    let (what, next) = if lower.starts_with("<!doctype html") || lower.starts_with("<html") {
        ("an HTML page", failed)
    } else if lower.starts_with("<?xml") || lower.starts_with("<error") {
        ("XML, probably the error response of an object store", failed)
    } else if lower.starts_with('{') && text.contains("\"bumpTo\"") {
        ("a restore request (.order file)", "pass it with --order, and the snapshot that it belongs to with --file")
    } else if lower.starts_with('{') && text.contains("\"backupId\"") {
        ("the manifest.json of a backup", "run `lifeboat backup download` to get a verified snapshot of that backup")
    } else if lower.starts_with('[') && lower.contains("etcdevent") {
        (
            "a delta snapshot of Gardener's etcd-backup-restore",
            "it contains only changes: `etcdbrctl restore` applies them to the full snapshot before it",
        )
    } else if lower.starts_with(['{', '[']) {
        ("JSON", "specify the snapshot file instead")
    } else if lower.starts_with("version https://git-lfs") {
        ("a Git LFS pointer instead of the file", "`git lfs pull` fetches the file")
    } else if lower.starts_with("apiversion:") || lower.starts_with("---") {
        (
            "YAML, like the output of `kubectl get -o yaml`",
            "this is not an etcd backup; use `kubectl apply` for such files",
        )
    } else {
        ("text", "specify the snapshot file instead")
    };
    // Error pages say what happened in their title, stores in their message.
    let told = ["<title>", "<Message>", "<Code>"].iter().find_map(|tag| text.split_once(tag)?.1.split_once('<'));
    let told = told.map_or(text, |(told, _)| told.trim());
    let words = told.split_whitespace().collect::<Vec<_>>().join(" ");
    let shown: String = words.chars().take(SHOWN).collect();
    let more = if shown.len() < words.len() { "…" } else { "" };
    Some(ForeignFile::new(FileKind::Text, format!("{what} (\"{shown}{more}\")"), next))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn database() -> Vec<u8> {
        let packed = format!("{}/tests/data/snapshots/objects-as-json.db.zst", env!("CARGO_MANIFEST_DIR"));
        zstd::decode_all(File::open(packed).unwrap()).unwrap()
    }

    fn tar() -> Vec<u8> {
        let mut header = vec![0; 1024];
        header[..11].copy_from_slice(b"snapshot.db");
        header[148..156].fill(b' ');
        let sum: u64 = header.iter().map(|byte| u64::from(*byte)).sum();
        header[148..156].copy_from_slice(format!("{sum:06o}\0 ").as_bytes());
        header
    }

    #[test]
    fn what_people_give_for_a_backup_is_named_for_what_it_is() {
        let database = database();
        let lossy = String::from_utf8_lossy(&database).into_owned().into_bytes();
        let line_ends =
            database.iter().flat_map(|byte| if *byte == b'\n' { &b"\r\n"[..] } else { std::slice::from_ref(byte) });
        let line_ends: Vec<u8> = line_ends.copied().collect();
        let recoded: String = database.iter().copied().map(char::from).collect();
        let recoded = recoded.into_bytes();
        let powershell = [&[0xff, 0xfe][..], &database].concat();
        let mut damaged = database.clone();
        damaged[40] ^= 1;
        damaged[4096 + 40] ^= 1;
        let s3 = b"<?xml version=\"1.0\"?>\n<Error><Code>NoSuchKey</Code><Message>The specified key does not \
                   exist.</Message></Error>";
        let cases: &[(&[u8], FileKind, &str)] = &[
            (b"", FileKind::Empty, "empty"),
            (&database[..9], FileKind::Damaged, "cut off after 9 bytes"),
            (&database[..79], FileKind::Damaged, "cut off after 79 bytes"),
            (&[0; 9000], FileKind::Damaged, "zeros"),
            (&[0x1f, 0x8b, 8, 0], FileKind::Packed, "gunzip"),
            (&[0x28, 0xb5, 0x2f, 0xfd, 4], FileKind::Archive, "`zstd -d`"),
            (b"age-encryption.org/v1\n-> X25519", FileKind::Archive, "encrypted with age"),
            (b"PK\x03\x04\x14\0etcd-snapshot-x", FileKind::Packed, "k3s"),
            (&tar(), FileKind::Packed, "tar -xf"),
            (&[0x78, 0x9c, 0xec, 0xbd], FileKind::Packed, "zlib"),
            (&[0x8c, 0x0d, 0x04, 0x09, 0x03, 0x02], FileKind::Packed, "gpg --decrypt"),
            (b"[{\"etcdEvent\":{\"type\":0}}]abc", FileKind::Text, "full snapshot"),
            (&[0x08, 0x81, 0x02, 0x12, 0xff, 0x01, 0x0a, 0x20, b'{'], FileKind::OtherOfEtcd, "member/snap/db"),
            (&lossy, FileKind::Damaged, "treated it as text"),
            (&line_ends, FileKind::Damaged, "treated it as text"),
            (&powershell, FileKind::Text, "PowerShell"),
            (&damaged, FileKind::Damaged, "first two pages"),
            (&database[5 * 4096..], FileKind::Damaged, "`cat PIECE"),
            (&database[5 * 4096 + 1234..], FileKind::Damaged, "`cat PIECE"),
            (&recoded, FileKind::Damaged, "treated it as text"),
            (&[b"Welcome!\n", &database[..]].concat(), FileKind::Damaged, "`tail -c +10 FILE"),
            (b"<!DOCTYPE html><html><head><title>Sign in</title>", FileKind::Text, "HTML page (\"Sign in\")"),
            (s3, FileKind::Text, "The specified key does not exist."),
            (b"Error from server (NotFound): pods \"etcd\" not found\n", FileKind::Text, "Error from server"),
            (b"{\"payload\":{\"bumpTo\":5}}", FileKind::Text, "--order"),
            (&[0x93, 0x00, 0xff, 0x17], FileKind::Other, "not recognised"),
        ];
        for (head, kind, words) in cases {
            let found = of_head(head).unwrap_or_else(|| panic!("taken for a database: {words}"));
            assert!(found.kind == *kind && format!("{}: {}", found.what, found.next).contains(words), "{found:?}");
        }
        assert_eq!([of_head(&database), of_head(&database[..5000]), of_head(&database[..80])], [None, None, None]);
    }

    #[test]
    fn a_directory_is_told_with_the_database_in_it_and_a_pipe_is_not_opened() {
        let dir = tempfile::tempdir().unwrap();
        assert_eq!(identify_foreign_file(dir.path()).unwrap().unwrap().what, "a directory");
        std::fs::create_dir_all(dir.path().join("member/snap")).unwrap();
        std::fs::write(dir.path().join("member/snap/db"), "x").unwrap();
        assert!(identify_foreign_file(dir.path()).unwrap().unwrap().next.contains("member/snap/db"));
        let pipe = dir.path().join("pipe");
        rustix::fs::mknodat(rustix::fs::CWD, &pipe, rustix::fs::FileType::Fifo, 0o600.into(), 0).unwrap();
        assert!(identify_foreign_file(&pipe).unwrap().unwrap().what.contains("pipe"));
    }
}
