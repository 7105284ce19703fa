//! Whether a cell meets a condition.
//!
//! A list meets it if one of its values does, and the negation if none does. As in SQL, an empty
//! cell meets no comparison, negated or not.

use super::{CellView, TableColumn, ValueFingerprint};
use crate::comparison::{Quantity, ValueComparison, WrittenDate, with_folded_letters};
use crate::lens::ClaimValue;
use crate::record::Subject;
use std::cmp::Ordering;
use std::collections::BTreeSet;
use std::ops::RangeInclusive;

/// A condition on one column.
#[derive(Clone, Debug, PartialEq)]
pub struct ColumnCondition {
    /// The column to test.
    pub column: TableColumn,
    pub(super) test: CellTest,
    pub(super) is_negated: bool,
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
                    TestedValue {
                        quantity,
                        predicate,
                        is_exact: cell.is_exact,
                    }
                    .passes(test)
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
        }
        Some(all)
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

    fn equals(&self, operand: &str) -> Option<bool> {
        let value = self.quantity.value;
        let is_equal = || self.order(operand).map(Ordering::is_eq);
        match value {
            ClaimValue::Boolean(_) => Some(value.typed().eq_ignore_ascii_case(operand)),
            ClaimValue::Reference(_) => Some(value == ClaimValue::Reference(operand)),
            ClaimValue::Number(_) if amount(operand).is_some() => is_equal(),
            ClaimValue::Number(_) => Some(false),
            ClaimValue::Text(_) if self.is_exact => Some(value == ClaimValue::Text(operand)),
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
        if let Some(order) = self.order_of_dates(operand) {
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
            (ClaimValue::Text(text), None) => {
                Some(text.to_lowercase().cmp(&operand.to_lowercase()))
            }
            (ClaimValue::Reference(name), None) => Some(name.cmp(operand)),
            (ClaimValue::Number(_) | ClaimValue::Boolean(_), None) => None,
        }
    }

    /// Compares the value with `operand` as dates. A day equals an operand that is its year, but a
    /// year compared with one of its days gives `None`.
    fn order_of_dates(&self, operand: &str) -> Option<Ordering> {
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
