//! The parameters of the history of a merge.

use super::{QueryParameters, refuse};
use crate::database::MergeQuestion;
use crate::problem::RequestFault;
use model::record::Subject;
use model::{RecordId, RefusalCode};
use utoipa::IntoParams;

/// The number of alias ids on a page. Each page reads all lists of the merge, so pages are long.
const ALIASES_PER_PAGE: usize = 50_000;

/// The parameters of `GET /v1/merges`.
#[derive(IntoParams)]
#[into_params(parameter_in = Query)]
#[expect(dead_code, reason = "it describes what is read by hand")]
pub(crate) struct MergeQuery {
    /// The `prefix` in the merge's plan.
    #[param(example = "merged://")]
    prefix: String,
    /// The `cursor` of the previous page.
    #[param(pattern = "^[0-9a-f]{64}$")]
    cursor: Option<String>,
}

/// Parses the query string of `GET /v1/merges`.
pub(crate) fn merge(query: Option<&str>) -> Result<MergeQuestion, RequestFault> {
    let parameters = QueryParameters::parse(query, &["prefix", "cursor"])?;
    let prefix = parameters.field("prefix", |text| Subject::new(text))?;
    let missing = || refuse(RefusalCode::MissingField, "prefix", "the prefix of a merge");
    Ok(MergeQuestion {
        prefix: prefix.ok_or_else(missing)?,
        after: parameters.get(
            "cursor",
            RefusalCode::UnknownValue,
            "the `cursor` of the previous page",
            RecordId::from_hex,
        )?,
        limit: ALIASES_PER_PAGE,
    })
}
