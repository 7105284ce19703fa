//! A table: named cells, row by row.

use crate::held_rows::HeldRows;
use crate::lines::LINE_BYTES_MAX;
use crate::mapping::RowRefusal;
use crate::rdf::RenamedPredicate;
use serde_json::Value;
use std::borrow::Cow;
use std::collections::BTreeSet;
use std::io;
use std::path::PathBuf;
use std::rc::Rc;
use std::sync::Arc;

/// How many rows tell where a table begins, and what its columns mean.
pub(crate) const SAMPLE_ROWS: usize = 100;
/// Fewer rows have to do if they take this much memory.
const SAMPLE_BYTES_MAX: usize = 64 << 20;
/// The most columns of a table.
pub(crate) const COLUMNS_MAX: usize = 100_000;

/// A row of a table.
#[derive(Clone, Debug, PartialEq)]
pub struct Row {
    /// Its line in a text, or its number in a sheet, from 1.
    pub place: u64,
    /// By the names of their columns. Texts are as they stand; numbers, switches and lists come
    /// from files that tell them apart.
    pub cells: Vec<(Arc<str>, Value)>,
    /// If the line is no row and has no cells: what a person is told of it.
    pub left_out: Option<String>,
    /// Whether its file tells texts from numbers, so that a text is never read as anything else.
    pub(crate) is_typed: bool,
    /// Why it cannot be read. The rows around it can.
    pub(crate) fault: Option<RowRefusal>,
    /// The whole of it, if it is a claim already.
    pub(crate) claim: Option<Value>,
}

impl Row {
    /// One with these cells.
    pub(crate) fn of_cells(place: u64, cells: Vec<(Arc<str>, Value)>) -> Self {
        Self {
            place,
            cells,
            left_out: None,
            is_typed: false,
            fault: None,
            claim: None,
        }
    }

    /// One that is a claim already.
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

    /// One that stands for a note to the user.
    pub(crate) fn of_note(place: u64, note: String) -> Self {
        Self {
            left_out: Some(note),
            ..Self::of_cells(place, Vec::new())
        }
    }

    /// One that is not what the format expects.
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

/// Where a table is in its file, as far as a person says so. The rest is found out.
#[derive(Clone, Debug, Default)]
pub struct TableLayout {
    /// The sheet of a workbook; without it the first visible table. Or the path to a list in a JSON
    /// document; without it the longest.
    pub sheet: Option<String>,
    /// The line with the names of the columns, from 1.
    pub header: Option<u64>,
    /// Whether no line has them.
    pub has_no_header: bool,
    /// What parts the cells of a text.
    pub separator: Option<u8>,
    /// The name of the file. Its ending decides where the content leaves the format open.
    pub file: Option<PathBuf>,
    /// The IRI against which relative IRIs are resolved.
    pub base: Option<String>,
    /// Whether a person said what the columns mean, so that JSON-LD is read as a table.
    pub is_mapped: bool,
    /// The columns that a person or a saved mapping names. Where a file can be read in two ways,
    /// the one that has them is taken.
    pub named: Vec<String>,
}

impl TableLayout {
    /// Whether the name of the file has one of these endings, `.gz` aside.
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

    /// Whether a column is one of [`Self::named`], in any case.
    pub(crate) fn names(&self, column: &str) -> bool {
        self.named.iter().any(|name| is_same_name(name, column))
    }

    pub(crate) fn is_named_as_table(&self) -> bool {
        self.has_ending(&["csv", "tsv", "md"])
    }
}

/// Why there is no table, or none any more.
#[derive(Debug)]
pub enum TableError {
    /// There is nothing in it.
    Empty,
    /// The line of this number names columns, and that is all.
    NoRows(u64),
    /// It cannot be read.
    Unreadable(io::Error),
    /// It is none of the formats, or not well-formed; why.
    Malformed(String),
    /// Reading it would take too much memory or time; how much.
    OverBudget(String),
    /// Another program has changed it meanwhile.
    Changed,
    /// It has, or unpacks to, more bytes than this.
    TooLarge(u64),
    /// It has more cells than this.
    TooManyCells(u64),
    /// It has too many columns.
    TooWide,
    /// The line of this number is too long.
    LongLine(u64),
    /// There is no such sheet or list; those that there are.
    NoSheet(Vec<String>),
}

impl std::fmt::Display for TableError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Empty => f.write_str("there is nothing in it"),
            Self::NoRows(line) => write!(f, "line {line} names the columns, and no row follows"),
            Self::Unreadable(error) => write!(f, "{error}"),
            Self::Malformed(why) => f.write_str(why),
            Self::OverBudget(what) => write!(
                f,
                "{what}: split it, or convert it to CSV, JSON Lines or N-Triples, which may have \
                 any length"
            ),
            Self::Changed => f.write_str("it changed while it was read: import it again"),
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
    /// For a file that breaks the rules of its format.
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

/// A table, of which the first rows were read.
pub struct Table {
    /// The names of its columns, as far as the first rows have them.
    pub columns: Vec<Arc<str>>,
    /// The first rows.
    pub first: Vec<Row>,
    /// Which parts of the file are not in the table, as far as it was read.
    pub left_out: Vec<String>,
    /// The predicates that earlier releases gave other names.
    pub renamed: Vec<RenamedPredicate>,
    /// What parts the cells of a text.
    pub(crate) separator: Option<u8>,
    /// Whether the file names its columns.
    pub has_header: bool,
    /// Whether no row follows those that were read ahead.
    pub(crate) is_whole: bool,
    /// The rows after the first ones that were read ahead.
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
    /// Reads the first of these rows.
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
            renamed: Vec::new(),
            separator: None,
            has_header: true,
            is_whole: false,
            held: Rc::default(),
            rest: rows,
        })
    }

    /// Adds a note that `take` has once all rows are read, and gives only once.
    pub(crate) fn with_last_note(mut self, take: impl Fn() -> Option<Row> + 'static) -> Self {
        self.left_out.extend(take().and_then(|note| note.left_out));
        self.rest = Box::new(self.rest.chain(std::iter::from_fn(take).map(Ok)));
        self
    }

    /// Whether its rows are claims already, and need no mapping.
    pub fn has_claims(&self) -> bool {
        self.sample().next().is_some() && self.sample().all(|row| row.claim.is_some())
    }

    /// Those of the first rows that can be read.
    pub(crate) fn sample(&self) -> impl Iterator<Item = &Row> {
        self.first.iter().filter(|row| row.fault.is_none())
    }

    /// Reads up to so many further rows, from which the meaning of the columns is then guessed.
    /// Returns the table, and how many of its rows have been read.
    ///
    /// # Errors
    ///
    /// [`TableError`] if no row of the file should be used. A fault further down is left for
    /// [`Table::rows`] to report in its place.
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
        let count = self.first.len() as u64 + held.count;
        self.held = Rc::new(held);
        Ok((self, count))
    }

    /// The rows after the first ones that were read ahead, and have cells.
    pub(crate) fn later(&self) -> impl Iterator<Item = Row> {
        let held = self.held.rows().map_while(Result::ok);
        held.filter(|row| row.fault.is_none() && row.left_out.is_none())
    }

    /// The sample, and the later rows.
    pub(crate) fn scan(&self) -> impl Iterator<Item = Cow<'_, Row>> {
        let sample = self.sample().map(Cow::Borrowed);
        sample.chain(self.later().map(Cow::Owned))
    }

    /// All rows, in order.
    pub fn rows(self) -> impl Iterator<Item = Result<Row, TableError>> {
        let first = self.first.into_iter().map(Ok);
        first.chain(self.held.rows()).chain(self.rest)
    }
}

/// The first rows or lines, of which `bytes` tells the size.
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

/// About what a cell takes in memory, with its place in a row.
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

/// The column that a name stands for: the one that is spelled so, or else the only one that differs
/// in case. If there is none, the name itself.
pub(crate) fn spelled<'a>(name: &'a str, columns: &'a [Arc<str>]) -> &'a str {
    let mut alike = columns.iter().filter(|column| is_same_name(column, name));
    match (alike.next(), alike.next()) {
        (Some(only), None) => only,
        _ => name,
    }
}

/// The first of some names, for a note.
pub(crate) fn some_of(names: &[&str]) -> String {
    const NAMED_MAX: usize = 5;
    match names.split_at_checked(NAMED_MAX) {
        Some((first, rest)) if !rest.is_empty() => {
            format!("{} and {} more", first.join(", "), rest.len())
        }
        Some(_) | None => names.join(", "),
    }
}
