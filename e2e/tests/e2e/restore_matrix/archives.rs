//! Backups that somebody alters in the store while a restore of them is under way.

use std::path::PathBuf;

use anyhow::{Context, Result, ensure};
use lifeboat_crds::document::Envelope;
use lifeboat_crds::signing::{SignatureDomain, SigningKey};
use lifeboat_e2e::bucket::files_below;
use lifeboat_e2e::restores::ENDS;
use lifeboat_e2e::wording::assert_wording;
use serde_json::Value;

use super::killed::owned;
use super::{RestoreMatrix, SHORTEST};

#[derive(Clone, Copy, Debug)]
pub enum ArchiveTampering {
    Flipped,
    Truncated,
    /// The archive is that of another backup.
    Swapped,
    /// The manifest describes another backup, well signed by a key that no master knows.
    SignedByAnother,
}

impl ArchiveTampering {
    /// What the row says, and what one of the masters must say.
    const fn words(self) -> (&'static str, &'static str) {
        match self {
            Self::Flipped => ("a byte of the archive was altered", "corrupt"),
            Self::Truncated => ("half of the archive is gone", "corrupt"),
            Self::Swapped => ("the archive is that of another backup", "corrupt"),
            Self::SignedByAnother => ("the manifest is of another backup, signed by a stranger", "manifest.json"),
        }
    }
}

impl RestoreMatrix<'_> {
    /// The first master has staged what was good; the others find out, and nothing is stopped on any.
    pub async fn tampered(&mut self, how: ArchiveTampering) -> Result<()> {
        let before = self.before().await?;
        let all = self.all();
        let (file, altered) = self.tamper(how)?;
        let whole = std::fs::read(&file)?;
        // All take part before the first one finds out: then the restore is over.
        for (node, moment) in all.iter().zip(["Recorded(Staged)", "Before(Stage)", "Before(Stage)"]) {
            self.restores.crash_at(node, &owned(&[moment]))?;
        }
        let ordered = self.restores.order_on_all(&SHORTEST).await?;
        for node in &all {
            self.wait_killed(node, &ordered).await?;
        }
        // The store keeps checksums with its files and tells of one that does not fit. A new file has none, as one that
        // somebody put there.
        let aside = self.masters().bed.s3().bucket_dir("backups").with_file_name("aside");
        let is_put = matches!(how, ArchiveTampering::SignedByAnother);
        if is_put {
            std::fs::rename(&file, &aside)?;
        }
        std::fs::write(&file, altered)?;
        let ended = self.tend(&all, &ordered, ENDS).await;
        if is_put {
            std::fs::rename(&aside, &file)?
        } else {
            std::fs::write(&file, whole)?
        }
        let (_, outage) = ended?;
        let outcome = self.outcome(&before).await?;
        let (fault, said) = how.words();
        let mut reasons = Vec::new();
        for node in &all {
            reasons.push(self.restores.standing(node, &ordered.id).await?["why"].to_string());
        }
        let mut parts = reasons.iter().flat_map(|why| why.split(": "));
        let cause =
            parts.find(|part| part.contains(said)).with_context(|| format!("{said:?} is not in {reasons:#?}"))?;
        if is_put {
            assert_wording("restore-manifest-of-other-snapshot", cause);
        }
        ensure!(outage == 0, "something was stopped for a restore that could not be");
        self.row(fault, "Stage", (outcome, "AllOld"), outage);
        Ok(())
    }

    /// The file in the store that is altered, and what it holds then.
    fn tamper(&self, how: ArchiveTampering) -> Result<(PathBuf, Vec<u8>)> {
        let is_own = |path: &PathBuf| path.to_string_lossy().contains(&self.restores.backup);
        let stored = |name: &str, of_own: bool| {
            let all = files_below(&self.masters().bed.s3().bucket_dir("backups"));
            let is_wanted = |path: &PathBuf| path.to_string_lossy().ends_with(name) && is_own(path) == of_own;
            all.into_iter().find(is_wanted).with_context(|| format!("no {name} in the store"))
        };
        let archive = stored(".db.zst", true)?;
        let mut bytes = std::fs::read(&archive)?;
        let middle = bytes.len() / 2;
        match how {
            ArchiveTampering::Flipped => bytes[middle] ^= 1,
            ArchiveTampering::Truncated => bytes.truncate(middle),
            ArchiveTampering::Swapped => bytes = std::fs::read(stored(".db.zst", false)?)?,
            ArchiveTampering::SignedByAnother => {
                let other = std::fs::read(stored("/manifest.json", false)?)?;
                let mut payload = Envelope::<Value>::from_bytes(&other)?.payload;
                payload["backupId"] = self.restores.backup.as_str().into();
                let signed = Envelope::sign(payload, SignatureDomain::MANIFEST, &SigningKey::from_seed([7; 32]))?;
                return Ok((stored("/manifest.json", true)?, signed.to_bytes()?));
            }
        }
        Ok((archive, bytes))
    }
}
