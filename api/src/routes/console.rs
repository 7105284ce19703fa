//! The console: a page on which operators log in and see how the cluster is. It changes nothing.
//!
//! Its files hold no data, so they need no key. They are in `api/console`.

use super::context::SharedState;
use axum::Router;
use axum::http::header;
use axum::routing::get;

const HTML: &str = "text/html; charset=utf-8";
const STYLE: &str = "text/css; charset=utf-8";
const SCRIPT: &str = "text/javascript; charset=utf-8";
/// Path, media type and content of each file.
const FILES: [(&str, &str, &str); 4] = [
    ("/console", HTML, include_str!("../../console/page.html")),
    (
        "/console/page.css",
        STYLE,
        include_str!("../../console/page.css"),
    ),
    (
        "/console/page.js",
        SCRIPT,
        include_str!("../../console/page.js"),
    ),
    (
        "/console/login.js",
        SCRIPT,
        include_str!("../../console/login.js"),
    ),
];
/// The page holds a key, so it runs only its own scripts. An issuer may give tokens at any host.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; connect-src *; \
                      form-action 'none'; base-uri 'none'; frame-ancestors 'none'";

/// The routes of this file.
pub(super) fn routes() -> Router<SharedState> {
    let mut router = Router::new();
    for (path, media_type, content) in FILES {
        let headers = [
            (header::CONTENT_TYPE, media_type),
            (header::CONTENT_SECURITY_POLICY, POLICY),
            (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
            (header::REFERRER_POLICY, "no-referrer"),
            (header::CACHE_CONTROL, "no-cache"),
        ];
        router = router.route(path, get(async move || (headers, content)));
    }
    router
}
