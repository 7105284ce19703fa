//! The parameters of a page of aliases.

use super::{AliasesQuery, QueryParameters, declared, limit};
use crate::database::AliasPlan;
use crate::problem::RequestFault;
use crate::settings::ApiSettings;
use api_types::access::SubjectScope;
use model::RecordId;
use model::record::Subject;

/// Parses the query string of `GET /v1/aliases`. The plan is not yet restricted to a key's
/// subjects.
pub(crate) fn aliases(
    query: Option<&str>,
    settings: &ApiSettings,
) -> Result<AliasPlan, RequestFault> {
    let parameters = QueryParameters::parse(query, AliasesQuery::NAMES)?;
    let after = parameters.value(declared::PAGE, RecordId::from_hex)?;
    Ok(AliasPlan {
        after,
        limit: limit(&parameters, settings)?.get(),
        within: SubjectScope::Every,
        are_refused: parameters.is_wanted(declared::REFUSED)?,
        subject: parameters.field(declared::SUBJECT, |text| Subject::new(text))?,
    })
}
