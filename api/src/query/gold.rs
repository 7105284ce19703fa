//! The parameters of a page of gold standards.

use super::{QueryParameters, limit};
use crate::problem::RequestFault;
use crate::settings::ApiSettings;
use api_types::time;
use model::{AgentId, RefusalCode, Stamp};
use utoipa::IntoParams;

/// The parameters of `GET /v1/gold`.
#[derive(IntoParams)]
#[into_params(parameter_in = Query)]
#[expect(dead_code, reason = "it describes what is read by hand")]
pub(crate) struct GoldQuery {
    /// The maximum number of gold standards per page; 100 by default.
    #[param(minimum = 1, maximum = 1000)]
    limit: Option<u32>,
    /// The `cursor` of the previous page.
    cursor: Option<String>,
    /// Only gold standards by which this curator may judge authors: those signed by curators of all
    /// this curator's subjects.
    #[param(pattern = "^[0-9a-f]{64}$")]
    curator: Option<String>,
}

/// Parses `cursor`, `limit` and `curator`.
pub(crate) fn gold(
    query: Option<&str>,
    settings: &ApiSettings,
) -> Result<((Stamp, usize), Option<AgentId>), RequestFault> {
    let parameters = QueryParameters::parse(query, &["limit", "cursor", "curator"])?;
    let after = parameters.get(
        "cursor",
        RefusalCode::UnknownValue,
        "the `cursor` of the previous page",
        time::as_of,
    )?;
    let limit = limit(&parameters, settings)?.get();
    Ok(((after.unwrap_or(Stamp::ZERO), limit), curator(&parameters)?))
}

/// Parses the query parameter `curator` as a public key; `None` if it is absent.
pub(crate) fn curator(parameters: &QueryParameters) -> Result<Option<AgentId>, RequestFault> {
    let expected = "64 lower-case hex digits";
    parameters.get("curator", RefusalCode::BadHex, expected, AgentId::from_hex)
}
