//! Weighs the evidence for each value of a question.

use super::arithmetic::{scaled, times};
use super::pools::{AuthorFooting, CountedTestimony, pool, sums};
use super::reliability::{LearnedAuthor, LearnedPredicate};
use super::tables::{ConfusionTables, odds};
use super::{LearningMethod, ObservedQuestion, ReliabilityModel, VoiceTestimony};
use crate::comparison::comparison_key;
use crate::lens::{Millionths, TRUST_AT_START, WHOLE};

/// The weighted support for each value claimed on one question.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WeighedValues {
    /// The support for each value. The greatest wins, and equal ones tie. Under a weighted vote,
    /// which lists always use, it is the sum of the value's weights.
    pub supports: Vec<Millionths>,
    /// The weight of each testimony: confidence times reliability, reduced for new keys and
    /// copiers.
    pub weights: Vec<Millionths>,
    /// The best value's share of the total support.
    pub share: Millionths,
    /// The probability that the best value is true; `None` unless gold standards have calibrated
    /// it.
    pub probability: Option<Millionths>,
}

/// Weighs the values of a question. Its gold and its subject play no part.
///
/// Trust applies only to authors that the model does not know, or to all if there is no model.
pub fn weigh(model: Option<&ReliabilityModel>, question: &ObservedQuestion<'_>) -> WeighedValues {
    let testimonies = &question.testimonies;
    let Some(model) = model else {
        let counted: Vec<_> = testimonies.iter().map(|t| unweighed(t, None)).collect();
        return weighed(sums(&counted, question.values.len()), &counted, None);
    };
    let predicate = model.predicates.get(question.predicate);
    let authors: Vec<_> = testimonies.iter().map(|t| model.find(&t.author)).collect();
    let counted = testimonies.iter().zip(&authors);
    let counted = counted.map(|(testimony, author)| reliable(model, predicate, testimony, *author));
    let mut counted: Vec<_> = counted.collect();
    pool(&mut counted);
    let predicate = predicate.filter(|_| !question.many);
    let mut curve = predicate.and_then(|predicate| predicate.curve);
    if let Some(tables) = predicate.and_then(|predicate| predicate.tables.as_ref()) {
        if let Some((supports, odds)) = by_tables(tables, question, &authors) {
            return weighed(supports, &counted, curve.map(|c| c.probability(odds)));
        }
        curve = None;
    }
    let supports = sums(&counted, question.values.len());
    let confidences = testimonies.iter().map(|testimony| testimony.confidence);
    let probability =
        curve.map(|it| it.probability(vote_odds(model.method, &supports, confidences)));
    weighed(supports, &counted, probability)
}

/// The weight that a testimony on `predicate` would have if it were the only one.
pub(crate) fn weigh_alone(
    model: Option<&ReliabilityModel>,
    predicate: &str,
    testimony: &VoiceTestimony,
) -> Millionths {
    let Some(model) = model else {
        return unweighed(testimony, None).weight;
    };
    let author = model.find(&testimony.author);
    reliable(model, model.predicates.get(predicate), testimony, author).weight
}

/// Whether a list value has enough weight to hold along with the best: more than a third of it.
pub fn stands(value: Millionths, best: Millionths) -> bool {
    value.saturating_mul(3) > best
}

/// The odds of the best value against the rest, in 256ths of a bit.
///
/// A weight is its author's odds of being right, so "none of these values" weighs like an author
/// who is right half of the time, with the testimonies' mean `confidence`. A lone author then has
/// its own odds, and ten who agree are surer than one.
pub(super) fn vote_odds(
    method: LearningMethod,
    supports: &[Millionths],
    confidences: impl ExactSizeIterator<Item = Millionths>,
) -> i64 {
    let (best, total) = best_and_total(supports);
    let testimonies = confidences.len() as u64;
    match method {
        LearningMethod::Agreement2 => {
            let doubt = scaled(total, 1, 2 * testimonies);
            odds(best.saturating_add(doubt), total - best + doubt)
        }
        LearningMethod::Agreement3 | LearningMethod::Agreement4 => {
            let confidence = scaled(confidences.sum(), 1, testimonies);
            odds(best, (total - best).saturating_add(confidence))
        }
    }
}

type KnownAuthor<'a> = Option<(u32, &'a LearnedAuthor)>;

/// Weighs a testimony by its confidence, and also by trust if the model does not know its author.
fn unweighed(testimony: &VoiceTestimony, author: KnownAuthor<'_>) -> CountedTestimony {
    let trust = author.map_or(testimony.trust, |_| TRUST_AT_START);
    CountedTestimony {
        value: testimony.value,
        footing: author.map_or_else(AuthorFooting::default, |(_, author)| author.footing()),
        weight: scaled(testimony.confidence, trust, TRUST_AT_START),
    }
}

/// Weighs a testimony like `unweighed`, then multiplies by its author's learned reliability.
fn reliable(
    model: &ReliabilityModel,
    predicate: Option<&LearnedPredicate>,
    testimony: &VoiceTestimony,
    author: KnownAuthor<'_>,
) -> CountedTestimony {
    let reliability = author.map_or(model.newcomer, |(number, author)| {
        let own = predicate.and_then(|predicate| predicate.record(number));
        own.unwrap_or(author.record).weight
    });
    let mut counted = unweighed(testimony, author);
    counted.weight = times(counted.weight, reliability);
    counted
}

/// Computes supports and odds from confusion tables. `None` unless each stated value maps to a
/// distinct label and some testimony has a non-zero weight.
fn by_tables(
    tables: &ConfusionTables,
    question: &ObservedQuestion<'_>,
    authors: &[KnownAuthor<'_>],
) -> Option<(Vec<Millionths>, i64)> {
    let mut labels = vec![None; question.values.len()];
    let mut counted = Vec::with_capacity(authors.len());
    for (testimony, author) in question.testimonies.iter().zip(authors) {
        if labels.get(testimony.value)?.is_none() {
            let key = comparison_key(*question.values.get(testimony.value)?);
            let label = Some(tables.labels.iter().position(|label| *label == key)?);
            if labels.contains(&label) {
                return None;
            }
            *labels.get_mut(testimony.value)? = label;
        }
        counted.push(CountedTestimony {
            value: (*labels.get(testimony.value)?)?,
            ..unweighed(testimony, *author)
        });
    }
    counted.iter().find(|testimony| testimony.weight > 0)?;
    let numbers = authors.iter().map(|author| author.map(|known| known.0));
    Some(tables.supports(&tables.costs(&mut counted, numbers), &labels))
}

fn weighed(
    supports: Vec<Millionths>,
    counted: &[CountedTestimony],
    probability: Option<Millionths>,
) -> WeighedValues {
    let (best, total) = best_and_total(&supports);
    WeighedValues {
        supports,
        weights: counted.iter().map(|testimony| testimony.weight).collect(),
        share: scaled(best, WHOLE, total),
        probability,
    }
}

fn best_and_total(supports: &[Millionths]) -> (Millionths, Millionths) {
    let all = || supports.iter().copied();
    (all().max().unwrap_or(0), all().fold(0, u64::saturating_add))
}
