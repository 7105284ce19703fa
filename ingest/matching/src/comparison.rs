//! Compares two rows: by their subjects, and column by column.

use crate::days;
use crate::kinds::{ColumnKind, ColumnProfiles, ValueShape};
use crate::layout::ColumnLayout;
use crate::names::{self, WordCoverage, WordCredits};
use crate::numbers::{NumberColumn, UnitConversions};
use crate::subjects::{RowSubject, subjects_of};
use crate::table::{FinishedTable, TableCell};
use crate::words::{self, TextWord};

/// Minimum number of periods for values to count as a time series.
const SERIES_PERIODS_MIN: usize = 3;
/// Minimum length of a code that may have a typing mistake.
const MISTYPED_BYTES_MIN: usize = 5;
/// The similarity of two codes that differ by one typing mistake.
pub(crate) const MISTYPED_SIMILARITY: f32 = 0.55;

/// Data precomputed from a table to measure how similar any two of its rows are.
pub(crate) struct RowComparer {
    pub(crate) table: FinishedTable,
    pub(crate) profiles: ColumnProfiles,
    pub(crate) subjects: Vec<RowSubject>,
    /// The words of each column's name.
    pub(crate) column_names: Vec<Box<[TextWord]>>,
    /// The sorted numbers of the words in each row's texts.
    row_words: Vec<Box<[u32]>>,
    /// The sorted numbers of each column.
    numbers: Vec<NumberColumn>,
    units: UnitConversions,
}

/// One aspect in which two rows are compared. Columns are given by their group in the layout.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Feature {
    /// The similarity of the subjects, if both are names.
    Subject,
    /// The similarity of the values in this column.
    Column(u32),
    /// Counts this column's similarity a second time, if its values form a time series.
    Series(u32),
    /// Whether the texts in this column contain the same numbers, if both contain any.
    NumbersInColumn(u32),
}

impl RowComparer {
    pub(crate) fn new(mut table: FinishedTable) -> Self {
        let subjects = subjects_of(&mut table);
        let names = table.columns.iter();
        let mut column_names = Vec::from_iter(names.map(|it| table.vocabulary.split(&it.name)));
        words::weigh(&mut Vec::from_iter(
            column_names.iter_mut().map(|it| &mut **it),
        ));
        let row_words = table.rows.iter().map(|row| {
            let texts = row.cells.iter().filter(|it| it.number.is_none());
            let mut words = Vec::from_iter(texts.flat_map(|it| &it.words).map(|it| it.number));
            words.sort_unstable();
            words.dedup();
            words.into()
        });
        let mut numbers = vec![Vec::new(); table.columns.len()];
        for cell in table.rows.iter().flat_map(|row| &row.cells) {
            numbers[cell.column as usize].extend(cell.number);
        }
        Self {
            profiles: ColumnProfiles::of(&table, &column_names, &subjects),
            row_words: row_words.collect(),
            numbers: numbers.into_iter().map(NumberColumn::of).collect(),
            units: UnitConversions::between(&table.units),
            subjects,
            column_names,
            table,
        }
    }

    /// Passes the similarity of two rows, from 0 to 1, to `take` for each feature that both have.
    pub(crate) fn compare(
        &self,
        layout: &ColumnLayout,
        rows: [u32; 2],
        mut take: impl FnMut(Feature, f32),
    ) {
        if let Some(coverage) = self.subject_coverage(rows) {
            take(Feature::Subject, coverage.similarity());
        }
        let row_words = rows.map(|row| &*self.row_words[row as usize]);
        let [one, other] = rows.map(|row| &self.table.rows[row as usize]);
        let mut seen = Vec::new();
        for cells in one.cells.chunk_by(|one, next| one.column == next.column) {
            let group = layout.group_of(cells[0].column);
            // Only a row with several sources can have two columns of a group.
            if one.sources.len() > 1 {
                if seen.contains(&group) {
                    continue;
                }
                seen.push(group);
            }
            let kind = layout.kind(group);
            let [mut values, mut digits] = [RunningSum::default(); 2];
            for cell in cells.chunk_by(|a, b| a.period == b.period).map(|it| &it[0]) {
                let Some(counterpart) = layout.counterpart(cell, other) else {
                    continue;
                };
                let cells = [cell, counterpart];
                if let Some(similarity) = self.plain_similarity(cells, kind) {
                    values.add(similarity);
                    continue;
                }
                let credits = self.word_credits(cells).with_rows(row_words);
                values.add(credits.coverage(&self.table.vocabulary).similarity());
                digits.extend(
                    credits
                        .digit_coverage()
                        .filter(|_| matches!(kind, ColumnKind::Name | ColumnKind::Title)),
                );
            }
            let series = values.mean().filter(|_| values.count >= SERIES_PERIODS_MIN);
            let features = [
                (Feature::Column(group), values.mean()),
                (Feature::Series(group), series),
                (Feature::NumbersInColumn(group), digits.mean()),
            ];
            for (feature, similarity) in features {
                similarity.into_iter().for_each(|it| take(feature, it));
            }
        }
    }

    /// Compares two rows' subjects. `None` unless both are names, or if both only repeat a cell.
    pub(crate) fn subject_coverage(&self, rows: [u32; 2]) -> Option<WordCoverage> {
        let subjects = rows.map(|row| &self.subjects[row as usize]);
        let are_names = subjects.iter().all(|it| !it.name.is_empty());
        (are_names && !subjects.iter().all(|it| it.is_repeated))
            .then(|| names::compare(&self.table.vocabulary, subjects.map(|it| &*it.name)))
    }

    /// The similarity of two cells, from 0 to 1.
    pub(crate) fn similarity(&self, cells: [&TableCell; 2], kind: ColumnKind) -> f32 {
        let by_words = || self.word_credits(cells).coverage(&self.table.vocabulary);
        (self.plain_similarity(cells, kind)).unwrap_or_else(|| by_words().similarity())
    }

    /// The similarity of two numbers without unit conversion; `None` unless both cells are numbers.
    pub(crate) fn written_similarity(&self, [one, other]: [&TableCell; 2]) -> Option<f32> {
        Some(self.numbers[one.column as usize].similarity(one.number?, other.number?))
    }

    /// The number in `cell`, converted to the unit of `other`.
    pub(crate) fn number_in_unit_of(&self, cell: &TableCell, other: &TableCell) -> Option<f64> {
        Some(self.units.convert(cell.number?, [cell.unit, other.unit]))
    }

    /// The similarity of two cells that need not be compared word by word.
    fn plain_similarity(&self, [one, other]: [&TableCell; 2], kind: ColumnKind) -> Option<f32> {
        match (one.number, other.number) {
            (Some(a), Some(b)) if kind != ColumnKind::Code => {
                let b = self.units.convert(b, [other.unit, one.unit]);
                Some(self.numbers[one.column as usize].similarity(a, b))
            }
            (None, None) if one.value == other.value && one.signs.differ_from(other.signs) => {
                Some(MISTYPED_SIMILARITY)
            }
            _ if one.value == other.value => Some(1.0),
            _ if [one.shape, other.shape] == [ValueShape::Day; 2] => {
                // Among such dates, one with another digit is just another row's date.
                let is_exact = kind == ColumnKind::Code || self.profiles.of_cell(one).is_category();
                Some(f32::from(!is_exact) * days::similarity([&one.quoted, &other.quoted]))
            }
            _ if kind == ColumnKind::Code => Some(self.code_similarity([one, other])),
            _ => None,
        }
    }

    fn code_similarity(&self, cells: [&TableCell; 2]) -> f32 {
        let letters = |it: &TableCell| Vec::from_iter(self.table.vocabulary.letters(&it.words));
        let [one, other] = cells.map(letters);
        let equal = |a: &(&u8, &u8)| a.0 == a.1;
        let start = one.iter().zip(&other).take_while(equal).count();
        let [one, other] = [&one, &other].map(|it| &it[start..]);
        let end = one.iter().rev().zip(other.iter().rev());
        let end = end.take_while(equal).count();
        let is_mistyped = match [one, other].map(|it| &it[..it.len() - end]) {
            [[_], [_]] => true,
            [[a, b], [c, d]] => (a, b) == (d, c),
            _ => false,
        };
        MISTYPED_SIMILARITY * f32::from(is_mistyped && start + one.len() >= MISTYPED_BYTES_MIN)
    }

    fn word_credits<'c>(&self, cells: [&'c TableCell; 2]) -> WordCredits<'c> {
        WordCredits::of(&self.table.vocabulary, cells.map(|it| &*it.words))
    }
}

/// The sum of some similarities, for their mean.
#[derive(Clone, Copy, Default)]
pub(crate) struct RunningSum {
    pub(crate) count: usize,
    sum: f32,
    /// The number of similarities of equal values.
    pub(crate) equal: usize,
}

impl RunningSum {
    pub(crate) fn add(&mut self, similarity: f32) {
        self.count += 1;
        self.sum += similarity;
        self.equal += usize::from(similarity >= 1.0);
    }

    pub(crate) fn absorb(&mut self, other: &Self) {
        self.count += other.count;
        self.sum += other.sum;
        self.equal += other.equal;
    }

    pub(crate) fn mean(&self) -> Option<f32> {
        (self.count > 0).then(|| self.sum / self.count as f32)
    }

    pub(crate) fn equal_share(&self) -> f32 {
        self.equal as f32 / self.count.max(1) as f32
    }
}

impl Extend<f32> for RunningSum {
    fn extend<I: IntoIterator<Item = f32>>(&mut self, similarities: I) {
        similarities.into_iter().for_each(|it| self.add(it));
    }
}

impl Feature {
    /// The group of columns that the feature compares; `None` for the subject.
    pub(crate) fn column(self) -> Option<u32> {
        match self {
            Self::Subject => None,
            Self::Column(it) | Self::Series(it) | Self::NumbersInColumn(it) => Some(it),
        }
    }
}
