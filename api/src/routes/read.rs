//! Routes that answer queries, and that fetch one record by its id.

use super::audit::{AnswerFacts, AuditedQuestion, noted};
use super::body;
use super::compat;
use super::context::SharedState;
use super::describe::{LongQueryProblems, QueryProblems, RecordProblems};
use super::served::Requester;
use super::{App, DescribedRoutes};
use crate::answer;
use crate::database::{AnswerPage, ClaimWindow, HttpObservation, QueryPlan, RankedPage};
use crate::problem::RequestFault;
use crate::query::{
    self, CONSTRAINTS_LENS, ConstraintsQuery, LensedQuery, Query, QueryBody, QueryParameters,
    RecordQuery, SkepticQuery, declared,
};
use api_types::answer::{ConstraintsAnswer, QueryAnswer};
use api_types::json::envelope_json;
use api_types::request::parse_question;
use api_types::schema::AnyEnvelope;
use axum::body::Body;
use axum::extract::rejection::PathRejection;
use axum::extract::{FromRequestParts as _, Path, RawQuery, Request};
use axum::http::{HeaderMap, HeaderName, HeaderValue, header};
use axum::response::{AppendHeaders, IntoResponse, Response};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};

use model::lens::{Lens, Rule};
use model::record::Subject;
use model::{RecordId, RefusalCode};

use utoipa_axum::routes;

/// The maximum number of concurrent queries for one constraints request.
const QUESTIONS_IN_FLIGHT_MAX: usize = 8;
/// The path of the general query route, on which the client may choose the lens.
pub(crate) const QUERY: &str = "/v1/query";
/// The media types of a body with query parameters.
const QUESTION: &[&str] = &["application/json", "application/x-www-form-urlencoded"];
/// The header that says when a record was accepted, which is not part of the envelope.
const RECEIVED_AT: HeaderName = HeaderName::from_static("stemedb-received-at");
/// The header that gives the state of a vote's target on this node.
const TARGET: HeaderName = HeaderName::from_static("stemedb-target");

/// Returns the routes that answer queries and fetch a record by id.
pub(super) fn routes() -> DescribedRoutes {
    DescribedRoutes::default()
        .routes(routes!(query, long_query))
        .routes(routes!(skeptic))
        .routes(routes!(layered))
        .routes(routes!(constraints))
        .routes(routes!(record))
}

/// Ask questions, resolved by a lens.
///
/// Answers all questions (subject and predicate) that match `subject`, `prefix` and `predicate`,
/// page by page. Without any of these parameters, it answers every question.
#[utoipa::path(
    get, path = "/v1/query", tag = "read", params(Query),
    responses(
        (status = 200, description = "One page of answers.", body = QueryAnswer),
        QueryProblems,
    ),
)]
pub(crate) async fn query(
    app: App,
    who: Requester,
    RawQuery(query): RawQuery,
) -> Result<Response, RequestFault> {
    resolve(&app, who, QUERY, query.as_deref(), None).await
}

/// Answers `GET /v1/query` without a router.
pub(super) async fn unrouted_query(shared: &SharedState, request: Request) -> Response {
    let (mut parts, _) = request.into_parts();
    let Ok(who) = Requester::from_request_parts(&mut parts, shared).await;
    match App::from_request_parts(&mut parts, shared).await {
        Ok(app) => (resolve(&app, who, QUERY, parts.uri.query(), None).await).into_response(),
        Err(fault) => fault.into_response(),
    }
}

/// Ask questions, with the parameters in the body.
///
/// For parameters too long for a URL, such as a `vector` of a few hundred numbers behind a load
/// balancer. Send JSON, where `vector` is an array of numbers, or a form.
#[utoipa::path(
    post, path = "/v1/query", tag = "read", request_body = QueryBody,
    responses(
        (status = 200, description = "One page of answers.", body = QueryAnswer),
        LongQueryProblems,
    ),
)]
pub(crate) async fn long_query(
    app: App,
    who: Requester,
    RawQuery(query): RawQuery,
    headers: HeaderMap,
    body: Body,
) -> Result<Response, RequestFault> {
    let query = parameters_in_body(&app, query, &headers, body).await?;
    resolve(&app, who, QUERY, Some(&query), None).await
}

/// Reads parameters from a JSON or form body, and returns them as a query string.
pub(super) async fn parameters_in_body(
    app: &App,
    query: Option<String>,
    headers: &HeaderMap,
    body: Body,
) -> Result<String, RequestFault> {
    if query.is_some_and(|query| !query.is_empty()) {
        return Err(query::refuse(
            RefusalCode::UnknownField,
            "query",
            "all parameters in the body",
        ));
    }
    body::check_media_type(headers, QUESTION)?;
    let bytes = body::read(app, app.settings.body_bytes_max, headers, body).await?;
    let query = match bytes.trim_ascii_start().starts_with(b"{") {
        true => parse_question(&bytes).map_err(RequestFault::Body)?,
        false => String::from_utf8(bytes).or(Err(query::refuse(
            RefusalCode::MalformedJson,
            "body",
            "a JSON object, or a form",
        )))?,
    };
    Ok(query::with_clock(&query, headers, || app.wall_ms())?.unwrap_or(query))
}

/// How contested each question is: one row per value, with its share.
#[utoipa::path(
    get, path = "/v1/skeptic", tag = "read", params(SkepticQuery),
    responses(
        (status = 200, description = "One page of answers.", body = QueryAnswer),
        QueryProblems,
    ),
)]
pub(crate) async fn skeptic(
    app: App,
    who: Requester,
    RawQuery(query): RawQuery,
) -> Result<Response, RequestFault> {
    resolve(
        &app,
        who,
        "/v1/skeptic",
        query.as_deref(),
        Some(Rule::Skeptic),
    )
    .await
}

/// The answer tier by tier, and how far the tiers disagree.
#[utoipa::path(
    get, path = "/v1/layered", tag = "read", params(LensedQuery),
    responses(
        (status = 200, description = "One page of answers.", body = QueryAnswer),
        QueryProblems,
    ),
)]
pub(crate) async fn layered(
    app: App,
    who: Requester,
    RawQuery(query): RawQuery,
) -> Result<Response, RequestFault> {
    resolve(
        &app,
        who,
        "/v1/layered",
        query.as_deref(),
        Some(Rule::Layered),
    )
    .await
}

/// List what an agent must and must not use when it acts on a subject.
///
/// Claims with the predicate `must_use` or `forbidden` are rules. Rules on `context` and on every
/// subject above it are binding, except those of superseded epochs.
#[utoipa::path(
    get, path = "/v1/constraints", tag = "read", params(ConstraintsQuery),
    responses(
        (status = 200, description = "The constraints that apply.", body = ConstraintsAnswer),
        QueryProblems,
    ),
)]
pub(crate) async fn constraints(
    app: App,
    who: Requester,
    RawQuery(query): RawQuery,
) -> Result<Response, RequestFault> {
    let query::ConstraintsRequest {
        context,
        first,
        others,
        parameters,
    } = query::constraints(query.as_deref())?;
    let as_of = match first.as_of {
        None => Some(app.database()?.scan_time(first.consistency).await?),
        given => given,
    };
    let mut page = ask(&app, QueryPlan { as_of, ..first }).await?;
    let as_of = Some(page.as_of);
    let asked: Vec<_> = others
        .into_iter()
        .map(|plan| ask(&app, QueryPlan { as_of, ..plan }))
        .collect();
    let mut answered = stream::iter(asked).buffered(QUESTIONS_IN_FLIGHT_MAX);
    while let Some(next) = answered.try_next().await? {
        page = page.and(next);
    }
    let question = AuditedQuestion {
        route: "/v1/constraints",
        parameters: &parameters,
        filled_in: &[],
        lens: CONSTRAINTS_LENS,
    };
    let facts = AnswerFacts::of(&page);
    let answer = answer::render_constraints(&context, page);
    let result = serde_json::to_vec(&answer.result).or(Err(RequestFault::Internal))?;
    noted(
        &app,
        who,
        &question,
        facts,
        (vec![result.into()], &answer.meta),
    )
}

/// Answers a query with the route's fixed `rule`, or else with the lens that the request names.
pub(crate) async fn resolve(
    app: &App,
    who: Requester,
    route: &'static str,
    query: Option<&str>,
    rule: Option<Rule>,
) -> Result<Response, RequestFault> {
    let request = query::request(query, rule.map(Into::into), &app.settings)?;
    let bytes_max = app.settings.answer_bytes_max;
    let is_long = |page: &AnswerPage| {
        let mut relayed = page.relayed.iter();
        relayed.any(|relayed| relayed.text.get().len() > bytes_max)
    };
    if request.is_ranking {
        return Box::pin(ranked(app, who, route, request)).await;
    }
    let mut page = match ask(app, request.plan.clone()).await? {
        // An answer that another node rendered cannot be shortened here, so query again without
        // relaying.
        page if is_long(&page) => ask(app, request.plan.clone().unrelayed()).await?,
        page => page,
    };
    compat::must_not_mislead(&who, query, &page)?;
    if request.plan.first_period.is_some() && page.next_period.is_none() {
        page.next.clone_from(&request.resumed);
    }
    let mut facts = AnswerFacts::of(&page);
    let lens = answer::lens_of(&request.plan, &page);
    let digest = match page.answers.as_slice() {
        [alone] => Some(alone.printed.with(request.plan.detail).digest.clone()),
        _ => None,
    };
    let answer = answer::render(&request.plan, || request.digest(), page, bytes_max);
    // The cached digest is valid only for the complete answer.
    let is_whole = request.plan.claims == ClaimWindow::ALL && answer.meta.more_claims.is_empty();
    if let Some(digest) = digest.filter(|_| is_whole) {
        facts.digest = digest;
    }
    let audited = AuditedAnswer { route, lens, facts };
    respond(app, who, &request, answer, audited).await
}

/// Answers a query of the lens `skeptic` with the most severe conflict first.
async fn ranked(
    app: &App,
    who: Requester,
    route: &'static str,
    request: query::QueryRequest,
) -> Result<Response, RequestFault> {
    let RankedPage { page, total, next } =
        app.database()?.ranked(query::ranking(&request)?).await?;
    let audited = AuditedAnswer {
        route,
        lens: Rule::Skeptic.into(),
        facts: AnswerFacts::of(&page),
    };
    let bytes_max = app.settings.answer_bytes_max;
    let mut answer = answer::render(&request.plan, || request.digest(), page, bytes_max);
    answer.meta.total = total;
    answer.meta.cursor = next.map(|place| place.print(&request.digest()));
    // A lost record may belong to any question of a list, also to one that is not on this page.
    let is_list = request.plan.selection.subject.is_none();
    answer.meta.may_be_incomplete |= is_list && app.may_be_incomplete();
    respond(app, who, &request, answer, audited).await
}

/// The facts of a query that the audit log keeps besides its parameters.
struct AuditedAnswer {
    route: &'static str,
    lens: Lens,
    facts: AnswerFacts,
}

/// Adds the names of sources and authors to an answer, and notes it in the audit log.
async fn respond(
    app: &App,
    who: Requester,
    request: &query::QueryRequest,
    mut answer: QueryAnswer<answer::PrintedAnswer>,
    AuditedAnswer { route, lens, facts }: AuditedAnswer,
) -> Result<Response, RequestFault> {
    answer.meta.sources = app.sources_of(&answer.result.answers).await?;
    let agents = app.agents_of(&request.parameters, &answer.result.answers);
    answer.meta.agents = agents.await?;
    let query::QueryRequest {
        plan, parameters, ..
    } = request;
    // The logged query needs no lens filled in, because `as_of` determines the default lens.
    let filled_in = [("limit", plan.limit.to_string())];
    let question = AuditedQuestion {
        route,
        parameters,
        filled_in: &filled_in,
        lens,
    };
    noted(
        app,
        who,
        &question,
        facts,
        (answer::into_pieces(answer.result), &answer.meta),
    )
}

/// Runs a query, and records its duration in the metrics.
pub(super) async fn ask(app: &App, plan: QueryPlan) -> Result<AnswerPage, RequestFault> {
    let named = plan.lens;
    let before = app.monotonic();
    let page = app.database()?.query(plan).await?;
    let seconds = app.monotonic().saturating_sub(before).as_secs_f64();
    let lens = named.unwrap_or(page.lenses.default_lens);
    app.observe(HttpObservation::Query { lens, seconds });
    Ok(page)
}

/// One record as it was signed, verifiable offline.
///
/// The header `stemedb-received-at` says when a node accepted the record. For a vote,
/// `stemedb-target` says whether its target is `known` here, `unknown` (it may arrive later),
/// `misrouted` (under another subject: the vote never counts) or `erased`. While a node has lost
/// records, a 404 has the header `stemedb-may-be-incomplete: true`.
#[utoipa::path(
    get, path = "/v1/records/{id}", tag = "read",
    params(
        ("id" = String, Path, description = "The record's id.", pattern = "^[0-9a-f]{64}$"),
        RecordQuery,
    ),
    responses(
        (
            status = 200,
            description = "The envelope of a claim, or of a record of another kind.",
            body = AnyEnvelope
        ),
        RecordProblems,
    ),
)]
pub(crate) async fn record(
    app: App,
    id: Result<Path<String>, PathRejection>,
    RawQuery(query): RawQuery,
) -> Result<Response, RequestFault> {
    let parameters = QueryParameters::parse(query.as_deref(), RecordQuery::NAMES)?;
    let subject = parameters.field(declared::SUBJECT, |text| Subject::new(text))?;
    let id = id.ok().and_then(|Path(text)| RecordId::from_hex(&text));
    let id =
        id.ok_or_else(|| query::refuse(RefusalCode::BadHex, "id", "64 lower-case hex digits"))?;
    let stored = match app.database()?.record(id, subject).await {
        Err(missing @ RequestFault::NotFound(_)) => {
            return Ok((app.loss_header(), missing).into_response());
        }
        found => found?,
    };
    let headers = [
        (
            header::CONTENT_TYPE,
            HeaderValue::from_static("application/json"),
        ),
        (
            RECEIVED_AT,
            HeaderValue::try_from(stored.received_at.to_string())
                .or(Err(RequestFault::Internal))?,
        ),
    ];
    let target = stored
        .target
        .map(|target| [(TARGET, HeaderValue::from_static(target.as_str()))]);
    Ok((
        headers,
        target.map(AppendHeaders),
        envelope_json(&stored.envelope),
    )
        .into_response())
}
