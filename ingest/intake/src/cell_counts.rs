//! Counts how the cells of a table were used. Each cell is counted exactly once.

use crate::marks::ValueKinds;
use serde::Serialize;
use std::collections::BTreeMap;

/// Maximum distinct markers, flags or predicates counted by name.
const NAMES_MAX: usize = 100;
/// The key under which names beyond `NAMES_MAX` are counted.
const OTHERS: &str = "(others)";

/// Counts of the cells below the header, by how they were used.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct CellCounts {
    /// All cells: the sum of the counts from `values` to `refused`.
    pub total: u64,
    /// Cells that became one or more claims.
    pub values: u64,
    /// Those of `values` that are stored in another form than they were written, like 1,200 as
    /// 1200.
    #[serde(skip)]
    pub rewritten: u64,
    /// Cells that gave claims a subject, predicate, source, date, period or unit.
    pub used: u64,
    /// Cells that are kept in the `meta` of claims.
    pub notes: u64,
    /// Number of empty cells below the header.
    pub empty: u64,
    /// Cells with a missing-value marker, counted per marker.
    pub missing: BTreeMap<String, u64>,
    /// Cells that would count as `used` or `notes`, but whose row has no value.
    pub unused: u64,
    /// Number of cells in the columns that the import skips.
    pub skipped: u64,
    /// Cells in rows that were filtered out.
    pub filtered: u64,
    /// Number of cells in the rows that the import refused.
    pub refused: u64,
    /// Number of rows that passed the filters but have no value.
    pub rows_without_value: u64,
    /// For each flag written beside a number, how many values carry that flag.
    pub flags: BTreeMap<String, u64>,
    /// The earliest and the latest period of the values, if they have any.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub periods: Option<PeriodSpan>,
    /// The numeric predicates that also received text values.
    pub texts_among_numbers: BTreeMap<String, ValueKinds>,
    /// A column like `Sales 01/02/2026`, of whose day only `02/2026` is read as its period.
    #[serde(skip)]
    pub cut_day: Option<String>,
}

/// The earliest and the latest of some periods, as they are written.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct PeriodSpan {
    /// The name of the earliest period.
    pub first: String,
    /// The name of the latest period.
    pub last: String,
    #[serde(skip)]
    first_ms: i64,
    #[serde(skip)]
    last_ms: i64,
}

impl CellCounts {
    /// Adds the counts of another row or table.
    pub fn add(&mut self, other: Self) {
        self.total += other.total;
        self.values += other.values;
        self.rewritten += other.rewritten;
        self.used += other.used;
        self.notes += other.notes;
        self.empty += other.empty;
        self.unused += other.unused;
        self.skipped += other.skipped;
        self.filtered += other.filtered;
        self.refused += other.refused;
        self.rows_without_value += other.rows_without_value;
        self.cut_day = self.cut_day.take().or(other.cut_day);
        if let Some(span) = other.periods {
            self.note_period(span.first_ms, &span.first);
            self.note_period(span.last_ms, &span.last);
        }
        for (mark, cells) in other.missing {
            count(&mut self.missing, mark, cells);
        }
        for (flag, values) in other.flags {
            count(&mut self.flags, flag, values);
        }
        for (predicate, kinds) in other.texts_among_numbers {
            let is_full = self.texts_among_numbers.len() >= NAMES_MAX;
            let predicate = if is_full { OTHERS.into() } else { predicate };
            let known = self.texts_among_numbers.entry(predicate);
            let known = known.and_modify(|known| {
                known.numbers += kinds.numbers;
                known.texts += kinds.texts;
            });
            known.or_insert(kinds);
        }
    }

    /// Widens `periods` to include the period `text`, which begins at `start_ms`.
    pub(crate) fn note_period(&mut self, start_ms: i64, text: &str) {
        let span = self.periods.get_or_insert_with(|| PeriodSpan {
            first: text.to_owned(),
            last: text.to_owned(),
            first_ms: start_ms,
            last_ms: start_ms,
        });
        if start_ms < span.first_ms {
            span.first_ms = start_ms;
            text.clone_into(&mut span.first);
        }
        if start_ms > span.last_ms {
            span.last_ms = start_ms;
            text.clone_into(&mut span.last);
        }
    }
}

/// Adds to the count of a missing-value marker or a flag.
pub(crate) fn count(counts: &mut BTreeMap<String, u64>, name: String, more: u64) {
    let has_room = counts.len() < NAMES_MAX || counts.contains_key(&name);
    let name = if has_room { name } else { OTHERS.to_owned() };
    *counts.entry(name).or_default() += more;
}
