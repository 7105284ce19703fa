//! Derives the role of each column of a table from its mapping, and caches it.

use crate::heading::ColumnHeading;
use crate::mapping::{ColumnRule, Mapping, MappingFault, PeriodRule};
use crate::scale::ScaleFactor;
use crate::table::{Row, some_of};
use crate::template::Template;
use crate::value::holds_names;
use dates::{PeriodStyle, period};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Maximum cached column roles. JSON records can introduce any number of new columns.
const COLUMNS_REMEMBERED_MAX: usize = 20_000;

/// How a column is used in an import.
#[derive(Debug)]
pub(crate) enum ColumnRole {
    /// The column fills in a template, such as the subject.
    Used,
    /// The column is ignored.
    Skipped,
    /// The column is stored under this key in the `meta` of the row's claims, so that 5 for `male`
    /// and 5 for `female` are different claims.
    Note(String),
    /// The column's cells become claims.
    Values(Box<ValueColumn>),
}

/// A column whose cells are claims.
#[derive(Debug)]
pub(crate) struct ValueColumn {
    pub(crate) name: Arc<str>,
    /// The column's predicate; `None` if it comes from the mapping's `predicate` template.
    pub(crate) predicate: Option<String>,
    pub(crate) heading: ColumnHeading,
    pub(crate) rule: ColumnRule,
    /// Whether the column's name or predicate indicates codes or versions.
    pub(crate) is_name: bool,
}

/// The predicate that a row names, with its mapping rule.
pub(crate) struct RowPredicate {
    /// The predicate after any renaming; empty if the row names none.
    pub(crate) predicate: String,
    rule: Option<ColumnRule>,
    /// Whether the predicate's name in the row indicates codes or versions.
    is_name: bool,
}

/// How an import uses each column of a table, as derived from the mapping.
#[derive(Clone, Debug)]
pub(crate) struct TablePlan {
    pub(crate) mapping: Mapping,
    columns: Vec<Arc<str>>,
    /// The predicate, as derived from column names, that the mapping's `predicate` replaces. Empty
    /// for columns named only by a period.
    measure: Option<String>,
    /// Whether columns other than the value columns are stored in the `meta` of their row's claims.
    has_notes: bool,
    roles: BTreeMap<Arc<str>, Arc<ColumnRole>>,
}

impl Mapping {
    /// Parses a column name, looking for a period only if the mapping has periods in columns.
    pub(crate) fn heading(&self, column: &str) -> ColumnHeading {
        match self.period {
            Some(PeriodRule::Columns) => ColumnHeading::with_period(column),
            Some(PeriodRule::None | PeriodRule::Rows(_)) | None => ColumnHeading::plain(column),
        }
    }

    /// The columns that are neither skipped nor used by a template, with their parsed names.
    pub(crate) fn free_columns<'c>(
        &self,
        columns: &'c [Arc<str>],
    ) -> Vec<(&'c str, ColumnHeading)> {
        let is_free = |column: &&str| !self.uses(column) && !self.rule(column, columns).skip;
        let free = columns.iter().map(|column| &**column).filter(is_free);
        free.map(|column| (column, self.heading(column))).collect()
    }
}

impl TablePlan {
    pub(crate) fn new(mapping: Mapping, columns: &[Arc<str>]) -> Result<Self, MappingFault> {
        if let Some(unknown) = mapping.unknown_column(columns) {
            return Err(MappingFault::NoColumn(unknown.to_owned()));
        }
        let free = mapping.free_columns(columns);
        check_period(&mapping, columns)?;
        let measure = measure(&mapping, &free)?;
        Ok(Self {
            has_notes: is_long(&mapping) || measure.as_deref() == Some(""),
            measure,
            mapping,
            columns: columns.to_vec(),
            roles: BTreeMap::new(),
        })
    }

    /// How many columns the first rows have.
    pub(crate) fn width(&self) -> usize {
        self.columns.len()
    }

    pub(crate) fn role(&mut self, column: &Arc<str>) -> Arc<ColumnRole> {
        if let Some(role) = self.roles.get(column) {
            return Arc::clone(role);
        }
        let role = Arc::new(self.find_role(column));
        if self.roles.len() < COLUMNS_REMEMBERED_MAX {
            self.roles.insert(Arc::clone(column), Arc::clone(&role));
        }
        role
    }

    pub(crate) fn row_predicate(&self, row: &Row) -> RowPredicate {
        let Mapping {
            predicate,
            predicates,
            unit,
            ..
        } = &self.mapping;
        let name = predicate
            .as_ref()
            .and_then(|it| it.fill(row))
            .unwrap_or_default();
        let mut rule = predicates.get(&name).cloned();
        if let Some(rule) = &mut rule
            && rule.scale.as_ref().is_none_or(ScaleFactor::is_one)
            && let Some(of_row) = unit.as_ref().filter(|it| it.columns().next().is_some())
            && of_row.fill_partly(row).is_some()
        {
            rule.unit = None;
        }
        RowPredicate {
            is_name: rule.is_some() && holds_names(&name),
            predicate: rule
                .as_mut()
                .and_then(|it| it.predicate.take())
                .unwrap_or(name),
            rule,
        }
    }

    /// Returns a column's role in one row, applying the mapping rule of the predicate that the row
    /// names.
    pub(crate) fn role_in_row(
        &mut self,
        column: &Arc<str>,
        of_row: &RowPredicate,
    ) -> Arc<ColumnRole> {
        let role = self.role(column);
        let (ColumnRole::Values(values), Some(rule)) = (&*role, &of_row.rule) else {
            return role;
        };
        match values.predicate {
            Some(_) => role,
            None if rule.skip => Arc::new(ColumnRole::Skipped),
            None => Arc::new(ColumnRole::Values(Box::new(ValueColumn {
                name: Arc::clone(column),
                predicate: None,
                heading: values.heading.clone(),
                rule: rule.completed_by(values.rule.clone()),
                is_name: values.is_name || of_row.is_name,
            }))),
        }
    }

    fn find_role(&self, column: &Arc<str>) -> ColumnRole {
        let mapping = &self.mapping;
        let rule = mapping.rule(column, &self.columns);
        let mut heading = mapping.heading(column);
        let is_value = is_long(mapping) && mapping.value.as_deref() == Some(column);
        // A column used by a template, such as the subject, yields no claims unless it has its own
        // rule.
        let own = mapping.columns.get(&**column);
        if !is_value && mapping.uses(column) && own.is_none_or(|rule| rule.skip) {
            return ColumnRole::Used;
        }
        // With a single value column, columns for other periods are other values, not notes on it.
        let is_other_period = is_long(mapping) && heading.period.is_some();
        if !is_value && (rule.skip && !mapping.uses(column) || is_other_period) {
            return ColumnRole::Skipped;
        }
        let is_claimed =
            !is_long(mapping) && (heading.period.is_some() || rule.predicate.is_some());
        if !is_value && self.has_notes && !is_claimed {
            let key = rule.predicate;
            return ColumnRole::Note(key.unwrap_or_else(|| crate::heading::snake_case(column)));
        }
        let is_measure = self.measure.as_ref() == Some(&heading.predicate);
        let predicate = match rule.predicate.clone() {
            _ if is_value => None,
            None if is_measure => None,
            None => Some(std::mem::take(&mut heading.predicate)),
            renamed => renamed,
        };
        ColumnRole::Values(Box::new(ValueColumn {
            name: Arc::clone(column),
            is_name: holds_names(column) || predicate.as_deref().is_some_and(holds_names),
            predicate,
            heading,
            rule,
        }))
    }
}

/// Whether each row is one claim.
fn is_long(mapping: &Mapping) -> bool {
    mapping.predicate.is_some() && mapping.value.is_some()
}

/// Refuses a period setting that cannot apply: no column names a period, or a constant is invalid.
fn check_period(mapping: &Mapping, columns: &[Arc<str>]) -> Result<(), MappingFault> {
    let has_period = |column: &Arc<str>| mapping.heading(column).period.is_some();
    if mapping.period == Some(PeriodRule::Columns) && !columns.iter().any(has_period) {
        let why = "no column is named for a period, like 2019 or `Population 2019`; --period \
                   '{Year}' takes it from a column, and --period none imports without one";
        return Err(MappingFault::Unusable(why.to_owned()));
    }
    let style = PeriodStyle {
        order: mapping.date_order,
        ..PeriodStyle::default()
    };
    let constant = mapping
        .row_period()
        .filter(|one| one.columns().next().is_none());
    match constant.map(Template::as_str) {
        Some(text) if period(text, style).is_none() => Err(MappingFault::Unusable(format!(
            "--period {text:?} is not a period; expected one like 2019, 2019-Q1, 2019-03 or \
             2015-2020, a column like '{{Year}}', `columns` or `none`"
        ))),
        Some(_) | None => Ok(()),
    }
}

/// Finds the column-derived predicate that `--predicate` replaces when there is no value column.
/// Fails if there are several.
fn measure(
    mapping: &Mapping,
    free: &[(&str, ColumnHeading)],
) -> Result<Option<String>, MappingFault> {
    let headings = || free.iter().map(|(_, heading)| heading);
    if is_long(mapping) {
        return Ok(None);
    }
    if headings().any(ColumnHeading::is_bare_period) {
        let why = "columns that only name a period need --predicate, like population or \
                   '{Indicator}'";
        let measure = mapping.predicate.as_ref().map(|_| Some(String::new()));
        return measure.ok_or_else(|| MappingFault::Unusable(why.to_owned()));
    }
    if mapping.predicate.is_none() {
        return Ok(None);
    }
    let has_periods = headings().any(|heading| heading.period.is_some());
    let measures = headings().filter(|heading| heading.period.is_some() || !has_periods);
    let measures: BTreeSet<_> = measures.map(|heading| heading.predicate.as_str()).collect();
    match Vec::from_iter(measures).as_slice() {
        [] => Ok(None),
        [one] => Ok(Some((*one).to_owned())),
        several => Err(MappingFault::Unusable(format!(
            "--predicate names one predicate, but the columns have several: {}; choose one with \
             --value or --only, or rename them with --column",
            some_of(several)
        ))),
    }
}
