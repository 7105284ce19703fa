//! Notes the units and formats of a column's values, to bring files to a common form. No I/O.
//!
//! Whether digits are numbers or text is decided by [`intake::ColumnProfile`], as for an import.

use super::cells::HeldCell;
use importer::units::is_unit;
use intake::{
    DUMPED_NULL, ReadDay, bare_phone_number, compact_day, may_be_missing, parsed_text, read_day,
    spelled_boolean, split_unit,
};
use matching::StatedValue;
use serde_json::Value;
use std::collections::BTreeSet;

/// Possible separators of list items within a cell, the most likely first.
const SEPARATORS: [char; 3] = [';', '|', ','];
/// A column with fewer distinct dates may tell when the table was made.
const PERIOD_DAYS_MIN: usize = 3;
/// Memory limit for one column's sample of values.
const SAMPLE_BYTES_MAX: usize = 1 << 20;

/// A profile of a column: the kinds of value that it contains, and a sample.
#[derive(Debug, Default)]
pub(crate) struct ColumnValues {
    /// Units attached to numbers. `text_units` has the units in texts like `24 m`.
    number_units: SeenUnits,
    text_units: SeenUnits,
    /// Number of values, without missing-value markers. `quantities` counts the texts like `24 m`.
    count: u64,
    quantities: u64,
    pub(crate) has_booleans: bool,
    /// Whether the column has texts like `true`. `has_spelled_days` marks dates in a format other
    /// than 2026-12-22.
    pub(crate) has_spelled_booleans: bool,
    pub(crate) has_spelled_days: bool,
    pub(crate) has_numbers: bool,
    /// Whether the column has numbers written as text, as is common in JSON.
    pub(crate) has_numerals: bool,
    /// Whether the column has digits that would change if read as a number, like the postal
    /// code 01234.
    has_codes: bool,
    /// The first text like 1.10, which would lose its trailing zero as a number.
    pub(crate) trailing_zero: Option<String>,
    pub(crate) has_words: bool,
    pub(crate) has_dumped_null: bool,
    /// Number of values that are in an array with others.
    pub(crate) array_items: u64,
    /// The possible list separators that occur in the column's texts.
    separators: BTreeSet<char>,
    /// The column's first distinct values, in lower case.
    sample: BTreeSet<String>,
    sample_bytes: usize,
}

/// The first unit of measurement seen in a column, and whether the column has other units too.
#[derive(Debug, Default)]
pub(crate) struct SeenUnits {
    pub(crate) first: Option<String>,
    pub(crate) are_several: bool,
}

impl SeenUnits {
    fn note(&mut self, unit: &str) {
        self.are_several |= self.first.get_or_insert_with(|| unit.to_owned()) != unit;
    }
}

impl ColumnValues {
    /// Adds a cell to the profile. A boolean arrives as text, with `is_boolean` set.
    pub(crate) fn note(&mut self, cell: &HeldCell, is_boolean: bool) {
        if !cell.unit.is_empty() {
            self.number_units.note(&cell.unit);
        }
        self.count += 1;
        match cell.value.stated() {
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
                    Some(Value::Number(_)) => self.has_numerals = true,
                    Some(_) => self.has_spelled_days = true,
                    None if may_be_missing(text) => self.count -= 1,
                    None => self.note_word(text),
                }
                self.has_dumped_null |= text == DUMPED_NULL;
                self.separators
                    .extend(text.chars().filter(|it| SEPARATORS.contains(it)));
            }
            StatedValue::Number(_) => self.has_numbers = true,
        }
        if self.sample_bytes < SAMPLE_BYTES_MAX {
            let text = match cell.value.stated() {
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
    pub(crate) fn has_mostly_quantities(&self) -> bool {
        2 * self.quantities > self.count
    }

    pub(crate) fn has_lists(&self) -> bool {
        self.array_items > 0
    }

    /// Whether lists are the rule, and not a few cells that have two answers.
    pub(crate) fn has_many_lists(&self) -> bool {
        4 * self.array_items > self.count
    }

    pub(crate) fn units(&self) -> &SeenUnits {
        match self.has_mostly_quantities() && self.number_units.first.is_none() {
            true => &self.text_units,
            false => &self.number_units,
        }
    }

    /// Whether the column has values that could be read either as numbers or as text.
    pub(crate) fn has_digits(&self) -> bool {
        self.has_numbers || self.has_numerals || self.has_codes
    }

    /// Whether reading the column with the type `text` could change any value.
    pub(crate) fn depends_on_type(&self) -> bool {
        self.has_digits() || self.has_booleans || self.has_days()
    }

    /// Whether the sample has dates in the stored format, like 2026-12-22.
    pub(crate) fn has_days(&self) -> bool {
        self.sample.iter().any(|text| is_day(text))
    }

    /// The first and the last date, if the sample has several and nothing else.
    pub(crate) fn period(&self) -> Option<[&String; 2]> {
        let are_days =
            self.sample.len() >= PERIOD_DAYS_MIN && self.sample.iter().all(|it| is_day(it));
        Some([self.sample.first()?, self.sample.last()?]).filter(|_| are_days)
    }

    /// Whether all values are words or digits for true and false.
    pub(crate) fn may_be_booleans(&self) -> bool {
        let is_boolean = |it: &String| spelled_boolean(it).is_some() || may_be_missing(it);
        self.sample.iter().all(is_boolean)
    }

    /// Whether all values are dates like 19800314.
    pub(crate) fn may_be_compact_days(&self) -> bool {
        let is_day = |it: &String| compact_day(it).is_some() || may_be_missing(it);
        self.has_digits() && self.sample.iter().all(is_day)
    }

    /// The phone numbers in the sample, each with its spelling. They need a plus sign, unless the
    /// column `is_named` for phone numbers.
    pub(crate) fn phone_numbers(&self, is_named: bool) -> impl Iterator<Item = (String, &String)> {
        let texts = self
            .sample
            .iter()
            .filter(move |it| is_named || it.starts_with('+'));
        texts.filter_map(|it| Some((bare_phone_number(it)?, it)))
    }

    /// Guesses the list separator of this column by comparing it with `lists`, the matching columns
    /// of other files. The separator must split cells into values found there, and occur in none of
    /// those values.
    pub(crate) fn separator(&self, lists: &[&Self]) -> Option<char> {
        let is_listed = |part: &&str| lists.iter().any(|it| it.sample.contains(*part));
        // A text with exactly one known part, like `Washington, D.C.`, votes against the separator.
        // A text with no known part abstains, since the other files may lack that row.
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

fn is_day(text: &str) -> bool {
    match read_day(text, None) {
        Some(ReadDay::Day(day)) => day.to_string() == text,
        Some(ReadDay::Either(..)) | None => false,
    }
}

/// Parses a text as a number. `None` if it is not one, or would lose a plus sign, leading zeros or
/// integer digits.
fn numeral(text: &str) -> Option<f64> {
    let number: f64 = serde_json::from_str(text).ok()?;
    (text.contains('.') || number.to_string() == text).then_some(number)
}

/// The number and the unit of a text like `24 m`.
pub(crate) fn quantity(text: &str) -> Option<(f64, String)> {
    let (digits, unit) = split_unit(text, is_unit)?;
    Some((parsed_text(digits)?.as_f64()?, unit))
}
