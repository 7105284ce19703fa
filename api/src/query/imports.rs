//! Turns the parameters of the routes under `/v1/imports` into plans.

use super::declared::HEX_64;
use super::{QueryParameters, limit_within};
use crate::database::{ImportPlace, ImportsPlan, NextImportPlan};
use crate::problem::RequestFault;
use api_types::access::SubjectScope;
use model::{AgentId, RecordId, RefusalCode};
use utoipa::IntoParams;

const LIMIT_DEFAULT: usize = 100;
const LIMIT_MAX: usize = 1_000;
/// Leaves room for a number within the 1,024 bytes of a name.
const STEM_BYTES_MAX: usize = 1_000;

/// The parameters of `GET /v1/imports`.
#[derive(IntoParams)]
#[into_params(parameter_in = Query)]
#[expect(dead_code, reason = "it only describes the parameters")]
pub(crate) struct ImportsQuery {
    /// Only the imports with this name.
    name: Option<String>,
    /// Only the import to which the `import` record with this id belongs.
    #[param(pattern = "^[0-9a-f]{64}$")]
    id: Option<String>,
    /// Only the shares of the source that has this key.
    #[param(pattern = "^[0-9a-f]{64}$")]
    agent: Option<String>,
    /// With `true`, only the imports that were made before format version 4.
    migrated: Option<bool>,
    /// The most imports on a page; 100 if not given.
    #[param(minimum = 1, maximum = 1000)]
    limit: Option<u32>,
    /// The `cursor` of the previous page.
    cursor: Option<String>,
}

/// The parameters of `GET /v1/imports/next`.
#[derive(IntoParams)]
#[into_params(parameter_in = Query)]
#[expect(dead_code, reason = "it only describes the parameters")]
pub(crate) struct NextImportQuery {
    /// The name of the import without its number; `import` if not given.
    #[param(min_length = 1, max_length = 1000)]
    stem: Option<String>,
    /// A key of the source whose latest import and tables are wanted.
    #[param(pattern = "^[0-9a-f]{64}$")]
    agent: Option<String>,
}

/// Reads the query string of `GET /v1/imports`.
pub(crate) fn listing(query: Option<&str>) -> Result<ImportsPlan, RequestFault> {
    let names = ["name", "id", "agent", "migrated", "limit", "cursor"];
    let parameters = QueryParameters::parse(query, &names)?;
    let cursor = "the `cursor` of the previous page";
    Ok(ImportsPlan {
        name: parameters.text("name").map(str::to_owned),
        id: parameters.get("id", RefusalCode::BadHex, HEX_64, RecordId::from_hex)?,
        agent: parameters.get("agent", RefusalCode::BadHex, HEX_64, AgentId::from_hex)?,
        only_migrated: parameters.is_wanted("migrated")?,
        after: parameters.get(
            "cursor",
            RefusalCode::UnknownValue,
            cursor,
            ImportPlace::parse,
        )?,
        limit: limit_within(&parameters, LIMIT_DEFAULT, LIMIT_MAX)?.get(),
        within: SubjectScope::Every,
    })
}

/// Reads the query string of `GET /v1/imports/next`.
pub(crate) fn next(query: Option<&str>) -> Result<NextImportPlan, RequestFault> {
    let parameters = QueryParameters::parse(query, &["stem", "agent"])?;
    let stem = parameters.get(
        "stem",
        RefusalCode::OutOfRange,
        "1 to 1,000 bytes",
        |text| {
            (1..=STEM_BYTES_MAX)
                .contains(&text.len())
                .then(|| text.to_owned())
        },
    )?;
    Ok(NextImportPlan {
        stem: stem.unwrap_or_else(|| "import".to_owned()),
        agent: parameters.get("agent", RefusalCode::BadHex, HEX_64, AgentId::from_hex)?,
        within: SubjectScope::Every,
    })
}
