//! Typed columns, and their cells.

use crate::escaping::csv_cell;
use serde::{Deserialize, Serialize};
use serde_json::{Number, Value};

/// The separator between the items of a list in CSV.
const ITEM_SEPARATOR: &str = "; ";

/// The type of a column's cells.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ColumnType {
    /// A text column that has a value in every row.
    Label,
    /// The column holds text.
    Text,
    /// The column holds numbers, which may have fractions.
    Number,
    /// A whole number within 2^53.
    Integer,
    /// The column holds `true` or `false`.
    Boolean,
    /// A date, held as text like 2026-07-14.
    Day,
}

/// The name and type of a column.
#[derive(Clone, Debug)]
pub struct RowColumn {
    /// The column heading.
    pub name: String,
    /// The predicate whose values the column has, if it has any.
    pub predicate: Option<String>,
    /// The type of the column's cells.
    pub of: ColumnType,
    /// Whether any of the column's cells is a list.
    pub is_list: bool,
}

/// The value of a cell. `Number(None)` stands for a missing value.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum RowCell {
    /// Text.
    Text(String),
    /// A number in a column of texts.
    Numeral(String),
    /// A number, or no value.
    Number(Option<f64>),
    /// A boolean.
    Boolean(bool),
    /// Several values.
    List(Vec<Self>),
}

impl RowColumn {
    /// Formats the heading as a CSV field.
    pub fn csv(&self, is_raw: bool) -> String {
        RowCell::Text(self.name.clone()).csv(is_raw)
    }

    /// A column with this heading.
    pub fn new(name: &str, of: ColumnType) -> Self {
        Self {
            name: name.to_owned(),
            predicate: None,
            of,
            is_list: false,
        }
    }
}

impl RowCell {
    /// A cell without a value, in a column of any type.
    pub const MISSING: Self = Self::Number(None);

    /// The cell's values: none if it is missing, the items of a list, or else the cell itself.
    pub fn items(&self) -> &[Self] {
        match self {
            Self::List(items) => items,
            Self::Number(None) => &[],
            Self::Text(_) | Self::Numeral(_) | Self::Number(_) | Self::Boolean(_) => {
                std::slice::from_ref(self)
            }
        }
    }

    /// Formats the cell as text. A list is written as JSON if an item contains the separator.
    pub fn text(&self) -> String {
        match self {
            Self::Text(text) | Self::Numeral(text) => text.clone(),
            Self::Number(number) => number.map_or_else(String::new, |number| number.to_string()),
            Self::Boolean(boolean) => boolean.to_string(),
            Self::List(items) => {
                let texts: Vec<_> = items.iter().map(Self::text).collect();
                match texts.iter().any(|text| text.contains(';')) {
                    true => Value::from(texts).to_string(),
                    false => texts.join(ITEM_SEPARATOR),
                }
            }
        }
    }

    /// Formats the cell as a CSV field. Unless `is_raw`, text is escaped so that a spreadsheet does
    /// not run it as a formula.
    pub fn csv(&self, is_raw: bool) -> String {
        match self {
            Self::Text(text) if !is_raw => csv_cell(text),
            Self::List(_) if !is_raw => csv_cell(&self.text()),
            Self::Text(_)
            | Self::List(_)
            | Self::Numeral(_)
            | Self::Number(_)
            | Self::Boolean(_) => self.text(),
        }
    }

    /// Converts the cell to JSON, for a column of type `of`.
    #[expect(clippy::cast_possible_truncation, reason = "the column is of integers")]
    pub fn json(&self, of: ColumnType) -> Value {
        match self {
            Self::Text(text) | Self::Numeral(text) => text.as_str().into(),
            Self::Number(Some(number)) if of == ColumnType::Integer => (*number as i64).into(),
            Self::Number(number) => number.and_then(Number::from_f64).into(),
            Self::Boolean(boolean) => (*boolean).into(),
            Self::List(items) => items.iter().map(|item| item.json(of)).collect(),
        }
    }
}
