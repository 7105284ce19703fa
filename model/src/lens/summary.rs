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

/// A resolution summarised by value. Claims have the same indices as in the resolution.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ValueSummary {
    /// How the candidates' values differ; `None` if they are all equal.
    pub kind: Option<ConflictKind>,
    /// The predicate's unit, which applies to numbers that state none. May be empty.
    pub unit: String,
    /// The unit inferred from the other claims for each curator's decision that states a number
    /// without a unit. Empty before lens version 6.
    pub implied_units: BTreeMap<RecordId, String>,
    /// Whether equal amounts in different units agree.
    pub converts_units: bool,
    /// Whether the candidates state numbers in units that are not compared.
    pub has_unlike_units: bool,
    /// The curators' decision, under `evidence` and `skeptic`.
    pub decision: Option<CuratorDecision>,
    /// For each claim, the index of its exact value; `None` if it is not a candidate.
    pub variants: Vec<Option<usize>>,
    /// The support for the winner; `None` unless the lens picked one.
    pub support: Option<WinnerSupport>,
}

/// The support for a winning value and for each opposing value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WinnerSupport {
    /// A row for each value, best first; the first is the winner's.
    pub rows: Vec<ValueRow>,
    /// For each claim, the row of its value; `None` if it is not a candidate.
    pub row_of: Vec<Option<usize>>,
    /// Total number of voices on the question.
    pub voices: usize,
    /// How to interpret the answer's confidence.
    pub confidence_kind: ConfidenceKind,
    /// Number of opposing values that tie with the winner. They come first among the opposing rows.
    pub tied: usize,
    /// The curators' rule, if the answer rests on it.
    pub rule: Option<AppliedRule>,
    /// The spread of the claimed numbers, if the winner is a weighted median.
    pub spread: Option<NumberSpread>,
    /// For each claim, the track record of its most reliable author; empty without a learned model.
    pub records: Vec<Option<AuthorRecord>>,
}

impl WinnerSupport {
    /// Whether an opposing value ties with the winner.
    pub fn is_tie(&self) -> bool {
        self.tied > 0
    }

    /// The row of a claim's value; `None` if the claim is not a candidate.
    pub fn row(&self, claim: usize) -> Option<usize> {
        *self.row_of.get(claim)?
    }

    /// Whether a row's value holds or ties with the winner.
    pub fn leads(&self, row: usize) -> bool {
        row < self.rows.partition_point(|it| it.stands) + self.tied
    }
}

/// A curator's rule that affected an answer, by merging synonyms or by choosing the winner (see the
/// [reason](super::DecidingReason)).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AppliedRule {
    /// The curator's rule that was applied.
    pub known: Arc<KnownRule>,
    /// Whether some values agree only because this rule lists them as synonyms.
    pub joins_synonyms: bool,
}

/// A summary of the support for one value, including all of its spellings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ValueRow {
    /// Index of the value's best claim.
    pub claim: usize,
    /// The best claim of each other spelling or near number.
    pub variants: Vec<usize>,
    /// Whether the value wins, or holds along with the winner.
    pub stands: bool,
    /// Number of voices that state the value.
    pub voices: usize,
    /// The value's weight. Set only under `evidence`, and if the deciding tier states the value.
    pub weight: Option<ValueWeight>,
}

/// The combined weight of a value's voices.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ValueWeight {
    /// The sum of confidence times reliability.
    pub weight: Millionths,
    /// The value's share of the weight of all voices; `None` if the total is 0.
    pub share: Option<Millionths>,
}

crate::named_enum! {
    /// The meaning of an answer's confidence figure.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum ConfidenceKind {
        /// The winner's share of the total support.
        Share = "share",
        /// The chance that the winner is right, calibrated by gold standards.
        Probability = "probability",
        /// The confidence that the winner's authors state.
        Stated = "stated",
        /// The answer comes from a curator's decision.
        Decided = "decided",
    }
}

/// The decision of curators on a question.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CuratorDecision {
    /// The id of the newest deciding claim or gold standard.
    pub id: RecordId,
    /// True if the decision is a gold standard instead of a claim.
    pub is_gold: bool,
    /// The agents that signed the decision.
    pub curators: Vec<AgentId>,
    /// Whether a claim disagrees that the curator did not see: one that is not in the decision's
    /// [basis](crate::basis) or, without a basis, one that was accepted later.
    pub is_challenged: bool,
    /// Whether a source states something else than when the curator decided. Always false for a
    /// gold standard, and before lens version 7.
    pub have_sources_changed: bool,
}

/// Builds one row per value, and maps each of the `claims` claims to its row. `voices` and
/// `weights` are indexed by group.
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
