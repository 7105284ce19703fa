//! Matches the columns of different sources: by their values in rows that match, and then by their
//! names.

use crate::column_evidence::{ColumnEvidence, SampledColumns};
use crate::comparison::RowComparer;
use crate::differences::{ColumnDifference, differences};
use crate::groups::NameGroups;
use crate::headers::HeaderMeaning;
use crate::layout::{ColumnLayout, ColumnPair};
use crate::names;
use crate::scores::RowScores;
use crate::weights::chance;
use crate::{MatchTerms, ProposedAlias, hundredths};
use std::collections::{BTreeMap, BTreeSet};

/// Maximum columns that share a blocking key. More common keys yield no candidates.
const BLOCK_MAX: usize = 200;
/// Minimum score at which two columns are treated as one when rows are compared.
pub const JOINED_SCORE: f64 = 0.5;
/// Minimum score at which columns with different names are grouped automatically.
const RENAMED_SCORE: f64 = 0.8;
/// The similarity of the header `name` to one like `airport`, which says whose names it has.
const IMPLIED_NAME_SIMILARITY: f32 = 0.4;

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
    /// How the column compares with the others of its group, unless they share no row.
    pub differences: Vec<ColumnDifference>,
}

/// The candidate pairs of columns, scored by one sample of matching rows.
pub(crate) struct ColumnScores<'c> {
    comparer: &'c RowComparer,
    sampled: SampledColumns,
    /// The pairs of different columns: first those whose values agree best, then the likeliest.
    scored: Vec<ScoredColumns>,
}

/// A pair of columns, lower index first, with the evidence that they match.
struct ScoredColumns {
    pair: [u32; 2],
    score: f64,
    /// A description of how the two column names compare.
    names: &'static str,
    evidence: ColumnEvidence,
    /// Whether the sample can show that the columns differ.
    may_be_refuted: bool,
}

impl<'c> ColumnScores<'c> {
    pub(crate) fn of(comparer: &'c RowComparer, sampled: SampledColumns) -> Self {
        let mut candidates = BTreeMap::<_, (ColumnEvidence, bool)>::new();
        for (pair, evidence) in &sampled.evidence {
            let (all, may_be_refuted) = candidates.entry(pair.columns()).or_default();
            all.absorb(evidence);
            *may_be_refuted |= sampled.can_refute(*pair);
        }
        for pair in named_alike(comparer) {
            candidates.entry(pair).or_default();
        }
        candidates.retain(|[one, other], _| one != other);
        let scored = candidates
            .into_iter()
            .map(|(pair, (evidence, may_be_refuted))| {
                let words = pair.map(|it| &*comparer.column_names[it as usize]);
                let names = names::compare(&comparer.table.vocabulary, words);
                let implied =
                    IMPLIED_NAME_SIMILARITY * f32::from(may_both_name_rows(comparer, pair));
                let log_odds = evidence.log_odds(names.similarity().max(implied));
                let scored = ScoredColumns {
                    pair,
                    score: hundredths(chance(log_odds)),
                    names: names.reason(),
                    evidence,
                    may_be_refuted,
                };
                ([evidence.agreement(), log_odds], scored)
            });
        let mut scored = Vec::from_iter(scored);
        // Values that agree about equally well leave the choice to the names.
        let rank = |[agreement, _]: &[f32; 2]| (agreement * 50.0).round();
        scored.sort_by(|(a, _), (b, _)| rank(b).total_cmp(&rank(a)).then(b[1].total_cmp(&a[1])));
        Self {
            comparer,
            sampled,
            scored: scored.into_iter().map(|(_, it)| it).collect(),
        }
    }

    /// Proposes aliases between the columns of a table whose sources share columns by name. Also
    /// returns the layout by which its rows are compared.
    pub(crate) fn align(&self, terms: &MatchTerms) -> (Vec<ProposedAlias>, ColumnLayout) {
        let table = &self.comparer.table;
        let name = |column: u32| table.column_name(column);
        let is_refused = |pair: [u32; 2]| terms.columns.are_different(pair.map(name));
        let mut groups = self.single_columns();
        let mut proposals = Vec::new();
        let mut join = |groups: &mut NameGroups<'_>, it: &ScoredColumns| {
            if groups.share_a_source(it.pair) || groups.pairs_across(it.pair).any(is_refused) {
                return;
            }
            let [from, to] = groups.join(it.pair).map(|it| name(it).to_owned());
            proposals.extend((it.score >= terms.score_min).then(|| ProposedAlias {
                from,
                to,
                score: it.score,
                reason: format!("{}; {}", it.names, it.evidence.reason()),
            }));
        };
        let (likely, unlikely): (Vec<_>, Vec<_>) =
            (self.scored.iter()).partition(|it| it.score >= JOINED_SCORE);
        likely.into_iter().for_each(|it| join(&mut groups, it));
        let layout = self.layout(groups.preferred());
        unlikely.into_iter().for_each(|it| join(&mut groups, it));
        proposals.sort_by(|a, b| b.score.total_cmp(&a.score));
        (proposals, layout)
    }

    /// Groups equivalent columns, in a table where each column belongs to one source. Returns the
    /// group of each column.
    pub(crate) fn groups(&self) -> Vec<u32> {
        let mut groups = self.single_columns();
        for it in self.scored.iter().filter(|it| self.are_one_column(it)) {
            if !groups.share_a_source(it.pair) {
                groups.join(it.pair);
            }
        }
        groups.preferred().to_vec()
    }

    /// Lists the members of [`Self::groups`], and compares them in the rows that are `twins`.
    pub(crate) fn source_columns(
        &self,
        scores: &RowScores<'_>,
        twins: &[[u32; 2]],
    ) -> Vec<Vec<SourceColumn>> {
        let table = &self.comparer.table;
        let source =
            |column: u32| &table.sources[table.columns[column as usize].sources.first() as usize];
        let groups = self.groups();
        let alike = self.scored.iter().filter_map(|it| {
            let [one, other] = it.pair.map(|it| groups[it as usize]);
            let likeness = it.evidence.written_likeness().filter(|_| one == other);
            Some((likeness?, it.pair))
        });
        let mut alike = Vec::from_iter(alike);
        alike.sort_by(|one, other| other.0.total_cmp(&one.0));
        let mut grouped = BTreeMap::<_, Vec<_>>::new();
        for (group, column) in groups.iter().zip(0..) {
            let pairs = alike.iter().filter(|(_, pair)| pair.contains(&column));
            let alike = pairs.flat_map(|(_, pair)| *pair).filter(|it| *it != column);
            let others = groups.iter().zip(0..);
            let others = others.filter(|(it, other)| *it == group && *other != column);
            let differences = others.map(|(_, other)| {
                let pairs = Vec::from_iter(differences(self.comparer, twins, [column, other]));
                let sources = [column, other].map(|it| table.columns[it as usize].sources.first());
                ColumnDifference {
                    source: source(other).clone(),
                    compared: pairs.len() as u64,
                    differing: pairs.iter().filter(|differs| **differs).count() as u64,
                    is_look_up: scores.is_look_up(sources),
                }
            });
            grouped.entry(group).or_default().push(SourceColumn {
                differences: differences.filter(|it| it.compared > 0).collect(),
                source: source(column).clone(),
                name: table.column_name(column).to_owned(),
                alike: alike.map(source).cloned().collect(),
            });
        }
        grouped.into_values().collect()
    }

    /// Lays out the groups for comparing rows, without the columns in which sources have their own
    /// ids.
    ///
    /// Sources that number their rows have equal numbers by chance. So such a column is compared
    /// only if matching rows have equal values in it, or if its name says whose ids it holds and
    /// the two sources have no other column in common.
    pub(crate) fn layout(&self, groups: &[u32]) -> ColumnLayout {
        let profiles = &self.comparer.profiles;
        let mut members = BTreeMap::<_, Vec<_>>::new();
        for (group, column) in groups.iter().zip(0..) {
            let all = members.entry(group).or_default();
            all.extend((profiles.of_column(column)).map(|(source, it)| ([column, source], it)));
        }
        let mut shared = BTreeMap::<_, Vec<_>>::new();
        for all in members.values() {
            for (at, (one, profile)) in all.iter().enumerate() {
                for (other, other_profile) in &all[at..] {
                    let pair = ColumnPair([*one, *other]);
                    let of_sources = shared.entry(pair.sources()).or_default();
                    of_sources.push((pair, [*profile, *other_profile]));
                }
            }
        }
        let mut own_ids = BTreeSet::new();
        for columns in shared.values() {
            let has_others = (columns.iter()).any(|(_, it)| it.iter().all(|it| !it.may_be_own_ids));
            for (pair, profiles) in columns {
                let evidence = self.sampled.evidence.get(pair);
                let is_named = !profiles.iter().all(|it| it.has_bare_id_name);
                let is_shared = evidence.and_then(ColumnEvidence::are_mostly_equal);
                let is_shared = is_shared == Some(true) || !has_others && is_named;
                if profiles.iter().any(|it| it.may_be_own_ids) && !is_shared {
                    own_ids.insert(*pair);
                }
            }
        }
        ColumnLayout::new(groups.to_vec(), own_ids, profiles)
    }

    fn are_one_column(&self, columns: &ScoredColumns) -> bool {
        let ScoredColumns { pair, evidence, .. } = columns;
        let [one, other] = pair.map(|it| self.comparer.table.column_name(it));
        let profiles = pair.map(|it| self.comparer.profiles.of_column(it).next());
        let profiles = Vec::from_iter(profiles.into_iter().flatten().map(|(_, it)| it));
        let have_one_type =
            (profiles.windows(2)).all(|it| it[0].has_numbers() == it[1].has_numbers());
        // Sources that each number their sorted rows get similar ids, which are still unrelated.
        if profiles.iter().any(|it| it.may_be_own_ids) && evidence.are_mostly_equal() == Some(false)
        {
            return false;
        }
        let is_one_axis = [HeaderMeaning::Latitude, HeaderMeaning::Longitude]
            .iter()
            .any(|axis| profiles.len() == 2 && profiles.iter().all(|it| it.meaning == *axis));
        let score_min = match one == other || is_one_axis {
            true if have_one_type && !columns.may_be_refuted => return true,
            true => JOINED_SCORE,
            false => RENAMED_SCORE,
        };
        (columns.score >= score_min || evidence.has_equal_values())
            && !evidence.has_unrelated_values()
    }

    fn single_columns(&self) -> NameGroups<'c> {
        let columns = self.comparer.table.columns.iter();
        NameGroups::new(columns.map(|it| (it.name.as_str(), &it.sources)))
    }
}

/// Whether two columns have a text for each row, and one of them is just called `name`.
fn may_both_name_rows(comparer: &RowComparer, pair: [u32; 2]) -> bool {
    let profiles = || pair.iter().flat_map(|it| comparer.profiles.of_column(*it));
    profiles().all(|(_, it)| it.has_unique_texts())
        && profiles().any(|(_, it)| it.meaning == HeaderMeaning::FullName)
}

/// Finds the pairs of columns whose names share a rare part, lower index first.
fn named_alike(comparer: &RowComparer) -> Vec<[u32; 2]> {
    let mut blocks = BTreeMap::<_, Vec<u32>>::new();
    for (words, column) in comparer.column_names.iter().zip(0..) {
        for key in names::blocking_keys(&comparer.table.vocabulary, words) {
            blocks.entry(key).or_default().push(column);
        }
    }
    // This abbreviation shares no blocking key with `lon` and `longitude`.
    let abbreviated = blocks.get("lng").cloned().unwrap_or_default();
    let longitudes = blocks.entry("lon".to_owned()).or_default();
    longitudes.extend(abbreviated);
    longitudes.sort_unstable();
    let mut pairs = Vec::new();
    for block in blocks.values().filter(|it| it.len() <= BLOCK_MAX) {
        for (place, other) in block.iter().enumerate() {
            pairs.extend(block[..place].iter().map(|one| [*one, *other]));
        }
    }
    pairs
}
