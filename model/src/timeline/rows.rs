//! Lays the timelines of a subject's questions out as the rows of a table.
//!
//! A claim's **tenure** is an unbroken time in which it holds. Each tenure gets a row, so a year
//! and its quarters keep a row each. A cell has only what holds throughout the period of its row.

use crate::id::RecordId;
use crate::record::Validity;
use crate::time::ValidTime;
use std::collections::BTreeMap;

/// What holds in one period of a question.
#[derive(Clone, Debug)]
pub struct HeldInPeriod {
    /// As in [`super::TimelinePeriod`].
    pub validity: Validity,
    /// The claims that hold, each with its own validity.
    pub claims: Vec<(RecordId, Validity)>,
}

/// A subject in one period.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TableRow {
    /// Without any end: wherever no other row says otherwise.
    pub validity: Validity,
    /// By the number of a question, the claims of its cell: the number of a period, and a place
    /// among the claims that hold there.
    pub cells: BTreeMap<usize, Vec<(usize, usize)>>,
}

struct ClaimTenure {
    validity: Validity,
    is_dated: bool,
    period: usize,
    place: usize,
}

/// Orders rows by their beginning and then by their end, where no end comes last.
type RowKey = (Option<ValidTime>, bool, Option<ValidTime>);

/// The rows for these questions, each with its periods in their order.
pub fn table_rows(questions: &[Vec<HeldInPeriod>]) -> Vec<TableRow> {
    let tenures: Vec<_> = questions.iter().map(|periods| tenures(periods)).collect();
    let row = |validity| {
        (
            key(validity),
            TableRow {
                validity,
                cells: BTreeMap::new(),
            },
        )
    };
    let mut rows: BTreeMap<_, _> = tenures
        .iter()
        .flatten()
        .map(|it| row(it.validity))
        .collect();
    // A value without a period stands in the other rows, unless dated ones take its place there.
    if rows.is_empty()
        || questions
            .iter()
            .any(|it| it.len() > 1 && undated(it).is_some())
    {
        rows.extend([row(Validity::default())]);
    }
    for (number, (periods, tenures)) in questions.iter().zip(&tenures).enumerate() {
        let mut covering = BTreeMap::<_, Vec<_>>::new();
        for tenure in tenures {
            let (from, is_endless, to) = key(tenure.validity);
            let begun = rows
                .range((from, false, None)..)
                .take_while(|(row, _)| is_endless || row.0 < to);
            for (row, _) in begun.filter(|(row, _)| (row.1, row.2) <= (is_endless, to)) {
                covering.entry(*row).or_default().push(tenure);
            }
        }
        for (key, row) in &mut rows {
            let cell = match covering.remove(key) {
                Some(tenures) => dated_cell(tenures, row.validity),
                None => undated_cell(periods, row.validity),
            };
            row.cells
                .extend((!cell.is_empty()).then_some((number, cell)));
        }
    }
    rows.into_values()
        .filter(|row| !row.cells.is_empty())
        .collect()
}

fn tenures(periods: &[HeldInPeriod]) -> Vec<ClaimTenure> {
    let mut tenures = Vec::<ClaimTenure>::new();
    let mut latest = BTreeMap::<_, usize>::new();
    let dated = periods
        .iter()
        .enumerate()
        .filter(|(_, it)| it.validity.is_bounded());
    for (period, HeldInPeriod { validity, claims }) in dated {
        for (place, (id, own)) in claims.iter().enumerate() {
            if let Some(tenure) = latest.get(id).and_then(|at| tenures.get_mut(*at))
                && tenure.is_dated
                && tenure.validity.to() == validity.from()
                && let Ok(longer) = Validity::new(tenure.validity.from(), validity.to())
            {
                tenure.validity = longer;
            } else {
                latest.insert(*id, tenures.len());
                tenures.push(ClaimTenure {
                    validity: *validity,
                    is_dated: own.is_bounded(),
                    period,
                    place,
                });
            }
        }
    }
    tenures
}

/// The row of a quarter has the quarter's figure, and not that of its year as well.
fn dated_cell(mut covering: Vec<&ClaimTenure>, row: Validity) -> Vec<(usize, usize)> {
    if covering.iter().any(|it| it.is_dated && it.validity == row) {
        covering.retain(|it| it.validity == row || !it.is_dated);
    }
    covering.iter().map(|it| (it.period, it.place)).collect()
}

fn undated_cell(periods: &[HeldInPeriod], row: Validity) -> Vec<(usize, usize)> {
    let ends_before =
        |one: Validity, other: Validity| one.to().is_some() && one.to() <= other.from();
    let dated = periods.get(1..).unwrap_or_default();
    let next = dated.get(dated.partition_point(|it| ends_before(it.validity, row)));
    let is_free = !row.is_bounded() || next.is_none_or(|next| ends_before(row, next.validity));
    let held = undated(periods)
        .filter(|_| is_free)
        .map_or(0, |it| it.claims.len());
    (0..held).map(|place| (0, place)).collect()
}

fn undated(periods: &[HeldInPeriod]) -> Option<&HeldInPeriod> {
    periods.first().filter(|it| !it.validity.is_bounded())
}

fn key(validity: Validity) -> RowKey {
    (validity.from(), validity.to().is_none(), validity.to())
}
