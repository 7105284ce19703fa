//! How a table writes numbers and days, as far as its first rows show it beyond doubt.
//!
//! If the first rows leave doubt, a cell with two readings is refused: 1,250 may be a thousand
//! times off.

use crate::heading::snake_case;
use crate::mapping::Mapping;
use crate::marks::split_flag;
use crate::table::Table;
use crate::value::{holds_names, readings};
use dates::{DateOrder, day};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

impl Mapping {
    /// Fills in the decimal mark and the order of dates, where the mapping leaves them open.
    pub fn read_conventions(&mut self, table: &Table) {
        self.decimal_comma = self.decimal_comma.or_else(|| decimal_comma(table));
        self.date_order = self.date_order.or_else(|| date_order(table));
    }

    /// Names the columns that would else be one property, like `Weight (kg)` and `Weight (lb)`.
    pub fn name_columns(&mut self, table: &Table) {
        let mut by_predicate = BTreeMap::<_, BTreeMap<_, Vec<_>>>::new();
        // A rule would make a property of the column that names the subject.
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
            // `Price ($)` and `Price (€)` have the same words, too.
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

/// The texts of the first rows, but for versions and the like.
fn texts(table: &Table) -> impl Iterator<Item = &str> {
    let cells = table.first.iter().flat_map(|row| &row.cells);
    let cells = cells.filter(|(column, _)| !holds_names(column));
    cells.filter_map(|(_, value)| value.as_str())
}

fn decimal_comma(table: &Table) -> Option<bool> {
    let mut has_point = false;
    let mut has_comma = false;
    let mut has_open_comma = false;
    for text in texts(table) {
        let text = split_flag(text).map_or(text, |(number, _)| number);
        match readings(text) {
            [Some(_), None] => has_point |= text.contains(['.', ',']),
            [None, Some(_)] => has_comma = true,
            [Some(_), Some(_)] => has_open_comma |= text.contains(','),
            [None, None] => {}
        }
    }
    match (has_point, has_comma, table.separator) {
        (true, false, _) => Some(false),
        // Spreadsheets part cells by semicolons where the comma is taken. Elsewhere 1,2 may be a
        // list.
        (false, true, Some(b';')) => Some(true),
        (_, true, _) | (_, _, Some(b';')) => None,
        // Where commas part the cells, the point is left for numbers. Elsewhere whole numbers show
        // nothing, and neither does 12.000.
        (false, false, separator) => (separator == Some(b',') && !has_open_comma).then_some(false),
    }
}

fn date_order(table: &Table) -> Option<DateOrder> {
    let shows = |order, other| {
        texts(table)
            .any(|text| day(text, Some(order)).is_some() && day(text, Some(other)).is_none())
    };
    match (
        shows(DateOrder::Dmy, DateOrder::Mdy),
        shows(DateOrder::Mdy, DateOrder::Dmy),
    ) {
        (true, false) => Some(DateOrder::Dmy),
        (false, true) => Some(DateOrder::Mdy),
        (true, true) | (false, false) => None,
    }
}
