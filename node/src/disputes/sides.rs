//! Finds the authors who win, lose or decide a dispute, and loads their learned reliability.

use super::IN_FLIGHT_MAX;
use super::SurveyReads;
use super::conflict::about;
use super::ledger::{DisputeLedger, FoundSide};

use api::database::{QueryPlan, ReadError, ResolvedQuestion, ValidAt, hold_the_same};
use futures_util::future::{join_all, try_join_all};
use model::learning::AuthorRecord;
use model::lens::{LensOutcome, Rule};
use model::{AgentId, Question, ValidTime};

/// Maximum number of authors kept per dispute, strongest first.
const SIDES_MAX: usize = 64;
/// To find the authors who decide a dispute, its answer is recomputed without each of this many
/// strongest supporters in turn.
const TRIED_WITHOUT_MAX: usize = 4;

/// Fills in the reliability of one batch of authors, and the sides of one batch of disputes.
pub(super) async fn find_some(
    reads: SurveyReads<'_>,
    ledger: &mut DisputeLedger,
) -> Result<(), ReadError> {
    let authors = ledger.unrated_authors(IN_FLIGHT_MAX);
    let records = (authors.iter()).map(|(author, question)| record(reads, *author, question));
    for ((author, _), record) in authors.iter().zip(join_all(records).await) {
        ledger.rate(author, record);
    }
    let disputes = ledger.disputes_without_sides(IN_FLIGHT_MAX);
    let found = (disputes.iter()).map(|(question, moment)| sides(reads, question, *moment));
    for ((question, _), sides) in disputes.iter().zip(try_join_all(found).await?) {
        ledger.set_sides(question, &sides);
    }
    Ok(())
}

/// Reads an author's learned reliability, by querying a question that the author answers.
async fn record(
    reads: SurveyReads<'_>,
    author: AgentId,
    question: &Question,
) -> Option<AuthorRecord> {
    let mut plan = about(question, Some(Rule::Evidence.into()), None);
    (plan.valid_at, plan.filter.agent) = (ValidAt::Any, Some(author));
    let answer = Box::pin(reads.query(plan)).await.ok()?.answers.pop()?;
    let support = answer.resolution.summary.as_ref()?.support.as_ref()?;
    let mut claims = answer.claims.iter().zip(&support.records);
    claims.find_map(|(claim, record)| {
        record.filter(|_| claim.assertion.authors.as_slice() == [author])
    })
}

/// Finds each author's side in a dispute. Empty if the answer is a single unopposed value.
async fn sides(
    reads: SurveyReads<'_>,
    question: &Question,
    moment: Option<ValidTime>,
) -> Result<Vec<FoundSide>, ReadError> {
    let mut page = Box::pin(reads.query(about(question, None, moment))).await?;
    let answer = page.answers.pop();
    let mut sides = answer.as_deref().and_then(sides_in).unwrap_or_default();
    let is_list = answer
        .as_ref()
        .is_some_and(|it| it.resolution.held().len() > 1);
    if !is_list && sides.iter().all(|side| side.holds) {
        return Ok(Vec::new());
    }
    let supporters = sides.iter_mut().filter(|side| side.holds);
    for side in supporters.take(TRIED_WITHOUT_MAX) {
        let mut plan = QueryPlan {
            as_of: Some(page.as_of),
            ..about(question, None, moment)
        };
        plan.filter.without = Some(side.author);
        let without = Box::pin(reads.query(plan)).await?.answers.pop();
        side.decides = !hold_the_same(answer.as_deref(), without.as_deref());
    }
    Ok(sides)
}

/// Derives each author's side from its highest-ranked claim in `answer`.
fn sides_in(answer: &ResolvedQuestion) -> Option<Vec<FoundSide>> {
    let LensOutcome::Decision(Some(decision)) = &answer.resolution.outcome else {
        return None;
    };
    let support = answer.resolution.summary.as_ref()?.support.as_ref()?;
    let ranked = [&decision.winner].into_iter().chain(&decision.beside);
    let mut sides = Vec::<FoundSide>::new();
    for ranked in ranked.chain(&decision.runners_up) {
        let Some(row) = support.row_of.get(ranked.claim).copied().flatten() else {
            continue;
        };
        for author in answer
            .claims
            .get(ranked.claim)?
            .assertion
            .authors
            .as_slice()
        {
            if sides.len() < SIDES_MAX && sides.iter().all(|side| side.author != *author) {
                sides.push(FoundSide {
                    author: *author,
                    value: u16::try_from(row).unwrap_or(u16::MAX),
                    holds: support.rows.get(row)?.stands,
                    is_tied: support.is_tie() && support.leads(row),
                    decides: false,
                });
            }
        }
    }
    Some(sides)
}
