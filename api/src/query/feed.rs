//! Turns the parameters of a feed into a [`FeedPlan`].

use super::clock::{NOW, ZONE, names_day, user_clock};
use super::describe::{FeedQuery, FollowedTableQuery, StreamQuery};
use super::{QueryParameters, declared, filter, selection, table, valid_at};
use crate::database::{FeedPlan, FeedStart, TableFeedPlan};
use crate::problem::RequestFault;
use api_types::time;
use model::Stamp;

/// Parses the query string of a feed. Also returns whether NDJSON was requested; `None` leaves the
/// format to the `Accept` header.
pub(crate) fn feed(
    query: Option<&str>,
    last_event: Option<&str>,
) -> Result<(FeedPlan, Option<bool>), RequestFault> {
    let parameters = QueryParameters::parse(query, FeedQuery::NAMES)?;
    let kinds = || declared::FEED_KINDS.split('`').skip(1).step_by(2);
    let kind = parameters.value(declared::RECORD_KIND, |word| {
        kinds().find(|kind| *kind == word)
    })?;
    let terms = stream_terms(&parameters, last_event)?;
    let plan = FeedPlan {
        selection: selection(&parameters)?,
        filter: filter(&parameters)?,
        kind,
        from: terms.from.unwrap_or_default(),
        follow: terms.follow,
        client: None,
    };
    Ok((plan, terms.in_lines))
}

/// Parses the query string of `GET /v1/table/changes`. Also returns whether NDJSON was requested,
/// if `format` is given.
pub(crate) fn table_feed(
    query: Option<&str>,
    last_event: Option<&str>,
) -> Result<(TableFeedPlan, Option<bool>), RequestFault> {
    let parameters = QueryParameters::parse(
        query,
        &[FollowedTableQuery::NAMES, StreamQuery::NAMES].concat(),
    )?;
    let terms = stream_terms(&parameters, last_event)?;
    let first_valid_at = parameters.time(declared::VALID_AT, valid_at)?;
    // A zone that only `from` needs is no part of the table, since a cursor replaces `from`.
    let has_days = names_day(&parameters, "where") || names_day(&parameters, "valid_at");
    let mut others = Vec::from(StreamQuery::NAMES);
    others.push(NOW);
    others.extend((!has_days).then_some(ZONE));
    let pairs = query.unwrap_or_default().split('&');
    let of_table =
        pairs.filter(|pair| !others.contains(&pair.split('=').next().unwrap_or_default()));
    let mut plan = TableFeedPlan {
        table: table(
            Some(Vec::from_iter(of_table).join("&")),
            FollowedTableQuery::NAMES,
        )?
        .plan,
        identity: serde_json::json!(parameters.sorted_without(&others)).to_string(),
        from: terms.from.unwrap_or(FeedStart::After(Stamp::ZERO)),
        follow: terms.follow,
        client: None,
    };
    if plan.table.moving_valid_at.is_some() {
        plan.table.terms.valid_at = first_valid_at.unwrap_or_default();
    }
    Ok((plan, terms.in_lines))
}

/// The parsed values of the parameters of [`StreamQuery`].
struct StreamTerms {
    from: Option<FeedStart>,
    follow: bool,
    in_lines: Option<bool>,
}

fn stream_terms(
    parameters: &QueryParameters,
    last_event: Option<&str>,
) -> Result<StreamTerms, RequestFault> {
    let clock = user_clock(parameters)?;
    let from = parameters.value(declared::START, |text| {
        match clock
            .moment(text, time::TimeEdge::First)
            .filter(|_| text != "now")
        {
            Some(first) => start(&first.to_string()),
            None => start(text),
        }
    })?;
    let follow = parameters.value(declared::FOLLOW, |word| word.parse().ok())?;
    let in_lines = parameters.value(declared::FORMAT, |word| match word {
        "sse" => Some(false),
        "ndjson" => Some(true),
        _ => None,
    })?;
    Ok(StreamTerms {
        from: last_event
            .map(|cursor| FeedStart::Cursor(cursor.to_owned()))
            .or(from),
        follow: follow.unwrap_or(true),
        in_lines,
    })
}

/// Parses `from`. Anything but `now`, `start` or a time is passed to the database as a cursor.
fn start(text: &str) -> Option<FeedStart> {
    Some(match text {
        "" => return None,
        "now" => FeedStart::Now,
        "start" => FeedStart::After(Stamp::ZERO),
        _ => match (text.parse(), time::moment(text)) {
            (Ok(stamp), _) => FeedStart::After(stamp),
            // Require a separator, because a text of only digits may be a cursor.
            (Err(_), Some(time)) if text.contains(['-', '.', '/']) => {
                FeedStart::After(before(time.ms()))
            }
            (Err(_), _) => FeedStart::Cursor(text.to_owned()),
        },
    })
}

/// The last stamp before a millisecond.
fn before(ms: u64) -> Stamp {
    ms.checked_sub(1).map_or(Stamp::ZERO, Stamp::end_of_ms)
}
