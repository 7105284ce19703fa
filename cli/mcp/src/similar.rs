//! Decides whether two names probably mean the same thing, without querying a node.
//!
//! Names with different numbers are different: `ticket://1041` is not near `ticket://1042`.

use std::collections::BTreeSet;
use strsim::osa_distance;
use unicode_normalization::UnicodeNormalization as _;
use unicode_normalization::char::is_combining_mark;

/// Minimum word length at which one typo is tolerated.
const ONE_TYPO_CHARS_MIN: usize = 4;
/// Minimum word length at which two typos are tolerated, or a typo in a predicate's first letter.
const TWO_TYPOS_CHARS_MIN: usize = 8;
/// Maximum number of letters compared for typos, since the comparison takes quadratic time.
const COMPARED_CHARS_MAX: usize = 100;
/// Words that do not change what a name means.
const FILLERS: [&str; 6] = ["the", "of", "is", "has", "to", "in"];

/// How two names are similar, from most to least similar.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum NameLikeness {
    /// The names differ only in case, accents, separators, plural endings or word order.
    SameWords,
    /// Subjects that differ in their scheme.
    OtherScheme,
    Typo,
    /// One name contains all words of the other.
    Part,
}

pub(super) fn of_subjects(one: &str, other: &str) -> Option<NameLikeness> {
    let split = |subject| str::split_once(subject, ':').unwrap_or(("", subject));
    let [(scheme, path), (other_scheme, other_path)] = [one, other].map(split);
    if are_same(&words(one), &words(other)) {
        return Some(NameLikeness::SameWords);
    }
    if words(scheme) != words(other_scheme) {
        let [path, other_path] = [path, other_path].map(words);
        let has_letters = path.concat().contains(char::is_alphabetic);
        return (has_letters && are_same(&path, &other_path)).then_some(NameLikeness::OtherScheme);
    }
    // Ignore shared segments: `geo://country/BO` is not similar to `geo://country/BR`.
    let [path, other_path] = [path, other_path].map(|it| it.trim_matches('/').split('/'));
    if path.clone().count() != other_path.clone().count() {
        return None;
    }
    let segments = path.map(words).zip(other_path.map(words));
    let mut different = segments.filter(|(one, other)| one != other);
    let (one, other) = different.next().filter(|_| different.next().is_none())?;
    if numbers(&one) != numbers(&other) {
        None
    } else if is_typo(&one, &other) {
        Some(NameLikeness::Typo)
    } else {
        is_part(&one, &other).then_some(NameLikeness::Part)
    }
}

pub(super) fn of_properties(one: &str, other: &str) -> Option<NameLikeness> {
    let [one, other] = [one, other].map(words);
    if are_same(&one, &other) {
        return Some(NameLikeness::SameWords);
    }
    // `height` and `weight` are different words, and few typos are in the first letter.
    let [letters, other_letters] = [&one, &other].map(|words| words.concat());
    let begins_alike = letters.chars().next() == other_letters.chars().next()
        || letters.chars().count() >= TWO_TYPOS_CHARS_MIN;
    (begins_alike && numbers(&one) == numbers(&other) && is_typo(&one, &other))
        .then_some(NameLikeness::Typo)
}

/// Compares two predicates of the same subject. These are also similar if one contains the other's
/// words, like `drink` and `favorite_drink`.
pub(super) fn of_sibling_properties(one: &str, other: &str) -> Option<NameLikeness> {
    of_properties(one, other).or_else(|| {
        let [one, other] = [one, other].map(words);
        (numbers(&one) == numbers(&other) && is_part(&one, &other)).then_some(NameLikeness::Part)
    })
}

/// Splits a name into lower-case words without accents. Camel case is split too.
pub(super) fn words(name: &str) -> Vec<String> {
    let mut spaced = String::new();
    let mut is_after_small = false;
    for letter in name.nfkd().filter(|letter| !is_combining_mark(*letter)) {
        if is_after_small && letter.is_uppercase() {
            spaced.push(' ');
        }
        is_after_small = letter.is_lowercase();
        spaced.extend(letter.to_lowercase());
    }
    let words = spaced.split(|letter: char| !letter.is_alphanumeric());
    words
        .filter(|word| !word.is_empty())
        .map(|word| word.nfc().collect())
        .collect()
}

fn are_same(one: &[String], other: &[String]) -> bool {
    let stems = |words: &[String]| -> BTreeSet<_> {
        let meant = words
            .iter()
            .filter(|word| !FILLERS.contains(&word.as_str()));
        meant.map(|word| singular(word)).collect()
    };
    let is_reworded = !stems(one).is_empty() && stems(one) == stems(other);
    let is_respaced = !one.is_empty() && one.concat() == other.concat();
    (is_reworded || is_respaced) && numbers(one) == numbers(other)
}

/// Whether either name has all words of the other.
fn is_part(one: &[String], other: &[String]) -> bool {
    let is_within = |part: &[String], whole: &[String]| {
        !part.is_empty() && part.iter().all(|word| whole.contains(word))
    };
    is_within(one, other) || is_within(other, one)
}

fn singular(word: &str) -> String {
    match (word.strip_suffix("ies"), word.strip_suffix('s')) {
        (Some(stem), _) => format!("{stem}y"),
        (None, Some(stem)) if stem.len() > 2 && !stem.ends_with('s') => stem.to_owned(),
        (None, _) => word
            .strip_suffix("es")
            .filter(|it| it.ends_with("ss"))
            .unwrap_or(word)
            .to_owned(),
    }
}

fn numbers(words: &[String]) -> Vec<&str> {
    let runs = words
        .iter()
        .flat_map(|word| word.split(|it: char| !it.is_numeric()));
    runs.filter(|run| !run.is_empty()).collect()
}

/// Whether two names differ only by typos, compared word by word or with their words joined.
fn is_typo(one: &[String], other: &[String]) -> bool {
    let is_near = |one: &str, other: &str, typos_max: usize| {
        let typos = match one.chars().count().max(other.chars().count()) {
            ..ONE_TYPO_CHARS_MIN => 0,
            ONE_TYPO_CHARS_MIN..TWO_TYPOS_CHARS_MIN => 1,
            TWO_TYPOS_CHARS_MIN..=COMPARED_CHARS_MAX => typos_max,
            _ => 0,
        };
        one == other || (typos > 0 && osa_distance(one, other) <= typos)
    };
    let mut pairs = one.iter().zip(other);
    let is_near_by_word = one.len() == other.len() && pairs.all(|(it, to)| is_near(it, to, 2));
    // A letter by itself is a label, as in `plan-a` and `plan-b`.
    let has_label = one
        .iter()
        .chain(other)
        .any(|word| word.chars().count() == 1);
    !one.is_empty()
        && (is_near_by_word || (!has_label && is_near(&one.concat(), &other.concat(), 1)))
}

#[cfg(test)]
mod tests {
    use super::NameLikeness::{OtherScheme, Part, SameWords, Typo};
    use super::*;

    #[test]
    fn subjects_are_near_by_their_letters_and_never_by_their_numbers() {
        for (one, other, expected) in [
            ("person://jon-smith", "Person://Jon_Smith", Some(SameWords)),
            ("person://jon-smith", "person://smith-jon", Some(SameWords)),
            ("person://jon-smith", "person://JonSmith/", Some(SameWords)),
            ("city://zürich", "city://Zurich", Some(SameWords)),
            ("person://jon-smith", "user://jon-smith", Some(OtherScheme)),
            ("person://jon-smith", "Jon Smith", Some(OtherScheme)),
            ("person://jon-smith", "person://john-smith", Some(Typo)),
            ("person://müller", "person://mueller", Some(Typo)),
            ("person://jon-smith", "person://jon", Some(Part)),
            ("person://jon-smith", "person://ada-smith", None),
            ("geo://country/BO", "geo://country/BR", None),
            ("ticket://1041", "ticket://1042", None),
            ("ticket://1041", "room://1041", None),
            ("day://2026-01-02", "day://2026-02-01", None),
            ("plan://option-a", "plan://option-b", None),
            ("project://apollo", "project://apollo/docs", None),
            ("🙂", "🙁", None),
        ] {
            assert_eq!(of_subjects(one, other), expected, "{one} {other}");
            assert_eq!(of_subjects(other, one), expected, "{other} {one}");
        }
    }

    #[test]
    fn properties_are_near_by_spelling_and_not_by_rhyme() {
        for (one, other, expected) in [
            ("favorite_drink", "favoriteDrink", Some(SameWords)),
            ("allergy", "allergies", Some(SameWords)),
            ("birth_date", "date_of_birth", Some(SameWords)),
            ("e-mail", "email", Some(SameWords)),
            ("favorite_color", "favourite_colour", Some(Typo)),
            ("deadline", "daedline", Some(Typo)),
            ("height", "weight", None),
            ("min_temperature", "max_temperature", None),
            ("address1", "address2", None),
            ("first_name", "last_name", None),
        ] {
            assert_eq!(of_properties(one, other), expected, "{one} {other}");
        }
    }
}
