//! Whether the guessed subject tells the rows of a table apart, and which column would.

use crate::filter::RowFilter;
use crate::guess::{COLUMNS_EXAMINED_MAX, UNNAMED, has_word, is_one_of, subject_in};
use crate::mapper::style;
use crate::mapping::Mapping;
use crate::table::{Row, Table};
use crate::template::Template;
use std::hash::{DefaultHasher, Hash, Hasher as _};

/// Words for columns that identify their rows.
const ID_WORDS: [&str; 13] = [
    "id",
    "ident",
    "identifier",
    "uuid",
    "guid",
    "key",
    "member",
    "code",
    "isbn",
    "sku",
    "doi",
    "icao",
    "iata",
];
/// Words in a column name that indicate an id if it is the first column, and otherwise a count.
const FIRST_ID_WORDS: [&str; 3] = ["no", "nr", "number"];
/// Maximum id columns tried as the subject.
const IDS_MAX: usize = 4;
/// Maximum rows checked for repeated subjects. Each row takes 32 bytes, plus 16 per id column.
const KEYED_ROWS_MAX: usize = 2_000_000;

/// The result of checking a guessed subject for uniqueness.
#[derive(Debug, Default)]
pub struct SubjectChoice {
    /// The rows that the guessed subject would merge, if any.
    pub repeated: Option<RepeatedSubjects>,
    /// An alternative subject that keeps the merged rows apart, if there is one.
    pub better: Option<Template>,
    /// Other candidate subjects, which an earlier edition of the table may have used.
    pub others: Vec<Template>,
}

/// Rows that have the subject of an earlier row.
#[derive(Debug)]
pub struct RepeatedSubjects {
    /// Number of rows that repeat an earlier subject.
    pub rows: u64,
    /// The first subject that was found in more than one row.
    pub subject: String,
    /// The first two lines on which `subject` occurs.
    pub lines: [u64; 2],
}

/// The hash of each row's key, by itself and with the row's date and period.
#[derive(Default)]
struct RowKeys<T> {
    timeless: Vec<T>,
    timed: Vec<T>,
}

impl Mapping {
    /// Checks whether the mapping's subject, or an id column, is unique in the rows that were read
    /// ahead.
    pub fn try_subject(&self, table: &Table, file: &str) -> SubjectChoice {
        let filter = RowFilter::new(&self.conditions, &table.columns, style(self));
        // A list of claims has many rows on one subject.
        let is_long = self.predicate.is_some() && self.value.is_some() || table.has_claims();
        let (Ok(filter), Some(column), false) = (filter, self.subject.columns().next(), is_long)
        else {
            return SubjectChoice::default();
        };
        let others = self.id_subjects(table, file, column);
        let mut own = RowKeys::default();
        let mut ids: Vec<_> = others.iter().map(|_| Some(RowKeys::default())).collect();
        let rows = table.scan().filter(|row| filter.keeps(row));
        for row in rows.take(KEYED_ROWS_MAX) {
            let Some([timeless, timed]) = self.row_keys(&self.subject, &row) else {
                continue;
            };
            own.timeless.push((timeless, row.place));
            own.timed.push((timed, row.place));
            for (subject, keys) in others.iter().zip(&mut ids) {
                match (self.row_keys(subject, &row), keys.as_mut()) {
                    (Some([timeless, timed]), Some(keys)) => {
                        keys.timeless.push(timeless);
                        keys.timed.push(timed);
                    }
                    _ => *keys = None,
                }
            }
        }
        // If only a few subjects repeat, they are different things with the same name rather than
        // log entries, so dates do not separate them.
        let rows = own.timeless.len() as u64;
        let timeless = repeats(own.timeless);
        let is_series = self.row_period().is_some();
        let is_log = is_series || timeless.is_some_and(|(count, _)| count * 4 > rows);
        let Some((rows, lines)) = (if is_log { repeats(own.timed) } else { timeless }) else {
            return SubjectChoice {
                others,
                ..SubjectChoice::default()
            };
        };
        // In a series, an id that never repeats identifies observations, not subjects.
        let is_key = |keys: RowKeys<u64>| {
            are_distinct(keys.timed) && !(is_series && are_distinct(keys.timeless))
        };
        let better = ids.into_iter().position(|keys| keys.is_some_and(is_key));
        let first = table.scan().find(|row| row.place == lines[0]);
        let subject = first.and_then(|row| self.fill_subject(&self.subject, &row));
        SubjectChoice {
            repeated: subject.map(|subject| RepeatedSubjects {
                rows,
                subject,
                lines,
            }),
            better: better.and_then(|at| others.get(at).cloned()),
            others,
        }
    }

    /// Builds subject templates from the columns that look like ids; empty if `present` is already
    /// one.
    fn id_subjects(&self, table: &Table, file: &str, present: &str) -> Vec<Template> {
        if is_id(present) || is_one_of(present, &["subject", "entity"]) {
            return Vec::new();
        }
        let columns = table.columns.iter().take(COLUMNS_EXAMINED_MAX).enumerate();
        let ids = columns.filter(|(at, column)| {
            let is_first = *at == 0
                && (has_word(column, &FIRST_ID_WORDS)
                    || !table.has_header && ***column == *UNNAMED);
            (is_id(column) || is_first)
                && self.is_spare(column)
                && Template::of_column(column).is_some()
        });
        let mut ids: Vec<_> = ids.map(|(_, column)| column).collect();
        ids.sort_by_key(|column| !is_one_of(column, &["id", "@id", "key"]));
        let ids = ids.into_iter().take(IDS_MAX);
        ids.map(|column| subject_in(table, file, column)).collect()
    }

    fn row_keys(&self, subject: &Template, row: &Row) -> Option<[u64; 2]> {
        let filled = |template: Option<&Template>| template?.fill(row);
        let mut hash = DefaultHasher::new();
        self.fill_subject(subject, row)?.hash(&mut hash);
        [self.predicate.as_ref(), Some(&self.source)]
            .map(filled)
            .hash(&mut hash);
        let timeless = hash.finish();
        [self.date.as_ref(), self.row_period()]
            .map(filled)
            .hash(&mut hash);
        Some([timeless, hash.finish()])
    }
}

/// Whether the name of a column says that it has ids.
pub fn is_id(column: &str) -> bool {
    let before = column.strip_suffix("Id").or(column.strip_suffix("ID"));
    has_word(column, &ID_WORDS) || before.is_some_and(|name| name.ends_with(char::is_lowercase))
}

/// How many rows repeat a key, and the lines of the first such pair.
fn repeats(mut keys: Vec<(u64, u64)>) -> Option<(u64, [u64; 2])> {
    keys.sort_unstable();
    let pairs = keys.iter().zip(keys.iter().skip(1));
    let pairs = pairs.filter(|(one, next)| one.0 == next.0);
    let lines = pairs.map(|(one, next)| [one.1, next.1]);
    let first = lines.clone().min_by_key(|[_, second]| *second)?;
    Some((lines.count() as u64, first))
}

fn are_distinct(mut keys: Vec<u64>) -> bool {
    keys.sort_unstable();
    keys.is_sorted_by(|one, next| one < next)
}
