//! What became of the cells of a table. Each cell is counted exactly once.

use crate::marks::ValueKinds;
use serde::Serialize;
use std::collections::BTreeMap;

/// How many marks, flags or properties are told apart.
const NAMES_MAX: usize = 100;
/// What stands for all further marks or flags.
const OTHERS: &str = "(others)";

/// The cells below the header, by what became of them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct CellCounts {
    /// All of them: the sum of the counts from `values` to `refused`.
    pub total: u64,
    /// Those that became a claim, or a list of them.
    pub values: u64,
    /// Those that gave claims a subject, predicate, source, date, period or unit.
    pub used: u64,
    /// Those that are kept in the `meta` of claims.
    pub notes: u64,
    /// Those with nothing in them.
    pub empty: u64,
    /// Those that say that there is no value, by their mark.
    pub missing: BTreeMap<String, u64>,
    /// Those that would be used or kept, but whose row has no value.
    pub unused: u64,
    /// Those in columns that are not chosen.
    pub skipped: u64,
    /// Those in rows that are not chosen.
    pub filtered: u64,
    /// Those in refused rows.
    pub refused: u64,
    /// How many chosen rows have no value.
    pub rows_without_value: u64,
    /// How many values have each flag.
    pub flags: BTreeMap<String, u64>,
    /// The earliest and the latest period of the values, if they have any.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub periods: Option<PeriodSpan>,
    /// The properties of numbers for which texts were claimed, too.
    pub texts_among_numbers: BTreeMap<String, ValueKinds>,
}

/// The earliest and the latest of some periods, as they are written.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct PeriodSpan {
    /// The earliest.
    pub first: String,
    /// The latest.
    pub last: String,
    #[serde(skip)]
    first_ms: i64,
    #[serde(skip)]
    last_ms: i64,
}

impl CellCounts {
    /// Adds those of another row or table.
    pub fn add(&mut self, other: Self) {
        self.total += other.total;
        self.values += other.values;
        self.used += other.used;
        self.notes += other.notes;
        self.empty += other.empty;
        self.unused += other.unused;
        self.skipped += other.skipped;
        self.filtered += other.filtered;
        self.refused += other.refused;
        self.rows_without_value += other.rows_without_value;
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

    /// Notes the period of a value, which begins at that time.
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

/// Adds to the count of a mark or a flag.
pub(crate) fn count(counts: &mut BTreeMap<String, u64>, name: String, more: u64) {
    let has_room = counts.len() < NAMES_MAX || counts.contains_key(&name);
    let name = if has_room { name } else { OTHERS.to_owned() };
    *counts.entry(name).or_default() += more;
}
