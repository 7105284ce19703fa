//! The parameters of a look-up of identities.

use super::{IdentitiesQuery, QueryParameters, declared};
use crate::database::IdentityPlan;
use crate::problem::RequestFault;
use model::AgentId;
use model::record::Brief;

/// Parses the query string of `GET /v1/identities`.
pub(crate) fn identities(query: Option<&str>) -> Result<IdentityPlan, RequestFault> {
    let parameters = QueryParameters::parse(query, IdentitiesQuery::NAMES)?;
    let title =
        |text: &str| (!text.is_empty() && Brief::new(text).is_ok()).then(|| text.to_owned());
    Ok(IdentityPlan {
        name: parameters.value(declared::TITLE, title)?,
        key: parameters.value(declared::SIGNING_KEY, AgentId::from_hex)?,
        after: parameters.value(declared::PAGE, |text| text.parse().ok())?,
    })
}
