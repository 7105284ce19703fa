//! Decides when the claims that editions hold count as made, since a lens orders a source's claims
//! by their timestamps alone.
//!
//! Invariant: where the periods of cells overlap, a claim that an edition keeps outranks the same
//! claims as it would if the edition had signed it again. So answers do not depend on which cells
//! happened to change.

use super::effects::DecidedCell;
use super::holders::CellHolder;
use super::{ClaimRole, EditionId, SourceClaim};
use crate::lens::{StoredClaim, clamped};
use crate::record::{EditionDating, KeptCells, StatementRole};
use crate::{Stamp, Timestamp};
use std::collections::{BTreeMap, BTreeSet};

/// When the held claims of one cell count as made.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct StatementRank<'s> {
    /// The edition whose statement the claims are.
    pub edition: Option<CellHolder<'s>>,
    /// The timestamp of that statement; `None` if each claim keeps its own.
    timestamp: Option<Timestamp>,
    /// When the last record was accepted that the statement consists of.
    stated_at: Stamp,
    /// Whether the added claims are additions for the lens, and no part of the statement.
    pub adds_beside: bool,
    /// The timestamp of the last row, if the statement continues a series.
    series_end: Option<Timestamp>,
}

impl<'s> StatementRank<'s> {
    /// Ranks a cell as if it overlapped no other, unless its additions stand beside its statement.
    fn of(cell: &DecidedCell<'_, 's, '_>, adds_beside: bool) -> Self {
        let state = &cell.state;
        let stated_by = state.stated_by.map(|it| CellHolder {
            id: it.id,
            complete: Some(it),
            role: None,
        });
        let edition = if adds_beside { stated_by } else { state.holder };
        let is_series = stated_by.is_some_and(CellHolder::has_own_dates);
        let rows = cell.held().chain(cell.repeated());
        let rows = rows.filter(|it| is_series && it.is_marked() && !it.is_added());
        let mut rank = Self {
            edition,
            adds_beside,
            series_end: rows.map(|it| it.signed).max(),
            ..Self::default()
        };
        let statement = cell.held().filter(|it| !rank.is_beside(it));
        let signed = statement.clone().map(|it| it.signed).max();
        let completed = edition.and_then(|it| Some(it.complete?.completed_at));
        let accepted = statement.map(|it| it.claim.received_at).chain(completed);
        rank.stated_at = accepted.max().unwrap_or_default();
        rank.timestamp = signed.filter(|_| edition.is_some_and(CellHolder::makes_one_statement));
        rank
    }

    /// Makes a lens see `own`, a held claim of the cell, with this rank.
    pub(super) fn apply(&self, own: &SourceClaim<'_>, claim: &mut StoredClaim<'_>) {
        claim.timestamp = self.timestamp_of(own);
        if claim.timestamp != own.signed {
            claim.restated_at = self.stated_at;
        }
        if self.is_beside(own) && own.is_added() {
            claim.marks.role = Some(StatementRole::Addition(0));
        }
    }

    /// Whether `own` is an addition that is no part of the statement.
    pub(super) fn is_beside(&self, own: &SourceClaim<'_>) -> bool {
        let is_added_since = || own.is_added() && own.edition() > self.edition.map(|it| it.id);
        self.adds_beside && (own.claim.marks.is_addition() || is_added_since())
    }

    /// The timestamp that `own`, a held claim of the cell, has for a lens.
    pub(super) fn timestamp_of(&self, own: &SourceClaim<'_>) -> Timestamp {
        match self.timestamp {
            _ if self.is_earlier_row(own) => own.signed,
            _ if self.is_beside(own) => {
                let stated = self.timestamp.into_iter().chain(self.series_end);
                stated.fold(own.signed, Timestamp::max)
            }
            timestamp => timestamp.unwrap_or(own.signed),
        }
    }

    /// Whether a later row of its series has replaced `own`, which no addition changes.
    pub(super) fn is_earlier_row(&self, own: &SourceClaim<'_>) -> bool {
        own.is_marked() && !own.is_added() && Some(own.signed) < self.series_end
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

/// Ranks each of a source's `cells` on a question. Where additions stand beside a statement, the
/// cell also holds the stated claims that they repeat.
pub(super) fn rank<'s>(cells: &mut [DecidedCell<'_, 's, '_>]) -> Vec<StatementRank<'s>> {
    let overlapping = overlapping(cells);
    let beside = adding_beside(cells, &overlapping);
    let ranks = cells.iter_mut().enumerate().map(|(at, cell)| {
        let adds_beside = beside.contains(&at);
        if adds_beside {
            cell.state.held.append(&mut cell.state.repeated);
            cell.state.held.sort_unstable();
        }
        StatementRank::of(cell, adds_beside)
    });
    let mut ranks = Vec::from_iter(ranks);
    let all = cells.iter().zip(&mut ranks).enumerate();
    let shared = all.filter(|(at, _)| overlapping.contains(at));
    let mut shared = Vec::from_iter(shared.map(|(_, (cell, rank))| RankedCell { cell, rank }));
    shared.sort_by_key(RankedCell::edition);
    rank_by_editions(&mut shared);
    join_aliases(&mut shared);
    ranks
}

/// A cell that overlaps another, with its rank so far.
struct RankedCell<'r, 'c, 's, 'a> {
    cell: &'r DecidedCell<'c, 's, 'a>,
    rank: &'r mut StatementRank<'s>,
}

impl RankedCell<'_, '_, '_, '_> {
    fn edition(&self) -> Option<EditionId> {
        self.rank.edition.map(|it| it.id)
    }

    /// The signed timestamp of the statement's latest claim.
    fn signed(&self) -> Option<Timestamp> {
        let stated = self.cell.held().filter(|it| !self.rank.is_beside(it));
        stated.map(|it| it.signed).max()
    }
}

/// Gives the cells of each edition one timestamp. `cells` must be sorted by edition.
///
/// An undated edition leaves its claims the date on which they were signed, unless it has to take
/// their periods back from newer claims.
fn rank_by_editions(cells: &mut [RankedCell<'_, '_, '_, '_>]) {
    let loose = cells.iter().flat_map(|it| it.cell.later_loose());
    let mut earlier = BTreeSet::from_iter(loose.map(|it| it.signed));
    let added = (cells.iter()).flat_map(|it| it.cell.held().filter(|own| it.rank.is_beside(own)));
    earlier.extend(added.map(|it| it.signed));
    for stated in cells.chunk_by_mut(|one, next| one.edition() == next.edition()) {
        let complete = stated.first().and_then(|it| it.rank.edition?.complete);
        let signed = stated.iter().filter_map(RankedCell::signed).max();
        let undated = complete.zip(signed).map(|(it, signed)| {
            let began = clamped(it.edition.timestamp, it.completed_at);
            let is_outranked = earlier.range(signed..).next().is_some_and(|it| *it < began);
            if is_outranked { began } else { signed }
        });
        for one in stated {
            one.rank.timestamp = match complete.map(|it| it.edition.dating) {
                Some(EditionDating::Dated(date)) => one.signed().max(Some(date)),
                Some(EditionDating::Undated) => undated,
                Some(EditionDating::PerClaim) | None => one.rank.timestamp,
            };
            earlier.extend(one.rank.timestamp.or(one.signed()));
        }
    }
}

/// Lets added values join the statement that the source had made under an alias of their cell.
/// `cells` must be sorted by edition.
fn join_aliases(cells: &mut [RankedCell<'_, '_, '_, '_>]) {
    let mut earlier = BTreeMap::<&str, Timestamp>::new();
    for stated in cells.chunk_by_mut(|one, next| one.edition() == next.edition()) {
        for one in stated.iter_mut() {
            let joined = earlier.get(one.cell.period()).copied();
            if joined.is_some() && one.cell.has_additions() && !one.rank.adds_beside {
                let own = one.cell.held().filter(|it| !it.is_added());
                one.rank.timestamp = own.map(|it| it.signed).max().max(joined);
            }
        }
        for one in stated.iter().filter(|it| it.edition().is_some()) {
            if let Some(time) = one.rank.timestamp.or(one.signed()) {
                let latest = earlier.entry(one.cell.period()).or_insert(time);
                *latest = time.max(*latest);
            }
        }
    }
}

/// The indices of the cells that an edition has added to, and whose period overlaps another one of
/// the source. One statement of all their claims would hide the claims for that period.
fn adding_beside(
    cells: &[DecidedCell<'_, '_, '_>],
    overlapping: &BTreeSet<usize>,
) -> BTreeSet<usize> {
    let shared = || {
        overlapping
            .iter()
            .filter_map(|at| Some((*at, cells.get(*at)?)))
    };
    let adder = |cell: &DecidedCell<'_, '_, '_>| {
        let complete = cell.state.holder?.complete?;
        (complete.edition.keeping == KeptCells::Added).then_some(complete.id)
    };
    let has_neighbour = |cell: &DecidedCell<'_, '_, '_>, adder: EditionId| {
        let others = shared().filter(|(_, it)| it.period() != cell.period());
        let mut claims = others.flat_map(|(_, it)| it.standing().chain(it.repeated()));
        claims.any(|other| {
            let overlaps = |it: &SourceClaim<'_>| it.claim.validity.overlap(other.claim.validity);
            other.edition() != Some(adder) && cell.held().any(|it| overlaps(it).is_some())
        })
    };
    let adding = shared().filter(|(_, it)| adder(it).is_some_and(|id| has_neighbour(it, id)));
    adding.map(|(at, _)| at).collect()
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
