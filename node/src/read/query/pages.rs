//! Builds the page that a client gets: restricted to its access key's subjects, and flagged if it
//! may be incomplete.

use crate::read::gather::find::must_know;
use crate::read::query::tails::tail_page;
use crate::read::view::ReadView;
use api::database::{AnswerPage, QueryPlan, ReadError};
use model::Home;
use model::search::SubjectPart;
use std::num::NonZeroUsize;

/// Maximum number of extra pages read to complete one question's periods.
const PERIOD_PAGES_MAX: usize = 10;
/// Maximum number of periods per page when reading whole timelines.
pub(crate) const PAGE_PERIODS: NonZeroUsize = NonZeroUsize::new(20_000).unwrap();

/// Answers one page of a query, within the subjects that its access key may read.
pub(crate) async fn answer_page(view: &ReadView, plan: QueryPlan) -> Result<AnswerPage, ReadError> {
    let selection = &plan.selection;
    if selection.model().is_some() {
        must_know(&view.gatherer, "model")?;
    }
    if let (Some(tail), None) = (&selection.tail, &selection.subject) {
        return Box::pin(tail_page(view, &plan, tail)).await;
    }
    // A similarity query has one ranking across all subjects, so it cannot be split.
    let is_list = selection.subject.is_none() && selection.near.is_none();
    if is_list && (selection.whole_segments || selection.within.prefixes().is_some()) {
        let parts = selection.readable().unwrap_or_default();
        return Box::pin(over_parts(view, plan, parts)).await;
    }
    of_one_part(view, plan).await
}

/// Reads a page of periods, and extends it to the end of its last question's timeline unless that
/// is too long.
pub(crate) async fn whole_timelines(
    view: &ReadView,
    plan: QueryPlan,
) -> Result<AnswerPage, ReadError> {
    let mut page = Box::pin(answer_page(view, plan.clone())).await?;
    for _ in 0..PERIOD_PAGES_MAX {
        let (Some(question), Some(_)) = (page.next.clone(), page.next_period) else {
            break;
        };
        let rest = QueryPlan {
            as_of: Some(page.as_of),
            first_period: page.next_period,
            limit: PAGE_PERIODS,
            ..plan.on(&question)
        };
        page = page.and(Box::pin(answer_page(view, rest)).await?);
        page.next = Some(question);
    }
    Ok(page)
}

/// Fills one page from several subject ranges, which must be in ascending order.
async fn over_parts(
    view: &ReadView,
    mut plan: QueryPlan,
    parts: Vec<SubjectPart>,
) -> Result<AnswerPage, ReadError> {
    let view = &*view.with(plan.consistency).await?;
    if parts.len() > 1 && plan.as_of.is_none() {
        plan.as_of = Some(view.scan_time(plan.consistency, None).await?);
    }
    let mut page = None::<AnswerPage>;
    let after = plan.after.as_ref().map(|after| &after.subject);
    for part in parts.into_iter().filter(|part| part.ends_behind(after)) {
        let mut one = plan.clone();
        one.selection.narrow(part);
        let Some(mut before) = page.take() else {
            page = Some(of_one_part(view, one).await?);
            continue;
        };
        let left = NonZeroUsize::new(plan.limit.get().saturating_sub(before.answers.len()));
        let (Some(limit), None) = (left, &before.next) else {
            let last = before.answers.last().map(|last| last.question.clone());
            before.next = before.next.or(last);
            return Ok(before);
        };
        page = Some(before.and(of_one_part(view, QueryPlan { limit, ..one }).await?));
    }
    Ok(page.unwrap_or_else(|| view.empty_page(plan.as_of.unwrap_or_else(|| view.now()))))
}

pub(super) async fn of_one_part(view: &ReadView, plan: QueryPlan) -> Result<AnswerPage, ReadError> {
    // A part of a list does not report the aliases that it read, so any partition may matter.
    let subject = plan.selection.subject.as_ref();
    let home = subject
        .filter(|_| plan.selection.part_of.is_none())
        .map(Home::of);
    let mut page = view.query_fresh(plan).await?;
    let reads = |lacking| {
        home.is_none_or(|home| home == lacking)
            || page.names.iter().any(|name| Home::of(name) == lacking)
    };
    page.may_be_incomplete = view.may_be_incomplete(reads);
    match page.damaged.first() {
        Some(damaged) if page.answers.is_empty() && page.next.is_none() => {
            Err(ReadError::Damaged {
                what: format!(
                    "a claim on {} {} is damaged on disk at {}; send it again to repair it",
                    damaged.question.subject, damaged.question.predicate, damaged.position
                ),
            })
        }
        _ => Ok(page),
    }
}
