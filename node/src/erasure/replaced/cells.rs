//! The notes by which editions treat a cell as they did while the erased claims were stored.

use super::QuestionErasure;
use super::facts::ClaimFacts;
use crate::erasure::notes::DatedNotes;
use model::editions::{ClaimRole, overlapping_cells};
use model::erasure::ErasureNote;
use model::record::{CellKey, EditionDating, KeptCells, PrunedCells};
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

    /// Notes the cells whose claims take their timestamp from a going claim, since its undated
    /// edition keeps them, or adds to them. That happens only among cells that overlap.
    pub(super) fn restated_cells(&self) -> DatedNotes {
        let Some(first) = self.in_force().find(|it| it.mark.is_some()) else {
            return DatedNotes::new();
        };
        let own = (self.staying.values()).filter(|it| it.is_by_authors_of(first));
        let all = own.clone().chain(self.going.values());
        let overlapping = overlapping_cells(all.map(|it| (it.body().validity, it.cell_key)));
        let givers = self
            .in_force()
            .filter(|it| overlapping.contains(&it.cell_key));
        let givers = BTreeMap::from_iter(givers.filter_map(|it| Some((it.edition()?, it))));
        let mut notes = DatedNotes::new();
        for (edition, giver) in givers {
            let undated = (self.lineage.edition(edition))
                .filter(|it| it.dating == EditionDating::Undated && self.is_last_word(giver));
            let earlier = (own.clone())
                .filter(|it| overlapping.contains(&it.cell_key) && it.edition() < Some(edition));
            for claim in earlier {
                let time_ms = self
                    .question
                    .claims
                    .get(claim.at)
                    .map(|it| it.timestamp.ms());
                let was_in_effect = giver.is_upheld()
                    && claim.signed_ms() < giver.signed_ms()
                    && time_ms == Some(giver.signed_ms());
                if was_in_effect || undated.is_some_and(|it| it.keeps(claim.cell())) {
                    let note = ErasureNote::RestatedCell {
                        signer: giver.signer(),
                        edition,
                        cell: claim.cell_key,
                        was_in_effect,
                    };
                    notes.insert(note, giver.view.received_at);
                }
            }
        }
        notes
    }

    /// Whether the edition that signed `claim` is the last to have its cell.
    fn is_last_word(&self, claim: &ClaimFacts<'_>) -> bool {
        let mut in_cell = self
            .staying
            .values()
            .filter(|it| it.cell_key == claim.cell_key);
        let mut later = (self.lineage.editions()).filter(|it| Some(it.id()) > claim.edition());
        claim.is_upheld()
            && in_cell.all(|it| it.edition() <= claim.edition())
            && !later.any(|it| it.keeps(claim.cell()))
    }

    /// Notes the cells without a period that an edition has ended by keeping a going claim.
    pub(super) fn cells_ended_by_keepers(&self) -> DatedNotes {
        let mut notes = DatedNotes::new();
        let unnamed = (self.staying.values()).filter(|it| it.is_dropped() && !it.has_period_name());
        for older in unnamed {
            let mut kept = (self.going.values()).filter(|it| {
                it.is_upheld() && it.edition() <= older.edition() && answers_by_period(it, older)
            });
            let Some(claim) = kept.next() else { continue };
            let later = (self.lineage.editions()).filter(|it| Some(it.id()) > older.edition());
            let keepers =
                later.filter(|it| it.keeping != KeptCells::Added && it.keeps(claim.cell()));
            notes.extend(keepers.map(|keeper| {
                let note = ErasureNote::ReplacedCell {
                    signer: claim.signer(),
                    edition: keeper.id(),
                    cell: older.cell_key,
                };
                (note, older.view.received_at.max(claim.view.received_at))
            }));
        }
        notes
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

/// Whether the edition that signed `newer` ends `older` by answering its question by periods.
fn ends_unnamed(newer: &ClaimFacts<'_>, older: &ClaimFacts<'_>) -> bool {
    answers_by_period(newer, older) && older.edition() < newer.edition()
}

/// Whether `claim` answers by a named period what its source answers with `other` without one.
fn answers_by_period(claim: &ClaimFacts<'_>, other: &ClaimFacts<'_>) -> bool {
    claim.has_role(ClaimRole::Replaces)
        && claim.has_period_name()
        && !other.has_period_name()
        && other.is_by_authors_of(claim)
        && other.has_name_of(claim)
}
