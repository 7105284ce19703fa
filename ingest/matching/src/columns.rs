//! Matches the columns of different sources, by their names and by their values in rows that surely
//! match.

use crate::comparison::RowComparer;
use crate::groups::NameGroups;
use crate::names::{self, NameWord};
use crate::subjects::subjects_of;
use crate::texts::hash;
use crate::weights::chance;
use crate::{MatchTerms, ProposedAlias, hundredths};
use std::collections::BTreeMap;

/// Maximum pairs of rows sampled to compare columns.
const SAMPLE_ROWS: usize = 1_000;
/// Approximate limit on the pairs of values sampled to decide which columns match.
const SAMPLE_VALUES: usize = 300_000;
/// Maximum columns that share a blocking key. More common keys yield no candidates.
const BLOCK_MAX: usize = 200;
/// Minimum score at which two columns are treated as one when rows are compared.
pub const JOINED_SCORE: f64 = 0.5;
/// Minimum score at which columns with different names are grouped automatically.
const RENAMED_SCORE: f64 = 0.8;
/// Minimum mean similarity at which two columns count as having nearly the same values.
const ALIKE_VALUES: f32 = 0.6;
/// Log-odds difference between unrelated and equal column names. It falls to half as more values
/// are compared.
const NAME_SLOPE: f32 = 10.0;
/// Log-odds difference between values that agree only by chance and equal values.
const VALUES_SLOPE: f32 = 12.0;
/// The level of agreement, from chance (0) to equal (1), that is no evidence either way.
const VALUES_NEUTRAL: f32 = 0.25;
/// Two columns' agreement is scaled by the gap between chance agreement and 1. This constant widens
/// the gap, so that a small one (as with years) does not inflate the score.
const ROOM_MIN: f32 = 0.15;
/// Number of compared values at which their evidence gets half its full weight.
const HALF_TRUSTED_VALUES: f32 = 3.0;
/// Minimum values compared before two columns, even of the same name, can count as unrelated. Their
/// similarity must also be below chance plus `UNRELATED_LEAD`.
const UNRELATED_COUNT_MIN: f32 = 8.0;
const UNRELATED_LEAD: f32 = 0.05;

/// The result of matching columns across sources.
pub(crate) struct ColumnAlignment {
    pub(crate) proposals: Vec<ProposedAlias>,
    /// Maps each column to the one that represents it when rows are compared.
    pub(crate) same_as: Vec<u32>,
}

/// One source's column in a group of equivalent columns.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SourceColumn {
    /// The name of the source that has this column.
    pub source: String,
    /// The name that the source gives to this column.
    pub name: String,
    /// The sources whose columns in the group have nearly the same numbers before unit conversion,
    /// closest first. 5,000 and 5 thousand do not qualify.
    pub alike: Vec<String>,
}

/// A pair of columns, lower index first, with the evidence that they match.
struct ScoredColumns {
    pair: [u32; 2],
    log_odds: f32,
    /// A description of how the two column names compare.
    names: &'static str,
    evidence: ColumnEvidence,
}

/// How alike the values of two columns are.
#[derive(Default)]
struct ColumnEvidence {
    in_twins: RunningMean,
    /// Similarity of the numbers in matching rows, without unit conversion.
    as_written: RunningMean,
    /// How much unit conversion raises the similarity of two columns, summed over the compared
    /// values.
    conversion_gain: f32,
    /// Baseline similarity in unrelated rows. Two yes/no columns, for example, often agree by
    /// chance.
    by_chance: RunningMean,
}

#[derive(Default)]
struct RunningMean {
    count: f32,
    sum: f32,
    /// Number of comparisons in which the values were equal.
    equal: f32,
}

/// Proposes aliases between columns. `twins` are pairs of rows that surely match.
pub(crate) fn align(
    comparer: &RowComparer,
    mut twins: Vec<[u32; 2]>,
    terms: &MatchTerms,
) -> ColumnAlignment {
    let columns = &comparer.table.columns;
    let name = |column: u32| comparer.table.column_name(column);
    let subject = |row: u32| comparer.table.rows[row as usize].subject.as_str();
    twins.retain(|rows| !terms.rows.same.joins(rows.map(subject)));
    twins.extend(comparer.table.joined_rows(&terms.rows.same));
    let mut groups = NameGroups::new(columns.iter().map(|it| (it.name.as_str(), &it.sources)));
    let mut same_as = None;
    let mut proposals = Vec::new();
    for ScoredColumns {
        pair,
        log_odds,
        names,
        evidence,
    } in scored(comparer, twins)
    {
        let score = hundredths(chance(log_odds));
        if score < JOINED_SCORE {
            same_as.get_or_insert_with(|| groups.preferred().to_vec());
        }
        let is_refused = |pair: [u32; 2]| terms.columns.are_different(pair.map(name));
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

/// Groups equivalent columns, in a table where each column belongs to one source.
pub(crate) fn group(comparer: &RowComparer, twins: Vec<[u32; 2]>) -> Vec<Vec<SourceColumn>> {
    let table = &comparer.table;
    let source =
        |column: u32| &table.sources[table.columns[column as usize].sources.first() as usize];
    // For each column: the number of cells that are their row's id, minus the number that are not.
    let mut id_leads = vec![0_i64; table.columns.len()];
    for (row, subject) in table.rows.iter().zip(subjects_of(table)) {
        for column in row.cells.iter().map(|cell| cell.column) {
            id_leads[column as usize] += if subject.id_column == Some(column) {
                1
            } else {
                -1
            };
        }
    }
    let mut groups = NameGroups::new(table.columns.iter().map(|it| (&*it.name, &it.sources)));
    let mut scored = scored(comparer, twins);
    for ScoredColumns {
        pair,
        log_odds,
        evidence,
        ..
    } in &scored
    {
        let [one, other] = pair.map(|it| table.column_name(it));
        let score_min = if one == other {
            JOINED_SCORE
        } else {
            RENAMED_SCORE
        };
        // Sources that each number their sorted rows get similar ids, which are still unrelated.
        let has_own_ids = pair.iter().any(|it| id_leads[*it as usize] > 0)
            && evidence.in_twins.equal_share() < ALIKE_VALUES;
        let is_likely = hundredths(chance(*log_odds)) >= score_min || evidence.has_equal_values();
        if is_likely
            && !has_own_ids
            && !evidence.has_unrelated_values()
            && !groups.share_a_source(*pair)
        {
            groups.join(*pair);
        }
    }
    let nearness = |it: &ScoredColumns| it.evidence.as_written.mean();
    scored.retain(|it| groups.are_joined(it.pair) && it.evidence.are_written_alike());
    scored.sort_by(|one, other| nearness(other).total_cmp(&nearness(one)));
    let mut grouped = BTreeMap::<_, Vec<_>>::new();
    for (preferred, column) in groups.preferred().iter().zip(0..) {
        let pairs = scored.iter().filter(|it| it.pair.contains(&column));
        let alike = pairs.flat_map(|it| it.pair).filter(|it| *it != column);
        grouped.entry(preferred).or_default().push(SourceColumn {
            source: source(column).clone(),
            name: table.column_name(column).to_owned(),
            alike: alike.map(source).cloned().collect(),
        });
    }
    grouped.into_values().collect()
}

/// Scores the candidate pairs of columns, likeliest first.
fn scored(comparer: &RowComparer, mut twins: Vec<[u32; 2]>) -> Vec<ScoredColumns> {
    // A row with several sources counts as a match with itself.
    twins.extend(comparer.table.rows_of_several_sources().map(|row| [row; 2]));
    let words = names::words_of(comparer.table.columns.iter().map(|it| it.name.as_str()));
    let mut candidates = evidence(comparer, &twins);
    for pair in named_alike(&words) {
        candidates.entry(pair).or_default();
    }
    let mut scored = Vec::from_iter(candidates.into_iter().map(|(pair, evidence)| {
        let [one, other] = pair.map(|it| words[it as usize].as_slice());
        let (similarity, names) = names::similarity(one, other);
        ScoredColumns {
            pair,
            log_odds: evidence.log_odds(similarity as f32),
            names,
            evidence,
        }
    }));
    scored.sort_by(|one, other| other.log_odds.total_cmp(&one.log_odds));
    scored
}

/// Compares values in a sample of matching rows. The result is keyed by column pair, lower index
/// first.
fn evidence(comparer: &RowComparer, twins: &[[u32; 2]]) -> BTreeMap<[u32; 2], ColumnEvidence> {
    let table = &comparer.table;
    // Wide rows exhaust `SAMPLE_VALUES` early, so shuffle the sample to cover all sources.
    let mut sample = Vec::from_iter(twins);
    sample.sort_by_cached_key(|rows| hash(**rows));
    sample.truncate(SAMPLE_ROWS);
    let mut evidence = BTreeMap::<_, ColumnEvidence>::new();
    let mut compared = 0;
    for (place, [row, twin]) in sample.iter().enumerate() {
        let cells = |row: u32| &table.rows[row as usize].cells;
        let sources = |row: u32| &table.rows[row as usize].sources;
        let others = sample[place..].iter().chain(&sample[..place]);
        let stranger = (others.map(|[_, other]| other))
            .find(|it| *it != twin && sources(**it) == sources(*twin));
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
            let similarity = comparer.similarity(one, other);
            of_pair.in_twins.add(similarity);
            if let Some(written) = comparer.written_similarity(one, other) {
                of_pair.as_written.add(written);
                of_pair.conversion_gain += similarity - written;
            }
            let unrelated = stranger.and_then(|it| table.rows[*it as usize].cell(other.place()));
            if let Some(unrelated) = unrelated {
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

/// Finds the pairs of columns whose names share a rare part, lower index first.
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
        // Values that are similar in all rows are no evidence for or against a match.
        let values = in_twins - by_chance - VALUES_NEUTRAL * (1.0 - by_chance);
        let values = values * (1.0 + ROOM_MIN) / (1.0 - by_chance + ROOM_MIN);
        NAME_SLOPE * (1.0 - trust / 2.0) * (name_similarity - 0.5) + VALUES_SLOPE * trust * values
    }

    /// Whether values are equal in matching rows much more often than in others. A few such rows
    /// suffice.
    fn has_equal_values(&self) -> bool {
        let lead = self.in_twins.equal_share() - self.by_chance.equal_share();
        self.in_twins.equal >= HALF_TRUSTED_VALUES && lead >= ALIKE_VALUES
    }

    /// Whether the numbers agree without unit conversion. Zeros agree at any scale, so conversion
    /// must also not improve the match.
    fn are_written_alike(&self) -> bool {
        self.as_written.mean() >= ALIKE_VALUES && self.conversion_gain <= 0.0
    }

    fn has_unrelated_values(&self) -> bool {
        let twins = &self.in_twins;
        twins.count >= UNRELATED_COUNT_MIN
            && twins.equal == 0.0
            && twins.mean() < ALIKE_VALUES.min(self.by_chance.mean() + UNRELATED_LEAD)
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
        self.equal += f32::from(number >= 1.0);
    }

    fn equal_share(&self) -> f32 {
        self.equal / self.count.max(1.0)
    }

    /// The mean, or 0 if nothing was added.
    fn mean(&self) -> f32 {
        self.sum / self.count.max(1.0)
    }
}
