//! Everything that can go wrong with a request, as RFC 9457 problem details.
//!
//! A [`RequestFault`] names the error; its status and code are defined here and nowhere else.
//! Details of a node's internal errors go to its log, never into a response.

use crate::access::{AccessDenied, QuotaExceeded, QuotaLimit, QuotaStanding};
use crate::database::{
    ChangeError, EraseError, FeedError, LoginError, ReadError, RecordError, SubmitError,
};
use api_types::admin::{ReadinessPart, ReportedFinding};
use api_types::answer::ShownPeriod;
use axum::Json;
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{AppendHeaders, IntoResponse, Response};
use model::acts::{ActRefusal, PeriodChoices};
use model::{InputRefusal, RefusalCode};
use serde::Serialize;
use std::borrow::Cow;
use utoipa::ToSchema;

/// The media type of every response with a status of 400 or more.
pub(crate) const PROBLEM_JSON: &str = "application/problem+json";
/// The supported compression of request bodies.
const ENCODING: &str = "gzip";
/// The `Retry-After` in seconds, unless the database gives one.
const RETRY_AFTER_S: u32 = 1;
/// The most periods that the `detail` of a problem names.
const PERIODS_NAMED_MAX: usize = 12;

/// Why a request failed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum RequestFault {
    /// The request body is invalid.
    Body(InputRefusal),
    /// The path or the query string is invalid.
    Parameter(InputRefusal),
    /// The cursor is malformed, or belongs to another query.
    Cursor,
    /// There is no such path or record.
    NotFound(&'static str),
    /// The path does not support the HTTP method.
    Method,
    /// A web page sent a request to the operators' listener.
    Page,
    /// A web page of an unlisted origin sent a request to a cluster without keys.
    Origin,
    /// The `Host` header is not one of the node's names.
    Host,
    /// The request has no valid key.
    Unauthorized(AccessDenied),
    /// The key does not allow the request.
    Forbidden(String),
    /// The client exceeded a rate limit.
    Quota(QuotaExceeded),
    /// The body has the wrong media type. Holds the expected one.
    MediaType(&'static str),
    /// The body has an unsupported content encoding.
    Encoding,
    /// The body cannot be decompressed.
    Unpackable,
    /// The HTTP framework could not parse the request.
    Unreadable,
    /// The client paused too long in the middle of its body.
    SlowBody,
    /// The request body ended prematurely.
    BrokenBody,
    /// Handling the request timed out.
    Late,
    /// A table file does not have the expected `ETag`.
    FileChanged,
    /// The requested range lies outside a file of this length.
    Range { length: usize },
    /// The database did not accept a record.
    Submit(SubmitError),
    /// A database read failed.
    Read(ReadError),
    /// The requested change to an agent's claims (an act) was refused.
    Act(ActRefusal),
    /// The cluster's state does not allow the change.
    Conflict(String),
    /// The node is not ready. Holds its readiness checks, and its findings with their remedies.
    Unready(Vec<ReadinessPart>, Vec<ReportedFinding>),
    /// An internal error.
    Internal,
}

impl From<QuotaExceeded> for RequestFault {
    fn from(exceeded: QuotaExceeded) -> Self {
        Self::Quota(exceeded)
    }
}

impl From<AccessDenied> for RequestFault {
    fn from(denied: AccessDenied) -> Self {
        if matches!(denied, AccessDenied::Unconfirmed | AccessDenied::Narrowed) {
            let what = denied.to_string();
            return Self::Read(ReadError::NotReady { what });
        }
        Self::Unauthorized(denied)
    }
}

impl From<ActRefusal> for RequestFault {
    fn from(refusal: ActRefusal) -> Self {
        Self::Act(refusal)
    }
}

impl From<SubmitError> for RequestFault {
    fn from(error: SubmitError) -> Self {
        Self::Submit(error)
    }
}

impl From<ReadError> for RequestFault {
    fn from(error: ReadError) -> Self {
        Self::Read(error)
    }
}

impl From<RecordError> for RequestFault {
    fn from(error: RecordError) -> Self {
        match error {
            RecordError::NotFound => Self::NotFound("no record with that id is known"),
            RecordError::Erased => Self::Submit(SubmitError::Erased),
            RecordError::Read(error) => Self::Read(error),
        }
    }
}

impl From<FeedError> for RequestFault {
    fn from(error: FeedError) -> Self {
        match error {
            FeedError::Cursor => Self::Parameter(InputRefusal::new(
                RefusalCode::UnknownValue,
                "from",
                "`now`, `start`, a stamp `<ms>.<counter>`, an RFC 3339 time or the last cursor of \
                 a feed",
            )),
            FeedError::Read(error) => Self::Read(error),
        }
    }
}

impl From<ChangeError> for RequestFault {
    fn from(error: ChangeError) -> Self {
        match error {
            ChangeError::UnknownNode(node) => Self::Conflict(format!(
                "node {node} is not waiting to join: start it with `seeds` in this cluster, the \
                 cluster's key and an empty data folder"
            )),
            ChangeError::Refused(why) => Self::Conflict(why),
            ChangeError::Read(error) => Self::Read(error),
        }
    }
}

impl From<LoginError> for RequestFault {
    fn from(error: LoginError) -> Self {
        match error {
            LoginError::Refused(why) => Self::Unauthorized(AccessDenied::NotVouched(why)),
            LoginError::NothingGranted(name) => {
                let setting = match name.starts_with(api_types::access::JOB_NAME) {
                    true => "login.job_grants",
                    false => "login.grants",
                };
                Self::Forbidden(format!(
                    "`{setting}` has no entry for {name}: an operator can add one"
                ))
            }
            LoginError::Unreachable(why) => Self::Read(ReadError::NotReady {
                what: format!("token issuer: {why}"),
            }),
            LoginError::Change(error) => error.into(),
        }
    }
}

impl From<EraseError> for RequestFault {
    fn from(error: EraseError) -> Self {
        match error {
            EraseError::NotFound => Self::NotFound("no record with that id is known"),
            EraseError::Submit(error) => Self::Submit(error),
        }
    }
}

/// RFC 9457 problem details.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct Problem {
    /// A name for the kind of problem: `urn:stemedb:problem:` and the code.
    #[serde(rename = "type")]
    #[schema(examples("urn:stemedb:problem:bad_hex"))]
    kind: String,
    /// A short summary, the same for every problem with this code.
    #[schema(examples("Not lower-case hex of the right length"))]
    title: &'static str,
    /// The HTTP status of the response.
    #[schema(value_type = i32, minimum = 400, maximum = 599, examples(422))]
    status: u16,
    /// The error code for programs; its meaning never changes.
    #[schema(examples("bad_hex"))]
    code: &'static str,
    /// A human-readable description of this occurrence.
    #[schema(examples("signatures[0].agent_id: 64 lower-case hex digits"))]
    detail: String,
    /// The path of the invalid field or parameter; `body` for the whole body.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, nullable = false, examples("signatures[0].agent_id"))]
    field: Option<Cow<'static, str>>,
    /// A description of the input that would have been accepted.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, nullable = false, examples("64 lower-case hex digits"))]
    expected: Option<Cow<'static, str>>,
    /// For a node that is not ready: every readiness check, including the failing ones.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    parts: Vec<ReadinessPart>,
    /// For a node that is not ready: its problems, the worst first, with their remedies.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    findings: Vec<ReportedFinding>,
    /// For an ambiguous act: the last 100 periods that it could name, besides `all`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    periods: Option<Vec<ShownPeriod>>,
    #[serde(skip)]
    retry_after_s: Option<u32>,
    /// Whether the response has an `Accept-Encoding` header (RFC 9110, section 12.5.3).
    #[serde(skip)]
    accept_encoding: bool,
    /// Whether the response has a `WWW-Authenticate` header (RFC 9110, section 11.6.1).
    #[serde(skip)]
    wants_key: bool,
    /// The client's quota, for the rate limit headers.
    #[serde(skip)]
    quota: Option<QuotaStanding>,
    /// The length of the file, for the `Content-Range` header of a refused range.
    #[serde(skip)]
    file_length: Option<usize>,
}

impl Problem {
    fn new(
        status: StatusCode,
        code: &'static str,
        title: &'static str,
        detail: impl Into<String>,
    ) -> Self {
        Self {
            kind: format!("urn:stemedb:problem:{code}"),
            title,
            status: status.as_u16(),
            code,
            detail: detail.into(),
            field: None,
            expected: None,
            parts: Vec::new(),
            findings: Vec::new(),
            periods: None,
            retry_after_s: None,
            accept_encoding: false,
            wants_key: false,
            quota: None,
            file_length: None,
        }
    }

    fn of_refusal(status: StatusCode, refusal: InputRefusal) -> Self {
        let detail = format!("{}: {}", refusal.field, refusal.expected);
        let problem = Self::new(
            status,
            refusal.code.as_str(),
            title_of(refusal.code),
            detail,
        );
        Self {
            field: Some(refusal.field),
            expected: Some(refusal.expected),
            ..problem
        }
    }

    fn unavailable(
        code: &'static str,
        title: &'static str,
        detail: impl Into<String>,
        retry_after_s: u32,
    ) -> Self {
        let problem = Self::new(StatusCode::SERVICE_UNAVAILABLE, code, title, detail);
        Self {
            retry_after_s: Some(retry_after_s),
            ..problem
        }
    }

    fn forbidden(detail: impl Into<String>) -> Self {
        let title = "The key does not allow this request";
        Self::new(StatusCode::FORBIDDEN, "forbidden", title, detail)
    }

    fn over_quota(QuotaExceeded { limit, standing }: QuotaExceeded) -> Self {
        let most = standing.limit;
        let wait = standing.reset_s;
        let what = match limit {
            QuotaLimit::Requests => format!("at most {most} requests a second"),
            QuotaLimit::Bytes => format!("at most {most} bytes a second"),
            QuotaLimit::TimeMs => {
                format!("at most {most} ms of processing time a second")
            }
            QuotaLimit::Parallel => format!("at most {most} concurrent requests"),
            QuotaLimit::Refused => {
                format!("the last {most} requests were refused as invalid: correct them first")
            }
            QuotaLimit::Records => format!("at most {most} records a second per agent"),
            QuotaLimit::AgentBytes => format!("at most {most} bytes a second per agent"),
        };
        let detail = format!("{what}; try again in {wait} s");
        let title = "Rate limit exceeded";
        Self {
            retry_after_s: Some(wait),
            quota: Some(standing),
            ..Self::new(
                StatusCode::TOO_MANY_REQUESTS,
                "quota_exceeded",
                title,
                detail,
            )
        }
    }

    fn ambiguous_period(why: &str, choices: &PeriodChoices) -> Self {
        let listed = choices.listed.iter();
        let periods = Vec::from_iter(
            listed.filter_map(|it| ShownPeriod::of(it.validity, it.name.as_deref())),
        );
        let unnamed = periods.len().saturating_sub(PERIODS_NAMED_MAX);
        let earlier = choices.left_out + unnamed;
        let mut names =
            Vec::from_iter((earlier > 0).then(|| format!("one of {earlier} earlier ones")));
        names.extend(
            periods
                .iter()
                .skip(unnamed)
                .map(|it| format!("{:?}", it.label)),
        );
        names.push("\"all\" for all time".to_owned());
        let detail = format!("{why}. Name the period: {}", names.join(", "));
        let title = "The act needs another period";
        Self {
            periods: Some(periods),
            ..Self::new(StatusCode::CONFLICT, "ambiguous_period", title, detail)
        }
    }

    fn overloaded() -> Self {
        Self::unavailable(
            "overloaded",
            "Overloaded",
            "try again a little later",
            RETRY_AFTER_S,
        )
    }

    fn internal() -> Self {
        Self::new(
            StatusCode::INTERNAL_SERVER_ERROR,
            "internal",
            "Internal error",
            "see the node's log for details",
        )
    }

    /// Returns the fields for a result line of a bulk write: code, detail, field, expected.
    pub(crate) fn parts(&self) -> (&'static str, &str, Option<&str>, Option<&str>) {
        (
            self.code,
            &self.detail,
            self.field.as_deref(),
            self.expected.as_deref(),
        )
    }
}

impl From<RequestFault> for Problem {
    fn from(fault: RequestFault) -> Self {
        match fault {
            RequestFault::Body(refusal) => Self::of_refusal(status_of(&refusal), refusal),
            RequestFault::Parameter(refusal) => Self::of_refusal(StatusCode::BAD_REQUEST, refusal),
            RequestFault::Cursor => Self {
                field: Some("cursor".into()),
                expected: Some("the cursor of the previous page, with the same parameters".into()),
                ..Self::new(
                    StatusCode::BAD_REQUEST,
                    "bad_cursor",
                    "Not a cursor of this query",
                    "cursor: the cursor of the previous page, with the same parameters",
                )
            },
            RequestFault::NotFound(detail) => {
                Self::new(StatusCode::NOT_FOUND, "not_found", "Not found", detail)
            }
            RequestFault::Method => Self::new(
                StatusCode::METHOD_NOT_ALLOWED,
                "method_not_allowed",
                "Method not allowed",
                "the header Allow lists the methods of this path",
            ),
            RequestFault::Page => Self::new(
                StatusCode::FORBIDDEN,
                "page_refused",
                "Not for web pages",
                "this listener is for operators and their programs: it refuses requests from web \
                 pages",
            ),
            RequestFault::Origin => Self::new(
                StatusCode::FORBIDDEN,
                "page_refused",
                "Not for web pages",
                "the request is from a web page whose origin the setting `http.cors_origins` does \
                 not list",
            ),
            RequestFault::Host => Self::new(
                StatusCode::FORBIDDEN,
                "host_refused",
                "Unknown host name",
                "the header Host has a name that the setting `http.hosts` does not list",
            ),
            RequestFault::Unauthorized(denied) => Self {
                wants_key: true,
                ..Self::new(
                    StatusCode::UNAUTHORIZED,
                    "unauthorized",
                    "A key is needed",
                    denied.to_string(),
                )
            },
            RequestFault::Forbidden(detail) => Self::forbidden(detail),
            RequestFault::Quota(exceeded) => Self::over_quota(exceeded),
            RequestFault::MediaType(expected) => Self {
                field: Some("content-type".into()),
                expected: Some(expected.into()),
                ..Self::new(
                    StatusCode::UNSUPPORTED_MEDIA_TYPE,
                    "unsupported_media_type",
                    "Unsupported media type",
                    format!("content-type: {expected}"),
                )
            },
            RequestFault::Encoding => Self {
                field: Some("content-encoding".into()),
                expected: Some(ENCODING.into()),
                accept_encoding: true,
                ..Self::new(
                    StatusCode::UNSUPPORTED_MEDIA_TYPE,
                    "unsupported_encoding",
                    "Unsupported content encoding",
                    "content-encoding: gzip, or none",
                )
            },
            RequestFault::Unpackable => Self::new(
                StatusCode::BAD_REQUEST,
                "bad_encoding",
                "The body cannot be decompressed",
                "a whole gzip stream, as content-encoding says",
            ),
            RequestFault::Unreadable => Self::new(
                StatusCode::BAD_REQUEST,
                "bad_request",
                "The request cannot be read",
                "a well-formed HTTP request",
            ),
            RequestFault::SlowBody => Self::new(
                StatusCode::REQUEST_TIMEOUT,
                "request_timeout",
                "The request took too long to arrive",
                "no data arrived for too long; sending it again is safe. If everything was sent, a \
                 proxy stopped forwarding it when the response began: send less at once",
            ),
            RequestFault::BrokenBody => Self::new(
                StatusCode::BAD_REQUEST,
                "broken_body",
                "The body is incomplete",
                "the body ended before its declared length",
            ),
            RequestFault::Late => Self::unavailable(
                "timeout",
                "The answer took too long",
                "a write may still become durable; sending it again is safe",
                RETRY_AFTER_S,
            ),
            RequestFault::FileChanged => Self::new(
                StatusCode::PRECONDITION_FAILED,
                "file_changed",
                "The file has changed",
                "download it again; the parameter `as_of` keeps a table the same between requests",
            ),
            RequestFault::Range { length } => Self {
                file_length: Some(length),
                ..Self::new(
                    StatusCode::RANGE_NOT_SATISFIABLE,
                    "bad_range",
                    "The range is outside the file",
                    format!("the file has {length} bytes"),
                )
            },
            RequestFault::Act(refusal) => refusal.into(),
            RequestFault::Submit(error) => error.into(),
            RequestFault::Read(error) => error.into(),
            RequestFault::Conflict(detail) => Self::new(
                StatusCode::CONFLICT,
                "conflict",
                "The state of the cluster does not allow this change",
                detail,
            ),
            RequestFault::Unready(parts, findings) => {
                let failing = parts.iter().filter(|part| !part.ok);
                let named: Vec<String> = failing
                    .map(|part| format!("{}: {}", part.name, part.detail))
                    .collect();
                Self {
                    parts,
                    findings,
                    ..Self::unavailable("not_ready", "Not ready", named.join("; "), RETRY_AFTER_S)
                }
            }
            RequestFault::Internal => Self::internal(),
        }
    }
}

impl From<ActRefusal> for Problem {
    fn from(refusal: ActRefusal) -> Self {
        let why = refusal.to_string();
        match refusal {
            ActRefusal::AmbiguousPeriod(choices) | ActRefusal::WiderClaim(choices) => {
                Self::ambiguous_period(&why, &choices)
            }
            ActRefusal::NotCurator(_) => Self::new(
                StatusCode::FORBIDDEN,
                "not_curator",
                "Only a curator decides",
                why,
            ),
            ActRefusal::WithoutEffect => RequestFault::Conflict(why).into(),
            ActRefusal::Input(refusal) => RequestFault::Body(refusal).into(),
        }
    }
}

impl From<SubmitError> for Problem {
    fn from(error: SubmitError) -> Self {
        match error {
            SubmitError::Refused(refusal) => Self::of_refusal(status_of(&refusal), refusal),
            SubmitError::Forbidden(detail) => Self::forbidden(detail),
            SubmitError::Erased => Self::new(
                StatusCode::GONE,
                "erased",
                "The record was erased",
                "an erased record cannot be read or stored again",
            ),
            SubmitError::ErasedSubject(subject) => Self::new(
                StatusCode::GONE,
                api_types::ERASED_SUBJECT_CODE,
                "The subject was erased",
                subject.to_string(),
            ),
            SubmitError::Quota(exceeded) => Self::over_quota(exceeded),
            SubmitError::StorageExceeded { max } => Self::new(
                StatusCode::INSUFFICIENT_STORAGE,
                "storage_exceeded",
                "The key's storage limit is reached",
                format!(
                    "at most {max} bytes of records in total; reads still work, and so do a \
                     limited number of retractions; an operator can raise the limit with `stemedb \
                     key set`"
                ),
            ),
            SubmitError::DiskFull => Self::new(
                StatusCode::INSUFFICIENT_STORAGE,
                "disk_full",
                "The disk is full",
                "writes resume once an operator frees space",
            ),
            SubmitError::NotReady { what } => {
                Self::unavailable("not_ready", "Not ready", what, RETRY_AFTER_S)
            }
            SubmitError::Unavailable {
                durable,
                wanted,
                who,
                retry_after_s,
                is_new: _,
            } => Self::unavailable(
                "unavailable",
                "Not enough copies in time",
                format!(
                    "{durable} of {wanted} copies are durable, not confirmed by {who} (`stemedb \
                     status` says why); the record may still become durable; sending it again is \
                     safe"
                ),
                retry_after_s,
            ),
            SubmitError::Overloaded => Self::overloaded(),
            SubmitError::Fault => Self::internal(),
        }
    }
}

impl From<ReadError> for Problem {
    fn from(error: ReadError) -> Self {
        match error {
            ReadError::NotReady { what } | ReadError::Damaged { what } => {
                Self::unavailable("not_ready", "Not ready", what, RETRY_AFTER_S)
            }
            ReadError::Unavailable { who, retry_after_s } => Self::unavailable(
                "unavailable",
                "A part of the cluster did not answer",
                format!("no answer from {who}"),
                retry_after_s,
            ),
            ReadError::TooManyClaims { max } => Self::new(
                StatusCode::UNPROCESSABLE_ENTITY,
                "too_many_claims",
                "Too many claims on one question",
                format!("at most {max} claims on one question are read; ask for an earlier as_of"),
            ),
            ReadError::TooLarge { bytes_max } => Self::new(
                StatusCode::UNPROCESSABLE_ENTITY,
                "too_many_claims",
                "Too many claims on one question",
                format!(
                    "at most {bytes_max} bytes of claims on one question are read; ask for an \
                     earlier as_of"
                ),
            ),
            ReadError::VectorLength { asked, stored } => {
                let expected = format!("{stored} numbers like the stored vectors, not {asked}");
                RequestFault::Parameter(InputRefusal::new(
                    RefusalCode::OutOfRange,
                    "vector",
                    expected,
                ))
                .into()
            }
            ReadError::TooBroad(refusal) | ReadError::Unsupported(refusal) => {
                RequestFault::Parameter(refusal).into()
            }
            ReadError::Overloaded => Self::overloaded(),
            ReadError::Fault => Self::internal(),
        }
    }
}

impl IntoResponse for Problem {
    fn into_response(self) -> Response {
        let status = StatusCode::from_u16(self.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        let retry_after_s = self.retry_after_s;
        let accept_encoding = self.accept_encoding;
        let wants_key = self.wants_key;
        let quota = self.quota;
        let range = self
            .file_length
            .map(|length| (header::CONTENT_RANGE, format!("bytes */{length}")));
        let mut response = (status, AppendHeaders(range), Json(self)).into_response();
        response
            .headers_mut()
            .insert(header::CONTENT_TYPE, HeaderValue::from_static(PROBLEM_JSON));
        if let Some(seconds) = retry_after_s {
            response
                .headers_mut()
                .insert(header::RETRY_AFTER, seconds.into());
        }
        if wants_key {
            let scheme = HeaderValue::from_static("Bearer realm=\"stemedb\"");
            response
                .headers_mut()
                .insert(header::WWW_AUTHENTICATE, scheme);
        }
        response
            .headers_mut()
            .extend(quota.into_iter().flat_map(QuotaStanding::headers));
        if accept_encoding {
            response
                .headers_mut()
                .insert(header::ACCEPT_ENCODING, HeaderValue::from_static(ENCODING));
        }
        response
    }
}

impl IntoResponse for RequestFault {
    fn into_response(self) -> Response {
        Problem::from(self).into_response()
    }
}

/// The status for an invalid body: 400 for malformed JSON, 413 if it is too long, and 422 for
/// invalid content.
fn status_of(refusal: &InputRefusal) -> StatusCode {
    match refusal.code {
        RefusalCode::MalformedJson | RefusalCode::TooDeep | RefusalCode::DuplicateKey => {
            StatusCode::BAD_REQUEST
        }
        RefusalCode::TooLarge if refusal.field == "body" => StatusCode::PAYLOAD_TOO_LARGE,
        RefusalCode::TooLarge
        | RefusalCode::UnknownField
        | RefusalCode::MissingField
        | RefusalCode::WrongType
        | RefusalCode::OutOfRange
        | RefusalCode::Empty
        | RefusalCode::ControlCharacter
        | RefusalCode::BadHex
        | RefusalCode::UnknownValue
        | RefusalCode::NotSorted
        | RefusalCode::NotDistinct
        | RefusalCode::UnknownKind
        | RefusalCode::MissingSignature
        | RefusalCode::ExtraSignature
        | RefusalCode::UnsortedSignatures
        | RefusalCode::WeakKey
        | RefusalCode::BadSignature => StatusCode::UNPROCESSABLE_ENTITY,
    }
}

fn title_of(code: RefusalCode) -> &'static str {
    match code {
        RefusalCode::MalformedJson => "Not JSON",
        RefusalCode::TooDeep => "Nested too deep",
        RefusalCode::TooLarge => "Too large",
        RefusalCode::UnknownField => "Unknown field",
        RefusalCode::DuplicateKey => "Duplicate key",
        RefusalCode::MissingField => "A field is missing",
        RefusalCode::WrongType => "Wrong type",
        RefusalCode::OutOfRange => "Out of range",
        RefusalCode::Empty => "Empty",
        RefusalCode::ControlCharacter => "A control character",
        RefusalCode::BadHex => "Not lower-case hex of the right length",
        RefusalCode::UnknownValue => "Unknown value",
        RefusalCode::NotSorted => "Not sorted, or not distinct",
        RefusalCode::NotDistinct => "Two fields must differ",
        RefusalCode::UnknownKind => "This kind of record is not accepted here",
        RefusalCode::MissingSignature => "An author without a signature",
        RefusalCode::ExtraSignature => "A signer who is not an author",
        RefusalCode::UnsortedSignatures => "Signatures out of order",
        RefusalCode::WeakKey => "A weak public key",
        RefusalCode::BadSignature => "A signature that does not verify",
    }
}
