//! The headers that say which writes a read must reflect: `stemedb-write-token` and `stemedb-read`.
//! Every route of the client interface takes them.

use super::context::HandlerState;
use crate::database::Database;
use crate::problem::RequestFault;
use api_types::write_tokens::JoinedTokens;
use api_types::{MAY_BE_INCOMPLETE, READ_CURRENT, READ_HEADER, STALE, WRITE_TOKEN};
use axum::extract::Request;
use axum::http::{HeaderMap, HeaderValue};
use axum::response::Response;
use model::{InputRefusal, RefusalCode};
use std::sync::Arc;
use utoipa::PartialSchema as _;
use utoipa::openapi::path::{ParameterBuilder, ParameterIn};
use utoipa::openapi::{ObjectBuilder, OpenApi, Type};

/// Clients read these routes in order to write, so their reads are current without being asked to.
const ALWAYS_CURRENT: [&str; 3] = ["/v1/acts", "/v1/imports/next", "/v1/statements"];

/// The database view for a request that must reflect certain writes, or the error if its headers
/// are invalid.
#[derive(Clone)]
pub(super) struct TokenReading(pub(super) Result<Arc<dyn Database>, RequestFault>);

impl TokenReading {
    /// Attaches the database view to a request that needs one, for its handler.
    pub(super) fn begin(state: &HandlerState, request: &mut Request) -> Option<Self> {
        let reading = Self(view_for(state, request).transpose()?);
        request.extensions_mut().insert(reading.clone());
        Some(reading)
    }

    /// Marks the response if it may lack one of the tokens' writes, or may be stale.
    pub(super) fn end(reading: Option<Self>, state: &HandlerState, response: &mut Response) {
        let view = reading.and_then(|Self(view)| view.ok());
        let mut mark =
            |name| (response.headers_mut()).insert(name, HeaderValue::from_static("true"));
        if view.as_ref().is_some_and(|view| view.may_miss_writes()) {
            mark(MAY_BE_INCOMPLETE);
        }
        if view.map_or_else(|| state.may_be_stale(), |view| view.may_be_stale()) {
            mark(STALE);
        }
    }
}

fn view_for(
    state: &HandlerState,
    request: &Request,
) -> Result<Option<Arc<dyn Database>>, RequestFault> {
    let tokens = tokens_in(request.headers())?;
    match request.headers().get(READ_HEADER) {
        Some(value) if value != READ_CURRENT => {
            let refusal = InputRefusal::new(RefusalCode::UnknownValue, READ_HEADER, "`current`");
            Err(RequestFault::Parameter(refusal))
        }
        None if !ALWAYS_CURRENT.contains(&request.uri().path()) => Ok(state.after_writes(&tokens)),
        Some(_) | None => Ok(state.current(&tokens)),
    }
}

/// Parses the write tokens in a request's headers.
pub(super) fn tokens_in(headers: &HeaderMap) -> Result<JoinedTokens, RequestFault> {
    let mut tokens = JoinedTokens::default();
    for value in headers.get_all(WRITE_TOKEN) {
        if !value.to_str().is_ok_and(|text| tokens.add(text).is_ok()) {
            let expected = "the `write_token` of a receipt, or a comma-separated list of them";
            let refusal = InputRefusal::new(RefusalCode::UnknownValue, WRITE_TOKEN, expected);
            return Err(RequestFault::Parameter(refusal));
        }
    }
    Ok(tokens)
}

/// Adds both headers to the OpenAPI description of every read.
pub(super) fn describe(document: &mut OpenApi) {
    let about = "The `write_token` of a receipt, or a comma-separated list of them. The response \
                 includes these writes, or has the status 503 or the header \
                 `stemedb-may-be-incomplete`.";
    let header = (ParameterBuilder::new().name(WRITE_TOKEN))
        .parameter_in(ParameterIn::Header)
        .description(Some(about))
        .schema(Some(String::schema()))
        .build();
    let about = "With `current`, the response includes every write that was acknowledged before \
                 the request, or has the status 503.";
    let values = ObjectBuilder::new()
        .schema_type(Type::String)
        .enum_values(Some([READ_CURRENT]));
    let current = (ParameterBuilder::new().name(READ_HEADER))
        .parameter_in(ParameterIn::Header)
        .description(Some(about))
        .schema(Some(values))
        .build();
    let paths = document.paths.paths.values_mut();
    for operation in paths
        .flat_map(|path| [&mut path.get, &mut path.post])
        .flatten()
    {
        if operation.tags.iter().flatten().any(|tag| tag == "read") {
            operation
                .parameters
                .get_or_insert_default()
                .extend([header.clone().into(), current.clone().into()]);
        }
    }
}
