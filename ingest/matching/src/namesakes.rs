//! Finds the subjects under which sources describe different things.

use crate::SuspectSubject;
use crate::comparison::RunningSum;
use crate::reasons::listed;
use crate::scores::RowScores;
use crate::table::TableRow;
use std::collections::BTreeMap;

/// Minimum mean similarity across sources for a column's disagreements to count as evidence.
const USUAL_SIMILARITY: f32 = 0.7;
/// Two values count as different below this similarity.
const DIFFERENT: f32 = 0.4;
/// Minimum differing columns for a subject to be suspect. They must also be two thirds of those
/// compared.
const COLUMNS_MIN: usize = 2;

pub(crate) fn find(scores: &RowScores<'_>) -> Vec<SuspectSubject> {
    let table = &scores.comparer.table;
    let similarities = Vec::from_iter(table.rows.iter().map(|row| across_sources(scores, row)));
    let mut by_column = vec![RunningSum::default(); table.columns.len()];
    for (column, similarity) in similarities.iter().flatten() {
        by_column[*column as usize].add(*similarity);
    }
    let tells_apart = |all: RunningSum| all.mean() >= Some(USUAL_SIMILARITY);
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
fn across_sources(scores: &RowScores<'_>, row: &TableRow) -> Vec<(u32, f32)> {
    let mut firsts = BTreeMap::new();
    let mut groups = BTreeMap::<_, RunningSum>::new();
    for cell in row.cells.iter().filter(|_| row.sources.len() > 1) {
        let group = scores.layout.group_of(cell.column);
        let first = *firsts.entry((group, cell.period)).or_insert(cell);
        if first.source != cell.source {
            let similarity = (scores.comparer).similarity([first, cell], scores.layout.kind(group));
            groups.entry(group).or_default().add(similarity);
        }
    }
    let means = groups
        .into_iter()
        .map(|(group, all)| Some((group, all.mean()?)));
    means.flatten().collect()
}
