//! The reads that a survey makes on behalf of one request.

use crate::erasure::mark::ErasureMark;
use crate::read::gather::ClaimGatherer;
use crate::read::query::pages::{answer_page, whole_timelines};
use crate::read::view::ReadView;
use api::database::{AnswerPage, DatabaseReads, Feed, FeedPlan, FeedStart, QueryPlan, ReadError};
use api_types::access::SubjectScope;
use model::Stamp;
use resolve::curation::aliases::FollowedAliases;
use std::num::NonZeroUsize;
use std::sync::Arc;
use std::time::Duration;

/// Runs a survey's queries, restricted to the subjects that the request's access key may read.
#[derive(Clone, Copy)]
pub(crate) struct SurveyReads<'a> {
    pub(crate) gatherer: &'a Arc<ClaimGatherer>,
    pub(crate) feeds: &'a dyn DatabaseReads,
    pub(crate) within: &'a SubjectScope,
}

/// State that can change answers without a new feed item: rulings and erasures. The feed places an
/// erasure at the time of the erased record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct SurveyBasis {
    rulings: usize,
    erasures: ErasureMark,
}

impl SurveyReads<'_> {
    /// Opens a view for one read. A request may wait for another's survey, whose time is then later
    /// than that of the request's own view.
    pub(super) fn view(self) -> Result<ReadView, ReadError> {
        ReadView::as_is(self.gatherer)
    }

    /// Runs a query within the access key's scope. A subject in `plan` must be in that scope.
    pub(super) async fn query(self, mut plan: QueryPlan) -> Result<AnswerPage, ReadError> {
        plan.selection.within = self.within.clone();
        Box::pin(answer_page(&self.view()?, plan)).await
    }

    pub(super) async fn whole_timelines(
        self,
        mut plan: QueryPlan,
    ) -> Result<AnswerPage, ReadError> {
        plan.selection.within = self.within.clone();
        whole_timelines(&self.view()?, plan).await
    }

    /// Returns the aliases currently in force.
    pub(super) async fn aliases(self) -> Result<FollowedAliases, ReadError> {
        self.view()?.aliases_within(self.within, Stamp::MAX).await
    }

    /// Returns an empty page, which carries the current `as_of` and lens settings.
    pub(super) fn present(self) -> Result<AnswerPage, ReadError> {
        let view = self.view()?;
        Ok(view.empty_page(view.now()))
    }

    /// Returns a page without answers that says how fresh and complete the selection of `plan` is.
    pub(super) async fn page_without_answers(
        self,
        plan: &QueryPlan,
    ) -> Result<AnswerPage, ReadError> {
        let mut first = QueryPlan {
            limit: NonZeroUsize::MIN,
            ..plan.clone()
        };
        first.selection.conflicts = None;
        Ok(AnswerPage {
            answers: Vec::new(),
            next: None,
            next_period: None,
            damaged: Vec::new(),
            abridged: Vec::new(),
            ..self.query(first).await?
        })
    }

    pub(super) fn basis(self) -> SurveyBasis {
        let node = &self.gatherer.node;
        SurveyBasis {
            rulings: node.control_state().rulings(Stamp::MAX).len(),
            erasures: ErasureMark::of(node),
        }
    }

    /// Subscribes to the feed for all subjects. Returns `None` if the feed is unavailable.
    pub(super) async fn all_records(self, from: FeedStart) -> Option<Box<dyn Feed>> {
        self.feeds
            .feed(FeedPlan {
                from,
                ..FeedPlan::default()
            })
            .await
            .ok()
    }

    pub(super) fn monotonic(self) -> Duration {
        self.gatherer.node.clock.monotonic()
    }
}
