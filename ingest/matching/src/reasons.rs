//! Says why two rows are proposed as one.

use crate::clusters::ScoredPair;
use crate::comparison::{Feature, RowComparer};
use crate::table::TableCell;

/// Minimum similarity at which the explanation of a match lists a column under "same".
const SAME: f32 = 0.999;
/// Minimum similarity at which the explanation of a match calls two values alike.
const ALIKE: f32 = 0.5;
/// Maximum column names per list in the explanation of a match.
const COLUMNS_NAMED_MAX: usize = 6;

/// Explains a proposed alias. `shown` are the rows that the proposal names: the pair's own, or rows
/// already joined to them.
pub(crate) fn pair_reason(comparer: &RowComparer, pair: &ScoredPair, shown: [u32; 2]) -> String {
    let row = |row: u32| &comparer.table.rows[row as usize];
    let mut rows = pair.rows;
    if rows[0] == shown[1] || rows[1] == shown[0] {
        rows.reverse();
    }
    let links = rows.iter().filter(|it| !shown.contains(it));
    let links = Vec::from_iter(links.map(|it| row(*it).subject.as_str()));
    let mut parts = Vec::new();
    parts.extend((!links.is_empty()).then(|| format!("by way of {}", links.join(" and "))));
    let names = comparer.subject_similarity(rows);
    parts.extend((names.map(|(_, reason)| reason.to_owned())).or_else(|| quotes(comparer, rows)));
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

/// Quotes a recognisable label for two rows: their texts in a name or title column, or else in the
/// most distinctive column.
fn quotes(comparer: &RowComparer, rows: [u32; 2]) -> Option<String> {
    let [one, other] = rows.map(|row| &comparer.table.rows[row as usize]);
    let pairs = (one.cells.iter()).filter_map(|it| Some([it, other.cell(it.place())?]));
    let texts = pairs.filter(|cells| cells.iter().all(|it| !it.quoted.is_empty()));
    let fitness = |[cell, _]: &[&TableCell; 2]| {
        let column = comparer.table.column_name(cell.column).to_lowercase();
        let is_name = column.contains("name") || column.contains("title");
        f32::from(is_name) + comparer.rarities[cell.column as usize]
    };
    let best = texts.max_by(|a, b| fitness(a).total_cmp(&fitness(b)))?;
    Some(match best.map(|it| &it.quoted) {
        [one, other] if one == other => format!("“{one}”"),
        [one, other] => format!("“{one}” and “{other}”"),
    })
}

pub(crate) fn listed(columns: &[&str]) -> String {
    match columns.split_at_checked(COLUMNS_NAMED_MAX) {
        Some((named, rest @ [_, ..])) => format!("{} and {} more", named.join(", "), rest.len()),
        _ => columns.join(", "),
    }
}
