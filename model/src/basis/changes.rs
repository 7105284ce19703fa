//! Finds the decisions whose sources have changed what they state.
//!
//! A source that has no claim on the question at all has not changed: its claims may lie under an
//! alias that the query does not follow, or may not have arrived yet.

use super::sources::{PeriodStatements, digest_of_all, statement_digest, stating};
use super::{ArchivedClaim, DecisionBasis, QuestionSources, ShortDigest};
use crate::lens::{ExclusionReason, LensContext, LensFeature, StoredClaim};
use crate::timeline::RetractionTimes;
use crate::{RecordId, Stamp, Timestamp};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// For each claim of a decision, how the sources have changed since. The default is empty.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SourceChanges(BTreeMap<RecordId, Arc<SourceChange>>);

/// How the sources compare with the basis of one decision.
#[derive(Debug, PartialEq, Eq)]
pub struct SourceChange {
    /// Whether a source that the curator decided between states something else now, or nothing.
    pub has_changed: bool,
    /// Whether the decision is a review's judgement, which lapses on such a change.
    pub is_judgement: bool,
    /// The counting claims of new and of changed sources; `None` if the decision signs no basis.
    pub unseen_claims: Option<BTreeSet<RecordId>>,
}

impl SourceChanges {
    /// Compares each decision among `claims` with the other claims. `retracted_at` has the
    /// timestamp of each retraction in `context`. The result is empty before lens version 7.
    pub fn of(
        claims: &[ArchivedClaim<'_>],
        context: &LensContext,
        retracted_at: &BTreeMap<RecordId, Timestamp>,
    ) -> Self {
        let mut changes = Self::default();
        if !context.has(LensFeature::DecisionBases) {
            return changes;
        }
        let sources = QuestionSources::new(claims.iter().copied(), context);
        let mut decisions = Vec::from_iter(claims);
        decisions.retain(|it| context.decisions.contains(&it.claim.id));
        decisions.sort_by_key(|ArchivedClaim { claim, .. }| {
            let period = (claim.validity.from(), claim.validity.to());
            (period, claim.authors, claim.list_order(), claim.id)
        });
        let mut statements = BTreeMap::new();
        // The values of a list are one decision, and the first of them has its basis.
        for decision in decisions.chunk_by(|one, next| are_one_statement(&one.claim, &next.claim)) {
            let Some(ArchivedClaim { claim, archive }) = decision.first().copied() else {
                continue;
            };
            let period = claim.validity;
            let now = statements
                .entry((period.from(), period.to()))
                .or_insert_with(|| sources.statements(period));
            let is_judgement = context.sampled.contains(&claim.id);
            let basis = DecisionBasis::signed_in(archive);
            let has_changed = match &basis {
                Some(basis) => basis.differs_from(now),
                None => {
                    let earlier = sources.before(claim, retracted_at);
                    let decided = statement_digest(decision.iter().map(|it| &it.claim).collect());
                    // A review asks only about what some source states.
                    let are_all_silent = !now.is_empty() && stating(now).next().is_none();
                    is_judgement && are_all_silent
                        || have_moved(&earlier.statements(period), now, decided)
                }
            };
            let change = Arc::new(SourceChange {
                has_changed,
                is_judgement,
                unseen_claims: basis.map(|basis| basis.unseen_claims(now)),
            });
            let ids = decision.iter().map(|it| it.claim.id);
            changes.0.extend(ids.map(|id| (id, Arc::clone(&change))));
        }
        changes
    }

    /// How the sources have changed since the decision that the claim `id` belongs to.
    pub fn since(&self, id: &RecordId) -> Option<&SourceChange> {
        self.0.get(id).map(Arc::as_ref)
    }

    /// The reason to exclude the claim `id`, if it belongs to a judgement that has lapsed.
    pub fn lapse(&self, id: &RecordId) -> Option<ExclusionReason> {
        let change = self.since(id)?;
        (change.is_judgement && change.has_changed).then_some(ExclusionReason::Lapsed)
    }

    /// The stamp from which these changes hold, for a history: when the last statement or
    /// retraction began that followed a decision. `None` if none did.
    pub fn valid_since(
        &self,
        claims: &[StoredClaim<'_>],
        retractions: &BTreeMap<RecordId, RetractionTimes>,
    ) -> Option<Stamp> {
        let is_decision = |claim: &&StoredClaim<'_>| self.0.contains_key(&claim.id);
        let decisions = claims.iter().filter(is_decision);
        let decided_at = decisions.map(|it| it.received_at).min()?;
        let stated = (claims.iter().filter(|it| !is_decision(it)))
            .map(|it| ((it.authors, it.timestamp, it.added), it.received_at));
        let retracted = retractions
            .values()
            .map(|it| (it.timestamp, it.received_at));
        last_beginning(stated, decided_at).max(last_beginning(retracted, decided_at))
    }
}

impl DecisionBasis {
    fn differs_from(&self, now: &PeriodStatements) -> bool {
        let present = (self.listed.iter())
            .filter_map(|(key, listed)| Some(now.get(key)?.digest(*key) == *listed));
        let unchanged = Vec::from_iter(present);
        // The row has lost all the sources of the basis, and has others instead.
        let are_all_replaced =
            !self.listed.is_empty() && unchanged.is_empty() && stating(now).next().is_some();
        unchanged.contains(&false) || are_all_replaced || !self.has_the_others(now)
    }

    /// Whether the sources that are not listed one by one state what they did. There a new source
    /// cannot be told from a changed one.
    fn has_the_others(&self, now: &PeriodStatements) -> bool {
        let last = self.listed.keys().next_back();
        let others = stating(now).filter(|(key, _)| Some(*key) > last);
        self.others.is_none() || self.others == digest_of_all(others)
    }

    fn unseen_claims(&self, now: &PeriodStatements) -> BTreeSet<RecordId> {
        let last = self.listed.keys().next_back();
        let saw_the_others = self.others.is_some() && self.has_the_others(now);
        let unseen = stating(now).filter(|(key, stated)| match self.listed.get(*key) {
            Some(listed) => stated.digest(**key) != *listed,
            None => !(saw_the_others && Some(*key) > last),
        });
        unseen.flat_map(|(_, it)| &it.claims).copied().collect()
    }
}

/// Compares the sources for a decision that signs no basis, given what they stated before it and
/// the digest of the `decided` values.
///
/// A source without an earlier claim counts as changed if its statement is a new one, because a
/// long history is read only from each author's latest statement on.
fn have_moved(earlier: &PeriodStatements, now: &PeriodStatements, decided: ShortDigest) -> bool {
    let mut known = BTreeSet::from([decided]);
    known.extend(earlier.values().flat_map(|it| &it.digests));
    now.iter().any(
        |(key, stated)| match earlier.get(key).filter(|it| !it.digests.is_empty()) {
            Some(before) => before.digests != *stated.present(),
            None => !stated.digests.is_subset(&known),
        },
    )
}

fn are_one_statement(one: &StoredClaim<'_>, next: &StoredClaim<'_>) -> bool {
    (one.validity, one.authors) == (next.validity, next.authors)
        && (one.timestamp == next.timestamp || next.marks.is_addition())
}

/// Groups the records that were accepted after `after` by their marks, and returns when the last
/// group began.
fn last_beginning<Mark: Ord>(
    records: impl Iterator<Item = (Mark, Stamp)>,
    after: Stamp,
) -> Option<Stamp> {
    let mut beginnings = BTreeMap::new();
    for (mark, stamp) in records.filter(|(_, stamp)| *stamp > after) {
        let first = beginnings.entry(mark).or_insert(stamp);
        *first = stamp.min(*first);
    }
    beginnings.into_values().max()
}
