//! The weight of a similarity: how much likelier it is in a match than in a row's closest
//! non-match.
//!
//! This is Fellegi and Sunter's model, with six levels of agreement between which it interpolates.
//! The shares of the levels start from a prior for the kind of the column.

use crate::kinds::ColumnKind;

/// The similarities of the levels, from unrelated to equal.
const LEVELS: [f32; 6] = [0.0, 0.3, 0.55, 0.75, 0.9, 1.0];
/// The first level at which values are more alike than not.
const ALIKE: usize = 2;
const EQUAL: usize = LEVELS.len() - 1;
/// The prior shares count as much as this many observed pairs.
const PRIOR_PAIRS: f32 = 12.0;
/// With this many equal matches, one that differs is taken for a namesake. In a small table, that
/// pair would otherwise disprove the very key that forbids it.
const EQUAL_MATCHES_MIN: f32 = 4.0;
/// Non-matches are taken to be alike at most this many times as often as the prior says.
const ALIKE_OTHERS_FACTOR_MAX: f32 = 2.0;
/// At each level, this many best candidates for each runner-up may be non-matches.
const BEST_PER_RUNNER_UP_MAX: f32 = 2.0;
/// The share of a column's repeated values that a row has in common with its closest non-match.
const REPEATS_SHARED: f32 = 0.7;
/// How much the strongest evidence in one direction counts, how much the second, and so on.
const DISCOUNTS: [f32; 8] = [1.0, 0.62, 0.46, 0.38, 0.32, 0.28, 0.25, 0.2];
/// The factor for evidence against a pair. The weights describe a row's closest non-match, and
/// there are many more non-matches that are less alike.
const AGAINST_FACTOR: f32 = 1.6;

/// A number for each level of agreement.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct LevelShares([f32; LEVELS.len()]);

/// How the similarities of one feature are spread over the levels.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct LevelCounts {
    pub(crate) matches: LevelShares,
    pub(crate) others: LevelShares,
}

/// The shares of the levels that a feature is expected to have.
#[derive(Clone, Copy, Debug)]
pub(crate) struct FeaturePrior {
    matches: LevelShares,
    others: LevelShares,
    /// The least share of non-matches with equal values.
    equal_share_min: f32,
}

/// The log-likelihood ratios of one feature.
#[derive(Clone, Copy, Debug)]
pub(crate) struct FeatureWeight {
    log_ratios: LevelShares,
    /// The share of matches in which the values are equal, allowing for one namesake.
    pub(crate) equal_share: f32,
}

impl FeaturePrior {
    /// The prior for a column in which this share of the values is repeated.
    pub(crate) fn of_column(kind: ColumnKind, repeats: f32) -> Self {
        let of_numbers = [0.3, 0.35, 0.22, 0.08, 0.03, 0.02];
        let (matches, others) = match kind {
            ColumnKind::Code => (
                [0.01, 0.002, 0.01, 0.002, 0.002, 0.974],
                [0.92, 0.01, 0.06, 0.003, 0.002, 0.005],
            ),
            ColumnKind::Coordinate => ([0.003, 0.007, 0.04, 0.25, 0.4, 0.3], of_numbers),
            ColumnKind::Measure => ([0.1, 0.15, 0.15, 0.15, 0.15, 0.3], of_numbers),
            ColumnKind::Category => (
                [0.03, 0.02, 0.02, 0.04, 0.09, 0.8],
                [0.6, 0.2, 0.1, 0.05, 0.03, 0.02],
            ),
            ColumnKind::Name => (
                [0.015, 0.03, 0.06, 0.125, 0.25, 0.52],
                [0.4, 0.35, 0.17, 0.055, 0.015, 0.01],
            ),
            ColumnKind::Title => (
                [0.015, 0.1, 0.3, 0.32, 0.145, 0.12],
                [0.3, 0.4, 0.22, 0.06, 0.015, 0.005],
            ),
            ColumnKind::Prose => (
                [0.1, 0.18, 0.24, 0.2, 0.13, 0.15],
                [0.33, 0.4, 0.19, 0.055, 0.015, 0.01],
            ),
        };
        let shared = REPEATS_SHARED * repeats;
        let mut others = others.map(|it: f32| it * (1.0 - shared));
        others[EQUAL] += shared;
        Self {
            matches: LevelShares(matches),
            others: LevelShares(others),
            equal_share_min: shared / 4.0,
        }
    }

    /// The prior for the numbers within two texts that are not equal.
    pub(crate) fn of_numbers_in_text() -> Self {
        Self {
            matches: LevelShares([0.05, 0.03, 0.07, 0.1, 0.1, 0.65]),
            others: LevelShares([0.55, 0.15, 0.11, 0.05, 0.02, 0.12]),
            equal_share_min: 0.0,
        }
    }

    /// Computes the weights from this prior and the observed counts.
    pub(crate) fn fitted(&self, observed: &LevelCounts) -> FeatureWeight {
        let matches = self.matches.updated(observed.matches);
        let mut others = self.others.updated(observed.others);
        // Otherwise unrecognised matches would teach that agreement means nothing.
        for (share, prior) in others.0.iter_mut().zip(self.others.0).skip(ALIKE) {
            *share = share.min(ALIKE_OTHERS_FACTOR_MAX * prior);
        }
        // Duplicates are not counted as non-matches, so only the prior knows of repeated values.
        others.0[EQUAL] = others.0[EQUAL].max(self.equal_share_min);
        // Pool adjacent levels until a higher similarity never weighs less.
        let mut pools = Vec::<([f32; 2], usize)>::new();
        for (of_matches, of_others) in matches.0.into_iter().zip(others.0) {
            let (mut pool, mut levels) = ([of_matches, of_others], 1);
            while let Some((below, more)) =
                pools.pop_if(|(it, _)| it[0] * pool[1] > pool[0] * it[1])
            {
                pool = [pool[0] + below[0], pool[1] + below[1]];
                levels += more;
            }
            pools.push((pool, levels));
        }
        let mut log_ratios = LevelShares::default();
        let ratios = pools.into_iter();
        let ratios = ratios.flat_map(|([a, b], levels)| std::iter::repeat_n(a / b, levels));
        for (log_ratio, ratio) in log_ratios.0.iter_mut().zip(ratios) {
            *log_ratio = ratio.ln();
        }
        let namesakes = f32::from(observed.matches.0[EQUAL] >= EQUAL_MATCHES_MIN);
        let all = observed.matches.0.iter().sum::<f32>() + PRIOR_PAIRS;
        FeatureWeight {
            log_ratios,
            equal_share: (matches.0[EQUAL] * all / (all - namesakes)).min(1.0),
        }
    }
}

impl LevelShares {
    /// Counts a similarity `weight` times, shared between the two nearest levels.
    pub(crate) fn add(&mut self, similarity: f32, weight: f32) {
        let (lower, towards_upper) = between_levels(similarity);
        self.0[lower] += weight * (1.0 - towards_upper);
        self.0[lower + 1] += weight * towards_upper;
    }

    /// Adds the counts of rows' best candidates that seem to be no matches, as far as the counts of
    /// the runners-up bear them out. A level that only best candidates reach is one of matches.
    pub(crate) fn add_like(&mut self, best: Self, runners_up: Self) {
        for ((count, best), runners_up) in self.0.iter_mut().zip(best.0).zip(runners_up.0) {
            *count += best.min(BEST_PER_RUNNER_UP_MAX * (runners_up + 1.0));
        }
    }

    /// The shares that follow from these prior shares and the observed counts.
    fn updated(self, observed: Self) -> Self {
        let all = observed.0.iter().sum::<f32>() + PRIOR_PAIRS;
        let share = |level: usize| (observed.0[level] + PRIOR_PAIRS * self.0[level]) / all;
        Self(std::array::from_fn(share))
    }
}

impl FeatureWeight {
    pub(crate) fn log_ratio(&self, similarity: f32) -> f32 {
        let (lower, towards_upper) = between_levels(similarity);
        let [below, above] = [lower, lower + 1].map(|it| self.log_ratios.0[it]);
        below + towards_upper * (above - below)
    }
}

/// Adds up log-likelihood ratios, which are sorted in descending order.
///
/// Columns are not independent: neighbours share street, postcode and area code. So each further
/// piece of evidence in one direction counts less than the one before.
pub(crate) fn combined(sorted: impl DoubleEndedIterator<Item = f32> + Clone) -> f32 {
    let discounted = |(place, it): (usize, f32)| it * DISCOUNTS[place.min(DISCOUNTS.len() - 1)];
    let in_favour = sorted.clone().take_while(|it| *it > 0.0);
    let against = sorted.rev().take_while(|it| *it < 0.0);
    let in_favour: f32 = in_favour.enumerate().map(discounted).sum();
    let sum = in_favour + against.enumerate().map(discounted).sum::<f32>();
    sum.min(AGAINST_FACTOR * sum)
}

pub(crate) fn chance(log_odds: f32) -> f32 {
    1.0 / (1.0 + (-log_odds).exp())
}

/// The level at or below a similarity, and how far the similarity lies towards the next one.
fn between_levels(similarity: f32) -> (usize, f32) {
    let lower = LEVELS[1..EQUAL].partition_point(|it| *it <= similarity);
    let [below, above] = [lower, lower + 1].map(|it| LEVELS[it]);
    (lower, (similarity - below) / (above - below))
}
