//! The rows that are matched: one for each subject, with a value for each column and period.

use crate::kinds::ValueShape;
use crate::known::JoinedNames;
use crate::signs::ValueSigns;
use crate::words::{self, TextWord, Vocabulary};
use std::collections::BTreeMap;

/// Maximum number of subjects in a table, since all are held in memory.
pub const SUBJECTS_MAX: usize = 1_000_000;
/// Maximum number of values in a table.
pub const CELLS_MAX: usize = 20_000_000;
/// Maximum values kept per row.
const VALUES_MAX: usize = 1_024;
/// Maximum characters of a text quoted in the explanation of a match.
const QUOTED_CHARS_MAX: usize = 60;
/// The most digits that any number keeps as an `f64`.
const EXACT_DIGITS_MAX: usize = 15;

/// The inclusive start and exclusive end of a period; `None` if unbounded.
pub(crate) type PeriodEnds = [Option<i64>; 2];

/// One value from one source, as input for matching.
#[derive(Clone, Copy, Debug)]
pub struct StatedCell<'a> {
    /// The source that states the value.
    pub source: &'a str,
    /// The subject, which identifies the row.
    pub subject: &'a str,
    /// The name of the column.
    pub column: &'a str,
    /// When the value holds. Only values of the same period are compared.
    pub period: PeriodEnds,
    /// The value that the source states for this subject and column.
    pub value: StatedValue<'a>,
    /// The unit of a numeric value; empty if it has none.
    pub unit: &'a str,
}

/// A value as a source states it.
#[derive(Clone, Copy, Debug)]
pub enum StatedValue<'a> {
    /// A finite number.
    Number(f64),
    /// Any other value, as text.
    Text(&'a str),
}

/// Collects the cells of all sources for matching.
#[derive(Debug, Default)]
pub struct RowTable {
    rows: BTreeMap<String, TableRow>,
    sources: BTreeMap<String, u32>,
    columns: Vec<TableColumn>,
    /// Maps a column name to its indexes in `columns`.
    column_places: BTreeMap<String, Vec<u32>>,
    has_columns_apart: bool,
    periods: BTreeMap<PeriodEnds, u32>,
    units: BTreeMap<String, u32>,
    vocabulary: Vocabulary,
    cells: usize,
}

/// A fully loaded table. Rows and columns are identified by their indexes.
pub(crate) struct FinishedTable {
    pub(crate) rows: Vec<TableRow>,
    pub(crate) columns: Vec<TableColumn>,
    pub(crate) sources: Vec<String>,
    pub(crate) units: Vec<String>,
    pub(crate) vocabulary: Vocabulary,
    pub(crate) periods: Vec<PeriodEnds>,
    /// The index of the unbounded period, which undated values use; `None` if there are no such
    /// values.
    pub(crate) all_time: Option<u32>,
}

#[derive(Debug, Default)]
pub(crate) struct TableRow {
    pub(crate) subject: String,
    pub(crate) sources: SourceSet,
    /// The row's cells, sorted by column and period. Each has the values of at most two sources.
    pub(crate) cells: Vec<TableCell>,
}

#[derive(Debug)]
pub(crate) struct TableColumn {
    pub(crate) name: String,
    pub(crate) sources: SourceSet,
}

#[derive(Debug)]
pub(crate) struct TableCell {
    pub(crate) column: u32,
    pub(crate) period: u32,
    pub(crate) source: u32,
    pub(crate) unit: u32,
    /// The words of the value, even if it is a number.
    pub(crate) words: Box<[TextWord]>,
    /// A hash that equal values share: texts that differ only in case, accents, spaces and signs,
    /// and whole numbers that differ only in leading zeros.
    pub(crate) value: u64,
    pub(crate) signs: ValueSigns,
    pub(crate) shape: ValueShape,
    pub(crate) number: Option<f64>,
    /// The beginning of a text as it is written; empty for a number.
    pub(crate) quoted: Box<str>,
}

/// A sorted set of source indexes.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct SourceSet(Vec<u32>);

impl StatedValue<'_> {
    /// The value's number. A text has one if it consists of digits, or if a remark in brackets
    /// follows a number, as in `1.008(4)`, and no digit follows the remark.
    fn number(self) -> Option<f64> {
        let text = match self {
            Self::Number(number) => return Some(number),
            Self::Text(text) => text,
        };
        let (numeral, remark) = text.split_once('(').unzip();
        if let Some((_, rest)) = remark.and_then(|it| it.split_once(')'))
            && rest.contains(|it: char| it.is_ascii_digit())
        {
            return None;
        }
        let numeral = numeral.unwrap_or(text).trim();
        let is_plain = |it: u8| it.is_ascii_digit() || it == b'.' && remark.is_some();
        let is_number = numeral.len() <= EXACT_DIGITS_MAX && numeral.bytes().all(is_plain);
        numeral.parse().ok().filter(|_| is_number)
    }

    fn quoted(self) -> String {
        let Self::Text(text) = self else {
            return String::new();
        };
        let mut letters = text.chars();
        let mut quoted = String::from_iter(letters.by_ref().take(QUOTED_CHARS_MAX));
        quoted.extend(letters.next().map(|_| '…'));
        quoted
    }
}

impl RowTable {
    /// An empty table in which each source has columns of its own, even under the same names.
    pub fn with_columns_apart() -> Self {
        Self {
            has_columns_apart: true,
            ..Self::default()
        }
    }

    /// Adds a cell. Rows are matched by one value for each column and period.
    pub fn add(&mut self, cell: StatedCell<'_>) {
        let source = numbered(&mut self.sources, cell.source);
        let column = self.column_of(source, cell.column);
        let period = numbered(&mut self.periods, &cell.period);
        self.columns[column as usize].sources.insert(source);
        let row = match self.rows.get_mut(cell.subject) {
            Some(row) => row,
            None => self.rows.entry(cell.subject.to_owned()).or_default(),
        };
        row.sources.insert(source);
        let words = match cell.value {
            StatedValue::Number(number) => self.vocabulary.split(&number.to_string()),
            StatedValue::Text(text) => self.vocabulary.split(text),
        };
        if words.is_empty() || row.cells.len() >= VALUES_MAX {
            return;
        }
        let number = cell.value.number();
        let stored = TableCell {
            column,
            period,
            source,
            unit: numbered(&mut self.units, cell.unit),
            value: match number {
                Some(number) => words::hash(number.to_le_bytes()),
                None => words::hash(self.vocabulary.letters(&words)),
            },
            signs: match cell.value {
                StatedValue::Text(text) => ValueSigns::of(text),
                StatedValue::Number(_) => ValueSigns::of(cell.unit),
            },
            shape: ValueShape::of(cell.value, number),
            quoted: cell.value.quoted().into(),
            words,
            number,
        };
        self.cells += usize::from(row.insert(stored));
    }

    /// Whether the table has more subjects or cells than can be matched.
    pub fn is_overfull(&self) -> bool {
        self.rows.len() > SUBJECTS_MAX || self.cells > CELLS_MAX
    }

    pub(crate) fn finish(self) -> FinishedTable {
        let by_number = |numbers: BTreeMap<String, u32>| {
            let names = numbers.into_iter().map(|(name, number)| (number, name));
            BTreeMap::from_iter(names).into_values().collect()
        };
        let rows = self.rows.into_iter().map(|(subject, mut row)| {
            row.cells.shrink_to_fit();
            TableRow { subject, ..row }
        });
        let mut rows = Vec::from_iter(rows);
        let mut columns = BTreeMap::<_, Vec<_>>::new();
        for cell in rows.iter_mut().flat_map(|row| &mut row.cells) {
            let texts = columns.entry((cell.column, cell.source)).or_default();
            texts.push(&mut *cell.words);
        }
        columns.values_mut().for_each(|texts| words::weigh(texts));
        let periods = self.periods.iter().map(|(ends, number)| (*number, *ends));
        FinishedTable {
            rows,
            periods: BTreeMap::from_iter(periods).into_values().collect(),
            vocabulary: self.vocabulary,
            columns: self.columns,
            sources: by_number(self.sources),
            units: by_number(self.units),
            all_time: self.periods.get(&[None; 2]).copied(),
        }
    }

    fn column_of(&mut self, source: u32, name: &str) -> u32 {
        let mut named = self.column_places.get(name).into_iter().flatten();
        let is_its_own = |place: u32| self.columns[place as usize].sources.first() == source;
        if let Some(place) = named.find(|it| !self.has_columns_apart || is_its_own(**it)) {
            return *place;
        }
        let place = self.columns.len() as u32;
        self.column_places
            .entry(name.to_owned())
            .or_default()
            .push(place);
        self.columns.push(TableColumn {
            name: name.to_owned(),
            sources: SourceSet::default(),
        });
        place
    }
}

impl FinishedTable {
    pub(crate) fn column_name(&self, column: u32) -> &str {
        &self.columns[column as usize].name
    }

    /// The source under which a row is matched: the first of its sources.
    pub(crate) fn source_of(&self, row: u32) -> u32 {
        self.rows[row as usize].sources.first()
    }

    /// The number of rows that each source has, by [`Self::source_of`].
    pub(crate) fn source_sizes(&self) -> Vec<u32> {
        let mut sizes = vec![0; self.sources.len()];
        for row in &self.rows {
            sizes[row.sources.first() as usize] += 1;
        }
        sizes
    }

    /// Pairs each row that aliases join to others with its group's representative row.
    pub(crate) fn joined_rows(&self, names: &JoinedNames) -> Vec<[u32; 2]> {
        let rows = self.rows.iter().zip(0..);
        let mut rows = Vec::from_iter(rows.map(|(row, place)| {
            let root = names.root(&row.subject);
            (root, root != row.subject, place)
        }));
        rows.sort_unstable();
        let groups = rows.chunk_by(|one, next| one.0 == next.0);
        groups
            .flat_map(|all| all[1..].iter().map(|it| [it.2, all[0].2]))
            .collect()
    }

    pub(crate) fn rows_of_several_sources(&self) -> impl Iterator<Item = u32> {
        let rows = self.rows.iter().zip(0..);
        rows.filter_map(|(row, place)| (row.sources.len() > 1).then_some(place))
    }
}

impl TableRow {
    /// The first cell of a column and period.
    pub(crate) fn cell(&self, place: (u32, u32)) -> Option<&TableCell> {
        let at = self.cells.partition_point(|it| it.place() < place);
        self.cells.get(at).filter(|it| it.place() == place)
    }

    /// The cells of a column.
    pub(crate) fn cells_of(&self, column: u32) -> impl Iterator<Item = &TableCell> {
        let start = self.cells.partition_point(|it| it.column < column);
        (self.cells[start..].iter()).take_while(move |it| it.column == column)
    }

    /// Inserts a cell, and returns whether it was kept. The values of a column and period are
    /// sorted, so that the order of the sources does not matter.
    fn insert(&mut self, cell: TableCell) -> bool {
        let start = self.cells.partition_point(|it| it.place() < cell.place());
        let others = self.cells[start..].iter();
        let others = others.take_while(|it| it.place() == cell.place());
        let is_kept =
            others.clone().count() < 2 && others.clone().all(|it| it.source != cell.source);
        if is_kept {
            let at = start + others.filter(|it| it.value < cell.value).count();
            self.cells.insert(at, cell);
        }
        is_kept
    }
}

impl TableCell {
    pub(crate) fn place(&self) -> (u32, u32) {
        (self.column, self.period)
    }
}

impl SourceSet {
    pub(crate) fn is_disjoint(&self, other: &Self) -> bool {
        !self.0.iter().any(|it| other.0.binary_search(it).is_ok())
    }

    pub(crate) fn contains(&self, source: u32) -> bool {
        self.0.binary_search(&source).is_ok()
    }

    pub(crate) fn first(&self) -> u32 {
        self.0.first().copied().unwrap_or_default()
    }

    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }

    pub(crate) fn extend(&mut self, other: &Self) {
        other.0.iter().for_each(|source| self.insert(*source));
    }

    fn insert(&mut self, source: u32) {
        if let Err(place) = self.0.binary_search(&source) {
            self.0.insert(place, source);
        }
    }
}

fn numbered<Name: Ord + ToOwned<Owned: Ord> + ?Sized>(
    numbers: &mut BTreeMap<Name::Owned, u32>,
    name: &Name,
) -> u32 {
    if let Some(number) = numbers.get(name) {
        return *number;
    }
    let next = u32::try_from(numbers.len()).unwrap_or(u32::MAX);
    numbers.insert(name.to_owned(), next);
    next
}

#[test]
fn the_area_code_of_a_phone_number_is_no_remark() {
    for (text, expected) in [
        ("007", Some(7.0)),
        ("1.008(4)", Some(1.008)),
        ("1 (212) 555-0100", None),
    ] {
        assert_eq!(StatedValue::Text(text).number(), expected, "{text}");
    }
}
