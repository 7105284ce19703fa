//! Lays the timelines of a subject's questions out as the rows of a table.
//!
//! A claim's **tenure** is an unbroken time in which it holds. Each tenure gets a row, so a year
//! and its quarters keep a row each. A cell has only what holds throughout the period of its row.
//!
//! The values of a list stay together: their tenures all end where one of them comes or goes.
//!
//! The exception is a figure for a year or less that is overridden only by figures for parts of its
//! period. It keeps the row for its full period, because a year's revenue is not the revenue of its
//! last nine months.

use crate::id::RecordId;
use crate::record::Validity;
use crate::time::ValidTime;
use std::collections::{BTreeMap, BTreeSet};

/// The longest reporting period, a leap year. Figures for such a period may be totals.
const REPORTING_MS_MAX: i64 = 366 * 86_400_000;

/// The winning claims in one period of a question.
#[derive(Clone, Debug)]
pub struct HeldInPeriod {
    /// The period's bounds, as in [`super::TimelinePeriod`].
    pub validity: Validity,
    /// The claims that hold, each with its own validity.
    pub claims: Vec<(RecordId, Validity)>,
    /// Whether a claim has a position in a list, or the predicate has many values.
    pub is_stated_as_list: bool,
}

/// A table row: one subject's values in one period.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TableRow {
    /// The row's period. If unbounded, the row applies wherever no other row overrides it.
    pub validity: Validity,
    /// The claims in each cell, keyed by question index. Each is a period index and an index into
    /// that period's claims.
    pub cells: BTreeMap<usize, Vec<(usize, usize)>>,
}

struct ClaimTenure {
    validity: Validity,
    /// The period of the table row for this stretch of time in which the claim wins; `None` if the
    /// row of an earlier stretch covers the whole claim.
    row: Option<Validity>,
    is_dated: bool,
    period: usize,
    place: usize,
}

/// Sorts rows by start and then by end, with an open end last.
type RowKey = (Option<ValidTime>, bool, Option<ValidTime>);

impl HeldInPeriod {
    /// Whether the values form one list, as opposed to figures for a year and for one of its
    /// quarters.
    fn is_list(&self) -> bool {
        let periods: BTreeSet<_> = self.claims.iter().map(|(_, own)| key(*own)).collect();
        self.claims.len() > 1 && (self.is_stated_as_list || periods.len() < self.claims.len())
    }
}

/// Lays out one subject's rows. Each entry of `questions` lists a question's periods in order.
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
    // An undated value appears in the dated rows. It needs its own row if there are none, or if
    // dated values override it.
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

/// Lays out the rows for questions that were resolved at one moment. There is one row, unless a
/// source has figures for a year and for a part of it, which get a row each.
pub fn rows_at_one_moment(questions: &[HeldInPeriod]) -> Vec<TableRow> {
    let reported = |held: &HeldInPeriod| {
        let own = held
            .claims
            .iter()
            .map(|(_, own)| *own)
            .filter(|own| is_reporting(*own));
        let periods: BTreeMap<_, _> = own.map(|own| (key(own), own)).collect();
        let figures = Some(periods).filter(|it| it.len() > 1 && !held.is_list());
        figures.unwrap_or_default()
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
    let mut listed = BTreeSet::new();
    let mut previous = None::<&HeldInPeriod>;
    let dated = periods
        .iter()
        .enumerate()
        .filter(|(_, it)| it.validity.is_bounded());
    for (period, held) in dated {
        let HeldInPeriod {
            validity, claims, ..
        } = held;
        let is_list = held.is_list();
        let changes_list = previous
            .replace(held)
            .is_some_and(|it| (is_list || it.is_list()) && it.claims != *claims);
        listed.extend(claims.iter().filter(|_| is_list).map(|(id, _)| *id));
        for (place, (id, own)) in claims.iter().enumerate() {
            if let Some(tenure) = latest.get(id).and_then(|at| tenures.get_mut(*at))
                && (tenure.is_dated || is_list)
                && !changes_list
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
                if own != tenure.validity
                    && !listed.contains(&id)
                    && yields_only_to_parts(periods, id, own) =>
            {
                whole.insert(id);
                Some(own)
            }
            Some(_) | None => Some(tenure.validity),
        };
    }
    tenures
}

/// Whether a claim for a year or less is overridden only by claims for parts of its period.
fn yields_only_to_parts(periods: &[HeldInPeriod], id: RecordId, own: Validity) -> bool {
    if !is_reporting(own) {
        return false;
    }
    let is_part = |it: Validity| {
        it != own && it.from() >= own.from() && it.to().is_some() && it.to() <= own.to()
    };
    let first = periods.partition_point(|it| it.validity.from() < own.from());
    let mut reached = own.from();
    for HeldInPeriod {
        validity, claims, ..
    } in periods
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

/// Builds a cell, preferring claims for exactly the row's period: a quarter's row omits the year's
/// figure.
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

#[cfg(test)]
mod tests {
    use super::*;

    fn days(from: i64, to: i64) -> Validity {
        let [from, to] = [from, to].map(|day| ValidTime::from_ms(day * 86_400_000));
        Validity::new(from, to).unwrap()
    }

    /// Builds a test period whose claims are named by letters. A capital letter means that the
    /// claim has a list position.
    fn held(validity: Validity, claims: &[(char, Validity)]) -> HeldInPeriod {
        HeldInPeriod {
            validity,
            claims: Vec::from_iter(
                claims
                    .iter()
                    .map(|(name, own)| (RecordId([*name as u8; 32]), *own)),
            ),
            is_stated_as_list: claims.iter().any(|(name, _)| name.is_uppercase()),
        }
    }

    /// The period and the claims of each row.
    fn laid_out(periods: &[HeldInPeriod]) -> Vec<(Validity, String)> {
        let name =
            |(period, place): &(usize, usize)| periods[*period].claims[*place].0.0[0] as char;
        let rows = table_rows(&[periods.to_vec()]).into_iter();
        rows.map(|row| (row.validity, row.cells[&0].iter().map(name).collect()))
            .collect()
    }

    #[test]
    fn at_one_moment_a_year_and_its_quarter_are_no_list() {
        let figures = [('a', days(0, 365)), ('b', days(0, 90))];
        let others = [('c', days(0, 2_000)), ('d', days(0, 3_000))];
        let list = [('E', days(0, 365)), ('F', days(0, 90))];
        let questions = [figures, others, list].map(|it| held(Validity::default(), &it));
        let both = || vec![(0, 0), (0, 1)];
        let row = |to, place| TableRow {
            validity: days(0, to),
            cells: [(0, vec![(0, place)]), (1, both()), (2, both())].into(),
        };
        assert_eq!(rows_at_one_moment(&questions), [row(90, 1), row(365, 0)]);
    }

    #[test]
    fn a_list_is_whole_in_the_period_of_an_added_value() {
        let [before, during, after] = [days(0, 10), days(10, 20), days(20, 30)];
        for (names, added) in [("AB", 'C'), ("ab", 'c'), ("a", 'C')] {
            let list = Vec::from_iter(names.chars().map(|name| (name, days(0, 30))));
            let longer = [&list[..], &[(added, during)]].concat();
            let periods = [
                held(before, &list),
                held(during, &longer),
                held(after, &list),
            ];
            let rows = [
                (before, names.to_owned()),
                (during, format!("{names}{added}")),
                (after, names.to_owned()),
            ];
            assert_eq!(laid_out(&periods), rows);
        }
    }

    #[test]
    fn a_list_is_whole_where_another_claim_stands_for_one_value() {
        let [first, second, all] = [days(0, 10), days(10, 20), days(0, 20)];
        let periods = [
            held(first, &[('A', all), ('B', all)]),
            held(second, &[('c', second), ('B', all)]),
        ];
        let rows = [(first, "AB".to_owned()), (second, "cB".to_owned())];
        assert_eq!(laid_out(&periods), rows);
    }
}
