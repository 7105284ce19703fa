//! Selects the claims that may win, and gives the reason for excluding each of the others.
//!
//! A claim accepted after `as_of` is invisible. A claim by a blocked or unadmitted agent is
//! excluded and has no effect on others. Any other claim is excluded for the first reason that
//! applies: it is retracted, quarantined, from a withdrawn source, superseded, in a superseded
//! epoch (if the lens is epoch-aware), dropped by an edition, a lapsed judgement, a decision
//! without a curator, inactive (unless requested), not valid at `valid_at`, replaced by its
//! authors' newer statement ([`super::statements`]), or a repeated addition. Nothing here weighs a
//! claim.
//!
//! A claim stays superseded even if its successor is retracted, `rejected` or valid at another
//! time; the successor only has to exist at `as_of`. Otherwise retracting a claim would bring back
//! the one that it superseded. For the same reason, all claims in a chain are superseded except the
//! last.
//!
//! A decision outlasts its curator's term: what she signs after retiring does not retract,
//! supersede or replace it.

use super::RetractionRule;
use super::ends::take_yielding_to_ended;
use super::order::{OrderedClaim, newest_first};
use super::resolution::{ExcludedClaim, ExclusionReason};
use super::spared_periods::take_yielding;
use super::statements::replacements;
use super::tie_rule::TiePlace;
use super::{
    Cardinality, ClaimAppraisal, ClaimRetraction, LensContext, LensFeature, LensTerms, LensVersion,
    NO_TEXT, StoredClaim, lists,
};
use crate::comparison::{unit_in_force, unit_key};
use crate::id::{ArchivedAgentId, RecordId};
use std::collections::{BTreeMap, BTreeSet};

/// Who may overrule a claim.
type ClaimRule<'a> = RetractionRule<'a, ArchivedAgentId>;

/// The claims on one question, split into candidates and exclusions.
#[derive(Debug)]
pub(super) struct SiftedClaims<'c, 'a> {
    /// The claims that may win, in the [order for ties](super::order).
    pub candidates: Vec<OrderedClaim<'c, 'a>>,
    /// The excluded claims, sorted by id.
    pub excluded: Vec<ExcludedClaim>,
}

/// The claims on one question, each with its appraisal, and what decides which of them may win.
#[derive(Clone, Copy)]
pub(super) struct QuestionClaims<'c, 'a> {
    /// The claims, in any order and with distinct ids.
    pub claims: &'c [StoredClaim<'a>],
    /// The appraisal of each claim, in the same order.
    pub appraisals: &'c [ClaimAppraisal],
    pub terms: &'c LensTerms,
    pub context: &'c LensContext,
    /// Whether claims of superseded epochs are excluded.
    pub epoch_aware: bool,
    pub version: LensVersion,
}

impl<'c, 'a> QuestionClaims<'c, 'a> {
    /// Splits the claims into candidates and exclusions. A claim that is not `chosen` appears in
    /// neither, but still supersedes others. Cost: O(n log n).
    pub(super) fn sift(&self, chosen: &dyn Fn(&StoredClaim<'_>) -> bool) -> SiftedClaims<'c, 'a> {
        let overruled = OverrulingRecords::by(self);
        let mut remaining = Vec::with_capacity(self.claims.len());
        let mut excluded = Vec::new();
        let mut exclude = |claim: &OrderedClaim<'_, '_>, reason| {
            if chosen(claim.claim) {
                let excluding = ExcludedClaim {
                    claim: claim.at,
                    reason,
                };
                excluded.push((claim.claim.id, excluding));
            }
        };
        for claim in self.accepted() {
            if let Some(bar) = self.bar(claim.claim) {
                exclude(&claim, bar);
            }
        }
        for claim in self.seen() {
            match self.exclusion(claim.claim, &overruled) {
                // An inactive claim cannot win, but it still ends its author's earlier claim of the
                // value.
                Some(reason @ ExclusionReason::Inactive(_)) if self.takes_effect(claim.claim) => {
                    exclude(&claim, reason);
                    remaining.push(claim);
                }
                Some(reason) => exclude(&claim, reason),
                None => remaining.push(claim),
            }
        }
        remaining.sort_unstable_by(newest_first);
        let cardinality = self.context.cardinality;
        if let Some(moment) = self.terms.valid_at {
            let mut yielding = take_yielding(&mut remaining, cardinality);
            yielding.extend(take_yielding_to_ended(&mut remaining, moment, cardinality));
            for claim in yielding {
                exclude(&claim, ExclusionReason::NotValid);
            }
        }
        let replaced = self.replacements(&remaining);
        let mut candidates = Vec::with_capacity(remaining.len());
        for (claim, replaced) in remaining.into_iter().zip(replaced) {
            match replaced.map(ExclusionReason::Outdated) {
                _ if self.inactivity(claim.claim).is_some() => {}
                Some(_) if self.has_ended(claim.claim) => {
                    exclude(&claim, ExclusionReason::NotValid)
                }
                Some(reason) => exclude(&claim, reason),
                None => candidates.push(claim),
            }
        }
        for claim in lists::take_repeated(&mut candidates) {
            exclude(&claim, ExclusionReason::Repeated);
        }
        candidates.retain(|it| chosen(it.claim));
        if !self.context.confirmations.is_empty() {
            for candidate in &mut candidates {
                let confirmation = self.context.confirmations.get(&candidate.claim.id);
                candidate.clamped = confirmation.map_or(candidate.clamped, |it| it.date);
            }
            candidates.sort_unstable_by(newest_first);
        }
        unite_extended_lists(&mut candidates);
        if self.version.has(LensFeature::TieRules) {
            lists::order_ties(&mut candidates, cardinality);
        }
        excluded.sort_unstable_by_key(|(id, _)| *id);
        SiftedClaims {
            candidates,
            excluded: excluded.into_iter().map(|(_, excluded)| excluded).collect(),
        }
    }

    /// For each of the `claims`, which are sorted newest first, finds the claim that replaces it.
    fn replacements(&self, claims: &[OrderedClaim<'c, 'a>]) -> Vec<Option<RecordId>> {
        let mut replaced = replacements(claims, self.context.cardinality);
        self.keep_confirmed_rows(claims, &mut replaced);
        let is_late = |it: &OrderedClaim<'_, '_>| {
            (self.context.standing).has_left(it.claim.signers(), it.claim.received_at)
        };
        if self.context.decisions.is_empty() || !claims.iter().any(is_late) {
            return replaced;
        }
        let timely = Vec::from_iter(claims.iter().filter(|it| !is_late(it)).copied());
        let by_timely = replacements(&timely, self.context.cardinality);
        let places = claims.iter().zip(&mut replaced);
        for ((claim, replaced), by) in places.filter(|(it, _)| !is_late(it)).zip(by_timely) {
            if self.context.is_decision(claim.claim) {
                *replaced = by;
            }
        }
        replaced
    }

    /// Keeps the claims that were replaced from under another name, if an edition has confirmed
    /// them since. Otherwise a change to one of two joined rows would hide the other.
    fn keep_confirmed_rows(
        &self,
        claims: &[OrderedClaim<'c, 'a>],
        replaced: &mut [Option<RecordId>],
    ) {
        let confirmations = &self.context.confirmations;
        if confirmations.is_empty() || claims.array_windows().all(|[a, b]| a.row == b.row) {
            return;
        }
        let by_id = BTreeMap::from_iter(claims.iter().map(|it| (it.claim.id, it)));
        for (claim, replacement) in claims.iter().zip(replaced) {
            let confirmed_at = confirmations.get(&claim.claim.id).map(|it| it.date);
            replacement.take_if(|id| {
                let newer = by_id.get(id);
                newer.is_some_and(|it| it.row != claim.row && confirmed_at >= Some(it.clamped))
            });
        }
    }

    /// The claims accepted by `as_of`, except those of blocked or unadmitted agents.
    fn seen(&self) -> impl Iterator<Item = OrderedClaim<'c, 'a>> {
        let question = *self;
        self.accepted()
            .filter(move |claim| question.bar(claim.claim).is_none())
    }

    fn bar(&self, claim: &StoredClaim<'_>) -> Option<ExclusionReason> {
        let admission = &self.context.standing.admission;
        admission.bar(claim.signers(), claim.received_at)
    }

    /// The claims accepted at or before `as_of`.
    fn accepted(&self) -> impl Iterator<Item = OrderedClaim<'c, 'a>> {
        let as_of = self.terms.as_of;
        let (editions, moment) = (&self.context.editions, self.terms.valid_at);
        let defined = self.context.unit.as_str();
        let has_units = self.version.has(LensFeature::ValueGroups);
        let has_rows = self.version.has(LensFeature::JoinedRows)
            && self.context.cardinality == Cardinality::One;
        let appraised = self.claims.iter().zip(self.appraisals).enumerate();
        appraised
            .filter(move |(_, (claim, _))| claim.received_at <= as_of)
            .map(move |(at, (claim, appraisal))| OrderedClaim {
                at,
                claim,
                appraisal,
                clamped: claim.clamped_timestamp(),
                unit: match has_units && claim.value.is_number() {
                    true => unit_key(unit_in_force(claim.unit, defined)),
                    false => NO_TEXT,
                },
                group: 0,
                variant: 0,
                voices: 0,
                row: if has_rows { claim.subject } else { NO_TEXT },
                tie_place: TiePlace::default(),
                ties_by_value: false,
                holds_by_addition: false,
                gap: editions.gap_at(claim, moment),
            })
    }

    /// The first reason to exclude `claim`; `None` if there is none.
    fn exclusion(
        &self,
        claim: &StoredClaim<'_>,
        overruled: &OverrulingRecords<'c, 'a>,
    ) -> Option<ExclusionReason> {
        let rule = self.context.retraction_rule(claim);
        overruled
            .retraction_of(claim.id, &rule)
            .or_else(|| self.withdrawal(claim))
            .or_else(|| {
                overruled
                    .successor_of(claim.id, &rule)
                    .map(ExclusionReason::Superseded)
            })
            .or_else(|| self.past_epoch(claim))
            .or_else(|| self.context.editions.excluded.get(&claim.id).copied())
            .or_else(|| self.context.source_changes.lapse(&claim.id))
            .or_else(|| {
                let is_uncurated = self.context.uncurated_decisions.contains(&claim.id);
                is_uncurated.then_some(ExclusionReason::NotCurator)
            })
            .or_else(|| self.inactivity(claim))
            .or_else(|| (!self.is_valid(claim)).then_some(ExclusionReason::NotValid))
    }

    fn is_valid(&self, claim: &StoredClaim<'_>) -> bool {
        self.terms
            .valid_at
            .is_none_or(|moment| claim.validity.contains(moment))
    }

    /// Whether an inactive claim replaces its value. An end does so only at a given moment.
    fn takes_effect(&self, claim: &StoredClaim<'_>) -> bool {
        self.is_valid(claim) && (self.terms.valid_at.is_some() || !claim.is_end())
    }

    fn has_ended(&self, claim: &StoredClaim<'_>) -> bool {
        claim
            .end
            .is_some_and(|end| self.terms.valid_at >= Some(end.at))
    }

    fn withdrawal(&self, claim: &StoredClaim<'_>) -> Option<ExclusionReason> {
        let source = claim.source?;
        let by = self.context.sources.get(&source)?.withdrawn_by?;
        Some(ExclusionReason::SourceWithdrawn { source, by })
    }

    fn past_epoch(&self, claim: &StoredClaim<'_>) -> Option<ExclusionReason> {
        let epoch = claim.epoch.filter(|_| self.epoch_aware)?;
        let by = *self.context.superseded_epochs.get(&epoch)?;
        Some(ExclusionReason::SupersededEpoch { epoch, by })
    }

    fn inactivity(&self, claim: &StoredClaim<'_>) -> Option<ExclusionReason> {
        (!claim.is_active() && !self.terms.include_inactive)
            .then_some(ExclusionReason::Inactive(claim.lifecycle))
    }
}

/// Puts all claims of an author who has added to a list into one row: the addition may name the
/// subject differently than the list does.
fn unite_extended_lists(candidates: &mut [OrderedClaim<'_, '_>]) {
    let added = candidates
        .iter()
        .filter(|it| it.is_addition() || it.claim.added.is_some());
    let authors = BTreeSet::from_iter(added.map(|it| it.claim.authors));
    for candidate in candidates {
        if authors.contains(candidate.claim.authors) {
            candidate.row = NO_TEXT;
        }
    }
}

/// Retractions and superseding claims, indexed by target. Their signers' authority is checked at
/// lookup.
///
/// Lookups never follow a chain, so even a cycle of claims, which hashing rules out, could not make
/// them loop.
struct OverrulingRecords<'c, 'a> {
    /// Retractions, sorted by target and then by id.
    retractions: Vec<(RecordId, &'c ClaimRetraction)>,
    /// Claims that have a parent, sorted by parent and then newest first.
    successors: Vec<(RecordId, OrderedClaim<'c, 'a>)>,
}

impl<'c, 'a> OverrulingRecords<'c, 'a> {
    fn by(question: &QuestionClaims<'c, 'a>) -> Self {
        let retractions = question
            .context
            .retractions
            .iter()
            .map(|retracted| (retracted.target, retracted));
        let following = question
            .seen()
            .filter_map(|candidate| Some((candidate.claim.parent?, candidate)));
        let mut retractions: Vec<_> = retractions.collect();
        let mut successors: Vec<_> = following.collect();
        retractions.sort_unstable_by_key(|(target, retracted)| (*target, retracted.by));
        successors.sort_unstable_by(|(a, first), (b, second)| {
            a.cmp(b).then_with(|| newest_first(first, second))
        });
        Self {
            retractions,
            successors,
        }
    }

    /// Finds the claim's effective retraction with the smallest id or, failing that, its first
    /// quarantine.
    fn retraction_of(&self, claim: RecordId, rule: &ClaimRule<'_>) -> Option<ExclusionReason> {
        let of = |id: RecordId| about(id, &self.retractions).copied();
        let mut quarantine = None;
        for retraction in of(claim).filter(|it| rule.is_in_force(it, of(it.by))) {
            let is_own = (rule.standing.identities).share(&retraction.signers, rule.authors);
            if !retraction.is_quarantine || is_own {
                return Some(ExclusionReason::Retracted(retraction.by));
            }
            quarantine.get_or_insert(ExclusionReason::Quarantined(retraction.by));
        }
        quarantine
    }

    /// The newest claim that supersedes `claim`. Whoever may retract a claim may supersede it.
    fn successor_of(&self, claim: RecordId, rule: &ClaimRule<'_>) -> Option<RecordId> {
        let others = about(claim, &self.successors).map(|other| other.claim);
        let mut others = others.filter(|other| other.id != claim);
        let found = others.find(|other| rule.entitles(other.signers(), other.received_at));
        found.map(|other| other.id)
    }
}

/// Yields the entries of a sorted slice whose key is `id`.
fn about<T>(id: RecordId, sorted: &[(RecordId, T)]) -> impl Iterator<Item = &T> {
    let start = sorted.partition_point(|(target, _)| *target < id);
    sorted
        .iter()
        .skip(start)
        .take_while(move |(target, _)| *target == id)
        .map(|(_, what)| what)
}
