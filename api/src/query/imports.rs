//! Turns the parameters of the routes under `/v1/imports` into plans.

use super::declared::{self, STEM_BYTES_MAX};
use super::{ImportsQuery, NextImportQuery, QueryParameters, limit_within};
use crate::database::{ImportPlace, ImportsPlan, NextImportPlan};
use crate::problem::RequestFault;
use api_types::access::SubjectScope;
use model::{AgentId, RecordId};

const LIMIT_DEFAULT: usize = 100;
const LIMIT_MAX: usize = 1_000;

/// Reads the query string of `GET /v1/imports`.
pub(crate) fn listing(query: Option<&str>) -> Result<ImportsPlan, RequestFault> {
    let parameters = QueryParameters::parse(query, ImportsQuery::NAMES)?;
    Ok(ImportsPlan {
        name: parameters.text(declared::IMPORT).map(str::to_owned),
        id: parameters.value(declared::RECORD, RecordId::from_hex)?,
        agent: parameters.value(declared::AGENT, AgentId::from_hex)?,
        only_migrated: parameters.is_wanted(declared::MIGRATED)?,
        after: parameters.value(declared::PAGE, ImportPlace::parse)?,
        limit: limit_within(&parameters, LIMIT_DEFAULT, LIMIT_MAX)?.get(),
        within: SubjectScope::Every,
    })
}

/// Reads the query string of `GET /v1/imports/next`.
pub(crate) fn next(query: Option<&str>) -> Result<NextImportPlan, RequestFault> {
    let parameters = QueryParameters::parse(query, NextImportQuery::NAMES)?;
    let fits = |text: &str| (1..=STEM_BYTES_MAX).contains(&text.len());
    let stem = parameters.value(declared::STEM, |text| fits(text).then(|| text.to_owned()))?;
    Ok(NextImportPlan {
        stem: stem.unwrap_or_else(|| "import".to_owned()),
        agent: parameters.value(declared::AGENT, AgentId::from_hex)?,
        within: SubjectScope::Every,
    })
}
