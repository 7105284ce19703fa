//! Whether a cell meets a condition.
//!
//! A list meets it if one of its values does, and the negation if none does. As in SQL, an empty
//! cell meets no comparison, negated or not.

use super::{CellView, DateOperand, TableColumn, ValueFingerprint, row_period};
use crate::comparison::{
    DatePrecision, Quantity, ValueComparison, WrittenDate, with_folded_letters,
};
use crate::lens::ClaimValue;
use crate::record::{Subject, Validity};
use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

/// A condition on one column.
#[derive(Clone, Debug, PartialEq)]
pub struct ColumnCondition {
    /// The column to test.
    pub column: TableColumn,
    pub(super) test: CellTest,
    pub(super) is_negated: bool,
    /// The operands that [`Self::read_dates`] has read as dates.
    pub(super) dates: BTreeMap<String, DateOperand>,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) enum CellTest {
    Missing,
    Contested,
    Tie,
    Value(ValueTest),
}

#[derive(Clone, Debug, PartialEq)]
pub(super) enum ValueTest {
    OneOf(Vec<String>),
    /// Comparing the value with the operand must give an ordering in this range.
    Ordered(RangeInclusive<Ordering>, String),
    /// The value contains this text, ignoring case and accents.
    Contains(String),
    /// The value equals one of these aliases of a subject.
    RefersTo(Vec<Subject>),
}

impl ColumnCondition {
    /// Whether the cell meets the condition; `None` if the values are incomparable, like metres and
    /// kilograms.
    pub fn is_met(&self, cell: &CellView<'_>) -> Option<bool> {
        let is_met = match &self.test {
            CellTest::Missing => cell.values.is_empty(),
            CellTest::Contested => cell.is_contested,
            CellTest::Tie => cell.is_tie,
            CellTest::Value(_) if cell.values.is_empty() => return Some(false),
            CellTest::Value(test) => {
                let predicate = self.column.predicate_name();
                any(cell.values.iter().map(|&quantity| {
                    let value = TestedValue {
                        quantity,
                        predicate,
                        is_exact: cell.is_exact,
                        dates: &self.dates,
                    };
                    match cell.period {
                        Some(period) => value.passes_as_period(period, test),
                        None => value.passes(test),
                    }
                }))?
            }
        };
        Some(is_met != self.is_negated)
    }

    /// Returns fingerprints of which a cell needs one: for any other cell, [`Self::is_met`] is
    /// `Some(false)`. `None` if there is no such list, as for a range or an amount with a unit.
    pub fn fingerprints(&self) -> Option<BTreeSet<ValueFingerprint>> {
        let operands: Vec<_> = match (&self.test, self.is_negated) {
            (CellTest::Value(ValueTest::OneOf(all)), false) => {
                all.iter().map(String::as_str).collect()
            }
            (CellTest::Value(ValueTest::RefersTo(all)), false) => {
                all.iter().map(Subject::as_str).collect()
            }
            _ => return None,
        };
        let mut all = BTreeSet::new();
        for operand in operands {
            if Quantity::parse(operand).is_some() {
                return None;
            }
            all.insert(ValueFingerprint::of(ClaimValue::Text(operand)));
            let number = plain_number(operand).map(ClaimValue::Number);
            all.extend(number.map(ValueFingerprint::of));
            all.extend(WrittenDate::read(operand).map(|_| ValueFingerprint::INSTANT));
            if let Some(date) = self.dates.get(operand) {
                let year = date.year().filter(|_| is_clock_word(operand));
                all.extend(year.map(ClaimValue::Number).map(ValueFingerprint::of));
                let ends = [&date.days.start, &date.days.end];
                all.extend(ends.map(|day| ValueFingerprint::of(ClaimValue::Text(day))));
                all.insert(ValueFingerprint::INSTANT);
            }
        }
        Some(all)
    }

    /// The operands that values are compared with.
    pub fn operands(&self) -> &[String] {
        match &self.test {
            CellTest::Value(ValueTest::OneOf(all)) => all,
            CellTest::Value(ValueTest::Ordered(_, one)) => std::slice::from_ref(one),
            CellTest::Value(_) | CellTest::Missing | CellTest::Contested | CellTest::Tie => &[],
        }
    }

    /// Gives operands their meaning as dates; `read` must return at most a year. ISO dates are left
    /// as they are unless the user has a zone: a time then counts for the day that it names.
    pub fn read_dates(&mut self, has_zone: bool, read: impl Fn(&str) -> Option<DateOperand>) {
        // A period is compared by its bounds, so it needs those of every date.
        let reads_all = has_zone || self.column == TableColumn::Period;
        let operands = self.operands().iter();
        let dates = operands
            .filter(|it| reads_all || WrittenDate::read(it).is_none())
            .filter_map(|it| Some((it.clone(), read(it)?)));
        self.dates = dates.collect();
    }

    /// Whether an operand is `now`.
    pub fn follows_clock(&self) -> bool {
        self.dates.keys().any(|it| it.eq_ignore_ascii_case("now"))
    }

    /// When a claim's value or period next compares differently with the operand `now`, in
    /// milliseconds since the Unix epoch. It is `None` if that happens only at a midnight, or
    /// never.
    pub fn next_change_ms(&self, value: ClaimValue<'_>, period: Validity) -> Option<u64> {
        let (_, now) = self
            .dates
            .iter()
            .find(|(it, _)| it.eq_ignore_ascii_case("now"))?;
        let second = match self.column == TableColumn::Period {
            true => row_period::next_change_second(period, now)?,
            false => now.next_change_second(Quantity { value, unit: "" })?,
        };
        u64::try_from(second * 1000).ok()
    }

    /// The operand of `<`, `>` and the like, unless it is a bare number or an ISO date.
    pub fn ordering_word(&self) -> Option<&str> {
        let CellTest::Value(ValueTest::Ordered(_, word)) = &self.test else {
            return None;
        };
        (plain_number(word).is_none() && WrittenDate::read(word).is_none()).then_some(word.as_str())
    }

    /// Whether a value is a date or a number, and the operand is a word of another kind.
    pub fn is_mismatched(&self, quantity: Quantity<'_>) -> bool {
        self.ordering_word().is_some_and(|word| {
            let are_dates = self.dates.contains_key(word) && WrittenDate::of(quantity).is_some();
            let is_of_other_kind = match quantity.value {
                ClaimValue::Number(_) => amount(word).is_none(),
                ClaimValue::Text(text) => is_surely_date(text),
                ClaimValue::Boolean(_) | ClaimValue::Reference(_) => false,
            };
            is_of_other_kind && !are_dates
        })
    }

    /// Whether this condition needs [`CellView::is_contested`].
    pub fn asks_for_contests(&self) -> bool {
        self.test == CellTest::Contested
    }

    /// Expands `refers to`, and `=` on the subject column, to match all aliases of a subject.
    pub fn follow_aliases(&mut self, names_of: impl Fn(&Subject) -> Vec<Subject>) {
        if let CellTest::Value(ValueTest::RefersTo(names)) = &mut self.test {
            *names = names.iter().flat_map(names_of).collect();
        } else if let CellTest::Value(ValueTest::OneOf(operands)) = &mut self.test
            && self.column == TableColumn::Subject
        {
            let subjects = Vec::from_iter(operands.iter().flat_map(Subject::new));
            let other_names = subjects
                .iter()
                .flat_map(|it| names_of(it).into_iter().filter(move |name| name != it));
            operands.extend(other_names.map(|it| it.to_string()));
        }
    }
}

/// The disjunction of three-valued logic.
fn any(outcomes: impl Iterator<Item = Option<bool>>) -> Option<bool> {
    let mut known = Some(false);
    for outcome in outcomes {
        match outcome {
            Some(true) => return outcome,
            Some(false) => {}
            None => known = None,
        }
    }
    known
}

/// One value of a cell. Its type says how an operand is read.
struct TestedValue<'a> {
    quantity: Quantity<'a>,
    predicate: &'a str,
    is_exact: bool,
    dates: &'a BTreeMap<String, DateOperand>,
}

impl TestedValue<'_> {
    fn passes(&self, test: &ValueTest) -> Option<bool> {
        match test {
            ValueTest::OneOf(operands) => any(operands.iter().map(|it| self.equals(it))),
            ValueTest::Ordered(wanted, operand) => Some(wanted.contains(&self.order(operand)?)),
            ValueTest::Contains(part) => {
                Some(with_folded_letters(&self.quantity.value.typed()).contains(part))
            }
            ValueTest::RefersTo(names) => {
                let text = self.quantity.value.typed();
                Some(names.iter().any(|name| name.as_str() == text))
            }
        }
    }

    /// Tests a row's period, whose label is this value. An operand that is no date is compared with
    /// the label.
    fn passes_as_period(&self, period: Validity, test: &ValueTest) -> Option<bool> {
        let no_dates = BTreeMap::new();
        let label = TestedValue {
            quantity: self.quantity,
            predicate: self.predicate,
            is_exact: self.is_exact,
            dates: &no_dates,
        };
        let text = self.quantity.value.typed();
        match test {
            ValueTest::OneOf(operands) => any(operands.iter().map(|operand| {
                Some(self.period_equals(period, operand) || label.equals(operand)?)
            })),
            ValueTest::Ordered(wanted, operand) => match self.dates.get(operand) {
                Some(date) => Some(row_period::reaches(period, wanted, date)),
                // `until 2010` would sort after `2015-2020`.
                None if begins_with_year(operand) && text.starts_with(char::is_alphabetic) => None,
                None => label.passes(test),
            },
            ValueTest::Contains(_) | ValueTest::RefersTo(_) => label.passes(test),
        }
    }

    fn period_equals(&self, period: Validity, operand: &str) -> bool {
        let Some(date) = self.dates.get(operand) else {
            return false;
        };
        // `period = 2019-Q1` selects that quarter of a series, and neither its months nor its year.
        let selects_unit = !(is_clock_word(operand) || date.is_instant())
            && row_period::is_calendar_unit(period, &self.quantity.value.typed());
        match selects_unit {
            true => row_period::coincides(period, date),
            false => row_period::reaches(period, &(Ordering::Equal..=Ordering::Equal), date),
        }
    }

    fn equals(&self, operand: &str) -> Option<bool> {
        let value = self.quantity.value;
        let is_equal = || self.order(operand).map(Ordering::is_eq);
        match value {
            ClaimValue::Boolean(_) => Some(value.typed().eq_ignore_ascii_case(operand)),
            ClaimValue::Reference(_) => Some(value == ClaimValue::Reference(operand)),
            ClaimValue::Number(_) if amount(operand).is_some() => is_equal(),
            ClaimValue::Number(_) => Some(self.order_of_years(operand) == Some(Ordering::Equal)),
            ClaimValue::Text(_) if self.is_exact => {
                let is_that_date = WrittenDate::read(operand).is_none()
                    && self.order_of_dates(operand) == Some(Ordering::Equal);
                Some(value == ClaimValue::Text(operand) || is_that_date)
            }
            ClaimValue::Text(_) => {
                let spelt = Quantity {
                    value: ClaimValue::Text(operand),
                    unit: "",
                };
                let is_same = ValueComparison::default().same(self.predicate, self.quantity, spelt);
                Some(is_same || self.order_of_dates(operand) == Some(Ordering::Equal))
            }
        }
    }

    fn order(&self, operand: &str) -> Option<Ordering> {
        let of_years = self.order_of_years(operand);
        if let Some(order) = of_years.or_else(|| self.order_of_dates(operand)) {
            return Some(order);
        }
        match (self.quantity.value, amount(operand)) {
            (ClaimValue::Number(number), Some((wanted, ""))) => number.partial_cmp(&wanted),
            (ClaimValue::Text(text), Some((wanted, ""))) => {
                plain_number(text)?.partial_cmp(&wanted)
            }
            (_, Some((wanted, unit))) => self
                .quantity
                .in_unit(self.predicate, unit)?
                .partial_cmp(&wanted),
            (ClaimValue::Text(_), None) if WrittenDate::read(operand).is_some() => None,
            (ClaimValue::Text(text), None) if !self.sort_as_texts(text, operand) => None,
            (ClaimValue::Text(text), None) => {
                Some(text.to_lowercase().cmp(&operand.to_lowercase()))
            }
            (ClaimValue::Reference(name), None) => Some(name.cmp(operand)),
            (ClaimValue::Number(_) | ClaimValue::Boolean(_), None) => None,
        }
    }

    /// Whether the alphabetical order of two texts means anything. Dates have such an order only if
    /// the year comes first, as in `2019-Q1`.
    fn sort_as_texts(&self, text: &str, operand: &str) -> bool {
        match self.dates.contains_key(operand) {
            true => {
                WrittenDate::read(text).is_none()
                    && begins_with_year(text)
                    && begins_with_year(operand)
            }
            false => !is_surely_date(text),
        }
    }

    /// Compares a year number with the year of a word such as `today`.
    fn order_of_years(&self, operand: &str) -> Option<Ordering> {
        let date = self.dates.get(operand).filter(|_| is_clock_word(operand))?;
        let ClaimValue::Number(year) = self.quantity.value else {
            return None;
        };
        WrittenDate::of(self.quantity)?;
        year.partial_cmp(&date.year()?)
    }

    /// Compares the value with `operand` as dates. A day equals an operand that is its year, but a
    /// year compared with one of its days gives `None`.
    fn order_of_dates(&self, operand: &str) -> Option<Ordering> {
        // Beside a number, `2000 m2` is an area and not February 2000.
        if let Some(date) = self.dates.get(operand)
            && !(self.quantity.value.is_number()
                && begins_with_year(operand)
                && amount(operand).is_some())
        {
            return date.order_of(self.quantity);
        }
        WrittenDate::read(operand).and(WrittenDate::of(self.quantity))?;
        let text = self.quantity.value.typed();
        if let Some(order) = crate::comparison::order_of_instants(&text, operand) {
            return Some(order);
        }
        let shared = text.len().min(operand.len());
        let order = text.get(..shared)?.cmp(operand.get(..shared)?);
        (order.is_ne() || shared == operand.len()).then_some(order)
    }
}

/// Whether a text is an ISO date with at least a month. Four digits may also be a name or a code.
fn is_surely_date(text: &str) -> bool {
    WrittenDate::read(text).is_some_and(|date| date.precision > DatePrecision::Year)
}

/// Whether an operand that was read as a date is a word such as `today`, and not a written date.
fn is_clock_word(operand: &str) -> bool {
    operand.chars().all(char::is_alphabetic)
}

fn begins_with_year(text: &str) -> bool {
    text.get(..4).and_then(WrittenDate::read).is_some()
}

/// Parses an operand as a number and a possibly empty unit.
fn amount(operand: &str) -> Option<(f64, &str)> {
    let with_unit = || {
        let Quantity {
            value: ClaimValue::Number(number),
            unit,
        } = Quantity::parse(operand)?
        else {
            return None;
        };
        Some((number, unit))
    };
    plain_number(operand)
        .map(|number| (number, ""))
        .or_else(with_unit)
}

/// Parses a finite number without a unit. Commas may group thousands.
fn plain_number(text: &str) -> Option<f64> {
    let whole = text.split('.').next()?;
    let is_grouped = whole.split(',').skip(1).all(|group| group.len() == 3);
    let number: f64 = text.trim().replace(',', "").parse().ok()?;
    (is_grouped && number.is_finite()).then_some(number)
}
