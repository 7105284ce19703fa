//! Conditions that filter rows: `Type=Country/Area`, `Year>=2000`, `Name!=*total*`.

use crate::mapping::MappingFault;
use crate::pattern::matches;
use crate::table::{Row, spelled};
use crate::template::{cell, plain};
use crate::value::{CellStyle, any_number};
use dates::{PeriodStyle, period};
use std::cmp::Ordering;
use std::sync::Arc;

const OPERATORS: [(&str, FilterTest); 7] = [
    ("!=", FilterTest::Differs),
    ("==", FilterTest::Equals),
    ("<=", FilterTest::Order(Ordering::is_le)),
    (">=", FilterTest::Order(Ordering::is_ge)),
    ("=", FilterTest::Equals),
    ("<", FilterTest::Order(Ordering::is_lt)),
    (">", FilterTest::Order(Ordering::is_gt)),
];

/// All conditions on the rows of a table.
#[derive(Clone, Debug)]
pub(crate) struct RowFilter {
    /// A row must meet one condition of each group. All `=` conditions on one column form one
    /// group.
    groups: Vec<Vec<RowCondition>>,
    style: CellStyle,
}

#[derive(Clone, Debug)]
struct RowCondition {
    column: String,
    test: FilterTest,
    operand: String,
    number: Option<f64>,
}

#[derive(Clone, Copy, Debug)]
enum FilterTest {
    Equals,
    Differs,
    Order(fn(Ordering) -> bool),
}

impl RowFilter {
    /// Parses the conditions against `columns`, since a column name may itself contain an operator.
    pub(crate) fn new(
        conditions: &[String],
        columns: &[Arc<str>],
        style: CellStyle,
    ) -> Result<Self, MappingFault> {
        let mut groups = Vec::<Vec<RowCondition>>::new();
        for text in conditions {
            let condition = RowCondition::parse(text, columns, style)?;
            let is_choice = |one: &RowCondition| matches!(one.test, FilterTest::Equals);
            let is_beside = |one: &RowCondition| {
                is_choice(one) && is_choice(&condition) && one.column == condition.column
            };
            match groups.iter_mut().find(|group| group.iter().any(is_beside)) {
                Some(group) => group.push(condition),
                None => groups.push(vec![condition]),
            }
        }
        Ok(Self { groups, style })
    }

    /// Whether a row passes the filter.
    pub(crate) fn keeps(&self, row: &Row) -> bool {
        let is_met = |condition: &RowCondition| condition.is_met(row, self.style);
        self.groups.iter().all(|group| group.iter().any(is_met))
    }
}

impl RowCondition {
    fn parse(text: &str, columns: &[Arc<str>], style: CellStyle) -> Result<Self, MappingFault> {
        let mut readings = text.char_indices().filter_map(|(at, _)| {
            let (column, rest) = text.split_at_checked(at)?;
            let mut operators = OPERATORS.iter();
            operators.find_map(|(sign, test)| {
                Some((
                    spelled(column.trim(), columns),
                    *test,
                    rest.strip_prefix(sign)?.trim(),
                ))
            })
        });
        let Some((first, ..)) = readings.clone().next() else {
            return Err(MappingFault::Unusable(format!(
                "--where {text:?} has no comparison operator; expected COLUMN=TEXT, or one of != \
                 < <= > >="
            )));
        };
        let known = readings.find(|(name, ..)| columns.iter().any(|column| &**column == *name));
        let (column, test, operand) = known.ok_or(MappingFault::NoColumn(first.to_owned()))?;
        // On the command line, people type a decimal point, whichever mark the table uses.
        let typed = CellStyle {
            decimal_comma: Some(false),
            ..style
        };
        Ok(Self {
            column: column.to_owned(),
            test,
            operand: operand.to_owned(),
            number: any_number(operand, typed).or_else(|| any_number(operand, style)),
        })
    }

    fn is_met(&self, row: &Row, style: CellStyle) -> bool {
        let cell = cell(row, &self.column);
        let text = cell.map(plain).unwrap_or_default();
        let by_number = || {
            let wanted = self.number?;
            let number = cell?.as_f64().or_else(|| any_number(&text, style))?;
            number.partial_cmp(&wanted)
        };
        let is_equal = || matches(&self.operand, &text) || by_number() == Some(Ordering::Equal);
        match self.test {
            FilterTest::Equals => is_equal(),
            FilterTest::Differs => !is_equal(),
            FilterTest::Order(holds) => {
                let order = by_number().or_else(|| self.order_of(&text, style));
                order.is_some_and(holds)
            }
        }
    }

    /// Compares a non-numeric cell with the operand, as periods or as texts. A period that starts
    /// within the operand's counts as equal. `None` if the cell is empty or not comparable.
    fn order_of(&self, text: &str, style: CellStyle) -> Option<Ordering> {
        let style = PeriodStyle {
            order: style.order,
            ..PeriodStyle::default()
        };
        let Some(wanted) = period(&self.operand, style) else {
            let is_text = self.number.is_none() && !text.is_empty();
            return is_text.then(|| text.cmp(&self.operand));
        };
        let day = || period(text.split(['T', ' ']).next()?, style);
        let start = period(text, style).or_else(day)?.start;
        Some(match (wanted.start..wanted.end).contains(&start) {
            true => Ordering::Equal,
            false => start.cmp(&wanted.start),
        })
    }
}
