//! CORS, as in the Fetch standard: tells browsers which other sites' pages may call this API.
//!
//! Only named origins may. The API has no cookies, so it never allows requests with credentials.

use axum::extract::Request;
use axum::http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, header};
use axum::response::{IntoResponse, Response};

/// For how many seconds a browser need not ask again.
const MAX_AGE_S: &str = "3600";
/// Headers of answers that pages may read besides those that they always may.
const EXPOSED: &str = "location, retry-after, stemedb-may-be-incomplete, stemedb-received-at, \
                       stemedb-stale, stemedb-target, x-quota-limit, x-quota-remaining, \
                       x-quota-reset";

/// The origin of the page that sent a request, if that is one of those named; `*` names all.
pub(super) fn origin(named: &[String], headers: &HeaderMap) -> Option<HeaderValue> {
    let origin = headers.get(header::ORIGIN).filter(|_| !named.is_empty())?;
    let is_named =
        |name: &String| name == "*" || name.as_bytes().eq_ignore_ascii_case(origin.as_bytes());
    named.iter().any(is_named).then(|| origin.clone())
}

/// The answer to a browser that asks whether a page may send a request.
pub(super) fn preflight(request: &Request) -> Option<Response> {
    let headers = request.headers();
    let method = headers
        .get(header::ACCESS_CONTROL_REQUEST_METHOD)
        .filter(|_| request.method() == Method::OPTIONS)?;
    let wanted = headers.get(header::ACCESS_CONTROL_REQUEST_HEADERS).cloned();
    let wanted = wanted.map(|wanted| (header::ACCESS_CONTROL_ALLOW_HEADERS, wanted));
    let mut allowed: Vec<(HeaderName, HeaderValue)> = vec![
        (header::ACCESS_CONTROL_ALLOW_METHODS, method.clone()),
        (
            header::ACCESS_CONTROL_MAX_AGE,
            HeaderValue::from_static(MAX_AGE_S),
        ),
    ];
    allowed.extend(wanted);
    let mut response = StatusCode::NO_CONTENT.into_response();
    response.headers_mut().extend(allowed);
    Some(response)
}

/// Lets the page read an answer.
pub(super) fn allow(origin: HeaderValue, headers: &mut HeaderMap) {
    headers.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, origin);
    headers.insert(
        header::ACCESS_CONTROL_EXPOSE_HEADERS,
        HeaderValue::from_static(EXPOSED),
    );
    headers.append(header::VARY, HeaderValue::from_static("origin"));
}
