//! Spellings of booleans, dates and phone numbers that are read only in a column of that type.

use crate::mapping::ColumnType;
use crate::template::plain;
use crate::value::is_digits;
use serde_json::Value;
use std::ops::RangeInclusive;

/// The number of digits in a phone number, from a local one to the longest that E.164 allows.
const PHONE_DIGITS: RangeInclusive<usize> = 7..=15;

impl ColumnType {
    /// The value of a cell in a spelling that only this type reads; `None` for any other cell.
    pub fn standard_form(self, cell: &Value) -> Option<Value> {
        match self {
            Self::Boolean => spelled_boolean(&plain(cell)).map(Value::from),
            Self::Date => compact_day(&plain(cell)).map(Value::from),
            Self::Phone => bare_phone_number(&plain(cell)).map(Value::from),
            Self::Text | Self::Number | Self::Mixed | Self::Parsed => None,
        }
    }
}

/// The boolean that a text means in a column of booleans, if any.
pub fn spelled_boolean(text: &str) -> Option<bool> {
    let is_among = |words: [&str; 5]| words.iter().any(|it| it.eq_ignore_ascii_case(text.trim()));
    match is_among(["true", "t", "yes", "y", "1"]) {
        true => Some(true),
        false => is_among(["false", "f", "no", "n", "0"]).then_some(false),
    }
}

/// Rewrites 19800314 as 1980-03-14; `None` unless the text is a date of eight digits.
pub fn compact_day(text: &str) -> Option<String> {
    let digits = Some(text).filter(|it| it.len() == 8 && it.starts_with(['1', '2']))?;
    let day = [digits.get(..4)?, digits.get(4..6)?, digits.get(6..)?].join("-");
    dates::day(&day, None).map(|_| day)
}

/// The digits of a phone number, after its plus sign if it has one; `None` for any other text.
pub fn bare_phone_number(text: &str) -> Option<String> {
    let is_fraction = text.contains('.') && text.parse::<f64>().is_ok();
    // The zero in +44 (0)20 is dialled only without the country's code.
    let (sign, rest) = match text.strip_prefix('+') {
        Some(rest) => ("+", rest.replace("(0)", "")),
        None => ("", text.to_owned()),
    };
    // A slash after a whole number begins another one, as in 7946 0211/12.
    if let Some((before, _)) = rest.split_once('/')
        && before.bytes().filter(u8::is_ascii_digit).count() >= *PHONE_DIGITS.start()
    {
        return None;
    }
    let digits = rest.replace([' ', '\u{a0}', '-', '.', '/', '(', ')'], "");
    let is_number = is_digits(&digits) && PHONE_DIGITS.contains(&digits.len());
    (is_number && !is_fraction && !text.starts_with('-') && dates::day(text, None).is_none())
        .then(|| format!("{sign}{digits}"))
}

#[test]
fn only_a_whole_date_or_phone_number_is_rewritten() {
    for (column_type, text, expected) in [
        (ColumnType::Date, "19800314", Some("1980-03-14")),
        (ColumnType::Date, "19801403", None),
        (
            ColumnType::Phone,
            "+44 (0)20 7946-0211",
            Some("+442079460211"),
        ),
        (ColumnType::Phone, "(020) 7946 0211", Some("02079460211")),
        (ColumnType::Phone, "555 0100 ext. 4", None),
        (ColumnType::Phone, "030/1234567", Some("0301234567")),
        (ColumnType::Phone, "555 0100 / 555 0101", None),
        (ColumnType::Phone, "020 7946 0211/12", None),
        (ColumnType::Phone, "1234567.5", None),
        (ColumnType::Phone, "2026-12-22", None),
    ] {
        assert_eq!(
            column_type.standard_form(&text.into()),
            expected.map(Value::from),
            "{text}"
        );
    }
}
