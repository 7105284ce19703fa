//! Reads the retractions that counted at the earlier of two times, for a count of changes.
//!
//! Owners read only the retractions that can count as of the later time. Those of a curator who was
//! dismissed in between, or of an agent who was barred, need a second read as of the earlier time.

use super::stretch::TableTask;
use crate::read::gather::ClaimGatherer;
use crate::read::gather::page::gather_page;
use crate::read::plan::WantedClaims;
use crate::read::scan::{ScannedQuestion, ScannedRecord};
use api::database::{QueryPlan, ReadError};
use futures_util::future::try_join_all;
use model::lens::AuthorStanding;
use model::record::Subject;
use model::{AgentId, RecordId, Stamp};
use std::collections::BTreeSet;
use std::sync::Arc;

/// How many subjects are read at once.
const IN_FLIGHT_MAX: usize = 16;

/// The earlier time of a count of changes, if rulings since then may have ended retractions.
pub(super) fn ended_since(task: &TableTask) -> Option<Stamp> {
    let (from, earlier) = task.earlier.as_ref()?;
    has_lost_rights(earlier, &task.standing).then_some(*from)
}

/// Adds the retractions that counted at `from` to the questions of whole subjects.
pub(super) async fn add_ended_retractions(
    gatherer: &Arc<ClaimGatherer>,
    task: &TableTask,
    from: Stamp,
    found: &mut [ScannedQuestion],
) -> Result<(), ReadError> {
    let subjects = found.chunk_by_mut(|one, next| one.question.subject == next.question.subject);
    let mut subjects = Vec::from_iter(subjects);
    for some in subjects.chunks_mut(IN_FLIGHT_MAX) {
        let mut reads = Vec::new();
        for questions in some {
            reads.push(complete_subject(gatherer, task, from, questions));
        }
        try_join_all(reads).await?;
    }
    Ok(())
}

/// Reads a subject under each of its names, and adds the retractions to its `questions`.
async fn complete_subject(
    gatherer: &Arc<ClaimGatherer>,
    task: &TableTask,
    from: Stamp,
    questions: &mut [ScannedQuestion],
) -> Result<(), ReadError> {
    let names = (questions.first()).map(|it| task.aliases.subjects(&it.question.subject));
    for name in names.unwrap_or_default() {
        let mut terms = earlier_terms(task, name, from);
        loop {
            let gathered = Box::pin(gather_page(gatherer, &terms, WantedClaims::ThatCount)).await?;
            for earlier in &gathered.found {
                questions.iter_mut().for_each(|it| add_from(earlier, it));
            }
            terms.after = gathered.page.next;
            if terms.after.is_none() {
                break;
            }
        }
    }
    Ok(())
}

fn earlier_terms(task: &TableTask, subject: Subject, from: Stamp) -> QueryPlan {
    let mut terms = task.scanned_terms();
    terms.as_of = Some(from);
    terms.after = None;
    terms.selection.subject = Some(subject);
    terms.selection.prefix = None;
    terms.selection.part_of = None;
    terms.selection.predicate = None;
    terms.selection.follow_aliases = false;
    terms
}

/// Adds the retractions of `earlier` to `later` and its companions, where they share a record.
fn add_from(earlier: &ScannedQuestion, later: &mut ScannedQuestion) {
    let is_retraction = |held: &&ScannedRecord| held.record.retraction().is_some();
    let mut retractions = earlier.claims.iter().filter(is_retraction).peekable();
    if retractions.peek().is_none() {
        return;
    }
    later
        .companions
        .iter_mut()
        .for_each(|it| add_from(earlier, it));
    let known: BTreeSet<RecordId> = later.claims.iter().map(|it| it.record.id()).collect();
    let is_known = |held: &ScannedRecord| known.contains(&held.record.id());
    if earlier.claims.iter().any(is_known) {
        later
            .claims
            .extend(retractions.filter(|it| !is_known(it)).cloned());
    }
}

/// Whether a curator has lost some subjects, or the records of some agent have stopped counting.
fn has_lost_rights(earlier: &AuthorStanding, later: &AuthorStanding) -> bool {
    let is_dismissed = (earlier.curators.iter()).any(|agent| !later.curators.contains(agent));
    let has_lost_prefix = earlier.prefix_curators.iter().any(|(agent, before)| {
        let now = later.prefix_curators.get(agent);
        let is_kept = |prefix| now.is_some_and(|now| now.contains_key(prefix));
        !later.curators.contains(agent) && !before.keys().all(is_kept)
    });
    let (before, now) = (&earlier.admission, &later.admission);
    let is_expelled = || {
        let mut admitted = before.admitted.iter_from(&AgentId([0; 32]));
        !before.is_closed || admitted.any(|agent| !now.admitted.contains(agent))
    };
    let is_barred = before.decisions != now.decisions
        && (before.blocked != now.blocked || now.is_closed && is_expelled());
    is_dismissed || has_lost_prefix || is_barred
}
