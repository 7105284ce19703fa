//! Marks for missing values, and flags beside numbers. What a mark means depends on its column.

use serde::Serialize;

/// What people write in any column where there is nothing to say, and programs where there is no
/// number.
const ANYWHERE: [&str; 20] = [
    "n/a", "N/A", "N/a", "#N/A", "n.a.", "N.A.", "..", "...", "…", "NaN", "#DIV/0!", "#VALUE!",
    "#REF!", "#NAME?", "#NUM!", "#NULL!", "#ERROR!", "#SPILL!", "#CALC!", "\\N",
];
/// Marks in any column but one of signs.
const DASHES: [&str; 3] = ["-", "–", "—"];
/// Marks in any case, except among texts: `NA` is Namibia, too.
const OUTSIDE_TEXTS: [&str; 19] = [
    ":", ".", "--", "---", "....", "xxx", "na", "n.a", "n. a.", "n.d.", "n/d", "k.a.", "nan",
    "null", "(na)", "(x)", "(d)", "(s)", "(l)",
];
/// Marks among numbers only, as is any punctuation.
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
/// The flags of Eurostat, which are also those of most other offices.
const FLAG_LETTERS: &[u8] = b"bcdefinprsuz";
/// Units that consist of such letters.
const NO_FLAGS: [&str; 8] = ["bn", "bps", "cd", "cr", "in", "ins", "ns", "ps"];
const FLAG_BYTES_MAX: usize = 12;
/// How many different texts of a column are remembered, and how much of each.
const EXAMPLES_MAX: usize = 6;
const EXAMPLE_CHARS_MAX: usize = 40;

/// What kinds of values a property has had so far.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct ValueKinds {
    /// How many numbers.
    pub numbers: u64,
    /// How many texts, without marks for missing values.
    pub texts: u64,
    /// The first different texts.
    pub examples: Vec<String>,
    /// The line of the first text.
    pub line: u64,
    /// Whether there is a `+`, beside which `-` is a value.
    #[serde(skip)]
    pub(crate) has_signs: bool,
    /// Whether there is a `12 b` or a `602 123 456`, which is a text unless others are numbers.
    #[serde(skip)]
    pub(crate) has_doubtful: bool,
    /// How many of the texts that were surveyed are digits alone.
    #[serde(skip)]
    pub(crate) digit_texts: u64,
}

impl ValueKinds {
    /// Whether these are numbers, perhaps with some texts or one unknown mark among them.
    pub(crate) fn are_numbers(&self) -> bool {
        let different = self.examples.len();
        let has_few_texts = different < EXAMPLES_MAX && self.numbers > different as u64;
        self.numbers > 0 && (self.numbers >= self.texts || has_few_texts)
    }

    /// Whether these are texts. Before the first value they are neither texts nor numbers.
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

    /// Whether a text among these values says that there is none. Among names and codes, even
    /// before the first of them, a mark is read as it is among texts.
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

    /// Whether a text says that there is no value in a column that is read as text. Among codes of
    /// digits, all marks of numbers do.
    pub(crate) fn is_missing_text(&self, text: &str) -> bool {
        let are_digits = (self.numbers + self.digit_texts) * 2 > self.numbers + self.texts;
        match DASHES.contains(&text) {
            true => !self.has_signs,
            false => ANYWHERE.contains(&text) || are_digits && may_be_missing(text),
        }
    }
}

/// Whether a text is a mark in some column, and so says nothing of the kind of its own.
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

/// Whether a word is one or more flags. Offices write them in alphabetical order, which tells most
/// of them from units.
pub(crate) fn is_flag(word: &str) -> bool {
    let letters = word.as_bytes();
    let are_flags = (1..=4).contains(&letters.len())
        && letters.iter().all(|letter| FLAG_LETTERS.contains(letter))
        && letters.is_sorted_by(|one, next| one < next);
    are_flags && !NO_FLAGS.contains(&word) || matches!(word, "E" | "P" | "R")
}

/// What may be a number, and the flag behind it: `78115 b`, `12.5 (p)`, `310*`, `310 [2]`.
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
