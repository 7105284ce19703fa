//! The static files of both listeners: the console for operators, and the dashboard for clients.
//!
//! The files hold no data, so they need no key. The binary supplies them through the settings.

use super::context::SharedState;
use crate::settings::StaticFile;
use axum::Router;
use axum::http::header;
use axum::routing::get;

/// The content security policy. The pages hold a key, so they run only their own scripts, and no
/// text can become markup. Connections are unrestricted, because a login issuer may be on any host.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; \
                      connect-src *; form-action 'none'; base-uri 'none'; frame-ancestors 'none'; \
                      require-trusted-types-for 'script'";

pub(super) fn routes(files: &[StaticFile]) -> Router<SharedState> {
    let mut router = Router::new();
    for &StaticFile { path, content } in files {
        let headers = [
            (header::CONTENT_TYPE, media_type(path)),
            (header::CONTENT_SECURITY_POLICY, POLICY),
            (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
            (header::REFERRER_POLICY, "no-referrer"),
            (header::CACHE_CONTROL, "no-cache"),
        ];
        router = router.route(path, get(async move || (headers, content)));
    }
    router
}

fn media_type(path: &str) -> &'static str {
    match path.rsplit_once('.') {
        Some((_, "css")) => "text/css; charset=utf-8",
        Some((_, "js")) => "text/javascript; charset=utf-8",
        Some((_, "svg")) => "image/svg+xml",
        _ => "text/html; charset=utf-8",
    }
}
