//! Answers a query for the subjects that end in the same path segments.
//!
//! The owners list these subjects from their text indexes. Each subject is then answered as by a
//! query that names it, so the claims of different subjects never compete.

use crate::read::gather::ClaimGatherer;
use crate::read::gather::find::{find_everywhere, must_know};
use crate::read::query::pages::of_one_part;
use crate::read::view::ReadView;
use api::database::{AnswerPage, Consistency, QueryPlan, ReadError};
use model::search::ClaimSearch;
use model::{Stamp, SubjectTail};
use proto::{FindReply, FindRequest, FindTask, HomeSet};
use resolve::plan::behind;
use std::collections::BTreeSet;
use std::num::NonZeroUsize;
use std::sync::Arc;

/// A page ends, with a cursor, after this many subjects.
const PAGE_SUBJECTS_MAX: u32 = 256;
/// A page ends, with a cursor, once its answers take the memory of this many short claims.
const PAGE_COST_MAX: usize = 8_192;

/// Answers one page of the questions whose subjects end in `tail`.
pub(super) async fn tail_page(
    view: &ReadView,
    plan: &QueryPlan,
    tail: &SubjectTail,
) -> Result<AnswerPage, ReadError> {
    let replies = Box::pin(ask_owners(&view.gatherer, plan, tail)).await?;
    let mut page = page_without_answers(view, plan, &replies);
    let subjects = BTreeSet::from_iter(replies.into_iter().flat_map(|reply| reply.subjects));
    let mut looked_to = None;
    let mut cost = 0;
    for (count, subject) in (0..).zip(subjects) {
        let has_room = count < PAGE_SUBJECTS_MAX && cost < PAGE_COST_MAX;
        let left = NonZeroUsize::new(plan.limit.get().saturating_sub(page.answers.len()));
        let (Some(limit), true) = (left, has_room) else {
            page.next = looked_to;
            break;
        };
        looked_to = behind(&subject);
        let after = plan.after.clone().filter(|after| after.subject == subject);
        // The previous page may have finished this subject.
        if after.is_some() && (after == looked_to || plan.selection.predicate.is_some()) {
            continue;
        }
        let mut one = QueryPlan {
            as_of: Some(page.as_of),
            after,
            limit,
            ..plan.clone().unrelayed()
        };
        one.selection.subject = Some(subject);
        one.selection.prefix = None;
        one.selection.tail = None;
        let mut answered = Box::pin(of_one_part(view, one)).await?;
        answered.names.clear();
        cost += answered
            .answers
            .iter()
            .map(|it| it.page_cost())
            .sum::<usize>();
        page = page.and(answered);
        if page.next.is_some() {
            break;
        }
    }
    Ok(page)
}

/// Asks for the next subjects that the access key may read, and for one more than a page has.
async fn ask_owners(
    gatherer: &Arc<ClaimGatherer>,
    plan: &QueryPlan,
    tail: &SubjectTail,
) -> Result<Vec<FindReply>, ReadError> {
    must_know(gatherer, "tail")?;
    let Some(subjects) = plan.selection.readable() else {
        return Ok(Vec::new());
    };
    let first = plan.after.as_ref().map(|after| after.subject.clone());
    let request = FindRequest {
        search: ClaimSearch {
            subjects,
            ..ClaimSearch::default()
        },
        homes: HomeSet::all(),
        limit: PAGE_SUBJECTS_MAX + 1,
        task: FindTask::Tail(tail.clone(), first),
        weights: None,
        fresh_since_ms: plan.as_of.map_or(u64::MAX, Stamp::ms),
    };
    let may_be_stale = plan.consistency == Consistency::One && plan.max_staleness_ms.is_none();
    if may_be_stale || gatherer.node.is_alone() {
        return find_everywhere(gatherer, request).await;
    }
    // Only one owner lists each partition, so it must first get all acknowledged writes.
    let current = Arc::new(gatherer.current());
    current.prepare_to_read().await?;
    find_everywhere(&current, request).await
}

/// Describes the listing of subjects. It has no stable time, because owners report none for it.
fn page_without_answers(view: &ReadView, plan: &QueryPlan, replies: &[FindReply]) -> AnswerPage {
    let seen = view.time_covering(replies.iter().filter_map(|reply| reply.latest));
    let as_of = plan.as_of.unwrap_or(seen).min(view.latest());
    AnswerPage {
        copies_consulted: 1,
        freshness_ms: view.global_age_ms,
        may_be_incomplete: replies.iter().any(|reply| reply.is_behind)
            || view.may_be_incomplete(|_| true),
        ..view.empty_page(as_of)
    }
}
