//! Says why two rows are proposed as one.

use crate::clusters::ScoredPair;
use crate::comparison::{Feature, RowComparer};

/// From these similarities on, values are called the same, and alike.
const SAME: f32 = 0.999;
const ALIKE: f32 = 0.5;
/// The most columns that are named in a row.
const COLUMNS_NAMED_MAX: usize = 6;

/// `shown` are the rows whose subjects the proposal has: those of the pair, or twins of theirs.
pub(crate) fn pair_reason(comparer: &RowComparer, pair: &ScoredPair, shown: [u32; 2]) -> String {
    let row = |row: u32| &comparer.table.rows[row as usize];
    let mut rows = pair.rows;
    if rows[0] == shown[1] || rows[1] == shown[0] {
        rows.reverse();
    }
    let links = rows.iter().filter(|it| !shown.contains(it));
    let mut parts = Vec::from_iter(links.map(|it| format!("by way of {}", row(*it).subject)));
    let [one, other] = rows.map(|it| &row(it).label);
    match comparer.subject_similarity(rows) {
        Some((_, reason)) => parts.push(reason.to_owned()),
        None if one.is_empty() || other.is_empty() => {}
        None if one == other => parts.push(format!("“{one}”")),
        None => parts.push(format!("“{one}” and “{other}”")),
    }
    let mut columns = [("same", vec![]), ("alike", vec![]), ("different", vec![])];
    for it in comparer.compare(rows) {
        if let Feature::Column(column) = it.feature {
            let level = usize::from(it.similarity < SAME) + usize::from(it.similarity < ALIKE);
            columns[level].1.push(comparer.table.column_name(column));
        }
    }
    let columns = Vec::from_iter(columns.iter().filter(|(_, names)| !names.is_empty()));
    if columns.is_empty() {
        parts.push("no column to compare".to_owned());
    }
    parts.extend((columns.iter()).map(|(level, names)| format!("{level}: {}", listed(names))));
    parts.extend((pair.rival).map(|it| format!("{} is nearly as likely", row(it).subject)));
    parts.join("; ")
}

pub(crate) fn listed(columns: &[&str]) -> String {
    match columns.split_at_checked(COLUMNS_NAMED_MAX) {
        Some((named, rest @ [_, ..])) => format!("{} and {} more", named.join(", "), rest.len()),
        _ => columns.join(", "),
    }
}
