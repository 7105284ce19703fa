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

/// The periods of one subject's rows. Cells are computed on demand: a value may repeat in every
/// row, so all cells together can be far larger than the claims.
#[derive(Debug)]
pub struct RowLayout {
    periods: Vec<Validity>,
    questions: Vec<QuestionLayout>,
}

#[derive(Debug)]
enum QuestionLayout {
    ByPeriod(QuestionTenures),
    AtOneMoment {
        held: HeldInPeriod,
        /// The reporting periods whose figures get a row each.
        reported: BTreeMap<RowKey, Validity>,
    },
}

/// The tenures of a question's claims, indexed by time.
#[derive(Debug)]
struct QuestionTenures {
    periods: Vec<HeldInPeriod>,
    tenures: Vec<ClaimTenure>,
    /// The start of each bounded period, with the indices of the tenures that include it.
    running: Vec<(Option<ValidTime>, Vec<usize>)>,
    /// The indices of the tenures whose row is longer than they are, by that row.
    widened: BTreeMap<RowKey, Vec<usize>>,
}

#[derive(Debug)]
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

impl RowLayout {
    /// Lays out one subject's rows. Each entry of `questions` lists a question's periods in order.
    pub fn by_period(questions: impl IntoIterator<Item = Vec<HeldInPeriod>>) -> Self {
        let questions = Vec::from_iter(questions.into_iter().map(tenures));
        let tenures = questions.iter().flat_map(|it| &it.tenures);
        let mut rows = BTreeMap::new();
        rows.extend(tenures.filter_map(|it| it.row).map(|row| (key(row), row)));
        // An undated value appears in the dated rows. It needs its own row if there are none, or if
        // dated values override it.
        let is_overridden =
            |it: &QuestionTenures| it.periods.len() > 1 && undated(&it.periods).is_some();
        let always = Validity::default();
        if (rows.is_empty() || questions.iter().any(is_overridden))
            && questions.iter().any(|it| !it.cell(always).is_empty())
        {
            rows.insert(key(always), always);
        }
        Self {
            periods: rows.into_values().collect(),
            questions: Vec::from_iter(questions.into_iter().map(QuestionLayout::ByPeriod)),
        }
    }

    /// Lays out the rows for questions that were resolved at one moment. There is one row, unless a
    /// source has figures for a year and for a part of it, which get a row each.
    pub fn at_one_moment(questions: impl IntoIterator<Item = HeldInPeriod>) -> Self {
        let mut rows = BTreeMap::new();
        let questions = Vec::from_iter(questions.into_iter().map(|held| {
            let own = held.claims.iter().map(|(_, own)| *own);
            let own = own.filter(|own| is_reporting(*own));
            let mut reported = BTreeMap::from_iter(own.map(|own| (key(own), own)));
            if reported.len() == 1 || held.is_list() {
                reported.clear();
            }
            rows.extend(reported.clone());
            QuestionLayout::AtOneMoment { held, reported }
        }));
        if rows.is_empty() {
            rows.insert(key(Validity::default()), Validity::default());
        }
        Self {
            periods: rows.into_values().collect(),
            questions,
        }
    }

    /// The period of each row, sorted by start and then by end. An unbounded row applies wherever
    /// no other row overrides it.
    pub fn periods(&self) -> &[Validity] {
        &self.periods
    }

    /// Returns the claims in the cell of a question, for the row with the period `row`. Each is a
    /// period index and an index into that period's claims.
    pub fn cell(&self, question: usize, row: Validity) -> Vec<(usize, usize)> {
        match self.questions.get(question) {
            Some(QuestionLayout::ByPeriod(tenures)) => tenures.cell(row),
            Some(QuestionLayout::AtOneMoment { held, reported }) => {
                (held.claims.iter().enumerate())
                    .filter(|(_, (_, own))| *own == row || !reported.contains_key(&key(*own)))
                    .map(|(place, _)| (0, place))
                    .collect()
            }
            None => Vec::new(),
        }
    }
}

impl QuestionTenures {
    fn cell(&self, row: Validity) -> Vec<(usize, usize)> {
        let end = |it: Validity| (it.to().is_none(), it.to());
        let lasts =
            |at: &&usize| (self.tenures.get(**at)).is_some_and(|it| end(it.validity) >= end(row));
        let begun = (self.running).partition_point(|(from, _)| *from <= row.from());
        let at_start = begun.checked_sub(1).and_then(|at| self.running.get(at));
        let lasting = at_start.into_iter().flat_map(|(_, all)| all).filter(lasts);
        let widened = self.widened.get(&key(row)).into_iter().flatten();
        let mut covering = Vec::from_iter(lasting.chain(widened).copied());
        if covering.is_empty() {
            return undated_cell(&self.periods, row);
        }
        covering.sort_unstable();
        let covering = covering.into_iter().filter_map(|at| self.tenures.get(at));
        dated_cell(covering.collect(), row)
    }
}

fn is_reporting(period: Validity) -> bool {
    let ends = period.from().zip(period.to());
    ends.is_some_and(|(from, to)| to.ms() - from.ms() <= REPORTING_MS_MAX)
}

fn tenures(periods: Vec<HeldInPeriod>) -> QuestionTenures {
    let mut running = Vec::new();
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
        let indices = claims.iter().filter_map(|(id, _)| latest.get(id).copied());
        running.push((validity.from(), Vec::from_iter(indices)));
    }
    let mut whole = BTreeSet::new();
    let mut widened = BTreeMap::<_, Vec<_>>::new();
    for (at, tenure) in tenures.iter_mut().enumerate() {
        let claim = periods
            .get(tenure.period)
            .and_then(|it| it.claims.get(tenure.place));
        tenure.row = match claim {
            Some((id, _)) if whole.contains(id) => None,
            Some(&(id, own))
                if own != tenure.validity
                    && !listed.contains(&id)
                    && yields_only_to_parts(&periods, id, own) =>
            {
                whole.insert(id);
                widened.entry(key(own)).or_default().push(at);
                Some(own)
            }
            Some(_) | None => Some(tenure.validity),
        };
    }
    QuestionTenures {
        periods,
        tenures,
        running,
        widened,
    }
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
        let layout = RowLayout::by_period([periods.to_vec()]);
        let row = |row: &Validity| (*row, layout.cell(0, *row).iter().map(name).collect());
        layout.periods().iter().map(row).collect()
    }

    #[test]
    fn at_one_moment_a_year_and_its_quarter_are_no_list() {
        let figures = [('a', days(0, 365)), ('b', days(0, 90))];
        let others = [('c', days(0, 2_000)), ('d', days(0, 3_000))];
        let list = [('E', days(0, 365)), ('F', days(0, 90))];
        let questions = [figures, others, list].map(|it| held(Validity::default(), &it));
        let both = || vec![(0, 0), (0, 1)];
        let layout = RowLayout::at_one_moment(questions);
        assert_eq!(layout.periods(), [days(0, 90), days(0, 365)]);
        for (to, place) in [(90, 1), (365, 0)] {
            let cells = [0, 1, 2].map(|question| layout.cell(question, days(0, to)));
            assert_eq!(cells, [vec![(0, place)], both(), both()]);
        }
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
