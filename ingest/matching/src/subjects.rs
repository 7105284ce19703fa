//! Classifies each row's subject as a name, an id, or a repeat of the row's cells.

use crate::days;
use crate::kinds::ValueShape;
use crate::table::{FinishedTable, SourceSet, TableRow};
use crate::words::{self, TextWord};
use std::collections::BTreeMap;

/// A subject is a name if it has a word of this many letters and no digits, and otherwise an id.
const NAME_LETTERS_MIN: usize = 3;
/// Minimum share of a source's rows in which a cell repeats the subject, for its subjects to count
/// as built from cells.
const REPEATED_SHARE_MIN: f32 = 0.9;

/// How a row's subject is used in matching: as a name, as an id, or as a repeat of a cell.
pub(crate) struct RowSubject {
    /// The words of the subject's last path segment; empty if that is an id or is not needed for
    /// comparisons.
    pub(crate) name: Box<[TextWord]>,
    /// Whether a cell repeats the subject. Two such rows are compared by their cells alone.
    pub(crate) is_repeated: bool,
}

/// Classifies each row's subject as a name, an id, or a repeat of the row's cells.
pub(crate) fn subjects_of(table: &mut FinishedTable) -> Vec<RowSubject> {
    let FinishedTable {
        rows, vocabulary, ..
    } = table;
    let mut counts = BTreeMap::<&SourceSet, [f32; 2]>::new();
    let mut siblings = BTreeMap::<&str, f32>::new();
    for row in rows.iter().filter(|row| !last_segment(row).is_empty()) {
        let [whole, last] = [unnumbered(row), last_segment(row)].map(|text| {
            let words = vocabulary.split(text);
            Vec::from_iter(vocabulary.letters(&words))
        });
        // The text of the cell may itself contain slashes.
        let is_repeated = row.cells.iter().any(|cell| {
            let letters = Vec::from_iter(vocabulary.letters(&cell.words));
            letters.ends_with(&last) && whole.ends_with(&letters)
                || cell.shape == ValueShape::Day && days::may_spell(last_segment(row), &cell.quoted)
        });
        let [repeated, all] = counts.entry(&row.sources).or_default();
        *repeated += f32::from(is_repeated);
        *all += 1.0;
        *siblings.entry(parent(row)).or_default() += 1.0;
    }
    let mut shares = counts.values();
    let has_bare_subjects = shares.any(|[repeated, all]| *repeated < REPEATED_SHARE_MIN * all);
    let mut subjects = Vec::from_iter(rows.iter().map(|row| {
        let [repeated, all] = counts.get(&row.sources).copied().unwrap_or_default();
        let name = last_segment(row);
        // If few subjects share this parent path, they are built from several cells, and the last
        // may be any value.
        let is_one_cell = siblings.get(parent(row)).is_some_and(|it| *it >= all / 2.0);
        let is_repeated = repeated >= REPEATED_SHARE_MIN * all;
        let is_compared = is_name(name) && (!is_repeated || is_one_cell && has_bare_subjects);
        RowSubject {
            name: vocabulary.split(if is_compared { name } else { "" }),
            is_repeated,
        }
    }));
    let mut names = BTreeMap::<_, Vec<_>>::new();
    for (subject, row) in subjects.iter_mut().zip(&*rows) {
        let of_source = names.entry(row.sources.first()).or_default();
        of_source.push(&mut *subject.name);
    }
    names.values_mut().for_each(|names| words::weigh(names));
    subjects
}

fn parent(row: &TableRow) -> &str {
    row.subject
        .rsplit_once('/')
        .map_or("", |(parent, _)| parent)
}

fn last_segment(row: &TableRow) -> &str {
    unnumbered(row).rsplit('/').next().unwrap_or_default()
}

/// The subject without an ending like `~2`, which only numbers the rows that have one key.
fn unnumbered(row: &TableRow) -> &str {
    let parts = row.subject.rsplit_once('~');
    let parts = parts.filter(|(_, number)| number.parse::<u64>().is_ok());
    parts.map_or(&row.subject, |(key, _)| key)
}

fn is_name(text: &str) -> bool {
    let is_word = |it: &str| it.chars().filter(|it| it.is_alphabetic()).count() >= NAME_LETTERS_MIN;
    let mut words = text.split(|it: char| !it.is_alphanumeric());
    words.any(|word| is_word(word) && !word.contains(char::is_numeric))
}
