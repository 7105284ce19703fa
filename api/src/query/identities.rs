//! The parameters of a look-up of identities.

use super::QueryParameters;
use crate::database::IdentityPlan;
use crate::problem::RequestFault;
use model::record::Brief;
use model::{AgentId, RefusalCode};
use utoipa::IntoParams;

/// The parameters of `GET /v1/identities`.
#[derive(IntoParams)]
#[into_params(parameter_in = Query)]
#[expect(dead_code, reason = "it describes what is read by hand")]
pub(crate) struct IdentitiesQuery {
    /// Lists the identities that have a source of this title, in any case and spacing.
    #[param(min_length = 1)]
    name: Option<String>,
    /// Lists the identity of this public key, and the links about the key.
    #[param(pattern = "^[0-9a-f]{64}$")]
    key: Option<String>,
    /// The `cursor` of the previous page.
    #[param(pattern = "^[0-9]+\\.[0-9]+$")]
    cursor: Option<String>,
}

/// Parses the query string of `GET /v1/identities`.
pub(crate) fn identities(query: Option<&str>) -> Result<IdentityPlan, RequestFault> {
    let parameters = QueryParameters::parse(query, &["name", "key", "cursor"])?;
    let title =
        |text: &str| (!text.is_empty() && Brief::new(text).is_ok()).then(|| text.to_owned());
    let code = RefusalCode::UnknownValue;
    let hex = "64 lower-case hex digits";
    Ok(IdentityPlan {
        name: parameters.get("name", code, "the title of a source", title)?,
        key: parameters.get("key", RefusalCode::BadHex, hex, AgentId::from_hex)?,
        after: parameters.get(
            "cursor",
            code,
            "the `cursor` of the previous page",
            |text| text.parse().ok(),
        )?,
    })
}
