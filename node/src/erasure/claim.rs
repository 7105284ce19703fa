//! Decides which claims go with one that is erased by its id.

use api::database::ClaimView;
use model::editions::{ClaimArchive, ClaimRole, EditionMark, cell_of};
use model::erasure::{ErasedRows, NotedValue};
use model::record::CellKey;
use model::{AgentId, RecordId};
use std::collections::BTreeMap;

/// A claim that is about to be erased, among the others on its question.
pub(super) struct ClaimErasure<'a> {
    claims: &'a [ClaimView],
    pub(super) erased: &'a ClaimView,
    /// What a claim in the cell must share with the erased one to stand for the same row of a file.
    rows: ErasedRows,
}

impl<'a> ClaimErasure<'a> {
    pub(super) fn of(claims: &'a [ClaimView], id: RecordId) -> Option<Self> {
        let erased = claims.iter().find(|it| it.id == id)?;
        let rows = rows_beside(erased, claims);
        Some(Self {
            claims,
            erased,
            rows,
        })
    }

    /// The rows in which later imports must leave the value out: all, unless another row keeps it.
    pub(super) fn noted_rows(&self) -> ErasedRows {
        let staying = self.same_value().filter(|it| !self.is_imported_copy(it));
        let rows = staying.filter(|it| is_imported_beside(self.erased, it));
        let rows = rows.map(|it| match self.is_of_row(it) {
            true => ErasedRows::OfDate,
            false => self.rows,
        });
        rows.max().unwrap_or(ErasedRows::All)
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
            self.is_of_row(it) && edition(it) != edition(self.erased) && !self.has_value(it)
        })
    }

    fn has_value(&self, claim: &ClaimView) -> bool {
        NotedValue::is_repeated(&self.erased.assertion, &claim.assertion)
    }

    /// Whether a claim with the same value goes too. That holds if an earlier import of the source
    /// had the value in that row, or if the source has ended the value with it.
    pub(super) fn is_copy(&self, claim: &ClaimView) -> bool {
        self.is_imported_copy(claim) || self.is_spent_end(claim)
    }

    /// A later file may have returned to the value after a change, so its claim is no copy.
    fn is_imported_copy(&self, claim: &ClaimView) -> bool {
        let edition = |claim| mark(claim).map(|it| it.edition);
        self.is_of_row(claim) && edition(claim) <= edition(self.erased)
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

    /// Whether an import of the source has signed `claim` for the row of the erased one.
    fn is_of_row(&self, claim: &ClaimView) -> bool {
        let has_validity = claim.assertion.validity == self.erased.assertion.validity;
        is_imported_beside(self.erased, claim)
            && match self.rows {
                ErasedRows::All => true,
                ErasedRows::OfValidity => has_validity,
                ErasedRows::OfDate => has_validity && signed_ms(claim) == signed_ms(self.erased),
            }
    }
}

/// Whether one source has imported both claims into one cell.
fn is_imported_beside(one: &ClaimView, other: &ClaimView) -> bool {
    mark(one).and(mark(other)).is_some()
        && one.assertion.authors == other.assertion.authors
        && cell_key(one) == cell_key(other)
}

/// Finds what tells rows apart, among the imported `claims` in the cell of the `erased` one. A cell
/// has several rows if it is a series, or has periods without names.
fn rows_beside(erased: &ClaimView, claims: &[ClaimView]) -> ErasedRows {
    let cell = claims.iter().filter(|it| is_imported_beside(erased, it));
    let mut rows = ErasedRows::All;
    let mut first_of_edition = BTreeMap::new();
    for (claim, mark) in cell.filter_map(|it| Some((it, mark(it)?))) {
        let first = *first_of_edition.entry(mark.edition).or_insert(claim);
        if mark.role == ClaimRole::Extends || signed_ms(claim) != signed_ms(first) {
            return ErasedRows::OfDate;
        }
        let validity = claim.assertion.validity;
        let is_apart = validity.overlap(erased.assertion.validity).is_none();
        if mark.role == ClaimRole::Adds || validity != first.assertion.validity || is_apart {
            rows = ErasedRows::OfValidity;
        }
    }
    rows
}

/// The timestamp that a claim was signed with, although an edition may have confirmed it since.
pub(super) fn signed_ms(claim: &ClaimView) -> u64 {
    let confirmed = claim.confirmed.as_ref();
    confirmed.map_or(claim.assertion.timestamp.ms(), |it| it.timestamp)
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
