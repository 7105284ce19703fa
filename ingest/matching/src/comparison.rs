//! Compares two rows: as whole texts, by their subjects, and column by column.

use crate::names::{self, NameWord};
use crate::numbers::{NumberColumn, UnitConversions, digit_similarity};
use crate::subjects::subjects_of;
use crate::table::{FinishedTable, TableCell};
use crate::texts::{self, TripleSet, TripleWeights};

/// Minimum number of periods for values to count as a time series.
const SERIES_PERIODS_MIN: usize = 3;

/// Data precomputed from a table to measure how similar any two of its rows are.
pub(crate) struct RowComparer {
    pub(crate) table: FinishedTable,
    triple_weights: TripleWeights,
    rows: Vec<RowTexts>,
    /// The sorted numbers of each column.
    numbers: Vec<NumberColumn>,
    units: UnitConversions,
    /// How distinctive each joined column is, from 0 to 1: see [`FinishedTable::column_rarities`].
    pub(crate) rarities: Vec<f32>,
}

struct RowTexts {
    /// The trigrams of the row's texts and whole numbers.
    whole: TripleSet,
    has_text: bool,
    /// The trigrams of the subject's name. Empty, like `name_words`, if the subject is an id.
    name: TripleSet,
    name_words: Vec<NameWord>,
    is_name_repeated: bool,
}

/// One aspect in which two rows are compared.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Feature {
    /// The cosine similarity of all text in the two rows.
    WholeCosine,
    /// The share of the shorter row's text that the other row contains.
    WholeContainment,
    /// The similarity of the subjects, if both are names.
    Subject,
    /// The similarity of the values in this column.
    Column(u32),
    /// Counts this column's similarity a second time, if its values form a time series.
    Series(u32),
    /// Whether the texts in this column contain the same numbers, if both contain any.
    NumbersInColumn(u32),
}

/// How alike two rows are in one respect.
#[derive(Clone, Copy, Debug)]
pub(crate) struct FeatureSimilarity {
    pub(crate) feature: Feature,
    /// The similarity, from 0 to 1.
    pub(crate) similarity: f32,
}

impl Feature {
    /// Iterates over all features, in the order of their `place` index.
    pub(crate) fn all(columns: usize) -> impl Iterator<Item = Self> {
        let of_column = |it| {
            [
                Self::Column(it),
                Self::Series(it),
                Self::NumbersInColumn(it),
            ]
        };
        let of_rows = [Self::WholeCosine, Self::WholeContainment, Self::Subject];
        (of_rows.into_iter()).chain((0..).take(columns).flat_map(of_column))
    }

    pub(crate) fn place(self) -> usize {
        match self {
            Self::WholeCosine => 0,
            Self::WholeContainment => 1,
            Self::Subject => 2,
            Self::Column(column) => 3 * column as usize + 3,
            Self::Series(column) => 3 * column as usize + 4,
            Self::NumbersInColumn(column) => 3 * column as usize + 5,
        }
    }
}

impl RowComparer {
    pub(crate) fn new(table: FinishedTable) -> Self {
        let subjects = subjects_of(&table);
        let names = names::words_of(subjects.iter().map(|it| it.name));
        let triples = Vec::from_iter(table.rows.iter().zip(&subjects).map(|(row, subject)| {
            let cells = row
                .cells
                .iter()
                .filter(|it| Some(it.column) != subject.id_column);
            // Skip the many numbers of a time series, which would outweigh the row's name.
            let has_text = row.cells.iter().any(|cell| cell.number.is_none());
            let cells = cells.filter(|it| {
                let is_of_series = has_text && Some(it.period) != table.all_time;
                it.number
                    .is_none_or(|it| it.fract() == 0.0 && !is_of_series)
            });
            let name = texts::triples([texts::folded(subject.name).as_str()]);
            [texts::triples(cells.map(|it| &*it.text)), name]
        }));
        let triple_weights = TripleWeights::of(triples.len(), triples.iter().flatten());
        let rows = (triples.into_iter().zip(names)).zip(table.rows.iter().zip(&subjects));
        let rows = rows.map(|(([whole, name], name_words), (row, subject))| RowTexts {
            whole: triple_weights.set(whole),
            has_text: row.cells.iter().any(|cell| cell.number.is_none()),
            name: triple_weights.set(name),
            name_words,
            is_name_repeated: subject.is_repeated,
        });
        Self {
            rows: rows.collect(),
            numbers: sorted_numbers(&table),
            units: UnitConversions::between(&table.units),
            rarities: Vec::new(),
            triple_weights,
            table,
        }
    }

    /// Merges each column `c` into column `same_as[c]`.
    pub(crate) fn join_columns(&mut self, same_as: &[u32]) {
        (self.table.rows.iter_mut()).for_each(|row| row.join_columns(same_as));
        self.numbers = sorted_numbers(&self.table);
        self.rarities = self.table.column_rarities();
    }

    /// Iterates over the trigrams of a row's name and values.
    pub(crate) fn triples(&self, row: u32) -> impl Iterator<Item = u32> {
        let RowTexts { whole, name, .. } = &self.rows[row as usize];
        whole.triples.iter().chain(&name.triples).copied()
    }

    pub(crate) fn name_words(&self, row: u32) -> &[NameWord] {
        &self.rows[row as usize].name_words
    }

    /// The cosine similarity of two rows' names plus that of their values, ignoring column names.
    pub(crate) fn text_similarity(&self, rows: [u32; 2]) -> f32 {
        let [one, other] = rows.map(|row| &self.rows[row as usize]);
        let cosine = |one, other| self.triple_weights.overlap(one, other).cosine;
        cosine(&one.whole, &other.whole) + cosine(&one.name, &other.name)
    }

    /// Computes the similarity of two rows for each feature that both have.
    pub(crate) fn compare(&self, rows: [u32; 2]) -> Box<[FeatureSimilarity]> {
        let mut similarities = Vec::new();
        let mut add = |feature, similarity: Option<f32>| {
            let of_feature = |similarity| FeatureSimilarity {
                feature,
                similarity,
            };
            similarities.extend(similarity.map(of_feature));
        };
        let [one, other] = rows.map(|row| &self.rows[row as usize]);
        if one.has_text && other.has_text {
            let whole = self.triple_weights.overlap(&one.whole, &other.whole);
            add(Feature::WholeCosine, Some(whole.cosine));
            add(Feature::WholeContainment, Some(whole.containment));
        }
        add(
            Feature::Subject,
            self.subject_similarity(rows).map(|it| it.0),
        );
        let [one, other] = rows.map(|row| &self.table.rows[row as usize]);
        for cells in one.cells.chunk_by(|one, next| one.column == next.column) {
            let column = cells[0].column;
            let pairs = (cells.iter()).filter_map(|it| Some((it, other.cell(it.place())?)));
            let similarity = mean(
                pairs
                    .clone()
                    .map(|(one, other)| self.similarity(one, other)),
            );
            add(Feature::Column(column), similarity);
            if cells.len() >= SERIES_PERIODS_MIN && pairs.clone().count() >= SERIES_PERIODS_MIN {
                add(Feature::Series(column), similarity);
            }
            let numbers = pairs.filter_map(|(one, other)| shared_numbers(one, other));
            add(Feature::NumbersInColumn(column), mean(numbers));
        }
        similarities.as_slice().into()
    }

    /// The similarity of two rows' subjects, with a reason. `None` unless both are names, or if
    /// both only repeat a cell.
    pub(crate) fn subject_similarity(&self, rows: [u32; 2]) -> Option<(f32, &'static str)> {
        if rows
            .iter()
            .all(|row| self.rows[*row as usize].is_name_repeated)
        {
            return None;
        }
        let [one, other] = rows.map(|row| self.name_words(row));
        let (similarity, reason) =
            (!one.is_empty() && !other.is_empty()).then(|| names::similarity(one, other))?;
        Some((similarity as f32, reason))
    }

    /// The similarity of two cells, from 0 to 1.
    pub(crate) fn similarity(&self, one: &TableCell, other: &TableCell) -> f32 {
        if let (Some(a), Some(b)) = (one.number, other.number) {
            let b = self.units.convert(b, [other.unit, one.unit]);
            return self.number_similarity(one, other, [a, b]);
        }
        if texts::have_the_same_letters(&one.text, &other.text) {
            return 1.0;
        }
        let weights = &self.triple_weights;
        let [one, other] = [one, other].map(|it| weights.set(texts::triples([&*it.text])));
        weights.overlap(&one, &other).cosine
    }

    /// The similarity of two numbers without unit conversion; `None` unless both cells are numbers.
    pub(crate) fn written_similarity(&self, one: &TableCell, other: &TableCell) -> Option<f32> {
        Some(self.number_similarity(one, other, [one.number?, other.number?]))
    }

    fn number_similarity(&self, one: &TableCell, other: &TableCell, [a, b]: [f64; 2]) -> f32 {
        let near = self.numbers[one.column as usize].similarity(a, b);
        match a.fract() == 0.0 && b.fract() == 0.0 && other.number == Some(b) {
            true => near.max(digit_similarity(&one.text, &other.text)),
            false => near,
        }
    }
}

/// Collects and sorts the numbers of each column.
fn sorted_numbers(table: &FinishedTable) -> Vec<NumberColumn> {
    let mut numbers = vec![Vec::new(); table.columns.len()];
    for cell in table.rows.iter().flat_map(|row| &row.cells) {
        numbers[cell.column as usize].extend(cell.number);
    }
    numbers.into_iter().map(NumberColumn::of).collect()
}

/// Compares words with digits, such as model numbers or versions. Returns the share of one text's
/// such words that the other contains, in whichever direction is higher.
fn shared_numbers(one: &TableCell, other: &TableCell) -> Option<f32> {
    let share = |[own, other]: [&TableCell; 2]| {
        let words = own
            .text
            .split(' ')
            .filter(|it| it.contains(char::is_numeric));
        mean(words.map(|word| f32::from(other.text.contains(word))))
    };
    let is_text = one.number.is_none() && other.number.is_none();
    is_text.then(|| Some(share([one, other])?.max(share([other, one])?)))?
}

pub(crate) fn mean(numbers: impl Iterator<Item = f32>) -> Option<f32> {
    let (sum, count) = numbers.fold((0.0, 0.0), |(sum, count), it| (sum + it, count + 1.0));
    (count > 0.0).then(|| sum / count)
}
