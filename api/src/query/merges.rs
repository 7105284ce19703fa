//! The parameters of the history of a merge.

use super::{MergeQuery, QueryParameters, declared, refuse};
use crate::database::MergeQuestion;
use crate::problem::RequestFault;
use model::record::Subject;
use model::{RecordId, RefusalCode};

/// The number of alias ids on a page. Each page reads all lists of the merge, so pages are long.
const ALIASES_PER_PAGE: usize = 50_000;

/// Parses the query string of `GET /v1/merges`.
pub(crate) fn merge(query: Option<&str>) -> Result<MergeQuestion, RequestFault> {
    let parameters = QueryParameters::parse(query, MergeQuery::NAMES)?;
    let prefix = parameters.field(declared::PREFIX, |text| Subject::new(text))?;
    let missing = || refuse(RefusalCode::MissingField, "prefix", "the prefix of a merge");
    Ok(MergeQuestion {
        prefix: prefix.ok_or_else(missing)?,
        after: parameters.value(declared::PAGE, RecordId::from_hex)?,
        limit: ALIASES_PER_PAGE,
    })
}
