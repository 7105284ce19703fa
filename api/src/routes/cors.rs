//! CORS, as in the Fetch standard: tells browsers which other sites' pages may call this API.
//!
//! Only listed origins are allowed. The API has no cookies, so it never allows requests with
//! credentials.

use axum::extract::Request;
use axum::http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, header};
use axum::response::{IntoResponse, Response};

/// How many seconds a browser may cache a preflight response.
const MAX_AGE_S: &str = "3600";

/// Returns the request's `Origin` if it is listed in `named`, where `*` matches any.
pub(super) fn origin(named: &[String], headers: &HeaderMap) -> Option<HeaderValue> {
    let origin = headers.get(header::ORIGIN).filter(|_| !named.is_empty())?;
    let is_named =
        |name: &String| name == "*" || name.as_bytes().eq_ignore_ascii_case(origin.as_bytes());
    named.iter().any(is_named).then(|| origin.clone())
}

/// Returns the response to a CORS preflight; `None` if the request is not one.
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

/// Lets a page of `origin` read the response, with all the headers that it has so far. They are
/// named, because the wildcard `*` has no effect behind a proxy that requires cookies.
pub(super) fn allow(origin: HeaderValue, headers: &mut HeaderMap) {
    let names: Vec<_> = headers.keys().map(HeaderName::as_str).collect();
    if let Ok(names) = HeaderValue::try_from(names.join(", ")) {
        headers.insert(header::ACCESS_CONTROL_EXPOSE_HEADERS, names);
    }
    headers.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, origin);
    headers.append(header::VARY, HeaderValue::from_static("origin"));
}
