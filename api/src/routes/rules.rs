//! Lists the curators' rules for predicates, and previews rules before they are signed.

use super::describe::{EnvelopeLines, LongQueryProblems, QueryProblems};
use super::served::Requester;
use super::{App, DescribedRoutes, body, past, write};
use crate::database::ListedRule;
use crate::problem::RequestFault;
use crate::query::{self, QueryParameters, RulePreviewQuery, RulesQuery, declared};
use api_types::answer::{AnswerChanges, RuleList, ShownRule};
use api_types::json::parse_body;
use axum::Json;
use axum::body::Body;
use axum::extract::RawQuery;
use axum::http::HeaderMap;
use axum::response::Response;
use model::lens::LensFeature;
use model::record::{Predicate, PredicateRule, Subject};
use model::{InputRefusal, Question, RefusalCode};
use utoipa_axum::routes;

/// Returns the routes that list, set and preview the curators' rules for predicates.
pub(super) fn routes() -> DescribedRoutes {
    DescribedRoutes::default()
        .routes(routes!(list_rules, write::set_rule))
        .routes(routes!(preview_rules))
}

/// List the predicate rules in force on the subjects that the key may read.
#[utoipa::path(
    get, path = "/v1/rules", tag = "read",
    params(RulesQuery),
    responses((status = 200, description = "The rules.", body = RuleList), QueryProblems),
)]
async fn list_rules(app: App, RawQuery(query): RawQuery) -> Result<Json<RuleList>, RequestFault> {
    let parameters = QueryParameters::parse(query.as_deref(), RulesQuery::NAMES)?;
    let curator = query::curator(&parameters)?;
    let subject = parameters.field(declared::SUBJECT, |text| Subject::new(text))?;
    let predicate = parameters.field(declared::PREDICATE, |text| Predicate::new(text))?;
    let database = app.database()?;
    let mut rules = match (subject, predicate) {
        (Some(subject), Some(predicate)) => {
            let question = Question { subject, predicate };
            database.rules(Some(question)).await?
        }
        (None, predicate) => {
            let mut all = database.rules(None).await?;
            all.retain(|it| {
                predicate
                    .iter()
                    .all(|only| *only == it.known.rule.predicate)
            });
            all
        }
        (Some(_), None) => {
            let refusal = InputRefusal::new(
                RefusalCode::MissingField,
                "predicate",
                "required with `subject`",
            );
            return Err(RequestFault::Parameter(refusal));
        }
    };
    if let Some(curator) = curator {
        let curators = database.curators();
        rules.retain(|ListedRule { known, .. }| {
            curators
                .of(&[curator])
                .any(|reach| match &known.rule.prefix {
                    Some(prefix) => reach.contains(prefix),
                    None => reach.prefixes().is_none(),
                })
        });
    }
    let shown = |listed: &ListedRule| ShownRule {
        shadowed_by: listed.shadowed_by.map(|id| id.to_string()),
        ..ShownRule::from(&*listed.known)
    };
    Ok(Json(RuleList {
        rules: rules.iter().map(shown).collect(),
    }))
}

/// List the answers that would change if curators signed some rules.
///
/// Nothing is stored. Paging works as in `GET /v1/changes`: send the same rules with each cursor.
#[utoipa::path(
    post, path = "/v1/rules/preview", tag = "read", params(RulePreviewQuery),
    request_body(
        content = EnvelopeLines,
        content_type = "application/x-ndjson",
        description = "Records of the kind `predicate_rule` without `signatures`, one on each line."
    ),
    responses(
        (status = 200, description = "One page of changed answers.", body = AnswerChanges),
        LongQueryProblems,
    ),
)]
async fn preview_rules(
    app: App,
    who: Requester,
    RawQuery(query): RawQuery,
    headers: HeaderMap,
    body: Body,
) -> Result<Response, RequestFault> {
    let request = query::rule_preview(query.as_deref())?;
    if !app
        .database()?
        .present()
        .await?
        .lenses
        .version
        .has(LensFeature::Rules)
    {
        let expected = "no rule until `stemedb node activate 3` has activated format version 3";
        let refusal = InputRefusal::new(RefusalCode::UnknownKind, "kind", expected);
        return Err(RequestFault::Body(refusal));
    }
    body::check_media_type(&headers, body::NDJSON)?;
    let bytes = body::read(&app, app.settings.source_bytes_max, &headers, body).await?;
    let lines = bytes.split(|byte| *byte == b'\n');
    let rules = lines.filter(|line| !line.trim_ascii().is_empty()).map(rule);
    let trial = rules
        .collect::<Result<_, _>>()
        .map_err(RequestFault::Body)?;
    past::compare(&app, who, "/v1/rules/preview", request, trial).await
}

fn rule(line: &[u8]) -> Result<PredicateRule, InputRefusal> {
    PredicateRule::of(&parse_body(line)?)
        .ok_or_else(|| InputRefusal::new(RefusalCode::UnknownKind, "kind", "`predicate_rule`"))
}
