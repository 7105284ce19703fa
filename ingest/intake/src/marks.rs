//! Missing-value markers, and flags beside numbers. The meaning of a marker depends on its column.

use serde::Serialize;

/// Missing-value markers in any column, including spreadsheet error values.
const ANYWHERE: [&str; 20] = [
    "n/a", "N/A", "N/a", "#N/A", "n.a.", "N.A.", "..", "...", "…", "NaN", "#DIV/0!", "#VALUE!",
    "#REF!", "#NAME?", "#NUM!", "#NULL!", "#ERROR!", "#SPILL!", "#CALC!", "\\N",
];
/// Missing-value markers in any column except one of `+` and `-` signs.
const DASHES: [&str; 3] = ["-", "–", "—"];
/// Case-insensitive missing-value markers, except in text columns: `NA` is also Namibia.
const OUTSIDE_TEXTS: [&str; 19] = [
    ":", ".", "--", "---", "....", "xxx", "na", "n.a", "n. a.", "n.d.", "n/d", "k.a.", "nan",
    "null", "(na)", "(x)", "(d)", "(s)", "(l)",
];
/// Missing-value markers in numeric columns only. Bare punctuation also counts there.
const AMONG_NUMBERS: [&str; 8] = [
    "x",
    "xx",
    "nd",
    "none",
    "missing",
    "no data",
    "not available",
    "not applicable",
];
/// Eurostat's flag letters, which most other statistical offices also use.
const FLAG_LETTERS: &[u8] = b"bcdefinprsuz";
/// Units that could be mistaken for statistical flags (letters after a number, like `p` for
/// provisional).
const NO_FLAGS: [&str; 8] = ["bn", "bps", "cd", "cr", "in", "ins", "ns", "ps"];
const FLAG_BYTES_MAX: usize = 12;
/// Maximum distinct example texts remembered per column.
const EXAMPLES_MAX: usize = 6;
const EXAMPLE_CHARS_MAX: usize = 40;

/// Counts of the numeric and text values seen for a predicate.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct ValueKinds {
    /// Number of numeric values.
    pub numbers: u64,
    /// Number of text values, excluding missing-value markers.
    pub texts: u64,
    /// The first few distinct text values.
    pub examples: Vec<String>,
    /// The input line on which the predicate's first text value appears.
    pub line: u64,
    /// Whether the column holds signs like `+`, so that `-` is a value and not a missing-value
    /// marker.
    #[serde(skip)]
    pub(crate) has_signs: bool,
    /// Whether a cell like `12 b` or `602 123 456` was seen, which is text unless other cells are
    /// numbers.
    #[serde(skip)]
    pub(crate) has_doubtful: bool,
    /// Number of surveyed texts that consist only of digits.
    #[serde(skip)]
    pub(crate) digit_texts: u64,
}

impl ValueKinds {
    /// Whether the column is numeric, allowing for some texts or an unknown missing-value marker.
    pub(crate) fn are_numbers(&self) -> bool {
        let different = self.examples.len();
        let has_few_texts = different < EXAMPLES_MAX && self.numbers > different as u64;
        self.numbers > 0 && (self.numbers >= self.texts || has_few_texts)
    }

    /// Whether the column is text. Before its first value, it is neither text nor numeric.
    pub(crate) fn are_texts(&self) -> bool {
        (self.texts > 0 || self.has_doubtful) && !self.are_numbers()
    }

    pub(crate) fn note_text(&mut self, text: &str, line: u64) {
        if self.texts == 0 {
            self.line = line;
        }
        self.texts += 1;
        self.has_signs |= matches!(text, "+" | "++" | "+++" | "+/-" | "±");
        if self.examples.len() < EXAMPLES_MAX {
            let example: String = text.chars().take(EXAMPLE_CHARS_MAX).collect();
            if !self.examples.contains(&example) {
                self.examples.push(example);
            }
        }
    }

    /// Whether `text` marks a missing value in this column. A column of names or codes (`is_name`)
    /// counts as text even before its first value.
    pub(crate) fn is_missing(&self, text: &str, is_name: bool) -> bool {
        if text.starts_with(|first: char| first.is_ascii_digit()) {
            return false;
        }
        if DASHES.contains(&text) {
            return !self.has_signs;
        }
        let is_outside_texts = self.are_numbers() || !self.are_texts() && !is_name;
        ANYWHERE.contains(&text)
            || is_outside_texts && is_mark_outside_texts(text)
            || self.are_numbers() && is_mark_among_numbers(text)
    }

    /// Whether `text` marks a missing value in a column typed as text. If the column is mostly
    /// digits, the markers of numeric columns apply too.
    pub(crate) fn is_missing_text(&self, text: &str) -> bool {
        let are_digits = (self.numbers + self.digit_texts) * 2 > self.numbers + self.texts;
        match DASHES.contains(&text) {
            true => !self.has_signs,
            false => ANYWHERE.contains(&text) || are_digits && may_be_missing(text),
        }
    }
}

/// Whether `text` could be a missing-value marker, and so says nothing about its column's type.
pub fn may_be_missing(text: &str) -> bool {
    ANYWHERE.contains(&text) || is_mark_outside_texts(text) || is_mark_among_numbers(text)
}

/// Whether the name of a column says that `-` is a value in it.
pub(crate) fn holds_signs(predicate: &str) -> bool {
    let mut words = predicate.split(|letter: char| !letter.is_alphabetic());
    words.any(|word| {
        let mut names = ["strand", "sign", "polarity", "orientation", "rh"].iter();
        names.any(|name| word.eq_ignore_ascii_case(name))
    })
}

fn is_mark_outside_texts(text: &str) -> bool {
    // Eurostat gives the reason, as in `: c`, and British offices write `[x]`.
    let has_reason = text
        .strip_prefix(':')
        .is_some_and(|rest| is_flag(rest.trim()));
    let is_shorthand = matches!(text.as_bytes(), [b'[', b'a'..=b'z', b']']);
    let mut marks = OUTSIDE_TEXTS.iter();
    has_reason || is_shorthand || marks.any(|mark| mark.eq_ignore_ascii_case(text))
}

fn is_mark_among_numbers(text: &str) -> bool {
    let is_mark = |letter: char| {
        letter.is_ascii_punctuation() && letter != '+' || " –—−…·†‡".contains(letter)
    };
    // A capital X is a chromosome, or ten.
    let mut marks = AMONG_NUMBERS.iter().filter(|_| text != "X");
    text.chars().all(is_mark) || marks.any(|mark| mark.eq_ignore_ascii_case(text))
}

/// Whether a word is one or more flag letters. Statistical offices write them in alphabetical
/// order, which distinguishes most of them from units.
pub(crate) fn is_flag(word: &str) -> bool {
    let letters = word.as_bytes();
    let are_flags = (1..=4).contains(&letters.len())
        && letters.iter().all(|letter| FLAG_LETTERS.contains(letter))
        && letters.is_sorted_by(|one, next| one < next);
    are_flags && !NO_FLAGS.contains(&word) || matches!(word, "E" | "P" | "R")
}

/// Splits a possible number from its trailing flag: `78115 b`, `12.5 (p)`, `310*`, `310 [2]`.
pub(crate) fn split_flag(text: &str) -> Option<(&str, &str)> {
    let starred = || {
        let number = text.trim_end_matches(['*', '†', '‡']);
        text.split_at_checked(number.len())
            .filter(|(_, flag)| !flag.is_empty())
    };
    let footnote = || text.strip_suffix(']')?.rsplit_once('[');
    let lettered = || {
        let enclosed = text
            .strip_suffix(')')
            .and_then(|text| text.rsplit_once('('));
        let parts = enclosed.or_else(|| text.rsplit_once([' ', '\u{a0}']));
        parts.filter(|(_, flag)| is_flag(flag))
    };
    let (number, flag) = starred().or_else(footnote).or_else(lettered)?;
    let is_short = (1..=FLAG_BYTES_MAX).contains(&flag.len());
    is_short.then_some((number.trim_end(), flag))
}
