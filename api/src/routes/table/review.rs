//! A review of the table: questions to judge, the estimate, and proposals.

use super::{audited, printed};
use crate::database::{ProposedDefinition, ProposedRule, ReviewState};
use crate::problem::RequestFault;
use crate::query::{self, ReviewQuery, TableRequest};
use crate::routes::audit::note;
use crate::routes::describe::QueryProblems;
use crate::routes::served::Requester;
use crate::routes::{App, reply};
use api_types::answer::{ReviewAnswer, ReviewEstimate, ReviewProposal, ReviewResult};
use axum::extract::RawQuery;
use axum::response::Response;
use model::record::OpaqueKind;
use model::review::{AccuracyInterval, ReviewAdvice};
use serde_json::{Map, Value};

/// The most sources that the explanation of a rule names.
const NAMED_SOURCES_MAX: usize = 5;

/// Draw questions for a curator to judge, and estimate how often the table is right.
///
/// Each request scans the whole table, and stores nothing. After a judgement, repeat the request
/// with that judgement's write token.
#[utoipa::path(
    get, path = "/v1/review", tag = "read", params(ReviewQuery),
    responses(
        (status = 200, description = "The state of the review.", body = ReviewAnswer),
        QueryProblems,
    ),
)]
pub(super) async fn review(
    app: App,
    who: Requester,
    RawQuery(query): RawQuery,
) -> Result<Response, RequestFault> {
    let (plan, parameters) = query::review(query.as_deref())?;
    let request = TableRequest {
        plan: plan.table.clone(),
        parameters,
    };
    let state = app.database()?.review(plan).await?;
    let explanation = explanation(&state);
    let rules = state.rules.into_iter().map(rule);
    let tolerances = state.tolerances.into_iter().map(tolerance);
    let result = printed(&ReviewResult {
        questions: state.questions,
        questions_left_out: state.questions_left_out,
        estimate: ReviewEstimate {
            decided_left_out: state.decided_left_out,
            earlier_judgements: state.earlier_judgements,
            lapsed_judgements: state.lapsed_judgements,
            ..ReviewEstimate::of(state.tally)
        },
        advice: state.tally.advice().as_str().into(),
        explanation,
        proposals: rules.chain(tolerances).collect::<Result<_, _>>()?,
    })?;
    let (question, facts) = audited("/v1/review", &request, &state.reading);
    note(&app, who, &question, facts, result.clone());
    reply::json(&result, &state.reading.into_meta(None))
}

fn explanation(state: &ReviewState) -> String {
    let tally = state.tally;
    let judged = tally.contested.judged + tally.uncontested.judged;
    let about = |it: AccuracyInterval, what: &str| {
        let (low, high) = ((it.low * 100.0).floor(), (it.high * 100.0).ceil());
        // Cap at 99 %: a sample cannot show that all answers are right.
        let estimate = (it.estimate * 100.0).round().min(99.0);
        format!("About {estimate} % of {what} are right ({low} to {high} %, from {judged} judged).")
    };
    let estimate = match (tally.accuracy(), tally.contested.accuracy()) {
        _ if tally.advice() == ReviewAdvice::NothingLeft => {
            return match tally.decided {
                0 => "There is no answer to review.".to_owned(),
                _ => "Curators have decided every answer.".to_owned(),
            };
        }
        (Some(all), _) => about(all, "the answers"),
        (None, Some(contested)) => about(contested, "the contested answers"),
        (None, None) if state.earlier_judgements > 0 => {
            "There is no estimate yet: earlier judgements were of other cells, or have shaped the \
             rules or weights and so cannot test them."
                .to_owned()
        }
        (None, None) => "There is no estimate yet.".to_owned(),
    };
    match tally.advice() == ReviewAdvice::Enough {
        true => estimate + " More judging will hardly narrow that.",
        false => estimate,
    }
}

fn rule(ProposedRule { rule, order, names }: ProposedRule) -> Result<ReviewProposal, RequestFault> {
    let named = names.iter().take(NAMED_SOURCES_MAX).map(String::as_str);
    let more = (names.len() > NAMED_SOURCES_MAX).then_some("others");
    let sources = Vec::from_iter(named.chain(more)).join(", then ");
    let when = if order.is_strict {
        "Always"
    } else {
        "In ties,"
    };
    let under = rule.prefix.as_ref().map(|it| format!(", under {it}"));
    let under = under.unwrap_or_default();
    let evidence = match order.right > order.right_at_present {
        true => format!(
            "That is right in {} of the {} disputes judged here, and the present answer in {}",
            order.right, order.judged, order.right_at_present
        ),
        false => "That is how they did over all predicates; now the newer claim wins".to_owned(),
    };
    Ok(ReviewProposal {
        predicate: rule.predicate.to_string(),
        explanation: format!("{when} believe {sources}{under}. {evidence}."),
        record: unsigned(rule)?,
    })
}

fn tolerance(proposed: ProposedDefinition) -> Result<ReviewProposal, RequestFault> {
    Ok(ReviewProposal {
        predicate: proposed.definition.predicate.to_string(),
        explanation: format!(
            "Let its numbers agree within {}, on all subjects: many differ by no more.",
            proposed.tolerance
        ),
        record: unsigned(proposed.definition)?,
    })
}

/// Returns a record's fields without `authors` and `timestamp`, which the signer supplies.
fn unsigned(record: impl OpaqueKind) -> Result<Map<String, Value>, RequestFault> {
    let fields = serde_json::from_slice(&record.into_opaque().canonical);
    let mut fields: Map<_, _> = fields.or(Err(RequestFault::Internal))?;
    fields.retain(|name, _| name != "authors" && name != "timestamp");
    Ok(fields)
}
