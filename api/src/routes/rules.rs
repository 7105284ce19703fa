//! Lists the curators' rules for predicates, and tries rules before they are signed.

use super::describe::{EnvelopeLines, LongQueryProblems, QueryProblems};
use super::served::Requester;
use super::{App, DescribedRoutes, body, past, write};
use crate::problem::RequestFault;
use crate::query::{self, QueryParameters, RulePreviewQuery};
use api_types::answer::{AnswerChanges, RuleList};
use api_types::json::parse_body;
use axum::Json;
use axum::body::Body;
use axum::extract::RawQuery;
use axum::http::HeaderMap;
use axum::response::Response;
use model::lens::LensVersion;
use model::record::{OpaqueKind as _, PredicateRule};
use model::{InputRefusal, RecordBody, RefusalCode};
use utoipa_axum::routes;

/// The routes of this file.
pub(super) fn routes() -> DescribedRoutes {
    DescribedRoutes::default()
        .routes(routes!(list_rules, write::set_rule))
        .routes(routes!(preview_rules))
}

/// List the rules for predicates that count on subjects that the key may read.
#[utoipa::path(
    get, path = "/v1/rules", tag = "read",
    params((
        "curator" = Option<String>,
        Query,
        description = "Only the rules that this curator may replace.",
        pattern = "^[0-9a-f]{64}$"
    )),
    responses((status = 200, description = "The rules.", body = RuleList), QueryProblems),
)]
async fn list_rules(app: App, RawQuery(query): RawQuery) -> Result<Json<RuleList>, RequestFault> {
    let curator = query::curator(&QueryParameters::parse(query.as_deref(), &["curator"])?)?;
    let database = app.database()?;
    let mut rules = database.rules().await?;
    if let Some(curator) = curator {
        let curators = database.curators();
        rules.retain(|known| {
            curators
                .of(&[curator])
                .any(|reach| match &known.rule.prefix {
                    Some(prefix) => reach.contains(prefix),
                    None => reach.prefixes().is_none(),
                })
        });
    }
    Ok(Json(RuleList {
        rules: rules.iter().map(Into::into).collect(),
    }))
}

/// List the answers that would change if curators signed some rules.
///
/// Nothing is stored. The pages are those of `GET /v1/changes`: send the same rules with each
/// cursor.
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
    if app.database()?.present().await?.lenses.version < LensVersion::V6 {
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
    if let RecordBody::Opaque(body) = parse_body(line)?
        && let Some(rule) = PredicateRule::from_canonical(&body.canonical)
    {
        return Ok(rule);
    }
    Err(InputRefusal::new(
        RefusalCode::UnknownKind,
        "kind",
        "`predicate_rule`",
    ))
}
