//! Finding questions by words and by ranges of values, and the lists of names in use.

use super::audit::{AnswerFacts, AuditedQuestion, noted};
use super::describe::{LongQueryProblems, QueryProblems};
use super::read::parameters_in_body;
use super::served::Requester;
use super::{App, DescribedRoutes};
use crate::answer::{self, PrintedAnswer};
use crate::database::{AnswerPage, AnsweredMatch, HitPage, QueryPlan};
use crate::problem::RequestFault;
use crate::query::{
    self, CountQuery, QueryDigest, SearchBody, SearchCursor, SearchQuery, SearchRequest,
    UnembeddedQuery,
};
use api_types::answer::{
    CountedTerm, Decimal, SearchAnswer, SearchHit, SearchMeta, SearchResult, Terms,
    UnembeddedClaims,
};
use axum::Json;
use axum::body::Body;
use axum::extract::RawQuery;
use axum::http::HeaderMap;
use axum::response::Response;
use futures_util::{StreamExt as _, stream};
use model::lens::LensSettings;
use model::search::CountedField;
use model::{RecordId, Stamp};
use std::sync::Arc;
use utoipa_axum::routes;

/// The most names of sources that are looked up at once.
const IN_FLIGHT_MAX: usize = 8;
const SEARCH: &str = "/v1/search";

/// Returns the routes that search claims and list the names in use.
pub(super) fn routes() -> DescribedRoutes {
    DescribedRoutes::default()
        .routes(routes!(search, long_search))
        .routes(routes!(terms))
        .routes(routes!(unembedded))
}

/// Search claims by their words, their vectors, and ranges of their values.
///
/// Finds the questions with the best-matching claims, and answers each like `GET /v1/query`.
/// Replaced and retracted claims do not match. Every node gives the same hits in the same order,
/// and all pages are read as of the first page's time.
#[utoipa::path(
    get, path = "/v1/search", tag = "read", params(SearchQuery),
    responses(
        (
            status = 200,
            description = "One page of questions with their answers.",
            body = SearchAnswer
        ),
        QueryProblems,
    ),
)]
pub(crate) async fn search(
    app: App,
    who: Requester,
    RawQuery(query): RawQuery,
) -> Result<Response, RequestFault> {
    found(&app, who, query.as_deref()).await
}

/// Search claims with the parameters in the body, for a vector too long for a URL.
#[utoipa::path(
    post, path = "/v1/search", tag = "read", request_body = SearchBody,
    responses(
        (
            status = 200,
            description = "One page of questions with their answers.",
            body = SearchAnswer
        ),
        LongQueryProblems,
    ),
)]
pub(crate) async fn long_search(
    app: App,
    who: Requester,
    RawQuery(query): RawQuery,
    headers: HeaderMap,
    body: Body,
) -> Result<Response, RequestFault> {
    let query = parameters_in_body(&app, query, &headers, body).await?;
    found(&app, who, Some(&query)).await
}

async fn found(app: &App, who: Requester, query: Option<&str>) -> Result<Response, RequestFault> {
    let SearchRequest {
        plan,
        terms,
        digest,
        parameters,
    } = query::search(query, &app.settings)?;
    let limit = plan.limit;
    let HitPage { hits, next, first } = app.database()?.search(plan, terms.clone()).await?;
    let facts = hits
        .iter()
        .map(|hit| AnswerFacts::of(&hit.page))
        .reduce(AnswerFacts::and);
    let hits = hits
        .into_iter()
        .filter_map(|hit| shown_hit(app, hit, &terms, digest))
        .collect();
    let cursor = next.map(|below| SearchCursor {
        as_of: first.as_of,
        below,
        weights: first.weights,
    });
    let lens = terms.lens.or(first.default_lens);
    let lens = lens.unwrap_or(LensSettings::FOUNDED.default_lens);
    let question = AuditedQuestion {
        route: SEARCH,
        parameters: &parameters,
        filled_in: &[("limit", limit.to_string())],
        lens,
    };
    let result = SearchResult { hits };
    let answers: Vec<_> = result
        .hits
        .iter()
        .flat_map(|hit| [&hit.answer].into_iter().chain(&hit.present))
        .map(Arc::clone)
        .collect();
    let meta = SearchMeta {
        lens: lens.as_str().into(),
        sources: app.sources_of(&answers).await?,
        agents: app.agents_of(&parameters, &answers).await?,
        may_be_incomplete: app.may_be_incomplete(),
        index_behind: first.is_behind,
        guessed_words: first.guessed_words,
        cursor: cursor.map(|cursor| cursor.print(&digest)),
    };
    let facts = facts.unwrap_or_default();
    let result = serde_json::to_vec(&result).or(Err(RequestFault::Internal))?;
    noted(app, who, &question, facts, (vec![result.into()], &meta))
}

fn shown_hit(
    app: &App,
    hit: AnsweredMatch,
    terms: &QueryPlan,
    digest: QueryDigest,
) -> Option<SearchHit<PrintedAnswer>> {
    let render = |page| answer::render(terms, || digest, page, app.settings.answer_bytes_max);
    let present = hit.present.map(|present| AnswerPage {
        answers: vec![present],
        ..hit.page.clone()
    });
    let printed = render(hit.page);
    Some(SearchHit {
        score: Decimal((f64::from(hit.best.rank.score()) * 1e3).round() / 1e3),
        all_words: hit.best.rank.is_whole,
        guessed: hit.best.is_guess,
        similarity: hit.likeness.map(Decimal::of_millionths),
        claim: hit.shown.to_string(),
        claims_from: printed
            .meta
            .more_claims
            .first()
            .map(|more| more.claims_from),
        answer: printed.result.answers.into_iter().next()?,
        present: present.and_then(|page| render(page).result.answers.into_iter().next()),
    })
}

/// List the claims that have no vector of a model, with the texts to embed.
///
/// Send a record of the kind `embedding` for each to `POST /v1/records`. Retracted claims are left
/// out, and so are those on subjects that the key may not read.
#[utoipa::path(
    get, path = "/v1/unembedded", tag = "read", params(UnembeddedQuery),
    responses(
        (status = 200, description = "One page of claims.", body = UnembeddedClaims),
        QueryProblems,
    ),
)]
pub(crate) async fn unembedded(
    app: App,
    RawQuery(query): RawQuery,
) -> Result<Json<UnembeddedClaims>, RequestFault> {
    let (plan, digest) = query::unembedded(query.as_deref(), &app.settings)?;
    let page = app.database()?.unembedded(plan).await?;
    let cursor = page.next.map(|below| SearchCursor {
        as_of: Stamp::ZERO,
        below,
        weights: None,
    });
    Ok(Json(UnembeddedClaims {
        claims: page.claims,
        index_behind: page.is_behind,
        cursor: cursor.map(|cursor| cursor.print(&digest)),
    }))
}

/// List the subjects, predicates, agents or sources in use, with the number of their claims.
#[utoipa::path(
    get, path = "/v1/terms", tag = "read", params(CountQuery),
    responses((status = 200, description = "One page of names.", body = Terms), QueryProblems),
)]
pub(crate) async fn terms(
    app: App,
    RawQuery(query): RawQuery,
) -> Result<Json<Terms>, RequestFault> {
    let plan = query::count(query.as_deref(), &app.settings)?;
    let by = plan.field;
    let limit = plan.limit.get();
    let page = app.database()?.count_claims(plan).await?;
    let counted = page.names;
    let is_full = counted.len() == limit;
    let cursor = counted.last().filter(|_| is_full);
    let cursor = cursor.map(|(name, _)| name.clone());
    let described = counted.into_iter().map(|counted| term(&app, by, counted));
    let terms = stream::iter(described).buffered(IN_FLIGHT_MAX);
    Ok(Json(Terms {
        by: by.as_str().into(),
        terms: terms.collect().await,
        may_be_incomplete: app.may_be_incomplete(),
        index_behind: page.is_behind,
        cursor,
    }))
}

async fn term(app: &App, by: CountedField, (name, claims): (String, u64)) -> CountedTerm {
    let source = RecordId::from_hex(&name).filter(|_| by == CountedField::Source);
    let source = match source {
        Some(id) => app.source(id).await,
        None => None,
    };
    let term = CountedTerm {
        name,
        claims,
        title: None,
        url: None,
        source_class: None,
    };
    let Some(source) = source else {
        return term;
    };
    let text = |text: &str| Some(text.to_owned()).filter(|text| !text.is_empty());
    CountedTerm {
        title: text(source.title.as_str()),
        url: text(source.url.as_str()),
        source_class: Some(source.source_class.clone()),
        ..term
    }
}
