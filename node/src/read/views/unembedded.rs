//! Lists the claims that have no vector of a model, with the texts to embed.

use crate::read::gather::find::{find_everywhere, must_know};
use crate::read::gather::lookup::find_record;
use crate::read::view::ReadView;
use api::database::{ReadError, RecordError, UnembeddedPage, UnembeddedPlan};
use api_types::answer::UnembeddedClaim;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use model::claim_text::{embedded_text, is_kept_from_models};
use model::record::MODEL_META_KEY;
use model::search::FoundClaim;
use proto::limits::FOUND_MAX;
use proto::{FindRequest, FindTask, HomeSet};
use std::cmp::Reverse;

/// Maximum number of claims that are fetched concurrently.
const IN_FLIGHT_MAX: usize = 8;

/// Returns one page of the claims that lack a vector, newest first.
pub(crate) async fn list_unembedded(
    view: &ReadView,
    plan: UnembeddedPlan,
) -> Result<UnembeddedPage, ReadError> {
    must_know(&view.gatherer, "model")?;
    let limit = plan.limit.get().min(FOUND_MAX as usize - 1);
    let is_first_page = plan.search.below.is_none();
    let request = FindRequest {
        search: plan.search,
        homes: HomeSet::all(),
        // One extra claim shows whether another page follows.
        limit: u32::try_from(limit + 1).unwrap_or(FOUND_MAX),
        task: FindTask::Unembedded(plan.model, plan.dimensions),
        weights: None,
        // Later pages have older claims, and need not wait for the vectors of the earlier pages.
        fresh_since_ms: if is_first_page && plan.waits {
            u64::MAX
        } else {
            0
        },
    };
    let replies = find_everywhere(&view.gatherer, request).await?;
    let is_behind = is_first_page && replies.iter().any(|reply| reply.is_behind);
    let mut found = Vec::from_iter(replies.into_iter().flat_map(|reply| reply.found));
    found.sort_by_key(|found| Reverse(found.rank));
    let has_more = found.len() > limit;
    found.truncate(limit);
    let next = found.last().filter(|_| has_more).map(|last| last.rank);
    let fetches = Vec::from_iter(found.into_iter().map(|found| with_text(view, found)));
    let claims: Vec<_> = stream::iter(fetches)
        .buffered(IN_FLIGHT_MAX)
        .try_collect()
        .await?;
    Ok(UnembeddedPage {
        claims: claims.into_iter().flatten().collect(),
        next,
        is_behind,
    })
}

/// Fetches a claim's text. Returns `None` if the claim has been erased meanwhile.
async fn with_text(
    view: &ReadView,
    found: FoundClaim,
) -> Result<Option<UnembeddedClaim>, ReadError> {
    let id = found.rank.id;
    let stored = match find_record(&view.gatherer, id, Some(found.question.subject)).await {
        Ok(stored) => stored,
        Err(RecordError::NotFound | RecordError::Erased) => return Ok(None),
        Err(RecordError::Read(error)) => return Err(error),
    };
    let claim = stored.envelope.body().assertion();
    // The index of an earlier release does not know which claims are kept from models.
    let claim =
        claim.filter(|it| !is_kept_from_models(it.meta.get(MODEL_META_KEY), it.vector.as_slice()));
    Ok(claim.map(|claim| UnembeddedClaim {
        id: id.to_string(),
        subject: claim.subject.to_string(),
        text: embedded_text(claim),
    }))
}
