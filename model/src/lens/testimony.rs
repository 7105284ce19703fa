//! Turns candidates into testimonies: what each voice states of each value.
//!
//! `evidence` weighs them, and learning estimates reliabilities from them. Of authors who repeat
//! one source, the one whose claim was accepted first speaks for the voice.

use super::decay::WeightDecay;
use super::voices::HeldClaim;
use super::{Cardinality, LensContext, TRUST_AT_START};
use crate::id::AgentId;
use crate::learning::{ObservedQuestion, VoiceTestimony};

/// The testimonies on a question, and the claims behind them.
pub(super) struct HeardQuestion<'s, 'c, 'a> {
    pub question: ObservedQuestion<'a>,
    /// For each testimony, its claim.
    pub claims: Vec<HeldClaim<'s, 'c, 'a>>,
    /// For each group of values, its place in the question, if a testimony states it.
    pub places: Vec<Option<usize>>,
}

/// Hears what is held of `groups` groups of values. The values stand in the order of their groups.
pub(super) fn hear<'s, 'c, 'a>(
    mut claims: Vec<HeldClaim<'s, 'c, 'a>>,
    groups: usize,
    predicate: &'a str,
    decay: WeightDecay,
    context: &LensContext,
) -> HeardQuestion<'s, 'c, 'a> {
    claims.sort_by_key(|held| (held.voice, held.value(), held.candidate.claim.received_at));
    claims.dedup_by_key(|held| (held.voice, held.value()));
    let mut smallest = vec![None; groups];
    for held in &claims {
        if let Some(known) = smallest.get_mut(held.value()) {
            let value = (held.candidate.variant, held.candidate.claim.value);
            *known = Some(
                known
                    .filter(|(variant, _)| *variant < value.0)
                    .unwrap_or(value),
            );
        }
    }
    let mut values = Vec::with_capacity(groups);
    let place = |known: Option<(usize, _)>| {
        values.push(known?.1);
        Some(values.len() - 1)
    };
    let places: Vec<_> = smallest.into_iter().map(place).collect();
    let testimony = |held: &HeldClaim<'_, '_, '_>| {
        let author = AgentId::from(held.author);
        VoiceTestimony {
            voice: held.voice,
            author,
            value: places.get(held.value()).copied().flatten().unwrap_or(0),
            confidence: decay.confidence(held.candidate),
            trust: (context.trust.get(&author).copied()).unwrap_or(TRUST_AT_START),
        }
    };
    HeardQuestion {
        question: ObservedQuestion {
            subject: "",
            predicate,
            many: context.cardinality == Cardinality::Many,
            values,
            testimonies: claims.iter().map(testimony).collect(),
            gold: Vec::new(),
        },
        claims,
        places,
    }
}
