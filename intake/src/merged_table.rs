//! Maps a table as one of several that are merged: it is one source, each of its rows has a subject
//! of its own, and every column is claimed.

use crate::guess::constant;
use crate::heading::snake_case;
use crate::mapping::{ColumnRule, Mapping, MappingFault};
use crate::pattern::matches;
use crate::plan::{ColumnRole, TablePlan};
use crate::table::{Table, is_same_name};
use crate::template::Template;
use crate::unique_key::unique_key;
use std::collections::BTreeMap;

/// How dumps of PostgreSQL and MySQL mark a missing value.
pub const DUMPED_NULL: &str = r"\N";

/// What the subjects of a table's rows are made of.
#[derive(Clone, Copy, Debug)]
pub struct RowNaming<'a> {
    /// What all subjects begin with.
    pub prefix: &'a str,
    /// The name of the table's source.
    pub source: &'a str,
    /// The names that tables have for a key that they share, if they do.
    pub shared_key: &'a [String],
}

/// A predicate that a mapping names, unlike those that rows name.
#[derive(Clone, Debug)]
pub struct ClaimedColumn {
    /// The predicate.
    pub predicate: String,
    /// The columns with its values, one for each period.
    pub columns: Vec<String>,
    /// What the mapping says of the first of them, by its name or by patterns.
    pub rule: ColumnRule,
    /// Whether it is the mapping's own `predicate`.
    pub is_measure: bool,
}

impl Mapping {
    /// What a table seems to mean, as a source of a merge.
    ///
    /// # Errors
    ///
    /// [`MappingFault::Unusable`] if no subject can be made.
    pub fn guess_for_merge(table: &Table, naming: RowNaming<'_>) -> Result<Self, MappingFault> {
        let RowNaming {
            prefix,
            source,
            shared_key,
        } = naming;
        let mut mapping = Self::guess(table, source);
        mapping.source = constant(source);
        mapping.date = mapping.date.filter(|_| mapping.value.is_some());
        mapping.guess_period(table);
        mapping.guess_measure(table, source);
        if table
            .scan()
            .any(|row| row.cells.iter().any(|(_, it)| it == DUMPED_NULL))
        {
            mapping.missing.push(DUMPED_NULL.to_owned());
        }
        for named in mapping.named_units(table) {
            mapping.columns.entry(named.column).or_default().unit = Some(named.unit);
        }
        let is_series = mapping.predicate.is_some() || mapping.row_period().is_some();
        let column = |name: &String| table.columns.iter().find(|it| is_same_name(it, name));
        let shared = shared_key.iter().find_map(column);
        let guessed = mapping.subject.clone();
        let key = match shared {
            Some(column) => vec![&**column],
            None if is_series => guessed.columns().collect(),
            None => unique_key(&mapping, table),
        };
        let own = shared.map_or_else(|| format!("{source}/"), |_| String::new());
        let cells = Vec::from_iter(key.iter().map(|column| format!("{{{column}}}")));
        mapping.subject = Template::parse(&format!("{prefix}{own}{}", cells.join("/")))
            .filter(|_| !key.is_empty())
            .ok_or_else(|| MappingFault::Unusable("no column can name its rows".to_owned()))?;
        let has_gaps = || table.scan().any(|row| mapping.subject.fill(&row).is_none());
        mapping.partial_subject = shared.is_none() && !is_series && (key.len() > 1 || has_gaps());
        // A column of the subject is claimed if it has a rule, unless each row is one claim.
        let (is_long, is_dated) = (mapping.value.is_some(), mapping.row_period().is_some());
        for column in key.into_iter().filter(|_| !is_long) {
            let name = shared.and(shared_key.first()).map(String::as_str);
            let rule = mapping.columns.entry(column.to_owned()).or_default();
            rule.predicate = name.or(is_series.then_some(column)).map(snake_case);
            rule.undated = is_dated;
        }
        mapping.name_columns(table);
        // Beside columns of years, the others describe the subject if it has only one row.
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
                let predicate = mapping.heading(&column).predicate;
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

    /// Drops the rules of columns that a table lacks, as one file of a folder may. That of a
    /// skipped column stays and refuses the table, which may have it under another name.
    pub fn forget_absent_columns(&mut self, table: &Table) {
        let is_present = |name: &str| {
            table
                .columns
                .iter()
                .any(|it| is_same_name(name, it) || matches(name, it))
        };
        self.columns
            .retain(|name, rule| rule.skip || is_present(name));
    }

    /// In the order of the table.
    ///
    /// # Errors
    ///
    /// Why it does not fit the table.
    pub fn claimed_columns(&self, table: &Table) -> Result<Vec<ClaimedColumn>, MappingFault> {
        let mut plan = TablePlan::new(self.clone(), &table.columns)?;
        let measure = self
            .predicate
            .as_ref()
            .filter(|it| it.columns().next().is_none());
        let mut claimed = BTreeMap::new();
        for (place, column) in table.columns.iter().enumerate() {
            if let ColumnRole::Values(values) = &*plan.role(column)
                && let Some(predicate) = values
                    .predicate
                    .as_deref()
                    .or(measure.map(Template::as_str))
            {
                let first = ClaimedColumn {
                    predicate: predicate.to_owned(),
                    columns: Vec::new(),
                    rule: values.rule.clone(),
                    is_measure: values.predicate.is_none(),
                };
                let (_, of_predicate) = claimed
                    .entry(predicate.to_owned())
                    .or_insert((place, first));
                of_predicate.columns.push(column.to_string());
            }
        }
        Ok(BTreeMap::from_iter(claimed.into_values())
            .into_values()
            .collect())
    }

    /// The columns of further periods, like `GDP 2027`, each with the rule that those of the other
    /// periods share.
    pub fn rules_of_new_periods<'c>(
        &self,
        claimed: &'c [ClaimedColumn],
    ) -> Vec<(&'c str, &ColumnRule)> {
        let mut series = BTreeMap::<_, Vec<_>>::new();
        for column in claimed.iter().flat_map(|it| &it.columns) {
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
            // A person may have meant a unit or a factor for a few periods alone.
            if let Some(rule) = rules.first()
                && rules.iter().all(|it| it == rule)
                && (rule.predicate.is_some() || rules.len() > columns.len())
            {
                found.extend(columns.into_iter().map(|column| (column, *rule)));
            }
        }
        found
    }

    /// In the plan of a merge an empty separator says that a column has no lists. An import would
    /// split it into letters.
    #[must_use]
    pub fn without_empty_separators(mut self) -> Self {
        for rule in self.columns.values_mut() {
            rule.separator.take_if(|it| it.is_empty());
        }
        self
    }

    /// Gives a predicate another name.
    pub fn rename_claimed(&mut self, claimed: &ClaimedColumn, predicate: &str) {
        if claimed.is_measure {
            self.predicate = Some(constant(predicate));
            return;
        }
        for column in &claimed.columns {
            self.columns.entry(column.clone()).or_default().predicate = Some(predicate.to_owned());
        }
    }
}
