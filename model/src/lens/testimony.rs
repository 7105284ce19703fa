//! Turns candidates into testimonies: what each voice states of each value.
//!
//! `evidence` weighs them, and learning estimates reliabilities from them. If several authors
//! repeat one source, one of them represents the voice.

use super::LensFeature;
use super::decay::WeightDecay;
use super::voices::HeldClaim;
use super::{Cardinality, LensContext, TRUST_AT_START};
use crate::id::AgentId;
use crate::learning::{ObservedQuestion, VoiceTestimony, weigh_alone};
use std::cmp::Reverse;

/// The testimonies on a question, and the claims behind them.
pub(super) struct HeardQuestion<'s, 'c, 'a> {
    pub question: ObservedQuestion<'a>,
    /// For each testimony, its claim.
    pub claims: Vec<HeldClaim<'s, 'c, 'a>>,
    /// For each group of values, its index in `question.values`; `None` if no testimony states it.
    pub places: Vec<Option<usize>>,
}

/// Which author represents a voice that several share. In a tie, and before version 6, it is the
/// one whose claim was accepted first.
#[derive(Clone, Copy)]
pub(super) enum VoiceSpeaker {
    /// A shared voice is represented by its author with the most weight, so that an agreeing author
    /// never weakens it.
    Heaviest,
    /// A shared voice is represented by the author that signed the source, so that nobody gains
    /// that author's track record by citing it.
    Source,
}

/// Builds one testimony per voice and value. `groups` is the number of value groups, and the
/// resulting values are in group order.
pub(super) fn hear<'s, 'c, 'a>(
    mut claims: Vec<HeldClaim<'s, 'c, 'a>>,
    groups: usize,
    speaker: VoiceSpeaker,
    predicate: &'a str,
    decay: WeightDecay,
    context: &LensContext,
) -> HeardQuestion<'s, 'c, 'a> {
    claims.sort_by_key(|held| (held.voice, held.value(), held.candidate.claim.received_at));
    if context.has(LensFeature::SharedVoices) {
        let model = context.reliability.as_deref();
        for alike in claims.chunk_by_mut(|a, b| a.voice == b.voice && a.value() == b.value()) {
            match speaker {
                VoiceSpeaker::Heaviest => alike.sort_by_cached_key(|held| {
                    let weight = weigh_alone(model, predicate, &testimony(held, decay, context));
                    (Reverse(weight), held.candidate.appraisal.cites)
                }),
                VoiceSpeaker::Source => alike.sort_by_key(|held| held.candidate.appraisal.cites),
            }
        }
    }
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
    let placed = |held: &HeldClaim<'_, '_, '_>| VoiceTestimony {
        value: places.get(held.value()).copied().flatten().unwrap_or(0),
        ..testimony(held, decay, context)
    };
    HeardQuestion {
        question: ObservedQuestion {
            subject: "",
            predicate,
            many: context.cardinality == Cardinality::Many,
            values,
            testimonies: claims.iter().map(placed).collect(),
            gold: Vec::new(),
            is_correction: false,
        },
        claims,
        places,
    }
}

/// Builds an author's testimony from a claim, with the claim's group index as the value.
pub(super) fn testimony(
    held: &HeldClaim<'_, '_, '_>,
    decay: WeightDecay,
    context: &LensContext,
) -> VoiceTestimony {
    let author = AgentId::from(held.author);
    VoiceTestimony {
        voice: held.voice,
        author,
        value: held.value(),
        confidence: decay.confidence(held.candidate),
        trust: (context.trust.get(&author).copied()).unwrap_or(TRUST_AT_START),
    }
}
