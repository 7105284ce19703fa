//! Finds the scale in the text of a unit: `thousands`, `'000`, `US$ bn`.
//!
//! A letter such as `m` or `k` is a scale only beside a currency: alone it may be a unit.

use super::symbols::is_currency;

/// Scale words that need no currency next to them, in lower case and singular, by power of ten.
const WORDS: [(i32, &[&str]); 7] = [
    (2, &["hundred"]),
    (
        3,
        &["thousand", "thous", "ths", "tsd", "tausend", "millier"],
    ),
    (5, &["lakh"]),
    (6, &["million", "millionen", "millones", "mio", "mln"]),
    (7, &["crore"]),
    (
        9,
        &["billion", "bn", "bln", "milliard", "milliarden", "mrd"],
    ),
    (12, &["trillion", "trn"]),
];
/// Abbreviations that denote a scale only next to a currency.
const LETTERS: [(i32, &[&str]); 4] = [
    (3, &["k"]),
    (6, &["m", "mm", "mn", "mil"]),
    (9, &["b", "bil"]),
    (12, &["tn"]),
];
/// Words after which a number word is descriptive instead of a scale: `cities over a million`.
const DESCRIBING: [&str; 13] = [
    "a", "one", "of", "over", "above", "under", "below", "than", "every", "each", "to", "top", "=",
];
/// The characters that separate words.
const SEPARATORS: [char; 6] = [' ', '\u{a0}', '\u{202f}', '(', ')', ';'];

/// Extracts the scale from a unit's text. Returns its power of ten and the remaining text.
pub(super) fn split_scale(text: &str) -> Option<(i32, String)> {
    let words = words(text);
    let beside_currency = |at: usize| {
        let neighbours = [at.checked_sub(1), Some(at + 1)].into_iter().flatten();
        neighbours
            .filter_map(|at| words.get(at))
            .any(|word| is_currency(word))
    };
    let scale_at = |at: usize| {
        let word = words.get(at)?;
        let is_first = words.iter().take(at).all(|word| is_in(word));
        let letter = || listed(&LETTERS, word).filter(|_| beside_currency(at) || *word == "mn");
        let is_marked = word.starts_with(['\'', '’', '‘', '0', 'x', '×'])
            || word.ends_with('s')
            || words
                .iter()
                .take(at)
                .next_back()
                .is_some_and(|word| is_times(word));
        let has_word = words.get(at + 1).is_some_and(|next| named(next).is_some());
        let figure = || {
            let power = figure(word)?;
            let counts = is_first || is_marked || (at + 1 == words.len() && beside_currency(at));
            ((power >= 3 && counts) || (is_first && has_word)).then_some(power)
        };
        named(word).or_else(letter).or_else(figure)
    };
    let Some(start) = (0..words.len()).find(|at| scale_at(*at).is_some()) else {
        return joined_to_currency(&words);
    };
    let mut power = scale_at(start)?;
    let mut end = start + 1;
    // Combine compound scales, such as `thousand million` or `hundreds of thousands`.
    loop {
        let next = end + usize::from(words.get(end).is_some_and(|word| is_of(word)));
        let Some(more) = words.get(next).and_then(|word| named(word)) else {
            end = next;
            break;
        };
        power += more;
        end = next + 1;
    }
    let (before, after) = (words.get(..start)?, words.get(end..)?);
    if before.last().is_some_and(|word| describes(word)) {
        return None;
    }
    let before = match before.split_last() {
        Some((last, others)) if is_in(last) || is_times(last) => others,
        Some(_) | None => before,
    };
    Some((power, [before, after].concat().join(" ")))
}

/// The power of ten that a denominator begins with, and the rest: `100,000 people`, `100 g`.
pub(super) fn split_denominator(text: &str) -> Option<(i32, String)> {
    split_scale(text).or_else(|| {
        let words = words(text);
        let (first, rest) = words.split_first()?;
        Some((figure(first)?, rest.join(" ")))
    })
}

/// Splits a text into words, keeping digit groups such as `1 000` together.
fn words(text: &str) -> Vec<&str> {
    let mut words = Vec::new();
    let mut start = 0;
    for (at, letter) in text.char_indices().chain([(text.len(), ' ')]) {
        let word = text.get(start..at).unwrap_or_default();
        let next = at + letter.len_utf8();
        let zeros_follow = text.get(next..).is_some_and(|rest| rest.starts_with("000"));
        let is_in_figure = zeros_follow && word.ends_with(|last: char| last.is_ascii_digit());
        if (letter == ',' || SEPARATORS.contains(&letter)) && !is_in_figure {
            words.extend((!word.is_empty()).then_some(word));
            start = next;
        }
    }
    words
}

/// Extracts a scale that is attached to a currency: `$m`, `£bn`, `US$million`, `kEUR`, `€'000`.
fn joined_to_currency(words: &[&str]) -> Option<(i32, String)> {
    words.iter().enumerate().find_map(|(at, word)| {
        let scale = |text: &str| {
            let figure = || figure(text).filter(|power| *power >= 3);
            named(text)
                .or_else(|| listed(&LETTERS, text))
                .or_else(figure)
        };
        let (power, currency) = word.char_indices().find_map(|(cut, _)| {
            let (head, tail) = word.split_at_checked(cut)?;
            // `M$` and `B$` are currencies, not scaled dollars.
            let is_prefix = is_currency(tail) && (tail != "$" || head == "k");
            let behind = scale(tail).filter(|_| is_currency(head)).zip(Some(head));
            behind.or_else(|| scale(head).filter(|_| is_prefix).zip(Some(tail)))
        })?;
        let rest = [words.get(..at)?, &[currency], words.get(at + 1..)?].concat();
        let rest = rest.iter().skip_while(|word| is_in(word)).copied();
        Some((power, rest.collect::<Vec<_>>().join(" ")))
    })
}

fn named(word: &str) -> Option<i32> {
    listed(&WORDS, word).or_else(|| listed(&WORDS, word.strip_suffix(['s', 'S'])?))
}

fn listed(list: &[(i32, &[&str])], word: &str) -> Option<i32> {
    let word = word.trim_end_matches('.');
    let has = |names: &[&str]| names.iter().any(|name| name.eq_ignore_ascii_case(word));
    let (power, _) = list.iter().find(|(_, names)| has(names))?;
    Some(*power)
}

/// A power of ten in digits: `1000`, `x1,000`, `'000s`, `10^6`, `10³`.
fn figure(word: &str) -> Option<i32> {
    let word = word.trim_start_matches(['x', '×', '\'', '’', '‘']);
    let word = word.trim_end_matches(['s', '\'', '’']);
    match word {
        "10³" => return Some(3),
        "10⁶" => return Some(6),
        "10⁹" => return Some(9),
        "10¹²" => return Some(12),
        _ => {}
    }
    if let Some(power) = word.strip_prefix("10^") {
        return power.parse::<u8>().ok().map(i32::from);
    }
    let mut groups = word.split([',', '.', '\'', '’', ' ', '\u{a0}', '\u{202f}']);
    let first = groups.next()?;
    let zeros = first
        .strip_prefix('1')
        .or((first == "000").then_some(first))?;
    let is_power = zeros.bytes().all(|digit| digit == b'0') && groups.all(|group| group == "000");
    i32::try_from(word.matches('0').count())
        .ok()
        .filter(|_| is_power)
}

/// Whether this word stops the next number word from being a scale. Numbers do, except for years.
fn describes(word: &str) -> bool {
    let is_year = word.len() == 4 && word.parse::<u16>().is_ok();
    let is_number =
        word.starts_with(|first: char| first.is_ascii_digit() || "<>≤≥".contains(first));
    (is_number && !is_year) || DESCRIBING.iter().any(|one| one.eq_ignore_ascii_case(word))
}

fn is_in(word: &str) -> bool {
    word.eq_ignore_ascii_case("in") || word.eq_ignore_ascii_case("en")
}

fn is_times(word: &str) -> bool {
    matches!(word, "x" | "×")
}

fn is_of(word: &str) -> bool {
    word.eq_ignore_ascii_case("of") || word == "de"
}
