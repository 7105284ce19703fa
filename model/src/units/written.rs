//! Reads the text of a unit as a numerator and its denominators: `thousand barrels per day`.

use super::scale::{split_denominator, split_scale};
use super::size::UnitSize;
use super::symbols::{self, without_prefix};
use crate::comparison::unit_key;

/// Maximum length of a unit that is parsed. A longer text is treated as an opaque description.
const TEXT_BYTES_MAX: usize = 120;
/// Maximum number of words in a unit's name.
const NAME_WORDS_MAX: usize = 3;
/// Unit names that abbreviate one unit divided by another, with their expansions.
const QUOTIENTS: [(&str, &str); 6] = [
    ("mph", "mi/h"),
    ("kph", "km/h"),
    ("kmh", "km/h"),
    ("knots", "nmi/h"),
    ("per cent", "%"),
    ("per mille", "‰"),
];

/// A parsed unit: a numerator and any denominators.
#[derive(Clone, Debug)]
pub struct WrittenUnit {
    /// The text without the scale of its numerator.
    pub unscaled: String,
    pub(super) numerator: UnitTerm,
    pub(super) denominators: Vec<UnitTerm>,
}

/// A numerator or a denominator: `1000 t of wheat`.
#[derive(Clone, Debug, Default)]
pub(super) struct UnitTerm {
    /// The term's scale as a power of ten: 3 for `1000 t`.
    pub power: i32,
    /// The known unit at the start of the term, if any.
    pub measure: Option<UnitSize>,
    /// The remaining words, normalised. Two terms convert only if these are equal.
    pub words: String,
}

impl WrittenUnit {
    /// Parses a unit. This never fails: an unknown text becomes a unit that matches only itself.
    pub fn read(text: &str) -> Self {
        let text = text.trim();
        let text = symbols::of_wikidata(text).unwrap_or(text);
        if text.len() > TEXT_BYTES_MAX || text.contains("://") {
            return Self {
                unscaled: text.to_owned(),
                numerator: UnitTerm {
                    words: text.to_owned(),
                    ..UnitTerm::default()
                },
                denominators: Vec::new(),
            };
        }
        let quotient = QUOTIENTS.iter().find_map(|(name, meaning)| {
            let rest = without_prefix(text, name)
                .filter(|rest| rest.is_empty() || rest.starts_with(' '))?;
            Some(format!("{meaning}{rest}"))
        });
        let parts = parts(quotient.as_deref().unwrap_or(text));
        let (head, tails) = parts
            .split_first()
            .map_or(("", &[][..]), |(head, tails)| (*head, tails));
        let scaled = split_scale(head);
        let unscaled = match &scaled {
            Some((_, rest)) => {
                let tail = text.get(head.len()..).unwrap_or_default();
                match tail
                    .trim_start()
                    .strip_prefix('/')
                    .filter(|_| rest.is_empty())
                {
                    Some(denominator) => format!("per {}", denominator.trim()),
                    None => format!("{rest}{tail}").trim().to_owned(),
                }
            }
            None => text.to_owned(),
        };
        // Ounces by the thousand, or with a price, are mostly troy ounces.
        let is_alone = scaled.is_none() && tails.is_empty();
        let term = |text: &str, scaled: Option<(i32, String)>| {
            let (power, rest) = scaled.unwrap_or_else(|| (0, text.to_owned()));
            UnitTerm::read(power, &rest, is_alone)
        };
        let denominators = tails.iter().map(|tail| term(tail, split_denominator(tail)));
        Self {
            unscaled,
            denominators: denominators.collect(),
            numerator: term(head, scaled),
        }
    }

    /// The power of ten of its scale: 3 for `thousand tonnes`.
    pub fn scale(&self) -> i32 {
        self.numerator.power
    }

    /// Whether the unit has several possible sizes, like `ton`.
    pub fn is_ambiguous(&self) -> bool {
        self.numerator.measure.is_none() && symbols::is_ambiguous(&self.unscaled)
    }

    /// Whether the unit is only a known measure, scale or currency, with no other words.
    pub fn is_bare(&self) -> bool {
        let UnitTerm {
            power,
            measure,
            words,
        } = &self.numerator;
        let is_sure = measure.is_some() || *power != 0;
        (is_sure && words.is_empty() || symbols::is_currency(words))
            && self.denominators.iter().all(|term| term.words.is_empty())
    }

    /// Whether the text is only a scale, such as `thousands`, without a unit.
    pub fn is_scale_alone(&self) -> bool {
        self.unscaled.is_empty()
    }

    /// Whether the unit was recognised as a measure, a currency, a count or a rate.
    pub fn is_understood(&self) -> bool {
        let UnitTerm { measure, words, .. } = &self.numerator;
        measure.is_some() || words.is_empty() || words.split(' ').any(symbols::is_currency)
    }
}

impl UnitTerm {
    fn read(power: i32, text: &str, is_alone: bool) -> Self {
        let text = without_prefix(text.trim(), "in ").unwrap_or(text).trim();
        if let Some(code) = symbols::currency_code(text) {
            return Self {
                power,
                measure: None,
                words: code.to_owned(),
            };
        }
        let words: Vec<_> = text.split_whitespace().collect();
        let measured = (1..=NAME_WORDS_MAX).rev().find_map(|count| {
            let (name, rest) = words.split_at_checked(count)?;
            let measure = symbols::size(&name.join(" "))?;
            let stands_alone = measure == symbols::OUNCE || measure.is_temperature();
            let is_sure = !stands_alone || (is_alone && rest.is_empty());
            (is_sure && !rest.first().is_some_and(|next| is_power(next))).then_some((measure, rest))
        });
        let (measure, rest) = measured.unzip();
        let rest = rest.unwrap_or(&words).iter().map(|word| folded(word));
        Self {
            power,
            measure,
            words: rest
                .filter(|word| !word.is_empty())
                .collect::<Vec<_>>()
                .join(" "),
        }
    }
}

/// Splits a unit's text at each `/` and `per`.
fn parts(text: &str) -> Vec<&str> {
    let mut parts = Vec::new();
    let mut start = 0;
    for (at, letter) in text.char_indices() {
        let (before, rest) = text.split_at_checked(at).unwrap_or_default();
        let begins_word = before.is_empty() || before.ends_with([' ', '(']);
        let length = match letter {
            '/' => 1,
            _ if begins_word && without_prefix(rest, "per ").is_some() => "per ".len(),
            _ => continue,
        };
        parts.push(
            text.get(start..at)
                .unwrap_or_default()
                .trim_end_matches([' ', '(']),
        );
        start = at + length;
    }
    parts.push(text.get(start..).unwrap_or_default());
    parts
}

/// Whether a word may raise the unit before it to a power.
fn is_power(word: &str) -> bool {
    let is_word = |one: &&str| without_prefix(word, one).is_some();
    word.starts_with(|first: char| first.is_numeric() || matches!(first, '^' | '-' | '*'))
        || ["sq", "cub"].iter().any(is_word)
}

/// Normalises a word of a unit; count words such as `people` become empty. Short words keep their
/// case: `mIU` is not `MIU`.
fn folded(word: &str) -> String {
    if let Some(code) = symbols::currency_code(word) {
        return code.to_owned();
    }
    if unit_key(word).is_empty() && word != "1" || word == "capita" {
        return String::new();
    }
    if word.len() < 5 {
        return word.to_owned();
    }
    word.strip_suffix('s').unwrap_or(word).to_lowercase()
}
