//! The steps of one span of a history, each with its answer.

use super::HistoryWalk;
use crate::read::page::GatheredPage;
use api::database::{PastAnswer, QueryPlan, ReadError, ResolvedQuestion, ValidAt, hold_the_same};
use model::lens::{HalfLife, StoredClaim};
use model::timeline::{AcceptanceStep, HistoryEvents, RetractionTimes, StepCause};
use model::{Question, Stamp};
use resolve::curation::events::ContextPast;
use resolve::error::to_client_error;
use resolve::lens_context::ClaimContext;
use resolve::question::LoadedQuestion;
use resolve::scan::ReadCaches;
use std::ops::ControlFlow;
use std::sync::Arc;
use storage::store::StoreReader;
use storage::stored::StoredRecord;

/// Maximum number of claims shown for one step.
const STEP_CLAIMS_MAX: usize = 20;

/// The records on a question as of the end of a span.
pub(super) struct HistorySpan {
    pub(super) question: Question,
    pub(super) plan: QueryPlan,
    pub(super) gathered: GatheredPage,
    /// The time of the operators' last ruling.
    pub(super) ruled_at: Stamp,
}

/// Whether and how a question's history continues once one time span has been read.
pub(super) enum SpanEnd {
    /// Continue the history with the earlier time span that ends at this stamp.
    Follows(Stamp),
    /// The lens needs votes, which were not read. Read this time span again with votes.
    LacksVotes,
    PageEnds,
}

/// A question and its context at a past time; `None` if it had no claims then.
type QuestionThen<'a> = Option<(LoadedQuestion<'a>, ClaimContext<'a>)>;

impl HistorySpan {
    pub(super) fn walk(
        &self,
        reader: &StoreReader,
        caches: &ReadCaches,
        walk: &mut HistoryWalk,
    ) -> Result<SpanEnd, ReadError> {
        let as_of = self.gathered.page.as_of;
        let unreadable = |error| to_client_error(&error);
        let identities = &caches.identities;
        let standing = identities.standing(reader, &self.gathered.standing, as_of);
        let standing = standing.map_err(unreadable)?;
        let links = identities.links(reader, |links| links.until(&standing, as_of));
        let past = ContextPast {
            reader,
            standing: &standing.on(&[self.question.subject.as_str()]),
            links: &links.map_err(unreadable)?,
            aliases: Some(&self.gathered.aliases).filter(|_| self.plan.selection.follow_aliases),
            as_of,
        };
        let renamed_at = past.renamed_at(&self.question)?;
        let mut events = self.own_events(walk.page.is_abridged);
        events.since = events.since.max(renamed_at.unwrap_or(Stamp::ZERO));
        let load = |as_of| self.load(reader, caches, as_of);
        let flow = match load(as_of)? {
            Some((all, _)) if all.lacks_votes() => return Ok(SpanEnd::LacksVotes),
            Some((all, sources)) => {
                events.since = events.since.max(past.edited_at(sources.editions())?);
                for companion in self.gathered.found.iter().flat_map(|it| &it.companions) {
                    let records = || companion.all_records();
                    let claims = records().filter_map(|record| {
                        Some(StoredClaim::of(
                            record.id(),
                            record.stamp(),
                            record.assertion()?,
                        ))
                    });
                    past.add(&mut events, &companion.question, &Vec::from_iter(claims))?;
                    events.reweighed.extend(records().map(StoredRecord::stamp));
                }
                past.add(&mut events, &self.question, &all.claims)?;
                let changes = &all.context.source_changes;
                let changed_at = changes.valid_since(&all.claims, &events.retractions);
                events.since = events.since.max(changed_at.unwrap_or(Stamp::ZERO));
                events.reweighed.sort_unstable();
                let mut answers = SpanAnswers {
                    all: &all,
                    events: &events,
                    load: &load,
                    loaded: None,
                };
                answers.walk(walk)?
            }
            None => {
                // The question can only have had earlier claims under an alias that it has since
                // lost.
                events.since = renamed_at.map_or(Stamp::ZERO, |_| events.since);
                walk.push(other(events.since, None))
            }
        };
        Ok(match flow.is_break() || events.since == Stamp::ZERO {
            true => SpanEnd::PageEnds,
            false => SpanEnd::Follows(events.since.previous()),
        })
    }

    /// Collects the events found in the question's own records: retractions and votes.
    fn own_events(&self, is_abridged: bool) -> HistoryEvents {
        let mut events = HistoryEvents {
            since: self.ruled_at,
            follows_clock: self.plan.valid_at == ValidAt::AsOf,
            ..HistoryEvents::default()
        };
        for held in self.gathered.found.iter().flat_map(|found| &found.claims) {
            let received_at = held.record.stamp();
            if let Some(signed) = held.record.retraction() {
                let times = RetractionTimes {
                    timestamp: (&signed.body.timestamp).into(),
                    received_at,
                };
                events.retractions.insert(held.record.id(), times);
            }
            events
                .reweighed
                .extend(held.record.vote().map(|_| received_at));
            // In an abridged question, unread claims may have mattered before the last record.
            if is_abridged {
                events.since = events.since.max(received_at);
            }
        }
        events
    }

    fn load<'a>(
        &'a self,
        reader: &'a StoreReader,
        caches: &'a ReadCaches,
        as_of: Stamp,
    ) -> Result<QuestionThen<'a>, ReadError> {
        let GatheredPage {
            found,
            aliases,
            standing,
            ..
        } = &self.gathered;
        let Some(found) = found.first() else {
            return Ok(None);
        };
        let mut sources =
            ClaimContext::new(reader, caches, Arc::clone(standing), as_of).following(aliases);
        let loaded = LoadedQuestion::load(&self.plan, self.plan.terms(as_of), found, &mut sources)?;
        Ok(loaded.map(|loaded| (loaded, sources)))
    }
}

/// Computes a question's past answer at each step in one time span of its history.
struct SpanAnswers<'s, 'a> {
    all: &'s LoadedQuestion<'a>,
    events: &'s HistoryEvents,
    load: &'s dyn Fn(Stamp) -> Result<QuestionThen<'a>, ReadError>,
    /// The last context loaded, with the number of weight-changing events up to its time.
    loaded: Option<(usize, QuestionThen<'a>)>,
}

impl SpanAnswers<'_, '_> {
    fn walk(&mut self, walk: &mut HistoryWalk) -> Result<ControlFlow<()>, ReadError> {
        let all = self.all;
        let first_claimed = all.claims.iter().map(|claim| claim.received_at).min();
        let fades = all.terms.half_life != HalfLife::Off || !all.context.trust.is_empty();
        let mut until = all.terms.as_of;
        for step in all.timeline().history(self.events) {
            if Some(step.as_of) < first_claimed {
                return Ok(walk.push(other(self.events.since, None)));
            }
            while fades && let Some(faded) = self.last_fading(&step, until)? {
                until = Stamp::end_of_ms(faded.as_of.ms() - 1);
                if walk.push(faded).is_break() {
                    return Ok(ControlFlow::Break(()));
                }
            }
            let claims = all.views(step.about.iter().copied().take(STEP_CLAIMS_MAX));
            let ids = claims.iter().map(|claim| claim.id);
            let past = PastAnswer {
                cause: step.cause,
                citing: ids
                    .filter(|id| all.context.citations.contains(id))
                    .collect(),
                claims,
                claims_left_out: step.about.len().saturating_sub(STEP_CLAIMS_MAX),
                ..other(step.as_of, self.answer(&step, step.as_of)?)
            };
            if walk.push(past).is_break() {
                return Ok(ControlFlow::Break(()));
            }
            until = step.begun_at.previous();
        }
        Ok(ControlFlow::Continue(()))
    }

    /// Finds by bisection the millisecond between `step` and `until` at which decaying weights or
    /// trust changed the answer, without any new record. `None` if the answer did not change.
    fn last_fading(
        &mut self,
        step: &AcceptanceStep,
        until: Stamp,
    ) -> Result<Option<PastAnswer>, ReadError> {
        let holds = self.answer(step, until)?;
        let mut holds_at = |as_of| {
            Ok::<_, ReadError>(hold_the_same(
                self.answer(step, as_of)?.as_ref(),
                holds.as_ref(),
            ))
        };
        let mut before = step.as_of;
        let mut since = until;
        if since.ms() <= before.ms() || holds_at(before)? {
            return Ok(None);
        }
        while since.ms() - before.ms() > 1 {
            let middle = Stamp::end_of_ms(before.ms().midpoint(since.ms()));
            match holds_at(middle)? {
                true => since = middle,
                false => before = middle,
            }
        }
        Ok(Some(other(since, self.answer(step, since)?)))
    }

    fn answer(
        &mut self,
        step: &AcceptanceStep,
        as_of: Stamp,
    ) -> Result<Option<ResolvedQuestion>, ReadError> {
        let reweighings = self.events.reweighed.partition_point(|at| *at <= as_of);
        self.loaded
            .take_if(|(then, _)| *then != reweighings || !self.all.context.trust.is_empty());
        if self.loaded.is_none() {
            self.loaded = Some((reweighings, (self.load)(as_of)?));
        }
        let Some((_, Some((then, sources)))) = &mut self.loaded else {
            return Ok(None);
        };
        // The timeline has already applied retractions and validity.
        then.context.retractions.clear();
        then.terms.valid_at = None;
        then.terms.as_of = as_of;
        let claims = Vec::from_iter(
            step.claims
                .iter()
                .flat_map(|at| self.all.claims.get(*at).copied()),
        );
        let resolution = then.how().resolve(&claims, &then.context);
        Ok(Some(then.shown(
            self.all.views(step.claims.iter().copied()),
            resolution,
            sources,
        )))
    }
}

fn other(as_of: Stamp, answer: Option<ResolvedQuestion>) -> PastAnswer {
    PastAnswer {
        as_of,
        cause: StepCause::Other,
        claims: Vec::new(),
        claims_left_out: 0,
        citing: Vec::new(),
        answer,
        is_changed: false,
    }
}
