//! Routes that list authors by reliability, and show one author's profile.

use crate::database::{AuthorTally, AuthorsPlan, SurveyedAuthors};
use crate::problem::RequestFault;
use crate::query::{self, AuthorQuery, AuthorsQuery};
use crate::routes::App;
use crate::routes::describe::{QueryProblems, RecordProblems};
use api_types::answer::{AuthorList, AuthorProfile, AuthorSummary, CitedSource, SimilarAuthor};
use axum::Json;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, RawQuery};
use futures_util::{StreamExt as _, stream};
use model::{AgentId, RefusalCode};

/// The maximum number of concurrent lookups of author names.
const IN_FLIGHT_MAX: usize = 16;

/// List the authors, the most reliable first, with how they fare in disputes.
///
/// The figures are from the summary that `GET /v1/contested` reads: while `survey.complete` is
/// false, ask again.
#[utoipa::path(
    get, path = "/v1/authors", tag = "read", params(AuthorsQuery),
    responses(
        (status = 200, description = "One page of authors.", body = AuthorList),
        QueryProblems,
    ),
)]
pub(crate) async fn authors(
    app: App,
    RawQuery(query): RawQuery,
) -> Result<Json<AuthorList>, RequestFault> {
    let request = query::authors(query.as_deref(), AuthorsQuery::NAMES)?;
    let plan = AuthorsPlan {
        compared_with: None,
        wait: request.wait,
    };
    let SurveyedAuthors {
        tallies: mut all,
        survey,
        ..
    } = app.database()?.authors(plan).await?;
    let total = all.len() as u64;
    let last = (request.after).map(|after| all.iter().position(|it| it.id == after));
    let first = last.map_or(Some(0), |last| last.map(|last| last + 1));
    let mut page = all.split_off(first.ok_or(RequestFault::Cursor)?);
    let has_more = page.len() > request.limit;
    page.truncate(request.limit);
    let cursor = page.last().filter(|_| has_more).map(|it| it.id.to_string());
    let named = stream::iter(page).map(|tally| summary(&app, tally));
    Ok(Json(AuthorList {
        authors: named.buffered(IN_FLIGHT_MAX).collect().await,
        total,
        cursor,
        survey,
    }))
}

/// How one author fares in disputes, and who sides with it.
///
/// `GET /v1/contested` lists the questions behind the figures.
#[utoipa::path(
    get, path = "/v1/authors/{id}", tag = "read",
    params(
        ("id" = String, Path, description = "The author's key.", pattern = "^[0-9a-f]{64}$"),
        AuthorQuery,
    ),
    responses((status = 200, description = "The profile.", body = AuthorProfile), RecordProblems),
)]
pub(crate) async fn author(
    app: App,
    id: Result<Path<String>, PathRejection>,
    RawQuery(query): RawQuery,
) -> Result<Json<AuthorProfile>, RequestFault> {
    let request = query::authors(query.as_deref(), AuthorQuery::NAMES)?;
    let id = id.ok().and_then(|Path(text)| AgentId::from_hex(&text));
    let id =
        id.ok_or_else(|| query::refuse(RefusalCode::BadHex, "id", "64 lower-case hex digits"))?;
    let plan = AuthorsPlan {
        compared_with: Some(id),
        wait: request.wait,
    };
    let SurveyedAuthors {
        tallies,
        resembling,
        survey,
    } = app.database()?.authors(plan).await?;
    let own = tallies.into_iter().find(|tally| tally.id == id);
    if own.is_none() && survey.complete {
        return Err(RequestFault::NotFound("no claim of that author counts"));
    }
    let app = &app;
    let resembles = stream::iter(resembling).map(|(other, overlap)| async move {
        SimilarAuthor {
            author: summary(app, other).await,
            shared: overlap.shared,
            agreed: overlap.agreed,
            agreed_losing: overlap.agreed_losing,
        }
    });
    Ok(Json(AuthorProfile {
        resembles: resembles.buffered(IN_FLIGHT_MAX).collect().await,
        author: match own {
            Some(own) => Some(summary(app, own).await),
            None => None,
        },
        survey,
    }))
}

async fn summary(app: &App, tally: AuthorTally) -> AuthorSummary {
    let cited = async {
        let id = tally.source?;
        let named = app.source(id).await?.as_ref().clone();
        // Show the source only if the author signed it: merely citing it must not let an author
        // pose as the source.
        named.authors.contains(&tally.id).then(|| CitedSource {
            id: id.to_string(),
            named,
        })
    };
    AuthorSummary {
        agent_id: tally.id.to_string(),
        name: app.agent_name(tally.id).await,
        source: Box::pin(cited).await,
        reliability: tally.record.map(Into::into),
        wins: tally.wins,
        ties: tally.ties,
        losses: tally.losses,
        decides: tally.decides,
        alone: tally.alone,
    }
}
