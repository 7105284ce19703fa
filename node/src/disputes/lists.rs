//! Lists the contested questions and the authors that a survey found.

use super::conflict::{about, is_listed};
use super::ledger::Dispute;
use super::{DisputeSurveys, IN_FLIGHT_MAX, SurveyDepth, SurveyReads};
use api::database::{
    AnsweredDispute, AuthorRole, AuthorsPlan, ContestedPage, ContestedPlan, ReadError,
    SurveyedAuthors, WorstConflict,
};
use api_types::answer::ConflictCounts;
use futures_util::future::try_join;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use model::Question;
use model::comparison::ConflictKind;
use model::lens::Rule;
use model::search::QuestionScope;
use resolve::curation::aliases::FollowedAliases;
use std::cmp::Reverse;

/// Maximum number of similar authors in an author's profile.
const RESEMBLING_MAX: usize = 10;

impl DisputeSurveys {
    /// One page of the contested questions, the worst first.
    pub(crate) async fn contested(
        &self,
        reads: SurveyReads<'_>,
        plan: &ContestedPlan,
    ) -> Result<ContestedPage, ReadError> {
        loop {
            let page = Box::pin(self.as_surveyed(reads, plan)).await?;
            // The cursor names the last question, which must not be one that was erased.
            let is_gone = page
                .rows
                .last()
                .is_some_and(|row| row.page.answers.is_empty());
            let Some((_, last)) = page.next.as_ref().filter(|_| is_gone) else {
                return Ok(page);
            };
            self.of(reads.within)
                .lock()
                .await
                .ledger
                .set_conflict(last, None);
        }
    }

    async fn as_surveyed(
        &self,
        reads: SurveyReads<'_>,
        plan: &ContestedPlan,
    ) -> Result<ContestedPage, ReadError> {
        let depth = plan
            .author
            .map_or(SurveyDepth::Conflicts, |_| SurveyDepth::Sides);
        let aliases = reads.aliases().await?;
        let (locked, survey) = self.advanced(reads, depth, plan.wait).await?;
        let author = (plan.author).map(|(author, role)| (locked.ledger.number(&author), role));
        let is_wanted = |dispute: &Dispute, kind: Option<ConflictKind>| {
            let Some((author, role)) = author else {
                return is_listed(&dispute.conflict, kind);
            };
            let mut own = dispute.sides.iter().filter(|it| Some(it.author) == author);
            kind.is_none_or(|kind| kind == dispute.conflict.kind)
                && own.any(|side| match role {
                    AuthorRole::Loses => side.loses(),
                    AuthorRole::Decides => side.decides,
                })
        };
        let disputes = locked.ledger.disputes();
        let mut rows = Vec::from_iter(disputes.filter(|(it, _)| is_in(&plan.scope, &aliases, it)));
        let count = |kind| rows.iter().filter(|(_, it)| is_wanted(it, kind)).count() as u64;
        let total = count(plan.kind);
        let counts = ConflictCounts {
            substance: count(Some(ConflictKind::Substance)),
            near_numbers: count(Some(ConflictKind::NearNumbers)),
            spelling: count(Some(ConflictKind::Spelling)),
        };
        let after = (plan.after.as_ref()).map(|(weight, question)| (Reverse(*weight), question));
        rows.retain(|(question, dispute)| {
            is_wanted(dispute, plan.kind)
                && Some((Reverse(dispute.conflict.weight), *question)) > after
        });
        // The sort is stable, so disputes of equal weight stay in question order.
        rows.sort_by_key(|(_, dispute)| Reverse(dispute.conflict.weight));
        let has_more = rows.len() > plan.limit;
        rows.truncate(plan.limit);
        let next = rows
            .last()
            .filter(|_| has_more)
            .map(|&(question, it)| (it.conflict.weight, question.clone()));
        let rows = Vec::from_iter(
            rows.into_iter()
                .map(|(question, it)| answered(reads, plan, question.clone(), it.conflict)),
        );
        drop(locked);
        let rows = (stream::iter(rows).buffered(IN_FLIGHT_MAX).try_collect()).await?;
        Ok(ContestedPage {
            rows,
            next,
            total,
            counts,
            survey,
        })
    }

    /// Lists all authors, sorted by learned weight and then by the share of disputes that they win.
    pub(crate) async fn authors(
        &self,
        reads: SurveyReads<'_>,
        plan: AuthorsPlan,
    ) -> Result<SurveyedAuthors, ReadError> {
        let (locked, survey) = self.advanced(reads, SurveyDepth::Sides, plan.wait).await?;
        let tallies = locked.ledger.tallies();
        let own = plan.compared_with.and_then(|id| locked.ledger.number(&id));
        let overlaps = own.into_iter().flat_map(|own| locked.ledger.overlaps(own));
        let mut resembling =
            Vec::from_iter(overlaps.filter_map(|(other, it)| Some((*tallies.get(&other)?, it))));
        resembling.retain(|(_, overlap)| overlap.agreed > 0);
        resembling.sort_by_key(|(other, it)| (Reverse((it.agreed_losing, it.agreed)), other.id));
        resembling.truncate(RESEMBLING_MAX);
        let mut tallies = Vec::from_iter(tallies.into_values());
        tallies.sort_by_key(|it| {
            // The win rate in millionths, smoothed by Laplace's rule of succession.
            let won = (it.wins + 1) * 1_000_000 / (it.wins + it.losses + 2);
            (Reverse((it.record.map(|it| it.weight), won)), it.id)
        });
        Ok(SurveyedAuthors {
            tallies,
            resembling,
            survey,
        })
    }
}

/// Whether any name of a question is in `scope`. The ledger has each under its preferred names.
pub(super) fn is_in(scope: &QuestionScope, aliases: &FollowedAliases, question: &Question) -> bool {
    scope.contains(question)
        || !aliases.is_empty() && (aliases.questions(question).iter()).any(|it| scope.contains(it))
}

async fn answered(
    reads: SurveyReads<'_>,
    plan: &ContestedPlan,
    question: Question,
    conflict: WorstConflict,
) -> Result<AnsweredDispute, ReadError> {
    let ask = |lens, without| {
        let mut plan = about(&question, lens, conflict.moment);
        plan.filter.without = without;
        plan.statements = true;
        reads.query(plan)
    };
    let (page, mut held) = try_join(ask(Some(Rule::Skeptic.into()), None), ask(None, None)).await?;
    let without = match plan.author {
        Some((author, AuthorRole::Decides)) => ask(None, Some(author)).await?.answers.pop(),
        Some((_, AuthorRole::Loses)) | None => None,
    };
    Ok(AnsweredDispute {
        conflict,
        page,
        holds: held.answers.pop(),
        without,
    })
}
