//! Lenses: how claims that contradict each other are resolved at read time.
//!
//! [`resolve`] is a pure function of the claims, the terms and the [`LensContext`]; it never sums
//! floats, reads a clock or depends on the order of its input. Weights and shares are integers in
//! millionths.
//!
//! The way of a claim: [`StoredClaim::of`] views it in place, `appraisal` says what it counts for,
//! `candidates` sifts it, with `statements`, which finds what its authors have said since. `voices`
//! counts authors, and those who repeat one source as one. A file per rule ranks the claims.
//! Records that judge claims enter a context as follows: outcomes through [`trust`](fn@trust),
//! votes through [`VoteCount`]. Invariants: each claim seen at `as_of` is either a candidate or
//! excluded with a reason; an excluded claim changes nothing but the list of exclusions; ties go to
//! the newer claim, then to the smaller id.

mod admission;
mod appraisal;
mod authority;
mod ballots;
mod candidates;
mod claim;
mod confidence;
mod conflict;
mod consensus;
mod constraints;
mod context;
mod decay;
mod fixed;
mod layered;
mod none;
mod order;
mod recency;
mod resolution;
mod rule;
mod settings;
mod skeptic;
mod statements;
mod terms;
#[cfg(test)]
mod tests;
mod trust;
mod voices;

pub use admission::AgentAdmission;
pub use appraisal::ClaimAppraisal;
pub use ballots::{StoredBallot, VoteCount};
pub use claim::{ClaimValue, StoredClaim, TIMESTAMP_LEAD_MS_MAX, clamped};
pub use context::{
    AuthorStanding, Cardinality, ClaimRetraction, KnownSource, LensContext, SourceIdentity,
    VotePoll,
};
pub use fixed::{EXP2_ONE, LOG2_ONE, exp2_neg, log2};
pub use resolution::{
    ConflictVerdict, DecidingReason, ExcludedClaim, ExclusionReason, HeldValue, LensConflict,
    LensOutcome, RankedClaim, Resolution, RuleValue, TierAnswer, TierAnswers, WinningClaim,
};
pub use rule::{Lens, Rule};
pub use settings::{LensSettings, LensVersion};
pub use terms::{HalfLife, LensTerms};
pub use trust::{AgentFindings, StoredOutcome, TRUST_AT_START, trust};

use candidates::{QuestionClaims, SiftedClaims};
use consensus::SupportRule;
use decay::WeightDecay;
use order::OrderedClaim;

/// The version of the rules of all lenses; it is part of every answer and rises when an answer
/// could change.
pub const LENS_VERSION: u32 = 4;

/// One part in a million.
pub type Millionths = u64;

/// The whole, in millionths.
pub(crate) const WHOLE: Millionths = 1_000_000;

/// Resolves the claims on one question: all of one subject and predicate, in any order, with
/// distinct ids.
///
/// The answer depends on the set of claims and on what `context` says alone; only the positions in
/// it follow the slice. Defined for no claim and for one. Cost: O(n log n) for n claims with their
/// authors; no allocation per claim.
pub fn resolve(
    lens: Lens,
    claims: &[StoredClaim<'_>],
    terms: &LensTerms,
    context: &LensContext,
) -> Resolution {
    resolve_chosen(lens, claims, terms, context, &|_| true)
}

/// [`resolve`] among the `chosen` claims only: the others are neither candidates nor excluded, and
/// yet the claims that they supersede stay superseded. A filter narrows an answer; it never brings
/// back what its author has left behind.
pub fn resolve_chosen(
    lens: Lens,
    claims: &[StoredClaim<'_>],
    terms: &LensTerms,
    context: &LensContext,
    chosen: &dyn Fn(&StoredClaim<'_>) -> bool,
) -> Resolution {
    let appraisals: Vec<_> = claims
        .iter()
        .map(|claim| ClaimAppraisal::of(claim, context))
        .collect();
    let question = QuestionClaims {
        claims,
        appraisals: &appraisals,
        terms,
        context,
        epoch_aware: lens.epoch_aware,
    };
    let SiftedClaims {
        candidates,
        excluded,
    } = question.sift(chosen);
    let outcome = outcome(lens.rule, candidates, WeightDecay::new(terms), context);
    Resolution {
        outcome,
        excluded,
        appraisals,
    }
}

fn outcome(
    rule: Rule,
    candidates: Vec<OrderedClaim<'_, '_>>,
    decay: WeightDecay,
    context: &LensContext,
) -> LensOutcome {
    let cardinality = context.cardinality;
    match rule {
        Rule::None => LensOutcome::All(none::all(&candidates)),
        Rule::Recency => LensOutcome::Decision(recency::decide(&candidates, decay, cardinality)),
        Rule::Confidence => {
            LensOutcome::Decision(confidence::decide(&candidates, decay, cardinality))
        }
        Rule::Consensus | Rule::Evidence => LensOutcome::Decision(consensus::decide(
            &candidates,
            SupportRule::Authors,
            context,
        )),
        Rule::VoteAwareConsensus => {
            let support = SupportRule::AuthorsAndVotes;
            LensOutcome::Decision(consensus::decide(&candidates, support, context))
        }
        Rule::Authority => {
            LensOutcome::Decision(authority::decide(&candidates, decay, cardinality))
        }
        Rule::TrustAwareAuthority => {
            LensOutcome::Decision(confidence::decide_by_trust(&candidates, decay, cardinality))
        }
        Rule::Skeptic => LensOutcome::Conflict(skeptic::conflict(&candidates, decay, context)),
        Rule::Layered => LensOutcome::Layers(layered::layers(candidates, decay, context)),
        Rule::Constraints => LensOutcome::Constraints(constraints::rows(&candidates, decay)),
    }
}
