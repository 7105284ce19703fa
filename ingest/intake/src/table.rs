//! A table: named cells, row by row.

use crate::encoding::LegacyEncoding;
use crate::held_rows::HeldRows;
use crate::lines::LINE_BYTES_MAX;
use crate::mapping::RowRefusal;
use crate::percent::PercentCells;
use crate::rdf::RenamedPredicate;
use crate::row_numbers::{PassedOverLines, RowCounter};
use serde_json::Value;
use std::borrow::Cow;
use std::collections::BTreeSet;
use std::io;
use std::path::PathBuf;
use std::rc::Rc;
use std::sync::Arc;

/// Number of rows sampled to find the header and guess the mapping.
pub(crate) const SAMPLE_ROWS: usize = 100;
/// Memory limit for the sample. Large rows make it shorter than `SAMPLE_ROWS`.
const SAMPLE_BYTES_MAX: usize = 64 << 20;
/// Maximum columns in a table.
pub(crate) const COLUMNS_MAX: usize = 100_000;

/// A row of a table.
#[derive(Clone, Debug, PartialEq)]
pub struct Row {
    /// The 1-based line number in a text file, or row number in other formats.
    pub place: u64,
    /// The cells with their column names. Text is unparsed; numbers, booleans and lists come only
    /// from typed formats.
    pub cells: Vec<(Arc<str>, Value)>,
    /// A message for the user about skipped input. If set, this is not a data row and has no cells.
    pub left_out: Option<String>,
    /// Whether the file format distinguishes text from numbers, so that text is not parsed further.
    pub(crate) is_typed: bool,
    /// Why this row is unreadable, if it is. Other rows are unaffected.
    pub(crate) fault: Option<RowRefusal>,
    /// The cells of a row that is unreadable because it has too many: the first ones, and the last
    /// ones. Some are in wrong columns.
    pub(crate) shifted: Option<Box<[Self; 2]>>,
    /// The complete claim, if the row is already one, as in RDF.
    pub(crate) claim: Option<Value>,
}

impl Row {
    /// Creates a row of untyped cells.
    pub(crate) fn of_cells(place: u64, cells: Vec<(Arc<str>, Value)>) -> Self {
        Self {
            place,
            cells,
            left_out: None,
            is_typed: false,
            fault: None,
            shifted: None,
            claim: None,
        }
    }

    /// Creates a row from a ready-made claim.
    pub(crate) fn of_claim(place: u64, claim: Value) -> Self {
        let cells = ["subject", "predicate"].into_iter();
        let cells = cells.filter_map(|name| Some((Arc::from(name), claim.get(name)?.clone())));
        let value = claim.pointer("/object/value").cloned();
        let cells = cells.chain(value.map(|value| (Arc::from("value"), value)));
        let row = Self::of_cells(place, cells.collect());
        Self {
            claim: Some(claim),
            ..row
        }
    }

    /// Creates a placeholder row that carries a message for the user.
    pub(crate) fn of_note(place: u64, note: String) -> Self {
        Self {
            left_out: Some(note),
            ..Self::of_cells(place, Vec::new())
        }
    }

    /// Creates a placeholder for a malformed row.
    pub(crate) fn broken(place: u64, expected: &'static str, found: String) -> Self {
        Self {
            fault: Some(RowRefusal {
                field: "row".to_owned(),
                expected,
                found: Some(found),
            }),
            ..Self::of_cells(place, Vec::new())
        }
    }
}

/// The user's hints on where a table is in its file. Anything unset is detected.
#[derive(Clone, Debug, Default)]
pub struct TableLayout {
    /// The sheet of a workbook (default: the first visible table), or the path to a list in a JSON
    /// document (default: the longest).
    pub sheet: Option<String>,
    /// The line with the names of the columns, from 1.
    pub header: Option<u64>,
    /// Whether the user said that the table has no header.
    pub has_no_header: bool,
    /// The cell separator of a delimited file.
    pub separator: Option<u8>,
    /// The encoding of a text, unless that is Unicode.
    pub encoding: Option<LegacyEncoding>,
    /// Whether text of an unknown encoding is read as Windows-1252, as earlier releases did.
    pub is_western: bool,
    /// The name of the file. Its extension decides the format if the content is ambiguous.
    pub file: Option<PathBuf>,
    /// The IRI against which relative IRIs are resolved.
    pub base: Option<String>,
    /// Whether the user supplied a mapping. JSON-LD is then read as a table, not as RDF.
    pub is_mapped: bool,
    /// The columns that flags or a saved mapping name. If a file can be read in two ways, the
    /// reading that has these columns wins.
    pub named: Vec<String>,
}

impl TableLayout {
    /// Whether the file name has one of these extensions, ignoring a final `.gz`.
    pub(crate) fn has_ending(&self, endings: &[&str]) -> bool {
        let name = self
            .file
            .as_ref()
            .map(|file| file.to_string_lossy().to_lowercase());
        let ending = name
            .as_ref()
            .and_then(|name| name.trim_end_matches(".gz").rsplit_once('.'));
        ending.is_some_and(|(_, ending)| endings.contains(&ending))
    }

    /// Whether a column is one of [`Self::named`], ignoring case.
    pub(crate) fn names(&self, column: &str) -> bool {
        self.named.iter().any(|name| is_same_name(name, column))
    }

    pub(crate) fn is_named_as_table(&self) -> bool {
        self.has_ending(&["csv", "tsv", "md"])
    }
}

/// An error while opening a table or reading its rows.
#[derive(Debug)]
pub enum TableError {
    /// The file has no data.
    Empty,
    /// The table has a header on this line, but no rows.
    NoRows(u64),
    /// Reading the file failed.
    Unreadable(io::Error),
    /// The file is malformed or in an unsupported format. The message says why.
    Malformed(String),
    /// Reading the file would take too much memory or time. The message gives the limit.
    OverBudget(String),
    /// Another program changed the file while it was being read.
    Changed,
    /// The file has, or unpacks to, more than this many bytes.
    TooLarge(u64),
    /// The table has more than this many cells.
    TooManyCells(u64),
    /// The table has too many columns.
    TooWide,
    /// A line is too long. Holds its line number.
    LongLine(u64),
    /// The requested sheet or list does not exist. Holds the available names.
    NoSheet(Vec<String>),
}

impl std::fmt::Display for TableError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Empty => f.write_str("the file has no data"),
            Self::NoRows(line) => write!(f, "line {line} names the columns, and no row follows"),
            Self::Unreadable(error) => write!(f, "{error}"),
            Self::Malformed(why) => f.write_str(why),
            Self::OverBudget(what) => write!(
                f,
                "{what}: split it, or convert it to CSV, JSON Lines or N-Triples, which may have \
                 any length"
            ),
            Self::Changed => {
                f.write_str("the file changed while it was being read: import it again")
            }
            Self::TooLarge(bytes) => write!(
                f,
                "it has more than {} MiB, which this format needs in memory; as CSV or JSON Lines \
                 it may have any length",
                bytes >> 20
            ),
            Self::TooManyCells(cells) => write!(
                f,
                "its rows and columns span more than {} million cells; as CSV or Parquet it may \
                 have any length",
                cells / 1_000_000
            ),
            Self::TooWide => write!(f, "it has more than {COLUMNS_MAX} columns"),
            Self::LongLine(line) => write!(
                f,
                "line {line} has more than {} MiB; is a quotation mark not closed?",
                LINE_BYTES_MAX >> 20
            ),
            Self::NoSheet(sheets) => {
                write!(
                    f,
                    "there is no such sheet or list, only {}",
                    sheets.join(", ")
                )
            }
        }
    }
}

impl std::error::Error for TableError {}

impl TableError {
    /// Whether the file is in order, but has no rows.
    pub fn is_empty_table(&self) -> bool {
        matches!(self, Self::Empty | Self::NoRows(_))
    }

    /// Creates the error for a file that violates its format.
    pub(crate) fn damaged(why: impl std::fmt::Display) -> Self {
        Self::Malformed(format!("it is damaged: {why}"))
    }
}

impl From<io::Error> for TableError {
    fn from(error: io::Error) -> Self {
        Self::Unreadable(error)
    }
}

/// The rows of a table that were not read yet.
pub(crate) type Rows = Box<dyn Iterator<Item = Result<Row, TableError>>>;

/// An open table: a sample of its first rows, and a stream of the rest.
pub struct Table {
    /// The column names found in the first rows.
    pub columns: Vec<Arc<str>>,
    /// The table's first rows, read ahead as a sample.
    pub first: Vec<Row>,
    /// Messages for the user about parts of the file that were skipped so far.
    pub left_out: Vec<String>,
    /// The predicates that earlier releases gave other names.
    pub renamed: Vec<RenamedPredicate>,
    /// The cell separator, if the file is delimited text.
    pub(crate) separator: Option<u8>,
    /// Whether the file has a header with column names.
    pub has_header: bool,
    /// Whether reading ahead reached the end of the table.
    pub(crate) is_whole: bool,
    pub(crate) passed_over: PassedOverLines,
    pub(crate) percent_cells: PercentCells,
    /// The rows after `first` that were read ahead.
    held: Rc<HeldRows>,
    rest: Rows,
}

impl std::fmt::Debug for Table {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Table")
            .field("columns", &self.columns)
            .finish_non_exhaustive()
    }
}

impl Table {
    /// Creates a table by sampling the first of `rows`.
    pub(crate) fn of(mut rows: Rows) -> Result<Self, TableError> {
        let bytes = |row: &Row| row.cells.iter().map(|(_, cell)| cell_bytes(cell)).sum();
        let mut first = take_sample(&mut rows, bytes)?;
        let notes = first.extract_if(.., |row| row.left_out.is_some());
        let left_out = notes.filter_map(|row| row.left_out).collect();
        if first.is_empty() {
            return Err(TableError::Empty);
        }
        let mut columns = Vec::new();
        let mut known = BTreeSet::new();
        for (name, _) in first.iter().flat_map(|row| &row.cells) {
            if known.insert(Arc::clone(name)) {
                columns.push(Arc::clone(name));
            }
        }
        if columns.len() > COLUMNS_MAX {
            return Err(TableError::TooWide);
        }
        Ok(Self {
            columns,
            first,
            left_out,
            is_whole: false,
            rest: rows,
            ..Self::without_rows()
        })
    }

    /// A table that has neither columns nor rows.
    pub fn without_rows() -> Self {
        Self {
            columns: Vec::new(),
            first: Vec::new(),
            left_out: Vec::new(),
            renamed: Vec::new(),
            separator: None,
            has_header: true,
            is_whole: true,
            passed_over: PassedOverLines::default(),
            percent_cells: PercentCells::default(),
            held: Rc::default(),
            rest: Box::new(std::iter::empty()),
        }
    }

    /// Appends a note that is known only after the last row. `take` must return it at most once.
    pub(crate) fn with_last_note(mut self, take: impl Fn() -> Option<Row> + 'static) -> Self {
        self.left_out.extend(take().and_then(|note| note.left_out));
        self.rest = Box::new(self.rest.chain(std::iter::from_fn(take).map(Ok)));
        self
    }

    /// Whether the rows are already claims, and need no mapping.
    pub fn has_claims(&self) -> bool {
        self.sample().next().is_some() && self.sample().all(|row| row.claim.is_some())
    }

    /// Iterates over the first rows, skipping malformed ones.
    pub(crate) fn sample(&self) -> impl Iterator<Item = &Row> {
        self.first.iter().filter(|row| row.fault.is_none())
    }

    /// Buffers up to `rows_max` more rows for guessing the mapping. Returns the table and the total
    /// number of rows read.
    ///
    /// # Errors
    ///
    /// [`TableError`] if the file exceeds its budget or has changed. Other errors are deferred
    /// until [`Table::rows`] reaches them.
    pub fn read_ahead(mut self, rows_max: u64) -> Result<(Self, u64), TableError> {
        let mut held = HeldRows::default();
        let mut has_room = !self.has_claims();
        // Rows that are held already come first.
        self.rest = Box::new(self.held.rows().chain(self.rest));
        while has_room && held.count < rows_max {
            match self.rest.next() {
                Some(Ok(row)) => has_room = held.push(row),
                Some(Err(error @ (TableError::OverBudget(_) | TableError::Changed))) => {
                    return Err(error);
                }
                end => {
                    self.rest = Box::new(end.into_iter());
                    self.is_whole = true;
                    break;
                }
            }
        }
        self.held = Rc::new(held);
        let count = self.rows_ahead();
        Ok((self, count))
    }

    /// The number of rows that were read ahead.
    pub fn rows_ahead(&self) -> u64 {
        self.first.len() as u64 + self.held.count
    }

    /// Iterates over the data rows that were read ahead after `first`.
    pub(crate) fn later(&self) -> impl Iterator<Item = Row> {
        let held = self.held.rows().map_while(Result::ok);
        held.filter(|row| row.fault.is_none() && row.left_out.is_none())
    }

    /// Iterates over all data rows read so far, without consuming them.
    pub(crate) fn scan(&self) -> impl Iterator<Item = Cow<'_, Row>> {
        let sample = self.sample().map(Cow::Borrowed);
        sample.chain(self.later().map(Cow::Owned))
    }

    /// Reads all remaining rows ahead, so that the table can be [copied](Self::copy).
    ///
    /// # Errors
    ///
    /// [`TableError`] if a row cannot be read, or there is no room for all of them.
    pub fn read_whole(self) -> Result<Self, TableError> {
        let (mut table, _) = self.read_ahead(u64::MAX)?;
        if table.has_claims() {
            return Ok(table);
        }
        match table.rest.next().transpose()? {
            None => Ok(table),
            Some(_) => Err(TableError::Malformed(
                "it has more rows than can be held in memory and temporary files".to_owned(),
            )),
        }
    }

    /// Returns a table with the rows that were read ahead, which the two tables share.
    #[must_use]
    pub fn copy(&self) -> Self {
        Self {
            columns: self.columns.clone(),
            first: self.first.clone(),
            left_out: self.left_out.clone(),
            renamed: self.renamed.clone(),
            passed_over: self.passed_over.clone(),
            percent_cells: Arc::clone(&self.percent_cells),
            held: Rc::clone(&self.held),
            rest: Box::new(std::iter::empty()),
            ..*self
        }
    }

    /// A counter for the rows that were read ahead.
    pub fn row_counter(&self) -> RowCounter {
        self.passed_over.counter()
    }

    /// All rows, in order.
    pub fn rows(self) -> impl Iterator<Item = Result<Row, TableError>> {
        let first = self.first.into_iter().map(Ok);
        first.chain(self.held.rows()).chain(self.rest)
    }
}

/// Takes up to `SAMPLE_ROWS` items, stopping early at the memory limit. `bytes` gives an item's
/// size.
pub(crate) fn take_sample<T>(
    rows: impl Iterator<Item = Result<T, TableError>>,
    bytes: impl Fn(&T) -> usize,
) -> Result<Vec<T>, TableError> {
    let mut sample = Vec::new();
    let mut held_bytes = 0;
    for row in rows.take(SAMPLE_ROWS) {
        let row = row?;
        held_bytes += bytes(&row);
        sample.push(row);
        if held_bytes > SAMPLE_BYTES_MAX {
            break;
        }
    }
    Ok(sample)
}

/// Estimates a cell's memory, including its slot in a row.
pub(crate) fn cell_bytes(cell: &Value) -> usize {
    let inside = match cell {
        Value::String(text) => text.len(),
        Value::Array(all) => all.iter().map(cell_bytes).sum(),
        Value::Object(all) => all
            .iter()
            .map(|(key, one)| key.len() + cell_bytes(one))
            .sum(),
        Value::Null | Value::Bool(_) | Value::Number(_) => 0,
    };
    size_of::<(u32, Value)>() + inside
}

/// Whether a cell was left empty.
pub(crate) fn is_empty(cell: &Value) -> bool {
    match cell {
        Value::Null => true,
        Value::String(text) => text.trim().is_empty(),
        Value::Array(all) => all.iter().all(is_empty),
        Value::Bool(_) | Value::Number(_) | Value::Object(_) => false,
    }
}

/// Whether two names differ at most in case.
pub fn is_same_name(one: &str, other: &str) -> bool {
    let lower = char::to_lowercase;
    (one.chars().flat_map(lower)).eq(other.chars().flat_map(lower))
}

/// Resolves a name to the only column that matches it ignoring case. If there is no unique match,
/// returns `name`.
pub(crate) fn spelled<'a>(name: &'a str, columns: &'a [Arc<str>]) -> &'a str {
    let mut alike = columns.iter().filter(|column| is_same_name(column, name));
    match (alike.next(), alike.next()) {
        (Some(only), None) => only,
        _ => name,
    }
}

/// Lists up to five names for a message, followed by a count of the rest.
pub(crate) fn some_of(names: &[&str]) -> String {
    const NAMED_MAX: usize = 5;
    match names.split_at_checked(NAMED_MAX) {
        Some((first, rest)) if !rest.is_empty() => {
            format!("{} and {} more", first.join(", "), rest.len())
        }
        Some(_) | None => names.join(", "),
    }
}
