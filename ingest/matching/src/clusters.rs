//! Joins pairs of rows, the likeliest first, without chaining different things together.

use crate::fit::ScoredPair;
use crate::groups::NameGroups;
use crate::reasons::pair_reason;
use crate::scores::RowScores;
use crate::weights::chance;
use crate::{MatchTerms, ProposedAlias, hundredths};
use std::cmp::Reverse;
use std::collections::BinaryHeap;

/// Maximum rows that are proposed as one entity.
const GROUP_ROWS_MAX: usize = 64;
/// Log-odds bonus for two rows that are linked through a third.
const LINK_LOG_ODDS: f32 = 4.0;
/// A pair's match probability is lowered if joining it would also link dissimilar rows. It keeps at
/// least this share, so that a person still reviews the pair.
const LINKED_SHARE_MIN: f32 = 0.25;

/// Joins the pairs of sources that have one row for each thing.
pub(crate) fn join(scores: &RowScores<'_>, terms: &MatchTerms) -> Vec<ProposedAlias> {
    let comparer = scores.comparer;
    let fits = scores
        .fits
        .values()
        .filter(|it| it.repeating_source.is_none());
    let mut pairs = Vec::from_iter(fits.flat_map(|it| &it.pairs));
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
        let pair = pairs[place];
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
        let linked = linked
            .filter_map(|rows| Some(chance(scores.evidence(rows, pair.rows)? + LINK_LOG_ODDS)));
        // An objection has made its pair doubtful already. Lowered twice, nobody would review it.
        let share_min = pair.objection.map_or(LINKED_SHARE_MIN, |_| 1.0);
        let chance = linked
            .fold(pair.chance, f32::min)
            .max(share_min * pair.chance);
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
            reason: pair_reason(scores, pair, [from, to]),
        });
    }
    sorted(proposals)
}

/// Finds, for each row of a source that has several rows for one thing, the other source's row of
/// that thing. That row is the proposal's `from`.
pub(crate) fn look_up(scores: &RowScores<'_>, terms: &MatchTerms) -> Vec<ProposedAlias> {
    let table = &scores.comparer.table;
    let mut proposals = Vec::new();
    for fit in scores.fits.values() {
        let Some(repeating) = fit.repeating_source else {
            continue;
        };
        let oriented = |pair: &ScoredPair| {
            let mut rows = pair.rows;
            rows.sort_by_key(|row| table.source_of(*row) == repeating);
            rows
        };
        let likely = fit.pairs.iter();
        let mut likely =
            Vec::from_iter(likely.filter(|it| hundredths(it.chance) >= terms.score_min));
        likely.sort_by_key(|it| (oriented(it)[1], Reverse(it.chance.to_bits())));
        likely.dedup_by_key(|it| oriented(it)[1]);
        proposals.extend(likely.into_iter().map(|pair| {
            let [from, to] = oriented(pair).map(|it| table.rows[it as usize].subject.clone());
            ProposedAlias {
                from,
                to,
                score: hundredths(pair.chance),
                reason: pair_reason(scores, pair, oriented(pair)),
            }
        }));
    }
    sorted(proposals)
}

fn sorted(mut proposals: Vec<ProposedAlias>) -> Vec<ProposedAlias> {
    proposals.sort_by(|a, b| (b.score.total_cmp(&a.score)).then_with(|| a.from.cmp(&b.from)));
    proposals
}
