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

/// What a table means. As TOML it can be kept, and used again.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Mapping {
    /// What a row is about.
    pub subject: Template,
    /// Whether the cells that the subject names may be empty.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub partial_subject: bool,
    /// Which property, in a table with a row for each claim or a column for each period.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub predicate: Option<Template>,
    /// Of a table with a row for each claim: the column with the value.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub value: Option<String>,
    /// The source of a row's claims.
    pub source: Template,
    /// When that was published.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub date: Option<Template>,
    /// The time that values are about.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub period: Option<PeriodRule>,
    /// The unit of the numbers whose column names none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unit: Option<Template>,
    /// How sure the source is, 0 to 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub confidence: Option<f64>,
    /// Whether a comma parts the whole of a number from the rest, if that is known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub decimal_comma: Option<bool>,
    /// Whether the day or the month comes first in 3/4/2026.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub date_order: Option<DateOrder>,
    /// The columns that are read, by name or pattern; all if there is none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub only: Vec<String>,
    /// The conditions on the rows that are read, like `Year>=2000`.
    #[serde(default, rename = "where", skip_serializing_if = "Vec::is_empty")]
    pub conditions: Vec<String>,
    /// Further marks for a missing value.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub missing: Vec<String>,
    /// Texts that are values, though they look like such marks.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub keep: Vec<String>,
    /// The types that were decided, by predicate. Without this table none is decided, and only the
    /// first rows show what marks mean: so mappings were read before they had it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub types: Option<BTreeMap<String, ColumnType>>,
    /// What other columns mean, by name or pattern.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub columns: BTreeMap<String, ColumnRule>,
    /// The same for the predicates that rows name. A row's own unit holds unless it is scaled.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub predicates: BTreeMap<String, ColumnRule>,
}

/// Where a table names the time that its values are about.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum PeriodRule {
    /// Nowhere, and it is not guessed.
    None,
    /// In the names of its columns.
    Columns,
    /// In each row, or once for all of them.
    #[serde(untagged)]
    Rows(Template),
}

/// What a column means where its name does not say it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ColumnRule {
    /// The property.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub predicate: Option<String>,
    /// What parts several values in one cell.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub separator: Option<String>,
    /// What its numbers are multiplied by.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scale: Option<ScaleFactor>,
    /// The unit of its numbers, once they are multiplied; an empty text for none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unit: Option<Template>,
    /// What its cells are read as.
    #[serde(default, rename = "type", skip_serializing_if = "Option::is_none")]
    pub column_type: Option<ColumnType>,
    /// Whether its values hold at all times, whatever the period of their row.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub undated: bool,
    /// Whether nothing is claimed by it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub skip: bool,
}

impl ColumnRule {
    /// With what a more general rule says where this one says nothing.
    pub(crate) fn completed_by(&self, general: Self) -> Self {
        Self {
            predicate: self.predicate.clone().or(general.predicate),
            separator: self.separator.clone().or(general.separator),
            scale: self.scale.clone().or(general.scale),
            unit: self.unit.clone().or(general.unit),
            column_type: self.column_type.or(general.column_type),
            undated: self.undated || general.undated,
            skip: self.skip || general.skip,
        }
    }

    /// What both say.
    pub(crate) fn shared_with(self, other: Self) -> Self {
        fn shared<T: PartialEq>(one: Option<T>, other: Option<T>) -> Option<T> {
            one.filter(|one| other.is_some_and(|other| other == *one))
        }
        Self {
            predicate: shared(self.predicate, other.predicate),
            separator: shared(self.separator, other.separator),
            scale: shared(self.scale, other.scale),
            unit: shared(self.unit, other.unit),
            column_type: shared(self.column_type, other.column_type),
            undated: self.undated && other.undated,
            skip: self.skip && other.skip,
        }
    }
}

/// What the cells of a column are read as.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ColumnType {
    /// Texts, as they are written.
    Text,
    /// Numbers, also with leading zeros. A row with anything else is refused.
    Number,
    /// Each cell as what it looks like.
    Mixed,
    /// The same, even if its file has it as a text or its name speaks of codes.
    Parsed,
}

/// A claim as `stemedb import` takes it: one JSON object.
pub type MappedClaim = Value;

/// Why a row, or a cell of it, became no claim.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RowRefusal {
    /// The column or the template at fault.
    pub field: String,
    /// What would be taken.
    pub expected: &'static str,
    /// What is there instead, unless it is nothing.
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
    /// It cannot be followed; why, and what to do.
    Unusable(String),
}

impl Mapping {
    /// Reads a mapping that was kept.
    ///
    /// # Errors
    ///
    /// What is wrong with it, and where.
    pub fn from_toml(text: &str) -> Result<Self, String> {
        toml::from_str(text).map_err(|error| error.to_string())
    }

    /// As text, to keep it.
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

    /// Sets the type of a column or a pattern; in a table whose rows name their predicates, also of
    /// one of those.
    pub fn set_type(&mut self, wanted: &str, columns: &[Arc<str>], column_type: ColumnType) {
        let name = spelled(wanted, columns);
        // A subject or a source is text anyway, and a rule would make claims of its column.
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

    /// The rule of one of these columns: its own, completed by those of the patterns that match it,
    /// the longest first.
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

    /// The columns that it names, without patterns.
    pub fn named_columns(&self) -> impl Iterator<Item = &str> {
        let ruled = self.columns.keys().chain(&self.only).map(String::as_str);
        let ruled = ruled.filter(|name| !is_pattern(name));
        self.used().chain(self.value.as_deref()).chain(ruled)
    }

    /// The columns that fill in its templates.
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

    /// Whether a column fills in a template.
    pub(crate) fn uses(&self, column: &str) -> bool {
        self.used().any(|used| used == column)
    }

    /// What a row is about; nothing if it lacks a cell for that.
    pub(crate) fn fill_subject(&self, subject: &Template, row: &Row) -> Option<String> {
        match self.partial_subject {
            true => subject.fill_partly(row),
            false => subject.fill(row),
        }
    }

    /// What gives each row its period.
    pub fn row_period(&self) -> Option<&Template> {
        match self.period.as_ref()? {
            PeriodRule::Rows(template) => Some(template),
            PeriodRule::None | PeriodRule::Columns => None,
        }
    }

    /// The first column or pattern that it names in vain.
    pub(crate) fn unknown_column(&self, columns: &[Arc<str>]) -> Option<&str> {
        let has = |name: &str| columns.iter().any(|column| &**column == name);
        let has_match = |name: &str| columns.iter().any(|column| matches(name, column));
        let mut names = self.used().chain(self.value.as_deref());
        let mut patterns = self.columns.keys().chain(&self.only).map(String::as_str);
        let name = names.find(|name| !has(name));
        name.or_else(|| patterns.find(|name| !has_match(name)))
    }
}

/// Whether a name or a pattern stands for a column. The name of one of `columns` is no pattern,
/// even if it ends in a footnote's star.
fn selects(wanted: &str, column: &str, columns: &[Arc<str>]) -> bool {
    let is_name = || columns.iter().any(|column| &**column == wanted);
    wanted == column || is_pattern(wanted) && matches(wanted, column) && !is_name()
}
