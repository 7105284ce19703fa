//! Lays the timelines of a subject's questions out as the rows of a table.
//!
//! A claim's **tenure** is an unbroken time in which it holds. Each tenure gets a row, so a year
//! and its quarters keep a row each. A cell has only what holds throughout the period of its row.
//!
//! The exception is a figure for a year or less that gives way only to figures for its parts. It
//! keeps the row of its own period: a year's revenue is not that of its last nine months.

use crate::id::RecordId;
use crate::record::Validity;
use crate::time::ValidTime;
use std::collections::{BTreeMap, BTreeSet};

/// The longest period whose claims may be totals.
const REPORTING_MS_MAX: i64 = 366 * 86_400_000;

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
    /// The row that it gets; none if an earlier tenure stands for its whole claim.
    row: Option<Validity>,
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
        .filter_map(|it| it.row.map(row))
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
            if let Some(whole) = tenure.row.filter(|row| *row != tenure.validity) {
                covering.entry(key(whole)).or_default().push(tenure);
            }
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

/// The rows for questions that were answered for one moment, as the only period of each. That is
/// one row, unless a source has figures for a year and for a part of it: these get a row each.
pub fn rows_at_one_moment(questions: &[HeldInPeriod]) -> Vec<TableRow> {
    let reported = |held: &HeldInPeriod| {
        let own = held
            .claims
            .iter()
            .map(|(_, own)| *own)
            .filter(|own| is_reporting(*own));
        let periods: BTreeMap<_, _> = own.map(|own| (key(own), own)).collect();
        Some(periods).filter(|it| it.len() > 1).unwrap_or_default()
    };
    let reported: Vec<_> = questions.iter().map(reported).collect();
    let mut periods: BTreeMap<_, _> = reported
        .iter()
        .flatten()
        .map(|(key, own)| (*key, *own))
        .collect();
    if periods.is_empty() {
        periods.insert(key(Validity::default()), Validity::default());
    }
    let row = |validity: Validity| {
        let mut cells = BTreeMap::<_, Vec<_>>::new();
        for (number, (held, reported)) in questions.iter().zip(&reported).enumerate() {
            for (place, (_, own)) in held.claims.iter().enumerate() {
                if *own == validity || !reported.contains_key(&key(*own)) {
                    cells.entry(number).or_default().push((0, place));
                }
            }
        }
        TableRow { validity, cells }
    };
    periods.into_values().map(row).collect()
}

fn is_reporting(period: Validity) -> bool {
    let ends = period.from().zip(period.to());
    ends.is_some_and(|(from, to)| to.ms() - from.ms() <= REPORTING_MS_MAX)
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
                    row: None,
                    is_dated: own.is_bounded(),
                    period,
                    place,
                });
            }
        }
    }
    let mut whole = BTreeSet::new();
    for tenure in &mut tenures {
        let claim = periods
            .get(tenure.period)
            .and_then(|it| it.claims.get(tenure.place));
        tenure.row = match claim {
            Some((id, _)) if whole.contains(id) => None,
            Some(&(id, own))
                if own != tenure.validity && yields_only_to_parts(periods, id, own) =>
            {
                whole.insert(id);
                Some(own)
            }
            Some(_) | None => Some(tenure.validity),
        };
    }
    tenures
}

/// Whether a claim on a year or less holds wherever no claims on parts of that period do.
fn yields_only_to_parts(periods: &[HeldInPeriod], id: RecordId, own: Validity) -> bool {
    if !is_reporting(own) {
        return false;
    }
    let is_part = |it: Validity| {
        it != own && it.from() >= own.from() && it.to().is_some() && it.to() <= own.to()
    };
    let first = periods.partition_point(|it| it.validity.from() < own.from());
    let mut reached = own.from();
    for HeldInPeriod { validity, claims } in periods
        .iter()
        .skip(first)
        .take_while(|it| is_part(it.validity))
    {
        let holds = claims.iter().any(|(other, _)| *other == id);
        if validity.from() != reached || !(holds || claims.iter().all(|(_, it)| is_part(*it))) {
            return false;
        }
        reached = validity.to();
    }
    reached == own.to()
}

/// The row of a quarter has the quarter's figure, and not that of its year as well.
fn dated_cell(mut covering: Vec<&ClaimTenure>, row: Validity) -> Vec<(usize, usize)> {
    if covering.iter().any(|it| it.is_dated && it.row == Some(row)) {
        covering.retain(|it| it.row == Some(row) || !it.is_dated);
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

#[test]
fn at_one_moment_a_year_and_its_quarter_are_no_list() {
    let until = |days: &i64| {
        Validity::new(ValidTime::from_ms(0), ValidTime::from_ms(days * 86_400_000)).unwrap()
    };
    let held = |days: &[i64]| HeldInPeriod {
        validity: Validity::default(),
        claims: days
            .iter()
            .map(|it| (RecordId([0; 32]), until(it)))
            .collect(),
    };
    let rows = rows_at_one_moment(&[held(&[365, 90]), held(&[2_000, 3_000])]);
    let row = |days, place| TableRow {
        validity: until(&days),
        cells: [(0, vec![(0, place)]), (1, vec![(0, 0), (0, 1)])].into(),
    };
    assert_eq!(rows, [row(90, 1), row(365, 0)]);
}
