//! Computes each pair's match probability, given that a row matches at most one row in each other
//! source.
//!
//! Belief propagation over the candidates: Williams and Lau, IEEE Transactions on Aerospace and
//! Electronic Systems 50(4), 2014.

const ROUNDS: usize = 12;
/// Log-odds above this are compressed, or rounding errors would decide between competing pairs.
const LOG_ODDS_PLAIN: f32 = 15.0;

/// Tracks which candidate pairs of two sources compete: those that share a row.
pub(crate) struct RivalPlaces {
    /// The places of each pair's two rows, among the distinct rows of their side.
    pub(crate) of_pairs: Vec<[u32; 2]>,
    /// The number of distinct rows on each side.
    pub(crate) counts: [usize; 2],
}

impl RivalPlaces {
    pub(crate) fn new(pairs: &[[u32; 2]]) -> Self {
        let sides = [0, 1].map(|side| {
            let mut rows = Vec::from_iter(pairs.iter().map(|it| it[side]));
            rows.sort_unstable();
            rows.dedup();
            rows
        });
        let place = |rows: &[u32; 2], side: usize| {
            sides[side].partition_point(|it| *it < rows[side]) as u32
        };
        Self {
            of_pairs: pairs
                .iter()
                .map(|it| [place(it, 0), place(it, 1)])
                .collect(),
            counts: sides.map(|it| it.len()),
        }
    }

    /// Returns by how much each pair's log-odds fall because other pairs compete for its rows.
    /// `is_exclusive` says for each side whether its rows match at most one row.
    pub(crate) fn handicaps(&self, log_odds: &[f32], is_exclusive: [bool; 2]) -> Vec<f32> {
        let odds = Vec::from_iter(log_odds.iter().map(|it| f64::from(flattened(*it)).exp()));
        // For each row of a pair: the probability that none of its other pairs takes it.
        let mut free = vec![[1.0_f64; 2]; odds.len()];
        let sides = (0..2 * ROUNDS).map(|it| it % 2);
        for side in sides.filter(|it| is_exclusive[*it]) {
            let mut claims = vec![0.0; self.counts[side]];
            for ((places, odds), free) in self.of_pairs.iter().zip(&odds).zip(&free) {
                claims[places[side] as usize] += odds * free[1 - side];
            }
            for ((places, odds), free) in self.of_pairs.iter().zip(&odds).zip(&mut free) {
                let rivals = claims[places[side] as usize] - odds * free[1 - side];
                free[side] = 1.0 / (1.0 + rivals.max(0.0));
            }
        }
        let handicap =
            |([a, b], own): ([f64; 2], &f32)| own - flattened(*own) - (a * b).ln() as f32;
        free.into_iter().zip(log_odds).map(handicap).collect()
    }

    /// The indexes of the two pairs with the highest scores, for each row of a side.
    pub(crate) fn two_best(&self, side: usize, scores: &[f32]) -> Vec<[Option<usize>; 2]> {
        let score = |pair: Option<usize>| pair.map(|it| scores[it]);
        let mut two_best = vec![[None; 2]; self.counts[side]];
        for (pair, places) in self.of_pairs.iter().enumerate() {
            let [first, second] = &mut two_best[places[side] as usize];
            if score(Some(pair)) > score(*first) {
                *second = first.replace(pair);
            } else if score(Some(pair)) > score(*second) {
                *second = Some(pair);
            }
        }
        two_best
    }

    /// Returns, for each pair, the index of the pair with the highest score among those that
    /// compete with it on an exclusive side.
    pub(crate) fn best_rivals(
        &self,
        scores: &[f32],
        is_exclusive: [bool; 2],
    ) -> Vec<Option<usize>> {
        let two_best = [0, 1].map(|side| self.two_best(side, scores));
        let best_rival = |(pair, places): (usize, &[u32; 2])| {
            let sides = (0..2).filter(|it| is_exclusive[*it]);
            let near = sides.flat_map(|side| two_best[side][places[side] as usize]);
            let rivals = near.flatten().filter(|it| *it != pair);
            rivals.max_by(|a, b| scores[*a].total_cmp(&scores[*b]))
        };
        self.of_pairs.iter().enumerate().map(best_rival).collect()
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
