//! What the cells of a column look like. No I/O.

use importer::units::is_unit;
use intake::{DUMPED_NULL, ReadDay, may_be_missing, parsed_text, read_day, split_unit};
use matching::{StatedCell, StatedValue};
use serde_json::Value;
use std::collections::BTreeSet;

/// What may stand between the values of a list in one cell, the likeliest first.
const SEPARATORS: [char; 3] = [';', '|', ','];
/// The memory for the sample of one column.
const SAMPLE_BYTES_MAX: usize = 1 << 20;

/// What the cells of a column are.
#[derive(Default)]
pub(super) struct ColumnValues {
    /// Those of its numbers, and those in texts like `24 m`.
    number_units: SeenUnits,
    text_units: SeenUnits,
    /// How many values it has, without marks for missing ones, and how many are such texts.
    count: u64,
    quantities: u64,
    pub(super) has_booleans: bool,
    /// Texts like `true`, and dates that are not written like 2026-12-22.
    pub(super) has_spelled_booleans: bool,
    pub(super) has_spelled_days: bool,
    pub(super) has_numbers: bool,
    /// Texts that are numbers, as JSON often has them.
    pub(super) has_numerals: bool,
    /// Those like 1,200 or 1,2, which are none if their column holds codes.
    pub(super) has_formatted_numerals: bool,
    /// Texts that would lose something as numbers, like the postal code 01234.
    pub(super) has_codes: bool,
    /// The first text that is an amount unless its column holds codes, like 1.10.
    pub(super) trailing_zero: Option<String>,
    pub(super) has_words: bool,
    pub(super) has_fractions: bool,
    pub(super) has_dumped_null: bool,
    /// Whether a cell is an array of several values.
    pub(super) has_arrays: bool,
    /// Those that its texts have.
    separators: BTreeSet<char>,
    /// Its first distinct values, in lower case.
    sample: BTreeSet<String>,
    sample_bytes: usize,
}

/// The units in a column.
#[derive(Default)]
pub(super) struct SeenUnits {
    pub(super) first: Option<String>,
    pub(super) are_several: bool,
}

impl SeenUnits {
    fn note(&mut self, unit: &str) {
        self.are_several |= self.first.get_or_insert_with(|| unit.to_owned()) != unit;
    }
}

impl ColumnValues {
    /// A Boolean comes as its text.
    pub(super) fn note(&mut self, cell: &StatedCell<'_>, is_boolean: bool) {
        if !cell.unit.is_empty() {
            self.number_units.note(cell.unit);
        }
        self.count += 1;
        match cell.value {
            _ if is_boolean => self.has_booleans = true,
            StatedValue::Text(text) if numeral(text).is_some() => {
                self.has_numerals = true;
                if text.contains('.') && text.ends_with('0') {
                    self.trailing_zero.get_or_insert_with(|| text.to_owned());
                }
            }
            StatedValue::Text(text) if text.parse::<u128>().is_ok() => self.has_codes = true,
            StatedValue::Text(text) => {
                match parsed_text(text) {
                    Some(Value::Bool(_)) => self.has_spelled_booleans = true,
                    Some(Value::Number(_)) => {
                        self.has_numerals = true;
                        self.has_formatted_numerals = true;
                    }
                    Some(_) => self.has_spelled_days = true,
                    None if may_be_missing(text) => self.count -= 1,
                    None => self.note_word(text),
                }
                self.has_dumped_null |= text == DUMPED_NULL;
                self.separators
                    .extend(text.chars().filter(|it| SEPARATORS.contains(it)));
            }
            StatedValue::Number(number) => {
                self.has_numbers = true;
                self.has_fractions |= number.fract() != 0.0;
            }
        }
        if self.sample_bytes < SAMPLE_BYTES_MAX {
            let text = match cell.value {
                StatedValue::Text(text) => text.to_lowercase(),
                StatedValue::Number(number) => number.to_string(),
            };
            let bytes = size_of::<String>() + text.len();
            self.sample_bytes += usize::from(self.sample.insert(text)) * bytes;
        }
    }

    fn note_word(&mut self, text: &str) {
        self.has_words = true;
        if let Some((_, unit)) = quantity(text) {
            self.text_units.note(&unit);
            self.quantities += 1;
        }
    }

    /// Whether most values are texts like `24 m`. A stray `12g` may be an address.
    pub(super) fn has_mostly_quantities(&self) -> bool {
        2 * self.quantities > self.count
    }

    pub(super) fn units(&self) -> &SeenUnits {
        match self.has_mostly_quantities() && self.number_units.first.is_none() {
            true => &self.text_units,
            false => &self.number_units,
        }
    }

    /// Whether it has values that may be read as numbers or as text.
    pub(super) fn has_digits(&self) -> bool {
        self.has_numbers || self.has_numerals || self.has_codes
    }

    /// Whether the type `text` may change a value.
    pub(super) fn depends_on_type(&self) -> bool {
        self.has_digits() || self.has_booleans || self.has_days()
    }

    /// Whether it has dates as they are stored.
    pub(super) fn has_days(&self) -> bool {
        self.sample.iter().any(|text| match read_day(text, None) {
            Some(ReadDay::Day(day)) => day.to_string() == *text,
            Some(ReadDay::Either(..)) | None => false,
        })
    }

    /// Whether more than a stray value is like 1.2.3.
    pub(super) fn has_versions(&self) -> bool {
        let is_version = |text: &&String| {
            let is_part = |part: &str| part.len() <= 2 && part.parse::<u8>().is_ok();
            text.split('.').count() > 2 && text.split('.').all(is_part)
        };
        100 * self.sample.iter().filter(is_version).count() > self.sample.len()
    }

    /// The sign at which its texts fall into values of other files' lists, none of which has it.
    pub(super) fn separator(&self, lists: &[&Self]) -> Option<char> {
        let is_listed = |part: &&str| lists.iter().any(|it| it.sample.contains(*part));
        // One known part speaks against it, as in `Washington, D.C.`. Other files may just lack
        // the rows of which no part is known.
        let vote = |text: &str, sign: char| match BTreeSet::from_iter(
            text.split(sign).map(str::trim).filter(is_listed),
        )
        .len()
        {
            0 => 0,
            1 => -1,
            _ => 1,
        };
        SEPARATORS.into_iter().find(|sign| {
            let texts = self.sample.iter().filter(|it| it.contains(*sign));
            lists.iter().all(|it| !it.separators.contains(sign))
                && texts.map(|it| vote(it, *sign)).sum::<i64>() > 0
        })
    }
}

/// The number that a text is, unless it has a sign, zeros or digits that a number would lose.
fn numeral(text: &str) -> Option<f64> {
    let number: f64 = serde_json::from_str(text).ok()?;
    (text.contains('.') || number.to_string() == text).then_some(number)
}

/// The number and the unit of a text like `24 m`.
pub(super) fn quantity(text: &str) -> Option<(f64, String)> {
    let (digits, unit) = split_unit(text, is_unit)?;
    Some((parsed_text(digits)?.as_f64()?, unit))
}
