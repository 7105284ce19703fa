//! Decides which claims go with one that is erased by its id.

use api::database::ClaimView;
use model::editions::{ClaimArchive, EditionMark, cell_of};
use model::erasure::NotedValue;
use model::record::CellKey;
use model::{AgentId, RecordId};

/// A claim that is about to be erased, among the others on its question.
pub(super) struct ClaimErasure<'a> {
    claims: &'a [ClaimView],
    pub(super) erased: &'a ClaimView,
}

impl<'a> ClaimErasure<'a> {
    pub(super) fn of(claims: &'a [ClaimView], id: RecordId) -> Option<Self> {
        let erased = claims.iter().find(|it| it.id == id)?;
        Some(Self { claims, erased })
    }

    /// The other claims with the erased value.
    pub(super) fn same_value(&self) -> impl Iterator<Item = &'a ClaimView> {
        (self.claims.iter()).filter(|it| it.id != self.erased.id && self.has_value(it))
    }

    /// The other values that other imports of the source have put into the cell. One of them may
    /// be the erased value, as a column of another type or format has stored it.
    pub(super) fn same_cell(&self) -> impl Iterator<Item = &'a ClaimView> {
        let edition = |claim| mark(claim).map(|it| it.edition);
        self.claims.iter().filter(move |it| {
            self.is_imported_into_cell(it)
                && edition(it) != edition(self.erased)
                && !self.has_value(it)
        })
    }

    fn has_value(&self, claim: &ClaimView) -> bool {
        NotedValue::is_repeated(&self.erased.assertion, &claim.assertion)
    }

    /// Whether a claim with the same value goes too. That holds if another import of the source has
    /// put the value into the cell with it, or if the source has ended the value with it.
    pub(super) fn is_copy(&self, claim: &ClaimView) -> bool {
        self.is_imported_into_cell(claim) || self.is_spent_end(claim)
    }

    fn is_of_source(&self, claim: &ClaimView) -> bool {
        claim.assertion.authors == self.erased.assertion.authors
    }

    /// Whether a claim with the same value ends it, and will have no claim left to end.
    fn is_spent_end(&self, claim: &ClaimView) -> bool {
        let is_active = |it: &ClaimView| it.assertion.lifecycle.is_active();
        let stays = |it| is_active(it) && self.is_of_source(it) && !self.is_imported_into_cell(it);
        claim.is_end()
            && is_active(self.erased)
            && self.is_of_source(claim)
            && !self.same_value().any(stays)
    }

    fn is_imported_into_cell(&self, claim: &ClaimView) -> bool {
        mark(claim).and(mark(self.erased)).is_some()
            && self.is_of_source(claim)
            && cell_key(claim) == cell_key(self.erased)
    }
}

pub(super) fn mark(claim: &ClaimView) -> Option<EditionMark> {
    EditionMark::of_claim(&claim.assertion)
}

/// The first key that signed a claim. Its authors are identities.
pub(super) fn signer(claim: &ClaimView) -> AgentId {
    let mut keys = (claim.signed_by.iter()).chain(claim.assertion.authors.as_slice());
    keys.next().copied().unwrap_or(AgentId([0; 32]))
}

pub(super) fn cell_key(claim: &ClaimView) -> CellKey {
    cell_of(ClaimArchive::of(&claim.assertion).claim()).key()
}
