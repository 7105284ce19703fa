//! Maps a table as one of several that are merged: it is one source, each of its rows has a subject
//! of its own, and every column is claimed.

use crate::column_survey::{ClaimedColumn, PREDICATES_SURVEYED_MAX, PredicateOrigin};
use crate::guess::constant;
use crate::heading::snake_case;
use crate::mapping::{ColumnRule, Mapping, MappingFault, PeriodRule};
use crate::pattern::matches;
use crate::plan::{ColumnRole, TablePlan};
use crate::table::{Table, is_same_name};
use crate::template::{Template, cell, plain};
use crate::unique_key::{series_dimensions, unique_key};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// How dumps of PostgreSQL and MySQL mark a missing value.
pub const DUMPED_NULL: &str = r"\N";

/// The parts from which a merge builds the subjects of a table's rows.
#[derive(Clone, Copy, Debug)]
pub struct RowNaming<'a> {
    /// The prefix of all subjects.
    pub prefix: &'a str,
    /// The name of the table's source.
    pub source: &'a str,
    /// The names that the tables have for the columns of their shared key; empty if they share
    /// none. A table's key consists of those that it has.
    pub shared_key: &'a [String],
    /// The columns of the shared key in each earlier table that has it.
    pub earlier_keys: &'a [Vec<&'a str>],
    /// Whether a shared key is a [strict](Mapping::strict_key) one.
    pub is_key_strict: bool,
    /// The name by which another table refers to this table's column `id`, like `customer_id`.
    pub id_name: Option<&'a str>,
}

impl Table {
    /// Adds the columns that first appear after the sample, in rows that were read ahead.
    pub fn add_late_columns(&mut self) {
        let mut known = BTreeSet::from_iter(self.columns.iter().cloned());
        // In a delimited file, the header already lists every column.
        let rows = self.later().take_while(|_| self.separator.is_none());
        let names = rows.flat_map(|row| row.cells).map(|(name, _)| name);
        let late = names.filter(|name| known.insert(Arc::clone(name)));
        let late = Vec::from_iter(late.take(PREDICATES_SURVEYED_MAX));
        self.columns.extend(late);
    }

    /// The texts of a column's cells that are not empty, in the rows that were read ahead.
    pub fn texts(&self, column: &str) -> impl Iterator<Item = String> {
        self.scan().filter_map(|row| cell(&row, column).map(plain))
    }

    /// Whether a name or a pattern matches one of the table's columns.
    pub(crate) fn has_column(&self, name: &str) -> bool {
        let mut columns = self.columns.iter();
        columns.any(|it| is_same_name(name, it) || matches(name, it))
    }
}

impl Mapping {
    /// Guesses the mapping for a table that is one source of a merge. If no column identifies the
    /// rows, the subject is only a prefix.
    ///
    /// # Errors
    ///
    /// [`MappingFault::Unusable`] if no subject can be made.
    pub fn guess_for_merge(table: &Table, naming: RowNaming<'_>) -> Result<Self, MappingFault> {
        let RowNaming {
            prefix,
            source,
            shared_key,
            earlier_keys,
            is_key_strict,
            id_name,
        } = naming;
        let mut mapping = Self::guess_with_period(table, source);
        mapping.guess_measure(table, source);
        if table
            .scan()
            .any(|row| row.cells.iter().any(|(_, it)| it == DUMPED_NULL))
        {
            mapping.missing.push(DUMPED_NULL.to_owned());
        }
        for named in (mapping.named_units(table).into_iter()).filter(|it| it.has_numbers) {
            mapping.columns.entry(named.column).or_default().unit = Some(named.unit);
        }
        let column = |name: &str| table.columns.iter().find(|it| is_same_name(it, name));
        let mut shared = Vec::new();
        for column in shared_key.iter().filter_map(|it| column(it)) {
            shared.extend((!shared.contains(&&**column)).then_some(&**column));
        }
        let is_shared = !shared.is_empty();
        let guessed = mapping.subject.clone();
        let mut key = match is_shared {
            true => aligned(shared, earlier_keys),
            false => guessed.columns().collect(),
        };
        if !mapping.has_row_for_each_thing() {
            match series_dimensions(&mapping, table, &key) {
                Some(more) if more.is_empty() || !is_shared => key.extend(more),
                // The rows are events, such as orders, and their year is a column like the others.
                _ if mapping.predicate.is_none() => mapping.period = Some(PeriodRule::None),
                _ => {}
            }
        }
        let is_series = !mapping.has_row_for_each_thing();
        if !is_shared && !is_series {
            key = unique_key(&mapping, table);
        }
        mapping.strict_key = is_shared && is_key_strict;
        let own = match is_shared {
            true => String::new(),
            false => format!("{source}/"),
        };
        let cells = Vec::from_iter(key.iter().map(|column| format!("{{{column}}}")));
        mapping.subject = Template::parse(&format!("{prefix}{own}{}", cells.join("/")))
            .ok_or_else(|| {
                MappingFault::Unusable("a brace in the prefix is not closed".to_owned())
            })?;
        let has_gaps = || table.scan().any(|row| mapping.subject.fill(&row).is_none());
        mapping.partial_subject = !is_shared && !is_series && (key.len() > 1 || has_gaps());
        // Add rules so that the subject's columns are claimed too, unless each row is one claim.
        let (is_long, is_dated) = (mapping.value.is_some(), mapping.row_period().is_some());
        let first_key = earlier_keys.first().unwrap_or(&key);
        for (place, column) in key.iter().copied().enumerate().filter(|_| !is_long) {
            let name = match key.len() {
                1 => shared_key.first().map(String::as_str),
                _ => first_key.get(place).copied(),
            };
            let name = name.filter(|_| is_shared);
            let rule = mapping.columns.entry(column.to_owned()).or_default();
            rule.predicate = name.or(is_series.then_some(column)).map(snake_case);
            rule.undated = is_dated;
        }
        if let Some((id, name)) = column("id").zip(id_name).filter(|_| !is_series) {
            mapping.columns.entry(id.to_string()).or_default().predicate = Some(snake_case(name));
        }
        mapping.name_columns(table);
        // In a table with a column per year, the other columns describe the subject if it has only
        // one row.
        let notes = mapping.note_columns(table);
        let has_one_measure = mapping
            .predicate
            .as_ref()
            .is_some_and(|it| it.columns().next().is_none());
        if !is_long
            && has_one_measure
            && !notes.is_empty()
            && mapping.try_subject(table, source).repeated.is_none()
        {
            for column in notes {
                let mut predicate = mapping.heading(&column).predicate;
                if mapping.predicate == Some(constant(&predicate)) {
                    predicate.push_str("_column");
                }
                mapping
                    .columns
                    .entry(column)
                    .or_default()
                    .predicate
                    .get_or_insert(predicate);
            }
        }
        Ok(mapping)
    }

    /// Whether each row describes a thing of its own, rather than one period or one value of it.
    pub fn has_row_for_each_thing(&self) -> bool {
        self.predicate.is_none() && self.row_period().is_none()
    }

    fn guess_with_period(table: &Table, source: &str) -> Self {
        let mut mapping = Self::guess(table, source);
        mapping.source = constant(source);
        mapping.date = mapping.date.filter(|_| mapping.value.is_some());
        mapping.guess_period(table);
        mapping
    }

    /// Refuses a table that has gained row periods since the mapping was made, if values of
    /// different periods would be conflated.
    pub(crate) fn must_know_periods(&self, table: &Table) -> Result<(), MappingFault> {
        let source = self.source.as_str();
        if self.period.is_some()
            || self.value.is_none() && self.try_subject(table, source).repeated.is_none()
        {
            return Ok(());
        }
        let guessed = Self::guess_with_period(table, source);
        let unused = guessed
            .row_period()
            .filter(|it| !it.columns().all(|name| self.uses(name)));
        unused.map_or(Ok(()), |period| {
            Err(MappingFault::Unusable(format!(
                "its rows have periods, and the plan has none: add period = {:?} to its [[file]], \
                 or period = \"none\" to have their values side by side",
                period.as_str()
            )))
        })
    }

    /// Checks that a table has not gained a unit column since the mapping assigned fixed units.
    ///
    /// # Errors
    ///
    /// [`MappingFault::Unusable`] if it has; the message says how to update the plan.
    pub fn must_know_units(&self, table: &Table) -> Result<(), MappingFault> {
        let planned = self.fitted_to(table);
        let mut guessed = planned.clone();
        let rules = guessed
            .columns
            .values_mut()
            .chain(guessed.predicates.values_mut());
        for rule in rules {
            rule.unit.take_if(|it| it.columns().next().is_none());
        }
        if guessed == planned {
            return Ok(());
        }
        guessed.guess_measure(table, self.source.as_str());
        let has_cells = |name: &str| table.scan().any(|row| cell(&row, name).is_some());
        let new = guessed
            .used()
            .find(|name| !planned.uses(name) && has_cells(name));
        new.map_or(Ok(()), |name| {
            Err(MappingFault::Unusable(format!(
                "`{name}` has units, but the plan sets fixed ones: put unit = \"{{{name}}}\" in \
                 their place, or give that column a line with skip = true"
            )))
        })
    }

    /// The columns that are only kept in the `meta` of claims.
    pub fn note_columns(&self, table: &Table) -> Vec<String> {
        let Ok(mut plan) = TablePlan::new(self.clone(), &table.columns) else {
            return Vec::new();
        };
        let notes = table
            .columns
            .iter()
            .filter(|it| matches!(*plan.role(it), ColumnRole::Note(_)));
        notes.map(ToString::to_string).collect()
    }

    /// Adapts the mapping to one table, such as one file of a folder: uses the table's spelling of
    /// column names, and drops the rules for missing columns. A rule that skips a missing column
    /// stays and causes a refusal, since the column may have been renamed.
    #[must_use]
    pub fn fitted_to(&self, table: &Table) -> Self {
        let mut mapping = self.clone();
        mapping
            .columns
            .retain(|name, rule| rule.skip || table.has_column(name));
        mapping.respell(&table.columns);
        mapping
    }

    /// Finds columns for new periods, like `GDP 2027`, and pairs each with the rule that the other
    /// periods share.
    pub fn rules_of_new_periods<'c>(
        &self,
        claimed: &'c [ClaimedColumn],
    ) -> Vec<(&'c str, ColumnRule)> {
        let mut series = BTreeMap::<_, Vec<_>>::new();
        let in_header = claimed
            .iter()
            .filter(|it| it.origin != PredicateOrigin::Rows);
        for column in in_header.flat_map(|it| &it.names) {
            let heading = self.heading(column);
            if heading.period.is_some() {
                series
                    .entry(heading.rest)
                    .or_default()
                    .push(column.as_str());
            }
        }
        let mut found = Vec::new();
        for mut columns in series.into_values() {
            let rules = Vec::from_iter(columns.iter().filter_map(|it| self.columns.get(*it)));
            columns.retain(|it| !self.columns.contains_key(*it));
            // Do not extend a unit or a factor that the user set for only a few periods.
            if let Some(rule) = rules
                .iter()
                .copied()
                .cloned()
                .reduce(ColumnRule::shared_with)
                && rule != ColumnRule::default()
                && (rule.predicate.is_some() || rules.len() > columns.len())
            {
                found.extend(columns.into_iter().map(|column| (column, rule.clone())));
            }
        }
        found
    }

    /// Removes empty separators. In a merge plan they mean that a column has no lists, but an
    /// import would split its cells into letters.
    #[must_use]
    pub fn without_empty_separators(mut self) -> Self {
        for rule in self
            .columns
            .values_mut()
            .chain(self.predicates.values_mut())
        {
            rule.separator.take_if(|it| it.is_empty());
        }
        self
    }
}

/// Orders the columns of a shared key. A name that an earlier key has gets the same place, and the
/// other names fill the remaining places in their order.
fn aligned<'t>(columns: Vec<&'t str>, earlier_keys: &[Vec<&str>]) -> Vec<&'t str> {
    let mut key = Vec::new();
    let mut placed = Vec::new();
    for column in columns {
        let mut earlier = earlier_keys.iter();
        match earlier.find_map(|names| names.iter().position(|it| is_same_name(it, column))) {
            Some(place) => placed.push((place, column)),
            None => key.push(column),
        }
    }
    placed.sort_unstable();
    for (place, column) in placed {
        key.insert(place.min(key.len()), column);
    }
    key
}
