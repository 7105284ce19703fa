//! Reads the value of a cell: tells numbers and Booleans from texts, as `stemedb assert` does.

use crate::marks::split_flag;
use dates::{DateOrder, ReadDay, day};
use serde_json::{Number, Value};
use std::borrow::Cow;
use std::fmt::Display;

/// Spaces that separate groups of digits. Without a decimal fraction, such groups may be a phone
/// number.
const SPACES: [char; 4] = [' ', '\u{a0}', '\u{202f}', '\u{2009}'];

/// Maximum significant decimal digits that an `f64` always preserves.
const DIGITS_MAX: usize = 15;

/// The number and date conventions for parsing a cell.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct CellStyle {
    /// Whether the decimal mark is a comma; `None` if unknown.
    pub(crate) decimal_comma: Option<bool>,
    pub(crate) order: Option<DateOrder>,
    /// Whether a text that looks like a number may be a name, like the version 1.10.
    pub(crate) is_name: bool,
}

impl CellStyle {
    /// Returns the decimal mark and the thousands separator.
    fn marks(self) -> (char, char) {
        match self.decimal_comma {
            Some(true) => (',', '.'),
            Some(false) | None => ('.', ','),
        }
    }
}

/// Words in column names that indicate identifiers, even if the values look like numbers.
const NAMES: [&str; 6] = [
    "version", "release", "edition", "section", "chapter", "isbn",
];
/// Word endings in column names that indicate identifiers, as in `postcode`.
const NAME_ENDINGS: [&str; 2] = ["code", "phone"];
/// Words that cancel a match in `NAMES` or `NAME_ENDINGS`, as in `Release date`.
const NO_NAMES: [&str; 2] = ["date", "cross"];

/// Whether the name of a column or predicate indicates identifiers, such as versions or postcodes.
pub(crate) fn holds_names(column: &str) -> bool {
    // Fast path: this runs for every cell, and most column names have none of these words.
    let lower = column.to_lowercase();
    if !NAMES
        .iter()
        .chain(&NAME_ENDINGS)
        .any(|name| lower.contains(name))
    {
        return false;
    }
    let mut spaced = String::new();
    for (before, letter) in " ".chars().chain(column.chars()).zip(column.chars()) {
        spaced.extend((before.is_lowercase() && letter.is_uppercase()).then_some(' '));
        spaced.extend(letter.to_lowercase());
    }
    let words = || spaced.split(|letter: char| !letter.is_alphabetic());
    let is_name = |word: &str| {
        let word = word.strip_suffix('s').unwrap_or(word);
        NAMES.contains(&word) || NAME_ENDINGS.iter().any(|ending| word.ends_with(ending))
    };
    words().any(is_name) && !words().any(|word| NO_NAMES.contains(&word))
}

/// A cell that can be parsed in two ways, such as 1,250 or 3/4/2026.
#[derive(Debug)]
pub(crate) struct AmbiguousCell {
    /// The expected form, with the flag that resolves the ambiguity.
    pub(crate) expected: &'static str,
    /// The ambiguous cell and its two possible meanings, for the error message.
    pub(crate) found: String,
}

impl AmbiguousCell {
    pub(crate) fn day(text: &str, [one, other]: [impl Display; 2]) -> Self {
        Self {
            expected: "an unambiguous date (`--date-order dmy` or `mdy` says which)",
            found: format!("{text:?}, which may be {one} or {other}"),
        }
    }

    fn number(text: &str, readings: [Number; 2]) -> Self {
        Self {
            expected: "an unambiguous number (`--decimal point` or `comma` says which)",
            ..Self::day(text, readings)
        }
    }
}

/// Parses a text as a boolean, a number or an ISO date; otherwise keeps it as text.
pub(crate) fn typed(text: &str, style: CellStyle) -> Result<Value, AmbiguousCell> {
    match text {
        "true" | "True" | "TRUE" => return Ok(true.into()),
        "false" | "False" | "FALSE" => return Ok(false.into()),
        _ => {}
    }
    if let Some(number) = sole_number(text, style)? {
        return Ok(number.into());
    }
    // Normalise dates, so that different formats of one day give equal values.
    match day(text, style.order) {
        Some(ReadDay::Day(day)) => Ok(day.to_string().into()),
        Some(ReadDay::Either(one, other)) if !style.is_name => {
            Err(AmbiguousCell::day(text, [one, other]))
        }
        Some(ReadDay::Either(..)) | None => Ok(text.into()),
    }
}

/// Parses a text as a boolean, number or date, as in an untyped file; `None` if it would stay
/// unchanged. An ambiguous number is read with a decimal point.
pub fn parsed_text(text: &str) -> Option<Value> {
    let style = CellStyle::default();
    let with_point = CellStyle {
        decimal_comma: Some(false),
        ..style
    };
    let value = typed(text, style).or_else(|_ambiguous| typed(text, with_point));
    value.ok().filter(|it| it != text)
}

/// Parses a text as a number; `None` if it is not one, and an error if it is ambiguous.
pub(crate) fn sole_number(text: &str, style: CellStyle) -> Result<Option<Number>, AmbiguousCell> {
    if style.decimal_comma.is_some() {
        return Ok(number(text, style));
    }
    if style.is_name {
        return Ok(number(text, style).filter(|_| !text.contains(',')));
    }
    match readings(text) {
        [Some(one), Some(other)] if one != other => Err(AmbiguousCell::number(text, [one, other])),
        [one, other] => Ok(one.or(other)),
    }
}

/// Parses a number for comparisons, allowing a trailing flag and spaces between digit groups.
pub(crate) fn any_number(text: &str, style: CellStyle) -> Option<f64> {
    // Fast paths: this runs for every cell.
    if !text.contains(char::is_numeric) {
        return None;
    }
    if is_digits(text) && !text.starts_with('0') && text.len() <= DIGITS_MAX {
        return text.parse().ok();
    }
    let text = split_flag(text).map_or(text, |(number, _)| number);
    let joined = without_spaces(text);
    let text = joined.as_deref().unwrap_or(text);
    let [point, comma] = readings(text);
    let number = match style.decimal_comma {
        Some(true) => comma,
        Some(false) => point,
        None => point.or(comma),
    };
    number?.as_f64()
}

/// Whether a text has digits and nothing else.
pub(crate) fn is_digits(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// Parses forms that count as numbers only with `--type COLUMN=number`: `007`, `+5`, `.5`, `1e5`.
pub(crate) fn lenient_number(text: &str, style: CellStyle) -> Option<Number> {
    let (comma, group) = style.marks();
    let is_plain = !text.contains(group) && text.matches(char::is_numeric).count() <= DIGITS_MAX;
    let value: f64 = text.replace(comma, ".").parse().ok().filter(|_| is_plain)?;
    Number::from_f64(value).and_then(|exact| format!("{value}").parse().ok().or(Some(exact)))
}

/// A whole number in groups of three digits, like `1 234 567`, without its spaces.
pub(crate) fn without_spaces(text: &str) -> Option<String> {
    let (first, rest) = text.split_once(SPACES)?;
    let first = first.strip_prefix(['-', '\u{2212}']).unwrap_or(first);
    let is_first = (1..=3).contains(&first.len()) && is_digits(first) && !first.starts_with('0');
    let mut groups = rest.split(SPACES);
    let is_grouped = is_first && groups.all(|group| group.len() == 3 && is_digits(group));
    is_grouped.then(|| text.replace(SPACES, ""))
}

/// Parses a number twice: with a decimal point, and with a decimal comma.
pub(crate) fn readings(text: &str) -> [Option<Number>; 2] {
    [false, true].map(|is_comma| {
        let style = CellStyle {
            decimal_comma: Some(is_comma),
            ..CellStyle::default()
        };
        number(text, style)
    })
}

/// Parses a number unless that would lose meaning: `007` is a code, and among identifiers `1.10` is
/// a version. Elsewhere, program output like `3.0` and `1e-05` is accepted.
fn number(text: &str, style: CellStyle) -> Option<Number> {
    // The minus sign of typeset tables.
    if let Some(rest) = text.strip_prefix('\u{2212}') {
        return number(&format!("-{rest}"), style);
    }
    let text = &*plain(text, style);
    let (comma, group) = style.marks();
    let pointed = text.replace(comma, ".");
    if !style.is_name && !text.contains(group) && is_printed_by_program(&pointed) {
        let number: f64 = pointed.parse().ok()?;
        return match number.fract() == 0.0 && number.abs() < WHOLE_MAX {
            true => format!("{number:.0}").parse().ok(),
            false => Number::from_f64(number),
        };
    }
    let digits = text.strip_prefix('-').unwrap_or(text);
    let (whole, rest) = digits.split_once(comma).unwrap_or((digits, ""));
    let has_groups = whole.contains(group);
    let mut groups = whole.split(group);
    let first = groups.next()?;
    let is_grouped =
        !has_groups || (1..=3).contains(&first.len()) && groups.all(|part| part.len() == 3);
    let whole = whole.replace(group, "");
    let is_whole = whole.bytes().all(|byte| byte.is_ascii_digit())
        && !whole.is_empty()
        && (whole == "0" || !whole.starts_with('0'));
    let is_rest = rest.bytes().all(|byte| byte.is_ascii_digit()) && !digits.ends_with(comma);
    if !(is_grouped && is_whole && is_rest) {
        return None;
    }
    // With digit groups or a decimal comma, this can only be a number. A plain `1.10` may be a
    // version.
    let rest = if has_groups || comma == ',' {
        rest.trim_end_matches('0')
    } else {
        rest
    };
    if rest.ends_with('0') {
        return None;
    }
    let sign = if text.starts_with('-') { "-" } else { "" };
    let literal = match rest {
        "" => format!("{sign}{whole}"),
        rest => format!("{sign}{whole}.{rest}"),
    };
    // More digits would be rounded, so keep such a value as text.
    literal
        .parse()
        .ok()
        .filter(|_| whole.len() + rest.len() <= DIGITS_MAX)
}

/// Normalises full-width digits, and apostrophes or spaces between digit groups. A text that
/// already has the usual thousands separator is left unchanged.
fn plain(text: &str, style: CellStyle) -> Cow<'_, str> {
    let (comma, group) = style.marks();
    let has_spaces = text.contains(comma);
    let is_group = |letter| matches!(letter, '\'' | '’') || has_spaces && SPACES.contains(&letter);
    let is_wide = |letter| ('０'..='９').contains(&letter) || matches!(letter, '．' | '，' | '－');
    if style.is_name || text.contains(group) || !text.contains(|one| is_group(one) || is_wide(one))
    {
        return Cow::Borrowed(text);
    }
    let plain = |letter| match letter {
        letter if is_group(letter) => group,
        letter if is_wide(letter) => char::from_u32(u32::from(letter) - WIDER).unwrap_or(letter),
        letter => letter,
    };
    Cow::Owned(text.chars().map(plain).collect())
}

/// The code point offset from ASCII characters to their full-width forms.
const WIDER: u32 = 0xFEE0;

/// 2^53: below it, `f64` represents every integer exactly.
pub(crate) const WHOLE_MAX: f64 = 9_007_199_254_740_992.0;

/// Whether a text has the form of a number with a point or an exponent: `-12.50`, `1.2e+06`.
fn is_printed_by_program(text: &str) -> bool {
    let unsigned = text.trim_start_matches(['-', '+']);
    let (number, power) = match unsigned.split_once(['e', 'E']) {
        Some((number, power)) => (number, Some(power)),
        None => (unsigned, None),
    };
    let is_power = power.is_none_or(|power| is_digits(power.trim_start_matches(['-', '+'])));
    let (whole, rest) = match number.split_once('.') {
        Some((whole, rest)) => (whole, Some(rest)),
        None => (number, None),
    };
    let has_form = rest.is_some() || power.is_some_and(|power| power.starts_with(['-', '+']));
    let is_number = is_digits(whole) && (whole == "0" || !whole.starts_with('0'));
    has_form
        && is_power
        && is_number
        && rest.is_none_or(is_digits)
        && text.len() - unsigned.len() <= 1
}
