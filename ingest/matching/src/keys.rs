//! Finds the rows of different sources that have the same value of a possible key.
//!
//! These pairs are candidates however little else they share, and show which columns are keys.

use crate::comparison::RowComparer;
use crate::kinds::ValueShape;
use crate::table::TableCell;

/// Maximum sources in which a value is looked up.
const SOURCES_MAX: usize = 16;

/// Two rows with an equal value, which at least one of them has alone in its source.
pub(crate) struct KeyedPair {
    /// The two row indexes, in ascending order.
    pub(crate) rows: [u32; 2],
    /// Whether the value may be equal only because both sources number their rows.
    pub(crate) may_be_chance: bool,
}

/// One value that may identify its row.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct KeyValue {
    value: u64,
    source: u32,
    column: u32,
    row: u32,
    is_of_unique_column: bool,
    may_be_own_id: bool,
}

pub(crate) fn keyed_pairs(comparer: &RowComparer) -> Vec<KeyedPair> {
    let rows = &comparer.table.rows;
    let mut values = Vec::new();
    for (cells, row) in rows.iter().map(|it| &it.cells).zip(0..) {
        values.extend(cells.iter().filter_map(|it| key_value(comparer, it, row)));
    }
    values.sort_unstable();
    let mut pairs = Vec::new();
    for equal in values.chunk_by(|one, next| one.value == next.value) {
        let columns = equal.chunk_by(|a, b| (a.source, a.column) == (b.source, b.column));
        let unique = columns.filter(|it| it.len() == 1 && it[0].is_of_unique_column);
        for one in unique.flatten().take(SOURCES_MAX) {
            let sources = |it: &KeyValue| &rows[it.row as usize].sources;
            let others = equal.iter();
            let others = others.filter(|it| sources(it).is_disjoint(sources(one)));
            pairs.extend(others.map(|other| KeyedPair {
                rows: [one.row.min(other.row), one.row.max(other.row)],
                may_be_chance: one.may_be_own_id || other.may_be_own_id,
            }));
        }
    }
    pairs.sort_unstable_by_key(|it| (it.rows, it.may_be_chance));
    pairs.dedup_by_key(|it| it.rows);
    pairs
}

fn key_value(comparer: &RowComparer, cell: &TableCell, row: u32) -> Option<KeyValue> {
    let profile = comparer.profiles.of_cell(cell);
    profile.may_identify(cell).then_some(KeyValue {
        value: cell.value,
        source: cell.source,
        column: cell.column,
        row,
        is_of_unique_column: profile.is_unique()
            && (profile.is_calendar || cell.shape != ValueShape::Day),
        may_be_own_id: profile.may_be_own_ids,
    })
}
