//! Sorts the candidates by their two sources, since each two sources have their own overlap and
//! their own ways to differ.

use crate::MatchTerms;
use crate::assignment::RivalPlaces;
use crate::candidates::CandidatePair;
use crate::comparison::RowComparer;
use crate::keys::keyed_pairs;
use std::collections::BTreeMap;

/// Minimum lead in similarity over all competing pairs for a match to count as sure.
const SURE_LEAD: f32 = 0.1;
/// Minimum similarity for a match to count as sure.
const SURE_SIMILARITY: f32 = 0.35;

/// The candidate pairs of two sources, or of one source with itself.
pub(crate) struct SourcePair {
    /// The two sources, the one with fewer rows first.
    pub(crate) sources: [u32; 2],
    /// The number of rows of each source that the other does not have.
    pub(crate) sizes: [f32; 2],
    /// The number of subjects that both sources have. They are known matches.
    pub(crate) shared: f32,
    /// The rows of each pair, in the order of `sources`.
    pub(crate) pairs: Vec<[u32; 2]>,
    pub(crate) rivals: RivalPlaces,
    /// The pairs that seem to match, whatever their columns are called: they share a rare value, or
    /// are clearly the most similar.
    pub(crate) likely: Vec<[u32; 2]>,
}

/// A candidate pair, with what speaks for it before any column is compared.
#[derive(Clone, Copy, Default)]
struct PairHints {
    similarity: f32,
    shares_rare_value: bool,
}

/// Adds the rows with equal keys to the candidates, and leaves out the pairs that are refused.
pub(crate) fn by_sources(
    comparer: &RowComparer,
    candidates: &[CandidatePair],
    terms: &MatchTerms,
) -> Vec<SourcePair> {
    let table = &comparer.table;
    let sizes = table.source_sizes();
    let subject = |row: u32| table.rows[row as usize].subject.as_str();
    let similar = candidates.iter().map(|it| (it.rows, it.similarity, false));
    let keyed = keyed_pairs(comparer).into_iter();
    let mut all = BTreeMap::<_, Vec<_>>::new();
    for (mut rows, similarity, shares_rare_value) in
        similar.chain(keyed.map(|it| (it.rows, 0.0, !it.may_be_chance)))
    {
        if !terms.rows.are_different(rows.map(subject)) {
            let source = |row: &u32| table.source_of(*row);
            rows.sort_by_key(|row| (sizes[source(row) as usize], source(row)));
            let hints = PairHints {
                similarity,
                shares_rare_value,
            };
            let of_sources = all.entry(rows.each_ref().map(source)).or_default();
            of_sources.push((rows, hints));
        }
    }
    let several = Vec::from_iter(table.rows_of_several_sources());
    let source_pair = |(sources, mut pairs): ([u32; 2], Vec<([u32; 2], PairHints)>)| {
        pairs.sort_by_key(|(rows, _)| *rows);
        pairs.dedup_by(|(rows, later), (kept_rows, kept)| {
            kept.shares_rare_value |= rows == kept_rows && later.shares_rare_value;
            rows == kept_rows
        });
        let (pairs, hints): (Vec<_>, Vec<_>) = pairs.into_iter().unzip();
        let rivals = RivalPlaces::new(&pairs);
        let shared = several.iter().map(|it| &table.rows[*it as usize].sources);
        let shared = shared.filter(|it| {
            sources[0] != sources[1] && sources.iter().all(|source| it.contains(*source))
        });
        let counted_under = |source| shared.clone().filter(|it| it.first() == source).count();
        SourcePair {
            sources,
            sizes: sources.map(|it| (sizes[it as usize] as usize - counted_under(it)) as f32),
            shared: shared.count() as f32,
            likely: likely(&pairs, &hints, &rivals),
            pairs,
            rivals,
        }
    };
    all.into_iter().map(source_pair).collect()
}

fn likely(pairs: &[[u32; 2]], hints: &[PairHints], rivals: &RivalPlaces) -> Vec<[u32; 2]> {
    let similarities = Vec::from_iter(hints.iter().map(|it| it.similarity));
    let rivals = rivals.best_rivals(&similarities, [true; 2]);
    let likely = pairs.iter().zip(hints).zip(rivals);
    let likely = likely.filter(|((_, hints), rival)| {
        let to_beat = rival.map_or(0.0, |it| similarities[it] + SURE_LEAD);
        hints.shares_rare_value || hints.similarity >= SURE_SIMILARITY.max(to_beat)
    });
    likely.map(|((rows, _), _)| *rows).collect()
}
