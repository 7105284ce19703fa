//! Finds the columns which show that the seeming matches of two sources are only namesakes.
//!
//! The counties of two states share many names. Weights that are learned from those pairs say that
//! the state does not matter. So a column that both sources call the same, and in which the matches
//! differ, is believed unless enough other columns speak for the matches.

use crate::comparison::{Feature, RowComparer, RunningSum};
use crate::headers::HeaderMeaning;
use crate::kinds::{ColumnKind, ColumnProfile, KEY_REPEATS_MAX, ValueShape};
use crate::layout::ColumnLayout;
use crate::source_pairs::SourcePair;
use crate::table::TableCell;
use crate::words::hash;
use std::collections::{BTreeMap, BTreeSet};

/// Maximum matches that are examined.
const SAMPLE_PAIRS: usize = 200;
/// Minimum similarity at which two values agree, and the share of matches in which a column must.
const AGREEMENT_MIN: f32 = 0.6;
/// This many agreeing columns of names, codes or places outweigh a column that differs.
const WITNESSES_MIN: usize = 2;
/// This many outweigh even a column that has one value throughout a source.
const WITNESSES_AGAINST_CONSTANT_MIN: usize = 3;

/// A column in which rows must agree to be joined.
pub(crate) struct DividingColumn {
    /// The column's index for each of the two sources.
    pub(crate) columns: [u32; 2],
    kind: ColumnKind,
}

/// A sample of the pairs of two sources that match by the learned weights.
struct SeemingMatches<'c> {
    comparer: &'c RowComparer,
    layout: &'c ColumnLayout,
    sources: [u32; 2],
    sample: Vec<[u32; 2]>,
    /// The features in which the pairs agree.
    agreeing: Vec<Feature>,
    /// Whether most rows of the smaller source have a match. Namesakes are rarer than that.
    are_most_rows: bool,
}

/// Finds the dividing columns of two sources, given the pairs that seem to match.
pub(crate) fn find(
    comparer: &RowComparer,
    layout: &ColumnLayout,
    candidates: &SourcePair,
    matches: &[[u32; 2]],
) -> Vec<DividingColumn> {
    let sources = candidates.sources;
    if sources[0] == sources[1] || candidates.shared > 0.0 {
        return Vec::new();
    }
    let seeming = SeemingMatches::of(comparer, layout, candidates, matches);
    let [own, others] = sources.map(|source| {
        let columns = comparer.table.columns.iter().zip(0..);
        let columns = columns.filter(|(it, _)| it.sources.contains(source));
        BTreeMap::from_iter(columns.map(|(it, column)| (&it.name, column)))
    });
    let shared = (own.iter()).filter_map(|(name, column)| Some([*column, *others.get(name)?]));
    shared.filter_map(|it| seeming.dividing(it)).collect()
}

impl DividingColumn {
    /// Whether two rows differ in this column. They are in the order of the sources.
    pub(crate) fn divides(&self, comparer: &RowComparer, rows: [u32; 2]) -> bool {
        let similarity_min = match self.kind == ColumnKind::Code {
            true => 1.0,
            false => AGREEMENT_MIN,
        };
        cells(comparer, rows, self.columns)
            .is_some_and(|it| comparer.similarity(it, self.kind) < similarity_min)
    }
}

impl<'c> SeemingMatches<'c> {
    fn of(
        comparer: &'c RowComparer,
        layout: &'c ColumnLayout,
        candidates: &SourcePair,
        matches: &[[u32; 2]],
    ) -> Self {
        let step = matches.len() / SAMPLE_PAIRS + 1;
        let sample = Vec::from_iter(matches.iter().copied().step_by(step));
        let mut features = BTreeMap::<_, RunningSum>::new();
        for rows in &sample {
            comparer.compare(layout, *rows, |feature, similarity| {
                features.entry(feature).or_default().add(similarity);
            });
        }
        features.retain(|_, all| all.mean() >= Some(AGREEMENT_MIN));
        Self {
            comparer,
            layout,
            sources: candidates.sources,
            sample,
            agreeing: features.into_keys().collect(),
            are_most_rows: 2.0 * matches.len() as f32 >= candidates.sizes[0],
        }
    }

    /// Examines a column that both sources have, and returns it if it divides them.
    fn dividing(&self, columns: [u32; 2]) -> Option<DividingColumn> {
        let comparer = self.comparer;
        let sample = self.sample.iter();
        let values = Vec::from_iter(sample.filter_map(|it| cells(comparer, *it, columns)));
        let profiles = values.first()?.map(|it| comparer.profiles.of_cell(it));
        let is_constant = profiles.iter().any(|it| it.is_constant());
        let kind = comparer.profiles.kind(&columns);
        let is_exact = profiles
            .iter()
            .all(|it| it.is_constant() || it.may_be_own_ids);
        let column = DividingColumn {
            columns,
            kind: if is_exact { ColumnKind::Code } else { kind },
        };
        let divided = (self.sample.iter()).filter(|it| column.divides(comparer, **it));
        let is_usual = |count: usize| count as f32 > (1.0 - AGREEMENT_MIN) * values.len() as f32;
        let rewritten = values.iter().filter(|it| self.may_be_rewritten(**it));
        if profiles[0].meaning == HeaderMeaning::Provenance
            || !is_usual(divided.count())
            || kind != ColumnKind::Coordinate && is_usual(rewritten.count())
        {
            return None;
        }
        let witnesses: usize = self.agreeing.iter().map(|it| self.witnesses(*it)).sum();
        let may_be_namesakes = witnesses < WITNESSES_MIN && !self.are_most_rows;
        let is_category = profiles.iter().all(|it| it.is_category());
        let divides = match column.kind {
            ColumnKind::Measure | ColumnKind::Title | ColumnKind::Prose => false,
            _ if is_constant && is_category => witnesses < WITNESSES_AGAINST_CONSTANT_MIN,
            ColumnKind::Coordinate => may_be_namesakes,
            _ if is_category => may_be_namesakes && !is_recoded(&values),
            ColumnKind::Code => {
                let is_shared_code = kind == ColumnKind::Code
                    && profiles[0].meaning == HeaderMeaning::Unknown
                    && !profiles[0].has_bare_id_name;
                let may_number_events = profiles.iter().all(|it| it.is_unique())
                    && witnesses < WITNESSES_AGAINST_CONSTANT_MIN;
                is_shared_code && may_be_namesakes || may_number_events && self.are_recurring()
            }
            ColumnKind::Category | ColumnKind::Name => false,
        };
        divides.then_some(column)
    }

    /// For how many columns an agreeing feature counts. A key outweighs any other column.
    fn witnesses(&self, feature: Feature) -> usize {
        let group = match feature {
            Feature::Subject | Feature::Series(_) => return 1,
            Feature::NumbersInColumn(_) => return 0,
            Feature::Column(group) => group,
        };
        let profiles =
            (self.sources).map(|it| self.layout.profile(&self.comparer.profiles, group, it));
        let any = |is: fn(&ColumnProfile) -> bool| profiles.into_iter().flatten().any(is);
        let kind = self.layout.kind(group);
        if kind == ColumnKind::Code && any(ColumnProfile::is_unique) && !any(|it| it.is_calendar) {
            return WITNESSES_AGAINST_CONSTANT_MIN;
        }
        let is_figure = kind == ColumnKind::Measure && any(ColumnProfile::has_numbers);
        usize::from(!is_figure && any(ColumnProfile::is_varied))
    }

    /// Whether each source has many rows that are equal in all that the matches agree in, as the
    /// sales of one product are. Then only a number of its own identifies a row.
    fn are_recurring(&self) -> bool {
        let groups = self.agreeing.iter().map(|it| it.column());
        let Some(groups) = groups.collect::<Option<BTreeSet<_>>>() else {
            return false;
        };
        let agrees = |it: &&TableCell| groups.contains(&self.layout.group_of(it.column));
        let recurs = |source: &u32| {
            let rows = self.comparer.table.rows.iter();
            let rows = rows.filter(|it| it.sources.contains(*source));
            let values = rows.map(|row| hash(row.cells.iter().filter(agrees).map(|it| it.value)));
            let mut values = Vec::from_iter(values);
            values.sort_unstable();
            // One pair of duplicates shows nothing, however small the source is.
            let repeats = values.array_windows().filter(|[a, b]| a == b).count();
            repeats > 1 && repeats as f32 > KEY_REPEATS_MAX * values.len() as f32
        };
        !groups.is_empty() && self.sources.iter().all(recurs)
    }

    /// Whether two values may differ only in notation, like `PE` and `Peru`, or in the date of
    /// their edition.
    fn may_be_rewritten(&self, cells: [&TableCell; 2]) -> bool {
        let [one, other] = cells;
        let vocabulary = &self.comparer.table.vocabulary;
        let abbreviates = |short: &TableCell, long: &TableCell| {
            let [mut short, mut long] = [short, long].map(|it| vocabulary.letters(&it.words));
            short.next() == long.next() && short.all(|own| long.any(|it| it == own))
        };
        let are_words = (cells.iter().flat_map(|it| &it.words)).all(|it| !it.has_digit);
        one.value != other.value
            && (one.shape != other.shape
                || matches!(one.shape, ValueShape::Day | ValueShape::Fraction)
                || are_words && (abbreviates(one, other) || abbreviates(other, one)))
    }
}

/// The first two cells of one period that two rows have in their columns.
fn cells(comparer: &RowComparer, rows: [u32; 2], columns: [u32; 2]) -> Option<[&TableCell; 2]> {
    let [one, other] = rows.map(|row| &comparer.table.rows[row as usize]);
    let start = one.cells.partition_point(|it| it.column < columns[0]);
    let own = one.cells[start..].iter();
    own.take_while(|it| it.column == columns[0])
        .find_map(|it| Some([it, other.cell((columns[1], it.period))?]))
}

/// Whether one source's category follows from the other's, as `yes` does from `true`.
fn is_recoded(values: &[[&TableCell; 2]]) -> bool {
    let pairs = BTreeSet::from_iter(values.iter().map(|cells| cells.map(|it| it.value)));
    let distinct = [0, 1].map(|side| BTreeSet::from_iter(pairs.iter().map(|it| it[side])).len());
    distinct.contains(&pairs.len()) && !distinct.contains(&1)
}
