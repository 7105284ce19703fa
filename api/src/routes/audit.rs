//! Logs every answered query with its client, and serves the audit log of queries and other
//! requests.

use super::describe::ExportProblems;
use super::reply;
use super::served::Requester;
use super::{App, DescribedRoutes};
use crate::database::{AnswerPage, AskedQuestion, RelayedAnswer, ResultDigest};
use crate::problem::RequestFault;
use crate::query::{
    AuditQuery, AuditedRequestsQuery, QueryParameters, asked_again, audit as request,
    audited_requests as plan_of_requests,
};
use api_types::access::KeyScope;
use api_types::admin::{AUDITED_IDS_MAX, AuditedQuestions, AuditedRequests};
use axum::Json;
use axum::body::Bytes;
use axum::extract::RawQuery;
use axum::response::Response;
use model::RecordId;
use model::lens::Lens;
use serde::Serialize;
use utoipa_axum::routes;

/// The details of an answer that the audit log needs, collected before it is rendered.
#[derive(Debug, Default)]
pub(crate) struct AnswerFacts {
    as_of: model::Stamp,
    lens_version: Option<u32>,
    ids: Vec<RecordId>,
    claims: u64,
    pub(super) is_aliased: bool,
    /// The digest of the result, shared with other requests that got the same result.
    pub(crate) digest: ResultDigest,
}

impl AnswerFacts {
    /// Combines the details of two answers that are sent in one response.
    pub(crate) fn and(mut self, other: Self) -> Self {
        self.ids.extend(other.ids);
        self.ids.truncate(AUDITED_IDS_MAX);
        Self {
            as_of: self.as_of.max(other.as_of),
            lens_version: self.lens_version,
            ids: self.ids,
            claims: self.claims.saturating_add(other.claims),
            is_aliased: self.is_aliased || other.is_aliased,
            digest: ResultDigest::default(),
        }
    }

    /// Collects the audit details of a page.
    pub(crate) fn of(page: &AnswerPage) -> Self {
        let lens_version = Some(page.lenses.version.number());
        let is_aliased = page.names.len() > 1
            || page.answers.iter().any(|answer| {
                let mut claims = answer.claims.iter();
                claims.any(|claim| claim.assertion.subject != answer.question.subject)
            });
        if let Some(RelayedAnswer { ids, claims, .. }) = &page.relayed {
            return Self {
                as_of: page.as_of,
                lens_version,
                ids: ids.clone(),
                claims: *claims,
                is_aliased,
                digest: ResultDigest::default(),
            };
        }
        let claims = || page.answers.iter().flat_map(|answer| &answer.claims);
        let ids = claims()
            .map(|claim| claim.id)
            .take(AUDITED_IDS_MAX)
            .collect();
        let claims = u64::try_from(claims().count()).unwrap_or(u64::MAX);
        Self {
            as_of: page.as_of,
            lens_version,
            ids,
            claims,
            is_aliased,
            digest: ResultDigest::default(),
        }
    }
}

/// The details of a query that the audit log needs, apart from its answer.
#[derive(Debug)]
pub(crate) struct AuditedQuestion<'a> {
    /// The path of the request.
    pub(crate) route: &'static str,
    /// The parameters as the client sent them.
    pub(crate) parameters: &'a QueryParameters,
    /// The values that the node used for omitted parameters.
    pub(crate) filled_in: &'a [(&'a str, String)],
    pub(crate) lens: Lens,
}

/// Builds the response from `result` and `meta`, and logs the query in the audit log without
/// waiting.
pub(crate) fn noted(
    app: &App,
    who: Requester,
    question: &AuditedQuestion<'_>,
    facts: AnswerFacts,
    (result, meta): (Vec<Bytes>, &impl Serialize),
) -> Result<Response, RequestFault> {
    let response = reply::json(&result, meta)?;
    note(app, who, question, facts, result);
    Ok(response)
}

/// Logs in the audit log which client received a result.
pub(super) fn note(
    app: &App,
    who: Requester,
    question: &AuditedQuestion<'_>,
    facts: AnswerFacts,
    result: Vec<Bytes>,
) {
    let AnswerFacts {
        as_of,
        lens_version,
        ids,
        claims,
        is_aliased,
        digest,
    } = facts;
    app.note_asked(AskedQuestion {
        key: None,
        address: who.address,
        agent: who.agent,
        question: asked_again(
            question.route,
            question.parameters,
            question.filled_in,
            as_of,
        ),
        subject: question.parameters.subject().map(str::to_owned),
        lens: question.lens.as_str(),
        lens_version,
        as_of,
        ids,
        claims,
        is_aliased,
        result,
        digest,
    });
}

/// Returns the routes that search the audit log.
pub(super) fn routes() -> DescribedRoutes {
    DescribedRoutes::default()
        .routes(routes!(audit))
        .routes(routes!(requests))
}

/// List the queries that this node answered, with their clients and the claims shown.
///
/// Newest first. Each node keeps its own audit log, within the limits of `audit.keep_days` and
/// `audit.bytes_max`; to cover the cluster, ask every node, as `stemedb cluster audit` does. A page
/// may be empty even though `cursor` indicates that there may be more.
#[utoipa::path(
    get, path = "/v1/audit", tag = "read", params(AuditQuery),
    responses(
        (status = 200, description = "A page of queries.", body = AuditedQuestions),
        ExportProblems,
    ),
)]
pub(crate) async fn audit(
    app: App,
    RawQuery(query): RawQuery,
) -> Result<Json<AuditedQuestions>, RequestFault> {
    let page = app
        .database()?
        .audit(request(query.as_deref(), &app.settings)?)
        .await?;
    let cursor = page.next.map(|next| next.0.to_string());
    Ok(Json(AuditedQuestions {
        node_id: app.identity().node_id,
        questions: page.entries,
        cursor,
    }))
}

/// List the requests other than queries that this node received.
///
/// Writes, exports, feeds, reads of records by id, changes by operators, and all requests refused
/// because of who sent them; newest first. Writes list their records. Otherwise like `/v1/audit`. A
/// key needs `audit` and `read *`.
#[utoipa::path(
    get, path = "/v1/audit/requests", tag = "read", params(AuditedRequestsQuery),
    responses(
        (status = 200, description = "A page of requests.", body = AuditedRequests),
        ExportProblems,
    ),
)]
pub(crate) async fn requests(
    app: App,
    RawQuery(query): RawQuery,
) -> Result<Json<AuditedRequests>, RequestFault> {
    let plan = plan_of_requests(query.as_deref(), &app.settings)?;
    let database = app.database()?.uncut(&KeyScope::Audit)?;
    let page = database.audited_requests(plan).await?;
    Ok(Json(AuditedRequests {
        node_id: app.identity().node_id,
        requests: page.entries,
        cursor: page.next.map(|next| next.0.to_string()),
    }))
}
