//! Detects a table's decimal mark and date order, where its cells leave no doubt.
//!
//! The first rows decide. If they have an ambiguous cell, all rows that were read ahead are
//! checked. If that does not settle it, the cell is refused: 1,250 could be off by a factor
//! of 1000.

use crate::heading::snake_case;
use crate::mapping::Mapping;
use crate::marks::split_flag;
use crate::table::{Row, Table};
use crate::value::{holds_names, readings};
use dates::{DateOrder, ReadDay, day};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

impl Mapping {
    /// Fills in the decimal mark and the order of dates, where the mapping leaves them open.
    pub fn read_conventions(&mut self, table: &Table) {
        let first = || table.first.iter().flat_map(texts);
        let all = || {
            table
                .scan()
                .flat_map(|row| Vec::from_iter(texts(&row).map(str::to_owned)))
        };
        let has_two_numbers = |text| matches!(readings(text), [Some(one), Some(two)] if one != two);
        let has_two_days = |text| matches!(day(text, None), Some(ReadDay::Either(..)));
        self.decimal_comma = (self.decimal_comma)
            .or_else(|| decimal_comma(first(), table.separator))
            .or_else(|| {
                first()
                    .any(has_two_numbers)
                    .then(|| decimal_comma(all(), table.separator))?
            });
        self.date_order = (self.date_order)
            .or_else(|| date_order(first()))
            .or_else(|| first().any(has_two_days).then(|| date_order(all()))?);
    }

    /// Gives distinct predicates to columns that would otherwise share one, like `Weight (kg)` and
    /// `Weight (lb)`.
    pub fn name_columns(&mut self, table: &Table) {
        let mut by_predicate = BTreeMap::<_, BTreeMap<_, Vec<_>>>::new();
        // Adding a rule for the subject's column would turn it into a predicate.
        let is_free = |column: &&Arc<str>| {
            let is_taken = self.uses(column) || self.value.as_deref() == Some(&***column);
            self.columns.contains_key(&***column) || !is_taken
        };
        for column in table.columns.iter().filter(is_free) {
            let heading = self.heading(column);
            if !heading.is_bare_period() {
                let names = by_predicate.entry(heading.predicate).or_default();
                names.entry(heading.rest).or_default().push(column);
            }
        }
        for alike in by_predicate.into_values().filter(|alike| alike.len() > 1) {
            // `Price ($)` and `Price (€)` collide even in snake case, so they keep their full
            // names.
            let words: BTreeSet<_> = alike.keys().map(|name| snake_case(name)).collect();
            let has_words = words.len() == alike.len();
            for (name, columns) in alike {
                let predicate = if has_words { snake_case(&name) } else { name };
                for column in columns {
                    if self.rule(column, &table.columns).predicate.is_none() {
                        let rule = self.columns.entry(column.to_string()).or_default();
                        rule.predicate = Some(predicate.clone());
                    }
                }
            }
        }
    }
}

/// The text cells of a row, except in columns of identifiers such as versions.
fn texts(row: &Row) -> impl Iterator<Item = &str> {
    let cells = row.cells.iter();
    let cells = cells.filter(|(column, _)| !holds_names(column));
    cells.filter_map(|(_, value)| value.as_str())
}

fn decimal_comma(
    texts: impl Iterator<Item = impl AsRef<str>>,
    separator: Option<u8>,
) -> Option<bool> {
    let mut has_point = false;
    let mut has_comma = false;
    let mut has_open_comma = false;
    for text in texts {
        let text = text.as_ref();
        let text = split_flag(text).map_or(text, |(number, _)| number);
        match readings(text) {
            [Some(_), None] => has_point |= text.contains(['.', ',']),
            [None, Some(_)] => has_comma = true,
            [Some(_), Some(_)] => has_open_comma |= text.contains(','),
            [None, None] => {}
        }
    }
    match (has_point, has_comma, separator) {
        (true, false, _) => Some(false),
        // Spreadsheets separate cells by semicolons if the comma is the decimal mark. Otherwise 1,2
        // may be a list.
        (false, true, Some(b';')) => Some(true),
        (_, true, _) | (_, _, Some(b';')) => None,
        // A comma-separated file implies a decimal point. With other separators, neither whole
        // numbers nor 12.000 reveal the mark.
        (false, false, separator) => (separator == Some(b',') && !has_open_comma).then_some(false),
    }
}

fn date_order(texts: impl Iterator<Item = impl AsRef<str>>) -> Option<DateOrder> {
    let mut shows_dmy = false;
    let mut shows_mdy = false;
    for text in texts {
        let is_day = |order| day(text.as_ref(), Some(order)).is_some();
        let [is_dmy, is_mdy] = [DateOrder::Dmy, DateOrder::Mdy].map(is_day);
        shows_dmy |= is_dmy && !is_mdy;
        shows_mdy |= is_mdy && !is_dmy;
    }
    match (shows_dmy, shows_mdy) {
        (true, false) => Some(DateOrder::Dmy),
        (false, true) => Some(DateOrder::Mdy),
        (true, true) | (false, false) => None,
    }
}
