//! Extracts the significant words from the text of a search.

use crate::forms::WordForms;
use crate::words::{unsigned, words};
use model::search::SearchWeights;

/// Common English words that are dropped from searches. They are still indexed.
const STOP_WORDS: &str = "a about after all also am an and any are as at be because been before \
    being between both but by can could did do does doing during each for from had has have having \
    he her here hers him his how i if in into is it its me my of on or our s she should so some \
    such t than that the their them then there these they this those through to was we were what \
    when where which while who whom whose why will with would you your";

/// Returns the words to search for, in order and without duplicates.
///
/// Stop words are dropped, unless there are no other words or they are in capitals, as in `WHO` and
/// `vitamin A`. A word with a sign is also searched without it, so `C++` also finds `C`.
pub fn search_words(text: &str) -> Vec<String> {
    let is_shouted = !text.contains(char::is_lowercase);
    let is_name = |(at, word): &(usize, &str)| {
        let is_capitals = word.bytes().all(|byte| byte.is_ascii_uppercase());
        is_capitals && !is_shouted && (word.len() > 1 || *at > 0 && *word != "I")
    };
    let typed = text
        .split(|letter: char| !letter.is_alphanumeric())
        .enumerate();
    let names: Vec<_> = typed
        .filter(is_name)
        .map(|(_, word)| word.to_lowercase())
        .collect();
    let mut all = words(text);
    let is_topic = |word: &String| {
        names.contains(word) || !STOP_WORDS.split(' ').any(|stop_word| stop_word == word)
    };
    if all.iter().any(is_topic) {
        all.retain(is_topic);
    }
    let mut chosen: Vec<String> = Vec::new();
    for word in all.iter().flat_map(|word| [word, unsigned(word)]) {
        let is_known = |other: &String| other == word || WordForms::of(other).inflects_to(word);
        if chosen.len() < SearchWeights::WORDS_MAX && !chosen.iter().any(is_known) {
            chosen.push(word.to_owned());
        }
    }
    chosen
}

#[test]
fn a_search_looks_for_the_words_of_its_topic() {
    for (text, expected) in [
        ("What is the capital of Bolivia?", "capital bolivia"),
        ("The Who", "the who"),
        ("what the WHO says of vitamin A", "who says vitamin a"),
        ("A cat that I saw", "cat saw"),
        ("Ann's allergy and allergies", "ann allergy"),
        ("C++", "c++ c"),
        ("?!", ""),
    ] {
        assert_eq!(search_words(text).join(" "), expected, "{text}");
    }
}
