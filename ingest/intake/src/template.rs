//! Texts with the names of columns in braces: `drug://{Name}`.

use crate::table::{Row, is_empty, spelled};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error as _};
use serde_json::Value;
use std::sync::Arc;

/// A text with `{Column}` placeholders, which are filled in from each row.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Template {
    text: String,
    parts: Vec<TemplatePart>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum TemplatePart {
    Text(String),
    Column(String),
}

impl Template {
    /// Parses a template; `None` if a brace is not closed.
    pub fn parse(text: &str) -> Option<Self> {
        let mut parts = Vec::new();
        let mut rest = text;
        while let Some((before, after)) = rest.split_once('{') {
            let (column, after) = after.split_once('}')?;
            parts.push(TemplatePart::Text(before.to_owned()));
            parts.push(TemplatePart::Column(column.trim().to_owned()));
            rest = after;
        }
        parts.push(TemplatePart::Text(rest.to_owned()));
        let text = text.to_owned();
        Some(Self { text, parts })
    }

    /// The template as the user typed it.
    pub fn as_str(&self) -> &str {
        &self.text
    }

    /// The columns that the template refers to.
    pub fn columns(&self) -> impl Iterator<Item = &str> {
        self.parts.iter().filter_map(|part| match part {
            TemplatePart::Column(name) => Some(name.as_str()),
            TemplatePart::Text(_) => None,
        })
    }

    /// Creates the template `{name}`; `None` if the name cannot be written in braces.
    pub(crate) fn of_column(name: &str) -> Option<Self> {
        let template = Self::parse(&format!("{{{name}}}"))?;
        let is_whole = template.columns().eq([name]);
        is_whole.then_some(template)
    }

    /// Changes the case of the template's column names to match the table's.
    pub(crate) fn respell(&mut self, columns: &[Arc<str>]) {
        if self.columns().all(|name| spelled(name, columns) == name) {
            return;
        }
        let parts = self.parts.iter().map(|part| match part {
            TemplatePart::Text(text) => text.clone(),
            TemplatePart::Column(name) => format!("{{{}}}", spelled(name, columns)),
        });
        if let Some(respelled) = Self::parse(&parts.collect::<String>()) {
            *self = respelled;
        }
    }

    /// The literal text before the first placeholder.
    pub fn prefix(&self) -> &str {
        self.text.split('{').next().unwrap_or_default()
    }

    /// Fills the template from a row, allowing empty cells; `None` if the result is blank.
    pub(crate) fn fill_partly(&self, row: &Row) -> Option<String> {
        let parts = self.parts.iter().map(|part| match part {
            TemplatePart::Text(part) => part.clone(),
            TemplatePart::Column(name) => cell(row, name).map(plain).unwrap_or_default(),
        });
        let text: String = parts.collect();
        Some(text.trim().to_owned()).filter(|text| !text.is_empty())
    }

    /// Fills the template from a row; `None` if any cell that it refers to is empty.
    pub fn fill(&self, row: &Row) -> Option<String> {
        self.fill_with(row, plain)
    }

    /// Like [`Self::fill`], but escapes slashes in cells as a URL does.
    pub(crate) fn fill_escaped(&self, row: &Row) -> Option<String> {
        self.fill_with(row, |it| plain(it).replace('%', "%25").replace('/', "%2F"))
    }

    fn fill_with(&self, row: &Row, written: impl Fn(&Value) -> String) -> Option<String> {
        let mut text = String::new();
        for part in &self.parts {
            match part {
                TemplatePart::Text(part) => text.push_str(part),
                TemplatePart::Column(name) => text.push_str(&written(cell(row, name)?)),
            }
        }
        Some(text)
    }
}

/// Returns a row's cell in column `name`; `None` if it is absent or empty.
pub(crate) fn cell<'r>(row: &'r Row, name: &str) -> Option<&'r Value> {
    let cell = row.cells.iter().find(|(known, _)| &**known == name);
    cell.map(|(_, value)| value)
        .filter(|value| !is_empty(value))
}

/// Formats a value as text: strings are trimmed and unquoted, and other values are JSON.
pub(crate) fn plain(value: &Value) -> String {
    match value {
        Value::String(text) => text.trim().to_owned(),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::Array(_) | Value::Object(_) => {
            value.to_string()
        }
    }
}

impl Serialize for Template {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&self.text)
    }
}

impl<'de> Deserialize<'de> for Template {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        Self::parse(&text).ok_or_else(|| D::Error::custom("a brace is not closed"))
    }
}
