//! Executes query plans, using a cached answer or one relayed by an owner where possible.

pub(crate) mod filling;
pub(crate) mod hits;
mod nearest;
mod own_store;
pub(crate) mod pages;
#[cfg(test)]
mod recent_tests;
mod relayed;
mod staleness;
mod tails;

use crate::read::gather::ClaimGatherer;
use crate::read::page::gather_for_answers;
use crate::read::query::filling::resolve_page;
use crate::read::view::ReadView;
use crate::read::views::search::must_have_length;
use ::cluster::timing::hedge_allowance;
use api::database::{AnswerPage, ClaimFilter, QueryPlan, ReadError, ValidAt};
use api_types::access::SubjectScope;
use model::lens::Rule;
use model::search::SubjectPart;
use model::{Home, Question, RecordId, Stamp};
use own_store::OwnAnswer;
use proto::VoteForm;
use resolve::answer_cache::QuestionSize;
use resolve::curation::aliases::{FollowedAliases, composed_name};
use resolve::lens_context::ClaimContext;
use resolve::plan::{UnreadPart, WantedClaims, votes};
use resolve::scan::companions::CompanionFinder;
use std::borrow::Cow;
use std::num::NonZeroUsize;
use std::pin::pin;
use tokio::time::timeout;

/// Number of questions gathered per batch when a query filters by conflict.
const SIFTED_QUESTIONS: NonZeroUsize = NonZeroUsize::new(1_000).unwrap();
/// Maximum number of batches per page when filtering by conflict. A page may thus be empty and
/// still have a successor.
const SIFTINGS_MAX: usize = 16;
/// A relayed answer is late after this multiple of its owner's usual latency. If even the nearest
/// owner is slow, the cause is load, and fetching the claims as well would make that worse.
const HEDGE_LATENCIES: u32 = 4;
/// Upper bound on the wait before hedging a relayed answer, as a multiple of `read.hedge_ms`.
const HEDGE_STRETCH_MAX: u32 = 10;

impl ReadView {
    /// Answers one page of a query.
    pub(crate) async fn query(&self, plan: &QueryPlan) -> Result<AnswerPage, ReadError> {
        if plan.selection.conflicts.is_some() {
            return Box::pin(self.sifted(plan)).await;
        }
        // An answer does not distinguish its candidates from claims that a filter skipped.
        let is_filtered = plan.filter != ClaimFilter::default() || plan.selection.near.is_some();
        if plan.valid_at == ValidAt::Latest && plan.selection.is_one_question() && !is_filtered {
            // Try the present first: most questions have an answer there, which may be cached or
            // relayed.
            let now = Box::new(QueryPlan {
                valid_at: ValidAt::AsOf,
                ..plan.clone()
            });
            let page = Box::pin(self.by_any_way(&now)).await?;
            if !page.may_lack_candidates() {
                return Ok(page);
            }
        }
        self.by_any_way(plan).await
    }

    /// Reads batches of questions until enough match the plan's conflict filter to fill a page.
    async fn sifted(&self, plan: &QueryPlan) -> Result<AnswerPage, ReadError> {
        let mut page = self.by_any_way(plan).await?;
        for _ in 1..SIFTINGS_MAX {
            let left = NonZeroUsize::new(plan.limit.get().saturating_sub(page.answers.len()));
            // Topping up a long page would gather many questions that the next page gathers again.
            let left = left.filter(|_| page.answers.len() < SIFTED_QUESTIONS.get() / 2);
            let (Some(limit), Some(_), None) = (left, &page.next, page.next_period) else {
                break;
            };
            let rest = QueryPlan {
                as_of: Some(page.as_of),
                after: page.next.take(),
                limit,
                ..plan.clone()
            };
            page = page.and(self.by_any_way(&rest).await?);
        }
        Ok(page)
    }

    async fn by_any_way(&self, plan: &QueryPlan) -> Result<AnswerPage, ReadError> {
        match plan.selection.follow_aliases {
            true => Box::pin(self.with_aliases(plan)).await,
            false => self.whole_page(plan).await,
        }
    }

    async fn with_aliases(&self, plan: &QueryPlan) -> Result<AnswerPage, ReadError> {
        let Some(plain) = self.without_aliases(plan).await? else {
            return self.whole_page(plan).await;
        };
        let page = self.whole_page(&plain).await?;
        // The question has no alias, but its reference values may, even in an answer that the
        // conflict filter dropped.
        if page.has_references() || plan.selection.conflicts.is_some() {
            let aliases = self.aliases_within(&plan.selection.within, Stamp::MAX);
            if !aliases.await?.is_empty() {
                return self.whole_page(plan).await;
            }
        }
        Ok(AnswerPage {
            names: Vec::from_iter(plan.selection.subject.clone()),
            stable_at: page.stable_at.min(self.global_stable_at),
            ..page
        })
    }

    /// Returns the plan with aliases turned off, so that its answer can be cached or relayed.
    /// `None` unless the plan is for one question that has no other name.
    async fn without_aliases(&self, plan: &QueryPlan) -> Result<Option<QueryPlan>, ReadError> {
        let selection = &plan.selection;
        let (Some(subject), Some(predicate), None, None) = (
            &selection.subject,
            &selection.predicate,
            &selection.part_of,
            plan.as_of,
        ) else {
            return Ok(None);
        };
        let aliases = self.aliases_within(&selection.within, Stamp::MAX).await?;
        let mut is_plain = aliases.changed_at() <= self.now()
            && composed_name(subject).is_none()
            && !aliases.concern(Some(&SubjectPart::One(subject.clone())), Some(predicate));
        if is_plain && aliases.aliased_predicates().next().is_some() {
            let (subject, predicate) = (subject.clone(), predicate.clone());
            let question = Question { subject, predicate };
            is_plain = !Box::pin(self.has_companions(question, aliases)).await?;
        }
        Ok(is_plain.then(|| {
            let mut plain = plan.clone();
            plain.selection.follow_aliases = false;
            plain.selection.within = SubjectScope::Every;
            plain
        }))
    }

    /// Whether a rule resolves this question together with others, which may have aliases.
    async fn has_companions(
        &self,
        question: Question,
        aliases: FollowedAliases,
    ) -> Result<bool, ReadError> {
        let standing = self.rulings(Stamp::MAX);
        let found = self.read_store(move |reader, caches| {
            let finder = CompanionFinder::new(reader, caches, &standing, Stamp::MAX);
            Ok(!finder.under(&aliases, &[]).of(&question)?.is_empty())
        });
        found.await
    }

    /// Reads one page, and reads it again if an answer needs votes or replaced claims.
    async fn whole_page(&self, plan: &QueryPlan) -> Result<AnswerPage, ReadError> {
        let mut plan = Cow::Borrowed(plan);
        loop {
            let page = self.one_page(&plan).await?;
            match unread_part(&plan, &page) {
                Some(part) => part.add_to(plan.to_mut()),
                None => return Ok(page),
            }
        }
    }

    async fn one_page(&self, plan: &QueryPlan) -> Result<AnswerPage, ReadError> {
        if lists_all_of_an_agent(plan) {
            match Box::pin(self.gather_and_resolve(plan.clone(), WantedClaims::All)).await {
                Err(ReadError::TooManyClaims { .. } | ReadError::TooLarge { .. }) => {}
                listed => return listed,
            }
        }
        let page = match self.answer_here(plan, QuestionSize::Any).await? {
            OwnAnswer::Page(page) => *page,
            OwnAnswer::None | OwnAnswer::TooLarge => Box::pin(self.answer_elsewhere(plan)).await?,
        };
        if page.abridged.is_empty() || !plan.selection.is_one_question() {
            return Ok(page);
        }
        let _turn = self.gatherer.queries.large_questions.acquire().await;
        let wanted = WantedClaims::ThatCountAlone;
        Box::pin(self.gather_and_resolve(plan.clone(), wanted)).await
    }

    /// Answers one page without the answer cache: from a relayed answer, or by gathering the
    /// claims.
    async fn answer_elsewhere(&self, plan: &QueryPlan) -> Result<AnswerPage, ReadError> {
        if plan.selection.is_ranked() {
            return Box::pin(self.nearest(plan.clone())).await;
        }
        let ask = self.whom_to_ask_for_an_answer(plan);
        let from_claims =
            || Box::pin(self.gather_and_resolve(plan.clone(), WantedClaims::ThatCount));
        let Some(ask) = ask else {
            let page = from_claims().await?;
            if plan.selection.near.is_some() && page.answers.is_empty() {
                Box::pin(must_have_length(self, plan)).await?;
            }
            return Ok(page);
        };
        // Fetch the claims themselves only if the owner fails or is slow to respond.
        let node = &self.gatherer.node;
        let hedge = node.settings.read_hedge;
        let usual = node.peers.latency(ask.0).unwrap_or_default();
        let hedge = (usual * HEDGE_LATENCIES).clamp(hedge, hedge * HEDGE_STRETCH_MAX);
        let hedge = hedge.max(hedge_allowance(node.peers.round_trip(ask.0).distance()).into());
        let mut answer = pin!(self.answer_of_another(ask));
        match timeout(hedge, &mut answer).await {
            Ok(Some(page)) => Ok(page),
            Ok(None) => from_claims().await,
            Err(_elapsed) => tokio::select! {
                biased;
                Some(page) = answer => Ok(page),
                page = from_claims() => page,
            },
        }
    }

    /// Answers one page by gathering the records from their owners and resolving them here.
    async fn gather_and_resolve(
        &self,
        mut plan: QueryPlan,
        wanted: WantedClaims,
    ) -> Result<AnswerPage, ReadError> {
        let limit = plan.limit;
        if plan.selection.conflicts.is_some() {
            plan.limit = limit.max(SIFTED_QUESTIONS);
        }
        let source = plan.filter.source;
        if let Some(source) = source
            && Box::pin(self.has_confirmed_claims(source)).await?
        {
            plan.reads_past = true;
            plan.filter.source = None; // the index knows only the source that a claim names
        }
        let gathered = gather_for_answers(self, &mut plan, wanted).await?;
        (plan.limit, plan.filter.source) = (limit, source);
        self.read_store(move |reader, caches| resolve_page(gathered, &plan, reader, caches))
            .await
    }

    async fn has_confirmed_claims(&self, source: RecordId) -> Result<bool, ReadError> {
        let standing = self.rulings(Stamp::MAX);
        let found = self.read_store(move |reader, caches| {
            let mut context = ClaimContext::new(reader, caches, standing, Stamp::MAX);
            Ok(context.has_confirmed_claims(source)?)
        });
        found.await
    }

    /// Whether this node may answer for a partition from its own store, without asking others.
    fn reads_by_itself(&self, home: Home) -> bool {
        let ClaimGatherer { node, replica, .. } = &*self.gatherer;
        let reads = || node.table().is_some_and(|table| table.reads(node.id, home));
        let is_eligible = || reads() && replica.is_eligible(node.id, home);
        node.is_alone() || (!self.gatherer.is_current() && is_eligible())
    }
}

/// Whether the query lists all of one agent's claims on a question, for example to retract them.
fn lists_all_of_an_agent(plan: &QueryPlan) -> bool {
    plan.rule() == Some(Rule::None)
        && plan.filter.agent.is_some()
        && plan.selection.is_one_question()
}

/// Returns the part with which a page must be read again, if any: the default lens of a question
/// has turned out to count votes, or an answer depends on claims that may have been skipped.
fn unread_part(plan: &QueryPlan, page: &AnswerPage) -> Option<UnreadPart> {
    let mut rules = page.answers.iter().map(|it| it.resolution.lens.rule);
    if votes(plan) == VoteForm::None && rules.any(|rule| rule == Rule::VoteAwareConsensus) {
        return Some(UnreadPart::Votes);
    }
    let lacks_past = !plan.reads_past && page.answers.iter().any(|it| it.unlisted.may_matter);
    lacks_past.then_some(UnreadPart::Past)
}
