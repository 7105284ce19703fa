//! Learns the weight of each similarity feature, without labels.
//!
//! Fellegi and Sunter's model, with a normal distribution of each similarity among matches and
//! among the other candidates, fitted by expectation-maximisation. It starts from fixed prior
//! weights, and a table with few matches stays near them.
//!
//! Unconstrained, the fit finds matches in any table: rows that agree on common values. So the
//! rarity of a column's values bounds its weight from both sides.

use crate::assignment::RivalPlaces;
use crate::comparison::{Feature, FeatureSimilarity};

const ROUNDS: usize = 5;
/// The prior weights count as much as this many observed pairs.
const PRIOR_PAIRS: f32 = 20.0;
/// Added to each variance, so that no single column decides alone.
const VARIANCE_MIN: f32 = 0.03;
/// The point between the mean similarity of non-matches (0) and of matches (1) that is no evidence
/// either way.
const NEUTRAL_PLACE: f32 = 0.45;
/// Lower bound on a feature's learned neutral point (the similarity that is no evidence for or
/// against a match), as a share of its prior.
const NEUTRAL_SHARE_MIN: f32 = 0.6;

/// The weight of each feature, indexed by [`Feature::place`].
pub(crate) struct FeatureWeights(Vec<FeatureWeight>);

#[derive(Clone, Copy)]
struct FeatureWeight {
    /// The difference in log-odds between a similarity of 0 and a similarity of 1.
    slope: f32,
    /// The similarity that is evidence neither for nor against a match.
    neutral: f32,
    /// How well the feature distinguishes one row from all others, from 0 to 1.
    rarity: f32,
}

#[derive(Clone, Copy, Default)]
struct SimilarityMoments {
    count: f64,
    sum: f64,
    squares: f64,
}

impl FeatureWeights {
    /// Fits the weights to the similarities of all candidates, given the rarity of each column.
    pub(crate) fn learn(
        rarities: &[f32],
        candidates: &[Box<[FeatureSimilarity]>],
        rivals: &RivalPlaces,
    ) -> Self {
        let prior = |feature| FeatureWeight::prior(feature, rarities);
        let priors = Vec::from_iter(Feature::all(rarities.len()).map(prior));
        let mut weights = Self(priors.clone());
        for _ in 0..ROUNDS {
            let mut moments = vec![[SimilarityMoments::default(); 2]; priors.len()];
            for (pair, chance) in candidates.iter().zip(weights.chances(candidates, rivals)) {
                for it in pair {
                    moments[it.feature.place()][usize::from(chance > 0.5)].add(it.similarity);
                }
            }
            let fitted = priors.iter().zip(moments);
            weights.0 = (fitted.map(|(prior, [others, twins])| prior.fit(twins, others))).collect();
        }
        weights
    }

    /// Returns the match probability of each candidate pair.
    pub(crate) fn chances(
        &self,
        candidates: &[Box<[FeatureSimilarity]>],
        rivals: &RivalPlaces,
    ) -> Vec<f32> {
        rivals.chances(candidates.iter().map(|pair| self.log_odds(pair)))
    }

    /// The log-odds that a pair matches, ignoring competing pairs.
    pub(crate) fn log_odds(&self, pair: &[FeatureSimilarity]) -> f32 {
        let part = |it: &FeatureSimilarity| {
            let weight = self.0[it.feature.place()];
            let log_odds = weight.slope * (it.similarity - weight.neutral);
            // In a column of common values, disagreement is strong evidence, but agreement is weak.
            log_odds.min(log_odds * weight.rarity.powi(2))
        };
        pair.iter().map(part).sum()
    }
}

pub(crate) fn chance(log_odds: f32) -> f32 {
    1.0 / (1.0 + (-log_odds).exp())
}

impl FeatureWeight {
    fn prior(feature: Feature, rarities: &[f32]) -> Self {
        let (slope, neutral, rarity) = match feature {
            Feature::WholeCosine => (6.0, 0.4, 1.0),
            Feature::WholeContainment => (2.0, 0.5, 1.0),
            Feature::Subject => (10.0, 0.5, 1.0),
            Feature::Column(it) | Feature::Series(it) => (4.0, 0.5, rarities[it as usize]),
            Feature::NumbersInColumn(it) => (6.0, 0.8, rarities[it as usize]),
        };
        Self {
            slope,
            neutral,
            rarity,
        }
    }

    fn fit(self, twins: SimilarityMoments, others: SimilarityMoments) -> Self {
        let pairs = twins.count.min(others.count) as f32;
        if pairs == 0.0 {
            return self;
        }
        let lead = (twins.mean() - others.mean()).max(0.0);
        let variance = twins.variance().midpoint(others.variance()) + VARIANCE_MIN;
        let trust = pairs / (pairs + PRIOR_PAIRS);
        let blend = |prior: f32, fitted: f32| prior + trust * (fitted - prior);
        Self {
            slope: blend(self.slope, lead / variance).max(self.rarity * self.slope),
            neutral: blend(self.neutral, others.mean() + NEUTRAL_PLACE * lead)
                .max(NEUTRAL_SHARE_MIN * self.neutral),
            ..self
        }
    }
}

impl SimilarityMoments {
    fn add(&mut self, similarity: f32) {
        self.count += 1.0;
        self.sum += f64::from(similarity);
        self.squares += f64::from(similarity).powi(2);
    }

    fn mean(self) -> f32 {
        (self.sum / self.count) as f32
    }

    fn variance(self) -> f32 {
        (self.squares / self.count) as f32 - self.mean().powi(2)
    }
}
