//! Classifies each row's subject as a name, an id, or a repeat of the row's cells.

use crate::table::{FinishedTable, SourceSet, TableCell, TableRow};
use crate::texts::folded;
use std::collections::BTreeMap;

/// A subject is a name if it has a word of this many letters and no digits, and otherwise an id.
const NAME_LETTERS_MIN: usize = 3;
/// Minimum share of a source's rows in which a cell repeats the subject, for its subjects to count
/// as built from cells.
const REPEATED_SHARE_MIN: f32 = 0.9;

/// How a row's subject is used in matching: as a name, as an id, or as a repeat of a cell.
#[derive(Clone, Copy)]
pub(crate) struct RowSubject<'t> {
    /// The subject's last path segment; empty if that is an id or is not needed for comparisons.
    pub(crate) name: &'t str,
    /// Whether a cell repeats the subject. Two such rows are compared by their cells alone.
    pub(crate) is_repeated: bool,
    /// The column that repeats the subject, if that is an id. Ids of different sources may agree by
    /// coincidence.
    pub(crate) id_column: Option<u32>,
}

/// Classifies each row's subject as a name, an id, or a repeat of the row's cells.
pub(crate) fn subjects_of(table: &FinishedTable) -> Vec<RowSubject<'_>> {
    let mut counts = BTreeMap::<&SourceSet, [f32; 2]>::new();
    let mut siblings = BTreeMap::<&str, f32>::new();
    for row in table
        .rows
        .iter()
        .filter(|row| !last_segment(row).is_empty())
    {
        let [repeated, all] = counts.entry(&row.sources).or_default();
        *repeated += f32::from(repeating_cell(row).is_some());
        *all += 1.0;
        *siblings.entry(parent(row)).or_default() += 1.0;
    }
    let mut shares = counts.values();
    let has_bare_subjects = shares.any(|[repeated, all]| *repeated < REPEATED_SHARE_MIN * all);
    let subjects = table.rows.iter().map(|row| {
        let [repeated, all] = counts.get(&row.sources).copied().unwrap_or_default();
        let name = last_segment(row);
        // If few subjects share this parent path, they are built from several cells, and the last
        // may be any value.
        let is_one_cell = siblings.get(parent(row)).is_some_and(|it| *it >= all / 2.0);
        let is_repeated = repeated >= REPEATED_SHARE_MIN * all;
        let is_id = is_repeated && is_one_cell && !is_name(name);
        RowSubject {
            name: if is_name(name) && (!is_repeated || is_one_cell && has_bare_subjects) {
                name
            } else {
                ""
            },
            is_repeated,
            id_column: is_id
                .then(|| repeating_cell(row))
                .flatten()
                .map(|cell| cell.column),
        }
    });
    subjects.collect()
}

fn parent(row: &TableRow) -> &str {
    row.subject
        .rsplit_once('/')
        .map_or("", |(parent, _)| parent)
}

fn last_segment(row: &TableRow) -> &str {
    row.subject.rsplit('/').next().unwrap_or_default()
}

/// Finds the cell whose text the subject ends with. That text may itself contain slashes.
fn repeating_cell(row: &TableRow) -> Option<&TableCell> {
    let [whole, last] = [&row.subject, last_segment(row)].map(folded);
    let is_its_end = |cell: &&TableCell| cell.text.ends_with(&last) && whole.ends_with(&*cell.text);
    row.cells
        .iter()
        .find(is_its_end)
        .filter(|_| !last.is_empty())
}

fn is_name(text: &str) -> bool {
    let is_word = |it: &str| it.chars().filter(|it| it.is_alphabetic()).count() >= NAME_LETTERS_MIN;
    let mut words = text.split(|it: char| !it.is_alphanumeric());
    words.any(|word| is_word(word) && !word.contains(char::is_numeric))
}
