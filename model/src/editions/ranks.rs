//! Decides when the claims that editions hold count as made, since a lens orders a source's claims
//! by their timestamps alone.
//!
//! Invariant: from format version 5 on, a claim that an edition keeps outranks the same claims of
//! its source as it would if the edition had signed it again. So answers do not depend on which
//! cells happened to change.

use super::effects::DecidedCell;
use super::holders::CellHolder;
use super::lineage::CompleteEdition;
use super::{ClaimRole, SourceClaim};
use crate::lens::{StoredClaim, clamped};
use crate::record::EditionDating;
use crate::{Stamp, Timestamp};
use std::collections::BTreeSet;

/// When the held claims of one cell count as made.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct StatementRank {
    /// The timestamp of their statement; `None` if each claim keeps its own.
    timestamp: Option<Timestamp>,
    /// When the last record was accepted that the statement consists of; zero before format
    /// version 5.
    stated_at: Stamp,
    /// The timestamp of the last row, if the statement continues a series.
    series_end: Option<Timestamp>,
}

impl StatementRank {
    /// Ranks the held claims of a cell as if it overlapped no other.
    fn of(cell: &DecidedCell<'_, '_, '_>) -> Self {
        let holder = cell.state.holder;
        let is_series =
            cell.state.stated_by.is_some_and(has_own_dates) && cell.old_addition.is_none();
        let rows = cell.held().chain(cell.repeated());
        let rows = rows.filter(|it| is_series && it.is_marked() && !it.is_added());
        let accepted = cell.held().map(|it| it.claim.received_at);
        let restating = holder.and_then(|it| it.complete).filter(|it| it.restates);
        let stated_at = restating.map(|it| accepted.fold(it.completed_at, Stamp::max));
        Self {
            timestamp: (cell.latest_held())
                .filter(|_| holder.is_some_and(CellHolder::makes_one_statement)),
            stated_at: stated_at.unwrap_or_default(),
            series_end: rows.map(|it| it.signed).max(),
        }
    }

    /// Makes a lens see `own`, a held claim of `cell`, with this rank.
    pub(super) fn apply(
        &self,
        cell: &DecidedCell<'_, '_, '_>,
        own: &SourceClaim<'_>,
        claim: &mut StoredClaim<'_>,
    ) {
        claim.timestamp = self.timestamp_of(own);
        // An end that was stated by hand stays after its value, unless that was added again.
        if !own.is_marked() && !own.claim.is_active() && self.timestamp.is_some() {
            let mut same = cell.held().filter(|it| it.claim.value == own.claim.value);
            let is_added_again = same.any(|it| it.is_added() && it.signed > own.signed);
            let after = Timestamp::from_ms(claim.timestamp.ms() + 1);
            let follows = cell.held().any(|it| it.signed < own.signed);
            let after = after.filter(|_| follows).unwrap_or(claim.timestamp);
            claim.timestamp = if is_added_again { own.signed } else { after };
        }
        if claim.timestamp != own.signed {
            claim.restated_at = self.stated_at;
        }
    }

    /// The timestamp that `own`, a held claim of the cell, has for a lens.
    pub(super) fn timestamp_of(&self, own: &SourceClaim<'_>) -> Timestamp {
        let timestamp = self.timestamp.filter(|_| !self.is_earlier_row(own));
        timestamp.unwrap_or(own.signed)
    }

    /// Whether a later row of its series has replaced `own`, which no addition changes.
    pub(super) fn is_earlier_row(&self, own: &SourceClaim<'_>) -> bool {
        own.is_marked() && !own.is_added() && Some(own.signed) < self.series_end
    }
}

fn has_own_dates(complete: &CompleteEdition) -> bool {
    complete.edition.dating == EditionDating::PerClaim
}

impl CellHolder<'_> {
    /// Whether the held claims stand side by side, whatever their own timestamps.
    fn makes_one_statement(self) -> bool {
        match self.role {
            Some(role) => role == ClaimRole::Adds,
            None => !self.complete.is_some_and(has_own_dates),
        }
    }
}

/// Ranks each of a source's `cells` on a question.
pub(super) fn rank(cells: &[DecidedCell<'_, '_, '_>]) -> Vec<StatementRank> {
    let mut ranks = Vec::from_iter(cells.iter().map(StatementRank::of));
    let overlapping = overlapping(cells);
    let all = cells.iter().zip(&mut ranks).enumerate();
    let shared = all.filter(|(at, _)| overlapping.contains(at));
    let mut shared = Vec::from_iter(shared.map(|(_, (cell, rank))| RankedCell { cell, rank }));
    shared.sort_by_key(|it| it.cell.holder_id());
    rank_by_editions(&mut shared);
    for at in 0..shared.len() {
        let joined = shared.get(at).and_then(|it| it.joined_to_alias(&shared));
        if let Some(one) = shared.get_mut(at) {
            one.rank.timestamp = joined.or(one.rank.timestamp);
        }
    }
    ranks
}

/// Keeps the ends of values for periods after those values, where an addition has moved them up.
pub(super) fn move_ends(
    cells: &[DecidedCell<'_, '_, '_>],
    ranks: &[StatementRank],
    claims: &mut [StoredClaim<'_>],
) {
    let ends = cells.iter().flat_map(|cell| {
        let others = cell.others().take_while(|_| !cell.state.ends.is_empty());
        others.filter(|it| cell.state.ends.contains(&it.claim.id))
    });
    for end in ends {
        let added_to = cells.iter().zip(ranks).filter(|(it, _)| it.has_additions());
        for (cell, rank) in added_to {
            let ended = (cell.held())
                .find(|it| it.claim.value == end.claim.value && it.signed < end.signed);
            let after = ended.and_then(|it| Timestamp::from_ms(rank.timestamp_of(it).ms() + 1));
            if let Some((claim, after)) = claims.get_mut(end.at).zip(after)
                && claim.timestamp < after
            {
                claim.timestamp = after;
                claim.restated_at = rank.stated_at;
            }
        }
    }
}

/// A cell that overlaps another, with its rank so far.
struct RankedCell<'r, 'c, 's, 'a> {
    cell: &'r DecidedCell<'c, 's, 'a>,
    rank: &'r mut StatementRank,
}

impl RankedCell<'_, '_, '_, '_> {
    /// The timestamp of the statement, or that of its latest claim.
    fn time(&self) -> Option<Timestamp> {
        self.rank.timestamp.or_else(|| self.cell.latest_held())
    }

    /// The timestamp with which added values join the statement that the source had made under an
    /// alias of this cell; `None` if there is none, or one for another period has hidden it.
    fn joined_to_alias(&self, cells: &[Self]) -> Option<Timestamp> {
        let cell = self.cell;
        if !cell.has_additions() || !cell.state.is_held_by_addition() {
            return None;
        }
        let aliases = cells.iter().filter(|it| it.cell.precedes(cell));
        let joined = aliases.filter_map(Self::time).max()?;
        let mut newer = cells.iter().filter(|it| it.time() > Some(joined));
        let is_hidden = newer.any(|it| {
            it.time() < self.time() && it.cell.period() != cell.period() && it.cell.overlaps(cell)
        });
        let stated = cell.held().filter(|it| !it.is_added());
        (!is_hidden).then(|| stated.map(|it| it.signed).fold(joined, Timestamp::max))
    }
}

/// Gives the cells of each edition one timestamp. `cells` must be sorted by holder.
///
/// An undated edition leaves its claims the date on which they were signed, unless it takes their
/// periods back from newer claims. They then come just after those, so that their date does not
/// move with every edition.
fn rank_by_editions(cells: &mut [RankedCell<'_, '_, '_, '_>]) {
    let loose = cells.iter().flat_map(|it| it.cell.later_loose());
    let mut earlier = BTreeSet::from_iter(loose.map(|it| it.signed));
    for stated in cells.chunk_by_mut(|one, next| one.cell.holder_id() == next.cell.holder_id()) {
        let complete = stated.first().and_then(|it| it.cell.state.holder?.complete);
        let signed = stated.iter().filter_map(|it| it.cell.latest_held()).max();
        for one in stated.iter_mut() {
            let state = &one.cell.state;
            one.rank.timestamp = match complete.map(|it| it.edition.dating) {
                Some(EditionDating::Dated(date)) => one.cell.latest_held().max(Some(date)),
                Some(EditionDating::Undated) => {
                    // An edition that only adds takes no period back.
                    let stating = match state.is_held_by_addition() {
                        true => state.stated_by,
                        false => complete,
                    };
                    signed.max(stating.and_then(|it| after_all_before(it, &earlier)))
                }
                Some(EditionDating::PerClaim) | None => one.rank.timestamp,
            };
        }
        earlier.extend(stated.iter().filter_map(RankedCell::time));
    }
}

/// The first timestamp after those of `times` that are earlier than `stating`; `None` if there are
/// none, or that edition leaves its claims their rank.
fn after_all_before(stating: &CompleteEdition, times: &BTreeSet<Timestamp>) -> Option<Timestamp> {
    let began = clamped(stating.edition.timestamp, stating.completed_at);
    let newest = times
        .range(..began)
        .next_back()
        .filter(|_| stating.restates)?;
    Timestamp::from_ms(newest.ms() + 1)
}

/// The indices of the cells whose standing claims are valid at the same time as another cell's:
/// under an alias, or for overlapping periods.
fn overlapping(cells: &[DecidedCell<'_, '_, '_>]) -> BTreeSet<usize> {
    if cells.len() < 2 {
        return BTreeSet::new();
    }
    let periods = cells
        .iter()
        .enumerate()
        .flat_map(|(at, cell)| (cell.standing()).map(move |it| (it.claim.validity, at)));
    super::overlapping_cells(periods)
}
