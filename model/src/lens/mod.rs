//! Lenses: how claims that contradict each other are resolved at read time.
//!
//! [`resolve`] is a pure function of the claims, the terms and the [`LensContext`]; it never sums
//! floats, reads a clock or depends on the order of its input. Weights and shares are integers in
//! millionths.
//!
//! The pipeline: [`StoredClaim::of`] views a claim in place, and `appraisal` derives its tier,
//! trust and votes. `candidates` filters the claims, using `statements` to find those that their
//! authors have replaced. `voices` counts authors, merging those who repeat one source. `agreement`
//! groups the values, one module per lens ranks the claims, `lists` orders the winners, and
//! `summary` separates support from opposition. Outcomes enter the context through
//! [`trust`](fn@trust), and votes through [`VoteCount`].
//!
//! Invariants: each claim seen at `as_of` is either a candidate or excluded with a reason; an
//! excluded claim changes nothing but the list of exclusions; ties go to the newer claim, then to
//! the value with more authors, then to the smaller id.

mod admission;
mod agreement;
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
mod decisions;
mod ends;
mod evidence;
mod fallback;
mod features;
mod fixed;
mod grouped;
mod joint;
mod known_rule;
mod layered;
mod lists;
mod median;
mod none;
mod order;
mod policy;
mod preference;
mod recency;
mod resolution;
mod retractions;
mod rule;
mod settings;
mod skeptic;
mod spared_periods;
mod statements;
mod summary;
mod terms;
mod testimony;
#[cfg(test)]
mod tests;
mod tie_rule;
mod trust;
mod unanimity;
mod voices;

pub use admission::AgentAdmission;
pub use appraisal::ClaimAppraisal;
pub use ballots::{StoredBallot, VoteCount};
pub(crate) use claim::NO_TEXT;
pub use claim::{ClaimValue, StoredClaim, TIMESTAMP_LEAD_MS_MAX, clamped};
pub use context::{
    AuthorStanding, Cardinality, ClaimRetraction, KnownSource, LensContext, SourceIdentity,
    VotePoll,
};
pub use decisions::{DECISION_META_KEY, KnownGold};
pub use ends::{ENDS_SINCE, ValueEnd, apply_ends};
pub use features::LensFeature;
pub use fixed::{EXP2_ONE, LOG2_ONE, exp2_neg, log2};
pub use joint::{JointChoice, JointRule};
pub use known_rule::KnownRule;
pub use lists::{ADDED_META_KEY, ANY_ORDER, ORDER_META_KEY, POSITION_META_KEY};
pub use median::NumberSpread;
pub use policy::{PredicatePolicy, RequestedComparison, is_exact};
pub use resolution::{
    ConflictVerdict, DecidingReason, ExcludedClaim, ExclusionReason, HeldValue, LensConflict,
    LensOutcome, ListedClaims, RankedClaim, Resolution, RivalStatement, RuleValue, TierAnswer,
    TierAnswers, WinningClaim,
};
pub use retractions::RetractionRule;
pub use rule::{Lens, Rule};
pub use settings::{LensSettings, LensVersion};
pub use summary::{
    AppliedRule, ConfidenceKind, CuratorDecision, ValueRow, ValueSummary, ValueWeight,
    WinnerSupport,
};
pub use terms::{HalfLife, LensTerms};
pub use trust::{AgentFindings, StoredOutcome, TRUST_AT_START, trust};
pub(crate) use unanimity::are_unjudged;
pub use unanimity::unanimous_claim;

use crate::learning::ObservedQuestion;
use crate::record::RuleTerms;
use candidates::{QuestionClaims, SiftedClaims};
use grouped::GroupedCandidates;

/// A fixed-point number in units of one millionth.
pub type Millionths = u64;

/// The value 1, in millionths.
pub(crate) const WHOLE: Millionths = 1_000_000;

/// Resolves the claims on one question: all of one subject and predicate, in any order, with
/// distinct ids.
///
/// The answer depends only on the set of claims, the terms and `context`; the slice's order affects
/// only the indices in it. `claims` may be empty. Cost: O(n log n) for n claims with their authors;
/// no allocation per claim.
pub fn resolve(
    lens: Lens,
    claims: &[StoredClaim<'_>],
    terms: &LensTerms,
    context: &LensContext,
) -> Resolution {
    resolve_chosen(lens, claims, terms, context, &|_| true)
}

/// Like [`resolve`], but only among the `chosen` claims. The others are neither candidates nor
/// excluded, but they still supersede claims, so a filter never revives a replaced claim.
pub fn resolve_chosen(
    lens: Lens,
    claims: &[StoredClaim<'_>],
    terms: &LensTerms,
    context: &LensContext,
    chosen: &dyn Fn(&StoredClaim<'_>) -> bool,
) -> Resolution {
    // Earlier releases refuse these requests, so there are no old answers to stay compatible with.
    let is_new = lens.rule == Rule::Evidence || terms.comparison != RequestedComparison::default();
    let version = match is_new {
        true => context
            .standing
            .lenses
            .version
            .with(LensFeature::ValueGroups),
        false => context.standing.lenses.version,
    };
    let mut appraisals = appraise(claims, context);
    let SiftedClaims {
        candidates,
        excluded,
    } = QuestionClaims {
        claims,
        appraisals: &appraisals,
        terms,
        context,
        epoch_aware: lens.epoch_aware,
        version,
    }
    .sift(chosen);
    let grouped = GroupedCandidates::new((candidates, claims.len()), version, terms, context);
    let (outcome, summary) = grouped.resolve(lens.rule);
    if lens.rule == Rule::Evidence {
        appraisals.extend(context.gold.iter().map(|_| ClaimAppraisal::OF_GOLD));
    }
    Resolution {
        lens,
        outcome,
        excluded,
        appraisals,
        summary,
        version,
        tells_statements: terms.statements || context.has(LensFeature::Lists),
    }
}

/// Resolves the `chosen` claims for a query that names no lens: by the lens of the predicate, else
/// by that of the cluster. A question with a curator's decision, or with a rule that chooses
/// between values, is resolved by `evidence`, which heeds both.
pub fn resolve_by_default(
    claims: &[StoredClaim<'_>],
    terms: &LensTerms,
    context: &LensContext,
    chosen: &dyn Fn(&StoredClaim<'_>) -> bool,
) -> Resolution {
    let settings = context.standing.lenses;
    let lens = context.policy.lens.unwrap_or(settings.default_lens);
    let has_rule = context.rule_terms().is_some_and(RuleTerms::chooses) || context.joint.is_some();
    let asks_evidence = has_rule || (context.policy.takes_median && context.policy.lens.is_none());
    let may_be_decided =
        settings.version.has(LensFeature::Decisions) && !context.decisions.is_empty();
    if lens.rule != Rule::Evidence && (asks_evidence || may_be_decided) {
        let rule = Rule::Evidence;
        let by_evidence = resolve_chosen(Lens { rule, ..lens }, claims, terms, context, chosen);
        let decision = by_evidence.summary.iter().flat_map(|one| &one.decision);
        if asks_evidence || decision.into_iter().any(|decision| !decision.is_gold) {
            return by_evidence;
        }
    }
    resolve_chosen(lens, claims, terms, context, chosen)
}

/// Prepares a question for learning: the claims that count, grouped by value.
pub fn observe<'a>(
    subject: &'a str,
    predicate: &'a str,
    claims: &[StoredClaim<'a>],
    terms: &LensTerms,
    context: &'a LensContext,
) -> ObservedQuestion<'a> {
    let version = context
        .standing
        .lenses
        .version
        .with(LensFeature::ValueGroups);
    let question = QuestionClaims {
        claims,
        appraisals: &appraise(claims, context),
        terms,
        context,
        epoch_aware: false,
        version,
    };
    let candidates = (question.sift(&|_| true).candidates, claims.len());
    GroupedCandidates::new(candidates, version, terms, context).observed(subject, predicate)
}

fn appraise(claims: &[StoredClaim<'_>], context: &LensContext) -> Vec<ClaimAppraisal> {
    let appraised = |claim| ClaimAppraisal::of(claim, context);
    claims.iter().map(appraised).collect()
}
