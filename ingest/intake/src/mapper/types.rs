//! Decides once for a column whether its digits are numbers or text, in one table or in several.

use super::{OTHER_PROPERTIES, PropertyKinds, RowMapper};
use crate::cell::CellContext;
use crate::guess::{VALUES, has_word, is_one_of};
use crate::mapping::ColumnType;
use crate::marks::may_be_missing;
use crate::parsed_text;
use crate::plan::{ColumnRole, ValueColumn};
use crate::row_key::is_id;
use crate::table::is_empty;
use crate::template::plain;
use crate::value::{CellStyle, any_number, holds_names, is_digits, lenient_number, sole_number};
use dates::DateOrder;
use serde_json::Value;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Additional words in column names that indicate codes rather than amounts.
const CODE_WORDS: [&str; 7] = ["zip", "postal", "plz", "fips", "ean", "upc", "ssn"];
/// Maximum length of a text that is checked for being a number or a date, and of a stored example.
const SPELLING_BYTES_MAX: usize = 40;
/// Maximum whole parts, like the 1 of 1.10, whose spellings a column tracks. Versions have few.
const WHOLE_PARTS_MAX: usize = 128;
const MONTHS: [&str; 12] = [
    "jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec",
];

/// A predicate whose numbers may be meant as text.
#[derive(Debug)]
pub struct TextProposal {
    /// The predicate under which the values are claimed.
    pub predicate: String,
    /// The name to give to `--type`: the column, or the predicate if rows name their predicates.
    pub name: String,
    /// The evidence that the numbers are text.
    pub reason: TextReason,
}

/// Why numbers may be meant as text.
#[derive(Debug, PartialEq, Eq)]
pub enum TextReason {
    /// The column also has codes that are not numbers. Holds an example.
    Codes(String),
    /// The column mostly has words. Holds one of its numbers as an example.
    Words(String),
    /// Only the column's name suggests that its numbers are identifiers, not quantities.
    Name,
    /// Only the equal length of all the numbers suggests codes.
    Width,
}

impl TextReason {
    /// Whether the table alone is enough evidence. Otherwise stored text values must confirm it.
    pub fn is_evident(&self) -> bool {
        matches!(self, Self::Codes(_) | Self::Words(_))
    }
}

/// Whether a column's name indicates codes rather than amounts: versions, ids, postal codes.
fn holds_codes(name: &str) -> bool {
    holds_names(name) || is_id(name) || has_word(name, &CODE_WORDS)
}

/// How many cells are of one kind, and the first of them.
#[derive(Clone, Debug, Default)]
struct SeenCells {
    count: u64,
    example: String,
}

impl SeenCells {
    fn note(&mut self, text: &str) {
        if self.count == 0 {
            self.example = text.chars().take(SPELLING_BYTES_MAX).collect();
        }
        self.count += 1;
    }
}

/// The numbers that would lose their meaning if they were versions.
#[derive(Clone, Debug, Default)]
struct TrailingZeros {
    /// Numbers like 1.10.
    padded: SeenCells,
    /// For each whole part, a bit for each digit seen as in 1.1, and for each seen as in 1.10.
    tenths: BTreeMap<u16, (u16, u16)>,
    /// The short spelling of the first number that has both.
    twin: Option<String>,
}

impl TrailingZeros {
    fn note(&mut self, text: &str) {
        let Some((whole, fraction)) = text.split_once('.') else {
            return;
        };
        let is_padded = fraction.ends_with('0');
        if is_padded {
            self.padded.note(text);
        }
        if self.twin.is_none()
            && self.tenths.len() < WHOLE_PARTS_MAX
            && let [digit @ b'1'..=b'9'] | [digit @ b'1'..=b'9', b'0'] = fraction.as_bytes()
            && let Ok(whole) = whole.parse::<u16>()
        {
            let bit = 1_u16 << (*digit - b'0');
            let (short, long) = self.tenths.entry(whole).or_default();
            match is_padded {
                true => *long |= bit,
                false => *short |= bit,
            }
            if (*short & *long) != 0 {
                self.twin = Some(text.trim_end_matches('0').to_owned());
            }
        }
    }
}

/// Statistics for inferring a predicate's type, from the rows that pass the filter.
#[derive(Clone, Debug, Default)]
pub(super) struct TypeEvidence {
    /// Facts about the first column seen for this predicate.
    column: Option<ColumnFacts>,
    numbers: SeenCells,
    /// Whether any number has a non-digit, such as a sign or a decimal mark.
    has_fractions: bool,
    /// Cells of digits with a leading zero.
    codes: SeenCells,
    /// The fewest and the most digits of codes and whole numbers.
    widths: Option<(usize, usize)>,
    booleans: u64,
    dates: u64,
    /// Texts that look like numbers in a format that is not parsed by default.
    odd_numbers: SeenCells,
    odd_dates: SeenCells,
    /// Number of texts other than codes and dates. `with_digits` counts those with a digit, and
    /// `words` those that begin with a letter.
    texts: u64,
    with_digits: SeenCells,
    /// Texts like 1.2.3, beside which 1.10 is no number.
    versions: SeenCells,
    zeros: TrailingZeros,
    /// Whether a text is like 1.10, and so differs from the number that it may be.
    has_padded_fraction: bool,
    /// Whether points group the digits, as in 1.500 beside decimal commas.
    has_points_in_wholes: bool,
    /// The order of day and month in the column's table.
    order: Option<DateOrder>,
    /// Number of texts that are plain whole numbers, as in JSON's `"12"`.
    numerals: u64,
    /// Number of texts that are other numbers, like `"1.10"` and `"1,200"`.
    written_numbers: u64,
    words: u64,
}

#[derive(Clone, Debug)]
struct ColumnFacts {
    /// The column's name; `None` if the rows name their predicates.
    name: Option<Arc<str>>,
    is_decided: bool,
    is_typed: bool,
    /// Whether the column has its own unit or period.
    has_unit: bool,
    /// Whether a unit or a period, of the column or its rows, suggests numeric values.
    is_measured: bool,
}

impl TypeEvidence {
    /// Adds a cell to the statistics. `is_number` is true if the survey counted it as a number.
    pub(super) fn note(
        &mut self,
        cell: &Value,
        is_number: bool,
        context: CellContext<'_>,
        column: &ValueColumn,
    ) {
        if is_empty(cell) || context.named_mark(cell).is_some() {
            return;
        }
        self.column.get_or_insert_with(|| ColumnFacts {
            name: column.predicate.as_ref().map(|_| Arc::clone(&column.name)),
            is_decided: context.column_type.is_some() || column.rule.scale.is_some(),
            is_typed: context.is_typed,
            has_unit: column.heading.unit.is_some()
                || column.heading.period.is_some()
                || column.rule.unit.is_some(),
            is_measured: context.is_measured,
        });
        self.order = context.style.order;
        match cell {
            Value::String(text) => self.note_text(text.trim(), is_number, context),
            Value::Number(_) => self.note_number(plain(cell).trim_end_matches(".0")),
            Value::Bool(_) => self.booleans += 1,
            Value::Null | Value::Array(_) | Value::Object(_) => self.texts += 1,
        }
    }

    fn note_text(&mut self, text: &str, is_number: bool, context: CellContext<'_>) {
        self.note_point(text, context.style);
        // In a column of versions, 1.10 is not a number.
        let is_spelled_so = || !matches!(sole_number(text, context.style), Ok(None));
        if is_number && (!context.style.is_name || is_spelled_so()) {
            return self.note_number(text);
        }
        if may_be_missing(text) || context.is_kept(text) {
            return;
        }
        let has_digits = text.contains(|letter: char| letter.is_ascii_digit());
        let is_short = has_digits && text.len() <= SPELLING_BYTES_MAX;
        if is_digits(text) && text.len() > 1 && text.starts_with('0') {
            self.codes.note(text);
            self.note_width(text);
        } else if is_short && dates::day(text, context.style.order).is_some() {
            self.dates += 1;
        } else if ["true", "True", "TRUE", "false", "False", "FALSE"].contains(&text) {
            self.booleans += u64::from(!context.is_typed);
            self.texts += u64::from(context.is_typed);
        } else {
            self.texts += 1;
            self.words += u64::from(text.starts_with(char::is_alphabetic));
            if has_digits {
                self.with_digits.note(text);
            }
            if is_digits(text) {
                self.numerals += 1;
            } else if is_short && parsed_text(text).is_some_and(|it| it.is_number()) {
                self.written_numbers += 1;
            }
            if is_version(text) {
                self.versions.note(text);
            }
            if is_short && looks_like_date(text) {
                self.odd_dates.note(text);
            } else if is_short && looks_like_number(text) {
                self.odd_numbers.note(text);
            }
        }
    }

    fn note_point(&mut self, text: &str, style: CellStyle) {
        let has_decimal_comma = style.decimal_comma == Some(true);
        let parts = text.split_once(|it| it == '.' || (it == ',' && has_decimal_comma));
        let Some((_, digits)) = parts.filter(|it| is_digits(it.0) && is_digits(it.1)) else {
            return;
        };
        self.has_points_in_wholes |= has_decimal_comma && text.contains('.') && digits.len() == 3;
        self.has_padded_fraction |= digits.ends_with('0') && digits.contains(|it| it != '0');
    }

    fn note_number(&mut self, text: &str) {
        self.numbers.note(text);
        self.zeros.note(text);
        self.has_fractions |= !is_digits(text);
        self.note_width(text);
    }

    fn note_width(&mut self, text: &str) {
        let (least, most) = self.widths.unwrap_or((usize::MAX, 0));
        self.widths = Some((least.min(text.len()), most.max(text.len())));
    }

    /// Returns the column, its name for `--type`, and whether that name suggests codes. `None` if
    /// its type is already decided.
    fn undecided<'a>(&'a self, predicate: &'a str) -> Option<(&'a ColumnFacts, &'a str, bool)> {
        let is_open = |column: &&ColumnFacts| !column.is_decided && predicate != OTHER_PROPERTIES;
        let column = self.column.as_ref().filter(is_open)?;
        let name = column.name.as_deref().unwrap_or(predicate);
        Some((column, name, holds_codes(name) || holds_codes(predicate)))
    }
}

/// What one table shows about the type of a predicate's values.
#[derive(Clone, Debug)]
pub struct ColumnProfile(PropertyKinds);

impl ColumnProfile {
    /// Whether a predicate is text in all tables that have these profiles of it. It is if one of
    /// them shows codes or words, unless amounts with fractions outweigh that.
    pub fn is_text(predicate: &str, profiles: &[&Self]) -> bool {
        let all = || profiles.iter().map(|it| &it.0);
        let is_named = all().any(|it| it.evidence.undecided(predicate).is_some_and(|it| it.2));
        let shows_text = |kinds: &PropertyKinds| match kinds.text_proposal(predicate) {
            Some(proposal) => {
                proposal.reason.is_evident() || (is_named && kinds.evidence.codes.count > 0)
            }
            None => kinds.evidence.has_digits_as_text(is_named),
        };
        let has_fractions = all().any(|it| it.evidence.has_fractions);
        all().any(|it| it.evidence.has_versions())
            || (all().any(shows_text) && (is_named || !has_fractions))
    }

    /// Whether a key with these profiles may hold versions, so that `1.10` is not `1.1`.
    pub fn may_be_versions(profiles: &[&Self]) -> bool {
        let all = || profiles.iter().map(|it| &it.0.evidence);
        all().any(|it| it.has_padded_fraction) && !all().any(|it| it.has_points_in_wholes)
    }

    /// The order of day and month, if the table's mapping names it or its dates show it.
    pub fn date_order(&self) -> Option<DateOrder> {
        self.0.evidence.order
    }
}

impl TypeEvidence {
    /// Whether more than 1 % of the values with digits are like 1.2.3.
    fn has_versions(&self) -> bool {
        100 * self.versions.count > self.numbers.count + self.with_digits.count
    }

    /// A number that loses a zero, and a cell which suggests that it is a version.
    fn possible_version(&self) -> Option<(String, &str)> {
        if let Some(short) = &self.zeros.twin {
            return Some((format!("{short}0"), short.as_str()));
        }
        let padded = &self.zeros.padded;
        (padded.count > 0 && self.versions.count > 0)
            .then(|| (padded.example.clone(), self.versions.example.as_str()))
    }

    /// Whether a column without numbers has digits that must not become numbers.
    fn has_digits_as_text(&self, is_named: bool) -> bool {
        let has_words = self.texts > self.numerals + self.written_numbers;
        let has_codes = match self.written_numbers {
            0 => self.numerals > 0 && has_words,
            _ => is_named,
        };
        self.numbers.count == 0 && (self.codes.count > 0 || has_codes)
    }
}

impl PropertyKinds {
    fn text_proposal(&self, predicate: &str) -> Option<TextProposal> {
        let seen = &self.evidence;
        let (column, name, is_named) = seen.undecided(predicate)?;
        let numbers = Some(seen.numbers.count).filter(|count| *count > 0)?;
        // One stray 05 must not turn a column of amounts into codes.
        let is_regular = seen.widths.is_some_and(|(least, most)| least == most);
        let are_codes = is_regular && numbers < 100 * seen.codes.count;
        let are_codes = !column.has_unit && (are_codes || numbers <= 10 * seen.codes.count);
        // A generic `value` column may mix words and numbers.
        let is_of_words = seen.words > numbers
            && self.known.are_texts()
            && !column.is_measured
            && !is_one_of(name, &VALUES);
        // Avoid typing dates as text, which would leave them unnormalised. In a typed file, numbers
        // are intentional.
        let is_free = seen.dates == 0 && !column.is_typed;
        let reason = if seen.codes.count > 0 && !seen.has_fractions && (is_named || are_codes) {
            TextReason::Codes(seen.codes.example.clone())
        } else if is_free && !column.has_unit && seen.has_versions() {
            TextReason::Codes(seen.versions.example.clone())
        } else if is_free && is_named && seen.with_digits.count > 0 && !column.has_unit {
            TextReason::Codes(seen.with_digits.example.clone())
        } else if is_free && is_of_words {
            TextReason::Words(seen.numbers.example.clone())
        } else if is_named && !seen.has_fractions && !column.has_unit {
            TextReason::Name
        } else if is_regular && !seen.has_fractions && !column.is_measured {
            TextReason::Width
        } else {
            return None;
        };
        Some(TextProposal {
            predicate: predicate.to_owned(),
            name: name.to_owned(),
            reason,
        })
    }

    /// Warns if numbers may be versions, or if numbers or dates stay text because of their format.
    /// Texts among numbers are reported at the end of the import.
    pub(super) fn odd_spelling(&self, predicate: &str) -> Option<String> {
        let seen = &self.evidence;
        let (column, name, is_code) = seen.undecided(predicate)?;
        if let Some((number, other)) = seen.possible_version()
            && !column.has_unit
            && self
                .text_proposal(predicate)
                .is_none_or(|it| !it.reason.is_evident())
        {
            return Some(format!(
                "`{name}` has {other:?} and {number:?}, which is read as a number and loses its \
                 last zero; --type '{name}=text' keeps versions as they are written, and \
                 '{name}=mixed' confirms the numbers"
            ));
        }
        let are_most = |odd: &SeenCells| !is_code && odd.count * 2 > seen.texts;
        if are_most(&seen.odd_dates) {
            return Some(format!(
                "`{name}` has dates like {:?}, which stay text as they are written, and do not \
                 agree with other spellings; 2026-12-22 and 22 Dec 2026 are read as dates",
                seen.odd_dates.example
            ));
        }
        let is_unreported = !self.known.are_numbers() && seen.codes.count == 0;
        (are_most(&seen.odd_numbers) && is_unreported).then(|| {
            format!(
                "`{name}` has numbers like {:?}, which stay text; --type '{name}=number' reads \
                 them as numbers, and '{name}=text' confirms them",
                seen.odd_numbers.example
            )
        })
    }
}

impl RowMapper {
    /// The predicates without a type whose numbers may be meant as text.
    pub fn text_proposals(&self) -> Vec<TextProposal> {
        let all = self.kinds.iter();
        let proposals = all.filter_map(|(predicate, kinds)| kinds.text_proposal(predicate));
        proposals.collect()
    }

    /// The profile of each predicate's values in the surveyed rows.
    pub fn profiles(&self) -> impl Iterator<Item = (&str, ColumnProfile)> {
        (self.kinds.iter())
            .map(|(predicate, kinds)| (predicate.as_str(), ColumnProfile(kinds.clone())))
    }

    /// Reads the values of a predicate as this type from now on.
    pub fn decide(&mut self, predicate: &str, column_type: ColumnType) {
        let types = self.plan.mapping.types.get_or_insert_default();
        types.insert(predicate.to_owned(), column_type);
        let kinds = self.kinds.get_mut(predicate);
        if let Some(column) = kinds.and_then(|kinds| kinds.evidence.column.as_mut()) {
            column.is_decided = true;
        }
    }

    /// Names a column's type for display; `None` unless it has its own predicate and some values.
    pub fn type_name(&mut self, column: &Arc<str>) -> Option<&'static str> {
        let ColumnRole::Values(column) = &*self.plan.role(column) else {
            return None;
        };
        let predicate = column.predicate.as_ref()?;
        let types = self.plan.mapping.types.as_ref();
        let decided = types.and_then(|types| types.get(predicate).copied());
        let decided = decided.filter(|_| column.rule.scale.is_none());
        let seen = &self.kinds.get(predicate)?.evidence;
        let counts = [
            ("number", seen.numbers.count),
            ("text", seen.texts + seen.codes.count),
            ("date", seen.dates),
            ("boolean", seen.booleans),
        ];
        let mut names = counts.into_iter().filter(|(_, count)| *count > 0);
        match column.rule.column_type.or(decided) {
            Some(ColumnType::Text) => Some("text"),
            Some(ColumnType::Number) => Some("number"),
            Some(ColumnType::Boolean) => Some("boolean"),
            Some(ColumnType::Date) => Some("date"),
            Some(ColumnType::Phone) => Some("phone"),
            Some(ColumnType::Mixed | ColumnType::Parsed) | None => {
                let (first, _) = names.next()?;
                Some(names.next().map_or(first, |_| "mixed"))
            }
        }
    }
}

/// Whether a text is a version number with at least three parts, such as 1.2.3.
fn is_version(text: &str) -> bool {
    let is_part = |part: &str| part.len() <= 2 && is_digits(part);
    text.split('.').count() > 2 && text.split('.').all(is_part)
}

/// Whether a text looks like a date, such as `5/3/21`, `22-Dec-26` or `Dec. 22nd, 2026`.
fn looks_like_date(text: &str) -> bool {
    let parts = text.split(['/', '.', '-', ' ', ',']);
    let parts: Vec<_> = parts.filter(|part| !part.is_empty()).collect();
    let [first, second, year] = parts.as_slice() else {
        return false;
    };
    let is_month = |part: &str| {
        let start = part.get(..3).unwrap_or_default();
        part.len() <= "september".len() && MONTHS.iter().any(|one| one.eq_ignore_ascii_case(start))
    };
    let is_day = |part: &str| {
        let digits = part.trim_end_matches(['s', 't', 'n', 'd', 'r', 'h']);
        matches!(digits.parse(), Ok(1..=31_u8))
    };
    let is_year = is_digits(year) && [2, 4].contains(&year.len());
    is_year && (is_day(first) || is_month(first)) && (is_day(second) || is_month(second))
}

/// Whether the column type `number` would parse a text, such as `+5`, `.5`, `1e5` or `602 123 456`.
fn looks_like_number(text: &str) -> bool {
    let style = CellStyle::default();
    let number = lenient_number(text, style).and_then(|number| number.as_f64());
    number.or_else(|| any_number(text, style)).is_some()
}
