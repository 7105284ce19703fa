//! The history of one answer, from `as_of` backwards.
//!
//! A **span** is an interval during which the question keeps the same names, and its context
//! filters claims in the same way. The records are gathered once per span, and the span's timeline
//! gives the steps of the history.

mod span;

use crate::membership::LocalNode;
use crate::read::page::gather_page;
use crate::read::view::ReadView;
use api::database::{HistoryPage, PastAnswer, QueryPlan, ReadError, hold_the_same};
use model::timeline::StepCause;
use model::{Question, Stamp};
use resolve::plan::{ANSWER_STATEMENTS, WantedClaims};
use span::{HistorySpan, SpanEnd};
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

/// A page ends early, with a cursor, after this much time.
const PAGE_TIME_MAX: Duration = Duration::from_secs(1);
/// A page ends early, with a cursor, once its answers cost this many short claims.
const PAGE_CLAIMS_MAX: usize = 100_000;

/// Returns up to `plan.limit` steps of a question's history, latest first.
pub(crate) async fn history(
    view: &ReadView,
    question: Question,
    mut plan: QueryPlan,
) -> Result<HistoryPage, ReadError> {
    let view = &*view.with(plan.consistency).await?;
    plan.reads_past = true; // also that of the questions that a rule resolves with this one
    let node = Arc::clone(&view.gatherer.node);
    let mut walk = HistoryWalk {
        page: HistoryPage::default(),
        pending: None,
        claims: 0,
        limit: plan.limit.get(),
        deadline: node.clock.monotonic() + PAGE_TIME_MAX,
        node,
    };
    loop {
        let gathered = match gather_page(view, &plan, WantedClaims::All).await {
            Err(ReadError::TooManyClaims { .. } | ReadError::TooLarge { .. }) => {
                walk.page.is_abridged = true;
                gather_page(view, &plan, WantedClaims::Recent(ANSWER_STATEMENTS)).await?
            }
            gathered => gathered?,
        };
        let as_of = gathered.page.as_of;
        walk.page.as_of = walk.page.as_of.max(as_of);
        let ruled_at = view.control.answers_ruled_at(as_of);
        let span = HistorySpan {
            question: question.clone(),
            plan: plan.clone(),
            gathered,
            ruled_at: ruled_at.unwrap_or(Stamp::ZERO),
        };
        let walked = view
            .read_store(move |reader, caches| Ok((span.walk(reader, caches, &mut walk)?, walk)));
        let end;
        (end, walk) = walked.await?;
        match end {
            SpanEnd::Follows(earlier) => plan.as_of = Some(earlier),
            SpanEnd::LacksVotes => plan.reads_votes = true,
            SpanEnd::PageEnds => return Ok(walk.page),
        }
    }
}

/// Fills one page of a history, going backwards in time.
struct HistoryWalk {
    page: HistoryPage,
    /// The earliest step so far, held until its predecessor shows whether it changed the answer.
    pending: Option<PastAnswer>,
    claims: usize,
    limit: usize,
    node: Arc<LocalNode>,
    deadline: Duration,
}

impl HistoryWalk {
    /// Adds the next older answer to a page of history. Returns `Break` once the page is complete.
    fn push(&mut self, earlier: PastAnswer) -> ControlFlow<()> {
        if let Some(mut step) = self.pending.take() {
            step.is_changed = !hold_the_same(earlier.answer.as_ref(), step.answer.as_ref());
            let is_shown = step.is_changed || step.cause != StepCause::Other;
            if is_shown && self.page.steps.len() == self.limit {
                self.page.next = Some(step.as_of);
                return ControlFlow::Break(());
            }
            self.claims += step.answer.as_ref().map_or(0, |it| it.page_cost());
            self.page.steps.extend(is_shown.then_some(step));
            let is_spent =
                self.claims > PAGE_CLAIMS_MAX || self.node.clock.monotonic() >= self.deadline;
            if is_spent && earlier.as_of > Stamp::ZERO {
                self.page.next = Some(earlier.as_of);
                return ControlFlow::Break(());
            }
        }
        self.pending = Some(earlier);
        ControlFlow::Continue(())
    }
}
