//! A lens's resolution of the claims on one question.
//!
//! Plain values that name claims by their position in the slice that the lens was given. They never
//! copy a claim.

use super::{ClaimAppraisal, Lens, LensVersion, Millionths, ValueSummary, WinnerSupport};
use crate::id::{AgentId, RecordId};
use crate::record::{Lifecycle, SourceClass};

/// The result of applying a lens to one question. It refers to claims by their index in the input
/// slice.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Resolution {
    /// The lens that was applied.
    pub lens: Lens,
    /// The lens's result.
    pub outcome: LensOutcome,
    /// The excluded claims, sorted by id.
    pub excluded: Vec<ExcludedClaim>,
    /// The appraisal of each input claim, in input order, even if the lens did not use it.
    pub appraisals: Vec<ClaimAppraisal>,
    /// The result grouped by value; `None` under lens version 4.
    pub summary: Option<ValueSummary>,
    /// The lens version that was applied.
    pub version: LensVersion,
    /// Whether the answer includes lists and citations: from version 6 on, or on request.
    pub tells_statements: bool,
}

impl Resolution {
    /// The winning claims in list order, including repeats. Empty unless the lens picks a winner.
    pub fn held(&self) -> Vec<usize> {
        self.winning().map_or_else(Vec::new, WinningClaim::held)
    }

    /// Whether the order of the winning values is significant.
    pub fn is_ordered(&self) -> bool {
        self.winning()
            .is_some_and(|winning| winning.list.is_ordered)
    }

    /// The support for and against the winner; `None` unless the lens picked one.
    pub fn support(&self) -> Option<&WinnerSupport> {
        self.summary.as_ref()?.support.as_ref()
    }

    fn winning(&self) -> Option<&WinningClaim> {
        match &self.outcome {
            LensOutcome::Decision(decision) => decision.as_ref(),
            LensOutcome::Layers(layers) => layers.overall(),
            LensOutcome::All(_) | LensOutcome::Conflict(_) | LensOutcome::Constraints(_) => None,
        }
    }
}

/// The result of a lens. Its shape depends on the lens.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LensOutcome {
    /// The result of [`Rule::None`](super::Rule::None): every candidate, newest first, then by id.
    All(Vec<usize>),
    /// The result of a lens that picks a winner; `None` if there was no candidate.
    Decision(Option<WinningClaim>),
    /// The result of [`Rule::Skeptic`](super::Rule::Skeptic): the competing values and a conflict
    /// score.
    Conflict(LensConflict),
    /// The result of [`Rule::Layered`](super::Rule::Layered): one answer per tier.
    Layers(TierAnswers),
    /// The result of [`Rule::Constraints`](super::Rule::Constraints): one row per distinct value,
    /// sorted by the tier and weight of its best claim.
    Constraints(Vec<RuleValue>),
}

/// A claim that was excluded from resolution.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ExcludedClaim {
    /// The excluded claim's index in the slice given to the lens.
    pub claim: usize,
    /// Why the claim was excluded.
    pub reason: ExclusionReason,
}

/// Why a claim was excluded. If several reasons apply, the first in this order is given.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExclusionReason {
    /// The claim was accepted after an operator blocked one of its authors.
    Blocked,
    /// Only admitted agents count, and one of the claim's authors is not admitted.
    NotAdmitted,
    /// An author of the claim or a curator retracted it, or undid its import. Holds the
    /// retraction's id.
    Retracted(RecordId),
    /// A curator set the claim aside for review. Holds the quarantine's id.
    Quarantined(RecordId),
    /// The claim's source was retracted.
    SourceWithdrawn {
        /// The id of the retracted source.
        source: RecordId,
        /// The retraction that withdrew the source.
        by: RecordId,
    },
    /// Another claim on the question names this one as `parent_hash`, and is signed by one of its
    /// authors or a curator. Holds that claim's id.
    Superseded(RecordId),
    /// The claim's epoch is superseded. Only an epoch-aware lens checks this.
    SupersededEpoch {
        /// The id of the superseded epoch that the claim belongs to.
        epoch: RecordId,
        /// An epoch that supersedes the claim's.
        by: RecordId,
    },
    /// A later edition of its source's table no longer has the claim.
    Dropped,
    /// The claim is a review's judgement, and the sources that it judged have changed.
    Lapsed,
    /// The claim is a decision with a basis, and no signer has a curator's right to it.
    NotCurator,
    /// The claim's lifecycle is `deprecated` or `rejected`.
    Inactive(Lifecycle),
    /// The claim is not valid at `valid_at`.
    NotValid,
    /// The claim's authors have since stated another value, or that this one no longer holds. Holds
    /// the newer claim's id.
    Outdated(RecordId),
    /// The claim adds an item that its authors already state. It counts if that other claim ends.
    Repeated,
}

impl ExclusionReason {
    /// Whether the claim was taken back, or never counted. Otherwise it has counted, or counts for
    /// another time, and remains a part of its question's past.
    pub fn is_withdrawal(self) -> bool {
        match self {
            Self::Blocked
            | Self::NotAdmitted
            | Self::Retracted(_)
            | Self::Quarantined(_)
            | Self::SourceWithdrawn { .. }
            | Self::Dropped
            | Self::NotCurator => true,
            Self::Superseded(_)
            | Self::SupersededEpoch { .. }
            | Self::Lapsed
            | Self::Inactive(_)
            | Self::NotValid
            | Self::Outdated(_)
            | Self::Repeated => false,
        }
    }

    /// Whether a claim that is excluded for this reason when validity is ignored may still affect
    /// the answer for a particular period.
    pub fn depends_on_period(self) -> bool {
        matches!(self, Self::Outdated(_) | Self::Repeated | Self::Inactive(_))
    }
}

/// The claim that won, and why.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WinningClaim {
    /// The winning claim's index and score.
    pub winner: RankedClaim,
    /// The lens's confidence in the winner, in millionths. For consensus lenses, its value's share
    /// of all support, rounded down. For `evidence`, see `ConfidenceKind`. For the others, the
    /// winner's own confidence after decay.
    pub confidence: Millionths,
    /// The other values that hold along with the winner, best first: those of the same statement
    /// or, with cardinality `many`, all others.
    pub beside: Vec<RankedClaim>,
    /// The other candidates, best first.
    pub runners_up: Vec<RankedClaim>,
    /// Why the winner beat the first runner-up. The first opposing claim is compared instead under
    /// `consensus` and `evidence`, or if the runner-up agrees and lost only by its id.
    pub reason: DecidingReason,
    /// The winning claims in list order; empty if none of them has a position.
    pub list: ListedClaims,
}

impl WinningClaim {
    /// The winning claims in list order, including repeats; best first if they are not a list.
    pub fn held(&self) -> Vec<usize> {
        match self.list.claims.is_empty() {
            true => self.standing().map(|ranked| ranked.claim).collect(),
            false => self.list.claims.clone(),
        }
    }

    /// The winner, followed by the claims that hold along with it.
    pub fn standing(&self) -> impl Iterator<Item = &RankedClaim> {
        [&self.winner].into_iter().chain(&self.beside)
    }
}

/// Claims in list order, including repeated values.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ListedClaims {
    /// The listed claims, as indices into the slice given to the lens.
    pub claims: Vec<usize>,
    /// True if the order is significant, false for a set.
    pub is_ordered: bool,
}

/// One of the competing statements on a question: a whole list of values, with its supporters.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RivalStatement {
    /// The values, as one of the supporting authors lists them.
    pub list: ListedClaims,
    /// The supporting authors and their weight. The claims are grouped by list.
    pub support: HeldValue,
}

/// A candidate with the score by which the lens ranked it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RankedClaim {
    /// The ranked claim's index in the slice given to the lens.
    pub claim: usize,
    /// The claim's score, whose meaning depends on the lens:
    ///
    /// - recency: the clamped timestamp in milliseconds;
    /// - confidence: the decayed confidence in millionths;
    /// - consensus: the number of voices for the value;
    /// - vote-aware consensus: those voices plus the votes on their claims, in millionths;
    /// - evidence: confidence times reliability, or 0 outside the deciding tier;
    /// - all others: decayed confidence times trust, in millionths.
    pub weight: Millionths,
}

crate::named_enum! {
    /// Why the winning claim won.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum DecidingReason {
        /// No other candidate competed with the winner.
        OnlyCandidate = "only_candidate",
        /// The winner has the newest timestamp.
        Newest = "newest",
        /// The winner has the highest confidence, after decay.
        HighestConfidence = "highest_confidence",
        /// More authors state the winning value than any other.
        MostAuthors = "most_authors",
        /// The winning value has the most support from authors and votes together.
        MostSupport = "most_support",
        /// The winner has a stronger tier.
        HigherTier = "higher_tier",
        /// The winner has the highest confidence times trust in the deciding tier.
        HigherWeightInTier = "higher_weight_in_tier",
        /// The winner has the highest confidence times trust, regardless of tier.
        HighestWeight = "highest_weight",
        /// All candidates support the winning value, or a value that holds along with it.
        Unanimous = "unanimous",
        /// The winning value's authors have the most weight in the deciding tier.
        MostEvidence = "most_evidence",
        /// The winner is the weighted median of the deciding tier.
        WeightedMedian = "weighted_median",
        /// A curator decided on the value.
        Decided = "decided",
        /// A curator's rule prefers the winner's source.
        PreferredSource = "preferred_source",
        /// The fallback of a curator's rule prefers the winning value.
        RuleFallback = "rule_fallback",
        /// A curator's rule takes the value from the same source as related predicates.
        SameSource = "same_source",
        /// Only additions differ from the winner, and their tier or their weight is too low.
        WeakAddition = "weak_addition",
        /// Scores and timestamps tied, and more authors state the winning value.
        TieMoreAuthors = "tie_more_authors",
        /// Scores tied, and the winner is newer.
        TieNewer = "tie_newer",
        /// Scores and timestamps tied, and the rule for ties passes over the next value as an
        /// outlier.
        TieNoOutlier = "tie_no_outlier",
        /// Scores and timestamps tied, and the rule for ties lists the winner's source first.
        TieFirstSource = "tie_first_source",
        /// Everything else tied between lists, and the winner comes first by position and value.
        TieFirstValue = "tie_first_value",
        /// Everything else tied, and the winner has the smaller id.
        TieSmallerId = "tie_smaller_id",
    }
}

/// How contested a question is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LensConflict {
    /// One row per distinct value, heaviest first. Ties go to the row whose first claim is newer,
    /// then has the smaller id.
    pub values: Vec<HeldValue>,
    /// How much authors disagree, in millionths: the normalised Jensen-Shannon divergence of their
    /// statements. If each states one value, this is the entropy of the shares. 0 if all agree;
    /// `None` if the total weight is 0.
    pub score: Option<Millionths>,
    /// A one-word summary of the conflict.
    pub verdict: ConflictVerdict,
    /// The competing lists, heaviest first. Empty if each statement has one value, if the
    /// cardinality is `many`, and for the conflict between tiers.
    pub statements: Vec<RivalStatement>,
}

/// The claims, authors and weight behind one value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HeldValue {
    /// Each author's newest claim of this value, sorted newest first and then by id. Never empty.
    pub claims: Vec<usize>,
    /// The authors that state this value, in ascending order.
    pub authors: Vec<AgentId>,
    /// The total weight of the authors, in millionths. Authors that repeat one source count once.
    pub weight: Millionths,
    /// The value's share of the weight of all voices, in millionths, rounded down; `None` if the
    /// total is 0. Shares add up to 1 if each author states one value.
    pub share: Option<Millionths>,
}

crate::named_enum! {
    /// A one-word summary of how contested a question is.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum ConflictVerdict {
        /// No author states a value.
        Silent = "silent",
        /// All authors state the same value, or the same set of values.
        Unanimous = "unanimous",
        /// A conflict score under one half.
        Agreed = "agreed",
        /// A conflict score of one half or more, or several values without any weight.
        Contested = "contested",
    }
}

impl DecidingReason {
    /// Whether the claims were level in all that a lens considers, their time included.
    pub fn is_last_resort(self) -> bool {
        matches!(
            self,
            Self::TieNoOutlier | Self::TieFirstSource | Self::TieFirstValue | Self::TieSmallerId
        )
    }
}

/// A separate answer for each tier (strength of source) that has claims.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TierAnswers {
    /// The answer of each tier that has claims, strongest tier first.
    pub tiers: Vec<TierAnswer>,
    /// The conflict between the winners of the tiers: each winner is one voice, with the weight
    /// that it won by.
    pub cross_tier: LensConflict,
}

impl TierAnswers {
    /// The answer on the whole: what the strongest populated tier says.
    pub fn overall(&self) -> Option<&WinningClaim> {
        self.tiers.first().map(|layer| &layer.decision)
    }
}

/// The answer from the claims of one tier.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TierAnswer {
    /// The tier that was resolved.
    pub tier: SourceClass,
    /// The tier's winner under [`Rule::Authority`](super::Rule::Authority).
    pub decision: WinningClaim,
    /// The conflict among this tier's claims, as [`Rule::Skeptic`](super::Rule::Skeptic) measures
    /// it.
    pub conflict: LensConflict,
}

/// A row of the `constraints` lens: one of several values that all apply.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RuleValue {
    /// The claims that state the value, sorted by tier and then by weight. Never empty.
    pub claims: Vec<RankedClaim>,
    /// The authors of those claims, in ascending order.
    pub authors: Vec<AgentId>,
}
