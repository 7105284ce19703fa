//! Renders the claims in the history of an answer.

use super::claims::{NumberedClaims, object};
use crate::database::{AnswerDetail, ClaimView, ResolvedQuestion};
use api_types::answer::StepClaim;

/// One of the claims of an answer.
pub(crate) fn step_claim(answer: &ResolvedQuestion, view: &ClaimView) -> StepClaim {
    let claim = &view.assertion;
    let claims = NumberedClaims::of(answer, AnswerDetail::Brief);
    let authors = claim.authors.as_slice().iter();
    StepClaim {
        id: view.id.to_string(),
        object: object(&claim.object),
        unit: claims.unit(view).map(str::to_owned),
        authors: authors.map(ToString::to_string).collect(),
        timestamp: claim.timestamp.ms(),
        source_hash: claim.source_hash.map(|id| id.to_string()),
    }
}
