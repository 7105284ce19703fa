//! Reads the questions that an erasure concerns, ready for a lens.

use crate::read::page::{GatheredPage, gather_page};
use crate::read::view::ReadView;
use api::database::{QueryPlan, ReadError};
use model::{AgentId, Question, Stamp};
use resolve::curation::GlobalView;
use resolve::curation::editions::{AuthorEditions, EditionLookup};
use resolve::error::ContextError;
use resolve::lens_context::ClaimContext;
use resolve::plan::WantedClaims;
use resolve::question::LoadedQuestion;
use std::sync::Arc;

/// The results for the questions of one page, and the question after which the next begins.
pub(super) struct ExaminedPage<Found> {
    pub results: Vec<Result<Found, ContextError>>,
    pub next: Option<Question>,
}

/// Calls `examine` for each question on the page of `plan`.
pub(super) async fn examine_page<Found: Send + 'static>(
    view: &ReadView,
    plan: QueryPlan,
    examine: impl Fn(&LoadedQuestion<'_>) -> Found + Send + 'static,
) -> Result<ExaminedPage<Found>, ReadError> {
    let GatheredPage {
        page,
        found,
        aliases,
        standing,
    } = Box::pin(gather_page(view, &plan, WantedClaims::ThatCount)).await?;
    let examined = view.read_store(move |reader, caches| {
        let mut context =
            ClaimContext::new(reader, caches, standing, page.as_of).following(&aliases);
        let results = found.iter().filter_map(|found| {
            let loaded = LoadedQuestion::load(&plan, plan.terms(page.as_of), found, &mut context);
            Some((loaded.transpose()?).map(|it| examine(&it)))
        });
        Ok(ExaminedPage {
            results: results.collect(),
            next: page.next,
        })
    });
    examined.await
}

/// Reads the editions of the source for which `signer` speaks.
pub(super) async fn editions_of(
    view: &ReadView,
    signer: AgentId,
) -> Result<Arc<AuthorEditions>, ReadError> {
    let standing = view.standing(Stamp::MAX).await?;
    let read = view.read_store(move |reader, caches| {
        let view = GlobalView {
            reader,
            caches,
            standing: &standing,
            as_of: Stamp::MAX,
        };
        Ok(EditionLookup::default().of(view, standing.identities.identity(signer))?)
    });
    read.await
}
