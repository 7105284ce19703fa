//! Decides which matched columns stay apart, since merging them would hide a file's values. No I/O.

use crate::profile::column_values::ColumnValues;
use common::text::grouped;
use matching::ColumnDifference;
use serde::Serialize;

/// One differing value is a dispute, however few rows the files share.
const DIFFERING_MIN: u64 = 2;

/// A column that resembles another file's, and has a predicate of its own.
#[derive(Clone, Debug, Serialize)]
pub struct SeparateColumn {
    /// The column's predicate.
    pub predicate: String,
    /// The predicate of the column that it resembles.
    pub resembles: String,
    /// Why the two are not merged.
    pub reason: String,
    /// The path of the column's file.
    pub file: String,
    /// The lines that merge the two, if they replace the column's lines in the plan.
    pub lines: Vec<String>,
}

/// Why two columns with these values must not be merged by a guess; `None` if they may.
pub(super) fn reason_to_part(
    [one, other]: [&ColumnValues; 2],
    difference: &ColumnDifference,
) -> Option<String> {
    let is_split_like = |single: &ColumnValues, lists| single.separator(&[lists]).is_some();
    for [single, lists] in [[one, other], [other, one]] {
        if lists.has_lists() && !single.has_lists() {
            if is_split_like(single, lists) {
                return None;
            } else if lists.has_many_lists() {
                return Some("only one of them has lists".to_owned());
            }
        }
    }
    let ColumnDifference {
        compared,
        differing,
        is_look_up,
        ..
    } = *difference;
    // A row and the row that it looks up are different things, whose values are no rivals.
    let are_rivals = differing >= DIFFERING_MIN && 2 * differing > compared;
    (are_rivals || is_look_up && differing > 0).then(|| {
        let [differing, compared] = [differing, compared].map(grouped);
        format!("{differing} of {compared} values differ")
    })
}
