//! Parses one cell in the context of its column: as a value, a number with a flag, or a missing
//! value.

use crate::mapping::{ColumnType, Mapping};
use crate::marks::{ValueKinds, may_be_missing, split_flag};
use crate::quantity::{UnitTest, split_unit};
use crate::table::is_empty;
use crate::template::plain;
use crate::value::{
    AmbiguousCell, CellStyle, any_number, is_digits, lenient_number, sole_number, typed,
    without_spaces,
};
use serde_json::Value;
use std::borrow::Cow;

/// The parsed content of a cell, or of one list item in it.
#[derive(Debug, PartialEq)]
pub(crate) enum CellReading {
    /// The cell is empty.
    Empty,
    /// The cell holds this missing-value marker.
    Missing(String),
    /// A number, boolean or text, and the flag that follows a number, if any.
    Value(Value, Option<String>),
    /// A number, and the unit beside it.
    Quantity(Value, String),
}

/// The column settings that determine how a cell is parsed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct CellContext<'a> {
    pub(crate) mapping: &'a Mapping,
    pub(crate) style: CellStyle,
    /// The column's type, if set by the user or inferred from the whole column.
    pub(crate) column_type: Option<ColumnType>,
    /// Whether the file format has types, so that strings are not parsed as numbers.
    pub(crate) is_typed: bool,
    /// Whether the column has a period, unit or scale factor, which suggests that it holds numbers.
    pub(crate) is_measured: bool,
    /// Recognises a unit inside a cell; `None` if the column already specifies its unit.
    pub(crate) is_unit: Option<UnitTest>,
}

impl CellContext<'_> {
    /// Parses a cell, given the `kinds` of value seen in its column.
    pub(crate) fn read(
        self,
        cell: &Value,
        kinds: &ValueKinds,
    ) -> Result<CellReading, AmbiguousCell> {
        if is_empty(cell) {
            return Ok(CellReading::Empty);
        }
        if let Some(mark) = self.named_mark(cell) {
            return Ok(CellReading::Missing(mark.to_owned()));
        }
        if let Some(value) = self.column_type.and_then(|it| it.standard_form(cell)) {
            return Ok(CellReading::Value(value, None));
        }
        match self.column_type {
            Some(ColumnType::Text | ColumnType::Phone) => Ok(self.read_text(cell, kinds)),
            Some(ColumnType::Number) => self.read_number(cell),
            Some(
                ColumnType::Mixed | ColumnType::Parsed | ColumnType::Boolean | ColumnType::Date,
            )
            | None => self.read_any(cell, kinds),
        }
    }

    /// Whether the column's type says that its values are stored as texts.
    pub(crate) fn expects_texts(self) -> bool {
        matches!(
            self.column_type,
            Some(ColumnType::Text | ColumnType::Date | ColumnType::Phone)
        )
    }

    fn read_text(self, cell: &Value, kinds: &ValueKinds) -> CellReading {
        // A column of floats has 56789.0 for the code 56789.
        let float = cell.as_f64().filter(|_| cell.is_f64());
        let text = float.map_or_else(|| plain(cell), |number| number.to_string());
        match kinds.is_missing_text(&text) && !self.is_kept(&text) {
            true => CellReading::Missing(text),
            false => CellReading::Value(text.into(), None),
        }
    }

    fn read_number(self, cell: &Value) -> Result<CellReading, AmbiguousCell> {
        let numbers = ValueKinds {
            numbers: 1,
            ..ValueKinds::default()
        };
        let text = plain(cell);
        let reading = self.read_any(cell, &numbers)?;
        if !matches!(&reading, CellReading::Value(value, _) if !value.is_number())
            || self.is_kept(&text)
        {
            return Ok(reading);
        }
        let number = lenient_number(&text, self.style).ok_or_else(|| AmbiguousCell {
            expected: "a number, as --type says (--missing adds a missing-value marker)",
            found: format!("{text:?}"),
        })?;
        Ok(CellReading::Value(number.into(), None))
    }

    /// Parses a cell, inferring the type from its content.
    fn read_any(self, cell: &Value, kinds: &ValueKinds) -> Result<CellReading, AmbiguousCell> {
        let text = match cell {
            Value::String(text) => text.trim(),
            Value::Array(_) | Value::Object(_) => {
                return Ok(CellReading::Value(cell.to_string().into(), None));
            }
            Value::Null | Value::Bool(_) | Value::Number(_) => {
                return Ok(CellReading::Value(cell.clone(), None));
            }
        };
        if self.is_kept(text) {
            return Ok(CellReading::Value(text.into(), None));
        }
        if kinds.is_missing(text, self.style.is_name) {
            return Ok(CellReading::Missing(text.to_owned()));
        }
        let value = match self.is_typed {
            true => text.into(),
            false => typed(text, self.style)?,
        };
        let is_among_numbers = kinds.are_numbers() || self.is_measured && !kinds.are_texts();
        if !value.is_string() || !is_among_numbers || self.style.is_name {
            return Ok(CellReading::Value(value, None));
        }
        let (digits, flag) = split_flag(text).unzip();
        let number = match self.is_typed && flag.is_none() {
            true => None,
            false => self.number(digits.unwrap_or(text))?,
        };
        if let Some(number) = number {
            return Ok(CellReading::Value(number, flag.map(str::to_owned)));
        }
        if let Some((digits, unit)) = self.quantity(text)
            && let Some(number) = self.number(digits)?
        {
            return Ok(CellReading::Quantity(number, unit));
        }
        Ok(CellReading::Value(value, None))
    }

    fn number(self, digits: &str) -> Result<Option<Value>, AmbiguousCell> {
        let joined = without_spaces(digits);
        Ok(sole_number(joined.as_deref().unwrap_or(digits), self.style)?.map(Value::from))
    }

    /// The digits and the unit of a text like `2.4 mg`.
    pub(crate) fn quantity(self, text: &str) -> Option<(&str, String)> {
        let parts = split_unit(text, self.is_unit?);
        parts.filter(|(digits, _)| any_number(digits, self.style).is_some())
    }

    /// Counts a cell in `kinds`, the statistics from which its column's type is inferred.
    pub(crate) fn survey(self, cell: &Value, kinds: &mut ValueKinds) {
        if is_empty(cell) || self.named_mark(cell).is_some() {
            return;
        }
        let Some(text) = cell.as_str().map(str::trim) else {
            kinds.numbers += u64::from(cell.is_number());
            return;
        };
        let is_number = any_number(text, self.style).is_some();
        let is_open = || {
            // A phone number has three digits in its first group, too.
            let first = text.chars().take_while(char::is_ascii_digit).count();
            split_flag(text).is_some() || first == 3 && without_spaces(text).is_some()
        };
        if may_be_missing(text) {
            // Beside a comma and without numbers, a full stop is a value too.
            kinds.has_doubtful |= text == ",";
            return;
        }
        if is_number && is_open() {
            kinds.has_doubtful |= !self.is_measured;
            return;
        }
        match !self.is_typed && (is_number || self.is_measured && self.quantity(text).is_some()) {
            true => kinds.numbers += 1,
            false => {
                kinds.note_text(text, 0);
                kinds.digit_texts += u64::from(is_digits(text));
            }
        }
    }

    /// Whether the user declared this text to be a value, with `--keep`.
    pub(crate) fn is_kept(self, text: &str) -> bool {
        self.mapping.keep.iter().any(|kept| kept.trim() == text)
    }

    /// Returns the `--missing` marker that the cell matches. Numbers match by value: -999 is also
    /// -999.0.
    pub(crate) fn named_mark(&self, cell: &Value) -> Option<&str> {
        if self.mapping.missing.is_empty() {
            return None;
        }
        let text = plain(cell);
        let number = cell.as_f64().or_else(|| any_number(&text, self.style));
        let mut marks = self.mapping.missing.iter().map(|mark| mark.trim());
        marks.find(|mark| *mark == text || number.is_some() && mark.parse().ok() == number)
    }
}

/// The values in a cell: those of a list, those between separators, or the cell itself.
pub(crate) fn parts<'c>(cell: &'c Value, separator: Option<&str>) -> Cow<'c, [Value]> {
    match (cell, separator) {
        (Value::Array(all), _) => Cow::Borrowed(all),
        // The slash of `n/a` separates nothing.
        (Value::String(text), Some(separator)) if !may_be_missing(text.trim()) => {
            text.split(separator).map(Value::from).collect()
        }
        _ => Cow::Borrowed(std::slice::from_ref(cell)),
    }
}
