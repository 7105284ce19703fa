//! Which columns of different sources hold the same: by their names, and by their values in rows
//! that surely are one thing.

use crate::comparison::RowComparer;
use crate::groups::NameGroups;
use crate::names::{self, NameWord};
use crate::weights::chance;
use crate::{MatchTerms, ProposedAlias, hundredths};
use std::collections::BTreeMap;

/// The most pairs of rows, and about the most pairs of values, that are compared.
const SAMPLE_ROWS: usize = 1_000;
const SAMPLE_VALUES: usize = 300_000;
/// A part of a name that more columns share leads to no candidates.
const BLOCK_MAX: usize = 200;
/// From this score on, rows are compared as if two columns were one.
pub const JOINED_SCORE: f64 = 0.5;
/// The log-odds between names that differ and equal ones. Many values halve them.
const NAME_SLOPE: f32 = 10.0;
/// The log-odds between values that are no more alike than by chance, and equal ones,
const VALUES_SLOPE: f32 = 12.0;
/// and the place between them that speaks for neither.
const VALUES_NEUTRAL: f32 = 0.25;
/// Values are judged by the room that chance leaves them, as years have little. This is added.
const ROOM_MIN: f32 = 0.15;
/// With so many values compared, they have half their weight.
const HALF_TRUSTED_VALUES: f32 = 3.0;

/// The columns that hold the same.
pub(crate) struct ColumnAlignment {
    pub(crate) proposals: Vec<ProposedAlias>,
    /// By column: the one that stands for it when rows are compared.
    pub(crate) same_as: Vec<u32>,
}

/// How alike the values of two columns are.
#[derive(Default)]
struct ColumnEvidence {
    in_twins: RunningMean,
    /// What is as alike in unrelated rows, such as two columns of yes and no, says nothing.
    by_chance: RunningMean,
}

#[derive(Default)]
struct RunningMean {
    count: f32,
    sum: f32,
}

/// `twins` are pairs of rows; a row that has several sources is its own twin.
pub(crate) fn align(
    comparer: &RowComparer,
    twins: &[[u32; 2]],
    terms: &MatchTerms,
) -> ColumnAlignment {
    let columns = &comparer.table.columns;
    let name = |column: u32| comparer.table.column_name(column);
    let words = names::words_of(columns.iter().map(|it| it.name.as_str()));
    let mut candidates = evidence(comparer, twins);
    for pair in named_alike(&words) {
        candidates.entry(pair).or_default();
    }
    let mut scored = Vec::from_iter(candidates.into_iter().map(|(pair, evidence)| {
        let [one, other] = pair.map(|it| words[it as usize].as_slice());
        let (similarity, names) = names::similarity(one, other);
        (evidence.log_odds(similarity as f32), pair, names, evidence)
    }));
    scored.sort_by(|one, other| other.0.total_cmp(&one.0));

    let mut groups = NameGroups::new(columns.iter().map(|it| (it.name.as_str(), &it.sources)));
    let mut same_as = None;
    let mut proposals = Vec::new();
    for (log_odds, pair, names, evidence) in scored {
        let score = hundredths(chance(log_odds));
        if score < JOINED_SCORE {
            same_as.get_or_insert_with(|| groups.preferred().to_vec());
        }
        let is_refused = |pair: [u32; 2]| terms.different_columns.contains(pair.map(name));
        if groups.share_a_source(pair) || groups.pairs_across(pair).any(is_refused) {
            continue;
        }
        let [from, to] = groups.join(pair).map(|it| name(it).to_owned());
        proposals.extend((score >= terms.score_min).then(|| ProposedAlias {
            from,
            to,
            score,
            reason: format!("{names}; {}", evidence.reason()),
        }));
    }
    ColumnAlignment {
        proposals,
        same_as: same_as.unwrap_or_else(|| groups.preferred().to_vec()),
    }
}

/// By pair of columns, the lesser first.
fn evidence(comparer: &RowComparer, twins: &[[u32; 2]]) -> BTreeMap<[u32; 2], ColumnEvidence> {
    let table = &comparer.table;
    let sample = Vec::from_iter(twins.iter().step_by(twins.len() / SAMPLE_ROWS + 1));
    let mut evidence = BTreeMap::<_, ColumnEvidence>::new();
    let mut compared = 0;
    for (place, [row, twin]) in sample.iter().enumerate() {
        let cells = |row: u32| &table.rows[row as usize].cells;
        // From far away: neighbours in the order of subjects are often alike.
        let [_, stranger] = sample[(place + sample.len() / 2) % sample.len()];
        for (one, other) in (cells(*row).iter()).flat_map(|one| {
            let same_period = cells(*twin).iter().filter(|it| it.period == one.period);
            same_period.map(move |other| (one, other))
        }) {
            let [a, b] = [one, other].map(|it| &table.columns[it.column as usize].sources);
            if !a.is_disjoint(b) || (row == twin && one.column > other.column) {
                continue;
            }
            let pair = [one.column.min(other.column), one.column.max(other.column)];
            let of_pair = evidence.entry(pair).or_default();
            of_pair.in_twins.add(comparer.similarity(one, other));
            let unrelated = table.rows[*stranger as usize].cell(other.place());
            if let Some(unrelated) = unrelated.filter(|_| stranger != twin) {
                of_pair.by_chance.add(comparer.similarity(one, unrelated));
            }
            compared += 1;
        }
        if compared > SAMPLE_VALUES {
            break;
        }
    }
    evidence
}

/// The pairs of columns whose names have a rare part in common, the lesser first.
fn named_alike(names: &[Vec<NameWord>]) -> Vec<[u32; 2]> {
    let mut blocks = BTreeMap::<_, Vec<u32>>::new();
    for (words, column) in names.iter().zip(0..) {
        for key in names::blocking_keys(words) {
            blocks.entry(key).or_default().push(column);
        }
    }
    let mut pairs = Vec::new();
    for block in blocks.values().filter(|it| it.len() <= BLOCK_MAX) {
        for (place, other) in block.iter().enumerate() {
            pairs.extend(block[..place].iter().map(|one| [*one, *other]));
        }
    }
    pairs
}

impl ColumnEvidence {
    fn log_odds(&self, name_similarity: f32) -> f32 {
        let trust = self.in_twins.count / (self.in_twins.count + HALF_TRUSTED_VALUES);
        let (in_twins, by_chance) = (self.in_twins.mean(), self.by_chance.mean());
        // Values that are alike in all rows speak neither for the columns nor against them.
        let values = in_twins - by_chance - VALUES_NEUTRAL * (1.0 - by_chance);
        let values = values * (1.0 + ROOM_MIN) / (1.0 - by_chance + ROOM_MIN);
        NAME_SLOPE * (1.0 - trust / 2.0) * (name_similarity - 0.5) + VALUES_SLOPE * trust * values
    }

    fn reason(&self) -> String {
        match self.in_twins.count {
            0.0 => "no values to compare".to_owned(),
            count => {
                let percent = 100.0 * self.in_twins.mean();
                format!("values of the same rows are {percent:.0} % alike ({count} compared)")
            }
        }
    }
}

impl RunningMean {
    fn add(&mut self, number: f32) {
        self.count += 1.0;
        self.sum += number;
    }

    /// 0 of none.
    fn mean(&self) -> f32 {
        self.sum / self.count.max(1.0)
    }
}
