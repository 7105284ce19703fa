//! Finding questions by words and by ranges of values, and the lists of names in use.

use super::audit::{AnswerFacts, AuditedQuestion, noted};
use super::describe::QueryProblems;
use super::read::ask;
use super::served::Requester;
use super::{App, DescribedRoutes};
use crate::answer::{
    self, CountedTerm, Decimal, PrintedAnswer, SearchAnswer, SearchHit, SearchMeta, SearchResult,
    Terms,
};
use crate::database::{QueryPlan, SearchPlan};
use crate::problem::RequestFault;
use crate::query::{self, CountQuery, QueryCursor, QueryDigest, SearchQuery, SearchRequest};
use axum::Json;
use axum::extract::RawQuery;
use axum::response::Response;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use model::lens::{Lens, LensSettings};
use model::search::{ClaimSearch, CountedField, FoundClaim, SubjectPart};
use model::{Question, RecordId, Stamp};
use std::num::NonZeroUsize;
use std::sync::Arc;
use utoipa_axum::routes;

/// The most questions of one search that are answered at once, and names of sources that are looked
/// up.
const IN_FLIGHT_MAX: usize = 8;
/// How often a search goes on where all that was found was replaced since.
const ROUNDS_MAX: usize = 16;
const SEARCH: &str = "/v1/search";

/// The routes of this file.
pub(super) fn routes() -> DescribedRoutes {
    DescribedRoutes::default()
        .routes(routes!(search))
        .routes(routes!(terms))
}

/// Search claims by their words, and by ranges of their values.
///
/// Finds the thousand questions with the best claims, and answers each like `GET /v1/query`.
/// Replaced and retracted claims do not match. A new claim is searchable within two seconds.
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
    let SearchRequest {
        plan,
        terms,
        digest,
        parameters,
    } = query::search(query.as_deref(), &app.settings)?;
    let limit = plan.limit;
    // Some matching claims were replaced since.
    let wanted = NonZeroUsize::new(limit.get() * 2).unwrap_or(limit);
    let subject = match plan.search.subjects.as_slice() {
        [SubjectPart::One(subject)] => Some(subject.clone()),
        _ => None,
    };
    let mut plan = SearchPlan {
        limit: wanted,
        ..plan
    };
    let mut page = found_page(&app, &plan, (&terms, &digest), limit).await?;
    for _ in 1..ROUNDS_MAX {
        let Some((_, last)) = page.last.as_ref().filter(|_| page.hits.is_empty()) else {
            break;
        };
        plan.after = Some(last.clone());
        page = found_page(&app, &plan, (&terms, &digest), limit).await?;
    }
    let FoundPage {
        hits,
        facts,
        last,
        default_lens,
    } = page;
    let cursor = last.map(|(as_of, after)| QueryCursor { as_of, after }.print(&digest));
    let lens = terms.lens.or(default_lens);
    let lens = lens.unwrap_or(LensSettings::FOUNDED.default_lens);
    let question = AuditedQuestion {
        route: SEARCH,
        parameters: &parameters,
        filled_in: &[("limit", limit.to_string())],
        lens,
        subject: subject.as_ref(),
    };
    let result = SearchResult { hits };
    let answers: Vec<_> = result
        .hits
        .iter()
        .map(|hit| Arc::clone(&hit.answer))
        .collect();
    let meta = SearchMeta {
        lens: lens.as_str().into(),
        sources: app.sources_of(&answers).await?,
        agents: app.agents_of(&parameters, &answers).await?,
        may_be_incomplete: app.has_lost_records(),
        cursor,
    };
    let facts = facts.unwrap_or_default();
    let result = serde_json::to_vec(&result).or(Err(RequestFault::Internal))?;
    noted(&app, who, &question, facts, (vec![result.into()], &meta))
}

/// Some of what was found, with the answers.
struct FoundPage {
    hits: Vec<SearchHit<PrintedAnswer>>,
    facts: Option<AnswerFacts>,
    /// The last question that was looked at, if others follow.
    last: Option<(Stamp, Question)>,
    default_lens: Option<Lens>,
}

/// Answers what is found, as far as a claim still stands that fits.
async fn found_page(
    app: &App,
    plan: &SearchPlan,
    (terms, digest): (&QueryPlan, &QueryDigest),
    limit: NonZeroUsize,
) -> Result<FoundPage, RequestFault> {
    let page = app.database()?.search(plan.clone()).await?;
    let found = page.found.len();
    let asked = page.found.into_iter().map(|found| {
        let question = about(terms, &found.question);
        async move {
            let page = ask(app, question.clone().unrelayed()).await?;
            let as_of = page.as_of;
            let facts = AnswerFacts::of(&page);
            let candidates = page.answers.iter().flat_map(|answer| answer.candidates());
            let candidates: Vec<_> = candidates.map(|claim| claim.id).collect();
            let printed = answer::render(&question, digest, page, app.settings.answer_bytes_max);
            let more = printed.meta.more_claims.first();
            let printed = printed.result.answers;
            let claims_from = more.map(|more| more.claims_from);
            let question = found.question.clone();
            let standing = match printed.into_iter().next() {
                Some(answer) => standing(app, plan, found, &candidates)
                    .await?
                    .map(|found| (found, answer, claims_from)),
                None => None,
            };
            Ok::<_, RequestFault>((as_of, question, facts, standing))
        }
    });
    // The questions beyond the limit are spares: none is asked while the first may be enough.
    let mut asked: Vec<_> = asked.collect();
    let spares = asked.split_off(limit.get().min(found));
    let [first, spares] = [asked, spares].map(|asked| stream::iter(asked).buffered(IN_FLIGHT_MAX));
    let mut answered = first.chain(spares);
    let mut hits = Vec::new();
    let mut looked_at = 0;
    let mut last = None;
    let mut facts: Option<AnswerFacts> = None;
    while hits.len() < limit.get() {
        let Some((as_of, question, of_this, standing)) = answered.try_next().await? else {
            break;
        };
        looked_at += 1;
        last = Some((as_of, question));
        if let Some((found, answer, claims_from)) = standing {
            facts = Some(match facts {
                Some(facts) => facts.and(of_this),
                None => of_this,
            });
            hits.push(SearchHit {
                score: Decimal((f64::from(found.score) * 1e3).round() / 1e3),
                all_words: found.is_whole,
                claim: found.id.to_string(),
                answer,
                claims_from,
            });
        }
    }
    // A claim that stands in for a replaced one may fit less well than that did.
    hits.sort_by(|one, other| {
        let by_words = other.all_words.cmp(&one.all_words);
        by_words.then(other.score.0.total_cmp(&one.score.0))
    });
    let has_more = looked_at < found || page.has_more;
    Ok(FoundPage {
        hits,
        facts,
        last: last.filter(|_| has_more),
        default_lens: page.default_lens,
    })
}

/// One question, under terms that are of every question.
fn about(terms: &QueryPlan, question: &Question) -> QueryPlan {
    let mut plan = terms.clone();
    plan.selection.subject = Some(question.subject.clone());
    plan.selection.predicate = Some(question.predicate.clone());
    plan
}

/// The claim that was found or, if it was replaced or taken back, another one on the same question
/// that fits as well.
async fn standing(
    app: &App,
    SearchPlan {
        search, aliases, ..
    }: &SearchPlan,
    found: FoundClaim,
    candidates: &[RecordId],
) -> Result<Option<FoundClaim>, RequestFault> {
    if candidates.contains(&found.id) {
        return Ok(Some(found));
    }
    if !search.ids.is_empty() {
        return Ok(None); // that very claim was searched for
    }
    for ids in candidates.chunks(ClaimSearch::IDS_MAX).take(ROUNDS_MAX) {
        let plan = SearchPlan {
            search: ClaimSearch {
                ids: ids.iter().map(|id| [*id; 2]).collect(),
                ..search.clone()
            },
            limit: NonZeroUsize::MIN,
            after: None,
            aliases: aliases.clone(),
        };
        let page = app.database()?.search(plan).await?;
        if let Some(other) = page.found.into_iter().find(|other| ids.contains(&other.id)) {
            return Ok(Some(other));
        }
    }
    Ok(None)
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
    let counted = app.database()?.count_claims(plan).await?;
    let is_full = counted.len() == limit;
    let cursor = counted.last().filter(|_| is_full);
    let cursor = cursor.map(|(name, _)| name.clone());
    let described = counted.into_iter().map(|counted| term(&app, by, counted));
    let terms = stream::iter(described).buffered(IN_FLIGHT_MAX);
    Ok(Json(Terms {
        by: by.as_str().into(),
        terms: terms.collect().await,
        may_be_incomplete: app.has_lost_records(),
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
