//! The embedded files of the console and the dashboard. They are in the binary crate, so that
//! changing one recompiles only this crate.

use api::{StaticFile, WebPages};

/// Embeds a page at `$path`, its login script, and the listed files of `api/FOLDER`.
macro_rules! files {
    ($path:literal => $folder:literal / $page:literal: $($name:literal,)*) => {
        &[
            StaticFile {
                path: $path,
                content: include_str!(concat!("../../api/", $folder, "/", $page)),
            },
            StaticFile {
                path: concat!("/", $folder, "/login.js"),
                content: include_str!("../../api/console/login.js"),
            },
            $(StaticFile {
                path: concat!("/", $folder, "/", $name),
                content: include_str!(concat!("../../api/", $folder, "/", $name)),
            }),*
        ]
    };
}

pub(crate) const PAGES: WebPages = WebPages {
    console: files! {
        "/console" => "console" / "page.html":
        "page.css",
        "page.js",
    },
    // `stemedb.js` is a link to the JavaScript client.
    dashboard: files! {
        "/" => "dashboard" / "index.html":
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
        "parts/choices.js",
        "parts/dialog.js",
        "parts/filters.js",
        "parts/gaps.js",
        "parts/icons.js",
        "parts/loading.js",
        "parts/merges.js",
        "parts/periods.js",
        "parts/source_rows.js",
        "parts/subjects.js",
        "parts/values.js",
        "signing/forms.js",
        "signing/joins.js",
        "signing/judgements.js",
        "signing/key.js",
        "signing/records.js",
        "signing/rules.js",
        "signing/typed.js",
        "style/base.css",
        "style/parts.css",
        "style/views.css",
        "views/changes.js",
        "views/claim.js",
        "views/cluster.js",
        "views/contested.js",
        "views/decisions.js",
        "views/entrance.js",
        "views/estimate.js",
        "views/facets.js",
        "views/feed.js",
        "views/find.js",
        "views/gauges.js",
        "views/health.js",
        "views/lenses.js",
        "views/overview.js",
        "views/pairs.js",
        "views/proposals.js",
        "views/question.js",
        "views/queue.js",
        "views/registers.js",
        "views/review.js",
        "views/rules.js",
        "views/source.js",
        "views/sources.js",
        "views/subject.js",
        "views/table.js",
        "views/timeline.js",
    },
};
