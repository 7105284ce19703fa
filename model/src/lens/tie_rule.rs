//! A curator's rule for all predicates, which orders the claims that nothing else tells apart.
//!
//! Among equally new claims, an outlier comes last, and the others follow the rule's sources. The
//! answer is still a tie: the rule only says which of the tied values is shown.

use super::LensContext;
use super::fallback::on_common_scale;
use super::order::OrderedClaim;
use crate::id::AgentId;
use std::cmp::Reverse;
use std::collections::BTreeSet;

/// An outlier lies more than this many median absolute deviations from the median.
const OUTLIER_DEVIATIONS: f64 = 5.0;

/// A claim's place in a tie. Lower is better. Without a rule, all places are equal.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct TiePlace {
    pub is_outlier: bool,
    /// The position of the claim's first author among the rule's sources.
    source: u8,
}

/// Sorts grouped candidates, which come newest first, by the rule for ties if there is one.
pub(super) fn apply(candidates: &mut [OrderedClaim<'_, '_>], context: &LensContext) {
    let Some(known) = context.tie_rule.as_ref().filter(|_| candidates.len() > 1) else {
        return;
    };
    let outliers = outliers(candidates, context);
    for candidate in candidates.iter_mut() {
        let is_author = |source: &AgentId| {
            let mut authors = candidate.claim.authors.iter();
            authors.any(|author| AgentId::from(author) == *source)
        };
        let position = known.rule.terms.sources.iter().position(is_author);
        candidate.tie_place = TiePlace {
            is_outlier: outliers.contains(&candidate.group),
            source: position
                .and_then(|it| it.try_into().ok())
                .unwrap_or(u8::MAX),
        };
    }
    candidates.sort_by_key(|it| (Reverse(it.clamped), it.tie_place));
}

/// The groups of amounts or dates that lie far from the others, by Hampel's test.
fn outliers(candidates: &[OrderedClaim<'_, '_>], context: &LensContext) -> BTreeSet<usize> {
    if candidates.iter().all(|it| it.group < 2) {
        return BTreeSet::new();
    }
    let measured = on_common_scale(candidates, context);
    let middle = median(measured.iter().map(|it| it.size).collect());
    let distance = |size: f64| (size - middle).abs();
    let usual = median(measured.iter().map(|it| distance(it.size)).collect());
    let far = (measured.iter()).filter(|it| distance(it.size) > OUTLIER_DEVIATIONS * usual);
    far.map(|it| it.group).collect()
}

fn median(mut numbers: Vec<f64>) -> f64 {
    numbers.sort_by(f64::total_cmp);
    let lower = numbers.get(numbers.len().saturating_sub(1) / 2);
    let both = lower.zip(numbers.get(numbers.len() / 2));
    both.map_or(0.0, |(lower, upper)| lower.midpoint(*upper))
}
