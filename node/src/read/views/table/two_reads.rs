//! Counts changes by reading the claims once for each of the two times.
//!
//! Owners read only as of the later time, and derive the earlier answers from those records. That
//! is wrong if the aliases differ, or if retractions counted then that are no longer read: those of
//! a curator who was dismissed in between, of an agent who was barred, or of an unlinked key. The
//! two reads also stand in for an owner that fails to count its own changes.

use super::stretch::{TableStretch, TableTask};
use crate::read::gather::owners::GatheredAnswers;
use crate::read::view::ReadView;
use crate::read::views::changes::count_stretch;
use api::database::{ChangesPlan, ReadError, TableProduct};
use api_types::answer::ChangeCounts;
use model::lens::AuthorStanding;
use model::record::Subject;
use model::search::SubjectPart;
use resolve::plan::behind;
use std::sync::Arc;

/// Whether the task counts changes that one read cannot show.
pub(super) async fn needs_two_reads(view: &ReadView, task: &TableTask) -> Result<bool, ReadError> {
    let Some((from, earlier)) = &task.earlier else {
        return Ok(false);
    };
    let selection = &task.plan.terms.selection;
    if selection.follow_aliases {
        let aliases = view.aliases_within(&selection.within, *from).await?;
        let (earlier, later) = (&aliases.set, &task.aliases.set);
        if earlier.digest != later.digest || earlier.predicates != later.predicates {
            return Ok(true);
        }
    }
    let (linked, now) = (
        view.standing(*from).await?,
        view.standing(task.as_of).await?,
    );
    Ok(linked.identities != now.identities || has_lost_rights(earlier, &task.standing))
}

/// Returns the two times and the questions that the task compares; `None` if it counts no changes.
pub(super) fn changes_plan(task: &TableTask) -> Option<ChangesPlan> {
    let TableProduct::ChangeCounts { only_claimed, .. } = task.plan.product else {
        return None;
    };
    let (from, _) = task.earlier.as_ref()?;
    Some(ChangesPlan {
        terms: task.plan.terms.clone(),
        from: *from,
        to: task.as_of,
        only_claimed,
        source: None,
        trial: Arc::default(),
    })
}

/// Counts the changes on the next whole subjects in `part`. Also returns the freshness and stable
/// time of the owners that were read.
pub(super) async fn counted_subjects(
    view: &ReadView,
    task: &TableTask,
    plan: &ChangesPlan,
    mut part: Option<SubjectPart>,
    after: Option<&Subject>,
) -> Result<(TableStretch, GatheredAnswers), ReadError> {
    let mut stretch = TableStretch::default();
    let mut heard = GatheredAnswers::nothing();
    let mut after = after.and_then(behind);
    loop {
        let narrowed = (part.as_ref()).filter(|_| plan.terms.selection.subject.is_none());
        let counted = Box::pin(count_stretch(view, plan, narrowed, after)).await?;
        heard.count_freshness(counted.freshness_ms, counted.stable_at);
        for (question, counts) in counted.changes {
            if counts != ChangeCounts::default() && !task.hides(&question) {
                stretch.changes.push((question.subject.to_string(), counts));
            }
        }
        let gaps = counted.gaps.into_iter();
        (stretch.gaps).extend(gaps.map(|(question, gap)| (question.subject.to_string(), gap)));
        let Some(last) = counted.next else {
            return Ok((stretch, heard));
        };
        // The cursor of a table names a subject, so the last subject is finished first.
        stretch.end = Some(last.subject.to_string());
        part = Some(SubjectPart::One(last.subject.clone()));
        after = Some(last);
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
        let mut admitted = before.admitted.iter();
        !before.is_closed || admitted.any(|agent| !now.admitted.contains(agent))
    };
    let is_barred = before.decisions != now.decisions
        && (before.blocked != now.blocked || now.is_closed && is_expelled());
    is_dismissed || has_lost_prefix || is_barred
}
