//! Says why two rows are proposed as one.

use crate::comparison::Feature;
use crate::fit::ScoredPair;
use crate::objections::PairObjection;
use crate::scores::RowScores;
use crate::table::TableCell;

/// Minimum similarity at which the explanation of a match lists a column under "same".
pub(crate) const SAME: f32 = 0.999;
/// Minimum similarity at which the explanation of a match calls two values alike.
const ALIKE: f32 = 0.5;
/// Maximum column names per list in the explanation of a match.
const COLUMNS_NAMED_MAX: usize = 6;

/// Explains a proposed alias. `shown` are the rows that the proposal names: the pair's own, or rows
/// already joined to them.
pub(crate) fn pair_reason(scores: &RowScores<'_>, pair: &ScoredPair, shown: [u32; 2]) -> String {
    let comparer = scores.comparer;
    let row = |row: u32| &comparer.table.rows[row as usize];
    let mut rows = pair.rows;
    if rows[0] == shown[1] || rows[1] == shown[0] {
        rows.reverse();
    }
    let links = rows.iter().filter(|it| !shown.contains(it));
    let links = Vec::from_iter(links.map(|it| row(*it).subject.as_str()));
    let mut parts = Vec::new();
    parts.extend((!links.is_empty()).then(|| format!("by way of {}", links.join(" and "))));
    let names = comparer
        .subject_coverage(rows)
        .map(|it| it.reason().to_owned());
    parts.extend(names.or_else(|| quotes(scores, rows)));
    let mut columns = [("same", vec![]), ("alike", vec![]), ("different", vec![])];
    comparer.compare(&scores.layout, rows, |feature, similarity| {
        if let Feature::Column(column) = feature {
            let level = usize::from(similarity < SAME) + usize::from(similarity < ALIKE);
            columns[level].1.push(comparer.table.column_name(column));
        }
    });
    let columns = Vec::from_iter(columns.iter().filter(|(_, names)| !names.is_empty()));
    if columns.is_empty() {
        parts.push("no column to compare".to_owned());
    }
    parts.extend((columns.iter()).map(|(level, names)| format!("{level}: {}", listed(names))));
    parts.extend(pair.objection.map(|objection| match objection {
        PairObjection::Divided(column) => {
            let column = comparer.table.column_name(column);
            format!("{column} suggests that the sources list different things")
        }
        PairObjection::UnusualDifference(group) => {
            let column = comparer.table.column_name(group);
            format!("nearly all other matches have the same {column}")
        }
        PairObjection::OtherPerson => "they may be two persons of one household".to_owned(),
        PairObjection::OtherName => "no key or figure makes up for the names".to_owned(),
        PairObjection::Unidentified => "that does not identify a row".to_owned(),
    }));
    parts.extend((pair.rival).map(|it| format!("{} is nearly as likely", row(it).subject)));
    parts.join("; ")
}

/// Quotes a recognisable label for two rows: their texts in a name or title column, or else in the
/// most distinctive column.
fn quotes(scores: &RowScores<'_>, rows: [u32; 2]) -> Option<String> {
    let comparer = scores.comparer;
    let [one, other] = rows.map(|row| &comparer.table.rows[row as usize]);
    let pairs =
        (one.cells.iter()).filter_map(|it| Some([it, scores.layout.counterpart(it, other)?]));
    let texts = pairs.filter(|cells| cells.iter().all(|it| !it.quoted.is_empty()));
    let fitness = |[cell, counterpart]: &[&TableCell; 2]| {
        let column = comparer.table.column_name(cell.column).to_lowercase();
        let is_name = column.contains("name") || column.contains("title");
        let is_shared = cell.quoted.eq_ignore_ascii_case(&counterpart.quoted);
        f32::from(is_name) + f32::from(is_shared) / 4.0 - comparer.profiles.of_cell(cell).repeats
    };
    // Among equally fit columns, the first is taken.
    let best = texts.min_by(|a, b| fitness(b).total_cmp(&fitness(a)))?;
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
