//! Builds one page of search hits, ranking each question by its best claim that is still in force.
//!
//! The text index does not know which claims are in force, so a question is resolved when it first
//! appears in the ranking. If the matching claim is no longer in force, the question moves down to
//! the rank of its best claim that is. If a higher-ranked claim is in force, the question was on an
//! earlier page.

use crate::read::query::pages::{PAGE_PERIODS, answer_page, whole_timelines};
use crate::read::view::ReadView;
use crate::read::views::search::search;
use api::database::{
    AnsweredMatch, ClaimView, HitPage, QueryPlan, ReadError, ResolvedQuestion, SearchPage,
    SearchPlan, ValidAt,
};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use model::comparison::{Quantity, UNIT_META_KEY, unit_in_force};
use model::near::SimilarityQuery;
use model::search::{ClaimSearch, FoundClaim, SubjectPart};
use model::timeline::nearness;
use model::{Question, RecordId, Stamp};
use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroUsize;
use std::sync::Arc;

/// A page ends early, with a cursor, after examining this many matches.
const MATCHES_MAX: usize = 8_192;
/// Maximum number of matches fetched at once.
const BATCH_MAX: NonZeroUsize = NonZeroUsize::new(1_024).unwrap();
/// Maximum number of a question's claims considered when picking its best match.
const CANDIDATES_MAX: usize = 16 * ClaimSearch::IDS_MAX;
/// Maximum number of questions resolved concurrently.
const IN_FLIGHT_MAX: usize = 8;

/// Runs a search, and resolves each question found with the query options in `terms`.
pub(crate) async fn hit_page(
    view: &ReadView,
    plan: SearchPlan,
    terms: &QueryPlan,
) -> Result<HitPage, ReadError> {
    let view = &*view.with(terms.consistency).await?;
    Box::pin(PageRequest { view, plan, terms }.page()).await
}

struct PageRequest<'a> {
    view: &'a ReadView,
    plan: SearchPlan,
    terms: &'a QueryPlan,
}

impl PageRequest<'_> {
    async fn page(mut self) -> Result<HitPage, ReadError> {
        let limit = self.plan.limit.get();
        let is_first_page = self.plan.search.below.is_none();
        // Fetch extra matches, since some matching claims may have been replaced.
        self.plan.limit = self.plan.limit.saturating_add(limit);
        let mut batch = search(self.view, self.plan.clone()).await?;
        let mut page = HitPage {
            first: SearchPage {
                found: Vec::new(),
                ..batch.clone()
            },
            ..HitPage::default()
        };
        self.plan.search.until = Some(batch.as_of);
        self.plan.weights = batch.weights.clone();
        let mut seen = BTreeSet::new();
        let mut waiting = BTreeMap::new();
        let mut matches = 0;
        loop {
            let last = batch.found.last().map(|last| last.rank);
            let end = last.filter(|_| batch.has_more);
            matches += batch.found.len();
            batch
                .found
                .retain(|found| seen.insert(found.question.clone()));
            let mut rest = batch.found.as_slice();
            loop {
                // Resolve only as many questions as could fill the page.
                let least = if matches > 2 * limit {
                    IN_FLIGHT_MAX
                } else {
                    1
                };
                let count = least.max(limit - page.hits.len());
                let (now, later) = rest.split_at(count.min(rest.len()));
                rest = later;
                let asked: Vec<_> = now
                    .iter()
                    .map(|it| self.answer(it, is_first_page))
                    .collect();
                let answered = stream::iter(asked).buffered(IN_FLIGHT_MAX);
                let answered: Vec<_> = answered.try_collect().await?;
                waiting.extend(answered.into_iter().flatten().map(|it| (it.best.rank, it)));
                // No remaining question can rank above this.
                let unseen = rest.first().map(|next| next.rank).or(end);
                while page.hits.len() < limit
                    && let Some(best) = waiting.last_entry().filter(|it| Some(*it.key()) >= unseen)
                {
                    let (rank, hit) = best.remove_entry();
                    page.first.as_of = page.first.as_of.max(hit.page.as_of);
                    page.next = Some(rank);
                    page.hits.push(hit);
                }
                if page.hits.len() == limit {
                    page.next = page
                        .next
                        .filter(|_| unseen.is_some() || !waiting.is_empty());
                    return Ok(page);
                }
                if rest.is_empty() {
                    break;
                }
            }
            if end.is_none() || matches >= MATCHES_MAX {
                page.next = end;
                return Ok(page);
            }
            self.plan.search.below = end;
            self.plan.limit = self.plan.limit.saturating_add(matches).min(BATCH_MAX);
            batch = search(self.view, self.plan.clone()).await?;
        }
    }

    /// Resolves a question on its first appearance in this page. Returns `None` if no matching
    /// claim is in force, or if the question belongs to an earlier page.
    async fn answer(
        &self,
        found: &FoundClaim,
        is_first_page: bool,
    ) -> Result<Option<AnsweredMatch>, ReadError> {
        let question = self.terms.on(&found.question);
        let mut page = answer_page(self.view, question.clone().unrelayed()).await?;
        let mut answers = page.answers.clone();
        // With validity ignored, each year's claim replaces the previous one. Resolve each period
        // too, since the replaced claim is still in force in its own.
        if page.next_period.is_some()
            || question.valid_at == ValidAt::Any
                && answers
                    .iter()
                    .any(|it| it.is_dated() || it.unlisted.may_exist)
        {
            let each = QueryPlan {
                valid_at: ValidAt::Each,
                as_of: Some(page.as_of),
                limit: PAGE_PERIODS,
                ..question.clone()
            };
            answers.extend(whole_timelines(self.view, each).await?.answers);
        }
        let ids = self.matching(&answers);
        let best = match ids.contains(&found.rank.id) && (is_first_page || ids.len() == 1) {
            true => Some(found.clone()),
            false => self.best_of(&found.question, &ids).await?,
        };
        let Some(best) = best.filter(|best| best.rank <= found.rank) else {
            return Ok(None);
        };
        let mut shown = best.rank.id;
        let mut present = None;
        if question.valid_at == ValidAt::Each && answers.len() > 1 {
            let period;
            (shown, period) = self.period_to_show(&best, &answers, page.as_of).await?;
            page.answers = Vec::from_iter(period.cloned());
            present = holding_at(&answers, page.as_of).filter(|it| Some(it) != period);
        }
        let claim = answers
            .iter()
            .flat_map(|it| &it.claims)
            .find(|claim| claim.id == shown);
        let near = self.plan.search.near.as_ref().zip(claim);
        let similarity = near.and_then(|(near, claim)| near.likeness(&claim.assertion));
        // Only the index has compared a vector that was added to the claim later.
        let similarity = similarity.or(best.similarity);
        if let Some(SimilarityQuery::Vector {
            similarity: least, ..
        }) = &self.plan.search.near
            && !self.plan.search.has_words()
            && similarity < Some(*least)
        {
            return Ok(None);
        }
        Ok(Some(AnsweredMatch {
            best,
            shown,
            likeness: similarity,
            page,
            present,
        }))
    }

    /// Returns the distinct ids of the candidates in `answers` that may match, latest period first.
    fn matching(&self, answers: &[Arc<ResolvedQuestion>]) -> Vec<RecordId> {
        let mut known = BTreeSet::new();
        let candidates = answers
            .iter()
            .rev()
            .flat_map(|answer| answer.candidates().filter(|it| self.has_amount(it, answer)));
        candidates
            .filter(|it| self.may_match(it) && known.insert(it.id))
            .map(|it| it.id)
            .collect()
    }

    /// Picks the claim and period to display. Prefers the current (or else latest) period, if its
    /// best claim matches the search words as well as `best` does. Otherwise uses `best` in its
    /// latest period.
    async fn period_to_show<'p>(
        &self,
        best: &FoundClaim,
        periods: &'p [Arc<ResolvedQuestion>],
        now: Stamp,
    ) -> Result<(RecordId, Option<&'p Arc<ResolvedQuestion>>), ReadError> {
        let nearness = |it: &&Arc<ResolvedQuestion>| nearness(it.period, now.into());
        if self.plan.search.near.is_none()
            && let Some(latest) = periods.iter().max_by_key(nearness)
        {
            let ids = self.matching(std::slice::from_ref(latest));
            let is_as_good = |it: &FoundClaim| it.rank.is_whole && (best.is_guess || !it.is_guess);
            if !ids.contains(&best.rank.id)
                && let Some(own) = self.best_of(&best.question, &ids).await?.filter(is_as_good)
            {
                return Ok((own.rank.id, Some(latest)));
            }
        }
        let with_best = periods
            .iter()
            .filter(|it| it.candidates().any(|claim| claim.id == best.rank.id));
        Ok((best.rank.id, with_best.max_by_key(nearness)))
    }

    /// Whether a claim passes the search's id and similarity conditions. The index compares only
    /// approximate vectors, so it may return claims that are not similar enough.
    fn may_match(&self, claim: &ClaimView) -> bool {
        let search = &self.plan.search;
        let is_among = |[first, last]: &[RecordId; 2]| (*first..=*last).contains(&claim.id);
        let near = search.near.as_ref().filter(|_| !search.has_words());
        let may_fit = |near: &SimilarityQuery| {
            near.fits_body(&claim.assertion)
                || (near.model().is_some() && near.likeness(&claim.assertion).is_none())
        };
        (search.ids.is_empty() || search.ids.iter().any(is_among)) && near.is_none_or(may_fit)
    }

    /// Whether a claim's value is within the search's numeric range, or the search has none.
    fn has_amount(&self, claim: &ClaimView, answer: &ResolvedQuestion) -> bool {
        self.plan.amounts.as_ref().is_none_or(|range| {
            let stated = claim.assertion.meta.get(UNIT_META_KEY).unwrap_or_default();
            let summary = answer.resolution.summary.as_ref();
            let defined =
                summary.map_or("", |it| it.implied_units.get(&claim.id).unwrap_or(&it.unit));
            let quantity = Quantity {
                value: (&claim.assertion.object).into(),
                unit: unit_in_force(stated, defined),
            };
            range.contains(answer.question.predicate.as_str(), quantity)
        })
    }

    /// Returns the highest-ranked match among the claims `ids` on a question, if any matches.
    async fn best_of(
        &self,
        question: &Question,
        ids: &[RecordId],
    ) -> Result<Option<FoundClaim>, ReadError> {
        let mut best = Vec::new();
        let ids = ids.get(..CANDIDATES_MAX).unwrap_or(ids);
        for ids in ids.chunks(ClaimSearch::IDS_MAX) {
            let mut plan = self.plan.clone();
            plan.limit = NonZeroUsize::MIN;
            plan.search.ids = ids.iter().map(|id| [*id; 2]).collect();
            plan.search.subjects = vec![SubjectPart::One(question.subject.clone())];
            plan.search.predicate = Some(question.predicate.clone());
            plan.search.below = None;
            let found = search(self.view, plan).await?.found;
            best.extend(found.into_iter().find(|found| ids.contains(&found.rank.id)));
        }
        Ok(best.into_iter().max_by_key(|found| found.rank))
    }
}

/// Returns the answer for the period that contains `now`, if a claim counts in it.
fn holding_at(periods: &[Arc<ResolvedQuestion>], now: Stamp) -> Option<Arc<ResolvedQuestion>> {
    let now = now.into();
    let nearest = periods.iter().max_by_key(|it| nearness(it.period, now))?;
    let holds = nearest.period.is_none_or(|it| it.contains(now));
    (holds && nearest.candidates().next().is_some()).then(|| Arc::clone(nearest))
}
