//! Decides which claims go with one that is erased by its id.

use api::database::ClaimView;
use model::comparison::UNIT_META_KEY;
use model::editions::{ClaimArchive, EditionMark, cell_of};
use model::record::CellKey;
use model::{AgentId, Assertion, RecordId};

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

    /// The other claims with the erased value. In another unit, a number is another value.
    pub(super) fn same_value(&self) -> impl Iterator<Item = &'a ClaimView> {
        let ClaimView { id, assertion, .. } = self.erased;
        let unit = |claim: &'a Assertion| claim.meta.get(UNIT_META_KEY).map(str::trim);
        self.claims.iter().filter(move |it| {
            let units = unit(assertion).zip(unit(&it.assertion));
            it.id != *id
                && it.assertion.object == assertion.object
                && units.is_none_or(|(one, other)| one == other)
        })
    }

    /// Whether a claim with the same value goes too. That holds if another import of the source has
    /// put the value into the cell with it, or if the source has ended the value with it.
    pub(super) fn is_copy(&self, claim: &ClaimView) -> bool {
        self.is_imported_copy(claim) || self.is_spent_end(claim)
    }

    fn is_of_source(&self, claim: &ClaimView) -> bool {
        claim.assertion.authors == self.erased.assertion.authors
    }

    /// Whether a claim with the same value ends it, and will have no claim left to end.
    fn is_spent_end(&self, claim: &ClaimView) -> bool {
        let is_active = |it: &ClaimView| it.assertion.lifecycle.is_active();
        let stays = |it| is_active(it) && self.is_of_source(it) && !self.is_imported_copy(it);
        claim.is_end()
            && is_active(self.erased)
            && self.is_of_source(claim)
            && !self.same_value().any(stays)
    }

    fn is_imported_copy(&self, claim: &ClaimView) -> bool {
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
