//! Computes each pair's match probability, given that a row matches at most one row in each other
//! source.
//!
//! Belief propagation over the candidates: Williams and Lau, IEEE Transactions on Aerospace and
//! Electronic Systems 50(4), 2014.

use crate::MatchTerms;
use crate::candidates::CandidatePair;
use crate::clusters::ScoredPair;
use crate::table::FinishedTable;
use std::collections::BTreeMap;

const ROUNDS: usize = 20;
/// Log-odds above this are compressed, or rounding errors would decide between competing pairs.
const LOG_ODDS_PLAIN: f32 = 15.0;
/// Minimum lead in similarity over all competing pairs for a match to count as sure.
const SURE_LEAD: f32 = 0.1;
/// Minimum similarity for a match to count as sure.
const SURE_SIMILARITY: f32 = 0.35;
/// Log-odds penalty if a row may have any number of matches, since no competing pair then lowers a
/// weak pair's probability.
const UNRIVALLED_LOG_ODDS: f32 = 4.0;
/// The explanation of a match mentions a competing pair that has at least this share of the match's
/// probability.
const NAMED_RIVAL_SHARE: f32 = 0.2;

/// Tracks which candidate pairs compete. Each pair takes two slots, one per (row, other row's
/// source); pairs that share a slot are rivals.
pub(crate) struct RivalPlaces {
    of_pairs: Vec<[u32; 2]>,
    count: usize,
    /// Whether a row can match at most one row in each source.
    are_exclusive: bool,
}

impl RivalPlaces {
    pub(crate) fn new(table: &FinishedTable, pairs: &[CandidatePair], terms: &MatchTerms) -> Self {
        let mut numbers = BTreeMap::new();
        let mut place = |row: u32, twin: u32| {
            let next = u32::try_from(numbers.len()).unwrap_or(u32::MAX);
            let source = table.rows[twin as usize].sources.first();
            *numbers.entry((row, source)).or_insert(next)
        };
        let places = pairs.iter().map(|it| it.rows);
        let of_pairs = places.map(|[a, b]| [place(a, b), place(b, a)]).collect();
        Self {
            of_pairs,
            count: numbers.len(),
            are_exclusive: !terms.within_sources,
        }
    }

    /// Converts each pair's independent log-odds to a match probability that accounts for competing
    /// pairs.
    pub(crate) fn chances(&self, log_odds: impl Iterator<Item = f32>) -> Vec<f32> {
        let handicap = if self.are_exclusive {
            0.0
        } else {
            UNRIVALLED_LOG_ODDS
        };
        let odds = log_odds.map(|it| f64::from(flattened(it - handicap)).exp());
        let odds = Vec::from_iter(odds);
        // For each row of a pair: the probability that none of its other pairs takes it.
        let mut free = vec![[1.0_f64; 2]; odds.len()];
        for _ in (0..ROUNDS).filter(|_| self.are_exclusive) {
            let mut claims = vec![0.0; self.count];
            for ((places, odds), free) in self.of_pairs.iter().zip(&odds).zip(&free) {
                claims[places[0] as usize] += odds * free[1];
                claims[places[1] as usize] += odds * free[0];
            }
            for ((places, odds), free) in self.of_pairs.iter().zip(&odds).zip(&mut free) {
                let rivals = |side: usize| claims[places[side] as usize] - odds * free[1 - side];
                *free = [0, 1].map(|side| 1.0 / (1.0 + rivals(side).max(0.0)));
            }
        }
        let odds = odds.iter().zip(free).map(|(odds, [a, b])| odds * a * b);
        odds.map(|odds| (odds / (1.0 + odds)) as f32).collect()
    }

    /// Returns the pairs that clearly match on their whole text, regardless of column names.
    pub(crate) fn sure_pairs(&self, pairs: &[CandidatePair]) -> Vec<[u32; 2]> {
        let similarity = Vec::from_iter(pairs.iter().map(|it| it.similarity));
        let sure = (pairs.iter().zip(self.best_rivals(&similarity))).filter(|(pair, rival)| {
            let to_beat = rival.map_or(0.0, |it| similarity[it] + SURE_LEAD);
            pair.similarity >= SURE_SIMILARITY.max(to_beat)
        });
        sure.map(|(pair, _)| pair.rows).collect()
    }

    pub(crate) fn scored(&self, pairs: &[CandidatePair], chances: &[f32]) -> Vec<ScoredPair> {
        let all = pairs.iter().zip(chances).zip(self.best_rivals(chances));
        let scored = all.map(|((&CandidatePair { rows, .. }, &chance), rival)| {
            let is_near = |it: &usize| chances[*it] >= NAMED_RIVAL_SHARE * chance;
            let rival = rival.filter(|it| self.are_exclusive && is_near(it));
            let rival =
                rival.and_then(|it| pairs[it].rows.into_iter().find(|it| !rows.contains(it)));
            ScoredPair {
                rows,
                chance,
                rival,
            }
        });
        scored.collect()
    }

    /// Yields, for each pair, the index of the competing pair with the highest score.
    fn best_rivals(&self, scores: &[f32]) -> impl Iterator<Item = Option<usize>> {
        let score = |pair: Option<usize>| pair.map(|it| scores[it]);
        let mut two_best = vec![[None; 2]; self.count];
        for (pair, places) in self.of_pairs.iter().enumerate() {
            for place in places {
                let [first, second] = &mut two_best[*place as usize];
                if score(Some(pair)) > score(*first) {
                    *second = first.replace(pair);
                } else if score(Some(pair)) > score(*second) {
                    *second = Some(pair);
                }
            }
        }
        self.of_pairs.iter().enumerate().map(move |(pair, places)| {
            let near = places
                .iter()
                .flat_map(|it| two_best[*it as usize])
                .flatten();
            (near.filter(|it| *it != pair)).max_by(|a, b| scores[*a].total_cmp(&scores[*b]))
        })
    }
}

/// Compresses high log-odds, preserving their order, so that the odds can be subtracted accurately
/// in `f64`.
fn flattened(log_odds: f32) -> f32 {
    match log_odds - LOG_ODDS_PLAIN {
        beyond @ 0.0.. => LOG_ODDS_PLAIN + 3.0 * (beyond / 3.0).ln_1p(),
        _ => log_odds,
    }
}
