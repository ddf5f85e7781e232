//! What keeps an archive for ever: the annotation says what is wanted, `pin.json` in the bucket what holds.

use lifeboat_crds::backup::PinFacts;
use lifeboat_crds::{ConditionType, Reason, label};

use super::FinishedBackupEvaluation;
use crate::conditions::ConditionDraft;
use crate::pin::cut;

/// How a pin came to be known.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::backup) enum PinSource {
    Annotation,
    Bucket,
}

/// The condition that shows a pin. One that was found in the bucket goes only when asked: an annotation that is not
/// there may have been lost with an older copy of the API server's data, and the pin was meant for ever.
pub(in crate::backup) fn shown_pin(pin: &PinFacts, source: PinSource) -> Option<ConditionDraft> {
    let PinFacts { reason, time: _ } = pin;
    let words = reason.as_ref()?;
    let reason = match source {
        PinSource::Annotation => Reason::Pinned,
        PinSource::Bucket => Reason::ImportedFromCatalog,
    };
    Some(ConditionDraft::new(ConditionType::Pinned, true, reason, words))
}

/// What `pin.json` is to become.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PinUpdate {
    /// It is as it should be.
    None,
    /// It is to be written or removed; the agent reads the annotation.
    Change,
}

impl FinishedBackupEvaluation<'_> {
    /// The pin as the bucket has it, as far as is known.
    pub(super) fn pinned(&self) -> Option<&ConditionDraft> {
        self.shown.iter().find(|shown| shown.type_ == ConditionType::Pinned)
    }

    /// Why the archive must stay: wanted, or known from the bucket.
    pub(super) fn pin(&self) -> Option<String> {
        let wanted = self.annotation(label::PIN).filter(|words| !words.is_empty()).map(cut);
        wanted.or_else(|| self.pinned().map(|shown| shown.message.clone()))
    }

    pub(super) fn requested_pin(&self) -> PinUpdate {
        let is_by_annotation = |shown: &ConditionDraft| shown.reason == Reason::Pinned;
        let change = match (self.annotation(label::PIN), self.pinned()) {
            (Some(""), Some(_)) => true,
            (Some("") | None, None) => false,
            (Some(words), Some(shown)) => !(is_by_annotation(shown) && shown.message == cut(words)),
            (Some(_), None) => true,
            (None, Some(shown)) => is_by_annotation(shown),
        };
        if change { PinUpdate::Change } else { PinUpdate::None }
    }
}
