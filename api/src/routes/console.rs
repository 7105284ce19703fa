//! The static files of both listeners: the console for operators, and the dashboard for clients.
//!
//! The files hold no data, so they need no key. They are in `api/console` and `api/dashboard`.

use super::context::SharedState;
use axum::Router;
use axum::http::header;
use axum::routing::get;

/// The path and the content of a file.
type StaticFile = (&'static str, &'static str);

/// The files of a folder of this crate, each at the path `/FOLDER/NAME`.
macro_rules! files {
    ($folder:literal: $($name:literal,)*) => {
        &[$((
            concat!("/", $folder, "/", $name),
            include_str!(concat!("../../", $folder, "/", $name)),
        )),*]
    };
}

const CONSOLE_PAGE: &str = include_str!("../../console/page.html");
const DASHBOARD_PAGE: &str = include_str!("../../dashboard/index.html");
/// Both pages log in with it.
const LOGIN: &str = include_str!("../../console/login.js");
const CONSOLE: &[StaticFile] = files! {
    "console":
    "page.css",
    "page.js",
};
/// `stemedb.js` is a link to the JavaScript client, so that a source package of this crate has it.
const DASHBOARD: &[StaticFile] = files! {
    "dashboard":
    "address.js",
    "dom.js",
    "format.js",
    "icon.svg",
    "main.js",
    "router.js",
    "session.js",
    "stemedb.js",
    "visit.js",
    "parts/account.js",
    "parts/behind.js",
    "parts/blocks.js",
    "parts/dialog.js",
    "parts/icons.js",
    "parts/loading.js",
    "parts/periods.js",
    "parts/subjects.js",
    "parts/values.js",
    "signing/forms.js",
    "signing/key.js",
    "signing/records.js",
    "style/base.css",
    "style/parts.css",
    "style/views.css",
    "views/changes.js",
    "views/claim.js",
    "views/cluster.js",
    "views/contested.js",
    "views/entrance.js",
    "views/facets.js",
    "views/feed.js",
    "views/find.js",
    "views/gauges.js",
    "views/health.js",
    "views/lenses.js",
    "views/overview.js",
    "views/question.js",
    "views/queue.js",
    "views/registers.js",
    "views/source.js",
    "views/sources.js",
    "views/subject.js",
    "views/timeline.js",
};
/// The pages hold a key, so they run only their own scripts, and no text can become markup. An
/// issuer may give tokens at any host.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; \
                      connect-src *; form-action 'none'; base-uri 'none'; frame-ancestors 'none'; \
                      require-trusted-types-for 'script'";

/// The console, for the admin listener.
pub(super) fn routes() -> Router<SharedState> {
    let page = [("/console", CONSOLE_PAGE), ("/console/login.js", LOGIN)];
    serve(&page).merge(serve(CONSOLE))
}

/// The dashboard, for the client listener.
pub(super) fn dashboard_routes() -> Router<SharedState> {
    let page = [("/", DASHBOARD_PAGE), ("/dashboard/login.js", LOGIN)];
    serve(&page).merge(serve(DASHBOARD))
}

fn serve(files: &[StaticFile]) -> Router<SharedState> {
    let mut router = Router::new();
    for &(path, content) in files {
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
