//! The parts of the OpenAPI document beside the routes: its head, the schemas, and each route's
//! possible problems.

mod receipt;
mod request;

pub(crate) use receipt::{EnvelopeLines, EventStream, Health, LineResult, Readiness};
pub(crate) use request::{
    AliasEnvelope, AssertionEnvelope, EpochEnvelope, GoldStandardEnvelope, OutcomeEnvelope,
    PredicateEnvelope, RetractionEnvelope, RuleEnvelope, SourceEnvelope, VoteEnvelope,
};

use crate::problem::{PROBLEM_JSON, Problem};
use std::collections::BTreeMap;
use utoipa::openapi::security::{HttpAuthScheme, HttpBuilder, SecurityRequirement, SecurityScheme};
use utoipa::openapi::{Content, OpenApi, Ref, RefOr, Response, ResponseBuilder};
use utoipa::{IntoResponses, OpenApi as _};

/// The OpenAPI 3.1 document of the client interface.
pub fn openapi() -> OpenApi {
    super::client_openapi()
}

#[derive(utoipa::OpenApi)]
#[openapi(
    info(
        title = "StemeDB",
        description = "Signed claims in, resolved answers out. \
                       Errors are RFC 9457 problem details with a stable `code`.",
        license(name = "Apache-2.0", identifier = "Apache-2.0"),
    ),
    components(schemas(Problem, LineResult)),
    tags(
        (
            name = "write",
            description = "Writing records. Each author uses Ed25519 to sign the text \
                           `stemedb-v1-sign:` followed by the 32 bytes of the id; the id is the \
                           BLAKE3 hash of the canonical JSON (RFC 8785) without `signatures`. The \
                           example of `POST /v1/assert` is signed, and can be sent as it is."
        ),
        (name = "read", description = "Reading answers and records."),
        (
            name = "probe",
            description = "For load balancers, Prometheus and readers of this document."
        ),
        (name = "admin", description = "For operators, on a separate listener."),
    ),
)]
struct Head;

/// The name of the security scheme for access keys in the OpenAPI document.
const KEY_SCHEME: &str = "key";

/// Completes the OpenAPI document with the parts common to all routes.
pub(crate) fn document(routes: OpenApi) -> OpenApi {
    let mut document = Head::openapi();
    document.merge(routes);
    super::write_token::describe(&mut document);
    add_common_errors(&mut document);
    let bearer = HttpBuilder::new().scheme(HttpAuthScheme::Bearer).build();
    if let Some(components) = &mut document.components {
        components.add_security_scheme(KEY_SCHEME, SecurityScheme::Http(bearer));
    }
    // The empty requirement makes the key optional, since a cluster without keys is open.
    document.security = Some(vec![
        SecurityRequirement::default(),
        SecurityRequirement::new(KEY_SCHEME, Vec::<String>::new()),
    ]);
    document
}

/// Adds the errors that a request can get before it reaches its route's handler.
fn add_common_errors(document: &mut OpenApi) {
    // The HTTP server itself sends 414 and 431, so they have no body.
    let errors = [
        ("400", problem(400)),
        ("414", Response::new("The URL is too long.")),
        ("431", Response::new("The URL and headers are too large.")),
    ];
    let operations = document.paths.paths.values_mut().flat_map(|path| {
        [
            &mut path.get,
            &mut path.post,
            &mut path.put,
            &mut path.delete,
        ]
    });
    for operation in operations.flatten() {
        for (status, error) in &errors {
            let response = operation.responses.responses.entry((*status).to_owned());
            response.or_insert_with(|| error.clone().into());
        }
    }
}

macro_rules! problems {
    ($($(#[$doc:meta])* $name:ident: $($status:literal)*;)*) => {$(
        $(#[$doc])*
        pub(crate) struct $name;

        impl IntoResponses for $name {
            fn responses() -> BTreeMap<String, RefOr<Response>> {
                [401, 403, $($status),*]
                    .into_iter()
                    .map(|status| (status.to_string(), problem(status).into()))
                    .collect()
            }
        }
    )*};
}

problems! {
    /// The error responses of a route that writes one record.
    WriteProblems: 408 410 413 415 422 429 500 503 507;
    /// The error responses of a bulk write. The error of a single record is reported in its line.
    StreamProblems: 415 429 500 503 507;
    /// The error responses of a route that returns a stream of records.
    ExportProblems: 429 500 503;
    /// The error responses of a query.
    QueryProblems: 422 429 500 503;
    /// The error responses of a query whose parameters are in the body.
    LongQueryProblems: 408 413 415 422 429 500 503;
    /// The error responses of drafting an act.
    ActProblems: 408 409 413 415 422 429 500 503;
    /// The error responses of a read by id.
    RecordProblems: 404 410 429 500 503;
    /// The error responses of an erasure.
    EraseProblems: 404 408 413 415 422 500 503 507;
    /// The error responses of a change to the cluster.
    ChangeProblems: 408 409 413 415 422 500 503;
    /// The error responses of a change to one node's behaviour.
    SteeringProblems: 408 413 415 422 500 503;
    /// The error responses of a backup.
    BackupProblems: 409 500 503;
    /// The error responses of a route that can fail only on access control.
    KeyProblems: ;
    /// The error responses of the remaining admin routes.
    AdminProblems: 500 503;
}

/// The error responses of a login, whose client has no key yet.
pub(crate) struct LoginProblems;

impl IntoResponses for LoginProblems {
    fn responses() -> BTreeMap<String, RefOr<Response>> {
        let statuses = [401, 403, 404, 408, 409, 413, 415, 422, 429, 500, 503];
        statuses
            .map(|status| (status.to_string(), problem(status).into()))
            .into()
    }
}

/// The error responses of a probe, which needs no key.
pub(crate) struct ProbeProblems;

impl IntoResponses for ProbeProblems {
    fn responses() -> BTreeMap<String, RefOr<Response>> {
        [("503".to_owned(), problem(503).into())].into()
    }
}

/// Describes the error response with this status.
fn problem(status: u16) -> Response {
    let what = match status {
        400 => {
            "The request is malformed: invalid JSON, a duplicate key, or an unknown or malformed \
             parameter."
        }
        401 => "The cluster has keys, and the request has no valid one.",
        403 => "The key does not allow this request.",
        404 => "There is no such record.",
        409 => "The cluster's state prevents the change; the detail says why and what to do.",
        408 => "The body took too long to arrive.",
        410 => "The record was erased.",
        413 => "The body is too large.",
        415 => "The body has an unsupported media type.",
        422 => "The content of the request is invalid.",
        429 => "The client exceeded a limit. `Retry-After` says when to try again.",
        500 => "Internal error.",
        503 => {
            "Unavailable: not ready, overloaded, or too few copies in time. `Retry-After` says \
             when to try again."
        }
        507 => "The disk is full, or the key has reached its storage limit.",
        _ => "Something went wrong.",
    };
    let content = Content::new(Some(Ref::from_schema_name("Problem")));
    ResponseBuilder::new()
        .description(what)
        .content(PROBLEM_JSON, content)
        .build()
}
