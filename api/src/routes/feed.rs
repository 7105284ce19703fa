//! Streams records as they are accepted: as server-sent events, or as one JSON object per line.
//!
//! The handler buffers nothing for a slow client: it fetches the next records only after the client
//! took the last.

use super::App;
use super::describe::{EventStream, ExportProblems};
use super::revocation::WholeResponse;
use crate::database::{Feed, FeedItem, FeedNotice};
use crate::problem::RequestFault;
use crate::query::{FeedQuery, FollowedTableQuery, StreamQuery, feed as request, table_feed};
use api_types::answer::TableChanges;
use axum::Extension;
use axum::body::{Body, Bytes};
use axum::extract::RawQuery;
use axum::http::{HeaderMap, HeaderName, HeaderValue, header};
use axum::response::{IntoResponse, Response};
use futures_util::stream;

const SSE: &str = "text/event-stream";
const NDJSON: &str = "application/x-ndjson";
/// The header in which a reconnecting browser sends its last cursor.
const LAST_EVENT_ID: HeaderName = HeaderName::from_static("last-event-id");
/// The header that tells a proxy not to buffer events.
const NOT_BUFFERED: (HeaderName, &str) = (HeaderName::from_static("x-accel-buffering"), "no");
/// How long a browser waits before it connects again, in milliseconds.
const RETRY: &[u8] = b"retry: 500\n\n";

/// Follow the records accepted anywhere in the cluster.
///
/// Records arrive within milliseconds, each at least once and rarely twice: deduplicate them by
/// `id`. From time to time a `cursor` confirms that everything up to it has been sent. A client
/// that resumes from the last cursor (`from`, or `Last-Event-ID`), on any node and after any delay,
/// misses nothing; records sent after that cursor are sent again. `received_at` is provisional
/// until then.
///
/// In NDJSON, each object is a record (`id`, `received_at`, `record`), or has one of these keys:
/// `cursor`, `erased` (the id of a record whose body was erased; forget it), `missing` (the id of a
/// record that no node can read), `notice` with `detail` (`restarted`, `behind`, `waiting`,
/// `limited`, and `current` once a followed feed has caught up with the past). With `predicate` and
/// a subject or a prefix, the `detail` of each notice `context` is a record that decides which of
/// the claims count. Server-sent events carry the same objects as their data; records are messages,
/// and the other events are named after their key, or `context`. The stream ends when the node
/// stops: resume on another node. While a node has lost records, the response has the header
/// `stemedb-may-be-incomplete: true`.
#[utoipa::path(
    get, path = "/v1/feed", tag = "read", params(FeedQuery),
    responses(
        (
            status = 200,
            description = "Records, cursors and notices.",
            content((EventStream = "text/event-stream"), (String = "application/x-ndjson")),
        ),
        ExportProblems,
    ),
)]
pub(crate) async fn feed(
    app: App,
    RawQuery(query): RawQuery,
    headers: HeaderMap,
) -> Result<Response, RequestFault> {
    let (mut plan, in_lines) = request(query.as_deref(), text(&headers, &LAST_EVENT_ID))?;
    plan.client = Some(app.client());
    let whole = (!plan.follow).then_some(WholeResponse);
    let feed = app.database()?.feed(plan).await?;
    Ok(streamed(
        &app,
        feed,
        FeedForm::of(in_lines, &headers),
        whole,
    ))
}

/// Follow the changes of the table, whatever causes them.
///
/// The stream begins with all rows, unless `from` is given. A client that applies each batch, and
/// stores its cursor in the same transaction, keeps an exact copy. Each line or event `changes` is
/// one batch. With `valid_at=now`, values come and go with their periods.
#[utoipa::path(
    get, path = "/v1/table/changes", tag = "read", params(FollowedTableQuery, StreamQuery),
    responses(
        (
            status = 200,
            description = "Batches of changes.",
            content((EventStream = "text/event-stream"), (TableChanges = "application/x-ndjson")),
        ),
        ExportProblems,
    ),
)]
pub(crate) async fn table_changes(
    app: App,
    RawQuery(query): RawQuery,
    headers: HeaderMap,
) -> Result<Response, RequestFault> {
    let (mut plan, in_lines) = table_feed(query.as_deref(), text(&headers, &LAST_EVENT_ID))?;
    plan.client = Some(app.client());
    let feed = app.database()?.follow_table(plan).await?;
    // The last batch says that it is the last.
    Ok(streamed(&app, feed, FeedForm::of(in_lines, &headers), None))
}

fn text<'a>(headers: &'a HeaderMap, name: &HeaderName) -> Option<&'a str> {
    headers.get(name)?.to_str().ok()
}

fn streamed(
    app: &App,
    feed: Box<dyn Feed>,
    form: FeedForm,
    whole: Option<WholeResponse>,
) -> Response {
    let beginning = match form {
        FeedForm::Lines => Bytes::new(),
        FeedForm::Events => Bytes::from_static(RETRY),
    };
    let sent = stream::try_unfold(FeedStep::Begin(beginning, feed), move |next| async move {
        let mut feed = match next {
            FeedStep::Begin(beginning, feed) if !beginning.is_empty() => {
                return Ok(Some((beginning, FeedStep::GoOn(feed))));
            }
            FeedStep::Begin(_, feed) | FeedStep::GoOn(feed) => feed,
        };
        match feed.next().await {
            Some(items) => Ok(Some((form.print(&items), FeedStep::GoOn(feed)))),
            None if whole.is_some() && !feed.is_complete() => Err("the feed was interrupted"),
            None => Ok(None),
        }
    });
    let headers = [
        (
            header::CONTENT_TYPE,
            HeaderValue::from_static(if form == FeedForm::Lines { NDJSON } else { SSE }),
        ),
        (header::CACHE_CONTROL, HeaderValue::from_static("no-store")),
        (NOT_BUFFERED.0, HeaderValue::from_static(NOT_BUFFERED.1)),
    ];
    let body = Body::from_stream(sent);
    (headers, app.loss_header(), whole.map(Extension), body).into_response()
}

/// The state of a feed's response stream.
enum FeedStep {
    Begin(Bytes, Box<dyn Feed>),
    GoOn(Box<dyn Feed>),
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum FeedForm {
    Events,
    Lines,
}

impl FeedForm {
    /// The form that the parameters ask for, or else the headers.
    fn of(in_lines: Option<bool>, headers: &HeaderMap) -> Self {
        let accepts_lines = text(headers, &header::ACCEPT)
            .is_some_and(|accept| accept.contains(NDJSON) && !accept.contains(SSE));
        match in_lines.unwrap_or(accepts_lines) {
            true => Self::Lines,
            false => Self::Events,
        }
    }

    /// Serialises items for the client. An empty list becomes a heartbeat.
    fn print(self, items: &[FeedItem]) -> Bytes {
        let mut out = Vec::new();
        for item in items {
            self.put(item, &mut out);
        }
        if out.is_empty() {
            out.extend_from_slice(match self {
                Self::Events => b":\n\n",
                Self::Lines => b"\n",
            });
        }
        out.into()
    }

    fn put(self, item: &FeedItem, out: &mut Vec<u8>) {
        let (event, id, data) = match item {
            FeedItem::Record(record) => return self.record(record.line(), out),
            FeedItem::Context(record) => {
                let line = String::from_utf8_lossy(record.line());
                let data = format!("{{\"notice\":\"context\",\"detail\":{line}}}");
                ("context", None, data)
            }
            FeedItem::Cursor(cursor) => (
                "cursor",
                Some(cursor),
                format!("{{\"cursor\":\"{cursor}\"}}"),
            ),
            FeedItem::Changes(batch) => (
                "changes",
                Some(&batch.cursor),
                serde_json::to_string(&**batch)
                    .unwrap_or_else(|error| unreachable!("a batch always serialises: {error}")),
            ),
            FeedItem::Erased(id) => ("erased", None, format!("{{\"erased\":\"{id}\"}}")),
            FeedItem::Missing(id) => ("missing", None, format!("{{\"missing\":\"{id}\"}}")),
            FeedItem::Notice(notice) => {
                let (word, detail) = notice_text(*notice);
                (
                    "notice",
                    None,
                    format!("{{\"notice\":\"{word}\",\"detail\":\"{detail}\"}}"),
                )
            }
        };
        if self == Self::Events {
            out.extend_from_slice(format!("event: {event}\n").as_bytes());
            if let Some(id) = id {
                out.extend_from_slice(format!("id: {id}\n").as_bytes());
            }
        }
        self.record(data.as_bytes(), out);
    }

    fn record(self, line: &[u8], out: &mut Vec<u8>) {
        match self {
            Self::Events => {
                out.extend_from_slice(b"data: ");
                out.extend_from_slice(line);
                out.extend_from_slice(b"\n\n");
            }
            Self::Lines => {
                out.extend_from_slice(line);
                out.push(b'\n');
            }
        }
    }
}

/// Returns the code of a notice, and its explanation.
fn notice_text(notice: FeedNotice) -> (&'static str, String) {
    match notice {
        FeedNotice::Limited => (
            "limited",
            "the access key has prefixes, so this feed lacks records that all teams share, such as \
             epochs, aliases of predicates and the effects of erased records: a copy may give \
             other answers"
                .to_owned(),
        ),
        FeedNotice::Erasures => (
            "limited",
            "an operator has erased records, and a feed does not say what they had replaced or \
             undone: a copy may show earlier values, unless it is made by `stemedb record export`"
                .to_owned(),
        ),
        FeedNotice::Restarted => (
            "restarted",
            "the cursor is from another cluster, perhaps from before a restore: everything is sent \
             again"
                .to_owned(),
        ),
        FeedNotice::Behind => (
            "behind",
            "records arrived faster than they were read; some are sent again from the last cursor \
             on"
                .to_owned(),
        ),
        FeedNotice::Current => (
            "current",
            "the feed has caught up, and waits for new records".to_owned(),
        ),
        FeedNotice::Waiting(0) => (
            "waiting",
            "all partitions are available again".to_owned(),
        ),
        FeedNotice::Waiting(homes) => (
            "waiting",
            format!(
                "no owner answers for {homes} of 257 partitions; records accepted there come later"
            ),
        ),
    }
}
