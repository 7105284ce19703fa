//! The parameters of a page of aliases.

use super::{QueryParameters, limit};
use crate::database::AliasPlan;
use crate::problem::RequestFault;
use crate::settings::ApiSettings;
use api_types::access::SubjectScope;
use model::record::Subject;
use model::{RecordId, RefusalCode};
use utoipa::IntoParams;

/// The parameters of `GET /v1/aliases`.
#[derive(IntoParams)]
#[into_params(parameter_in = Query)]
#[expect(dead_code, reason = "it describes what is read by hand")]
pub(crate) struct AliasesQuery {
    /// The maximum number of aliases per page; 100 by default.
    #[param(minimum = 1, maximum = 1000)]
    limit: Option<u32>,
    /// The `cursor` of the previous page.
    #[param(pattern = "^[0-9a-f]{64}$")]
    cursor: Option<String>,
    /// `true` lists the refused aliases instead: names that curators have stated to be distinct.
    refused: Option<bool>,
    /// Only the aliases that name this subject.
    #[param(min_length = 1, max_length = 1024)]
    subject: Option<String>,
}

/// Parses the query string of `GET /v1/aliases`. The plan is not yet restricted to a key's
/// subjects.
pub(crate) fn aliases(
    query: Option<&str>,
    settings: &ApiSettings,
) -> Result<AliasPlan, RequestFault> {
    let parameters = QueryParameters::parse(query, &["limit", "cursor", "refused", "subject"])?;
    let after = parameters.get(
        "cursor",
        RefusalCode::UnknownValue,
        "the `cursor` of the previous page",
        RecordId::from_hex,
    )?;
    Ok(AliasPlan {
        after,
        limit: limit(&parameters, settings)?.get(),
        within: SubjectScope::Every,
        are_refused: parameters.is_wanted("refused")?,
        subject: parameters.field("subject", |text| Subject::new(text))?,
    })
}
