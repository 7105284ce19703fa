//! Joins pairs of rows, the likeliest first, without chaining different things together.

use crate::comparison::{Feature, RowComparer};
use crate::groups::NameGroups;
use crate::reasons::pair_reason;
use crate::weights::{FeatureWeights, chance};
use crate::{MatchTerms, ProposedAlias, hundredths};
use std::cmp::Reverse;
use std::collections::BinaryHeap;

/// Maximum rows that are proposed as one entity.
const GROUP_ROWS_MAX: usize = 64;
/// Log-odds bonus for two rows that are linked through a third.
const LINK_LOG_ODDS: f32 = 2.0;
/// A pair's match probability is lowered if joining it would also link dissimilar rows. It keeps at
/// least this share, so that a person still reviews the pair.
const LINKED_SHARE_MIN: f32 = 0.25;

/// A candidate pair with its match probability and its closest competitor.
pub(crate) struct ScoredPair {
    pub(crate) rows: [u32; 2],
    pub(crate) chance: f32,
    /// Another row that is nearly as likely to match one of the pair's rows.
    pub(crate) rival: Option<u32>,
}

pub(crate) fn join(
    comparer: &RowComparer,
    weights: &FeatureWeights,
    mut pairs: Vec<ScoredPair>,
    terms: &MatchTerms,
) -> Vec<ProposedAlias> {
    let rows = &comparer.table.rows;
    let subject = |row: u32| rows[row as usize].subject.as_str();
    let mut groups = NameGroups::new(rows.iter().map(|row| (&*row.subject, &row.sources)));
    pairs.retain(|pair| hundredths(pair.chance) >= terms.score_min);
    for known in comparer.table.joined_rows(&terms.rows.same) {
        groups.absorb(known);
    }
    // Positive floats sort in the same order as their bit patterns.
    let queued = |chance: f32, place: usize| (chance.to_bits(), Reverse(place));
    let mut queue = BinaryHeap::from_iter((0..pairs.len()).map(|at| queued(pairs[at].chance, at)));
    let mut proposals = Vec::new();
    while let Some((bits, Reverse(place))) = queue.pop() {
        let pair = &pairs[place];
        let size: usize = (pair.rows.iter().map(|row| groups.of(*row).members.len())).sum();
        let is_refused = |rows: [u32; 2]| terms.rows.are_different(rows.map(subject));
        if groups.are_joined(pair.rows)
            || (!terms.within_sources && groups.share_a_source(pair.rows))
            || size > GROUP_ROWS_MAX
            || groups.pairs_across(pair.rows).any(is_refused)
        {
            continue;
        }
        let linked = groups.pairs_across(pair.rows).filter(|it| *it != pair.rows);
        let linked = linked.filter(|rows| !terms.former_rows.joins(rows.map(subject)));
        let linked = linked.filter_map(|rows| linked_chance(comparer, weights, rows));
        let chance = linked
            .fold(pair.chance, f32::min)
            .max(LINKED_SHARE_MIN * pair.chance);
        let score = hundredths(chance);
        // Requeue the pair at its lower probability, so that no proposal depends on one with a
        // lower score.
        if chance.to_bits() < bits {
            queue.extend((score >= terms.score_min).then(|| queued(chance, place)));
            continue;
        }
        let [from, to] = groups.join(pair.rows);
        proposals.push(ProposedAlias {
            from: terms.rows.same.root(subject(from)).to_owned(),
            to: terms.rows.same.root(subject(to)).to_owned(),
            score,
            reason: pair_reason(comparer, pair, [from, to]),
        });
    }
    proposals.sort_by(|a, b| (b.score.total_cmp(&a.score)).then_with(|| a.from.cmp(&b.from)));
    proposals
}

/// The match probability of two indirectly linked rows; `None` if they have no name or column to
/// compare.
fn linked_chance(comparer: &RowComparer, weights: &FeatureWeights, rows: [u32; 2]) -> Option<f32> {
    let similarities = comparer.compare(rows);
    let mut features = similarities.iter().map(|it| it.feature);
    (features.any(|it| matches!(it, Feature::Subject | Feature::Column(_))))
        .then(|| chance(weights.log_odds(&similarities) + LINK_LOG_ODDS))
}
