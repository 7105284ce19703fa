//! The notes by which editions treat a cell as they did while the erased claims were stored.

use super::QuestionErasure;
use super::facts::ClaimFacts;
use crate::erasure::notes::DatedNotes;
use model::editions::ClaimRole;
use model::erasure::ErasureNote;
use model::record::{CellKey, PrunedCells};
use std::collections::{BTreeMap, BTreeSet};

impl QuestionErasure<'_> {
    /// Notes the cells in which an edition has replaced claims: that of each going claim and, for
    /// a claim with a named period, the one without.
    pub(super) fn replaced_cells(&self) -> DatedNotes {
        let mut notes = DatedNotes::new();
        let cells = BTreeSet::from_iter(self.staying.values().map(|it| it.cell_key));
        let unnamed = (self.staying.values()).filter(|it| it.is_dropped() && !it.has_period_name());
        let unnamed = Vec::from_iter(unnamed);
        for claim in self.going.values() {
            let Some(edition) = claim
                .edition()
                .filter(|_| claim.has_role(ClaimRole::Replaces))
            else {
                continue;
            };
            let ended = unnamed.iter().filter(|it| ends_unnamed(claim, it));
            let ended = ended
                .map(|it| it.cell_key)
                .filter(|it| !self.lists_as_ended(it));
            let own = Some(claim.cell_key).filter(|it| cells.contains(it));
            for cell in ended.chain(own.filter(|it| !self.lists_as_replaced(it))) {
                let note = ErasureNote::ReplacedCell {
                    signer: claim.signer(),
                    edition,
                    cell,
                };
                notes.insert(note, claim.view.received_at);
            }
        }
        notes
    }

    /// Notes the cells whose claims have the timestamp of a going claim, since its edition kept
    /// them or added to them. That matters only beside the claims of another cell.
    pub(super) fn restated_cells(&self) -> DatedNotes {
        let imported = self
            .going
            .values()
            .filter(|it| it.mark.is_some() && it.is_upheld());
        let by_time = BTreeMap::from_iter(imported.map(|it| (it.signed_ms(), it)));
        let restated = self.staying.values().filter_map(|claim| {
            let time_ms = self.question.claims.get(claim.at)?.timestamp.ms();
            let giver = by_time
                .get(&time_ms)
                .filter(|_| claim.signed_ms() < time_ms)?;
            let is_rival =
                |it: &ClaimFacts<'_>| it.cell_key != claim.cell_key && it.is_by_authors_of(claim);
            let note = ErasureNote::RestatedCell {
                signer: giver.signer(),
                edition: giver.edition()?,
                cell: claim.cell_key,
            };
            (claim.is_by_authors_of(giver) && self.staying.values().any(is_rival))
                .then_some((note, giver.view.received_at))
        });
        restated.collect()
    }

    /// Whether the edition of `newer` ends `older` by itself, or with [`Self::replaced_cells`].
    pub(super) fn is_left_to_edition(
        &self,
        older: &ClaimFacts<'_>,
        newer: &ClaimFacts<'_>,
    ) -> bool {
        let adopts_until = self.whole_edition.and_then(|it| it.adopts_until);
        let is_of_table =
            older.mark.is_some() || Some(older.signed_ms()) <= adopts_until.map(|it| it.ms());
        let prunes_all = (self.whole_edition).is_some_and(|it| it.pruning == PrunedCells::Prefixes);
        let drops = ends_unnamed(newer, older) || (prunes_all && older.edition() < newer.edition());
        newer.mark.is_some()
            && match older.cell_key == newer.cell_key {
                true => is_of_table,
                false => older.is_dropped() && drops,
            }
    }

    fn lists_as_ended(&self, cell: &CellKey) -> bool {
        (self.whole_edition).is_some_and(|it| it.lists.ended.contains(cell))
    }

    fn lists_as_replaced(&self, cell: &CellKey) -> bool {
        self.whole_edition.is_some_and(|it| {
            let listed = it.lists.replaced.as_ref();
            it.may_replace_unlisted() || listed.is_some_and(|cells| cells.contains(cell))
        })
    }
}

/// Whether `newer` answers by a named period what its source had answered with `older` without one.
fn ends_unnamed(newer: &ClaimFacts<'_>, older: &ClaimFacts<'_>) -> bool {
    newer.has_role(ClaimRole::Replaces)
        && newer.has_period_name()
        && !older.has_period_name()
        && older.is_by_authors_of(newer)
        && older.has_name_of(newer)
        && older.edition() < newer.edition()
}
