//! The notes by which editions treat a question as they did while the erased claims were stored.

use super::QuestionErasure;
use super::facts::ClaimFacts;
use crate::erasure::notes::DatedNotes;
use model::Timestamp;
use model::editions::{ClaimRole, overlapping_cells};
use model::erasure::{ClaimShape, ErasureNote};
use model::lens::clamped;
use model::record::{CellKey, ClaimCell, PrunedCells};
use std::collections::BTreeSet;

impl QuestionErasure<'_> {
    /// Notes the cells in which the edition of a going claim has replaced others.
    pub(super) fn replaced_cells(&self) -> DatedNotes {
        let cells = BTreeSet::from_iter(self.staying.values().map(|it| it.cell_key));
        let replacing = self.going.values().filter(|it| {
            it.has_role(ClaimRole::Replaces)
                && cells.contains(&it.cell_key)
                && !self.lists_as_replaced(&it.cell_key)
        });
        let notes = replacing.filter_map(|claim| {
            let note = ErasureNote::ReplacedCell {
                signer: claim.signer(),
                edition: claim.edition()?,
                cell: claim.cell_key,
            };
            Some((note, claim.view.received_at))
        });
        notes.collect()
    }

    /// Notes the shapes of the imported claims that can affect a staying one, other than by
    /// replacing an imported claim of their own cell.
    pub(super) fn shapes(&self) -> DatedNotes {
        let imported = self.going.values().filter(|it| it.mark.is_some());
        let Some(first) = imported.clone().next() else {
            return DatedNotes::new();
        };
        let others = (self.staying.values()).filter(|it| {
            it.is_by_authors_of(first) && it.has_name_of(first) && !self.is_ended_for_good(it)
        });
        let others = Vec::from_iter(others);
        let all = others.iter().copied().chain(imported.clone());
        let overlapping = overlapping_cells(all.map(|it| (it.body().validity, it.cell_key)));
        let overlaps = others.iter().any(|it| overlapping.contains(&it.cell_key));
        let has_unnamed = others.iter().any(|it| !it.has_period_name());
        let loose = others
            .iter()
            .filter(|it| it.mark.is_none() && !self.is_adopted(it));
        let loose = BTreeSet::from_iter(loose.map(|it| it.cell_key));
        let reaching = imported.filter(|claim| {
            (overlaps && overlapping.contains(&claim.cell_key))
                || (has_unnamed && claim.has_period_name())
                || loose.contains(&claim.cell_key)
        });
        let notes = reaching.filter_map(|it| Some((self.shape_of(it)?, it.view.received_at)));
        notes.collect()
    }

    fn shape_of(&self, claim: &ClaimFacts<'_>) -> Option<ErasureNote> {
        let cell = claim.cell();
        // Whether its import is undone is decided for each read.
        let by_editions = self.question.context.editions.excluded.get(&claim.view.id);
        let is_in_force = claim.is_upheld() || claim.reason.as_ref() == by_editions;
        let signed = Timestamp::from_ms(claim.signed_ms())?;
        Some(ErasureNote::Claim {
            signer: claim.signer(),
            question: ClaimCell { period: "", ..cell }.key(),
            shape: ClaimShape {
                mark: claim.mark?,
                period: ClaimShape::period_hash(cell.period),
                validity: claim.body().validity,
                timestamp: clamped(signed, claim.view.received_at),
                replaces: is_in_force && claim.body().lifecycle.is_active(),
                is_left_out: false,
            },
        })
    }

    /// Whether the record of the erased edition ends `claim`, whichever claims it has.
    fn is_ended_for_good(&self, claim: &ClaimFacts<'_>) -> bool {
        self.whole_edition.is_some_and(|it| {
            let ends =
                it.pruning == PrunedCells::Prefixes || it.lists.ended.contains(&claim.cell_key);
            ends && claim.is_dropped() && claim.edition() < Some(it.id())
        })
    }

    /// Whether the erased edition takes `claim`, which names no edition, for an earlier one's.
    fn is_adopted(&self, claim: &ClaimFacts<'_>) -> bool {
        let until = self.whole_edition.and_then(|it| it.adopts_until);
        until.is_some_and(|it| claim.signed_ms() <= it.ms())
    }

    fn lists_as_replaced(&self, cell: &CellKey) -> bool {
        self.whole_edition.is_some_and(|it| {
            let listed = it.lists.replaced.as_ref();
            it.may_replace_unlisted() || listed.is_some_and(|cells| cells.contains(cell))
        })
    }
}
