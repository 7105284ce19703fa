//! Ties the days and relative words of a request to one time zone and one present.
//!
//! A query that needs them gets the parameters `tz` and `now` before it is parsed. The query string
//! then means the same to every owner, and when it is repeated from the audit log.

use super::{QueryDigest, QueryParameters, refuse};
use crate::problem::RequestFault;
use api_types::ZONE_HEADER;
use api_types::request::push_encoded;
use axum::http::HeaderMap;
use dates::{TimeEdge, UserClock, UserZone, is_relative};
use model::RefusalCode;
use model::table::{ColumnCondition, parse_conditions};

/// The parameter that names the user's time zone. Every route accepts it.
pub(super) const ZONE: &str = "tz";
/// The parameter with the time that relative words refer to. Every route accepts it.
pub(super) const NOW: &str = "now";
/// The parameters that may name a day.
const DATED: [&str; 9] = [
    "as_of", "valid_at", "from", "to", "since", "until", "min", "max", "where",
];

/// Returns the query with the zone and the time that it depends on; `None` if it lacks neither.
pub(crate) fn with_clock(
    query: &str,
    headers: &HeaderMap,
    wall_ms: impl FnOnce() -> u64,
) -> Result<Option<String>, RequestFault> {
    let mut pairs = query.split('&').filter_map(|pair| pair.split_once('='));
    if !pairs.any(|(name, _)| DATED.contains(&name)) {
        return Ok(None);
    }
    let parameters = QueryParameters::parse_any(query);
    let mut added = String::new();
    if parameters.text(ZONE).is_none() && DATED.iter().any(|name| names_day(&parameters, name)) {
        let zone = zone(&parameters, headers)?;
        if !zone.is_utc() {
            added.extend(["&", ZONE, "="]);
            push_encoded(zone.name(), &mut added);
        }
    }
    // Conditions follow the time as of which the table is read.
    let needs_now =
        |name: &str| name != "where" && given(&parameters, name).is_some_and(is_relative);
    if parameters.text(NOW).is_none() && DATED.into_iter().any(needs_now) {
        let of_first_page = parameters.text("cursor").and_then(QueryDigest::now_ms_in);
        let now_ms = of_first_page.unwrap_or_else(wall_ms) / 1000 * 1000;
        added.push_str(&format!("&{NOW}={now_ms}"));
    }
    Ok((!added.is_empty()).then(|| format!("{query}{added}")))
}

/// Returns the time zone that a request names in its parameters, or else in its headers.
pub(crate) fn zone(
    parameters: &QueryParameters,
    headers: &HeaderMap,
) -> Result<UserZone, RequestFault> {
    match headers
        .get(ZONE_HEADER)
        .filter(|_| parameters.text(ZONE).is_none())
    {
        Some(value) => (value.to_str().ok().and_then(UserZone::parse))
            .ok_or_else(|| refuse(RefusalCode::UnknownValue, ZONE_HEADER, UserZone::EXPECTED)),
        None => Ok(user_clock(parameters)?.zone),
    }
}

/// Reads the parameters `tz` and `now`.
pub(super) fn user_clock(parameters: &QueryParameters) -> Result<UserClock, RequestFault> {
    let code = RefusalCode::UnknownValue;
    let zone = parameters
        .get(ZONE, code, UserZone::EXPECTED, UserZone::parse)?
        .unwrap_or_default();
    let expected = "milliseconds since the Unix epoch";
    Ok(
        match parameters.get(NOW, code, expected, |it| it.parse::<u64>().ok())? {
            Some(now_ms) => UserClock::new(zone, now_ms),
            None => UserClock { zone, now: None },
        },
    )
}

/// Returns the text of a time parameter, with a day or a period replaced by the moment it means.
pub(super) fn absolute(
    parameters: &QueryParameters,
    name: &str,
) -> Result<Option<String>, RequestFault> {
    let Some(text) = given(parameters, name) else {
        return Ok(None);
    };
    let clock = user_clock(parameters)?;
    let edge = match name {
        "as_of" | "to" => TimeEdge::Last,
        "valid_at" => TimeEdge::Valid,
        "from" => TimeEdge::Before,
        "since" => TimeEdge::First,
        "until" => TimeEdge::After,
        // `min` and `max` are compared with the dates in values, which belong to no zone.
        _ => return Ok(Some(clock.dated(text))),
    };
    Ok(Some(
        clock
            .moment(text, edge)
            .map_or_else(|| text.to_owned(), |it| it.to_string()),
    ))
}

/// Whether the meaning of a parameter may depend on the time zone.
pub(super) fn names_day(parameters: &QueryParameters, name: &str) -> bool {
    let is_day = |text: &str| {
        is_relative(text) || UserClock::default().moment(text, TimeEdge::Valid).is_some()
    };
    given(parameters, name).is_some_and(|text| match name {
        "where" => parse_conditions(text).is_ok_and(|all| {
            all.iter()
                .flat_map(ColumnCondition::operands)
                .any(|it| is_day(it))
        }),
        _ => is_day(text),
    })
}

/// Returns a parameter, unless it is `now` and that is its default. Only the database knows a
/// present that includes the latest writes.
fn given<'a>(parameters: &'a QueryParameters, name: &str) -> Option<&'a str> {
    let defaults_to_now = ["as_of", "valid_at", "to", "until"].contains(&name);
    parameters
        .text(name)
        .filter(|text| !(defaults_to_now && text.eq_ignore_ascii_case("now")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::query::{TableQuery, table, table_feed};
    use model::Stamp;

    /// 2026-07-25T17:20:00Z, when it is already the 26th in Tokyo.
    const NOW_MS: u64 = 1_785_000_000_000;
    const DAY_MS: u64 = 86_400_000;

    fn in_tokyo(query: &str, wall_ms: u64) -> Option<String> {
        let mut headers = HeaderMap::new();
        headers.insert(ZONE_HEADER, "Asia/Tokyo".parse().unwrap());
        with_clock(query, &headers, || wall_ms).unwrap()
    }

    #[test]
    fn a_query_without_days_stays_as_earlier_releases_read_it() {
        for query in [
            "subject=today",
            "valid_at=now",
            "as_of=2000.0",
            "where=a+%3E+5",
        ] {
            assert_eq!(in_tokyo(query, NOW_MS), None, "{query}");
        }
    }

    #[test]
    fn a_page_after_midnight_keeps_the_day_of_the_first_page() {
        let read = |query: &str, ms| table(in_tokyo(query, ms), TableQuery::NAMES).unwrap();
        let first = read("valid_at=today", NOW_MS + 7);
        let cursor = first.cursor(Stamp::from_bits(5), b"row");
        let next = read(&format!("valid_at=today&cursor={cursor}"), NOW_MS + DAY_MS);
        let written = read("valid_at=2026-07-26", 0);
        assert_eq!(next.plan.terms.valid_at, written.plan.terms.valid_at);
    }

    #[test]
    fn a_followed_table_moves_on_at_the_users_midnight() {
        let follow = |query, ms| table_feed(in_tokyo(query, ms).as_deref(), None).unwrap().0;
        let mut first = follow("valid_at=today", NOW_MS);
        let resumed = follow("valid_at=today", NOW_MS + DAY_MS);
        assert_eq!(first.identity, resumed.identity);
        let midnight = first.table.next_day_ms(Stamp::end_of_ms(NOW_MS)).unwrap();
        assert_eq!(midnight, NOW_MS + (21 * 60 + 40) * 60_000);
        first.table.read_dates(Stamp::end_of_ms(midnight));
        assert_eq!(first.table.terms.valid_at, resumed.table.terms.valid_at);
    }
}
