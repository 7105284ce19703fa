//! Stops an importer from before format version 4 where it would leave a wrong cell.
//!
//! An edition drops its source's earlier claims without retracting them. An earlier importer that
//! signs such a claim again, or another of the same date, takes it for overruled by a curator. It
//! would retract the edition's claim too, and report success. Its claim may equal a stored one, so
//! no rule over the records can help. But it asks for the cell's claims before it retracts any.
//!
//! This stays for as long as the importers of 0.1 and 0.2 are supported.

use super::served::Requester;
use crate::database::{AnswerPage, ClaimView, ResolvedQuestion};
use crate::problem::RequestFault;
use crate::query::refuse;
use model::editions::EDITION_META_KEY;
use model::lens::ExclusionReason;
use model::{Assertion, RefusalCode};

/// The beginnings of the `User-Agent` of the releases without format version 4.
const RELEASES: [&str; 2] = ["stemedb/0.1.", "stemedb/0.2."];
/// The parameters with which their importers ask for a source's claims, in their order.
const PARAMETERS: [&str; 5] = [
    "lens=none",
    "subject=",
    "predicate=",
    "agent=",
    "valid_at=any",
];

/// Refuses an earlier importer's query if editions have dropped all that it has signed in a cell.
pub(super) fn must_not_mislead(
    who: &Requester,
    query: Option<&str>,
    page: &AnswerPage,
) -> Result<(), RequestFault> {
    let agent = who.agent.as_deref().unwrap_or_default();
    let mut given = query.unwrap_or_default().split('&');
    let is_next = |start: &&str| given.next().is_some_and(|it| it.starts_with(start));
    let is_importer =
        RELEASES.iter().any(|it| agent.starts_with(it)) && PARAMETERS.iter().all(is_next);
    if is_importer && page.answers.iter().any(|it| has_lost_its_claims(it)) {
        return Err(refuse(
            RefusalCode::UnknownValue,
            "agent",
            "a source whose claims this release can replace. A later release has imported the \
             source since: import the file again with stemedb 0.3.0 or later",
        ));
    }
    Ok(())
}

/// Whether a claim that names no edition is dropped, and has no successor in its period that the
/// importer would recognise: another such claim, or a later one with the same value.
fn has_lost_its_claims(answer: &ResolvedQuestion) -> bool {
    let is_loose = |claim: &&ClaimView| {
        let mut meta = claim.assertion.meta.pairs();
        meta.all(|(key, _)| key != EDITION_META_KEY)
    };
    let counting = Vec::from_iter(answer.candidates());
    let has_successor = |lost: &Assertion| {
        counting.iter().any(|claim| {
            let next = &claim.assertion;
            let restates = next.object == lost.object && next.timestamp > lost.timestamp;
            next.validity == lost.validity && (is_loose(claim) || restates)
        })
    };
    let excluded = answer.resolution.excluded.iter();
    let dropped = excluded.filter(|it| it.reason == ExclusionReason::Dropped);
    let dropped = dropped.filter_map(|it| answer.claims.get(it.claim));
    !dropped
        .filter(is_loose)
        .all(|it| has_successor(&it.assertion))
}
