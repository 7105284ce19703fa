//! The parameters of a page of gold standards.

use super::{GoldQuery, QueryParameters, declared, limit};
use crate::problem::RequestFault;
use crate::settings::ApiSettings;
use api_types::time;
use model::{AgentId, Stamp};

/// Parses `cursor`, `limit` and `curator`.
pub(crate) fn gold(
    query: Option<&str>,
    settings: &ApiSettings,
) -> Result<((Stamp, usize), Option<AgentId>), RequestFault> {
    let parameters = QueryParameters::parse(query, GoldQuery::NAMES)?;
    let after = parameters.value(declared::PAGE, time::as_of)?;
    let limit = limit(&parameters, settings)?.get();
    Ok(((after.unwrap_or(Stamp::ZERO), limit), curator(&parameters)?))
}

/// Parses the query parameter `curator` as a public key; `None` if it is absent.
pub(crate) fn curator(parameters: &QueryParameters) -> Result<Option<AgentId>, RequestFault> {
    parameters.value(declared::CURATOR, AgentId::from_hex)
}
