//! Turns the parameters of a feed into a [`FeedPlan`].

use super::clock::{NOW, ZONE, names_day, user_clock};
use super::describe::FollowedTableQuery;
use super::{QueryParameters, declared, describe, filter, selection, table, valid_at};
use crate::database::{FeedPlan, FeedStart, TableFeedPlan};
use crate::problem::RequestFault;
use api_types::time;
use model::{RefusalCode, Stamp};
use utoipa::IntoParams;
use utoipa::openapi::path::{Parameter, ParameterBuilder, ParameterIn};
use utoipa::openapi::{ObjectBuilder, Type};

const KINDS: &str = "one of `assertion`, `vote`, `retraction`, `source`, `epoch`, `alias`, \
                     `gold_standard`, `outcome`, `predicate_alias`, `edition`, `predicate_rule`, \
                     `distinct_subjects`, `distinct_predicates`, `import`, `table_edition`, \
                     `imported_records`, `merge_aliases`, `merge_run`, `merge_start`, \
                     `key_link`, `embedding`";
const FORMATS: &str = "`sse` or `ndjson`";
const FROM: &str = "`now`, `start`, a stamp `<ms>.<counter>`, an RFC 3339 time, percent-encoded, \
                    or the last cursor of a feed";

/// The feed parameters that filter records just as they do in a query.
const AS_IN_QUERIES: [&str; 12] = [
    "subject",
    "predicate",
    "prefix",
    "vector",
    "similarity",
    "visual_hash",
    "bits",
    "agent",
    "source_class",
    "lifecycle",
    "epoch",
    "source",
];

/// The parameters specific to feeds: name, accepted values and description.
const OWN: [(&str, Takes, &str); 4] = [
    ("kind", Takes::Words(KINDS), "Only records of this kind."),
    (
        "from",
        Takes::Text,
        "Where to begin: `now`, `start`, a time, or the last cursor, of any node. If not given, \
         the feed begins now, and the changes of a table at the start. The header `Last-Event-ID` \
         has the same meaning, and takes precedence.",
    ),
    (
        "follow",
        Takes::Switch,
        "Whether to keep streaming after all existing records are sent; `true` if not given.",
    ),
    (
        "format",
        Takes::Words(FORMATS),
        "`sse`, server-sent events, or `ndjson`, one JSON object per line; if not given, `Accept` \
         decides, and without that it is `sse`.",
    ),
];

/// The feed parameters that `GET /v1/table/changes` accepts too.
const OF_STREAMS: [&str; 3] = ["from", "follow", "format"];

enum Takes {
    Text,
    Switch,
    Words(&'static str),
}

/// The parameters of `GET /v1/feed`.
pub(crate) struct FeedQuery;

/// The parameters of `GET /v1/table/changes`.
pub(crate) struct TableFeedQuery;

/// Parses the query string of a feed. Also returns whether NDJSON was requested; `None` leaves the
/// format to the `Accept` header.
pub(crate) fn feed(
    query: Option<&str>,
    last_event: Option<&str>,
) -> Result<(FeedPlan, Option<bool>), RequestFault> {
    let names: Vec<_> = AS_IN_QUERIES
        .into_iter()
        .chain(OWN.iter().map(|(name, ..)| *name))
        .collect();
    let parameters = QueryParameters::parse(query, &names)?;
    let kinds = || KINDS.split('`').skip(1).step_by(2);
    let kind = parameters.get("kind", RefusalCode::UnknownValue, KINDS, |word| {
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
    let parameters =
        QueryParameters::parse(query, &[FollowedTableQuery::NAMES, &OF_STREAMS].concat())?;
    let terms = stream_terms(&parameters, last_event)?;
    let first_valid_at = parameters.time(declared::VALID_AT, valid_at)?;
    // A zone that only `from` needs is no part of the table, since a cursor replaces `from`.
    let has_days = names_day(&parameters, "where") || names_day(&parameters, "valid_at");
    let mut others = Vec::from(OF_STREAMS);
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

/// The parsed values of the parameters in [`OF_STREAMS`].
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
    let from = parameters.get("from", RefusalCode::UnknownValue, FROM, |text| match clock
        .moment(text, time::TimeEdge::First)
        .filter(|_| text != "now")
    {
        Some(first) => start(&first.to_string()),
        None => start(text),
    })?;
    let follow = parameters.get(
        "follow",
        RefusalCode::UnknownValue,
        "`true` or `false`",
        |word| word.parse().ok(),
    )?;
    let in_lines = parameters.get(
        "format",
        RefusalCode::UnknownValue,
        FORMATS,
        |word| match word {
            "sse" => Some(false),
            "ndjson" => Some(true),
            _ => None,
        },
    )?;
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

impl IntoParams for FeedQuery {
    fn into_params(_: impl Fn() -> Option<ParameterIn>) -> Vec<Parameter> {
        let own = OWN.iter().map(|(name, takes, what)| {
            let schema = match takes {
                Takes::Text => ObjectBuilder::new()
                    .schema_type(Type::String)
                    .min_length(Some(1)),
                Takes::Switch => ObjectBuilder::new().schema_type(Type::Boolean),
                Takes::Words(listed) => {
                    let words = listed.split('`').skip(1).step_by(2);
                    ObjectBuilder::new()
                        .schema_type(Type::String)
                        .enum_values(Some(words))
                }
            };
            let parameter = ParameterBuilder::new()
                .name(*name)
                .parameter_in(ParameterIn::Query);
            parameter
                .description(Some(*what))
                .schema(Some(schema.build()))
                .build()
        });
        let same = describe::Query::into_params(|| None);
        same.into_iter()
            .filter(|parameter| AS_IN_QUERIES.contains(&parameter.name.as_str()))
            .chain(own)
            .collect()
    }
}

impl IntoParams for TableFeedQuery {
    fn into_params(_: impl Fn() -> Option<ParameterIn>) -> Vec<Parameter> {
        let mut own = FeedQuery::into_params(|| None);
        own.retain(|parameter| OF_STREAMS.contains(&parameter.name.as_str()));
        [FollowedTableQuery::into_params(|| None), own].concat()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn from(text: &str) -> FeedStart {
        feed(Some(&format!("from={text}")), None).unwrap().0.from
    }

    #[test]
    fn a_feed_begins_at_the_requested_position() {
        let at = |ms, counter| FeedStart::After(Stamp::new(ms, counter).unwrap());
        assert_eq!(
            feed(None, None).unwrap().0,
            FeedPlan {
                follow: true,
                ..FeedPlan::default()
            }
        );
        assert_eq!(
            [from("now"), from("start")],
            [FeedStart::Now, FeedStart::After(Stamp::ZERO)]
        );
        assert_eq!(
            [from("7.1"), from("1970-01-01T00:00:00.007Z")],
            [at(7, 1), at(6, u16::MAX)]
        );
        assert_eq!(
            [from("1970-01-02"), from("2.1.1970")],
            [at(86_399_999, u16::MAX), at(86_399_999, u16::MAX)],
            "a day from its beginning on"
        );
        assert_eq!(from("01ab"), FeedStart::Cursor("01ab".to_owned()));
        let resumed = feed(
            Some("from=start&format=ndjson&follow=false&kind=vote"),
            Some("02cd"),
        )
        .unwrap();
        let plan = FeedPlan {
            kind: Some("vote"),
            from: FeedStart::Cursor("02cd".to_owned()),
            ..FeedPlan::default()
        };
        assert_eq!(resumed, (plan, Some(true)));
    }

    #[test]
    fn parameters_that_make_no_sense_in_a_feed_are_refused() {
        for query in [
            "lens=none",
            "as_of=1.0",
            "limit=5",
            "kind=note",
            "format=xml",
            "follow=1",
            "from=",
            "subject=a&prefix=a",
        ] {
            assert!(
                matches!(feed(Some(query), None), Err(RequestFault::Parameter(_))),
                "{query}"
            );
        }
    }
}
