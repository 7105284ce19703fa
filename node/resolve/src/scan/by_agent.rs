//! Reads the claims on a question that a query for one agent needs.

use super::sweep::ClaimSweep;
use super::{QUESTION_CLAIMS_MAX, length, with_successors};
use crate::curation::decisions::depends_on_sources;
use model::lens::{AuthorStanding, StoredClaim};
use model::record::SparedPeriods;
use model::{AgentId, Question};
use proto::ValidMoments;
use storage::store::{PostedRecords, ReadError};
use storage::stored::StoredRecord;

/// The number of claims, and their bytes, up to which the recent statements of all authors are read
/// in place of one agent's long history.
const RECENT_LIMITS: (usize, u64) = (1_000, 1 << 20);

/// Returns `None` if the request names no agent, or if the question must be read as for all agents.
pub(super) fn claims_of_agent(
    sweep: ClaimSweep<'_>,
    question: &Question,
    bytes_max: u64,
) -> Result<Option<PostedRecords>, ReadError> {
    let ClaimSweep {
        reader,
        request,
        standing,
        ..
    } = sweep;
    // The index lists claims by key, so the claims of several keys are read with all others. Those
    // of a former key still end the claims that they replaced.
    let identities = &standing.identities;
    let has_one_key =
        |it: &AgentId| !identities.is_linked(*it) && identities.former_keys(*it).is_empty();
    let Some(agent) = request.agent.filter(has_one_key) else {
        return Ok(None);
    };
    let own =
        |max| within_limits(reader.claims_by(question, &agent, request.as_of, (max, bytes_max)));
    let mut found = None;
    if let Some(depth) = sweep
        .depth(request.recent_statements)
        .filter(|_| request.abridge)
    {
        found = own(depth.statements + depth.spare_claims)?;
        // The agent's own recent statements would not do: an old claim may count for a co-author.
        if found.is_none()
            && let Some(recent) =
                within_limits(sweep.recent_check().read(question, depth, RECENT_LIMITS))?
        {
            return match recent.records.iter().map(length).sum::<u64>() <= bytes_max {
                true => Ok(Some(recent)),
                false => Err(ReadError::TooLarge(bytes_max)),
            };
        }
    }
    if found.is_none() {
        found = own(QUESTION_CLAIMS_MAX)?;
    }
    let is_independent = |it: &StoredRecord| !depends_on_others(it, standing, request.valid);
    let Some(found) = found.filter(|it| it.records.iter().all(is_independent)) else {
        return Ok(None);
    };
    let is_missed = |judge: &&AgentId| **judge != agent;
    with_successors(
        (reader, standing),
        (question, request.as_of),
        found,
        is_missed,
    )
    .map(Some)
}

/// Whether other authors' claims can decide if a claim counts: it is co-signed, or is a decision,
/// or may give way to their periods.
fn depends_on_others(claim: &StoredRecord, standing: &AuthorStanding, valid: ValidMoments) -> bool {
    let may_give_way = claim.assertion().is_some_and(|signed| {
        let claim = StoredClaim::of(claim.id(), claim.stamp(), signed);
        match (claim.marks.spares, valid) {
            (None, _) | (_, ValidMoments::Any) => false,
            (Some(SparedPeriods::Past), ValidMoments::Between(first, _)) => {
                first < claim.timestamp.into()
            }
            (Some(_), _) => true,
        }
    });
    may_give_way || claim.agents().len() > 1 || depends_on_sources(claim, standing)
}

fn within_limits(
    read: Result<PostedRecords, ReadError>,
) -> Result<Option<PostedRecords>, ReadError> {
    match read {
        Err(ReadError::TooLarge(_) | ReadError::TooMany(_)) => Ok(None),
        read => read.map(Some),
    }
}
