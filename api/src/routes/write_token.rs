//! The header `stemedb-write-token`, which every route of the client interface takes.

use super::context::HandlerState;
use crate::database::Database;
use crate::problem::RequestFault;
use api_types::write_tokens::JoinedTokens;
use api_types::{MAY_BE_INCOMPLETE, WRITE_TOKEN};
use axum::extract::Request;
use axum::http::{HeaderMap, HeaderValue};
use axum::response::Response;
use model::{InputRefusal, RefusalCode};
use std::sync::Arc;
use utoipa::PartialSchema as _;
use utoipa::openapi::OpenApi;
use utoipa::openapi::path::{ParameterBuilder, ParameterIn};

/// The database view for a request with write tokens, or the error if they are invalid.
#[derive(Clone)]
pub(super) struct TokenReading(pub(super) Result<Arc<dyn Database>, RequestFault>);

impl TokenReading {
    /// Attaches the database view to a request that has write tokens, for its handler.
    pub(super) fn begin(state: &HandlerState, request: &mut Request) -> Option<Self> {
        let database = tokens_in(request.headers()).map(|tokens| state.after_writes(&tokens));
        let reading = Self(database.transpose()?);
        request.extensions_mut().insert(reading.clone());
        Some(reading)
    }

    /// Marks the response if it may lack one of the tokens' writes.
    pub(super) fn end(self, response: &mut Response) {
        if self.0.is_ok_and(|database| database.may_miss_writes()) {
            (response.headers_mut()).insert(MAY_BE_INCOMPLETE, HeaderValue::from_static("true"));
        }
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

/// Adds the write token header to the OpenAPI description of every read.
pub(super) fn describe(document: &mut OpenApi) {
    let about = "The `write_token` of a receipt, or a comma-separated list of them. The response \
                 includes these writes, or has the status 503 or the header \
                 `stemedb-may-be-incomplete`.";
    let header = (ParameterBuilder::new().name(WRITE_TOKEN))
        .parameter_in(ParameterIn::Header)
        .description(Some(about))
        .schema(Some(String::schema()))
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
                .push(header.clone().into());
        }
    }
}
