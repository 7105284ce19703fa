//! Lists the predicates that a mapping yields for one source's tables, and gives unplanned columns
//! distinct predicates.

use crate::guess::constant;
use crate::mapping::{ColumnRule, Mapping, MappingFault};
use crate::plan::{ColumnRole, TablePlan};
use crate::table::{Table, is_same_name, spelled};
use std::collections::{BTreeMap, BTreeSet};

/// Maximum predicates surveyed per source.
pub const PREDICATES_SURVEYED_MAX: usize = 10_000;

/// A predicate that a source's tables yield, with the columns or rows that name it.
#[derive(Clone, Debug)]
pub struct ClaimedColumn {
    /// The predicate under which the values are claimed.
    pub predicate: String,
    /// Where the predicate's name comes from.
    pub origin: PredicateOrigin,
    /// The keys of the predicate's mapping rules: its column names (one per period), or its name in
    /// the rows.
    pub names: Vec<String>,
    /// The mapping rule for the first of `names`, matched exactly or by pattern.
    pub rule: ColumnRule,
    /// Whether the mapping names this predicate explicitly.
    pub is_planned: bool,
    /// The predicate derived from the column's name, if that was already taken by another column.
    pub displaced_from: Option<String>,
}

/// Where a predicate's name comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PredicateOrigin {
    /// The predicate comes from a column name in the header.
    Columns,
    /// The predicate comes from the mapping's `predicate` setting.
    Measure,
    /// The predicate comes from a cell of each row.
    Rows,
}

/// Surveys a source's columns in two passes: call [`Self::separate`] on every table, then
/// [`Self::add`].
#[derive(Debug)]
pub struct ColumnSurvey {
    planned: Mapping,
    /// `planned`, plus provisional predicates for columns whose predicates would collide.
    followed: Mapping,
    /// For columns renamed to avoid a collision, maps the provisional predicate to the original
    /// one.
    displaced: BTreeMap<String, String>,
    /// Columns that have a rule but have not appeared in any table yet.
    absent: BTreeSet<String>,
    columns: Vec<ClaimedColumn>,
    /// Maps each predicate to its index in `columns`.
    places: BTreeMap<String, usize>,
}

impl ColumnSurvey {
    /// Starts an empty survey for the `planned` mapping.
    pub fn new(planned: &Mapping) -> Self {
        Self {
            planned: planned.clone(),
            followed: planned.clone(),
            displaced: BTreeMap::new(),
            absent: planned.columns.keys().cloned().collect(),
            columns: Vec::new(),
            places: BTreeMap::new(),
        }
    }

    /// Renames the predicate of each unplanned column that would collide with another in this
    /// table.
    ///
    /// # Errors
    ///
    /// Fails if the mapping does not fit the table.
    pub fn separate(&mut self, table: &Table) -> Result<(), MappingFault> {
        self.absent.retain(|name| !table.has_column(name));
        let mut columns = self.single_columns(table)?;
        self.planned.fitted_to(table).must_know_periods(table)?;
        columns.sort_by_key(|it| !it.is_planned);
        let source = self.planned.source.as_str().replace('-', "_");
        // Maps each predicate to the column name, without its period, that uses it.
        let mut owners = BTreeMap::new();
        for column in &columns {
            let name = column.names.concat();
            let series = match column.origin {
                PredicateOrigin::Rows => name,
                PredicateOrigin::Columns | PredicateOrigin::Measure => {
                    self.planned.heading(&name).rest
                }
            };
            let mut predicate = column.predicate.clone();
            while *owners.entry(predicate.clone()).or_insert(series.clone()) != series
                && !column.is_planned
            {
                predicate = format!("{source}_{predicate}");
            }
            let is_displaced = predicate != column.predicate;
            // A disambiguated name, like `price_usd` beside `price_eur`, must apply to the other
            // tables too.
            if is_displaced || !column.is_planned && column.rule.predicate.is_some() {
                self.followed.rename_claimed(column, &predicate);
            }
            if is_displaced {
                self.displaced.insert(predicate, column.predicate.clone());
            }
        }
        Ok(())
    }

    /// A column that has a rule, and is in none of the tables.
    pub fn absent_column(&self) -> Option<&str> {
        self.absent.first().map(String::as_str)
    }

    /// Records the predicates of a table, and returns the mapping to read it with.
    ///
    /// # Errors
    ///
    /// Fails if the mapping does not fit the table.
    pub fn add(&mut self, table: &Table) -> Result<Mapping, MappingFault> {
        for mut column in self.single_columns(table)? {
            let place = self.places.get(&column.predicate);
            if let Some(known) = place.and_then(|it| self.columns.get_mut(*it)) {
                let is_known = |name: &str| {
                    let mut names = known.names.iter();
                    names.any(|it| it == name || !column.is_planned && is_same_name(it, name))
                };
                column
                    .names
                    .retain(|it| !is_known(it) && column.origin == known.origin);
                known.names.extend(column.names);
                known.is_planned |= column.is_planned;
            } else if self.columns.len() < PREDICATES_SURVEYED_MAX {
                self.places
                    .insert(column.predicate.clone(), self.columns.len());
                self.columns.push(column);
            }
        }
        Ok(self.mapping_of(table).without_empty_separators())
    }

    /// Returns the surveyed predicates, in order of first appearance.
    pub fn into_columns(self) -> Vec<ClaimedColumn> {
        self.columns
    }

    fn mapping_of(&self, table: &Table) -> Mapping {
        let mut mapping = self.followed.fitted_to(table);
        mapping.name_columns(table);
        mapping
    }

    /// Lists a table's predicates before grouping, so that each entry has exactly one name.
    fn single_columns(&self, table: &Table) -> Result<Vec<ClaimedColumn>, MappingFault> {
        let planned = self.planned.fitted_to(table);
        let mut plan = TablePlan::new(self.mapping_of(table), &table.columns)?;
        let measure = planned
            .predicate
            .as_ref()
            .filter(|it| it.columns().next().is_none());
        let mut columns = Vec::new();
        let mut of_rows = None;
        for column in &table.columns {
            let ColumnRole::Values(values) = &*plan.role(column) else {
                continue;
            };
            let (predicate, origin) = match (&values.predicate, measure) {
                (Some(own), _) => (own.as_str(), PredicateOrigin::Columns),
                (None, Some(measure)) => (measure.as_str(), PredicateOrigin::Measure),
                (None, None) => {
                    of_rows
                        .get_or_insert_with(|| self.row_predicates(table, &planned, &values.rule));
                    continue;
                }
            };
            columns.push(ClaimedColumn {
                predicate: predicate.to_owned(),
                origin,
                names: vec![self.rule_key(column, table).to_owned()],
                rule: values.rule.clone(),
                is_planned: origin == PredicateOrigin::Measure
                    || planned.rule(column, &table.columns).predicate.is_some(),
                displaced_from: self.displaced.get(predicate).cloned(),
            });
        }
        columns.extend(of_rows.into_iter().flatten());
        Ok(columns)
    }

    fn row_predicates(
        &self,
        table: &Table,
        planned: &Mapping,
        of_values: &ColumnRule,
    ) -> Vec<ClaimedColumn> {
        let mut seen = BTreeSet::new();
        let names = table
            .scan()
            .filter_map(|row| planned.predicate.as_ref()?.fill(&row));
        let names = names.filter(|name| seen.insert(name.clone()));
        let columns = names.take(PREDICATES_SURVEYED_MAX).map(|name| {
            let rule = self
                .followed
                .predicates
                .get(&name)
                .cloned()
                .unwrap_or_default();
            let predicate = rule.predicate.clone().unwrap_or_else(|| name.clone());
            ClaimedColumn {
                displaced_from: self.displaced.get(&predicate).cloned(),
                predicate,
                origin: PredicateOrigin::Rows,
                rule: rule.completed_by(of_values.clone()),
                is_planned: planned
                    .predicates
                    .get(&name)
                    .is_some_and(|it| it.predicate.is_some()),
                names: vec![name],
            }
        });
        columns.collect()
    }

    /// Returns the column's name as the mapping's rules spell it.
    fn rule_key<'a>(&'a self, column: &'a str, table: &Table) -> &'a str {
        let rules = &self.followed.columns;
        if rules.contains_key(column) {
            return column;
        }
        let mut alike = rules.keys().filter(|key| is_same_name(key, column));
        alike
            .find(|key| spelled(key, &table.columns) == column)
            .map_or(column, String::as_str)
    }
}

impl Mapping {
    /// Changes the mapping so that the values of `claimed` are imported under `predicate`.
    pub fn rename_claimed(&mut self, claimed: &ClaimedColumn, predicate: &str) {
        let rules = match claimed.origin {
            PredicateOrigin::Columns => &mut self.columns,
            PredicateOrigin::Rows => &mut self.predicates,
            PredicateOrigin::Measure => {
                self.predicate = Some(constant(predicate));
                return;
            }
        };
        for name in &claimed.names {
            rules.entry(name.clone()).or_default().predicate = Some(predicate.to_owned());
        }
    }
}
