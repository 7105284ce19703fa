//! Lists the aliases in force.

use super::App;
use super::describe::QueryProblems;
use crate::database::{AliasedNames, CountingAlias};
use crate::problem::RequestFault;
use crate::query::{self, AliasesQuery};
use api_types::answer::{AliasShape, Aliases};
use axum::Json;
use axum::extract::RawQuery;

/// List the aliases of subjects and of predicates.
///
/// Anybody may sign an alias; it is listed if a curator did, and until it is retracted. A key
/// restricted to prefixes sees a subject alias only if it may read both subjects, and a predicate
/// alias only if it may read a claim under one of the names.
#[utoipa::path(
    get, path = "/v1/aliases", tag = "read", params(AliasesQuery),
    responses((status = 200, description = "One page of aliases.", body = Aliases), QueryProblems),
)]
pub(crate) async fn aliases(
    app: App,
    RawQuery(query): RawQuery,
) -> Result<Json<Aliases>, RequestFault> {
    let mut plan = query::aliases(query.as_deref(), &app.settings)?;
    let limit = plan.limit;
    // Fetch one extra alias to learn whether another page follows.
    plan.limit += 1;
    let mut listed = app.database()?.aliases(plan).await?;
    let has_more = listed.len() > limit;
    listed.truncate(limit);
    let last = listed.last().filter(|_| has_more);
    Ok(Json(Aliases {
        cursor: last.map(|last| last.id.to_string()),
        aliases: listed.into_iter().map(shape).collect(),
    }))
}

fn shape(CountingAlias { id, names }: CountingAlias) -> AliasShape {
    let (kind, from, to) = match names {
        AliasedNames::Subjects(from, to) => ("subject", from.to_string(), to.to_string()),
        AliasedNames::Predicates(from, to) => ("predicate", from.to_string(), to.to_string()),
    };
    AliasShape {
        id: id.to_string(),
        kind: kind.into(),
        from,
        to,
    }
}
