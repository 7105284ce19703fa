//! Finds the subjects under which sources describe different things.

use crate::SuspectSubject;
use crate::comparison::{RowComparer, mean};
use crate::reasons::listed;
use crate::table::{TableCell, TableRow};

/// Minimum mean similarity across sources for a column's disagreements to count as evidence.
const USUAL_SIMILARITY: f32 = 0.7;
/// Two values count as different below this similarity.
const DIFFERENT: f32 = 0.4;
/// Minimum differing columns for a subject to be suspect. They must also be two thirds of those
/// compared.
const COLUMNS_MIN: usize = 2;

pub(crate) fn find(comparer: &RowComparer) -> Vec<SuspectSubject> {
    let table = &comparer.table;
    let similarities = Vec::from_iter(table.rows.iter().map(|row| across_sources(comparer, row)));
    let mut by_column = vec![Vec::new(); table.columns.len()];
    for (column, similarity) in similarities.iter().flatten() {
        by_column[*column as usize].push(*similarity);
    }
    let tells_apart = |all: Vec<f32>| mean(all.into_iter()) >= Some(USUAL_SIMILARITY);
    let tells_apart = Vec::from_iter(by_column.into_iter().map(tells_apart));
    let suspect = |(row, mut columns): (&TableRow, Vec<(u32, f32)>)| {
        columns.retain(|(column, _)| tells_apart[*column as usize]);
        let different = columns.iter().filter(|(_, it)| *it < DIFFERENT);
        let different = Vec::from_iter(different.map(|(column, _)| table.column_name(*column)));
        let is_suspect = different.len() >= COLUMNS_MIN && 3 * different.len() >= 2 * columns.len();
        is_suspect.then(|| SuspectSubject {
            subject: row.subject.clone(),
            reason: format!("its sources differ in {}", listed(&different)),
        })
    };
    (table.rows.iter().zip(similarities).filter_map(suspect)).collect()
}

/// Returns the similarity between sources for each column in which the row has values from two.
fn across_sources(comparer: &RowComparer, row: &TableRow) -> Vec<(u32, f32)> {
    let of_column = |seconds: &[TableCell]| {
        let similarity = |it: &TableCell| Some(comparer.similarity(row.cell(it.place())?, it));
        Some((
            seconds[0].column,
            mean(seconds.iter().filter_map(similarity))?,
        ))
    };
    let columns = row.second_cells.chunk_by(|a, b| a.column == b.column);
    columns.filter_map(of_column).collect()
}
