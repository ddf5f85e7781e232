//! Prints the result of a verification or a download, as `lifeboat backup verify` does on a node.

use std::path::Path;

use lifeboat_cli::output::OutputFormat;
use lifeboat_cli::transfer::VerificationReport;
use lifeboat_crds::signing::SignatureState;

use crate::failure::CommandFailure;
use crate::output::CommandAnswer;

/// `node` is where the signature was verified.
pub fn render_report(
    format: OutputFormat,
    mut report: VerificationReport,
    node: &str,
    file: Option<&Path>,
) -> Result<CommandAnswer, CommandFailure> {
    report.file = file.map(|file| file.display().to_string());
    let signature = match &report.signature {
        SignatureState::Valid(key) => format!("signed by {key}, a key known on {node}"),
        SignatureState::Unknown(key) => format!("signed by {key}, a key not known on {node}"),
        SignatureState::Unsigned | SignatureState::Invalid => {
            "unsigned: the author of its manifest.json cannot be verified".to_owned()
        }
    };
    let mut text = report.text(&signature);
    if let Some(file) = file {
        text += &format!(
            "{} is an etcd snapshot that you can use with `etcdutl snapshot restore {} …`\n",
            file.display(),
            shell_path(file)
        );
    }
    let rendered = format.render(&text, &report);
    rendered
        .map(CommandAnswer::well)
        .map_err(|error| CommandFailure::NotDone(format!("cannot print the result: {error}")))
}

/// An absolute path, quoted if a shell needs that.
fn shell_path(path: &Path) -> String {
    let text = std::path::absolute(path).as_deref().unwrap_or(path).display().to_string();
    if text.chars().all(|character| character.is_ascii_alphanumeric() || "%+,-./:=@_".contains(character)) {
        text
    } else if cfg!(windows) {
        format!("\"{text}\"")
    } else {
        format!("'{}'", text.replace('\'', r"'\''"))
    }
}

#[cfg(test)]
pub(super) mod tests {
    use lifeboat_crds::backup::VerificationLevel;
    use serde_json::{Value, json};
    use sha2::{Digest, Sha256};

    use super::*;

    pub fn report_of(snapshot: &[u8]) -> VerificationReport {
        VerificationReport {
            backup_id: "20261124-020304-00000001".to_owned(),
            verified: VerificationLevel::Content,
            size_bytes: snapshot.len() as u64,
            sha256: hex::encode(Sha256::digest(snapshot)),
            revision: Some(7),
            content_hash: None,
            keys: Some(3),
            signature: SignatureState::Unsigned,
            file: Some("named by the agent".to_owned()),
        }
    }

    #[test]
    fn the_file_in_the_output_is_the_local_one() {
        for (file, expected) in [(None, Value::Null), (Some(Path::new("a.db")), json!("a.db"))] {
            let answer = render_report(OutputFormat::Json, report_of(b"x"), "m1", file).unwrap();
            assert_eq!(serde_json::from_str::<Value>(&answer.text).unwrap()["file"], expected);
        }
    }

    #[cfg(unix)]
    #[test]
    fn the_printed_command_quotes_the_file() {
        let answer = render_report(OutputFormat::Text, report_of(b"x"), "m1", Some(Path::new("/it's a.db"))).unwrap();
        assert!(answer.text.contains(r"etcdutl snapshot restore '/it'\''s a.db' "), "{}", answer.text);
    }
}
