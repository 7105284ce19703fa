//! How alike two names are, by their words.

use std::collections::BTreeMap;
use unicode_normalization::UnicodeNormalization as _;
use unicode_normalization::char::is_combining_mark;

const STOP_WORDS: [&str; 12] = [
    "the", "of", "and", "in", "for", "de", "du", "la", "le", "da", "der", "und",
];
/// Maximum words of a name that are compared.
const WORDS_MAX: usize = 24;

/// A word in lower case and without accents.
#[derive(Debug)]
pub(crate) struct NameWord {
    text: String,
    /// Whether a full stop follows the word, marking an abbreviation.
    is_shortened: bool,
    is_capitals: bool,
    /// The word's weight when names are compared. Rare words weigh more.
    weight: f64,
}

/// Splits each name into words, weighted by their rarity across all names.
pub(crate) fn words_of<'a>(names: impl Iterator<Item = &'a str>) -> Vec<Vec<NameWord>> {
    let mut names: Vec<_> = names.map(split).collect();
    let mut counts = BTreeMap::<String, f64>::new();
    for word in names.iter().flatten() {
        *counts.entry(word.text.clone()).or_default() += 1.0;
    }
    for word in names.iter_mut().flatten() {
        // A word shared by one matching pair occurs twice, so a count of 2 gets the maximum weight.
        let count = counts.get(&word.text).map_or(2.0, |count| count.max(2.0));
        word.weight = (2.0 / count).sqrt();
    }
    names
}

/// Computes a name's blocking keys. Names that share a key are candidates for comparison.
pub(crate) fn blocking_keys(words: &[NameWord]) -> Vec<String> {
    let mut sorted: Vec<_> = words.iter().map(|word| word.text.as_str()).collect();
    let mut keys = vec![sorted.concat()];
    sorted.sort_unstable();
    keys.push(sorted.concat());
    if words.len() > 1 {
        keys.push(initials(words));
    }
    for word in sorted {
        keys.extend([word.to_owned(), word.chars().take(3).collect()]);
    }
    keys.sort_unstable();
    keys.dedup();
    keys
}

/// The similarity of two names from 0 to 1, and its reason.
pub(crate) fn similarity(one: &[NameWord], other: &[NameWord]) -> (f64, &'static str) {
    if one.is_empty() || other.is_empty() || numbers(one) != numbers(other) {
        return (0.0, "the names differ");
    }
    if letters(one).eq(letters(other)) {
        return (1.0, "the same name but for case, accents or punctuation");
    }
    let (own, own_weight) = covered(one, other);
    let (theirs, their_weight) = covered(other, one);
    let both = (own + theirs) / (own_weight + their_weight);
    let contained = (own / own_weight).max(theirs / their_weight);
    let reason = match (both, contained) {
        (0.999.., _) => "the same words in another order",
        (0.8.., _) => "nearly the same words, allowing for abbreviations and spelling",
        (_, 0.85..) => "one name is part of the other",
        (0.2.., _) => "the names are partly alike",
        _ => "the names differ",
    };
    (0.6 * both + 0.4 * contained * contained, reason)
}

fn letters(words: &[NameWord]) -> impl Iterator<Item = char> {
    words.iter().flat_map(|word| word.text.chars())
}

/// Returns the sorted numbers in a name. Names whose numbers differ, like two wards of a town,
/// never match.
fn numbers(words: &[NameWord]) -> Vec<&str> {
    let texts = words.iter().map(|word| word.text.as_str());
    let mut numbers: Vec<_> = texts
        .filter(|it| it.starts_with(char::is_numeric))
        .collect();
    numbers.sort_unstable();
    numbers
}

fn initials(words: &[NameWord]) -> String {
    let firsts = words.iter().filter_map(|word| word.text.chars().next());
    firsts.collect()
}

/// Returns the weight of the words of `one` that `other` also has, and the total weight of `one`.
fn covered(one: &[NameWord], other: &[NameWord]) -> (f64, f64) {
    let spelt_out = |short: &NameWord, long: &[NameWord]| {
        let is_acronym = short.is_capitals && short.text.len() > 1;
        let start = is_acronym.then(|| initials(long).find(&short.text))??;
        Some(start..start + short.text.len())
    };
    let mut sums = (0.0, 0.0);
    for (place, word) in one.iter().enumerate() {
        let mut spans = other.iter().filter_map(|short| spelt_out(short, one));
        let is_acronym = spelt_out(word, other).is_some() || spans.any(|it| it.contains(&place));
        let alike = other.iter().map(|other| word_similarity(word, other));
        sums.0 += word.weight * alike.fold(if is_acronym { 0.75 } else { 0.0 }, f64::max);
        sums.1 += word.weight;
    }
    sums
}

fn word_similarity(one: &NameWord, other: &NameWord) -> f64 {
    if one.text == other.text {
        return 1.0;
    }
    if one.text.chars().next() != other.text.chars().next() {
        return 0.0;
    }
    if abbreviates(one, other) || abbreviates(other, one) {
        return 0.95;
    }
    match strsim::normalized_damerau_levenshtein(&one.text, &other.text) {
        alike @ 0.8.. => alike * alike,
        // Matches `Slovak` and `Slovakia`, but also `Niger` and `Nigeria`, so this is only weak
        // evidence.
        _ if is_derived(one, other) || is_derived(other, one) => 0.5,
        _ => 0.0,
    }
}

fn is_derived(stem: &NameWord, word: &NameWord) -> bool {
    let ending = word.text.strip_prefix(&stem.text);
    stem.text.len() >= 5 && ending.is_some_and(|ending| ending.len() <= 3)
}

/// Whether `short` abbreviates `long`: `Rep.` for `Republic`, `St` for `Saint`, but not `Niger` for
/// `Nigeria`.
fn abbreviates(short: &NameWord, long: &NameWord) -> bool {
    let mut rest = long.text.chars();
    let is_within = short.text.chars().all(|own| rest.any(|it| it == own));
    let is_contraction =
        short.text.len() == 2 && short.text.chars().last() == long.text.chars().last();
    is_within && (short.is_shortened || is_contraction)
}

fn split(name: &str) -> Vec<NameWord> {
    let plain = name
        .nfkd()
        .filter(|it| !is_combining_mark(*it) && !"'’".contains(*it));
    let mut words = Vec::new();
    let mut word = String::new();
    for letter in plain.chain([' ']) {
        let begins_word = word.chars().last().is_some_and(|last| {
            (last.is_lowercase() && letter.is_uppercase())
                || last.is_numeric() != letter.is_numeric()
        });
        if !word.is_empty() && (begins_word || !letter.is_alphanumeric()) {
            words.push(NameWord {
                text: word.to_lowercase(),
                is_shortened: letter == '.',
                is_capitals: word.chars().all(char::is_uppercase),
                weight: 1.0,
            });
            word.clear();
        }
        word.extend(letter.is_alphanumeric().then_some(letter));
    }
    let is_stop_word = |word: &NameWord| STOP_WORDS.contains(&word.text.as_str());
    if !words.iter().all(is_stop_word) {
        words.retain(|word| !is_stop_word(word));
    }
    words.truncate(WORDS_MAX);
    words
}
