//! What speaks for each value of a question.

use super::{ObservedQuestion, ReliabilityModel, VoiceTestimony};
use crate::lens::{Millionths, TRUST_AT_START, WHOLE};

/// The evidence on one question.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WeighedValues {
    /// For each value. The greatest wins, and equal ones tie.
    pub supports: Vec<Millionths>,
    /// For each testimony: confidence times reliability.
    pub weights: Vec<Millionths>,
    /// The best value's part of all support.
    pub share: Millionths,
    /// How likely the best value is true, where gold has calibrated that.
    pub probability: Option<Millionths>,
}

/// Weighs the values of a question. Its gold and its subject play no part.
pub fn weigh(model: Option<&ReliabilityModel>, question: &ObservedQuestion<'_>) -> WeighedValues {
    let weight = |testimony: &VoiceTestimony| {
        let record = model.and_then(|model| model.record(&testimony.author, question.predicate));
        let unlearned = testimony.trust * WHOLE / TRUST_AT_START;
        let reliability = record.map_or(unlearned, |record| record.weight);
        testimony.confidence.saturating_mul(reliability) / WHOLE
    };
    let weights: Vec<_> = question.testimonies.iter().map(weight).collect();
    let mut supports = vec![0; question.values.len()];
    for (testimony, weight) in question.testimonies.iter().zip(&weights) {
        if let Some(support) = supports.get_mut(testimony.value) {
            *support += weight;
        }
    }
    let best = supports.iter().copied().max().unwrap_or(0);
    WeighedValues {
        share: best.saturating_mul(WHOLE) / supports.iter().sum::<u64>().max(1),
        supports,
        weights,
        probability: None,
    }
}

/// Whether a value of a list stands beside the best one, by the sums of their weights.
pub fn stands(value: Millionths, best: Millionths) -> bool {
    value.saturating_mul(3) > best
}
