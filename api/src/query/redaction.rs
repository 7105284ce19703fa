//! Redacts requests, written as `PATH?PARAMETERS`, for the audit log.
//!
//! A parameter's value is logged only if its declaration allows it. Any other text may be the value
//! of a claim, and if that claim is erased, no node could tell which logged text to remove.

use super::clock::{NOW, ZONE};
use super::cursor::QueryCursor;
use super::declared::{AuditRule, Parameter};
use super::parameters::decoded;
use api_types::admin::HIDDEN;
use api_types::time;
use std::borrow::Cow;

/// The queries that are logged with their cursors and vectors, so that programs can replay them.
const REPLAYED: [&str; 9] = [
    "/v1/query",
    "/v1/skeptic",
    "/v1/layered",
    "/v1/changes",
    "/v1/changes/count",
    "/v1/contested",
    "/v1/decisions",
    "/v1/history",
    "/v1/statements",
];

/// Redacts every parameter of a request whose value is not known to be safe to keep.
pub fn without_words(request: &str) -> Cow<'_, str> {
    let (path, query) = request.split_once('?').unwrap_or_default();
    let hidden = |pair: &str| match pair.split_once('=') {
        Some((name, value)) => (!is_kept(path, name, value)).then(|| format!("{name}={HIDDEN}")),
        None => (!pair.is_empty()).then(|| HIDDEN.to_owned()),
    };
    if query.split('&').all(|pair| hidden(pair).is_none()) {
        return Cow::Borrowed(request);
    }
    let pairs = query
        .split('&')
        .map(|pair| hidden(pair).unwrap_or_else(|| pair.to_owned()));
    Cow::Owned(format!("{path}?{}", Vec::from_iter(pairs).join("&")))
}

/// Whether the audit log may keep the value of a parameter.
fn is_kept(path: &str, name: &str, value: &str) -> bool {
    match Parameter::named(name).map(|it| it.audit) {
        None => [NOW, ZONE].contains(&name),
        Some(AuditRule::Kept) => true,
        Some(AuditRule::Hidden) => false,
        Some(AuditRule::Replayed) => REPLAYED.contains(&path),
        Some(AuditRule::Times) => {
            let clock = time::UserClock::new(time::UserZone::default(), 0);
            let is_time = |text: String| {
                time::as_of(&text).is_some() || clock.moment(&text, time::TimeEdge::First).is_some()
            };
            value == "start" || decoded(value).is_some_and(is_time)
        }
    }
}

/// Returns every text in a redacted request that may be a subject: the parameter values, and the
/// subject in its cursor. Returns `None` if the cursor is opaque, and so may contain any subject.
pub fn named_subjects(request: &str) -> Option<Vec<String>> {
    let (_, query) = request.split_once('?').unwrap_or_default();
    let pairs = query.split('&').filter_map(|pair| pair.split_once('='));
    let named = pairs.filter_map(|(name, value)| match name {
        "cursor" if value != HIDDEN => Some(QueryCursor::subject_in(value)),
        _ => decoded(value).map(Some),
    });
    named.collect()
}

/// The parameter `prefix` of a request.
pub(crate) fn named_prefix(request: &str) -> Option<String> {
    let mut pairs = request.split(['?', '&']);
    decoded(pairs.find_map(|pair| pair.strip_prefix("prefix="))?)
}

/// Redacts a request's cursor, which contains a subject of the previous page.
pub fn without_cursor(request: &str) -> String {
    match request
        .split(['?', '&'])
        .find(|pair| pair.starts_with("cursor="))
    {
        Some(pair) => request.replace(pair, &format!("cursor={HIDDEN}")),
        None => request.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::query::{self, QueryDigest};
    use model::record::{Predicate, Subject};
    use model::{Question, Stamp};

    #[test]
    fn only_allowed_parameters_keep_their_values() {
        for (request, kept) in [
            (
                "GET /v1/search?q=ada&min=7&subject=s&%71=ada&ada&cursor=61",
                "GET /v1/search?q=*&min=*&subject=s&%71=*&*&cursor=*",
            ),
            (
                "/v1/terms?by=subject&after=a",
                "/v1/terms?by=subject&after=*",
            ),
            ("/v1/query?tail=ada&limit=1", "/v1/query?tail=*&limit=1"),
            (
                "/v1/table.csv?columns=a&where=a%3Dada",
                "/v1/table.csv?columns=a&where=*",
            ),
            ("/v1/query?cursor=61", "/v1/query?cursor=61"),
            ("GET /v1/query?cursor=61", "GET /v1/query?cursor=*"),
            ("/v1/new?limit=1&new=ada", "/v1/new?limit=1&new=*"),
            ("/v1/feed?from=7.1", "/v1/feed?from=7.1"),
            ("/v1/table/changes?from=t1ey", "/v1/table/changes?from=*"),
        ] {
            assert_eq!(without_words(request), kept);
            assert_eq!(without_words(kept), kept);
        }
    }

    #[test]
    fn a_query_keeps_all_that_a_replay_needs_and_is_not_copied() {
        for (route, names) in [
            ("query", query::Query::NAMES),
            ("skeptic", query::SkepticQuery::NAMES),
            ("layered", query::LensedQuery::NAMES),
            ("constraints", query::ConstraintsQuery::NAMES),
            ("decisions", query::DecisionsQuery::NAMES),
            ("review", query::ReviewQuery::NAMES),
            ("statements", query::StatementsQuery::NAMES),
        ] {
            // A query by tail is never replayed.
            let names = Vec::from_iter(names.iter().copied().filter(|name| *name != "tail"));
            let request = format!("/v1/{route}?{}=1", names.join("=1&"));
            let logged = without_words(&request);
            assert!(matches!(logged, Cow::Borrowed(_)), "{logged}");
        }
    }

    #[test]
    fn a_subject_is_found_in_any_spelling_and_in_a_cursor() {
        let after = Question {
            subject: Subject::new("hr://c").unwrap(),
            predicate: Predicate::new("p").unwrap(),
        };
        let as_of = Stamp::ZERO;
        let rest = None;
        let cursor = QueryCursor { as_of, after, rest }.print(&QueryDigest::of("query", &[]));
        let request = format!("GET /v1/feed?subject=hr%3A%2F%2Fa+b&prefix=hr://b&cursor={cursor}");
        assert_eq!(
            named_subjects(&request).unwrap(),
            ["hr://a b", "hr://b", "hr://c"]
        );
    }
}
