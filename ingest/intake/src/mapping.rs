//! The meaning of a table's columns, as people state it and as it is saved.

use crate::pattern::{is_pattern, matches};
use crate::scale::ScaleFactor;
use crate::table::{Row, spelled};
use crate::template::Template;
use crate::value::AmbiguousCell;
use dates::DateOrder;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Describes how a table's rows become claims. It can be saved as TOML and reused.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Mapping {
    /// The template for each row's subject.
    pub subject: Template,
    /// Whether cells used by the subject template may be empty.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub partial_subject: bool,
    /// Whether only equal keys give equal subjects. Slashes in the parts of a key are escaped, and
    /// a row that lacks a part gets the [`Self::keyless_subject`].
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub strict_key: bool,
    /// The predicate, in a table with a row for each claim or a column for each period.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub predicate: Option<Template>,
    /// The value column, in a table with a row for each claim.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub value: Option<String>,
    /// The template for the name of the source of each row's claims.
    pub source: Template,
    /// The publication date of a row's claims.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub date: Option<Template>,
    /// Where to find the period that values are about; `None` if not specified.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub period: Option<PeriodRule>,
    /// The default unit, for numbers whose column has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unit: Option<Template>,
    /// How sure the source is, 0 to 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub confidence: Option<f64>,
    /// Whether the decimal mark is a comma; `None` if unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub decimal_comma: Option<bool>,
    /// Whether the day or the month comes first in 3/4/2026.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub date_order: Option<DateOrder>,
    /// Whether `2019/20` ends where 2020 begins, even if the table does not show that. A merge sets
    /// it in each run.
    #[serde(skip)]
    pub shares_ends: bool,
    /// The columns to read, by name or pattern. Empty means all.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub only: Vec<String>,
    /// The conditions on the rows that are read, like `Year>=2000`.
    #[serde(default, rename = "where", skip_serializing_if = "Vec::is_empty")]
    pub conditions: Vec<String>,
    /// Additional cell texts that mean a value is missing.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub missing: Vec<String>,
    /// Texts to keep as values although they look like missing-value markers.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub keep: Vec<String>,
    /// The decided type of each predicate. `None` keeps the behaviour of older saved mappings: no
    /// types are decided, and only the first rows determine what markers mean.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub types: Option<BTreeMap<String, ColumnType>>,
    /// Rules for individual columns, keyed by name or pattern.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub columns: BTreeMap<String, ColumnRule>,
    /// Rules for predicates that are named in rows. A row's own unit wins unless the rule has a
    /// scale.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub predicates: BTreeMap<String, ColumnRule>,
}

/// Where a table names the time that its values are about.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum PeriodRule {
    /// The values have no period, and none is guessed.
    None,
    /// The periods are in the column names.
    Columns,
    /// This template gives each row its period; it may be a constant.
    #[serde(untagged)]
    Rows(Template),
}

/// Overrides how one column is read.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ColumnRule {
    /// The predicate to use instead of the one derived from the column's name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub predicate: Option<String>,
    /// The separator between several values in one cell.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub separator: Option<String>,
    /// The factor by which the column's numbers are multiplied.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scale: Option<ScaleFactor>,
    /// The unit of the column's numbers after scaling. An empty text means no unit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unit: Option<Template>,
    /// The unit of numbers that have none, in a column whose other cells are like `600 g`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bare_unit: Option<Template>,
    /// The type as which the column's cells are parsed.
    #[serde(default, rename = "type", skip_serializing_if = "Option::is_none")]
    pub column_type: Option<ColumnType>,
    /// Whether the column's values hold at all times, whatever the period of their row.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub undated: bool,
    /// Whether to ignore the column.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub skip: bool,
}

impl ColumnRule {
    /// Whether the rule changes the column's numbers.
    pub(crate) fn has_factor(&self) -> bool {
        self.scale.as_ref().is_some_and(|one| !one.is_one())
    }

    /// Returns this rule with its unset fields taken from `general`.
    pub(crate) fn completed_by(&self, general: Self) -> Self {
        Self {
            predicate: self.predicate.clone().or(general.predicate),
            separator: self.separator.clone().or(general.separator),
            scale: self.scale.clone().or(general.scale),
            unit: self.unit.clone().or(general.unit),
            bare_unit: self.bare_unit.clone().or(general.bare_unit),
            column_type: self.column_type.or(general.column_type),
            undated: self.undated || general.undated,
            skip: self.skip || general.skip,
        }
    }

    /// Keeps only the settings on which both rules agree.
    pub(crate) fn shared_with(self, other: Self) -> Self {
        fn shared<T: PartialEq>(one: Option<T>, other: Option<T>) -> Option<T> {
            one.filter(|one| other.is_some_and(|other| other == *one))
        }
        Self {
            predicate: shared(self.predicate, other.predicate),
            separator: shared(self.separator, other.separator),
            scale: shared(self.scale, other.scale),
            unit: shared(self.unit, other.unit),
            bare_unit: shared(self.bare_unit, other.bare_unit),
            column_type: shared(self.column_type, other.column_type),
            undated: self.undated && other.undated,
            skip: self.skip && other.skip,
        }
    }
}

/// How the cells of a column are parsed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ColumnType {
    /// Cells are kept as text, exactly as written.
    Text,
    /// Cells are parsed as numbers, even with leading zeros. A row with any other value is refused.
    Number,
    /// Each cell's type is inferred from its content.
    Mixed,
    /// Like `Mixed`, but also parses cells that the file types as text, or whose column name
    /// suggests codes.
    Parsed,
    /// Like `Parsed`, but words like `yes` and `N`, and the digits 1 and 0, are booleans too.
    Boolean,
    /// Like `Parsed`, but eight digits like 19800314 are a date too.
    Date,
    /// Like `Text`, but phone numbers lose the spaces and marks between their digits.
    Phone,
}

/// A claim as `stemedb import` takes it: one JSON object.
pub type MappedClaim = Value;

/// Why a row, or one of its cells, could not be converted to a claim.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RowRefusal {
    /// The column or the template at fault.
    pub field: String,
    /// A description of the acceptable values.
    pub expected: &'static str,
    /// The actual value; `None` if it is missing.
    pub found: Option<String>,
}

impl RowRefusal {
    pub(crate) fn ambiguous(field: &str, cell: AmbiguousCell) -> Self {
        Self {
            field: field.to_owned(),
            expected: cell.expected,
            found: Some(cell.found),
        }
    }
}

/// Why a mapping does not fit a table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MappingFault {
    /// No column has this name, or matches this pattern.
    NoColumn(String),
    /// The mapping cannot be applied. The message says why, and what to do.
    Unusable(String),
}

impl Mapping {
    /// Parses a saved mapping.
    ///
    /// # Errors
    ///
    /// Returns the parser's message if `text` is not a valid mapping.
    pub fn from_toml(text: &str) -> Result<Self, String> {
        toml::from_str(text).map_err(|error| error.to_string())
    }

    /// Serialises the mapping as TOML.
    pub fn to_toml(&self) -> String {
        toml::to_string(self).unwrap_or_else(|error| unreachable!("it is plain values: {error}"))
    }

    /// Changes the rule of a column or a pattern. A pattern also corrects the earlier rules of the
    /// columns that it matches.
    pub fn change_rule(
        &mut self,
        wanted: &str,
        columns: &[Arc<str>],
        change: impl Fn(&mut ColumnRule),
    ) {
        let wanted = spelled(wanted, columns);
        self.columns.entry(wanted.to_owned()).or_default();
        let rules = self.columns.iter_mut();
        let rules = rules.filter(|(name, _)| selects(wanted, name, columns));
        rules.for_each(|(_, rule)| change(rule));
    }

    /// Sets the type of a column or a pattern. If rows name their predicates, `wanted` may also be
    /// a predicate.
    pub fn set_type(&mut self, wanted: &str, columns: &[Arc<str>], column_type: ColumnType) {
        let name = spelled(wanted, columns);
        // A subject or a source is text anyway, and adding a rule would turn its column into
        // claims.
        if self.uses(name) && !self.columns.contains_key(name) {
            return;
        }
        let is_column = columns.iter().any(|column| matches(name, column));
        if is_column || self.predicate.is_none() {
            self.change_rule(name, columns, |rule| rule.column_type = Some(column_type));
        } else {
            let types = self.types.get_or_insert_default();
            types.insert(wanted.to_owned(), column_type);
        }
    }

    /// Spells the names of columns as the table does, where they differ only in case.
    pub fn respell(&mut self, columns: &[Arc<str>]) {
        let period = self.period.as_mut().and_then(|period| match period {
            PeriodRule::Rows(template) => Some(template),
            PeriodRule::None | PeriodRule::Columns => None,
        });
        let templates = [
            Some(&mut self.subject),
            Some(&mut self.source),
            self.predicate.as_mut(),
            self.date.as_mut(),
            period,
            self.unit.as_mut(),
        ];
        let units = self
            .columns
            .values_mut()
            .chain(self.predicates.values_mut())
            .map(|rule| rule.unit.as_mut());
        for template in templates.into_iter().chain(units).flatten() {
            template.respell(columns);
        }
        for name in self.value.iter_mut().chain(&mut self.only) {
            *name = spelled(name, columns).to_owned();
        }
        for name in Vec::from_iter(self.columns.keys().cloned()) {
            let column = spelled(&name, columns);
            if !self.columns.contains_key(column) {
                let rule = self.columns.remove(&name).unwrap_or_default();
                self.columns.insert(column.to_owned(), rule);
            }
        }
    }

    /// Returns a column's effective rule: its own, completed by those of matching patterns, longest
    /// first.
    pub(crate) fn rule(&self, column: &str, columns: &[Arc<str>]) -> ColumnRule {
        let rules = self.columns.iter();
        let mut rules: Vec<_> = rules
            .filter(|(name, _)| selects(name, column, columns))
            .collect();
        rules.sort_by_key(|(name, _)| (*name == column, name.len()));
        let merge = |general, (_, rule): (_, &ColumnRule)| rule.completed_by(general);
        let mut rule = rules.into_iter().fold(ColumnRule::default(), merge);
        let mut only = self.only.iter();
        rule.skip |= !self.only.is_empty() && !only.any(|name| selects(name, column, columns));
        rule
    }

    /// The columns that the mapping names, excluding patterns.
    pub fn named_columns(&self) -> impl Iterator<Item = &str> {
        let ruled = self.columns.keys().chain(&self.only).map(String::as_str);
        let ruled = ruled.filter(|name| !is_pattern(name));
        self.used().chain(self.value.as_deref()).chain(ruled)
    }

    /// The columns that the mapping's templates refer to.
    pub(crate) fn used(&self) -> impl Iterator<Item = &str> {
        let templates = [
            Some(&self.subject),
            Some(&self.source),
            self.predicate.as_ref(),
            self.date.as_ref(),
            self.row_period(),
            self.unit.as_ref(),
        ];
        let units = self
            .columns
            .values()
            .chain(self.predicates.values())
            .map(|rule| rule.unit.as_ref());
        let templates = templates.into_iter().chain(units).flatten();
        templates.flat_map(Template::columns)
    }

    /// Whether any template refers to `column`.
    pub(crate) fn uses(&self, column: &str) -> bool {
        self.used().any(|used| used == column)
    }

    /// Fills the subject template from a row; `None` if a required cell is empty.
    pub(crate) fn fill_subject(&self, subject: &Template, row: &Row) -> Option<String> {
        match self.partial_subject {
            true => subject.fill_partly(row),
            false if self.strict_key && subject.columns().count() > 1 => subject.fill_escaped(row),
            false => subject.fill(row),
        }
    }

    /// The subject of the rows that lack their key; `None` if such rows get none.
    pub fn keyless_subject(&self) -> Option<String> {
        (self.strict_key && !self.partial_subject)
            .then(|| format!("{}{}/no-key", self.subject.prefix(), self.source.as_str()))
    }

    /// The template that gives each row its period, if there is one.
    pub fn row_period(&self) -> Option<&Template> {
        match self.period.as_ref()? {
            PeriodRule::Rows(template) => Some(template),
            PeriodRule::None | PeriodRule::Columns => None,
        }
    }

    /// Finds the first name or pattern in the mapping that matches no column.
    pub(crate) fn unknown_column(&self, columns: &[Arc<str>]) -> Option<&str> {
        let has = |name: &str| columns.iter().any(|column| &**column == name);
        let has_match = |name: &str| columns.iter().any(|column| matches(name, column));
        let mut names = self.used().chain(self.value.as_deref());
        let mut patterns = self.columns.keys().chain(&self.only).map(String::as_str);
        let name = names.find(|name| !has(name));
        name.or_else(|| patterns.find(|name| !has_match(name)))
    }
}

/// Whether the name or pattern `wanted` selects `column`. An exact column name is never a pattern,
/// even if it ends in a footnote's asterisk.
fn selects(wanted: &str, column: &str, columns: &[Arc<str>]) -> bool {
    let is_name = || columns.iter().any(|column| &**column == wanted);
    wanted == column || is_pattern(wanted) && matches(wanted, column) && !is_name()
}
