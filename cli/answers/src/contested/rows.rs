//! Contested questions as a table: a row for each value of each question and period, the most
//! contested first.
//!
//! Columns may be added at the end.

use super::ContestedQuestion;
use crate::labels::unit;
use crate::rows::typed;
use crate::tables::ShowOptions;
use api_types::answer::Decimal;
use std::io;
use terminal::row_writer::{ColumnType, RowCell, RowColumn, RowWriter};
use terminal::sorter::EntrySorter;

const COLUMNS: [(&str, ColumnType); 12] = [
    ("rank", ColumnType::Integer),
    ("subject", ColumnType::Label),
    ("predicate", ColumnType::Label),
    ("period", ColumnType::Label),
    ("kind", ColumnType::Label),
    ("conflict", ColumnType::Number),
    ("apart", ColumnType::Number),
    ("value", ColumnType::Label),
    ("number", ColumnType::Number),
    ("unit", ColumnType::Label),
    ("share", ColumnType::Number),
    ("who", ColumnType::Label),
];
/// Size of the sort key that precedes an entry's rows: its weight and its sequence number.
const KEY_BYTES: usize = 16;

/// Sorts the rows of contested questions, spilling to a temporary file beyond a few megabytes.
#[derive(Default)]
pub(super) struct ContestedRows {
    sorter: EntrySorter,
    found: u64,
}

pub(super) fn columns() -> Vec<RowColumn> {
    COLUMNS.map(|(name, of)| RowColumn::new(name, of)).into()
}

impl ContestedRows {
    pub(super) fn push(
        &mut self,
        question: &ContestedQuestion,
        show: &ShowOptions<'_, '_>,
    ) -> io::Result<()> {
        let text = |text: &str| RowCell::Text(text.to_owned());
        let answer = &question.answer;
        let rows = answer.conflict.values.iter().map(|position| {
            let who: Vec<_> = position.claims.iter().map(|it| show.who(it)).collect();
            [
                text(&answer.subject),
                text(&answer.predicate),
                text(&question.period),
                text(question.kind.as_str()),
                RowCell::Number(Some(question.score)),
                RowCell::Number(Some((question.spread * 1e6).round() / 1e6)),
                typed(&position.object).1,
                RowCell::Number(position.object.number()),
                text(position.claims.first().map_or("", unit)),
                RowCell::Number(position.share.map(Decimal::get)),
                text(&who.join(", ")),
            ]
        });
        let key = [u64::MAX - answer.conflict.weight(question.kind), self.found];
        let mut entry = key.map(u64::to_be_bytes).concat();
        serde_json::to_writer(&mut entry, &rows.collect::<Vec<_>>())?;
        self.found += 1;
        self.sorter.push(entry)
    }

    /// Writes the rows of the first `limit` conflicts, and returns how many conflicts these were.
    pub(super) fn write(self, mut out: RowWriter<'_>, limit: usize) -> io::Result<u64> {
        let mut entries = self.sorter.sorted()?;
        let mut rank = 0_u32;
        while let Some(entry) = entries.pop()?.filter(|_| (rank as usize) < limit) {
            rank = rank.saturating_add(1);
            let rows = entry.get(KEY_BYTES..).unwrap_or_default();
            for mut row in serde_json::from_slice::<Vec<Vec<RowCell>>>(rows)? {
                row.insert(0, RowCell::Number(Some(rank.into())));
                out.write(row)?;
            }
        }
        out.finish()?;
        Ok(rank.into())
    }
}
