//! A lens's resolution of the claims on one question.
//!
//! Plain values that name claims by their position in the slice that the lens was given. They never
//! copy a claim.

use super::{ClaimAppraisal, Lens, LensVersion, Millionths, ValueSummary, WinnerSupport};
use crate::id::{AgentId, RecordId};
use crate::record::{Lifecycle, SourceClass};

/// What a lens made of the claims on one question. Numbers of claims are positions in the slice it
/// was given.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Resolution {
    /// The lens that made it.
    pub lens: Lens,
    /// What it decided.
    pub outcome: LensOutcome,
    /// The claims that were no candidates, in the order of their ids.
    pub excluded: Vec<ExcludedClaim>,
    /// What each claim of the slice counts for, in its order, whether the lens asked for that or
    /// not.
    pub appraisals: Vec<ClaimAppraisal>,
    /// The same value by value; none under the rules of version 4.
    pub summary: Option<ValueSummary>,
    /// The rules that it went by.
    pub version: LensVersion,
    /// Whether its answer tells of lists and citations: from version 6 on, or if the terms ask.
    pub tells_statements: bool,
}

impl Resolution {
    /// The claims that hold, in the order of their list and with its repeats. Empty unless the lens
    /// picks a winner.
    pub fn held(&self) -> Vec<usize> {
        self.winning().map_or_else(Vec::new, WinningClaim::held)
    }

    /// Whether the same values in another order would be another answer.
    pub fn is_ordered(&self) -> bool {
        self.winning()
            .is_some_and(|winning| winning.list.is_ordered)
    }

    /// Who supports the winner and who opposes it, if the lens picked one.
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

/// What a lens decided.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LensOutcome {
    /// Of [`LensRule::None`](super::Rule::None): every candidate, newest first, then by id.
    All(Vec<usize>),
    /// Of a lens that picks one claim; nothing if there was no candidate.
    Decision(Option<WinningClaim>),
    /// Of [`LensRule::Skeptic`](super::Rule::Skeptic).
    Conflict(LensConflict),
    /// Of [`LensRule::Layered`](super::Rule::Layered).
    Layers(TierAnswers),
    /// Of [`LensRule::Constraints`](super::Rule::Constraints): a row per distinct value, by tier
    /// and weight of its first claim.
    Constraints(Vec<RuleValue>),
}

/// A claim that was no candidate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ExcludedClaim {
    /// Which.
    pub claim: usize,
    /// Why.
    pub reason: ExclusionReason,
}

/// Why a claim was no candidate. If several reasons hold, the first in this order is given.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExclusionReason {
    /// An operator has blocked one of its authors, and it was accepted after that.
    Blocked,
    /// Only admitted agents count, and one of its authors is none.
    NotAdmitted,
    /// The named retraction takes it back: signed by one of its authors or by a curator.
    Retracted(RecordId),
    /// A curator has set it aside by the named retraction, until somebody has looked at it.
    Quarantined(RecordId),
    /// The source that it rests on was withdrawn.
    SourceWithdrawn {
        /// The source.
        source: RecordId,
        /// The retraction that withdrew it.
        by: RecordId,
    },
    /// The named claim supersedes it: same question, `parent_hash` names this one, and an author of
    /// it or a curator signed.
    Superseded(RecordId),
    /// Its epoch is superseded; only under an epoch-aware lens.
    SupersededEpoch {
        /// The epoch.
        epoch: RecordId,
        /// One that supersedes it.
        by: RecordId,
    },
    /// Its lifecycle is `deprecated` or `rejected`.
    Inactive(Lifecycle),
    /// It does not hold at `valid_at`.
    NotValid,
    /// Its authors have said something else since: the named claim, or that it holds no longer.
    Outdated(RecordId),
}

impl ExclusionReason {
    /// Whether a claim that is excluded so, regardless of validity, may bear on some period.
    pub(crate) fn depends_on_period(self) -> bool {
        matches!(self, Self::Outdated(_) | Self::Inactive(_))
    }
}

/// The claim that won, and why.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WinningClaim {
    /// The winner.
    pub winner: RankedClaim,
    /// How sure the lens is of it, in millionths: of consensus the part of all support (authors, or
    /// authors and votes) that its value has, rounded down; of the others the winner's own
    /// confidence after decay.
    pub confidence: Millionths,
    /// The other values that stand beside the winner's without contradicting it, best first: those
    /// of the same statement, and where a predicate has many values, every other one.
    pub beside: Vec<RankedClaim>,
    /// The other candidates, best first.
    pub runners_up: Vec<RankedClaim>,
    /// Which comparison decided between the winner and the first runner-up; of `consensus` and
    /// `evidence`, and where only the id parts it from one that agrees, the first that opposes.
    pub reason: DecidingReason,
    /// The claims that hold as a list; empty if none of them has a position.
    pub list: ListedClaims,
}

impl WinningClaim {
    /// The claims that hold, in the order of their list and with its repeats; without a list, best
    /// first.
    pub fn held(&self) -> Vec<usize> {
        match self.list.claims.is_empty() {
            true => self.standing().map(|ranked| ranked.claim).collect(),
            false => self.list.claims.clone(),
        }
    }

    /// The winner, and the claims beside it.
    pub fn standing(&self) -> impl Iterator<Item = &RankedClaim> {
        [&self.winner].into_iter().chain(&self.beside)
    }
}

/// Claims in the order of a list, with its repeats.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ListedClaims {
    /// The claims.
    pub claims: Vec<usize>,
    /// Whether the order counts; else it is a set.
    pub is_ordered: bool,
}

/// All that some authors state, where others may state something else.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RivalStatement {
    /// The values, as one of these authors states them.
    pub list: ListedClaims,
    /// Who states them, and what they weigh. The claims stand list by list.
    pub support: HeldValue,
}

/// A candidate with the numbers that placed it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RankedClaim {
    /// Which claim.
    pub claim: usize,
    /// What the lens compared, in its own unit. Recency: the clamped timestamp in ms; confidence:
    /// millionths after decay; consensus: the number of authors that hold its value; vote-aware
    /// consensus: that and the votes on the claims by which they hold it, in millionths;
    /// evidence: confidence times reliability, 0 outside of the deciding tier; all others:
    /// confidence times trust in millionths after decay.
    pub weight: Millionths,
}

/// Which comparison decided.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DecidingReason {
    /// There was one candidate.
    OnlyCandidate,
    /// Its timestamp is newer.
    Newest,
    /// Its authors are surer (decay counted).
    HighestConfidence,
    /// More authors hold its value than any other.
    MostAuthors,
    /// More authors and votes stand behind its value than behind any other.
    MostSupport,
    /// Its tier is stronger.
    HigherTier,
    /// Inside the deciding tier its confidence times trust is higher.
    HigherWeightInTier,
    /// Its confidence times trust is higher, whatever the tier.
    HighestWeight,
    /// All candidates support it, or a value beside it.
    Unanimous,
    /// Inside the deciding tier the authors of its value weigh most.
    MostEvidence,
    /// It is the weighted median of the deciding tier.
    WeightedMedian,
    /// A curator decided on it.
    Decided,
    /// A curator's rule prefers its source.
    PreferredSource,
    /// The fallback of a curator's rule prefers it.
    RuleFallback,
    /// A curator's rule takes it from the source of the predicates that belong with it.
    SameSource,
    /// All equal, the time too, but more authors hold its value.
    TieMoreAuthors,
    /// All equal but the time: it is newer.
    TieNewer,
    /// All equal: its id is smaller.
    TieSmallerId,
}

/// How contested a question is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LensConflict {
    /// A row per distinct value, heaviest first, ties to the newer first claim of the row, then to
    /// its smaller id.
    pub values: Vec<HeldValue>,
    /// How far authors disagree, in millionths: the Jensen-Shannon divergence of what they state,
    /// over the most it could be. Where each states one value, that is the entropy of the shares. 0
    /// if all state the same; none without any weight.
    pub score: Option<Millionths>,
    /// In a word.
    pub verdict: ConflictVerdict,
    /// The whole statements, heaviest first. Empty if each is one value, if the predicate has many
    /// values, and between tiers.
    pub statements: Vec<RivalStatement>,
}

/// One value and who holds it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HeldValue {
    /// The claims that say so and count (each author's newest), newest first, ties to the smaller
    /// id. Never empty.
    pub claims: Vec<usize>,
    /// The authors that hold it, ascending.
    pub authors: Vec<AgentId>,
    /// The sum of their weights, in millionths; authors that rest on one source weigh once.
    pub weight: Millionths,
    /// The part of all voices that state it, by weight, in millionths, rounded down; none without
    /// any weight. Where each author states one value, the shares are parts of a whole.
    pub share: Option<Millionths>,
}

/// A conflict in a word.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConflictVerdict {
    /// No author states a value.
    Silent,
    /// All authors state the same: one value, or the same several.
    Unanimous,
    /// A conflict score under one half.
    Agreed,
    /// A conflict score of one half or more, or several values without any weight.
    Contested,
}

impl ConflictVerdict {
    /// All of them.
    pub const ALL: [Self; 4] = [Self::Silent, Self::Unanimous, Self::Agreed, Self::Contested];

    /// The verdict that a word stands for.
    pub fn from_word(word: &str) -> Option<Self> {
        Self::ALL
            .into_iter()
            .find(|verdict| verdict.as_str() == word)
    }

    /// The word that stands for it in answers.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Silent => "silent",
            Self::Unanimous => "unanimous",
            Self::Agreed => "agreed",
            Self::Contested => "contested",
        }
    }
}

impl DecidingReason {
    /// The word that stands for it in answers.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::OnlyCandidate => "only_candidate",
            Self::Newest => "newest",
            Self::HighestConfidence => "highest_confidence",
            Self::MostAuthors => "most_authors",
            Self::MostSupport => "most_support",
            Self::HigherTier => "higher_tier",
            Self::HigherWeightInTier => "higher_weight_in_tier",
            Self::HighestWeight => "highest_weight",
            Self::Unanimous => "unanimous",
            Self::MostEvidence => "most_evidence",
            Self::WeightedMedian => "weighted_median",
            Self::Decided => "decided",
            Self::PreferredSource => "preferred_source",
            Self::SameSource => "same_source",
            Self::RuleFallback => "rule_fallback",
            Self::TieMoreAuthors => "tie_more_authors",
            Self::TieNewer => "tie_newer",
            Self::TieSmallerId => "tie_smaller_id",
        }
    }
}

/// The answer tier by tier.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TierAnswers {
    /// The populated tiers, strongest first.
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

/// What one tier says.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TierAnswer {
    /// Which tier.
    pub tier: SourceClass,
    /// Its winner, by the rule of [`LensRule::Authority`](super::Rule::Authority).
    pub decision: WinningClaim,
    /// The conflict inside it, by the rule of [`LensRule::Skeptic`](super::Rule::Skeptic) on its
    /// claims alone.
    pub conflict: LensConflict,
}

/// One value that claims state as a rule, beside others.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RuleValue {
    /// The claims that say so, by tier and then by weight. Never empty.
    pub claims: Vec<RankedClaim>,
    /// All their authors, ascending.
    pub authors: Vec<AgentId>,
}
