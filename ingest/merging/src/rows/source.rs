//! The rows of one source: which input rows describe one thing, and under which subject.

use crate::plan::{PlannedFile, RepeatedKeys};
use crate::profile::cells::HeldCell;
use crate::profile::{InputRow, RowContent, RowOmission};
use std::collections::{BTreeMap, BTreeSet};

/// Stands between a repeated key and the number that tells its rows apart.
const NUMBER_MARK: char = '~';

/// The rows of one file of the plan.
#[derive(Debug)]
pub(crate) struct SourceRows {
    pub(crate) source: String,
    /// The prefix of the source's subjects.
    pub(crate) prefix: String,
    /// Whether the subjects are built from a key that the files share.
    pub(crate) is_keyed: bool,
    /// Whether other files may state the same subjects: the file is keyed, or the plan gives
    /// another file the same prefix.
    pub(crate) shares_subjects: bool,
    /// The predicates of the columns from which the subjects are built.
    pub(crate) key_predicates: BTreeSet<String>,
    /// Whether each input row describes a thing of its own.
    pub(crate) has_row_for_each_thing: bool,
    pub(crate) inputs: Vec<PlacedRow>,
    pub(crate) things: Vec<SourceThing>,
}

/// An input row, with the index of the thing that it describes.
#[derive(Debug)]
pub(crate) struct PlacedRow {
    pub(crate) table: usize,
    pub(crate) number: u64,
    pub(crate) line: u64,
    pub(crate) thing: Result<usize, RowOmission>,
}

/// One thing as a source describes it, in one input row or in several.
#[derive(Debug)]
pub(crate) struct SourceThing {
    /// The subject that the plan's template gives the thing.
    pub(crate) written_key: String,
    /// `written_key`, in the spelling that all files use for that key.
    pub(crate) key: String,
    /// The subject that the thing gets if no earlier edition had it: its key, with a number if
    /// another thing has that key too.
    pub(crate) first_subject: String,
    pub(crate) subject: String,
    pub(crate) cells: Vec<HeldCell>,
    /// The subjects under which the thing's cells are stored, unless that is just its own.
    pub(crate) hosts: Vec<String>,
}

impl SourceRows {
    /// Sorts the input rows into things. `prefix` is that of the whole merge.
    pub(crate) fn of(file: &PlannedFile, prefix: &str, rows: Vec<InputRow>) -> Self {
        let mapping = &file.mapping;
        let is_keyed = mapping.subject.prefix() == prefix;
        let indexes = thing_indexes(file, &rows);
        let mut things = Vec::<SourceThing>::new();
        let inputs = rows.into_iter().zip(indexes).map(|(row, index)| PlacedRow {
            table: row.table,
            number: row.number,
            line: row.line,
            thing: row.content.map(|content| {
                match things.get_mut(index) {
                    Some(thing) => thing.cells.extend(content.cells),
                    None => things.push(SourceThing::of(content)),
                }
                index
            }),
        });
        let inputs = inputs.collect();
        Self {
            source: file.source().to_owned(),
            prefix: mapping.subject.prefix().to_owned(),
            is_keyed,
            shares_subjects: is_keyed,
            key_predicates: BTreeSet::new(),
            has_row_for_each_thing: mapping.has_row_for_each_thing(),
            inputs,
            things,
        }
    }

    /// The number of things that have each key.
    pub(crate) fn key_counts(&self) -> BTreeMap<&str, usize> {
        let mut counts = BTreeMap::new();
        for thing in &self.things {
            *counts.entry(thing.key.as_str()).or_default() += 1;
        }
        counts
    }
}

impl SourceThing {
    fn of(RowContent { key, cells }: RowContent) -> Self {
        Self {
            written_key: key.clone(),
            first_subject: key.clone(),
            subject: key.clone(),
            key,
            cells,
            hosts: Vec::new(),
        }
    }

    /// The subjects under which the thing's cells are stored.
    pub(crate) fn stored_under(&self) -> &[String] {
        match self.hosts.is_empty() {
            true => std::slice::from_ref(&self.subject),
            false => &self.hosts,
        }
    }
}

/// Numbers the things in the order of their first rows, and returns the thing of each row.
///
/// Rows that the plan keeps apart are one thing only if they are equal in every cell. Even those
/// stay apart in a file that has different rows for one key: two orders may be for one amount.
fn thing_indexes(file: &PlannedFile, rows: &[InputRow]) -> Vec<usize> {
    let are_apart = file.place.repeated_keys == Some(RepeatedKeys::Apart)
        && file.mapping.has_row_for_each_thing();
    let contents = || rows.iter().map(|row| row.content.as_ref().ok());
    let mut firsts = BTreeMap::new();
    let is_looking_up = are_apart
        && (contents().flatten())
            .any(|it| *firsts.entry(&it.key).or_insert(&it.cells) != &it.cells);
    let mut things = BTreeMap::new();
    let mut indexes = Vec::with_capacity(rows.len());
    for (row, content) in contents().enumerate() {
        let next = things.len();
        let identity = content.map(|RowContent { key, cells }| {
            (
                key,
                are_apart.then_some(cells),
                is_looking_up.then_some(row),
            )
        });
        indexes.push(identity.map_or(0, |it| *things.entry(it).or_insert(next)));
    }
    indexes
}

/// Hands out subjects for things whose keys are taken.
#[derive(Debug, Default)]
pub(crate) struct KeyNumbers(BTreeMap<String, u64>);

impl KeyNumbers {
    /// The next subject of the form `KEY~2` for which `is_free` holds.
    pub(crate) fn next(&mut self, key: &str, is_free: impl Fn(&str) -> bool) -> String {
        let number = self.0.entry(key.to_owned()).or_insert(1);
        loop {
            *number += 1;
            let subject = format!("{key}{NUMBER_MARK}{number}");
            if is_free(&subject) {
                return subject;
            }
        }
    }
}

/// The key of a subject that [`KeyNumbers`] may have made; any other subject is its own key.
pub(crate) fn without_number(subject: &str) -> &str {
    let parts = subject.rsplit_once(NUMBER_MARK);
    let parts = parts.filter(|(_, number)| number.parse::<u64>().is_ok());
    parts.map_or(subject, |(key, _)| key)
}
