//! Shows the history of a merge.

use super::App;
use super::describe::QueryProblems;
use crate::problem::RequestFault;
use crate::query::{self, MergeQuery};
use api_types::answer::{MergeRunShape, MergeStartShape, MergeState, MergedSource};
use axum::Json;
use axum::extract::RawQuery;
use model::AgentId;
use model::record::MergeRun;

/// Show the sources of a merge, the aliases that it made, and its last result.
///
/// `stemedb merge` reads this to continue a merge from any machine. The key must be allowed to read
/// the whole prefix. A prefix without a merge has no sources.
#[utoipa::path(
    get, path = "/v1/merges", tag = "read", params(MergeQuery),
    responses((status = 200, description = "The merge.", body = MergeState), QueryProblems),
)]
pub(crate) async fn merges(
    app: App,
    RawQuery(query): RawQuery,
) -> Result<Json<MergeState>, RequestFault> {
    let mut question = query::merge(query.as_deref())?;
    let limit = question.limit;
    // Fetch one extra alias to learn whether another page follows.
    question.limit += 1;
    let mut merge = app.database()?.merge(question).await?;
    let has_more = merge.aliases.len() > limit;
    merge.aliases.truncate(limit);
    let last = merge.aliases.last().filter(|_| has_more);
    let source = |keys: &Vec<AgentId>| MergedSource {
        keys: keys.iter().map(ToString::to_string).collect(),
    };
    Ok(Json(MergeState {
        sources: merge.sources.iter().map(source).collect(),
        editions: merge.editions.to_string(),
        cursor: last.map(ToString::to_string),
        aliases: merge.aliases.iter().map(ToString::to_string).collect(),
        last_run: merge.last_run.map(shape),
        last_start: merge.last_start.map(|start| MergeStartShape {
            id: start.id.to_string(),
            timestamp: start.timestamp.ms(),
            received_at: start.received_at.to_string(),
            unfinished: start.is_unfinished,
        }),
    }))
}

fn shape(run: MergeRun) -> MergeRunShape {
    MergeRunShape {
        fingerprint: run.fingerprint.map(|it| it.to_string()),
        claim_time: run.claim_time.ms(),
        basis: run.basis.to_string(),
        joined: run.joined,
        keyed: run.keyed,
        doubtful: run.doubtful,
        pairs: (run
            .pairs
            .iter()
            .map(|pair| pair.iter().map(ToString::to_string).collect()))
        .collect(),
        columns: run.columns.iter().map(ToString::to_string).collect(),
    }
}
