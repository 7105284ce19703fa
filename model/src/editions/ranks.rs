//! Decides when the claims that editions hold count as made, since a lens orders a source's claims
//! by their timestamps alone.
//!
//! Invariant: from format version 5 on, a claim that an edition keeps outranks the same claims of
//! its source as it would if the edition had signed it again. So answers do not depend on which
//! cells happened to change.

use super::effects::DecidedCell;
use super::holders::CellHolder;
use super::{ClaimRole, EditionId, SourceClaim};
use crate::lens::{StoredClaim, clamped};
use crate::record::{EditionDating, Validity};
use crate::{Stamp, Timestamp};
use std::collections::BTreeSet;

/// When the held claims of one cell count as made.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct StatementRank<'s> {
    /// The edition whose statement the claims are.
    edition: Option<CellHolder<'s>>,
    /// The timestamp of that statement; `None` if each claim keeps its own.
    timestamp: Option<Timestamp>,
    /// When the last record was accepted that the statement consists of; zero before format
    /// version 5.
    stated_at: Stamp,
    /// The timestamp of the claims that later editions have added, if these must not lift the
    /// statement over another period's.
    additions: Option<Timestamp>,
    /// The timestamp of the last row, if the statement continues a series.
    series_end: Option<Timestamp>,
}

impl<'s> StatementRank<'s> {
    /// Ranks all held claims of a cell as its holder's statement.
    fn of(cell: &DecidedCell<'_, 's, '_>) -> Self {
        Self::of_edition(cell, cell.state.holder, None)
    }

    /// Ranks the statement to which an edition of format version 5 has added as it was before.
    /// `None` for any other cell.
    fn before_additions(cell: &DecidedCell<'_, 's, '_>) -> Option<Self> {
        let adder = (cell.state.adder()).filter(|it| it.role == Some(ClaimRole::Adds))?;
        let claims = cell.held().chain(cell.repeated());
        let first =
            (claims.min_by_key(|it| it.edition())).filter(|it| it.edition() < Some(adder.id))?;
        let first_signer = first.mark.map(|it| CellHolder {
            id: it.edition,
            complete: None,
            role: Some(it.role),
        });
        let latest = cell.held().map(|it| it.signed).max();
        let edition = cell.stating_edition().or(first_signer);
        Some(Self::of_edition(cell, edition, latest))
    }

    fn of_edition(
        cell: &DecidedCell<'_, 's, '_>,
        edition: Option<CellHolder<'s>>,
        additions: Option<Timestamp>,
    ) -> Self {
        let claims = cell.held().chain(cell.repeated());
        let is_series = (cell.stating_edition()).is_some_and(CellHolder::has_own_dates);
        let rows = (claims.clone()).filter(|it| is_series && it.is_marked() && !it.is_added());
        let completed = edition.and_then(|it| Some(it.complete?.completed_at));
        let accepted = claims.map(|it| it.claim.received_at).chain(completed);
        let holder = cell.state.holder.and_then(|it| it.complete);
        let restates = holder.is_some_and(|it| it.restates);
        let mut rank = Self {
            edition,
            timestamp: None,
            stated_at: accepted.max().filter(|_| restates).unwrap_or_default(),
            additions,
            series_end: rows.map(|it| it.signed).max(),
        };
        if edition.is_some_and(CellHolder::makes_one_statement) {
            rank.timestamp = rank.signed(cell);
        }
        rank
    }

    /// The signed timestamp of the statement's latest claim.
    fn signed(&self, cell: &DecidedCell<'_, '_, '_>) -> Option<Timestamp> {
        let repeated = cell.repeated().filter(|_| self.additions.is_some());
        let stated = cell.held().chain(repeated);
        let stated = stated.filter(|it| !self.is_addition(it));
        stated.map(|it| it.signed).max()
    }

    /// Makes a lens see `own`, a held claim of `cell`, with this rank.
    pub(super) fn apply(
        &self,
        cell: &DecidedCell<'_, '_, '_>,
        own: &SourceClaim<'_>,
        claim: &mut StoredClaim<'_>,
    ) {
        claim.timestamp = self.timestamp_of(own);
        if !own.is_marked() && self.timestamp.is_some() {
            claim.timestamp = cell.after_statement(own, claim.timestamp);
        }
        if claim.timestamp != own.signed {
            claim.restated_at = self.stated_at;
        }
    }

    /// The timestamp that `own`, a held claim of the cell, has for a lens.
    pub(super) fn timestamp_of(&self, own: &SourceClaim<'_>) -> Timestamp {
        let timestamp = match self.is_addition(own) {
            true => self.additions,
            false => self.timestamp.filter(|_| !self.is_earlier_row(own)),
        };
        timestamp.unwrap_or(own.signed)
    }

    /// The edition that gives `own` its date and its source, if any does.
    pub(super) fn confirming(&self, own: &SourceClaim<'_>) -> Option<CellHolder<'s>> {
        (self.edition).filter(|_| !self.is_addition(own) && !self.is_earlier_row(own))
    }

    /// Whether `own` was added to the statement, and is ranked apart from it.
    fn is_addition(&self, own: &SourceClaim<'_>) -> bool {
        let is_added_since = || own.is_added() && own.edition() > self.edition.map(|it| it.id);
        self.additions.is_some() && (own.claim.marks.is_addition() || is_added_since())
    }

    /// Whether a later row of its series has replaced `own`, which no addition changes.
    fn is_earlier_row(&self, own: &SourceClaim<'_>) -> bool {
        own.is_marked() && !own.is_added() && Some(own.signed) < self.series_end
    }
}

impl<'s> DecidedCell<'_, 's, '_> {
    /// The timestamp of the loose claim `own`, if its statement gets `stated`. An end, and a
    /// correction for a part of the period, stay after the claims to which an import has added.
    fn after_statement(&self, own: &SourceClaim<'_>, stated: Timestamp) -> Timestamp {
        let is_readded = |it: &SourceClaim<'_>| {
            it.is_added() && it.signed > own.signed && it.claim.value == own.claim.value
        };
        if !own.claim.is_active() && self.held().any(is_readded) {
            return own.signed;
        }
        let earlier = self.held().filter(|it| it.signed < own.signed);
        let is_outlasting = |it: &SourceClaim<'_>| !own.claim.validity.covers(it.claim.validity);
        let corrects = self.state.adder().is_some()
            && own.claim.replaces_other_values(self.state.cardinality)
            && earlier.clone().any(is_outlasting);
        match corrects || !own.claim.is_active() {
            true => Timestamp::from_ms(stated.ms() + earlier.count() as u64).unwrap_or(stated),
            false => stated,
        }
    }

    /// The latest edition that has stated the cell, and not only added to it.
    fn stating_edition(&self) -> Option<CellHolder<'s>> {
        self.state.stated_by.map(|it| CellHolder {
            id: it.id,
            complete: Some(it),
            role: None,
        })
    }
}

impl CellHolder<'_> {
    fn has_own_dates(self) -> bool {
        (self.complete).is_some_and(|it| it.edition.dating == EditionDating::PerClaim)
    }

    /// Whether the held claims stand side by side, whatever their own timestamps.
    fn makes_one_statement(self) -> bool {
        match self.role {
            Some(role) => role == ClaimRole::Adds,
            None => !self.has_own_dates(),
        }
    }
}

/// Ranks each of a source's `cells` on a question.
pub(super) fn rank<'s>(cells: &[DecidedCell<'_, 's, '_>]) -> Vec<StatementRank<'s>> {
    let mut ranks = Vec::from_iter(cells.iter().map(StatementRank::of));
    let overlapping = overlapping(cells);
    let all = cells.iter().zip(&mut ranks).enumerate();
    let shared = all.filter(|(at, _)| overlapping.contains(at));
    let mut shared = Vec::from_iter(shared.map(|(_, (cell, rank))| RankedCell { cell, rank }));
    for one in &mut shared {
        *one.rank = StatementRank::before_additions(one.cell).unwrap_or(*one.rank);
    }
    shared.sort_by_key(RankedCell::edition);
    rank_by_editions(&mut shared);
    shared.sort_by_key(|it| it.cell.holder_id());
    place_additions(&mut shared);
    join_aliases(&mut shared);
    ranks
}

/// A cell that overlaps another, with its rank so far.
struct RankedCell<'r, 'c, 's, 'a> {
    cell: &'r DecidedCell<'c, 's, 'a>,
    rank: &'r mut StatementRank<'s>,
}

impl<'s> RankedCell<'_, '_, 's, '_> {
    fn edition(&self) -> Option<EditionId> {
        self.rank.edition.map(|it| it.id)
    }

    fn signed(&self) -> Option<Timestamp> {
        self.rank.signed(self.cell)
    }

    /// The timestamp of the statement, or that of its latest claim.
    fn time(&self) -> Option<Timestamp> {
        self.rank.timestamp.or_else(|| self.signed())
    }

    /// Yields the period and the timestamp of each claim in `cells` that is for another period
    /// than this cell, and overlaps it.
    fn neighbours(&self, cells: &[Self]) -> impl Iterator<Item = (Validity, Timestamp)> {
        let others = (cells.iter()).filter(|it| it.cell.period() != self.cell.period());
        let claims = others.flat_map(|other| {
            let held = other
                .cell
                .held()
                .map(|it| (it, other.rank.timestamp_of(it)));
            held.chain(other.cell.later_loose().map(|it| (it, it.signed)))
        });
        let claims = claims.map(|(it, time)| (it.claim.validity, time));
        claims.filter(|(period, _)| {
            (self.cell.held()).any(|it| it.claim.validity.overlap(*period).is_some())
        })
    }

    /// The rank of a cell that was added to. Its statement does not pass a newer one for another
    /// period, so the additions join it where it is. If that would hide them, they stand alone.
    fn with_additions(&self, cells: &[Self]) -> Option<StatementRank<'s>> {
        let (added, stated) = self.rank.additions.zip(self.time())?;
        let passed = self.neighbours(cells);
        let passed = Vec::from_iter(passed.filter(|(_, time)| (stated..added).contains(time)));
        let hides = |(period, time): &(Validity, Timestamp)| {
            *time > stated && self.cell.held().all(|it| period.covers(it.claim.validity))
        };
        Some(match passed.iter().any(hides) {
            true => *self.rank,
            false if passed.is_empty() => StatementRank {
                timestamp: Some(added.max(stated)),
                ..StatementRank::of(self.cell)
            },
            false => StatementRank {
                additions: Some(stated),
                ..*self.rank
            },
        })
    }
}

/// Gives the cells of each edition one timestamp. `cells` must be sorted by edition.
///
/// An undated edition leaves its claims the date on which they were signed, unless it takes their
/// periods back from newer claims. They then come just after those, so that their date does not
/// move with every edition.
fn rank_by_editions(cells: &mut [RankedCell<'_, '_, '_, '_>]) {
    let loose = cells.iter().flat_map(|it| it.cell.later_loose());
    let mut earlier = BTreeSet::from_iter(loose.map(|it| it.signed));
    earlier.extend(cells.iter().filter_map(|it| it.rank.additions));
    for stated in cells.chunk_by_mut(|one, next| one.edition() == next.edition()) {
        let complete = stated.first().and_then(|it| it.rank.edition?.complete);
        let signed = stated.iter().filter_map(RankedCell::signed).max();
        let undated = complete.zip(signed).map(|(it, signed)| {
            let began = clamped(it.edition.timestamp, it.completed_at);
            let newest = earlier.range(..began).next_back();
            let outranking = newest.filter(|time| it.restates && **time >= signed);
            let after = outranking.and_then(|time| Timestamp::from_ms(time.ms() + 1));
            after.unwrap_or(signed)
        });
        for one in stated {
            one.rank.timestamp = match complete.map(|it| it.edition.dating) {
                Some(EditionDating::Dated(date)) => one.signed().max(Some(date)),
                Some(EditionDating::Undated) => undated,
                Some(EditionDating::PerClaim) | None => one.rank.timestamp,
            };
            earlier.extend(one.time());
        }
    }
}

/// Ranks the cells that were added to. `cells` must be sorted by holder.
fn place_additions(cells: &mut [RankedCell<'_, '_, '_, '_>]) {
    for at in 0..cells.len() {
        let placed = cells.get(at).and_then(|it| it.with_additions(cells));
        if let Some((one, placed)) = cells.get_mut(at).zip(placed) {
            *one.rank = placed;
        }
    }
}

/// Lets added values join the statement that the source had made under an alias of their cell,
/// unless one for another period has hidden it. `cells` must be sorted by holder.
fn join_aliases(cells: &mut [RankedCell<'_, '_, '_, '_>]) {
    for at in 0..cells.len() {
        let adding = cells
            .get(at)
            .filter(|it| it.cell.has_additions() && it.cell.state.adder().is_some());
        let joined = adding
            .filter(|it| it.rank.additions.is_none())
            .and_then(|one| {
                let aliases = cells.iter().filter(|it| it.cell.precedes(one.cell));
                let joined = aliases.filter_map(RankedCell::time).max()?;
                let mut times = one.neighbours(cells).map(|(_, time)| time);
                let is_hidden = times.any(|it| it > joined && Some(it) < one.time());
                let stated = one.cell.held().filter(|it| !it.is_added());
                (!is_hidden).then(|| stated.map(|it| it.signed).fold(joined, Timestamp::max))
            });
        if let Some(one) = cells.get_mut(at) {
            one.rank.timestamp = joined.or(one.rank.timestamp);
        }
    }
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
