//! A question as an act sees it: which claims are the agent's, and which count in a period.

use super::records::claim_id;
use super::{ActEffect, DraftedClaim, OwnClaim, OwnClaims};
use crate::id::ArchivedAgentId;
use crate::lens::{
    self, Cardinality, ExclusionReason, LensContext, LensTerms, Rule, StoredClaim,
    TIMESTAMP_LEAD_MS_MAX,
};
use crate::record::{ArchivedStoredBody, StoredBody, Validity};
use crate::timeline::{PERIOD_META_KEY, QuestionTimeline, TimelineTerms};
use crate::{AgentId, Assertion, RecordId, Stamp, Timestamp, ValidTime};
use rkyv::rancor::{Panic, ResultExt as _};
use rkyv::util::AlignedVec;
use std::collections::{BTreeMap, BTreeSet};

/// The input for drafting an act: the claims on one question, including aliases, and the limits.
#[derive(Clone, Copy)]
pub struct ActQuestion<'a> {
    /// All of the acting agent's claims on this subject and predicate, in any order. Also includes
    /// other agents' claims on them if [`super::Act::reads_others`].
    pub claims: &'a [StoredClaim<'a>],
    /// The archived body of each claim, in the same order.
    pub archives: &'a [&'a ArchivedStoredBody<Assertion>],
    /// The retractions, votes and other context of the claims.
    pub context: &'a LensContext,
    /// The node's time. No claim was accepted later.
    pub as_of: Stamp,
    /// The cluster's active format version, which drafted records must conform to.
    pub format: u16,
    /// Soft limit on the bytes of retractions and their targets in one round.
    pub room_bytes: usize,
}

/// A set of indices into a question's claims. Drafts are numbered after the stored claims.
pub(super) type ClaimSet = BTreeSet<usize>;

/// Archives drafts, so that [`AgentView::as_stored`] can show them to the lens.
pub(super) fn unsigned_archives<'a>(
    drafts: impl IntoIterator<Item = &'a DraftedClaim>,
) -> BTreeMap<RecordId, AlignedVec> {
    let archive = |DraftedClaim { claim, .. }: &DraftedClaim| {
        let unsigned = StoredBody {
            body: claim.clone(),
            signatures: Vec::new(),
        };
        let bytes = rkyv::to_bytes::<Panic>(&unsigned).always_ok();
        (claim_id(claim), bytes)
    };
    drafts.into_iter().map(archive).collect()
}

/// The claims on a question, classified from one agent's point of view.
pub(super) struct AgentView<'a> {
    pub question: &'a ActQuestion<'a>,
    /// The claims of any author, except those excluded for all periods, as by a retraction.
    pub upheld: ClaimSet,
    /// The claims that the agent's identity signed or co-signed, including excluded ones.
    pub signed: ClaimSet,
    /// The unretracted claims that the agent signed alone, without its ends of values.
    pub own: ClaimSet,
    /// The agent's unretracted claims that only an edition or an undo keeps from counting.
    pub dormant: ClaimSet,
    /// The additions of items that their authors already state.
    pub repeated: ClaimSet,
}

impl<'a> AgentView<'a> {
    pub(super) fn of(question: &'a ActQuestion<'a>, agent: AgentId) -> Self {
        let mut view = Self {
            question,
            upheld: (0..question.claims.len()).collect(),
            signed: ClaimSet::new(),
            own: ClaimSet::new(),
            dormant: ClaimSet::new(),
            repeated: ClaimSet::new(),
        };
        let agent = question.context.standing.identities.identity(agent);
        let is_signed =
            |claim: &StoredClaim<'_>| claim.authors.iter().any(|it| AgentId::from(it) == agent);
        view.signed = view.those(&view.upheld, is_signed);
        view.own = view.those(&view.signed, |it| it.authors.len() == 1 && !it.is_end());
        let context = question.context;
        let retracted = BTreeSet::from_iter(context.retractions.iter().map(|it| it.target));
        view.dormant = view.those(&view.own, |claim| {
            context.editions.excluded.contains_key(&claim.id) && !retracted.contains(&claim.id)
        });
        let terms = LensTerms::at(question.as_of);
        let sifted = lens::resolve(Rule::None.into(), question.claims, &terms, question.context);
        for excluded in sifted.excluded {
            if !excluded.reason.depends_on_period() {
                view.upheld.remove(&excluded.claim);
            }
            if excluded.reason == ExclusionReason::Repeated {
                view.repeated.insert(excluded.claim);
            }
            if matches!(
                excluded.reason,
                ExclusionReason::Retracted(_) | ExclusionReason::Dropped
            ) {
                view.own.remove(&excluded.claim);
            }
        }
        view
    }

    pub(super) fn has_many_values(&self) -> bool {
        self.question.context.cardinality == Cardinality::Many
    }

    pub(super) fn is_curator(&self, agent: AgentId) -> bool {
        self.question.context.standing.curators.is_in_office(&agent)
    }

    /// The identity of `agent` as the author of a claim, if its key is linked to one.
    pub(super) fn identity(&self, agent: AgentId) -> Option<Vec<ArchivedAgentId>> {
        let identities = &self.question.context.standing.identities;
        identities.authors(&[ArchivedAgentId(agent.0)])
    }

    /// The agent's own claims that count in some period, or would if no other replaced them.
    pub(super) fn upheld_own(&self) -> ClaimSet {
        &self.own & &self.upheld
    }

    /// Picks a timestamp after all of the `earlier` claims, even those made in the same millisecond
    /// or with a fast clock.
    pub(super) fn next_timestamp(&self, now: Timestamp, earlier: &ClaimSet) -> Timestamp {
        let later = self
            .each(earlier)
            .map(|(_, claim)| claim.clamped_timestamp().ms() + 1);
        let believed = later.filter(|ms| *ms <= now.ms() + TIMESTAMP_LEAD_MS_MAX);
        believed
            .filter_map(Timestamp::from_ms)
            .fold(now, Timestamp::max)
    }

    /// The stored claims of a set, with their positions.
    pub(super) fn each(
        &self,
        set: &ClaimSet,
    ) -> impl Iterator<Item = (usize, &'a StoredClaim<'a>)> {
        set.iter()
            .filter_map(|at| Some((*at, self.question.claims.get(*at)?)))
    }

    pub(super) fn those(
        &self,
        set: &ClaimSet,
        is_meant: impl Fn(&StoredClaim<'a>) -> bool,
    ) -> ClaimSet {
        self.each(set)
            .filter_map(|(at, claim)| is_meant(claim).then_some(at))
            .collect()
    }

    pub(super) fn decisions(&self, set: &ClaimSet) -> ClaimSet {
        self.those(set, |claim| {
            self.question.context.decisions.contains(&claim.id)
        })
    }

    /// Sorts claims by statement, oldest first, and then by list position.
    pub(super) fn in_order(&self, set: &ClaimSet) -> Vec<usize> {
        let mut claims: Vec<_> = self.each(set).collect();
        claims.sort_unstable_by_key(|(_, claim)| (claim.list_order(), claim.id));
        claims.into_iter().map(|(at, _)| at).collect()
    }

    pub(super) fn period_name(&self, at: usize) -> Option<&'a str> {
        let mut meta = self.question.archives.get(at)?.body.meta.pairs();
        meta.find_map(|(key, name)| (key == PERIOD_META_KEY).then_some(name))
    }

    pub(super) fn decoded(&self, at: usize) -> Option<StoredBody<Assertion>> {
        let archive = *self.question.archives.get(at)?;
        Some(rkyv::deserialize::<StoredBody<Assertion>, Panic>(archive).always_ok())
    }

    /// Drafts as if they were stored now, by the agent's `identity` if its key is linked to one.
    pub(super) fn as_stored<'b>(
        &self,
        archives: &'b BTreeMap<RecordId, AlignedVec>,
        identity: Option<&'b [ArchivedAgentId]>,
    ) -> Vec<StoredClaim<'b>> {
        let drafts = archives.iter().map(|(id, bytes)| {
            let archive = rkyv::access::<ArchivedStoredBody<Assertion>, Panic>(bytes).always_ok();
            let mut claim = StoredClaim::of(*id, self.question.as_of, archive);
            if let Some(identity) = identity {
                claim.attribute_to(identity);
            }
            claim
        });
        drafts.collect()
    }

    /// The agent's own claims that count at some moment of a period.
    pub(super) fn before(&self, period: Validity) -> ClaimSet {
        &self.after(period, &[], &ClaimSet::new()) & &self.own
    }

    /// The agent's own claims that count at one moment.
    pub(super) fn list_at(&self, moment: ValidTime) -> ClaimSet {
        self.list_after(moment, &[], &ClaimSet::new())
    }

    /// Like [`Self::list_at`], after adding `drafts` and removing `retracted`.
    pub(super) fn list_after(
        &self,
        moment: ValidTime,
        drafts: &[StoredClaim<'_>],
        retracted: &ClaimSet,
    ) -> ClaimSet {
        let period = Validity::new(Some(moment), ValidTime::from_ms(moment.ms() + 1));
        let counting = period.map(|period| self.after(period, drafts, retracted));
        &counting.unwrap_or_default() & &self.own
    }

    /// The agent's claims that would count in `period` after adding `drafts` and removing
    /// `retracted`.
    pub(super) fn after(
        &self,
        period: Validity,
        drafts: &[StoredClaim<'_>],
        retracted: &ClaimSet,
    ) -> ClaimSet {
        self.counting(
            period,
            &(&(&self.signed & &self.upheld) - retracted),
            drafts,
        )
    }

    /// Selects the upheld claims and drafts that count at some moment of `period`.
    pub(super) fn counting(
        &self,
        period: Validity,
        stored: &ClaimSet,
        drafts: &[StoredClaim<'_>],
    ) -> ClaimSet {
        let mut counting = ClaimSet::new();
        let mut all: Vec<_> = self.each(stored).collect();
        all.extend((self.question.claims.len()..).zip(drafts));
        // An end also decides which claims give way before it.
        all.retain(|(_, claim)| claim.is_end() || period.overlap(claim.validity).is_some());
        let (positions, claims): (Vec<usize>, Vec<StoredClaim<'_>>) =
            all.into_iter().map(|(at, it)| (at, *it)).unzip();
        let how = TimelineTerms {
            lens: Some(Rule::None.into()),
            terms: LensTerms::at(self.question.as_of),
            chosen: &|_| true,
        };
        let timeline = QuestionTimeline::new(&claims, self.question.context, how);
        for period in timeline.periods_within(period) {
            counting.extend(period.claims.iter().filter_map(|at| positions.get(*at)));
        }
        counting
    }

    /// Compares which of the agent's claims count before and after an act.
    pub(super) fn effect(&self, before: &ClaimSet, after: &ClaimSet) -> ActEffect {
        ActEffect {
            ended: self.listed(&(before - after)),
            kept: self.listed(&(before & after)),
            restored: self.listed(&(&(after & &self.own) - before)),
            ..ActEffect::default()
        }
    }

    pub(super) fn listed(&self, set: &ClaimSet) -> OwnClaims {
        let first = self.in_order(set).into_iter().take(OwnClaims::LISTED_MAX);
        let listed = first.filter_map(|at| {
            let stored = self.question.claims.get(at)?;
            let mut claim = self.decoded(at)?.body;
            if stored.end.is_some() {
                claim.validity = stored.period();
                claim.meta.remove(PERIOD_META_KEY);
            }
            Some(OwnClaim {
                id: stored.id,
                received_at: stored.received_at,
                claim,
            })
        });
        OwnClaims {
            count: set.len(),
            listed: listed.collect(),
        }
    }
}

impl std::fmt::Debug for ActQuestion<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_list().entries(self.claims).finish()
    }
}
