//! The history of an answer: a sweep backwards over the time of acceptance, from `as_of`.
//!
//! One sweep is valid only while the context filters claims in the same way: back to the last
//! change to a curator, an alias, a definition, or the status of a source or an epoch. There the
//! caller starts another sweep.

use super::QuestionTimeline;
use super::live::LiveClaims;
use crate::id::{AgentId, RecordId};
use crate::lens::{ClaimRetraction, LensContext, StoredClaim};
use crate::record::Validity;
use crate::time::{Stamp, Timestamp, ValidTime};
use std::collections::BTreeMap;

/// The event times that a history needs in addition to the claims and their context.
#[derive(Clone, Debug, Default)]
pub struct HistoryEvents {
    /// The stamp from which the context is valid. The history's oldest step is at this time.
    pub since: Stamp,
    /// The source that was withdrawn at `since`, if any.
    pub withdrawn: Option<RecordId>,
    /// The times of each retraction in the context, by its id.
    pub retractions: BTreeMap<RecordId, RetractionTimes>,
    /// The stamps at which the claims' weights changed, for example by a vote or by learning.
    pub reweighed: Vec<Stamp>,
    /// If true, each step checks validity at its own time; otherwise all steps use `valid_at`.
    pub follows_clock: bool,
}

/// When a retraction was made.
#[derive(Clone, Copy, Debug)]
pub struct RetractionTimes {
    /// The timestamp that the retraction's authors signed.
    pub timestamp: Timestamp,
    /// When a node accepted the retraction.
    pub received_at: Stamp,
}

/// A step in a question's history, at which its answer may change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AcceptanceStep {
    /// When the step's first record was accepted. Equals `as_of` if there is only one.
    pub begun_at: Stamp,
    /// When the step's last record was accepted.
    pub as_of: Stamp,
    /// The kind of event behind the step.
    pub cause: StepCause,
    /// The claims that were made or retracted in this step, oldest event first.
    pub about: Vec<usize>,
    /// The sorted indices of the claims that count after this step.
    pub claims: Vec<usize>,
}

crate::named_enum! {
    /// The kind of event that caused a step in an answer's history.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
    pub enum StepCause {
        /// The step has a cause other than a new claim or a retraction, such as a release from
        /// quarantine or the end of a period.
        Other = "other",
        /// Claims were retracted or quarantined, or their source was withdrawn.
        Retraction = "retraction",
        /// Claims were made.
        Claim = "claim",
    }
}

impl QuestionTimeline<'_> {
    /// The steps from `as_of` back to `events.since`, the latest first.
    pub fn history<'h>(
        &'h self,
        events: &'h HistoryEvents,
    ) -> impl Iterator<Item = AcceptanceStep> {
        AcceptanceSweep::new(self, events)
    }
}

struct AcceptanceSweep<'t> {
    timeline: &'t QuestionTimeline<'t>,
    events: &'t HistoryEvents,
    /// Retractions, keyed by target.
    retractions: BTreeMap<RecordId, Vec<(&'t ClaimRetraction, RetractionTimes)>>,
    /// Claims that have a parent, keyed by the parent's id.
    successors: BTreeMap<RecordId, Vec<StoredClaim<'t>>>,
    /// The times at which claims may start or stop counting that the history has yet to visit, in
    /// ascending order.
    moments: Vec<ClaimMoment>,
    live: LiveClaims<'t>,
    /// A scratch copy of the timeline's context, holding the retractions of one claim at a time.
    context: LensContext,
}

/// A moment at which a claim may begin or cease to count.
struct ClaimMoment {
    at: Stamp,
    claim: Option<usize>,
    cause: StepCause,
    /// Identifies the statement, so that its records form one step.
    statement: Option<StatementMark>,
}

#[derive(Clone, PartialEq, Eq)]
struct StatementMark {
    signers: Vec<AgentId>,
    timestamp: Timestamp,
    /// When the value was appended to its list. Needed because it shares the list's timestamp.
    added_ms: Option<u64>,
}

impl ClaimMoment {
    fn other(at: Stamp, claim: Option<usize>) -> Self {
        Self {
            at,
            claim,
            cause: StepCause::Other,
            statement: None,
        }
    }
}

impl<'t> AcceptanceSweep<'t> {
    fn new(timeline: &'t QuestionTimeline<'t>, events: &'t HistoryEvents) -> Self {
        let mut sweep = Self {
            timeline,
            events,
            retractions: BTreeMap::new(),
            successors: BTreeMap::new(),
            moments: Vec::new(),
            live: LiveClaims::none(timeline),
            context: timeline.context.clone(),
        };
        for retraction in timeline.retractions {
            let timed = events
                .retractions
                .get(&retraction.by)
                .map(|times| (retraction, *times));
            sweep
                .retractions
                .entry(retraction.target)
                .or_default()
                .extend(timed);
        }
        for claim in timeline.claims {
            if let Some(parent) = claim.parent {
                sweep.successors.entry(parent).or_default().push(*claim);
            }
        }
        let as_of = timeline.how.terms.as_of;
        for (at, claim) in timeline.upheld_claims() {
            sweep.live.set(at, sweep.is_valid(claim, as_of));
        }
        let of_claims = timeline
            .claims
            .iter()
            .enumerate()
            .flat_map(|(at, claim)| sweep.moments_of(at, claim));
        let of_context = events
            .reweighed
            .iter()
            .chain([&events.since])
            .map(|at| ClaimMoment::other(*at, None));
        let mut moments: Vec<_> = of_claims.chain(of_context).collect();
        moments.retain(|moment| (events.since..=as_of).contains(&moment.at));
        // Break ties by id, so that the history does not depend on the order of the input claims.
        let id = |claim: Option<usize>| Some(timeline.claims.get(claim?)?.id);
        moments.sort_by_key(|moment| (moment.at, moment.cause, id(moment.claim)));
        Self { moments, ..sweep }
    }

    fn moments_of(&self, number: usize, claim: &StoredClaim<'_>) -> Vec<ClaimMoment> {
        let other = |at| ClaimMoment::other(at, Some(number));
        // Claims for other periods only count as steps if they change the answer.
        let is_meant = match self.events.follows_clock {
            true => (claim.validity.to()).is_none_or(|to| ValidTime::from(claim.received_at) < to),
            false => self.is_valid(claim, claim.received_at),
        };
        let stated = |at, cause, statement| match is_meant {
            true => ClaimMoment {
                cause,
                statement,
                ..other(at)
            },
            false => other(at),
        };
        let mark = StatementMark {
            signers: claim.signers().iter().map(AgentId::from).collect(),
            timestamp: claim.timestamp,
            added_ms: claim.added,
        };
        let mut moments = vec![stated(claim.received_at, StepCause::Claim, Some(mark))];
        for (retraction, times) in self.retractions_of(claim.id) {
            let signers = retraction.signers.clone();
            if (self.context.standing).may_judge(&signers, times.received_at, claim.authors) {
                let mark = StatementMark {
                    signers,
                    timestamp: times.timestamp,
                    added_ms: None,
                };
                moments.push(stated(times.received_at, StepCause::Retraction, Some(mark)));
                // An undoing that arrived first has no effect until its retraction arrives.
                moments.extend(
                    self.retractions_of(retraction.by)
                        .filter(|(_, it)| it.received_at > times.received_at)
                        .map(|(_, it)| other(it.received_at)),
                );
            }
        }
        if claim.source.is_some() && claim.source == self.events.withdrawn {
            moments.push(stated(self.events.since, StepCause::Retraction, None));
        }
        moments.extend(self.successors_of(claim.id).map(|it| other(it.received_at)));
        if self.events.follows_clock {
            let ends = (self.context.editions.periods_of(claim)).flat_map(Validity::bounds);
            moments.extend(
                ends.filter_map(|end| Stamp::new(end.ms().try_into().ok()?, 0))
                    .map(other),
            );
        }
        moments.retain(|moment| moment.at >= claim.received_at);
        moments
    }

    fn retractions_of(
        &self,
        target: RecordId,
    ) -> impl Iterator<Item = &(&'t ClaimRetraction, RetractionTimes)> {
        self.retractions.get(&target).into_iter().flatten()
    }

    fn successors_of(&self, parent: RecordId) -> impl Iterator<Item = &StoredClaim<'t>> {
        self.successors.get(&parent).into_iter().flatten()
    }

    fn is_valid(&self, claim: &StoredClaim<'_>, as_of: Stamp) -> bool {
        self.valid_at(as_of)
            .is_none_or(|at| claim.validity.contains(at))
    }

    fn valid_at(&self, as_of: Stamp) -> Option<ValidTime> {
        let own_time = self.events.follows_clock.then(|| as_of.into());
        own_time.or(self.timeline.how.terms.valid_at)
    }

    /// Re-evaluates whether one claim is live at `as_of`, from its retractions and successors.
    fn judge(&mut self, number: usize, as_of: Stamp) {
        let Some(claim) = self.timeline.claims.get(number) else {
            return;
        };
        let undoings =
            (self.retractions_of(claim.id)).flat_map(|(it, _)| self.retractions_of(it.by));
        let known = (self.retractions_of(claim.id).chain(undoings))
            .filter(|(_, times)| times.received_at <= as_of);
        self.context.retractions = known.map(|(it, _)| ClaimRetraction::clone(it)).collect();
        let family = Vec::from_iter(
            [claim]
                .into_iter()
                .chain(self.successors_of(claim.id))
                .copied(),
        );
        let mut how = self.timeline.how;
        how.terms.as_of = as_of;
        let is_upheld = how.upheld(&family, &self.context).first() == Some(&0);
        self.live
            .set(number, is_upheld && self.is_valid(claim, as_of));
    }
}

impl Iterator for AcceptanceSweep<'_> {
    type Item = AcceptanceStep;

    fn next(&mut self) -> Option<AcceptanceStep> {
        let last = self.moments.last()?;
        let statement = last.statement.clone();
        let mut step = AcceptanceStep {
            begun_at: last.at,
            as_of: last.at,
            cause: last.cause,
            about: Vec::new(),
            claims: self.live.counting(self.valid_at(last.at)),
        };
        while let Some(moment) = self.moments.pop_if(|it| {
            it.at == step.begun_at
                || statement.is_some() && it.statement == statement && it.cause == step.cause
        }) {
            step.begun_at = moment.at;
            let Some(claim) = moment.claim else { continue };
            self.judge(claim, moment.at.previous());
            if moment.cause == step.cause && step.cause != StepCause::Other {
                step.about.push(claim);
            }
        }
        step.about.reverse();
        Some(step)
    }
}
