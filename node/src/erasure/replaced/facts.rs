//! What an erasure needs to know about each claim on a question.

use crate::erasure::claim::{mark, signed_ms, signer};
use api::database::ClaimView;
use model::Assertion;
use model::editions::{ClaimArchive, ClaimRole, EditionId, EditionMark, cell_of};
use model::erasure::KeyStart;
use model::lens::ExclusionReason;
use model::record::{CellKey, ClaimCell};

/// A claim, with its cell and the lens's verdict on it when periods are ignored.
pub(super) struct ClaimFacts<'a> {
    /// The claim's index on its question.
    pub at: usize,
    pub view: &'a ClaimView,
    pub mark: Option<EditionMark>,
    pub cell_key: CellKey,
    pub reason: Option<ExclusionReason>,
    /// The name of the cell's period; empty if it has none.
    period: String,
}

impl<'a> ClaimFacts<'a> {
    pub(super) fn of(at: usize, view: &'a ClaimView, reason: Option<ExclusionReason>) -> Self {
        let archive = ClaimArchive::of(&view.assertion);
        let cell = cell_of(archive.claim());
        Self {
            at,
            view,
            mark: mark(view),
            cell_key: cell.key(),
            reason,
            period: cell.period.to_owned(),
        }
    }

    pub(super) fn body(&self) -> &'a Assertion {
        &self.view.assertion
    }

    pub(super) fn cell(&self) -> ClaimCell<'_> {
        ClaimCell {
            subject: self.body().subject.as_str(),
            predicate: self.body().predicate.as_str(),
            period: &self.period,
        }
    }

    pub(super) fn signer(&self) -> KeyStart {
        KeyStart::of(signer(self.view))
    }

    pub(super) fn edition(&self) -> Option<EditionId> {
        self.mark.map(|it| it.edition)
    }

    pub(super) fn has_role(&self, role: ClaimRole) -> bool {
        self.mark.is_some_and(|it| it.role == role)
    }

    pub(super) fn has_period_name(&self) -> bool {
        !self.period.is_empty()
    }

    /// The timestamp as it was signed, whichever an edition has given to the claim since.
    pub(super) fn signed_ms(&self) -> u64 {
        signed_ms(self.view)
    }

    /// Whether nothing but the claims after it keeps the claim from having its effect.
    pub(super) fn is_upheld(&self) -> bool {
        self.reason.is_none_or(ExclusionReason::depends_on_period)
    }

    pub(super) fn is_dropped(&self) -> bool {
        self.reason == Some(ExclusionReason::Dropped)
    }

    /// Whether all authors of the claim are among those of `other`.
    pub(super) fn is_by_authors_of(&self, other: &Self) -> bool {
        let others = other.body().authors.as_slice();
        (self.body().authors.as_slice().iter()).all(|it| others.contains(it))
    }

    /// Whether both claims were signed for the same subject and predicate.
    pub(super) fn has_name_of(&self, other: &Self) -> bool {
        let (own, its) = (self.body(), other.body());
        (&own.subject, &own.predicate) == (&its.subject, &its.predicate)
    }

    /// Whether the claim was signed before `other`, for a period that overlaps.
    pub(super) fn lies_under(&self, other: &Self) -> bool {
        self.signed_ms() < other.signed_ms()
            && (self.body().validity.overlap(other.body().validity)).is_some()
    }
}

pub(super) fn indices<'c, 'a: 'c>(
    claims: impl IntoIterator<Item = &'c ClaimFacts<'a>>,
) -> Vec<usize> {
    claims.into_iter().map(|it| it.at).collect()
}
