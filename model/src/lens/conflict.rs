//! Measures the disagreement between voices.
//!
//! A voice states one value or several, each with a weight; [`between`] groups them by value and
//! measures the disagreement **between** voices, never inside one. It does not ask why a voice
//! counts: that is the lens's business.
//!
//! The score is the Jensen-Shannon divergence of what the voices state, over the most it could be.
//! Each voice spreads its weight over its values; with P(v) the weight on a value, W all weight,
//! and m the weight that one voice puts on one of its values, out of its M: `(sum(P * (log2 W -
//! log2 P)) - sum(m * (log2 M - log2 m))) / (W * log2 n)`, where n counts the different sets of
//! values that voices state. In integers, from the weights themselves and not from the rounded
//! shares, rounded to the nearest millionth, halves up. Where each voice states one value, the
//! second sum is 0 and this is the Shannon entropy of the shares over its maximum. Source: Lin,
//! IEEE Transactions on Information Theory 37(1), 1991, section 4.

use super::fixed::log2;
use super::order::OrderedClaim;
use super::resolution::{ConflictVerdict, HeldValue, LensConflict};
use super::voices::distinct;
use super::{Cardinality, Millionths, WHOLE};
use crate::id::ArchivedAgentId;
use std::collections::BTreeSet;
use std::num::NonZeroU64;

/// The minimum conflict score of a contested question.
const CONTESTED_FROM: Millionths = WHOLE / 2;
/// Scale factor applied to weights before they are divided among values. A power of two, so that
/// the fractional parts of their logarithms are unchanged.
const SPREAD: u64 = 1 << 16;

/// One value that a voice (an independent author or source) states, with its claim and weight.
#[derive(Clone, Copy, Debug)]
pub(super) struct StatedValue<'c, 'a> {
    /// The index of the voice (independent author or source) that states the value.
    pub voice: usize,
    /// The claim's index among the candidates, which are sorted newest first.
    pub rank: usize,
    /// The claim that states the value.
    pub candidate: OrderedClaim<'c, 'a>,
    /// The authors who state the value through this voice.
    pub authors: &'a [ArchivedAgentId],
    /// The voice's weight for this value, at most 1,000,000.
    pub weight: Millionths,
}

/// One voice's weight for one value, taken from its heaviest claim of that value.
#[derive(Clone, Copy, Debug)]
struct VoicedValue {
    voice: usize,
    /// The index of the value.
    value: usize,
    weight: Millionths,
    /// Whether the voice added the value to a list, where it holds.
    is_upheld_addition: bool,
}

/// Measures the conflict between voices. `stated` may be in any order. Cost: O(n log n), and two
/// allocations per distinct value.
pub(super) fn between(
    mut stated: Vec<StatedValue<'_, '_>>,
    cardinality: Cardinality,
) -> LensConflict {
    stated.sort_unstable_by_key(|stated| (stated.candidate.group, stated.rank));
    let mut groups: Vec<_> = stated
        .chunk_by(|a, b| a.candidate.group == b.candidate.group)
        .collect();
    groups.sort_unstable_by_key(|group| group.first().map(|newest| newest.rank));
    let mut voiced = Vec::with_capacity(stated.len());
    for (value, group) in groups.iter().enumerate() {
        let from = voiced.len();
        voiced.extend(group.iter().map(|stated| VoicedValue {
            voice: stated.voice,
            value,
            weight: stated.weight,
            is_upheld_addition: stated.candidate.is_addition()
                && stated.candidate.holds_by_addition,
        }));
        if let Some(here) = voiced.get_mut(from..) {
            here.sort_unstable_by_key(|voiced| (voiced.voice, std::cmp::Reverse(voiced.weight)));
        }
        voiced.dedup_by_key(|voiced| (voiced.value, voiced.voice));
    }
    let mut weights = vec![0; groups.len()];
    for voiced in &voiced {
        if let Some(weight) = weights.get_mut(voiced.value) {
            *weight += voiced.weight;
        }
    }
    voiced.sort_unstable_by_key(|voiced| (voiced.voice, voiced.value));
    let total = voiced
        .chunk_by(|a, b| a.voice == b.voice)
        .map(heaviest)
        .sum();
    let mut values: Vec<_> = groups
        .into_iter()
        .zip(weights)
        .map(|(group, weight)| row(group, weight, total))
        .collect();
    values.sort_by_key(|value| std::cmp::Reverse(value.weight));
    let has_additions = voiced.iter().any(|it| it.is_upheld_addition);
    if has_additions {
        drop_additions(&mut voiced);
    }
    let voices: Vec<_> = voiced.chunk_by(|a, b| a.voice == b.voice).collect();
    let statements = match !has_additions && voices.iter().all(|voice| voice.len() == 1) {
        true => values.len(),
        false => statements(&voices).max(1),
    };
    let score = match cardinality {
        // An author who does not state a value does not deny it.
        Cardinality::Many => (total > 0).then_some(0),
        Cardinality::One => score(&voices, values.len(), statements, total),
    };
    LensConflict {
        verdict: verdict(statements, score),
        score,
        values,
        statements: Vec::new(),
    }
}

/// Removes the additions that hold, since they contradict nobody. One stays if it brings its
/// voice's own statement closer to another statement.
fn drop_additions(voiced: &mut Vec<VoicedValue>) {
    let stated = voiced.iter().filter(|it| !it.is_upheld_addition);
    let (voices, values): (BTreeSet<_>, BTreeSet<_>) =
        stated.map(|it| (it.voice, it.value)).unzip();
    voiced.retain(|it| voices.contains(&it.voice) && values.contains(&it.value));
}

/// The weight of a voice, which is that of its heaviest value.
fn heaviest(voice: &[VoicedValue]) -> Millionths {
    voice.iter().map(|voiced| voiced.weight).max().unwrap_or(0)
}

/// Builds the result row for one value from its statements, which are sorted by rank.
fn row(group: &[StatedValue<'_, '_>], weight: Millionths, total: Millionths) -> HeldValue {
    let mut claims: Vec<_> = group.iter().map(|stated| stated.candidate.at).collect();
    claims.dedup();
    HeldValue {
        claims,
        authors: distinct(group.iter().flat_map(|stated| stated.authors)),
        weight,
        share: part(weight, total),
    }
}

/// `weight / total` in millionths, rounded down; `None` if `total` is 0.
pub(super) fn part(weight: u64, total: u64) -> Option<Millionths> {
    let scaled = u128::from(weight) * u128::from(WHOLE);
    scaled
        .checked_div(u128::from(total))
        .and_then(|share| u64::try_from(share).ok())
}

/// How many different sets of values the voices state.
fn statements(voices: &[&[VoicedValue]]) -> usize {
    let values = |voice: &&[VoicedValue]| voice.iter().map(|voiced| voiced.value).collect();
    let mut statements: Vec<Vec<usize>> = voices.iter().map(values).collect();
    statements.sort_unstable();
    statements.dedup();
    statements.len()
}

fn score(
    voices: &[&[VoicedValue]],
    values: usize,
    statements: usize,
    total: Millionths,
) -> Option<Millionths> {
    if total == 0 {
        return None;
    }
    let most = u64::try_from(statements)
        .ok()
        .and_then(NonZeroU64::new)
        .map_or(0, log2);
    if most == 0 {
        return Some(0); // one statement
    }
    let mut on_values = vec![0_u64; values];
    let mut all = 0;
    let mut inside = 0;
    for voice in voices {
        if let [only] = voice {
            let weight = only.weight * SPREAD;
            all += weight;
            if let Some(on_value) = on_values.get_mut(only.value) {
                *on_value += weight;
            }
            continue;
        }
        let spread = spread(voice);
        let of_voice = spread.iter().map(|(_, weight)| weight).sum();
        all += of_voice;
        inside += surprise(spread.iter().map(|(_, weight)| *weight), of_voice);
        for (value, weight) in spread {
            if let Some(on_value) = on_values.get_mut(value) {
                *on_value += weight;
            }
        }
    }
    let divergence = surprise(on_values, all).saturating_sub(inside);
    let most = u128::from(all) * u128::from(most);
    let rounded = (divergence * u128::from(WHOLE) + most / 2).checked_div(most)?;
    Some(u64::try_from(rounded).unwrap_or(WHOLE).min(WHOLE))
}

/// Divides a voice's weight among its values, in proportion to its confidence in each.
fn spread(voice: &[VoicedValue]) -> Vec<(usize, u64)> {
    let whole = u128::from(heaviest(voice) * SPREAD);
    let sure: u128 = voice.iter().map(|voiced| u128::from(voiced.weight)).sum();
    let of = |voiced: &VoicedValue| {
        let weight = (whole * u128::from(voiced.weight)).checked_div(sure);
        (
            voiced.value,
            weight
                .and_then(|weight| u64::try_from(weight).ok())
                .unwrap_or(0),
        )
    };
    voice.iter().map(of).collect()
}

/// `sum(w * (log2 W - log2 w))` over parts of a whole: its entropy times W.
fn surprise(parts: impl IntoIterator<Item = u64>, whole: u64) -> u128 {
    let Some(of_whole) = NonZeroU64::new(whole).map(log2) else {
        return 0;
    };
    let of = |part: NonZeroU64| u128::from(part.get()) * u128::from(of_whole - log2(part));
    parts.into_iter().filter_map(NonZeroU64::new).map(of).sum()
}

fn verdict(statements: usize, score: Option<Millionths>) -> ConflictVerdict {
    match (statements, score) {
        (0, _) => ConflictVerdict::Silent,
        (1, _) => ConflictVerdict::Unanimous,
        (_, Some(score)) if score < CONTESTED_FROM => ConflictVerdict::Agreed,
        (_, _) => ConflictVerdict::Contested,
    }
}
