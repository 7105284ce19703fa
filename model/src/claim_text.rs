//! The parts of a claim that count as its text, for searches by words and by meaning.

use crate::basis::BASIS_META_KEY;
use crate::canonical::write_number;
use crate::lens::{
    ADDED_META_KEY, ANY_ORDER, DECISION_META_KEY, ORDER_META_KEY, POSITION_META_KEY,
};
use crate::record::{Assertion, Meta, NO_MODEL, Object};

/// Maximum number of characters that an embedding model is given.
pub const EMBEDDED_CHARS_MAX: usize = 2_000;

/// Whether a claim's author wants no model to see it, given the claim's `model` and `vector`.
pub fn is_kept_from_models(model: Option<&str>, vector: &[f32]) -> bool {
    model == Some(NO_MODEL) && vector.is_empty()
}

/// The text of which a model makes a claim's vector: its subject, predicate and value.
pub fn embedded_text(claim: &Assertion) -> String {
    let value = match &claim.object {
        Object::Text(text) => text.to_string(),
        Object::Reference(subject) => subject.to_string(),
        Object::Boolean(boolean) => boolean.to_string(),
        Object::Number(number) => {
            let mut digits = Vec::new();
            write_number(number.get(), &mut digits);
            String::from_utf8(digits).unwrap_or_default()
        }
    };
    let text = format!("{} {} {value}", claim.subject, claim.predicate);
    text.chars().take(EMBEDDED_CHARS_MAX).collect()
}

/// Returns the entries of `meta` that are notes, without those that only steer lenses.
pub fn searchable_notes<'a>(
    meta: impl Iterator<Item = (&'a str, &'a str)>,
) -> Vec<(&'a str, &'a str)> {
    let mut notes = Vec::from_iter(meta);
    let is_decision = notes.iter().any(|(key, _)| *key == DECISION_META_KEY);
    notes.retain(|&(key, text)| match key {
        POSITION_META_KEY | ADDED_META_KEY => text.parse::<u64>().is_err(),
        ORDER_META_KEY => text != ANY_ORDER,
        BASIS_META_KEY => !is_decision,
        _ => !Meta::is_mark(key),
    });
    notes
}

#[test]
fn hidden_entries_are_no_text_but_notes_with_their_names_are() {
    let decision = [
        ("added", "1785000000000"),
        ("basis", "0a0a"),
        ("decision", "the census"),
        ("order", "any"),
        ("position", "2"),
        ("stemedb.model", "all-minilm"),
        ("stemedb.statement", "addition"),
    ];
    assert_eq!(
        searchable_notes(decision.into_iter()),
        [("decision", "the census")]
    );
    let notes = [
        ("added", "by Ann"),
        ("basis", "hearsay"),
        ("order", "Carnivora"),
        ("position", "goalkeeper"),
    ];
    assert_eq!(searchable_notes(notes.into_iter()), notes);
}
