//! Warns if the first rows suggest that a mapping conflates distinct values or misreads them.

use super::{PREDICATE_BYTES_MAX, RowMapper, context};
use crate::guess::COLUMNS_EXAMINED_MAX;
use crate::plan::ColumnRole;
use crate::table::{Row, Table, some_of};
use crate::template::{cell, plain};
use serde_json::Value;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Maximum warnings about columns with unrecognised number or date formats.
const SPELLINGS_MAX: usize = 5;
/// Maximum characters of a long column name in a warning.
const NAME_CHARS_MAX: usize = 40;

impl RowMapper {
    /// Returns warnings about the mapping. Consumes the mapper, since mapping the first rows
    /// changes its counts.
    pub fn doubts(mut self, table: &Table) -> Vec<String> {
        let mut doubts = self.doubts_about_columns(table);
        doubts.extend(self.repeated_question(table));
        doubts
    }

    /// The warnings that hold whichever subjects the rows get.
    pub fn doubts_about_columns(&mut self, table: &Table) -> Vec<String> {
        let doubts = [
            self.unfit_names(table),
            self.merged_columns(table),
            self.units_in_texts(table),
        ];
        let kinds = self.kinds.iter();
        let spellings = kinds.filter_map(|(predicate, kinds)| kinds.odd_spelling(predicate));
        (doubts.into_iter().flatten())
            .chain(spellings.take(SPELLINGS_MAX))
            .collect()
    }

    /// Warns of columns whose names give an empty or too long predicate.
    fn unfit_names(&mut self, table: &Table) -> Option<String> {
        let mut names = Vec::new();
        for name in &table.columns {
            if let ColumnRole::Values(column) = &*self.plan.role(name)
                && let Some(predicate) = &column.predicate
                && !(1..=PREDICATE_BYTES_MAX).contains(&predicate.len())
            {
                let start: String = name.chars().take(NAME_CHARS_MAX).collect();
                let rest = if start.len() < name.len() { "*" } else { "" };
                names.push(format!("`{start}{rest}`"));
            }
        }
        let names: Vec<_> = names.iter().map(String::as_str).collect();
        (!names.is_empty()).then(|| {
            format!(
                "a predicate has 1 to {PREDICATE_BYTES_MAX} bytes, so the values of these columns \
                 are refused until --column gives them another name: {}",
                some_of(&names)
            )
        })
    }

    /// Warns if several numeric columns map to the same predicate and period.
    fn merged_columns(&mut self, table: &Table) -> Option<String> {
        let mut by_predicate = BTreeMap::<_, Vec<&str>>::new();
        for name in &table.columns {
            if let ColumnRole::Values(column) = &*self.plan.role(name)
                && let Some(predicate) = &column.predicate
                && self
                    .kinds
                    .get(predicate)
                    .is_some_and(|kinds| kinds.known.are_numbers())
            {
                let key = (predicate.clone(), column.heading.period.clone());
                by_predicate.entry(key).or_default().push(name);
            }
        }
        let ((predicate, _), names) = by_predicate.into_iter().find(|(_, all)| all.len() > 1)?;
        let names: Vec<_> = names.iter().map(|name| format!("`{name}`")).collect();
        let names: Vec<_> = names.iter().map(String::as_str).collect();
        Some(format!(
            "several columns become {predicate}, and their numbers will be stored as multiple \
             values: {}; --only chooses one",
            some_of(&names)
        ))
    }

    /// Warns of a text column whose first values are all numbers with units.
    fn units_in_texts(&mut self, table: &Table) -> Option<String> {
        let row = table.sample().next()?;
        let of_row = self.plan.row_predicate(row);
        table.columns.iter().find_map(|name| {
            let ColumnRole::Values(column) = &*self.plan.role_in_row(name, &of_row) else {
                return None;
            };
            let predicate = column.predicate.as_ref().unwrap_or(&of_row.predicate);
            let context = context((&self.plan.mapping, self.is_unit), row, column, predicate);
            let kinds = &self.kinds.get(predicate)?.known;
            let has_units = (kinds.examples.iter()).all(|text| context.quantity(text).is_some());
            let example = (kinds.examples.first()).filter(|_| has_units && kinds.are_texts())?;
            Some(format!(
                "`{name}` has numbers with units, like {example:?}, which stay text; --scale \
                 '{name}=1' reads them as numbers and converts them"
            ))
        })
    }

    /// Warns if two rows give one question different numbers for the same time.
    fn repeated_question(&mut self, table: &Table) -> Option<String> {
        let mapping = &self.plan.mapping;
        // A list of claims may well have several on one question.
        if table.has_claims() || mapping.value.is_some() && mapping.row_period().is_none() {
            return None;
        }
        let mut seen = BTreeMap::<_, (&Row, Value)>::new();
        for row in table.sample() {
            for claim in self.claims(row).unwrap_or_default() {
                let field = |name| claim.get(name).map(plain).unwrap_or_default();
                let value = claim.pointer("/object/value").filter(|one| one.is_number());
                let Some(value) = value else { continue };
                let question = [
                    "subject",
                    "predicate",
                    "source",
                    "published",
                    "valid_from",
                    "valid_to",
                ];
                let (first, known) = seen
                    .entry(question.map(field))
                    .or_insert((row, value.clone()));
                if first.place != row.place && known != value {
                    return Some(format!(
                        "several rows give {} of {}, first in lines {} and {}, and their numbers \
                         will be stored as multiple values. The rows differ in {}; --where \
                         chooses rows, and --period, --subject or --predicate can tell them apart",
                        field("predicate"),
                        field("subject"),
                        first.place,
                        row.place,
                        differences(&table.columns, [first, row])
                    ));
                }
            }
        }
        None
    }
}

fn differences(columns: &[Arc<str>], [one, other]: [&Row; 2]) -> String {
    let names = columns
        .iter()
        .take(COLUMNS_EXAMINED_MAX)
        .map(|name| &**name);
    let names: Vec<_> = names
        .filter(|name| cell(one, name) != cell(other, name))
        .collect();
    some_of(&names)
}
