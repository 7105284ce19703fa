//! Finds the columns that tell the rows of a table apart, and that stay the same in its next
//! edition.

use crate::guess::{has_numbers, is_one_of};
use crate::mapping::Mapping;
use crate::row_key::is_id;
use crate::table::{Row, Table};
use crate::template::{Template, cell, plain};
use std::borrow::Cow;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher, Hash};

/// Maximum columns tried as part of a key. Each cell tried takes 8 bytes.
const COLUMNS_TRIED_MAX: usize = 24;
const ROWS_TRIED_MAX: usize = 1_000_000;
/// Maximum columns in a key. This many cells of `CELL_BYTES_MAX` fit in a subject.
const KEY_COLUMNS_MAX: usize = 4;
const CELL_BYTES_MAX: usize = 220;
/// A series may repeat its key and period once in this many rows, as namesakes and slips do.
const ROWS_PER_REPEAT_MIN: usize = 20;

/// A column that may be part of a key.
struct KeyCandidate<'t> {
    name: &'t str,
    /// The hash of this column's cell in each row.
    hashes: Vec<u64>,
    has_gaps: bool,
    /// Whether all of the column's cells are valid as part of a subject.
    fits: bool,
}

/// Chooses the columns that identify a row. Prefers one unique column: a leading id (which survives
/// renames), the mapping's subject, another id, or a first column that counts the rows. Otherwise
/// extends the subject with the columns that separate the most rows, but never with figures, since
/// these change. So rows may share the key. Figures alone that often repeat are no key at all.
pub(crate) fn unique_key<'t>(mapping: &Mapping, table: &'t Table) -> Vec<&'t str> {
    let candidates = candidates(mapping, table);
    let rows = candidates.first().map_or(0, |it| it.hashes.len());
    let whole_rows = candidates
        .iter()
        .fold(vec![0; rows], |key, it| extended(&key, it));
    // Exact duplicate rows may share a key.
    let wanted = distinct(whole_rows);
    let fitting = || candidates.iter().filter(|it| it.fits);
    let mut named = fitting().filter(|it| is_id(it.name) || mapping.uses(it.name));
    if let Some(only) = named.find(|it| !it.has_gaps && distinct(it.hashes.clone()) == wanted) {
        return vec![only.name];
    }
    let first = table.columns.first().filter(|it| counts_rows(table, it));
    if let Some(counter) = fitting().find(|it| Some(it.name) == first.map(|it| &**it)) {
        return vec![counter.name];
    }
    let mut next = fitting()
        .find(|it| mapping.uses(it.name))
        .or_else(|| fitting().next());
    let mut key = vec![0; rows];
    let mut names = Vec::new();
    while let Some(column) = next.filter(|_| names.len() < KEY_COLUMNS_MAX) {
        key = extended(&key, column);
        names.push(column.name);
        next = best_extension(&key, &candidates, table);
    }
    let is_figure = |name: &&str| !is_id(name) && has_numbers(table, name);
    if names.iter().all(is_figure) && distinct(key) < wanted - wanted / ROWS_PER_REPEAT_MIN {
        names.clear();
    }
    names
}

/// Finds the further columns that `key` needs to tell nearly all rows of one predicate and period
/// apart. `None` if no columns do, as in a list of events.
pub(crate) fn series_dimensions<'t>(
    mapping: &Mapping,
    table: &'t Table,
    key: &[&str],
) -> Option<Vec<&'t str>> {
    let templates = [mapping.row_period(), mapping.predicate.as_ref()];
    let mut hashes = Vec::from_iter(tried_rows(table).map(|row| {
        let cells = key.iter().map(|name| cell(&row, name).map(plain));
        match cells.collect::<Option<Vec<_>>>() {
            Some(cells) => hashed((cells, templates.map(|it| it?.fill(&row)))),
            None => hashed(row.place),
        }
    }));
    let wanted = hashes.len() - hashes.len() / ROWS_PER_REPEAT_MIN;
    let mut names = Vec::new();
    let mut spare = None;
    while distinct(hashes.clone()) < wanted {
        let spare = spare.get_or_insert_with(|| {
            let mut all = candidates(mapping, table);
            all.retain(|it| {
                !it.has_gaps
                    && mapping.is_spare(it.name)
                    && mapping.heading(it.name).period.is_none()
            });
            all
        });
        let has_room = key.len() + names.len() < KEY_COLUMNS_MAX;
        let column = best_extension(&hashes, spare, table).filter(|_| has_room)?;
        hashes = extended(&hashes, column);
        names.push(column.name);
    }
    Some(names)
}

/// The column without figures that separates the most rows which have the same `key`.
fn best_extension<'c, 't>(
    key: &[u64],
    candidates: &'c [KeyCandidate<'t>],
    table: &Table,
) -> Option<&'c KeyCandidate<'t>> {
    let reached = distinct(key.to_vec());
    let fitting = candidates.iter().rev().filter(|it| it.fits);
    let lasting = fitting.filter(|it| is_id(it.name) || !has_numbers(table, it.name));
    let gains = lasting.map(|it| (distinct(extended(key, it)).saturating_sub(reached), it));
    let best = gains
        .filter(|(gain, _)| *gain > 0)
        .max_by_key(|(gain, _)| *gain);
    best.map(|(_, column)| column)
}

/// Whether a column has the numbers from 1 on, in order.
fn counts_rows(table: &Table, column: &str) -> bool {
    let mut rows = tried_rows(table).zip(1_u64..);
    rows.all(|(row, number)| cell(&row, column).map(plain) == Some(number.to_string()))
}

fn tried_rows(table: &Table) -> impl Iterator<Item = Cow<'_, Row>> {
    let rows = table.scan().filter(|row| !row.cells.is_empty());
    rows.take(ROWS_TRIED_MAX)
}

/// Hashes the candidate key columns, and returns them in order of preference.
fn candidates<'t>(mapping: &Mapping, table: &'t Table) -> Vec<KeyCandidate<'t>> {
    let mut names = Vec::from_iter(table.columns.iter().map(|it| &**it));
    names.retain(|it| Template::of_column(it).is_some() && !mapping.rule(it, &table.columns).skip);
    let first = names.first().copied();
    names.sort_by_cached_key(|name| {
        let is_leading_id = is_one_of(name, &["id", "@id"]) || Some(*name) == first && is_id(name);
        (!is_leading_id, !mapping.uses(name), !is_id(name))
    });
    let unread = |name| KeyCandidate {
        name,
        hashes: Vec::new(),
        has_gaps: false,
        fits: true,
    };
    let mut candidates = Vec::from_iter(names.into_iter().take(COLUMNS_TRIED_MAX).map(unread));
    for row in tried_rows(table) {
        for column in &mut candidates {
            let text = cell(&row, column.name).map(plain).unwrap_or_default();
            column.has_gaps |= text.is_empty();
            column.fits &= text.len() <= CELL_BYTES_MAX && !text.contains(char::is_control);
            column.hashes.push(hashed(text));
        }
    }
    candidates
}

fn extended(key: &[u64], column: &KeyCandidate<'_>) -> Vec<u64> {
    key.iter().zip(&column.hashes).map(hashed).collect()
}

fn hashed(value: impl Hash) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(value)
}

fn distinct(mut hashes: Vec<u64>) -> usize {
    hashes.sort_unstable();
    hashes.dedup();
    hashes.len()
}
