//! Answers similarity queries: the questions with the nearest claims come first.

use crate::read::view::ReadView;
use crate::read::views::search::must_have_length;
use api::database::{AnswerPage, ClaimFilter, QueryPlan, ReadError, ResolvedQuestion};
use resolve::plan::WantedClaims;
use resolve::scan::similar::FOUND_MAX;

use model::lens::Millionths;
use std::cmp::Reverse;
use std::num::NonZeroUsize;

impl ReadView {
    /// Returns one page of the questions whose claims are most similar to the plan's vector or
    /// image.
    pub(super) async fn nearest(&self, plan: QueryPlan) -> Result<AnswerPage, ReadError> {
        let limit = plan.limit.get();
        let after = plan.after.clone();
        // Add one to detect a next page, and double that because some claims may be replaced.
        let few = (limit + 1) * 2;
        // Owners apply neither filters nor cursors, so those need the full result.
        let may_do = few < FOUND_MAX && after.is_none() && plan.filter == ClaimFilter::default();
        let ask = |wanted| {
            let all = QueryPlan {
                after: None,
                limit: NonZeroUsize::new(wanted).unwrap_or(NonZeroUsize::MIN),
                ..plan.clone()
            };
            self.gather_and_resolve(all, WantedClaims::ThatCount)
        };
        let mut page = ask(if may_do { few } else { FOUND_MAX }).await?;
        if may_do && certain(&page, few) <= limit {
            page = ask(FOUND_MAX).await?;
        }
        if page.answers.is_empty() {
            Box::pin(must_have_length(self, &plan)).await?;
        }
        page.answers
            .sort_by_cached_key(|answer| (Reverse(likeness(answer)), answer.question.clone()));
        if let Some(after) = after {
            let place = page
                .answers
                .iter()
                .position(|answer| answer.question == after);
            page.answers.drain(..place.map_or(0, |place| place + 1));
        }
        let is_cut = page.answers.len() > limit;
        page.answers.truncate(limit);
        page.next = page
            .answers
            .last()
            .filter(|_| is_cut)
            .map(|answer| answer.question.clone());
        Ok(page)
    }
}

/// Counts the similarity results whose rank is final, given that each owner sent only its `wanted`
/// most similar questions. Owners rank by all claims, including those no longer in force.
fn certain(page: &AnswerPage, wanted: usize) -> usize {
    let answers = page.answers.iter();
    let mut found_by: Vec<_> = answers
        .clone()
        .filter_map(|answer| {
            answer
                .claims
                .iter()
                .filter_map(|claim| claim.likeness)
                .max()
        })
        .collect();
    found_by.sort_unstable();
    let unseen = found_by.into_iter().rev().take(wanted).min();
    answers.filter(|answer| likeness(answer) >= unseen).count()
}

/// Returns the highest similarity among an answer's candidate claims.
fn likeness(answer: &ResolvedQuestion) -> Option<Millionths> {
    answer.candidates().filter_map(|claim| claim.likeness).max()
}
