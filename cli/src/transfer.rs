//! The protocol by which an agent verifies a backup for the plugin, and sends its snapshot (docs/adr/062).
//!
//! It uses the port and the permit with which backups are opened. Each message is a line of JSON, and a
//! [`TransferAnswer::Data`] line is followed by raw bytes.

use std::io;
use std::path::{Path, PathBuf};

use lifeboat_crds::Quantity;
use lifeboat_crds::backup::VerificationLevel;
use lifeboat_crds::signing::{KeyId, SignatureState};
use serde::{Deserialize, Deserializer, Serialize};
use tokio::io::{AsyncBufRead, AsyncBufReadExt, AsyncReadExt};

/// The most bytes that follow one line.
pub const MAX_DATA_BYTES: usize = 256 << 10;
const MAX_LINE_BYTES: u64 = 64 << 10;
/// The longest manifest that fits into a line after it was escaped.
pub const MAX_MANIFEST_BYTES: usize = 30 << 10;

/// Where the manifest of a downloaded snapshot is stored.
pub fn manifest_path(snapshot: &Path) -> PathBuf {
    snapshot.with_added_extension("manifest")
}

/// The first line, from the plugin. The request is nested so that an agent of release 0.2, which ignores unknown
/// fields, cannot mistake it for a request to open the backup.
#[derive(Serialize, Deserialize)]
pub struct TransferEnvelope {
    pub transfer: TransferRequest,
}

/// Contains keys, so it has no `Debug`.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct TransferRequest {
    /// Name of the EtcdBackup.
    pub backup: String,
    /// The key of the permit in that EtcdBackup.
    pub key: String,
    pub kind: TransferKind,
    /// The content of an age identity file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub identity: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TransferKind {
    Verify,
    /// Verify, and send the snapshot at the same time.
    Download,
}

/// A line from the agent. `Waiting` and `Refused` are written as in `OpeningAnswer`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "state", rename_all_fields = "camelCase")]
pub enum TransferAnswer {
    /// Keeps the connection alive.
    Waiting,
    /// The manifest was accepted, and describes a snapshot of this size.
    Started { size_bytes: u64 },
    /// How much of the stored archive has been read.
    Progress { done_bytes: u64, total_bytes: u64 },
    /// This many bytes of the snapshot follow. They must not be trusted before `Verified`.
    Data { bytes: usize },
    /// The content of the file at [`manifest_path`]. Follows the snapshot of a download.
    Manifest { text: String },
    /// The last line after a success.
    Verified { report: VerificationReport },
    /// The last line after a failure.
    Refused { message: String },
}

/// The result of verifying a backup.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "Proof")]
pub struct VerificationReport {
    /// ID of the backup.
    pub backup_id: String,
    /// The verification level that was reached.
    pub verified: VerificationLevel,
    /// Size of the snapshot in bytes.
    pub size_bytes: u64,
    /// SHA-256 of the snapshot, in hexadecimal.
    pub sha256: String,
    /// Latest revision in the snapshot; null if the database pages could not be read.
    pub revision: Option<i64>,
    /// Hash that identifies the content of the database.
    pub content_hash: Option<String>,
    /// Number of entries in the database.
    pub keys: Option<u64>,
    /// The result of verifying the signature of `manifest.json`.
    #[serde(deserialize_with = "read_signature")]
    pub signature: SignatureState,
    /// The file to which the snapshot was written; null if the backup was only verified.
    pub file: Option<String>,
}

impl VerificationReport {
    /// The report for people. `signature` describes the signature, which depends on where it was verified.
    pub fn text(&self, signature: &str) -> String {
        let revision = self.revision.map_or_else(|| "unknown".to_owned(), |revision| revision.to_string());
        let size = Quantity::human(self.size_bytes);
        format!("{} is complete and intact: {size}, revision {revision}\n{signature}\n", self.backup_id)
    }
}

/// A report with an invalid signature is not accepted.
fn read_signature<'de, D: Deserializer<'de>>(deserializer: D) -> Result<SignatureState, D::Error> {
    #[derive(Deserialize)]
    #[serde(tag = "state", content = "keyId")]
    enum Accepted {
        Unsigned,
        Unknown(KeyId),
        Valid(KeyId),
    }
    Ok(match Accepted::deserialize(deserializer)? {
        Accepted::Unsigned => SignatureState::Unsigned,
        Accepted::Unknown(key) => SignatureState::Unknown(key),
        Accepted::Valid(key) => SignatureState::Valid(key),
    })
}

/// One message from the agent.
pub struct TransferFrame {
    pub answer: TransferAnswer,
    /// Empty unless the answer is [`TransferAnswer::Data`].
    pub data: Vec<u8>,
}

impl From<TransferAnswer> for TransferFrame {
    fn from(answer: TransferAnswer) -> Self {
        Self { answer, data: Vec::new() }
    }
}

impl TransferFrame {
    /// At most [`MAX_DATA_BYTES`] of the snapshot.
    pub fn with_data(data: &[u8]) -> Self {
        Self { answer: TransferAnswer::Data { bytes: data.len() }, data: data.to_vec() }
    }

    pub fn encode(&self) -> io::Result<Vec<u8>> {
        Ok([serde_json::to_vec(&self.answer)?.as_slice(), b"\n", &self.data].concat())
    }

    /// Reads the next message, or `None` if the stream ends between two messages. Errors never quote the stream, which
    /// may contain Secrets.
    pub async fn read(from: &mut (impl AsyncBufRead + Unpin)) -> io::Result<Option<Self>> {
        let invalid = || io::Error::new(io::ErrorKind::InvalidData, "received an invalid message");
        let mut line = Vec::new();
        let length = (&mut *from).take(MAX_LINE_BYTES).read_until(b'\n', &mut line).await?;
        match line.last() {
            None => return Ok(None),
            Some(b'\n') => {}
            Some(_) if length as u64 == MAX_LINE_BYTES => return Err(invalid()),
            Some(_) => return Err(io::ErrorKind::UnexpectedEof.into()),
        }
        let answer = serde_json::from_slice(&line).map_err(|_quoting| invalid())?;
        let mut data = match answer {
            TransferAnswer::Data { bytes } if bytes > MAX_DATA_BYTES => return Err(invalid()),
            TransferAnswer::Data { bytes } => vec![0; bytes],
            _ => Vec::new(),
        };
        from.read_exact(&mut data).await?;
        Ok(Some(Self { answer, data }))
    }
}

#[cfg(test)]
mod tests {
    use lifeboat_crds::opening::OpeningRequest;
    use lifeboat_crds::signing::SigningKey;
    use proptest::prelude::*;
    use serde_json::json;

    use super::*;

    /// The data of each message, up to the end of the stream.
    fn read_all(mut stream: &[u8]) -> io::Result<Vec<Vec<u8>>> {
        tokio::runtime::Builder::new_current_thread().build()?.block_on(async {
            let mut pieces = Vec::new();
            while let Some(frame) = TransferFrame::read(&mut stream).await? {
                pieces.push(frame.data);
            }
            Ok(pieces)
        })
    }

    #[test]
    fn a_released_agent_cannot_read_the_request_as_one_to_open_the_backup() {
        let transfer =
            TransferRequest { backup: "b".into(), key: "k".into(), kind: TransferKind::Download, identity: None };
        let line = serde_json::to_string(&TransferEnvelope { transfer }).unwrap();
        assert_eq!(line, r#"{"transfer":{"backup":"b","key":"k","kind":"Download"}}"#);
        assert!(serde_json::from_str::<OpeningRequest>(&line).is_err());
    }

    #[test]
    fn a_signature_is_written_as_on_a_node_and_an_invalid_one_is_not_accepted() {
        let key = || SigningKey::from_seed([1; 32]).public().id();
        for state in [SignatureState::Unsigned, SignatureState::Unknown(key()), SignatureState::Valid(key())] {
            assert_eq!(read_signature(json!(state)).unwrap(), state);
        }
        assert!(read_signature(json!(SignatureState::Invalid)).is_err());
    }

    #[test]
    fn oversized_and_invalid_messages_are_refused_without_quoting_them() {
        let oversized = format!("{{\"state\":\"Data\",\"bytes\":{}}}\n", MAX_DATA_BYTES + 1);
        for stream in [oversized, "secret".repeat(20_000), "{\"state\":\"secret\"}\n".to_owned()] {
            let error = read_all(stream.as_bytes()).unwrap_err();
            assert_eq!(error.kind(), io::ErrorKind::InvalidData);
            assert!(!error.to_string().contains("secret"), "{error}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: prop::test_runner::RngSeed::Fixed(62), ..Default::default() })]

        #[test]
        fn data_arrives_unchanged_and_a_cut_inside_a_message_is_an_error(
            pieces in prop::collection::vec(prop::collection::vec(any::<u8>(), 0..300), 1..6),
            cut in any::<prop::sample::Index>(),
        ) {
            let frames: Vec<Vec<u8>> =
                pieces.iter().map(|piece| TransferFrame::with_data(piece).encode().unwrap()).collect();
            let stream = frames.concat();
            prop_assert_eq!(read_all(&stream).unwrap(), pieces);
            let missing = 1 + cut.index(frames.last().unwrap().len() - 1);
            let error = read_all(&stream[..stream.len() - missing]).unwrap_err();
            prop_assert_eq!(error.kind(), io::ErrorKind::UnexpectedEof);
        }
    }
}
