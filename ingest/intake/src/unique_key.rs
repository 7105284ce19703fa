//! Finds the columns that tell the rows of a table apart, and that stay the same in its next
//! edition.

use crate::guess::{has_numbers, is_one_of};
use crate::mapping::Mapping;
use crate::row_key::is_id;
use crate::table::Table;
use crate::template::{Template, cell, plain};
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher, Hash};

/// Maximum columns tried as part of a key. Each cell tried takes 8 bytes.
const COLUMNS_TRIED_MAX: usize = 24;
const ROWS_TRIED_MAX: usize = 1_000_000;
/// Maximum columns in a key. This many cells of `CELL_BYTES_MAX` fit in a subject.
const KEY_COLUMNS_MAX: usize = 4;
const CELL_BYTES_MAX: usize = 220;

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
/// renames), the mapping's subject, or another id. Otherwise extends the subject with the columns
/// that separate the most rows, but never with figures, since these change. So rows may share the
/// key.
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
    let mut next = fitting()
        .find(|it| mapping.uses(it.name))
        .or_else(|| fitting().next());
    let mut key = vec![0; rows];
    let mut names = Vec::new();
    while let Some(column) = next.filter(|_| names.len() < KEY_COLUMNS_MAX) {
        key = extended(&key, column);
        names.push(column.name);
        let reached = distinct(key.clone());
        let lasting = fitting().rev();
        let lasting = lasting.filter(|it| is_id(it.name) || !has_numbers(table, it.name));
        let gains = lasting.map(|it| (distinct(extended(&key, it)).saturating_sub(reached), it));
        let best = gains
            .filter(|(gain, _)| *gain > 0)
            .max_by_key(|(gain, _)| *gain);
        next = best.map(|(_, column)| column);
    }
    names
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
    let rows = table.scan().filter(|row| !row.cells.is_empty());
    for row in rows.take(ROWS_TRIED_MAX) {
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
