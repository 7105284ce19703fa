//! Sums up a resolution value by value: who supports the winner, who opposes it, and what kind of
//! conflict that is. Nothing here changes who wins.

use super::median::NumberSpread;
use super::order::OrderedClaim;
use super::{KnownRule, Millionths, WinningClaim};
use crate::comparison::ConflictKind;
use crate::id::{AgentId, RecordId};
use crate::learning::AuthorRecord;
use std::collections::BTreeMap;
use std::sync::Arc;

/// What a resolution comes to, value by value. Numbers of claims are those of the resolution.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ValueSummary {
    /// How the candidates differ; none if they state the very same.
    pub kind: Option<ConflictKind>,
    /// The unit of the numbers that name none: that of the predicate. May be empty.
    pub unit: String,
    /// From version 6 on, the units that decisions without one take from the other claims.
    pub implied_units: BTreeMap<RecordId, String>,
    /// Whether equal amounts in different units agree.
    pub converts_units: bool,
    /// Whether the candidates state numbers in units that are not compared.
    pub has_unlike_units: bool,
    /// The curators' decision, under `evidence` and `skeptic`.
    pub decision: Option<CuratorDecision>,
    /// For each claim, the number of its exact value; none if it is no candidate.
    pub variants: Vec<Option<usize>>,
    /// Of a lens that picked a winner.
    pub support: Option<WinnerSupport>,
}

/// Who supports a winner, and who opposes it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WinnerSupport {
    /// A row for each value, best first; the first is the winner's.
    pub rows: Vec<ValueRow>,
    /// For each claim, the row of its value; none if it is no candidate.
    pub row_of: Vec<Option<usize>>,
    /// How many voices speak.
    pub voices: usize,
    /// What the confidence of the answer is.
    pub confidence_kind: ConfidenceKind,
    /// How many opposing values the lens finds as good as the winner's. Their rows come first.
    pub tied: usize,
    /// The curators' rule, if the answer rests on it.
    pub rule: Option<AppliedRule>,
    /// Of a weighted median.
    pub spread: Option<NumberSpread>,
    /// For each claim, the learned record of its most reliable author; empty if nothing is learned.
    pub records: Vec<Option<AuthorRecord>>,
}

impl WinnerSupport {
    /// Whether the lens finds an opposing value as good as the winner's.
    pub fn is_tie(&self) -> bool {
        self.tied > 0
    }

    /// The row of a claim's value; none if the claim is no candidate.
    pub fn row(&self, claim: usize) -> Option<usize> {
        *self.row_of.get(claim)?
    }

    /// Whether the value of a row holds, or is as good as the winner's.
    pub fn leads(&self, row: usize) -> bool {
        row < self.rows.partition_point(|it| it.stands) + self.tied
    }
}

/// A rule that has joined values or, as the [reason](super::DecidingReason) says, chosen one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AppliedRule {
    /// The rule.
    pub known: Arc<KnownRule>,
    /// Whether values agree only as its synonyms.
    pub joins_synonyms: bool,
}

/// One value, in all its spellings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ValueRow {
    /// Its best claim.
    pub claim: usize,
    /// The best claim of each other spelling or near number.
    pub variants: Vec<usize>,
    /// Whether it is the winner's value or stands beside it.
    pub stands: bool,
    /// How many voices state it.
    pub voices: usize,
    /// Under `evidence`, if the deciding tier states it.
    pub weight: Option<ValueWeight>,
}

/// What the voices of a value weigh.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ValueWeight {
    /// The sum of confidence times reliability.
    pub weight: Millionths,
    /// Its part of the weight of all voices; none without any weight.
    pub share: Option<Millionths>,
}

/// What the confidence of an answer is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConfidenceKind {
    /// The winner's part of all support.
    Share,
    /// The chance that the winner is right, calibrated by gold standards.
    Probability,
    /// The confidence that the winner's authors state.
    Stated,
    /// A curator decided.
    Decided,
}

impl ConfidenceKind {
    /// The word that stands for it in answers.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Share => "share",
            Self::Probability => "probability",
            Self::Stated => "stated",
            Self::Decided => "decided",
        }
    }
}

/// The decision of curators on a question.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CuratorDecision {
    /// The claim or the gold standard; of several the newest.
    pub id: RecordId,
    /// Whether it is a gold standard.
    pub is_gold: bool,
    /// Who signed it.
    pub curators: Vec<AgentId>,
    /// Whether a claim that disagrees was accepted after it.
    pub is_challenged: bool,
}

/// The rows of a decision among `claims` claims, and the row of each claim. `voices` and `weights`
/// are by group.
pub(super) fn rows(
    decision: &WinningClaim,
    (candidates, claims): (&[OrderedClaim<'_, '_>], usize),
    voices: &[usize],
    weights: &[Option<ValueWeight>],
) -> (Vec<ValueRow>, Vec<Option<usize>>) {
    let mut placed = vec![None; claims];
    for candidate in candidates {
        if let Some(place) = placed.get_mut(candidate.at) {
            *place = Some((candidate.group, candidate.variant));
        }
    }
    let mut rows: Vec<ValueRow> = Vec::with_capacity(voices.len());
    let mut row_of = vec![None; claims];
    let mut row_of_group = vec![None; voices.len()];
    let mut is_shown = vec![false; candidates.len()];
    for (place, ranked) in decision.standing().chain(&decision.runners_up).enumerate() {
        // A gold standard that nobody claims has no group.
        let (group, variant) = placed.get(ranked.claim).copied().flatten().unzip();
        let known = group.and_then(|group| row_of_group.get_mut(group));
        let row = known.map_or(rows.len(), |known| *known.get_or_insert(rows.len()));
        let shown = variant.and_then(|variant| is_shown.get_mut(variant));
        let is_new_variant = shown.is_some_and(|shown| !std::mem::replace(shown, true));
        match rows.get_mut(row) {
            Some(known) => known
                .variants
                .extend(is_new_variant.then_some(ranked.claim)),
            None => rows.push(ValueRow {
                claim: ranked.claim,
                variants: Vec::new(),
                stands: place <= decision.beside.len(),
                voices: group.and_then(|group| voices.get(group)).map_or(0, |n| *n),
                weight: group.and_then(|group| *weights.get(group)?),
            }),
        }
        if let Some(of_claim) = row_of.get_mut(ranked.claim) {
            *of_claim = Some(row);
        }
    }
    (rows, row_of)
}
