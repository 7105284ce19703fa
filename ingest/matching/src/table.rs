//! The rows that are matched: one for each subject, with a value for each column and period.

use crate::known::JoinedNames;
use crate::texts::folded;
use std::collections::BTreeMap;

/// Maximum values kept per row.
const VALUES_MAX: usize = 1_024;
/// Maximum characters of a text quoted in the explanation of a match.
const QUOTED_CHARS_MAX: usize = 60;

/// The inclusive start and exclusive end of a period; `None` if unbounded.
type PeriodEnds = [Option<i64>; 2];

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
    cells: usize,
}

/// A fully loaded table. Rows and columns are identified by their indexes.
pub(crate) struct FinishedTable {
    pub(crate) rows: Vec<TableRow>,
    pub(crate) columns: Vec<TableColumn>,
    pub(crate) sources: Vec<String>,
    pub(crate) units: Vec<String>,
    /// The index of the unbounded period, which undated values use; `None` if there are no such
    /// values.
    pub(crate) all_time: Option<u32>,
}

#[derive(Debug, Default)]
pub(crate) struct TableRow {
    pub(crate) subject: String,
    pub(crate) sources: SourceSet,
    /// The row's cells, sorted and unique by column and period.
    pub(crate) cells: Vec<TableCell>,
    /// A second source's values for columns and periods that are already in `cells`, sorted
    /// likewise.
    pub(crate) second_cells: Vec<TableCell>,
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
    source: u32,
    pub(crate) unit: u32,
    /// The value as normalised text, even if it is a number.
    pub(crate) text: Box<str>,
    pub(crate) number: Option<f64>,
    /// The beginning of a text as it is written; empty for a number.
    pub(crate) quoted: Box<str>,
}

/// A sorted set of source indexes.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct SourceSet(Vec<u32>);

impl StatedValue<'_> {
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
        let row = self.rows.entry(cell.subject.to_owned()).or_default();
        row.sources.insert(source);
        let (text, number) = match cell.value {
            StatedValue::Number(number) => (folded(&number.to_string()), Some(number)),
            StatedValue::Text(text) => (folded(text), None),
        };
        let stored = TableCell {
            column,
            period,
            source,
            unit: numbered(&mut self.units, cell.unit),
            text: text.into(),
            quoted: cell.value.quoted().into(),
            number,
        };
        if stored.text.is_empty() || row.cells.len() >= VALUES_MAX {
            return;
        }
        self.cells += usize::from(row.insert(stored));
    }

    /// Number of distinct subjects in the table.
    pub fn subjects(&self) -> usize {
        self.rows.len()
    }

    /// Number of cells that were kept.
    pub fn cells(&self) -> usize {
        self.cells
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
        FinishedTable {
            rows: rows.collect(),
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

    /// Rates how distinctive each column is: from 1 if no value occurs more than twice, down to 0
    /// if all are equal. This is the information in two rows agreeing, relative to that of
    /// identifying one row.
    pub(crate) fn column_rarities(&self) -> Vec<f32> {
        let mut columns = vec![Vec::new(); self.columns.len()];
        for cell in self.rows.iter().flat_map(|row| &row.cells) {
            columns[cell.column as usize].push((cell.period, &*cell.text));
        }
        let rarity = |mut values: Vec<(u32, &str)>| {
            values.sort_unstable();
            let equal = values.chunk_by(|a, b| a == b);
            let rivals = equal.map(|it| it.len() as f32 * it.len().saturating_sub(2) as f32);
            let count = values.len().max(2) as f32;
            1.0 - (rivals.sum::<f32>() / count).ln_1p() / count.ln()
        };
        columns.into_iter().map(rarity).collect()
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
    pub(crate) fn cell(&self, place: (u32, u32)) -> Option<&TableCell> {
        let found = self.cells.binary_search_by_key(&place, TableCell::place);
        Some(&self.cells[found.ok()?])
    }

    /// Moves each cell from its column `c` to column `same_as[c]`.
    pub(crate) fn join_columns(&mut self, same_as: &[u32]) {
        let cells = [&mut self.cells, &mut self.second_cells].map(std::mem::take);
        self.cells.reserve_exact(cells[0].len());
        for cell in cells.into_iter().flatten() {
            let column = same_as[cell.column as usize];
            self.insert(TableCell { column, ..cell });
        }
    }

    /// Inserts a cell, and returns whether it was kept. A column and period holds at most two
    /// sources' values.
    fn insert(&mut self, mut cell: TableCell) -> bool {
        let first = match (self.cells).binary_search_by_key(&cell.place(), TableCell::place) {
            Ok(place) => &mut self.cells[place],
            Err(place) => {
                self.cells.insert(place, cell);
                return true;
            }
        };
        if first.source == cell.source {
            return false;
        }
        // Order the two values by text, so that the order of the sources does not matter.
        if cell.text < first.text {
            std::mem::swap(first, &mut cell);
        }
        let cells = &mut self.second_cells;
        let free = cells.binary_search_by_key(&cell.place(), TableCell::place);
        free.err().map(|place| cells.insert(place, cell)).is_some()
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
