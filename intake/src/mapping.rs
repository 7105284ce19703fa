//! The meaning of a table's columns: how a row becomes claims.

use crate::table::{Row, is_empty};
use crate::template::{Template, cell, plain};
use crate::value::{AmbiguousCell, CellStyle, holds_names, object};
use dates::{DateOrder, ReadDay, day};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;

/// What a table means. As TOML it can be kept, and used again.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Mapping {
    /// What a row is about.
    pub subject: Template,
    /// Of a table with a row for each claim: which property.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub predicate: Option<Template>,
    /// Of such a table: the column with the value.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub value: Option<String>,
    /// The source of a row's claims.
    pub source: Template,
    /// When that was published.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub date: Option<Template>,
    /// How sure the source is, 0 to 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub confidence: Option<f64>,
    /// Whether a comma parts the whole of a number from the rest, if that is known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub decimal_comma: Option<bool>,
    /// Whether the day or the month comes first in 3/4/2026.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub date_order: Option<DateOrder>,
    /// What other columns mean, by their names.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub columns: BTreeMap<String, ColumnRule>,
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
    /// Whether nothing is claimed by it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub skip: bool,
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
    fn ambiguous(field: &str, cell: AmbiguousCell) -> Self {
        Self {
            field: field.to_owned(),
            expected: cell.expected,
            found: Some(cell.found),
        }
    }
}

/// A property, notes such as its unit, and a value.
type CellStatement = (String, Map<String, Value>, Value);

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

    /// The columns that it names.
    pub fn named(&self) -> impl Iterator<Item = &str> {
        let templates = [
            Some(&self.subject),
            Some(&self.source),
            self.predicate.as_ref(),
            self.date.as_ref(),
        ];
        let named = templates.into_iter().flatten().flat_map(Template::columns);
        let columns = self.columns.keys().map(String::as_str);
        named.chain(self.value.as_deref()).chain(columns)
    }

    /// The claims of a row; none if it says nothing.
    ///
    /// # Errors
    ///
    /// [`RowRefusal`] if the row says something, and not of what or when.
    pub fn claims(&self, row: &Row) -> Result<Vec<MappedClaim>, RowRefusal> {
        if let Some(claim) = &row.claim {
            return Ok(vec![self.filled_in(claim.clone(), row)?]);
        }
        if let Some(fault) = &row.fault {
            return Err(fault.clone());
        }
        let said = self.said(row)?;
        if said.is_empty() {
            return Ok(Vec::new());
        }
        let filled = |template: &Template| {
            template.fill(row).ok_or_else(|| RowRefusal {
                field: template.as_str().to_owned(),
                expected: "a non-empty cell",
                found: None,
            })
        };
        let subject = filled(&self.subject)?;
        let source = filled(&self.source)?;
        let date = self.published(row)?;
        Ok(said
            .into_iter()
            .map(|(predicate, notes, object)| {
                let mut claim = json!({
                    "subject": subject,
                    "predicate": predicate,
                    "object": object,
                    "source": source,
                });
                let more = [
                    ("published", date.clone().map(Value::from)),
                    ("confidence", self.confidence.map(Value::from)),
                    ("meta", (!notes.is_empty()).then(|| notes.into())),
                ];
                for (name, value) in more {
                    if let (Some(value), Some(fields)) = (value, claim.as_object_mut()) {
                        fields.insert(name.to_owned(), value);
                    }
                }
                claim
            })
            .collect())
    }

    /// A claim of the file, with what the mapping says of all that it leaves open.
    fn filled_in(&self, mut claim: Value, row: &Row) -> Result<MappedClaim, RowRefusal> {
        let is_dated = ["published", "timestamp"]
            .iter()
            .any(|name| claim.get(name).is_some());
        let date = if is_dated { None } else { self.published(row)? };
        let defaults = [
            ("source", self.source.fill(row).map(Value::from)),
            ("published", date.map(Value::from)),
            ("confidence", self.confidence.map(Value::from)),
        ];
        for (name, value) in defaults {
            if let (Some(value), Some(fields)) = (value, claim.as_object_mut()) {
                fields.entry(name).or_insert(value);
            }
        }
        Ok(claim)
    }

    /// What a row says.
    fn said(&self, row: &Row) -> Result<Vec<CellStatement>, RowRefusal> {
        if let (Some(predicate), Some(value)) = (&self.predicate, &self.value) {
            let predicate = predicate.fill(row).unwrap_or_default();
            let cell = cell(row, value).unwrap_or(&Value::Null);
            // 5 is another claim beside `mg` than beside `g`.
            let notes = self.free_cells(row).map(|(name, cell)| {
                let name = self.renamed(name).unwrap_or_else(|| snake_case(name));
                (name, Value::from(plain(cell)))
            });
            let notes: Map<_, _> = notes.collect();
            let values = self.objects(row, (value, &predicate), cell)?.into_iter();
            return Ok(values
                .map(|object| (predicate.clone(), notes.clone(), object))
                .collect());
        }
        let mut said = Vec::new();
        for (name, cell) in self.free_cells(row) {
            let (predicate, unit) = property(name);
            let predicate = self.renamed(name).unwrap_or(predicate);
            let notes = Map::from_iter(unit.map(|unit| ("unit".to_owned(), unit.into())));
            for object in self.objects(row, (name, &predicate), cell)? {
                said.push((predicate.clone(), notes.clone(), object));
            }
        }
        Ok(said)
    }

    /// The cells that are filled in, and are neither skipped nor in use. A column that names the
    /// subject says nothing of it, unless it is told to.
    fn free_cells<'r>(&self, row: &'r Row) -> impl Iterator<Item = (&'r str, &'r Value)> {
        let cells = row.cells.iter().map(|(name, cell)| (&**name, cell));
        cells.filter(|(name, cell)| {
            let is_passed = match self.columns.get(*name) {
                _ if self.value.as_deref() == Some(*name) => true,
                Some(rule) => rule.skip,
                None => self.named().any(|taken| taken == *name),
            };
            !is_passed && !is_empty(cell)
        })
    }

    fn renamed(&self, column: &str) -> Option<String> {
        self.columns.get(column)?.predicate.clone()
    }

    /// The values of a cell in a column, which stands for a property.
    fn objects(
        &self,
        row: &Row,
        (column, predicate): (&str, &str),
        cell: &Value,
    ) -> Result<Vec<Value>, RowRefusal> {
        let style = CellStyle {
            is_name: holds_names(column) || holds_names(predicate),
            decimal_comma: self.decimal_comma,
            order: self.date_order,
            is_typed: row.is_typed,
        };
        let separator = self
            .columns
            .get(column)
            .and_then(|rule| rule.separator.as_deref());
        let read = |part: &Value| object(part, style).transpose();
        let objects: Result<_, _> = match (cell, separator) {
            (Value::Array(all), _) => all.iter().filter_map(read).collect(),
            (Value::String(text), Some(separator)) => text
                .split(separator)
                .filter_map(|part| read(&part.into()))
                .collect(),
            _ => read(cell).into_iter().collect(),
        };
        objects.map_err(|cell| RowRefusal::ambiguous(column, cell))
    }

    /// The date of a row as import lines have it.
    fn published(&self, row: &Row) -> Result<Option<String>, RowRefusal> {
        let date = self.date.as_ref();
        let Some((field, text)) = date.and_then(|date| Some((date.as_str(), date.fill(row)?)))
        else {
            return Ok(None);
        };
        match day(&text, self.date_order) {
            Some(ReadDay::Day(day)) => Ok(Some(day.to_string())),
            Some(ReadDay::Either(one, other)) => Err(RowRefusal::ambiguous(
                field,
                AmbiguousCell::day(&text, [one, other]),
            )),
            None if text.contains(['T', ':']) => Ok(Some(text)),
            None if is_year(&text) => Ok(Some(format!("{text}-01-01"))),
            None => Err(RowRefusal {
                field: field.to_owned(),
                expected: "a day as in 2026-12-22 or 22.12.2026",
                found: Some(format!("{text:?}")),
            }),
        }
    }
}

fn is_year(text: &str) -> bool {
    text.len() == 4 && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// The property that a column name stands for, and the unit in parentheses behind it:
/// `Max dose (mg)` is `max_dose` in mg.
pub(crate) fn property(name: &str) -> (String, Option<String>) {
    let (name, unit) = match name
        .strip_suffix([')', '）'])
        .and_then(|name| name.rsplit_once(['(', '（']))
    {
        Some((name, unit)) if !name.trim().is_empty() && !is_year(unit) => {
            (name, Some(unit.trim().to_owned()))
        }
        _ => (name, None),
    };
    (snake_case(name), unit)
}

/// The words of a name, as a property.
pub(crate) fn snake_case(name: &str) -> String {
    let words = name.split(|letter: char| !letter.is_alphanumeric() && letter != '.');
    let words: Vec<_> = words
        .filter(|word| !word.is_empty())
        .map(str::to_lowercase)
        .collect();
    words.join("_")
}
